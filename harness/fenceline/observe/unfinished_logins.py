"""Completes the MySQL logins of probes whose result is already known.

MySQL and MariaDB count a connection that ends before its login does. After 100 of them they refuse all clients at that
address ("DNS Lookups and the Host Cache" in MySQL's manual, ``max_connect_errors``). A refused login does not count.
"""

from __future__ import annotations

import contextlib
import socket

from fenceline.observe.dialogue import Answer, Dialogue, hang_up
from fenceline.observe.loop import ObserverLoop, Timer

_TIMEOUT_S = 10.0  # the server's default connect_timeout


class UnfinishedLogins:
    """Continues dialogues in the thread of ``loop``, in which all methods must be called. Nothing is recorded."""

    def __init__(self, loop: ObserverLoop) -> None:
        self._loop = loop
        self._timers: dict[socket.socket, Timer] = {}

    def add(self, sock: socket.socket, dialogue: Dialogue) -> None:
        """Continue ``dialogue`` on the connected, non-blocking ``sock``, and then close that."""
        self._timers[sock] = self._loop.later(_TIMEOUT_S, lambda: self._end(sock))
        self._loop.add(sock, lambda: self._continue(sock, dialogue))

    def close(self) -> None:
        """Close all connections."""
        for sock in list(self._timers):
            self._end(sock)

    def _continue(self, sock: socket.socket, dialogue: Dialogue) -> None:
        with contextlib.suppress(OSError, ValueError):
            try:
                result = dialogue.feed(sock.recv(65536))
            except BlockingIOError:
                return
            if not isinstance(result, Answer):
                sock.send(result)
                return
            hang_up(sock, result)
        self._end(sock)

    def _end(self, sock: socket.socket) -> None:
        self._timers.pop(sock).cancel()
        self._loop.remove(sock)
        sock.close()
