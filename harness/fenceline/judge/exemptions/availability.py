"""Exemptions for a service that cannot run, or whose recovery a fault slows down."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import takewhile

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import TimeLimit
from fenceline.judge.exemptions.registry import Exemption, exempt_times
from fenceline.judge.timeline.fencings import cut_requests, fencing_events
from fenceline.judge.timeline.history import History, first, once_per_run, times_of
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import Ended, IntervalSet, Span, to_ns
from fenceline.judge.timeline.observed_impact import Situation, situations
from fenceline.judge.timeline.outages import client_outages, write_outages
from fenceline.judge.timeline.ownership import interruptions_during, ownership_intervals, resource_intervals
from fenceline.judge.timeline.resource_actions import resource_actions, resource_names
from fenceline.model.common_impacts import MONITOR_TIMEOUT_S
from fenceline.model.survivability import (
    Lack,
    affects_service,
    coupled_services,
    find_obstacle,
    legitimate_victims,
    required_services,
    spans_nodes,
    surviving_partitions,
)
from fenceline.model.verdict import ExemptionUse, Outage

NO_QUORUM = Exemption(
    "no quorum",
    "A service may be down, and may be stopped, while the faults leave no partition with quorum.",
    "No running member reports quorum, and faults explain every missing member.",
)
CANNOT_FENCE = Exemption(
    "fencing impossible",
    "A takeover and a fencing may wait while a fault keeps a lost node from being fenced.",
    "The fault was confirmed. The node is missing or the cluster wants to fence it, and it is not fenced yet.",
)
UNMANAGED = Exemption(
    "unmanaged",
    "The cluster need not recover or stop an unmanaged service, or fence a node in maintenance mode.",
    "The fault that made the service unmanaged was confirmed in the cluster's status.",
)
_OBSTACLES = {
    Lack.QUORUM: NO_QUORUM,
    Lack.FENCING: CANNOT_FENCE,
    Lack.NODE: Exemption(
        "no eligible node",
        "A service may be down while no node of its failover domain can run it.",
        "Each node is off, is no quorate member, has a stale replica, or is made ineligible by a confirmed fault.",
    ),
    Lack.STORAGE_HOST: Exemption(
        "storage host unavailable",
        "A service may be down while the machine that holds its data is.",
        "The storage host is off or paused, or a confirmed fault cuts it off from all nodes.",
    ),
    Lack.BACKEND: Exemption(
        "no backend",
        "A load balancer may be down while all its real servers are, and a service while its only client machine is.",
        "Each such machine is off or paused, or is made unreachable by a confirmed fault.",
    ),
    Lack.RESOURCE: Exemption(
        "resource taken away",
        "A service may be down while all nodes lack its disk, export or network, or an administrator has stopped it.",
        "The fault was confirmed.",
    ),
}
DECLARED_DELAY = Exemption(
    "declared delay",
    "A time limit is extended by the delay that an active fault declares, for the services that the fault slows down.",
    "The fault was confirmed. If it slows down one node or fence device, that one took part in the failover.",
)
RECOVERY_TIME = Exemption(
    "recovery time",
    "When a service can run again, operations that were started in vain must time out first, and the cluster may have "
    "to form again. That time is added to the budget.",
    "Another exemption applied earlier in the same outage.",
)
DEGRADED_BY_FAULT = Exemption(
    "degraded by a fault",
    "A service may fail a share of its requests while a fault affects its node or slows it down.",
    "The fault was confirmed, and the service has not moved to a node that it does not affect.",
)


def obstacle_in(history: History, service: str, situation: Situation, stays_in_place: bool) -> list[ExemptionUse]:
    """Return the exemption of ``service`` if it cannot run in ``situation``."""
    obstacle = find_obstacle(history.topology, service, situation.impact, stays_in_place, situation.quorate)
    if obstacle is None:
        return []
    return _OBSTACLES[obstacle.lack].over(
        history, situation.span, _with_faults(obstacle.text, situation), service=service
    )


def cannot_run(history: History, service: str, span: Span) -> Iterator[ExemptionUse]:
    """Yield the exemptions within ``span`` that apply even to a service that keeps running on its node."""
    return (use for now in situations(history, span) for use in obstacle_in(history, service, now, True))


def _with_faults(text: str, situation: Situation) -> str:
    faults = ", ".join(record.title for record in situation.predicted.faults)
    return f"{text} (active faults: {faults})" if faults else text


@once_per_run
def outage_exemptions(history: History, outage: Outage) -> list[ExemptionUse]:
    """Return the parts of ``outage`` in which its service was not required to run."""
    topology, name, span, owner = history.topology, outage.service, history.span_of(outage), outage.owner_before
    nodes = topology.preferred_nodes(name) if owner is None or spans_nodes(topology, name) else [owner]
    has_stopped, was_affected, uses = bool(interruptions_during(history, name, span)), False, []
    for situation in situations(history, span):
        damage = situation.predicted.damage
        victims = legitimate_victims(topology, damage)
        was_affected = was_affected or any(affects_service(topology, name, node, damage, victims) for node in nodes)
        obstacle = obstacle_in(history, name, situation, stays_in_place=not (was_affected or has_stopped))
        if not obstacle and was_affected and any(situation.impact.is_unmanaged(name, node) for node in nodes):
            obstacle = UNMANAGED.over(
                history, situation.span, _with_faults("it was unmanaged", situation), service=name
            )
        uses += obstacle
    refuted = _refuted(history, outage, uses)
    return [use for use in uses if use not in refuted]


def _refuted(history: History, outage: Outage, uses: list[ExemptionUse]) -> list[ExemptionUse]:
    """Return those ``uses`` whose obstacle did not keep the service from running after all.

    The obstacle still applied when the cluster started the service, and the service then kept running. For example, a
    reboot had cleared the fault that made a node ineligible, or the bad sectors of a disk held no data.
    """
    name, span = outage.service, history.span_of(outage)
    if not uses or outage.end_ns is None or uses[-1].end_ns < span.end_ns:
        return []
    if any(name in now.impact.unmanaged for now in situations(history, Span(span.end_ns - 1, span.end_ns))):
        return []  # an administrator started it, not the cluster
    lasting = list(takewhile(lambda use: use.name == uses[-1].name, reversed(uses)))
    # The node's report of the start may arrive after the first reply.
    during = Span(lasting[-1].start_ns, span.end_ns + SECOND)
    if not any(stop.span.end_ns in during for stop in interruptions_during(history, name, span)):
        return []
    later = situations(history, Span(span.end_ns, history.log_end_ns + 1))
    same = (use for now in later for use in obstacle_in(history, name, now, False) if use.name == uses[-1].name)
    afterwards = first(part for part in exempt_times(same) if part.start_ns == span.end_ns)
    outages = (*client_outages(history, name), *write_outages(history, name))
    down = IntervalSet(map(history.span_of, outages)) - [Span(end_ns=during.end_ns)]
    return lasting if afterwards and not down & [afterwards] else []


def required_parts(history: History, outage: Outage) -> list[tuple[Span, TimeLimit]]:
    """Return the parts of ``outage`` that are not exempt, each with the time for which it may last.

    Parts under the same faults share one limit. Otherwise a quorum that flickers would renew the budget for ever.
    """
    span, uses = history.span_of(outage), outage_exemptions(history, outage)
    parts: list[tuple[Span, TimeLimit]] = []
    used_s = 0.0
    for part in IntervalSet([span]) - exempt_times(uses) if uses else [span]:
        limit = budget(history, outage, part.start_ns)
        if part.start_ns > span.start_ns:
            seconds = round(_recovery_s(history, span, part.start_ns), 3)
            limit = limit.extended(history, RECOVERY_TIME, seconds, "after an exemption", service=outage.service)
        is_continued = parts and len(impairments(history, Span(parts[-1][0].end_ns - 1, part.start_ns + 1))) == 1
        used_s = used_s + parts[-1][0].seconds if is_continued else 0.0
        parts.append((part, replace(limit, seconds=max(limit.seconds - used_s, 0.0))))
    return parts


@once_per_run
def _declared_delay(history: History, outage: Outage) -> tuple[float, str]:
    """Return the seconds that faults add to the budget for ``outage``, and the titles of those faults."""
    services = required_services(history.topology, outage.service)
    nodes, actions = _participants(history, outage)
    entries = impairments(history, history.span_of(outage), confirmed_only=True)
    slowest = max(entries, key=lambda entry: entry.impact.delay_s(services, nodes, actions))
    titles = (record.title for record in slowest.faults if record.impact.delay_s(services, nodes, actions))
    return slowest.impact.delay_s(services, nodes, actions), " and ".join(titles)


def budget(history: History, outage: Outage, start_ns: int) -> TimeLimit:
    """Return the service's failover budget from ``start_ns`` on, with the delay that faults declare for ``outage``."""
    seconds, titles = _declared_delay(history, outage)
    limit = TimeLimit(start_ns, history.topology.services[outage.service].failover_budget)
    return limit.extended(history, DECLARED_DELAY, seconds, f"for {titles}", service=outage.service)


