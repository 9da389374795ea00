"""Sessions with PostgreSQL, MariaDB and Redis, in which clients append records and read and write registers.

A record is a number that is stored with the name of the node that took it. A register is a key with one integer value.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from typing import Any, Protocol

import pymysql

from fenceline.model.daemon import DATABASE_USER, RECORDS_TABLE, REGISTERS_TABLE
from fenceline.observe.dialogue import Answer, Dialogue
from fenceline.observe.pgsql import PgsqlDialogue
from fenceline.observe.redis import RedisDialogue

_MAX_REPLY_BYTES = 64 << 20  # all records of a long run


class Rejected(ValueError):
    """The database answered that it did not execute the request. The session is still usable."""


class DatabaseSession(Protocol):
    """A session on a connected socket, which the caller closes. ``node`` is the name of the server's machine.

    Each method raises ``Rejected``, or else OSError or ValueError if the request may or may not have been executed.
    """

    node: str

    def append(self, number: int) -> None: ...
    def records(self) -> list[list[Any]]:
        """Return [number, writing node, sequence] for each record, in the order in which they were stored."""

    def write(self, key: int, value: int) -> None: ...
    def read(self, key: int) -> int | None:
        """Return the value of the register ``key``, or None if it was never written."""


class MysqlSession:
    """A session with MariaDB or MySQL, whose tables exist. Each reply may take ``within`` seconds."""

    #: Not ready in Galera, no such table, deadlock or failed certification, read-only (mariadb.com/kb, "Error Codes").
    _REJECTIONS = frozenset({1047, 1146, 1213, 1290})

    def __init__(self, sock: socket.socket, within: float) -> None:
        self._connection = pymysql.Connection(
            user=DATABASE_USER,
            autocommit=True,
            defer_connect=True,
            read_timeout=within,
            write_timeout=within,
            # MariaDB 11.4 and later offer TLS, which the simulation's sockets do not support
            ssl_disabled=True,
        )
        # PyMySQL would send its pid and version, whose lengths would make runs in virtual time differ
        self._connection._connect_attrs = {}  # type: ignore[attr-defined]
        try:
            self._connection.connect(sock)
        except pymysql.MySQLError as error:
            raise self._converted(error) from error
        self.node = str(self._query("SELECT @@hostname")[0][0])

    def append(self, number: int) -> None:
        self._query(f"INSERT INTO {RECORDS_TABLE} (id, node) VALUES ({number}, @@hostname)")

    def records(self) -> list[list[Any]]:
        return [list(row) for row in self._query(f"SELECT id, node, sequence FROM {RECORDS_TABLE} ORDER BY sequence")]

    def write(self, key: int, value: int) -> None:
        self._query(f"INSERT INTO {REGISTERS_TABLE} VALUES ({key}, {value}) ON DUPLICATE KEY UPDATE value = {value}")

    def read(self, key: int) -> int | None:
        return next((int(row[0]) for row in self._query(f"SELECT value FROM {REGISTERS_TABLE} WHERE id = {key}")), None)

    def _query(self, statement: str) -> tuple[tuple[Any, ...], ...]:
        try:
            with self._connection.cursor() as cursor:
                cursor.execute(statement)
                return cursor.fetchall()
        except pymysql.MySQLError as error:
            raise self._converted(error) from error

    def _converted(self, error: pymysql.MySQLError) -> ValueError:
        if len(error.args) < 2:
            return ValueError(str(error))
        return (Rejected if error.args[0] in self._REJECTIONS else ValueError)(
            f"error {error.args[0]}: {error.args[1]}"
        )


class PgsqlSession:
    """A session with PostgreSQL as its superuser. The first write creates the tables."""

    #: read_only_sql_transaction and undefined_table (PostgreSQL manual, "Error Codes"). Other errors may follow a
    #: commit, for example if the server shuts down while it waits for a synchronous standby.
    _READ_ONLY, _NO_TABLE = "error 25006", "error 42P01"
    _SCHEMA = (
        "create schema if not exists fenceline; "
        f"create table if not exists {RECORDS_TABLE} (sequence bigserial primary key, id bigint, node text); "
        f"create table if not exists {REGISTERS_TABLE} (id bigint primary key, value bigint)"
    )

    def __init__(self, sock: socket.socket, within: float) -> None:
        self._socket = sock
        self._dialogue = PgsqlDialogue("", "select pg_read_file('/etc/hostname')", _MAX_REPLY_BYTES)
        self.node = str(_converse(sock, self._dialogue, self._dialogue.opening, ())).strip()

    def append(self, number: int) -> None:
        node = self.node.replace("'", "''")
        self._change(f"insert into {RECORDS_TABLE} (id, node) values ({number}, '{node}')")

    def records(self) -> list[list[Any]]:
        query = f"select string_agg(id || ' ' || node, ',' order by sequence) from {RECORDS_TABLE}"
        return _parse_records(self._select(query))

    def write(self, key: int, value: int) -> None:
        self._change(
            f"insert into {REGISTERS_TABLE} values ({key}, {value}) on conflict (id) do update set value = {value}"
        )

    def read(self, key: int) -> int | None:
        text = self._select(f"select value from {REGISTERS_TABLE} where id = {key}")
        return None if text is None else int(text)

    def _select(self, statement: str) -> str | None:
        try:
            return self._query(statement)
        except Rejected:  # a database without the tables has no rows, which matters if it had some before
            return None

    def _change(self, statement: str) -> None:
        try:
            self._query(statement)
        except Rejected as rejection:
            if str(rejection).startswith(self._NO_TABLE):
                self._query(self._SCHEMA)
            raise

    def _query(self, statement: str) -> str | None:
        rejections = self._READ_ONLY, self._NO_TABLE
        return _converse(self._socket, self._dialogue, self._dialogue.next_query(statement), rejections)


class RedisSession:
    """A session with Redis. Redis does not know its host's name, so its configuration file must be NODE.conf."""

    #: The errors with which Redis refuses a command before it runs it (processCommand in server.c).
    _REJECTIONS = ("READONLY", "LOADING", "NOREPLICAS", "MASTERDOWN", "MISCONF")

    def __init__(self, sock: socket.socket, within: float) -> None:
        self._socket = sock
        path = str(self._command("INFO server")).partition("config_file:")[2].partition("\r")[0]
        self.node = path.rpartition("/")[2].removesuffix(".conf")

    def append(self, number: int) -> None:
        self._command(f'APPEND {RECORDS_TABLE} "{number} {self.node},"')

    def records(self) -> list[list[Any]]:
        return _parse_records(self._command(f"GET {RECORDS_TABLE}"))

    def write(self, key: int, value: int) -> None:
        self._command(f"SET {REGISTERS_TABLE}:{key} {value}")

    def read(self, key: int) -> int | None:
        text = self._command(f"GET {REGISTERS_TABLE}:{key}")
        return None if text is None else int(text)

    def _command(self, command: str) -> str | None:
        dialogue = RedisDialogue("", command)
        return _converse(self._socket, dialogue, dialogue.opening, self._REJECTIONS)


