"""Then steps in everyday words, which take the service or the deadline from the scenario where they name none."""

from __future__ import annotations

from fenceline.core.errors import Undecided
from fenceline.model.event import good_reply
from fenceline.model.verdict import Harm, Verdict
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects, needs
from fenceline.scenario.vip_tracker import responders
from fenceline.steps.assertions import assert_invariant, expect_return, is_fenced, outage_at_most
from fenceline.steps.patterns import phrase, then

_SPLIT_BRAIN_INVARIANTS = (
    *("single mount", "single writer", "single VIP owner", "single primary"),
    *("one instance", "no split brain"),
)


def _budget(context: ScenarioContext, service: str) -> str:
    return str(context.cluster.topology.services[service].failover_budget)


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
    """Assert that another node than before the fault, ``node`` if given, answers within ``seconds`` or the budget."""
    service = service or context.service
    seconds = seconds or _budget(context, service)
    settings, since_ns = context.cluster.topology.services[service], context.moments.when_steps_start_ns
    if settings.active == "all":
        raise Undecided(f'{service} runs on all nodes, so it does not fail over; write: "{service}" answers within')
    owner = responders(context.run.log, settings)
    earlier = (event for event in reversed(context.run.log.events()) if event.t_ns <= since_ns)
    before = next(filter(good_reply(service, -1), earlier), None)
    if before is None:
        raise Undecided(f"no node had answered for {service} before the fault")
    old_owner, is_good = owner(before), good_reply(service, context.moments.fault_injected_ns)
    new_owner = context.node(node) if node else None
    if new_owner == old_owner:
        raise AssertionError(f"{service} cannot fail over to {new_owner}, where it ran already")
    expect_return(
        context,
        service,
        lambda event: is_good(event) and owner(event) not in (None, old_owner) and new_owner in (None, owner(event)),
        float(seconds),
        f"{service} answered by {new_owner or f'another node than {old_owner}'}",
    )


@then(phrase("<node> is fenced"))
@needs("fencing")
@detects(Harm.NO_FENCING)
def is_fenced_within_budget(context: ScenarioContext, node: str) -> None:
    is_fenced(context, node, _budget(context, context.service))


@then(phrase("the downtime is at most <seconds>"))
@detects(Harm.DOWNTIME)
def downtime_at_most(context: ScenarioContext, seconds: str) -> None:
    outage_at_most(context, context.service, seconds)


@then("there is no split brain")
def no_split_brain(context: ScenarioContext) -> None:
    """Assert every invariant that two owners of one resource would violate. At least one of them must apply."""
    context.wait_for_fault_effects()
    for name in _SPLIT_BRAIN_INVARIANTS:
        assert_invariant(context, name, may_be_vacuous=True)
    if all(context.judge.check(name).verdict is Verdict.NOT_APPLICABLE for name in _SPLIT_BRAIN_INVARIANTS):
        raise Undecided("nothing was checked: the cluster has no resource that only one node may hold")
