"""What the client says on one connection, and what it makes of the answer: pure parsers, one for each protocol."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Protocol

import h11

_LARGEST = 1 << 20  # bytes of an answer that are read at most
_ASKED = h11.Request(method="GET", target="/", headers=[("Host", "service")])


@dataclass(frozen=True, slots=True)
class Answer:
    """How a question ended: ``node`` says who answered, ``status`` what in the protocol's own number, if it has one."""

    ok: bool
    node: str | None = None
    status: int | None = None
    error: str | None = None


class Dialogue(Protocol):
    """One question. ``opening`` is sent as soon as the connection stands; b"" where the other side begins."""

    opening: bytes

    def feed(self, chunk: bytes) -> Answer | bytes:
        """Takes the next bytes, b"" at the end of the stream.

        Returns:
            The answer, when it is whole; else what is to be sent now, often b"".

        Raises:
            ValueError: it is no answer in this protocol, or it was cut short.
        """


class Reply:
    """What arrived of an HTTP answer, and what it says. Of its body at most ``largest`` bytes are waited for."""

    def __init__(self, largest: int = _LARGEST) -> None:
        self.body = bytearray()
        self._largest = largest
        self._length: int | None = None
        self._said: tuple[int, str | None] | None = None
        self._connection = h11.Connection(h11.CLIENT, max_incomplete_event_size=65536)
        # what is really asked goes out as HTTP/1.0, after whose answer the server closes, and h11 writes HTTP/1.1 only
        self._connection.send(_ASKED)

    def feed(self, chunk: bytes) -> tuple[int, str | None] | None:
        """Takes the next bytes, b"" at the end of the stream.

        Returns:
            (status, value of X-Node) when the answer is whole: its headers, and as much of a body as
            Content-Length says; None while more must come.

        Raises:
            ValueError: it is no HTTP answer, or it was cut short.
        """
        try:
            self._connection.receive_data(chunk)
            while not self._is_whole(event := self._connection.next_event()):
                if event in (h11.NEED_DATA, h11.PAUSED):
                    return None
        except h11.RemoteProtocolError as error:
            if chunk:
                raise ValueError(f"not an HTTP answer: {error}") from error
            raise ValueError(f"the connection was closed after {len(self.body)} of {self._length} bytes" if self._said
                             else "the connection was closed before the headers were complete") from error
        return self._said

    def _is_whole(self, event: Any) -> bool:
        if isinstance(event, h11.Response):
            headers = dict(event.headers)
            self._said = event.status_code, headers[b"x-node"].decode("latin-1") if b"x-node" in headers else None
            self._length = int(headers[b"content-length"]) if b"content-length" in headers else None
            return self._length is None
        if isinstance(event, h11.Data):
            self.body += event.data
            return len(self.body) >= self._largest
        return isinstance(event, h11.EndOfMessage)


class HttpDialogue:
    """GET of ``question`` (/) of ``service``: 200 is a good answer; X-Node says who gave it."""

    def __init__(self, service: str, question: str | None = None) -> None:
        self.opening = f"GET {question or '/'} HTTP/1.0\r\nHost: {service}\r\nUser-Agent: fenceline\r\n\r\n".encode()
        self._reply = Reply()

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        answer = self._reply.feed(chunk)
        if answer is None:
            return b""
        status, node = answer
        return Answer(status == 200, node, status, None if status == 200 else f"status {status}")
