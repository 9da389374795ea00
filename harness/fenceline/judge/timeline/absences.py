"""The times in which a machine was seen to be down because of a fault: off, paused, or not yet a member again."""

from __future__ import annotations

from collections.abc import Iterator

from fenceline.judge.timeline.causes import FIRST_ACTION_S, causes_of
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.fencings import fencing_events
from fenceline.judge.timeline.history import History, first_ns, once_per_run
from fenceline.judge.timeline.intervals import IntervalSet, Span, to_ns
from fenceline.judge.timeline.node_states import PAUSED, POWER
from fenceline.judge.timeline.views import back_ns, joined_ns
from fenceline.model.event import NodeEvent, PoweredOff, ScsiKey, View, is_fencing
from fenceline.model.stack import NO_QUORUM


@once_per_run
def absences(history: History) -> dict[str, IntervalSet]:
    """Return the times in which each machine was down. A fencing that no fault justifies is left out."""
    result = {}
    for node in history.topology.nodes:
        stops: list[NodeEvent] = [*history.of(PoweredOff, node)]
        stops += [key for key in history.of(ScsiKey, node) if key.preempted]
        spans = [Span(stop.t_ns, back_ns(history, node, stop.t_ns)) for stop in stops if _has_cause(history, stop)]
        spans += [held.span for held in history.held(POWER, node) if held.value == PAUSED]
        result[node] = IntervalSet([*spans, *_restarts(history, node)])
    return result


def _restarts(history: History, node: str) -> Iterator[Span]:
    """Yield the times from when a fault stopped the cluster software of ``node``, until that had joined again."""
    # A keepalived node also reports no members when its service fails. A fault that spares the service is no cause.
    has_votes = history.topology.stack.quorum is not NO_QUORUM
    for record in fault_records(history):
        victims = record.impact.victims if has_votes or record.impact.disturbed else frozenset()
        if node not in victims | record.impact.left:
            continue
        for stop in (view for view in history.of(View, node, record.span) if not view.members):
            start_ns = first_ns(view for view in history.of(View, node, Span(stop.t_ns)) if view.members)
            # Once the fault is over, only a setting keeps the software from starting.
            has_started = start_ns <= record.span.end_ns + to_ns(FIRST_ACTION_S)
            yield Span(stop.t_ns, joined_ns(history, node, start_ns) if has_started else record.span.end_ns)


def _has_cause(history: History, stop: NodeEvent) -> bool:
    causes, node, ns = causes_of(history), stop.node, stop.t_ns
    if not is_fencing(stop):
        return True
    if causes.targeting_faults(node, ns) or causes.link_degrading_faults(node, ns):
        return True
    for split in causes.splits_against(node, ns):
        # A fencing decides a split. It does not justify that two sides fence each other.
        fenced = {event.node for event in fencing_events(history, during=Span(split.cut_ns, ns)) if event is not stop}
        down_throughout = causes.down_at(split.cut_ns) & causes.down_at(ns)
        if any(side - down_throughout and side.isdisjoint({node, *fenced}) for side in split.sides):
            return True
    return bool(causes.quorum_removing_faults(node, ns))
