"""Clients that use a database over a persistent connection, as applications do. Each runs in its own thread."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from fenceline.core.clock import Clock, Flag, Task, paced
from fenceline.machines.network.frame_layout import address_family
from fenceline.machines.network.protocols import Sockets
from fenceline.model.login import DEFAULT_LOGIN, Login
from fenceline.observe.appends import APPEND_INTERVAL_S, APPEND_TIMEOUT_S, AppendRecorder
from fenceline.observe.database_sessions import SESSIONS, DatabaseSession, Rejected


@dataclass(frozen=True)
class Database:
    """A database that speaks ``protocol``, and is reached through ``network``. ``nodes`` are those of the topology."""

    protocol: str
    network: Sockets
    clock: Clock
    login: Login = DEFAULT_LOGIN
    nodes: tuple[str, ...] = ()
    #: The address of its balancer, behind which a new connection may reach a node that takes what one has refused.
    balancer: str | None = None

    def connect(self, endpoint: tuple[str, int], within: float) -> socket.socket:
        """Return a connected socket whose operations may each take ``within`` seconds. Raise OSError if that fails."""
        sock = self.network.tcp_socket(address_family(endpoint[0]))
        try:
            sock.settimeout(within * self.clock.time_scale)
            sock.connect(endpoint)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        except OSError:
            sock.close()
            raise
        return sock

    def log_in(self, sock: socket.socket, within: float) -> DatabaseSession:
        """Return a session on ``sock``. Raise OSError or ValueError if that fails."""
        session = SESSIONS[self.protocol](sock, within * self.clock.time_scale, self.login)
        short_name = session.node.partition(".")[0]  # a playbook may have added a domain to the host name
        if session.node not in self.nodes and short_name in self.nodes:
            session.node = short_name
        return session


class ClientThread:
    """Calls ``act`` until ``end``. Before each call it waits for the seconds that ``pause_s`` returns."""

    def __init__(self, database: Database, act: Callable[[ClientThread], None], pause_s: Callable[[], float]) -> None:
        self._database, self._act, self._pause_s = database, act, pause_s
        self.stopping = Flag(database.clock)
        self._lock = threading.Lock()  # guards the socket, which ``end`` shuts down
        self._socket: socket.socket | None = None
        self._session: DatabaseSession | None = None
        self._endpoint: tuple[str, int] | None = None
        self._task = Task(database.clock, self._main, "fenceline-database")

    def session(self, endpoint: tuple[str, int]) -> DatabaseSession:
        """Return the session at ``endpoint``, opened if necessary. Raise OSError or ValueError if that fails."""
        if self._session is None or endpoint != self._endpoint:
            self._disconnect()
            self._endpoint = endpoint
            sock = self._database.connect(endpoint, APPEND_TIMEOUT_S)
            with self._lock:
                self._socket = sock
                if self.stopping.is_set():
                    raise OSError("stopped")
            self._session = self._database.log_in(sock, APPEND_TIMEOUT_S)
        return self._session

    def recover_from(self, error: Exception) -> None:
        """Close the connection, unless ``error`` has left it usable and another would reach the same server."""
        is_balanced = self._endpoint is not None and self._endpoint[0] == self._database.balancer
        if is_balanced or not isinstance(error, Rejected):
            self._disconnect()

    def end(self) -> None:
        """Interrupt the current request, and wait for the thread."""
        with self._lock:
            self.stopping.set()
            if self._socket is not None:
                with contextlib.suppress(OSError):  # the other end may have closed it
                    self._socket.shutdown(socket.SHUT_RDWR)
        self._task.join(2 * APPEND_TIMEOUT_S)

    def _main(self) -> None:
        while not self.stopping.wait(self._pause_s()):
            self._act(self)
        self._disconnect()

    def _disconnect(self) -> None:
        with self._lock:
            if self._socket is not None:
                self._socket.close()
            self._session = self._socket = None


class DatabaseWriter:
    """Appends numbered records to ``database``, one transaction each."""

    def __init__(self, database: Database, appends: AppendRecorder) -> None:
        self._database, self._appends = database, appends
        self._thread: ClientThread | None = None

    def start(self) -> None:
        """Start writing. Idempotent."""
        if self._thread is None:
            interval_s = paced(APPEND_INTERVAL_S, self._database.clock)
            self._thread = ClientThread(self._database, self._append, lambda: interval_s)

    def stop(self) -> None:
        """Stop writing. An append in progress gets no event. Idempotent."""
        if self._thread is not None:
            self._thread.end()
            self._thread = None

    def read(self, within: float) -> tuple[str, list[list[Any]]]:
        """Return the answering node and all records, over a separate connection.

        Raises:
            OSError, ValueError: If they cannot be read.
        """
        with self._database.connect(self._appends.endpoint_to_read(), within) as sock:
            session = self._database.log_in(sock, within)
            return session.node, session.records()

    def _append(self, client: ClientThread) -> None:
        number, sent_ns, node, error = self._appends.next_number(), self._database.clock.now_ns(), None, None
        try:
            session = client.session(self._appends.endpoint)
            node = session.node
            session.append(number)
        except Exception as caught:  # any error becomes the result of this append
            error = str(caught)
            client.recover_from(caught)
        if not client.stopping.is_set():
            self._appends.record_result(number, sent_ns, error is None, node, error)
