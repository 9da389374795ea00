"""Finds the clusters of ``fenceline cluster up``, and sends requests to their supervisors.

A supervisor is the background process that keeps one cluster running. Each cluster has three files in ``clusters/`` of
the state folder. Its supervisor holds a lock on ``NAME.lock`` for as long as it lives, so a free lock marks leftovers.
``NAME.json`` describes the cluster, and ``NAME.sock`` (mode 0600) accepts requests.

A request is one line of JSON: {"op": ..., ...}. So is the reply: {"ok": true, "result": ...} or {"ok": false, "error":
..., "detail": ...}.
"""

from __future__ import annotations

import contextlib
import json
import os
import re
import signal
import socket
from collections.abc import Collection, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from fenceline.core import lock
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import ClusterError, FencelineError, HostError
from fenceline.host.process import send, wait_exit
from fenceline.journal.journal import state_dir

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9-]{0,30}")
#: The limit for a request or a reply. A status has a few kilobytes.
MAX_MESSAGE_BYTES = 4 * 2**20
#: How many connections may wait to be accepted.
BACKLOG = 16
_END_TIMEOUT_S = 180.0
_SUFFIXES = (".sock", ".json", ".lock")


class ControlError(FencelineError):
    """There is no such cluster, or its supervisor does not answer."""


class RequestFailedError(FencelineError):
    """The supervisor could not carry out the request."""


@dataclass(frozen=True, slots=True)
class ClusterInfo:
    """Describes a running cluster. The field names are the keys of ``NAME.json``.

    Attributes:
        pid: The supervisor's process id.
        run: The run folder.
        since: When the cluster was started, as ISO time.
        namespace: Its network namespace. Empty until it is ready.
        folder: Its scratch folder, which has the SSH key. Empty until it is ready.
        has_own_time: Whether it runs in virtual time, which advances only during a request.
        kept_until: For a cluster that is kept for pytest, when it ends. ``run`` is pytest's working folder then, and
            ``ready`` is false during a session.
    """

    name: str
    pid: int
    topology: str
    run: str
    since: str
    ready: bool = False
    id: str = ""
    driver: str = ""
    namespace: str = ""
    folder: str = ""
    has_own_time: bool = False
    kept_until: str = ""


def clusters_dir() -> Path:
    """Return the folder with the supervisors' locks and sockets."""
    return state_dir() / "clusters"


def checked_name(name: str) -> str:
    """Return ``name`` if it is a valid cluster name.

    Raises:
        ControlError: If it is not.
    """
    if not NAME.fullmatch(name):
        raise ControlError(f"{name!r} is not a valid cluster name: use letters, digits and -, at most 31 characters")
    return name


class NameLock:
    """Reserves a cluster name until ``release`` is called or this process ends.

    Raises:
        ControlError: If the name is invalid or in use.
        HostError: If the state folder cannot be written.
    """

    def __init__(self, name: str) -> None:
        self.name = checked_name(name)
        self._fd = -1
        try:
            clusters_dir().mkdir(parents=True, exist_ok=True, mode=0o700)
            self._acquire()
        except OSError as error:
            raise HostError(
                f"{clusters_dir()}: {error.strerror}; free space there or set FENCELINE_STATE to a "
                "folder that can be written"
            ) from error

    def _acquire(self) -> None:
        path = _file(self.name, ".lock")
        # A liveness check holds the lock for a moment too, so one failure proves nothing.
        for _ in range(20):
            fd = os.open(path, os.O_CREAT | os.O_RDWR | os.O_CLOEXEC, 0o600)
            if not lock.try_lock(fd):
                os.close(fd)
                HOST_CLOCK.sleep(0.01)
                continue
            # The previous owner may have removed the file between our open and our lock.
            with contextlib.suppress(FileNotFoundError):
                if os.fstat(fd).st_ino == path.stat().st_ino:
                    self._fd = fd
                    _file(self.name, ".sock").unlink(missing_ok=True)
                    return
            os.close(fd)
        raise ControlError(
            f"a cluster {self.name!r} is up already: give this one another name (--name), or take "
            f"that one down: fenceline cluster down {self.name}"
        )

    def publish(self, info: ClusterInfo) -> None:
        """Write ``info`` where other processes find it."""
        temporary = _file(self.name, ".new")
        temporary.write_text(json.dumps(asdict(info)) + "\n")
        temporary.replace(_file(self.name, ".json"))

    def listen(self) -> socket.socket:
        """Return a listening socket for this cluster's requests."""
        sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        # Set the mode before bind, so that other users can never connect.
        os.fchmod(sock.fileno(), 0o600)
        with _short_path(self.name) as path:
            sock.bind(path)
        sock.listen(BACKLOG)
        return sock

    def release(self) -> None:
        """Give up the name. This may be repeated."""
        if self._fd >= 0:
            _remove(self.name)
            os.close(self._fd)
            self._fd = -1


