"""The causes for which a cluster may fence a node or interrupt a service: faults and network partitions.

A fault is a cause from its beginning until it is healed, plus the time that the cluster may need to detect it and react
(``reaction_time_s``). A node that lost power is down until it is a quorate member again, and the fault remains a cause
for that node until then. All times are nanoseconds on the run's clock.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property, reduce
from operator import or_

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.failure_detection import was_detected
from fenceline.judge.exemptions.survivability import (
    connected_partitions,
    has_quorum,
    partition_victims,
    poorly_connected,
    surviving_partitions,
)
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records, returned_ns
from fenceline.judge.timeline.history import OFF, History
from fenceline.model.fencing import SBD
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology

#: The time that a cluster on busy guests needs to decide after detecting a fault: an election, and resource probes.
DECISION_S = 10.0


def reaction_time_s(topology: Topology) -> float:
    """Return how long after the end of a fault the cluster may still be reacting to it.

    This is the time to detect the fault, decide, wait for the fencing delays, and fence.
    """
    fencing = topology.fencing
    waits_s = fencing.max_delay_s
    if fencing.sbd is not None:
        waits_s += fencing.sbd.watchdog_timeout + fencing.sbd.message_wait
    return topology.stack.notice_s + waits_s + DECISION_S


def manual_change_spans(history: History) -> tuple[tuple[int, int], ...]:
    """Return the spans in which someone outside Fenceline changed the cluster, including its reaction time.

    The log records such a span as a fault with the key ``outsider``. Invariants about the cluster's decisions, such as
    placement and takeover, are not checked during it. Those about safety, such as no double mount, still are.
    """
    return tuple(
        (cause.begin_ns, cause.until_ns) for cause in Causes(history).faults if cause.record.begin.data.get("outsider")
    )


@dataclass(frozen=True, slots=True)
class Cause:
    """One fault as a cause, from ``begin_ns`` to ``until_ns``. Each occurrence of a repeating fault is a new cause."""

    record: FaultRecord
    begin_ns: int
    until_ns: int
    occurrence: int = 0

    @property
    def id(self) -> str:
        """The fault's id and the number of the occurrence."""
        return f"{self.record.id}.{self.occurrence}"

    @property
    def title(self) -> str:
        """The fault's name and targets."""
        return self.record.title

    @property
    def impact(self) -> Impact:
        """The fault's impact."""
        return self.record.impact

    @property
    def targeted(self) -> frozenset[str]:
        """The nodes that may be fenced for this fault directly, rather than because of a partition."""
        return self.impact.lost | self.impact.victims

    def displaces(self, service: str, node: str) -> bool:
        """Return whether the fault gives ``service`` a reason to leave ``node``."""
        impact = self.impact
        return (
            node in impact.lost | impact.left | impact.ineligible | impact.victims
            or (service, node) in impact.ineligible_for
        )

    def covers(self, ns: int) -> bool:
        """Return whether the fault is a cause at ``ns``."""
        return self.begin_ns <= ns <= self.until_ns


@dataclass(frozen=True, slots=True)
class Split:
    """A network partition as a cause, from ``begin_ns`` to ``until_ns``.

    ``sides`` are the partitions that may survive. For each of them, every member outside it is a legitimate victim.
    ``id`` identifies the cut that created the split, which happened at ``cut_ns``.
    """

    id: str
    title: str
    cut_ns: int
    begin_ns: int
    until_ns: int
    sides: tuple[frozenset[str], ...]
    members: frozenset[str]

    def covers(self, ns: int) -> bool:
        """Return whether the split is a cause at ``ns``."""
        return self.begin_ns <= ns <= self.until_ns

    def may_exclude(self, node: str) -> bool:
        """Return whether some side may survive without ``node``."""
        return node in self.members and any(node not in side for side in self.sides)


