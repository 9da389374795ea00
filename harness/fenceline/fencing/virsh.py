"""The hypervisor's SSH login, through which the stock ``fence_virsh`` agent switches machines off and on.

``fence_virsh`` expects a root shell on the hypervisor. Guests are untrusted, and whoever can talk to libvirtd can take
over the host. So this server runs no program. It answers the agent's four ``virsh`` commands itself, and passes the
power actions to the machines' driver.
"""

from __future__ import annotations

import contextlib
import hmac
import io
import re
import socket
import threading
from collections.abc import Callable, Iterator, Sequence
from functools import partial

import paramiko

from fenceline.core.clock import Clock
from fenceline.core.errors import HostError
from fenceline.guest.ssh import KeyPair
from fenceline.model.fencing import BMC_USER

PORT = 22
_PROMPT = "[EXPECT]# "  # the default of the agent's command_prompt
_MAX_SESSIONS = 32
_MAX_LINE_BYTES = 1024
_TIMEOUT_S = 60.0  # for the login, and for each command
_ACTIONS = {"domstate": "status", "destroy": "off", "start": "on"}
#: Runs an action ("status", "off" or "on") on a node for a client address. It returns whether the node is on
#: afterwards, or None if the action failed.
PowerControl = Callable[[str, str, str], bool | None]


def run_command(line: str, nodes: Sequence[str], control: PowerControl, client: str) -> str:
    """Return the output of the shell command ``line``, as virsh(1) would print it."""

    def state(is_on: bool | None) -> str:
        return "running" if is_on else "shut off"

    match line.split():
        case ["virsh", "list", "--all"]:
            states = {node: control(node, "status", client) for node in nodes}
            if None in states.values():
                return "error: failed to list the domains"
            return "\n".join([" Id Name State", *(f" - {node} {state(is_on)}" for node, is_on in states.items())])
        case ["virsh", command, node] if command in _ACTIONS:
            if node not in nodes:
                return "error: failed to get domain"
            is_on = control(node, _ACTIONS[command], client)
            # The agent takes every answer without "error:" that it does not know for "off".
            return f"error: {command} failed for domain '{node}'" if is_on is None else state(is_on)
    return "error: only virsh list --all, domstate, destroy and start are available"


class _Login(paramiko.ServerInterface):
    """Allows one user with a password to open a terminal. paramiko refuses everything else, such as forwarding."""

    def __init__(self, password: str) -> None:
        self._password = password
        self.has_shell = threading.Event()

    def get_allowed_auths(self, username: str) -> str:
        return "password"

    def check_auth_password(self, username: str, password: str) -> int:
        is_valid = username == BMC_USER and hmac.compare_digest(str(password).encode(), self._password.encode())
        return paramiko.common.AUTH_SUCCESSFUL if is_valid else paramiko.common.AUTH_FAILED

    def check_channel_request(self, kind: str, chanid: int) -> int:
        return paramiko.common.OPEN_SUCCEEDED if kind == "session" else super().check_channel_request(kind, chanid)

    def check_channel_pty_request(self, *_: object) -> bool:
        return True

    def check_channel_exec_request(self, channel: paramiko.Channel, command: bytes) -> bool:
        self.has_shell.set()  # the command starts a shell with the agent's prompt; it is not run
        return True


class VirshServer:
    """Serves ``fence_virsh`` for ``nodes`` at ``address``. It binds and closes the TCP socket ``listener``.

    Raises:
        HostError: If the socket cannot be bound.
    """

    def __init__(
        self,
        listener: socket.socket,
        address: str,
        nodes: Sequence[str],
        control: PowerControl,
        password: str,
        host_key: KeyPair,
        clock: Clock,
    ) -> None:
        self._listener, self._nodes, self._control, self._password = listener, nodes, control, password
        self._host_key = paramiko.Ed25519Key.from_private_key(io.StringIO(host_key.private))
        self._clock, self._timeout_s = clock, _TIMEOUT_S * clock.time_scale
        self._transports: set[paramiko.Transport] = set()
        try:
            listener.bind((address, PORT))
            listener.listen()
        except OSError as error:
            listener.close()
            raise HostError(f"can't listen on {address}:{PORT} for fence_virsh: {error.strerror}") from error
        self._acceptor = clock.thread(self._accept, "virsh-server")

    def _accept(self) -> None:
        with contextlib.suppress(OSError):  # ``close`` ends the loop this way
            while True:
                connection, (client, _) = self._listener.accept()
                if len(self._transports) >= _MAX_SESSIONS:
                    connection.close()
                    continue
                transport = paramiko.Transport(connection)
                self._transports.add(transport)
                self._clock.thread(partial(self._serve, transport, client), "virsh-session")

    def _serve(self, transport: paramiko.Transport, client: str) -> None:
        login = _Login(self._password)
        try:
            # A client may vanish at any moment, for example because it was fenced itself.
            with contextlib.suppress(paramiko.SSHException, EOFError, OSError):
                transport.add_server_key(self._host_key)
                transport.banner_timeout = transport.handshake_timeout = self._timeout_s
                transport.start_server(server=login)
                channel = transport.accept(self._timeout_s)
                if channel is not None and login.has_shell.wait(self._timeout_s):
                    self._run_shell(channel, client)
        finally:
            transport.close()
            self._transports.discard(transport)

    def _run_shell(self, channel: paramiko.Channel, client: str) -> None:
        channel.settimeout(self._timeout_s)
        channel.sendall(_PROMPT.encode())
        for line in _lines(channel):
            if line.strip() in ("quit", "exit"):
                return
            output = run_command(line, self._nodes, self._control, client)
            channel.sendall(f"\n{output}\n{_PROMPT}".replace("\n", "\r\n").encode())

    def close(self) -> None:
        """Stop listening, and end all sessions. Idempotent."""
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)  # wakes the thread in accept, which closing does not
        self._acceptor.join(_TIMEOUT_S)
        self._listener.close()
        for transport in list(self._transports):
            transport.close()


def _lines(channel: paramiko.Channel) -> Iterator[str]:
    """Yield the lines that are typed into the terminal, until it is closed or a line is too long."""
    pending = b""
    while len(pending) <= _MAX_LINE_BYTES and (data := channel.recv(_MAX_LINE_BYTES)):
        *lines, pending = re.split(rb"[\r\n]", pending + data)
        yield from (line.decode(errors="replace") for line in lines if line)
