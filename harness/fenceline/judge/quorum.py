"""Who has no quorum starts nothing, and stops what it has."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from itertools import combinations

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.resource_actions import action_begin_event
from fenceline.judge.exemptions.survivability import has_quorum
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.check_results import Tally, is_after
from fenceline.judge.timeline.history import QUORUM, Edge, Ended, History, Interval, Key, describe_start, resource_key
from fenceline.judge.registry import invariant
from fenceline.judge.unled import unled
from fenceline.model.impact import Impact
from fenceline.model.common_impacts import services_on
from fenceline.model.event import Event
from fenceline.model.topology import Resource
from fenceline.model.verdict import CheckResult, Verdict


@invariant("no service without quorum", order=70, safety=True, step_text="no service ran without quorum", needs=("quorum",),
         violated_when="a node without quorum, or one that took a minority for quorate, or that started and did not wait for "
                "the other one, or two halves that both had the quorum device's vote, started a part of a service, "
                "or still had one after `stop_within`; or a remote node did, whose members had none")
def no_service_without_quorum(history: History) -> CheckResult:
    """A node that is not quorate, or is so among members who can't be, or by the same vote as others, starts no part of
    a service, and has stopped those it had within ``stack.quorum.stop_within`` seconds of executing: while it is paused
    it can't stop anything. A start counts from its beginning, where the cluster software tells that.

    ``without_quorum``: "ignore" is not judged, "freeze" only for what is started.
    """
    settings = history.topology.stack.quorum
    tally = Tally("no service without quorum")
    if settings.without_quorum == "ignore":
        return tally.result("not judged: the topology's without_quorum is ignore")
    stops = settings.without_quorum != "freeze"
    limit_ns = int(settings.stop_within * SECOND)
    lacking = _joined([*(interval for intervals in history.quorum.values() for interval in intervals
                         if not interval.value), *_minorities(history), *_halves(history)])
    lacking += unled(history, lacking)
    held: dict[str, list[Interval]] = {}
    for key, intervals in history.facts.items():
        if key[0] == "listen" and history.topology.stack.runs_everywhere:
            continue  # a member's own daemon: what counts is who has the address
        for part in intervals:
            held.setdefault(part.node, []).append(part)
    for without in lacking:
        for part in held.get(without.node, ()):
            if not _was_begun(history, without, part):
                _judge_start(history, tally, without, part)
            elif stops:
                _judge_stop(history, tally, without, part, limit_ns)
    if not lacking:
        return tally.result("no node was without quorum")
    names = ", ".join(sorted({interval.node for interval in lacking}))
    rest = f"and had stopped within {settings.stop_within:g} s" if stops else \
        "; stopping is not judged, as the topology's without_quorum is freeze"
    return tally.result(f"{names} started nothing while without quorum {rest}")


def _minorities(history: History) -> list[Interval]:
    """When a node took itself for quorate among members who have no quorum by the topology's votes: of two halves that
    do so each would serve. Or alone, as one of two, when it had not seen the other one since it started: by
    ``wait_for_all`` it has to wait."""
    topology = history.topology
    if topology.stack.quorum.last_man_standing:
        return []  # the votes that are expected follow the losses
    waits = topology.stack.quorum.wait_for_all and topology.stack.quorum.policy == "two_node"
    found = []
    for node in topology.cluster_nodes:
        has_seen_all = True
        told = [event for event in history.events_of("quorum", "power.on")
                if event.node == node and not event.data.get("baseline")]
        for event, following in zip(told, [*told[1:], None], strict=False):
            members = frozenset(event.data.get("members") or ())
            # it starts anew with its machine, or its cluster software
            has_seen_all = bool(members) and (has_seen_all or members >= set(topology.cluster_nodes))
            if members and event.data["quorate"] and (
                    not has_quorum(topology, _votes_at(history, event), members) or (waits and not has_seen_all)):
                end = None if following is None else Edge.of(following)
                found.append(Interval(node, QUORUM, Edge.of(event), end, Ended.OPEN if end is None else Ended.RELEASED,
                                      value=False))
    return found


def _halves(history: History) -> list[Interval]:
    """When two parts of the cluster that don't have each other's members were quorate at once, each by the vote of the
    quorum device, and each had something of the services: the device has one vote to give, and who did not get it ran
    what it had without. Which one that was the log does not tell, nor is it needed."""
    if not history.topology.device_votes:
        return []
    views = [view for node in history.topology.cluster_nodes for view in _quorate_views(history, node)]
    found = []
    for one, other in combinations(views, 2):
        if one[2] & other[2]:
            continue
        # they do not hear of it at the same moment
        begin_ns = max(one[0], other[0]) + round((history.topology.stack.forming_s or 0.0) * SECOND)
        end_ns = min(one[1], other[1])
        if begin_ns < end_ns and all(_has_part(history, members, begin_ns, end_ns) for _, _, members in (one, other)):
            end = None if end_ns > history.log_end_ns else Edge(end_ns, end_ns)
            why = Ended.RELEASED if end else Ended.OPEN
            found += [Interval(node, QUORUM, Edge(begin_ns, begin_ns), end, why, value=False)
                      for node in sorted(one[2] | other[2])]
    return found


def _quorate_views(history: History, node: str) -> Iterator[tuple[int, int, frozenset[str]]]:
    """(from, to in ns, the members) of each time in which ``node`` was quorate."""
    told = [event for event in history.events_of("quorum", "power.off") if event.node == node]
    for event, following in zip(told, [*told[1:], None], strict=False):
        if event.kind == "quorum" and event.data["quorate"]:
            end_ns = history.log_end_ns + 1 if following is None else following.t_ns - following.late_ns
            yield event.t_ns, end_ns, frozenset(event.data.get("members") or ())


def _has_part(history: History, nodes: frozenset[str], begin_ns: int, end_ns: int) -> bool:
    """Whether one of ``nodes`` had a part of a service within the time."""
    return any(part.node in nodes and part.start.latest_ns < end_ns
               and (part.end is None or part.end.earliest_ns > begin_ns)
               for parts in history.facts.values() for part in parts)


def _votes_at(history: History, event: Event) -> Impact:
    """How many votes were expected, by mistake, when ``event`` was told: one that was set right is no excuse."""
    return Impact(votes=max((record.impact.votes for record in fault_records(history) if record.begin.t_ns <= event.t_ns
                           and (record.ended_ns is None or event.t_ns - event.late_ns <= record.ended_ns)), default=0))


def _joined(lacking: list[Interval]) -> list[Interval]:
    """``lacking`` by node, those that follow each other as one: who has no quorum, and then takes a minority for one,
    has had none all the time."""
    found: list[Interval] = []
    for one in sorted(lacking, key=lambda interval: (interval.node, interval.start.latest_ns)):
        last = found[-1] if found else None
        if last is not None and last.node == one.node and (
                last.end is None or one.start.latest_ns <= last.end.latest_ns):
            if last.end is not None and (one.end is None or one.end.latest_ns > last.end.latest_ns):
                found[-1] = replace(last, end=one.end, ended=one.ended)
        else:
            found.append(one)
    return found


def _was_begun(history: History, without: Interval, part: Interval) -> bool:
    """Whether ``part`` may have been started before quorum was lost, so that its node has its time to stop it. Nobody
    takes back a start that is under way; but each is good for one."""
    lost_ns = without.start.latest_ns
    if part.start.earliest_ns < lost_ns:
        return True
    since_ns = max((one.end.latest_ns for one in history.facts[part.key] if one.node == part.node
                    and one.end is not None and one.start.latest_ns < part.start.latest_ns), default=history.start_ns)
    told = action_begin_event(history, "start.begin", part.node, _parts_with(history, part.key), since_ns, part.start.latest_ns)
    return told is not None and told.t_ns - told.late_ns < lost_ns


def _parts_with(history: History, key: Key) -> list[tuple[str, Resource]]:
    """(service, part of its group) of those that a node shows by ``key``."""
    return [(name, part) for name, service in history.topology.services.items() for part in service.group
            if resource_key(part) == key]


def _judge_start(history: History, tally: Tally, without: Interval, part: Interval) -> None:
    regained = False if without.end is None else is_after(without.end, part.start)
    if regained:
        return
    verdict = Verdict.FAIL if regained is False else Verdict.UNKNOWN
    doubt = "" if regained is False else f"; within the error bounds it may have regained it at " \
        f"{history.at(without.end.latest_ns)} before that"
    tally.add(verdict, part.start.latest_ns,
              f"{part.node} {describe_start(part.key)} at {history.at(part.start.latest_ns)}, though it had no quorum since "
              f"{history.at(without.start.latest_ns)}{doubt}", *without.events, *part.events)


def _judge_stop(history: History, tally: Tally, without: Interval, part: Interval, limit_ns: int) -> None:
    # what is still starting can't be stopped
    lost_ns = _left_alone_until(history, part, max(without.start.latest_ns, part.start.earliest_ns), limit_ns)
    due_ns = _after_executing(history, part.node, lost_ns, limit_ns)
    if due_ns is None or due_ns > history.log_end_ns:
        return
    if any(edge is not None and edge.earliest_ns <= due_ns for edge in (part.end, without.end)):
        return
    kept = "to the end of the log" if part.end is None else f"until {history.at(part.end.latest_ns)}"
    tally.add(Verdict.FAIL, due_ns,
              f"{part.node} lost quorum at {history.at(lost_ns)} and kept what it had when it "
              f"{describe_start(part.key)} at {history.at(part.start.latest_ns)}, {kept}: more than "
              f"{limit_ns / SECOND:g} s of executing", *without.events, *part.events)


def _left_alone_until(history: History, part: Interval, lost_ns: int, limit_ns: int) -> int:
    """When (ns) its node, without quorum since ``lost_ns``, had to begin to stop ``part``: not while the cluster was
    told to leave it alone."""
    services = {name for name, _ in _parts_with(history, part.key)}
    if part.key[0] == "primary":
        services |= services_on(history.topology, str(part.key[1]))
    for record in fault_records(history):
        over_ns = history.log_end_ns if record.ended_ns is None else record.ended_ns
        if record.begin.t_ns <= lost_ns + limit_ns and over_ns > lost_ns and (
                services & record.impact.unmanaged or services & {
                    name for name, node in record.impact.unmanaged_on if node == part.node}):
            lost_ns = over_ns
    return lost_ns


def _after_executing(history: History, node: str, from_ns: int, needed_ns: int) -> int | None:
    """The moment by which ``node`` has executed for ``needed_ns`` since ``from_ns``; None if it never has."""
    for running in history.running_intervals(node):
        begin = max(from_ns, running.start.latest_ns)
        end = None if running.end is None else running.end.earliest_ns
        if end is not None and end <= begin:
            continue
        if end is None or end - begin >= needed_ns:
            return begin + needed_ns
        needed_ns -= end - begin
    return None
