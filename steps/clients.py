"""``Then`` steps about special clients: one that mounts the service's file system, and one behind a router."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs


@then(phrase(r"<service> answers clients behind a router within <seconds>"))
def answers_routed(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect("answers behind a router", service=service, within_s=float(seconds))


@then(phrase(r"the client of <service> saw no more than a pause of <seconds>"))
@needs("client")
def only_a_pause(context: ScenarioContext, service: str, seconds: str) -> None:
    """Assert that, since the scenario began, the client's file system returned no error and paused only briefly."""
    Scenario(context).expect_downtime(float(seconds), service=service)
    Scenario(context).expect("only paused", service=service)
