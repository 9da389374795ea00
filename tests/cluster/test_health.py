"""Health checks: every kind of problem is detected."""

from __future__ import annotations

from dataclasses import replace
from unittest.mock import Mock, patch

import pytest

from fenceline.cluster.health import health_problems
from fenceline.cluster.waits import Waits
from fenceline.core.errors import ClusterError, FailoverUnknown
from fenceline.faults import make_fault
from fenceline.machines.protocol import Power
from fenceline.model.cluster_status import FailedAction
from fenceline.model.event import FaultBegin, FaultInjected, Listen
from fenceline.model.impact import Impact
from fenceline.stacks.state import MemberState, ResourceState

KEPT_DOWN = Impact(ineligible_for=frozenset({("web", "rs-02")}))
HEALTHY = ResourceState("web-vip", "ocf:heartbeat:IPaddr2", "Started", ("rs-01",), True, False, True, "web")


def member(**changes):
    return MemberState(**{"name": "rs-01", "online": True, **changes})


def resource(**changes):
    values = {field: getattr(HEALTHY, field) for field in HEALTHY.__slots__}
    return ResourceState(**{**values, **changes})


def test_a_healthy_cluster(cluster):
    assert health_problems(cluster) == []


@pytest.mark.parametrize(("power", "expected"), [(Power.OFF, "off"), (Power.PAUSED, "paused")])
@pytest.mark.parametrize("node", ["rs-02", "san-01"])
def test_a_machine_that_does_not_run(cluster, node, power, expected):
    cluster.machines[node].state = power
    assert health_problems(cluster) == [f"{node} is {expected}"]


def test_an_active_fault(cluster):
    cluster.faults.inject(make_fault("standby", node="rs-02"))
    assert health_problems(cluster) == ["the fault standby is still active"]


@pytest.mark.parametrize(
    ("name", "parameters"),
    [("move", {"service": "web", "node": "rs-02"}), ("config-change", {"key": "batch-limit", "value": "9"})],
)
def test_an_active_fault_without_impact(cluster, name, parameters):
    cluster.faults.inject(make_fault(name, **parameters))
    assert health_problems(cluster) == []


def test_a_machine_that_its_fencing_has_switched_on_again(cluster):
    cluster.faults.inject(make_fault("power-off", node="rs-02"))
    assert health_problems(cluster) == ["rs-02 is off", "the fault power-off is still active"]
    cluster.machines["rs-02"].start()
    assert health_problems(cluster) == []


@pytest.mark.parametrize(
    ("quorum", "problem"),
    [
        (None, "has not joined: its cluster software reports no membership"),
        ({"quorate": True, "members": []}, "has not joined: its cluster software reports no membership"),
        ({"quorate": False, "members": ["rs-01", "rs-02"]}, "has no quorum"),
        ({"quorate": True, "members": ["rs-02"]}, "does not see rs-01"),
        ({"quorate": True, "members": ["rs-01", "rs-02", "rs-03"]}, "has unexpected members: rs-03"),
    ],
)
def test_a_node_with_a_wrong_membership(cluster, quorum, problem):
    cluster.quorum["rs-02"] = quorum
    assert health_problems(cluster) == [f"rs-02 {problem}"]


def test_the_absent_node_is_named_before_the_survivor(cluster):
    cluster.quorum |= {"rs-01": {"quorate": True, "members": ["rs-01"]}, "rs-02": None}
    assert [problem[:18] for problem in health_problems(cluster)] == ["rs-02 has not join", "rs-01 does not see"]


def test_a_cause_is_reported_without_its_effects(cluster):
    cluster.machines["rs-01"].state = Power.OFF
    cluster.quorum["rs-02"] = None
    cluster.answering["web"] = False
    assert health_problems(cluster) == ["rs-01 is off"]
    cluster.machines["rs-01"].state = Power.ON
    assert health_problems(cluster) == ["rs-02 has not joined: its cluster software reports no membership"]


def test_a_cluster_that_does_not_report_its_state(cluster):
    cluster.stack.broken = ClusterError("no member reports the cluster's state")
    assert health_problems(cluster) == ["no member reports the cluster's state"]


def test_missing_redundancy(cluster, monkeypatch):
    monkeypatch.setattr(cluster.stack, "redundancy_problems", lambda: ["the quorum device does not vote"])
    assert health_problems(cluster) == ["the quorum device does not vote"]


