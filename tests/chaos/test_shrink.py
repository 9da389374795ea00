"""Shrinking, with fake episodes that fail by a given rule."""

from __future__ import annotations

import random
from collections.abc import Callable

import pytest

from fenceline.chaos.experiment import Rate
from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.profile import load_profile
from fenceline.chaos.schedule import Schedule, ScheduleError, parse_schedule
from fenceline.chaos.shrink import NotReproducedError, Shrinker
from fenceline.model.verdict import Verdict

INVARIANT = "single mount"


class FakeRunner:
    """Fail a share ``rate`` of the schedules that match ``rule``. A share ``undecided`` of all runs is INVALID."""

    def __init__(
        self, rule: Callable[[Schedule], bool], rate: float = 1.0, undecided: float = 0.0, invariant: str = INVARIANT
    ) -> None:
        self.rule, self.rate, self.undecided, self.invariant = rule, rate, undecided, invariant
        self.schedules: list[Schedule] = []
        self.rng = random.Random(7)

    def __call__(self, schedule: Schedule) -> Outcome:
        self.schedules.append(schedule)
        if self.rng.random() < self.undecided:
            return Outcome(Verdict.INVALID, "nothing was confirmed")
        if self.rule(schedule) and self.rng.random() < self.rate:
            return Outcome(Verdict.FAIL, self.invariant, (self.invariant, "one instance"))
        return Outcome(Verdict.PASS, "all invariants hold")


def faults(schedule: Schedule) -> list[str]:
    return [action.fault for action in schedule.actions]


def long_schedule(web, *culprits: dict) -> Schedule:
    """Generate a long schedule that also contains the actions ``culprits``."""
    profile = load_profile("network").model_copy(update={"share_during_failover": 0.0})
    generated = ScheduleGenerator(web, profile).generate(11, 200)
    extra_actions = parse_schedule({"topology": "web-iscsi", "actions": list(culprits)}, "planted").actions
    actions = sorted([*generated.actions, *extra_actions], key=lambda action: action.at)
    assert len(actions) >= 10
    return generated.with_actions(actions)


POWER = {"fault": "power-off", "with": {"node": "rs-01"}, "at": 61.3, "for": 17.3}
STEP = {"fault": "clock-step", "with": {"node": "rs-02", "seconds": 77}, "at": 93.7, "for": 3.3}


def test_the_one_relevant_action_is_found(web):
    fake = FakeRunner(lambda schedule: "power-off" in faults(schedule))
    result = Shrinker(fake).shrink(long_schedule(web, POWER))
    assert faults(result.schedule) == ["power-off"] and result.finding.violates(INVARIANT)
    assert result.schedule.actions[0].lasts == 2 and result.schedule.actions[0].at == 2
    assert result.before == Rate(5, 5) == result.after
    assert result.runs == len(fake.schedules) < 30  # a real run takes a minute


def test_two_actions_that_fail_only_together_are_found(web):
    fake = FakeRunner(lambda schedule: {"power-off", "clock-step"} <= set(faults(schedule)))
    result = Shrinker(fake).shrink(long_schedule(web, POWER, STEP))
    assert faults(result.schedule) == ["power-off", "clock-step"]
    assert len(fake.schedules) < 60


def test_order_and_time_are_kept_where_they_matter(web):
    def rule(schedule: Schedule) -> bool:
        at = {action.fault: action for action in schedule.actions}
        return (
            {"power-off", "clock-step"} <= set(at)
            and at["clock-step"].at - at["power-off"].at >= 10
            and (at["power-off"].lasts or 0) > 5
        )

    result = Shrinker(FakeRunner(rule)).shrink(long_schedule(web, POWER, STEP))
    power, step = result.schedule.actions
    assert 10 <= step.at - power.at < 21 and 5 < power.lasts <= 18
    assert step.parameters == {"node": "rs-02"}


def test_an_intermittent_failure_is_shrunk_and_its_rate_is_reported(web):
    fake = FakeRunner(lambda schedule: "power-off" in faults(schedule), rate=0.6)
    result = Shrinker(fake, times=10).shrink(long_schedule(web, POWER))
    assert faults(result.schedule) == ["power-off"]
    assert 0 < result.before.failures < 10 and not result.after.is_lower(result.before)
    assert "%" in str(result.after)


