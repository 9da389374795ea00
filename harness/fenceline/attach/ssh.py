"""SSH connections with the user's own settings. OpenSSH reads ssh_config and known_hosts, and paramiko connects."""

from __future__ import annotations

import base64
import contextlib
import logging
import os
import re
import shlex
import signal
import socket
import subprocess
import tempfile
from collections import defaultdict
from dataclasses import dataclass
from functools import cache
from typing import IO

import paramiko

from fenceline.attach.settings import FILE, AttachError
from fenceline.core.errors import HostError
from fenceline.core.terminal import one_line
from fenceline.host.process import signal_group

#: Names a file to use instead of ~/.ssh/config. ``fenceline cluster exec`` sets it.
CONFIG_VARIABLE = "FENCELINE_SSH_CONFIG"
_TOOL_TIMEOUT_S = 20.0

# Failed connections are routine while a node boots, and paramiko would print a traceback for each.
logging.getLogger("paramiko.attach").disabled = True


@dataclass(frozen=True)
class _Options:
    """The effective ssh_config of one destination: {option in lower case: its values}."""

    values: dict[str, list[str]]

    def __getitem__(self, name: str) -> str:
        value = next(iter(self.values.get(name, ())), "")
        return "" if value == "none" else value

    def expanded(self, text: str) -> str:
        """Return ``text`` with its tokens replaced. See TOKENS in ssh_config(5)."""
        tokens = {"h": self["hostname"], "p": self["port"], "r": self["user"], "n": self["host"], "%": "%"}
        tokens["d"] = os.path.expanduser("~")
        return os.path.expanduser(re.sub("%(.)", lambda match: tokens.get(match[1], match[0]), text))

    @property
    def known_name(self) -> str:
        """The host's name in known_hosts."""
        is_default_port = self["port"] == "22"
        return self["hostkeyalias"] or (self["hostname"] if is_default_port else f"[{self['hostname']}]:{self['port']}")


def _ssh_command() -> list[str]:
    return ["ssh", *(["-F", path] if (path := os.environ.get(CONFIG_VARIABLE)) else [])]


def _run_tool(arguments: list[str]) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            arguments, capture_output=True, text=True, stdin=subprocess.DEVNULL, timeout=_TOOL_TIMEOUT_S, check=False
        )
    except FileNotFoundError:
        raise HostError(f"{arguments[0]} is not installed: apt-get install openssh-client") from None


@cache
def _options_of(destination: str, *command: str) -> _Options:
    result = _run_tool([*command, "-G", "--", destination])
    if result.returncode:
        raise AttachError(f"{destination}: ssh cannot read its configuration: {one_line(result.stderr.strip())}")
    values = defaultdict(list)
    for name, _, value in (line.partition(" ") for line in result.stdout.splitlines()):
        values[name].append(value)
    return _Options(values)


def _known_keys(options: _Options) -> list[str]:
    """Return the host's keys in known_hosts as "TYPE BASE64", except the revoked ones."""
    files = f"{options['userknownhostsfile']} {options['globalknownhostsfile']}".split()
    lines = [
        line.split()
        for file in map(options.expanded, files)
        for line in _run_tool(["ssh-keygen", "-F", options.known_name, "-f", file]).stdout.splitlines()
        if not line.startswith("#")
    ]
    revoked = {" ".join(fields[2:4]) for fields in lines if fields[0] == "@revoked"}
    return [key for fields in lines if not fields[0].startswith("@") and (key := " ".join(fields[1:3])) not in revoked]


class _RefuseUnknownKey(paramiko.MissingHostKeyPolicy):
    def missing_host_key(self, client: paramiko.SSHClient, hostname: str, key: paramiko.PKey) -> None:
        raise paramiko.BadHostKeyException(hostname, key, key)


