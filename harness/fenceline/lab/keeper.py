"""The keeper: a background process that runs the sessions of ``pytest --keep-cluster``, and so keeps their cluster.

A cluster cannot move to another process, because its observers, its fence devices and its simulation are threads of
the one that built it. The sessions therefore come to the cluster. ``fenceline.lab.keeper_client`` has the protocol.
"""

from __future__ import annotations

import contextlib
import json
import os
import select
import signal
import socket
import sys
import threading
from collections.abc import Iterator, Mapping
from dataclasses import replace
from datetime import datetime, timedelta
from io import TextIOWrapper
from typing import Any, cast

import pytest

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.interrupts import SIGNALS
from fenceline.core.wait import Deadline
from fenceline.host.process import send
from fenceline.lab import control
from fenceline.lab.keeper_client import STANDARD_STREAMS, Request, folder_identity, keeper_name
from fenceline.lab.loaded_code import LoadedCode
from fenceline.scenario.kept_pool import KeptPool
from fenceline.scenario.names import KEPT_SESSION
from fenceline.scenario.options import option

#: A waiting cluster is judged this often, which also keeps its log short.
_CHECK_INTERVAL_S = 60.0
#: The time that a client may take to connect to a new keeper, and to send its request.
_CLIENT_TIMEOUT_S = 30.0
#: A shell changes these from one command to the next.
_VOLATILE_VARIABLES = ("_", "OLDPWD", "SHLVL")


class KeptSession:
    """The pytest plugin that gives a session the keeper's ``pool``, and notes what the keeper must know afterwards."""

    __name__ = KEPT_SESSION

    def __init__(self, pool: KeptPool, code: LoadedCode) -> None:
        self.pool, self._code = pool, code
        self.keep_s = 0.0
        self.test_files: set[str] = set()

    def pytest_plugin_registered(self, plugin: object) -> None:
        """Note a conftest."""
        path = getattr(plugin, "__dict__", {}).get("__file__") or ""
        if os.path.basename(path) == "conftest.py":
            self._code.watch(path)

    def pytest_collectstart(self, collector: pytest.Collector) -> None:
        """Note a test module."""
        if isinstance(collector, pytest.Module):
            self.test_files.add(str(collector.path))

    @pytest.hookimpl(tryfirst=True)
    def pytest_configure(self, config: pytest.Config) -> None:
        """Use the template's seed, unless the user has chosen one. Another seed forms another cluster."""
        self.keep_s = option(config, "keep-cluster") or 0.0
        if option(config, "seed") is None:
            config.option.fenceline_seed = self.pool.template_seed


