"""Then steps about services that real servers provide behind a director (a load balancer)."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then
from fenceline.scenario.context import ScenarioContext


@then(phrase(r"every client of <service> is answered again within <seconds>"))
def all_answered(context: ScenarioContext, service: str, seconds: str) -> None:
    Scenario(context).expect("answers every client", service=service, within_s=float(seconds))


@then(phrase(r"only <node> answers for <service> during <seconds>"))
def only_answers(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    Scenario(context).expect("stays", service=service, node=node, for_s=float(seconds))


@then(phrase(r"<node> answers for <service> within <seconds>"))
def machine_answers(context: ScenarioContext, node: str, service: str, seconds: str) -> None:
    Scenario(context).expect("answers", service=service, node=node, within_s=float(seconds))
