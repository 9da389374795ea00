"""Then: every promise, in its own sentence (``fenceline.judge.registry``)."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.judge.registry import Invariant, all_invariants
from fenceline.scenario.step_requirements import needs
from fenceline.scenario.context import ScenarioContext
from fenceline.steps.then import assert_promise
from fenceline.steps.words import then


def said(one: Invariant) -> Callable[[ScenarioContext], None]:
    """The step that says that ``one`` was kept."""
    def step(context: ScenarioContext) -> None:
        assert_promise(context, one.name)
    step.__module__, step.__name__ = __name__, one.name
    return needs(*one.needs)(step)


for _promise in all_invariants():  # pytest-bdd looks for steps among a module's names
    if _promise.step_text:
        then(_promise.step_text)(said(_promise))
