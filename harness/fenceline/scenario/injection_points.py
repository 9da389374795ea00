"""Injection points: the events of a run after which an extra action may change what the cluster does.

``chaos sweep`` repeats a run once for each point, with a second fault right after it. The step "at every moment
between ..." uses them too.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FaultError
from fenceline.model.event import Event
from fenceline.scenario.anchors import Predicate

#: The event kinds that are injection points: changes of machines, disks, membership, fence devices and addresses.
POINT_KINDS = frozenset(
    {
        "power.on",
        "power.off",
        "power.paused",
        "power.resumed",
        "link.down",
        "link.up",
        "arp.sent",  # a gratuitous ARP
        "arp",
        "mount",
        "address",
        "listen",
        "quorum",
        "drbd.role",
        "drbd.connection",
        "drbd.disk",
        "agent.start",  # of Fenceline's guest agent, not of a resource agent
        "bmc.request",
        "bmc.done",
        "outlet",  # a PDU outlet was switched
        "write",  # a node wrote to shared storage
        "fault.injected",
        "fault.healed",
    }
)
#: Seconds from a point to its action: the event has happened, but nothing has reacted to it yet.
ACTION_DELAY_S = 1e-6


def points_between(events: Sequence[Event], start_ns: int, stop_ns: int) -> Iterator[tuple[int, Event]]:
    """Yield (line number from 1, event) for the points from ``start_ns`` to ``stop_ns``.

    Each timestamp gives one point. Of consecutive writes by one node, only the first is a point.
    """
    seen: set[int] = set()
    writer = None
    for number, event in enumerate(events, 1):
        if event.kind not in POINT_KINDS or not start_ns <= event.t_ns <= stop_ns or event.t_ns in seen:
            continue
        if event.kind == "write" and writer == event.node:
            continue
        writer = event.node if event.kind == "write" else None
        seen.add(event.t_ns)
        yield number, event


def sample_evenly(items: Sequence[Any], limit: int) -> list[Any]:
    """Return at most ``limit`` evenly spaced ``items``, including the first and the last. A limit of 0 returns all."""
    if not limit or len(items) <= limit:
        return list(items)
    if limit == 1:
        return [items[0]]
    return [items[round(number * (len(items) - 1) / (limit - 1))] for number in range(limit)]


@dataclass(frozen=True)
class SweepRange:
    """The range of a sweep.

    Attributes:
        first: Matches the event that starts the range, at or after ``since_ns``.
        last: Matches the event that ends the range.
        texts: The step's texts for these two events.
        max_points: The largest number of points to run, or 0 for all.
    """

    first: Predicate
    last: Predicate
    texts: tuple[str, str]
    since_ns: int
    max_points: int

    def points(self, events: Sequence[Event]) -> list[int]:
        """Return the times, in nanoseconds, of the injection points of this range in ``events``.

        Raises:
            FaultError: If one of the two events did not occur, or there is no point between them.
        """
        start = self._first(events, self.first, self.since_ns, self.texts[0])
        stop = self._first(events, self.last, start, self.texts[1])
        times = [event.t_ns for _, event in points_between(events, start, stop)]
        if not times:
            raise FaultError(f"nothing happened between the events {' and '.join(map(repr, self.texts))}")
        return sample_evenly(times, self.max_points)

    @staticmethod
    def _first(events: Sequence[Event], predicate: Predicate, since_ns: int, text: str) -> int:
        for event in events:
            if event.t_ns >= since_ns and predicate(event):
                return event.t_ns
        raise FaultError(f"the event {text!r} did not occur in the scenario")
