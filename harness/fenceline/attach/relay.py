"""The controller's end of ``programs/relay.py``, and a session that runs commands through it."""

from __future__ import annotations

import contextlib
import hashlib
import itertools
import json
import math
import shlex
import socket
import threading
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fenceline.attach.audit import AuditLog
from fenceline.attach.settings import FILE, AttachError, WrongMachine
from fenceline.attach.ssh import Connection
from fenceline.core.clock import HOST_CLOCK, Clock, Flag
from fenceline.core.errors import MachineError, Timeout
from fenceline.core.terminal import one_line
from fenceline.guest.python import PYTHON_COMMAND
from fenceline.guest.ssh import Result, wait_until_reachable
from fenceline.model.documents import parse_json

CONNECT_TIMEOUT_S = 10.0
_PROGRAM = Path(__file__).with_name("programs") / "relay.py"
_START_TIMEOUT_S = 30.0
_MAX_REPLY_BYTES = 64 << 20
_NO_PYTHON, _NO_SUDO = "fenceline: no python", "fenceline: no sudo"
#: $1 says whether root is needed. sudo would remove SSH_CONNECTION from the environment.
_START_SCRIPT = (
    f"python=$({PYTHON_COMMAND}) || {{ echo {_NO_PYTHON} >&2; exit; }}; "
    f'sudo=; [ -z "$1" ] || [ "$(id -u)" = 0 ] || sudo="sudo -n"; '
    f'$sudo "$python" -S -c "import json, sys; exec(json.loads(sys.stdin.readline()))" "$SSH_CONNECTION" '
    f"|| $sudo true || echo {_NO_SUDO} >&2"
)
#: Prints what tells a member from its clone, which may have the same host key. This works while the cluster is down.
_IDENTITY_COMMAND = (
    "cat /sys/class/dmi/id/product_uuid || echo {address}; sha256sum /etc/corosync/authkey; "
    "grep -Eho '^[[:space:]]*(cluster_name|ring[0-9]_addr|virtual_router_id)[:[:space:]]+[^[:space:]]+' "
    "/etc/corosync/corosync.conf /etc/keepalived/keepalived.conf | tr -d '[:blank:]' | sort"
)


class Request:
    """A request that was sent at ``sent_ns``. When it ``has_ended``, ``reply`` is None if the connection was lost."""

    def __init__(self) -> None:
        self.sent_ns = self.ended_ns = HOST_CLOCK.now_ns()
        self.reply: dict[str, Any] | None = None
        self.has_ended = Flag(HOST_CLOCK)

    def end(self, reply: dict[str, Any] | None) -> None:
        """Record the reply."""
        self.reply, self.ended_ns = reply, HOST_CLOCK.now_ns()
        self.has_ended.set()


class Relay:
    """The relay program on ``destination``. The first three arguments are those of ``Connection``.

    Attributes:
        boot: The id of the node's current boot.
        python: The path of its Python interpreter.
        client_address: The address from which this connection reaches the node's ``server_address`` and ``ssh_port``.

    Raises:
        AttachError: If the node cannot be reached, has no Python, or ``needs_root`` and sudo does not work.
    """

    def __init__(
        self, destination: str, host_key: str | None, timeout_s: float = CONNECT_TIMEOUT_S, needs_root: bool = True
    ) -> None:
        command = shlex.join(["sh", "-c", _START_SCRIPT, "sh", "root" if needs_root else ""])
        self._connection = Connection(destination, host_key, timeout_s, command)
        self.host_key = self._connection.host_key
        self._numbers, self._lock, self.is_closed = itertools.count(1), threading.Lock(), False
        hello = Request()
        self._open_requests = {0: hello}
        self._output = self._connection.stream.makefile("rb")
        HOST_CLOCK.thread(self._read_replies, f"relay of {destination}")
        self._write(_PROGRAM.read_text())
        hello.has_ended.wait(_START_TIMEOUT_S)
        try:
            assert hello.reply is not None
            self.boot, self.python = str(hello.reply["boot"]), str(hello.reply["python"])
            self.client_address, _, self.server_address, port = hello.reply["ssh"].split()
            self.ssh_port = int(port)
        except (AssertionError, AttributeError, KeyError, ValueError):
            errors = self._connection.errors()
            self.close()
            raise AttachError(_explain_failed_start(destination, errors)) from None

    def send(self, operation: str, **arguments: Any) -> Request:
        """Send a request without waiting for its reply."""
        request, number = Request(), next(self._numbers)
        self._open_requests[number] = request
        self._write({"id": number, "operation": operation, **arguments})
        if self.is_closed:
            self._end_requests()
        return request

    def _write(self, value: object) -> None:
        try:
            with self._lock:
                self._connection.stream.sendall(json.dumps(value).encode() + b"\n", socket.MSG_NOSIGNAL)
        except OSError:
            self.is_closed = True

    def _read_replies(self) -> None:
        with self._output as output, contextlib.suppress(OSError):
            while line := output.readline(_MAX_REPLY_BYTES):
                try:
                    reply = parse_json(line)
                    self._open_requests.pop(reply["id"]).end(reply)
                except (ValueError, KeyError, TypeError):
                    continue  # a login script may print a banner
        self.is_closed = True
        self._end_requests()

    def _end_requests(self) -> None:
        for number in list(self._open_requests):
            if request := self._open_requests.pop(number, None):
                request.end(None)

    def close(self) -> None:
        """Close the connection, which ends the program and all open requests. Idempotent."""
        self.is_closed = True
        self._connection.close()
        self._end_requests()


