"""In a generated schedule, an outage is excused while its faults are not survivable and the log shows an obstacle."""

from __future__ import annotations

import pytest

from fenceline.judge import judge
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.episode_builder import Episode
from tests.judge.logs import SAN, A, B, Log, green, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN
BUDGET = "failover budget"
WEB, BOTH = frozenset({"web"}), frozenset({A, B})


def storage_off(log: Log) -> Log:
    return log.off(10, SAN, "power_off").power(38, SAN, "on").add(40, "guest", SAN, "agent.start")


def no_quorum(log: Log) -> Log:
    return log.quorum(11, A, False, A, B).quorum(11, B, False, A, B).partitioned(40, (A, B))


def failed_start(log: Log) -> Log:
    return log.add(12, "log", A, "operation.end", action="start", resource="web-daemon", on=A, result="error")


#: (exemption, what the fault declares, what the log shows)
OBSTACLES = [
    ("machines down", Impact(lost=frozenset({SAN})), storage_off),
    ("machines down", Impact(ineligible=BOTH), lambda log: log.status(11, standby=[A, B]).status(40)),
    ("no quorum", Impact(votes=9), no_quorum),
    ("unmanaged", Impact(unmanaged=WEB), lambda log: log.status(11, maintenance=True).status(40)),
    ("unmanaged", Impact(unmanaged=WEB), lambda log: log.status(11, managed=False).status(40)),
    ("fencing waits", Impact(victims=frozenset({A}), unfenceable=frozenset({A})), lambda log: log.unclean(11, A)),
    ("start waits", Impact(stopped=WEB), lambda log: log.add(12, "guest", A, "start.begin", resource="web-daemon")),
    ("start waits", Impact(stopped=WEB), failed_start),
]


def down(impact: Impact, back_s: float = 43) -> Episode:
    """A fault lasts from 10 s to 40 s. The service, with a budget of 10 s, starts again at ``back_s``."""
    log = Episode(topology()).fault(10, "a fault", healed=40, impact=impact)
    return log.stops(10.1, A).starts(back_s, A).finish(80)


@pytest.mark.parametrize(("name", "impact", "show"), OBSTACLES)
def test_an_observed_obstacle_excuses_only_a_generated_schedule(name, impact, show):
    log = show(down(impact))
    assert log.verdicts() == (FAIL, PASS)
    assert name in {use.name for use in log.generated().check(BUDGET).exemptions}


@pytest.mark.parametrize(("name", "impact", "show"), OBSTACLES)
def test_a_declaration_alone_is_undecided(name, impact, show):
    assert down(impact).verdicts() == (FAIL, UNKNOWN)


@pytest.mark.parametrize(("name", "impact", "show"), OBSTACLES)
def test_the_budget_applies_after_the_healing(name, impact, show):
    assert show(down(impact, back_s=55)).verdicts() == (FAIL, FAIL)


@pytest.mark.parametrize(("name", "impact", "show"), OBSTACLES[1:])
def test_an_obstacle_excuses_nothing_while_the_faults_are_survivable(name, impact, show):
    assert show(down(Impact(disturbed=WEB))).verdicts() == (FAIL, FAIL)


@pytest.mark.parametrize(("healed_s", "verdict"), [(None, FAIL), (42, PASS)])
def test_a_delay_that_ends_does_not_explain_why_the_service_came_back(healed_s, verdict):
    """The service came back although the first fault lasted, so that one was survivable."""
    log = Episode(topology()).fault(10, "a fault", healed=healed_s, impact=Impact(stopped=WEB)).stops(10.1, A)
    log.fault(11, "a delay", id=2, healed=42, impact=Impact(slower_for=frozenset({("web", B, 0.1)})))
    assert failed_start(log).starts(43, A).finish(80).verdicts() == (FAIL, verdict)


def test_a_written_fault_in_a_generated_schedule_is_not_excused():
    log = storage_off(down(Impact(lost=frozenset({SAN})))).add(5, "scenario", None, "chaos")
    assert log.check(BUDGET).verdict is FAIL


def test_the_result_says_for_how_long_availability_was_not_judged():
    log = storage_off(down(Impact(lost=frozenset({SAN})))).generated()
    judgement = judge(log.events, log.topology)
    assert judgement.figures["availability"] == pytest.approx({"seconds": 80, "unjudged_s": 30})
    assert judgement.incidents[0].excused_s == pytest.approx(30, abs=0.1)
    assert "availability was not judged for 30.0 of 80.0 s" in log.check(BUDGET).caveat


def test_availability_is_always_judged_while_the_faults_are_survivable():
    log = green().generated()
    assert judge(log.events, log.topology).figures["availability"] == {"seconds": 20, "unjudged_s": 0}
    assert "availability" not in judge(green().events, log.topology).figures


@pytest.mark.parametrize(("fault", "generated"), [("fence-device-dead", PASS), ("fence-device-on-node-supply", FAIL)])
def test_a_dead_fence_device_fails_a_scenario_however_it_died(fault, generated):
    """A device on its node's supply is a flaw of the design, so it excuses no generated schedule either."""
    log = Episode(topology()).inject(5, fault, node=A).inject(10, "power-off", node=A).cut(10, A).sees(11.2, B)
    log.unclean(12, A).finish(100)
    assert log.verdicts() == (FAIL, generated)
    assert f"its owner {A} was lost and never fenced" in log.check(BUDGET).reason
