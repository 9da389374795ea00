"""Sentences that only wait."""

from __future__ import annotations

from fenceline.scenario.context import ScenarioContext
from fenceline.steps.words import given, phrase, then, when


@given(phrase(r"<seconds> pass"))
@given(phrase(r"<seconds> passes"))
@when(phrase(r"<seconds> pass"))
@when(phrase(r"<seconds> passes"))
@then(phrase(r"<seconds> pass"))
@then(phrase(r"<seconds> passes"))
def time_passes(context: ScenarioContext, seconds: str) -> None:
    """Nothing is asked and nothing demanded; deadlines count from the last fault as before."""
    context.clock.sleep(float(seconds))


@when(phrase(r"the fault is over"))
def fault_is_over(context: ScenarioContext) -> None:
    """Those in force that end by themselves; deadlines count from here."""
    context.faults.wait_for_timed_faults()
