"""Tests of the invariant "lost member is fenced"."""

from __future__ import annotations

import time

import pytest

from fenceline.faults.admin.cluster_software import ComponentStop
from fenceline.faults.admin.commands import ConfigChange
from fenceline.judge.invariants.lost_members import unfenced_losses
from fenceline.judge.settling import Until, waits
from fenceline.judge.timeline.history import History
from fenceline.model.impact import Impact
from fenceline.model.load import parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, C, Log, ns, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN
NAME = "lost member is fenced"
LOST = Impact(lost=frozenset({C}))


def without_standby(impact: Impact = LOST, fencing: str = "ipmi", **fault) -> Log:
    """The last of three members runs nothing and hangs at 5 s. The others drop it a second later."""
    log = (
        Log(topology(3, fencing=fencing)).baseline().ready(1).good(1, 9, A).fault(5, "hang", C, impact=impact, **fault)
    )
    return log.quorum(6, A, True, A, B).quorum(6, B, True, A, B)


def test_a_lost_standby_that_is_not_fenced_fails():
    """The cluster has the wrong password for the fence device. No client notices until the next node is lost."""
    result = without_standby().end(100).check(NAME)
    assert result.verdict is FAIL and result.evidence
    for fragment in (A, C, "which had quorum", "at 6.000 s", "nobody fenced it within"):
        assert fragment in result.reason


@pytest.mark.parametrize(
    ("impact", "verdict"),
    [(Impact(unmanaged=frozenset({"web"})), PASS), (Impact(unmanaged_on=frozenset({("web", C)})), FAIL)],
)
def test_only_maintenance_of_the_whole_cluster_postpones_a_fencing(impact, verdict):
    """In real runs, Pacemaker fenced a lost node at once although that node was in maintenance."""
    assert (
        without_standby()
        .fault(2, "maintenance", id=2, impact=impact)
        .status(3, maintenance=True)
        .end(100)
        .check(NAME)
        .verdict
        is verdict
    )


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("its device cut its power", lambda log: log.bmc(7, C).off(7.1, C), PASS),
        (
            "its device answered that it is off already",
            lambda log: log.off(5.1, C, "power_off").bmc(8, C, "status"),
            PASS,
        ),
        (
            "only the monitor of its device saw that it is off",
            lambda log: log.add(1, "guest", A, "unclean.watch").off(5.1, C, "power_off").bmc(8, C, "status"),
            FAIL,
        ),
        (
            "its device answered that it is off already, and the cluster logged the fencing",
            lambda log: (
                log.add(1, "guest", A, "unclean.watch")
                .off(5.1, C, "power_off")
                .bmc(8, C, "status")
                .add(9, "guest", A, "fenced", target=C)
            ),
            PASS,
        ),
        ("only the harness tested its device", lambda log: log.off(5.1, C, "power_off").bmc(8, C, "identify"), FAIL),
        ("its device refused", lambda log: log.bmc(7, C, ok=False), FAIL),
        ("its device was asked, and says that it is on", lambda log: log.bmc(7, C, "status"), FAIL),
        (
            "its device refused to cycle the power of a node that is off",
            lambda log: (
                log.off(5.1, C, "power_off").bmc(8, C, "status").bmc(8.2, C, "cycle", ok=False).bmc(9, C, "status")
            ),
            FAIL,
        ),
        (
            "an administrator confirmed that it is off",
            lambda log: log.off(5.1, C, "power_off").fault(
                20, "manual-fencing", id=2, impact=Impact(assumed_fenced=frozenset({C}))
            ),
            PASS,
        ),
        ("its power is off, and its device was not queried", lambda log: log.off(5.1, C, "power_off"), FAIL),
        (
            "it rejoined before fencing was due",
            lambda log: log.quorum(20, A, True, A, B, C).quorum(20, B, True, A, B, C),
            PASS,
        ),
        ("it was fenced at last, much too late", lambda log: log.bmc(95, C).off(95.1, C), FAIL),
        ("its power was gone for a moment", lambda log: log.off(5.1, C, "power_off").power(8, C, "on"), PASS),
        ("the members that missed it lost quorum", lambda log: log.quorum(9, A, False, A).quorum(9, B, False, B), PASS),
    ],
)
def test_what_counts_as_fenced(case, build, verdict):
    result = build(without_standby()).end(100).check(NAME)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("impact", "verdict"),
    [
        (Impact(unfenceable=frozenset({C})), PASS),
        (Impact(unable_to_fence=frozenset({A, B})), PASS),
        (Impact(unable_to_fence=frozenset({A})), FAIL),
        (Impact(unfenceable=frozenset({B})), FAIL),
        (Impact(unmanaged=frozenset({"web"})), PASS),
        (Impact(victims=frozenset({A, B})), UNKNOWN),
        (Impact(victims=frozenset({A})), FAIL),
        (Impact(slower_s=50), Verdict.UNKNOWN),
        (Impact(slower_s=5), FAIL),
    ],
)
def test_other_active_faults_may_prevent_the_fencing(impact, verdict):
    log = without_standby().fault(5.5, "something-else", id=2, impact=impact).end(100)
    assert log.check(NAME).verdict is (UNKNOWN if verdict is PASS else verdict)
    assert log.unclean(6.5, C).status(7, maintenance=bool(impact.unmanaged)).check(NAME).verdict is verdict


