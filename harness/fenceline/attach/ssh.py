"""SSH connections. OpenSSH's client makes them, so the user's ssh_config, agent and known hosts apply."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import math
import os
import re
import shlex
import signal
import socket
import subprocess
import tempfile
import threading
from collections.abc import Sequence
from functools import cache
from pathlib import Path

from fenceline.attach.settings import FILE, AttachError
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.core.terminal import one_line
from fenceline.core.wait import Deadline
from fenceline.host.process import signal_group, wait_exit

#: Names a file to use instead of ~/.ssh/config. ``fenceline cluster exec`` sets it.
CONFIG_VARIABLE = "FENCELINE_SSH_CONFIG"
_CONFIG_TIMEOUT_S, _EXIT_TIMEOUT_S, _POLL_INTERVAL_S = 20.0, 1.0, 0.01
#: A login may take this many times as long as reaching the server. PAM is slow on a node that is booting.
_LOGIN_FACTOR = 6
_MAX_ERROR_BYTES = 1 << 16
_STRICT_OPTIONS = ("-oBatchMode=yes", "-oStrictHostKeyChecking=yes")
#: These override ssh_config, whose settings for interactive use would disturb a program. They need OpenSSH 8.7.
_OPTIONS = (
    *_STRICT_OPTIONS,
    "-oNoHostAuthenticationForLocalhost=no",
    "-oControlPath=none",  # a shared connection shows no host key, and may outlive the node's boot
    "-oUpdateHostKeys=no",
    "-oConnectionAttempts=1",
    "-oServerAliveInterval=0",  # the caller decides what a silence means
    "-oRequestTTY=no",
    "-oRemoteCommand=none",
    "-oPermitLocalCommand=no",
    "-oStdinNull=no",
    "-oForkAfterAuthentication=no",
    "-oClearAllForwardings=yes",
    "-oForwardAgent=no",
    "-oForwardX11=no",
    "-oFingerprintHash=sha256",
    "-oLogLevel=DEBUG1",  # the first level that names the host key
)
_LOGGED_IN = re.compile(r"^Authenticated to ", re.MULTILINE)
_SERVER_KEY = re.compile(
    r"^debug1: Server host (?:key|certificate): (\S+?)(?:-cert-v01@openssh\.com)? (SHA256:[\w+/]+)", re.MULTILINE
)
_REFUSED_LOGIN = re.compile(r"Permission denied \(|Too many authentication failures")
_REFUSED_HOST_KEY = "Host key verification failed"


class Connection:
    """An authenticated connection to ``destination``, which is [USER@]HOST. It runs the shell ``command``, if any.

    The host must have ``host_key`` or, if that is None, a key or certificate that the user's known hosts accept.

    Attributes:
        stream: The command's standard input and output.
        host_key: The host's public key, as "TYPE BASE64".

    Raises:
        AttachError: If the host cannot be reached in ``timeout_s``, has another key, or refuses the login.
        HostError: If OpenSSH's client is not installed.
    """

    def __init__(self, destination: str, host_key: str | None, timeout_s: float, command: str = "") -> None:
        options = _pinning_options(host_key) if host_key else []
        self._client = _Client(destination, options, timeout_s, command)
        self.stream = self._client.stream
        try:
            log = self._client.wait_for_login()
            if not _LOGGED_IN.search(log):
                raise AttachError(_explain(destination, log, self.errors(), is_pinned=bool(host_key)))
            self.host_key = host_key or _verified_key(destination, log, timeout_s)
            if _fingerprint(self.host_key) != _server_key(destination, log)[1]:
                raise AttachError(f"{destination} shows changing host keys: use a name that leads to one machine")
        except BaseException:
            self.close()
            raise

    def errors(self) -> str:
        """Return the standard error of the command and of any proxy, after waiting briefly for their end."""
        return self._client.errors()

    def close(self) -> None:
        """Close the connection. Idempotent and thread-safe."""
        self._client.close()


class _Client:
    """One process of ssh. ``options`` take precedence over all others. See ``Connection`` for the other arguments."""

    def __init__(self, destination: str, options: Sequence[str], timeout_s: float, command: str = "") -> None:
        arguments = [*_ssh_command(), *options, *_OPTIONS, *_jump_options(destination, *_ssh_command())]
        arguments += [f"-oConnectTimeout={math.ceil(timeout_s)}", f"-oSessionType={'default' if command else 'none'}"]
        self._deadline, self._lock = Deadline(HOST_CLOCK, _LOGIN_FACTOR * timeout_s), threading.Lock()
        # The log is apart from the standard error, on which the server can write anything.
        self._log = tempfile.NamedTemporaryFile(prefix="fenceline-ssh-")  # noqa: SIM115
        arguments += ["-E", self._log.name, "--", destination]
        if command:
            arguments.append(command)
        self.stream, theirs = socket.socketpair()
        with theirs:
            self._process = subprocess.Popen(
                arguments, stdin=theirs.fileno(), stdout=theirs.fileno(), stderr=subprocess.PIPE, start_new_session=True
            )

    def wait_for_login(self) -> str:
        """Wait until ssh has logged in, has ended or is overdue, and return its log. Call this once."""
        with self._log:
            log = ""
            while True:
                has_ended = wait_exit(self._process.pid, _POLL_INTERVAL_S)
                log += self._log.read().decode(errors="replace")
                if has_ended or self._deadline.has_passed or _LOGGED_IN.search(log):
                    return log

    def errors(self) -> str:
        with self._lock:
            pipe = self._process.stderr
            if pipe is None or pipe.closed:
                return ""
            wait_exit(self._process.pid, _EXIT_TIMEOUT_S)
            os.set_blocking(pipe.fileno(), False)  # a proxy may still have it open
            return (pipe.read(_MAX_ERROR_BYTES) or b"").decode(errors="replace")

    def close(self) -> None:
        with self._lock:
            signal_group(self._process, signal.SIGKILL)
            self._process.wait()
            with contextlib.suppress(OSError):
                self.stream.shutdown(socket.SHUT_RDWR)  # wakes the threads that use it
            self.stream.close()
            if self._process.stderr is not None:
                self._process.stderr.close()


def _ssh_command() -> list[str]:
    return ["ssh", *(["-F", path] if (path := os.environ.get(CONFIG_VARIABLE)) else [])]


@cache
def _jump_options(destination: str, *ssh: str) -> tuple[str, ...]:
    """Return options that make ssh as strict with the jump host of ``destination``. ProxyJump passes on no option."""
    try:
        result = subprocess.run(
            [*ssh, *_OPTIONS, "-G", "--", destination],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            timeout=_CONFIG_TIMEOUT_S,
            check=False,
        )
    except FileNotFoundError:
        raise HostError("ssh is not installed: apt-get install openssh-client") from None
    except subprocess.TimeoutExpired:
        raise AttachError(f"{destination}: ssh hangs in its configuration: check `ssh -G {destination}`") from None
    if result.returncode:
        problem = one_line("; ".join(_messages(result.stderr)))
        if problem.startswith("command-line"):
            raise HostError(f"ssh is too old ({problem}): install OpenSSH 8.7 or later")
        raise AttachError(f"{destination}: ssh cannot read its configuration: {problem}")
    jumps = re.search(r"^proxyjump (\S+)", result.stdout, re.MULTILINE)
    if jumps is None:
        return ()
    earlier, _, last = jumps[1].rpartition(",")
    command = [*ssh, *_STRICT_OPTIONS, "-W", "[%h]:%p"]
    if earlier:
        command += ["-J", earlier]
    return (f"-oProxyCommand={shlex.join([*command, 'ssh://' + last.removeprefix('ssh://')])}",)


def _only_known_hosts(file: str, command: str, key_type: str) -> list[str]:
    """Return options that replace the user's known hosts by a ``file`` and a ``command``, and prefer ``key_type``."""
    algorithms = "rsa-sha2-512,rsa-sha2-256" if key_type == "ssh-rsa" else key_type
    return [
        f'-oUserKnownHostsFile="{file}"',
        f"-oKnownHostsCommand={command}",
        "-oGlobalKnownHostsFile=/dev/null",
        "-oVerifyHostKeyDNS=no",
        "-oCheckHostIP=no",
        f"-oHostKeyAlgorithms=^{algorithms}",
    ]


