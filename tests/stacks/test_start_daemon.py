"""A killed daemon is restarted with the command that starts it at boot."""

import pytest

from fenceline.model.load import load_topology
from fenceline.stacks.base import make_stack
from tests.fakes import FakeSession


@pytest.mark.parametrize(
    ("name", "node", "daemon", "wanted"),
    [
        ("web-iscsi", "rs-01", "corosync", "systemctl start corosync.service pacemaker.service"),
        (
            "web-iscsi-qdevice",
            "rs-01",
            "corosync",
            "systemctl start corosync.service corosync-qdevice.service pacemaker.service",
        ),
        ("web-nfs-heartbeat", "node1", "ipfail", "systemctl start heartbeat.service"),
        ("lvs-keepalived", "lb1", "keepalived", "systemctl start keepalived.service"),
        (
            "haproxy-keepalived",
            "lb2",
            "haproxy",
            "[ -d /proc/$(cat /run/fenceline/haproxy-web.pid) ] || haproxy -D -f "
            "/etc/haproxy/fenceline-web.cfg -p /run/fenceline/haproxy-web.pid",
        ),
    ],
)
def test_start_command_of_each_daemon(name, node, daemon, wanted):
    topology = load_topology(name)
    sessions = {machine: FakeSession(machine) for machine in topology.nodes}
    make_stack(topology, sessions, "secret", lambda machine: True).start_daemon(node, daemon)
    commands = {
        machine: [command if isinstance(command, str) else " ".join(command) for command in session.commands]
        for machine, session in sessions.items()
    }
    assert commands.pop(node) == [wanted]
    assert not any(commands.values())
