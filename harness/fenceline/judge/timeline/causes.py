"""The causes for which a cluster may fence a node or interrupt a service: faults and network partitions.

A fault is a cause from its beginning until it has ended, plus the time that the cluster may need to detect it and react
(``reaction_time_s``). A node that lost power is down until it is a quorate member again, and the fault remains a cause
for that node until then.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property, reduce
from itertools import pairwise
from operator import or_

from fenceline.impacts.survivability import (
    connected_partitions,
    has_quorum,
    hinders_fencing,
    poorly_connected,
    possible_survivors,
)
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord, fault_records, faults_during
from fenceline.judge.timeline.fencings import fencing_events, fencing_within_s
from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import FOREVER, Edge, Span, to_ns
from fenceline.judge.timeline.views import (
    current_views,
    is_unknown_to_members,
    returned_ns,
    was_loss_detected,
    with_observed_departures,
)
from fenceline.model.event import LinkChange, Paused, Unclean, View
from fenceline.model.impact import Impact
from fenceline.model.topology import Topology

#: The time that a cluster on busy guests needs to decide after detecting a fault: an election, and resource probes.
DECISION_S = 10.0
#: The time that the cluster stack needs from losing a node to its first action, in addition to its own timers.
FIRST_ACTION_S = 2.0


def reaction_time_s(topology: Topology) -> float:
    """Return how long after the end of a fault the cluster may still be detecting it, deciding and fencing."""
    sbd = topology.fencing.sbd
    sbd_s = sbd.watchdog_timeout + sbd.message_wait if sbd else 0.0
    return topology.stack.notice_s + topology.fencing.max_delay_s + sbd_s + DECISION_S


@dataclass(frozen=True, slots=True)
class Cause:
    """One fault as a cause during ``span``. Each occurrence of a repeating fault is a new cause with its own ``id``."""

    id: str
    title: str
    span: Span
    impact: Impact
    record: FaultRecord

    def displaces(self, service: str, node: str) -> bool:
        """Return whether the fault gives ``service`` a reason to leave ``node``."""
        return self.impact.bars(service, node) or node in self.impact.victims

    def may_restart(self, node: str, ns: int) -> bool:
        """Return whether the fault is still being injected at ``ns``, and so may start and stop ``node``'s software."""
        return node in self.impact.left and self.span.start_ns <= ns <= (self.record.injected_ns or 0)

    def is_move_to(self, service: str, node: str | None) -> bool:
        """Return whether this is an administrator's move of ``service`` to ``node``."""
        return node in self.record.begin.targets and service in self.impact.disturbed


@dataclass(frozen=True, slots=True)
class Split:
    """A network partition as a cause during ``span``.

    ``sides`` are the partitions that may survive. For each of them, every member outside it is a legitimate victim.
    ``id`` identifies the cut that created the split, which happened at ``cut_ns``.
    """

    id: str
    title: str
    span: Span
    cut_ns: int
    sides: tuple[frozenset[str], ...]
    members: frozenset[str]

    def may_exclude(self, node: str) -> bool:
        """Return whether some side may survive without ``node``."""
        return node in self.members and any(node not in side for side in self.sides)


@once_per_run
def causes_of(history: History) -> Causes:
    """Return the causes in ``history``."""
    return Causes(history)


