"""Tests of the invariant "failback"."""

from __future__ import annotations

from typing import Any

import pytest

from fenceline.judge.settling import Until, waits
from fenceline.judge.timeline.history import History
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, load_with_overrides, parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, ns, pass_if_not_applicable, topology

PASS, FAIL = Verdict.PASS, Verdict.FAIL
LOST = Impact(lost=frozenset({A}))


def failed_over(**service: Any) -> Log:
    """rs-01 loses power at 10 s, rs-02 runs ``web`` from 14 s on, and the cluster has recovered at 30 s."""
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"] |= {"domain": {"nodes": [A, B], "failback": True}} | service
    log = Log(parse_topology(raw, "a test")).baseline().ready(1)
    log.fault(10, "power-cut", A, healed=15, impact=LOST).off(10, A, "power_off").quorum(11, B, True, B)
    log.mount(12, B).vip(13, B).listen(14, B).power(15, A, "on").agent(17, A)
    return add_recovery_check(log.quorum(20, A, True, A, B).quorum(20, B, True, A, B), 30)


def add_recovery_check(log: Log, t: float, *problems: str) -> Log:
    return log.add(t, "scenario", None, "recovery", seconds=5.0, within=100, problems=list(problems))


def add_status(log: Log, t: float, **problems: Any) -> Log:
    """The cluster reports its status, which is healthy unless there are ``problems``."""
    members = [
        {"name": node, "online": True} | dict.fromkeys(("standby", "pending", "unclean", "maintenance"), False)
        for node in (A, B)
    ]
    resource = {"name": "web-vip", "role": "Started", "nodes": [B], "active": True, "failed": False, "managed": True}
    return log.add(
        t,
        "stack",
        B,
        "state",
        **{
            "quorate": True,
            "coordinator": B,
            "members": members,
            "failures": [],
            "resources": [resource],
            "maintenance": False,
        }
        | problems,
    )


def between_two_faults(healthy_at: float = 30, second_fault_at: float = 90, **problems: Any) -> Log:
    """Like ``failed_over``, but healthy at ``healthy_at`` s. Another fault begins at ``again`` s, after which ``web``
    fails back.
    """
    log = failed_over()
    log.events = [event for event in log.events if event.kind != "recovery"]
    add_status(log, healthy_at, **problems).fault(
        second_fault_at, "hang", B, id=2, impact=Impact(lost=frozenset({B})), healed=second_fault_at + 5
    )
    return add_recovery_check(fail_back(log, second_fault_at + 2), second_fault_at + 40)


def fail_back(log: Log, t: float) -> Log:
    log.listen(t, B, False).vip(t, B, False).mount(t, B, False)
    return log.mount(t + 1, A).vip(t + 1, A).listen(t + 1, A)


@pytest.mark.parametrize("meta", [{}, {"resource-stickiness": "100"}])
def test_a_missing_failback_fails(meta):
    """Stickiness that was left over from a test keeps the service on its current node."""
    result = failed_over(meta=meta).end(90).check("failback")
    assert result.verdict is FAIL
    for fragment in ("web was still on rs-02", "60.0 s after the cluster had recovered", f"should fail back to {A}"):
        assert fragment in result.reason


@pytest.mark.parametrize(
    ("case", "log"),
    [
        ("it went back", lambda: fail_back(failed_over(), 32)),
        ("it had gone back before", lambda: fail_back(failed_over(), 22)),
        ("its domain has no failback", lambda: failed_over(domain={"nodes": [A, B]})),
        ("it has no preferred node", lambda: failed_over(domain={"nodes": [A, B], "ordered": False, "failback": True})),
        ("it is where it belongs", lambda: failed_over(domain={"nodes": [B, A], "failback": True})),
        (
            "something else happened",
            lambda: failed_over().fault(40, "move", B, id=2, impact=Impact(disturbed=frozenset({"web"}))),
        ),
        ("its node was lost again", lambda: failed_over().off(35, A, "power_off")),
    ],
)
def test_cases_that_require_no_failback(case, log):
    result = log().end(90).check("failback")
    assert result.found_nothing, result.reason


def test_a_missing_failback_between_two_faults_fails():
    """The second fault hides the violation: at the end, the service is on its preferred node."""
    result = between_two_faults().end(170).check("failback")
    assert result.verdict is FAIL
    assert "web was still on rs-02 60.0 s after the cluster had recovered" in result.reason


