"""Tests of the invariants "membership settles" and "cluster answers"."""

from __future__ import annotations

import pytest

from fenceline.judge.invariants.cluster_answers import status_timeout_s
from fenceline.model.event import Event
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.judge import logs
from tests.judge.logs import A, B, C, Log, green, ns, pass_if_not_applicable

SETTLES, ANSWERS = "membership settles", "cluster answers"
PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN
CUT = {"impact": {"dead_links": [["heartbeat", A, B], ["heartbeat", B, A]]}}


def three_members() -> Log:
    return Log(logs.topology(3)).baseline().ready(2)


def fault(log: Log, t: float, healed: float | None = None, id: int = 1, **begin) -> Log:
    log.add(t, "fault", None, "fault.begin", id=id, fault="move", targets=[], params={}, **begin)
    log.add(t + 0.02, "fault", None, "fault.injected", id=id).add(
        t + 0.4, "fault", None, "fault.confirmed", id=id, evidence={}
    )
    return log if healed is None else log.add(healed, "fault", None, "fault.healed", id=id)


def flap(log: Log, begin: float, end: float, node: str = C, every: float = 2.8) -> Log:
    """``node`` forms a membership with A, then one with B, and so on."""
    t, with_a = begin, True
    while t < end:
        log.quorum(t, node, True, *((A, node) if with_a else (B, node)))
        t, with_a = t + every, not with_a
    return log


def briefly_paused(log: Log) -> Log:
    """B is paused for 3 s, and C drops it."""
    log = fault(log, 10, impact={"victims": [B]}, lasts_s=3).power(10, B, "paused").power(13, B, "resumed")
    return log.quorum(12, C, True, A, C)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nothing moved", lambda log: log, PASS),
        ("one is lost", lambda log: fault(log, 10, **CUT).quorum(12, B, True, B, C).quorum(12, C, True, B, C), PASS),
        ("changes without end", lambda log: flap(fault(log, 10, **CUT), 12, 60), FAIL),
        ("changes within the allowed time", lambda log: flap(fault(log, 10, **CUT), 12, 21), PASS),
        ("before any fault", lambda log: flap(log, 20, 60), FAIL),
        (
            "while links lose packets",
            lambda log: flap(fault(log, 10, impact={"unstable_membership": True}), 12, 60),
            PASS,
        ),
        (
            "while links are unsteady",
            lambda log: flap(fault(log, 10, impact={"lossy_links": [["heartbeat", A, B]]}), 12, 60),
            PASS,
        ),
        (
            "after they were healed",
            lambda log: flap(fault(log, 10, 20, impact={"unstable_membership": True}), 12, 60),
            FAIL,
        ),
        (
            "after they were over by themselves",
            lambda log: flap(fault(log, 10, impact={"unstable_membership": True}, lasts_s=10), 12, 60),
            FAIL,
        ),
        (
            "a longer token timeout extends the limit only by its own length",
            lambda log: flap(fault(log, 10, impact={"reaction_s": 10}), 12, 60),
            FAIL,
        ),
        (
            "a token timeout that is long enough",
            lambda log: flap(fault(log, 10, impact={"reaction_s": 40}), 12, 60),
            PASS,
        ),
        (
            "a cable comes and goes",
            lambda log: (
                [flap(log, 20, 60)]
                + [
                    log.add(t, "fabric", C, "link.down" if t % 4 else "link.up", network="heartbeat")
                    for t in range(20, 60, 2)
                ]
                and log
            ),
            PASS,
        ),
        (
            "machines come and go",
            lambda log: [flap(log, 20, 60)] + [log.off(t, A).power(t + 1, A, "on") for t in range(20, 60, 8)] and log,
            PASS,
        ),
        ("a hiccup", lambda log: log.quorum(30, C, True, A, C).quorum(32.8, C, True, A, B, C), PASS),
        (
            "three, far apart",
            lambda log: [log.quorum(t, C, True, A, C).quorum(t + 2, C, True, A, B, C) for t in (20, 35, 50)] and log,
            PASS,
        ),
        (
            "a member that is missed without a cause",
            lambda log: log.quorum(20, C, True, A, C).quorum(40, C, True, A, B, C),
            FAIL,
        ),
        ("a member that was paused briefly, and is missed ever since", lambda log: briefly_paused(log), FAIL),
        (
            "still missed after healing, which another invariant judges",
            lambda log: (
                briefly_paused(log)
                .add(15, "scenario", None, "healing", faults=[])
                .add(50, "scenario", None, "recovery", problems=["no rs-02"])
            ),
            PASS,
        ),
        (
            "still missed, although the cluster had recovered",
            lambda log: (
                briefly_paused(log)
                .add(15, "scenario", None, "healing", faults=[])
                .add(16, "scenario", None, "recovery", problems=[])
            ),
            FAIL,
        ),
        (
            "a fault keeps two members apart",
            lambda log: fault(
                briefly_paused(log), 9, id=2, impact={"dead_links": [["heartbeat", B, C], ["heartbeat", C, B]]}
            ),
            PASS,
        ),
        (
            "two that lost their power, and don't find each other",
            lambda log: (
                [fault(log, 10, 15, impact={"lost": [B, C]})]
                + [
                    log.off(10, node, "power_off").power(15, node, "on").quorum(18, node, True, A, node)
                    for node in (B, C)
                ]
                and log
            ),
            FAIL,
        ),
        (
            "a member that was paused, and has rejoined",
            lambda log: briefly_paused(log).quorum(16, C, True, A, B, C),
            PASS,
        ),
        ("a member that was paused, and was fenced", lambda log: briefly_paused(log).off(16, B), PASS),
        ("one that is off", lambda log: log.off(19, B).quorum(40, C, True, A, C), PASS),
        (
            "the same members, formed anew",
            lambda log: (
                [
                    log.add(t, "guest", C, "quorum", 0.02, quorate=True, members=[A, B, C], ring=t)
                    for t in range(20, 60, 3)
                ]
                and log
            ),
            FAIL,
        ),
        (
            "the same membership, reported again",
            lambda log: (
                [
                    log.add(t, "guest", C, "quorum", 0.02, quorate=True, members=[A, B, C], ring=4)
                    for t in range(20, 60, 3)
                ]
                and log
            ),
            PASS,
        ),
        (
            "only quorum comes and goes",
            lambda log: (
                [
                    log.add(t, "guest", C, "quorum", 0.02, quorate=t % 2 == 0, members=[A, B, C], ring=4)
                    for t in range(20, 60, 3)
                ]
                and log
            ),
            PASS,
        ),
        (
            "its cluster software starts and ends",
            lambda log: [log.quorum(t, C, False, *([C] if t % 2 else [])) for t in range(20, 60, 3)] and log,
            PASS,
        ),
    ],
)
def test_membership_must_settle(case, build, verdict):
    result = build(three_members()).end(60).check(SETTLES)
    assert result.verdict is verdict, result.reason


