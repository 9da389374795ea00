"""What is still pending in a growing log: an outage, a fencing, or a fault whose effect cannot have shown yet.

Each pending item has a deadline that follows from the topology. The scenario waits for pending items before it closes
the log. An item past its deadline is dropped, because the checks then have all they need to decide.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import dataclass, replace
from functools import reduce
from itertools import pairwise, product
from operator import or_

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import (
    affects_service,
    exemption_reason,
    has_quorum,
    partition_victims,
    unfenceable_nodes,
)
from fenceline.judge.check_results import TimeLimit
from fenceline.judge.exemptions.downtime import CountedDowntime, budget_s, counted_downtime
from fenceline.judge.invariants.arp_announcements import pending_announcements
from fenceline.judge.invariants.failback import missing_failbacks
from fenceline.judge.invariants.lost_members import unfenced_losses
from fenceline.judge.invariants.single_leader import pending_step_downs
from fenceline.judge.side_clients import endpoint_incidents, routed_incidents, shared_times, side_downtime
from fenceline.judge.timeline.causes import COMMAND, FIRST_ACTION_S
from fenceline.judge.timeline.downtime import UNSTEADY_SHARE
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records, faults_during, is_running_its_course
from fenceline.judge.timeline.fencings import cut_replies, cut_requests, fencing_events, fencing_within_s
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.host_load import host_delay_s
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.incidents import incidents, incidents_of
from fenceline.judge.timeline.intervals import FOREVER, Ended, Span, to_ns
from fenceline.judge.timeline.node_states import OFF, ON
from fenceline.judge.timeline.outages import ownership_outages, service_outages
from fenceline.judge.timeline.ownership import owner_at, ownership_intervals
from fenceline.judge.timeline.requests import DIRECT, availability_requests, is_lost, is_relayed
from fenceline.judge.timeline.resources import keys_on_every_member, owner_key, serves_clients
from fenceline.model.event import (
    AgentStart,
    Cleanup,
    DrbdDisk,
    EpisodeBegin,
    Event,
    HostWait,
    Paused,
    PoweredOff,
    PoweredOn,
    Recovery,
    Request,
    ResourceAction,
    Status,
    Unclean,
    View,
)
from fenceline.model.fencing import SBD
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology
from fenceline.model.verdict import Incident

#: A little more than the client's timeout: a hanging service is visible by then.
VISIBLE_AFTER_NS = 3 * SECOND // 2
#: The harness waits this much longer than a budget, so that no error bound leaves the result open.
_BUDGET_MARGIN_NS = SECOND // 2
#: Failures that are less than this apart may be a series that never ends.
_RELAPSE_NS = 5 * SECOND
#: The time from a guest's first instruction until its cluster stack runs. It is longer on a busy host.
_BOOT_S = 20.0
#: How long a fault is watched that loses or delays things. It does harm by chance, and at no fixed time.
_CHANCE_S = 15.0
#: How long a stop is waited for whose end was never logged.
_LONGEST_STOP_NS = 300 * SECOND
#: The events that may open or close a pending item, apart from successful replies to clients.
_RELEVANT_KINDS = (
    *("power.", "bmc.", "scsi.key", "agent.start", "fault.healed"),
    *("quorum", "mount", "address", "arp.sent", "listen", "leader", "drbd.role", "drbd.disk"),
)


@dataclass(frozen=True, slots=True)
class PendingItem:
    """Something that is worth waiting for until ``due_ns``, or until ``service`` answers.

    ``timed_from_ns`` is the start of the time limit, if an invariant judges the item by one. ``ended_by`` is a
    further kind of event that may end the wait.
    """

    description: str
    due_ns: int
    service: str | None = None
    timed_from_ns: int | None = None
    ended_by: str | None = None


def unseen_effects(history: History, now_ns: int) -> list[PendingItem]:
    """Return the faults that may still show after ``now_ns``. Until they do, the cluster looks healthy."""
    finders = _recent_faults, _requested_fencings, _recent_stops, _timed_faults, _unnoticed_faults
    return [item for find in finders for item in find(history) if item.due_ns > now_ns]


def pending_items(history: History, now_ns: int) -> list[PendingItem]:
    """Return what is pending at ``now_ns``, the end of ``history``. The list is empty if everything has settled."""
    finders = (
        *(_fence_loop, _unfenced_takeovers, _restarted_directors, _unanswered_services, _open_outages),
        *(_remote_connections, _open_checks, _returning_members, _failbacks, _open_operations, _relapses),
    )
    items = (_with_host_delay(history, item, now_ns) for find in finders for item in find(history))
    return [*unseen_effects(history, now_ns), *(item for item in items if item.due_ns > now_ns)]


def _with_host_delay(history: History, item: PendingItem, now_ns: int) -> PendingItem:
    """Extend an overdue time limit by the time that the machines waited for a host CPU.

    The judge blames the cluster only for an excess beyond that time, so a log that ends earlier would be UNKNOWN.
    """
    if item.timed_from_ns is None or item.due_ns > now_ns:
        return item
    delay_ns = to_ns(host_delay_s(history.of(HostWait), Span(item.timed_from_ns, now_ns)))
    # An overloaded host adds delay as fast as time passes, so the limit is at most doubled.
    delay_ns = min(delay_ns, item.due_ns - item.timed_from_ns)
    # The margin covers the samples that arrive before the log is closed.
    return replace(item, due_ns=item.due_ns + delay_ns + _BUDGET_MARGIN_NS) if delay_ns else item


def may_change_state(event: Event) -> bool:
    """Return whether ``event`` reports a change of power, membership or ownership."""
    return event.kind.startswith(_RELEVANT_KINDS)


def may_change_pending(event: Event, items: Collection[PendingItem]) -> bool:
    """Return whether ``event`` may have closed one of ``items`` or opened another."""
    if may_change_state(event) or any(item.ended_by == event.kind for item in items):
        return True
    return isinstance(event, Request) and event.ok and any(item.service == event.service for item in items)


def detection_s(topology: Topology) -> float:
    """Return the time within which the cluster detects a lost member and begins to act."""
    return topology.stack.detection_s + FIRST_ACTION_S


def _injected_faults(history: History) -> list[tuple[int, FaultRecord]]:
    """Return (time of injection, fault) for each fault that is not known to have had no effect."""
    records = (record for record in fault_records(history) if not record.unconfirmed)
    return [(record.injected_ns, record) for record in records if record.injected_ns is not None]


def _remaining_impact(history: History) -> Impact:
    impacts = (record.impact for _, record in _injected_faults(history) if not _repaired_ns(history, record))
    return reduce(or_, impacts, Impact())


def _repaired_ns(history: History, record: FaultRecord) -> int | None:
    """Return when the fault was healed or ended by itself, as a reboot or a timed fault does. None if it lasts."""
    if record.healed_ns:
        return record.healed_ns
    machines, injection = record.begin.gone_with, Span(record.begin.t_ns, (record.confirmed_ns or 0) + 1)
    if machines and all(history.of(PoweredOn, node, injection) for node in machines):
        return record.confirmed_ns
    return record.scheduled_end_ns if record.scheduled_end_ns <= history.log_end_ns else None


def _timed_faults(history: History) -> Iterator[PendingItem]:
    for _, record in _injected_faults(history):
        if is_running_its_course(history, record):
            yield PendingItem(f"{record.title}, which lasts {record.begin.lasts_s:g} s", record.scheduled_end_ns)


def _unnoticed_faults(history: History) -> Iterator[PendingItem]:
    """Yield the lasting faults that affect a running service, until its interruption shows.

    Healing such a fault before the cluster's monitors can have noticed it would prove nothing. What a command has
    changed lasts too.
    """
    topology, impact_now = history.topology, impact_at(history, history.log_end_ns)
    lasting = [
        (ns, record)
        for ns, record in _injected_faults(history)
        if record.span.end_ns == record.scheduled_end_ns == FOREVER or record.begin.fault == COMMAND
    ]
    for injected_ns, record in lasting:
        if record.impact.lossy_links or record.impact.unstable_membership or record.impact.slower_for:
            due_ns = injected_ns + to_ns(_CHANCE_S + topology.stack.detection_s)
            yield PendingItem(f"{record.title}, which may yet do harm", due_ns)
    for (injected_ns, record), name, node in product(lasting, topology.services, topology.service_nodes):
        # A fault that is tolerated so far has its impact once it has lasted long enough.
        impact = record.begin.impact if record.begin.tolerated_s else record.impact
        # A restart in place does not settle a fault that keeps the service from running there.
        until_ns = FOREVER if impact.bars(name, node) else injected_ns
        spans = (held.span for held in reversed(ownership_intervals(history, name, node)))
        owned = first(span for span in spans if span.start_ns <= until_ns and span.end_ns > injected_ns)
        if (
            owned
            and affects_service(topology, name, node, impact, in_place=True)
            and not impact_now.is_unmanaged(name, node)
        ):
            seconds = impact.io_timeout_s + topology.stack.monitor_s(topology, name) + FIRST_ACTION_S
            due_ns = min(injected_ns + to_ns(seconds), owned.end_ns + VISIBLE_AFTER_NS)
            yield PendingItem(f"the cluster to notice {record.title}", due_ns)


def _recent_faults(history: History) -> Iterator[PendingItem]:
    """Yield the faults that are too recent for their effects to show: a lost node is not yet detected or fenced."""
    topology = history.topology
    faults = _injected_faults(history)
    real_servers = {server for service in topology.services.values() for server in service.real_servers}
    for injected_ns, record in faults:
        # Links that several faults have cut, such as two heartbeat networks, may split the cluster only together.
        earlier = (other.impact for _, other in faults if other.span.holds_at(injected_ns))
        links = record.impact.dead_links and frozenset().union(*(other.dead_links for other in earlier))
        impact, events = record.impact | Impact(dead_links=links), fencing_events(history, during=Span(injected_ns))
        fenced = frozenset(event.node for event in events).intersection(topology.cluster_nodes)
        # A fencing decides a split: of two nodes that cannot hear each other, the survivor need not be fenced.
        victims = impact.lost | impact.victims | partition_victims(topology, impact | Impact(lost=fenced))
        waits_ns = [_fencing_visible_ns(history, node) for node in topology.service_nodes if node in victims - fenced]
        if impact.left or impact.ineligible or impact.ineligible_for:
            waits_ns.append(to_ns(detection_s(topology)))
        if waits_ns or impact.disturbed | impact.stopped or impact.unavailable & real_servers:
            due_ns = injected_ns + max([VISIBLE_AFTER_NS, *waits_ns])
            yield PendingItem(f"a possible effect of {record.title}", due_ns)


def _fencing_visible_ns(history: History, node: str) -> int:
    """Return the time within which the fencing of ``node`` is observed, if it happens."""
    seconds, fencing = detection_s(history.topology), history.topology.fencing
    if fencing.method != "none":
        seconds += fencing.delay.get(node, 0.0) + fencing.delay_max + fencing.priority_delay
    if SBD in fencing.devices:  # no request is visible: the node reads the poison pill, or its watchdog fires
        seconds += fencing.required_sbd.message_wait
    return to_ns(seconds)


def _requested_fencings(history: History) -> Iterator[PendingItem]:
    """Yield the fencing requests whose target still has power. A failed device never answers, so it is left out."""
    unfenceable = unfenceable_nodes(history.topology, impact_at(history, history.log_end_ns))
    for node, request in {request.node: request for request in cut_requests(history)}.items():
        since = Span(request.t_ns)
        is_off = history.of(PoweredOff, node, since) or history.power_at(node, history.log_end_ns) == OFF
        if not (is_off or cut_replies(history, node, since) or node in unfenceable):
            yield PendingItem(f"the fencing of {node}", request.t_ns + to_ns(history.topology.fencing.timeout))


def _open_operations(history: History) -> Iterator[PendingItem]:
    """Yield the operations that have not ended, or that another may follow. A failed stop may get a node fenced."""
    is_any_up = any(all(each.end_ns for each in incidents(history, name)) for name in history.topology.services)
    if not (history.topology.is_disposable or is_any_up):  # somebody's real service must not stay down for that long
        return
    operations = (event for event in history.decisions if event.kind.startswith("operation.") and event.on)
    for last in {(event.on, event.resource): event for event in operations}.values():
        if not history.ran_throughout(str(last.node), Span(last.t_ns, history.log_end_ns)):
            continue
        wait_ns = VISIBLE_AFTER_NS
        if last.action == "stop" and not last.has_succeeded:
            wait_ns = _fencing_visible_ns(history, str(last.node)) if last.result else _LONGEST_STOP_NS
        elif last.action in ("start", "promote", "demote") and not last.result:
            wait_ns = to_ns(history.topology.stack.action_timeout_s)
        what = f"the {last.action} of {last.resource} on {last.node}"
        yield PendingItem(what, last.t_ns + wait_ns, ended_by="operation.end")


def _open_checks(history: History) -> Iterator[PendingItem]:
    """Yield what invariants are waiting for: the fencing of a lost node, a failback, or an announcement."""

    def item(description: str, limit: TimeLimit) -> PendingItem:
        return PendingItem(description, limit.certain_ns, timed_from_ns=limit.start_ns)

    for loss, limit in unfenced_losses(history):
        yield item(f"the fencing of {loss.lost}, which {loss.survivor} has lost", limit)
    for node, due_ns in pending_step_downs(history):
        yield PendingItem(f"the former leader {node} to step down", due_ns)
    for failback in missing_failbacks(history):
        yield item(f"the return of {failback.service} to {failback.preferred}", failback.limit)
    for held, limit in pending_announcements(history):
        yield item(f"the announcement of {held.key[1]} by {held.node}", limit)


def _fence_loop(history: History) -> Iterator[PendingItem]:
    """Yield a member that was fenced in an ongoing split and will have quorum alone when it is back.

    It may fence the node that fenced it, in an endless loop. Once that has begun, there is nothing more to wait for.
    """
    topology = history.topology
    if not topology.stack.on_corosync or topology.stack.quorum.wait_for_all or topology.fencing.action != "reboot":
        return
    impact = _remaining_impact(history)
    fenced = [event for event in fencing_events(history) if event.node in partition_victims(topology, impact)]
    if len(fenced) == 1 and has_quorum(topology, impact, frozenset({fenced[0].node})):
        start = first(history.of(AgentStart, fenced[0].node, Span(fenced[0].t_ns + 1)))
        booted_ns = start.t_ns if start else fenced[0].t_ns + to_ns(topology.timing.boot_s + _BOOT_S)
        fencing_ns = max(_fencing_visible_ns(history, node) for node in topology.cluster_nodes)
        due_ns = booted_ns + to_ns(topology.stack.election_s) + fencing_ns
        yield PendingItem(f"what {fenced[0].node} does when it is back, alone", due_ns)


def _unfenced_takeovers(history: History) -> Iterator[PendingItem]:
    """Yield the services that a node may be taking over in an ongoing split in which nobody was fenced.

    The old owner still answers, so no outage keeps the run waiting. The split would otherwise be healed before a slow
    start on the other side has run the service on two nodes.
    """
    topology = history.topology
    unhealed = [(ns, record) for ns, record in _injected_faults(history) if not record.healed_ns]
    since = Span(max((ns for ns, record in unhealed if record.impact.dead_links), default=FOREVER))
    victims = partition_victims(topology, _remaining_impact(history))
    if not victims or fencing_events(history, during=since) or not history.of(ResourceAction, during=since):
        return
    for name, service in topology.services.items():
        owned = (held for node in topology.service_nodes for held in ownership_intervals(history, name, node))
        if service.active == "one" and all(held.span.start_ns < since.start_ns for held in owned):
            yield PendingItem(f"a takeover of {name} in the split", since.start_ns + to_ns(service.failover_budget))


def _restarted_directors(history: History) -> Iterator[PendingItem]:
    """Yield the VRRP nodes that have restarted. Each takes the VIP if it misses three advertisements."""
    # With VRRP, quorate means running as MASTER or BACKUP.
    if not history.topology.stack.moves_addresses_only:
        return
    for held in history.quorate():
        if held.ended is Ended.OPEN and held.span.start_ns > history.first_fault_ns:
            due_ns = held.span.start_ns + to_ns(detection_s(history.topology))
            yield PendingItem(f"what {held.node} does now that it is back", due_ns)


def _returning_members(history: History) -> Iterator[PendingItem]:
    """Yield the members that a past fault had taken out, and that have no quorum yet."""
    topology, now_ns, impact = history.topology, history.log_end_ns, _remaining_impact(history)
    return_ns = to_ns(topology.timing.boot_s + _BOOT_S + topology.stack.election_s)
    signs = history.quorate() if topology.stack.is_known else history.held_any(keys_on_every_member(topology))
    quorate = {held.node for held in signs if held.ended is Ended.OPEN}
    for (_, record), node in product(_injected_faults(history), topology.cluster_nodes):
        stays_off = topology.fencing.action == "off" and history.power_at(node, now_ns) == OFF
        may_return = node in _taken_out(topology, record.impact) - _taken_out(topology, impact) and not stays_off
        if may_return and node not in quorate and (repaired_ns := _repaired_ns(history, record)):
            yield PendingItem(f"the return of {node}", repaired_ns + return_ns)


def _taken_out(topology: Topology, impact: Impact) -> frozenset[str]:
    return impact.lost | impact.left | impact.victims | partition_victims(topology, impact)


def _failbacks(history: History) -> Iterator[PendingItem]:
    """Yield the services that have left their first node, and that the latest repair may bring back, wanted or not."""
    topology, now_ns = history.topology, history.log_end_ns
    healed_ns = [ns for _, record in _injected_faults(history) if (ns := _repaired_ns(history, record))]
    # The recovery ends with a cleanup, which has the effect of an expired failure-timeout, however long that is.
    healed_ns += [recovery.t_ns for recovery in history.of(Recovery) if not recovery.skipped]
    healed_ns += [cleanup.t_ns for cleanup in history.of(Cleanup)]
    if not healed_ns:
        return
    for name, service in topology.services.items():
        has_moved = owner_at(history, name, now_ns) != owner_at(history, name, history.ready_ns)
        if service.active == "one" and has_moved and (seconds := topology.stack.placement_s(topology, name)):
            repaired_ns = max([*healed_ns, *_rejoined_ns(history)])
            yield PendingItem(f"a possible failback of {name}", repaired_ns + to_ns(seconds + FIRST_ACTION_S))


def _rejoined_ns(history: History) -> Iterator[int]:
    """Yield the times at which a member joined or a DRBD resync ended. A running resync yields the log's end."""
    for node in history.topology.cluster_nodes:
        views, disks = history.of(View, node), history.of(DrbdDisk, node)
        yield from (view.t_ns for before, view in pairwise(views) if view.members - before.members)
        yield from (disk.t_ns for before, disk in pairwise(disks) if before.replication == "SyncTarget")
        if disks and disks[-1].replication == "SyncTarget" and history.power_at(node, history.log_end_ns) == ON:
            yield history.log_end_ns