def test_a_node_that_was_asked_to_leave_must_be_seen_to_stop():
    log = without_standby().fault(5.5, "software-stop", id=2, impact=Impact(left=frozenset({C}))).end(100)
    assert log.check(NAME).verdict is FAIL
    assert log.quorum(5.8, C, False).check(NAME).verdict is PASS


def test_the_time_in_which_fencing_is_impossible_does_not_count():
    log = without_standby().fault(3, "property-set", id=2, healed=20, impact=Impact(unmanaged=frozenset({"web"})))
    assert log.end(100).check(NAME).verdict is FAIL
    log = without_standby().fault(3, "property-set", id=2, healed=20, impact=Impact(unmanaged=frozenset({"web"})))
    assert log.status(4, maintenance=True).status(20).bmc(80, C).off(80.1, C).end(200).check(NAME).verdict is PASS


@pytest.mark.parametrize(("repaired_at", "refusals", "verdict"), [(20, 0, FAIL), (20, 10, PASS), (90, 0, PASS)])
def test_a_repaired_device_is_retried_unless_the_cluster_has_given_up(repaired_at, refusals, verdict):
    """Pacemaker tries ten times, and then once every 15 minutes."""
    log = without_standby().fault(
        3, "fence-device-dead", id=2, healed=repaired_at, impact=Impact(unfenceable=frozenset({C}))
    )
    for t in range(refusals):
        log.bmc(7 + t, C, ok=False)
    assert log.unclean(6.5, C).end(300).check(NAME).verdict is verdict


@pytest.mark.parametrize(
    ("repaired_at", "attempts", "result", "verdict"),
    [(20, 10, "Error", PASS), (20, 5, "Error", FAIL), (20, 10, "OK", FAIL), (9, 10, "Error", FAIL)],
)
def test_attempts_that_never_reach_the_device_count_while_the_fault_lasts(repaired_at, attempts, result, verdict):
    log = without_standby().fault(
        3, "fence-device-password", id=2, healed=repaired_at, impact=Impact(unfenceable=frozenset({C}))
    )
    for t in range(attempts):
        for survivor in (A, B):
            log.add(7 + t, "log", survivor, "fencing.end", target=C, action="reboot", result=result)
    assert log.unclean(6.5, C).end(300).check(NAME).verdict is verdict


@pytest.mark.parametrize(("failures_after_repair", "verdict"), [(1, PASS), (2, FAIL)])
def test_a_cluster_that_still_tries_after_the_repair_has_not_given_up(failures_after_repair, verdict):
    log = without_standby().fault(3, "fence-device-dead", id=2, healed=90, impact=Impact(unfenceable=frozenset({C})))
    for t in range(failures_after_repair):
        log.bmc(95 + 10 * t, C, ok=False)
    assert log.unclean(6.5, C).end(300).check(NAME).verdict is verdict


@pytest.mark.parametrize(("attempts", "verdict"), [("3", PASS), ("0", FAIL), ("20", FAIL), ("INFINITY", FAIL)])
def test_stonith_max_attempts_decides_when_the_cluster_gives_up(attempts, verdict):
    log = without_standby().fault(3, "fence-device-dead", id=2, healed=20, impact=Impact(unfenceable=frozenset({C})))
    log.topology.stack.properties["stonith-max-attempts"] = attempts
    for t in range(5):
        log.bmc(7 + t, C, ok=False)
    assert log.unclean(6.5, C).end(300).check(NAME).verdict is verdict