#: By probe protocol: opens a session on a connected socket, whose replies may take the given seconds.
SESSIONS: dict[str, Callable[[socket.socket, float], DatabaseSession]] = {
    "mysql": MysqlSession,
    "pgsql": PgsqlSession,
    "redis": RedisSession,
}


def _converse(sock: socket.socket, dialogue: Dialogue, request: bytes, rejections: tuple[str, ...]) -> str | None:
    """Send ``request``, and return the answer's text. Errors that start with one of ``rejections`` are definite."""
    result: Answer | bytes = request
    received_bytes = 0
    while not isinstance(result, Answer):
        if result:
            sock.sendall(result)
        chunk = sock.recv(65536)
        if (received_bytes := received_bytes + len(chunk)) > _MAX_REPLY_BYTES:
            raise ValueError("the reply is too long")
        result = dialogue.feed(chunk)
    if not result.ok:
        raise (Rejected if str(result.error).startswith(rejections) else ValueError)(result.error)
    return result.node


def _parse_records(text: str | None) -> list[list[Any]]:
    """Parse "NUMBER NODE,NUMBER NODE". Raise ValueError if ``text`` has another form."""
    entries = (entry.split(" ") for entry in (text or "").split(",") if entry)
    return [[int(number), node, sequence] for sequence, (number, node) in enumerate(entries, 1)]
