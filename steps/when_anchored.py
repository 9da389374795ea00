"""When: any other When, at a moment: "200 ms after fencing starts: the power of the standby is cut"."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from pytest_bdd.steps import step_function_context_registry

from fenceline.core.errors import FaultError
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.sweep_step import arm_sweep
from fenceline.steps.words import given, phrase, when


def step_for(scene: ScenarioContext, sentence: str) -> Callable[[], Any]:
    """The When-step ``sentence`` as something to be called.

    Raises:
        FaultError: nobody says so.
    """
    for context in step_function_context_registry.values():
        if context.type == "when" and context.parser.is_matching(sentence):
            arguments = context.parser.parse_arguments(sentence) or {}
            return lambda: context.step_func(scene, **arguments)
    raise FaultError(f"no step says: When {sentence}")


@given(phrase(r"(?P<delay>\d+) ms after (?P<moment>[^:]+): (?P<sentence>.+)"))
@when(phrase(r"(?P<delay>\d+) ms after (?P<moment>[^:]+): (?P<sentence>.+)"))
def anchored(context: ScenarioContext, delay: str, moment: str, sentence: str) -> None:
    context.anchors.after(moment, int(delay) / 1000, step_for(context, sentence), f"{delay} ms after {moment}: {sentence}")


@when(phrase(r"at every moment between (?P<moment>[^:]+) and (?P<later_moment>[^:]+): (?P<sentence>.+)"))
def at_every_moment(context: ScenarioContext, moment: str, later_moment: str, sentence: str) -> None:
    """The scenario is played once without SENTENCE, and then again for each point of its course between the moments:
    the same up to there, then SENTENCE. In virtual time only."""
    at_moments(context, "0", moment, later_moment, sentence)


@when(phrase(r"at (?P<count>\d+) moments between (?P<moment>[^:]+) and (?P<later_moment>[^:]+): (?P<sentence>.+)"))
def at_moments(context: ScenarioContext, count: str, moment: str, later_moment: str, sentence: str) -> None:
    """Likewise, at so many of them, evenly spread."""
    arm_sweep(context, moment, later_moment, int(count), step_for(context, sentence),
        f"between {moment} and {later_moment}: {sentence}")


@when(phrase(r"all that was to come has come within <seconds>"))
def anchored_done(context: ScenarioContext, seconds: str) -> None:
    context.anchors.wait(float(seconds))
