"""Remote nodes whose members have no quorum: they have no vote, and run what the member with their connection says."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import ON, QUORUM, Edge, Ended, History, Interval
from fenceline.judge.remotes import holder


def unled(history: History, lacking: Iterable[Interval]) -> list[Interval]:
    """When each remote node was without quorum, as its members were, that is ``lacking``: the one that had its
    connection lost it while it went on, and no other one had it. Where nobody knows who had the connection, all did.

    Who boots has no connection yet, and who can't reach the remote node can stop nothing there.
    """
    lost = [without for without in lacking if any(
        quorate.value and quorate.ended is Ended.RELEASED and quorate.end is not None
        and quorate.end.latest_ns == without.start.latest_ns for quorate in history.quorum.get(without.node, ()))]
    found, told = [], set()
    for remote in history.topology.nodes_with("remote"):
        for without in lost:
            owner, _ = holder(history, remote, without.start.latest_ns)
            begin_ns = _all_since(history, lost, without) if owner is None else without.start.latest_ns
            if (begin_ns is None or owner not in (None, without.node) or not _is_reached(history, remote, begin_ns)
                    or (remote, begin_ns) in told):
                continue
            told.add((remote, begin_ns))
            end_ns = min((ns for ns in (_end_ns(history, without), history.first_quorate_ns(begin_ns)) if ns is not None),
                         default=None)
            if end_ns is None or end_ns > begin_ns:
                end = None if end_ns is None else Edge(end_ns, end_ns)
                found.append(Interval(remote, QUORUM, Edge(begin_ns, begin_ns, without.start.event), end,
                                      Ended.OPEN if end is None else Ended.RELEASED, value=False))
    return found


def _all_since(history: History, lost: Iterable[Interval], without: Interval) -> int | None:
    """Since when (ns) all members had lost it, ``without`` as the last one; None where one had not, or was away."""
    ns = without.start.latest_ns
    for node in history.topology.cluster_nodes:
        if history.power_at(node, ns) != ON or not any(one.node == node and one.covers(ns) for one in lost):
            return None
    return ns


def _is_reached(history: History, remote: str, ns: int) -> bool:
    return not any(record.is_active(ns) and (
        remote in record.impact.lost | record.impact.left | record.impact.unfit
        or any(remote == other for _, other in record.impact.unreached)) for record in fault_records(history))


def _end_ns(history: History, without: Interval) -> int | None:
    """When (ns) its node had quorum again, or did not execute any more."""
    stops = [one.end.latest_ns for one in history.running_intervals(without.node)
             if one.end is not None and one.end.latest_ns > without.start.latest_ns]
    return min([*stops, *([without.end.latest_ns] if without.end is not None else [])], default=None)
