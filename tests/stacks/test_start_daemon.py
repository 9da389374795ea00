"""A killed proxy is restarted with the command that starts it at boot."""

from fenceline.model.load import load_topology
from fenceline.stacks.base import make_stack
from tests.fakes import FakeSession


def test_start_command_of_a_proxy():
    topology = load_topology("haproxy-keepalived")
    sessions = {machine: FakeSession(machine) for machine in topology.nodes}
    make_stack(topology, sessions, "secret", lambda machine: True).start_daemon("lb2", "haproxy")
    assert sessions.pop("lb2").commands == [
        "[ -d /proc/$(grep -s . /run/fenceline/haproxy-web.pid || echo none) ] || haproxy -D -f "
        "/etc/haproxy/fenceline-web.cfg -p /run/fenceline/haproxy-web.pid"
    ]
    assert not any(session.commands for session in sessions.values())
