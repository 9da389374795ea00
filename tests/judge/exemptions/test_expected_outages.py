"""In a written scenario, only the scenario's word excuses an outage, and only until its faults are healed."""

from __future__ import annotations

import pytest

from fenceline.judge import judge
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.episode_builder import Episode
from tests.judge.logs import SAN, A, B, Log, ns, topology

PASS, FAIL = Verdict.PASS, Verdict.FAIL
BUDGET = "failover budget"
LINE = 'If this outage is intended, add: Given an outage of "web" is expected: REASON'


def without_storage(back_s: float) -> Episode:
    """The storage host is off from 10 s to 40 s. The service, with a budget of 10 s, starts again at ``back_s``."""
    log = Episode(topology()).inject(10, "power-off", 40, node=SAN).off(10, SAN, "power_off").stops(10.1, A)
    return log.power(40, SAN, "on").add(42, "guest", SAN, "agent.start").starts(back_s, A)


def step(log: Log, predicate: str, since_s: float = 10, until_s: float = 30, **arguments: str) -> None:
    window = dict.fromkeys(("since_ns", "earliest_ns", "acted_ns", "begun_ns"), ns(since_s))
    data = {"id": 1, "text": "a step", "mode": "always", "arguments": {"service": "web"} | arguments}
    log.add(until_s, "scenario", None, "expectation", predicate=predicate, **data, **window)


def verdict_of(log: Episode) -> Verdict:
    return log.finish(120).check(BUDGET).verdict


def test_an_unexpected_outage_fails_with_its_obstacle_and_the_line_to_add():
    result = without_storage(45).finish(120).check(BUDGET)
    assert result.verdict is FAIL
    assert result.reason.endswith(f"budget 10 s; for 32.0 s, the storage host {SAN} is unavailable. {LINE}")


def test_no_obstacle_is_named_that_the_log_does_not_show():
    log = Episode(topology()).inject(10, "service-stopped", 40, service="web").stops(10.1, A).starts(45, A)
    assert log.finish(120).check(BUDGET).reason.endswith(f"budget 10 s. {LINE}")


def test_a_generated_schedule_is_offered_no_line():
    result = without_storage(70).finish(120).generated().check(BUDGET)
    assert result.verdict is FAIL and "Given" not in result.reason


def test_a_declared_outage_passes_and_is_shown_as_expected():
    log = without_storage(45).expect_outage().finish(120)
    judgement = judge(log.events, log.topology)
    (incident,) = judgement.incidents
    assert judgement.verdict is PASS and "were expected (no design avoids it)" in judgement.reason
    assert (incident.expected_s, incident.excused_s, incident.counted_s) == pytest.approx((30, 0, 5.6), abs=0.2)


def test_the_budget_applies_from_the_healing_on():
    result = without_storage(55).expect_outage().finish(120).check(BUDGET)
    assert result.verdict is FAIL
    assert result.reason.endswith("An expected outage ends when its faults are healed, and then the budget applies")


def test_the_outage_of_another_service_is_not_this_one():
    assert verdict_of(without_storage(45).expect_outage("other")) is FAIL


@pytest.mark.parametrize("predicate", ["does not answer", "stopped", "sampled stop", "frozen"])
@pytest.mark.parametrize(("back_s", "verdict"), [(45, PASS), (55, FAIL)])
def test_a_step_expects_the_outage_until_the_healing(predicate, back_s, verdict):
    log = without_storage(back_s)
    step(log, predicate)
    assert verdict_of(log) is verdict


@pytest.mark.parametrize(
    ("predicate", "changes"),
    [
        ("stops answering", {}),
        ("does not answer", {"service": "other"}),
        ("stopped", {"node": B}),
        ("does not answer", {"since_s": 2, "until_s": 5}),
    ],
    ids=["any failover stops the answers", "another service", "one node", "another time"],
)
def test_other_steps_expect_no_outage(predicate, changes):
    log = without_storage(45)
    step(log, predicate, **changes)
    assert verdict_of(log) is FAIL


def test_a_declaration_does_not_cover_an_outage_before_the_fault():
    log = Episode(topology()).expect_outage().stops(10, A).inject(30, "power-off", 40, node=SAN).starts(45, A)
    assert verdict_of(log) is FAIL


@pytest.mark.parametrize(("back_s", "verdict"), [(45, PASS), (55, FAIL)])
def test_a_harmless_fault_that_is_left_over_does_not_prolong_the_outage(back_s, verdict):
    log = without_storage(back_s).expect_outage().inject(5, "fence-device-dead", node=B)
    assert verdict_of(log) is verdict


def test_a_harmful_fault_that_is_left_over_prolongs_the_outage():
    log = without_storage(75).expect_outage().inject(20, "service-stopped", 70, service="web")
    assert verdict_of(log) is PASS


@pytest.mark.parametrize(("back_s", "verdict"), [(90, PASS), (100, FAIL)])
def test_an_outage_stays_expected_while_a_node_waits_for_its_peer(back_s, verdict):
    """With wait_for_all, the node that is switched on first cannot run the service."""
    log = Episode(topology()).expect_outage().inject(10, "power-off", 20, node=A).inject(10, "power-off", 85, node=B)
    log.cut(10, A).cut(10, B).power(20, A, "on").agent(28, A).sees(30, A, quorate=False)
    assert verdict_of(log.boots(70, B).starts(back_s, A)) is verdict


@pytest.mark.parametrize(("is_expected", "back_s", "verdict"), [(True, 45, PASS), (True, 55, FAIL), (False, 45, FAIL)])
def test_an_outage_that_a_command_caused_is_expected_until_a_command_repairs_it(is_expected, back_s, verdict):
    log = Episode(topology()).stops(10.1, A).starts(back_s, A)
    for number, begin_s in enumerate((10, 40)):
        ending = {"is_manual": True}
        log.fault(begin_s, "command", A, id=number, healed=begin_s + 1, impact=Impact(), ending=ending)
    if is_expected:
        log.expect_outage()
    assert verdict_of(log) is verdict
