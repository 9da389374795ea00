"""Fenceline logs in where ssh does. OpenSSH's server runs as a ProxyCommand, so that no packet is sent."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.attach.relay import Relay
from fenceline.attach.settings import AttachError
from fenceline.attach.ssh import CONFIG_VARIABLE, Connection
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import poll_until
from fenceline.host.process import children
from tests.attach.sample import KEY

SSHD = shutil.which("sshd", path=f"{sys.prefix}/openssh/bin:/usr/sbin")
pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(not (SSHD and shutil.which("bwrap")), reason="needs sshd: run script/install-test-tools"),
]

_MAKE_KEYS = """
for name in host ca user signed agent x1 x2 x3 x4 x5 x6 x7; do ssh-keygen -q -N '' -C '' -t ed25519 -f $name; done
for name in host_rsa user_rsa other_rsa; do ssh-keygen -q -N '' -C '' -t rsa -b 2048 -f $name; done
ssh-keygen -q -N '' -C '' -t ecdsa -f host_ecdsa
ssh-keygen -q -s ca -h -I host -n node host.pub
ssh-keygen -q -s ca -I user -n tester signed.pub
cp signed apart; cp signed-cert.pub certificate
cat user.pub user_rsa.pub agent.pub >authorized
echo 'tester:NP:1000:1000::/:/bin/sh' >passwd
"""
USER_KEY, HOST, AUTHORITY = "IdentityFile D/user", "node <host>", "@cert-authority * <ca>"


@pytest.fixture(scope="module")
def keys(tmp_path_factory):
    """A folder with keys, the server's settings, and the sockets of an agent with one key and of one with many."""
    folder = tmp_path_factory.mktemp("ssh")
    subprocess.run(["sh", "-ec", _MAKE_KEYS], cwd=folder, check=True)
    (folder / "sshd_config").write_text(
        "HostKey D/host\nHostKey D/host_rsa\nHostKey D/host_ecdsa\nHostCertificate D/host-cert.pub\nStrictModes no\n"
        "TrustedUserCAKeys D/ca.pub\nAuthorizedKeysFile D/authorized\nLogLevel QUIET\n".replace("D/", f"{folder}/")
    )
    with contextlib.ExitStack() as agents:
        for name, held in {"one": ["agent"], "many": [*(f"x{number}" for number in range(1, 8)), "agent"]}.items():
            agent = subprocess.Popen(["ssh-agent", "-D", "-a", folder / name], stdout=subprocess.DEVNULL)
            agents.enter_context(agent)
            agents.callback(agent.terminate)
            poll_until(HOST_CLOCK, (folder / name).exists, 30, "the agent")
            environment = os.environ | {"SSH_AUTH_SOCK": str(folder / name)}
            subprocess.run(["ssh-add", "-q", *held], cwd=folder, env=environment, check=True)
        (folder / "agent").unlink()
        yield folder


@pytest.fixture
def configure(keys, tmp_path, monkeypatch):
    """Return a function that writes known_hosts, where <NAME> is a public key, and ssh_config, where D has the keys."""

    def write(known_hosts: str, settings: str) -> None:
        for path in keys.glob("*.pub"):
            known_hosts = known_hosts.replace(f"<{path.stem}>", path.read_text().strip())
        (tmp_path / "known_hosts").write_text(f"{known_hosts}\n")
        sandbox = "bwrap --unshare-user --unshare-net --uid 1000 --dev-bind / / --ro-bind D/passwd /etc/passwd"
        text = (
            f"{settings}\nHost *\nUser tester\nIdentityFile D/missing\nUserKnownHostsFile {tmp_path}/known_hosts\n"
            f"ProxyCommand {sandbox} {SSHD} -i -e -f D/sshd_config\n"
        )
        (tmp_path / "config").write_text(text.replace("D/", f"{keys}/"))

    monkeypatch.setenv(CONFIG_VARIABLE, str(tmp_path / "config"))
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    return write


def public(keys: Path, name: str) -> str:
    return (keys / f"{name}.pub").read_text().strip()


