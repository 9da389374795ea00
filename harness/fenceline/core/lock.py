"""File locks, which the kernel releases when their process dies."""

from __future__ import annotations

import contextlib
import fcntl
import os
from pathlib import Path


def try_lock(fd: int) -> bool:
    """Try to lock the open file ``fd`` exclusively, without blocking. Return whether that succeeded."""
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True


def mark_in_use(folder: Path) -> int:
    """Take a shared lock on ``folder``, which keeps it from expiring. Closing the returned descriptor releases it.

    Raises:
        OSError: If the folder cannot be opened.
    """
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    with contextlib.suppress(OSError):  # on a file system without locks, nothing expires
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    return fd


def is_in_use(folder: Path) -> bool:
    """Return whether a process has called ``mark_in_use`` for ``folder``, and still holds the lock.

    Raises:
        OSError: If the folder cannot be opened, or its file system has no locks.
    """
    fd = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        return not try_lock(fd)
    finally:
        os.close(fd)
