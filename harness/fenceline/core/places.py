"""Locations of the package's data, its documentation and the cache."""

from __future__ import annotations

import os
import shlex
import shutil
import sys
import sysconfig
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


def command(name: str) -> str:
    """Return what a user must type to run the program ``name`` of Fenceline's own environment, such as pytest.

    That is its full path if PATH leads to another one or to none, as after ``uv tool install`` or pipx.
    """
    own = Path(sysconfig.get_path("scripts")) / name
    if not own.exists():
        return shlex.join([sys.executable, "-m", "fenceline.cli" if name == "fenceline" else name])
    found = shutil.which(name)
    return name if found and own.samefile(found) else shlex.quote(str(own))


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
