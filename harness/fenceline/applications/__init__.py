"""The applications that a service can run. Importing the package registers those that are declared in YAML files."""

from pathlib import Path

from fenceline.model.declared_daemons import declare

for _path in sorted(Path(__file__).parent.glob("*.yaml")):
    declare(_path)
