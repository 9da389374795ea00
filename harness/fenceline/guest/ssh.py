"""Runs commands in a guest over SSH. Every call returns or fails by its deadline."""

from __future__ import annotations

import base64
import contextlib
import logging
import shlex
import socket
import textwrap
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

import paramiko
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import ClusterError, CommandFailed, MachineError, Timeout
from fenceline.core.wait import pause

# Faults break connections, and callers get that as an error. Without a handler, Python would also print it.
logging.getLogger("paramiko").addHandler(logging.NullHandler())

_TCP_USER_TIMEOUT_MS = 5000
#: The length of an Ed25519 secret (RFC 8032, 5.1.5).
KEY_BYTES = 32
_CHECK_NUMBER = b"same"  # OpenSSH's PROTOCOL.key: an arbitrary number, stored twice to verify a passphrase


@dataclass(frozen=True, slots=True)
class KeyPair:
    """An SSH key: ``private`` in OpenSSH's format, ``public`` as one line of authorized_keys."""

    private: str
    public: str


def make_key(secret: bytes) -> KeyPair:
    """Return the Ed25519 key for ``secret``, which is ``KEY_BYTES`` long.

    Keys are made for each run, and never stored in the guest image.
    """
    key = Ed25519PrivateKey.from_private_bytes(secret)
    public = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    blob = base64.b64decode(public.split()[1])
    raw = key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
    # Encoded by hand: the library picks a random check number, so the same secret would give a different text.
    private_section = _CHECK_NUMBER * 2 + b"".join(map(_ssh_string, (b"ssh-ed25519", raw, secret + raw, b"")))
    private_section += bytes(range(1, 1 + -len(private_section) % 8))  # padded with 1, 2, 3 ... to a multiple of 8
    encoded = (
        b"openssh-key-v1\0"
        + _ssh_string(b"none") * 2  # no cipher, no key derivation
        + _ssh_string(b"")
        + (1).to_bytes(4, "big")  # the number of keys
        + _ssh_string(blob)
        + _ssh_string(private_section)
    )
    lines = textwrap.wrap(base64.b64encode(encoded).decode(), 70)
    private = "\n".join(["-----BEGIN OPENSSH PRIVATE KEY-----", *lines, "-----END OPENSSH PRIVATE KEY-----", ""])
    return KeyPair(private, public.decode())


def _ssh_string(data: bytes) -> bytes:
    return len(data).to_bytes(4, "big") + data


@dataclass(frozen=True, slots=True)
class Result:
    """The result of a command. It is true if the command succeeded.

    Attributes:
        ok: Whether the exit status is 0.
        status: The exit status, or -1 if the connection was lost.
        out: The standard output.
        err: The standard error.
        seconds: How long the command took.
    """

    command: str
    status: int
    out: str
    err: str
    seconds: float

    @property
    def ok(self) -> bool:
        """Whether it exited with 0."""
        return self.status == 0

    def __bool__(self) -> bool:
        return self.ok

    def checked(self, node: str) -> Result:
        """Return this result, or raise CommandFailed, naming ``node``, if the status is not 0."""
        if not self.ok:
            raise CommandFailed(
                f"{node}: `{self.command}` gave {self.status}", (self.err or self.out).strip()[-2000:], self.status
            )
        return self


