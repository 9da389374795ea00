"""Deadlines on an overloaded host: a step is undecided if the host's delay could explain a miss, and fails
otherwise."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, Undecided
from fenceline.steps import assertions
from tests.steps.colours import A, fault_was, green, red


def record_host_delay(context, seconds: float, period_s: float) -> None:
    """Record that the host delayed the machines for ``seconds`` of the last ``period_s`` seconds."""
    context.run.log.record(
        "host", None, "host.waited", {"period_s": period_s, "waits_s": {"rs-01": seconds, "rs-02": 0.0}}
    )


def test_miss_within_the_host_delay_is_undecided(context, emit):
    fault_was(context, 8)
    emit("rs-01", "power.off", why="fence")
    red(assertions.is_fenced, context, A, "5", match="happened after 8.0 s, [^;]*$")
    record_host_delay(context, 2.0, 8)
    red(assertions.is_fenced, context, A, "5", match=r"the host caused 2.0 s")
    record_host_delay(context, 2.0, 8)
    with pytest.raises(Undecided, match=r"but machines waited 4.0 s"):
        assertions.is_fenced(context, A, "5")


def test_timely_event_passes_despite_host_delay(context, emit):
    fault_was(context, 1)
    record_host_delay(context, 1.0, 1)
    emit("rs-01", "power.off", why="fence")
    green(assertions.is_fenced, context, A, "5")


def test_wait_is_extended_by_the_host_delay(context, emit):
    fault_was(context, 5)
    record_host_delay(context, 4.0, 5)
    context.clock.soon(0.3, lambda: emit("rs-01", "power.off", why="fence"))
    with pytest.raises(Undecided, match="not (happen )?within 4 s of .*; but machines waited 4"):
        assertions.is_fenced(context, A, "4")


def test_wait_is_extended_at_most_by_the_deadline(context):
    fault_was(context, 8.1)
    record_host_delay(context, 8.0, 8.1)
    with pytest.raises(Undecided, match="not (happen )?within 4 s"):
        assertions.is_fenced(context, A, "4")


def test_missing_event_fails_once_the_host_delay_cannot_explain_it(context):
    fault_was(context, 1)
    record_host_delay(context, 0.3, 1)
    started_at = context.clock.now()
    red(assertions.is_fenced, context, A, "1", match=r"not (happen )?within 1 s of .*; the host caused 0.3 s")
    assert context.clock.now() - started_at < 1


@pytest.mark.parametrize(
    "step",
    [lambda context: assertions.has_recovered(context, "2"), lambda context: assertions.rejoins(context, A, "2")],
    ids=["recovery", "rejoins"],
)
def test_polled_conditions(context, step):
    context.cluster.stack.broken = ClusterError("no node tells")
    fault_was(context, 5)
    red(step, context)
    record_host_delay(context, 4.9, 5)
    with pytest.raises(Undecided, match="machines waited 4.9 s"):
        step(context)


def test_expected_violation(context):
    fault_was(context, 5)
    red(
        assertions.invariant_violated,
        context,
        "single mount",
        "2",
        match="a violation of the invariant 'single mount', but .* within 2 s",
    )
    record_host_delay(context, 4.9, 5)
    with pytest.raises(Undecided, match="a violation of the invariant 'single mount', .*; but machines waited 4"):
        assertions.invariant_violated(context, "single mount", "2")
