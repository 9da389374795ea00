"""Then steps about IPv6's duplicate address detection (DAD), with which a node tests an address before it uses it."""

from __future__ import annotations

from fenceline.api.step_patterns import phrase, then
from fenceline.core.errors import CheckFailed
from fenceline.model.event import DuplicateAddress, is_event
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs


@then(phrase("duplicate address detection fails on <node> within <seconds>"))
@needs("IPv6")
def detection_fails(context: ScenarioContext, node: str, seconds: str) -> None:
    name = context.node(node)
    context.since_fault.expect_event(is_event(DuplicateAddress, name), float(seconds), f"{name} to find its VIP taken")


@then("duplicate address detection never failed")
@needs("IPv6")
def detection_never_failed(context: ScenarioContext) -> None:
    context.settle()
    failure = next(filter(is_event(DuplicateAddress), context.run.log.events()), None)
    if failure is not None:
        raise CheckFailed(f"{failure.node} could not use {failure.ip}, because another host had it")