@pytest.mark.parametrize(
    ("case", "log"),
    [
        ("the next fault came before it was due", lambda: between_two_faults(second_fault_at=50)),
        ("it had failed on its node", lambda: between_two_faults(failures=["web-vip start on rs-01: error"])),
        ("the cluster was in maintenance mode", lambda: between_two_faults(maintenance=True)),
        (
            "a fault was active",
            lambda: between_two_faults().fault(
                20, "ban", A, id=3, impact=Impact(ineligible_for=frozenset({("web", A)}))
            ),
        ),
        (
            "something failed when it was to go back",
            lambda: add_status(between_two_faults(), 40, failures=["web-vip start"]),
        ),
        ("it went back", lambda: fail_back(between_two_faults(), 35)),
    ],
)
def test_failback_between_faults_is_required_only_in_a_healthy_cluster(case, log):
    result = log().end(170).check("failback")
    assert result.verdict is PASS, result.reason


def test_a_scenario_waits_for_the_failback():
    def awaited(log: Log, at: float) -> list[str]:
        events = [event for event in log.events if event.t_ns <= ns(at)]
        return [item.description for item in waits(History(events, log.topology), ns(at), Until.END)]

    log = failed_over().ticks(30, 90, A, B)
    assert f"the failback of web to {A}" in awaited(log, 40)
    assert f"the failback of web to {A}" not in awaited(log, 70)
    assert f"the failback of web to {A}" not in awaited(fail_back(log, 32), 40)


@pytest.mark.parametrize(
    ("stack", "verdict"),
    [({}, FAIL), ({"preempt_delay": "60s"}, PASS), ({"priorities": {"lb1": 100, "lb2": 200}}, PASS)],
)
def test_a_director_that_does_not_preempt(stack, verdict):
    """With VRRP, the priorities and ``preempt_delay`` decide."""
    raw = load_topology("lvs-keepalived").model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["domain"]["failback"] = True
    raw["stack"] |= stack
    log = Log(parse_topology(raw, "a test"))
    for node in ("lb1", "lb2"):
        log.power(0, node, "on", baseline=True).quorum(0.1, node, True, node)
    log.add(0.2, "guest", "lb2", "address", 0.02, ip="192.168.70.200", device="eth1", present=True).ready(1)
    assert pass_if_not_applicable(add_recovery_check(log, 10).end(60).check("failback")) is verdict


@pytest.mark.parametrize(("joined", "verdict"), [(True, FAIL), (False, PASS)])
def test_heartbeat_fails_back_only_to_a_node_that_rejoins(joined, verdict):
    topology = load_topology("web-nfs-heartbeat")
    log = Log(topology)
    keys = [
        ("mount", {"mountpoint": part.mountpoint, "source": "x", "fstype": "nfs"}, "mounted")
        for part in topology.services["web"].filesystems
    ]
    keys += [
        ("address", {"ip": str(topology.services["web"].vip.address), "device": "eth1"}, "present"),
        ("listen", {"port": topology.services["web"].port}, "present"),
    ]

    def has(t: float, node: str, present: bool) -> None:
        for kind, data, key in keys:
            log.add(t, "guest", node, kind, 0.02, **data, **{key: present})

    for node in ("node1", "node2"):
        log.power(0, node, "on", baseline=True).quorum(0.1, node, True, "node1", "node2")
    has(0.2, "node1", True)
    log.ready(1).fault(5, "x", "node1", healed=9, impact=Impact(lost=frozenset({"node1"})))
    has(6, "node1", False)
    has(7, "node2", True)
    if joined:
        log.off(8, "node1", "power_off").power(9, "node1", "on").quorum(15, "node1", True, "node1", "node2")
    assert add_recovery_check(log, 20).end(80).check("failback").verdict is verdict


@pytest.mark.parametrize(("monitor", "verdict"), [("10s", FAIL), ("60s", PASS)])
def test_failback_on_drbd_is_due_after_the_next_monitor(monitor, verdict):
    changes = {
        "services": {"ledger": {"domain": {"failback": True}}},
        "storage": {"drbd": [{"name": "r0", "monitor": monitor}]},
    }
    log = Log(load_with_overrides("ledger-drbd", (), changes, "the test"))
    service = log.topology.services["ledger"]
    for node in ("node1", "node2"):
        log.power(0, node, "on", baseline=True).quorum(0.1, node, True, "node1", "node2")
    log.add(0.2, "guest", "node2", "mount", source="/dev/drbd0", mountpoint="/srv/ledger", fstype="ext4", mounted=True)
    log.add(0.2, "guest", "node2", "address", ip=str(service.vip.address), device="eth1", present=True)
    log.add(0.2, "guest", "node2", "listen", port=service.port, present=True).ready(1)
    assert add_recovery_check(log, 10).end(70).check("failback").verdict is verdict