def _remote_connections(history: History) -> Iterator[PendingItem]:
    """Yield the remote nodes whose connection has to move, or is missing according to the latest status."""
    topology, impact = history.topology, impact_at(history, history.log_end_ns)
    since_ns, statuses = max((ns for ns, _ in _injected_faults(history)), default=FOREVER), history.of(Status)
    if since_ns < FOREVER:
        for remote in topology.nodes_with("remote"):
            if fencing_events(history, remote, Span(since_ns)):
                continue
            due_ns = since_ns + to_ns(topology.stack.remote_timeout_s)
            cut_off = {member for member, other in impact.unreachable_remotes if other == remote}
            if cut_off and (impact.unavailable | cut_off).issuperset(topology.cluster_nodes):
                yield PendingItem(f"the connection to {remote}, which has to move", due_ns)
            # No fault declares what prevents a reconnection, which may be a member's firewall, for example.
            connected = [_is_connected(status, remote) for status in statuses]
            is_up = remote not in impact.lost | impact.left and history.power_at(remote, history.log_end_ns) == ON
            if is_up and any(connected) and not connected[-1] and statuses[-1].t_ns > since_ns:
                yield PendingItem(f"the connection to {remote}, which no eligible member holds", due_ns)


def _is_connected(status: Status, remote: str) -> bool:
    """Return whether a member that is not in standby holds the connection to ``remote``."""
    leaving = {member["name"] for member in status.members if member["standby"]}
    connections = (resource for resource in status.resources if resource["name"] == remote and resource["active"])
    return any(not leaving.issuperset(connection["nodes"]) for connection in connections)


