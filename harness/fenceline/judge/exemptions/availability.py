"""Exemptions for a service that cannot run."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import takewhile

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import (
    Lack,
    affects_service,
    find_obstacle,
    legitimate_victims,
    spans_nodes,
)
from fenceline.judge.exemptions.registry import Exemption, exempt_times
from fenceline.judge.timeline.history import History, first, first_ns, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span, to_ns
from fenceline.judge.timeline.membership import member_losses
from fenceline.judge.timeline.observed_impact import Situation, situations
from fenceline.judge.timeline.operations import fencing_attempts
from fenceline.judge.timeline.outages import service_outages
from fenceline.judge.timeline.ownership import interruptions_during
from fenceline.judge.timeline.phases import detection_ns
from fenceline.judge.timeline.resource_actions import resource_actions, resource_names
from fenceline.judge.timeline.resources import resource_keys
from fenceline.model.event import ConsideredFenced, PoweredOff, Unclean
from fenceline.model.verdict import ExemptionUse, Outage

NO_QUORUM = Exemption(
    "no quorum",
    "A service may be down, and may be stopped, while the faults leave no partition with quorum.",
    "No running member reports quorum, and faults explain every missing member.",
)
CANNOT_FENCE = Exemption(
    "fencing impossible",
    "A takeover and a fencing may wait while a fault keeps a lost node from being fenced.",
    "The fault was confirmed. The node is missing or the cluster wants to fence it, and it is not fenced yet. "
    "Downtime is exempt only from the end of detection and of the fencing delay, if the stack logs its decision.",
)
UNMANAGED = Exemption(
    "unmanaged",
    "The cluster need not recover or stop an unmanaged service, or fence a node while the whole cluster is in "
    "maintenance mode.",
    "The fault that made the service unmanaged was confirmed in the cluster's status. A node's maintenance counts "
    "only if the service ran there.",
)
_OBSTACLES = {
    Lack.QUORUM: NO_QUORUM,
    Lack.FENCING: CANNOT_FENCE,
    Lack.NODE: Exemption(
        "no eligible node",
        "A service may be down while no node of its failover domain can run it.",
        "Each node is off, is no quorate member, has a stale replica, or is made ineligible by a confirmed fault. "
        "A service that is `apart_from` this one counts only while it runs. "
        "The time that the cluster took to detect the failure and to fence the node is not exempt.",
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


def unconfirmed_obstacles(history: History, service: str, span: Span) -> IntervalSet:
    """Return when ``service`` could not run within ``span`` if, and only if, the unconfirmed faults took effect.

    Another fault may have defeated the observation, as when the pinged node is fenced.
    """

    def obstructed(confirmed_only: bool) -> IntervalSet:
        each = situations(history, span, confirmed_only)
        return IntervalSet(situation.span for situation in each if obstacle_in(history, service, situation, False))

    return obstructed(False) - obstructed(True) if history.has("fault.unconfirmed") else IntervalSet()


def _with_faults(text: str, situation: Situation) -> str:
    faults = ", ".join(record.title for record in situation.predicted.faults)
    return f"{text} (active faults: {faults})" if faults else text


@once_per_run
def outage_exemptions(history: History, outage: Outage) -> list[ExemptionUse]:
    """Return the parts of ``outage`` in which its service was not required to run."""
    topology, name, span, owner = history.topology, outage.service, history.span_of(outage), outage.owner_before
    nodes = topology.preferred_nodes(name) if owner is None or spans_nodes(topology, name) else [owner]
    has_stopped, was_affected, uses = bool(interruptions_during(history, name, span)), False, []
    to_recover = [owner] if owner else nodes
    for situation in situations(history, span):
        damage = situation.predicted.damage
        victims = legitimate_victims(topology, damage)
        was_affected = was_affected or any(affects_service(topology, name, node, damage, victims) for node in nodes)
        obstacle = _observed_obstacle(history, name, situation, stays_in_place=not (was_affected or has_stopped))
        if not obstacle and was_affected and all(situation.impact.is_unmanaged(name, node) for node in to_recover):
            obstacle = UNMANAGED.over(
                history, situation.span, _with_faults("it was unmanaged", situation), service=name
            )
        uses += _after_reaction(history, outage, situation, _once_needed(history, situation, obstacle))
    refuted = _refuted(history, outage, uses)
    return [use for use in uses if use not in refuted]


def _observed_obstacle(
    history: History, service: str, situation: Situation, stays_in_place: bool
) -> list[ExemptionUse]:
    """Like ``obstacle_in``, but another service needs the last node only while it has a resource."""
    topology, uses = history.topology, obstacle_in(history, service, situation, stays_in_place)
    obstacle = find_obstacle(topology, service, situation.impact, stays_in_place, situation.quorate) if uses else None
    if not (obstacle and obstacle.rival and (keys := resource_keys(topology.services[obstacle.rival]))):
        return uses
    held = exempt_times(uses) & [interval.span for interval in history.held_any(keys)]
    return [replace(uses[0], start_ns=part.start_ns, end_ns=part.end_ns) for part in held]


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
    outages = service_outages(history, name)
    down = IntervalSet(map(history.span_of, outages)) - [Span(end_ns=during.end_ns)]
    return lasting if afterwards and not down & [afterwards] else []


def _once_needed(history: History, situation: Situation, uses: list[ExemptionUse]) -> list[ExemptionUse]:
    """Return ``uses`` from when the cluster tried the fencing that was impossible, until it reported success.

    Before that it was waiting for its own timeouts and fencing delay, and a working device would not have helped.
    """
    if not uses or uses[0].name != CANNOT_FENCE.name:
        return uses
    since = Span(situation.span.start_ns)
    wanted = {wish.target for wish in history.of(Unclean)} & legitimate_victims(history.topology, situation.impact)
    attempts = (attempt for node in wanted for attempt in fencing_attempts(history, node) & [since])
    tried_ns = min((attempt.start_ns for attempt in attempts), default=since.start_ns)
    done_ns = max((_considered_fenced_ns(history, node, situation.span) for node in wanted), default=FOREVER)
    clipped = (replace(use, start_ns=tried_ns, end_ns=min(use.end_ns, done_ns)) for use in uses)
    return [use for use in clipped if use.start_ns < use.end_ns]


def _considered_fenced_ns(history: History, node: str, span: Span) -> int:
    """Return when the last fencing of ``node`` that was wanted by the end of ``span`` was reported done, or FOREVER.

    Only this report shows the fencing of a node that was off already.
    """
    wishes = (wish.t_ns for wish in history.of(Unclean, during=Span(end_ns=span.end_ns)) if wish.target == node)
    claims = history.of(ConsideredFenced, during=Span(max(wishes, default=span.start_ns)))
    return first_ns(claim for claim in claims if claim.target == node)


def _after_reaction(history: History, outage: Outage, now: Situation, uses: list[ExemptionUse]) -> list[ExemptionUse]:
    """Return ``uses`` without the time in which the cluster was detecting the failure and fencing the service's node.

    An obstacle to a takeover costs nothing while the cluster waits for its own timeouts.
    """
    owner = outage.owner_before
    if not uses or owner is None or uses[0].name not in (_OBSTACLES[Lack.NODE].name, UNMANAGED.name):
        return uses
    is_lost, is_managed = owner in now.impact.lost, not now.impact.is_unmanaged(outage.service, owner)
    reacting = [_detecting(history, outage, is_lost, is_managed)]
    reacting += _fencing(history, owner, history.span_of(outage), is_lost) if is_managed else ()
    return [
        replace(use, start_ns=part.start_ns, end_ns=part.end_ns)
        for use in uses
        for part in exempt_times([use]) - reacting
    ]


def _detecting(history: History, outage: Outage, is_lost: bool, is_managed: bool) -> Span:
    """Return the time in which the cluster waited for its member timeout or a monitor, even if that never expired."""
    topology, name, owner, span = history.topology, outage.service, outage.owner_before, history.span_of(outage)
    member_ns = to_ns(topology.stack.detection_s)
    monitor_ns = to_ns(topology.stack.monitor_s(topology, name)) if is_managed else 0  # maintenance suspends monitors
    losses = (loss.seen for loss in member_losses(history) if loss.lost == owner and loss.seen.t_ns in span)
    failures = resource_actions(history, "monitor.failed", owner, resource_names(topology, [name]), span)
    waits = [Span(event.t_ns - member_ns, event.t_ns) for event in losses]
    waits += [Span(event.t_ns - monitor_ns, event.t_ns) for event in failures if is_managed]
    unnoticed = Span(span.start_ns, span.start_ns + (member_ns if is_lost else monitor_ns))
    detected_ns = span.start_ns + detection_ns(outage)
    return min(waits, key=lambda wait: wait.end_ns, default=unnoticed) & Span(end_ns=detected_ns)


def _fencing(history: History, node: str, outage: Span, is_lost: bool) -> Iterator[Span]:
    """Yield the times in which a member was fencing ``node``. Of a fencing that never ended, only the delay counts."""
    for wish in (wish for wish in history.of(Unclean, during=outage) if wish.target == node):
        since = Span(wish.t_ns, outage.end_ns)
        claim = first(claim for claim in history.of(ConsideredFenced, during=since) if claim.target == node)
        end_ns = claim.t_ns if claim else wish.t_ns + to_ns(history.topology.fencing.delay.get(node, 0.0))
        lost_race_ns = first_ns(history.of(PoweredOff, wish.node, since))
        yield Span(outage.start_ns if is_lost else wish.t_ns, min(end_ns, lost_race_ns))
