"""Why a cluster may fence a node or interrupt a service: the faults in force, and what each of them costs.

A fault is a reason from its beginning until it is healed, and for as long afterwards as the cluster may take, by its
own timing, to notice and to answer (``answer_s``). Who lost its power is away until it is a quorate member again, and
for so long its fault goes on for it. All times are ns of the host's CLOCK_MONOTONIC.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property, reduce
from operator import or_

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.survivability import partition_victims, has_quorum, surviving_partitions, poorly_connected, connected_partitions
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records, returned_ns
from fenceline.judge.timeline.history import OFF, History
from fenceline.judge.noticed import was_noticed
from fenceline.model.impact import Impact
from fenceline.model.fencing import SBD
from fenceline.model.topology import Topology

#: What a cluster that has noticed needs to decide (s): an election, a look at the resources, on a busy guest.
DECIDING_S = 10.0


def answer_s(topology: Topology) -> float:
    """How long (s) the cluster may take from the end of a fault until it has done the last thing that it began for it:
    to notice, to decide, to wait for the head start of the other one and for its fencing."""
    fencing = topology.fencing
    waits = fencing.max_delay_s
    if fencing.sbd is not None:
        waits += fencing.sbd.watchdog_timeout + fencing.sbd.message_wait
    return topology.stack.notice_s + waits + DECIDING_S


def outsiders(history: History) -> tuple[tuple[int, int], ...]:
    """When somebody who is not of Fenceline was at work (ns), and the cluster's answer to that: for so long it is
    judged for safety only."""
    return tuple((cause.begin_ns, cause.until_ns) for cause in Causes(history).faults
                 if cause.record.begin.data.get("outsider"))


@dataclass(frozen=True, slots=True)
class Cause:
    """One fault of the log, as a reason: from ``begin_ns`` to ``until_ns``. One that strikes again and again is a new
    reason each time."""

    record: FaultRecord
    begin_ns: int
    until_ns: int
    strike: int = 0

    @property
    def id(self) -> str:
        """The fault's own, and which of its strikes it is."""
        return f"{self.record.id}.{self.strike}"

    @property
    def title(self) -> str:
        """The fault in words."""
        return self.record.title

    @property
    def cost(self) -> Impact:
        """What it takes away."""
        return self.record.impact

    @property
    def targeted(self) -> frozenset[str]:
        """The nodes that it may have fenced, each for itself."""
        return self.cost.lost | self.cost.victims

    def afflicts(self, service: str, node: str) -> bool:
        """Whether ``node`` is not where ``service`` should be while it is in force."""
        cost = self.cost
        return node in cost.lost | cost.left | cost.unfit | cost.victims or (service, node) in cost.unfit_for

    def covers(self, ns: int) -> bool:
        """Whether it is a reason at ``ns``."""
        return self.begin_ns <= ns <= self.until_ns


@dataclass(frozen=True, slots=True)
class Split:
    """Members that don't hear each other, from ``begin_ns`` to ``until_ns``. ``sides`` are the parts that may go on:
    of each alone, whoever is not in it is a legitimate victim. ``id`` is of the cut that made it what it is, at
    ``cut_ns``."""

    id: str
    title: str
    cut_ns: int
    begin_ns: int
    until_ns: int
    sides: tuple[frozenset[str], ...]
    members: frozenset[str]

    def covers(self, ns: int) -> bool:
        """Whether it is a reason at ``ns``."""
        return self.begin_ns <= ns <= self.until_ns

    def may_cost(self, node: str) -> bool:
        """Whether some side may go on without ``node``."""
        return node in self.members and any(node not in side for side in self.sides)


