"""Redundancy that a Pacemaker topology declares, and that crm_mon does not show."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from fenceline.core.errors import CommandFailed, FailoverUnknown
from fenceline.model.load import load_with_overrides
from fenceline.stacks.base import make_stack
from fenceline.stacks.pacemaker import redundancy
from fenceline.stacks.pacemaker.stack import PacemakerStack
from fenceline.stacks.state import ClusterState, MemberState, ResourceState
from tests.fakes import FakeSession

CHANGES = {
    "networks": {"second": {"role": "heartbeat", "subnet": "10.73.9.0/24"}},
    "fencing": {"method": "sbd", "sbd": {"watchdog_timeout": "6s"}},
}
TOPOLOGY = load_with_overrides("web-iscsi-qdevice", (), CHANGES, "a test")
DEVICE_LINE = "         0          1            Qdevice\n"
HEALTHY = f"""
Votequorum information
----------------------
Expected votes:   3
Highest expected: 3
Total votes:      3
Quorum:           2
Flags:            Quorate Qdevice

Membership information
----------------------
    Nodeid      Votes    Qdevice Name
         1          1    A,V,NMW rs-01 (local)
         2          1    A,V,NMW rs-02
{DEVICE_LINE}-- links
Local node ID 1, transport knet
LINK ID 0 udp
\taddr\t= 10.73.1.11
\tstatus:
\t\tnodeid:          1:\tlocalhost
\t\tnodeid:          2:\tconnected
LINK ID 1 udp
\taddr\t= 10.73.9.11
\tstatus:
\t\tnodeid:          1:\tlocalhost
\t\tnodeid:          2:\tconnected
-- sbd
active
"""
NO_VOTE = "the quorum device qnet-01 does not give its vote to rs-01"
LINK_DOWN = "Corosync link 1 (second) is down from rs-01 to rs-02"


def test_a_healthy_member():
    assert redundancy.problems(TOPOLOGY, "rs-01", HEALTHY) == []


@pytest.mark.parametrize(
    ("old", "new", "problem"),
    [
        (DEVICE_LINE, "         0          0            Qdevice (votes 1)\n", NO_VOTE),
        (DEVICE_LINE, "", NO_VOTE),
        ("Expected votes:   3", "Expected votes:   5", "rs-01 has 3 of 5 expected votes, but the topology has 3"),
        ("Total votes:      3", "Total votes:      2", "rs-01 has 2 of 3 expected votes, but the topology has 3"),
        ("Total votes:      3", "", "rs-01 does not report its votes"),
        ("connected\n-- sbd", "disconnected\n-- sbd", LINK_DOWN),
        ("LINK ID 1", "LINK ID 2", LINK_DOWN),
        ("\nactive", "\ninactive", "the SBD daemon is not running on rs-01"),
    ],
)
def test_missing_redundancy(old, new, problem):
    assert redundancy.problems(TOPOLOGY, "rs-01", HEALTHY.replace(old, new)) == [problem]


def test_tools_that_fail_show_nothing_to_work():
    shell = subprocess.run(["/bin/sh", "-c", redundancy.command(TOPOLOGY)], env={"PATH": "/none"}, capture_output=True)
    assert shell.returncode == 0 and len(redundancy.problems(TOPOLOGY, "rs-01", shell.stdout.decode())) == 4


def test_every_member_is_asked_unless_the_configuration_is_the_users(monkeypatch):
    topology = load_with_overrides("web-iscsi-qdevice", (), None, "a test")
    sessions = {node: FakeSession(node) for node in topology.nodes}
    sessions["rs-01"].answer = lambda command: (0, HEALTHY)
    sessions["rs-02"].answer = lambda command: (0, HEALTHY.replace(DEVICE_LINE, ""))
    stack = PacemakerStack(topology, sessions, "secret", lambda node: True)
    assert stack.redundancy_problems() == [NO_VOTE.replace("rs-01", "rs-02")]
    monkeypatch.setattr(type(topology.stack), "runs_own_configuration", True)
    monkeypatch.setattr(stack, "command", lambda arguments: "")
    assert stack.redundancy_problems() == []
    monkeypatch.setattr(stack, "command", lambda arguments: "pending\n")
    assert stack.redundancy_problems() == ["Pacemaker has pending actions"]


def test_pacemaker_simulates_the_loss_of_the_owner_once_for_each_cib():
    topology, session = load_with_overrides("web-iscsi", (), None, "a test"), FakeSession("any")
    healthy = (Path(__file__).parent / "data" / "healthy.xml").read_text()
    moved = healthy.replace("rs-01", "@").replace("rs-02", "rs-01").replace("@", "rs-02")
    outputs = {"crm_mon": healthy, "cibadmin": "<cib/>", "sh": moved}
    session.answer = lambda command: (0, outputs[command[2]])
    stack = make_stack(topology, dict.fromkeys(topology.nodes, session), "secret", lambda node: True)
    state = stack.state()
    assert stack.failover_obstacles(state) == stack.failover_obstacles(state) == {}
    assert [command[-2:] for command in session.commands if "sh" in command] == [["--node-fail", state.owner("web")]]
    outputs |= {"cibadmin": "<cib epoch='2'/>", "sh": moved.replace('active="true"', 'active="false"')}
    assert list(stack.failover_obstacles(state)) == ["web"]

    def reject(command):
        if "sh" in command:
            raise CommandFailed("it gave 78", "", 78)
        return 0, "<cib epoch='3'/>"

    session.answer = reject
    with pytest.raises(FailoverUnknown, match="crm_simulate exited with 78 on rs-01"):
        stack.failover_obstacles(state)


@pytest.mark.parametrize(
    ("results", "problems"),
    [
        ({"bmc": [0], "pdu": [0]}, []),
        ({"bmc": [0], "stopped": [-201]}, []),
        ({"bmc": [-19, 0]}, []),
        ({"bmc": [-201, 0]}, ["the fence device bmc fails its monitor on node3"]),
        ({"bmc": [0], "pdu": [-62, -62]}, ["the fence device pdu fails its monitor on node3"]),
        ({}, ["node2 has no fence device for node1"]),
    ],
)
def test_the_fence_devices_of_the_owner_are_monitored_where_they_are_started(results, problems):
    sessions = {node: FakeSession(node) for node in ("node1", "node2", "node3")}
    sessions["node1"].answer = lambda command: (0, "<cib/>")
    sessions["node2"].answer = lambda command: (0, "\n".join([*results, f"{len(results)} fence devices found"]))
    sessions["node3"].answer = lambda command: (0, "".join(f'<st-reply st_rc="{rc}"/>' for rc in results[command[-1]]))
    stack = make_stack(load_with_overrides("web-iscsi-3", (), None, "a test"), sessions, "secret", lambda node: True)
    places = {"webservice": ("node1",), "bmc": ("node3",), "pdu": ("node3",), "stopped": ()}
    resources = tuple(ResourceState(name, "", "", nodes, bool(nodes), False, True) for name, nodes in places.items())
    state = ClusterState("node1", True, "node1", (MemberState("node1", True),), resources)
    assert stack.fencing_problems(state) == problems


@pytest.mark.parametrize(
    ("settings", "is_problem"),
    [
        ('<crm_config><set><nvpair name="stonith-enabled" value="Off"/></set></crm_config>', True),
        ('<crm_config><set><nvpair name="stonith-enabled" value="true"/></set></crm_config>', False),
        ('<fencing-level target="a" devices="bmc,old"/>', True),
        ('<fencing-level target-pattern=".*" devices="old"/>', True),
        ('<fencing-level target="a" devices="old"/><fencing-level target="a" devices="bmc"/>', False),
        ('<fencing-level target="a" devices="watchdog"/><fencing-level target="gone" devices="old"/>', False),
    ],
)
def test_settings_that_prevent_a_fencing(settings, is_problem):
    cib = f'<cib><configuration><primitive id="bmc"/>{settings}</configuration></cib>'
    assert bool(redundancy.fencing_setting_problems(["a"], cib)) is is_problem


def test_a_backup_director_without_its_proxy_cannot_take_over():
    topology, session = load_with_overrides("haproxy-keepalived", (), None, "a test"), FakeSession("any")
    session.answer = lambda command: (0, "running\nvrrp web BACKUP\n-- addresses\n-- ipvs\n-- sockets\n")
    stack = make_stack(topology, dict.fromkeys(topology.nodes, session), "secret", lambda node: True)
    assert list(stack.failover_obstacles(stack.state())) == ["web"]
