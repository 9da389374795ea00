"""The connections to Pacemaker remote nodes.

A remote node that some members cannot reach stays healthy as long as the member that holds its connection reaches it.
There is then no reason to fence it.
"""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History, resource_keys
from fenceline.model.event import Event
from fenceline.model.impact import Impact

#: The time that Pacemaker takes to give up a remote connection. It tries to move, stop and start the connection, and
#: then fences the node (measured: 107 s).
CONNECTION_TIMEOUT_S = 120.0
#: The time to connect to a remote node that has booted: twice the ``reconnect_interval`` that Fenceline configures.
_RECONNECT_S = 10.0


def without_connected_remotes(history: History, impact: Impact, begin_ns: int, end_ns: int) -> Impact:
    """Remove from ``impact.victims`` (nodes that may be fenced) the remote nodes whose connection was unaffected."""
    remotes = {remote for _, remote in impact.unreachable_remotes}
    connected = {remote for remote in remotes if _stayed_connected(history, remote, impact, begin_ns, end_ns)}
    return replace(impact, victims=impact.victims - connected) if connected else impact


def _stayed_connected(history: History, remote: str, impact: Impact, begin_ns: int, end_ns: int) -> bool:
    """Return whether a member that reaches ``remote`` held the connection when the fault began, and stayed up.

    If the connection may have had to move, return False: the cluster is not blamed for what the log does not show.
    """
    owner, since_ns = connection_holder(history, remote, begin_ns)
    if owner is None or (owner, remote) in impact.unreachable_remotes:
        return False
    # "cost" is the key under which the event carries the fault's ``Impact``, and "unfit" is its ``ineligible``.
    earlier_impacts = (
        event.data.get("cost") or {} for event in history.events_of("fault.begin") if event.t_ns < begin_ns
    )
    if any(owner in earlier.get(key, ()) for earlier in earlier_impacts for key in ("lost", "left", "unfit")):
        return False
    return not any(
        _is_gone(event, owner)
        for event in history.events_of("power.off", "power.paused", "quorum")
        if since_ns <= event.t_ns <= end_ns
    )


def connection_holder(history: History, remote: str, at_ns: int) -> tuple[str | None, int]:
    """Return the member that held the connection to ``remote`` in the last status before ``at_ns``, and that time."""
    for event in reversed([event for event in history.events_of("state") if event.t_ns < at_ns]):
        for resource in event.data.get("resources", ()):
            if resource["name"] == remote and resource["active"] and len(resource["nodes"]) == 1:
                return resource["nodes"][0], event.t_ns
    return None, at_ns


def is_fenced_and_not_back(history: History, remote: str, at_ns: int) -> bool:
    """Return whether ``remote`` was fenced, has only just booted at ``at_ns``, and shows no sign of a new connection.

    The cluster then knows that the node runs nothing, and has no reason to fence it again.
    """
    fenced_ns = max(
        (event.t_ns for event in history.fencing_events() if event.node == remote and event.t_ns < at_ns), default=None
    )
    if fenced_ns is None or any(
        event.node == remote and fenced_ns < event.t_ns < at_ns - _RECONNECT_S * SECOND
        for event in history.events_of("agent.start")  # Fenceline's agent in the guest starts at each boot
    ):
        return False
    owner, status_ns = connection_holder(history, remote, at_ns)
    is_reconnected = owner is not None and status_ns > fenced_ns
    has_started_resource = any(
        held.node == remote and held.start.latest_ns > fenced_ns
        for service in history.topology.services.values()
        for key in resource_keys(service)
        for held in history.facts.get(key, ())
    )
    return not (is_reconnected or has_started_resource)


def _is_gone(event: Event, node: str) -> bool:
    return event.node == node and (event.kind != "quorum" or node not in event.data["members"])
