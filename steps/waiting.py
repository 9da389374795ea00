"""Steps that only wait."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import given, phrase, then, when
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import FAULT_IS_OVER


@given(phrase(r"<seconds> pass"))
@when(phrase(r"<seconds> pass"))
@then(phrase(r"<seconds> pass"))
def time_passes(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).sleep(float(seconds))


@when(FAULT_IS_OVER)
def fault_is_over(context: ScenarioContext) -> None:
    """Wait until all faults that have a duration have ended. They may have already."""
    context.faults.wait_for_timed_faults()
