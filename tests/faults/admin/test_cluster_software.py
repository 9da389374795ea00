"""Faults of the cluster software: their commands, and their confirmation."""

import contextlib
from dataclasses import replace
from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError, MachineError
from fenceline.faults import make_fault
from fenceline.faults.admin.cluster_software import wait_joined
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology
from tests.fakes import FakeCluster, make_cluster

NODE, OTHER = "rs-01", "rs-02"


@pytest.fixture
def systemd_cluster(cluster: FakeCluster, monkeypatch):
    """Return a cluster whose nodes obey systemctl, unless they are in ``deaf``."""
    cluster.deaf = set()
    cluster.running = dict.fromkeys(cluster.topology.cluster_nodes, True)
    cluster.files = {node: "cib.xml" for node in cluster.topology.cluster_nodes}
    cluster.misconfigured = set()

    def answer(node):
        def run(command):
            line = command if isinstance(command, str) else " ".join(command)
            if "systemctl" in line:
                if node not in cluster.deaf:
                    cluster.running[node] = "start" in line
            elif line.startswith("pgrep"):
                return 0 if cluster.running[node] else 1
            elif line.startswith("rm -f"):
                cluster.files[node] = ""
            elif line.startswith("ls -A"):
                return 0, cluster.files[node]
            elif "sha256sum" in line:
                return 0, f"{cluster.files[node] or 'cib.xml'}  -\n"
            elif line.startswith("nginx -t"):
                return 1 if node in cluster.misconfigured else 0
            elif "echo 'sever" in line:
                cluster.misconfigured |= {node} - cluster.deaf
            elif "|| mv" in line:
                cluster.misconfigured -= {node} - cluster.deaf
            return 0

        return run

    for node, session in cluster.sessions.items():
        session.answer = answer(node)
        session.wait = lambda within: None
    monkeypatch.setattr(cluster.stack, "state", lambda node=None, real=cluster.stack.state: _online(cluster, real()))
    return cluster


def _online(cluster, state):
    from dataclasses import replace

    return replace(
        state,
        members=tuple(
            replace(member, online=member.online and cluster.running[member.name]) for member in state.members
        ),
    )


def _commands(cluster, node):
    return [
        " ".join(command) if not isinstance(command, str) else command for command in cluster.sessions[node].commands
    ]


def test_software_is_stopped_and_started_on_all_at_once(systemd_cluster):
    active = systemd_cluster.faults.inject(make_fault("software-stop", nodes=f"{NODE},{OTHER}"))
    assert not any(systemd_cluster.running.values()) and active.fault.targets == (NODE, OTHER)
    assert _commands(systemd_cluster, OTHER)[0] == "systemctl --no-block stop pacemaker corosync"
    systemd_cluster.faults.heal(active)
    assert all(systemd_cluster.running.values())
    assert "systemctl --no-block start corosync pacemaker" in _commands(systemd_cluster, OTHER)


def test_stopping_keepalived_does_not_wait_for_the_proxy(tmp_path):
    """HAProxy is a separate unit that keeps running."""
    with make_cluster(load_topology("haproxy-keepalived"), tmp_path) as cluster:
        cluster.stack.daemons = cluster.topology.stack.daemons(cluster.topology)
        cluster.sessions["lb1"].answer = lambda command: int(command[0] == "pgrep" and "haproxy" not in command[-1])
        cluster.faults.inject(make_fault("software-stop", nodes=("lb1",)))
        assert _commands(cluster, "lb1") == ["systemctl --no-block stop keepalived", "pgrep -x keepalived"]


def test_remote_node_stops_its_own_units(tmp_path):
    """A remote node runs pacemaker_remote, not the units of a member."""
    with make_cluster(load_topology("web-remote"), tmp_path) as cluster:
        make_fault("software-stop", nodes=("remote1",)).inject(cluster)
        assert _commands(cluster, "remote1") == ["systemctl --no-block stop pacemaker_remote"]


def test_interrupted_start_on_a_remote_node_uses_its_own_units(tmp_path):
    with make_cluster(load_topology("web-remote"), tmp_path) as cluster:
        cluster.sessions["remote1"].answer = lambda command: 1 if command[0] == "pgrep" else 0  # it has stopped
        make_fault("start-interrupted", node="remote1").inject(cluster)
        (started,) = (command for command in _commands(cluster, "remote1") if " start " in command)
        assert started.startswith("systemctl --no-block start pacemaker_remote;") and "-x pacemaker-remot " in started


@pytest.mark.parametrize("status", [0, 124, 127], ids=["they end", "not yet", "a guest without pidwait"])
def test_exit_is_awaited_on_the_node_and_then_checked(systemd_cluster, status):
    answers = iter([0, 0, status, 1])
    systemd_cluster.sessions[OTHER].answer = lambda command: next(answers)
    systemd_cluster.faults.inject(make_fault("software-stop", nodes=(OTHER,)))
    assert [line.partition(" -x ")[0] for line in _commands(systemd_cluster, OTHER)[1:]] == [
        "pgrep",
        "timeout 2 pidwait",
        "pgrep",
    ]


