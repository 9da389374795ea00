"""Members that others lost, and remote nodes: who missed whom, from when on, and when that one was known to have
stopped."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from itertools import groupby
from weakref import WeakKeyDictionary

from fenceline.judge.exclusive import BMC_TOLERANCE_NS, CUTTING
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import OFF, History
from fenceline.judge.timeline.impairment import impairment_timeline, impairment_spans
from fenceline.judge.remotes import is_fenced_and_not_back
from fenceline.model.impact import Impact
from fenceline.model.event import Event

#: How the power may have gone off before, or after, whoever cut it said so (ns): stamps of two threads.
SAID_NS = BMC_TOLERANCE_NS


@dataclass(frozen=True, slots=True)
class Loss:
    """``survivor`` saw ``lost`` leave the membership at ``seen`` at the latest; ``fenced_ns`` is when that node was
    known to have stopped, None if it never was; ``back_ns`` when the survivor had it back in its membership."""

    survivor: str
    lost: str
    seen: Event
    fenced_ns: int | None
    back_ns: int | None

    def until_ns(self, history: History) -> int:
        """Until when nobody knows what ``lost`` does; beyond the log's end where that stays so."""
        return min(ns for ns in (self.fenced_ns, self.back_ns, history.log_end_ns + 1) if ns is not None)


#: Those of histories that are still looked at: each fencing asks for them.
_KNOWN: WeakKeyDictionary[History, tuple[Loss, ...]] = WeakKeyDictionary()


def losses(history: History) -> tuple[Loss, ...]:
    """Every loss of a member, as each node that stayed one saw it, in order.

    A fencing device's word, also that the node is off already, counts for a node that really was off then; so does its
    power being switched on again: it has forgotten all locks.
    """
    if history not in _KNOWN:
        _KNOWN[history] = _losses(history)
    return _KNOWN[history]


def _losses(history: History) -> tuple[Loss, ...]:
    gone: list[tuple[Event, str]] = []
    members: dict[str, frozenset[str]] = {}
    #: When each member had each other one again, by the place in ``gone`` of its loss.
    back: dict[int, int] = {}
    missed: dict[tuple[str, str], int] = {}
    for event in history.events_of("quorum"):
        now = frozenset(event.data.get("members") or ())
        for node in sorted(now):
            if (place := missed.pop((event.node, node), None)) is not None:
                back[place] = event.t_ns
        # of who left itself, the others tell
        for lost in sorted(members.get(event.node, frozenset()) - now if event.node in now else ()):
            missed[event.node, lost] = len(gone)
            gone.append((event, lost))
        members[event.node] = now
    words = {lost: _words(history, lost) for lost in {lost for _, lost in gone}}
    return tuple(Loss(event.node, lost, event, _fenced(history, lost, event, words[lost]), back.get(place))
                 for place, (event, lost) in enumerate(gone))


def lost_remotes(history: History) -> Iterator[Loss]:
    """Every loss of a remote node, for each member: one of them has the connection, and tells the others. The node is
    in no membership; that nobody reached it follows from what was in force."""
    topology = history.topology
    for remote in topology.nodes_with("remote"):
        every = impairment_spans(impairment_timeline(history), history.start_ns, history.log_end_ns)
        for is_lost, found in groupby(every, lambda one, remote=remote: _is_unreached(remote, one[2].impact)):
            if not is_lost:
                continue
            (since_ns, until_ns, _), *more = found
            if is_fenced_and_not_back(history, remote, since_ns):
                continue
            until_ns = more[-1][1] if more else until_ns
            seen = history.between(since_ns, since_ns)[0]
            fenced_ns = _fenced(history, remote, seen, _words(history, remote))
            back_ns = until_ns if until_ns < history.log_end_ns else None
            yield from (Loss(member, remote, seen, fenced_ns, back_ns) for member in topology.cluster_nodes)


