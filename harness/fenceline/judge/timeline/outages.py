"""The outages of each service: as its clients saw them, and as times without an owner."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from math import hypot

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.downtime import Downtime, downtime, gap_downtime
from fenceline.judge.timeline.history import History, first_ns, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, TRUSTED_LATE_NS, Edge, IntervalSet, Span
from fenceline.judge.timeline.node_states import ON
from fenceline.judge.timeline.ownership import interruptions, ownership_intervals, resource_intervals
from fenceline.judge.timeline.phases import DEGRADED, Failover
from fenceline.judge.timeline.requests import (
    DIRECT,
    ENDPOINT,
    ROUTED,
    WRITES,
    availability_requests,
    named_owner,
    requests_of,
)
from fenceline.judge.timeline.resources import owner_key, ownership_keys, serves_clients
from fenceline.judge.timeline.workloads import Silence, WorkloadRun, unanswered_clients, workload_downtime, workloads_of
from fenceline.model.event import FaultBegin, Request
from fenceline.model.verdict import Outage, Phase


@once_per_run
def service_outages(history: History, service: str) -> list[Outage]:
    """Return the outages and degraded periods of the reads and writes of ``service``, disjoint and in order."""
    return [outage_of(history, service, down) for down in downtime(history, service, DIRECT, WRITES)]


@once_per_run
def routed_outages(history: History, service: str) -> list[Outage]:
    """Return the outages and degraded periods that the client behind a router saw."""
    return [outage_of(history, service, down) for down in downtime(history, service, ROUTED)]


@once_per_run
def endpoint_outages(history: History, service: str) -> dict[str, list[Outage]]:
    """Return the outages of each further endpoint of ``service`` that has ever answered, and of each workload."""
    requests = requests_of(history, service, ENDPOINT)
    of_workloads = {
        workload.title: [outage_of(history, service, down) for down in workload_downtime(history, workload.name)]
        for workload in workloads_of(history, service)
    }
    return of_workloads | {
        name: [
            outage_of(history, service, down)
            for down in gap_downtime(history, [request for request in requests if request.recipient == name])
        ]
        for name in sorted({request.recipient or "" for request in requests if request.ok})
    }


def unanswered_workloads(history: History, service: str) -> Iterator[tuple[WorkloadRun, Silence]]:
    """Yield each client of a workload that may be hanging, although ``service`` is up.

    It has had no success since the last fault or outage, or for unusually long, but may still get one in time.
    """
    ends_ns = [outage.end_ns for outage in service_outages(history, service) if outage.failed_share == 1]
    if None not in ends_ns:
        since_ns = max([history.start_ns, *filter(None, ends_ns), *(fault.t_ns for fault in history.of(FaultBegin))])
        for workload in workloads_of(history, service):
            yield from ((workload, pause) for pause in unanswered_clients(history, workload, since_ns))


def ownership_outages(history: History, service: str) -> list[Outage]:
    """Return the times since the cluster was ready in which no node ran all resources of a single-node service.

    These are the outages of a service that no client can probe, such as a file system and an address without a managed
    application. For other services, such a time counts only if clients were answered while a node was seen to run just
    some of the resources. That can happen because clients probe only one of a service's addresses.
    """
    topology = history.topology
    if topology.services[service].active != "one" or not ownership_keys(topology, service):
        return []
    owned = (held.span for node in topology.service_nodes for held in ownership_intervals(history, service, node))
    first_owned_ns = min((span.start_ns for span in owned if span.end_ns >= history.ready_ns), default=FOREVER)
    gaps: list[tuple[Span, str | None, str | None]] = [(Span(history.ready_ns, first_owned_ns), None, None)]
    gaps += [(gap.span, gap.old_owner, gap.new_owner) for gap in interruptions(history, service)]
    result = []
    for gap, old_owner, new_owner in gaps:
        end_ns = None if gap.end_ns == FOREVER else gap.end_ns
        span, error_s = Span(gap.start_ns, end_ns or history.end_ns), 2 * TRUSTED_LATE_NS / SECOND
        outage = Outage(service, span.start_ns, end_ns, span.seconds, error_s, (), old_owner, new_owner)
        was_partly_running = any(
            held.span.holds_at(span.end_ns - 1) and history.power_at(held.node, span.end_ns - 1) == ON
            for held in resource_intervals(history, service)
        )
        # A member that does not lead may answer probes too.
        is_hidden = (was_partly_running or topology.stack.leader_command) and _exceeds_client_outages(history, outage)
        if span.length_ns and (is_hidden or not serves_clients(topology.services[service])):
            result.append(outage)
    return result


def total_error_s(outages: Sequence[Outage]) -> float:
    """Return the error bound of the summed downtime of ``outages``, in seconds.

    Every outage can be measured too long, so their bounds add up. The bound of a degraded period is a sampling error,
    and those add in quadrature. Otherwise one period would become less certain with each outage that cuts it.
    """
    sampling_s = hypot(*(outage.plus_minus for outage in outages if outage.failed_share < 1))
    return sampling_s + sum(outage.plus_minus for outage in outages if outage.failed_share == 1)


def _exceeds_client_outages(history: History, outage: Outage) -> bool:
    gaps = filter(history.span_of(outage).touches, _client_gaps(history, outage.service))
    return outage.seconds - outage.plus_minus > IntervalSet(gaps).seconds


@once_per_run
def _client_gaps(history: History, service: str) -> list[Span]:
    return [down.span for down in gap_downtime(history, availability_requests(history, service))]


def outage_of(history: History, name: str, down: Downtime) -> Outage:
    """Return ``down`` with its owners and phases."""
    start_ns, end_ns = down.span.start_ns, down.span.end_ns
    begin, end = Edge(start_ns - down.begin_error_ns, start_ns), Edge(end_ns - down.end_error_ns, end_ns)
    # A reply may arrive at the very moment when its director loses power or gives up the address.
    sent_ns = down.before.sent_ns if down.before else start_ns
    old_owner = _owner(history, name, down.before, start_ns, sent_ns, sent_ns - SECOND // 10)
    # Leaders are polled, so the last report at the end of the outage may still be that of the former one.
    reported_ns = end_ns + SECOND if history.topology.stack.leader_command else end_ns
    new_owner = _owner(history, name, down.until, reported_ns)
    error_s = (begin.error_ns + end.error_ns) / SECOND
    phases = (
        Failover(history, name, begin, end, old_owner, new_owner).phases(down.is_over)
        if down.failed_share == 1
        else (Phase(DEGRADED, down.seconds, error_s),)
    )
    return Outage(
        name,
        start_ns,
        end_ns if down.is_over else None,
        down.seconds,
        error_s,
        phases,
        old_owner,
        new_owner,
        healing=down.certain.start_ns >= first_ns(history.events_of("healing")),
        time_scale=history.time_scale,
        failed_share=down.failed_share,
    )


def _owner(history: History, service: str, request: Request | None, *times_ns: int) -> str | None:
    """Return the node that answered ``request``, or else the holder of ``owner_key`` at one of ``times_ns``."""
    responder = named_owner(history.topology, request) if request else None
    # The node's own report may arrive after the first reply from the address.
    holders = (history.holder(owner_key(history.topology, service), ns) for ns in (*times_ns, times_ns[0] + SECOND))
    return responder or next(filter(None, holders), None)