class Session:
    """Runs commands on one guest. It connects on demand and reconnects after a reboot. Thread-safe.

    ``connect`` takes a timeout in seconds and returns a TCP connection to the guest's SSH port.
    """

    def __init__(
        self,
        node: str,
        connect: Callable[[float], socket.socket],
        key: KeyPair,
        host_key: KeyPair,
        clock: Clock = HOST_CLOCK,
        user: str = "root",
    ) -> None:
        self.node, self._user = node, user
        self._clock = clock
        self._connect = connect
        self._host_key = host_key.public.split()[1]
        import io

        self._key = paramiko.Ed25519Key.from_private_key(io.StringIO(key.private))
        self._transport: paramiko.Transport | None = None
        self._close_count = 0  # a connection begun before the latest close may lead to a previous boot
        self._lock = threading.Lock()  # guards the two fields above; never held during a wait
        self._connecting = threading.Lock()

    def run(
        self, command: str | Sequence[str], within: float = 30.0, check: bool = True, text: str | None = None
    ) -> Result:
        """Run ``command`` with the input ``text``. A sequence is shell-quoted.

        Raises:
            Timeout: If the command does not end in ``within`` seconds. It may keep running in the guest.
            MachineError: If the guest cannot be reached.
            ClusterError: With ``check``, if the command fails or the connection is lost while it runs.
        """
        line = command if isinstance(command, str) else shlex.join(command)
        start_s = self._clock.now()
        deadline = start_s + within
        transport, channel = self._open_channel(deadline)
        try:
            channel.settimeout(self._host_timeout_s(deadline, 0.1))
            channel.exec_command(line)
            if text is not None:
                channel.sendall(text.encode())
            channel.shutdown_write()
            out, err = self._read_output(channel, deadline, line, self._clock)
            if not channel.status_event.wait(self._host_timeout_s(deadline, 0.05)):
                raise Timeout(f"{self.node}: `{line}` did not end within {within:g} s", self._clock.now() - start_s)
            result = Result(line, channel.exit_status, out, err, self._clock.now() - start_s)
        except (TimeoutError, paramiko.SSHException, EOFError, OSError) as error:
            self._discard(transport)
            waited_s = self._clock.now() - start_s
            if isinstance(error, TimeoutError):
                raise Timeout(f"{self.node}: `{line}` did not end within {within:g} s", waited_s) from error
            raise MachineError(f"{self.node}: connection lost during `{line}`: {error!r}") from error
        finally:
            channel.close()
        return result.checked(self.node) if check else result

    def _host_timeout_s(self, deadline: float, at_least_s: float) -> float:
        """Return the time until ``deadline`` in the host's seconds, which sockets and paramiko count."""
        return max(at_least_s, deadline - self._clock.now()) * self._clock.time_scale

    @staticmethod
    def _read_output(channel: paramiko.Channel, deadline: float, line: str, clock: Clock) -> tuple[str, str]:
        out, err = [], []
        while True:
            # Read the flag first: all data that preceded the end is then already buffered.
            ended = channel.eof_received or channel.closed
            if channel.recv_ready():
                out.append(channel.recv(65536))
            elif channel.recv_stderr_ready():
                err.append(channel.recv_stderr(65536))
            elif ended:
                break
            else:
                remaining_s = deadline - clock.now()
                if remaining_s <= 0:
                    raise TimeoutError(line)
                # paramiko cannot wait on both streams. Wait on stdout, and poll stderr 50 times a second.
                channel.settimeout(min(0.02, remaining_s))
                with contextlib.suppress(TimeoutError):
                    data = channel.recv(65536)
                    if data:
                        out.append(data)
        return b"".join(out).decode(errors="replace"), b"".join(err).decode(errors="replace")

    def _open_channel(self, deadline: float) -> tuple[paramiko.Transport, paramiko.Channel]:
        for attempt in (1, 2):
            transport = self._ensure_transport(deadline)
            try:
                return transport, transport.open_session(timeout=self._host_timeout_s(deadline, 0.5))
            except (paramiko.SSHException, EOFError, OSError) as error:
                # A transport to a rebooted machine looks alive until it is used.
                self._discard(transport)
                if attempt == 2 or self._clock.now() >= deadline:
                    raise MachineError(f"{self.node}: no SSH session: {error!r}") from error
        raise AssertionError("unreachable")

    def _ensure_transport(self, deadline: float) -> paramiko.Transport:
        """Return the connection, and open it if necessary. One caller connects while the others wait."""
        if not self._connecting.acquire(timeout=self._host_timeout_s(deadline, 0.0)):
            raise MachineError(f"{self.node}: no SSH: another command is still connecting")
        try:
            while True:
                with self._lock:
                    if self._transport is not None and self._transport.is_active():
                        return self._transport
                    close_count = self._close_count
                new_transport = self._open(deadline)
                with self._lock:
                    if close_count == self._close_count:
                        self._transport = new_transport
                        return new_transport
                new_transport.close()
                if self._clock.now() >= deadline:
                    raise MachineError(f"{self.node}: no SSH: the connection was dropped while it was made")
        finally:
            self._connecting.release()

    def _discard(self, transport: paramiko.Transport) -> None:
        """Close ``transport``, and forget it if it is the current one."""
        with self._lock:
            if self._transport is transport:
                self._transport = None
        transport.close()

    def _open(self, deadline: float) -> paramiko.Transport:
        remaining_s = self._host_timeout_s(deadline, 0.5)
        transport = None
        try:
            sock = self._connect(remaining_s)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            user_timeout_ms = round(_TCP_USER_TIMEOUT_MS * self._clock.time_scale)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, user_timeout_ms)
            transport = paramiko.Transport(sock)
            transport.banner_timeout = remaining_s
            transport.auth_timeout = remaining_s
            transport.daemon = True
            transport.start_client(timeout=remaining_s)
            if transport.get_remote_server_key().get_base64() != self._host_key:
                raise MachineError(f"{self.node}: the guest's SSH host key is not the one of this run")
            transport.auth_publickey(self._user, self._key)
            transport.set_keepalive(round(2 * self._clock.time_scale))
            return transport
        except (paramiko.SSHException, EOFError, OSError) as error:
            if transport is not None:
                transport.close()
            raise MachineError(f"{self.node}: no SSH: {error!r}") from error

    def wait(self, within: float) -> float:
        """Wait until the guest runs commands, and return the seconds that this took.

        Raises:
            Timeout: If it does not in ``within`` seconds.
        """
        return wait_until_reachable(self, self._clock, within, "answer on SSH")

    def close(self) -> None:
        """Drop the connection, including one that is being opened. The next command reconnects.

        This never blocks: reporting that a machine is off must not wait for another thread's attempt to reach it.
        """
        with self._lock:
            self._close_count += 1
            transport, self._transport = self._transport, None
        if transport is not None:
            transport.close()


class RunsCommands(Protocol):
    """The part of a session that ``wait_until_reachable`` uses."""

    node: str

    def run(self, command: str, within: float = ...) -> Result: ...


def wait_until_reachable(session: RunsCommands, clock: Clock, within: float, expected_action: str) -> float:
    """Wait until ``session`` runs a command, and return the seconds that this took.

    Raises:
        Timeout: After ``within`` seconds. The message says that the node did not ``expected_action``.
    """
    start_s = clock.now()
    last_error = "never tried"
    while (remaining_s := start_s + within - clock.now()) > 0:
        try:
            session.run("true", within=min(remaining_s, 10.0))
            return clock.now() - start_s
        except (MachineError, Timeout, ClusterError) as error:
            last_error = error.message
        pause(clock, 0.1)  # a refused connection gives no event to wait for
    raise Timeout(f"{session.node} did not {expected_action} within {within:g} s ({last_error})", clock.now() - start_s)


def write_private_key(key: KeyPair, path: Path) -> None:
    """Write ``key`` to ``path`` in the form and with the mode that OpenSSH's client requires."""
    path.touch(mode=0o600)
    path.write_text(key.private)
