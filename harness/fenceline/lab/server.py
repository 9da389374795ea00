"""Where a supervisor is asked: a socket, a line of JSON for each request, and one for its answer."""

from __future__ import annotations

import contextlib
import json
import select
import socketserver
import threading
from collections.abc import Callable
from typing import Any

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import Deadline
from fenceline.lab.control import QUEUE, read_line

_REQUEST_WITHIN = 10.0  # s that a client may take to send its one line
_LAST_WORDS_WITHIN = 3.0  # s that the end waits for its last answers to be written


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    """A thread for each request: a status is told while a fault waits for its confirmation. ``answer`` also gets what
    says whether who asked has left."""

    def __init__(self, answer: Callable[[dict[str, Any], Callable[[], bool]], dict[str, Any]]) -> None:
        super().__init__("", _Handler, bind_and_activate=False)
        self.answer = answer
        self._handlers: list[threading.Thread] = []

    def process_request(self, request: Any, client_address: Any) -> None:
        """As the mix-in does it, but ``finish`` can wait for the thread, and not for ever."""
        thread = threading.Thread(
            target=self.process_request_thread, args=(request, client_address), daemon=True
        )
        self._handlers = [*filter(threading.Thread.is_alive, self._handlers), thread]
        thread.start()

    def finish(self) -> None:
        """Answers those who have asked already, and ends. ``serve_forever`` is over."""
        self.timeout = 0.0
        for _ in range(QUEUE):
            self.handle_request()
        deadline = Deadline(HOST_CLOCK, _LAST_WORDS_WITHIN)
        for thread in self._handlers:
            thread.join(deadline.remaining_s)
        self.server_close()


class _Handler(socketserver.BaseRequestHandler):
    def handle(self) -> None:
        self.request.settimeout(_REQUEST_WITHIN)
        try:
            request = json.loads(read_line(self.request) or b"null")
        except (OSError, ValueError):
            request = None
        if not isinstance(request, dict):
            return  # nobody who speaks our protocol
        reply = self.server.answer(request, self._has_left)
        with contextlib.suppress(OSError):  # who asked may have left
            self.request.sendall(json.dumps(reply).encode() + b"\n")

    def _has_left(self) -> bool:
        """Who waits for an answer says nothing, and keeps the connection: only its end can be read."""
        poll = select.poll()
        poll.register(self.request, select.POLLIN)
        return bool(poll.poll(0))