def _probed_services(history: History) -> list[str]:
    return [name for name, service in history.topology.services.items() if serves_clients(service)]


def _unanswered_services(history: History) -> Iterator[PendingItem]:
    """Yield the services whose owner was lost to an active fault, and that no eligible node has answered for since."""
    impact = impact_at(history, history.log_end_ns)
    names = [name for name in _probed_services(history) if not exemption_reason(history.topology, name, impact)]
    for name, (injected_ns, record) in product(names, _injected_faults(history)):
        owner = None if record.healed_ns else _owner(history, name, injected_ns)
        if owner in record.impact.lost | record.impact.left and not _is_answered(
            history, name, injected_ns, impact.unavailable
        ):
            seconds = history.topology.services[name].failover_budget
            yield PendingItem(f"an answer of {name}, which {owner} had", injected_ns + to_ns(seconds), name)


def _recent_stops(history: History) -> Iterator[PendingItem]:
    """Yield the machines that stopped so recently that a client may still be waiting for their reply."""
    recently = Span(history.log_end_ns - VISIBLE_AFTER_NS)
    stops = (*history.of(PoweredOff, during=recently), *history.of(Paused, during=recently))
    for stop, name in product(stops, _probed_services(history)):
        if _owner(history, name, stop.t_ns) == stop.node and not _is_answered(history, name, stop.t_ns, {stop.node}):
            yield PendingItem(f"a possible effect of the stop of {stop.node}", stop.t_ns + VISIBLE_AFTER_NS, name)


