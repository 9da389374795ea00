"""The sentences of cluster file systems: all write, whoever loses another freezes, and all read the same."""

from __future__ import annotations

from fenceline.core.errors import Timeout
from fenceline.faults.commands import ManualFencing
from fenceline.judge.cluster_fs import STOPPING_NS, cluster_fs_losses
from fenceline.judge.timeline.history import build_history
from fenceline.model.event import Event, good_reply
from fenceline.scenario.context import ScenarioContext
from fenceline.steps.then import assert_promise
from fenceline.steps.words import phrase, then, when


def written_through(service: str, node: str, since_ns: int):
    """A predicate: ``node`` acknowledged a record of ``service`` that was sent after ``since_ns``."""
    return good_reply(service, since_ns, node, "append")


@when(phrase(r"(?P<count>\d+) records have been acknowledged by <service> on every node within <seconds>"))
def acknowledged_everywhere(context: ScenarioContext, count: str, service: str, seconds: str) -> None:
    for node in context.cluster.topology.cluster_nodes:
        seen: list[Event] = []
        written = written_through(service, node, context.moments.last_fault_ns)

        def enough(event: Event, seen: list[Event] = seen, written=written) -> bool:
            if written(event):
                seen.append(event)
            return len(seen) >= int(count)
        context.await_event(enough, float(seconds), f"{count} records of {service} acknowledged by {node}")


@then(phrase(r"<service> is written through <node> again within <seconds>"))
def written_again(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """After it lost another node: what it acknowledged before it noticed is no going on. If a fault was healed last, or
    fencing by hand was last, the loss was before that."""
    name, topology = context.node(node), context.cluster.topology

    def is_loss(event: Event) -> bool:
        return (event.kind == "quorum" and event.node == name
                and not set(topology.cluster_nodes) <= set(event.data["members"]))
    events = context.run.log.events()
    loses = any(event.kind == "fault.begin" and event.data["fault"] != ManualFencing.name
                and event.t_ns >= context.moments.last_fault_ns for event in events)
    before = [] if loses else [event for event in events if is_loss(event)]
    lost = before[-1] if before else context.since_fault.expect_event(is_loss, float(seconds), f"{name} to lose another node")
    written = context.since_fault.expect_event(written_through(service, name, lost.t_ns), float(seconds),
                                      f"{service} written through {name}")
    for _, loss in cluster_fs_losses(build_history(context.run.log.events(), topology)):
        if loss.survivor == name and loss.seen.t_ns == lost.t_ns:
            context.progress(f"  {name} wrote again {(written.t_ns - lost.t_ns) / 1e9:.2f} s after it lost {loss.lost}")


@then(phrase(r"<service> is frozen on <node> for <seconds>"))
def frozen(context: ScenarioContext, service: str, node: str, seconds: str) -> None:
    """From now on, or from when the lock manager must have heard of the last change in the membership: the daemon
    answers, a record is waited for, and none is acknowledged."""
    name = context.node(node)
    told = [event.t_ns for event in context.run.log.events() if event.kind == "quorum" and event.node == name]
    now = context.clock.now_ns()
    since = max(now, max(told, default=0) + STOPPING_NS)
    within = float(seconds) + (since - now) / 1e9
    try:
        event, waited = context.run.log.wait_for(written_through(service, name, since), within,
                                               f"{service} to be written through {name}", since)
    except Timeout:
        pass
    else:
        raise AssertionError(f"{service} is not frozen on {name}: record {event.data['id']} was acknowledged "
                             f"{waited:.1f} s after this step began")
    # silence is no proof: somebody must have tried, on a node that was there
    tried = [event for event in context.run.log.events() if event.kind == "append" and event.data["service"] == service
             and event.data.get("to") == name and event.t_ns > since]
    if not tried:
        raise AssertionError(f"{service}: no record was given to {name} in these {seconds} s, so nothing froze")
    context.from_now.expect_reply(service, name)


@then("the cluster file system froze until the lost node was fenced")
def froze(context: ScenarioContext) -> None:
    assert_promise(context, "cluster file system freezes")
    history = build_history(context.run.log.events(), context.cluster.topology)
    lost = cluster_fs_losses(history)
    if not lost:
        raise AssertionError("no node was lost that had a cluster file system mounted: nothing had to freeze")
    # silence is no proof: somebody must have tried
    if not any(event.kind == "append" and event.data["service"] == service
               and event.data.get("to") == loss.survivor and event.data["sent_ns"] < loss.until_ns(history)
               and event.t_ns > loss.seen.t_ns for service, loss in lost for event in history.events):
        service, loss = lost[0]
        raise AssertionError(f"{loss.survivor} was given no record of {service} after it lost {loss.lost}, so nothing "
                             "shows that it froze")


@then(phrase(r"every node reads the same of <service>"))
def reads_the_same(context: ScenarioContext, service: str) -> None:
    since = context.clock.now_ns()
    context.cluster.append_client.read_back(service)
    read = {event.data.get("from") for event in context.run.log.events()
            if event.kind == "ledger.read" and event.data["service"] == service and event.data["sent_ns"] >= since}
    missing = [node for node in context.cluster.topology.cluster_nodes if node not in read]
    if missing:
        raise AssertionError(f"the ledger of {service} could not be read through {', '.join(missing)}")
    assert_promise(context, "same on every node")


@then(phrase(r"the nodes read different things of <service>"))
def reads_differ(context: ScenarioContext, service: str) -> None:
    context.cluster.append_client.read_back(service)
    if not context.judge.is_violated("same on every node"):
        raise AssertionError(f"same on every node: {context.judge.check('same on every node').reason}")
