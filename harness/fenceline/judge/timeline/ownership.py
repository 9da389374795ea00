"""Ownership intervals, in which one node ran all resources of a service, and the interruptions between them."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import cast

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import OFF, PAUSED, Ended, History, Interval, Key, resource_keys
from fenceline.model.event import Event

#: A node that held all resources for less than this was still starting: an application may open its port twice.
#: Ownership at the moment when the cluster was reported ready always counts, because a scenario may begin at once (in
#: virtual time, at exactly that instant).
MIN_OWNERSHIP_NS = SECOND


class LostBy(StrEnum):
    """The way in which a node stopped owning a service."""

    RELEASED = "released"  # it released a resource
    OFF = "off"  # its machine stopped
    PAUSED = "paused"  # its machine's CPUs stopped
    UNKNOWN = "unknown"  # its guest agent restarted, so the time in between was not observed


@dataclass(frozen=True, slots=True)
class Interruption:
    """A time in which no node ran all resources of ``service``.

    Attributes:
        old_owner: The node that owned the service until ``begin_ns``.
        new_owner: The node that owned it from ``end_ns`` on. Both are None if it never ran again in this log.
        owned_since_ns: When ``old_owner`` had acquired the service.
        moving_since_ns: When the move that brought the service to ``old_owner`` had begun.
        how: How ``old_owner`` lost the service.
        events: The events that show the loss.
    """

    service: str
    old_owner: str
    new_owner: str | None
    owned_since_ns: int
    moving_since_ns: int
    begin_ns: int
    end_ns: int | None
    how: LostBy
    events: tuple[Event, ...]

    @property
    def required_end_ns(self) -> int:
        """The end of an interruption that is known to have a ``new_owner``."""
        assert self.end_ns is not None, "the interruption never ended"
        return self.end_ns

    def overlaps(self, begin_ns: int, end_ns: int) -> bool:
        """Return whether the interruption overlaps the span."""
        return self.begin_ns <= end_ns and (self.end_ns or end_ns) >= begin_ns


def ownership_keys(history: History, service: str) -> list[Key]:
    """Return the keys (addresses, mounts and listening ports) that a node must hold to own ``service``.

    A key that two services share, such as a port, is left out. So is an application that runs on every member.
    """
    topology = history.topology
    uses = Counter(key for other in topology.services.values() for key in set(resource_keys(other)))
    kinds = ("address",) if topology.stack.runs_everywhere else ("address", "mount", "listen")
    return [key for key in resource_keys(topology.services[service]) if uses[key] == 1 and key[0] in kinds]


#: How an ownership interval ended, and the events that show it.
_End = tuple[LostBy, tuple[Event, ...]]


def interruptions(history: History, service: str) -> Iterator[Interruption]:
    """Yield each interruption of ``service`` after the cluster was ready, going by the timestamps.

    An incomplete attempt to start the service belongs to the same interruption.
    """
    keys = ownership_keys(history, service)
    if not keys or history.topology.services[service].active == "all":
        return
    ready_ns = history.ready_ns() or history.start_ns
    spans_by_node = {node: _ownership_spans(history, node, keys) for node in history.topology.service_nodes}
    timestamps = sorted(
        {
            ns
            for spans in spans_by_node.values()
            for begin_ns, end_ns, _ in spans
            for ns in (begin_ns, end_ns)
            if ns is not None
        }
    )
    current: tuple[str, int, int] | None = None  # the last owner, its owned_since_ns and its moving_since_ns
    lost: tuple[int, _End] | None = None  # when and how it lost the service, while there is no new owner
    for ns in timestamps:
        if current is not None and lost is None:
            span = next((span for span in spans_by_node[current[0]] if span[1] == ns and span[0] < ns), None)
            if span is None or any(other[0] == ns for other in spans_by_node[current[0]]):
                continue
            lost = ns, span[2]
        owners = [
            (node, begin_ns)
            for node, spans in spans_by_node.items()
            for begin_ns, end_ns, _ in spans
            if begin_ns <= ns and (end_ns is None or ns < end_ns)
        ]
        if not owners:
            continue
        node, begin_ns = max(owners, key=lambda candidate: candidate[1])
        if current is not None and lost is not None and lost[0] >= ready_ns:
            old_owner, owned_since_ns, moving_since_ns = current
            lost_ns, (how, events) = lost
            yield Interruption(
                service, old_owner, node, owned_since_ns, moving_since_ns, lost_ns, max(begin_ns, lost_ns), how, events
            )
        if current is None or current[0] != node:
            current = node, begin_ns, lost[0] if lost is not None else begin_ns
        lost = None
    if current is not None and lost is not None and lost[0] >= ready_ns:
        old_owner, owned_since_ns, moving_since_ns = current
        lost_ns, (how, events) = lost
        yield Interruption(service, old_owner, None, owned_since_ns, moving_since_ns, lost_ns, None, how, events)


def first_owned_ns(history: History, service: str) -> int | None:
    """Return when a node first owned ``service`` once the cluster was ready, or None if none ever did."""
    keys, ready_ns = ownership_keys(history, service), history.ready_ns() or history.start_ns
    return min(
        (
            max(since_ns, ready_ns)
            for node in history.topology.service_nodes
            for since_ns, lost_ns, _ in _ownership_spans(history, node, keys)
            if lost_ns is None or lost_ns >= ready_ns
        ),
        default=None,
    )


def was_interrupted(history: History, service: str, begin_ns: int, end_ns: int) -> bool:
    """Return whether a resource of ``service`` was stopped during the span, so that it had to be started."""
    return any(interruption.overlaps(begin_ns, end_ns) for interruption in interruptions(history, service))


def interruptions_per_node(history: History, service: str) -> list[list[Interruption]]:
    """Return the interruptions of a ``service`` that is active on all nodes, as one list for each node."""
    keys, ready_ns = ownership_keys(history, service), history.ready_ns() or history.start_ns
    per_node = []
    for node in history.topology.service_nodes if keys else ():
        spans = _ownership_spans(history, node, keys)
        restart_times = [*(since_ns for since_ns, _, _ in spans), None][1:]
        per_node.append(
            [
                Interruption(
                    service, node, None if back_ns is None else node, since_ns, since_ns, lost_ns, back_ns, *end
                )
                for (since_ns, lost_ns, end), back_ns in zip(spans, restart_times, strict=True)
                if lost_ns is not None and lost_ns >= ready_ns
            ]
        )
    return per_node


def _ownership_spans(history: History, node: str, keys: list[Key]) -> list[tuple[int, int | None, _End]]:
    """Return (start, end, how it ended) for each interval in which ``node`` was running and held all ``keys``."""
    pieces: list[Interval] = list(history.running_intervals(node))
    spans = [
        (piece.start.latest_ns, piece.end.latest_ns if piece.end else None, _end_of_running(history, node, piece))
        for piece in pieces
    ]
    for key in keys:
        held = [
            (interval.start.latest_ns, interval.end.latest_ns if interval.end else None, _end_of_resource(interval))
            for interval in history.facts.get(key, ())
            if interval.node == node
        ]
        spans = [
            (max(start_ns, held_ns), *_first_end((end_ns, end), (released_ns, release)))
            for start_ns, end_ns, end in spans
            for held_ns, released_ns, release in held
            if (end_ns is None or held_ns < end_ns) and (released_ns is None or start_ns < released_ns)
        ]
    ready_ns = history.ready_ns()
    # A span without an end always meets the first condition.
    return sorted(
        (
            span
            for span in spans
            if (span[1] or history.log_end_ns + MIN_OWNERSHIP_NS) - span[0] >= MIN_OWNERSHIP_NS
            or (ready_ns is not None and span[0] <= ready_ns <= cast(int, span[1]))
        ),
        key=lambda span: span[0],
    )


def _first_end(first: tuple[int | None, _End], second: tuple[int | None, _End]) -> tuple[int | None, _End]:
    return min((first, second), key=lambda end: float("inf") if end[0] is None else end[0])


def _end_of_running(history: History, node: str, piece: Interval) -> _End:
    if piece.end is None:
        return LostBy.UNKNOWN, ()
    value = next(
        (
            interval.value
            for interval in history.power.get(node, ())
            if interval.start.latest_ns == piece.end.latest_ns and interval.value in (OFF, PAUSED)
        ),
        OFF,
    )
    return LostBy.PAUSED if value == PAUSED else LostBy.OFF, piece.events[-1:]


def _end_of_resource(interval: Interval) -> _End:
    how = {Ended.RELEASED: LostBy.RELEASED, Ended.OFF: LostBy.OFF}.get(interval.ended, LostBy.UNKNOWN)
    return how, interval.events[-1:]


def owner_at(history: History, service: str, ns: int) -> str | None:
    """Return the node that held all resources of ``service`` at ``ns``, going by the timestamps."""
    keys = ownership_keys(history, service)
    return next(
        (
            node
            for node in history.topology.service_nodes
            if keys
            and all(
                any(interval.node == node and interval.covers(ns) for interval in history.facts.get(key, ()))
                for key in keys
            )
        ),
        None,
    )
