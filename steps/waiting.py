"""Steps that only wait."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import given, phrase, then, when
from fenceline.scenario.context import ScenarioContext


@given(phrase(r"<seconds> pass"))
@given(phrase(r"<seconds> passes"))
@when(phrase(r"<seconds> pass"))
@when(phrase(r"<seconds> passes"))
@then(phrase(r"<seconds> pass"))
@then(phrase(r"<seconds> passes"))
def time_passes(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).sleep(float(seconds))


@when(phrase(r"the fault is over"))
def fault_is_over(context: ScenarioContext) -> None:
    """Wait until all active time-limited faults have ended. Later deadlines count from here."""
    context.faults.wait_for_timed_faults()
