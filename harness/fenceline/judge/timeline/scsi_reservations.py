"""Which nodes could write to a disk with SCSI persistent reservations.

A node that was fenced by removing its key keeps running and keeps its mount, but can do no harm with it. It also keeps
its other resources, in particular its addresses.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, NEVER, Edge, Ended, Interval, Key, by_start
from fenceline.model.event import DiskWrite, Event, ScsiKey
from fenceline.model.topology import Topology


@once_per_run
def access_intervals(history: History, node: str, luns: frozenset[str]) -> list[Interval]:
    """Return the intervals in which the target let ``node`` write to at least one of ``luns``."""
    intervals = [Interval(node, ("access", ""), Edge(-FOREVER, -FOREVER))]
    locked: set[str] = set()
    for event in (event for event in history.of(ScsiKey, node) if event.lun in luns):
        (locked.discard if event.writes else locked.add)(event.lun)
        has_access = intervals[-1].end is NEVER
        if has_access and locked == luns:
            intervals[-1] = replace(intervals[-1], end=Edge.of(event), ended=Ended.PREEMPTED)
        elif event.writes and not has_access:
            intervals.append(Interval(node, ("access", ""), Edge.of(event)))
    return intervals


def locked_out_nodes(events: Iterable[Event]) -> dict[str, int]:
    """Return the nodes that are still locked out of their disks at the end of ``events``, and since when.

    Such a node cannot take anything over. A node that has rebooted is not included, because it registers a new key
    itself.
    """
    last = {str(event.node): event for event in events if event.kind in ("scsi.key", "power.on", "power.off")}
    return {node: event.t_ns for node, event in last.items() if isinstance(event, ScsiKey) and not event.writes}


def is_refused(history: History, write: DiskWrite) -> bool:
    """Return whether the target may have refused ``write`` because the node's key had been removed."""
    intervals = access_intervals(history, str(write.node), frozenset({write.lun}))
    return not any(interval.includes(Edge.of(write).span.widened(1, 1)) for interval in intervals)


def held_with_access(history: History, key: Key, aliases: Iterable[Key] = ()) -> tuple[Interval, ...]:
    """Return the intervals in which nodes held ``key`` or its ``aliases``, and could write to its disks."""
    luns, intervals = _disks_under(history.topology, key), history.held_any([key, *aliases])
    if not luns or not history.has("scsi.key"):
        return by_start(intervals)
    return by_start(piece for held in intervals for piece in held.during(access_intervals(history, held.node, luns)))


def _disks_under(topology: Topology, key: Key) -> frozenset[str]:
    """Return the disks that hold the data of a mount or an application."""
    return frozenset(
        disk
        for service in topology.services.values()
        for filesystem in service.filesystems
        if key in [("mount", filesystem.mountpoint), *(("listen", daemon.port) for daemon in service.daemons)]
        for disk in filesystem.disks.values()
    )
