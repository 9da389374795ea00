"""Then steps about IPv6's duplicate address detection (DAD), with which a node tests an address before it uses it."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import needs


@then(phrase("duplicate address detection fails on <node> within <seconds>"))
@needs("IPv6")
def detection_fails(context: ScenarioContext, node: str, seconds: str) -> None:
    Scenario(context).expect("duplicate address", node=node, within_s=float(seconds))


@then("duplicate address detection never failed")
@needs("IPv6")
def detection_never_failed(context: ScenarioContext) -> None:
    Scenario(context).expect("no duplicate address")
