"""What the cluster lacks over the course of a log: as the active faults declare it, and as the log shows it."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable
from dataclasses import dataclass, replace
from itertools import pairwise, takewhile

from fenceline.impacts.common_impacts import machine_lost
from fenceline.judge.timeline.absences import absences
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span
from fenceline.judge.timeline.replica_states import ReplicaStates
from fenceline.judge.timeline.views import current_views
from fenceline.model.event import DrbdDisk, Status
from fenceline.model.impact import Impact


@dataclass(frozen=True, slots=True)
class Impairment:
    """What the cluster lacks during ``span``.

    Attributes:
        impact: The declared impact of the active ``faults``, with the machines that are down and the stale replicas.
        observed: The part of that impact which the log shows.
    """

    span: Span
    impact: Impact = Impact()
    observed: Impact = Impact()
    faults: tuple[FaultRecord, ...] = ()


def impairments(history: History, span: Span) -> list[Impairment]:
    """Return the impairment at the start of ``span`` and each later one that begins before its end, cut to the span."""
    timeline = _timeline(history)
    index = max(bisect_right(timeline, span.start_ns, key=lambda entry: entry.span.start_ns) - 1, 0)
    later = takewhile(lambda entry: entry.span.start_ns < span.end_ns, timeline[index + 1 :])
    return [replace(entry, span=entry.span & span) for entry in (timeline[index], *later)]


def impact_at(history: History, ns: int) -> Impact:
    """Return the combined impact at ``ns``."""
    return impairments(history, Span(ns, ns))[0].impact


def impaired_times(history: History, applies: Callable[..., object]) -> IntervalSet:
    """Return the times at which ``applies`` is true of the combined impact."""
    return IntervalSet(entry.span for entry in _timeline(history) if applies(entry.impact))


@once_per_run
def _timeline(history: History) -> list[Impairment]:
    upcoming = list(reversed(fault_records(history)))
    active: list[FaultRecord] = []
    replicas = ReplicaStates()
    timeline: list[Impairment] = []
    for start_ns, end_ns in pairwise(_changes_ns(history)):
        while upcoming and upcoming[-1].span.start_ns <= start_ns:
            active.append(upcoming.pop())
        active = [record for record in active if record.span.end_ns > start_ns]
        for report in history.of(DrbdDisk, during=Span(start_ns, start_ns)):
            replicas.apply(report, history.topology)
        entry = _impairment(history, Span(start_ns, end_ns), tuple(active), replicas)
        if timeline and replace(entry, span=timeline[-1].span) == timeline[-1]:
            entry = replace(entry, span=Span(timeline.pop().span.start_ns, end_ns))
        timeline.append(entry)
    return timeline


def _changes_ns(history: History) -> list[int]:
    spans = [Span(), *(record.span for record in fault_records(history))]
    spans += [span for times in absences(history).values() for span in times]
    reports = history.events_of("quorum", "state", "drbd.disk", "agent.start")
    times = {ns for span in spans for ns in (span.start_ns, span.end_ns)} | {report.t_ns for report in reports}
    return sorted(ns for ns in times if ns <= history.log_end_ns or ns == FOREVER)


def _impairment(history: History, span: Span, faults: tuple[FaultRecord, ...], replicas: ReplicaStates) -> Impairment:
    observed = Impact()
    for node, times in absences(history).items():
        if times.holds_at(span.start_ns):
            observed |= machine_lost(history.topology, node)
    impact = observed
    for record in faults:
        impact |= record.impact_at(span.start_ns)
    stale = replicas.ineligibility(history.topology, impact, span.start_ns)
    barred = impact.unavailable.union(node for _, node in impact.ineligible_for)
    if barred:
        observed |= Impact(ineligible=barred & _idle_nodes(history, span.start_ns))
    return Impairment(span, impact | stale, observed | stale, faults)


def _idle_nodes(history: History, ns: int) -> set[str]:
    """Return the nodes that can run nothing at ``ns``, going by their own view or by the cluster's status."""
    idle = {node for node, view in current_views(history, ns).items() if not view.quorate}
    if status := history.last(Status, None, ns):
        idle |= {member["name"] for member in status.members if member["standby"] or member["maintenance"]}
        idle |= {member["name"] for member in status.members if not member["online"]}
    return idle
