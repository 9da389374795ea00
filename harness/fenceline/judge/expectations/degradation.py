"""Whether a step may overlook a degraded period, because a lossy or slow link explains it."""

from __future__ import annotations

from fenceline.impacts.survivability import spans_nodes
from fenceline.judge.timeline.downtime import UNSTEADY_SHARE
from fenceline.judge.timeline.fault_records import faults_during
from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import Span, to_ns
from fenceline.judge.timeline.requests import DIRECT, LONG_GAP_NS, SLOW_NS, WRITES, counted_requests, is_lost
from fenceline.model.verdict import Outage


def may_be_degraded_by_fault(history: History, outage: Outage) -> bool:
    """Return whether ``outage`` is a degraded period that a loss or delay on its node can explain."""
    name, span = outage.service, history.span_of(outage)
    owners = [node for node in (outage.owner_before, outage.owner_after) if node]
    path = None if spans_nodes(history.topology, name) else owners or None
    active = (record.impact for record in faults_during(history, span))
    delay_s = sum(impact.delay_s([name], path) for impact in active if impact.slower_for)
    # A mean delay in each direction can make only this share of the requests late (Markov's inequality).
    if outage.failed_share >= min(2 * to_ns(delay_s) / SLOW_NS, 1.0):
        return False
    return outage.failed_share * (1 - _waiting_share(history, name, span)) < UNSTEADY_SHARE


@once_per_run
def _waiting_share(history: History, name: str, span: Span) -> float:
    """Return the share of the lost requests in ``span`` that waited. A slow or lossy path refuses none."""
    requests = (
        request for kind in (DIRECT, WRITES) for request in filter(is_lost, counted_requests(history, name, kind))
    )
    waits_ns = [request.t_ns - request.sent_ns for request in requests if request.sent_ns in span]
    return sum(ns > LONG_GAP_NS for ns in waits_ns) / len(waits_ns) if waits_ns else 1.0
