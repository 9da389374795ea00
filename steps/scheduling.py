"""Steps that schedule another When step: "200 ms after fencing starts: the power of the standby is cut".

A moment is a named event, such as "fencing starts". ``fenceline.scenario.anchors`` lists them, and runs the steps.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from fenceline.api.step_patterns import given, phrase, when
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.feature_checks import read_step
from fenceline.scenario.sweep_step import arm_sweep


def step_for(context: ScenarioContext, text: str) -> Callable[[], Any]:
    """Return a function that runs the When step with the given text.

    Raises:
        FaultError: If no step definition matches.
    """
    return partial(read_step(context, "when", text).run, context)


@given(phrase(r"(?P<delay>\d+) ms after (?P<moment>[^:]+): (?P<step_text>.+)"))
@when(phrase(r"(?P<delay>\d+) ms after (?P<moment>[^:]+): (?P<step_text>.+)"))
def after_moment(context: ScenarioContext, delay: str, moment: str, step_text: str) -> None:
    context.anchors.after(
        moment, int(delay) / 1000, step_for(context, step_text), f"{delay} ms after {moment}: {step_text}"
    )


@when(phrase(r"at every moment between (?P<moment>[^:]+) and (?P<later_moment>[^:]+): (?P<step_text>.+)"))
def at_every_moment(context: ScenarioContext, moment: str, later_moment: str, step_text: str) -> None:
    """Run the scenario once without the inner step, and then once for each logged event between the two moments.

    Each further run is identical up to that event, and then runs the inner step. This needs virtual time.
    """
    at_moments(context, "0", moment, later_moment, step_text)


@when(phrase(r"at (?P<count>\d+) moments between (?P<moment>[^:]+) and (?P<later_moment>[^:]+): (?P<step_text>.+)"))
def at_moments(context: ScenarioContext, count: str, moment: str, later_moment: str, step_text: str) -> None:
    """Like ``at_every_moment``, but for ``count`` evenly spaced events. 0 means all events."""
    arm_sweep(
        context,
        moment,
        later_moment,
        int(count),
        step_for(context, step_text),
        f"between {moment} and {later_moment}: {step_text}",
    )


@when(phrase(r"all scheduled steps have run within <seconds>"))
def scheduled_steps_have_run(context: ScenarioContext, seconds: str) -> None:
    context.anchors.wait(float(seconds))