@dataclass(frozen=True)
class Causes:
    """All causes in a log."""

    history: History

    @cached_property
    def faults(self) -> tuple[Cause, ...]:
        """All faults in the order of their start. One that pauses a machine repeatedly appears once per pause."""
        causes = [
            Cause(record, begin_ns, self._reacted_ns(record), number)
            for record in fault_records(self.history)
            for number, begin_ns in enumerate(self._occurrences(record))
        ]
        return tuple(sorted(causes, key=lambda cause: cause.begin_ns))

    def _occurrences(self, record: FaultRecord) -> list[int]:
        begin_ns, end_ns = record.begin.t_ns, record.ended_ns or self.history.log_end_ns
        paused = [
            event.t_ns
            for event in self.history.by_kind.get("power.paused", ())
            if event.node in record.impact.lost | record.impact.victims and begin_ns <= event.t_ns <= end_ns
        ]
        return [begin_ns, *paused[1:]]

    @cached_property
    def reaction_ns(self) -> int:
        """The cluster's reaction time, multiplied by the driver's ``slowdown``, its allowance for emulated machines."""
        slowdown = next((float(event.data.get("slowdown", 1)) for event in self.history.events_of("ready")), 1.0)
        return round(reaction_time_s(self.history.topology) * slowdown * SECOND)

    def _reacted_ns(self, record: FaultRecord) -> int:
        if record.ended_ns is None:
            return self.history.log_end_ns
        # A fault that slows the cluster down still delays operations that began before it was healed. Its ``slower_s``
        # is the delay of a whole takeover, so it is added once.
        slower_s = sum(
            other.impact.slower_s
            for other in fault_records(self.history)
            if other.begin.t_ns <= record.ended_ns and (other.ended_ns is None or other.ended_ns >= record.begin.t_ns)
        )
        return record.ended_ns + self.reaction_ns + round(slower_s * SECOND)

    @cached_property
    def downtime(self) -> dict[str, tuple[tuple[int, int], ...]]:
        """The spans from each power-off of a node until it was working again (see ``returned_ns``)."""
        spans = {}
        for node, power in self.history.power.items():
            spans[node] = tuple(
                (interval.start.latest_ns, self._back_ns(node, interval.start.latest_ns))
                for interval in power
                if interval.value == OFF
            )
        return spans

    def _back_ns(self, node: str, off_ns: int) -> int:
        back_ns = returned_ns(self.history, node, off_ns)
        return self.history.log_end_ns if back_ns is None else back_ns

    def applies_to(self, cause: Cause | Split, node: str, ns: int) -> bool:
        """Return whether ``cause`` still applies to ``node`` at ``ns``.

        For a node that lost power during the cause, it lasts until the node is back, plus the reaction time.
        """
        if cause.covers(ns):
            return True
        return any(
            cause.covers(off_ns) and off_ns <= ns <= back_ns + self.reaction_ns
            for off_ns, back_ns in self.downtime.get(node, ())
        )

    def targeting_faults(self, node: str, ns: int) -> list[Cause]:
        """Return the faults for which ``node`` may be fenced directly at ``ns``, latest first."""
        return [
            cause
            for cause in reversed(self.faults)
            if node in cause.targeted and (self.applies_to(cause, node, ns) or self._waits_for_a_peer(cause, node, ns))
        ]

    def _waits_for_a_peer(self, cause: Cause, node: str, ns: int) -> bool:
        """Return whether ``node`` became unclean for ``cause`` with no peer up to fence it, and one has just returned.

        The cluster does not forget a failed stop.
        """
        others = [other for other in self.history.topology.cluster_nodes if other != node]
        for event in self.history.events_of("unclean"):
            unclean_ns = event.t_ns
            is_unclean_for_cause = event.data["target"] == node and cause.covers(unclean_ns) and unclean_ns <= ns
            if not is_unclean_for_cause:
                continue
            if any(unclean_ns < off_ns < ns for off_ns, _ in self.downtime.get(node, ())):
                continue
            return_times = [
                back_ns
                for other in others
                for off_ns, back_ns in self.downtime.get(other, ())
                if off_ns <= unclean_ns < back_ns
            ]
            if others and len(return_times) >= len(others) and ns <= min(return_times) + self.reaction_ns:
                return True
        return False

    def explains_stop(self, node: str, ns: int) -> bool:
        """Return whether a fault explains that ``node`` stopped at ``ns``: it was lost, left, or could be fenced."""
        return self.is_legitimate_victim(node, ns) or any(
            node in cause.impact.left and self.applies_to(cause, node, ns) for cause in self.faults
        )

    def is_legitimate_victim(self, node: str, ns: int) -> bool:
        """Return whether some fault made ``node`` a legitimate fencing victim at ``ns``."""
        return bool(
            self.targeting_faults(node, ns)
            or self.splits_against(node, ns)
            or self.link_degrading_faults(node, ns)
            or self.quorum_removing_faults(node, ns)
        )

    def splits_against(self, node: str, ns: int) -> list[Split]:
        """Return the detected splits in which ``node`` may be on the losing side, latest first."""
        return [
            split
            for split in reversed(self.splits)
            if split.may_exclude(node)
            and self.applies_to(split, node, ns)
            and was_detected(self.history, node, split.cut_ns, ns)
        ]

    def link_degrading_faults(self, node: str, ns: int) -> list[Cause]:
        """Return the faults whose packet loss or delay may get ``node`` or a peer declared dead, latest first."""
        causes = list(self.active_at(ns))
        degrading = [cause for cause in causes if cause.impact.lossy_links]
        # Lost nodes are ignored here, because the cluster may still be reacting to a fault that has ended.
        impact = reduce(
            or_,
            (Impact(dead_links=cause.impact.dead_links, lossy_links=cause.impact.lossy_links) for cause in causes),
            Impact(),
        )
        return degrading if degrading and node in poorly_connected(self.history.topology, impact) else []

    def quorum_removing_faults(self, node: str, ns: int) -> list[Cause]:
        """Return the faults that together leave ``node`` without quorum at ``ns``, if that makes it reset itself.

        The node is not partitioned: the others left cleanly, or the quorum device is down.
        """
        topology, sbd = self.history.topology, self.history.topology.fencing.sbd
        is_diskless_sbd = sbd is not None and not sbd.luns
        if not (is_diskless_sbd or topology.stack.quorum.without_quorum == "suicide"):
            return []
        down = frozenset(
            other
            for other in topology.cluster_nodes
            if other != node and any(off_ns <= ns < back_ns for off_ns, back_ns in self.downtime.get(other, ()))
        )
        impact = self.impact_at(ns) | Impact(lost=down)
        partitions = [partition for partition in connected_partitions(topology, impact) if node in partition]
        is_stranded = partitions and not any(has_quorum(topology, impact, partition) for partition in partitions)
        return list(self.active_at(ns)) if is_stranded else []

    def impact_at(self, ns: int) -> Impact:
        """Return the combined impact of the faults that are a cause at ``ns``."""
        return reduce(or_, (cause.impact for cause in self.active_at(ns)), Impact())

    def active_at(self, ns: int) -> Iterator[Cause]:
        """Yield the faults that are a cause at ``ns``, latest first."""
        return (cause for cause in reversed(self.faults) if cause.covers(ns))

    @cached_property
    def splits(self) -> tuple[Split, ...]:
        """All splits in order. A new split begins when a link is cut again, or another fault that cuts links begins."""
        splits: list[Split] = []
        cutting = [cause for cause in self.faults if cause.impact.dead_links]
        if not cutting:
            return ()
        cuts = sorted(
            {cause.begin_ns for cause in cutting}
            | {
                event.t_ns
                for event in self.history.by_kind.get("link.down", ())
                if self._is_new_cut(event.t_ns, cutting)
            }
        )
        # The sides change whenever another node leaves, is lost or returns.
        timestamps = sorted(
            {
                *cuts,
                *(cause.begin_ns for cause in self.faults),
                *(cause.record.ended_ns for cause in self.faults if cause.record.ended_ns is not None),
                *(ns for spans in self.downtime.values() for span in spans for ns in span),
            }
        )
        for begin_ns, end_ns in zip(timestamps, [*timestamps[1:], self.history.log_end_ns], strict=True):
            active = [cause for cause in self.faults if cause.begin_ns <= begin_ns and cause.record.is_active(begin_ns)]
            cuts_now = [cause for cause in active if cause.impact.dead_links]
            if not cuts_now:
                continue
            impact = reduce(or_, (cause.impact for cause in active))
            down = frozenset(
                node
                for node, spans in self.downtime.items()
                for off_ns, back_ns in spans
                if off_ns <= begin_ns < back_ns
            )
            # A node that is down may be fenced again for the same split, because it is still cut off when it returns.
            sides = self._sides(impact | Impact(lost=down)) or self._sides(impact)
            number = bisect_right(cuts, begin_ns)
            splits.append(
                Split(
                    f"cut {number}",
                    cuts_now[-1].title,
                    cuts[number - 1],
                    begin_ns,
                    end_ns + self.reaction_ns,
                    sides,
                    frozenset(self.history.topology.cluster_nodes),
                )
            )
        return tuple(splits)

    def _is_new_cut(self, ns: int, cutting: Iterable[Cause]) -> bool:
        # Exclude the links that the fault itself cuts while it is being injected.
        return any(
            (cause.record.injected_ns or cause.begin_ns) < ns < (cause.record.ended_ns or ns + 1) for cause in cutting
        )

    def _sides(self, impact: Impact) -> tuple[frozenset[str], ...]:
        """Return the partitions that may survive, or nothing if the live members are all connected."""
        topology = self.history.topology
        victims = partition_victims(topology, impact)
        if not victims:
            return ()
        surviving = surviving_partitions(topology, impact)
        if surviving:
            return surviving
        # No fully connected partition has quorum. But if some member reaches enough others for quorum, or members
        # without quorum reset themselves, then any member that misses another may be fenced.
        connected = connected_partitions(topology, impact)
        reachable = [
            frozenset().union(*(partition for partition in connected if node in partition)) for node in victims
        ]
        if (
            any(has_quorum(topology, impact, reached) for reached in reachable)
            or SBD in topology.fencing.devices
            or topology.stack.quorum.without_quorum == "suicide"
        ):
            return (frozenset().union(*connected) - victims,)
        return ()
