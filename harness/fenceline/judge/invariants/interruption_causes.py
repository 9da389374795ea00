"""Invariant: a service moves, restarts or stops only for a cause, and only once for each cause.

A cause is a fault or a network partition (``Split``) to which the cluster may still be reacting. An interruption is a
time in which no node ran all resources of the service.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from itertools import pairwise
from typing import cast

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.causes import Cause, Causes, Split
from fenceline.judge.exemptions.expected_outages import expected_outages, is_expected
from fenceline.judge.exemptions.host_starvation import starvation_remark
from fenceline.judge.exemptions.survivability import (
    affects_service,
    coupled_services,
    exemption_reason,
    has_quorum,
    required_services,
)
from fenceline.judge.invariants.cluster_fs import cluster_fs_losses
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import POWER_CUT_ACTIONS, Ended, History, Key, resource_key
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline
from fenceline.judge.timeline.ownership import (
    Interruption,
    LostBy,
    interruptions,
    interruptions_per_node,
    ownership_keys,
)
from fenceline.judge.timeline.resource_actions import action_begin_event
from fenceline.model import common_impacts
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Verdict


@dataclass(slots=True)
class _UsedCauses:
    """The interruptions that each cause has already justified, by the id of the cause."""

    #: The nodes that the service has left, and the nodes on which it was restarted in place.
    left: dict[str, set[str]] = field(default_factory=dict)
    restarted: dict[str, set[str]] = field(default_factory=dict)


@invariant(
    "moved only for cause",
    order=170,
    violated_when=(
        "A service was moved, restarted or stopped although no fault affected it, or was interrupted a second time "
        "for the same fault."
    ),
)
def moved_only_for_cause(history: History) -> CheckResult:
    """Check that, once the cluster is ready, every interruption of a service has a cause of its own.

    A fault that affects the service's node justifies one restart in place and one move away from that node.

    A cause is a fault whose ``Impact`` affects the service, its node or its storage host. For a dependent or coupled
    service, the causes and the failback of the other service count too. With ``failback: true``, each return of a
    preferred node justifies one move to it, and so does each failure there that the cluster forgets.

    A service is exempt while no node can run it, when faults have left it without quorum, and when it stopped with its
    machine. Other invariants check whether the machine had to stop. A stop counts from its beginning if the stack
    reports that. For a service that is active on all nodes, each node's instance is checked separately.
    """
    tally = Tally("moved only for cause")
    causes, timeline = Causes(history), impairment_timeline(history)
    expected = expected_outages(history)
    count, notes = 0, []
    for name, service in history.topology.services.items():
        if name in expected:
            notes.append(f"the outage of {name} is expected")
        for service_interruptions in (
            interruptions_per_node(history, name) if service.active == "all" else [interruptions(history, name)]
        ):
            used = _UsedCauses()
            for interruption in service_interruptions:
                if is_expected(history, name, interruption.begin_ns):
                    continue
                count += 1
                violation = _violation_reason(history, causes, timeline, used, interruption)
                if violation is not None and not was_frozen(
                    history, interruption.old_owner, interruption.begin_ns, interruption.service
                ):
                    doubt = starvation_remark(history, interruption.begin_ns)
                    tally.add(
                        Verdict.UNKNOWN if doubt else Verdict.FAIL,
                        interruption.begin_ns,
                        f"{_describe(history, interruption)} {violation}{doubt}",
                        *interruption.events,
                    )
    notes.append(f"{count} interruptions, each with a cause of its own" if count else "nothing was interrupted")
    return tally.result("; ".join(notes))


def was_frozen(history: History, node: str, ns: int, service: str | None = None) -> bool:
    """Return whether the cluster file system on ``node`` was frozen for another node long enough to fail by ``ns``.

    Its monitor then times out, and so does the stop that follows. With ``service``, consider only that service.
    """
    monitor_timeout_ns = _monitor_timeout_ns(history.topology)
    freezes = (
        (loss.seen.t_ns, loss.until_ns(history))
        for name, loss in cluster_fs_losses(history)
        if service in (None, name) and loss.survivor == node
    )
    return any(
        begin_ns + monitor_timeout_ns <= min(ns, end_ns) and ns <= end_ns + monitor_timeout_ns
        for begin_ns, end_ns in freezes
    )


def _describe(history: History, interruption: Interruption) -> str:
    text = f"{interruption.service} was interrupted on {interruption.old_owner} at {history.at(interruption.begin_ns)}"
    if interruption.new_owner is None:
        return f"{text} and never ran fully again in this log,"
    how = "was there again" if interruption.new_owner == interruption.old_owner else f"was on {interruption.new_owner}"
    return f"{text} and {how} from {history.at(interruption.required_end_ns)},"


def _violation_reason(
    history: History,
    causes: Causes,
    timeline: list[tuple[int, Impairment]],
    used: _UsedCauses,
    interruption: Interruption,
) -> str | None:
    """Return why ``interruption`` should not have happened, or None if it had a cause."""
    if (
        interruption.how is LostBy.PAUSED
        and interruption.new_owner == interruption.old_owner
        and not _was_released(history, interruption)
    ):
        return None  # it was only paused, and then continued
    reasons = list(_possible_causes(history, causes, interruption))
    # The interruption uses up every active cause, so the list must not short-circuit.
    has_unused_cause = any([_use_cause(history, used, cause, interruption) for cause in reasons])
    stopped_with_machine = interruption.how in (LostBy.OFF, LostBy.UNKNOWN)
    if has_unused_cause or stopped_with_machine:
        return None
    if _is_exempt(history, causes, timeline, interruption) or _lost_quorum(history, causes, interruption):
        return None
    if _followed_dependency(history, interruption) or _made_room(history, causes, interruption):
        return None
    used_cause = next(iter(reasons), None)
    interruption = _as_intended(history, causes, interruption)
    returned = _return_event(history, causes, interruption)
    failback_trigger = (
        returned
        or _move_lifted_event(history, causes, interruption)
        or _expired_failure_event(history, causes, interruption)
    )
    if (
        failback_trigger is not None
        and _is_failback(history.topology, interruption)
        and (key := f"return {failback_trigger.t_ns}") not in used.left
    ):
        used.left[key] = {interruption.old_owner}
        return None
    if used_cause is not None:
        return f"though {used_cause.title} had interrupted it already"
    if returned is not None:
        return (
            f"without a cause: {interruption.new_owner} had returned at {history.at(returned.t_ns)}, and its "
            "failover domain has no failback"
        )
    first_ns = history.first_fault_ns()
    titles = dict.fromkeys(cause.title for cause in causes.active_at(interruption.begin_ns))
    if first_ns is None or interruption.begin_ns < first_ns:
        return "before any fault"
    if titles:
        return f"without a cause: {' and '.join(titles)} does not affect this service"
    return "without a cause: no fault was active"


def _was_released(history: History, interruption: Interruption) -> bool:
    """Return whether the old owner released a resource of the service during the interruption."""
    release_times_ns = (
        held.end.latest_ns
        for key in ownership_keys(history, interruption.service)
        for held in history.facts.get(key, ())
        if held.node == interruption.old_owner and held.ended is Ended.RELEASED and held.end is not None
    )
    return any(interruption.begin_ns < ns <= (interruption.end_ns or history.log_end_ns) for ns in release_times_ns)


def _use_cause(history: History, used: _UsedCauses, cause: Cause | Split, interruption: Interruption) -> bool:
    """Return whether ``cause`` can still justify ``interruption``, and if so record that it has."""
    left, restarted = used.left.setdefault(cause.id, set()), used.restarted.setdefault(cause.id, set())
    # A split is decided once the service has left one side. If both sides ran it, one must give it up when they merge.
    lost_carrier = isinstance(cause, Split) and _lost_carrier(history, interruption)
    if isinstance(cause, Split):
        must_leave = not left or _had_two_owners(history, interruption) or lost_carrier
    else:
        must_leave = cause.displaces(interruption.service, interruption.old_owner)
    if interruption.new_owner == interruption.old_owner:
        if restarted or (left and not lost_carrier):
            return False
        restarted.add(interruption.old_owner)
        return True
    # After a restart in place, the service may still leave an affected node. It may not leave the same node twice.
    if interruption.old_owner in left or (not must_leave and (left or restarted)):
        return False
    left.add(interruption.old_owner)
    return True


def _had_two_owners(history: History, interruption: Interruption) -> bool:
    """Return whether a second node also held the service when it was interrupted."""
    service = history.topology.services[interruption.service]
    keys = (
        {resource_key(resource) for resource in service.group if resource.kind != "daemon"}
        if service.active == "one"
        else ()
    )
    # An unobservable resource has the key None, under which there are no facts.
    return any(
        held.node != interruption.old_owner
        and held.covers(interruption.begin_ns)
        and any(running.covers(interruption.begin_ns) for running in history.running_intervals(held.node))
        for key in keys
        for held in history.facts.get(cast(Key, key), ())
    )


def _lost_carrier(history: History, interruption: Interruption) -> bool:
    """Return whether a link of the owning keepalived node went down. VRRP then releases the address at once."""
    return history.topology.stack.moves_addresses_only and any(
        event.node == interruption.old_owner and interruption.owned_since_ns <= event.t_ns <= interruption.begin_ns
        for event in history.events_of("link.down")
    )


def _is_exempt(
    history: History, causes: Causes, timeline: list[tuple[int, Impairment]], interruption: Interruption
) -> bool:
    """Return whether no node could run the service when it stopped or shortly before.

    An exemption that began later does not count. Nor does one that had ended when the service arrived on that node.
    """
    since_ns = max(_stop_begun_ns(history, interruption) - causes.reaction_ns, interruption.owned_since_ns)
    for index, (at_ns, impairment) in enumerate(timeline):
        until_ns = timeline[index + 1][0] if index + 1 < len(timeline) else history.log_end_ns
        if (
            at_ns <= interruption.begin_ns
            and until_ns >= since_ns
            and exemption_reason(history.topology, interruption.service, impairment.impact, stays_in_place=True)
        ):
            return True
    return False


def _stop_begun_ns(history: History, interruption: Interruption) -> int:
    """Return when the cluster began to stop the service, or when the stop was observed if that is not reported.

    The two may be far apart: an application that ignores SIGTERM keeps serving until it is killed.
    """
    resources = [(interruption.service, resource) for resource in history.topology.services[interruption.service].group]
    begin = action_begin_event(
        history, "stop.begin", interruption.old_owner, resources, interruption.owned_since_ns, interruption.begin_ns
    )
    return interruption.begin_ns if begin is None else min(begin.t_ns, interruption.begin_ns)


def _lost_quorum(history: History, causes: Causes, interruption: Interruption) -> bool:
    """Return whether the service had to stop because its node lost quorum, and faults explain every missing member.

    The declared impacts cannot show this: a lossy network or a killed daemon may or may not remove a member. A remote
    node follows whichever member holds its connection.
    """
    topology = history.topology
    if topology.stack.quorum.without_quorum != "stop":
        return False
    members = frozenset(topology.cluster_nodes)
    earliest_ns = max(interruption.moving_since_ns, _stop_begun_ns(history, interruption) - causes.reaction_ns)
    for event in history.events_of("quorum"):
        seen = frozenset(event.data.get("members") or ())
        if event.data["quorate"] or not seen:
            continue
        is_owners_view = interruption.old_owner not in members - {event.node}
        if not is_owners_view or not earliest_ns <= event.t_ns <= interruption.begin_ns + event.late_ns:
            continue
        if not has_quorum(topology, causes.impact_at(event.t_ns), seen) and all(
            causes.explains_stop(node, event.t_ns) for node in members - seen
        ):
            return True
    return False


def _followed_dependency(history: History, interruption: Interruption) -> bool:
    """Return whether the service had to stop because a service that it depends on was interrupted.

    The cause of that other interruption is checked separately.
    """
    topology = history.topology
    until_ns = interruption.begin_ns + round(topology.stack.action_timeout_s * SECOND)
    return any(
        other_interruption.overlaps(interruption.begin_ns, until_ns)
        for name in required_services(topology, interruption.service)
        if interruption.service not in required_services(topology, name)
        for other_interruption in interruptions(history, name)
    )


def _made_room(history: History, causes: Causes, interruption: Interruption) -> bool:
    """Return whether the service gave way to one that it must be apart from.

    That other service was moved to this node by an administrator, or had no other node left.
    """
    topology = history.topology
    for name, other in topology.services.items():
        if (
            name not in topology.services[interruption.service].apart_from
            and interruption.service not in other.apart_from
        ):
            continue
        for other_interruption in interruptions(history, name):
            if (
                other_interruption.new_owner != interruption.old_owner
                or other_interruption.begin_ns > (interruption.end_ns or history.log_end_ns)
                or (other_interruption.required_end_ns < interruption.begin_ns)
            ):
                continue
            reasons = [
                cause for cause in _possible_causes(history, causes, other_interruption) if isinstance(cause, Cause)
            ]
            ineligible = {other_interruption.old_owner} | {
                node for cause in reasons for node in topology.service_nodes if cause.displaces(name, node)
            }
            was_moved_here = any(_is_move_to(cause, name, interruption.old_owner) for cause in reasons)
            had_no_other_node = set(topology.preferred_nodes(name)) - ineligible == {interruption.old_owner}
            if was_moved_here or (reasons and had_no_other_node):
                return True
    return False


def _possible_causes(history: History, causes: Causes, interruption: Interruption) -> Iterator[Cause | Split]:
    """Yield the causes that may explain ``interruption``, latest first."""
    topology = history.topology
    in_place, stopped_ns = interruption.new_owner == interruption.old_owner, _stop_begun_ns(history, interruption)
    related = (required_services if in_place else coupled_services)(topology, interruption.service)
    machines = {interruption.old_owner, *(topology.storage_host(name) for name in related)}
    for cause in reversed(causes.faults):
        if _ended_before_move(topology, cause, interruption) and not _was_deferred(
            causes, related, cause, interruption.begin_ns
        ):
            continue
        impact = cause.impact
        if any((name, interruption.old_owner) in impact.unmanaged_on for name in related):
            # nothing is started or stopped on that node
            impact = replace(impact, ineligible=impact.ineligible - {interruption.old_owner})
        is_affected = any(
            affects_service(topology, name, interruption.old_owner, impact, in_place=in_place) for name in related
        )
        if not is_affected:
            continue
        since_ns = interruption.begin_ns
        if cause.begin_ns <= interruption.begin_ns:
            may_hang = _may_hang_monitors(topology, related, interruption.old_owner, impact, in_place=in_place)
            since_ns = max(cause.begin_ns, stopped_ns - (_monitor_timeout_ns(topology) if may_hang else 0))
        if _was_deferred(causes, related, cause, interruption.begin_ns) or any(
            causes.applies_to(cause, node, since_ns) for node in machines if node is not None
        ):
            yield cause
    yield from (
        split
        for split in causes.splits_against(interruption.old_owner, interruption.begin_ns)
        if not _was_split_decided(history, split, interruption)
    )


def _was_split_decided(history: History, split: Split, interruption: Interruption) -> bool:
    """Return whether a node of the other side had already been fenced, and the owner was not being fenced too.

    The split is then decided, and the service must keep running on this side.
    """
    return not _is_being_shut_down(history, interruption.old_owner, interruption.begin_ns) and any(
        split.cut_ns <= event.t_ns < interruption.begin_ns
        and any(interruption.old_owner in side and event.node not in side for side in split.sides)
        for event in history.fencing_events()
    )


def _is_being_shut_down(history: History, node: str, ns: int) -> bool:
    """Return whether the fence device of ``node`` had pressed its power button and was waiting for it at ``ns``."""
    events = [
        event
        for event in history.events_of("bmc.request", "bmc.done")
        if event.node == node and event.data.get("action") in POWER_CUT_ACTIONS
    ]
    return any(
        request.kind == "bmc.request" and request.t_ns <= ns <= done.t_ns and done.data.get("mode") == "gentle"
        for request, done in pairwise(events)
    )


def _ended_before_move(topology: Topology, cause: Cause, interruption: Interruption) -> bool:
    """Return whether ``cause`` had ended before the service began its move to the node where it was interrupted.

    This is never so for a service that is active on all nodes.
    """
    ended_ns = cause.record.ended_ns
    return (
        topology.services[interruption.service].active == "one"
        and ended_ns is not None
        and ended_ns <= interruption.moving_since_ns
    )


def _was_deferred(causes: Causes, related: frozenset[str], cause: Cause, ns: int) -> bool:
    """Return whether the service was unmanaged during ``cause``, and the cluster reacts now that it is managed again.

    Being unmanaged is itself no cause for an interruption.
    """
    return cause.begin_ns <= ns and any(
        related & other.impact.unmanaged
        and other.begin_ns <= cause.until_ns
        and cause.begin_ns <= other.until_ns
        and other.record.ended_ns is not None
        and other.record.ended_ns <= ns <= other.until_ns
        for other in causes.faults
    )


def _may_hang_monitors(
    topology: Topology, related: frozenset[str], node: str, impact: Impact, *, in_place: bool
) -> bool:
    """Return whether monitor operations on ``node`` may hang under ``impact``.

    They do not if the node itself is down. Nor do they notice standby mode or a cut service network.
    """
    elsewhere = replace(
        impact, lost=impact.lost - {node}, left=impact.left - {node}, ineligible=impact.ineligible - {node}
    )
    return any(affects_service(topology, name, node, elsewhere, in_place=in_place) for name in related)


def _monitor_timeout_ns(topology: Topology) -> int:
    """Return how long after a fault has ended a monitor operation that began during it may still fail."""
    return round(common_impacts.MONITOR_TIMEOUT_S * SECOND) if topology.stack.manages_resources else 0


def _is_failback(topology: Topology, interruption: Interruption) -> bool:
    domain = topology.services[interruption.service].domain
    return (
        domain.failback
        and interruption.new_owner is not None
        and domain.prefers(interruption.new_owner, interruption.old_owner)
    )


def _as_intended(history: History, causes: Causes, interruption: Interruption) -> Interruption:
    """Return ``interruption`` with its intended target, if it was a failback that did not complete.

    The log may have ended first, or the preferred node may have been lost or cut off during the move.
    """

    def was_diverted(node: str) -> bool:
        return any(
            interruption.begin_ns <= cause.begin_ns <= (interruption.end_ns or history.log_end_ns)
            and (cause.displaces(interruption.service, node) or cause.impact.dead_links)
            for cause in causes.faults
        )

    for node in history.topology.preferred_nodes(interruption.service):
        intended = replace(interruption, new_owner=node)
        if (
            node != interruption.new_owner
            and _is_failback(history.topology, intended)
            and (interruption.new_owner is None or was_diverted(node))
        ):
            return intended
    return interruption


def _move_lifted_event(history: History, causes: Causes, interruption: Interruption) -> Event | None:
    """Return the event that lifted an administrator's move while the old owner ran the service, if any."""
    related = coupled_services(history.topology, interruption.service)
    ended = {cause.record.id for cause in causes.faults if cause.impact.disturbed & related}
    return next(
        (
            event
            for event in reversed(history.events_of("fault.healed"))
            if str(event.data.get("id")) in ended and interruption.owned_since_ns < event.t_ns <= interruption.begin_ns
        ),
        None,
    )


