"""Append numbered records over HTTP, by default to the ledger: Fenceline's small server in ``guest.ledger``."""

from __future__ import annotations

import errno
import os
import re
import socket
from collections.abc import Callable
from typing import Any

from fenceline.core.clock import paced
from fenceline.observe.appends import APPEND_INTERVAL_S, APPEND_TIMEOUT_S, AppendRecorder
from fenceline.observe.dialogue import HttpResponse
from fenceline.observe.log import EventLog
from fenceline.observe.loop import READ, WRITE, ObserverLoop
from fenceline.observe.timed import TimedObserver

_MAX_BYTES = 64 << 20  # the largest ledger that is read back
_SUCCESS = range(200, 300)


class _Append:
    def __init__(self, number: int, sock: socket.socket, sent_ns: int) -> None:
        self.number, self.socket, self.sent_ns = number, sock, sent_ns
        self.reply = HttpResponse()


def _ledger_request(number: int) -> bytes:
    return f"POST /append HTTP/1.0\r\nContent-Length: {len(str(number))}\r\n\r\n{number}".encode()


class HttpWriter(TimedObserver):
    """Appends to the application at the endpoint of ``appends``, with sockets from ``make_socket``.

    ``request`` returns the HTTP request that appends the record with a given number.
    """

    def __init__(
        self,
        appends: AppendRecorder,
        make_socket: Callable[[], socket.socket],
        log: EventLog,
        loop: ObserverLoop,
        request: Callable[[int], bytes] = _ledger_request,
    ) -> None:
        super().__init__(log, loop)
        self._request = request
        self.interval = paced(APPEND_INTERVAL_S, log.clock)
        self._appends, self._make_socket = appends, make_socket
        self._pending: _Append | None = None

    def _close(self) -> None:
        if self._pending is not None:
            self._loop.remove(self._pending.socket)
            self._pending.socket.close()
            self._pending = None

    def _tick(self) -> None:
        append = self._pending
        if append is None:
            self._append()
        elif self._log.clock.now_ns() - append.sent_ns > APPEND_TIMEOUT_S * 1e9:
            self._finish(append, error=f"no answer within {APPEND_TIMEOUT_S:g} s")

    def _append(self) -> None:
        append = self._pending = _Append(self._appends.next_number(), self._make_socket(), self._log.clock.now_ns())
        append.socket.setblocking(False)
        code = append.socket.connect_ex(self._appends.endpoint)
        if code in (0, errno.EINPROGRESS):
            self._loop.add(append.socket, lambda: self._on_connected(append), WRITE)
        else:
            self._finish(append, error=os.strerror(code))

    def _on_connected(self, append: _Append) -> None:
        code = append.socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        if code:
            self._finish(append, error=os.strerror(code))
            return
        try:
            append.socket.send(self._request(append.number))
        except OSError as error:
            self._finish(append, error=error.strerror)
            return
        self._loop.add(append.socket, lambda: self._on_readable(append), READ)

    def _on_readable(self, append: _Append) -> None:
        try:
            answer = append.reply.feed(append.socket.recv(65536))
        except (BlockingIOError, InterruptedError):
            return
        except (OSError, ValueError) as error:
            self._finish(append, error=str(error))
            return
        if answer is not None:
            status, node = answer
            self._finish(append, status in _SUCCESS, node, None if status in _SUCCESS else f"status {status}")

    def _finish(self, append: _Append, ok: bool = False, node: str | None = None, error: str | None = None) -> None:
        self._pending = None
        self._loop.remove(append.socket)
        append.socket.close()
        self._appends.record_result(append.number, append.sent_ns, ok, node, error)

    def read(self, within: float) -> tuple[str | None, list[list[Any]]]:
        """Return the answering node and all records.

        Raises:
            OSError, ValueError: If they cannot be read.
        """
        request = b"GET /ledger HTTP/1.0\r\n\r\n"
        node, body = fetch(
            self._make_socket, self._appends.endpoint_to_read(), request, within * self._log.clock.time_scale
        )
        return node, parse_records(body)


def fetch(
    make_socket: Callable[[], socket.socket], target: tuple[str, int], request: bytes, timeout_s: float
) -> tuple[str | None, str]:
    """Send the ``request`` for all records to ``target``, and return the answering node and the response's body.

    Raises:
        OSError, ValueError: If there is no complete and successful response.
    """
    with make_socket() as sock:
        sock.settimeout(timeout_s)
        sock.connect(target)
        sock.sendall(request)
        reply = HttpResponse(_MAX_BYTES)
        while (answer := reply.feed(sock.recv(1 << 16))) is None:
            pass
    if len(reply.body) >= _MAX_BYTES:
        raise ValueError(f"the ledger is larger than {_MAX_BYTES} bytes")
    if answer[0] not in _SUCCESS:
        raise ValueError(f"reading the ledger failed with status {answer[0]}")
    return answer[1], reply.body.decode("ascii", errors="replace")


def parse_records(ledger: str) -> list[list[Any]]:
    """Parse each line with ``parse_record``. Leading NUL bytes are a hole in the file, and count as their own line."""
    return [parse_record(line) for line in re.sub(r"(?m)^\0+(?=[^\0\n])", "\\g<0>\n", ledger).splitlines()]


def parse_record(line: str) -> list[Any]:
    """Return [record number, node that wrote it, that server's count of appends since it started].

    A malformed line gives [None, line, None], for the judge to assess.
    """
    fields = line.split(" ")
    if len(fields) == 3 and fields[0].isdigit() and fields[2].isdigit():
        return [int(fields[0]), fields[1], int(fields[2])]
    return [None, line[:200], None]
