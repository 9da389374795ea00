"""What was out of play at which time of a log: by the faults that were in force, and the machines that were off."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice, takewhile

from fenceline.core.clock import SECOND
from fenceline.judge.behind import Replicas
from fenceline.judge.demand import cut_off, legitimate_victims
from fenceline.judge.exclusive import CUTTING
from fenceline.judge.faultlog import FaultRecord, fault_records
from fenceline.judge.history import History
from fenceline.model import damage
from fenceline.model.cost import Impact
from fenceline.model.event import Event, is_fencing
from fenceline.model.topology import Topology


@dataclass(frozen=True, slots=True)
class Impairment:
    """What is out of play at one time: the ``cost`` of all ``faults`` in force (their titles), and of the machines that
    are off, together."""

    cost: Impact = Impact()
    #: Who may rightly be fenced now.
    victims: frozenset[str] = frozenset()
    faults: tuple[str, ...] = ()
    #: Of the cost, what is not the doing of those who told the cluster to leave something alone.
    befell: Impact = Impact()


def fencing_within_s(topology: Topology) -> float:
    """How long (s) after its cause is gone a fencing may still come: it was noticed at the last moment, and a device
    may take its time."""
    quorum_s = 2 * damage.patience_s(topology)
    fencing = topology.fencing
    return quorum_s + fencing.timeout * max(1, len(fencing.in_order)) + fencing.waits_s


@dataclass(slots=True)
class _Play:
    """Who is out of play while the log is read."""

    topology: Topology
    active: dict[str, FaultRecord] = field(default_factory=dict)
    now: Impairment = Impairment()
    off: set[str] = field(default_factory=set)             # power cut, on again and not yet a quorate member too
    away: set[str] = field(default_factory=set)            # of those, the ones that are no mistake of the cluster's
    running: dict[str, int] = field(default_factory=dict)  # of those, when they were switched on again
    paused: dict[str, int] = field(default_factory=dict)   # since when
    brief: set[str] = field(default_factory=set)           # who was paused for so short that nobody missed him
    back: set[tuple[str, str]] = field(default_factory=set)  # (fault, node): it was rebooted since, and is well
    until: dict[str, int] = field(default_factory=dict)    # until when somebody was a legitimate victim
    split: frozenset[str] = frozenset()                    # whom a split makes one now
    apart: frozenset[str] = frozenset()                    # of those that were one, whom a split had made it
    decided: bool = False                                  # somebody was fenced just now
    fenced: set[str] = field(default_factory=set)          # whose power a fencing device cut, and did not confirm yet
    safe: set[str] = field(default_factory=set)            # of those that are off, whom the cluster knows to be fenced
    anew: dict[str, frozenset[str]] = field(default_factory=dict)  # whom those see that a fault had start anew
    replicas: Replicas = field(default_factory=Replicas)

    def take(self, event: Event) -> bool:
        """Whether ``event`` may have changed the picture."""
        node = event.node
        if event.kind == "power.off":
            self._taken_off(event)
        elif event.kind == "power.on":
            self.running[node] = event.t_ns
            self.paused.pop(node, None)
        elif event.kind == "power.paused":
            self.paused[node] = event.t_ns
        elif event.kind == "power.resumed":
            since_ns = self.paused.pop(node, event.t_ns)
            if event.t_ns - since_ns < damage.NEARLY * damage.patience_s(self.topology) * SECOND:
                self.brief.add(node)
        elif event.kind == "bmc.done":
            return self._is_told_off(event)
        elif event.kind == "scsi.key":
            return self._takes_key(event)
        elif self._is_back(event):
            self._returned(node)
        elif event.kind == "quorum":
            return self._starts_anew(event)
        else:
            return self.replicas.take(event, self.topology)
        return True

    def _starts_anew(self, event: Event) -> bool:
        """Whether ``event`` is of a member whose cluster software a fault has ended, until it has quorum again."""
        node, seen = event.node, frozenset(event.data.get("members") or ())
        if event.data["quorate"]:
            return self.anew.pop(node, None) is not None
        if node in self.anew or not seen and node in self.now.cost.victims | self.now.cost.left:
            self.anew[node] = seen
        return node in self.anew

    def _waiting_for_all(self, cost: Impact) -> frozenset[str]:
        """Who has started anew and counts for nothing: by ``wait_for_all`` it waits for members that ``cost`` keeps
        away, and for no others."""
        members = frozenset(self.topology.cluster_nodes)
        return frozenset(node for node, seen in self.anew.items()
                         if self.topology.stack.quorum.wait_for_all and seen and seen != members
                         and members - seen <= cost.lost | cost.left)

    def _is_told_off(self, event: Event) -> bool:
        """Whether ``event`` is the answer of a fencing device, asked once more after it cut the power, that ends the
        fencing: what becomes of that device then is no matter any more."""
        if event.node not in self.fenced or event.data.get("action") in CUTTING or not event.data.get("ok"):
            return False
        self.fenced.discard(event.node)
        self.safe.add(event.node)
        return True

    def _is_back(self, event: Event) -> bool:
        """Whether ``event`` shows that its node, which was off, does its work again."""
        if event.node not in self.off or event.node not in self.running:
            return False
        if event.node in self.topology.cluster_nodes:
            return event.kind == "quorum" and event.data["quorate"]
        return True  # its agent speaks: it has booted

    def _takes_key(self, event: Event) -> bool:
        """A node whose key was taken from its disk is away until it has one again, or was switched off and on."""
        if is_fencing(event):
            self._taken_off(event)
        elif event.data["registered"] and event.node in self.off and event.node not in self.running:
            self.running[event.node] = event.t_ns
            self._returned(event.node)
        else:
            return False
        return True

    def _taken_off(self, event: Event) -> None:
        node = event.node
        # a node that the cluster fenced without reason is no excuse for the cluster
        if not is_fencing(event) or self._is_victim(node, event.t_ns):
            self.away.add(node)
        self.decided = is_fencing(event)
        self.off.add(node)
        self.safe.discard(node)
        (self.fenced.add if event.data.get("why") == "fence" else self.fenced.discard)(node)
        for those in (self.paused, self.running, self.anew):
            those.pop(node, None)

    def _is_victim(self, node: str, at_ns: int) -> bool:
        if node in self.now.victims:
            return True
        return at_ns - self.until.get(node, -10**18) <= fencing_within_s(self.topology) * SECOND

    def _returned(self, node: str) -> None:
        since_ns = self.running.pop(node)
        for those in (self.off, self.away, self.fenced, self.safe):
            those.discard(node)
        # what had become of the machine itself is over with its boot
        self.back |= {(record.id, node) for record in self.active.values() if record.begin.t_ns <= since_ns}

    def look(self, at_ns: int) -> Impairment:
        """What is out of play from ``at_ns`` on."""
        cost = befell = Impact()
        for record in self.active.values():
            well = {node for fault, node in self.back if fault == record.id}
            own = replace(record.cost, lost=record.cost.lost - well, left=record.cost.left - well)
            cost |= own
            befell |= Impact() if own.unmanaged or own.unmanaged_on else own
        for node in sorted(self.away | set(self.paused)):
            cost |= damage.machine_lost(self.topology, node)
            befell |= damage.machine_lost(self.topology, node)
        follows = self.replicas.unfit(self.topology, cost, at_ns) | Impact(left=self._waiting_for_all(cost))
        cost, befell = cost | follows, befell | follows
        split, victims = cut_off(self.topology, cost), legitimate_victims(self.topology, cost)
        self._remember(self.now.victims - victims, at_ns)
        self.split = split
        # nobody has to fence again who is known to be off
        cost = replace(cost, lost=cost.lost - self.safe, victims=cost.victims - self.safe,
                       left=cost.left | (cost.lost & self.safe))
        self.now = Impairment(cost, victims, tuple(record.title for record in self.active.values()), befell)
        return self.now

    def _remember(self, no_more: frozenset[str], at_ns: int) -> None:
        """``no_more`` are no victims any more, but may be fenced yet. When a split was decided by a fencing, whoever
        is left is no victim of it: two that shoot each other are none of a fault."""
        no_more -= self.brief
        self.brief.clear()
        if self.decided:
            for node in sorted({*self.apart, *self.split}):
                self.until.pop(node, None)
            self.until |= dict.fromkeys(sorted(no_more - self.split), at_ns)
            self.apart, self.decided = frozenset(), False
        else:
            self.until |= dict.fromkeys(sorted(no_more), at_ns)
            self.apart |= no_more & self.split


def impairments(history: History) -> list[tuple[int, Impairment]]:
    """Who was out of play from which stamp on; the first entry is for the log's start."""
    play = _Play(history.topology)
    records = {record.id: record for record in fault_records(history)}
    # what is slow for a while makes slow what is begun until then
    over = sorted((record.over_ns + round(record.cost.slower_s * SECOND), record.id) for record in records.values()
                  if record.over_ns is not None and record.over_ns != record.healed_ns)
    found = [(history.start_ns, play.now)]

    def look(at_ns: int) -> None:
        now = play.look(at_ns)
        if now != found[-1][1]:
            found.append((at_ns, now))

    def end(at_ns: int, name: str) -> None:
        if play.active.pop(name, None) is not None:
            look(at_ns)

    for event in _after_start_delay(history.topology, history.kinds(
            "fault.begin", "fault.healed", "power.on", "power.off", "power.paused", "power.resumed", "quorum",
            "agent.start", "drbd.disk", "scsi.key", "bmc.done")):
        while over and over[0][0] < event.t_ns:
            end(*over.pop(0))
        if event.kind.startswith("fault."):
            name = str(event.data.get("id"))
            if event.kind == "fault.begin":
                play.active[name] = records[name]
            else:
                play.active.pop(name, None)
        elif event.node is None or not play.take(event):
            continue
        look(event.t_ns)
    for at_ns, name in over:
        if at_ns <= history.log_end_ns:
            end(at_ns, name)
    return found


