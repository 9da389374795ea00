"""Registers the applications that this package declares, one per YAML file."""

from pathlib import Path

from fenceline.model.declared_daemons import declare

for _path in sorted(Path(__file__).parent.glob("*.yaml")):
    declare(_path)
