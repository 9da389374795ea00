"""Steps about cluster file systems: all nodes write, survivors freeze until a lost node is fenced, and all read the
same data.

A client writes by sending numbered records to a node, which appends them to a shared file and acknowledges them.
"""

from __future__ import annotations

from typing import cast

from fenceline.api.invariants import assert_invariant
from fenceline.api.step_patterns import phrase, then, when
from fenceline.core.errors import CheckFailed, Timeout
from fenceline.faults.admin.commands import ManualFencing
from fenceline.judge.invariants.cluster_fs_freeze import LOCK_MANAGER_DELAY_NS
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.membership import cluster_fs_losses, unknown_span
from fenceline.model.event import Append, Event, FaultBegin, RecordsRead, View, good_reply
from fenceline.model.verdict import Harm
from fenceline.scenario.context import ScenarioContext
from fenceline.scenario.step_requirements import detects


def written_through(service: str, node: str, since_ns: int):
    """Return a predicate for records of a service that were sent after ``since_ns`` and acknowledged by ``node``."""
    return good_reply(service, since_ns, node, Append)


@when(phrase(r"(?P<count>\d+) records have been acknowledged by <service> on every node within <seconds>"))
def acknowledged_everywhere(context: ScenarioContext, count: str, service: str, seconds: str) -> None:
    for node in context.cluster.topology.cluster_nodes:
        acknowledged: list[Event] = []
        is_written = written_through(service, node, context.moments.last_fault_ns)

        def has_enough(event: Event, acknowledged: list[Event] = acknowledged, is_written=is_written) -> bool:
            if is_written(event):
                acknowledged.append(event)
            return len(acknowledged) >= int(count)

        context.await_event(has_enough, float(seconds), f"{count} records of {service} acknowledged by {node}")


@then(phrase(r"<service> is written through <node> again within <seconds>"))
@detects(Harm.DOWNTIME)
def written_again(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """Assert that a node acknowledges a record after it has lost another node.

    Records from before its lock manager noticed the loss do not count. If the last action was a heal or a manual
    fencing, the loss precedes that action.
    """
    name, topology = context.node(node), context.cluster.topology

    def is_loss(event: Event) -> bool:
        return isinstance(event, View) and event.node == name and not set(topology.cluster_nodes) <= set(event.members)

    events = context.run.log.events()
    expects_new_loss = any(
        isinstance(event, FaultBegin)
        and event.fault != ManualFencing.name
        and event.t_ns >= context.moments.last_fault_ns
        for event in events
    )
    earlier_losses = [] if expects_new_loss else [event for event in events if is_loss(event)]
    loss_event = (
        earlier_losses[-1]
        if earlier_losses
        else context.since_fault.expect_event(is_loss, float(seconds), f"{name} to lose another node")
    )
    written = context.since_fault.expect_event(
        written_through(service, name, loss_event.t_ns + LOCK_MANAGER_DELAY_NS),
        float(seconds),
        f"{service} written through {name}",
    )
    for _, loss in cluster_fs_losses(History(context.run.log.events(), topology)):
        if loss.survivor == name and loss.seen.t_ns == loss_event.t_ns:
            context.progress(
                f"  {name} wrote again within {(written.t_ns - loss_event.t_ns) / 1e9:.2f} s of losing {loss.lost}"
            )


@then(phrase(r"<service> is frozen on <node> for <seconds>"))
def frozen(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """Assert that the application answers, but acknowledges none of the records that it receives.

    The period starts now, or once the lock manager must have seen the last membership change, whichever is later.
    """
    name = context.node(node)
    membership_times_ns = [
        event.t_ns for event in context.run.log.events() if isinstance(event, View) and event.node == name
    ]
    now_ns = context.clock.now_ns()
    since_ns = max(now_ns, max(membership_times_ns, default=0) + LOCK_MANAGER_DELAY_NS)
    within = float(seconds) + (since_ns - now_ns) / 1e9
    try:
        event, waited = context.run.log.wait_for(
            written_through(service, name, since_ns), within, f"{service} to be written through {name}", since_ns
        )
    except Timeout:
        pass
    else:
        raise CheckFailed(
            f"{service} is not frozen on {name}: record {cast(Append, event).id} was acknowledged "
            f"{waited:.1f} s after this step began"
        )
    # The absence of acknowledgements proves nothing unless a record was sent to this node.
    attempts = [
        event
        for event in context.run.log.events()
        if isinstance(event, Append) and event.service == service and event.recipient == name and event.t_ns > since_ns
    ]
    if not attempts:
        raise CheckFailed(f"{service}: no record was sent to {name} in these {seconds} s, so nothing froze")
    context.from_now.expect_reply(service, name)


@then("the cluster file system froze until the lost node was fenced")
def froze(context: ScenarioContext) -> None:
    assert_invariant(context, "cluster file system freezes", may_be_vacuous=True)  # checked below
    history = History(context.run.log.events(), context.cluster.topology)
    losses = cluster_fs_losses(history)
    if not losses:
        raise CheckFailed("no node was lost that had a cluster file system mounted: nothing had to freeze")
    # The absence of acknowledgements proves nothing unless a record was sent.
    if not any(
        isinstance(event, Append)
        and event.service == service
        and event.recipient == loss.survivor
        and event.sent_ns < unknown_span(history, loss).end_ns
        and event.t_ns > loss.seen.t_ns
        for service, loss in losses
        for event in history.events
    ):
        service, loss = losses[0]
        raise CheckFailed(
            f"{loss.survivor} was given no record of {service} after it lost {loss.lost}, so nothing "
            "shows that it froze"
        )


@then(phrase(r"every node reads the same of <service>"))
def reads_the_same(context: ScenarioContext, service: str) -> None:
    context.settle()
    since_ns = context.clock.now_ns()
    context.cluster.append_client.read_back(service)
    read_through = {
        event.sender
        for event in context.run.log.events()
        if isinstance(event, RecordsRead) and event.service == service and event.sent_ns >= since_ns
    }
    missing = [node for node in context.cluster.topology.cluster_nodes if node not in read_through]
    if missing:
        raise CheckFailed(f"the records of {service} could not be read through {', '.join(missing)}")
    assert_invariant(context, "same on every node")


@then(phrase(r"the nodes read different things of <service>"))
def reads_differ(context: ScenarioContext, service: str) -> None:
    context.cluster.append_client.read_back(service)
    if not context.judge.is_violated("same on every node"):
        raise CheckFailed(f"same on every node: {context.judge.check('same on every node').reason}")