def test_redundancy_that_cannot_be_queried(cluster, monkeypatch):
    def fail():
        raise ClusterError("rs-02 does not answer")

    monkeypatch.setattr(cluster.stack, "redundancy_problems", fail)
    assert health_problems(cluster) == ["rs-02 does not answer"]


def test_a_service_that_does_not_answer(cluster):
    cluster.answering["web"] = False
    assert health_problems(cluster) == ["web does not answer on its VIP"]


@pytest.mark.parametrize(
    ("changes", "wanted"),
    [
        ({"quorate": False}, ["the partition of the DC has no quorum"]),
        ({"coordinator": None}, ["no DC has been elected"]),
        ({"members": (member(),)}, ["rs-02 is not online"]),
        ({"members": (member(), member(name="rs-02", online=False))}, ["rs-02 is not online"]),
        *(
            ({"members": (member(), member(name="rs-02", **{flag: True}))}, [f"rs-02 is {flag}"])
            for flag in ("standby", "pending", "unclean", "maintenance")
        ),
        ({"resources": (resource(active=False, role="Stopped", nodes=()),)}, ["web-vip is Stopped"]),
        ({"resources": (resource(failed=True),)}, ["web-vip is Started (failed)"]),
        ({"resources": (resource(failed=True, active=False, role="Stopped"),)}, ["web-vip is Stopped (failed)"]),
        ({"resources": (resource(nodes=("rs-01", "rs-02")),)}, ["web-vip is active on 2 nodes"]),
        ({"resources": (resource(managed=False),)}, ["web-vip is not managed"]),
        ({"maintenance": True, "resources": (resource(managed=False),)}, ["the cluster is in maintenance mode"]),
        ({"failures": ("web-vip_start_0 on rs-02: error",)}, ["failed action: web-vip_start_0 on rs-02: error"]),
        ({"fencing": ({"target": "rs-01", "status": "pending"},)}, ["the fencing of rs-01 is pending"]),
        ({"fencing": ({"target": "rs-01", "status": "success"}, {"target": "rs-01", "status": "failed"})}, []),
    ],
)
def test_problems_in_the_reported_state(cluster, changes, wanted):
    cluster.stack.changes = changes
    assert health_problems(cluster) == wanted


def test_a_node_that_requested_fencing_is_queried_too(cluster, monkeypatch):
    """A node that resumes after a hang can report good health just before it is fenced."""
    healthy_state = cluster.stack.state()
    other = replace(healthy_state, seen_by="rs-02", members=(member(unclean=True), member(name="rs-02")))
    monkeypatch.setattr(cluster.stack, "state", lambda node=None: other if node == "rs-02" else healthy_state)
    assert health_problems(cluster) == []
    cluster.log.record("guest", "rs-02", "unclean", {"target": "rs-01", "why": "peer is no longer part of the cluster"})
    assert health_problems(cluster) == ["rs-01 is unclean"]


def test_unmanaged_resources_of_a_users_configuration_are_no_problem(cluster, monkeypatch):
    """An adopted cluster that was left in maintenance mode must still come up."""
    cluster.stack.changes = {"maintenance": True, "resources": (resource(managed=False),)}
    monkeypatch.setattr(type(cluster.topology.stack), "runs_own_configuration", True)
    assert health_problems(cluster) == []


def test_a_service_outside_of_its_domain(cluster):
    online = tuple(MemberState(node, True) for node in ("rs-01", "rs-02", "san-01"))
    cluster.stack.changes = {"resources": (resource(nodes=("san-01",)),), "members": online}
    assert health_problems(cluster) == ["web runs on san-01, outside of its failover domain"]


def test_all_problems_are_reported(cluster):
    cluster.stack.changes = {"quorate": False, "failures": ("x",), "resources": (resource(failed=True),)}
    cluster.answering["web"] = False
    assert health_problems(cluster) == [
        "the partition of the DC has no quorum",
        "web-vip is Started (failed)",
        "failed action: x",
        "web does not answer on its VIP",
    ]


FAILED = ("web-filesystem_monitor_30000 on rs-01: error: Resource agent did not complete within 20s",)


def with_failed_action(cluster, monkeypatch, *more: str) -> list[str]:
    """Give the cluster a failed action until a cleanup, plus the lasting problems ``more``. Return the cleanups."""
    expected = [FailedAction.of(failure) for failure in FAILED]
    cleaned: list[str] = []
    monkeypatch.setattr(cluster, "problems", lambda: [*(() if cleaned else expected), *more], raising=False)
    monkeypatch.setattr(cluster.stack, "cleanup", lambda: cleaned.append("all"))
    return cleaned


