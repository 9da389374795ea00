"""Then steps in everyday words, which take the service or the deadline from the scenario where they name none."""

from __future__ import annotations

from fenceline.api.invariants import assert_invariant
from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import optional_seconds, phrase, then
from fenceline.core.errors import Undecided
from fenceline.model.verdict import Harm, Verdict
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs

_SPLIT_BRAIN_INVARIANTS = (
    *("single mount", "single writer", "single VIP owner", "single primary"),
    *("one instance", "no split brain"),
)


@then(phrase("<service> fails over"))
@then(phrase("<service> fails over within <seconds>"))
@then(phrase("<service> fails over to <node>"))
@then(phrase("<service> fails over to <node> within <seconds>"))
@then(phrase("the service fails over"))
@then(phrase("the service fails over within <seconds>"))
@then(phrase("the service fails over to <node>"))
@then(phrase("the service fails over to <node> within <seconds>"))
@detects(Harm.DOWNTIME)
def fails_over(
    context: ScenarioContext, service: str | None = None, node: str | None = None, seconds: str | None = None
) -> None:
    Scenario(context).expect_failover(node, within_s=optional_seconds(seconds), service=service)


@then(phrase("<node> is fenced"))
@needs("fencing")
@detects(Harm.NO_FENCING)
def is_fenced_within_budget(context: ScenarioContext, node: str) -> None:
    Scenario(context).expect_fenced(node)


@then(phrase("the downtime is at most <seconds>"))
@detects(Harm.DOWNTIME)
def downtime_at_most(context: ScenarioContext, seconds: str) -> None:
    Scenario(context).expect_downtime(float(seconds))


@then("there is no split brain")
def no_split_brain(context: ScenarioContext) -> None:
    """Assert every invariant that two owners of one resource would violate. At least one of them must apply."""
    context.settle()
    for name in _SPLIT_BRAIN_INVARIANTS:
        assert_invariant(context, name, may_be_vacuous=True)
    for name, service in context.cluster.topology.services.items():
        if service.guarantees and not service.guarantees.single_primary:
            remedy = "set it to true, or remove the step"
            raise Undecided(f"{name} has single_primary: false, so two primaries would go unnoticed; {remedy}")
    if all(context.judge.check(name).verdict is Verdict.NOT_APPLICABLE for name in _SPLIT_BRAIN_INVARIANTS):
        raise Undecided("nothing was checked: the cluster has no resource that only one node may hold")
