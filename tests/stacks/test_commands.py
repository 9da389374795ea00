"""Behavior that all stacks share: which node runs a command, and its timeout. Also Heartbeat's seed."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import load_topology
from fenceline.stacks.base import ABILITIES, SessionStack, make_stack, require_ability
from fenceline.stacks.state import ClusterState, MemberState
from tests.fakes import FakeSession
from tests.stacks.stack_states_helpers import HB_ACTIVE, HB_STOPPED, MASTER


def online(*names):
    return ClusterState("n1", True, None, tuple(MemberState(name, True) for name in names), ())


@pytest.fixture
def sessions():
    return {name: FakeSession(name) for name in ("n1", "n2", "rs-01", "rs-02", "node1", "node2", "lb1", "lb2")}


@pytest.mark.parametrize("topology", ["web-iscsi", "web-nfs-heartbeat", "lvs-keepalived"])
def test_stack_implements_exactly_its_declared_abilities(topology, sessions):
    loaded = load_topology(topology)
    stack = make_stack(loaded, sessions, "pw", lambda name: True)
    assert {ability for ability, kind in ABILITIES.items() if isinstance(stack, kind)} == (
        ABILITIES.keys() & loaded.stack.abilities
    )
    for ability in ABILITIES.keys() - loaded.stack.abilities:
        with pytest.raises(ClusterError, match=f"the {loaded.stack.kind} stack offers no {ability}"):
            require_ability(stack, ability)


class OnlineStack(SessionStack):
    def __init__(self, sessions, *names):
        super().__init__(load_topology("web-iscsi"), sessions, lambda name: name != "n1")
        self.names = names

    def state(self, node=None, within=10.0):
        return online(*self.names)


def test_first_reachable_member_runs_the_command(sessions):
    def run(*names, node=None):
        OnlineStack(sessions, *names).command(["do", "it"], node, 5)
        return [name for name, session in sessions.items() if session.commands]

    assert run("n1", "n2") == ["n2"]
    with pytest.raises(ClusterError, match="no member is online to run `do it`"):
        run("n1")
    with pytest.raises(ClusterError, match="no member is online"):
        run()
    assert run("n2", node="n1") == ["n1", "n2"]  # an explicit node is always used


@pytest.mark.parametrize(
    ("topology", "running", "stopped", "nobody"),
    [
        ("web-nfs-heartbeat", HB_ACTIVE, HB_STOPPED, "no member reports the cluster's state"),
        ("lvs-keepalived", MASTER, MASTER.replace("running\n", "stopped\n"), "no director reports its state"),
    ],
)
def test_choice_of_the_member_that_reports_the_state(topology, running, stopped, nobody, sessions):
    loaded, off = load_topology(topology), set()
    stack = make_stack(loaded, sessions, "pw", lambda name: name not in off)
    first, second = loaded.cluster_nodes

    def set_outputs(first_output, second_output):
        sessions[first].answer = lambda command: (0, first_output)
        sessions[second].answer = lambda command: (0, second_output)

    set_outputs(running, running)
    assert (stack.state().seen_by, stack.state(second).seen_by) == (first, second)
    set_outputs(stopped, running)
    # The first member on which the stack runs, unless a node is given.
    assert (stack.state().seen_by, stack.state(first).seen_by) == (second, first)
    set_outputs(stopped, stopped)
    assert stack.state().seen_by == first  # else the first that answers
    set_outputs("garbage", running)
    assert stack.state().seen_by == second
    with pytest.raises(ClusterError, match=nobody) as caught:
        stack.state(first)
    assert f"{first}: no status of" in caught.value.detail
    off.add(second)  # a powered-off node is not queried
    sessions[second].commands.clear()
    with pytest.raises(ClusterError, match=nobody):
        stack.state()
    assert sessions[second].commands == []


@pytest.mark.parametrize(
    ("topology", "node"), [("web-iscsi", "rs-02"), ("web-nfs-heartbeat", "node2"), ("lvs-keepalived", "lb2")]
)
def test_every_stack_limits_the_time_of_a_command(topology, node, sessions, monkeypatch):
    inputs = []

    def run(command, within=None, check=True):
        inputs.append((*command, within))
        return Result()

    monkeypatch.setattr(sessions[node], "run", run)
    stack = make_stack(load_topology(topology), sessions, "pw", lambda name: True)
    assert stack.command(["uptime"], node, within=10) == "said"
    # The guest itself kills a command that hangs.
    assert inputs == [("timeout", "10", "uptime", 11)]


class Result:
    out = "said"


def test_heartbeat_unit_survives_a_self_restart():
    topology = load_topology("mysql-drbd-heartbeat")
    seed = SeedDisk()
    make_stack(topology, {}, "pw", lambda name: True).seed_member("vm01", seed)
    assert seed.files["/etc/systemd/system/heartbeat.service.d/fenceline.conf"][0] == "[Service]\nRemainAfterExit=yes\n"
    assert seed.files["/etc/ha.d/haresources"][0] == (
        "vm01 drbddisk::r Filesystem::/dev/drbd0::/data::ext3::noatime IPaddr2::192.168.63.150/24/eth1 mariadb\n"
    )
    assert "/etc/mysql/my.cnf" in seed.files
    # an init script has no parameters
    assert not [path for path in seed.files if path.startswith("/etc/ha.d/conf/OCF")]
