"""Locks of files: the kernel drops that of a process that dies."""

from __future__ import annotations

import fcntl


def take(fd: int) -> bool:
    """Takes the lock of the open file ``fd`` if nobody has it; returns whether it is ours."""
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
