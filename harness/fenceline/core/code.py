"""Which code this is: by it one sees whether two hosts, or two runs, play the same game."""

from __future__ import annotations

import hashlib
from pathlib import Path

from fenceline.core.places import shipped

_SUFFIXES = (".py", ".yaml", ".conf", ".sh", ".service", ".txt")


def code_key() -> str:
    """A hash over the package's own code and data: twelve hexadecimal digits."""
    digest = hashlib.sha256()
    package = Path(__file__).resolve().parents[1]
    linked = ("steps", "topologies", "features")  # symbolic links in a checkout, folders in a wheel
    own = [path for path in package.rglob("*") if path.relative_to(package).parts[0] not in linked]
    for folder, paths in ((package, own), *((shipped(part), shipped(part).rglob("*")) for part in linked[:2])):
        for path in sorted(paths):
            if path.suffix in _SUFFIXES and path.is_file():
                digest.update(str(path.relative_to(folder)).encode() + b"\0" + path.read_bytes())
    return digest.hexdigest()[:12]
