"""The control socket of the process behind ``cluster up``. Each request and each reply is one line of JSON."""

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
from fenceline.lab.control import BACKLOG, read_line

_REQUEST_TIMEOUT_S = 10.0  # How long a client may take to send its request.
_SHUTDOWN_TIMEOUT_S = 3.0  # How long the shutdown waits for the last replies to be written.


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    """Serves each request in its own thread, so that ``status`` works while a fault is being confirmed.

    Args:
        answer: Returns the reply. Its second argument returns whether the client has disconnected.
    """

    def __init__(self, answer: Callable[[dict[str, Any], Callable[[], bool]], dict[str, Any]]) -> None:
        super().__init__("", _Handler, bind_and_activate=False)
        self.answer = answer
        self._handlers: list[threading.Thread] = []

    def process_request(self, request: Any, client_address: Any) -> None:
        """Start a thread as the mix-in does, and keep it so that ``finish`` can wait for it with a deadline."""
        thread = threading.Thread(target=self.process_request_thread, args=(request, client_address), daemon=True)
        self._handlers = [*filter(threading.Thread.is_alive, self._handlers), thread]
        thread.start()

    def finish(self) -> None:
        """Answer the pending requests and close the socket. Call this after ``serve_forever`` has returned."""
        self.timeout = 0.0
        for _ in range(BACKLOG):
            self.handle_request()
        deadline = Deadline(HOST_CLOCK, _SHUTDOWN_TIMEOUT_S)
        for thread in self._handlers:
            thread.join(deadline.remaining_s)
        self.server_close()


class _Handler(socketserver.BaseRequestHandler):
    server: Server

    def handle(self) -> None:
        self.request.settimeout(_REQUEST_TIMEOUT_S)
        try:
            request = json.loads(read_line(self.request) or b"null")
        except (OSError, ValueError):
            request = None
        if not isinstance(request, dict):
            return  # The client does not speak this protocol.
        reply = self.server.answer(request, self._has_disconnected)
        with contextlib.suppress(OSError):  # The client may have disconnected.
            self.request.sendall(json.dumps(reply).encode() + b"\n")

    def _has_disconnected(self) -> bool:
        """Return whether the client has disconnected. A waiting client sends nothing, so readable means closed."""
        poll = select.poll()
        poll.register(self.request, select.POLLIN)
        return bool(poll.poll(0))