class Connection:
    """An authenticated connection to ``destination``, which is [USER@]HOST.

    The host must have ``host_key`` ("TYPE BASE64") or, if that is None, a key from known_hosts.

    Raises:
        AttachError: If the host cannot be reached in ``timeout_s``, has another key, or refuses the login.
        HostError: If OpenSSH's client is not installed.
    """

    def __init__(self, destination: str, host_key: str | None, timeout_s: float) -> None:
        options = _options_of(destination, *_ssh_command())
        self._client = paramiko.SSHClient()
        self._proxy: subprocess.Popen[bytes] | None = None
        keys = [host_key] if host_key else _known_keys(options)
        with tempfile.TemporaryFile() as proxy_errors:
            try:
                self._connect(options, keys, timeout_s, proxy_errors)
            except (paramiko.SSHException, EOFError, OSError, ValueError) as error:
                self.close()
                proxy_errors.seek(0)
                cause = proxy_errors.read(2000).decode(errors="replace").strip().rpartition("\n")[0::2]
                raise AttachError(_explain(destination, error, cause[1], host_key, bool(keys))) from None
        transport = self._client.get_transport()
        assert transport is not None
        self.transport = transport

    def _connect(self, options: _Options, keys: list[str], timeout_s: float, proxy_errors: IO[bytes]) -> None:
        for key_type, data in map(str.split, keys):
            with contextlib.suppress(paramiko.pkey.UnknownKeyType):
                key = paramiko.PKey.from_type_string(key_type, base64.b64decode(data))
                self._client.get_host_keys().add("node", key_type, key)
        self._client.set_missing_host_key_policy(_RefuseUnknownKey())
        self._client.set_log_channel("paramiko.attach")
        identities = map(options.expanded, options.values.get("identityfile", ()))
        self._client.connect(
            "node",
            sock=self._open_socket(options, timeout_s, proxy_errors),
            username=options["user"],
            key_filename=list(filter(os.path.isfile, identities)),  # type: ignore[arg-type]
            look_for_keys=False,
            timeout=timeout_s,
            banner_timeout=timeout_s,
            auth_timeout=4 * timeout_s,  # PAM is slow on a node that is booting
        )

    def _open_socket(self, options: _Options, timeout_s: float, proxy_errors: IO[bytes]) -> socket.socket:
        if options["proxyjump"]:
            *earlier, last = options["proxyjump"].split(",")
            jump = [*_ssh_command(), "-oBatchMode=yes", "-oStrictHostKeyChecking=yes"]
            jump += [*(["-J", ",".join(earlier)] if earlier else []), "-W", options.expanded("[%h]:%p")]
            command = shlex.join([*jump, f"ssh://{last.removeprefix('ssh://')}"])
        elif not (command := options.expanded(options["proxycommand"])):
            direct = socket.create_connection((options["hostname"], int(options["port"])), timeout_s)
            direct.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return direct
        ours, theirs = socket.socketpair()
        with theirs:
            self._proxy = subprocess.Popen(
                ["sh", "-c", f"exec {command}"],
                stdin=theirs.fileno(),
                stdout=theirs.fileno(),
                stderr=proxy_errors,
                start_new_session=True,
            )
        return ours

    @property
    def host_key(self) -> str:
        """The host's public key, as "TYPE BASE64"."""
        key = self.transport.get_remote_server_key()
        return f"{key.get_name()} {key.get_base64()}"

    def close(self) -> None:
        """Close the connection. Idempotent."""
        self._client.close()
        if self._proxy is not None:
            signal_group(self._proxy, signal.SIGKILL)
            self._proxy.wait()


def _explain(destination: str, error: Exception, proxy_error: str, pinned_key: str | None, is_known: bool) -> str:
    if isinstance(error, paramiko.BadHostKeyException):
        key = f"{error.key.get_name()} {error.key.fingerprint}"
        if pinned_key:
            return (
                f"{destination} has another host key ({key}) than the one in {FILE}, so it may be another machine. If "
                "it was reinstalled, run `fenceline attach` again"
            )
        problem = "differs from the one in known_hosts" if is_known else "is not in known_hosts"
        return f"the host key of {destination} ({key}) {problem}: verify it, and log in once with `ssh {destination}`"
    if isinstance(error, paramiko.AuthenticationException) or "authentication methods" in str(error):
        return (
            f"{destination} refuses the login: add your key to its authorized_keys, and load a key that has a "
            "passphrase with ssh-add"
        )
    # paramiko's own texts, such as "No existing session", would not help.
    cause = proxy_error or getattr(error, "strerror", None) or "no SSH server answered"
    return f"{destination} is unreachable ({one_line(cause)}): check that `ssh {destination}` works"
