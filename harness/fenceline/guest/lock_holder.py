"""Holds a file lock on an NFS mount, and reports once a second whether it still has it.

It runs in a guest under Debian's ``python3 -S`` with only the standard library.

Usage: lock_holder.py SERVICE MOUNTPOINT >>REPORT_FILE

Linux does not notify a program that has lost an NFSv4 lock. Instead, all I/O through the locked descriptor fails from
then on (fcntl(2), "Lost locks"). Each check is therefore a read that bypasses the client's cache.
"""

import contextlib
import fcntl
import os
import socket
import sys
import time

#: The guest agent follows this file, and turns each line that matches the pattern into an ``nfs.lock`` event.
REPORT_FILE = "/run/fenceline-nfs-locks"
REPORT_PATTERN = r"^(?P<service>\S+) (?P<state>held|lost) ?(?P<error>.*)$"
CHECK_INTERVAL_S = 1.0


class LockHolder:
    """A lock on this machine's own file in ``mountpoint``."""

    def __init__(self, mountpoint):
        self._mountpoint = mountpoint
        self._fd = None

    def check(self):
        """Take the lock if necessary, and test it. This blocks for as long as the mount does.

        Returns:
            "held", "lost ERROR", or None if the export is unusable, which says nothing about the lock.
        """
        try:
            if self._fd is None:
                self._fd = self._lock()
            if self._read_error(self._fd) is None:
                return "held"
            # A broken disk or the timeout of a soft mount gives EIO too, but also without the lock.
            unlocked = self._open()
        except OSError:
            return None
        is_export_usable = self._read_error(unlocked) is None
        error = self._read_error(self._fd) if is_export_usable else None
        _close(unlocked)
        if error is None:
            return None
        _close(self._fd)
        self._fd = None
        return f"lost {error}"

    def _open(self):
        if not os.path.ismount(self._mountpoint):
            raise OSError("not mounted")
        return os.open(f"{self._mountpoint}/lock.{socket.gethostname()}", os.O_CREAT | os.O_RDWR | os.O_DIRECT, 0o644)

    def _lock(self):
        fd = self._open()
        try:
            # Unlike a POSIX lock, this one belongs to the descriptor, so the process can also read without it.
            fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError:
            _close(fd)
            raise
        return fd

    @staticmethod
    def _read_error(fd):
        try:
            os.pread(fd, 1, 0)
        except OSError as error:
            return error.strerror
        return None


def _close(fd):
    with contextlib.suppress(OSError):  # the descriptor is released even then
        os.close(fd)


def main():
    service, mountpoint = sys.argv[1:]
    holder = LockHolder(mountpoint)
    while True:
        report = holder.check()
        if report:
            os.write(1, f"{service} {report}\n".encode())
        time.sleep(CHECK_INTERVAL_S)


if __name__ == "__main__":
    main()