def _owner(history: History, name: str, ns: int) -> str | None:
    """Return the node that served ``name`` just before ``ns``."""
    if is_relayed(history.topology, name):
        return history.holder(owner_key(history.topology, name), ns)
    return first(
        reply.sender for reply in reversed(availability_requests(history, name)) if reply.ok and reply.t_ns <= ns
    )


def _is_answered(history: History, name: str, since_ns: int, unavailable: Collection[str]) -> bool:
    """Return whether an eligible node has answered a request that was sent after ``since_ns``."""
    if is_relayed(history.topology, name) and _owner(history, name, history.log_end_ns) in (
        None,
        *unavailable,
    ):
        return False
    replies = (reply for reply in reversed(availability_requests(history, name)) if not is_lost(reply))
    return any(reply.sent_ns > since_ns and reply.sender not in unavailable for reply in replies)


def _open_incidents(history: History, name: str) -> list[Incident]:
    """Return the incidents of ``name`` whose downtime is still growing."""
    seen = *incidents(history, name), *incidents_of(history, name, ownership_outages(history, name))
    return [incident for incident in seen if incident.end_ns is None and counted_downtime(history, incident).is_growing]


def _open_outages(history: History) -> Iterator[PendingItem]:
    """Yield the ongoing incidents that are not exempt, each until its budget is certainly used up.

    Chaos waits for twice the budget, so that a baseline can tell a late return from none.
    """
    budgets = 2 if history.of(EpisodeBegin) else 1

    def item(incident: Incident, counted: CountedDowntime, whom: str = "", earliest_ns: int = 0) -> PendingItem:
        left_s = budgets * budget_s(history, incident) + counted.undecided_s - counted.seconds
        due_ns = max(history.end_ns + to_ns(left_s / incident.outages[-1].failed_share), earliest_ns)
        due_ns += to_ns(counted.error_s / incident.outages[-1].failed_share) + _BUDGET_MARGIN_NS
        name = incident.service
        return PendingItem(f"{name}, which does not answer{whom}", due_ns, name, incident.start_ns)

    for name in history.topology.services:
        yield from (item(incident, counted_downtime(history, incident)) for incident in _open_incidents(history, name))
        are_others_served = all(incident.end_ns is not None for incident in incidents(history, name))
        if not are_others_served:
            continue
        seen = {f" at {endpoint}": each for endpoint, each in endpoint_incidents(history, name).items()}
        for whom, each in {" clients behind a router": routed_incidents(history, name), **seen}.items():
            if each and each[-1].end_ns is None and (counted := side_downtime(history, each[-1])).is_growing:
                shared_ns = max((span.end_ns for span in shared_times(history, name)), default=0)
                yield item(each[-1], counted, whom, shared_ns)