def _pinning_options(host_key: str) -> list[str]:
    return _only_known_hosts("/dev/null", f"/bin/echo * {host_key}", host_key.split()[0])


def _server_key(destination: str, log: str) -> tuple[str, str]:
    """Return the type and the fingerprint of the host key in the ``log`` of a login."""
    if match := _SERVER_KEY.search(log):
        return match[1], match[2]
    raise AttachError(f"{destination} shows no host key: set `GSSAPIKeyExchange no` for it in ~/.ssh/config")


def _verified_key(destination: str, log: str, timeout_s: float) -> str:
    """Return the key that the ``log`` of a login names by its fingerprint.

    known_hosts need not have it, as with a certificate. So ssh fetches it into an empty file, without logging in.
    """
    key_type, _ = _server_key(destination, log)
    with tempfile.TemporaryDirectory(prefix="fenceline-ssh-") as folder:
        file = Path(folder, "known_hosts")
        file.touch()
        options = ["-oStrictHostKeyChecking=accept-new", "-oPreferredAuthentications=none"]
        options += _only_known_hosts(str(file), "none", key_type)
        with contextlib.closing(_Client(destination, options, timeout_s)) as client:
            second_log = client.wait_for_login()
            if not (fields := file.read_text().split()):
                raise AttachError(_explain(destination, second_log, client.errors(), is_pinned=False))
    return " ".join(fields[1:3])