class Keeper:
    """Serves sessions until it has no cluster, its time is up, its code is stale, or it gets a signal.

    Args:
        started_s: When this process was started, in seconds since 1970.

    Raises:
        FencelineError: If the project has a keeper already.
    """

    def __init__(self, started_s: float) -> None:
        self._name_lock = control.NameLock(keeper_name())
        self._info = control.ClusterInfo(self._name_lock.name, os.getpid(), "", os.getcwd(), _time_after(0))
        self._pool = KeptPool()
        self._code = LoadedCode(started_s)
        self._code.end_session()
        self._environment: dict[str, str] | None = None  # that of the first session
        self._deadline = Deadline(HOST_CLOCK, _CLIENT_TIMEOUT_S)
        self._is_stopping = False

    def serve(self) -> None:
        """Serve sessions, and at the end take the cluster down."""
        for number in SIGNALS:
            signal.signal(number, self._stop)
        with contextlib.suppress(KeyboardInterrupt), contextlib.ExitStack() as undo:
            undo.callback(self._end)
            listener = undo.enter_context(self._name_lock.listen())
            _redirect_streams([os.open(os.devnull, os.O_RDWR) for _ in STANDARD_STREAMS])
            while not (self._is_stopping or self._deadline.has_passed):
                if select.select([listener], [], [], min(self._deadline.remaining_s, _CHECK_INTERVAL_S))[0]:
                    self._serve_client(listener.accept()[0])
                else:
                    self._pool.check()
                self._is_stopping |= self._environment is not None and self._pool.cluster is None

    def _stop(self, *_: object) -> None:
        for number in SIGNALS:  # a second signal must not interrupt the clean-up
            signal.signal(number, signal.SIG_IGN)
        self._is_stopping = True
        raise KeyboardInterrupt

    def _end(self) -> None:
        self._is_stopping = True
        try:
            self._pool.close()
        finally:
            self._name_lock.release()

    def _serve_client(self, connection: socket.socket) -> None:
        with connection:
            try:
                streams, request = _receive(connection)
            except (OSError, ValueError):  # the client has given up waiting
                return
            reply: dict[str, Any]
            if reason := self._reason_to_end(request):
                self._end()
                reply = {"stale": reason}
            else:
                with _using_streams(streams), _stopping_with(connection):
                    reply = {"status": self._run_session(request)}
            with contextlib.suppress(OSError):
                connection.sendall(json.dumps(reply).encode() + b"\n")
        if not self._is_stopping:
            self._pool.prepare()

    def _reason_to_end(self, request: Request) -> str:
        if request.folder != folder_identity():
            return "the working folder was replaced"
        environment = {name: value for name, value in request.environment.items() if name not in _VOLATILE_VARIABLES}
        if self._environment is None:
            self._environment = environment
        if changed := environment.items() ^ self._environment.items():
            return f"the environment variable {min(changed)[0]} has changed"
        path = self._code.changed_file()
        return f"{path} has changed" if path else ""

    def _run_session(self, request: Request) -> int:
        session, environment = KeptSession(self._pool, self._code), dict(os.environ)
        self._name_lock.publish(replace(self._info, ready=False, kept_until="the end of a session"))
        sys.path[:] = request.import_path
        try:
            status = int(pytest.main(request.arguments, plugins=[session]))
        finally:
            self._pool.progress.mute()
            _set_environment(environment)
        self._code.end_session(session.test_files)
        topology = self._pool.topology
        if self._is_stopping or topology is None:
            self._end()
            print("fenceline: no cluster is kept", file=sys.stderr)
        else:
            self._keep(topology.name, session.keep_s or self._deadline.remaining_s)
        return status

    def _keep(self, topology: str, seconds: float) -> None:
        self._deadline = Deadline(HOST_CLOCK, seconds)
        self._info = replace(self._info, topology=topology, ready=True, kept_until=_time_after(seconds))
        self._name_lock.publish(self._info)
        print(f"fenceline: {control.kept_text(self._info)}", file=sys.stderr)


def _time_after(seconds: float) -> str:
    return (datetime.now().astimezone() + timedelta(seconds=seconds)).isoformat(" ", "seconds")


def _set_environment(environment: Mapping[str, str]) -> None:
    """Take back the permissions that a session's options have granted, and whatever its code has set."""
    for name in os.environ.keys() - environment.keys():
        del os.environ[name]
    os.environ.update(environment)


def _receive(connection: socket.socket) -> tuple[list[int], Request]:
    connection.settimeout(_CLIENT_TIMEOUT_S)
    connection.sendall(b"\0")
    streams = socket.recv_fds(connection, 1, len(STANDARD_STREAMS))[1]
    request = Request(**json.loads(control.read_line(connection)))
    connection.settimeout(None)
    return streams, request


def _redirect_streams(descriptors: list[int]) -> None:
    """Make ``descriptors`` the standard streams, and close them."""
    for stream in (sys.stdout, sys.stderr):
        with contextlib.suppress(OSError):  # the terminal may be gone
            cast(TextIOWrapper, stream).reconfigure(line_buffering=True)  # this also flushes it
    for descriptor, number in zip(descriptors, STANDARD_STREAMS, strict=True):
        os.dup2(descriptor, number)
        os.close(descriptor)


@contextlib.contextmanager
def _using_streams(descriptors: list[int]) -> Iterator[None]:
    own = [os.dup(number) for number in STANDARD_STREAMS]
    _redirect_streams(descriptors)
    try:
        yield
    finally:
        _redirect_streams(own)


@contextlib.contextmanager
def _stopping_with(connection: socket.socket) -> Iterator[None]:
    """During the block, send this process SIGTERM when the client is interrupted or killed."""
    is_over = threading.Event()

    def watch() -> None:
        with contextlib.suppress(OSError):
            connection.recv(1)
        send(os.getpid(), signal.SIGTERM, lambda: not is_over.is_set())

    watcher = threading.Thread(target=watch, name="fenceline-client", daemon=True)
    watcher.start()
    try:
        yield
    finally:
        is_over.set()
        connection.shutdown(socket.SHUT_RD)
        watcher.join()
