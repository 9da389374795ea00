"""A hash of Fenceline's code, which shows whether two hosts or two runs used the same version."""

from __future__ import annotations

import hashlib
from pathlib import Path

from fenceline.core.places import shipped

_SUFFIXES = (".py", ".yaml", ".conf", ".sh", ".service", ".txt")


def code_key() -> str:
    """Return a hash of the package's code and data, as twelve hexadecimal digits."""
    digest = hashlib.sha256()
    package = Path(__file__).resolve().parents[1]
    linked = ("steps", "topologies", "features", "docs")  # symbolic links in a checkout, folders in a wheel
    package_files = [path for path in package.rglob("*") if path.relative_to(package).parts[0] not in linked]
    for folder, paths in (
        (package, package_files),
        *((shipped(name), shipped(name).rglob("*")) for name in ("steps", "topologies")),
    ):
        for path in sorted(paths):
            if path.suffix in _SUFFIXES and path.is_file():
                digest.update(str(path.relative_to(folder)).encode() + b"\0" + path.read_bytes())
    return digest.hexdigest()[:12]
