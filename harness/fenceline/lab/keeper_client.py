"""The side of ``pytest --keep-cluster`` that the user has started. It lets the project's keeper run the session.

The keeper (``fenceline.lab.keeper``) greets a connection with one byte. The client then sends its standard streams,
and a ``Request`` as one line of JSON. The reply is one line too: {"status": pytest's exit status}, or {"stale": why}
from a keeper that must be replaced. The client interrupts the session by shutting its side of the connection.
"""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import select
import signal
import socket
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from datetime import UTC, datetime

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.interrupts import SIGNALS
from fenceline.core.wait import Deadline
from fenceline.lab import control

#: Tells a pytest process to be the keeper. The value is the time of its start, in seconds since 1970.
KEEPER_VARIABLE = "FENCELINE_KEEPER"
STANDARD_STREAMS = (0, 1, 2)
_START_TIMEOUT_S = 120.0
_ATTEMPTS = 3  # one keeper may be stale, and another may expire at this moment


@dataclass(frozen=True)
class Request:
    """A pytest session: its command line, its environment variables, its ``sys.path`` and its working folder."""

    arguments: list[str]
    environment: dict[str, str]
    import_path: list[str]
    folder: str


def folder_identity() -> str:
    """Return what tells the working folder from another that had its path before."""
    status = os.stat(".")
    return f"{status.st_dev}:{status.st_ino}"


def keeper_name() -> str:
    """Return the name of the keeper for the working folder and this installation of Python."""
    return "pytest-" + hashlib.sha256(os.fsencode(f"{os.getcwd()}\0{sys.prefix}")).hexdigest()[:8]


def hand_over(arguments: Sequence[str]) -> int:
    """Let the keeper run pytest with ``arguments``, and return the exit status. A missing keeper is started.

    Raises:
        FencelineError: If the keeper does not start, or dies.
    """
    request = Request(list(arguments), dict(os.environ), sys.path, folder_identity())
    for _ in range(_ATTEMPTS):
        with control.connect(keeper_name()) or _start_keeper(arguments) as connection:
            if not _await_greeting(connection):
                continue
            socket.send_fds(connection, [b"\0"], STANDARD_STREAMS)
            connection.sendall(json.dumps(asdict(request)).encode() + b"\n")
            reply = _await_reply(connection)
        if not reply:
            raise HostError("the process that keeps the cluster has died: remove what it left with `fenceline reap`")
        answer = json.loads(reply)
        if "status" in answer:
            return int(answer["status"])
        print(f"fenceline: the kept cluster is not used, because {answer['stale']}", file=sys.stderr)
    raise HostError("no cluster can be kept while the code keeps changing: leave out --keep-cluster")


def _start_keeper(arguments: Sequence[str]) -> socket.socket:
    environment = os.environ | {KEEPER_VARIABLE: str(datetime.now(UTC).timestamp())}
    # In a session of its own it gets no signal from the terminal. It lets go of standard error once it listens.
    keeper = subprocess.Popen(
        [sys.executable, "-m", "pytest", *arguments],
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        start_new_session=True,
    )
    deadline = Deadline(HOST_CLOCK, _START_TIMEOUT_S)
    while not deadline.has_passed:
        has_ended = keeper.poll() is not None  # another pytest may have started one at the same time
        if connection := control.connect(keeper_name()):
            return connection
        if has_ended:
            break
        HOST_CLOCK.sleep(0.02)
    raise HostError("the process that keeps the cluster did not start: leave out --keep-cluster")


def _await_greeting(connection: socket.socket) -> bool:
    """Wait until the keeper is free. Return False if it has ended instead."""
    if not select.select([connection], [], [], 2.0)[0]:
        print(f"fenceline: waiting for {keeper_name()}, which is being prepared or used", file=sys.stderr)
    with contextlib.suppress(ConnectionError):
        return bool(connection.recv(1))
    return False


def _await_reply(connection: socket.socket) -> bytes:
    def interrupt(*_: object) -> None:
        with contextlib.suppress(OSError):
            connection.shutdown(socket.SHUT_WR)

    handlers = {number: signal.signal(number, interrupt) for number in SIGNALS}
    try:
        return control.read_line(connection)
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
