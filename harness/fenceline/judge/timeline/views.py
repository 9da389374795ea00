"""What the members reported about the membership and their quorum."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import replace
from itertools import takewhile

from fenceline.impacts.survivability import has_quorum
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.node_states import ON
from fenceline.model.event import AgentStart, PoweredOff, View
from fenceline.model.impact import Impact

#: A resource manager that has just started may miss a member that Corosync saw for a shorter time.
_ACQUAINTED_NS = to_ns(1.0)
#: After a boot, the cluster software has started within this time.
_START_S = 45.0


def views_during(history: History, node: str, span: Span) -> list[View]:
    """Return the view that ``node`` had at the start of ``span``, if any, and its later ones within the span."""
    before = history.last(View, node, span.start_ns - 1)
    return [*([before] if before else []), *history.of(View, node, span)]


def current_views(history: History, ns: int) -> dict[str, View]:
    """Return the view of each member that was running at ``ns`` and had reported since it booted."""
    views = {}
    for node in history.topology.cluster_nodes:
        view = history.last(View, node, ns)
        if view and history.power_at(node, ns) == ON and not history.of(PoweredOff, node, Span(view.t_ns, ns)):
            views[node] = view
    return views


def _views_since_start(history: History, node: str, ns: int, since_ns: int = 0) -> Iterator[View]:
    """Yield the views of ``node`` from ``ns`` back to the start of its stack, or to ``since_ns`` if that is later."""
    off = history.last(PoweredOff, node, ns)
    views = reversed(views_during(history, node, Span(since_ns, ns)))
    return takewhile(lambda view: view.members and (off is None or view.t_ns > off.t_ns), views)


def stack_started_ns(history: History, node: str, ns: int) -> int:
    """Return since when the cluster software of ``node`` has been running at ``ns``, or ``ns`` if it is not."""
    return min((view.t_ns for view in _views_since_start(history, node, ns)), default=ns)


def with_observed_departures(history: History, impact: Impact, ns: int) -> Impact:
    """Return ``impact`` with only those nodes as ``left`` that are out of the cluster at ``ns``.

    A member that is still stopping, or has already rejoined a peer, takes part in a partition like any other.
    """
    joined = {
        node for node in impact.left if any(len(view.members) > 1 for view in _views_since_start(history, node, ns))
    }
    return replace(impact, left=impact.left - joined)


def is_unknown_to_members(history: History, node: str, ns: int, restarted_ns: Mapping[str, int]) -> bool:
    """Return whether there are quorate members at ``ns``, and none has seen ``node`` since its own stack started.

    They then have to fence it before they start anything (``startup-fencing`` in Pacemaker Explained).
    ``restarted_ns`` says when the resource manager alone last restarted on a member, which no view shows.
    """
    others = [other for other, view in current_views(history, ns).items() if view.quorate and other != node]
    is_known = (_has_met(history, other, node, ns, restarted_ns.get(other, 0)) for other in others)
    return node in history.topology.cluster_nodes and bool(others) and not any(is_known)


def _has_met(history: History, member: str, node: str, ns: int, since_ns: int) -> bool:
    """Return whether the stack of ``member`` knows ``node``. It may have missed one that left again at once."""
    seen_ns, until_ns, was_absent, has_left = 0, ns + 1, False, False
    for view in _views_since_start(history, member, ns, since_ns):  # the latest first
        if node in view.members:
            seen_ns, has_left = seen_ns + until_ns - view.t_ns, has_left or was_absent
        until_ns, was_absent = view.t_ns, node not in view.members
    return seen_ns >= _ACQUAINTED_NS if has_left else seen_ns > 0


def was_member(history: History, node: str, span: Span) -> bool:
    """Return whether ``node`` saw itself in a membership after the start of ``span``. A remote node need only boot.

    Corosync starts with a membership of its own node alone, which counts only if it has quorum.
    """
    span = span.widened(-1)
    if node not in history.topology.cluster_nodes:
        return bool(history.of(AgentStart, node, span))
    views = history.of(View, node, span)
    return any(node in view.members and (view.quorate or len(view.members) > 1) for view in views)


def returned_ns(history: History, node: str, since_ns: int) -> int:
    """Return when ``node`` was working again after a power-on at or after ``since_ns``, or FOREVER.

    A member is working when it is quorate. Any other machine is working when its guest agent has started.
    """
    booted = Span(min(first_ns(history.boots(node, Span(since_ns))) + 1, FOREVER))
    if node in history.topology.cluster_nodes:
        return first_ns(view for view in history.of(View, node, booted) if view.quorate)
    return first_ns(history.of(AgentStart, node, booted))


def back_ns(history: History, node: str, since_ns: int) -> int:
    """Return when ``node`` was back after a power-on at or after ``since_ns``, or FOREVER.

    That is before it is working again, if only a setting keeps it out: its software is not enabled at boot, or waits.
    """
    topology, boot_ns = history.topology, first_ns(history.boots(node, Span(since_ns)))
    booted_ns = first_ns(history.of(AgentStart, node, Span(boot_ns)))
    if node not in topology.cluster_nodes or not topology.stack.is_known:
        return booted_ns
    delay_s = topology.fencing.sbd.delay_start if topology.fencing.sbd else 0.0
    overdue_ns = min(booted_ns + to_ns(_START_S + delay_s), FOREVER)
    started_ns = first_ns(view for view in history.of(View, node, Span(boot_ns)) if view.members)
    is_overdue = topology.has_virtual_hardware and started_ns > overdue_ns
    return min(joined_ns(history, node, boot_ns + 1), overdue_ns if is_overdue else FOREVER)


def joined_ns(history: History, node: str, since_ns: int) -> int:
    """Return when the member ``node`` next had quorum or a majority, or was a VRRP router in any state.

    If enough members for that run but do not come together, return when they should have.
    """
    topology = history.topology
    majority = len(topology.cluster_nodes) // 2 + 1
    views = (view for view in history.of(View, node, Span(since_ns)) if view.quorate or len(view.members) >= majority)
    states = (each for each in history.decisions if (each.kind, each.node) == ("vrrp.state", node))
    met_ns = min(first_ns(views), first_ns(each for each in states if each.t_ns > since_ns))
    for view in history.of(View, during=Span(since_ns, met_ns)):
        running = frozenset(name for name, each in current_views(history, view.t_ns).items() if each.members)
        may_start = not topology.stack.quorum.wait_for_all and has_quorum(topology, Impact(), running)
        if node in running and (may_start or len(running) >= majority):
            return min(met_ns, view.t_ns + to_ns(_START_S))
    return met_ns


def was_loss_detected(history: History, node: str, span: Span) -> bool:
    """Return whether, within ``span``, a member lacked ``node`` or ``node`` lacked another member.

    Return True if a member never reported its membership. The span is extended by the failure detection timeout,
    because a node that is fenced at its end is dropped only after that time.
    """
    members = frozenset(history.topology.cluster_nodes)
    span = span.widened(after_ns=to_ns(history.topology.stack.member_timeout_s))
    for member in history.topology.cluster_nodes:
        views, expected = views_during(history, member, span), members if member == node else {node}
        if not views or any(not expected <= view.members for view in views):
            return True
    return False