def _file(name: str, suffix: str) -> Path:
    return clusters_dir() / f"{name}{suffix}"


def _remove(name: str) -> None:
    for suffix in _SUFFIXES:
        _file(name, suffix).unlink(missing_ok=True)


@contextlib.contextmanager
def _short_path(name: str) -> Iterator[str]:
    """Yield a path to the socket that fits the limit of 108 bytes (unix(7)), wherever the state folder is."""
    fd = os.open(clusters_dir(), os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        yield f"/proc/self/fd/{fd}/{name}.sock"
    finally:
        os.close(fd)


@contextlib.contextmanager
def _lock_if_dead(name: str) -> Iterator[bool]:
    """Yield whether no supervisor holds ``name``. If so, none can take it until the block ends."""
    try:
        fd = os.open(_file(name, ".lock"), os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError:
        yield True
        return
    try:
        yield lock.try_lock(fd)
    finally:
        os.close(fd)


def running_clusters() -> list[ClusterInfo]:
    """Return the clusters whose supervisor is alive, sorted by name. This includes those that are still starting."""
    return [info for info in _published() if not info.kept_until]


def kept_clusters() -> list[ClusterInfo]:
    """Return the clusters of ``pytest --keep-cluster``. They take no requests, because nobody may change them."""
    return [info for info in _published() if info.kept_until]


def kept_text(info: ClusterInfo) -> str:
    """Return one line about a kept cluster."""
    return (
        f"{info.topology or 'a cluster'} is kept for pytest in {info.run} until {info.kept_until}; "
        f"to end it now: fenceline cluster down {info.name}"
    )


def end_kept_cluster(info: ClusterInfo) -> None:
    """Take a kept cluster down, and wait for that.

    Raises:
        ControlError: If it takes too long.
    """
    stop_starting_cluster(info)
    if not wait_exit(info.pid, _END_TIMEOUT_S):
        raise ControlError(f"{info.name} has not ended: kill process {info.pid}, and run `fenceline reap`")


def connect(name: str) -> socket.socket | None:
    """Return a connection to the process that holds ``name``, or None if none listens."""
    sock = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    with contextlib.suppress(FileNotFoundError, ConnectionError), _short_path(name) as path:
        sock.connect(path)
        return sock
    sock.close()
    return None


def _published() -> list[ClusterInfo]:
    clusters = []
    for path in sorted(clusters_dir().glob("*.json")):
        with _lock_if_dead(path.stem) as dead:
            if not dead:
                with contextlib.suppress(OSError, ValueError, TypeError):
                    clusters.append(ClusterInfo(**json.loads(path.read_text())))
    return clusters


def stop_starting_cluster(info: ClusterInfo) -> None:
    """Send SIGTERM to the cluster's supervisor, provided that it still holds the name."""

    def is_alive() -> bool:
        with _lock_if_dead(info.name) as dead:
            return not dead

    send(info.pid, signal.SIGTERM, is_alive)


def dead_names() -> list[str]:
    """Return the names of the clusters whose supervisor was killed."""
    names = {path.stem for suffix in _SUFFIXES for path in clusters_dir().glob(f"*{suffix}")}
    unsupervised = []
    for name in sorted(names):
        with _lock_if_dead(name) as dead:
            if dead:
                unsupervised.append(name)
    return unsupervised


def remove_dead() -> list[str]:
    """Remove the locks and sockets of killed supervisors, and return their names. ``reap`` removes their machines."""
    removed = []
    for name in dead_names():
        with _lock_if_dead(name) as dead:
            if dead:
                _remove(name)
                removed.append(name)
    return removed


def find(name: str | None, node: str | None = None) -> ClusterInfo:
    """Return the cluster with this name or id. Without one, return the only cluster, or the only one that has ``node``.

    Raises:
        ControlError: If there is none, or more than one.
    """
    clusters = running_clusters()
    if name is not None:
        matches = [info for info in clusters if name in (info.name, info.id)]
        if not matches:
            raise ControlError(f"no cluster {name!r} is up; {_hint(clusters)}")
    else:
        matches = clusters
        if not matches:
            raise ControlError(f"no cluster is up; {_hint([])}")
        if len(matches) > 1 and node is not None:
            matches = [info for info in matches if node in nodes_of(info)] or matches
        if len(matches) > 1:
            raise ControlError(
                f"{len(matches)} clusters are up; name one of them: {', '.join(info.name for info in matches)}"
            )
    return matches[0]


def _hint(clusters: list[ClusterInfo]) -> str:
    if clusters:
        return f"there are {', '.join(info.name for info in clusters)}"
    dead = dead_names()
    if dead:
        return f"the supervisor of {', '.join(dead)} was killed: remove what it left with `fenceline reap`"
    return "bring one up: fenceline cluster up TOPOLOGY"


def nodes_of(info: ClusterInfo) -> tuple[str, ...]:
    """Return the names of the cluster's machines, from its run folder."""
    from fenceline.model.load import load_run_topology

    return tuple(load_run_topology(Path(info.run)).nodes)


def check_node(info: ClusterInfo, nodes: Collection[str], node: str) -> None:
    """Check that ``node`` is one of the cluster's ``nodes``.

    Raises:
        ClusterError: If it is not.
    """
    if node not in nodes:
        raise ClusterError(f"no node {node!r} in {info.name}; there are {', '.join(nodes)}")


def request(info: ClusterInfo, op: str, timeout_s: float = 120.0, **arguments: Any) -> Any:
    """Send the operation ``op`` to the cluster's supervisor, and return the result.

    Raises:
        RequestFailedError: If the operation failed.
        ControlError: If the supervisor is unreachable, or did not answer within ``timeout_s``.
    """
    if not info.ready:
        raise ControlError(
            f"{info.name} is still coming up; wait for `fenceline cluster up`, or follow it: "
            f"tail -f {supervisor_log(info)}"
        )
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock, _short_path(info.name) as path:
            sock.settimeout(timeout_s)
            sock.connect(path)
            sock.sendall(json.dumps({"op": op, **arguments}).encode() + b"\n")
            line = read_line(sock)
    except TimeoutError as error:
        raise ControlError(f"{info.name}: no answer within {timeout_s:g} s; its log: {supervisor_log(info)}") from error
    except OSError as error:
        raise ControlError(
            f"{info.name}: its supervisor (pid {info.pid}) can't be reached: {error.strerror}; "
            "if it was killed: fenceline reap"
        ) from error
    if not line:
        raise ControlError(
            f"{info.name}: its supervisor (pid {info.pid}) ended without an answer; if it was killed: fenceline reap"
        )
    reply = json.loads(line)
    if not reply["ok"]:
        raise RequestFailedError(reply["error"], reply.get("detail", ""))
    return reply["result"]


def read_line(sock: socket.socket) -> bytes:
    """Return one line from ``sock``. It is empty if the connection ended first, or the line is too long."""
    chunks = bytearray()
    while not chunks.endswith(b"\n"):
        chunk = sock.recv(65536)
        if not chunk or len(chunks) > MAX_MESSAGE_BYTES:
            return b""
        chunks += chunk
    return bytes(chunks)


def supervisor_log(info: ClusterInfo) -> Path:
    """Return the file with the output of the cluster's background process."""
    from fenceline.model.private_files import SUPERVISOR_LOG, private_folder

    return private_folder(Path(info.run)) / SUPERVISOR_LOG
