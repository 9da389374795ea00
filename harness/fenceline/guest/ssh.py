"""The one way into a guest: commands over SSH that always end, by an answer or by a deadline."""

from __future__ import annotations

import base64
import contextlib
import shlex
import socket
import textwrap
import threading
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

import paramiko
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from fenceline.core.clock import HOST_CLOCK, Clock
from fenceline.core.errors import ClusterError, CommandFailed, MachineError, Timeout

_TCP_USER_TIMEOUT_MS = 5000
#: What an Ed25519 key is made of (RFC 8032, 5.1.5).
KEY_BYTES = 32
_CHECK = b"same"  # of OpenSSH's PROTOCOL.key: any number, twice, by which one sees that a passphrase was the right one


@dataclass(frozen=True, slots=True)
class KeyPair:
    """An SSH key: ``private`` in OpenSSH's format, ``public`` as one line of authorized_keys."""

    private: str
    public: str


def make_key(secret: bytes) -> KeyPair:
    """The Ed25519 key of ``secret`` (``KEY_BYTES``); made per run, never stored in the image."""
    key = Ed25519PrivateKey.from_private_bytes(secret)
    public = key.public_key().public_bytes(serialization.Encoding.OpenSSH, serialization.PublicFormat.OpenSSH)
    blob = base64.b64decode(public.split()[1])
    raw = key.public_key().public_bytes(serialization.Encoding.Raw, serialization.PublicFormat.Raw)
    # not the library's own: that draws the check number, and the same secret gives another text each time
    inner = _CHECK * 2 + b"".join(map(_string, (b"ssh-ed25519", raw, secret + raw, b"")))
    inner += bytes(range(1, 1 + -len(inner) % 8))
    whole = (b"openssh-key-v1\0" + _string(b"none") * 2 + _string(b"") + (1).to_bytes(4, "big") + _string(blob)
             + _string(inner))
    lines = textwrap.wrap(base64.b64encode(whole).decode(), 70)
    private = "\n".join(["-----BEGIN OPENSSH PRIVATE KEY-----", *lines, "-----END OPENSSH PRIVATE KEY-----", ""])
    return KeyPair(private, public.decode())


def _string(data: bytes) -> bytes:
    return len(data).to_bytes(4, "big") + data


@dataclass(frozen=True, slots=True)
class Result:
    """What a command gave: ``status`` its exit status (-1: the connection was lost), ``seconds`` how long it took."""

    command: str
    status: int
    out: str
    err: str
    seconds: float

    @property
    def ok(self) -> bool:
        """Whether it exited with 0."""
        return self.status == 0

    def checked(self, node: str) -> Result:
        """The same; raises CommandFailed if it ended on ``node`` with another status than 0."""
        if not self.ok:
            raise CommandFailed(f"{node}: `{self.command}` gave {self.status}",
                                (self.err or self.out).strip()[-2000:], self.status)
        return self


