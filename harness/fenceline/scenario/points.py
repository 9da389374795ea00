"""The points of a course at which something more may be done: those events of a run's log after which the cluster may
take another turn. Sweeps go by them, and the sentence "at every moment between ..."."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from fenceline.model.event import Event

#: What makes a point: what machines, disks, members, fencing devices and addresses do; not what repeats all the time.
KINDS = frozenset({
    "power.on", "power.off", "power.paused", "power.resumed", "link.down", "link.up", "arp.sent", "arp", "mount",
    "address", "listen", "quorum", "drbd.role", "drbd.connection", "drbd.disk", "agent.start", "bmc.request",
    "bmc.done", "outlet", "write", "fault.injected", "fault.healed"})
#: s after its point that something is done: the world has seen the event, and done nothing about it yet.
JUST_AFTER = 1e-6


def between(events: Sequence[Event], start_ns: int, stop_ns: int) -> Iterator[tuple[int, Event]]:
    """The points from ``start_ns`` to ``stop_ns``, each of another time, with their numbers in the log (from 1); of
    writes to a disk in a row only the first."""
    seen: set[int] = set()
    writer = None
    for number, event in enumerate(events, 1):
        if event.kind not in KINDS or not start_ns <= event.t_ns <= stop_ns or event.t_ns in seen:
            continue
        if event.kind == "write" and writer == event.node:
            continue
        writer = event.node if event.kind == "write" else None
        seen.add(event.t_ns)
        yield number, event


def spread(found: Sequence[Any], most: int) -> list[Any]:
    """At most ``most`` of ``found`` (0: all), evenly over their order, the first and the last among them."""
    if not most or len(found) <= most:
        return list(found)
    if most == 1:
        return [found[0]]
    return [found[round(number * (len(found) - 1) / (most - 1))] for number in range(most)]