def test_the_reason_gives_node_frequency_and_settling_time():
    reason = flap(fault(three_members(), 10, **CUT), 12, 60).end(60).check(SETTLES).reason
    assert C in reason and "one every 2.8 s" in reason and "within 11 s" in reason


def test_the_settling_time_follows_from_the_stack():
    assert logs.topology().stack.forming_s == pytest.approx(2.2)
    assert load_topology("mysql-drbd-heartbeat").stack.forming_s == pytest.approx(3.5)
    assert load_topology("lvs-keepalived").stack.forming_s is None


def test_the_good_run_settles():
    assert green().check(SETTLES).verdict is PASS


def silent(log: Log, begin: float, end: float, *unreachable: str) -> Log:
    """Add a status query every 10 s that no reachable member answers."""
    t = begin
    while t < end:
        queried_at, t = t, min(t + 10, end)
        log.events.append(
            Event(
                ns(t),
                "stack",
                None,
                "state.unknown",
                {
                    "asked_ns": ns(queried_at),
                    "nodes": [A, B],
                    "unreachable": list(unreachable),
                    "error": "no end within 10 s",
                },
            )
        )
    return log


def add_status(log: Log, t: float) -> Log:
    return log.add(t, "stack", A, "state", quorate=True)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("never queried", lambda log: log, PASS),
        ("answered", lambda log: add_status(log, 20), PASS),
        ("silent for too long", lambda log: silent(log, 20, 45), FAIL),
        ("silent for less", lambda log: silent(log, 20, 29), PASS),
        ("answered in between", lambda log: silent(add_status(silent(log, 20, 29), 29.5), 30, 39), PASS),
        ("not queried in between", lambda log: silent(silent(log, 3, 12), 43, 52), PASS),
        ("before it was ready", lambda log: silent(log, 0.1, 1.9), PASS),
        ("one node could not be queried", lambda log: silent(log, 20, 45, C), UNKNOWN),
        ("all nodes are off", lambda log: silent(log.off(19, A, "power_off").off(19, B, "power_off"), 20, 45), PASS),
        (
            "all nodes were off, and rejoined long ago",
            lambda log: silent(
                log.off(15, A, "power_off")
                .off(15, B, "power_off")
                .power(16, A, "on")
                .power(16, B, "on")
                .agent(20, A)
                .agent(20, B)
                .quorum(22, A, True, A, B)
                .quorum(22, B, True, A, B),
                17,
                50,
            ),
            FAIL,
        ),
        (
            "a fault that makes it slower",
            lambda log: silent(fault(log, 10, impact={"slower_s": 30}), 20, 45),
            Verdict.UNKNOWN,
        ),
        ("a fault that does not", lambda log: silent(fault(log, 10, **CUT), 20, 45), FAIL),
    ],
)
def test_a_cluster_must_answer_status_queries(case, build, verdict):
    result = build(Log().baseline().ready(2)).end(60).check(ANSWERS)
    assert pass_if_not_applicable(result) is verdict, result.reason


def test_the_budget_is_the_longest_of_its_services():
    assert status_timeout_s(logs.topology(budget=17)) == 17
    assert status_timeout_s(load_topology("services-3")) == 30
    assert silent(Log(logs.topology(budget=30)).baseline().ready(2), 20, 45).end(60).check(ANSWERS).verdict is PASS


def test_host_delay_makes_both_unknown_only_if_it_explains_them():
    def waited(log, share):
        for t in range(21, 60):
            log.add(t, "host", None, "host.waited", period_s=1.0, waits_s={A: share})
        return log

    assert waited(flap(three_members(), 20, 60), 0.9).end(60).check(SETTLES).verdict is UNKNOWN
    assert waited(flap(three_members(), 20, 60), 0.2).end(60).check(SETTLES).verdict is FAIL
    web = [silent(Log().baseline().ready(2), 20, 45) for _ in range(2)]
    assert waited(web[0], 0.9).end(60).check(ANSWERS).verdict is UNKNOWN
    assert waited(web[1], 0.2).end(60).check(ANSWERS).verdict is FAIL
