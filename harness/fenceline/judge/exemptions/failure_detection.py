"""Whether the members detected a partition or a paused node. An undetected fault makes no node a fencing victim."""

from __future__ import annotations

from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import History
from fenceline.model.common_impacts import member_timeout_s
from fenceline.model.impact import Impact


def was_detected(history: History, node: str, cut_ns: int, ns: int) -> bool:
    """Return whether, between ``cut_ns`` and ``ns``, a member lost ``node`` or ``node`` lost another member.

    Return True if a member never reported its membership. The span is extended by the failure detection timeout,
    because a node that is fenced at ``ns`` is dropped only after that time.
    """
    reports = history.by_kind.get("quorum", ())
    members = frozenset(history.topology.cluster_nodes)
    until_ns = ns + round(member_timeout_s(history.topology) * SECOND)
    for member in sorted(members):
        views = [event for event in reports if event.node == member and event.t_ns <= until_ns]
        if not views:
            return True
        expected = members if member == node else {node}
        if any(
            (following is None or following.t_ns >= cut_ns) and not expected <= set(event.data.get("members") or ())
            for event, following in zip(views, [*views[1:], None], strict=True)
        ):
            return True
    return False


def without_undetected_pauses(
    history: History, impact: Impact, begin_ns: int, injected_ns: int | None, ended_ns: int | None
) -> Impact:
    """Return ``impact`` without the members that the fault paused too briefly for anyone to notice.

    Those members continued as before, and the others had nothing to react to. Only pauses during the injection of this
    fault count: a node that another fault paused may be lost for other reasons.
    """
    if injected_ns is None or ended_ns is None:
        return impact
    paused = {
        event.node
        for event in history.by_kind.get("power.paused", ())
        if event.node in history.topology.cluster_nodes and begin_ns <= event.t_ns <= injected_ns
    }
    detected = {event.node for event in history.by_kind.get("power.off", ()) if begin_ns <= event.t_ns <= ended_ns}
    detected |= {node for node in paused if was_detected(history, node, begin_ns, ended_ns)}
    return replace(impact, lost=impact.lost - (paused - detected), victims=impact.victims - (paused - detected))
