"""Exemptions for the time that a fault was seen to cost by slowing something down.

A declared delay grants nothing by itself. It only limits how much of an observed wait is put down to the fault. Where
a wait may be due to the fault or to a setting of the cluster, its time is *undecided*.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import product

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import affects_service, required_services, spans_nodes
from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.causes import Cause, causes_of
from fenceline.judge.timeline.downtime import RECOVERED_AFTER_NS, UNSTEADY_SHARE, gap_downtime
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History, once_per_run, times_of
from fenceline.judge.timeline.intervals import TRUSTED_LATE_NS, IntervalSet, Span, to_ns
from fenceline.judge.timeline.operations import ACTIONS, fencing_attempts, fencing_commands, operations
from fenceline.judge.timeline.ownership import ownership_intervals
from fenceline.judge.timeline.phases import detection_ns
from fenceline.judge.timeline.requests import DIRECT, LONG_GAP_NS, SLOW_NS, WRITES, counted_requests, is_lost
from fenceline.model.event import DiskWrite
from fenceline.model.verdict import ExemptionUse, Outage

SLOWED_OPERATION = Exemption(
    "slowed operation",
    "The time for which a fault held up a start, a stop or a fence device does not count, up to the injected delay.",
    "The fault was confirmed, and the log shows the operation waiting for that long.",
)
DEGRADED_BY_FAULT = Exemption(
    "degraded by a fault",
    "A running service may lose requests while a fault makes its network or disk lossy or slow.",
    "The fault was confirmed, and no other affects the service. All its resources ran, good replies kept coming, and "
    "no larger a share of the requests failed than the injected loss or delay can explain. Requests that were "
    "refused at once are not exempt.",
)
#: A service without a good reply for longer has stalled. Lost packets explain less: ARP tries for three seconds.
_STALLED_NS = 5 * SECOND


@dataclass(frozen=True, slots=True)
class Slowdown:
    """What the fault ``title`` certainly cost an outage (``uses``), and what else it may have cost."""

    title: str
    uses: list[ExemptionUse]
    undecided: IntervalSet


def slowdowns(history: History, outage: Outage) -> Iterator[Slowdown]:
    """Yield what each confirmed fault that slows something down cost ``outage``."""
    name, span = outage.service, history.span_of(outage)
    for record in fault_records(history):
        if record.unconfirmed or not (record.impact.longest_delay_s or record.impact.fencing_slower):
            continue
        for exemption, (certain, possible) in (
            (SLOWED_OPERATION, _resource_waits(history, record, outage)),
            (SLOWED_OPERATION, _fencing_waits(history, record, outage)),
            (DEGRADED_BY_FAULT, _lost_requests(history, record, outage)),
        ):
            parts = certain & [span]
            uses = [use for part in parts for use in exemption.over(history, part, record.title, service=name)]
            yield Slowdown(record.title, uses, (possible & [span]) - certain)


def may_be_degraded_by_fault(history: History, outage: Outage) -> bool:
    """Return whether ``outage`` is a degraded period that a loss or delay on its node can explain."""
    name, span = outage.service, history.span_of(outage)
    owners = [node for node in (outage.owner_before, outage.owner_after) if node]
    path = None if spans_nodes(history.topology, name) else owners or None
    active = (record.impact for record in fault_records(history) if record.span.overlaps(span))
    delay_s = sum(impact.delay_s([name], path, actions=()) for impact in active if impact.slower_for)
    if outage.failed_share >= _max_failed_share(delay_s):
        return False
    return outage.failed_share * (1 - _waiting_share(history, name, span)) < UNSTEADY_SHARE


def slow_fence_device(history: History, node: str, span: Span) -> Iterator[ExemptionUse]:
    """Yield the times within ``span`` in which a fault held up the fence device of ``node``."""
    for record in (record for record in fault_records(history) if not record.unconfirmed):
        for part in _held_commands(history, record, node, span):
            yield from SLOWED_OPERATION.over(history, part, record.title, nodes=[node])


def _at_most(spans: Iterable[Span], within: Span, seconds: float) -> IntervalSet:
    """Return the first ``seconds`` of the times of ``spans`` that are ``within`` a span."""
    times = IntervalSet(spans) & [within]
    return times & [Span(end_ns=times.elapsed_ns(within.start_ns, to_ns(seconds)))]


def _resource_waits(history: History, record: FaultRecord, outage: Outage) -> tuple[IntervalSet, IntervalSet]:
    """Return the times for which the fault certainly, and possibly, held up the starts and stops of ``outage``.

    A service waits for the start of the services that it needs, and for the stop of those that need it.
    """
    topology, impact, span = history.topology, record.impact, history.span_of(outage)
    needed = required_services(topology, outage.service)
    dependents = {other for other in topology.services if outage.service in required_services(topology, other)}
    awaited = {"start": needed, "stop": needed | dependents}
    certain = []
    for service, node, action, seconds in impact.slower_actions:
        candidates = operations(history, service, node, action) if service in awaited[action] else []
        slow = [
            operation
            for operation in candidates
            if operation.span.start_ns in record.span.widened(TRUSTED_LATE_NS)
            and operation.span.length_ns + TRUSTED_LATE_NS >= to_ns(seconds)
            and operation.span.overlaps(span)
        ]
        # The fault delays only one of the resources.
        starts_ns = [operation.span.start_ns for operation in slow if operation.resource == slow[-1].resource]
        certain += [Span(ns, ns + to_ns(seconds)) for ns in starts_ns]
    # Nothing shows how much of an operation's time went to a slow disk, network or CPU.
    possible = (
        operation.span
        for action, node in product(ACTIONS, topology.service_nodes)
        for service in awaited[action]
        if impact.delay_s([service], [node], actions=())
        for operation in operations(history, service, node, action)
    )
    return IntervalSet(certain), _at_most(possible, span & record.span, impact.delay_s(awaited["stop"], actions=()))


def _held_commands(history: History, record: FaultRecord, node: str, span: Span) -> IntervalSet:
    commands = (command for command in fencing_commands(history, node) if command.start_ns in record.span)
    return _at_most(commands, span, dict(record.impact.fencing_slower).get(node, 0.0))


def _fencing_waits(history: History, record: FaultRecord, outage: Outage) -> tuple[IntervalSet, IntervalSet]:
    """Return the times for which the fault certainly, and possibly, held up the fencings of ``outage``."""
    certain = possible = IntervalSet()
    for node in history.topology.service_nodes:
        span = history.span_of(outage)
        if node != outage.owner_before and not spans_nodes(history.topology, outage.service):
            # The service does not wait for another node's fencing while its own failure is still unnoticed.
            span = span.widened(-detection_ns(outage))
        held = _held_commands(history, record, node, span)
        certain |= held
        # The device does not see the time that packets lose on their way to it.
        seconds = record.impact.fencing_delay_s(node) - held.seconds
        possible |= _at_most(fencing_attempts(history, node) - held, span & record.span, seconds)
    return certain, possible


def _lost_requests(history: History, record: FaultRecord, outage: Outage) -> tuple[IntervalSet, IntervalSet]:
    """Return the times in which the fault certainly, and possibly, failed requests to the running service."""
    name, span = outage.service, history.span_of(outage)
    certain = possible = IntervalSet()
    for node in history.topology.service_nodes:
        seconds = record.impact.delay_s(required_services(history.topology, name), [node], actions=())
        running = times_of(ownership_intervals(history, name, node)) & [span & record.span]
        if not (seconds and running):
            continue
        share, stalls = _max_failed_share(seconds), _stalls(history, name, DIRECT) | _stalls(history, name, WRITES)
        max_cost_s = share * (record.span & Span(end_ns=history.end_ns)).seconds
        waiting_s = (running - stalls).seconds * _waiting_share(history, name, span)
        answering = _at_most(running - stalls, span, min(waiting_s, max_cost_s / outage.failed_share))
        if _has_other_cause(history, record, name, node, causes_of(history).during(span)):
            possible |= answering
            continue
        # A slowdown of the whole cluster, such as that of name lookups, need not touch the requests.
        certain |= answering if record.impact.slower_for and outage.failed_share < share else ()
        possible |= answering | _at_most(running & stalls, span, seconds)
    return certain, possible | _slow_times(history, fault_records(history).index(record), name)


@once_per_run
def _waiting_share(history: History, name: str, span: Span) -> float:
    """Return the share of the lost requests in ``span`` that waited. A slow or lossy path refuses none."""
    requests = (
        request for kind in (DIRECT, WRITES) for request in filter(is_lost, counted_requests(history, name, kind))
    )
    waits_ns = [request.t_ns - request.sent_ns for request in requests if request.sent_ns in span]
    return sum(ns > LONG_GAP_NS for ns in waits_ns) / len(waits_ns) if waits_ns else 1.0


@once_per_run
def _slow_times(history: History, fault_index: int, name: str) -> IntervalSet:
    """Return the times in which the running service ``name`` may have been merely too slow, because of the fault.

    The injected delay does not limit them: clients that give up and try again keep a slow path busy for ever.
    """
    record, nodes = fault_records(history)[fault_index], history.topology.service_nodes
    slow = blocked = IntervalSet()
    for kind in (DIRECT, WRITES):
        own = IntervalSet(span for node in nodes for span in _slow_series(history, record, name, kind, node))
        slow |= own
        blocked |= _stalls(history, name, kind) - own
    return (slow - blocked) & [record.span]


def _slow_series(history: History, record: FaultRecord, name: str, kind: str, node: str) -> Iterator[Span]:
    """Yield the series of late requests of ``kind`` that only the fault can have started, while they made progress.

    A reply or a write to the service's disk shows progress, and the next may take as long as the fault's delay. If the
    log cannot show the disk's work, a series that began together with the fault needs no sign of progress.
    """
    topology, impact = history.topology, record.impact
    path = None if spans_nodes(topology, name) else [node]
    delay_ns = to_ns(impact.delay_s(required_services(topology, name), path, actions=()))
    if not impact.slower_for or delay_ns < SLOW_NS or impact.bars(name, node):
        return
    running, requests = times_of(ownership_intervals(history, name, node)), counted_requests(history, name, kind)
    disks = {disk for filesystem in topology.services[name].filesystems for disk in filesystem.disks.values()}
    writes = [write for write in history.of(DiskWrite) if kind == WRITES and write.lun in disks]
    signs = [*writes, *(request for request in requests if request.ok)]
    progress = IntervalSet(Span(sign.t_ns, sign.t_ns + delay_ns) for sign in signs)
    waits = (Span(request.sent_ns, request.t_ns) for request in requests)
    late = IntervalSet(wait.widened(after_ns=RECOVERED_AFTER_NS) for wait in waits if wait.length_ns >= SLOW_NS)
    for series in late & running:
        first_wait = Span(series.start_ns, series.start_ns + SLOW_NS)
        around = first_wait.widened(RECOVERED_AFTER_NS, 0)
        began_with_fault = record.span.start_ns in around and running.holds_at(series.start_ns - 1)
        causes = causes_of(history).during(first_wait)
        if began_with_fault:  # the service was seen to work in spite of the older faults
            causes = [cause for cause in causes if cause.span.start_ns in around]
        if first_wait.end_ns in record.span and not _has_other_cause(history, record, name, node, causes):
            yield from [series] if began_with_fault and not writes else progress & [series]


def _max_failed_share(delay_s: float) -> float:
    """Return the largest share of requests that a mean delay in each direction can make late (Markov's inequality)."""
    return min(2 * to_ns(delay_s) / SLOW_NS, 1.0)


@once_per_run
def _stalls(history: History, service: str, kind: str) -> IntervalSet:
    gaps = (gap.span for gap in gap_downtime(history, counted_requests(history, service, kind)))
    return IntervalSet(gap for gap in gaps if gap.length_ns > _STALLED_NS)


def _has_other_cause(history: History, slowing: FaultRecord, name: str, node: str, causes: list[Cause]) -> bool:
    """Return whether the requests to ``node`` may have failed because of something that the cluster must repair."""
    topology = history.topology
    nodes = topology.service_nodes if spans_nodes(topology, name) else [node]
    machines = {*nodes, *topology.services[name].real_servers}
    for cause in causes:
        impact, begin = cause.impact, cause.record.begin
        only_slows = impact.delay_s([name], actions=()) and not impact.unavailable
        is_hit = not (begin.impact.affects_only_fencing or machines.isdisjoint(begin.targets))
        is_affected = any(affects_service(topology, name, other, impact, in_place=True) for other in nodes)
        is_cut = impact.lost_paths or (len(nodes) > 1 and impact.dead_links)
        if is_cut or (cause.record is not slowing and not only_slows and (is_hit or is_affected)):
            return True
    return False