def test_software_that_keeps_running_is_an_error(systemd_cluster):
    systemd_cluster.deaf = {OTHER}
    with pytest.raises(FaultError, match="for the cluster software of rs-02 to stop"):
        systemd_cluster.faults.inject(make_fault("software-stop", nodes=(NODE, OTHER)))
    assert systemd_cluster.log.events()[-1].data["was_ignored"]


def test_unreachable_node_leaves_the_stop_unknown(systemd_cluster):
    def fail(command):
        if "pgrep" in str(command):
            raise MachineError("no way in")
        return 0

    systemd_cluster.sessions[OTHER].answer = fail
    with pytest.raises(FaultError, match="for the cluster software of rs-02 to stop"):
        systemd_cluster.faults.inject(make_fault("software-stop", nodes=(OTHER,)))
    assert (
        systemd_cluster.log.events()[-1].kind == "fault.unconfirmed"
        and not systemd_cluster.log.events()[-1].data["was_ignored"]
    )


def test_node_fenced_during_the_stop_counts_as_stopped(systemd_cluster):
    """The node may be back with its software running. The run must stay valid, so that the judge sees the fencing."""
    systemd_cluster.deaf = {OTHER}
    systemd_cluster.clock.soon(3.0, systemd_cluster.log.record, "machine", OTHER, "power.off", {"why": "fence"})
    active = systemd_cluster.faults.inject(make_fault("software-stop", nodes=(OTHER,)))
    (evidence,) = (event.data["evidence"] for event in systemd_cluster.log.events() if event.kind == "fault.confirmed")
    assert active.fault.targets == (OTHER,) and evidence == {"stopped": [OTHER], "fenced_for_it": [OTHER]}


def test_software_that_does_not_return_is_left_to_the_recovery_check_once_no_other_fault_is_active(systemd_cluster):
    faults = systemd_cluster.faults
    other = faults.inject(make_fault("maintenance"))
    active = faults.inject(make_fault("software-stop", nodes=(NODE,)))
    systemd_cluster.deaf = {NODE}
    with pytest.raises(FaultError, match="for rs-01 to be online again"):
        faults.heal(active)
    faults.heal(other)
    faults.heal(active)
    assert not faults.active


def test_pending_member_has_not_joined(systemd_cluster, monkeypatch):
    state = systemd_cluster.stack.state()
    joining = replace(state, members=tuple(replace(member, pending=True) for member in state.members))
    monkeypatch.setattr(systemd_cluster.stack, "state", lambda *_, **__: joining)
    with pytest.raises(FaultError, match="for rs-01 to be online again"):
        wait_joined(systemd_cluster, (NODE,))


@pytest.mark.parametrize(
    ("is_quorate", "members", "is_asked"),
    [(True, ["rs-02"], False), (True, ["rs-01", "rs-02"], True), (False, [], True)],
)
def test_stack_is_not_polled_while_quorate_members_lack_the_node(systemd_cluster, is_quorate, members, is_asked):
    systemd_cluster.quorum["rs-02"] = {"quorate": is_quorate, "members": members}
    with contextlib.nullcontext() if is_asked else pytest.raises(FaultError, match="for rs-01 to be online again"):
        wait_joined(systemd_cluster, (NODE,))


def test_a_node_that_is_off_is_switched_on(systemd_cluster):
    active = systemd_cluster.faults.inject(make_fault("software-stop", nodes=(NODE,)))
    systemd_cluster.machines[NODE].power_off()
    systemd_cluster.faults.heal(active)
    assert systemd_cluster.machines[NODE].power() is Power.ON


def test_a_start_is_interrupted(systemd_cluster):
    active = systemd_cluster.faults.inject(make_fault("start-interrupted", node=NODE, after="250ms"))
    script = next(line for line in _commands(systemd_cluster, NODE) if "sleep 0.25" in line)
    assert "start corosync pacemaker" in script and "pgrep -x pacemakerd" in script
    assert not systemd_cluster.running[NODE]
    systemd_cluster.faults.heal(active)
    assert systemd_cluster.running[NODE]


def test_configuration_is_deleted_and_restored(systemd_cluster):
    active = systemd_cluster.faults.inject(make_fault("configuration-lost", node=NODE))
    assert active.evidence["files"] == 0 and systemd_cluster.files[NODE] == ""
    systemd_cluster.faults.heal(active)
    assert active.healed


