"""Remote nodes, which run services but have no vote. One member holds the connection to each.

A remote node that some members cannot reach stays healthy as long as the member that holds its connection reaches it.
"""

from __future__ import annotations

from fenceline.judge.timeline.fencings import fencing_events
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span, to_ns
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.model.event import AgentStart, FaultBegin, Paused, PoweredOff, Status, View
from fenceline.model.impact import Impact


def connection_holder(history: History, remote: str, at_ns: int) -> tuple[str | None, int]:
    """Return the member that held the connection to ``remote`` in the last status before ``at_ns``, and that time."""
    for status in reversed(history.of(Status, during=Span(end_ns=at_ns - 1))):
        for resource in status.resources:
            if resource["name"] == remote and resource["active"] and len(resource["nodes"]) == 1:
                return resource["nodes"][0], status.t_ns
    return None, at_ns


def stayed_connected(history: History, remote: str, impact: Impact, span: Span) -> bool:
    """Return whether a member that reaches ``remote`` under ``impact`` held the connection throughout ``span``.

    If the connection may have had to move, return False: the cluster is not blamed for what the log does not show.
    """
    holder, since_ns = connection_holder(history, remote, span.start_ns)
    if holder is None or (holder, remote) in impact.unreachable_remotes:
        return False
    earlier_faults, held = history.of(FaultBegin, during=Span(end_ns=span.start_ns - 1)), Span(since_ns, span.end_ns)
    was_unavailable = any(holder in fault.impact.unavailable for fault in earlier_faults)
    has_stopped = any(history.of(cls, holder, held) for cls in (PoweredOff, Paused))
    has_left = any(holder not in view.members for view in history.of(View, holder, held))
    return not (was_unavailable or has_stopped or has_left)


def is_fenced_and_not_back(history: History, remote: str, at_ns: int) -> bool:
    """Return whether ``remote`` was fenced, has only just booted at ``at_ns``, and shows no sign of a new connection.

    The cluster then knows that the node runs nothing, and has no reason to fence it again.
    """
    earlier = fencing_events(history, remote, Span(end_ns=at_ns - 1))
    if not earlier:
        return False
    fenced_ns, topology = earlier[-1].t_ns, history.topology
    had_time = history.of(AgentStart, remote, Span(fenced_ns + 1, at_ns - to_ns(topology.stack.remote_reconnect_s) - 1))
    holder, status_ns = connection_holder(history, remote, at_ns)
    is_reconnected = holder is not None and status_ns > fenced_ns
    resources = history.held_any(all_resource_keys(topology), remote)
    return not (had_time or is_reconnected or any(held.start.latest_ns > fenced_ns for held in resources))
