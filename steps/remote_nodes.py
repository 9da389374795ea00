"""Steps about the cluster member that holds the connection to a Pacemaker remote node."""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then, when
from fenceline.core.errors import Undecided
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import impact_at
from fenceline.model.event import Status, events_of
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import injects
from fenceline.scenario.windows import Check


@when(phrase(r"the member with the connection to <node> goes into standby"))
@injects("standby")
def holder_into_standby(context: ScenarioContext, node: str) -> None:
    context.faults.inject("standby", node=context.node(f"the member with the connection to {node}"))


@then(phrase(r"the connection to <node> is held by another member within <seconds>"))
def held_by_another(context: ScenarioContext, node: str, seconds: str) -> None:
    """Assert that the connection has moved since the fault, to a member that is neither lost nor in standby."""
    name = context.node(node)
    before = _holder_before_fault(context, name)
    in_standby = {node for active in context.cluster.faults.active_by_name("standby") for node in active.fault.targets}
    lost = impact_at(History(context.run.log.events(), context.cluster.topology), context.clock.now_ns()).lost

    def problem() -> str:
        holder = context.state().holder(name)
        return "" if holder not in (None, before, *in_standby, *lost) else f"{holder or 'no member'} holds it"

    what = f"the connection to {name} held by another member than {before}"
    Scenario(context).expect_state(problem, what, within_s=float(seconds))


def _holder_before_fault(context: ScenarioContext, remote: str) -> str:
    for status in reversed(events_of(Status, context.run.log.events())):
        if status.t_ns <= context.windows.current(Check()).earliest_ns:
            for resource in status.resources:
                if resource["name"] == remote and resource["nodes"]:
                    return resource["nodes"][0]
    raise Undecided(f"no member was seen to hold a connection to {remote} before the fault")
