"""Locations of the package's data, its documentation and the cache."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

_PACKAGE = Path(__file__).resolve().parents[1]


def shipped(name: str) -> Path:
    """Return the shipped folder ``name``: steps, topologies, features or docs.

    In a checkout, the package has only a symbolic link to the folder, which is at the top level.
    """
    return (_PACKAGE / name).resolve()


def documentation(page: str) -> Path:
    """Return the path of an installed documentation page, such as ``how-to/kvm.md``, for use in messages."""
    return shipped("docs") / page


def cache_dir() -> Path:
    """Return the cache folder: $FENCELINE_CACHE, $XDG_CACHE_HOME/fenceline or ~/.cache/fenceline."""
    if chosen := os.environ.get("FENCELINE_CACHE"):
        return Path(chosen).expanduser().absolute()
    if xdg := os.environ.get("XDG_CACHE_HOME"):
        return Path(xdg).absolute() / "fenceline"
    return Path.home() / ".cache" / "fenceline"


def search_path(environment: Mapping[str, str] = os.environ) -> str:
    """Return PATH plus the sbin folders, which some logins lack."""
    return environment.get("PATH", "/usr/bin:/bin") + ":/usr/sbin:/sbin"
