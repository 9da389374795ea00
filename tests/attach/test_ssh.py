"""SSH and the relay. The server runs as a ProxyCommand, so that no packet is sent."""

from __future__ import annotations

import pytest

from fenceline.attach.audit import AuditLog
from fenceline.attach.relay import Relay, RelaySession
from fenceline.attach.settings import AttachError
from fenceline.core.errors import CommandFailed, MachineError, Timeout
from tests.attach.sample import KEY
from tests.attach.ssh_helpers import host_key  # noqa: F401  (a fixture)


@pytest.mark.parametrize(
    ("destination", "pinned_key", "message"),
    [
        ("gone", None, r"gone is unreachable \(No route to host\): check that `ssh gone` works"),
        ("unknown", None, "is not in known_hosts"),
        ("replaced", None, "differs from the one in known_hosts"),
        ("revoked", None, "the host key of revoked .* is revoked"),
        ("node", KEY, "node has another host key .* than the one in attach.yaml"),
        ("stranger@node", None, "stranger@node refuses the login"),
    ],
)
def test_a_failed_login_is_explained(host_key, destination, pinned_key, message):
    with pytest.raises(AttachError, match=message):
        Relay(destination, pinned_key, needs_root=False)


def test_missing_sudo_is_explained(host_key, tmp_path, monkeypatch):
    for name, script in {"id": "echo 1000", "sudo": "echo sudo: a password is required >&2; exit 1"}.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{script}\n")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=":")
    with pytest.raises(AttachError, match=r"node cannot become root \(sudo: a password is required\).*NOPASSWD"):
        Relay("node", None)


@pytest.mark.integration
def test_commands_run_and_are_logged_without_secrets(host_key, tmp_path):
    audit = AuditLog(tmp_path / "audit.log")
    audit.add_secret("hunter2")
    session = RelaySession("rs-01", "unknown", host_key, audit, needs_root=False)
    session.connect()
    try:
        assert session.run("cat", text="passwd=hunter2\n").out == "passwd=hunter2\n"
        with pytest.raises(CommandFailed) as failure:
            session.run("echo hunter2 >&2; exit 3")
        assert failure.value.returncode == 3 and "hunter2" not in failure.value.detail
        with pytest.raises(Timeout):
            session.run("sleep 1", within=0.1)
    finally:
        session.close()
    with pytest.raises(MachineError, match="no SSH connection"):
        session.run("true")
    log = (tmp_path / "audit.log").read_text()
    assert "rs-01: cat\n  < passwd=" in log and "rs-01: sleep 1" in log and "hunter2" not in log