def _participants(history: History, outage: Outage) -> tuple[set[str] | None, set[tuple[str, str, str]] | None]:
    """Return the nodes and the (service, node, action) that ``outage`` had to wait for. None stands for unknown.

    A service waits for the start of the services that it needs, and for the stop of those that need it.
    """
    topology, name, span = history.topology, outage.service, history.span_of(outage)
    needed = required_services(topology, name)
    dependents = {other for other in topology.services if name in required_services(topology, other)}
    since_decision, actions = span.widened(to_ns(topology.stack.action_timeout_s)), set()
    for action, services in (("start", needed), ("stop", needed | dependents)):
        for service in services:
            logged = resource_actions(
                history, f"{action}.begin", None, resource_names(topology, [service]), since_decision
            )
            released = (held for held in resource_intervals(history, service) if held.ended is Ended.RELEASED)
            edges = (
                [held.start for held in resource_intervals(history, service)]
                if action == "start"
                else [held.end for held in released]
            )
            events = [*logged, *(edge.event for edge in edges if edge.event and edge.span.touches(span))]
            actions |= {(service, str(event.node), action) for event in events}
    fenced = {event.node for event in (*cut_requests(history, during=span), *fencing_events(history, during=span))}
    nodes = {*fenced, *(node for _, node, _ in actions), str(outage.owner_before), str(outage.owner_after)}
    is_unknown = outage.owner_before is None or outage.owner_after is None
    return (
        None if is_unknown or spans_nodes(topology, name) else nodes,
        None if is_unknown and not topology.stack.start_log else actions,
    )


