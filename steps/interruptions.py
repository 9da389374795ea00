"""The Then step that asserts that a service was not interrupted."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then
from fenceline.scenario.context import ScenarioContext


@then(phrase(r"<service> was not interrupted"))
def not_interrupted(context: ScenarioContext, service: str) -> None:
    Scenario(context).expect_uninterrupted(service=service)