def _explain_failed_start(destination: str, errors: str) -> str:
    if _NO_PYTHON in errors:
        return f"{destination} has no Python: install python3 there"
    lines = [line for line in errors.splitlines() if line.strip() and line != _NO_SUDO]
    cause = one_line(lines[-1][-300:]) if lines else "no answer"  # a jump host's banner may come first
    if _NO_SUDO in errors:
        return (
            f"{destination} cannot become root ({cause}): log in as root, or let this user run sudo without a "
            "password (NOPASSWD)"
        )
    return f"{destination} cannot run Python 3.6 or later ({cause}): check that `ssh {destination} python3 -V` works"


class RelaySession:
    """Runs commands on the machine ``node``, like ``fenceline.guest.ssh.Session``, and logs each in ``audit``.

    It does not connect by itself: call ``connect``. See ``Relay`` for the other arguments.

    Attributes:
        identity: See ``AttachedNode``. Every login must prove it. If it is None, the first login sets it.
    """

    def __init__(
        self,
        node: str,
        destination: str,
        host_key: str | None,
        audit: AuditLog,
        clock: Clock = HOST_CLOCK,
        needs_root: bool = True,
        identity: str | None = None,
    ) -> None:
        self.node, self.destination, self.identity = node, destination, identity
        self._host_key, self._audit, self._clock, self._needs_root = host_key, audit, clock, needs_root
        self._relay: Relay | None = None

    @property
    def relay(self) -> Relay:
        """The latest connection, which may be closed.

        Raises:
            MachineError: If there has been none.
        """
        if self._relay is None:
            raise MachineError(f"{self.node}: not connected")
        return self._relay

    def open_relay(self, timeout_s: float = CONNECT_TIMEOUT_S) -> Relay:
        """Return a new connection, without using it yet. Raise ``WrongMachine``, or the errors of ``Relay``."""
        relay = Relay(self.destination, self._host_key, timeout_s, self._needs_root)
        self._audit.record(self.node, f"(logged in as {self.destination}, and started the relay)")
        try:
            self._require_identity(relay)
        except BaseException:
            relay.close()
            raise
        return relay

    def _require_identity(self, relay: Relay) -> None:
        if self._relay is not None and relay.boot == self._relay.boot:
            return  # the boot's id is random, and an active fault might keep the files from being read
        command = _IDENTITY_COMMAND.format(address=shlex.quote(relay.server_address))
        self._audit.record(self.node, command)
        request = relay.send("run", command=command, text="", timeout_s=_START_TIMEOUT_S)
        request.has_ended.wait(_START_TIMEOUT_S)
        if request.reply is None or request.reply.get("status") != 0:
            raise AttachError(f"{self.destination} runs no command: check that `ssh {self.destination}` works")
        identity = f"sha256:{hashlib.sha256(json.dumps(request.reply.get('out')).encode()).hexdigest()}"
        if self.identity not in (None, identity):
            raise WrongMachine(
                f"{self.destination} has another identity than {self.node} in {FILE}, so it may be a clone in another "
                "cluster. If its hardware or its cluster's name, addresses or key changed, run `fenceline attach` again"
            )
        self.identity = identity

    def connect(self, relay: Relay | None = None) -> None:
        """Use ``relay`` from now on, or else a new connection. Raise the errors of ``Relay``."""
        previous, self._relay = self._relay, relay or self.open_relay()
        if previous is not None:
            previous.close()

    def call(self, operation: str, within: float, **arguments: Any) -> dict[str, Any]:
        """Return the reply to a request other than a command.

        Raises:
            MachineError: If it fails, or there is no reply in ``within`` seconds.
        """
        self._audit.record(self.node, f"({operation} {json.dumps(arguments)})")
        request = self.relay.send(operation, **arguments)
        request.has_ended.wait(within)
        if request.reply is None or "error" in request.reply:
            raise MachineError(f"{self.node}: {operation} failed: {(request.reply or {}).get('error', 'no answer')}")
        return request.reply

    def run(
        self, command: str | Sequence[str], within: float = 30.0, check: bool = True, text: str | None = None
    ) -> Result:
        """See ``fenceline.guest.ssh.Session.run``. A command that exceeds ``within`` seconds is killed."""
        line, relay = command if isinstance(command, str) else shlex.join(command), self.relay
        if relay.is_closed:
            raise MachineError(f"{self.node}: no SSH connection")
        self._audit.record(self.node, line, text)
        request = relay.send("run", command=line, text=text or "", timeout_s=math.ceil(within) + 1)
        shown = one_line(line if len(line) < 200 else f"{line[:200]} ...")
        if not request.has_ended.wait(within):
            raise Timeout(f"{self.node}: `{shown}` did not end within {within:g} s", within)
        reply, seconds = request.reply or {}, (request.ended_ns - request.sent_ns) / 1e9
        status = reply.get("status")
        if not isinstance(status, int):
            if check:
                raise MachineError(f"{self.node}: {reply.get('error', 'connection lost')} during `{shown}`")
            status = -1
        result = Result(
            shown, status, str(reply.get("out", "")), self._audit.masked(str(reply.get("err", ""))), seconds
        )
        return result.checked(self.node) if check else result

    def wait(self, within: float) -> float:
        """See ``fenceline.guest.ssh.Session.wait``."""
        return wait_until_reachable(self, self._clock, within, "answer on SSH")

    def close(self) -> None:
        """Close the connection. Idempotent."""
        if self._relay is not None:
            self._relay.close()
