"""The faults in a log, each with its timing and impact.

The judge knows no fault by name. Each fault declares what it takes from the cluster (its ``Impact``). This module
alone decides when a fault is over.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from fenceline.core.clock import SECOND
from fenceline.impacts.common_impacts import paths_lost, sbd_disks_lost
from fenceline.judge.timeline.fencings import cut_requests, fencing_events
from fenceline.judge.timeline.history import History, first, first_ns, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.node_states import OFF
from fenceline.judge.timeline.remote_nodes import stayed_connected
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.judge.timeline.views import back_ns, was_loss_detected
from fenceline.model.event import FaultBegin, FaultStage, FaultUnconfirmed, Paused, PoweredOff, View
from fenceline.model.impact import Impact

#: The name of the fault that records a step's shell command.
COMMAND = "command"
#: The guest agent has reported the end of a killed process within this time.
_REPORT_NS = 2 * SECOND
#: The cluster may learn of a healing this long before the log records it.
_HEALING_NS = 2 * SECOND


@dataclass(frozen=True, slots=True)
class FaultRecord:
    """One fault as the log records it. A timestamp is None if the fault never reached that stage.

    Attributes:
        span: From its beginning until it was over.
        impact: The declared impact, without the parts that the log shows not to have happened.
        unconfirmed: The event that says why it could not be confirmed.
        unhealed: The event that says why it could not be healed.
        returns: (node, time) for each machine that the fault took away, and that was seen to be back.
    """

    begin: FaultBegin
    span: Span
    impact: Impact
    injected_ns: int | None
    confirmed_ns: int | None
    healed_ns: int | None
    unconfirmed: FaultUnconfirmed | None
    unhealed: FaultStage | None
    returns: tuple[tuple[str, int], ...] = ()

    @property
    def title(self) -> str:
        """The fault's name and targets, such as "hang on rs-01"."""
        return f"{self.begin.fault} on {', '.join(self.begin.targets)}" if self.begin.targets else self.begin.fault

    @property
    def scheduled_end_ns(self) -> int:
        """When a fault with a fixed duration is due to end. FOREVER for any other fault."""
        lasts_s = self.begin.lasts_s
        return FOREVER if lasts_s is None or self.injected_ns is None else self.injected_ns + to_ns(lasts_s)

    @property
    def is_running_its_course(self) -> bool:
        """Whether the fault has a fixed duration, and is not over when the log ends."""
        return self.scheduled_end_ns < self.span.end_ns

    @property
    def is_written(self) -> bool:
        """Whether a step has injected the fault, and not a generated schedule."""
        return self.injected_ns is not None and not self.begin.is_generated and self.begin.fault != COMMAND

    def impact_at(self, ns: int) -> Impact:
        """Return the impact without the machines that are back at ``ns``."""
        back = {node for node, since_ns in self.returns if since_ns <= ns}
        return replace(self.impact, lost=self.impact.lost - back, left=self.impact.left - back)


@once_per_run
def fault_records(history: History) -> tuple[FaultRecord, ...]:
    """Return all faults in the log, in the order in which they began."""
    stages = {(stage.id, stage.kind.removeprefix("fault.")): stage for stage in history.of(FaultStage)}
    unconfirmed = {stage.id: stage for stage in history.of(FaultUnconfirmed)}
    records = []
    for begin in history.of(FaultBegin):
        injected_ns, confirmed_ns, healed_ns = (
            stages[begin.id, name].t_ns if (begin.id, name) in stages else None
            for name in ("injected", "confirmed", "healed")
        )
        failures = unconfirmed.get(begin.id), stages.get((begin.id, "unhealed"))
        record = FaultRecord(begin, Span(begin.t_ns), begin.impact, injected_ns, confirmed_ns, healed_ns, *failures)
        returns = ((node, back_ns(history, node, begin.t_ns)) for node in begin.impact.lost | begin.impact.left)
        record = replace(record, span=Span(begin.t_ns, _end_ns(history, record)), returns=tuple(sorted(returns)))
        records.append(replace(record, impact=_effective_impact(history, record)))
    return tuple(replace(record, impact=_with_other_faults(history, record, records)) for record in records)


def faults_during(history: History, span: Span) -> list[FaultRecord]:
    """Return the faults that were active at some instant of ``span``."""
    return [record for record in fault_records(history) if record.span.touches(span)]


def _end_ns(history: History, record: FaultRecord) -> int:
    """Return when the fault was healed, its duration expired, its machines were back, or its victim ran again."""
    begin = record.begin
    ends_ns = [record.healed_ns, record.scheduled_end_ns]
    if begin.gone_with and begin.lasts_s is not None and not begin.impact.lost:  # a program in the machine
        ends_ns.append(max(first_ns(history.of(PoweredOff, node, record.span)) for node in begin.gone_with))
    if begin.gone_with:
        ends_ns.append(max(back_ns(history, node, _reached_ns(history, record, node)) for node in begin.gone_with))
    if begin.once:
        ends_ns.append(_ran_again_ns(history, record))
    return min((ns for ns in ends_ns if ns is not None and ns <= history.log_end_ns), default=FOREVER)


