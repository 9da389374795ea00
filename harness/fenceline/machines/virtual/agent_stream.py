"""The output of the guest agent (``fenceline.guest.agent``) as a stream that is read in virtual time."""

from __future__ import annotations

import errno
import selectors

from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.sockets import VirtualSocket


class LineStream(VirtualSocket):
    """The bytes from a console during one boot of a machine."""

    def __init__(self, clock: VirtualClock) -> None:
        super().__init__(clock)
        self._data = b""
        self._has_ended = False

    def feed(self, data: bytes) -> None:
        """Append output from the machine."""
        self._data += data
        self.notify_waiters()

    def end(self) -> None:
        """Mark the end of the stream, because the machine is off. Idempotent."""
        self._has_ended = True
        self.notify_waiters()

    def ready(self) -> int:
        return selectors.EVENT_READ if self._data or self._has_ended else 0

    def read(self, size: int) -> bytes:
        """Return up to ``size`` bytes, or b"" at the end. Raise BlockingIOError if no data has arrived."""
        data, self._data = self._data[:size], self._data[size:]
        if not data and not self._has_ended:
            raise BlockingIOError(errno.EAGAIN, "nothing there yet")
        return data