def test_no_fencing_is_required_while_it_is_disabled():
    log, cluster_topology = without_standby(), topology(3)
    log.fault(3, "config-change", id=2, impact=ConfigChange("stonith-enabled", "false").impact(cluster_topology))
    assert log.end(100).check(NAME).verdict is PASS
    history = History([event for event in log.events if event.t_ns < ns(50)], cluster_topology)
    assert not waits(history, ns(50), Until.END)


def test_a_node_that_stopped_its_resource_manager_cleanly_is_not_fenced():
    """The peers expect the node to be down although its Corosync still runs, so they do not react when Corosync
    ends."""
    log = without_standby().fault(3, "component-stop", C, id=2, impact=ComponentStop(C).impact(topology(3)))
    assert log.end(100).check(NAME).verdict is PASS


def test_a_survivor_that_gains_quorum_later_must_fence_then():
    """Two of three lose their power, and one comes back; a quorum device votes a moment after the loss."""
    gone = frozenset({B, C})
    log = Log(topology(3)).baseline().ready(1).fault(5, "power-off", B, C, impact=Impact(lost=gone))
    log.off(5.1, B, "power_off").off(5.1, C, "power_off").quorum(6, A, False, A).power(20, B, "on").agent(30, B)
    log.quorum(32, A, True, A, B).quorum(32, B, True, A, B)
    assert log.end(90).check(NAME).verdict is PASS
    assert log.end(150).check(NAME).verdict is FAIL
    log = Log(topology(2, policy="qdevice")).baseline().ready(1).fault(5, "hang", B, impact=Impact(lost=frozenset({B})))
    assert log.quorum(6, A, False, A).quorum(7, A, True, A).end(100).check(NAME).verdict is FAIL


def test_a_powered_off_node_need_not_fence():
    log = without_standby().fault(8, "power-off", A, B, id=2, impact=Impact(lost=frozenset({A, B})))
    for node in (A, B):
        log.off(8, node, "power_off").power(9, node, "on").agent(20, node)  # and its cluster software stays silent
    assert log.end(200).check(NAME).verdict is PASS


def two_of_five_lost(**impact_fields) -> Log:
    """Two members of five lose their power at once."""
    raw, names = topology(4).model_dump(mode="json", exclude_unset=True), [A, B, C, "rs-04", "rs-05"]
    raw["nodes"]["rs-05"], raw["services"]["web"]["domain"]["nodes"] = {}, names
    log = Log(parse_topology(raw, "a test")).baseline().ready(1)
    log.fault(5, "power-off", *names[3:], impact=Impact(lost=frozenset(names[3:]), **impact_fields))
    for node in names[:3]:
        log.quorum(6, node, True, A, B, C)
    return log


def test_several_lost_nodes_may_be_fenced_sequentially():
    """Pacemaker's concurrent-fencing is off by default, so a node that cannot be fenced may delay the others."""
    log = two_of_five_lost().bmc(8, "rs-04", took=45).off(53, "rs-04").bmc(54, "rs-05", took=45).off(99, "rs-05")
    assert log.end(300).check(NAME).verdict is PASS
    assert two_of_five_lost().end(300).check(NAME).verdict is FAIL
    assert two_of_five_lost(unfenceable=frozenset({"rs-04"})).unclean(7, "rs-04").end(300).check(NAME).verdict is PASS


def test_with_sbd_the_poison_pill_is_the_evidence():
    raw = topology(3).model_dump(mode="json", exclude_unset=True)
    raw["storage"]["iscsi"]["luns"].append({"name": "pills", "filesystem": None})
    raw["fencing"] = {"method": "sbd", "sbd": {"luns": ["pills"]}}

    def hung() -> Log:
        log = Log(parse_topology(raw, "a test")).baseline().ready(1).write(2, A).fault(5, "hang", C, impact=LOST)
        return log.power(5, C, "paused").quorum(6, A, True, A, B).quorum(6, B, True, A, B)

    assert hung().end(200).check(NAME).verdict is FAIL
    assert hung().write(8, A, lun="pills").end(200).check(NAME).verdict is PASS
    assert (
        hung().add(90, "scenario", None, "quiet", since_ns=0).end(200).check(NAME).verdict is PASS
    )  # some writes are missing


