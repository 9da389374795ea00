"""The steps that assert invariants, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError, Undecided
from fenceline.judge.registry import INVARIANTS
from fenceline.stacks.keepalived.model import Keepalived
from fenceline.steps import assertions, failover
from tests.judge import logs, register_logs
from tests.judge.invariants.placement_helpers import apart as placement_apart
from tests.steps.colours import SOON, fault_was, green, interim, invariant_holds, red
from tests.steps.invariants_helpers import BROKEN, one_leader, steady_log


def fault_at(context, ns: int) -> None:
    fault_was(context, (context.clock.now_ns() - ns) / 1e9)


def doubtful_mount() -> logs.Log:
    """Make rs-02 mount while it is unknown whether rs-01 has unmounted."""
    return steady_log().mount(20.0, logs.A, False, late=5.0).mount(20.01, logs.B, late=5.0).end(40)


def passing_log(name: str) -> logs.Log:
    """Return a log in which the invariant ``name`` has something to look at, and holds."""
    if "leader" in INVARIANTS[name].needs:
        return one_leader().end(40)
    if "guarantees" in INVARIANTS[name].needs:
        return register_logs.consistent()
    return placement_apart().app(20, logs.B).end(40) if name == "placement" else logs.green().write(5, logs.A)


@pytest.mark.parametrize("name", ["single writer", "placement", "new owner announces itself"])
def test_a_step_that_checked_nothing_does_not_pass(judged, name):
    with pytest.raises(Undecided, match=f"{name}: nothing was checked"):
        invariant_holds(name)(judged(steady_log().end(40)))


@pytest.mark.parametrize("name", ["fence before takeover", "no service without quorum"])
def test_a_step_that_asks_for_nothing_to_happen_passes_in_a_steady_cluster(judged, name):
    green(invariant_holds(name), judged(steady_log().end(40)))


@pytest.mark.parametrize("name", BROKEN)
def test_invariant_step(judged, name):
    step = invariant_holds(name)
    log, match = BROKEN[name]
    green(step, judged(passing_log(name)))
    red(step, judged(log()), match=match)


@pytest.mark.parametrize("name", BROKEN)
def test_expected_violation_still_fails_the_step(judged, name):
    """The step says "never", which is false even if the scenario expected the violation."""
    log, match = BROKEN[name]
    red(invariant_holds(name), judged(log().expect_break(match.partition(":")[0])), match=match)
    green(invariant_holds(name), judged(passing_log(name).expect_break(match.partition(":")[0])))


def test_undecided_check_leaves_the_step_undecided(judged):
    with pytest.raises(Undecided, match="single mount: "):
        invariant_holds("single mount")(judged(doubtful_mount()))


def test_step_waits_for_a_pending_decision(judged):
    """The step runs after the new master has added the address and before the old one has removed it."""
    log = logs.Log().baseline().ready(2.0).ticks(0.1, 20, logs.A, logs.B).good(0.1, 20, logs.A)
    log.topology = log.topology.model_copy(update={"stack": Keepalived(kind="keepalived", advert_interval=0.2)})
    context = judged(log.vip(20, logs.B))
    with pytest.raises(Undecided, match=r"single VIP owner: .*may have been configured"):
        invariant_holds("single VIP owner")(context)
    context = judged(log)
    released = logs.Log(log.topology).vip(20.1, logs.A, False).events[-1]
    context.clock.soon(0.3, context.cluster.log.emit, released)
    green(invariant_holds("single VIP owner"), context)


def test_invariant_violated(judged):
    def broken_after(seconds: float, log: logs.Log):
        context = judged(log)
        fault_at(context, interim(context, "single mount").at_ns - int(seconds * 1e9))
        return context

    make_violation = BROKEN["single mount"][0]
    green(assertions.invariant_violated, broken_after(0.1, make_violation()), "single mount", SOON)
    green(
        assertions.invariant_violated,
        broken_after(0.1, make_violation().expect_break("single mount")),
        "single mount",
        SOON,
    )
    red(
        assertions.invariant_violated,
        judged(logs.green()),
        "single mount",
        SOON,
        match="a violation of the invariant 'single mount'",
    )
    red(assertions.invariant_violated, judged(logs.green().expect_break("single mount")), "single mount", SOON)
    with pytest.raises(Undecided, match="the check is undecided: .*"):  # undecided, so the run is UNKNOWN and not FAIL
        assertions.invariant_violated(judged(doubtful_mount()), "single mount", SOON)
    red(
        assertions.invariant_violated,
        broken_after(0.3, make_violation()),
        "single mount",
        SOON,
        match=r"happened after 0.3 s, not within 0.2 s of",
    )
    with pytest.raises(FaultError, match="no invariant 'eternal peace'"):
        assertions.invariant_violated(judged(logs.green()), "eternal peace", SOON)


def test_a_violation_of_an_earlier_round_does_not_show_another(judged):
    log = BROKEN["single mount"][0]().add(25, "fault", None, "fault.healed", id=1)
    log.add(26, "fault", None, "fault.begin", id=2, fault="clock-step", targets=[], params={})
    context = judged(log)
    fault_at(context, logs.ns(26))
    with pytest.raises(Undecided, match="violated under earlier faults"):
        assertions.invariant_violated(context, "single mount", SOON)
    fault_at(context, logs.ns(19.9))  # the same When steps have caused it
    green(assertions.invariant_violated, context, "single mount", SOON)


def test_invariants_of_the_steps_exist():
    assert {match.partition(":")[0] for _, match in BROKEN.values()} <= set(INVARIANTS)


def test_outage_at_most(judged):
    context = judged(logs.green())  # 3.1 s
    green(assertions.outage_at_most, context, "web", "3.5")
    red(assertions.outage_at_most, context, "web", "3", match=r"web was down for 3\.1\d s, at most 3 s were allowed")
    green(assertions.outage_at_most, judged(steady_log().end(40)), "web", "0.1")


def test_a_degraded_period_counts_with_its_whole_length(judged):
    log = steady_log()
    for tenth in range(100):  # beside the 50 good replies of each second
        log.request(10.005 + tenth / 10, 0.001, False)
    context = judged(log.end(40))
    green(assertions.outage_at_most, context, "web", "3")
    green(failover.degraded_at_most, context, "web", "11")
    red(failover.degraded_at_most, context, "web", "9", match=r"web was down or degraded for 9\.9\d s")
