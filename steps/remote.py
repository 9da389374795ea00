"""Remote nodes: who holds the connection to one."""

from __future__ import annotations

from fenceline.scenario.step_requirements import injects
from fenceline.scenario.context import ScenarioContext
from fenceline.steps.words import phrase, then, when


@when(phrase(r"the member with the connection to <node> goes into standby"))
@injects("standby")
def holder_into_standby(context: ScenarioContext, node: str) -> None:
    context.faults.inject("standby", node=context.node(f"the member with the connection to {node}"))


@then(phrase(r"the connection to <node> is held by another member within <seconds>"))
def held_by_another(context: ScenarioContext, node: str, seconds: str) -> None:
    """Another than those that are lost or in standby."""
    name = context.node(node)
    away = {active.fault.node for active in context.cluster.faults.active_by_name("standby")}

    def is_held() -> bool:
        held = context.state().holder(name)
        return held not in {None, *away} and not context.faults.is_lost(held)
    context.since_fault.expect_condition(is_held, float(seconds),
                              f"another member than {', '.join(sorted(away)) or 'those that are lost'} to hold the "
                              f"connection to {name}")
