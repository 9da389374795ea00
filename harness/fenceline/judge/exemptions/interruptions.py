"""Exemptions for an interruption of a service that no fault on its own node explains."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import pairwise

from fenceline.impacts.survivability import (
    apart_services,
    coupled_services,
    find_obstacle,
    has_quorum,
    required_services,
)
from fenceline.judge.exemptions.fencing import LOSSY_LINKS, frozen_file_system
from fenceline.judge.exemptions.obstacles import MACHINES_DOWN, NO_QUORUM, obstacle_exemptions
from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records, faults_during
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.interruption_causes import faults_behind
from fenceline.judge.timeline.intervals import Edge, Ended, IntervalSet, Span, to_ns
from fenceline.judge.timeline.membership import member_losses
from fenceline.judge.timeline.ownership import (
    Interruption,
    interruptions,
    interruptions_during,
    resource_intervals,
    stop_begun_ns,
)
from fenceline.model.event import FaultHealed, Recovery, Resumed, View
from fenceline.model.stack_protocols import clears_failures, resource_manager
from fenceline.model.verdict import ExemptionUse

MACHINE_STOPPED = Exemption(
    "stopped with its machine",
    "A service is interrupted when its machine stops or is paused. Other invariants check whether that had a cause.",
    "The machine went off or restarted its guest agent. Or it was paused, and then continued to run the service.",
)
GAVE_WAY = Exemption(
    "gave way after a pause",
    "A node that resumes beside its successor has to give the service up. The safety invariants judge the overlap.",
    "The node had just resumed. The new owner had run the service during the pause.",
)
DEPENDENCY = Exemption(
    "dependency stopped",
    "A service has to stop with a service that it depends on. The cause of that other interruption is checked.",
    "The other service was interrupted within the action timeout.",
)
MADE_ROOM = Exemption(
    "made room",
    "A service gives way to one that it must be apart from, or that the user's configuration makes it avoid.",
    "The other service came to its node, because an administrator moved it there or it had no other node left. A "
    "service that it only avoids was on its node, or arrived there within the action timeout.",
)
CLEANUP = Exemption(
    "restarted by the cleanup",
    "A cleanup erases the history of a promoted instance. Until it has probed that instance again, Pacemaker takes it "
    "for stopped, and restarts what is ordered after its promotion.",
    "The service follows a promoted instance. It was restarted in place within a second, while or just after Fenceline "
    "cleaned up a failure on its node.",
)
_CLEANUP_REACTION_NS, _CLEANUP_RESTART_NS = to_ns(3.0), to_ns(1.0)
FAILBACK = Exemption(
    "failback",
    "With `failback: true`, a service moves to a preferred node once each time that node becomes eligible again.",
    "The node booted, resumed or rejoined; a fault restarted its software; a fault on it or a move was undone; or the "
    "cluster forgot a failure there.",
)


def interruption_exemptions(history: History, interruption: Interruption) -> Iterator[ExemptionUse]:
    """Yield the exemptions that cover ``interruption``, except for failback."""
    name, owner = interruption.service, interruption.old_owner
    if interruption.how in (Ended.OFF, Ended.AGENT_RESTARTED):
        yield from _over(history, MACHINE_STOPPED, interruption, f"{owner} stopped")
    if _resumed_beside_successor(history, interruption):
        yield from _over(history, GAVE_WAY, interruption, f"{owner} had been paused")
    # An obstacle that began later does not count. Nor does one that had ended when the service arrived on that node.
    since_ns = max(stop_begun_ns(history, interruption) - causes_of(history).reaction_ns, interruption.owned_since_ns)
    yield from _cannot_run(history, name, Span(since_ns, interruption.start_ns + 1))
    if _lost_quorum(history, interruption):
        yield from _over(history, NO_QUORUM, interruption, f"{owner} had lost quorum")
    for other in _stopped_dependencies(history, interruption):
        yield from _over(history, DEPENDENCY, interruption, f"it needs {other}")
    for other in _displacing_services(history, interruption):
        yield from _over(history, MADE_ROOM, interruption, f"{other} came to {owner}")
    if _follows_cleanup(history, interruption):
        yield from _over(history, CLEANUP, interruption, f"failed actions on {owner} were cleaned up")
    yield from frozen_file_system(history, owner, interruption.start_ns, name)
    for title in _lossy_link_faults(history, interruption):
        yield from _over(history, LOSSY_LINKS, interruption, title)


def _cannot_run(history: History, service: str, span: Span) -> Iterator[ExemptionUse]:
    """Yield the exemptions within ``span`` for a service that could not even keep running on its node."""
    for entry in impairments(history, span):
        if obstacle := find_obstacle(history.topology, service, entry.impact, stays_in_place=True):
            uses = obstacle_exemptions(history, service, IntervalSet([entry.span]))
            yield from (use for use in uses if use.name in (MACHINES_DOWN.name, NO_QUORUM.name))
            yield from MACHINES_DOWN.over(history, entry.span, f'"{obstacle.text}"', service=service, is_observed=False)


def only_paused(history: History, interruption: Interruption) -> list[ExemptionUse]:
    """Return the exemption for an interruption in which the node was paused, and then continued with all resources."""
    resources = resource_intervals(history, interruption.service, interruption.old_owner)
    ends = (held.end.latest_ns for held in resources if held.ended is Ended.RELEASED)
    was_released = any(ns in interruption.span.widened(-1) for ns in ends)
    if interruption.how is not Ended.PAUSED or not interruption.is_in_place or was_released:
        return []
    return _over(history, MACHINE_STOPPED, interruption, f"{interruption.old_owner} was paused")


def _over(history: History, exemption: Exemption, interruption: Interruption, detail: str) -> list[ExemptionUse]:
    return exemption.over(
        history, interruption.span, detail, service=interruption.service, nodes=[interruption.old_owner]
    )


def _resumed_beside_successor(history: History, interruption: Interruption) -> bool:
    at_ns, successor = interruption.start_ns, interruption.new_owner
    resumed = history.last(Resumed, interruption.old_owner, at_ns)
    if resumed is None or at_ns - resumed.t_ns > causes_of(history).reaction_ns:
        return False
    return any(
        (earlier.how, earlier.old_owner, earlier.new_owner) == (Ended.PAUSED, interruption.old_owner, successor)
        and not earlier.is_in_place
        and earlier.span.end_ns <= resumed.t_ns
        and any(
            held.span.holds_at(earlier.start_ns) and held.end.latest_ns >= at_ns
            for held in resource_intervals(history, interruption.service, interruption.old_owner)
            if held.key[0] == "address"
        )
        for earlier in interruptions(history, interruption.service)
    )


def _follows_cleanup(history: History, interruption: Interruption) -> bool:
    is_brief_restart = interruption.is_in_place and interruption.span.length_ns <= _CLEANUP_RESTART_NS
    if not (is_brief_restart and resource_manager(history.topology.stack).follows_promoted_clone(interruption.service)):
        return False
    return any(
        interruption.start_ns in Span(recovery.cleanup_start_ns, recovery.cleanup_end_ns + _CLEANUP_REACTION_NS)
        for recovery in history.of(Recovery)
        if any(f" on {interruption.old_owner}:" in failure for failure in recovery.cleaned)
    )


def _lost_quorum(history: History, interruption: Interruption) -> bool:
    """Return whether the service had to stop because its node lost quorum, and faults explain every missing member.

    The declared impacts cannot show this: a lossy network or a killed daemon may or may not remove a member. A remote
    node follows whichever member holds its connection.
    """
    topology, causes, members = history.topology, causes_of(history), frozenset(history.topology.cluster_nodes)
    if topology.stack.quorum.without_quorum != "stop":
        return False
    since_ns = max(interruption.moving_since_ns, stop_begun_ns(history, interruption) - causes.reaction_ns)
    views = history.of(View, interruption.old_owner if interruption.old_owner in members else None, Span(since_ns))
    return any(
        not has_quorum(topology, causes.impact_at(view.t_ns), view.members)
        and (
            all(causes.explains_stop(node, view.t_ns) for node in members - view.members)
            # Totem drops one end of a bad link from the ring, so that it loses the well-connected members too.
            or all(causes.link_degrading_faults(node, view.t_ns) for node in view.members)
        )
        for view in views
        if view.members and not view.quorate and Edge.of(view).earliest_ns <= interruption.start_ns
    )


def _lossy_link_faults(history: History, interruption: Interruption) -> Iterator[str]:
    """Yield the titles of the faults whose packet loss cut the owner off from a peer, in a cluster without fencing.

    Either a membership shows that loss, or the peer took the service before the owner had released it.
    """
    if history.topology.fencing.method != "none":
        return
    owner, at_ns = interruption.old_owner, interruption.start_ns
    recently = Span(at_ns - to_ns(history.topology.stack.notice_s), at_ns)
    for record in faults_during(history, recently):
        peers = {receiver for _, sender, receiver in record.impact.lossy_links if sender == owner}
        since = Span(max(record.begin.t_ns, interruption.owned_since_ns), at_ns)
        losses = ({loss.survivor, loss.lost} for loss in member_losses(history) if loss.seen.t_ns in since)
        was_taken = interruption.new_owner in peers and not interruption.span.length_ns
        if was_taken or any(owner in pair and pair & peers for pair in losses):
            yield record.title


def _stopped_dependencies(history: History, interruption: Interruption) -> Iterator[str]:
    topology, at_ns = history.topology, interruption.start_ns
    soon = Span(at_ns, at_ns + to_ns(topology.stack.action_timeout_s))
    for name in sorted(required_services(topology, interruption.service)):
        if interruption.service not in required_services(topology, name) and interruptions_during(history, name, soon):
            yield name


def _displacing_services(history: History, interruption: Interruption) -> Iterator[str]:
    topology, node = history.topology, interruption.old_owner
    soon = Span(interruption.start_ns, interruption.start_ns + to_ns(topology.stack.action_timeout_s))
    for name in sorted(resource_manager(topology.stack).avoided_by(interruption.service) & topology.services.keys()):
        if any(held.possible.touches(soon) for held in resource_intervals(history, name, node)):
            yield name
    for name in apart_services(topology, interruption.service):
        for move in (move for move in interruptions_during(history, name, interruption.span) if move.new_owner == node):
            faults = list(faults_behind(history, move))
            others = set(topology.preferred_nodes(name)) - {move.old_owner}
            active = faults_during(history, Span(move.start_ns, move.start_ns))
            others -= {other for other in others for record in active if record.impact.bars(name, other)}
            eligible = {other for other in others if not any(cause.displaces(name, other) for cause in faults)}
            if any(cause.is_move_to(name, node) for cause in faults) or (faults and eligible == {node}):
                yield name


def failback(history: History, interruption: Interruption, used_ns: set[int]) -> Iterator[ExemptionUse]:
    """Yield the exemption for a failback, unless its occasion is among the times ``used_ns``, to which it is added.

    A failback need not complete: the log may end first, or a fault may hit the preferred node during the move.
    """
    name, new_owner = interruption.service, interruption.new_owner
    domain = history.topology.services[name].domain
    move = Span(stop_begun_ns(history, interruption), interruption.span.end_ns)
    faults = [cause for cause in causes_of(history).faults if cause.span.start_ns in move]
    preferred = [
        node for node in history.topology.preferred_nodes(name) if domain.prefers(node, interruption.old_owner)
    ]
    missed = (
        node
        for node in preferred
        if node != new_owner
        and (
            new_owner is None
            or (interruption.is_in_place and _restarted_ns(history, interruption, node))
            or any(cause.displaces(name, node) or cause.impact.dead_links for cause in faults)
        )
    )
    target = next(missed, new_owner)
    if not domain.failback or target is None or target not in preferred:
        return
    ns = (
        return_ns(history, interruption, target)
        or _move_undone_ns(history, interruption)
        or _forgotten_failure_ns(history, interruption, target)
    )
    if ns and ns not in used_ns:
        used_ns.add(ns)
        yield from _over(history, FAILBACK, interruption, f"{target} became eligible after {history.at(ns)}")


def return_ns(history: History, interruption: Interruption, node: str) -> int | None:
    """Return when ``node`` last came back while the old owner ran or was acquiring the service, or None."""
    times = [
        *(event.t_ns for event in (*history.boots(node), *history.of(Resumed, node))),
        *_healing_times_ns(history, lambda record: node in record.begin.targets),
        *(
            loss.back_ns
            for loss in member_losses(history)
            if (loss.survivor, loss.lost) == (interruption.old_owner, node)
        ),
        _restarted_ns(history, interruption, node),
    ]
    owned = Span(interruption.moving_since_ns + 1, interruption.start_ns)
    return max((ns for ns in times if ns is not None and ns in owned), default=None)


def _restarted_ns(history: History, interruption: Interruption, node: str) -> int | None:
    """Return when ``node`` first was a member or an eligible VRRP router again, if a fault is restarting it."""
    cause = first(cause for cause in causes_of(history).faults if cause.may_restart(node, interruption.start_ns))
    if cause is None:
        return None
    states = (each for each in history.decisions if (each.kind, each.node) == ("vrrp.state", node))
    times = [each.t_ns for each in states if each.state != "FAULT"]
    times += [loss.back_ns for loss in member_losses(history) if loss.lost == node]
    # Its peers may not have missed it.
    times += [view.t_ns for before, view in pairwise(history.of(View, node)) if view.members and not before.members]
    return min((ns for ns in times if cause.span.start_ns < ns <= interruption.start_ns), default=None)


def _move_undone_ns(history: History, interruption: Interruption) -> int | None:
    related = coupled_services(history.topology, interruption.service)
    times = _healing_times_ns(history, lambda record: related & record.impact.disturbed)
    owned = Span(interruption.owned_since_ns + 1, interruption.start_ns)
    return max((ns for ns in times if ns in owned), default=None)


def _healing_times_ns(history: History, applies: Callable[[FaultRecord], object]) -> Iterator[int]:
    """Yield when the healing of each fault that ``applies`` began and ended. The cluster may react in between."""
    ids = {record.begin.id for record in fault_records(history) if applies(record)}
    for healed in (healed for healed in history.of(FaultHealed) if healed.id in ids):
        yield from (healed.t_ns - to_ns(healed.seconds or 0.0), healed.t_ns)


def _forgotten_failure_ns(history: History, interruption: Interruption, node: str) -> int | None:
    """Return when the service last failed on ``node``, if the cluster forgets failures by itself."""
    name, causes = interruption.service, causes_of(history)
    failures = (
        before.start_ns
        for before in interruptions(history, name)
        if (before.old_owner, before.how) == (node, Ended.RELEASED)
        and before.start_ns < interruption.start_ns
        and not any(cause.is_move_to(name, before.new_owner) for cause in causes.active_at(before.start_ns))
    )
    return max(failures, default=None) if clears_failures(history.topology.stack, history.topology, name) else None
