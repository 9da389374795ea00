"""Keeps the run folders of a campaign within a disk limit."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from pathlib import Path

from fenceline.model.private_files import POINTER_FILE, private_folders_in
from fenceline.report.own_files import delete_own_files

#: The files that are kept of an episode that passed.
SUMMARY_FILES = frozenset(
    {"run.json", "verdict.json", "topology.yaml", "schedule.yaml", "timeline.svg", "outcome.json", POINTER_FILE}
)
#: This folder is kept too, because a reused cluster goes on writing to it.
CONSOLES = "consoles"


def trim(folder: Path) -> None:
    """Remove the large files from the run folders in ``folder``. The results and the timeline stay."""
    with contextlib.suppress(OSError):
        delete_own_files(folder, keep=lambda path: path.name in SUMMARY_FILES or path.parent.name == CONSOLES)


def size_bytes(folder: Path) -> int:
    """Return the total size of the files below ``folder``, and of the private files of its runs."""
    total = 0
    for path in (path for place in (folder, *private_folders_in(folder)) for path in place.rglob("*")):
        with contextlib.suppress(OSError):
            total += 0 if path.is_dir() and not path.is_symlink() else path.lstat().st_size
    return total


def enforce_limit(base: Path, limit_bytes: int, order: Sequence[str]) -> Iterable[str]:
    """Trim, and then remove, subfolders of ``base`` in the given ``order`` until it fits ``limit_bytes``.

    Yields:
        The name of each subfolder from which something was removed.
    """
    total = size_bytes(base)
    for remove in (trim, delete_own_files):
        for name in order:
            if total <= limit_bytes:
                return
            before = size_bytes(base / name)
            with contextlib.suppress(OSError):
                remove(base / name)
            freed = before - size_bytes(base / name)
            if freed:
                total -= freed
                yield name
