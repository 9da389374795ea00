"""The Debian packages that Fenceline needs on its host."""

from __future__ import annotations

from pathlib import Path


def host_packages() -> list[str]:
    """Return the Debian packages that a host needs for all features of Fenceline."""
    lines = Path(__file__).with_name("packages.txt").read_text(encoding="utf-8").splitlines()
    return list(dict.fromkeys(line for line in lines if not line.startswith("#")))