def test_a_change_that_makes_the_failure_rarer_is_undone(web):
    """The first action alone fails one run in ten, and with the second it always fails. So both are kept."""
    rng = random.Random(3)

    def rule(schedule: Schedule) -> bool:
        return "power-off" in faults(schedule) and ("clock-step" in faults(schedule) or rng.random() < 0.1)

    result = Shrinker(FakeRunner(rule), times=8).shrink(long_schedule(web, POWER, STEP))
    assert faults(result.schedule) == ["power-off", "clock-step"]


def test_a_violation_of_another_invariant_does_not_count(web):
    def run_schedule(schedule: Schedule) -> Outcome:
        if "power-off" in faults(schedule):
            return Outcome(Verdict.FAIL, "x", (INVARIANT,))
        return Outcome(Verdict.FAIL, "x", ("failover budget",))

    result = Shrinker(run_schedule).shrink(long_schedule(web, POWER))
    assert faults(result.schedule) == ["power-off"]


def test_undecided_runs_do_not_count(web):
    fake = FakeRunner(lambda schedule: "power-off" in faults(schedule), undecided=0.2)
    result = Shrinker(fake).shrink(long_schedule(web, POWER))
    assert "power-off" in faults(result.schedule) and len(result.schedule.actions) <= 3
    assert result.before == Rate(5, 5)


def test_a_failure_that_does_not_recur_is_reported(web):
    with pytest.raises(
        NotReproducedError, match=r"that failure occurred in none of 5 runs \(the rate is below 43 %\)"
    ) as error:
        Shrinker(FakeRunner(lambda schedule: False)).shrink(long_schedule(web, POWER))
    assert error.value.status == 3


def test_the_time_limit_keeps_the_best_schedule_so_far(web):
    runs = [0]
    fake = FakeRunner(lambda schedule: "power-off" in faults(schedule))
    original = long_schedule(web, POWER)

    def remaining_s() -> float:
        runs[0] += 1
        return 9 - runs[0]

    result = Shrinker(fake, remaining_s).shrink(original)
    assert result.timed_out and len(fake.schedules) <= 9
    assert "power-off" in faults(result.schedule) and len(result.schedule.actions) < len(original.actions)


def test_a_time_is_replaced_by_a_preceding_moment(web):
    def rule(schedule: Schedule) -> bool:
        return {"power-off", "clock-step"} <= set(faults(schedule))

    attempts = []

    def moments(outcome: Outcome, number: int):
        attempts.append(number)
        return [("fencing starts", 0.234)]

    result = Shrinker(FakeRunner(rule), moments=moments).shrink(long_schedule(web, POWER, STEP))
    assert result.schedule.actions[0].at == 2 and attempts == [1]
    assert result.schedule.actions[1].when == "230 ms after fencing starts"


def test_the_attempts_are_logged(web):
    lines = []
    result = Shrinker(FakeRunner(lambda schedule: "power-off" in faults(schedule)), log_progress=lines.append).shrink(
        long_schedule(web, POWER)
    )
    assert lines[0] == "single mount is violated in 5 of 5 (57 to 100 %) runs"
    assert any(attempt.kept for attempt in result.attempts) and any(not attempt.kept for attempt in result.attempts)
    assert sum("kept" in line for line in lines) == sum(attempt.kept for attempt in result.attempts)


def test_a_simpler_action_that_does_not_fit_the_topology_is_passed_over(web):
    def rule(schedule: Schedule) -> bool:
        if any(action.fault == "power-off" and action.lasts == 2 for action in schedule.actions):
            raise ScheduleError("actions.0: it does not fit")
        return "power-off" in faults(schedule)

    (action,) = Shrinker(FakeRunner(rule)).shrink(long_schedule(web, POWER)).schedule.actions
    assert (action.fault, action.lasts) == ("power-off", 18)


def test_the_same_invariant_with_another_cause_does_not_count(web):
    def run_schedule(schedule: Schedule) -> Outcome:
        cause = "fence-race" if {"power-off", "clock-step"} <= set(faults(schedule)) else "no-quorum"
        return Outcome(Verdict.FAIL, "x", (INVARIANT,), findings=(Finding((Violation(INVARIANT),), cause),))

    assert faults(Shrinker(run_schedule).shrink(long_schedule(web, POWER, STEP)).schedule) == [
        "power-off",
        "clock-step",
    ]


def test_each_repetition_has_another_seed(web):
    fake = FakeRunner(lambda schedule: True)
    Shrinker(fake).repeat(schedule := long_schedule(web, POWER))
    assert fake.schedules[0] == schedule and len({each.seed for each in fake.schedules}) == 5
