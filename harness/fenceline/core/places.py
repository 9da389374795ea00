"""Where the package's own data is, and where what is made once is kept."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

_PACKAGE = Path(__file__).resolve().parents[1]


def shipped(part: str) -> Path:
    """Return the shipped folder ``part``: steps, topologies or features. A checkout has it at its top level."""
    return (_PACKAGE / part).resolve()


def cache_dir() -> Path:
    """Where guest images and the like live: $FENCELINE_CACHE, $XDG_CACHE_HOME/fenceline or ~/.cache/fenceline."""
    if chosen := os.environ.get("FENCELINE_CACHE"):
        return Path(chosen).expanduser().absolute()
    if xdg := os.environ.get("XDG_CACHE_HOME"):
        return Path(xdg).absolute() / "fenceline"
    return Path.home() / ".cache" / "fenceline"


def search_path(environment: Mapping[str, str] = os.environ) -> str:
    """PATH with the folders of system programs, which not every login has in it."""
    return environment.get("PATH", "/usr/bin:/bin") + ":/usr/sbin:/sbin"
