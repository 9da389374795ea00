"""The combined impact of the active faults and the powered-off machines, as it changes over a log."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field, replace
from itertools import takewhile

from fenceline.impacts.common_impacts import MEMBER_TIMEOUT_FRACTION, machine_lost, sbd_disks_lost
from fenceline.impacts.survivability import legitimate_victims, partition_victims
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.fencings import fencing_within_s
from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span, to_ns
from fenceline.judge.timeline.replica_states import ReplicaStates
from fenceline.judge.timeline.views import with_observed_departures
from fenceline.model.event import (
    AgentStart,
    DeviceReply,
    Drbd,
    Event,
    FaultBegin,
    FaultHealed,
    FaultStage,
    Listen,
    NodeEvent,
    Paused,
    PoweredOff,
    PoweredOn,
    Resumed,
    ScsiKey,
    View,
    is_fencing,
)
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology

_KINDS = ("fault.begin", "fault.healed", "quorum", "agent.start", "drbd.disk", "scsi.key", "bmc.done")
_POWER_KINDS = ("power.on", "power.off", "power.paused", "power.resumed")
#: After a boot, the cluster software of a member has started within this time.
_START_S = 45.0


@dataclass(frozen=True, slots=True)
class Impairment:
    """What the cluster lacks during ``span``.

    Attributes:
        impact: The combined impact of all active faults and powered-off machines.
        damage: The same without the faults that make a service unmanaged, such as maintenance mode.
        faults: The active faults.
        down: The machines that were seen to stop and are not working again yet.
    """

    span: Span
    impact: Impact = Impact()
    damage: Impact = Impact()
    faults: tuple[FaultRecord, ...] = ()
    down: frozenset[str] = frozenset()


def impairments(history: History, span: Span, *, confirmed_only: bool = False) -> list[Impairment]:
    """Return the impairment at the start of ``span`` and each later one that begins before its end, cut to the span.

    With ``confirmed_only``, faults that an independent observation failed to confirm are left out.
    """
    timeline = _timeline(history, confirmed_only and history.has("fault.unconfirmed"))
    index = max(bisect_right(timeline, span.start_ns, key=lambda entry: entry.span.start_ns) - 1, 0)
    later = takewhile(lambda entry: entry.span.start_ns < span.end_ns, timeline[index + 1 :])
    return [replace(entry, span=entry.span & span) for entry in (timeline[index], *later)]


def impact_at(history: History, ns: int) -> Impact:
    """Return the combined impact at ``ns``."""
    return impairments(history, Span(ns, ns))[0].impact


def impaired_times(history: History, applies: Callable[..., object]) -> IntervalSet:
    """Return the times at which ``applies`` is true of the combined impact."""
    return IntervalSet(entry.span for entry in _timeline(history, False) if applies(entry.impact))


@once_per_run
def _timeline(history: History, confirmed_only: bool) -> list[Impairment]:
    records = {
        record.begin.id: record for record in fault_records(history) if not (confirmed_only and record.unconfirmed)
    }
    endings = [
        FaultHealed(t_ns=record.span.end_ns, id=fault_id)
        for fault_id, record in records.items()
        if record.span.end_ns != record.healed_ns
    ]
    returns = _overdue_members(history, records.values()) if history.topology.stack.is_known else history.of(Listen)
    events = [*history.events_of(*_KINDS, *_POWER_KINDS), *endings, *returns]
    tracker, timeline = _Tracker(history, history.topology, records), [Impairment(Span())]
    for event in sorted((event for event in events if event.t_ns <= history.log_end_ns), key=lambda event: event.t_ns):
        if tracker.apply(event) and replace(new := tracker.update(event.t_ns), span=timeline[-1].span) != timeline[-1]:
            timeline[-1:] = replace(timeline[-1], span=Span(timeline[-1].span.start_ns, event.t_ns)), new
    return timeline


def _overdue_members(history: History, records: Collection[FaultRecord]) -> Iterator[View]:
    """Yield a stand-in for the first view of each member that has booted, but whose cluster software has not started.

    From then on a setting keeps it out, and not the fault that stopped it, unless a second fault concerns it.
    """
    topology = history.topology
    wait_ns = to_ns(_START_S + (topology.fencing.sbd.delay_start if topology.fencing.sbd else 0.0))
    for start in history.of(AgentStart, during=Span(history.ready_ns)):
        span, node = Span(start.t_ns, start.t_ns + wait_ns), start.node
        faults = [each for each in records if each.span.end_ns > span.start_ns and each.begin.t_ns < span.end_ns]
        is_only_booted = sum(node in each.impact.unavailable for each in faults) <= 1 and history.ran_throughout(
            node, span
        )
        has_started = any(view.members for view in history.of(View, node, span))
        if node in topology.cluster_nodes and topology.has_virtual_hardware and is_only_booted and not has_started:
            yield View(t_ns=span.end_ns, node=node, quorate=True, members=frozenset())


@dataclass(slots=True)
class _Absence:
    """A machine that is off, or on again but neither quorate nor in a majority yet."""

    has_cause: bool  # the loss of a node that the cluster fenced by mistake exempts from nothing
    awaits_confirmation: bool  # a fence device has cut the power and not confirmed it yet
    is_confirmed: bool = False  # the cluster knows that it is fenced, so later failures of the device do not matter
    powered_on_ns: int | None = None


@dataclass(slots=True)
class _Tracker:
    """Tracks the impairment while the log is read."""

    history: History
    topology: Topology
    records: dict[str, FaultRecord]
    active: dict[str, FaultRecord] = field(default_factory=dict)
    impact: Impact = Impact()
    absent: dict[str, _Absence] = field(default_factory=dict)
    paused_ns: dict[str, int] = field(default_factory=dict)
    #: (fault, node) for each node that has rebooted and recovered from an active fault.
    recovered: set[tuple[str, str]] = field(default_factory=set)
    #: The members seen by each node whose stack a fault stopped, until it is quorate or in a majority.
    restarting: dict[str, frozenset[str]] = field(default_factory=dict)
    #: The members whose stack has not run since SBD lost its disks. SBD does not start then, and Pacemaker requires it.
    without_sbd: set[str] = field(default_factory=set)
    replicas: ReplicaStates = field(default_factory=ReplicaStates)
    #: The nodes that the cluster may fence now, and until when each former victim was one.
    victims: frozenset[str] = frozenset()
    victim_until_ns: dict[str, int] = field(default_factory=dict)
    #: The current victims of a partition, and those since the last fencing.
    split_victims: frozenset[str] = frozenset()
    former_split_victims: frozenset[str] = frozenset()

    def apply(self, event: Event) -> bool:
        """Apply ``event``, and return whether it may have changed the impairment."""
        if isinstance(event, View) and not event.members and self._lacks_sbd(self.impact):
            self.without_sbd.add(event.node)
        match event:
            case FaultBegin() if event.id in self.records:
                self.active[event.id] = self.records[event.id]
            case FaultStage():
                return self.active.pop(event.id, None) is not None
            case PoweredOff() | ScsiKey(preempted=True):
                self._mark_absent(event)
            case Paused():
                self.paused_ns[event.node] = event.t_ns
            case Resumed():
                self._resume(event)
            case Drbd() if self.replicas.apply(event, self.topology):
                pass
            # A majority that still lacks quorum is held up by a setting, such as wait_for_all, and not by its restart.
            case View() if not event.quorate and 2 * len(event.members) <= len(self.topology.cluster_nodes):
                return self._track_restart(event)
            case Listen(present=True):  # systemd has restarted what was killed
                self.recovered |= {(fault, event.node) for fault, record in self.active.items() if record.begin.once}
            case NodeEvent():
                return self._track_return(event)
        return True

    def _mark_absent(self, event: NodeEvent) -> None:
        node = event.node
        since_victim_ns = 0 if node in self.victims else event.t_ns - self.victim_until_ns.get(node, -FOREVER)
        had_cause = node in self.absent and self.absent[node].has_cause
        has_cause = had_cause or not is_fencing(event) or since_victim_ns <= to_ns(fencing_within_s(self.topology))
        self.absent[node] = _Absence(has_cause, isinstance(event, PoweredOff) and event.why == "fence")
        self.paused_ns.pop(node, None)
        self.restarting.pop(node, None)
        if is_fencing(event):
            # A fencing decides a partition: its survivors are no longer victims. So no fault justifies two nodes
            # fencing each other.
            for former in self.former_split_victims | self.split_victims:
                self.victim_until_ns.pop(former, None)
            self.victims, self.former_split_victims = self.victims - self.split_victims, frozenset()

    def _resume(self, event: Resumed) -> None:
        pause_ns = event.t_ns - self.paused_ns.pop(event.node, event.t_ns)
        if pause_ns < to_ns(MEMBER_TIMEOUT_FRACTION * self.topology.stack.member_timeout_s):
            self.victims -= {event.node}  # the others cannot have noticed

    def _track_restart(self, view: View) -> bool:
        was_stopped_by_fault = not view.members and view.node in self.impact.victims | self.impact.left
        if view.node in self.restarting or was_stopped_by_fault:
            self.restarting[view.node] = view.members
        return view.node in self.restarting

    def _track_return(self, event: NodeEvent) -> bool:
        node, absence = event.node, self.absent.get(event.node)
        has_restarted = isinstance(event, View) and self.restarting.pop(node, None) is not None
        if absence is None:
            return has_restarted
        has_views = node in self.topology.cluster_nodes and self.topology.stack.is_known
        sign_of_return = View if has_views else AgentStart
        if isinstance(event, PoweredOn):
            absence.powered_on_ns = event.t_ns
        elif isinstance(event, DeviceReply):
            absence.is_confirmed |= absence.awaits_confirmation and event.ok and not event.cuts_power
        elif isinstance(event, ScsiKey) and event.registered and absence.powered_on_ns is None:
            self._mark_returned(node, event.t_ns)
        elif isinstance(event, sign_of_return) and absence.powered_on_ns is not None:
            self._mark_returned(node, absence.powered_on_ns)
        return True

    def _mark_returned(self, node: str, since_ns: int) -> None:
        del self.absent[node]
        # A reboot clears the faults that affected the machine itself.
        self.recovered |= {(fault, node) for fault, record in self.active.items() if record.begin.t_ns <= since_ns}

    def update(self, at_ns: int) -> Impairment:
        """Return the impairment that applies from ``at_ns`` on."""
        topology, impact, damage = self.topology, Impact(), Impact()
        for fault_id, record in self.active.items():
            recovered = {node for fault, node in self.recovered if fault == fault_id}
            remaining = replace(record.impact, lost=record.impact.lost - recovered, left=record.impact.left - recovered)
            impact |= remaining
            damage |= Impact() if remaining.unmanaged or remaining.unmanaged_on else remaining
        down = frozenset({*self.paused_ns, *(node for node, absence in self.absent.items() if absence.has_cause)})
        for node in sorted(down):
            impact, damage = impact | machine_lost(topology, node), damage | machine_lost(topology, node)
        if not self._lacks_sbd(impact):
            self.without_sbd.clear()
        unstarted = Impact(left=self._waiting_for_all(impact), ineligible=frozenset(self.without_sbd))
        consequences = self.replicas.ineligibility(topology, impact, at_ns) | unstarted
        impact |= consequences
        observed = with_observed_departures(self.history, impact, at_ns)
        victims = legitimate_victims(topology, observed)
        self.victim_until_ns |= dict.fromkeys(self.victims - victims, at_ns)
        self.former_split_victims |= (self.victims - victims) & self.split_victims
        self.victims, self.split_victims = victims, partition_victims(topology, observed)
        # A node that is known to be off need not be fenced again.
        fenced = {node for node, absence in self.absent.items() if absence.is_confirmed}
        self.impact = replace(
            impact,
            lost=impact.lost - fenced,
            victims=impact.victims - fenced,
            left=impact.left | (impact.lost & fenced),
        )
        return Impairment(Span(at_ns), self.impact, damage | consequences, tuple(self.active.values()), down)

    def _lacks_sbd(self, impact: Impact) -> bool:
        return bool(sbd_disks_lost(self.topology, impact.lost_sbd_disks).victims)

    def _waiting_for_all(self, impact: Impact) -> frozenset[str]:
        """Return the restarted members that must wait because ``impact`` leaves them no majority, as one of two."""
        members, gone = frozenset(self.topology.cluster_nodes), impact.lost | impact.left
        waiting = (node for node, seen in self.restarting.items() if seen and members - seen <= gone)
        return frozenset(waiting if self.topology.stack.quorum.wait_for_all else ())