@pytest.mark.parametrize(
    ("known_hosts", "settings", "host_key"),
    [
        (HOST, USER_KEY, "host"),
        (HOST, "IdentityFile D/user_rsa", "host"),
        ("node <host_rsa>", USER_KEY, "host_rsa"),
        ("node <host_ecdsa>", USER_KEY, "host_ecdsa"),
        (AUTHORITY, USER_KEY, "host"),
        (HOST, "IdentityFile D/signed", "host"),
        (HOST, "IdentityFile D/apart\nCertificateFile D/certificate", "host"),
        (HOST, "IdentityAgent D/one", "host"),
        (HOST, "IdentityAgent D/many\nIdentitiesOnly yes\nIdentityFile D/agent.pub", "host"),
        ("", f'{USER_KEY}\nKnownHostsCommand /bin/sed "s/^/node /" D/host.pub', "host"),
        ("other <host>", f"{USER_KEY}\nHostKeyAlias other\nHashKnownHosts yes\nLogLevel QUIET", "host"),
    ],
)
def test_the_login_works_and_so_does_the_key_that_it_reports(configure, keys, known_hosts, settings, host_key):
    configure(known_hosts, settings)
    with contextlib.closing(Connection("node", None, 10)) as first:
        assert first.host_key == public(keys, host_key)
    configure("", settings)
    Connection("node", first.host_key, 10).close()


def test_settings_for_interactive_use_do_not_disturb_the_relay(configure):
    configure(
        HOST,
        f"{USER_KEY}\nRequestTTY force\nRemoteCommand tmux\nSessionType none\nStdinNull yes\n"
        "ForkAfterAuthentication yes\nControlMaster auto\nControlPath D/master\nControlPersist 60\n"
        "LocalForward D/missing/socket D/missing\nExitOnForwardFailure yes\nIdentityAgent D/one\nForwardAgent yes",
    )
    with contextlib.closing(Relay("node", None, needs_root=False)) as relay:
        request = relay.send("run", command='wc -c; echo "[$SSH_AUTH_SOCK]"', text="x" * 3_000_000, timeout_s=30)
        request.has_ended.wait(30)
    assert request.reply["out"] == "3000000\n[]\n"


@pytest.mark.parametrize(
    ("known_hosts", "settings", "message"),
    [
        (HOST, "IdentityFile D/other_rsa", "node refuses the login: add your key"),
        (HOST, "IdentityAgent D/many", "node refuses the login: your agent offers too many keys"),
        ("", f"{USER_KEY}\nStrictHostKeyChecking no\nUserKnownHostsFile /dev/null", "is not in known_hosts"),
        ("", f"{USER_KEY}\nStrictHostKeyChecking accept-new", "is not in known_hosts"),
        ("node <x1>", f"{USER_KEY}\nStrictHostKeyChecking no", "differs from the one in known_hosts"),
        ("@cert-authority * <x1>", USER_KEY, "is not in known_hosts"),
        (AUTHORITY, f"{USER_KEY}\nHostKeyAlias other", r"invalid certificate \(name is not a listed principal\)"),
        (f"{AUTHORITY}\n@revoked * <host>", USER_KEY, "is revoked"),
        ("", f"Host node\nProxyJump jump\nHost jump\n{USER_KEY}\nStrictHostKeyChecking no", "jump host .* unknown"),
        ("jump <host>", "Host node\nProxyJump jump", "the jump host of node refuses the login"),
        (HOST, "NoSuchOption yes", "ssh cannot read its configuration: .*line 1"),
        (HOST, "ProxyCommand sleep 60", r"node is unreachable \(.*timed out"),
    ],
)
def test_a_failed_login_is_explained_and_leaves_nothing(configure, tmp_path, known_hosts, settings, message):
    configure(known_hosts, settings)
    before = (tmp_path / "known_hosts").read_text(), children(os.getpid())
    with pytest.raises(AttachError, match=message):
        Connection("node", None, 1 if "sleep" in settings else 10)
    assert ((tmp_path / "known_hosts").read_text(), children(os.getpid())) == before


@pytest.mark.parametrize(
    "settings",
    ["", "StrictHostKeyChecking no", 'KnownHostsCommand /bin/sed "s/^/node /" D/host.pub'],
)
def test_no_setting_outweighs_the_key_in_the_project(configure, settings):
    configure(f"{HOST}\n{AUTHORITY}\nnode <host_rsa>", f"{USER_KEY}\n{settings}")
    with pytest.raises(AttachError, match="has another host key"):
        Connection("node", KEY, 10)