def _is_unreached(remote: str, cost: Impact) -> bool:
    """Whether ``remote`` is lost, or cut off from all members: then it is unfit, and may be fenced."""
    return remote in cost.lost | (cost.victims & cost.unfit)


def fenced_by_word(history: History, node: str, begin_ns: int, until_ns: int) -> tuple[bool, str]:
    """Whether ``node`` was fenced between two moments, as far as the cluster can know, and what its fencing device
    refused last. An agent asks first, and is content with who is off; but a device may refuse to cycle his power."""
    answers = [event for event in history.by_kind.get("bmc.done", ())
               if event.node == node and begin_ns <= event.t_ns <= until_ns]
    cutting = [event for event in answers if event.data.get("action") in CUTTING]
    refused = [str(event.data.get("error")) for event in cutting if not event.data.get("ok")]
    is_fenced = (any(event.node == node and begin_ns <= event.t_ns <= until_ns for event in history.fencing_events())
                 or len(refused) < len(cutting)
                 or not refused and any(event.data.get("ok") and history.power_at(node, event.t_ns) == OFF
                                        for event in answers))
    return is_fenced, "" if is_fenced or not refused else f': its fencing device said "{refused[-1]}"'


def was_member(history: History, node: str, from_ns: int, to_ns: int) -> bool:
    """Whether ``node`` itself was in a membership within the time; of a remote node, whether it had booted."""
    own = [event for event in history.between(from_ns + 1, to_ns) if event.node == node]
    if node not in history.topology.cluster_nodes:
        return any(event.kind == "agent.start" for event in own)
    return any(event.kind == "quorum" and node in (event.data.get("members") or ()) for event in own)


def _fenced(history: History, node: str, loss: Event, words: Iterable[Event]) -> int | None:
    """When it was first known that ``node`` had stopped executing: its device, or an administrator, said so, and it was
    true; or it was switched on again. One that was shut out of its disk may execute."""
    begin_ns = stopped_ns(history, node, loss)
    return next((event.t_ns for event in words if event.t_ns >= begin_ns and (
        event.kind in ("power.on", "scsi.key") or _was_off(history, node, begin_ns, event))), None)


def stopped_ns(history: History, node: str, loss: Event) -> int:
    """Since when (ns) it may have been said that ``node`` stopped. One that is fenced while it is a member is seen
    to leave only afterwards."""
    begin_ns = loss.t_ns - loss.late_ns
    for interval in reversed(history.power.get(node, ())):
        if interval.value == OFF and interval.start.earliest_ns <= loss.t_ns and not was_member(
                history, node, interval.start.latest_ns, loss.t_ns):
            begin_ns = min(begin_ns, interval.start.earliest_ns - SAID_NS)
    return begin_ns


def _words(history: History, node: str) -> list[Event]:
    """Whatever may tell that ``node`` has stopped, or was shut out of its disk, in order."""
    by_hand = {record.id for record in fault_records(history) if node in record.impact.said_off}
    found = [event for event in history.fencing_events() if event.kind == "scsi.key" and event.node == node]
    for event in history.events_of("bmc.done", "power.on", "fault.injected"):
        if event.kind == "fault.injected":
            counts = str(event.data.get("id")) in by_hand
        elif event.kind == "power.on":
            counts = event.node == node and not event.data.get("baseline")
        else:
            counts = event.node == node and event.data.get("ok") and event.data.get("action") in {"status", *CUTTING}
        if counts:
            found.append(event)
    return sorted(found, key=lambda event: event.t_ns)


def _was_off(history: History, node: str, begin_ns: int, said: Event) -> bool:
    """Whether ``node`` was off at some time from ``begin_ns`` until ``said``, give or take a second."""
    return any(interval.value == OFF and interval.start.earliest_ns <= said.t_ns + SAID_NS
               and (interval.end is None or interval.end.latest_ns >= begin_ns)
               for interval in history.power.get(node, ()))
