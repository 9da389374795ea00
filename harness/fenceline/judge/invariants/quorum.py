"""Invariant: a node without quorum starts no resources, and stops those that it has."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, is_after
from fenceline.judge.exemptions.survivability import has_quorum
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import QUORUM, Edge, Ended, History, Interval, Key, describe_start, resource_key
from fenceline.judge.timeline.remote_quorum import inquorate_remote_intervals
from fenceline.judge.timeline.resource_actions import action_begin_event
from fenceline.model.common_impacts import services_on
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.topology import Resource
from fenceline.model.verdict import CheckResult, Verdict


@invariant(
    "no service without quorum",
    order=70,
    safety=True,
    step_text="no service ran without quorum",
    needs=("quorum",),
    violated_when=(
        "A node without quorum started a resource, or still ran one after `stop_within` seconds. A node that wrongly "
        "considers itself quorate counts as without quorum: it is in a minority, it ignored `wait_for_all`, or both "
        "halves used the quorum device's vote. So does a Pacemaker Remote node, if the member that holds its "
        "connection has lost quorum and no other member is quorate."
    ),
)
def no_service_without_quorum(history: History) -> CheckResult:
    """Check that a node without quorum starts no resource, and stops its resources within ``stack.quorum.stop_within``.

    A node also lacks quorum if it claims it among too few members, or if another partition uses the quorum device's
    vote too. Only running time counts towards the limit, because a paused node cannot stop anything. A start counts
    from its beginning if the stack reports that.

    With ``without_quorum: ignore`` nothing is checked, and with ``freeze`` only starts are checked.
    """
    settings = history.topology.stack.quorum
    tally = Tally("no service without quorum")
    if settings.without_quorum == "ignore":
        return tally.result("not judged: the topology's without_quorum is ignore")
    must_stop = settings.without_quorum != "freeze"
    limit_ns = int(settings.stop_within * SECOND)
    inquorate_intervals = _merge_adjacent(
        [
            *(interval for intervals in history.quorum.values() for interval in intervals if not interval.value),
            *_false_quorum_intervals(history),
            *_double_quorum_intervals(history),
        ]
    )
    inquorate_intervals += inquorate_remote_intervals(history, inquorate_intervals)
    held_by_node: dict[str, list[Interval]] = {}
    for key, intervals in history.facts.items():
        if key[0] == "listen" and history.topology.stack.runs_everywhere:
            continue  # the application runs on every member, so only the address counts
        for held in intervals:
            held_by_node.setdefault(held.node, []).append(held)
    for inquorate in inquorate_intervals:
        for held in held_by_node.get(inquorate.node, ()):
            if not _start_began_before(history, inquorate, held):
                _judge_start(history, tally, inquorate, held)
            elif must_stop:
                _judge_stop(history, tally, inquorate, held, limit_ns)
    if not inquorate_intervals:
        return tally.result("no node was without quorum")
    names = ", ".join(sorted({interval.node for interval in inquorate_intervals}))
    rest = (
        f"and had stopped within {settings.stop_within:g} s"
        if must_stop
        else "; stopping is not judged, as the topology's without_quorum is freeze"
    )
    return tally.result(f"{names} started nothing while without quorum {rest}")


def _false_quorum_intervals(history: History) -> list[Interval]:
    """Return the intervals in which a node claimed quorum that the topology's votes do not give it.

    This includes one of two nodes that claims quorum without having seen the other since it started, although
    ``wait_for_all`` requires it to wait.
    """
    topology = history.topology
    if topology.stack.quorum.last_man_standing:
        return []  # the expected votes follow the losses
    must_wait = topology.stack.quorum.wait_for_all and topology.stack.quorum.policy == "two_node"
    intervals = []
    for node in topology.cluster_nodes:
        has_seen_all = True
        # A "baseline" event only repeats the current state at the start of a log.
        reports = [
            event
            for event in history.events_of("quorum", "power.on")
            if event.node == node and not event.data.get("baseline")
        ]
        for event, following in zip(reports, [*reports[1:], None], strict=False):
            members = frozenset(event.data.get("members") or ())
            # ``has_seen_all`` is reset when the machine or its cluster stack restarts.
            has_seen_all = bool(members) and (has_seen_all or members >= set(topology.cluster_nodes))
            if not members or not event.data["quorate"]:
                continue
            is_minority = not has_quorum(topology, _votes_at(history, event), members)
            if is_minority or (must_wait and not has_seen_all):
                end = None if following is None else Edge.of(following)
                intervals.append(
                    Interval(
                        node, QUORUM, Edge.of(event), end, Ended.OPEN if end is None else Ended.RELEASED, value=False
                    )
                )
    return intervals


def _double_quorum_intervals(history: History) -> list[Interval]:
    """Return the intervals in which two disjoint partitions both claimed the quorum device's vote and ran resources.

    The device has only one vote to give, so one partition ran its resources without quorum. The log does not show
    which, and the check does not need to know.
    """
    if not history.topology.device_votes:
        return []
    views = [view for node in history.topology.cluster_nodes for view in _quorate_views(history, node)]
    intervals = []
    for (first_begin_ns, first_end_ns, first), (second_begin_ns, second_end_ns, second) in combinations(views, 2):
        if first & second:
            continue
        # The two partitions do not learn of the split at the same moment.
        begin_ns = max(first_begin_ns, second_begin_ns) + round((history.topology.stack.forming_s or 0.0) * SECOND)
        end_ns = min(first_end_ns, second_end_ns)
        if begin_ns < end_ns and all(_ran_resource(history, members, begin_ns, end_ns) for members in (first, second)):
            end = None if end_ns > history.log_end_ns else Edge(end_ns, end_ns)
            ended = Ended.RELEASED if end else Ended.OPEN
            intervals += [
                Interval(node, QUORUM, Edge(begin_ns, begin_ns), end, ended, value=False)
                for node in sorted(first | second)
            ]
    return intervals


def _quorate_views(history: History, node: str) -> Iterator[tuple[int, int, frozenset[str]]]:
    """Yield (start, end, members) for each time in which ``node`` was quorate."""
    reports = [event for event in history.events_of("quorum", "power.off") if event.node == node]
    for event, following in zip(reports, [*reports[1:], None], strict=False):
        if event.kind == "quorum" and event.data["quorate"]:
            end_ns = history.log_end_ns + 1 if following is None else following.t_ns - following.late_ns
            yield event.t_ns, end_ns, frozenset(event.data.get("members") or ())


def _ran_resource(history: History, nodes: frozenset[str], begin_ns: int, end_ns: int) -> bool:
    """Return whether one of ``nodes`` held a service resource within the span."""
    return any(
        held.node in nodes and held.start.latest_ns < end_ns and (held.end is None or held.end.earliest_ns > begin_ns)
        for intervals in history.facts.values()
        for held in intervals
    )


def _votes_at(history: History, event: Event) -> Impact:
    """Return an impact whose ``votes`` are the expected votes that a fault had set at the time of ``event``, or 0."""
    return Impact(
        votes=max(
            (
                record.impact.votes
                for record in fault_records(history)
                if record.begin.t_ns <= event.t_ns
                and (record.ended_ns is None or event.t_ns - event.late_ns <= record.ended_ns)
            ),
            default=0,
        )
    )


def _merge_adjacent(intervals: list[Interval]) -> list[Interval]:
    """Merge the adjacent intervals of each node.

    A node that has no quorum and then claims it in a minority has been without quorum all the time.
    """
    merged: list[Interval] = []
    for current in sorted(intervals, key=lambda interval: (interval.node, interval.start.latest_ns)):
        last = merged[-1] if merged else None
        if (
            last is not None
            and last.node == current.node
            and (last.end is None or current.start.latest_ns <= last.end.latest_ns)
        ):
            if last.end is not None and (current.end is None or current.end.latest_ns > last.end.latest_ns):
                merged[-1] = replace(last, end=current.end, ended=current.ended)
        else:
            merged.append(current)
    return merged


def _start_began_before(history: History, inquorate: Interval, held: Interval) -> bool:
    """Return whether the start of ``held`` may have begun before quorum was lost, so that the node has time to stop it.

    A start in progress cannot be cancelled. A logged start counts only if it came after the node last released the
    resource.
    """
    lost_ns = inquorate.start.latest_ns
    if held.start.earliest_ns < lost_ns:
        return True
    since_ns = max(
        (
            earlier.end.latest_ns
            for earlier in history.facts[held.key]
            if earlier.node == held.node and earlier.end is not None and earlier.start.latest_ns < held.start.latest_ns
        ),
        default=history.start_ns,
    )
    begin = action_begin_event(
        history, "start.begin", held.node, _resources_with(history, held.key), since_ns, held.start.latest_ns
    )
    return begin is not None and begin.t_ns - begin.late_ns < lost_ns


def _resources_with(history: History, key: Key) -> list[tuple[str, Resource]]:
    """Return (service name, resource) for each resource that has ``key``."""
    return [
        (name, resource)
        for name, service in history.topology.services.items()
        for resource in service.group
        if resource_key(resource) == key
    ]


def _judge_start(history: History, tally: Tally, inquorate: Interval, held: Interval) -> None:
    regained = False if inquorate.end is None else is_after(inquorate.end, held.start)
    if regained:
        return
    verdict = Verdict.FAIL if regained is False else Verdict.UNKNOWN
    doubt = (
        ""
        if regained is False
        else f"; within the error bounds it may have regained it at "
        f"{history.at(inquorate.required_end.latest_ns)} before that"
    )
    tally.add(
        verdict,
        held.start.latest_ns,
        f"{held.node} {describe_start(held.key)} at {history.at(held.start.latest_ns)}, though it had no quorum "
        f"since {history.at(inquorate.start.latest_ns)}{doubt}",
        *inquorate.events,
        *held.events,
    )


def _judge_stop(history: History, tally: Tally, inquorate: Interval, held: Interval, limit_ns: int) -> None:
    # A resource that is still starting cannot be stopped.
    lost_ns = _managed_from_ns(history, held, max(inquorate.start.latest_ns, held.start.earliest_ns), limit_ns)
    due_ns = _after_running_ns(history, held.node, lost_ns, limit_ns)
    if due_ns is None or due_ns > history.log_end_ns:
        return
    if any(edge is not None and edge.earliest_ns <= due_ns for edge in (held.end, inquorate.end)):
        return
    kept = "to the end of the log" if held.end is None else f"until {history.at(held.end.latest_ns)}"
    tally.add(
        Verdict.FAIL,
        due_ns,
        f"{held.node} lost quorum at {history.at(lost_ns)} and kept a resource {kept} (it {describe_start(held.key)} "
        f"at {history.at(held.start.latest_ns)}): more than {limit_ns / SECOND:g} s of running time",
        *inquorate.events,
        *held.events,
    )


def _managed_from_ns(history: History, held: Interval, lost_ns: int, limit_ns: int) -> int:
    """Return when the time to stop ``held`` begins: at ``lost_ns``, or when a fault no longer keeps it unmanaged."""
    services = {name for name, _ in _resources_with(history, held.key)}
    if held.key[0] == "primary":
        services |= services_on(history.topology, str(held.key[1]))
    for record in fault_records(history):
        ended_ns = history.log_end_ns if record.ended_ns is None else record.ended_ns
        unmanaged = record.impact.unmanaged | {name for name, node in record.impact.unmanaged_on if node == held.node}
        if record.begin.t_ns <= lost_ns + limit_ns and ended_ns > lost_ns and services & unmanaged:
            lost_ns = ended_ns
    return lost_ns


def _after_running_ns(history: History, node: str, from_ns: int, needed_ns: int) -> int | None:
    """Return the moment by which ``node`` has run for ``needed_ns`` since ``from_ns``, or None if it never has."""
    for running in history.running_intervals(node):
        begin_ns = max(from_ns, running.start.latest_ns)
        end_ns = None if running.end is None else running.end.earliest_ns
        if end_ns is not None and end_ns <= begin_ns:
            continue
        if end_ns is None or end_ns - begin_ns >= needed_ns:
            return begin_ns + needed_ns
        needed_ns -= end_ns - begin_ns
    return None
