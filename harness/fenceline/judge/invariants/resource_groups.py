"""Invariants: the resources of a group start in order, and run on the same node."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import combinations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import TRUSTED_LATE_NS, Tally
from fenceline.judge.exemptions.causes import manual_change_spans
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History, Interval, Key, describe_start, resource_keys
from fenceline.model.verdict import CheckResult, Verdict

#: If resources of a group are on two nodes for this long, observation delays cannot explain it.
MAX_SPLIT_NS = SECOND


@invariant(
    "start order",
    order=90,
    violated_when="A resource of a group started on a node before a resource that precedes it in the group.",
)
def start_order(history: History) -> CheckResult:
    """Check that no resource starts on a node before an earlier resource of its group that starts there afterwards.

    Restarting an earlier resource in place while later ones run is no violation: it was running when they started.
    """
    tally = Tally("start order", manual_change_spans(history))
    started = 0
    for name, keys in _groups(history):
        for index, key in enumerate(keys):
            for started_interval in history.facts[key]:
                started += 1
                for earlier in keys[:index]:
                    _judge_order(
                        history, tally, name, started_interval, _on_node(history.facts[earlier], started_interval.node)
                    )
    return tally.result(
        f"{started} resource starts, each in the order of its group"
        if started
        else "not judged: there is no group that the cluster starts in order"
    )


def _judge_order(
    history: History, tally: Tally, service: str, started: Interval, prerequisites: list[Interval]
) -> None:
    begin = started.start
    present = [
        interval
        for interval in prerequisites
        if interval.start.earliest_ns <= begin.latest_ns
        and (interval.end is None or interval.end.latest_ns >= begin.earliest_ns)
    ]
    if any(
        interval.start.latest_ns <= begin.latest_ns
        or interval.start.latest_ns - interval.start.earliest_ns <= TRUSTED_LATE_NS
        for interval in present
    ):
        return
    late_prerequisite = next(
        (
            interval
            for interval in prerequisites
            if interval.start.latest_ns > begin.latest_ns
            and (started.end is None or interval.start.latest_ns < started.end.latest_ns)
        ),
        None,
    )
    if late_prerequisite is None:
        return
    doubt = "; within the error bounds it may have been the other way round" if present else ""
    tally.add(
        Verdict.UNKNOWN if present else Verdict.FAIL,
        begin.latest_ns,
        f"{started.node} {describe_start(started.key)} at {history.at(begin.latest_ns)} and "
        f"{describe_start(late_prerequisite.key)} only at "
        f"{history.at(late_prerequisite.start.latest_ns)}: in the group of {service} it is the other way round{doubt}",
        begin.event,
        late_prerequisite.start.event,
    )


@invariant(
    "group together",
    order=100,
    violated_when="The resources of a group were split over two nodes for one second or more.",
)
def group_together(history: History) -> CheckResult:
    """Check that the resources of a group are never split over two nodes."""
    tally = Tally("group together", manual_change_spans(history))
    judged = []
    for name, keys in _groups(history):
        if history.topology.services[name].active == "all":
            continue  # each node has its own group, which may be at a different step
        judged.append(name)
        for first_key, second_key in combinations(keys, 2):
            _judge_split(history, tally, name, first_key, second_key)
    return tally.result(
        f"never split over two nodes: the resources of {', '.join(judged)}"
        if judged
        else "not judged: there is no group that the cluster keeps together"
    )


def _judge_split(history: History, tally: Tally, service: str, first_key: Key, second_key: Key) -> None:
    for first in history.facts[first_key]:
        for second in history.facts[second_key]:
            if first.node == second.node:
                continue
            begin_ns = max(first.start.latest_ns, second.start.latest_ns)
            end_ns = min(
                (edge.earliest_ns for edge in (first.end, second.end) if edge is not None), default=history.log_end_ns
            )
            split = max(
                _subtract(begin_ns, end_ns, _held_together(history, first_key, second_key)),
                key=lambda piece: piece[1] - piece[0],
                default=(0, 0),
            )
            if split[1] - split[0] >= MAX_SPLIT_NS:
                tally.add(
                    Verdict.FAIL,
                    split[0],
                    f"{service} was split over two nodes from {history.at(split[0])} to {history.at(split[1])}: "
                    f"{first.node} {describe_start(first_key)}, but {second.node} {describe_start(second_key)}",
                    *first.events,
                    *second.events,
                )


def _held_together(history: History, first_key: Key, second_key: Key) -> list[tuple[int, int]]:
    """Return the (start, end) of each time in which some node may have held both keys."""
    spans = []
    for first in history.facts[first_key]:
        for second in _on_node(history.facts[second_key], first.node):
            begin_ns = max(first.start.earliest_ns, second.start.earliest_ns)
            end_ns = min(
                (edge.latest_ns for edge in (first.end, second.end) if edge is not None), default=history.log_end_ns
            )
            if begin_ns < end_ns:
                spans.append((begin_ns, end_ns))
    return sorted(spans)


def _subtract(begin_ns: int, end_ns: int, holes: list[tuple[int, int]]) -> Iterator[tuple[int, int]]:
    """Yield what is left of the span outside the sorted ``holes``."""
    for hole_begin, hole_end in holes:
        if hole_begin > begin_ns:
            yield begin_ns, min(hole_begin, end_ns)
        begin_ns = max(begin_ns, hole_end)
        if begin_ns >= end_ns:
            return
    if begin_ns < end_ns:
        yield begin_ns, end_ns


def _groups(history: History) -> Iterator[tuple[str, list[Key]]]:
    """Yield each service whose resources the cluster starts in order on one node, with their keys.

    A key that two services share, such as a port, is left out. So are stacks that run the applications on every member.
    """
    topology = history.topology
    if topology.stack.runs_everywhere:
        return
    uses = Counter(key for service in topology.services.values() for key in set(resource_keys(service)))
    for name, service in topology.services.items():
        keys = [key for key in resource_keys(service) if uses[key] == 1]
        if len(keys) > 1:
            yield name, keys


def _on_node(intervals: Iterable[Interval], node: str) -> list[Interval]:
    return [interval for interval in intervals if interval.node == node]
