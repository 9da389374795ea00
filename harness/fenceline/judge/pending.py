"""What is still pending in a growing log: an outage, a fencing, or a fault whose effect cannot have shown yet.

Each pending item has a deadline that follows from the topology. The scenario waits for pending items before it closes
the log. An item past its deadline is dropped, because the checks then have all they need to decide. Times are
nanoseconds on the run's clock.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from dataclasses import dataclass
from functools import reduce
from operator import or_

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.expected_outages import expected_outages, unexpected_outages
from fenceline.judge.exemptions.survivability import exemption_reason, has_quorum, partition_victims, unfenceable_nodes
from fenceline.judge.invariants.arp_announcements import pending_announcements
from fenceline.judge.invariants.failback import missing_failbacks
from fenceline.judge.invariants.liveness import outage_deadline_ns, ownership_outages
from fenceline.judge.invariants.lost_members import unfenced_losses
from fenceline.judge.invariants.routed_clients import pending_routed_outages
from fenceline.judge.timeline.fault_records import (
    FaultRecord,
    fault_records,
    scheduled_end_ns,
    serves_clients,
    targets_were_powered_off,
)
from fenceline.judge.timeline.history import OFF, ON, POWER_CUT_ACTIONS, History, node_of, slowdown
from fenceline.judge.timeline.impairment import Impairment, impairment_timeline
from fenceline.judge.timeline.outages import outages, write_outages
from fenceline.judge.timeline.remote_nodes import CONNECTION_TIMEOUT_S
from fenceline.judge.timeline.requests import Request, availability_requests
from fenceline.model.event import Event
from fenceline.model.fencing import SBD
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology

#: A little more than the client's timeout: a hanging service is visible by then.
VISIBLE_AFTER_NS = 3 * SECOND // 2
#: The time that the cluster stack needs from losing a node to its first action, in addition to its own timers.
_FIRST_ACTION_S = 2.0
#: The time from a guest's first instruction until its cluster stack runs. It is longer on a busy host.
_BOOT_S = 20.0
#: How long a node that starts alone waits before it becomes DC: Pacemaker's dc-deadtime.
_DC_DEADTIME_S = 20.0
#: The events that may open or close a pending item, apart from successful replies to clients. "agent.start" marks a
#: boot: it comes from Fenceline's agent in the guest, not from a resource agent.
_RELEVANT_KINDS = frozenset(
    {
        "power.on",
        "power.off",
        "power.paused",
        "power.resumed",
        "bmc.request",
        "bmc.done",
        "quorum",
        "mount",
        "address",
        "arp.sent",
        "listen",
        "agent.start",
        "fault.healed",
        "drbd.role",
        "drbd.disk",
        "scsi.key",
    }
)


@dataclass(frozen=True, slots=True)
class PendingItem:
    """Something that is worth waiting for until ``due_ns``, or until ``service`` answers."""

    description: str
    due_ns: int
    service: str | None = None


def pending_items(history: History, now_ns: int) -> list[PendingItem]:
    """Return what is pending at ``now_ns``, the end of ``history``. The list is empty if everything has settled."""
    impairment = impairment_timeline(history)[-1][1]
    records = _injected_faults(history)
    candidates = [
        *pending_effects(history, now_ns),
        *_timed_faults(history, records),
        *_possible_fence_loop(history, records),
        *_restarted_directors(history),
        *_unanswered_services(history, records, impairment),
        *_ongoing_outages(history),
        *_moving_connections(history, records, impairment.impact),
        *_missing_connections(history, records, impairment.impact),
        *_overdue_fencings(history),
        *(
            PendingItem(f"the return of {failback.service} to {failback.preferred}", failback.due_ns)
            for failback in missing_failbacks(history)
        ),
        *(
            PendingItem(f"the announcement of {ip} by {node}", due_ns)
            for ip, node, due_ns in pending_announcements(history)
        ),
    ]
    return [item for item in candidates if item.due_ns > now_ns]


def pending_effects(history: History, now_ns: int) -> list[PendingItem]:
    """Return the effects that past faults may still have at ``now_ns``. Until they show, the cluster looks healthy."""
    candidates = [
        *_recent_faults(history, _injected_faults(history)),
        *_requested_fencings(history, impairment_timeline(history)[-1][1]),
        *_recent_stops(history),
    ]
    return [item for item in candidates if item.due_ns > now_ns]


def _injected_faults(history: History) -> list[FaultRecord]:
    return [record for record in fault_records(history) if record.injected_ns is not None and not record.unconfirmed]


def may_change_pending(event: Event, items: Collection[PendingItem]) -> bool:
    """Return whether ``event`` may have closed one of ``items`` or opened another."""
    return event.kind in _RELEVANT_KINDS or (
        event.kind in ("reply", "reply.routed", "append")
        and bool(event.data["ok"])
        and any(item.service == event.data["service"] for item in items)
    )


def detection_s(topology: Topology) -> float:
    """Return the time within which the cluster detects a lost member and begins to act."""
    return topology.stack.detection_s + _FIRST_ACTION_S


def _timed_faults(history: History, records: Iterable[FaultRecord]) -> Iterable[PendingItem]:
    """Yield the faults with a fixed duration that have not ended yet."""
    for record in records:
        end_ns = scheduled_end_ns(record)
        if end_ns is not None and record.healed_ns is None and not targets_were_powered_off(history, record):
            yield PendingItem(f"{record.title}, which lasts {float(record.begin.data['lasts_s']):g} s", end_ns)


def _recent_faults(history: History, records: Iterable[FaultRecord]) -> Iterable[PendingItem]:
    """Yield the faults that are too recent for their effects to show: a lost node is not yet detected or fenced."""
    topology = history.topology
    scale = slowdown(history)
    for record in records:
        since_ns, impact = record.injected_ns or 0, record.impact
        fenced = {node for node in topology.cluster_nodes if _was_fenced(history, node, since_ns)}
        to_fence = _still_to_fence(topology, impact, fenced)
        must_move = impact.left | impact.ineligible | {node for _, node in impact.ineligible_for}
        affects_services = impact.disturbed or impact.stopped
        if not (to_fence or must_move or affects_services):
            continue
        waits = [VISIBLE_AFTER_NS] + [_fencing_visible_ns(topology, node, scale) for node in to_fence]
        if must_move:
            waits.append(round(detection_s(topology) * scale * SECOND))
        yield PendingItem(f"{record.title}, which may not have shown yet", since_ns + max(waits))


def _still_to_fence(topology: Topology, impact: Impact, fenced: Collection[str]) -> frozenset[str]:
    """Return the members that the cluster may still have to fence for ``impact``, after it has fenced ``fenced``.

    A fencing decides a split: of two nodes that cannot hear each other, the survivor need not be fenced.
    """
    victims = partition_victims(topology, impact | Impact(lost=frozenset(fenced)))
    return frozenset(topology.service_nodes) & (impact.lost | impact.victims | victims) - frozenset(fenced)


def _fencing_visible_ns(topology: Topology, node: str, scale: float) -> int:
    """Return the time within which the fencing of ``node`` is observed, if it happens."""
    seconds = detection_s(topology)
    fencing = topology.fencing
    if fencing.method != "none":
        seconds += fencing.delay.get(node, 0.0) + fencing.delay_max + fencing.priority_delay
    if SBD in fencing.devices and fencing.sbd is not None:
        # no request is visible: the node reads the poison pill, or its watchdog fires
        seconds += fencing.sbd.message_wait
    return round(seconds * scale * SECOND)


def _was_fenced(history: History, node: str, since_ns: int) -> bool:
    return any(event.node == node and event.t_ns >= since_ns for event in history.fencing_events())


def _requested_fencings(history: History, impairment: Impairment) -> Iterable[PendingItem]:
    """Yield the fencing requests whose target still has power."""
    timeout_ns = round(history.topology.fencing.timeout * slowdown(history) * SECOND)
    last: dict[str, Event] = {}
    for event in history.events_of("bmc.request", "bmc.done", "power.off"):
        if event.kind == "bmc.request" and event.data.get("action") in POWER_CUT_ACTIONS:
            last[str(event.node)] = event
        elif event.kind == "power.off" or (event.data.get("action") in POWER_CUT_ACTIONS and event.data.get("ok")):
            last.pop(str(event.node), None)
    unfenceable = unfenceable_nodes(history.topology, impairment.impact)
    for node, event in last.items():
        # A failed device never answers, so do not wait for its node.
        if node not in unfenceable and history.power_at(node, history.log_end_ns) != OFF:
            yield PendingItem(f"the fencing of {node}", event.t_ns + timeout_ns)


def _overdue_fencings(history: History) -> Iterable[PendingItem]:
    """Yield the lost members that a survivor is required to fence and has not fenced yet."""
    for loss, _, until_ns in unfenced_losses(history):
        yield PendingItem(f"the fencing of {loss.lost}, which {loss.survivor} has lost", until_ns)


def _possible_fence_loop(history: History, records: Iterable[FaultRecord]) -> Iterable[PendingItem]:
    """Yield a member that was fenced in an ongoing split and will have quorum alone when it is back.

    It may fence the node that fenced it, in an endless loop. Once that has begun, there is nothing more to wait for.
    """
    topology, scale = history.topology, slowdown(history)
    if not topology.stack.on_corosync or topology.stack.quorum.wait_for_all or topology.fencing.action != "reboot":
        return
    impact = reduce(or_, (record.impact for record in records if record.healed_ns is None), Impact())
    victims = partition_victims(topology, impact)
    fencings = [event for event in history.fencing_events() if event.node in victims]
    if len(fencings) != 1 or not has_quorum(topology, impact, frozenset({str(fencings[0].node)})):
        return
    booted_ns = next(
        (
            event.t_ns
            for event in history.by_kind.get("agent.start", ())
            if event.node == fencings[0].node and event.t_ns > fencings[0].t_ns
        ),
        None,
    )
    since_ns = booted_ns or fencings[0].t_ns + round((topology.boot_time + _BOOT_S) * scale * SECOND)
    yield PendingItem(
        f"what {fencings[0].node} does when it is back, alone",
        since_ns
        + round(_DC_DEADTIME_S * scale * SECOND)
        + max(_fencing_visible_ns(topology, node, scale) for node in topology.cluster_nodes),
    )


def _restarted_directors(history: History) -> Iterable[PendingItem]:
    """Yield the keepalived nodes that restarted after a fault. Each takes the VIP if it misses three advertisements."""
    topology, first_ns = history.topology, history.first_fault_ns()
    if not topology.stack.moves_addresses_only or first_ns is None:
        return
    for node, spans in history.quorum.items():  # with keepalived, quorate means running as MASTER or BACKUP
        if len(spans) > 1 and spans[-1].value and (since_ns := spans[-1].start.latest_ns) > first_ns:
            yield PendingItem(
                f"what {node} does now that it is back",
                since_ns + round(detection_s(topology) * slowdown(history) * SECOND),
            )


def _moving_connections(history: History, records: Iterable[FaultRecord], impact: Impact) -> Iterable[PendingItem]:
    """Yield the remote nodes, not fenced yet, that no eligible member can reach to take over their connection."""
    since_ns = max((record.injected_ns or 0 for record in records if record.ended_ns is None), default=0)
    for remote in sorted({remote for _, remote in impact.unreachable_remotes}):
        unable = (
            impact.lost
            | impact.left
            | impact.ineligible
            | {member for member, other in impact.unreachable_remotes if other == remote}
        )
        if unable.issuperset(history.topology.cluster_nodes) and not _was_fenced(history, remote, since_ns):
            yield PendingItem(
                f"the connection to {remote}, which has to move",
                since_ns + round(CONNECTION_TIMEOUT_S * slowdown(history) * SECOND),
            )


def _missing_connections(history: History, records: Iterable[FaultRecord], impact: Impact) -> Iterable[PendingItem]:
    """Yield the healthy remote nodes that no eligible member is connected to, according to the latest status.

    No fault declares what prevents the reconnection, which may be a member's firewall, for example.
    """
    since_ns = max((record.injected_ns or 0 for record in records), default=0)
    statuses = history.by_kind.get("state", ())
    if not since_ns or not statuses or statuses[-1].t_ns <= since_ns:
        return
    for remote in history.topology.nodes_with("remote"):
        was_disconnected = any(_is_connected(event, remote) for event in statuses) and not _is_connected(
            statuses[-1], remote
        )
        is_up = remote not in impact.lost | impact.left and history.power_at(remote, history.log_end_ns) == ON
        if was_disconnected and is_up and not _was_fenced(history, remote, since_ns):
            yield PendingItem(
                f"the connection to {remote}, which no eligible member holds",
                since_ns + round(CONNECTION_TIMEOUT_S * slowdown(history) * SECOND),
            )


def _is_connected(state: Event, remote: str) -> bool:
    """Return whether a member that is not in standby holds the connection to ``remote``."""
    leaving = {member["name"] for member in state.data.get("members", ()) if member["standby"]}
    return any(
        resource["name"] == remote and resource["active"] and not leaving.issuperset(resource["nodes"])
        for resource in state.data.get("resources", ())
    )


def _unanswered_services(
    history: History, records: Iterable[FaultRecord], impairment: Impairment
) -> Iterable[PendingItem]:
    """Yield the services whose owner was lost to an active fault, and that no eligible node has answered for since."""
    unavailable = impairment.impact.lost | impairment.impact.left | impairment.impact.ineligible
    expected = expected_outages(history)
    for name, service in history.topology.services.items():
        if (
            not serves_clients(service)
            or name in expected
            or exemption_reason(history.topology, name, impairment.impact)
        ):
            continue
        requests: list[Request] | None = None
        for record in records:
            if record.healed_ns is not None or record.injected_ns is None:
                continue
            requests = availability_requests(history, name) if requests is None else requests
            owner = _owner(history, name, requests, record.injected_ns)
            if owner not in record.impact.lost | record.impact.left:
                continue
            if not _is_answered(history, name, requests, record.injected_ns, unavailable):
                seconds = service.failover_budget + impairment.impact.slower_s
                yield PendingItem(
                    f"an answer of {name}, which {owner} had", record.injected_ns + round(seconds * SECOND), name
                )


def _recent_stops(history: History) -> Iterable[PendingItem]:
    """Yield the machines that stopped so recently that a client may still be waiting for their reply."""
    expected = expected_outages(history)
    for event in history.events_of("power.off", "power.paused"):
        due_ns = event.t_ns + VISIBLE_AFTER_NS
        if due_ns <= history.log_end_ns:
            continue
        for name, service in history.topology.services.items():
            if not serves_clients(service) or name in expected:
                continue
            requests, unavailable = availability_requests(history, name), frozenset({node_of(event)})
            if _owner(history, name, requests, event.t_ns) == event.node and not _is_answered(
                history, name, requests, event.t_ns, unavailable
            ):
                yield PendingItem(f"the stop of {event.node}, which may not have shown yet", due_ns, name)


def _owner(history: History, name: str, requests: list[Request], ns: int) -> str | None:
    """Return the node that served ``name`` just before ``ns``."""
    service = history.topology.services[name]
    if service.real_servers and service.vip is not None:
        return history.holder(("address", str(service.vip.address)), ns)
    return next(
        (request.event.data.get("from") for request in reversed(requests) if request.ok and request.t_ns <= ns), None
    )


def _is_answered(
    history: History, name: str, requests: list[Request], since_ns: int, unavailable: frozenset[str]
) -> bool:
    """Return whether an eligible node has answered a request that was sent after ``since_ns``."""
    service = history.topology.services[name]
    if service.real_servers and service.vip is not None:
        director = history.holder(("address", str(service.vip.address)), history.log_end_ns)
        if director is None or director in unavailable:
            return False
    good = (request for request in reversed(requests) if request.ok and not request.slow)
    return any(request.sent_ns > since_ns and request.event.data.get("from") not in unavailable for request in good)


def _ongoing_outages(history: History) -> Iterable[PendingItem]:
    """Yield the ongoing outages, each until its budget is used up."""
    timeline = impairment_timeline(history)
    for outage in unexpected_outages(
        history, (*outages(history), *write_outages(history), *ownership_outages(history))
    ):
        if outage.end_ns is None:
            due_ns = outage_deadline_ns(history, outage, timeline)
            if due_ns is not None:
                yield PendingItem(f"{outage.service}, which does not answer", due_ns, outage.service)
    for service, due_ns in pending_routed_outages(history):
        yield PendingItem(f"{service}, which does not answer clients behind a router", due_ns, service)
