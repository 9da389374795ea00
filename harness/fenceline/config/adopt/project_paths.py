"""Which paths from input may name a file in an adopted project, or in a guest."""

from __future__ import annotations

import re
from pathlib import PurePosixPath

from fenceline.core.project import ADOPTION_FOLDER

_GUEST_PATH = re.compile(r"(/(?!\.\.?(/|$))[A-Za-z0-9_.:@+=,%-]{1,255})+/?")
#: Leaves room for a file name within the limit of a topology's guest paths.
_MAX_PATH_LENGTH = 768
#: What pytest runs or reads as its settings, with its defaults or with Fenceline's plugin; and git's own files.
_ACTIVE_NAME = re.compile(
    r"conftest\.py|test_.*\.py|.*_test\.py|__init__\.py|test.*\.txt|.*\.feature|"
    r"\.?pytest\.(ini|toml)|tox\.ini|setup\.cfg|pyproject\.toml|\.git.*",
    re.IGNORECASE,
)


def is_guest_path(path: str) -> bool:
    """Return whether ``path`` is absolute, has no ``..``, and needs no quoting in a shell or a unit file."""
    return bool(_GUEST_PATH.fullmatch(path)) and len(path) <= _MAX_PATH_LENGTH


def is_executed_on_host(path: str) -> bool:
    """Return whether pytest or git on the host would act on a file at ``path``, or on a folder above it."""
    return any(_ACTIVE_NAME.fullmatch(part) for part in PurePosixPath(path).parts)


def harmless_name(path: str) -> str:
    """Return the relative ``path``, renamed where needed so that pytest, git and ``accept`` ignore it."""
    return "/".join(
        f"_{part}.orig" if is_executed_on_host(part) or part == ADOPTION_FOLDER else part
        for part in PurePosixPath(path).parts
    )