class Causes:
    """All causes in a log.

    Attributes:
        reaction_ns: The cluster's reaction time on the run's machines.
        downtime: For each machine, the spans from each power-off until it was working again.
        faults: All faults in the order of their start. One that pauses a machine repeatedly appears once per pause.
    """

    def __init__(self, history: History) -> None:
        self._history = history
        self.reaction_ns = to_ns(reaction_time_s(history.topology))
        self.downtime = {
            node: [Span(off.span.start_ns, returned_ns(history, node, off.span.start_ns)) for off in history.off(node)]
            for node in history.topology.nodes
        }
        faults = (cause for record in fault_records(history) for cause in self._occurrences(record))
        self.faults = sorted(faults, key=lambda cause: cause.span.start_ns)

    def _occurrences(self, record: FaultRecord) -> list[Cause]:
        impact = record.impact
        pauses = self._history.of(Paused, during=record.span)
        starts = [
            record.begin.t_ns,
            *[pause.t_ns for pause in pauses if pause.node in impact.lost | impact.victims][1:],
        ]
        # A fault that slows the cluster down still delays operations that began before it was healed.
        delay_s = sum(other.impact.longest_delay_s for other in faults_during(self._history, record.span))
        until_ns = min(record.span.end_ns + self.reaction_ns + to_ns(delay_s), FOREVER)
        if record.begin.fault == COMMAND:  # whatever follows the next real fault is judged as the reaction to that
            begins = (other.begin for other in fault_records(self._history) if other.begin.fault != COMMAND)
            until_ns = min([until_ns, *(begin.t_ns - 1 for begin in begins if begin.t_ns > record.begin.t_ns)])
        return [
            Cause(f"{record.begin.id}.{number}", record.title, Span(start_ns, until_ns), impact, record)
            for number, start_ns in enumerate(starts)
        ]

    def during(self, span: Span) -> list[Cause]:
        """Return the faults that are a cause at some instant of ``span``."""
        return [cause for cause in self.faults if cause.span.touches(span)]

    def active_at(self, ns: int) -> list[Cause]:
        """Return the faults that are a cause at ``ns``, latest first."""
        return self.during(Span(ns, ns))[::-1]

    def impact_at(self, ns: int) -> Impact:
        """Return the combined impact of the faults that are a cause at ``ns``."""
        return reduce(or_, (cause.impact for cause in self.active_at(ns)), Impact())

    def down_at(self, ns: int) -> frozenset[str]:
        """Return the machines that are off at ``ns``, or not yet working again."""
        return frozenset(node for node, spans in self.downtime.items() if any(span.holds_at(ns) for span in spans))

    def applies_to(self, cause: Cause | Split, node: str, ns: int) -> bool:
        """Return whether ``cause`` applies at ``ns``, or stopped ``node``, which was not back long before ``ns``."""
        stops = (span for span in self.downtime.get(node, ()) if span.start_ns in cause.span)
        return ns in cause.span or any(ns in span.widened(after_ns=self.reaction_ns) for span in stops)

    def explains_stop(self, node: str, ns: int) -> bool:
        """Return whether a fault explains that ``node`` stopped at ``ns``: it was lost, left, or could be fenced."""
        has_left = any(node in cause.impact.left and self.applies_to(cause, node, ns) for cause in self.faults)
        return has_left or self.is_legitimate_victim(node, ns)

    def is_legitimate_victim(self, node: str, ns: int) -> bool:
        """Return whether some fault made ``node`` a legitimate fencing victim at ``ns``."""
        finders = self.targeting_faults, self.splits_against, self.link_degrading_faults, self.quorum_removing_faults
        return any(find(node, ns) for find in finders)

    def explains_fencing(self, node: str, ns: int) -> bool:
        """Return whether ``node`` was a legitimate victim at ``ns``, or when its held-up fencing was decided."""
        return any(self.is_legitimate_victim(node, due_ns) for due_ns in (ns, *self.held_up_since(node, ns)))

    def held_up_since(self, node: str, ns: int) -> Iterator[int]:
        """Yield when a fencing of ``node`` was decided that a fault may have held up until ``ns``.

        The agent waits for its device and tries again. The node's return does not cancel that, but a fencing ends it.
        """
        history = self._history
        for wish in history.of(Unclean, during=Span(ns - to_ns(fencing_within_s(history.topology)), ns)):
            impacts = (record.impact for record in fault_records(history) if wish.t_ns in record.span)
            if (
                wish.target == node
                and any(hinders_fencing(history.topology, impact, wish.node, node) for impact in impacts)
                and not fencing_events(history, node, Span(wish.t_ns, ns - 1))
            ):
                yield wish.t_ns

    def targeting_faults(self, node: str, ns: int) -> list[Cause]:
        """Return the faults for which ``node`` may be fenced directly at ``ns``, latest first."""
        is_unseen = self._is_stop_unknown(node, ns)
        faults = (
            cause
            for cause in reversed(self.faults)
            if node in cause.impact.lost | cause.impact.victims or (is_unseen and node in cause.impact.left)
        )
        due = [
            cause
            for cause in faults
            if self.applies_to(cause, node, ns)
            or any(since_ns in cause.span for since_ns in self.unclean_alone(node, ns))
        ]
        return due or self._connection_blocking_faults(node, ns)

    def _is_stop_unknown(self, node: str, ns: int) -> bool:
        """Return whether the members cannot know of a clean stop of ``node``: it was cut off, or they never saw it."""
        history = self._history
        for wish in history.of(Unclean, during=Span(end_ns=ns)):
            if wish.target == node and self.splits_against(node, wish.t_ns):
                since = Span(Edge.of(wish).earliest_ns, ns - 1)
                has_rejoined = any(node in view.members for view in history.of(View, wish.node, since))
                if not (has_rejoined or fencing_events(history, node, since)):
                    return True
        return self._is_unknown_to_members(node, ns)

    def was_forgotten(self, node: str, since: Span) -> bool:
        """Return whether faults that began in ``since`` restarted all quorate members, which have not seen ``node``."""
        impacts = [cause.impact for cause in self.faults if cause.span.start_ns in since]
        restarted = {member for each in impacts for member in each.lost | each.left | each.without_resource_manager}
        quorate = {member for member, view in current_views(self._history, since.end_ns).items() if view.quorate}
        return quorate - {node} <= restarted and self._is_unknown_to_members(node, since.end_ns)

    def _is_unknown_to_members(self, node: str, ns: int) -> bool:
        restarted_ns = {
            member: min(cause.record.span.end_ns, ns)
            for cause in self.during(Span(end_ns=ns))
            for member in cause.impact.without_resource_manager
        }
        return is_unknown_to_members(self._history, node, ns, restarted_ns)

    def _connection_blocking_faults(self, node: str, ns: int) -> list[Cause]:
        """Return the faults that keep all survivors from taking the connection to ``node`` from a member just lost.

        They then cannot stop anything on that remote node, and fence it ("connection is unrecoverable").
        """
        history = self._history
        is_remote = node in history.topology.nodes_with("remote")
        if is_remote:
            for wish in history.of(Unclean, during=Span(ns - self.reaction_ns)):
                view = history.last(View, wish.node, wish.t_ns)
                if view is None or wish.target not in history.topology.cluster_nodes or Edge.of(wish).earliest_ns > ns:
                    continue
                blocking = {
                    member: cause
                    for cause in self.faults
                    for member in cause.impact.left | cause.impact.unable_to_connect
                    if wish.t_ns in cause.record.span
                }
                survivors = view.members - {wish.target}
                if survivors <= blocking.keys() and self.is_legitimate_victim(wish.target, wish.t_ns):
                    return [blocking[member] for member in sorted(survivors)]
        return []

    def unclean_alone(self, node: str, ns: int) -> Iterator[int]:
        """Yield when ``node`` became unclean with no peer up to fence it, if one has returned just before ``ns``.

        The cluster does not forget a failed stop.
        """
        peers = [other for other in self._history.topology.cluster_nodes if other != node]
        for event in self._history.of(Unclean, during=Span(end_ns=ns)):
            if event.target != node or any(event.t_ns < span.start_ns < ns for span in self.downtime.get(node, ())):
                continue
            returns_ns = [span.end_ns for peer in peers for span in self.downtime[peer] if span.holds_at(event.t_ns)]
            if peers and len(returns_ns) >= len(peers) and ns <= min(returns_ns) + self.reaction_ns:
                yield event.t_ns

    def splits_against(self, node: str, ns: int) -> list[Split]:
        """Return the detected splits in which ``node`` may be on the losing side, latest first."""
        splits = (
            split for split in reversed(self.splits) if split.may_exclude(node) and self.applies_to(split, node, ns)
        )
        return [split for split in splits if was_loss_detected(self._history, node, Span(split.cut_ns, ns))]

    def link_degrading_faults(self, node: str, ns: int) -> list[Cause]:
        """Return the faults whose packet loss or delay may get ``node`` or a peer declared dead, latest first."""
        degrading = [cause for cause in self.active_at(ns) if cause.impact.lossy_links]
        if not degrading:
            return []
        # Lost nodes are ignored here, because the cluster may still be reacting to a fault that has ended.
        impact = self.impact_at(ns)
        links = Impact(dead_links=impact.dead_links, lossy_links=impact.lossy_links)
        return degrading if node in poorly_connected(self._history.topology, links) else []

    def quorum_removing_faults(self, node: str, ns: int) -> list[Cause]:
        """Return the faults that together leave ``node`` without quorum at ``ns``, if that makes it reset itself.

        The node is not partitioned: the others left cleanly, or the quorum device is down.
        """
        topology, sbd = self._history.topology, self._history.topology.fencing.sbd
        is_diskless_sbd = sbd is not None and not sbd.luns
        if not (is_diskless_sbd or topology.stack.quorum.without_quorum == "suicide"):
            return []
        impact = self.impact_at(ns) | Impact(lost=self.down_at(ns).intersection(topology.cluster_nodes) - {node})
        partitions = [partition for partition in connected_partitions(topology, impact) if node in partition]
        is_stranded = partitions and not any(has_quorum(topology, impact, partition) for partition in partitions)
        return self.active_at(ns) if is_stranded else []

    @cached_property
    def splits(self) -> list[Split]:
        """All splits in order. A new split begins when a link is cut again, or another fault that cuts links begins."""
        topology, cuts, splits = self._history.topology, self._cuts(), []
        if not cuts:
            return []
        # The sides change whenever another node leaves, is lost or returns.
        spans = [Span(cause.span.start_ns, cause.record.span.end_ns) for cause in self.faults]
        spans += [span for node_spans in self.downtime.values() for span in node_spans]
        changes = {FOREVER, *cuts, *(ns for span in spans for ns in (span.start_ns, span.end_ns))}
        departures = ((node, cause.record.span) for cause in self.faults for node in cause.impact.left)
        changes |= {view.t_ns for node, span in departures for view in self._history.of(View, node, span)}
        for start_ns, end_ns in pairwise(sorted(changes)):
            active = [cause for cause in self.active_at(start_ns) if cause.record.span.holds_at(start_ns)]
            cutting = [cause for cause in active if cause.impact.dead_links]
            if not cutting:
                continue
            impact = with_observed_departures(self._history, reduce(or_, (cause.impact for cause in active)), start_ns)
            # A node that is down may be fenced again for the same split, because it is still cut off when it returns.
            without_down = impact | Impact(lost=self.down_at(start_ns))
            sides = possible_survivors(topology, without_down) or possible_survivors(topology, impact)
            number, span = bisect_right(cuts, start_ns), Span(start_ns, min(end_ns + self.reaction_ns, FOREVER))
            members = frozenset(topology.cluster_nodes)
            splits.append(Split(f"cut {number}", cutting[0].title, span, cuts[number - 1], sides, members))
        return splits

    def _cuts(self) -> list[int]:
        """Return when each fault that cuts links began, and when it cut a link again after its injection."""
        cuts = set()
        for cause in (cause for cause in self.faults if cause.impact.dead_links):
            injected = Span(cause.record.injected_ns or cause.span.start_ns, cause.record.span.end_ns).widened(-1, -1)
            cuts |= {
                cause.span.start_ns,
                *(cut.t_ns for cut in self._history.of(LinkChange, None, injected, "link.down")),
            }
        return sorted(cuts)


def describe_unrelated(causes: list[Cause], ns: int) -> str:
    """Return a clause which says that ``causes`` do not explain what began at ``ns``, and which of them had ended."""
    active = describe_causes([cause for cause in causes if cause.record.span.end_ns > ns])
    ended = describe_causes([cause for cause in causes if cause.record.span.end_ns <= ns])
    lists = "; ".join(filter(None, [active and f"active: {active}", ended and f"already over: {ended}"]))
    return f"no fault explains it ({lists})" if lists else "no fault was active"


def describe_causes(causes: list[Cause]) -> str:
    """Return the distinct titles of ``causes`` for a message."""
    return " and ".join(dict.fromkeys(cause.title for cause in causes))
