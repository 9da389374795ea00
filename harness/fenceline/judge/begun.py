"""When the cluster software began to start or stop something, as it says itself: that may be long before it shows."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.core.clock import SECOND
from fenceline.judge.history import History
from fenceline.model.event import Event
from fenceline.model.topology import Resource


def begun(history: History, kind: str, node: str, parts: Iterable[tuple[str, Resource]], since_ns: int,
          shown_ns: int) -> Event | None:
    """The first event of ``kind`` ("start.begin", "stop.begin") by which ``node`` began what showed at ``shown_ns``: of
    one of ``parts`` (service, part of its group), from ``since_ns`` on, and not longer ago than an action may take.
    Where it is not known what the cluster calls them, or there are none (a replica), of anything."""
    topology = history.topology
    names = {topology.stack.resource_of(topology, service, part) for service, part in parts} or {None}
    since_ns = max(since_ns, shown_ns - round(topology.stack.action_timeout_s * SECOND))
    return next((event for event in history.kinds(kind)
                 if event.node == node and since_ns <= event.t_ns and event.t_ns - event.late_ns <= shown_ns
                 and (None in names or event.data["resource"] in names)), None)
