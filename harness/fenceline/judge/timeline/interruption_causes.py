"""The faults and network partitions that may explain an interruption of a service."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import pairwise

from fenceline.impacts.common_impacts import MONITOR_TIMEOUT_S
from fenceline.impacts.survivability import affects_service, coupled_services, find_obstacle, required_services
from fenceline.judge.timeline.causes import Cause, Split, causes_of
from fenceline.judge.timeline.fencings import fencing_events
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.intervals import Span, to_ns
from fenceline.judge.timeline.ownership import Interruption, stop_begun_ns
from fenceline.model.event import DeviceEvent, DeviceReply, DeviceRequest, LinkChange
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology


def monitor_timeout_ns(topology: Topology) -> int:
    """Return how long after a fault has ended a monitor operation that began during it may still fail."""
    return to_ns(MONITOR_TIMEOUT_S) if topology.stack.manages_resources else 0


def faults_behind(history: History, interruption: Interruption) -> Iterator[Cause]:
    """Yield the faults that may explain ``interruption``, latest first: those that hit it, and were not long over."""
    for cause in reversed(causes_of(history).faults):
        if cause.span.start_ns > interruption.start_ns or not _hits(history, interruption, cause):
            continue
        if _is_recent(history, interruption, cause) or _was_deferred(history, interruption, cause):
            yield cause


def _related_services(topology: Topology, interruption: Interruption) -> frozenset[str]:
    """Return the services whose failure would restart the interrupted one, or would move it if it has moved."""
    return (required_services if interruption.is_in_place else coupled_services)(topology, interruption.service)


def _affects(topology: Topology, interruption: Interruption, impact: Impact) -> bool:
    return any(
        affects_service(topology, name, interruption.old_owner, impact, in_place=interruption.is_in_place)
        for name in _related_services(topology, interruption)
    )


def _hits(history: History, interruption: Interruption, cause: Cause) -> bool:
    """Return whether ``cause`` is a reason to stop the service on its node, regardless of when it was active."""
    owner, impact = interruption.old_owner, cause.impact
    # A VRRP node gives up its address when its cable is cut, even if it has no peer to be split from.
    if owner in cause.record.begin.targets and impact.dead_links and lost_carrier(history, interruption):
        return True
    if any((name, owner) in impact.unmanaged_on for name in _related_services(history.topology, interruption)):
        impact = replace(impact, ineligible=impact.ineligible - {owner})  # nothing is stopped on that node
    return _affects(history.topology, interruption, impact) or _is_last_straw(history, interruption.service, cause)


def _is_last_straw(history: History, service: str, cause: Cause) -> bool:
    """Return whether ``service`` could run until ``cause`` began, and not from then on."""
    before, after = (impact_at(history, ns) for ns in (cause.span.start_ns - 1, cause.span.start_ns))
    could_run = find_obstacle(history.topology, service, before, stays_in_place=True) is None
    return could_run and find_obstacle(history.topology, service, after, stays_in_place=True) is not None


def _is_recent(history: History, interruption: Interruption, cause: Cause) -> bool:
    """Return whether the cluster may still have been reacting to ``cause`` when it began to stop the service."""
    topology, owner = history.topology, interruption.old_owner
    # By choosing a node, the cluster shows that it has finished with the faults that had ended there.
    was_chosen = topology.services[interruption.service].active == "one" and not was_moved_by_hand(
        history, interruption
    )
    if was_chosen and cause.record.span.end_ns <= interruption.moving_since_ns:
        return False
    since_ns = max(cause.span.start_ns, stop_begun_ns(history, interruption) - _hang_ns(topology, interruption, cause))
    storage_hosts = filter(None, map(topology.storage_host, _related_services(topology, interruption)))
    return any(causes_of(history).applies_to(cause, machine, since_ns) for machine in (owner, *storage_hosts))


def _hang_ns(topology: Topology, interruption: Interruption, cause: Cause) -> int:
    """Return how long ``cause`` may make a monitor hang: not at all if it only takes the node itself away."""
    impact, owner = cause.impact, {interruption.old_owner}
    rest = replace(impact, lost=impact.lost - owner, left=impact.left - owner, ineligible=impact.ineligible - owner)
    return monitor_timeout_ns(topology) if _affects(topology, interruption, rest) else 0


def _was_deferred(history: History, interruption: Interruption, cause: Cause) -> bool:
    """Return whether the service was unmanaged during ``cause``, and has only just become managed again."""
    related = _related_services(history.topology, interruption)
    return any(
        related & other.impact.unmanaged and interruption.start_ns in Span(other.record.span.end_ns, other.span.end_ns)
        for other in causes_of(history).during(cause.span)
    )


def lost_carrier(history: History, interruption: Interruption) -> bool:
    """Return whether a link of the owning VRRP node went down. It then releases the address at once."""
    owned = Span(interruption.owned_since_ns, interruption.start_ns)
    cuts = history.of(LinkChange, interruption.old_owner, owned, "link.down")
    return history.topology.stack.moves_addresses_only and bool(cuts)


def was_moved_by_hand(history: History, interruption: Interruption) -> bool:
    """Return whether an administrator's move had brought the service to the node on which it was interrupted."""
    arrival_ns = interruption.owned_since_ns
    return any(
        cause.is_move_to(interruption.service, interruption.old_owner) and arrival_ns in cause.record.span
        for cause in causes_of(history).active_at(arrival_ns)
    )


def splits_behind(history: History, interruption: Interruption) -> Iterator[Split]:
    """Yield the splits that may explain ``interruption``, latest first.

    Once a node of the other side has been fenced, the split is decided and the service must keep running on this side,
    unless its owner is being fenced too.
    """
    owner, at_ns = interruption.old_owner, interruption.start_ns
    for split in causes_of(history).splits_against(owner, at_ns):
        fenced = {event.node for event in fencing_events(history, during=Span(split.cut_ns, at_ns - 1))}
        is_decided = any(owner in side and fenced - side for side in split.sides)
        if not is_decided or _is_being_shut_down(history, owner, at_ns):
            yield split


def _is_being_shut_down(history: History, node: str, ns: int) -> bool:
    """Return whether the fence device of ``node`` had pressed its power button and was waiting for it at ``ns``."""
    return any(
        isinstance(request, DeviceRequest)
        and isinstance(reply, DeviceReply)
        and reply.mode == "gentle"
        and ns in Span(request.t_ns, reply.t_ns)
        for request, reply in pairwise(event for event in history.of(DeviceEvent, node) if event.cuts_power)
    )
