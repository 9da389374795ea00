"""Who could write to a shared disk, where that is reserved: a node that was fenced by its key goes on executing, keeps
its mount, and does no harm with it.

What else it has, its addresses above all, is not taken from it.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from fenceline.judge.timeline.history import Edge, Ended, History, Interval, Key
from fenceline.model.event import Event
from fenceline.model.topology import Topology

_RESERVED: Key = ("reserved", "")


def kept_off(history: History, node: str, luns: Collection[str]) -> list[Interval]:
    """When ``node`` could write to none of ``luns``, as their target told; nothing where they are not reserved."""
    found: list[Interval] = []
    barred: set[str] = set()
    since: Edge | None = None
    for event in history.by_kind.get("scsi.key", ()):
        lun = str(event.data["lun"])
        if event.node != node or lun not in luns:
            continue
        if event.data["writes"]:
            barred.discard(lun)
            if since is not None:
                found.append(Interval(node, _RESERVED, since, Edge.of(event), Ended.RELEASED))
                since = None
        else:
            barred.add(lun)
            if since is None and barred == set(luns):
                since = Edge.of(event)
    return found if since is None else [*found, Interval(node, _RESERVED, since)]


def shut_out(events: Iterable[Event]) -> dict[str, int]:
    """The nodes that had been fenced from their disks at the end of ``events`` and went on, without a key and without a
    new start, and since when (ns): such a one can't take anything over. Who started anew asks for a key by itself."""
    last = {str(event.node): event for event in events if event.kind in ("scsi.key", "power.on", "power.off")}
    return {node: event.t_ns for node, event in last.items() if event.kind == "scsi.key" and not event.data["writes"]}


def is_refused(history: History, write: Event) -> bool:
    """Whether the target refused what ``write`` tells of: its node's key had been taken away."""
    if not history.by_kind.get("scsi.key"):
        return False
    first_ns = write.t_ns - write.late_ns
    return any(gap.start.earliest_ns <= write.t_ns and (gap.end is None or first_ns <= gap.end.latest_ns)
               for gap in kept_off(history, str(write.node), {str(write.data.get("lun"))}))


def usable(history: History, key: Key, intervals: Iterable[Interval]) -> tuple[Interval, ...]:
    """The pieces of ``intervals``, when nodes held ``key``, in which they could do harm with it: of a mount, and of a
    daemon with data on a disk, those in which the node could write there."""
    intervals = tuple(intervals)
    luns = _disks_under(history.topology, key) if history.by_kind.get("scsi.key") else frozenset()
    if not luns:
        return intervals
    found = [piece for interval in intervals for piece in _without(interval, kept_off(history, interval.node, luns))]
    return tuple(sorted(found, key=lambda piece: (piece.start.latest_ns, piece.node)))


def _without(interval: Interval, gaps: Iterable[Interval]) -> Iterable[Interval]:
    """``interval`` without the time of ``gaps``, which are in order."""
    start = interval.start
    for gap in gaps:
        if interval.end is not None and gap.start.latest_ns >= interval.end.latest_ns:
            break
        if gap.end is not None and gap.end.latest_ns <= start.latest_ns:
            continue
        if gap.start.latest_ns > start.latest_ns:
            yield Interval(interval.node, interval.key, start, gap.start, Ended.PREEMPTED, interval.value)
        if gap.end is None or (interval.end is not None and gap.end.latest_ns >= interval.end.latest_ns):
            return
        start = gap.end
    yield Interval(interval.node, interval.key, start, interval.end, interval.ended, interval.value)


def _disks_under(topology: Topology, key: Key) -> frozenset[str]:
    """The disks on which what ``key`` means has its data."""
    kind, what = key
    for service in topology.services.values():
        parts = service.filesystems
        if kind == "mount":
            parts = tuple(part for part in parts if part.mountpoint == what)
        elif kind != "listen" or what not in [daemon.port for daemon in service.daemons]:
            continue
        if parts:
            return frozenset(disk for part in parts for disk in part.disks.values())
    return frozenset()
