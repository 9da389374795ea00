"""Then steps in everyday words, which take the service or the deadline from the scenario where they name none."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import optional_seconds, phrase, sole_service, then
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs
from fenceline.stacks.capabilities import FENCER


@then(phrase("<service> fails over"))
@then(phrase("<service> fails over within <seconds>"))
@then(phrase("<service> fails over to <node>"))
@then(phrase("<service> fails over to <node> within <seconds>"))
@then(phrase("the service fails over"))
@then(phrase("the service fails over within <seconds>"))
@then(phrase("the service fails over to <node>"))
@then(phrase("the service fails over to <node> within <seconds>"))
def fails_over(
    context: ScenarioContext, service: str | None = None, node: str | None = None, seconds: str | None = None
) -> None:
    Scenario(context).expect_failover(node, within_s=optional_seconds(seconds), service=service)


@then(phrase("<node> is fenced"))
@needs(FENCER)
def is_fenced_within_budget(context: ScenarioContext, node: str) -> None:
    Scenario(context).expect_fenced(node)


@then(phrase("the downtime is at most <seconds>"))
@sole_service("", 'the outage of "{}" was at most N seconds')
def downtime_at_most(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).expect_downtime(float(seconds))


@then(phrase("<service> is degraded for at most <seconds>"))
def degraded_at_most(context: ScenarioContext, service: str, seconds: str) -> None:
    """Count outages, and the whole length of the periods in which only some requests failed."""
    Scenario(context).expect("downtime at most", service=service, limit_s=float(seconds), is_weighted=False)


@then("there is no split brain")
def no_split_brain(context: ScenarioContext) -> None:
    """Assert every invariant that two owners of one resource would violate. At least one of them must apply."""
    Scenario(context).expect("no split brain")
