"""Then steps generated from the invariants that declare a step text."""

from __future__ import annotations

from collections.abc import Callable

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import then
from fenceline.judge.registry import Invariant, all_invariants
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs


def invariant_step(invariant: Invariant) -> Callable[[ScenarioContext], None]:
    """Return a step function that asserts that an invariant holds."""

    def step(context: ScenarioContext) -> None:
        Scenario(context).expect_invariant(invariant.name)

    step.__module__, step.__name__ = __name__, invariant.name
    return needs(*invariant.needs)(step)


for _invariant in all_invariants():  # pytest-bdd finds steps in the module's namespace
    if _invariant.step_text:
        then(_invariant.step_text)(invariant_step(_invariant))
