"""Which paths from input may name a file in an adopted project, or in a guest."""

from __future__ import annotations

import re
from pathlib import PurePosixPath

from fenceline.config.source.guest_paths import is_guest_path
from fenceline.core.project import ADOPTION_FOLDER

#: The folders on a member in which an input file may be installed.
_ALLOWED_FOLDERS = (
    "/etc/",
    "/usr/local/",
    "/usr/lib/ocf/",
    "/usr/bin/",
    "/opt/",
    "/srv/",
    "/var/lib/",
    "/root/",
    "/home/",
)
#: Fenceline's own files on a member.
_RESERVED = re.compile(r"/etc/(fenceline/|ssh/|hosts$|hostname$|fstab$|passwd$|group$|shadow$)|/root/\.ssh/")
#: What pytest runs or reads as its settings, with its defaults or with Fenceline's plugin; and git's own files.
_ACTIVE_NAME = re.compile(
    r"conftest\.py|test_.*\.py|.*_test\.py|__init__\.py|test.*\.txt|.*\.feature|"
    r"\.?pytest\.(ini|toml)|tox\.ini|setup\.cfg|pyproject\.toml|\.git.*",
    re.IGNORECASE,
)


def is_executed_on_host(path: str) -> bool:
    """Return whether pytest or git on the host would act on a file at ``path``, or on a folder above it."""
    return any(_ACTIVE_NAME.fullmatch(part) for part in PurePosixPath(path).parts)


def why_not_installable(path: str) -> str:
    """Return why a file of the input may not be installed at ``path`` on a member, or "" if it may."""
    if not path.startswith(_ALLOWED_FOLDERS) or not is_guest_path(path) or path.endswith("/") or _RESERVED.match(path):
        return "a service's file may not be installed there"
    return "pytest or git would act on a file of this name on the host" if is_executed_on_host(path) else ""


def harmless_name(path: str) -> str:
    """Return the relative ``path``, renamed where needed so that pytest, git and ``acceptance`` ignore it."""
    return "/".join(
        f"_{part}.orig" if is_executed_on_host(part) or part == ADOPTION_FOLDER else part
        for part in PurePosixPath(path).parts
    )
