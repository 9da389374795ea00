"""The file of an event log. A separate thread writes it, so that a slow disk cannot delay an observer."""

from __future__ import annotations

import contextlib
import os
import threading
from collections.abc import Callable
from pathlib import Path

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import HostError
from fenceline.model.event import Event, HarnessFailure

_RESERVE_BYTES = 16 * 1024  # reserved for the last line of a log whose disk is full
#: Seconds for which lines are collected, so that they can be written together.
_BATCH_S = 0.02
#: Seconds that writing the remaining lines may take when the file is closed.
_DRAIN_TIMEOUT_S = 60.0


class LogFile:
    """Writes events as lines to the file ``path``, in the order of ``put``. Thread-safe.

    After a write error the file ends with its last complete line, and the writer thread calls ``failed`` once. A
    ``broken`` event then gives the run the verdict BROKEN (a failure of the harness). ``clock`` only timestamps that
    event: waits for the disk use the host's time.

    Attributes:
        broken: The event that reports a write error, or None. It is the file's last line if the reserved space
            sufficed.
        broken_at: The number of events before ``broken``.
        written: The number of events that are certainly in the file, including ``broken``.

    Raises:
        HostError: If the file cannot be created.
    """

    def __init__(self, path: Path, failed: Callable[[LogFile], None], clock: Clock = HOST_CLOCK) -> None:
        self.broken: HarnessFailure | None = None
        self.error: OSError | None = None
        self.written = self.broken_at = 0
        self._path, self._failed, self._clock = path, failed, clock
        self._changed = threading.Condition()
        self._pending: list[Event] = []
        self._is_writing = self._is_closed = False
        self._closing = threading.Event()  # once set, lines are written without batching delay
        self._reserve_fd = -1
        try:
            path.parent.mkdir(parents=True, exist_ok=True)
            self._fd = os.open(path, os.O_CREAT | os.O_WRONLY | os.O_APPEND | os.O_CLOEXEC, 0o644)
        except OSError as error:
            raise HostError(f"{path}: can't make the event log: {error.strerror}") from error
        self._length = os.fstat(self._fd).st_size  # bytes of complete lines in the file
        # An unnamed file holds some disk space, which ``_give_up`` frees for the last line.
        with contextlib.suppress(OSError):  # not every file system supports O_TMPFILE
            self._reserve_fd = os.open(path.parent, os.O_TMPFILE | os.O_RDWR | os.O_CLOEXEC, 0o600)
            os.write(self._reserve_fd, b"\0" * _RESERVE_BYTES)
        threading.Thread(target=self._write_loop, name=f"writes {path.name}", daemon=True).start()

    def put(self, event: Event) -> None:
        """Queue a line for ``event``, unless the file is closed."""
        with self._changed:
            if not self._is_closed:
                self._pending.append(event)
                self._changed.notify_all()

    def close(self) -> None:
        """Wait until all lines are written, and close the file."""
        with self._changed:
            self._closing.set()
            self._changed.notify_all()
            is_drained = self._changed.wait_for(
                lambda: self._is_closed or not (self._pending or self._is_writing), _DRAIN_TIMEOUT_S
            )
            if not is_drained:
                self._give_up(f"its disk did not take the last lines within {_DRAIN_TIMEOUT_S:g} s")
            self._end()

    def _write_loop(self) -> None:
        while True:
            with self._changed:
                self._changed.wait_for(lambda: self._pending or self._closing.is_set())
            self._closing.wait(_BATCH_S)
            with self._changed:
                batch, self._pending = self._pending, []
                if self._is_closed or not batch:
                    return
                self._is_writing = True
            error = self._write(batch)
            with self._changed:
                self._is_writing = False
                if error is not None and not self._is_closed:
                    self._give_up(error)
                self._changed.notify_all()
            if error is not None:
                self._failed(self)
                return

    def _write(self, events: list[Event]) -> str | None:
        """Write ``events`` and count the complete lines. Return the error message if that failed."""
        lines = [(event.to_json() + "\n").encode() for event in events]
        raw, written_bytes, error = b"".join(lines), 0, None
        try:
            while written_bytes < len(raw):
                written_bytes += os.write(self._fd, raw[written_bytes:])
        except OSError as failure:
            self.error, error = failure, failure.strerror or repr(failure)
        for line in lines:
            if written_bytes < len(line):
                break
            written_bytes -= len(line)
            self.written += 1
            self._length += len(line)
        return error

    def _give_up(self, reason: str) -> None:
        self.broken = HarnessFailure(
            t_ns=self._clock.now_ns(), reason=f"{self._path}: can't write the event log: {reason}"
        )
        self.broken_at = self.written
        with contextlib.suppress(OSError):
            os.ftruncate(self._fd, self._length)
            if self._reserve_fd >= 0:
                os.ftruncate(self._reserve_fd, 0)
            self._write([self.broken])
        with contextlib.suppress(OSError):
            os.ftruncate(self._fd, self._length)
        self._end()

    def _end(self) -> None:
        self._is_closed = True
        self._pending.clear()
        self._closing.set()
        self._changed.notify_all()
        for fd in (self._fd, self._reserve_fd):
            if fd >= 0:
                # a full disk may be reported only now; the lines are still in memory
                with contextlib.suppress(OSError):
                    os.close(fd)
        self._fd = self._reserve_fd = -1
