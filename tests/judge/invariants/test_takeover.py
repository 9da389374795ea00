"""Tests of the invariant "standby takes over"."""

from __future__ import annotations

import pytest

from fenceline.model.fencing import Fencing, Sbd
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.invariants.interruption_causes_helpers import directors, vrrp, with_service_settings
from tests.judge.logs import A, B, C, Log, green, pass_if_not_applicable, topology

TAKES_OVER = "standby takes over"
PASS, FAIL = Verdict.PASS, Verdict.FAIL
LOST_A = Impact(lost=frozenset({A}))


def base(nodes: int = 2, **more) -> Log:
    return Log(topology(nodes, **more)).baseline().ready(1)


def power_lost(log: Log, noticed: bool = True) -> Log:
    """rs-01 loses its power at 10 s and is back as a member at 17 s; rs-02 saw it leave at 11 s."""
    log.fault(10, "power-cut", A, healed=12, impact=LOST_A).off(10, A, "power_off")
    if noticed:
        log.quorum(11, B, True, B)
    return log.power(12, A, "on").agent(15, A).quorum(17, A, True, A, B).quorum(17, B, True, A, B)


def start_service(log: Log, node: str, t: float = 20) -> Log:
    return log.mount(t, node).vip(t, node).listen(t, node)


def end_and_check(log: Log):
    return log.end(60).check(TAKES_OVER)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nothing was lost", base, PASS),
        ("the whole failover of the heartbeat cut", green, PASS),
        ("the standby takes over", lambda: start_service(power_lost(base()), B, 14), PASS),
        ("it waits for the node that it was lost with", lambda: start_service(power_lost(base()), A), FAIL),
        (
            "it was fenced, and got it again",
            lambda: start_service(
                base()
                .fault(10, "hang", A, impact=LOST_A)
                .quorum(11, B, True, B)
                .off(12, A)
                .power(12.1, A, "on")
                .agent(15, A)
                .quorum(17, A, True, A, B)
                .quorum(17, B, True, A, B),
                A,
            ),
            FAIL,
        ),
        (
            "the standby had it in between",
            lambda: start_service(
                start_service(power_lost(base()), B, 14).listen(18, B, False).vip(18, B, False).mount(18, B, False), A
            ),
            PASS,
        ),
        ("it never came back", lambda: power_lost(base()), PASS),
        ("the standby was off", lambda: start_service(power_lost(base().off(5, B, "power_off")), A), PASS),
        (
            "the standby was lost, too",
            lambda: start_service(power_lost(base().fault(5, "hang", B, id=2, impact=Impact(lost=frozenset({B})))), A),
            PASS,
        ),
        (
            "the standby was ineligible for some of the time",
            lambda: start_service(
                power_lost(base().fault(5, "standby", B, id=2, healed=12, impact=Impact(ineligible=frozenset({B})))), A
            ),
            PASS,
        ),
        (
            "the standby was ineligible before",
            lambda: start_service(
                power_lost(base().fault(5, "standby", B, id=2, healed=8, impact=Impact(ineligible=frozenset({B})))), A
            ),
            FAIL,
        ),
        (
            "the standby was paused",
            lambda: start_service(power_lost(base().power(9, B, "paused").power(11, B, "resumed")), A),
            PASS,
        ),
        ("the standby had no quorum", lambda: start_service(power_lost(base().quorum(10.5, B, False, B)), A), PASS),
        ("the standby noticed nothing", lambda: start_service(power_lost(base(), noticed=False), A), PASS),
        (
            "the third one had no quorum",
            lambda: start_service(power_lost(base(3).off(5, B, "power_off").quorum(11, C, False, C)), A),
            PASS,
        ),
        (
            "of three, one was eligible",
            lambda: start_service(
                power_lost(base(3).fault(5, "standby", C, id=2, impact=Impact(ineligible=frozenset({C})))), A
            ),
            FAIL,
        ),
        (
            "its node can't be fenced",
            lambda: start_service(
                power_lost(base().fault(5, "fence-refuse", A, id=2, impact=Impact(unfenceable=frozenset({A})))), A
            ),
            PASS,
        ),
        (
            "its node paused for a moment",
            lambda: (
                base()
                .fault(10, "hang", A, healed=15, impact=LOST_A)
                .power(10, A, "paused")
                .quorum(11, B, True, B)
                .power(15, A, "resumed")
                .quorum(16, B, True, A, B)
            ),
            PASS,
        ),
        (
            "its node paused for long",
            lambda: (
                base()
                .fault(10, "hang", A, healed=45, impact=LOST_A)
                .power(10, A, "paused")
                .quorum(11, B, True, B)
                .power(45, A, "resumed")
                .quorum(46, B, True, A, B)
            ),
            FAIL,
        ),
    ],
)
def test_standby_takes_over(case, build, verdict):
    result = end_and_check(build())
    assert pass_if_not_applicable(result) is verdict, result.reason


@pytest.mark.parametrize(("msgwait", "verdict"), [(10.0, PASS), (5.0, Verdict.UNKNOWN), (1.0, Verdict.UNKNOWN)])
def test_with_sbd_no_takeover_is_required_before_msgwait(msgwait, verdict):
    """From a real run: a hanging node was reset by its watchdog, and was back 0.9 s after msgwait had passed."""
    sbd = Sbd(luns=("sbd",), watchdog_timeout=1, msgwait=msgwait)
    sbd_topology = topology().model_copy(update={"fencing": Fencing(method="sbd", sbd=sbd)})
    assert end_and_check(start_service(power_lost(Log(sbd_topology).baseline().ready(1)), A)).verdict is verdict