class Session:
    """Commands on one guest. Connects when needed, again after a reboot. Thread-safe.

    ``connect`` makes a TCP connection to the guest inside the fabric and takes a timeout in seconds.
    """

    def __init__(self, node: str, connect: Callable[[float], socket.socket], key: KeyPair, host_key: KeyPair,
                 clock: Clock = HOST_CLOCK) -> None:
        self.node = node
        self._clock = clock
        self._connect = connect
        self._host_key = host_key.public.split()[1]
        import io
        self._key = paramiko.Ed25519Key.from_private_key(io.StringIO(key.private))
        self._transport: paramiko.Transport | None = None
        self._closed = 0  # times: what was begun before the last is no connection to the present guest
        self._lock = threading.Lock()  # of these two; never held while something is waited for
        self._connecting = threading.Lock()

    def run(self, command: str | Sequence[str], within: float = 30.0, check: bool = True,
            text: str | None = None) -> Result:
        """Runs ``command`` (a sequence is quoted) with ``text`` as its input.

        Raises:
            Timeout: no end within ``within`` seconds (the command may go on in the guest).
            MachineError: the guest can't be reached.
            ClusterError: ``check``, and the command failed or the connection was lost meanwhile.
        """
        line = command if isinstance(command, str) else shlex.join(command)
        begun = self._clock.now()
        deadline = begun + within
        transport, channel = self._channel(deadline)
        try:
            channel.settimeout(max(0.1, deadline - self._clock.now()))
            channel.exec_command(line)
            if text is not None:
                channel.sendall(text.encode())
            channel.shutdown_write()
            out, err = self._collect(channel, deadline, line, self._clock)
            if not channel.status_event.wait(max(0.05, deadline - self._clock.now())):
                raise Timeout(f"{self.node}: `{line}` did not end within {within:g} s", self._clock.now() - begun)
            result = Result(line, channel.exit_status, out, err, self._clock.now() - begun)
        except (TimeoutError, paramiko.SSHException, EOFError, OSError) as error:
            self._drop(transport)
            waited = self._clock.now() - begun
            if isinstance(error, TimeoutError):
                raise Timeout(f"{self.node}: `{line}` did not end within {within:g} s", waited) from error
            raise MachineError(f"{self.node}: connection lost during `{line}`: {error!r}") from error
        finally:
            channel.close()
        return result.checked(self.node) if check else result

    @staticmethod
    def _collect(channel: paramiko.Channel, deadline: float, line: str, clock: Clock) -> tuple[str, str]:
        out, err = [], []
        while True:
            # looked at first: what came before the end is there by now
            ended = channel.eof_received or channel.closed
            if channel.recv_ready():
                out.append(channel.recv(65536))
            elif channel.recv_stderr_ready():
                err.append(channel.recv_stderr(65536))
            elif ended:
                break
            else:
                left = deadline - clock.now()
                if left <= 0:
                    raise TimeoutError(line)
                # paramiko has no wait on both streams: wait on the first, look at the second 50 times a second
                channel.settimeout(min(0.02, left))
                with contextlib.suppress(TimeoutError):
                    data = channel.recv(65536)
                    if data:
                        out.append(data)
        return b"".join(out).decode(errors="replace"), b"".join(err).decode(errors="replace")

    def _channel(self, deadline: float) -> tuple[paramiko.Transport, paramiko.Channel]:
        for attempt in (1, 2):
            transport = self._connected(deadline)
            try:
                return transport, transport.open_session(timeout=max(0.5, deadline - self._clock.now()))
            except (paramiko.SSHException, EOFError, OSError) as error:
                # a transport to a machine that has been rebooted looks alive until it is used
                self._drop(transport)
                if attempt == 2 or self._clock.now() >= deadline:
                    raise MachineError(f"{self.node}: no SSH session: {error!r}") from error
        raise AssertionError("unreachable")

    def _connected(self, deadline: float) -> paramiko.Transport:
        """The connection, made if need be: by one caller, for whom the others wait."""
        if not self._connecting.acquire(timeout=max(0.0, deadline - self._clock.now())):
            raise MachineError(f"{self.node}: no SSH: another command is still connecting")
        try:
            while True:
                with self._lock:
                    if self._transport is not None and self._transport.is_active():
                        return self._transport
                    closed = self._closed
                made = self._open(deadline)
                with self._lock:
                    if closed == self._closed:
                        self._transport = made
                        return made
                made.close()
                if self._clock.now() >= deadline:
                    raise MachineError(f"{self.node}: no SSH: the connection was dropped while it was made")
        finally:
            self._connecting.release()

    def _drop(self, transport: paramiko.Transport) -> None:
        """``transport`` is of no use any more."""
        with self._lock:
            if self._transport is transport:
                self._transport = None
        transport.close()

    def _open(self, deadline: float) -> paramiko.Transport:
        left = max(0.5, deadline - self._clock.now())
        transport = None
        try:
            sock = self._connect(left)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _TCP_USER_TIMEOUT_MS)
            transport = paramiko.Transport(sock)
            transport.banner_timeout = left
            transport.auth_timeout = left
            transport.daemon = True
            transport.start_client(timeout=left)
            if transport.get_remote_server_key().get_base64() != self._host_key:
                raise MachineError(f"{self.node}: the guest's SSH host key is not the one of this run")
            transport.auth_publickey("root", self._key)
            transport.set_keepalive(2)
            return transport
        except (paramiko.SSHException, EOFError, OSError) as error:
            if transport is not None:
                transport.close()
            raise MachineError(f"{self.node}: no SSH: {error!r}") from error

    def wait(self, within: float) -> float:
        """Waits until the guest answers; returns the time that it took (s).

        Raises:
            Timeout: it did not within ``within`` seconds.
        """
        return wait_for_answer(self, self._clock, within, "answer on SSH")

    def close(self) -> None:
        """Drops the connection, and one that is being made; the next command makes a new one. Waits for nobody: who
        answers that a machine is off must not wait for somebody else's attempt to reach it."""
        with self._lock:
            self._closed += 1
            transport, self._transport = self._transport, None
        if transport is not None:
            transport.close()


def wait_for_answer(session: Session, clock: Clock, within: float, what: str) -> float:
    """Waits until ``session`` does a command; returns the time that it took (s). Raises Timeout, with ``what`` it did
    not do."""
    begun = clock.now()
    last = "never tried"
    while (left := begun + within - clock.now()) > 0:
        try:
            session.run("true", within=min(left, 10.0))
            return clock.now() - begun
        except (MachineError, Timeout, ClusterError) as error:
            last = error.message
        clock.sleep(0.1)  # a refused connection gives no event to wait for
    raise Timeout(f"{session.node} did not {what} within {within:g} s ({last})", clock.now() - begun)


def write_private_key(key: KeyPair, path: Path) -> None:
    """Puts ``key`` where OpenSSH's own client takes it."""
    path.touch(mode=0o600)
    path.write_text(key.private)
