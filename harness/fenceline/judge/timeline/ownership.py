"""Ownership intervals, in which one node ran all resources of a service, and the interruptions between them."""

from __future__ import annotations

from dataclasses import dataclass
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History, first, once_per_run, times_of
from fenceline.judge.timeline.intervals import FOREVER, Ended, Interval, Span, by_start
from fenceline.judge.timeline.resource_actions import action_begun, resource_names
from fenceline.judge.timeline.resources import ownership_keys
from fenceline.model.event import Event

#: A node that held all resources for less than this was still starting: an application may open its port twice.
#: Ownership at the moment when the cluster was reported ready always counts, because a scenario may begin at once.
MIN_OWNERSHIP_NS = SECOND


@dataclass(frozen=True, slots=True)
class Interruption:
    """A ``span`` in which no node ran all resources of ``service``.

    Attributes:
        old_owner: The node that owned the service before.
        new_owner: The node that owned it afterwards, or None if it never ran again in this log.
        owned_since_ns: When ``old_owner`` had acquired the service.
        moving_since_ns: When the move that brought the service to ``old_owner`` had begun.
        how: How ``old_owner`` lost the service.
        event: The event that shows the loss.
    """

    service: str
    span: Span
    old_owner: str
    new_owner: str | None
    owned_since_ns: int
    moving_since_ns: int
    how: Ended
    event: Event | None

    @property
    def start_ns(self) -> int:
        """When the old owner lost the service."""
        return self.span.start_ns

    @property
    def is_in_place(self) -> bool:
        """Whether the service continued on the same node."""
        return self.new_owner == self.old_owner


@once_per_run
def ownership_intervals(history: History, service: str, node: str) -> tuple[Interval, ...]:
    """Return the intervals in which ``node`` was running and held all resources of ``service``."""
    keys = ownership_keys(history.topology, service)
    pieces = history.running(node) if keys else []
    for key in keys:
        pieces = [smaller for piece in pieces for smaller in piece.during(history.held(key, node))]
    return by_start(
        piece
        for piece in pieces
        if piece.span.length_ns >= MIN_OWNERSHIP_NS or (history.is_ready and history.ready_ns in piece.span)
    )


@once_per_run
def interruptions(history: History, service: str) -> list[Interruption]:
    """Return the interruptions of a single-node ``service`` after the cluster was ready, going by the timestamps.

    An incomplete attempt to start the service belongs to the same interruption.
    """
    nodes = history.topology.service_nodes if history.topology.services[service].active == "one" else ()
    owned = by_start(interval for node in nodes for interval in ownership_intervals(history, service, node))
    result, current = [], first(owned)
    owned_since_ns = moving_since_ns = owned[0].span.start_ns if owned else 0
    while current is not None and current.ended is not Ended.OPEN:
        lost_ns = current.span.end_ns
        remaining = [interval for interval in owned if interval.span.end_ns > lost_ns]
        # Of several nodes that have the service already, the last to acquire it is the owner.
        following = first([held for held in remaining if held.span.holds_at(lost_ns)][::-1] or remaining)
        span = Span(lost_ns, max(following.span.start_ns, lost_ns) if following else FOREVER)
        new_owner = following.node if following else None
        if span.length_ns or new_owner != current.node:
            lost = current.ended, current.end.event
            result.append(Interruption(service, span, current.node, new_owner, owned_since_ns, moving_since_ns, *lost))
        if following and following.node != current.node:
            owned_since_ns, moving_since_ns = following.span.start_ns, lost_ns
        current = following
    return [interruption for interruption in result if interruption.start_ns >= history.ready_ns]


def instance_interruptions(history: History, service: str, node: str) -> list[Interruption]:
    """Return the interruptions on ``node`` of a ``service`` that is active on all nodes."""
    result = []
    for owned, following in pairwise([*ownership_intervals(history, service, node), None]):
        if owned and owned.ended is not Ended.OPEN and owned.span.end_ns >= history.ready_ns:
            span = Span(owned.span.end_ns, following.span.start_ns if following else FOREVER)
            since_ns, new_owner = owned.span.start_ns, node if following else None
            result.append(
                Interruption(service, span, node, new_owner, since_ns, since_ns, owned.ended, owned.end.event)
            )
    return result


def interruptions_during(history: History, service: str, span: Span) -> list[Interruption]:
    """Return the interruptions of ``service`` that touch ``span``."""
    return [interruption for interruption in interruptions(history, service) if interruption.span.touches(span)]


def resource_intervals(history: History, service: str, node: str | None = None) -> list[Interval]:
    """Return the intervals in which ``node``, or any node, held one of the resources of ``service``."""
    return history.held_any(ownership_keys(history.topology, service), node)


def owner_at(history: History, service: str, ns: int) -> str | None:
    """Return the node that held all resources of ``service`` at ``ns``, going by the timestamps."""
    keys = ownership_keys(history.topology, service)
    nodes = history.topology.service_nodes if keys else ()
    return first(node for node in nodes if all(times_of(history.held(key, node)).holds_at(ns) for key in keys))


def last_holder(history: History, service: str, ns: int) -> str:
    """Return the node that last held a resource of ``service`` by ``ns``, or "" if none has."""
    earlier = [held for held in resource_intervals(history, service) if held.span.start_ns <= ns]
    latest = max(earlier, key=lambda held: (min(held.span.end_ns, ns), held.key[0] != "listen"), default=None)
    return latest.node if latest else ""


def stop_begun_ns(history: History, interruption: Interruption) -> int:
    """Return when the cluster began to stop the service, or when the stop was observed if that is not reported.

    The two may be far apart: an application that ignores SIGTERM keeps serving until it is killed.
    """
    names = resource_names(history.topology, [interruption.service])
    owned = Span(interruption.owned_since_ns, interruption.start_ns)
    begun = action_begun(history, "stop.begin", interruption.old_owner, names, owned)
    return min(begun.latest_ns if begun else FOREVER, interruption.start_ns)