def out_of_service(log: Log, healed: float = 40, **impact_fields) -> Log:
    """rs-01 is unavailable from 10 s on, and stops its resources."""
    log.fault(10, "standby", A, healed=healed, impact=Impact(**impact_fields or {"ineligible": frozenset({A})}))
    return log.listen(11, A, False).vip(11, A, False).mount(11, A, False)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("the standby takes over", lambda: start_service(out_of_service(base()), B, 14), PASS),
        ("it waits for the node that was put into standby", lambda: start_service(out_of_service(base()), A, 42), FAIL),
        (
            "or whose cluster software was stopped",
            lambda: start_service(out_of_service(base(), left=frozenset({A})), A, 42),
            FAIL,
        ),
        ("that one was out for a moment", lambda: start_service(out_of_service(base(), healed=15), A, 17), PASS),
        ("it never came back", lambda: out_of_service(base()), PASS),
        (
            "it was restarted slowly by a cluster that does not know of the fault",
            lambda: (
                base()
                .fault(10, "network-cut", A, healed=40, impact=Impact(ineligible=frozenset({A})))
                .listen(11, A, False)
                .listen(42, A)
            ),
            PASS,
        ),
        (
            "the node was in maintenance mode",
            lambda: start_service(
                out_of_service(base(), ineligible=frozenset({A}), unmanaged_on=frozenset({("web", A)})), A, 42
            ),
            PASS,
        ),
        (
            "the standby was out, too",
            lambda: start_service(
                out_of_service(base().fault(5, "standby", B, id=2, impact=Impact(ineligible=frozenset({B})))), A, 42
            ),
            PASS,
        ),
        (
            "only a fault says that it had failed on the standby",
            lambda: start_service(
                out_of_service(
                    base().fault(
                        2, "agent-fails", B, id=2, healed=8, impact=Impact(ineligible_for=frozenset({("web", B)}))
                    )
                ),
                A,
                42,
            ),
            Verdict.UNKNOWN,
        ),
    ],
)
def test_a_service_does_not_wait_for_a_node_that_is_out_of_service(case, build, verdict):
    result = end_and_check(build())
    assert pass_if_not_applicable(result) is verdict, result.reason


def test_with_sbd_a_standby_that_had_the_time_is_not_exempt():
    sbd_topology = topology().model_copy(
        update={"fencing": Fencing(method="sbd", sbd=Sbd(luns=("sbd",), watchdog_timeout=1))}
    )
    log = (
        Log(sbd_topology)
        .baseline()
        .ready(1)
        .fault(10, "power-cut", A, healed=12, impact=LOST_A)
        .off(10, A, "power_off")
    )
    log.quorum(11, B, True, B).power(20, A, "on").agent(22, A).quorum(24, A, True, A, B).quorum(24, B, True, A, B)
    assert end_and_check(start_service(log, A, 30)).verdict is FAIL


@pytest.mark.parametrize(("slowed", "slower_s", "verdict"), [(B, 12, Verdict.UNKNOWN), (B, 10, FAIL), (A, 60, FAIL)])
def test_a_standby_that_a_fault_slows_down_may_lose_the_race_with_a_reboot(slowed, slower_s, verdict):
    log = base().fault(10, "power-cut", A, healed=12, impact=LOST_A).off(10, A, "power_off").quorum(11, B, True, B)
    log.fault(9, "cpu-slow", slowed, id=2, healed=26, impact=Impact(slower_s=slower_s))
    log.power(20, A, "on").agent(22, A).quorum(24, A, True, A, B).quorum(24, B, True, A, B)
    assert end_and_check(start_service(log, A, 30)).verdict is verdict


def test_the_reason_names_the_eligible_standby():
    result = end_and_check(start_service(power_lost(base()), A))
    for fragment in (
        f"web was lost with {A} at 10.000 s and came back only with it, at 20.000 s",
        f"{B} was available",
        "had detected the loss at 11.000 s",
    ):
        assert fragment in result.reason


def test_a_backup_director_must_take_over_without_a_membership():
    log = directors().fault(10, "power-cut", "lb1", healed=11, impact=Impact(lost=frozenset({"lb1"})))
    log.off(10, "lb1", "power_off").power(11, "lb1", "on").add(13, "guest", "lb1", "agent.start", 0.02)
    assert end_and_check(vrrp(log, 14, "lb1")).verdict is FAIL


def test_an_outage_that_the_scenario_expects_is_not_judged():
    log = base().add(0.5, "scenario", None, "expect", outage="web", why="it is meant to")
    assert end_and_check(start_service(power_lost(log), A)).verdict is PASS


@pytest.mark.parametrize(
    ("case", "nodes", "failback", "takeover_at", "gave_up", "verdict"),
    [
        ("its preferred node was back before it was up", [A, B], True, 12, 18, Verdict.UNKNOWN),
        ("nothing sends it back", [A, B], False, 12, 18, FAIL),
        ("it leaves its preferred node, which is no failback", [B, A], True, 12, 18, FAIL),
        ("it had given up before", [A, B], True, 12, 16, FAIL),
        ("a start that was already scheduled began just after", [A, B], True, 17.4, 18.5, Verdict.UNKNOWN),
    ],
)
def test_the_preferred_node_returns_during_a_takeover(case, nodes, failback, takeover_at, gave_up, verdict):
    log = (
        power_lost(with_service_settings(domain={"nodes": nodes, "failback": failback}))
        .mount(takeover_at, B)
        .vip(takeover_at + 0.2, B)
    )
    log.vip(gave_up, B, False).mount(gave_up + 0.5, B, False)
    assert end_and_check(start_service(log, A)).verdict is verdict


def test_failback_does_not_exempt_an_idle_standby():
    assert (
        end_and_check(
            start_service(power_lost(with_service_settings(domain={"nodes": [A, B], "failback": True})), A)
        ).verdict
        is FAIL
    )
