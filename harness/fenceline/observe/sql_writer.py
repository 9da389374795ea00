"""Append numbered rows to a database, one transaction each, over a persistent connection as applications do."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable
from typing import Any

import pymysql

from fenceline.core.clock import Clock, Flag, Task, paced
from fenceline.model.daemon import DATABASE_USER, RECORDS_TABLE
from fenceline.observe.appends import APPEND_INTERVAL_S, APPEND_TIMEOUT_S, AppendRecorder

_INSERT = f"INSERT INTO {RECORDS_TABLE} (id, node) VALUES (%s, @@hostname)"
_READ = f"SELECT id, node, sequence FROM {RECORDS_TABLE} ORDER BY sequence"


class SqlWriter:
    """Appends to the table at ``target``. ``connect(timeout_s)`` returns a connected socket."""

    def __init__(
        self, target: tuple[str, int], appends: AppendRecorder, connect: Callable[[float], socket.socket], clock: Clock
    ) -> None:
        self._target, self._appends, self._connect, self._clock = target, appends, connect, clock
        self._thread: _WriterThread | None = None

    def start(self) -> None:
        """Start writing. Idempotent."""
        if self._thread is None:
            self._thread = _WriterThread(self._target, self._appends, self._connect, self._clock)

    def stop(self) -> None:
        """Stop writing. An append in progress gets no event. Idempotent."""
        if self._thread is not None:
            self._thread.end()
            self._thread = None

    def read(self, within: float) -> tuple[str, list[list[Any]]]:
        """Return the answering node and all rows, over a separate connection.

        Raises:
            OSError, ValueError: If they cannot be read.
        """
        try:
            with contextlib.closing(open_connection(self._target, self._connect(within), within)) as connection:
                node = str(_query(connection, "SELECT @@hostname")[0][0])
                return node, [list(row) for row in _query(connection, _READ)]
        except pymysql.MySQLError as error:
            raise ValueError(error_message(error)) from error


class _WriterThread:
    """The thread and the connection of one period from ``start`` to ``stop``. Each period has a new one."""

    def __init__(
        self, target: tuple[str, int], appends: AppendRecorder, connect: Callable[[float], socket.socket], clock: Clock
    ) -> None:
        self._target, self._appends, self._connect, self._clock = target, appends, connect, clock
        self._stopping = Flag(clock)
        self._lock = threading.Lock()  # guards the socket, which ``end`` shuts down
        self._socket: socket.socket | None = None
        self._connection: pymysql.Connection | None = None
        self._node: str | None = None
        self._task = Task(clock, self._main, "fenceline-sql")

    def end(self) -> None:
        with self._lock:
            self._stopping.set()
            if self._socket is not None:
                with contextlib.suppress(OSError):  # the other end may have closed it
                    self._socket.shutdown(socket.SHUT_RDWR)
        self._task.join(2 * APPEND_TIMEOUT_S)

    def _main(self) -> None:
        while not self._stopping.wait(paced(APPEND_INTERVAL_S, self._clock)):
            number, sent_ns, error = self._appends.next_number(), self._clock.now_ns(), None
            try:
                self._append(number)
            except Exception as caught:  # any error becomes the result of this append
                error = error_message(caught)
                self._disconnect()
            if not self._stopping.is_set():
                self._appends.record_result(number, sent_ns, error is None, self._node, error)
        self._disconnect()

    def _append(self, number: int) -> None:
        if self._connection is None:
            self._node = None
            sock = self._connect(APPEND_TIMEOUT_S)
            with self._lock:
                self._socket = sock
                if self._stopping.is_set():
                    raise OSError("stopped")
            self._connection = open_connection(self._target, sock, APPEND_TIMEOUT_S)
            self._node = str(_query(self._connection, "SELECT @@hostname")[0][0])
        _query(self._connection, _INSERT, number)

    def _disconnect(self) -> None:
        with self._lock:
            if self._connection is not None:
                # close() would send COM_QUIT and wait
                self._connection._force_close()  # type: ignore[attr-defined]
            elif self._socket is not None:
                self._socket.close()
            self._connection = self._socket = None


def open_connection(target: tuple[str, int], sock: socket.socket, within: float) -> pymysql.Connection:
    """Return a session that owns the connected socket ``sock``. Each reply may take ``within`` seconds.

    Raises:
        pymysql.MySQLError: If the login fails. The socket is then closed.
    """
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    connection = pymysql.Connection(
        host=target[0],
        port=target[1],
        user=DATABASE_USER,
        autocommit=True,
        defer_connect=True,
        read_timeout=within,
        write_timeout=within,
        # MariaDB 11.4 and later offer TLS, which the simulation's sockets do not support
        ssl_disabled=True,
    )
    # PyMySQL would send its pid and version, whose lengths would make runs in virtual time differ
    connection._connect_attrs = {}  # type: ignore[attr-defined]
    connection.connect(sock)
    return connection


def _query(connection: pymysql.Connection, statement: str, *values: int) -> tuple[tuple[Any, ...], ...]:
    with connection.cursor() as cursor:
        cursor.execute(statement, values)
        return cursor.fetchall()


def error_message(error: Exception) -> str:
    """Return the message of a client error, with the server's error number."""
    if isinstance(error, pymysql.MySQLError) and len(error.args) > 1:
        return f"error {error.args[0]}: {error.args[1]}"
    return str(error)
