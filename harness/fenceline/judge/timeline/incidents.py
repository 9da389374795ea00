"""Incidents: the outages of a service, grouped by their faults. An incident's downtime is the failover time."""

from __future__ import annotations

from bisect import bisect_right
from collections import defaultdict
from dataclasses import replace
from itertools import combinations, groupby

from fenceline.impacts.survivability import coupled_services
from fenceline.judge.timeline.downtime import downtime
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord, fault_records
from fenceline.judge.timeline.history import History, first, once_per_run
from fenceline.judge.timeline.host_load import hidden_stalls, uncharged_s
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span, to_ns
from fenceline.judge.timeline.outages import service_outages, total_error_s
from fenceline.judge.timeline.ownership import ownership_intervals
from fenceline.judge.timeline.phases import DEGRADED
from fenceline.judge.timeline.requests import DIRECT, WRITES, requests_of
from fenceline.model.impact import Impact
from fenceline.model.verdict import Incident, Outage, Phase


def all_incidents(history: History) -> tuple[Incident, ...]:
    """Return the incidents of all services, in order of their start."""
    unsorted = (incident for name in history.topology.services for incident in incidents(history, name))
    return tuple(sorted(unsorted, key=lambda incident: (incident.start_ns, incident.service)))


@once_per_run
def incidents(history: History, service: str) -> list[Incident]:
    """Return the incidents that the clients of ``service`` saw, in order."""
    return incidents_of(history, service, service_outages(history, service))


def incidents_of(history: History, service: str, outages: list[Outage]) -> list[Incident]:
    """Group the ordered ``outages`` of ``service`` into incidents.

    A new incident begins with a fault that can harm the service, if that is up and no other such fault is active.
    A move or a command that has finished is not active. One also begins with the healing after the last step.
    """
    coupled = coupled_services(history.topology, service)
    faults = [
        replace(record, span=Span(record.span.start_ns, _finished_ns(history, record, outages)))
        for record in fault_records(history)
        if not record.impact.concerns_only_others(coupled) and not _precedes_failback(history, record, outages)
    ]
    # In virtual time, a fault may begin and end in the same instant.
    harmful = [record.span.widened(after_ns=1) for record in faults if record.begin.impact != Impact()]
    troubled = IntervalSet([*harmful, *map(history.span_of, outages)])
    starts_ns = [history.start_ns, *(span.start_ns for span in troubled if any(map(span.touches, harmful)))]

    def beginning(outage: Outage) -> tuple[int, bool]:
        return starts_ns[bisect_right(starts_ns, outage.start_ns, lo=1) - 1], outage.healing

    def stalls(since_ns: int) -> list[Span]:
        # In real time, these would be further outages of the same incident.
        until_ns = min((start_ns for start_ns in starts_ns if start_ns > since_ns), default=FOREVER)
        return [each.span for each in hidden_stalls(history, service, Span(max(since_ns, history.ready_ns), until_ns))]

    return [
        _incident(history, tuple(group), [each for each in faults if each.span.end_ns >= since_ns], stalls(since_ns))
        for (since_ns, _), group in groupby(outages, beginning)
    ]


def _precedes_failback(history: History, record: FaultRecord, outages: list[Outage]) -> bool:
    """Return whether the outage after ``record`` is a failback that it did not force. That joins the earlier incident.

    Otherwise a harmless fault, or a command that only looks, would give the failback a budget of its own.
    """
    outage = first(each for each in outages if history.span_of(each).end_ns > record.span.start_ns)
    if outage is None or outage is outages[0] or not history.topology.services[outage.service].domain.failback:
        return False
    service, owner, impact = outage.service, outage.owner_before, record.impact
    is_return = (outage.owner_after, owner) in list(combinations(history.topology.preferred_nodes(service), 2))
    hits_owner = owner in impact.lost | impact.left | impact.ineligible | impact.victims
    hits_service = service in impact.disturbed | impact.stopped or (service, owner) in impact.ineligible_for
    may_force = hits_owner or hits_service or bool(impact.dead_links or impact.lossy_links or impact.lost_paths)
    return is_return and (record.begin.fault == COMMAND or not may_force)


def _finished_ns(history: History, record: FaultRecord, outages: list[Outage]) -> int:
    """Return until when ``record`` joins the ``outages`` of later faults to its own."""
    span = record.span
    if record.begin.fault == COMMAND:
        # The next step's fault begins as the command returns, and its outage is dated from the last good reply before.
        certain = (outage for outage in outages if outage.start_ns + to_ns(outage.plus_minus) < span.end_ns)
        return max([span.start_ns, *(outage.start_ns for outage in certain)])
    # A move is healed only with its constraint, but takes nothing from the cluster once the service has arrived.
    service, targets = str(record.begin.params.get("service")), record.begin.targets
    if record.impact == Impact(disturbed=frozenset({service})) and len(targets) == 1:
        owned = (held.span for held in ownership_intervals(history, service, targets[0]))
        arrival = first(each for each in owned if each.end_ns >= span.start_ns)
        if arrival and arrival.start_ns > span.start_ns:  # otherwise the fault hit the service on its own node
            return min(arrival.start_ns, span.end_ns)
    return span.end_ns


def _incident(history: History, outages: tuple[Outage, ...], faults: list[FaultRecord], stalls: list[Span]) -> Incident:
    earliest, last = outages[0], outages[-1]
    span, seconds = Span(earliest.start_ns, history.span_of(last).end_ns), sum(outage.seconds for outage in outages)

    def alone_s(kind: str) -> float | None:
        if not requests_of(history, earliest.service, kind):
            return None
        parts = downtime(history, earliest.service, kind)
        return min(sum(((down.span & span).seconds * down.failed_share for down in parts), 0.0), seconds)

    return Incident(
        earliest.service,
        earliest.start_ns,
        last.end_ns,
        seconds,
        total_error_s(outages),
        _summed_phases(outages),
        earliest.owner_before,
        last.owner_after,
        earliest.healing,
        history.time_scale,
        failed_share=seconds / span.seconds if span.length_ns else 1.0,
        outages=outages,
        faults=tuple(record.title for record in faults if record.span.start_ns <= span.end_ns),
        read_s=alone_s(DIRECT),
        write_s=alone_s(WRITES),
        uncharged_s=round(uncharged_s(history, *map(history.span_of, outages), *stalls), 3),
    )


def _summed_phases(outages: tuple[Outage, ...]) -> tuple[Phase, ...]:
    by_name: dict[str, list[Phase]] = defaultdict(list)
    for phase in (phase for outage in outages for phase in outage.phases):
        by_name[phase.name].append(phase)
    errors_s = {name: sum(phase.plus_minus for phase in phases) for name, phases in by_name.items()}
    errors_s[DEGRADED] = total_error_s([outage for outage in outages if outage.failed_share < 1])
    return tuple(Phase(name, sum(each.seconds for each in phases), errors_s[name]) for name, phases in by_name.items())
