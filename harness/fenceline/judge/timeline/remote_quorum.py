"""The quorum of Pacemaker Remote nodes. They have no vote, and follow the member that holds their connection."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import ON, QUORUM, Edge, Ended, History, Interval
from fenceline.judge.timeline.remote_nodes import connection_holder


def inquorate_remote_intervals(history: History, inquorate_intervals: Iterable[Interval]) -> list[Interval]:
    """Return the intervals in which each remote node was without quorum, given those of the members.

    A remote node is without quorum when the member that holds its connection loses quorum while running, and no other
    member is quorate. If the holder is unknown, all members must have lost quorum. Two cases do not count: a member
    that never had quorum since its boot, because it has no connection yet; and a remote node that a fault has made
    unreachable, because the cluster cannot stop anything there.
    """
    lost = [
        inquorate
        for inquorate in inquorate_intervals
        if any(
            quorate.end is not None and quorate.end.latest_ns == inquorate.start.latest_ns
            for quorate in history.quorum.get(inquorate.node, ())
            if quorate.value and quorate.ended is Ended.RELEASED
        )
    ]
    intervals, seen = [], set()
    for remote in history.topology.nodes_with("remote"):
        for inquorate in lost:
            owner, _ = connection_holder(history, remote, inquorate.start.latest_ns)
            begin_ns = _all_inquorate_since_ns(history, lost, inquorate) if owner is None else inquorate.start.latest_ns
            if begin_ns is None or owner not in (None, inquorate.node):
                continue
            if not _is_reachable(history, remote, begin_ns) or (remote, begin_ns) in seen:
                continue
            seen.add((remote, begin_ns))
            end_ns = min(
                (ns for ns in (_end_ns(history, inquorate), history.first_quorate_ns(begin_ns)) if ns is not None),
                default=None,
            )
            if end_ns is None or end_ns > begin_ns:
                end = None if end_ns is None else Edge(end_ns, end_ns)
                intervals.append(
                    Interval(
                        remote,
                        QUORUM,
                        Edge(begin_ns, begin_ns, inquorate.start.event),
                        end,
                        Ended.OPEN if end is None else Ended.RELEASED,
                        value=False,
                    )
                )
    return intervals


def _all_inquorate_since_ns(history: History, lost: Iterable[Interval], inquorate: Interval) -> int | None:
    """Return when all members had lost quorum, ``inquorate`` being the last. None if one had not, or was down."""
    ns = inquorate.start.latest_ns
    for node in history.topology.cluster_nodes:
        if history.power_at(node, ns) != ON or not any(
            interval.node == node and interval.covers(ns) for interval in lost
        ):
            return None
    return ns


def _is_reachable(history: History, remote: str, ns: int) -> bool:
    return not any(
        record.is_active(ns)
        and (
            remote in record.impact.lost | record.impact.left | record.impact.ineligible
            or any(remote == other for _, other in record.impact.unreachable_remotes)
        )
        for record in fault_records(history)
    )


def _end_ns(history: History, inquorate: Interval) -> int | None:
    """Return when the node of ``inquorate`` regained quorum or stopped running."""
    stops = [
        interval.end.latest_ns
        for interval in history.running_intervals(inquorate.node)
        if interval.end is not None and interval.end.latest_ns > inquorate.start.latest_ns
    ]
    return min([*stops, *([inquorate.end.latest_ns] if inquorate.end is not None else [])], default=None)
