"""Invariants on DRBD replicas: a single primary, no split brain, and no more data loss than the protocol allows."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, check_overlap
from fenceline.judge.invariants.exclusive_access import overlap_candidates
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import OFF, History
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: The handlers that DRBD calls when two replicas with diverged data connect.
SPLIT_BRAIN = frozenset({"initial-split-brain", "split-brain"})
#: The disk states of a replica that cannot be the newest: its resync did not finish, or its peer continued without it.
STALE = frozenset({"Inconsistent", "Outdated"})
#: The disk and connection events of one state change are reported within this time of each other.
_SAME_CHANGE_NS = SECOND
#: The tolerance for timestamps, added to DRBD's timeout, after which a primary knows that its peer is behind.
SLACK_NS = SECOND


def judge_primaries(history: History, tally: Tally) -> str:
    """Check that each single-primary resource has one primary at a time. Return a summary of the primaries seen.

    A paused primary still counts, because it continues to write when it resumes.
    """
    dual = {drbd.name for drbd in history.topology.storage.drbd if drbd.dual_primary}
    seen = []
    for key, intervals in history.intervals_by_key("primary"):
        if key[1] in dual:
            continue
        seen.append(f"{key[1]}: {', '.join(sorted({interval.node for interval in intervals})) or 'nobody'}")
        for first, second in overlap_candidates(intervals):
            verdict, at_ns = check_overlap(first, second)
            if verdict is not Verdict.PASS:
                verb = "was" if verdict is Verdict.FAIL else "may have been"
                tally.add(
                    verdict,
                    at_ns,
                    f"{key[1]} {verb} primary on {first.node} and {second.node} at once, at {history.at(at_ns)}",
                    *first.events,
                    *second.events,
                )
    return "; ".join(seen)


@invariant(
    "no split brain",
    order=30,
    safety=True,
    step_text="no replica had a history of its own",
    needs=("DRBD",),
    violated_when=(
        "The replicas of a DRBD resource diverged: DRBD called its `split-brain` handlers, or an Inconsistent or "
        "Outdated replica was forced to UpToDate without its peer."
    ),
)
def no_split_brain(history: History) -> CheckResult:
    """Check that DRBD never reported a split brain, and that no stale replica was forced to UpToDate.

    A split brain that an after-split-brain policy resolves counts too, because some writes are discarded.
    """
    tally = Tally("no split brain")
    reports: dict[str, list[Event]] = defaultdict(list)
    for event in history.events_of("drbd.helper"):
        if event.data.get("helper") in SPLIT_BRAIN:
            reports[str(event.data.get("resource"))].append(event)
    for name, events in reports.items():
        tally.add(
            Verdict.FAIL,
            events[0].t_ns,
            f"the replicas of {name} had diverged when they connected at {history.at(events[0].t_ns)}, as DRBD on "
            f"{' and '.join(sorted({str(event.node) for event in events}))} reports",
            *events,
        )
    for before, forced in _forced_promotions(history):
        tally.add(
            Verdict.FAIL,
            forced.t_ns,
            f"{forced.node} forced its replica of {forced.data['resource']} to UpToDate at "
            f"{history.at(forced.t_ns)}, without its peer, though it was {before.data['disk']} since "
            f"{history.at(before.t_ns)}",
            before,
            forced,
        )
    names = ", ".join(drbd.name for drbd in history.topology.storage.drbd)
    return tally.result(f"no split brain: {names}" if names else "not judged: no DRBD")


def _forced_promotions(history: History) -> Iterator[tuple[Event, Event]]:
    """Yield the disk events before and after each time that a stale replica became UpToDate while disconnected.

    This is allowed before the cluster is ready, when the initial primary has to be chosen.
    """
    last: dict[tuple[str | None, str], Event] = {}
    links: dict[tuple[str | None, str], list[Event]] = defaultdict(list)
    for event in history.events_of("drbd.connection"):
        links[event.node, str(event.data.get("resource"))].append(event)
    ready_ns = history.ready_ns()
    for event in history.events_of("drbd.disk"):
        key = event.node, str(event.data.get("resource"))
        before, last[key] = last.get(key), event
        if before is None or ready_ns is None or event.t_ns <= ready_ns:
            continue
        if before.data.get("disk") not in STALE or event.data.get("disk") != "UpToDate":
            continue
        until_then = [link for link in links[key] if link.t_ns <= event.t_ns + _SAME_CHANGE_NS]
        nearby = [link for link in until_then if link.t_ns >= event.t_ns - _SAME_CHANGE_NS] + until_then[-1:]
        if {before.data.get("replication"), event.data.get("replication")} == {"Off"} and not any(
            link.data.get("connection") == "Connected" for link in nearby
        ):
            yield before, event


@dataclass(frozen=True, slots=True)
class Allowance:
    """Whether the loss of some acknowledged records is allowed, and why or why not."""

    allowed: bool
    reason: str


def allowed_loss(history: History, service: str, lost: list[Event], acknowledged: list[Event]) -> Allowance | None:
    """Return whether the DRBD protocol under ``service`` allows the loss of the records ``lost``.

    A test client appends numbered records to the service. Each event stands for one that the service acknowledged.

    Protocol A may lose what a primary acknowledged just before its power was cut. Protocol B may do so if the peer lost
    power too, and protocol C may lose nothing. "Just before" is at most DRBD's timeout, after which a primary knows
    that its peer is gone. Only the last records may be lost, without a gap: a replica lags but has no holes.

    ``acknowledged`` holds all acknowledged records. Return None if nothing was lost or the service is not on DRBD.
    """
    filesystem = history.topology.services[service].filesystem
    drbd = next(
        (candidate for candidate in history.topology.storage.drbd if filesystem and candidate.name == filesystem.drbd),
        None,
    )
    if drbd is None or not lost:
        return None
    if drbd.protocol == "C":
        return Allowance(False, "protocol C may lose none")
    by_node: dict[str, list[Event]] = defaultdict(list)
    for event in lost:
        by_node[str(event.data.get("from"))].append(event)
    reasons = []
    for node, events in by_node.items():
        node_allowance = _allowance_after_power_cut(history, drbd, node, events, acknowledged)
        if not node_allowance.allowed:
            return node_allowance
        reasons.append(node_allowance.reason)
    return Allowance(True, "; ".join(reasons))


def _allowance_after_power_cut(
    history: History, drbd: Any, node: str, lost: list[Event], acknowledged: list[Event]
) -> Allowance:
    last_ns = max(event.t_ns for event in lost)
    cuts = [
        interval.start
        for interval in history.power.get(node, ())
        if interval.value == OFF and interval.start.event is not None and interval.start.latest_ns >= last_ns
    ]
    if not cuts:
        return Allowance(False, f"protocol {drbd.protocol} may lose none while {node} has power")
    cut_ns = cuts[0].latest_ns
    window_ns = round(drbd.timeout * SECOND) + SLACK_NS
    first_ns = min(event.t_ns for event in lost)
    if cut_ns - first_ns > window_ns:
        return Allowance(
            False,
            f"the first was acknowledged {(cut_ns - first_ns) / SECOND:.1f} s before the power of {node} was cut, "
            "which is longer than DRBD's timeout",
        )
    ids = {event.data["id"] for event in lost}
    kept = [
        event
        for event in acknowledged
        if event.data.get("from") == node and event.data["id"] not in ids and first_ns < event.t_ns <= cut_ns
    ]
    if kept:
        return Allowance(False, f"{len(kept)} later records that {node} acknowledged are there: a replica has no holes")
    if drbd.protocol == "B" and not _peer_lost_power(history, node, cut_ns, window_ns):
        return Allowance(False, "protocol B may lose none while the peer has power")
    return Allowance(
        True,
        f"protocol {drbd.protocol} may lose the last that {node} acknowledged before its power was "
        f"cut at {history.at(cut_ns)}",
    )


def _peer_lost_power(history: History, node: str, cut_ns: int, window_ns: int) -> bool:
    return any(
        abs(interval.start.latest_ns - cut_ns) <= window_ns
        for peer in history.topology.cluster_nodes
        if peer != node
        for interval in history.power.get(peer, ())
        if interval.value == OFF and interval.start.event is not None
    )
