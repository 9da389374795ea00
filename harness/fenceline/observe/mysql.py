"""The MySQL and MariaDB probe: connect, log in, and query the server's host name.

The packets follow the client/server protocol (mariadb.com/kb, "0 - Packet" to "Result Set Packets"), and PyMySQL parses
them. PyMySQL's own connections are not used, because they block: 100 threads per second would make the observers'
timestamps inexact.
"""

from __future__ import annotations

import struct

from pymysql._auth import scramble_caching_sha2, scramble_native_password  # type: ignore[import-not-found]
from pymysql.err import MySQLError
from pymysql.protocol import MysqlPacket

from fenceline.model.daemon import DATABASE_USER
from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.observe.dialogue import Answer, TlsDialogue

_PROTOCOL_41, _SSL, _SECURE_CONNECTION, _PLUGIN_AUTH = 0x200, 0x800, 0x8000, 0x80000  # capabilities
_NATIVE = b"mysql_native_password"
_SCRAMBLERS = {_NATIVE: scramble_native_password, b"caching_sha2_password": scramble_caching_sha2}
#: The two further messages of caching_sha2_password: the password was right, or the server needs it in plain text.
_IS_CACHED, _IS_NOT_CACHED = b"\x01\x03", b"\x01\x04"
_SSL_REQUEST_BYTES = 32  # it is the beginning of the login
_UTF8MB4 = 45  # the id of the collation utf8mb4_general_ci
_MAX_GREETING_BYTES = 512
_GREETING, _LOGIN_RESULT, _FIRST_ROW = 0, 1, 5  # positions among the server's packets
_MAX_BYTES = 1 << 16  # of the whole dialogue
#: Access denied (twice), host not allowed, and authentication method not supported ("MariaDB Error Code Reference").
_LOGIN_ERRORS = (1045, 1698, 1130, 1251)
_QUERY = "SELECT @@hostname"


def packet(sequence: int, payload: bytes) -> bytes:
    """Return ``payload`` framed as a packet."""
    return struct.pack("<I", len(payload) | sequence << 24) + payload


class MysqlDialogue:
    """Read the greeting, log in, and run ``request`` (default: ``SELECT @@hostname``).

    The query must return exactly one column and at least one row. Its first value is taken as the node's name.
    """

    opening = b""

    def __init__(self, service: str, request: str | None = None, login: Login = DEFAULT_LOGIN) -> None:
        self._login = login
        self._query = b"\x03" + (request or _QUERY).encode()  # COM_QUERY
        self._raw = b""
        self._seen = 0  # packets: greeting, OK, count of columns, column, EOF, row

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        if not chunk:
            raise ValueError(f"the connection was closed after {self._seen} packets")
        self._raw += chunk
        if len(self._raw) > _MAX_BYTES:
            raise ValueError("not an answer of MySQL: too long")
        to_send = b""
        while len(self._raw) >= 4:  # a packet's header: three bytes of length, and its sequence number
            length = int.from_bytes(self._raw[:3], "little")
            if self._seen == _GREETING and length > _MAX_GREETING_BYTES:
                raise ValueError(f"not a greeting of MySQL: {self._raw[:40]!r}")
            if len(self._raw) < 4 + length:
                break
            sequence, body = self._raw[3], self._raw[4 : 4 + length]
            self._raw = self._raw[4 + length :]
            try:
                result = self._handle_packet(sequence, MysqlPacket(body, "utf-8"))
            except MySQLError as error:
                return Answer(
                    False, error=f"error {error.args[0]}: {error.args[1]}", needs_login=error.args[0] in _LOGIN_ERRORS
                )
            except (AssertionError, IndexError, struct.error) as error:
                raise ValueError(f"not an answer of MySQL: {body[:40]!r}") from error
            if isinstance(result, Answer):
                return result
            to_send += result
        return to_send

    def _handle_packet(self, sequence: int, body: MysqlPacket) -> Answer | bytes:
        if body.is_error_packet():
            body.raise_for_error()
        index, self._seen = self._seen, self._seen + 1
        if index == _GREETING:
            if body.get_all_data()[:1] != b"\x0a":  # protocol version 10
                raise ValueError(f"not a greeting of MySQL: {body.get_all_data()[:40]!r}")
            return packet(sequence + 1 + self._login.tls, self._login_for(body.get_all_data()))
        if index == _LOGIN_RESULT:
            if (reply := self._continue_login(body.get_all_data())) is not None:
                self._seen -= 1
                return reply and packet(sequence + 1, reply)
            if not body.is_ok_packet():
                raise ValueError(f"the login was not answered by OK: {body.get_all_data()[:40]!r}")
            return packet(0, self._query)
        if index < _FIRST_ROW:
            return b""
        return Answer(True, body.read_length_coded_string().decode())

    def _login_for(self, greeting: bytes) -> bytes:
        password = self._login.password.encode()
        capabilities = _PROTOCOL_41 | _SECURE_CONNECTION | _SSL * self._login.tls | _PLUGIN_AUTH * bool(password)
        head = struct.pack("<IIB23x", capabilities, _MAX_BYTES, _UTF8MB4)
        head += (self._login.user or DATABASE_USER).encode() + b"\0"
        if not password:
            return head + b"\0"
        after_version = greeting.partition(b"\0")[2]
        scrambled = scramble_native_password(password, after_version[4:12] + after_version[31:43])
        return head + bytes([len(scrambled)]) + scrambled + _NATIVE + b"\0"

    def _continue_login(self, challenge: bytes) -> bytes | None:
        """Return the payload that answers ``challenge``, which may be empty. None if it is no challenge."""
        password = self._login.password.encode()
        plugin, _, salt = challenge[1:].partition(b"\0")
        if password and challenge[:1] == b"\xfe" and plugin in _SCRAMBLERS:  # the request to switch the plug-in
            return bytes(_SCRAMBLERS[plugin](password, salt[:20]))
        if challenge == _IS_NOT_CACHED and not self._login.tls:
            raise ValueError("caching_sha2_password needs a login with tls: true")
        return {_IS_CACHED: b"", _IS_NOT_CACHED: password + b"\0"}.get(challenge)


class MysqlTlsDialogue:
    """Lets ``inner`` read the greeting, and then speaks it over TLS."""

    opening = b""

    def __init__(self, inner: MysqlDialogue) -> None:
        self._inner = inner
        self._tls: TlsDialogue | None = None

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        if self._tls:
            return self._tls.feed(chunk)
        login = self._inner.feed(chunk)
        if isinstance(login, Answer) or not login:
            return login
        self._inner.opening = login
        self._tls = TlsDialogue(self._inner, None)
        return packet(1, login[4 : 4 + _SSL_REQUEST_BYTES]) + self._tls.opening
