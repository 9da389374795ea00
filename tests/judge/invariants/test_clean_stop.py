"""Tests of the invariant "stack stops on request"."""

from __future__ import annotations

import pytest

from fenceline.judge import judge
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log

WAITED = "waited 90.0 s in vain for the cluster software of rs-01 to stop"
DISTURBS = Impact(disturbed=frozenset({"web"}))


def stop_requested(undone: bool = True, **more: object) -> Log:
    """The cluster stack on rs-01 is asked to stop at 20 s, and the harness waits until 110 s."""
    log = Log().baseline().ready(1).good(0.1, 125, A, interval_s=0.2).ticks(0, 125, A, B)
    log.add(
        20,
        "fault",
        None,
        "fault.begin",
        id=1,
        fault="software-stop",
        targets=[A],
        params={},
        impact=Impact(left=frozenset({A})).as_dict(),
        **more,
    ).add(20.1, "fault", None, "fault.injected", id=1)
    return log.add(
        110, "fault", None, "fault.unconfirmed", id=1, reason=WAITED, **({"was_ignored": True} if undone else {})
    )


@pytest.mark.parametrize(
    ("case", "log", "verdict"),
    [
        ("the stack keeps running", lambda: stop_requested(), Verdict.FAIL),
        ("it is unknown whether the stack stopped", lambda: stop_requested(undone=False), Verdict.INVALID),
        (
            "another fault may have delayed the stop",
            lambda: stop_requested().fault(30, "disk-delay", id=2, impact=Impact(slower_s=30)),
            Verdict.UNKNOWN,
        ),
        (
            "a step's command only prepared the test",
            lambda: stop_requested().fault(18, "command", id=2, healed=19, impact=DISTURBS, ending={"is_manual": True}),
            Verdict.FAIL,
        ),
        (
            "an anchored action never ran, because the scenario ended",
            lambda: stop_requested().fault(111, "anchored", id=2, confirmed=False, impact=Impact()),
            Verdict.FAIL,
        ),
        (
            "it was the only action of a chaos episode",
            lambda: stop_requested(is_generated=True).add(
                2, "scenario", None, "chaos", seed=1, profile="admin", mode="random"
            ),
            Verdict.FAIL,
        ),
        (
            "a fault without impact cannot have delayed the stop",
            lambda: stop_requested().fault(15, "clock-step", A, id=2, impact=Impact()),
            Verdict.FAIL,
        ),
        (
            "the host did not run the machine",
            lambda: stop_requested().add(100, "host", None, "host.waited", period_s=70, waits_s={A: 60}),
            Verdict.UNKNOWN,
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_stack_that_does_not_stop_is_a_violation(case, log, verdict):
    built = log().end(125)
    judgement = judge(built.events, built.topology)
    assert judgement.verdict is verdict, judgement.reason
    if verdict is Verdict.FAIL:
        assert judgement.reason == (
            f"stack stops on request: software-stop on {A}: requested at 20.000 s, the cluster had not "
            f"done it 90.0 s later ({WAITED})"
        )