def _is_move_to(cause: Cause, service: str, node: str | None) -> bool:
    """Return whether ``cause`` is an administrator's move of ``service`` to ``node``."""
    return node in cause.record.targets and service in cause.impact.disturbed


def _expired_failure_event(history: History, causes: Causes, interruption: Interruption) -> Event | None:
    """Return the event of the service's last failure on the new owner, if the cluster forgets failures by itself."""
    if not history.topology.stack.clears_failures(history.topology, interruption.service):
        return None
    releases_on_new_owner = (
        before
        for before in interruptions(history, interruption.service)
        if before.old_owner == interruption.new_owner
        and before.how is LostBy.RELEASED
        and before.begin_ns < interruption.begin_ns
    )
    failures = (
        before
        for before in releases_on_new_owner
        if before.events
        and not any(
            _is_move_to(cause, interruption.service, before.new_owner) for cause in causes.active_at(before.begin_ns)
        )
    )
    return max((before.events[-1] for before in failures), key=lambda event: event.t_ns, default=None)


def _return_event(history: History, causes: Causes, interruption: Interruption) -> Event | None:
    """Return the event that shows that the new owner returned while the old owner ran or was acquiring the service."""

    def within(event: Event) -> bool:
        return interruption.moving_since_ns < event.t_ns <= interruption.begin_ns

    # A "baseline" event only repeats the current state at the start of a log.
    events = [
        event
        for event in history.events_of("power.on", "power.resumed")
        if event.node == interruption.new_owner and within(event) and not event.data.get("baseline")
    ]
    healed = {cause.record.id for cause in causes.faults if interruption.new_owner in cause.record.targets}
    events += [
        event for event in history.events_of("fault.healed") if str(event.data.get("id")) in healed and within(event)
    ]
    members: frozenset[str] | None = None
    for event in history.events_of("quorum"):
        if event.node != interruption.old_owner:
            continue
        current = frozenset(event.data.get("members") or ())
        if members is not None and interruption.new_owner in current - members and within(event):
            events.append(event)
        members = current
    return (
        max(events, key=lambda event: event.t_ns, default=None)
        if interruption.new_owner != interruption.old_owner
        else None
    )
