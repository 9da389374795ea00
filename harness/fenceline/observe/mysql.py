"""The MySQL and MariaDB probe: connect, log in, and query the server's host name. PyMySQL speaks the protocol.

PyMySQL blocks, and 100 threads per second would make the observers' timestamps inexact. So each probe runs it in a
greenlet, on a socket in memory that switches back to the observers' loop whenever it has nothing to read.
"""

from __future__ import annotations

import io
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import Any

import pymysql
from greenlet import getcurrent, greenlet
from pymysql.constants import CLIENT, CR

from fenceline.model.daemon import DATABASE_USER
from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.observe.dialogue import Answer, TlsSocket

PORT = 3306
PROCESS_PREFIXES = ("mysql", "mariadb")
_MAX_BYTES = 1 << 20  # of the whole dialogue
#: Access denied (twice), host not allowed, the account's plug-in is not loaded, and TLS is required ("MySQL Error
#: Message Reference"); and PyMySQL lacks the account's plug-in.
_LOGIN_ERRORS = (1045, 1698, 1130, 1524, 3159, CR.CR_AUTH_PLUGIN_CANNOT_LOAD)
_QUERY = "SELECT @@hostname"
#: The sequence number and the first byte of the packet in which the server asks for another authentication plug-in.
_SWITCH_REQUEST = b"\x02\xfe"


class Connection(pymysql.Connection):
    """PyMySQL's connection for ``login``. Call ``connect`` with a connected socket, which may be the simulation's.

    Each reply may take ``within`` seconds. ``autocommit`` is the server's own setting if it is None.
    """

    def __init__(self, login: Login, within: float | None = None, autocommit: bool | None = None) -> None:
        super().__init__(
            user=login.user or DATABASE_USER,
            password=login.password.encode(),
            autocommit=autocommit,
            defer_connect=True,
            read_timeout=within,
            write_timeout=within,
            ssl_disabled=True,  # PyMySQL's own TLS needs a socket of the host
        )
        if login.tls:
            vars(self).update(ssl=True, _ssl_required=True, ctx=SimpleNamespace(wrap_socket=TlsSocket))
            self.client_flag |= CLIENT.SSL
        # PyMySQL would send its pid and version, whose lengths would make runs in virtual time differ
        self._connect_attrs: dict[str, str] = {}

    def set_character_set(self, charset: str, collation: str | None = None) -> None:
        """Do nothing. The login names the character set, and a further round trip would delay every probe."""


class UnknownUser:
    """The user name of a probe that has no account.

    MySQL gives each unknown name a random authentication plug-in, and keeps it until a restart (``decoy_user`` in
    sql_authentication.cc). With a deprecated plug-in it logs a warning for each login. So the name changes until the
    server asks for its default plug-in.
    """

    def __init__(self) -> None:
        self._number = 0

    @property
    def name(self) -> str:
        """The name for the next probe."""
        return f"{DATABASE_USER}{self._number or ''}"

    def give_up(self, name: str) -> None:
        """Choose another name, unless another probe has already given up ``name``."""
        if name == self.name:
            self._number += 1


class _MemorySocket(io.RawIOBase):
    """What PyMySQL needs of a socket. Without anything to read, it switches to the parent of the current greenlet."""

    def __init__(self) -> None:
        self.received = bytearray()
        self.unsent: list[bytes] = []

    def take_unsent(self) -> bytes:
        data = b"".join(self.unsent)
        self.unsent.clear()
        return data

    def sendall(self, data: bytes) -> None:
        self.unsent.append(data)

    def recv(self, size: int) -> bytes:
        while not self.received:
            parent = getcurrent().parent
            assert parent is not None
            parent.switch()
        data = bytes(self.received[:size])
        del self.received[:size]
        return data

    def readinto(self, buffer: Any) -> int:
        data = self.recv(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def readable(self) -> bool:
        return True

    def makefile(self, _mode: str) -> io.BufferedReader:
        return io.BufferedReader(self)

    def settimeout(self, _seconds: float | None) -> None:
        """Do nothing: the observer times the probe."""


class MysqlDialogue:
    """Read the greeting, log in, and run ``request`` (default: ``SELECT @@hostname``).

    The query must return a row, whose first value is taken as the node's name. With ``unknown_user``, that is the user.
    """

    opening = b""

    def __init__(
        self,
        service: str,
        request: str | None = None,
        login: Login = DEFAULT_LOGIN,
        unknown_user: UnknownUser | None = None,
    ) -> None:
        self._unknown_user = unknown_user
        self._login = Login(user=unknown_user.name) if unknown_user else login
        self._socket = _MemorySocket()
        self._received_bytes = 0
        self._was_challenged = False
        # It must not refer to this object: the garbage collector never frees a waiting greenlet in a cycle.
        self._client = greenlet(partial(_ask, self._socket, self._login, request or _QUERY))

    def feed(self, chunk: bytes) -> Answer | bytes:
        """See ``Dialogue``."""
        if not chunk:
            raise ValueError("the connection was closed before MySQL had answered")
        self._received_bytes += len(chunk)
        if self._received_bytes > _MAX_BYTES:
            raise ValueError("not an answer of MySQL: too long")
        self._socket.received += chunk
        self._was_challenged |= chunk[3:5] == _SWITCH_REQUEST
        self._client.parent = getcurrent()
        try:
            answer = self._client.switch()
        except Exception as error:  # PyMySQL trusts its server, so a malformed packet raises almost anything
            raise ValueError(f"not an answer of MySQL: {chunk[:40]!r}") from error
        if not isinstance(answer, Answer):
            return self._socket.take_unsent()
        if self._unknown_user and answer.needs_login and self._was_challenged:
            self._unknown_user.give_up(self._login.user)
        return replace(answer, farewell=self._socket.take_unsent())


def _ask(sock: Any, login: Login, query: str) -> Answer:
    """Log in, run ``query``, and log out. MariaDB logs a warning about each session that ends otherwise."""
    try:
        with Connection(login) as connection:
            connection.connect(sock)
            cursor = connection.cursor()
            cursor.execute(query)
            row = cursor.fetchone()
    except pymysql.MySQLError as error:
        if len(error.args) < 2:  # it has no code, because the protocol was violated
            raise
        code, text = error.args[:2]
        return Answer(False, error=f"error {code}: {text}", needs_login=code in _LOGIN_ERRORS)
    if row is None:
        return Answer(False, error="the query returned no row")
    return Answer(True, row[0].decode(errors="replace") if isinstance(row[0], bytes) else str(row[0]))
