"""The Redis probe: one inline command, and its reply in RESP (redis.io, "Redis serialization protocol")."""

from __future__ import annotations

from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.observe.dialogue import Answer

_MAX_BYTES = 1 << 16  # of a reply's first line
#: The first byte of a reply is its type.
_REPLY_TYPES = b"+-:$*_#,(%~="
_SIMPLE_STRING, _ERROR, _BULK_STRING = b"+", b"-", b"$"


class RedisDialogue:
    """Send ``request`` (default: PING). Any reply but an error is success.

    A string reply is taken as the name of the node that answered.
    """

    def __init__(self, service: str, request: str | None = None, login: Login = DEFAULT_LOGIN) -> None:
        self.opening = (request or "PING").encode() + b"\r\n"
        self._after_login = b""
        if login.password:
            words = [word.encode() for word in ("AUTH", login.user, login.password) if word]
            command = b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)
            self.opening, self._after_login = command, self.opening
        self._raw = b""

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        if not chunk:
            raise ValueError("the connection was closed before Redis had answered")
        self._raw += chunk
        if self._raw[:1] not in _REPLY_TYPES:
            raise ValueError(f"not an answer of Redis: {self._raw[:40]!r}")
        line, end, rest = self._raw.partition(b"\r\n")
        if not end:
            if len(self._raw) > _MAX_BYTES:
                raise ValueError("not an answer of Redis: too long")
            return b""
        kind, text = line[:1], line[1:].decode(errors="replace")
        if kind == _ERROR:
            return Answer(False, error=text)
        if self._after_login:
            request, self._after_login, self._raw = self._after_login, b"", rest
            return request
        if kind != _BULK_STRING:
            return Answer(True, text if kind == _SIMPLE_STRING else None)
        if not text.lstrip("-").isdigit():
            raise ValueError(f"not an answer of Redis: {line[:40]!r}")
        length = int(text)
        if length < 0:  # a null value
            return Answer(True)
        return Answer(True, rest[:length].decode(errors="replace")) if len(rest) >= length + 2 else b""
