"""A full disk: how it is detected, and the one message that reports it."""

from __future__ import annotations

import contextlib
import errno
import os
import sqlite3
import tempfile
from collections.abc import Iterator
from pathlib import Path

from fenceline.core.errors import HostError

#: A disk that cannot take this much counts as full. The margin is needed because other processes write the console
#: logs and packet captures without reporting errors, and because deleted temporary files briefly free a few blocks.
_MIN_FREE_BYTES = 128 * 2**10
_FULL = (errno.ENOSPC, errno.EDQUOT)


class DiskFullError(HostError):
    """The disk under ``folder`` is full, or the user's quota on it is used up."""

    status = 2

    def __init__(self, folder: Path) -> None:
        super().__init__(
            f"{folder}: the disk is full ({os.strerror(errno.ENOSPC)}); finished results are kept; free "
            "some space and run the command again"
        )


def is_full(folder: Path) -> bool:
    """Return whether the disk under ``folder``, which need not exist, is full.

    The test is a real allocation, so it also covers quotas, inodes and the blocks that are reserved for root.
    """
    existing = next(path for path in (folder.absolute(), *folder.absolute().parents) if os.path.exists(path))
    try:
        with tempfile.TemporaryFile(dir=existing) as probe:
            os.posix_fallocate(probe.fileno(), 0, _MIN_FREE_BYTES)
    except OSError as error:
        return error.errno in _FULL
    return False


def require_space(folder: Path) -> None:
    """Raise ``DiskFullError`` if the disk under ``folder`` is full."""
    if is_full(folder):
        raise DiskFullError(folder)


def is_caused_by_full_disk(error: BaseException | None) -> bool:
    """Return whether ``error``, or an error that it was raised from, is a write that found no space on the host."""
    while error is not None:
        if isinstance(error, DiskFullError) or (isinstance(error, OSError) and error.errno in _FULL):
            return True
        if getattr(error, "sqlite_errorcode", None) == sqlite3.SQLITE_FULL:
            return True
        error = error.__cause__
    return False


@contextlib.contextmanager
def reporting_full_disk(folder: Path) -> Iterator[None]:
    """Raise ``DiskFullError`` instead of the error of a write that found no space. The block writes to ``folder``."""
    try:
        yield
    except DiskFullError:
        raise
    except (OSError, sqlite3.Error, HostError) as error:
        # SQLite reports a journal that it cannot create as "unable to open database file"
        if is_caused_by_full_disk(error) or (isinstance(error, sqlite3.OperationalError) and is_full(folder)):
            filename = getattr(error, "filename", None)
            if isinstance(filename, str) and not Path(filename).is_relative_to(folder):
                raise DiskFullError(Path(filename).parent) from error
            raise DiskFullError(folder) from error
        raise


@contextlib.contextmanager
def reserved_space(folder: Path, size_bytes: int) -> Iterator[None]:
    """Hold ``size_bytes`` of the disk under ``folder`` during the block, if they are free, for the writes after it."""
    with contextlib.ExitStack() as stack:
        with contextlib.suppress(OSError):
            os.posix_fallocate(stack.enter_context(tempfile.TemporaryFile(dir=folder)).fileno(), 0, size_bytes)
        yield
