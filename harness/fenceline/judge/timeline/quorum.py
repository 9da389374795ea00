"""The intervals in which nodes had no quorum, whether or not they knew it."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations, product

from fenceline.impacts.survivability import has_quorum
from fenceline.judge.timeline.fault_records import fault_records, faults_during
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import NEVER, Edge, Ended, Interval, Span, by_start, to_ns
from fenceline.judge.timeline.node_states import QUORUM
from fenceline.judge.timeline.remote_nodes import connection_holder
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.model.event import Event, Power, View
from fenceline.model.impact import Impact


def inquorate_intervals(history: History) -> list[Interval]:
    """Return the intervals in which a member or a remote node was without quorum.

    A member that has no quorum and then claims it in a minority has been without quorum all the time.
    """
    reported = [interval for interval in history.held(QUORUM) if not interval.value]
    merged: list[Interval] = []
    intervals = by_start([*reported, *_false_quorum(history), *_double_quorum(history)])
    for current in sorted(intervals, key=lambda interval: interval.node):
        if not merged or merged[-1].node != current.node or not merged[-1].span.touches(current.span):
            merged.append(current)
        elif current.span.end_ns > merged[-1].span.end_ns:
            merged[-1] = replace(merged[-1], end=current.end)
    return [*merged, *_inquorate_remotes(history, merged)]


def _without_quorum(node: str, span: Span, event: Event | None = None) -> Interval:
    return Interval(
        node, QUORUM, Edge(span.start_ns, span.start_ns, event), Edge(span.end_ns, span.end_ns), value=False
    )


def _views_with_ends(history: History, node: str, power_kind: str) -> Iterator[tuple[Event, Edge]]:
    """Yield each view and each power change of ``power_kind`` of ``node``, with the time of the next one."""
    events = [event for event in history.events_of("quorum", power_kind) if event.node == node]
    events = [event for event in events if not (isinstance(event, Power) and event.baseline)]
    return zip(events, [*map(Edge.of, events[1:]), NEVER], strict=False)


def _false_quorum(history: History) -> Iterator[Interval]:
    """Yield the intervals in which a node claimed quorum that the topology's votes do not give it.

    This includes one of two nodes that claims quorum without having seen the other since it started, although
    ``wait_for_all`` requires it to wait.
    """
    topology, settings = history.topology, history.topology.stack.quorum
    must_wait = settings.wait_for_all and settings.policy == "two_node"
    if settings.last_man_standing:  # its expected votes follow the losses
        return
    for node in topology.cluster_nodes:
        has_seen_all = True
        for view, end in _views_with_ends(history, node, "power.on"):
            if not isinstance(view, View) or not view.members:
                has_seen_all = False  # the machine or its cluster stack restarted
                continue
            has_seen_all = has_seen_all or view.members.issuperset(topology.cluster_nodes)
            impacts = [record.impact for record in faults_during(history, Edge.of(view).span)]
            votes = max((impact.votes for impact in impacts), default=0)
            rules = Impact(votes=votes, two_node=any(impact.two_node for impact in impacts))
            is_justified = has_quorum(topology, rules, view.members) and (has_seen_all or not must_wait)
            if view.quorate and not is_justified:
                yield Interval(node, QUORUM, Edge.of(view), end, value=False)


def _double_quorum(history: History) -> Iterator[Interval]:
    """Yield the intervals in which two disjoint partitions both claimed the quorum device's vote and ran resources.

    The device has only one vote to give, so one partition ran its resources without quorum.
    """
    topology = history.topology
    claims = [
        (Span(view.t_ns, end.earliest_ns), view.members)
        for node in topology.cluster_nodes
        if topology.device_votes
        for view, end in _views_with_ends(history, node, "power.off")
        if isinstance(view, View) and view.quorate
    ]
    resources = history.held_any(all_resource_keys(topology))
    for (span, side), (other_span, other_side) in combinations(claims, 2):
        if not (side.isdisjoint(other_side) and span.overlaps(other_span)):
            continue
        # The two partitions do not learn of the split at the same moment.
        both = (span & other_span).widened(-to_ns(topology.stack.forming_s or 0.0))
        active = {held.node for held in resources if held.certain.overlaps(both)}
        if history.logged(both).length_ns and active & side and active & other_side:
            yield from (_without_quorum(node, both) for node in sorted(side | other_side))


def _inquorate_remotes(history: History, of_members: list[Interval]) -> Iterator[Interval]:
    """Yield the intervals in which remote nodes were without quorum. They follow the holder of their connection.

    That member must have lost quorum while running, and no other member may be quorate. If the holder is unknown, all
    members must have lost quorum. A remote node that a fault has made unreachable does not count, because the cluster
    cannot stop anything there.
    """
    ends = {(held.node, held.span.end_ns) for held in history.quorate() if held.ended is Ended.RELEASED}
    losses = [interval for interval in of_members if (interval.node, interval.span.start_ns) in ends]
    running_losses = history.while_running(losses)
    for remote, loss in product(history.topology.nodes_with("remote"), losses):
        start_ns = loss.span.start_ns
        holder, _ = connection_holder(history, remote, start_ns)
        inquorate = {held.node for held in running_losses if held.span.holds_at(start_ns)}
        is_affected = holder == loss.node if holder else inquorate.issuperset(history.topology.cluster_nodes)
        is_unreachable = any(
            remote in record.impact.unavailable.union(other for _, other in record.impact.unreachable_remotes)
            for record in fault_records(history)
            if record.span.holds_at(start_ns)
        )
        running = first(held.span for held in history.while_running([loss]))
        span = running and running & Span(start_ns, history.first_quorate_ns(start_ns))
        if is_affected and not is_unreachable and span and span.length_ns:
            yield _without_quorum(remote, span, loss.start.event)