def _fingerprint(key: str) -> str:
    digest = hashlib.sha256(base64.b64decode(key.split()[1])).digest()
    return f"SHA256:{base64.b64encode(digest).decode().rstrip('=')}"


def _messages(output: str) -> list[str]:
    """Return the lines that ssh would print without its debugging output."""
    return [line for line in output.splitlines() if line.strip() and not line.startswith(("debug", "OpenSSH_"))]


def _explain(destination: str, log: str, proxy_errors: str, is_pinned: bool) -> str:
    """Return why a login failed, given ssh's ``log``."""
    check = f"check that `ssh {destination}` works"
    if _REFUSED_HOST_KEY in log:
        return _explain_host_key(destination, log, is_pinned)
    if _REFUSED_LOGIN.search(log):
        remedy = "add your key to its authorized_keys, and load a key that has a passphrase with ssh-add"
        if "Too many" in log:
            remedy = "your agent offers too many keys, so set IdentityFile and `IdentitiesOnly yes` in ~/.ssh/config"
        return f"{destination} refuses the login: {remedy}"
    cause = one_line(next(reversed(_messages(log)), "no SSH server answered")[-300:])
    if "Remote protocol version" in log:
        return f"{destination} answers, but the login does not complete ({cause}): {check}"
    if _REFUSED_HOST_KEY in proxy_errors:
        return f"the jump host of {destination} has an unknown or changed host key: verify it, and log in there once"
    if _REFUSED_LOGIN.search(proxy_errors):
        return f"the jump host of {destination} refuses the login: {check} without a prompt"
    proxy_cause = one_line(next(reversed(_messages(proxy_errors)), "")[-300:])
    return f"{destination} is unreachable ({proxy_cause or cause}): {check}"


def _explain_host_key(destination: str, log: str, is_pinned: bool) -> str:
    match = _SERVER_KEY.search(log)
    key = one_line(" ".join(match.groups())) if match else "unknown"
    if is_pinned:
        return (
            f"{destination} has another host key ({key}) than the one in {FILE}, so it may be another machine. If "
            "it was reinstalled, run `fenceline attach` again"
        )
    subject = f"the host key of {destination} ({key})"
    if re.search("REVOKED HOST KEY|revoked by file", log):
        return f"{subject} is revoked: give the machine a new one"
    if invalid := re.search(r"^Certificate invalid: (.*)", log, re.MULTILINE):
        return f"{subject} has an invalid certificate ({one_line(invalid[1].strip())}): have it signed again"
    if "IDENTIFICATION HAS CHANGED" in log:
        return f"{subject} differs from the one in known_hosts: verify it, and log in once with `ssh {destination}`"
    return (
        f"{subject} is not in known_hosts: verify it, and log in once with `ssh {destination}` and a "
        "UserKnownHostsFile other than /dev/null"
    )
