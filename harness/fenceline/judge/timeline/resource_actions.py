"""When the cluster stack began to start or stop a resource, which may be long before the effect is observed."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History
from fenceline.model.event import Event
from fenceline.model.topology import Resource


def action_begin_event(
    history: History, kind: str, node: str, resources: Iterable[tuple[str, Resource]], since_ns: int, observed_ns: int
) -> Event | None:
    """Return the first event by which ``node`` began the action whose effect was observed at ``observed_ns``.

    Args:
        history: The log.
        kind: "start.begin" or "stop.begin".
        node: The node that ran the action.
        resources: Pairs of service name and resource. Any resource matches if there are none (as for a replica), or if
            the stack's name for one of them is unknown.
        since_ns: The earliest time to consider. The search also goes back no further than the action timeout.
        observed_ns: When the effect was observed.
    """
    topology = history.topology
    names = {topology.stack.resource_of(topology, service, resource) for service, resource in resources} or {None}
    since_ns = max(since_ns, observed_ns - round(topology.stack.action_timeout_s * SECOND))
    for event in history.events_of(kind):
        is_in_span = since_ns <= event.t_ns and event.t_ns - event.late_ns <= observed_ns
        if event.node == node and is_in_span and (None in names or event.data["resource"] in names):
            return event
    return None