def test_configuration_that_remains_or_differs_is_an_error(systemd_cluster, monkeypatch):
    systemd_cluster.sessions[NODE].answer = lambda command, real=systemd_cluster.sessions[NODE].answer: (
        (0, "cib.xml") if "ls" in command else real(command)
    )
    with pytest.raises(FaultError, match="cib.xml is left"):
        systemd_cluster.faults.inject(make_fault("configuration-lost", node=NODE))
    systemd_cluster.faults.active.clear()
    fault = make_fault("configuration-lost", node=NODE)
    systemd_cluster.files[OTHER] = "another"
    systemd_cluster.running[NODE] = True
    monkeypatch.setattr(
        systemd_cluster,
        "poll",
        lambda condition, within, what, error, backoff=0.0: 0.0 if condition() else (_ for _ in ()).throw(error(what)),
    )
    with pytest.raises(FaultError, match="all nodes to have the same configuration"):
        fault.confirm_healed(systemd_cluster)


def test_near_quorum_is_planned_by_its_seed():
    nodes = ("a", "b", "c", "d", "e")
    plan = make_fault("near-quorum", seed=7, rounds=20).plan(nodes)
    assert [len(chosen) for chosen in plan] == [2, 3] * 10
    assert plan == make_fault("near-quorum", seed="7", rounds="20").plan(nodes)
    assert plan != make_fault("near-quorum", seed=8, rounds=20).plan(nodes)
    assert all(set(earlier) & set(later) for earlier, later in zip(plan, plan[1:], strict=False))


def test_near_quorum_needs_a_quorum(systemd_cluster):
    with pytest.raises(FaultError, match="needs at least three nodes"):
        systemd_cluster.faults.inject(make_fault("near-quorum", seed=1, rounds=2))


@pytest.mark.parametrize(
    ("reported", "is_correct"),
    [
        ({"quorate": True, "members": [NODE, OTHER]}, True),
        ({"quorate": False, "members": [NODE, OTHER]}, False),
        ({"quorate": True, "members": [NODE]}, False),
        (None, False),
    ],
)
def test_near_quorum_detects_a_wrong_quorum(systemd_cluster, monkeypatch, reported, is_correct):
    systemd_cluster.quorum = dict.fromkeys((NODE, OTHER), reported)
    systemd_cluster.agents = SimpleNamespace(quorum_of=systemd_cluster.quorum.get)
    seen = []
    monkeypatch.setattr(systemd_cluster, "poll", lambda condition, *_: seen.append(condition()))
    make_fault("near-quorum", seed=1, rounds=1)._wait_for_membership(systemd_cluster, (NODE, OTHER))
    assert seen == [is_correct]


@pytest.mark.parametrize(("name", "is_settled"), [("pgsql-patroni", True), ("web-iscsi-3", False)])
def test_only_corosync_must_name_its_members_without_quorum(name, is_settled):
    topology, seen = load_topology(name), []
    agents = SimpleNamespace(quorum_of=lambda node: {"quorate": False, "members": []})
    cluster = SimpleNamespace(topology=topology, agents=agents, poll=lambda condition, *_: seen.append(condition()))
    make_fault("near-quorum")._wait_for_membership(cluster, topology.cluster_nodes[:1])
    assert seen == [is_settled]


def test_corrupted_configuration_is_confirmed_and_healed(systemd_cluster):
    active = systemd_cluster.faults.inject(make_fault("configuration-spoilt", node=NODE, service="web"))
    systemd_cluster.deaf = {NODE}
    with pytest.raises(FaultError, match="does not accept its configuration"):
        systemd_cluster.faults.heal(active)
    systemd_cluster.deaf = set()
    systemd_cluster.faults.heal(active)
    assert systemd_cluster.misconfigured == set()


def test_valid_configuration_is_unconfirmed(systemd_cluster):
    systemd_cluster.deaf = {NODE}
    with pytest.raises(FaultError, match="still accepts its configuration"):
        systemd_cluster.faults.inject(make_fault("configuration-spoilt", node=NODE, service="web"))
    with pytest.raises(FaultError, match="no service 'mail' in web-iscsi"):
        systemd_cluster.faults.inject(make_fault("configuration-spoilt", node=NODE, service="mail"))


def test_a_fencing_at_the_first_stop_does_not_confirm_an_interrupted_start(systemd_cluster):
    session = systemd_cluster.sessions[NODE]
    obey = session.answer

    def is_fenced_and_then_ignores_the_stop(command):
        status = obey(command)
        if "--no-block start" in command:
            systemd_cluster.machines[NODE].power_off()
            systemd_cluster.machines[NODE].start()
            systemd_cluster.clock.sleep(1)
            systemd_cluster.deaf.add(NODE)
        return status

    session.answer = is_fenced_and_then_ignores_the_stop
    with pytest.raises(FaultError, match="to stop"):
        systemd_cluster.faults.inject(make_fault("start-interrupted", node=NODE))
