"""A step's deadline counts from a time that is fixed when the step begins to wait."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.observe.log import EventLog
from fenceline.scenario.timed_assertions import DeadlineMissed, TimedAssertions
from tests.clocks import FakeClock

SECOND = 1_000_000_000


@pytest.fixture
def log():
    return EventLog(clock=FakeClock(100 * SECOND))


def demands(log, begin_s: float) -> TimedAssertions:
    return TimedAssertions(log, SimpleNamespace(progress=lambda line: None), round(begin_s * SECOND))


def test_a_timely_event_is_returned_and_an_earlier_one_ignored(log):
    log.record("test", None, "early", t_ns=98 * SECOND)
    wanted = log.record("test", None, "it", t_ns=99 * SECOND)
    assert demands(log, 98.5).expect_event(lambda event: True, 5, "it") is wanted
    with pytest.raises(DeadlineMissed, match="it: not within 2 s of the fault"):
        demands(log, 98.5).expect_event(lambda event: event.kind == "early", 2, "it")


def test_a_late_event_is_reported_as_late(log):
    log.record("test", None, "it", t_ns=104 * SECOND)
    with pytest.raises(DeadlineMissed, match="it: too late, after 5.5 s; 5 s were allowed"):
        demands(log, 98.5).expect_event(lambda event: True, 5, "it")


def test_a_fault_that_is_injected_meanwhile_moves_no_deadline(context):
    context.moments.mark_fault()

    def it(event):
        context.moments.last_fault_ns += 3600 * SECOND  # as an injecting thread does
        return event.kind == "it"

    context.run.log.record("test", None, "it")
    assert context.since_fault.expect_event(it, 30, "it").kind == "it"
    assert context.since_fault.begin_ns == context.moments.last_fault_ns


def test_a_condition_that_is_first_checked_late_names_the_whole_time(context):
    context.moments.mark_fault()
    context.clock.sleep(9)
    with pytest.raises(DeadlineMissed, match="waited 5 s for the moon"):
        context.since_fault.expect_condition(lambda: False, 5, "the moon")
