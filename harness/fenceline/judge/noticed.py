"""Whether the members noticed that they were cut off from each other, or that one of them stood still: who was missed
by nobody is no victim of that."""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History
from fenceline.model.impact import Impact
from fenceline.model.common_impacts import member_timeout_s


def was_noticed(history: History, node: str, cut_ns: int, ns: int) -> bool:
    """Whether, between ``cut_ns`` and ``ns``, some member missed ``node``, or that one missed another. True where
    nobody told of the membership. Who is missed for a fencing at ``ns`` itself is so only after the others' patience.
    """
    told = history.by_kind.get("quorum", ())
    members = frozenset(history.topology.cluster_nodes)
    until_ns = ns + round(member_timeout_s(history.topology) * SECOND)
    for member in sorted(members):
        views = [event for event in told if event.node == member and event.t_ns <= until_ns]
        if not views:
            return True
        wanted = members if member == node else {node}
        if any((following is None or following.t_ns >= cut_ns) and not wanted <= set(event.data.get("members") or ())
               for event, following in zip(views, [*views[1:], None], strict=True)):
            return True
    return False


def unmissed(history: History, cost: Impact, begin_ns: int, injected_ns: int | None, over_ns: int | None) -> Impact:
    """``cost``, of a fault from ``begin_ns`` to ``over_ns``, without the members that it let stand still for so short
    that nobody missed them: they went on as they were, and the others had nothing to answer. Who stood still by another
    fault may have any other reason to be missed."""
    if injected_ns is None or over_ns is None:
        return cost
    stood = {event.node for event in history.by_kind.get("power.paused", ())
             if event.node in history.topology.cluster_nodes and begin_ns <= event.t_ns <= injected_ns}
    missed = {event.node for event in history.by_kind.get("power.off", ()) if begin_ns <= event.t_ns <= over_ns}
    missed |= {node for node in stood if was_noticed(history, node, begin_ns, over_ns)}
    return replace(cost, lost=cost.lost - (stood - missed), victims=cost.victims - (stood - missed))