def _reached_ns(history: History, record: FaultRecord, node: str) -> int:
    """Return from when a boot of ``node`` ends the fault. The injection into a machine that is off waits for one."""
    begin = record.begin
    has_waited = history.power_at(node, begin.t_ns) == OFF and node not in begin.impact.lost | begin.impact.left
    return record.injected_ns if has_waited and record.injected_ns is not None else begin.t_ns


def _ran_again_ns(history: History, record: FaultRecord) -> int | None:
    """Return when the cluster software, port or address was back that a one-off fault, such as a kill, took away.

    If the fault does not keep its node from running the service, a start on another node counts too.
    """
    begin, is_transient = record.begin, record.impact.is_transient
    if record.injected_ns is None:
        return None
    injection = Span(begin.t_ns, record.injected_ns + _REPORT_NS)
    for node in begin.targets:
        resources = history.held_any(all_resource_keys(history.topology), node)
        lost = [held for held in resources if held.span.end_ns in injection]
        ports = [held for held in lost if held.key[0] == "listen"]
        stop = first(view for view in history.of(View, node, injection) if not view.members)
        if stop and not ports:  # a VRRP router also has no view while a check of its application fails
            return first_ns(view for view in history.of(View, node, Span(stop.t_ns)) if view.members)
        if taken := first(ports or lost):
            starts_ns = (held.span.start_ns for held in history.held(taken.key, None if is_transient else node))
            return min((ns for ns in starts_ns if ns >= taken.span.end_ns), default=FOREVER)
    return record.injected_ns if is_transient else None


def _effective_impact(history: History, record: FaultRecord) -> Impact:
    """Return the fault's impact, as far as it came about. A fault that is short enough to be tolerated has none."""
    impact, span = record.impact, history.logged(record.span)
    if span.seconds < record.begin.tolerated_s:
        return Impact()
    connected = {remote for _, remote in impact.unreachable_remotes if stayed_connected(history, remote, impact, span)}
    unnoticed = _unnoticed_pauses(history, record)
    impact = replace(impact, lost=impact.lost - unnoticed, victims=impact.victims - unnoticed - connected)
    timeouts = ((node, history.topology.fencing.timeout) for node, _ in impact.dead_devices)
    for node, seconds in (*impact.fencing_slower, *timeouts):
        if _was_fencing_tried(history, node, span.widened(after_ns=to_ns(seconds))):
            impact |= Impact(reaction_s=seconds)
    return impact


def _unnoticed_pauses(history: History, record: FaultRecord) -> set[str]:
    """Return the members that the injection of this fault paused too briefly for any member to notice."""
    if record.injected_ns is None or record.span.end_ns == FOREVER:
        return set()
    return {
        node
        for node in history.topology.cluster_nodes
        if history.of(Paused, node, Span(record.begin.t_ns, record.injected_ns))
        and not (history.of(PoweredOff, node, record.span) or was_loss_detected(history, node, record.span))
    }


def _was_fencing_tried(history: History, node: str, span: Span) -> bool:
    return bool(fencing_events(history, node, span) or cut_requests(history, node, span))


def _with_other_faults(history: History, record: FaultRecord, records: list[FaultRecord]) -> Impact:
    """Return the impact of ``record`` with what follows from it only together with the other active faults."""
    impact, active = record.impact, [other for other in records if other.span.holds_at(record.begin.t_ns)]
    if impact.lost_sbd_disks:
        lost_disks = impact.lost_sbd_disks.union(*(other.impact.lost_sbd_disks for other in active))
        impact |= replace(sbd_disks_lost(history.topology, lost_disks), lost_sbd_disks=frozenset())
    if impact.lost_paths:
        paths = impact.lost_paths.union(*(other.impact.lost_paths for other in active))
        for host in history.topology.nodes_with("storage"):
            impact |= paths_lost(history.topology, host, paths)
    if impact.primary_hidden_from:
        members = impact.primary_hidden_from.union(*(other.impact.primary_hidden_from for other in active))
        if 2 * len(members) > len(history.topology.cluster_nodes):
            impact |= Impact(disturbed=frozenset(history.topology.services))
    departed = impact.left.intersection(history.topology.cluster_nodes)
    victims = (node for node in departed for other in active if _leaves_resources(history, node, record, other))
    return impact | Impact(victims=frozenset(victims))


def _leaves_resources(history: History, node: str, departure: FaultRecord, other: FaultRecord) -> bool:
    """Return whether ``node`` may be fenced because it left while the fault ``other`` made its services unmanaged.

    Such a member leaves its resources running. With a cluster file system, the lock manager on the other nodes fences
    it at once. Otherwise the cluster fences it if the services become managed again before the member is back
    (Pacemaker logs "is thought to be active there").
    """
    topology, managed_ns = history.topology, other.span.end_ns
    unmanaged = [service for name, service in topology.services.items() if other.impact.is_unmanaged(name, node)]
    mountpoints = {service.filesystem.mountpoint for service in unmanaged if service.filesystem}
    if not mountpoints.isdisjoint(topology.cluster_mountpoints):
        return True
    was_fenced = _was_fencing_tried(history, node, Span(departure.begin.t_ns, managed_ns - _HEALING_NS))
    return bool(unmanaged) and departure.span.holds_at(managed_ns) and not was_fenced