def _relapses(history: History) -> Iterator[PendingItem]:
    """Yield the services that answer but keep failing in between, until that stops or has used up the budget."""
    impact, recently = _remaining_impact(history), Span(history.end_ns - _RELAPSE_NS)
    if impact.slower_for or impact.lossy_links:
        return  # waiting would only prolong the fault; the run settles again after the healing
    for name in history.topology.services:
        outages = service_outages(history, name)
        if any(
            each.end_ns is None and each.failed_share == 1 and each.start_ns < recently.start_ns for each in outages
        ):
            continue  # it does not answer at all
        earlier_ends_ns = [-FOREVER, *(history.span_of(outage).end_ns for outage in outages)]
        relapses = [
            outage
            for outage, earlier_end_ns in zip(outages, earlier_ends_ns, strict=False)
            if outage.failed_share < 1 or outage.start_ns < earlier_end_ns + _RELAPSE_NS
        ]
        down_s = sum((history.span_of(outage) & recently).seconds * outage.failed_share for outage in relapses)
        if to_ns(down_s) < UNSTEADY_SHARE * _RELAPSE_NS:
            continue
        incident = incidents(history, name)[-1]
        counted, limit_s = counted_downtime(history, incident), budget_s(history, incident)
        is_counted = any(span.start_ns >= relapses[-1].start_ns for span in counted.spans)
        if is_counted and counted.seconds <= limit_s + min(counted.error_s, limit_s):
            due_ns = incident.start_ns + to_ns(2 * limit_s / UNSTEADY_SHARE)  # twice, for the error bound
            yield PendingItem(f"{name}, which keeps failing requests", due_ns, ended_by=DIRECT)


