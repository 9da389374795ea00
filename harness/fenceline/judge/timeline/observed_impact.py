"""The impact of the faults, corrected by what the members reported.

A declared impact is a prediction. A node that it lists as gone may be a quorate member, and two members between which
it declares all links dead may still hear each other.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, replace
from itertools import pairwise

from fenceline.impacts.common_impacts import node_evacuated
from fenceline.impacts.survivability import Partition
from fenceline.judge.timeline.fault_records import FaultRecord
from fenceline.judge.timeline.fencings import cut_requests
from fenceline.judge.timeline.history import History, first_ns, once_per_run
from fenceline.judge.timeline.impairment import Impairment, impairments
from fenceline.judge.timeline.intervals import FOREVER, Edge, IntervalSet, Span
from fenceline.judge.timeline.views import current_views
from fenceline.model.event import Power, PoweredOff, Unclean, View
from fenceline.model.impact import Impact

#: Any of these events shows that the guest agents follow the stack's log.
_STACK_LOG_KINDS = ("unclean.watch", "unclean", "start.begin", "stop.begin")


@dataclass(frozen=True, slots=True)
class Situation:
    """A ``span`` with one ``predicted`` impairment, the ``impact`` that the log supports and its quorate partitions."""

    span: Span
    predicted: Impairment
    impact: Impact
    quorate: tuple[Partition, ...]


def situations(history: History, span: Span, confirmed_only: bool = True) -> Iterator[Situation]:
    """Yield the situations during ``span``. See ``impairments`` for ``confirmed_only``."""
    for impairment in impairments(history, span, confirmed_only=confirmed_only):
        within = impairment.span
        changes = {event.t_ns for cls in (View, Power) for event in history.of(cls, during=within)}
        changes |= {wish.start_ns for node in impairment.impact.victims for wish in _unclean_times(history, node)}
        changes |= {fault.confirmed_ns for fault in impairment.faults if fault.impact.left and fault.confirmed_ns}
        inner = sorted(ns for ns in changes if within.start_ns < ns < within.end_ns)
        for start_ns, end_ns in pairwise([within.start_ns, *inner, within.end_ns]):
            yield _situation(history, impairment, Span(start_ns, end_ns))


def _situation(history: History, predicted: Impairment, span: Span) -> Situation:
    impact, views = predicted.impact, current_views(history, span.start_ns)
    quorate = {node: view for node, view in views.items() if _has_quorum(view, views, predicted)}
    present = frozenset(quorate) - predicted.down

    def are_connected(sender: str, receiver: str) -> bool:
        return {sender, receiver} <= present and sender in views[receiver].members and receiver in views[sender].members

    observed = replace(
        impact,
        lost=impact.lost - present,
        left=impact.left - present,
        dead_links=frozenset(link for link in impact.dead_links if not are_connected(*link[1:])),
        # A victim that cannot be fenced blocks the cluster only once the cluster wants to fence it.
        victims=frozenset(node for node in impact.victims if _unclean_times(history, node).holds_at(span.start_ns)),
    )
    for node in sorted(present):
        if any(_is_stopping(history, fault, node, span.start_ns) for fault in predicted.faults):
            observed |= node_evacuated(history.topology, node)
    partitions = dict.fromkeys(quorate[node].members & present for node in sorted(present))
    return Situation(span, predicted, observed, tuple(partitions))


def _is_stopping(history: History, fault: FaultRecord, node: str, ns: int) -> bool:
    """Return whether ``fault`` has asked ``node`` to leave, and its stack has not stopped by ``ns``."""
    if node not in fault.impact.left.intersection(fault.begin.targets) or ns >= (fault.confirmed_ns or FOREVER):
        return False
    since = Span(fault.begin.t_ns, ns)
    return not history.of(PoweredOff, node, since) and all(view.members for view in history.of(View, node, since))


def _has_quorum(view: View, views: dict[str, View], predicted: Impairment) -> bool:
    """Return whether ``view`` claims quorum and is up to date. A node whose stack hangs keeps its last view."""
    peers = [views[node] for node in view.members & views.keys() if node != view.node]
    if not view.quorate or any(peer.members and view.node not in peer.members for peer in peers):
        return False
    is_vouched_for = any(peer.quorate and peer.node not in predicted.impact.lost for peer in peers)
    losing_faults = (fault for fault in predicted.faults if view.node in fault.impact.lost)
    return is_vouched_for or all(fault.begin.t_ns < view.t_ns for fault in losing_faults)


@once_per_run
def _unclean_times(history: History, node: str) -> IntervalSet:
    """Return the times from each wish to fence ``node`` until it stopped. Return all times if wishes are not logged."""
    if not any(map(history.has, _STACK_LOG_KINDS)):
        return IntervalSet([Span()])
    wishes = [*(event for event in history.of(Unclean) if event.target == node), *cut_requests(history, node)]
    return IntervalSet(
        Span(Edge.of(wish).earliest_ns, first_ns(history.of(PoweredOff, node, Span(wish.t_ns)))) for wish in wishes
    )
