"""Wait for I/O on several files at once, or for a wakeup from another thread."""

from __future__ import annotations

import contextlib
import selectors
import socket
from collections.abc import Callable
from typing import Any, Protocol

Callback = Callable[[], None]


class Poller(Protocol):
    """The files that one thread waits on. Only ``wake`` may be called from other threads."""

    def add(self, file: Any, callback: Callback, events: int) -> None:
        """Watch ``file`` for ``events``, a ``selectors`` mask. This replaces an earlier registration."""

    def remove(self, file: Any) -> None:
        """Stop watching ``file``. An unknown or closed file is ignored."""

    def has(self, file: Any, callback: Callback) -> bool:
        """Return whether ``file`` is registered with ``callback``."""

    def poll(self, seconds: float | None) -> list[tuple[Any, Callback]]:
        """Wait until a file is ready, ``wake`` is called, or ``seconds`` have passed (None: no timeout).

        Returns:
            (file, callback) for each file that is ready.
        """

    def wake(self) -> None:
        """Make the current or the next ``poll`` return at once."""

    def close(self) -> None:
        """Unregister all files. Idempotent."""


class HostPoller:
    """A poller for the host's file descriptors, and for objects that have ``fileno``.

    A timeout of one second lasts ``time_scale`` seconds.
    """

    def __init__(self, time_scale: float = 1.0) -> None:
        self._time_scale = time_scale
        self._selector = selectors.DefaultSelector()
        self._wake_in, self._wake_out = socket.socketpair()
        for end in (self._wake_in, self._wake_out):
            end.setblocking(False)
        self._selector.register(self._wake_in, selectors.EVENT_READ)

    def add(self, file: Any, callback: Callback, events: int) -> None:
        self.remove(file)  # also drops the stale entry of a closed descriptor whose number was reused
        self._selector.register(file, events, callback)

    def remove(self, file: Any) -> None:
        # KeyError: unknown; ValueError: closed already; RuntimeError: the selector is closed
        with contextlib.suppress(KeyError, ValueError, RuntimeError):
            self._selector.unregister(file)

    def has(self, file: Any, callback: Callback) -> bool:
        with contextlib.suppress(KeyError, ValueError, RuntimeError):
            return self._selector.get_key(file).data is callback
        return False

    def poll(self, seconds: float | None) -> list[tuple[Any, Callback]]:
        ready = []
        for key, _ in self._selector.select(seconds and seconds * self._time_scale):
            if key.fileobj is self._wake_in:
                with contextlib.suppress(BlockingIOError):
                    while self._wake_in.recv(4096):
                        pass
            else:
                ready.append((key.fileobj, key.data))
        return ready

    def wake(self) -> None:
        with contextlib.suppress(OSError):  # if full, a wakeup is pending; if closed, the poller has stopped
            self._wake_out.send(b"x")

    def close(self) -> None:
        for end in (self._wake_in, self._wake_out):
            end.close()
        self._selector.close()