@dataclass(frozen=True)
class Causes:
    """All reasons of a log."""

    history: History

    @cached_property
    def faults(self) -> tuple[Cause, ...]:
        """Every fault, in the order in which they began; one that stops a machine again and again as one for each."""
        found = [Cause(record, begin_ns, self._answered_ns(record), number)
                 for record in fault_records(self.history) for number, begin_ns in enumerate(self._strikes(record))]
        return tuple(sorted(found, key=lambda cause: cause.begin_ns))

    def _strikes(self, record: FaultRecord) -> list[int]:
        begin_ns, end_ns = record.begin.t_ns, record.ended_ns or self.history.log_end_ns
        paused = [event.t_ns for event in self.history.by_kind.get("power.paused", ())
                  if event.node in record.impact.lost | record.impact.victims and begin_ns <= event.t_ns <= end_ns]
        return [begin_ns, *paused[1:]]

    @cached_property
    def answer_ns(self) -> int:
        """What the cluster may need to answer the end of a fault, on machines as slow as these."""
        slowdown = next((float(event.data.get("slowdown", 1)) for event in self.history.events_of("ready")), 1.0)
        return round(answer_s(self.history.topology) * slowdown * SECOND)

    def _answered_ns(self, record: FaultRecord) -> int:
        if record.ended_ns is None:
            return self.history.log_end_ns
        # what was slow is so for what was begun before it was mended; its seconds are those of a whole takeover
        slower = sum(other.impact.slower_s for other in fault_records(self.history)
                     if other.begin.t_ns <= record.ended_ns
                     and (other.ended_ns is None or other.ended_ns >= record.begin.t_ns))
        return record.ended_ns + self.answer_ns + round(slower * SECOND)

    @cached_property
    def away(self) -> dict[str, tuple[tuple[int, int], ...]]:
        """When each node was off, or on again and not yet a quorate member (a machine that is none: not yet heard)."""
        found = {}
        for node, power in self.history.power.items():
            found[node] = tuple((interval.start.latest_ns, self._back_ns(node, interval.start.latest_ns))
                                for interval in power if interval.value == OFF)
        return found

    def _back_ns(self, node: str, off_ns: int) -> int:
        back_ns = returned_ns(self.history, node, off_ns)
        return self.history.log_end_ns if back_ns is None else back_ns

    def lasts(self, cause: Cause | Split, node: str, ns: int) -> bool:
        """Whether ``cause`` is a reason at ``ns`` as far as ``node`` is concerned: one whose power went off meanwhile
        takes until it is back, and the cluster's answer to that."""
        if cause.covers(ns):
            return True
        return any(cause.covers(off_ns) and off_ns <= ns <= back_ns + self.answer_ns
                   for off_ns, back_ns in self.away.get(node, ()))

    def targeting(self, node: str, ns: int) -> list[Cause]:
        """The faults for which ``node`` may be fenced at ``ns``, each for itself; the latest first."""
        return [cause for cause in reversed(self.faults) if node in cause.targeted
                and (self.lasts(cause, node, ns) or self._waits_for_a_peer(cause, node, ns))]

    def _waits_for_a_peer(self, cause: Cause, node: str, ns: int) -> bool:
        """Whether the cluster called ``node`` unclean for ``cause`` when no other member was there to fence it, and at
        ``ns`` the first one has only just come back. A stop that has failed is not forgotten."""
        others = [other for other in self.history.topology.cluster_nodes if other != node]
        for event in self.history.events_of("unclean"):
            told_ns = event.t_ns
            if event.data["target"] != node or not cause.covers(told_ns) or told_ns > ns or any(
                    told_ns < off_ns < ns for off_ns, _ in self.away.get(node, ())):
                continue
            back = [back_ns for other in others for off_ns, back_ns in self.away.get(other, ())
                    if off_ns <= told_ns < back_ns]
            if others and len(back) >= len(others) and ns <= min(back) + self.answer_ns:
                return True
        return False

    def took(self, node: str, ns: int) -> bool:
        """Whether it may be a fault's doing that ``node`` stopped at ``ns``: it costs that node, sends it away, or has
        it fenced."""
        return self.may_have_fenced(node, ns) or any(
            node in cause.cost.left and self.lasts(cause, node, ns) for cause in self.faults)

    def may_have_fenced(self, node: str, ns: int) -> bool:
        """Whether some fault made ``node`` a legitimate victim at ``ns``."""
        return bool(self.targeting(node, ns) or self.splitting(node, ns) or self.straining(node, ns)
                    or self.stranding(node, ns))

    def splitting(self, node: str, ns: int) -> list[Split]:
        """The splits in which ``node`` may be on the side that loses, and that somebody noticed; the latest first."""
        return [split for split in reversed(self.splits) if split.may_cost(node) and self.lasts(split, node, ns)
                and was_noticed(self.history, node, split.cut_ns, ns)]

    def straining(self, node: str, ns: int) -> list[Cause]:
        """The faults that lose or delay so much at ``ns`` that ``node``, or a member that hears it, may be taken for
        dead now and then; the latest first."""
        causes = list(self.in_force(ns))
        straining = [cause for cause in causes if cause.cost.unsteady]
        # who else was lost is no matter here: a fault that is over may have its answer yet
        cost = reduce(or_, (Impact(unheard=cause.cost.unheard, unsteady=cause.cost.unsteady) for cause in causes), Impact())
        return straining if straining and node in poorly_connected(self.history.topology, cost) else []

    def stranding(self, node: str, ns: int) -> list[Cause]:
        """The faults that together leave ``node`` without quorum at ``ns``, though it hears whoever is there, where a
        member without one resets itself: the others said good-bye, or the quorum device is away."""
        topology, sbd = self.history.topology, self.history.topology.fencing.sbd
        if not (sbd is not None and not sbd.luns or topology.stack.quorum.without_quorum == "suicide"):
            return []
        away = frozenset(other for other in topology.cluster_nodes if other != node
                         and any(off_ns <= ns < back_ns for off_ns, back_ns in self.away.get(other, ())))
        cost = self.cost_at(ns) | Impact(lost=away)
        pieces = [piece for piece in connected_partitions(topology, cost) if node in piece]
        is_stranded = pieces and not any(has_quorum(topology, cost, piece) for piece in pieces)
        return list(self.in_force(ns)) if is_stranded else []

    def cost_at(self, ns: int) -> Impact:
        """What the faults that are a reason at ``ns`` take away together."""
        return reduce(or_, (cause.cost for cause in self.in_force(ns)), Impact())

    def in_force(self, ns: int) -> Iterator[Cause]:
        """The faults that are a reason at ``ns``; the latest first."""
        return (cause for cause in reversed(self.faults) if cause.covers(ns))

    @cached_property
    def splits(self) -> tuple[Split, ...]:
        """Every split, in order. It is a new one when a cable is cut again, or another fault begins that does such."""
        found: list[Split] = []
        cutting = [cause for cause in self.faults if cause.cost.unheard]
        if not cutting:
            return ()
        cuts = sorted({cause.begin_ns for cause in cutting} | {
            event.t_ns for event in self.history.by_kind.get("link.down", ()) if self._cuts(event.t_ns, cutting)})
        # who else leaves or is lost, or is there again, changes the sides
        stamps = sorted({*cuts, *(cause.begin_ns for cause in self.faults),
                         *(cause.record.ended_ns for cause in self.faults if cause.record.ended_ns is not None),
                         *(ns for spans in self.away.values() for span in spans for ns in span)})
        for begin_ns, end_ns in zip(stamps, [*stamps[1:], self.history.log_end_ns], strict=True):
            active = [cause for cause in self.faults if cause.begin_ns <= begin_ns
                      and cause.record.is_active(begin_ns)]
            cuts_now = [cause for cause in active if cause.cost.unheard]
            if not cuts_now:
                continue
            cost = reduce(or_, (cause.cost for cause in active))
            away = frozenset(node for node, spans in self.away.items() for off_ns, back_ns in spans
                             if off_ns <= begin_ns < back_ns)
            # who is away may be shot for the split that put it there: it hears nobody when it is back either
            sides = self._sides(cost | Impact(lost=away)) or self._sides(cost)
            number = bisect_right(cuts, begin_ns)
            found.append(Split(f"cut {number}", cuts_now[-1].title, cuts[number - 1], begin_ns,
                               end_ns + self.answer_ns, sides, frozenset(self.history.topology.cluster_nodes)))
        return tuple(found)

    def _cuts(self, ns: int, cutting: Iterable[Cause]) -> bool:
        # not the cables that the fault itself cuts, when it begins
        return any((cause.record.injected_ns or cause.begin_ns) < ns < (cause.record.ended_ns or ns + 1)
                   for cause in cutting)

    def _sides(self, cost: Impact) -> tuple[frozenset[str], ...]:
        """The parts of which one may go on; nothing where the members that are there hear each other."""
        topology = self.history.topology
        apart = partition_victims(topology, cost)
        if not apart:
            return ()
        going = surviving_partitions(topology, cost)
        if going:
            return going
        # nobody hears enough of those who hear each other; but where somebody hears enough at all, or who has no quorum
        # takes itself down, whoever misses one may be out
        pieces = connected_partitions(topology, cost)
        around = [frozenset().union(*(piece for piece in pieces if node in piece)) for node in apart]
        if (any(has_quorum(topology, cost, part) for part in around) or SBD in topology.fencing.devices
                or topology.stack.quorum.without_quorum == "suicide"):
            return (frozenset().union(*pieces) - apart,)
        return ()
