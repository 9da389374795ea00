"""The combined impact of the active faults and the powered-off machines, as it changes over a log."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice, takewhile

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.survivability import legitimate_victims, partition_victims
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import POWER_CUT_ACTIONS, History, node_of
from fenceline.judge.timeline.replica_states import ReplicaStates
from fenceline.model import common_impacts
from fenceline.model.event import Event, is_fencing
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology


@dataclass(frozen=True, slots=True)
class Impairment:
    """The combined ``impact`` of all active faults and powered-off machines at one time.

    ``faults`` holds the titles of the active faults.
    """

    impact: Impact = Impact()
    #: The nodes that the cluster may legitimately fence.
    victims: frozenset[str] = frozenset()
    faults: tuple[str, ...] = ()
    #: The impact without the faults that make a service unmanaged, such as maintenance mode.
    damage_only: Impact = Impact()


def fencing_within_s(topology: Topology) -> float:
    """Return how many seconds after its cause has ended a fencing may still occur.

    The cluster may detect the cause at the last moment, and each fence device may use its full timeout.
    """
    detection_s = 2 * common_impacts.member_timeout_s(topology)
    fencing = topology.fencing
    return detection_s + fencing.timeout * max(1, len(fencing.effective_levels)) + fencing.max_delay_s


@dataclass(slots=True)
class _ImpairmentTracker:
    """Tracks the impairment while the log is read."""

    topology: Topology
    active: dict[str, FaultRecord] = field(default_factory=dict)
    current: Impairment = Impairment()
    off: set[str] = field(default_factory=set)  # powered off, or on again but not yet a quorate member
    down_for_cause: set[str] = field(default_factory=set)  # those of ``off`` that the cluster did not fence by mistake
    powered_on_ns: dict[str, int] = field(default_factory=dict)  # when each node in ``off`` was powered on again
    paused: dict[str, int] = field(default_factory=dict)  # when each paused node was paused
    briefly_paused: set[str] = field(default_factory=set)  # paused too briefly for the others to notice
    recovered: set[tuple[str, str]] = field(default_factory=set)  # (fault, node): the node has rebooted and recovered
    victim_until_ns: dict[str, int] = field(default_factory=dict)  # until when each node was a legitimate victim
    partition_victims: frozenset[str] = frozenset()  # the current victims of a partition
    former_partition_victims: frozenset[str] = frozenset()  # former victims of a partition
    just_fenced: bool = False  # a node has just been fenced
    # power cut by a fence device that has not confirmed it yet
    awaiting_confirmation: set[str] = field(default_factory=set)
    confirmed_off: set[str] = field(default_factory=set)  # those of ``off`` that the cluster knows to be fenced
    # the members seen by each node whose stack a fault restarted
    restarting: dict[str, frozenset[str]] = field(default_factory=dict)
    replicas: ReplicaStates = field(default_factory=ReplicaStates)

    def apply(self, event: Event) -> bool:
        """Apply ``event``, and return whether it may have changed the impairment."""
        node = node_of(event)
        if event.kind == "power.off":
            self._mark_off(event)
        elif event.kind == "power.on":
            self.powered_on_ns[node] = event.t_ns
            self.paused.pop(node, None)
        elif event.kind == "power.paused":
            self.paused[node] = event.t_ns
        elif event.kind == "power.resumed":
            since_ns = self.paused.pop(node, event.t_ns)
            if (
                event.t_ns - since_ns
                < common_impacts.MEMBER_TIMEOUT_FRACTION * common_impacts.member_timeout_s(self.topology) * SECOND
            ):
                self.briefly_paused.add(node)
        elif event.kind == "bmc.done":
            return self._confirm_fencing(event)
        elif event.kind == "scsi.key":
            return self._apply_scsi_key(event)
        elif self._is_back(event):
            self._mark_returned(node)
        elif event.kind == "quorum":
            return self._apply_quorum(event)
        else:
            return self.replicas.apply(event, self.topology)
        return True

    def _apply_quorum(self, event: Event) -> bool:
        """Track a member with a stopped stack until it is quorate. Return whether the impairment may change."""
        node, seen = node_of(event), frozenset(event.data.get("members") or ())
        if event.data["quorate"]:
            return self.restarting.pop(node, None) is not None
        was_stopped_by_fault = not seen and node in self.current.impact.victims | self.current.impact.left
        if node in self.restarting or was_stopped_by_fault:
            self.restarting[node] = seen
        return node in self.restarting

    def _waiting_for_all(self, impact: Impact) -> frozenset[str]:
        """Return the restarted members that ``wait_for_all`` blocks only for lack of nodes that ``impact`` removes."""
        if not self.topology.stack.quorum.wait_for_all:
            return frozenset()
        members = frozenset(self.topology.cluster_nodes)
        return frozenset(
            node
            for node, seen in self.restarting.items()
            if seen and seen != members and members - seen <= impact.lost | impact.left
        )

    def _confirm_fencing(self, event: Event) -> bool:
        """Return whether ``event`` is the status reply with which a fence device confirms that the power is off.

        That completes the fencing, so later failures of the device no longer matter.
        """
        if (
            event.node not in self.awaiting_confirmation
            or event.data.get("action") in POWER_CUT_ACTIONS
            or not event.data.get("ok")
        ):
            return False
        self.awaiting_confirmation.discard(event.node)
        self.confirmed_off.add(event.node)
        return True

    def _is_back(self, event: Event) -> bool:
        """Return whether ``event`` shows that its node, which was off, is working again."""
        if event.node not in self.off or event.node not in self.powered_on_ns:
            return False
        if event.node in self.topology.cluster_nodes:
            return event.kind == "quorum" and event.data["quorate"]
        return True  # any event from a machine that is not a member shows that it has booted

    def _apply_scsi_key(self, event: Event) -> bool:
        """Apply a SCSI key event. A node without a key is down until it registers again or is power-cycled."""
        if is_fencing(event):
            self._mark_off(event)
        elif event.data["registered"] and event.node in self.off and event.node not in self.powered_on_ns:
            self.powered_on_ns[event.node] = event.t_ns
            self._mark_returned(event.node)
        else:
            return False
        return True

    def _mark_off(self, event: Event) -> None:
        node = node_of(event)
        # The loss of a node that the cluster fenced without cause excuses no outage.
        if not is_fencing(event) or self._is_victim(node, event.t_ns):
            self.down_for_cause.add(node)
        self.just_fenced = is_fencing(event)
        self.off.add(node)
        self.confirmed_off.discard(node)
        if event.data.get("why") == "fence":
            self.awaiting_confirmation.add(node)
        else:
            self.awaiting_confirmation.discard(node)
        for nodes in (self.paused, self.powered_on_ns, self.restarting):
            nodes.pop(node, None)

    def _is_victim(self, node: str, at_ns: int) -> bool:
        if node in self.current.victims:
            return True
        until_ns = self.victim_until_ns.get(node)
        return until_ns is not None and at_ns - until_ns <= fencing_within_s(self.topology) * SECOND

    def _mark_returned(self, node: str) -> None:
        since_ns = self.powered_on_ns.pop(node)
        for nodes in (self.off, self.down_for_cause, self.awaiting_confirmation, self.confirmed_off):
            nodes.discard(node)
        # A reboot clears the faults that affected the machine itself.
        self.recovered |= {(record.id, node) for record in self.active.values() if record.begin.t_ns <= since_ns}

    def update(self, at_ns: int) -> Impairment:
        """Compute, store and return the impairment that applies from ``at_ns`` on."""
        impact = damage_only = Impact()
        for record in self.active.values():
            recovered = {node for fault, node in self.recovered if fault == record.id}
            remaining = replace(record.impact, lost=record.impact.lost - recovered, left=record.impact.left - recovered)
            impact |= remaining
            damage_only |= Impact() if remaining.unmanaged or remaining.unmanaged_on else remaining
        for node in sorted(self.down_for_cause | set(self.paused)):
            impact |= common_impacts.machine_lost(self.topology, node)
            damage_only |= common_impacts.machine_lost(self.topology, node)
        consequences = self.replicas.ineligibility(self.topology, impact, at_ns) | Impact(
            left=self._waiting_for_all(impact)
        )
        impact, damage_only = impact | consequences, damage_only | consequences
        split, victims = partition_victims(self.topology, impact), legitimate_victims(self.topology, impact)
        self._remember_former_victims(self.current.victims - victims, at_ns)
        self.partition_victims = split
        # A node that is known to be off need not be fenced again.
        impact = replace(
            impact,
            lost=impact.lost - self.confirmed_off,
            victims=impact.victims - self.confirmed_off,
            left=impact.left | (impact.lost & self.confirmed_off),
        )
        self.current = Impairment(impact, victims, tuple(record.title for record in self.active.values()), damage_only)
        return self.current

    def _remember_former_victims(self, former_victims: frozenset[str], at_ns: int) -> None:
        """Record nodes that are no longer victims but may still be fenced.

        Once a fencing has decided a partition, the survivors are no longer its victims. So no fault justifies two nodes
        fencing each other.
        """
        former_victims -= self.briefly_paused
        self.briefly_paused.clear()
        if self.just_fenced:
            for node in sorted({*self.former_partition_victims, *self.partition_victims}):
                self.victim_until_ns.pop(node, None)
            self.victim_until_ns |= dict.fromkeys(sorted(former_victims - self.partition_victims), at_ns)
            self.former_partition_victims, self.just_fenced = frozenset(), False
        else:
            self.victim_until_ns |= dict.fromkeys(sorted(former_victims), at_ns)
            self.former_partition_victims |= former_victims & self.partition_victims


def impairment_timeline(history: History) -> list[tuple[int, Impairment]]:
    """Return (start, impairment) for each change of the impairment. The first entry is for the start of the log."""
    tracker = _ImpairmentTracker(history.topology)
    records = {record.id: record for record in fault_records(history)}
    # A temporary slowdown still affects operations that were started before it ended.
    endings = sorted(
        (record.ended_ns + round(record.impact.slower_s * SECOND), record.id)
        for record in records.values()
        if record.ended_ns is not None and record.ended_ns != record.healed_ns
    )
    timeline = [(history.start_ns, tracker.current)]

    def update(at_ns: int) -> None:
        impairment = tracker.update(at_ns)
        if impairment != timeline[-1][1]:
            timeline.append((at_ns, impairment))

    def end(at_ns: int, fault_id: str) -> None:
        if tracker.active.pop(fault_id, None) is not None:
            update(at_ns)

    for event in _apply_sbd_start_delay(
        history.topology,
        history.events_of(
            "fault.begin",
            "fault.healed",
            "power.on",
            "power.off",
            "power.paused",
            "power.resumed",
            "quorum",
            "agent.start",
            "drbd.disk",
            "scsi.key",
            "bmc.done",
        ),
    ):
        while endings and endings[0][0] < event.t_ns:
            end(*endings.pop(0))
        if event.kind.startswith("fault."):
            fault_id = str(event.data.get("id"))
            if event.kind == "fault.begin":
                tracker.active[fault_id] = records[fault_id]
            else:
                tracker.active.pop(fault_id, None)
        elif event.node is None or not tracker.apply(event):
            continue
        update(event.t_ns)
    for at_ns, fault_id in endings:
        if at_ns <= history.log_end_ns:
            end(at_ns, fault_id)
    return timeline


def _apply_sbd_start_delay(topology: Topology, events: Sequence[Event]) -> Sequence[Event]:
    """Return ``events``, with quorum events postponed while SBD_DELAY_START holds back a member's Pacemaker.

    The member can run nothing before the delay is over. If it loses power first, the postponed events are dropped.
    """
    sbd = topology.fencing.sbd
    if sbd is None or not sbd.delay_start:
        return events
    adjusted: list[Event] = []
    delay_end_ns: dict[str, int] = {}
    for event in events:
        # a baseline event only states that the node was already on when the log began
        if event.kind == "power.on" and not event.data.get("baseline"):
            delay_end_ns[node_of(event)] = event.t_ns + round(sbd.delay_start * SECOND)
        elif event.kind == "power.off":
            adjusted = [earlier for earlier in adjusted if earlier.node != event.node or earlier.t_ns <= event.t_ns]
        is_early = event.kind == "quorum" and event.t_ns < delay_end_ns.get(node_of(event), 0)
        adjusted.append(replace(event, t_ns=delay_end_ns[node_of(event)]) if is_early else event)
    return sorted(adjusted, key=lambda event: event.t_ns)


def impairments_during(
    timeline: list[tuple[int, Impairment]], begin_ns: int, end_ns: int
) -> list[tuple[int, Impairment]]:
    """Return the entry of ``timeline`` that applies at ``begin_ns``, and each later entry before ``end_ns``."""
    first = max(bisect_right(timeline, begin_ns, key=lambda entry: entry[0]) - 1, 0)
    return [timeline[first], *takewhile(lambda entry: entry[0] < end_ns, islice(timeline, first + 1, None))]


def impairment_spans(
    timeline: list[tuple[int, Impairment]], begin_ns: int, end_ns: int
) -> Iterator[tuple[int, int, Impairment]]:
    """Yield (start, end, impairment) for each entry of ``impairments_during``. The last one ends at ``end_ns``."""
    entries = impairments_during(timeline, begin_ns, end_ns)
    for (from_ns, impairment), until_ns in zip(entries, [*(ns for ns, _ in entries[1:]), end_ns], strict=True):
        yield from_ns, until_ns, impairment