def _recovery_s(history: History, outage: Span, exempt_until_ns: int) -> float:
    """Return the time that the cluster gets in addition to the budget after an exemption has ended.

    Operations that were started in vain must time out first: a monitor and a stop, or the fencing of a node that could
    not be fenced. If quorum was lost, that time starts when quorum is back, and the total is capped at
    ``form_deadline``. If a storage host was off, the cluster gets ``form_deadline`` (the exemption already covers the
    boot). A storage host that only hung continues where it was, and adds no time.
    """
    topology, fencing = history.topology, history.topology.fencing
    deadline_s = topology.form_deadline
    if any(off.span.overlaps(outage) for host in topology.nodes_with("storage") for off in history.off(host)):
        return deadline_s
    stop_s, fence_s = (
        MONITOR_TIMEOUT_S + topology.stack.action_timeout_s,
        fencing.timeout * len(fencing.effective_levels),
    )
    timeout_s = max(stop_s, fence_s)
    if all(surviving_partitions(topology, entry.impact) for entry in impairments(history, outage)):
        return timeout_s
    forming = history.logged(Span(exempt_until_ns, history.first_quorate_ns(exempt_until_ns)))
    return min(deadline_s, forming.seconds + timeout_s)


def degraded_by_fault(history: History, service: str, span: Span) -> Iterator[ExemptionUse]:
    """Yield the parts of ``span`` in which a fault slowed ``service`` down or affected the node that it was on."""
    topology, nodes = history.topology, history.topology.preferred_nodes(service)
    for entry in impairments(history, span, confirmed_only=True):
        impact, victims = entry.impact, legitimate_victims(topology, entry.impact)
        affected = {
            node
            for node in nodes
            if impact.unstable_membership
            or impact.delay_s(coupled_services(topology, service), [node])
            or affects_service(topology, service, node, impact, victims)
        }
        others = () if spans_nodes(topology, service) else set(nodes) - affected
        elsewhere = times_of(held for node in others for held in ownership_intervals(history, service, node))
        for part in IntervalSet([entry.span]) - elsewhere if affected else ():
            titles = " and ".join(record.title for record in entry.faults)
            yield from DEGRADED_BY_FAULT.over(history, part, titles, service=service)
