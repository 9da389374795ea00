"""DRBD's replicas: primary on one node at a time, of one history, no more behind than the protocol says."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.invariants.exclusive_access import overlap_candidates
from fenceline.judge.check_results import Tally, check_overlap
from fenceline.judge.timeline.history import OFF, History
from fenceline.judge.registry import invariant
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: DRBD's kernel calls these when two replicas meet whose data went different ways.
SPLIT_BRAIN = frozenset({"initial-split-brain", "split-brain"})
#: What such a replica is, that can't be the newest: its resync did not end, or the other one went on without it.
STALE = {"Inconsistent": "half filled", "Outdated": "behind"}
#: The two sides of one change of state are told within this (ns).
_TOLD_NS = SECOND
#: Beyond DRBD's timeout, after which a primary knows that its peer is behind, stamps may differ by this (ns).
SLACK_NS = SECOND


def judge_primaries(history: History, tally: Tally) -> str:
    """Two primaries at once where there must be one: who is primary may write. Returns what was looked at, in words.

    A paused primary stays one: it will write on when it is resumed.
    """
    dual = {one.name for one in history.topology.storage.drbd if one.dual_primary}
    seen = []
    for key, intervals in history.intervals_by_key("primary"):
        if key[1] in dual:
            continue
        seen.append(f"{key[1]}: {', '.join(sorted({interval.node for interval in intervals})) or 'nobody'}")
        for one, other in overlap_candidates(intervals):
            verdict, at_ns = check_overlap(one, other)
            if verdict is not Verdict.PASS:
                was = "was" if verdict is Verdict.FAIL else "may have been"
                tally.add(verdict, at_ns, f"{key[1]} {was} primary on {one.node} and {other.node} at once, at "
                          f"{history.at(at_ns)}", *one.events, *other.events)
    return "; ".join(seen)


@invariant("no split brain", order=30, safety=True, step_text="no replica had a history of its own", needs=("DRBD",),
         violated_when="two replicas of a DRBD resource met with histories of their own: DRBD itself tells (its `split-"
                "brain` helpers); or one that was half filled, or behind, was taken for good by force")
def no_split_brain(history: History) -> CheckResult:
    """No two replicas of a DRBD resource ever met with histories of their own: DRBD itself tells when they do. And none
    that is half filled, or known to be behind, begins one: it is taken for good by force.

    One that its after-split-brain policy mends is one too: somebody's writes are thrown away.
    """
    tally = Tally("no split brain")
    told: dict[str, list[Event]] = defaultdict(list)
    for event in history.events_of("drbd.helper"):
        if event.data.get("helper") in SPLIT_BRAIN:
            told[str(event.data.get("resource"))].append(event)
    for name, events in told.items():
        tally.add(Verdict.FAIL, events[0].t_ns, f"the replicas of {name} had two histories when they met at "
                  f"{history.at(events[0].t_ns)}, as DRBD on "
                  f"{' and '.join(sorted({str(event.node) for event in events}))} says", *events)
    for before, now in _forced(history):
        tally.add(Verdict.FAIL, now.t_ns, f"{now.node} took its replica of {now.data['resource']} for good at "
                  f"{history.at(now.t_ns)}, without the other one, though it was {STALE[before.data['disk']]} since "
                  f"{history.at(before.t_ns)}", before, now)
    names = ", ".join(one.name for one in history.topology.storage.drbd)
    return tally.result(f"no split brain: {names}" if names else "not judged: no DRBD")


def _forced(history: History) -> Iterator[tuple[Event, Event]]:
    """Each time that a stale replica became good though it heard nobody: what was said of it before, and then. Before
    the cluster is ready somebody has to say which one is the first."""
    last: dict[tuple[str | None, str], Event] = {}
    links: dict[tuple[str | None, str], list[Event]] = defaultdict(list)
    for event in history.events_of("drbd.connection"):
        links[event.node, str(event.data.get("resource"))].append(event)
    ready_ns = history.ready_ns()
    for event in history.events_of("drbd.disk"):
        key = event.node, str(event.data.get("resource"))
        before, last[key] = last.get(key), event
        if (before is None or ready_ns is None or event.t_ns <= ready_ns or before.data.get("disk") not in STALE
                or event.data.get("disk") != "UpToDate"):
            continue
        told = [link for link in links[key] if link.t_ns <= event.t_ns + _TOLD_NS]
        near = [link for link in told if link.t_ns >= event.t_ns - _TOLD_NS] + told[-1:]
        if {before.data.get("replication"), event.data.get("replication")} == {"Off"} and not any(
                link.data.get("connection") == "Connected" for link in near):
            yield before, event


@dataclass(frozen=True, slots=True)
class Allowance:
    """Whether ``records`` that were acknowledged may be lost; ``why`` in words, either way."""

    allowed: bool
    why: str


def allowance(history: History, service: str, lost: list[Event], owed: list[Event]) -> Allowance | None:
    """Whether the protocol of the DRBD resource under ``service`` lets the acknowledged appends ``lost``, of all that
    are ``owed``, be lost; None where there is nothing to say.

    Protocol A may lose what a primary acknowledged just before its power was cut, protocol B if its peer lost power
    with it, protocol C nothing. Just before: DRBD's timeout at most, as a primary whose peer was gone for longer knew
    it. And only the last that it acknowledged, without a gap: a replica is behind, it has no holes.
    """
    part = history.topology.services[service].filesystem
    one = next((one for one in history.topology.storage.drbd if part and one.name == part.drbd), None)
    if one is None or not lost:
        return None
    if one.protocol == "C":
        return Allowance(False, "protocol C may lose none")
    by_node: dict[str, list[Event]] = defaultdict(list)
    for event in lost:
        by_node[str(event.data.get("from"))].append(event)
    said = []
    for node, events in by_node.items():
        found = _after_power_cut(history, one, node, events, owed)
        if not found.allowed:
            return found
        said.append(found.why)
    return Allowance(True, "; ".join(said))


def _after_power_cut(history: History, one: Any, node: str, lost: list[Event], owed: list[Event]) -> Allowance:
    last_ns = max(event.t_ns for event in lost)
    cuts = [interval.start for interval in history.power.get(node, ())
            if interval.value == OFF and interval.start.event is not None and interval.start.latest_ns >= last_ns]
    if not cuts:
        return Allowance(False, f"protocol {one.protocol} may lose none while {node} has power")
    cut_ns = cuts[0].latest_ns
    window_ns = round(one.timeout * SECOND) + SLACK_NS
    first_ns = min(event.t_ns for event in lost)
    if cut_ns - first_ns > window_ns:
        return Allowance(False, f"the first was acknowledged {(cut_ns - first_ns) / SECOND:.1f} s before the power of "
                                f"{node} was cut: for longer than DRBD's timeout its peer was not known to be behind")
    ids = {event.data["id"] for event in lost}
    kept = [event for event in owed if event.data.get("from") == node and event.data["id"] not in ids
            and first_ns < event.t_ns <= cut_ns]
    if kept:
        return Allowance(False, f"{len(kept)} younger ones that {node} acknowledged are there: a replica has no holes")
    if one.protocol == "B" and not _peer_lost_power(history, node, cut_ns, window_ns):
        return Allowance(False, "protocol B may lose none while the peer has power")
    return Allowance(True, f"protocol {one.protocol} may lose the last that {node} acknowledged before its power was "
                           f"cut at {history.at(cut_ns)}")


def _peer_lost_power(history: History, node: str, cut_ns: int, window_ns: int) -> bool:
    return any(abs(interval.start.latest_ns - cut_ns) <= window_ns for peer in history.topology.cluster_nodes
               if peer != node for interval in history.power.get(peer, ())
               if interval.value == OFF and interval.start.event is not None)