def test_failures_during_boot_are_cleaned_up_once(cluster, monkeypatch):
    """On emulated machines the first monitor can time out, and that failure never expires."""
    cleaned = with_failed_action(cluster, monkeypatch)
    Waits(cluster).healthy(5, may_clean_up=True)
    assert cleaned == ["all"]


def test_a_running_cluster_is_not_cleaned_up(cluster, monkeypatch):
    cleaned = with_failed_action(cluster, monkeypatch)
    with pytest.raises(ClusterError, match="did not complete within 20s"):
        Waits(cluster).healthy(0.3)
    assert cleaned == []


@pytest.mark.parametrize("problem", ["rs-02 is not online", "failed action: it only reads like one"])
def test_no_cleanup_while_other_problems_remain(cluster, monkeypatch, problem):
    cleaned = with_failed_action(cluster, monkeypatch, problem)
    with pytest.raises(ClusterError, match=problem):
        Waits(cluster).healthy(0.3, may_clean_up=True)
    assert cleaned == []


@pytest.mark.parametrize(("waited", "is_reported"), [(0.2, True), (0.02, False)])
def test_an_overloaded_host_is_reported(cluster, monkeypatch, waited, is_reported):
    """On an overloaded host every agent times out, and the error must say why."""

    def problems():
        cluster.log.record("host", None, "host.waited", {"period_s": 0.2, "waits_s": {"rs-01": waited}})
        return ["web-vip is Started (failed)"]

    monkeypatch.setattr(cluster, "problems", problems, raising=False)
    with pytest.raises(ClusterError, match="web-vip is Started") as caught:
        Waits(cluster).healthy(0.5)
    assert ("the host is overloaded" in caught.value.message) is is_reported


@pytest.mark.parametrize("fault", ["command", "reset"])
def test_the_fence_devices_are_checked_once_a_fault_is_over(cluster, fault):
    cluster.stack.fencing_problems = lambda state: ["a device fails"]
    assert health_problems(cluster) == []
    cluster.log.record("fault", None, "fault.begin", {"id": "1", "fault": fault, "targets": [], "params": {}})
    assert health_problems(cluster) == ["a device fails"]
    active = Mock()
    cluster.faults = Mock(active=[active], blocking_recovery=[])
    active.fault.impact.return_value = Impact()
    assert health_problems(cluster) == ["a device fails"]
    active.fault.impact.return_value = Impact(fencing_slower=frozenset({("rs-01", 20.0)}))
    assert health_problems(cluster) == []


def test_a_service_that_can_no_longer_fail_over(cluster):
    assert health_problems(cluster) == []
    cluster.stack.obstacles = {"web": "it is banned"}
    assert cluster.problems() == cluster.problems() == ["web can no longer fail over: it is banned"]
    assert cluster.log.events()[-1].data["problems"] == ["web can no longer fail over: it is banned"]


def test_a_service_that_never_could_fail_over(cluster):
    cluster.stack.obstacles = {"web": "it has one node"}
    assert cluster.problems() == cluster.problems() == []
    assert cluster.log.events()[-1].data["pinned"] == ["web"]


def test_a_failed_first_simulation_leaves_a_doubt_until_every_service_can_move(cluster):
    failed, banned = FailoverUnknown("the tool failed"), {"web": "it is banned"}
    for answer, problems, doubt in (
        (failed, [], "the tool failed"),
        (banned, [], "the tool failed"),
        ({}, [], None),
        (banned, ["web can no longer fail over: it is banned"], None),
        (failed, ["the tool failed"], None),
    ):
        cluster.stack.failover_obstacles = Mock(side_effect=[answer])
        assert cluster.problems() == problems
        assert cluster.log.events()[-1].failover_doubt == (doubt or "")


def test_a_killed_application_that_runs_again(cluster):
    active = Mock(id=1, fault=make_fault("service-kill", node="rs-02", service="web"))
    cluster.faults.active.append(active)
    begin = FaultBegin(id="1", fault="service-kill", targets=["rs-02"], once=True, impact=KEPT_DOWN)
    for event in (Listen(node="rs-02", port=80, present=True), begin, FaultInjected(id="1")):
        cluster.log.add(event)
    cluster.log.add(Listen(node="rs-02", port=80, present=False))
    with patch.object(type(active.fault), "impact", return_value=KEPT_DOWN):
        assert cluster.faults.blocking_recovery == [active]
        cluster.log.add(Listen(node="rs-02", port=80, present=True))
        assert cluster.faults.blocking_recovery == []
