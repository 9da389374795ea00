"""How long the cluster's operations took: the starts and stops of resources, and the commands of fencings."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from itertools import pairwise

from fenceline.judge.timeline.fencings import fencings
from fenceline.judge.timeline.history import ALWAYS, History, first_ns, once_per_run
from fenceline.judge.timeline.intervals import Edge, Ended, IntervalSet, Span, to_ns
from fenceline.judge.timeline.ownership import resource_intervals
from fenceline.judge.timeline.resource_actions import resource_actions, resource_names
from fenceline.model.event import ConsideredFenced, Decision, DeviceReply, DeviceRequest, PoweredOff, Unclean

ACTIONS = ("start", "stop")


@dataclass(frozen=True, slots=True)
class Operation:
    """The start or stop of one resource. ``span`` ends at FOREVER if it is still in progress."""

    resource: str
    span: Span


@once_per_run
def operations(history: History, service: str, node: str, action: str) -> list[Operation]:
    """Return each ``action`` ("start" or "stop") of a resource of ``service`` on ``node``, in order.

    An operation lasts from the stack's log line until its effect is seen or else its result is logged, the next
    operation begins, or the node is given up. If the stack logs none, it lasts from the effect of the previous
    operation until its own.
    """
    topology, names = history.topology, resource_names(history.topology, [service])
    held = [held for held in resource_intervals(history, service) if held.node == node]
    edges = {
        "start": [(interval.span.start_ns, interval.key) for interval in held],
        "stop": [(interval.span.end_ns, interval.key) for interval in held if interval.ended is Ended.RELEASED],
    }
    begins = resource_actions(history, f"{action}.begin", node, names, ALWAYS)
    if not begins:
        return [
            Operation(str(key[1]), Span(before_ns, ns))
            for (before_ns, _), (ns, key) in pairwise(sorted(edges[action], key=lambda edge: edge[0]))
            if action == "start" and not any(before_ns <= interval.span.end_ns <= ns for interval in held)
        ]
    where = node if topology.services[service].active == "all" else None
    successors = [
        *(event for kind in ACTIONS for event in resource_actions(history, f"{kind}.begin", where, names, ALWAYS)),
        *(wish for wish in history.of(Unclean) if wish.target == node),
        *history.of(PoweredOff, node),
    ]
    successors.sort(key=lambda event: event.t_ns)
    result = []
    for begin in begins:
        start_ns, next_ns = Edge.of(begin).earliest_ns, first_ns(successors[successors.index(begin) + 1 :])
        effects_ns = (ns for ns, key in edges[action] if begin.resource in resource_names(topology, [service], key))
        # In a user's own cluster, the topology may not say which resource has that name.
        ends_ns = [ns for ns in effects_ns if ns >= start_ns] or [
            end.t_ns
            for _, end in logged_operations(history)
            if end and (end.on, end.resource, end.action) == (node, begin.resource, action) and end.t_ns >= start_ns
        ]
        result.append(Operation(begin.resource, Span(start_ns, min([next_ns, *ends_ns]))))
    return result


@once_per_run
def logged_operations(history: History) -> list[tuple[Decision, Decision | None]]:
    """Return (begin, end) for each start, stop, promotion and demotion in the stack's log. None if it has not ended."""
    ended: list[tuple[Decision, Decision | None]] = []
    running: dict[tuple[str, str], Decision] = {}
    for line in history.decisions:
        if line.action not in (*ACTIONS, "promote", "demote") or not line.on:
            continue
        if line.kind == "operation.begin":
            running[line.on, line.resource] = line
        elif line.kind == "operation.end":
            ended.append((running.pop((line.on, line.resource), line), line))
    return ended + [(begin, None) for begin in running.values()]


@once_per_run
def fencing_attempts(history: History, node: str) -> IntervalSet:
    """Return the times in which the cluster tried to fence ``node``.

    Each begins when the cluster has decided to fence and the node's fixed fencing delay has passed. If the stack does
    not log its decisions, it begins with the first request to cut the power.
    """
    delay_ns = to_ns(history.topology.fencing.delay.get(node, 0.0))
    claims = [claim for claim in history.of(ConsideredFenced) if claim.target == node]
    decided = (
        Span(Edge.of(wish).earliest_ns + delay_ns, first_ns(claim for claim in claims if claim.t_ns >= wish.t_ns))
        for wish in history.of(Unclean)
        if wish.target == node
    )
    return IntervalSet([*decided, *(fencing.span for fencing in fencings(history) if fencing.node == node)])


def fencing_commands(history: History, node: str) -> Iterator[Span]:
    """Yield the time from each request of a fencing of ``node`` to the device's reply. Monitors are left out."""
    for request in history.of(DeviceRequest, node):
        if request.action != "status" or fencing_attempts(history, node).holds_at(request.t_ns):
            replies = history.of(DeviceReply, node, Span(request.t_ns))
            yield Span(request.t_ns, first_ns(reply for reply in replies if reply.action == request.action))