def _after_start_delay(topology: Topology, events: Sequence[Event]) -> Sequence[Event]:
    """``events``, but the quorum that a member has while SBD_DELAY_START holds its Pacemaker back comes when that is
    over, if it is still on then: before, it can run nothing."""
    sbd = topology.fencing.sbd
    if sbd is None or not sbd.delay_start:
        return events
    found: list[Event] = []
    until: dict[str, int] = {}
    for event in events:
        if event.kind == "power.on" and not event.data.get("baseline"):
            until[event.node] = event.t_ns + round(sbd.delay_start * SECOND)
        elif event.kind == "power.off":
            found = [one for one in found if one.node != event.node or one.t_ns <= event.t_ns]
        is_early = event.kind == "quorum" and event.t_ns < until.get(event.node, 0)
        found.append(replace(event, t_ns=until[event.node]) if is_early else event)
    return sorted(found, key=lambda event: event.t_ns)


def in_force(when: list[tuple[int, Impairment]], begin_ns: int, end_ns: int) -> list[tuple[int, Impairment]]:
    """Of ``when``, as ``impairments`` tells: what was in force at ``begin_ns``, and each change before ``end_ns``."""
    first = max(bisect_right(when, begin_ns, key=lambda item: item[0]) - 1, 0)
    return [when[first], *takewhile(lambda item: item[0] < end_ns, islice(when, first + 1, None))]


def stretches(when: list[tuple[int, Impairment]], begin_ns: int, end_ns: int) -> Iterator[tuple[int, int, Impairment]]:
    """What ``in_force`` tells, each with when it began, and until when it was so, or ``end_ns``."""
    found = in_force(when, begin_ns, end_ns)
    for (from_ns, now), until_ns in zip(found, [*(ns for ns, _ in found[1:]), end_ns], strict=True):
        yield from_ns, until_ns, now