def recoveries_in_progress(history: History) -> Iterator[PendingItem]:
    """Yield the services that are down, each until the cluster's next step towards its recovery is overdue.

    No verdict needs this wait. It shows by how much a budget was missed.
    """
    yield from _relapses(history)
    for name in history.topology.services:
        for incident in _open_incidents(history, name):
            due_ns = max(_next_steps_ns(history, incident)) + to_ns(detection_s(history.topology))
            yield PendingItem(f"{name}, which the cluster may still recover", due_ns, name)


def _next_steps_ns(history: History, incident: Incident) -> Iterator[int]:
    """Yield when each of the timeouts expires that the cluster may be waiting for."""
    topology, stack, since = history.topology, history.topology.stack, Span(incident.outages[-1].start_ns)
    impacts = [record.impact for record in faults_during(history, since)]
    blocked_s = max((impact.io_timeout_s + impact.longest_delay_s for impact in impacts), default=0.0)
    yield since.start_ns + to_ns(blocked_s + stack.monitor_s(topology, incident.service))
    for cls, timeout_s in (
        (Unclean, fencing_within_s(topology)),
        (ResourceAction, stack.action_timeout_s + blocked_s),
        (PoweredOff, topology.timing.boot_s + _BOOT_S),
        (View, max(stack.election_s, fencing_within_s(topology))),
    ):
        # A retry is not progress, so only the first of equal events counts.
        events = reversed(history.of(cls, during=since))
        steps = {(event.node, event.kind, str(event.data)): event.t_ns for event in events}
        yield from (ns + to_ns(timeout_s) for ns in steps.values())
