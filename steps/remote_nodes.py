"""Steps about the cluster member that holds the connection to a Pacemaker remote node."""

from __future__ import annotations

from typing import cast

from fenceline.api.step_patterns import phrase, then, when
from fenceline.faults.base import OnNode
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import injects


@when(phrase(r"the member with the connection to <node> goes into standby"))
@injects("standby")
def holder_into_standby(context: ScenarioContext, node: str) -> None:
    context.faults.inject("standby", node=context.node(f"the member with the connection to {node}"))


@then(phrase(r"the connection to <node> is held by another member within <seconds>"))
def held_by_another(context: ScenarioContext, node: str, seconds: str) -> None:
    """Assert that a member holds the connection, and that this member is neither lost nor in standby."""
    name = context.node(node)
    in_standby = {cast(OnNode, active.fault).node for active in context.cluster.faults.active_by_name("standby")}

    def is_held() -> bool:
        holder = context.state().holder(name)
        return holder not in {None, *in_standby} and not context.faults.is_lost(holder)

    context.since_fault.expect_condition(
        is_held,
        float(seconds),
        f"a member other than {', '.join(sorted(in_standby)) or 'those that are lost'} to hold the "
        f"connection to {name}",
    )
