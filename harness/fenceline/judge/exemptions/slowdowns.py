"""What faults that slow something down may have cost an outage. Their declared delays only limit that time."""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.impacts.survivability import affects_service, required_services, spans_nodes
from fenceline.judge.timeline.fault_records import FaultRecord, faults_during
from fenceline.judge.timeline.history import History, times_of
from fenceline.judge.timeline.intervals import TRUSTED_LATE_NS, IntervalSet, Span, to_ns
from fenceline.judge.timeline.obstacles import fencing_times
from fenceline.judge.timeline.operations import ACTIONS, fencing_commands, operations
from fenceline.judge.timeline.ownership import ownership_intervals
from fenceline.judge.timeline.requests import SLOW_NS
from fenceline.model.verdict import Outage


def injected_delays(history: History, service: str, span: Span) -> IntervalSet:
    """Return the times in ``span`` in which a start, a stop or a fence device sat out an injected delay."""
    waits = IntervalSet()
    for record in faults_during(history, span):
        for name, node, action, seconds in record.impact.slower_actions:
            if name not in required_services(history.topology, service):
                continue
            begun = (each.span for each in operations(history, name, node, action))
            slow = [each for each in begun if each.length_ns + TRUSTED_LATE_NS >= to_ns(seconds)]
            waits |= _at_most((each for each in slow if each.overlaps(record.span)), span, seconds)
    for node in history.topology.service_nodes:
        waits |= held_fencing_commands(history, node, span)
    return waits


def held_fencing_commands(history: History, node: str, span: Span) -> IntervalSet:
    """Return the times in ``span`` in which the fence device of ``node`` sat out an injected delay."""
    waits = IntervalSet()
    for record in faults_during(history, span):
        if seconds := dict(record.impact.fencing_slower).get(node):
            commands = (command for command in fencing_commands(history, node) if command.start_ns in record.span)
            waits |= _at_most(commands, span, seconds)
    return waits


def possible_delays(history: History, outage: Outage) -> IntervalSet:
    """Return the times of ``outage`` that a slow disk, network or CPU may have cost. No log can show that it did."""
    topology, name, span = history.topology, outage.service, history.span_of(outage)
    delays = IntervalSet()
    for record in faults_during(history, span):
        during = span & record.span
        for node in topology.service_nodes:
            delays |= _at_most(fencing_times(history), during, record.impact.fencing_delay_s(node))
            path = None if spans_nodes(topology, name) else [node]
            seconds = record.impact.delay_s(required_services(topology, name), path)
            if not seconds:
                continue
            busy = (each.span for action in ACTIONS for each in operations(history, name, node, action))
            delays |= _at_most(busy, during, seconds)
            running = times_of(ownership_intervals(history, name, node)) & [during]
            if outage.failed_share == 1:
                running -= _other_causes(history, record, name, node)
            # Clients that give up and try again keep a slow path busy for ever.
            is_unlimited = record.impact.slower_for and (outage.failed_share < 1 or to_ns(seconds) >= SLOW_NS)
            delays |= running if is_unlimited else _at_most(running, during, seconds)
    return delays


def _other_causes(history: History, slowing: FaultRecord, name: str, node: str) -> list[Span]:
    """Return the times in which another fault gave the cluster a reason to repair the service on ``node``."""
    others = (record for record in faults_during(history, slowing.span) if record is not slowing)
    return [each.span for each in others if affects_service(history.topology, name, node, each.impact, in_place=True)]


def _at_most(spans: Iterable[Span], within: Span, seconds: float) -> IntervalSet:
    """Return the first ``seconds`` of the times of ``spans`` that are ``within`` a span."""
    times = IntervalSet(spans) & [within]
    return times & [Span(end_ns=times.elapsed_ns(within.start_ns, to_ns(seconds)))]
