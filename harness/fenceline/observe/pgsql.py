"""The PostgreSQL probe: connect, start a session, and run one simple query.

The messages follow protocol 3.0 (PostgreSQL manual, "Frontend/Backend Protocol"). A password is sent as the server
asks: with SCRAM-SHA-256, MD5 or in plain text.
"""

from __future__ import annotations

import struct
from hashlib import md5

from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.observe import scram
from fenceline.observe.dialogue import Answer, TlsDialogue

USER = "postgres"
SSL_REQUEST = struct.pack("!II", 8, 80877103)
#: The types of the authentication messages.
_OK, _PLAIN_TEXT, _MD5, _SASL, _SASL_CONTINUE, _SASL_FINAL = 0, 3, 5, 10, 11, 12
#: A fixed nonce keeps runs reproducible. The server adds its own, and the networks are isolated.
_SCRAM_FIRST = b"n=,r=fenceline-probe-nonce"
_PROTOCOL = 3 << 16  # version 3.0
_MAX_BYTES = 1 << 20  # of the whole dialogue
#: The first byte of each message that a server may send, and the four that the probe acts on.
_SERVER_MESSAGES = b"RSKZTDCIENAG"
_ERROR, _AUTHENTICATION, _DATA_ROW, _READY_FOR_QUERY = b"E", b"R", b"D", b"Z"
_TERMINATE = b"X"
#: Invalid authorization, invalid password, and no such database (the manual's "PostgreSQL Error Codes").
_LOGIN_ERRORS = ("28000", "28P01", "3D000")


class PgsqlDialogue:
    """Start a session and run ``request``. The first column of the first row may name the node that answered."""

    def __init__(
        self, service: str, request: str | None = None, login: Login = DEFAULT_LOGIN, max_bytes: int = _MAX_BYTES
    ) -> None:
        self._user, self._password = login.user or USER, login.password
        parameters = (
            b"".join(text.encode() + b"\0" for text in ("user", self._user, "database", login.database)) + b"\0"
        )
        self.opening = struct.pack("!II", 8 + len(parameters), _PROTOCOL) + parameters
        self._max_bytes, self._raw = max_bytes, b""
        self.next_query(request or "select 1")
        self._is_query_sent = False

    def next_query(self, request: str) -> bytes:
        """Reuse the session after an answer, and return the bytes to send for ``request``."""
        self._query = message(b"Q", request.encode() + b"\0")
        self._received_bytes, self._is_query_sent = 0, True
        self._first_column: str | None = None
        self._error: str | None = None
        return self._query

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        if not chunk:
            raise ValueError("the connection was closed before PostgreSQL had answered")
        self._raw += chunk
        self._received_bytes += len(chunk)
        if self._received_bytes > self._max_bytes:
            raise ValueError("not an answer of PostgreSQL: too long")
        to_send = b""
        while len(self._raw) >= 5:
            kind, length = self._raw[:1], int.from_bytes(self._raw[1:5], "big")
            if kind not in _SERVER_MESSAGES or not 4 <= length <= self._max_bytes:
                raise ValueError(f"not an answer of PostgreSQL: {self._raw[:40]!r}")
            if len(self._raw) < 1 + length:
                break
            body, self._raw = self._raw[5 : 1 + length], self._raw[1 + length :]
            result = self._handle_message(kind, body)
            if isinstance(result, Answer):
                return result
            to_send += result
        return to_send

    def _handle_message(self, kind: bytes, body: bytes) -> Answer | bytes:
        if kind == _ERROR:  # its field C is the SQLSTATE code, M the message
            fields = {field[:1]: field[1:].decode(errors="replace") for field in body.split(b"\0") if field}
            self._error = f"error {fields.get(b'C', '?')}: {fields.get(b'M', '?')}"
            # The session survives an error of this severity, and ReadyForQuery follows.
            if self._is_query_sent and fields.get(b"V") == "ERROR":
                return b""
            return Answer(False, error=self._error, needs_login=fields.get(b"C") in _LOGIN_ERRORS)
        if kind == _AUTHENTICATION:
            return self._authenticate(int.from_bytes(body[:4], "big"), body[4:])
        if kind == _DATA_ROW and self._first_column is None and len(body) >= 6:
            (length,) = struct.unpack("!i", body[2:6])
            self._first_column = body[6 : 6 + length].decode(errors="replace") if length >= 0 else None
        if kind == _READY_FOR_QUERY:
            if self._is_query_sent:
                node = None if self._error else self._first_column
                return Answer(not self._error, node, error=self._error, farewell=message(_TERMINATE, b""))
            self._is_query_sent = True
            return self._query
        return b""

    def _authenticate(self, method: int, challenge: bytes) -> Answer | bytes:
        if method in (_OK, _SASL_FINAL):
            return b""
        if not self._password:
            # As libpq does, leave without a word. The server logs anything else as a failed login.
            error = "PostgreSQL wants a password: give the application a login"
            return Answer(False, error=error, needs_login=True, farewell=b"")
        if method == _SASL:
            first = b"n,," + _SCRAM_FIRST
            return message(b"p", b"SCRAM-SHA-256\0" + struct.pack("!I", len(first)) + first)
        if method == _SASL_CONTINUE:
            return message(b"p", scram.final_message(self._password, _SCRAM_FIRST, challenge))
        if method == _MD5:
            stored = md5((self._password + self._user).encode(), usedforsecurity=False).hexdigest().encode()
            return message(b"p", b"md5" + md5(stored + challenge, usedforsecurity=False).hexdigest().encode() + b"\0")
        if method == _PLAIN_TEXT:
            return message(b"p", self._password.encode() + b"\0")
        return Answer(False, error=f"PostgreSQL wants the unsupported authentication method {method}", needs_login=True)


class PgsqlTlsDialogue:
    """Asks for TLS, and then speaks ``inner`` over it."""

    opening = SSL_REQUEST

    def __init__(self, inner: PgsqlDialogue) -> None:
        self._tls, self._has_begun = TlsDialogue(inner, None), False

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        if self._has_begun:
            return self._tls.feed(chunk)
        require_tls(chunk)
        self._has_begun = True
        return self._tls.opening


def require_tls(reply: bytes) -> None:
    """Raise ValueError unless the ``reply`` to ``SSL_REQUEST`` agrees."""
    if reply != b"S":
        raise ValueError(
            "PostgreSQL offers no TLS" if reply else "the connection was closed before PostgreSQL had answered"
        )


def message(kind: bytes, body: bytes) -> bytes:
    """Return ``body`` framed as a message. The length field includes itself."""
    return kind + struct.pack("!I", len(body) + 4) + body
