"""The SSH server for ``fence_virsh``: it switches the cluster's nodes, and does nothing else."""

from __future__ import annotations

import socket

import paramiko
import pytest

from fenceline.bring_up.builder import Secrets
from fenceline.core.clock import HOST_CLOCK
from fenceline.fencing import virsh
from fenceline.model.fencing import BMC_USER
from tests.clocks import WAIT_TIMEOUT_S

NODES = ("rs-01", "rs-02")


class Power:
    """Two machines that are on. ``is_broken`` makes every action fail."""

    def __init__(self, is_broken=False):
        self.is_on, self.is_broken = dict.fromkeys(NODES, True), is_broken

    def __call__(self, node, action, client):
        if self.is_broken:
            return None
        if action != "status":
            self.is_on[node] = action == "on"
        return self.is_on[node]


def test_destroy_and_start_switch_only_the_named_node():
    power = Power()
    assert virsh.run_command("virsh destroy rs-01", NODES, power, "") == "shut off"
    assert virsh.run_command("virsh list --all", NODES, power, "").splitlines()[1:] == [
        " - rs-01 shut off",
        " - rs-02 running",
    ]
    virsh.run_command("virsh start rs-01", NODES, power, "")
    assert virsh.run_command("virsh domstate rs-01", NODES, power, "") == "running"


@pytest.mark.parametrize("line", ["virsh domstate rs-01", "virsh destroy rs-01", "virsh list --all"])
def test_a_failure_is_never_reported_as_off(line):
    assert virsh.run_command(line, NODES, Power(is_broken=True), "").startswith("error:")


@pytest.mark.parametrize("line", ["id", "virsh destroy san-01", "virsh destroy rs-01; id", "virsh dumpxml rs-01"])
def test_other_commands_and_machines_are_refused(line):
    power = Power()
    assert virsh.run_command(line, NODES, power, "").startswith("error:")
    assert all(power.is_on.values())


class _PairListener:
    """A listening socket whose only connection is a socket pair, so that nothing listens in the host's network."""

    def __init__(self):
        self.client, server = socket.socketpair()
        self._pending = [server]
        self.bind = self.listen = self.shutdown = self.close = lambda *_: None

    def accept(self):
        if not self._pending:
            raise OSError
        return self._pending.pop(), ("192.0.2.1", 0)


@pytest.fixture
def connection():
    """(An SSH transport to the server, before the login; the machines' power)."""
    listener, power = _PairListener(), Power()
    server = virsh.VirshServer(listener, "", NODES, power, "secret", Secrets(bytes(32)).host_key, HOST_CLOCK)
    with paramiko.Transport(listener.client) as transport:
        transport.start_client(timeout=WAIT_TIMEOUT_S)
        yield transport, power
    server.close()


def test_a_wrong_password_is_refused(connection):
    transport, _ = connection
    with pytest.raises(paramiko.AuthenticationException):
        transport.auth_password(BMC_USER, "guess")


def test_a_session_switches_a_node_but_runs_no_program_and_forwards_nothing(connection, tmp_path):
    transport, power = connection
    transport.auth_password(BMC_USER, "secret")
    with pytest.raises(paramiko.ChannelException):
        transport.open_channel("direct-tcpip", ("192.0.2.2", 22), ("192.0.2.1", 1))
    channel = transport.open_session()
    channel.settimeout(WAIT_TIMEOUT_S)
    channel.exec_command(f"touch {tmp_path}/marker")
    channel.sendall(f"touch {tmp_path}/marker\nvirsh destroy rs-02\nquit\n")
    assert b"shut off" in channel.makefile().read()
    assert power.is_on == {"rs-01": True, "rs-02": False}
    assert not (tmp_path / "marker").exists()