def test_hours_of_link_flapping_are_judged_quickly():
    log = (
        Log(topology(3))
        .baseline()
        .ready(1)
        .fault(5, "flap", C, impact=Impact(victims=frozenset({C}), unstable_membership=True))
    )
    for second in range(6, 6006, 2):
        log.partitioned(second, (A, B)).partitioned(second + 1, (A, B, C))
    history = History(log.end(6100).events, log.topology)
    began = time.process_time()
    assert not list(unfenced_losses(history))
    assert time.process_time() - began < 2  # this once took 26 s


def test_a_node_that_leaves_cleanly_is_not_fenced():
    assert without_standby(Impact(left=frozenset({C}))).end(100).check(NAME).verdict is PASS


def test_a_baseline_power_on_is_not_a_reboot():
    """Regression: a standby lost power 0.2 s into the log, and the initial "on" event counted as a new start."""
    log = Log(topology(3)).baseline().ready(0.1).fault(0.2, "power-off", C, impact=LOST).off(0.2, C, "power_off")
    log.quorum(2, A, True, A, B).quorum(2, B, True, A, B).bmc(4, C, "cycle", ok=False).end(100)
    assert log.check(NAME).verdict is FAIL


@pytest.mark.parametrize(("is_fenced_again", "verdict"), [(False, PASS), (True, FAIL)])
def test_a_fenced_node_that_leaves_by_itself_is_not_fenced_again(is_fenced_again, verdict):
    """From a real run with SBD: a node that reboots quickly learns of its own fencing, and stops."""
    log = without_standby(ending={"gone_with": [C]}).bmc(7, C).off(7.1, C).power(7.2, C, "on").agent(8, C)
    for node in (A, B, C):
        log.quorum(12, node, True, A, B, C)
    if is_fenced_again:
        log.fault(14, "hang", C, id=2, impact=LOST)
    log.quorum(15, C, False).quorum(15, A, True, A, B).quorum(15, B, True, A, B)
    assert log.end(150).check(NAME).verdict is verdict


def test_a_topology_without_fencing_is_not_judged():
    result = without_standby(fencing="none").end(100).check(NAME)
    assert result.verdict is Verdict.NOT_APPLICABLE


def test_a_scenario_waits_for_the_fencing():
    """The scenario closes its log when the node is fenced or the deadline has passed."""

    def awaited(log: Log, at: float) -> list[str]:
        events = [event for event in log.events if event.t_ns <= ns(at)]
        return [
            item.description
            for item in waits(History(events, log.topology), ns(at), Until.END)
            if item.description.startswith("the fencing")
        ]

    log = without_standby().ticks(6, 100, A)
    assert awaited(log, 30) == [f"the fencing of {C}, which {A} has lost", f"the fencing of {C}, which {B} has lost"]
    assert awaited(log, 90) == []
    assert awaited(log.bmc(35, C).off(35.1, C), 36) == []


@pytest.mark.parametrize(("lost", "is_fenced", "verdict"), [(A, False, FAIL), (A, True, PASS), (B, False, PASS)])
def test_heartbeat_fences_only_a_lost_node_with_services(lost, is_fenced, verdict):
    """For a node without services, Heartbeat logs "Dead node ... gave up resources" and does not fence it."""
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["stack"] = {"kind": "heartbeat", "deadtime": "3s"}
    log = Log(parse_topology(raw, "a test")).baseline().ready(1)
    log.fault(5, "hang", lost, impact=Impact(lost=frozenset({lost})))
    left = B if lost == A else A
    log.quorum(9, left, True, left)
    if is_fenced:
        log.bmc(10, lost).off(10.1, lost)
    result = log.end(100).check(NAME)
    assert result.verdict is verdict, result.reason


def test_a_brief_obstacle_does_not_restart_the_time():
    log = without_standby().fault(60, "fence-device-dead", id=2, healed=61, impact=Impact(unfenceable=frozenset({C})))
    assert log.bmc(100, C).off(100.1, C).end(200).check(NAME).verdict is FAIL
