"""File locks, which the kernel releases when their process dies."""

from __future__ import annotations

import fcntl


def try_lock(fd: int) -> bool:
    """Try to lock the open file ``fd`` exclusively, without blocking. Return whether that succeeded."""
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
