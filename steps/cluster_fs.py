"""Steps about cluster file systems: all nodes write, survivors freeze until a lost node is fenced, and all read the
same data.

A client writes by sending numbered records to a node, which appends them to a shared file and acknowledges them.
"""

from __future__ import annotations

from fenceline.api.scenario import Scenario
from fenceline.api.step_patterns import phrase, then, when
from fenceline.model.event import Append, Event, good_reply
from fenceline.scenario.context import ScenarioContext


@when(phrase(r"(?P<count>\d+) records have been acknowledged by <service> on every node within <seconds>"))
def acknowledged_everywhere(context: ScenarioContext, count: str, service: str, seconds: str) -> None:
    for node in context.cluster.topology.cluster_nodes:
        acknowledged: list[Event] = []
        is_written = good_reply(service, context.windows.last_action.start_ns, node, Append)

        def has_enough(event: Event, acknowledged: list[Event] = acknowledged, is_written=is_written) -> bool:
            if is_written(event):
                acknowledged.append(event)
            return len(acknowledged) >= int(count)

        context.await_event(has_enough, float(seconds), f"{count} records of {service} acknowledged by {node}")


@then(phrase(r"<service> is written through <node> again within <seconds>"))
def written_again(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    Scenario(context).expect("written again", service=service, node=node, within_s=float(seconds))


@then(phrase(r"<service> is frozen on <node> for <seconds>"))
def frozen(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    Scenario(context).expect("frozen", service=service, node=node, for_s=float(seconds))


@then("the cluster file system froze until the lost node was fenced")
def froze(context: ScenarioContext) -> None:
    Scenario(context).expect("froze until fencing")


@then(phrase(r"every node reads the same of <service>"))
def reads_the_same(context: ScenarioContext, service: str) -> None:
    Scenario(context).expect("reads the same", service=service)


@then(phrase(r"the nodes read different things of <service>"))
def reads_differ(context: ScenarioContext, service: str) -> None:
    Scenario(context).expect("reads differ", service=service)
