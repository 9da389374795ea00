"""What test_ssh.py shares with other tests."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.attach.ssh import CONFIG_VARIABLE
from tests.attach.sample import KEY


@pytest.fixture
def host_key(tmp_path, monkeypatch) -> str:
    """The key of the hosts node and unknown. Only the first is in known_hosts. The host gone does not answer."""
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", tmp_path / "key"], check=True)
    key = (tmp_path / "key.pub").read_text().strip()
    (tmp_path / "known_hosts").write_text(f"node {key}\nreplaced {KEY}\nrevoked {key}\n@revoked revoked {key}\n")
    (tmp_path / "config").write_text(
        "Host gone\nProxyCommand sh -c 'echo No route to host >&2'\n"
        f"Host *\nProxyCommand {sys.executable} {Path(__file__).with_name('ssh_server.py')} {tmp_path}/key\n"
        f"IdentityFile {tmp_path}/key\nUserKnownHostsFile {tmp_path}/known_hosts\n"
    )
    monkeypatch.setenv(CONFIG_VARIABLE, str(tmp_path / "config"))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    return key
