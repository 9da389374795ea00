"""What a growing log must still wait for.

The rule: a cluster has settled when nothing is under way, and nothing has changed for the *quiet time*. That is the
longest time for which the cluster's own timers let it do nothing before it acts.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from enum import Enum, auto
from itertools import pairwise

from fenceline.core.clock import SECOND
from fenceline.impacts.survivability import legitimate_victims, unfenceable_nodes
from fenceline.judge.check_results import TimeLimit
from fenceline.judge.exemptions.downtime import budget_s, counted_downtime
from fenceline.judge.invariants.arp_announcements import pending_announcements
from fenceline.judge.invariants.failback import missing_failbacks
from fenceline.judge.invariants.lost_members import unfenced_losses
from fenceline.judge.invariants.single_leader import pending_step_downs
from fenceline.judge.side_clients import endpoint_incidents, routed_incidents
from fenceline.judge.timeline.causes import FIRST_ACTION_S
from fenceline.judge.timeline.connections import connection_incidents
from fenceline.judge.timeline.downtime import UNSTEADY_SHARE
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord, fault_records
from fenceline.judge.timeline.fencings import fencing_events, fencing_within_s
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.host_load import host_delay_s
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.incidents import incidents, incidents_of
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.node_states import ON, PAUSED, POWER
from fenceline.judge.timeline.obstacles import unsurvivable_times
from fenceline.judge.timeline.operations import logged_operations
from fenceline.judge.timeline.outages import ownership_outages, service_outages, unanswered_workloads
from fenceline.judge.timeline.ownership import last_holder, owner_at, resource_intervals
from fenceline.judge.timeline.resource_actions import resource_actions, resource_names
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.judge.timeline.resyncs import LONGEST_RESYNC_NS, resyncs_at
from fenceline.judge.timeline.site_clients import connected_incidents
from fenceline.judge.timeline.views import back_ns, current_views, stack_started_ns
from fenceline.judge.timeline.workloads import LOG_DELAY_NS, longest_pause_ns
from fenceline.model.event import (
    AgentStart,
    CommandRun,
    ConsideredFenced,
    DrbdDisk,
    EpisodeBegin,
    HostWait,
    Recovery,
    StopBegin,
    Unclean,
    View,
)
from fenceline.model.impact import Impact
from fenceline.model.stack_protocols import resource_manager
from fenceline.model.topology import Topology
from fenceline.model.verdict import Incident

#: A little more than the client's timeout: a hanging service is visible by then.
_VISIBLE_NS = 3 * SECOND // 2
#: The harness waits this much longer than a limit, so that no error bound leaves the result open.
_MARGIN_NS = SECOND // 2
#: For how long a fault is watched that does harm by chance, such as packet loss.
_CHANCE_S = 15.0
#: For how long an operation is awaited. The log does not show the timeout of an operation.
_LONGEST_NS = 300 * SECOND
#: The reports that count as a change, each with the words before the name of its node.
_REPORTS = {
    "agent.start": "the boot of",
    "drbd.disk": "a change of a replica on",
    "fenced": "a fencing, reported by",
    "scsi.key": "a change of the disk key of",
    "start.begin": "the start of a resource on",
    "stop.begin": "the stop of a resource on",
}


class Until(Enum):
    """For what a wait is meant."""

    FAULTS_SHOW = auto()  # a step must not be met merely because the faults have had no time
    NEXT_STEP = auto()  # a later step may heal the faults, or may need a node or a replica as it is now
    END = auto()


@dataclass(frozen=True, slots=True)
class Wait:
    """Something that was seen to begin at ``since_ns``, and is awaited until ``due_ns`` at most."""

    description: str
    since_ns: int
    due_ns: int
    is_quiet_time: bool = False


def quiet_s(topology: Topology, after_repair: bool = False) -> float:
    """Return the quiet time: the timeout for a lost member, and ``after_repair`` also that for a move back."""
    timers_s = [topology.stack.detection_s]
    if after_repair:
        timers_s += [topology.stack.placement_s(topology, name) for name in topology.services]
    if sbd := topology.fencing.sbd:
        timers_s.append(sbd.watchdog_timeout)
    timers_s += [service.balancer.reaction_s for service in topology.services.values() if service.balancer]
    return max(timers_s) + FIRST_ACTION_S


def waits(history: History, now_ns: int, until: Until) -> list[Wait]:
    """Return what is still awaited at ``now_ns``, the end of ``history``. The list is empty if it has settled."""
    found = [*_faults(history), *_fencings(history)]
    if until is not Until.FAULTS_SHOW:
        found += [*_outages(history, until), *_operations(history), *_starting_members(history)]
        found += [*_resyncs(history, until), *_open_limits(history), *_silent_workloads(history)]
        if until is Until.END:
            found += [*_expiring_failures(history), *_recurring_outages(history)]
        found += _quiet(history, _repairs(history), after_repair=_has_any_moved(history))
        if not acts_by_chance(impact_at(history, history.log_end_ns)):  # otherwise it is not quiet before the healing
            found += _quiet(history, _changes(history), after_repair=False)
    return [wait for wait in found if wait.due_ns > now_ns]


def _quiet(history: History, changes: Iterable[tuple[int, str]], after_repair: bool) -> Iterator[Wait]:
    """Yield the wait for the quiet time after the last of ``changes``, each a time and a description."""
    if last := max((change for change in changes if history.ready_ns <= change[0] < FOREVER), default=None):
        changed_ns, what = last
        seconds = quiet_s(history.topology, after_repair)
        yield Wait(f"{seconds:g} s of quiet after {what}", changed_ns, changed_ns + to_ns(seconds), is_quiet_time=True)


def should_be_quiet(history: History) -> bool:
    """Return whether the faults at the end of ``history`` allow the cluster to come to rest."""
    now_ns = history.log_end_ns
    is_obstructed = any(unsurvivable_times(history, name).holds_at(now_ns) for name in history.topology.services)
    return not (is_obstructed or acts_by_chance(impact_at(history, now_ns)))


def acts_by_chance(impact: Impact) -> bool:
    """Return whether a fault with ``impact`` does harm at no fixed time, as packet loss does."""
    return bool(impact.lossy_links or impact.unstable_membership or impact.slower_for)


def _has_any_moved(history: History) -> bool:
    """Return whether a service is not where it began. Only then can a repair make the cluster move it back."""
    start_ns, now_ns = history.ready_ns, history.log_end_ns
    return any(
        owner_at(history, name, start_ns) != owner_at(history, name, now_ns) for name in history.topology.services
    )


def _repairs(history: History) -> Iterator[tuple[int, str]]:
    """Yield the changes that may have made a node eligible again."""
    for record in fault_records(history):
        yield record.span.end_ns, f"the end of {record.title}"
    for repair in history.events_of("cleanup", "manual"):
        yield repair.t_ns, "a repair by hand"
    for recovery in history.of(Recovery):
        if recovery.cleaned:
            yield recovery.cleanup_end_ns, "the cleanup"
    if acts_by_chance(impact_at(history, history.log_end_ns)):
        return
    for node in history.topology.cluster_nodes:
        for before, view in pairwise(history.of(View, node)):
            if view.quorate and (view.members - before.members or not before.quorate):
                yield view.t_ns, f"the return of {', '.join(sorted(view.members - before.members)) or node}"
        for earlier, disk in pairwise(history.of(DrbdDisk, node)):
            if disk.disk == "UpToDate" != earlier.disk:
                yield disk.t_ns, f"the resync of {disk.resource} to {node}"


def _changes(history: History) -> Iterator[tuple[int, str]]:
    """Yield everything that happened to the cluster, or that it did."""
    for record in fault_records(history):
        yield record.injected_ns or record.span.start_ns, record.title
    for command in history.of(CommandRun):
        if command.node in history.topology.nodes_with("client"):  # any other that may change something is a fault
            yield command.t_ns, f"a command on {command.node}"
    for switch in history.events_of("power.on", "power.off"):
        yield switch.t_ns, f"a change of the power of {switch.node}"
    for held in history.held(POWER):
        # A pause that is over was a fault's own doing, and the fault may keep repeating it.
        if held.value == PAUSED and held.span.end_ns == FOREVER:
            yield held.span.start_ns, f"a pause of {held.node}"
    for node in history.topology.cluster_nodes:
        for before, view in pairwise(history.of(View, node)):
            if (before.ring, before.members, before.quorate) != (view.ring, view.members, view.quorate):
                yield view.t_ns, f"a new membership on {node}"
    yield from _reported_changes(history)
    for held in history.held_any(all_resource_keys(history.topology)):
        yield held.span.start_ns, f"the start of a resource on {held.node}"
        yield held.span.end_ns, f"the loss of a resource on {held.node}"
    for name in history.topology.services:
        for outage in service_outages(history, name):
            if outage.end_ns and outage.failed_share >= UNSTEADY_SHARE:
                yield outage.end_ns, f"an outage of {name}"


def _reported_changes(history: History) -> Iterator[tuple[int, str]]:
    retried = _retried_connections(history)
    for event in history.events_of(*_REPORTS):
        if event.data.get("resource") not in retried:
            yield event.t_ns, f"{_REPORTS[event.kind]} {event.node}"
    for _, end in logged_operations(history):
        if end and end.resource not in retried:
            yield end.t_ns, f"the {end.action} of {end.resource} on {end.on}"


def _retried_connections(history: History) -> frozenset[str]:
    """Return the connection resources of the remote nodes that a fault has stopped or cut off. They never start."""
    impact = impact_at(history, history.log_end_ns)
    return (impact.left | impact.ineligible).intersection(history.topology.nodes_with("remote"))


def _faults(history: History) -> Iterator[Wait]:
    """Yield the timed faults that still run, and the lasting ones to which the cluster has not reacted."""
    topology, stack = history.topology, history.topology.stack
    for record in fault_records(history):
        since_ns, impact = record.injected_ns, record.begin.impact
        if since_ns is None or record.unconfirmed:
            continue
        if record.is_running_its_course:
            yield Wait(f"{record.title}, which lasts {record.begin.lasts_s:g} s", since_ns, record.scheduled_end_ns)
        if impact == Impact() or impact.affects_only_fencing:
            continue
        timeouts_s = [stack.detection_s + topology.fencing.max_delay_s]
        if record.span.end_ns == FOREVER or record.begin.fault == COMMAND:
            timeouts_s += [resource_manager(stack).monitor_s(topology, name) for name in topology.services]
            if impact.unreachable_remotes:
                timeouts_s.append(stack.remote_timeout_s)
        due_ns = since_ns + to_ns(max(timeouts_s) + impact.io_timeout_s + FIRST_ACTION_S)
        due_ns = min(due_ns, max(_reacted_ns(history, record), since_ns) + _VISIBLE_NS)
        if record.span.end_ns == FOREVER and acts_by_chance(impact):
            due_ns = max(due_ns, since_ns + to_ns(_CHANCE_S + stack.detection_s))
        yield Wait(f"a reaction to {record.title}", since_ns, due_ns)


def _reacted_ns(history: History, record: FaultRecord) -> int:
    """Return when the cluster first fenced a node that the fault concerns, or stopped or replaced a service on it."""
    topology, since = history.topology, Span(record.span.start_ns + 1)
    nodes = set(record.begin.targets).intersection(topology.service_nodes) or set(topology.service_nodes)
    nodes |= legitimate_victims(topology, record.impact)
    reactions = [(event.t_ns, event.node) for event in fencing_events(history)]
    reactions += [(stop.t_ns, stop.node) for stop in history.of(StopBegin)]
    reactions += [(claim.t_ns, claim.target) for claim in history.of(ConsideredFenced)]
    for name in topology.services:
        holder = last_holder(history, name, record.span.start_ns)
        reactions += [(held.span.start_ns, holder) for held in resource_intervals(history, name)]
    return min((ns for ns, node in reactions if ns in since and node in nodes), default=FOREVER)


def _fencings(history: History) -> Iterator[Wait]:
    """Yield the fencings that a running member wants. One that a fault prevents would be retried for minutes."""
    impact = impact_at(history, history.log_end_ns)
    for target, wish in {wish.target: wish for wish in history.of(Unclean)}.items():
        since = Span(wish.t_ns, history.log_end_ns)
        is_done = any(claim.target == target for claim in history.of(ConsideredFenced, during=since))
        is_prevented = target in unfenceable_nodes(history.topology, impact) or wish.node in impact.unable_to_fence
        if history.ran_throughout(wish.node, since) and not (is_done or is_prevented):
            yield Wait(f"the fencing of {target}", wish.t_ns, wish.t_ns + to_ns(fencing_within_s(history.topology)))


def _operations(history: History) -> Iterator[Wait]:
    retried = _retried_connections(history)
    for begin, end in logged_operations(history):
        if begin.resource in retried:
            continue
        node, since = str(begin.node), Span(begin.t_ns, history.log_end_ns)
        has_stopped = any(not view.members for view in history.of(View, node, since))
        if end or has_stopped or not history.ran_throughout(node, since):
            continue
        # Not every end is logged, but a transition ends only after its operations.
        view = history.last(View, node, since.end_ns)
        ends = (each for each in history.decisions if each.kind == "transition.end" and each.t_ns > begin.t_ns)
        if not any(view and each.node in view.members and each.id == begin.transition for each in ends):
            yield Wait(f"the {begin.action} of {begin.resource} on {begin.on}", begin.t_ns, begin.t_ns + _LONGEST_NS)


def _starting_members(history: History) -> Iterator[Wait]:
    """Yield the machines that are booting, and the members that have started together and have no DC yet."""
    topology, now_ns = history.topology, history.log_end_ns
    for node in topology.nodes:
        for boot in history.boots(node, Span(history.ready_ns))[-1:]:
            if history.power_at(node, now_ns) == ON and not _has_started(history, node, Span(boot.t_ns)):
                due_ns = min(back_ns(history, node, boot.t_ns), boot.t_ns + to_ns(topology.boot_deadline))
                yield Wait(f"the boot of {node}", boot.t_ns, due_ns)
    elections = [decision for decision in history.decisions if decision.kind == "dc.elected"]
    for node, view in current_views(history, now_ns).items():
        since_ns = min((stack_started_ns(history, member, now_ns) for member in view.members), default=0)
        is_elected = first_ns(each for each in elections if each.t_ns >= since_ns) < FOREVER
        if view.quorate and since_ns > history.ready_ns and topology.stack.election_s and not is_elected:
            due_ns = since_ns + to_ns(topology.stack.election_s + quiet_s(topology))
            yield Wait(f"the election of a DC on {node}", since_ns, due_ns)


def _has_started(history: History, node: str, since: Span) -> bool:
    """Return whether the cluster software of ``node`` has reported, or its guest agent if it is no member."""
    if node in history.topology.cluster_nodes and history.topology.stack.is_known:
        return any(view.members for view in history.of(View, node, since))
    return bool(history.of(AgentStart, node, since))


def _resyncs(history: History, until: Until) -> Iterator[Wait]:
    """Yield the DRBD resyncs. A step awaits only one after which a service could return to its first node."""
    first_owners = {owner_at(history, name, history.ready_ns) for name in history.topology.services}
    for state in resyncs_at(history, history.log_end_ns):
        if until is Until.END or state.node in first_owners:
            yield Wait(f"the resync of {state.resource} to {state.node}", state.t_ns, state.t_ns + LONGEST_RESYNC_NS)


def _expiring_failures(history: History) -> Iterator[Wait]:
    """Yield the failures on a node that a service has left, and to which it may return once they have expired."""
    topology, now_ns = history.topology, history.log_end_ns
    cleanups_ns = [cleanup.t_ns for cleanup in history.events_of("cleanup", "healing")]
    for name in topology.services:
        timeout_s = resource_manager(topology.stack).failure_timeout_s(topology, name)
        owner = owner_at(history, name, now_ns)
        if not (owner and 0 < to_ns(timeout_s) <= _LONGEST_NS):  # the final cleanup stands in for a longer one
            continue
        since = Span(max(cleanups_ns, default=history.ready_ns))
        for failure in resource_actions(history, "monitor.failed", None, resource_names(topology, [name]), since):
            if failure.node != owner and history.ran_throughout(failure.node, Span(failure.t_ns, now_ns)):
                due_ns = failure.t_ns + to_ns(timeout_s + quiet_s(topology))
                yield Wait(f"the failure of {failure.resource} on {failure.node} to expire", failure.t_ns, due_ns)


def _recurring_outages(history: History) -> Iterator[Wait]:
    """Yield the outages that have come again since the last fault that somebody wrote, and are within their budget."""
    records = fault_records(history)
    is_lasting = records and records[-1].is_written and records[-1].span.end_ns == FOREVER
    if not is_lasting or acts_by_chance(impact_at(history, history.log_end_ns)):
        return
    for name in history.topology.services:
        for incident in incidents(history, name)[-1:]:
            counted = counted_downtime(history, incident)
            spans = [span for span in counted.spans if span.end_ns > records[-1].span.start_ns]
            if len(spans) > 1 and counted.seconds <= budget_s(history, incident) + counted.error_s:
                period_ns = spans[-1].start_ns - spans[-2].start_ns
                yield Wait(f"a further outage of {name}", spans[-1].end_ns, spans[-1].end_ns + period_ns)


def _open_limits(history: History) -> Iterator[Wait]:
    """Yield what an invariant requires within a time that is still running."""
    limits: list[tuple[str, TimeLimit]] = []
    for loss, limit in unfenced_losses(history):
        limits.append((f"the fencing of {loss.lost}, which {loss.survivor} has lost", limit))
    for failback in missing_failbacks(history):
        limits.append((f"the failback of {failback.service} to {failback.preferred}", failback.limit))
    for held, limit in pending_announcements(history):
        limits.append((f"the announcement of {held.key[1]} by {held.node}", limit))
    for description, limit in limits:
        yield _timed(history, description, limit.start_ns, limit.certain_ns)
    for node, due_ns in pending_step_downs(history):
        yield Wait(f"the former leader {node} to step down", history.ready_ns, due_ns)


def _outages(history: History, until: Until) -> Iterator[Wait]:
    """Yield the outages that have not ended, each until its budget is certainly used up."""
    for name in history.topology.services:
        seen = [incidents(history, name), incidents_of(history, name, ownership_outages(history, name))]
        seen += [routed_incidents(history, name), *endpoint_incidents(history, name).values()]
        seen += [*connection_incidents(history, name).values(), *connected_incidents(history, name).values()]
        for incident in (each[-1] for each in seen if each and each[-1].end_ns is None):
            if (left_s := _budget_left_s(history, incident, until)) is not None:
                due_ns = history.end_ns + to_ns(left_s / incident.outages[-1].failed_share) + _MARGIN_NS
                yield _timed(history, f"{name}, which is down", incident.start_ns, due_ns)


def _silent_workloads(history: History) -> Iterator[Wait]:
    """Yield the workloads that may be hanging, each until its pause counts as an outage."""
    for name in history.topology.services:
        for workload, pause in unanswered_workloads(history, name):
            due_ns = pause.span.start_ns + longest_pause_ns(history, workload.name) + LOG_DELAY_NS
            yield Wait(f"an operation of the workload {workload.name}", pause.span.start_ns, due_ns)


def _budget_left_s(history: History, incident: Incident, until: Until) -> float | None:
    """Return the downtime that would put the open ``incident`` over its budget, or None if waiting shows nothing."""
    counted, share = counted_downtime(history, incident), incident.outages[-1].failed_share
    if share < UNSTEADY_SHARE or (share < 1 and acts_by_chance(impact_at(history, history.log_end_ns))):
        return None
    is_episode = bool(history.of(EpisodeBegin))
    can_return = not unsurvivable_times(history, incident.service).holds_at(history.log_end_ns)
    # Somebody's real service must not stay down for longer than the scenario says.
    is_unexpected = until is Until.END and counted.is_growing and not is_episode and history.topology.is_disposable
    if not (can_return or is_unexpected):
        return None
    used_s = counted.seconds - counted.undecided_s if counted.is_growing else incident.seconds
    budgets = 2 if is_episode else 1  # so that a baseline can tell a late return from none
    return budgets * budget_s(history, incident) + counted.error_s - used_s


def _timed(history: History, description: str, since_ns: int, due_ns: int) -> Wait:
    """Return a wait for a time limit. The judge blames the cluster only for an excess beyond the host's delay."""
    delay_ns = to_ns(host_delay_s(history.of(HostWait), Span(since_ns, history.log_end_ns)))
    if delay_ns:  # an overloaded host adds delay as fast as time passes, so the limit is at most doubled
        due_ns += min(delay_ns, due_ns - since_ns) + _MARGIN_NS
    return Wait(description, since_ns, due_ns)
