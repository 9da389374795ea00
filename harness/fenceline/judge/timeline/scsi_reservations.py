"""Which nodes could write to a disk with SCSI persistent reservations.

A node that was fenced by removing its key keeps running and keeps its mount, but can do no harm with it. It also keeps
its other resources, in particular its addresses.

A parameter named ``key`` is not a reservation key. It identifies a resource, such as ``("mount", "/srv")``.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from fenceline.judge.timeline.history import Edge, Ended, History, Interval, Key
from fenceline.model.event import Event
from fenceline.model.topology import Topology

_RESERVED: Key = ("reserved", "")


def lockout_intervals(history: History, node: str, luns: Collection[str]) -> list[Interval]:
    """Return the intervals in which the target let ``node`` write to none of ``luns``. Unreserved disks give none."""
    intervals: list[Interval] = []
    locked_luns: set[str] = set()
    since: Edge | None = None
    for event in history.by_kind.get("scsi.key", ()):
        lun = str(event.data["lun"])
        if event.node != node or lun not in luns:
            continue
        if event.data["writes"]:
            locked_luns.discard(lun)
            if since is not None:
                intervals.append(Interval(node, _RESERVED, since, Edge.of(event), Ended.RELEASED))
                since = None
        else:
            locked_luns.add(lun)
            if since is None and locked_luns == set(luns):
                since = Edge.of(event)
    return intervals if since is None else [*intervals, Interval(node, _RESERVED, since)]


def locked_out_nodes(events: Iterable[Event]) -> dict[str, int]:
    """Return the nodes that are still locked out of their disks at the end of ``events``, and since when.

    Such a node cannot take anything over. A node that has rebooted is not included, because it registers a new key
    itself.
    """
    last = {str(event.node): event for event in events if event.kind in ("scsi.key", "power.on", "power.off")}
    return {node: event.t_ns for node, event in last.items() if event.kind == "scsi.key" and not event.data["writes"]}


def is_refused(history: History, write: Event) -> bool:
    """Return whether the target refused ``write`` because the node's key had been removed."""
    if not history.by_kind.get("scsi.key"):
        return False
    first_ns = write.t_ns - write.late_ns
    return any(
        gap.start.earliest_ns <= write.t_ns and (gap.end is None or first_ns <= gap.end.latest_ns)
        for gap in lockout_intervals(history, str(write.node), {str(write.data.get("lun"))})
    )


def writable_pieces(history: History, key: Key, intervals: Iterable[Interval]) -> tuple[Interval, ...]:
    """Return the pieces of ``intervals`` in which the nodes could do harm by holding ``key``.

    For a mount, or an application with data on a disk, those are the pieces in which the node could write to that disk.
    """
    intervals = tuple(intervals)
    luns = _disks_under(history.topology, key) if history.by_kind.get("scsi.key") else frozenset()
    if not luns:
        return intervals
    pieces = [
        piece
        for interval in intervals
        for piece in _subtract(interval, lockout_intervals(history, interval.node, luns))
    ]
    return tuple(sorted(pieces, key=lambda piece: (piece.start.latest_ns, piece.node)))


def _subtract(interval: Interval, gaps: Iterable[Interval]) -> Iterable[Interval]:
    """Yield the pieces of ``interval`` outside the sorted ``gaps``."""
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
    """Return the disks that hold the data of the resource with ``key``."""
    kind, target = key
    for service in topology.services.values():
        filesystems = service.filesystems
        if kind == "mount":
            filesystems = tuple(filesystem for filesystem in filesystems if filesystem.mountpoint == target)
        elif kind != "listen" or target not in [daemon.port for daemon in service.daemons]:
            continue
        if filesystems:
            return frozenset(disk for filesystem in filesystems for disk in filesystem.disks.values())
    return frozenset()
