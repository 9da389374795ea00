"""The phases of an outage. Each observed step of the failover ends a stretch of time, and names its phase."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from itertools import groupby, pairwise

from fenceline.core.clock import SECOND
from fenceline.impacts.common_impacts import services_on
from fenceline.judge.timeline.fencings import cut_requests, fencing_events
from fenceline.judge.timeline.history import History, first
from fenceline.judge.timeline.intervals import Edge, Ended, Key, Span, to_ns
from fenceline.judge.timeline.membership import member_losses
from fenceline.judge.timeline.node_states import OFF
from fenceline.judge.timeline.operations import logged_operations
from fenceline.judge.timeline.ownership import interruptions_during, ownership_intervals
from fenceline.judge.timeline.resource_actions import may_be_among, resource_actions, resource_names
from fenceline.judge.timeline.resources import LEADER, all_resource_keys, resource_keys
from fenceline.judge.timeline.start_sequence import awaited_starts, start_phase
from fenceline.judge.timeline.views import views_during
from fenceline.model.event import (
    Arp,
    ConsideredFenced,
    DeviceReply,
    Drbd,
    DrbdDisk,
    Event,
    Listen,
    ResourceAction,
    Resumed,
    Unclean,
    View,
)
from fenceline.model.verdict import Phase

PHASES = ("detect", "quorum", "stop", "fence", "decide", "storage", "vip", "service", "first reply")
#: The name of the last phase if the log ends before the outage does.
NO_REPLY = "no reply"
#: The only phase of a degraded period.
DEGRADED = "degraded"
#: The cluster begins the next start of a transition within this time.
_PAUSE_NS = 5 * SECOND
#: Writes that waited for DRBD complete within this time after it has given up its peer.
_RESUMPTION_NS = SECOND


@dataclass
class Failover:
    """The recovery of the service ``name``, from the last good reply (``begin``) to the next (``end``).

    If it ``follows_move``, it begins instead when an earlier move in the same outage was complete.
    """

    history: History
    name: str
    begin: Edge
    end: Edge
    old_owner: str | None
    new_owner: str | None
    follows_move: bool = False

    def __post_init__(self) -> None:
        self._span = Span(self.begin.latest_ns, self.end.latest_ns)
        self._keys = resource_keys(self.history.topology.services[self.name])
        self._keys += [LEADER] if self.history.topology.stack.leader_command else []
        self._names = resource_names(self.history.topology, [self.name])
        if self.history.topology.services[self.name].active == "all":
            # Such a service has no takeover. Its phases refer to the node that was lost.
            span = self._span.widened(self.begin.error_ns)
            losses = (loss.lost for loss in member_losses(self.history) if loss.seen.t_ns in span)
            self.old_owner = first(losses) or self.old_owner

    def phases(self, is_over: bool) -> tuple[Phase, ...]:
        """Return all ``PHASES`` for each move of the service in turn. They add up exactly to the outage.

        A phase whose step was not observed has length 0.
        """
        phases: list[Phase] = []
        rest = self
        for node, arrival in self._interim_owners():
            phases += replace(rest, end=arrival, new_owner=node)._phases_of_move(is_over=True)
            rest = replace(rest, begin=arrival, old_owner=node, follows_move=True)
        return (*phases, *rest._phases_of_move(is_over))

    def _interim_owners(self) -> Iterator[tuple[str, Edge]]:
        """Yield each node that acquired the whole service and lost it again within the outage, and when it had it."""
        for before, after in pairwise(interruptions_during(self.history, self.name, self._span)):
            for owned in ownership_intervals(self.history, self.name, after.old_owner):
                was_paused = isinstance(owned.start.event, Resumed)
                if owned.start.latest_ns == before.span.end_ns and not was_paused:
                    yield owned.node, owned.start

    def _phases_of_move(self, is_over: bool) -> tuple[Phase, ...]:
        names = (*PHASES[:-1], PHASES[-1] if is_over else NO_REPLY)
        lengths_ns, errors_ns, last = dict.fromkeys(names, 0), dict.fromkeys(names, 0), self.begin
        steps = sorted(((edge, name) for name, edge in self._steps() if edge), key=lambda step: step[0].latest_ns)
        # The time of a step within a phase does not matter, and neither does its error.
        last_steps = [list(same_phase)[-1] for _, same_phase in groupby(steps, key=lambda step: step[1])]
        for edge, name in (*last_steps, (self.end, names[-1])):
            # A guest's report may arrive after the reply that the change made possible.
            edge = edge if edge.latest_ns <= self.end.latest_ns else self.end
            if edge.latest_ns > last.latest_ns:
                lengths_ns[name] += edge.latest_ns - last.latest_ns
                errors_ns[name] += last.error_ns + edge.error_ns
                last = edge
        return tuple(Phase(name, lengths_ns[name] / SECOND, errors_ns[name] / SECOND) for name in names)

    def _steps(self) -> Iterator[tuple[str, Edge | None]]:
        """Yield each step with the phase that it ends, or None if it was not observed."""
        starts = {key: edge for key in self._keys if (edge := self._resource_start(key))}
        stop_begun, dropped = self._stop_begun(), self._dropped()
        resources = self.history.held_any(self._keys, self.old_owner or "")
        releases = [held.end for held in resources if held.ended is Ended.RELEASED and held.span.end_ns in self._span]
        # A port that closes may be the fault itself.
        released = _earliest(edge for edge in releases if not isinstance(edge.event, Listen))
        failed = self._first(resource_actions(self.history, "monitor.failed", None, self._names, self._span))
        started, wanted_fenced = _earliest(starts.values()), self._wanted_fenced()
        noticed = _earliest([dropped, failed, stop_begun, released, wanted_fenced])
        noticed_ns = max(noticed.earliest_ns if noticed else 0, self._span.start_ns)
        start_begun = self._start_begun(noticed_ns)
        yield "detect", _earliest([noticed, start_begun, started])
        losses = [held.end for held in resources if held.ended is Ended.OFF and held.span.end_ns in self._span]
        if stop_begun and losses:
            yield "stop", _earliest([dropped, wanted_fenced, *losses])  # the stop blocked until its node was lost
        if released and noticed is released and not (stop_begun or failed) and self._has_membership:
            # An owner that is cut off may give up by itself. The survivors still wait for their timeout.
            yield "detect", _earliest([dropped, wanted_fenced]) if dropped else None
        quorate = self._quorate(dropped)
        yield "fence" if wanted_fenced and self._was_fencing_awaited(quorate) else "quorum", quorate
        yield "decide", stop_begun
        yield from (("stop", edge) for edge in releases if stop_begun or released)
        if stop_begun:
            yield from (("stop", edge) for edge in self._stops_returned(stop_begun, start_begun or started or self.end))
        if stop_begun and _earliest([dropped, wanted_fenced]) is wanted_fenced:
            yield "stop", wanted_fenced  # the stop failed
        fencing_steps = list(filter(None, self._fencing_steps(Span(noticed_ns, (started or self.end).latest_ns))))
        if fenced := _earliest(fencing_steps):
            yield from (("detect", edge) for edge in self._failed_reconnections(fenced))
        yield from (("fence", edge) for edge in fencing_steps)
        if start_begun and all(edge.latest_ns < start_begun.latest_ns for edge in fencing_steps):
            yield "decide", start_begun
        # Storage and agents that work while the cluster still detects or fences do not delay the service.
        waiting_ns = max([noticed_ns, *(edge.latest_ns for edge in fencing_steps)])
        yield from ((name, edge) for name, edge in self._awaited_steps(starts) if edge.latest_ns > waiting_ns)
        yield from ((start_phase(self.history, self.name, key), edge) for key, edge in starts.items())
        if not (noticed or start_begun or started):
            yield "storage", self._replication_resumed()

    def _awaited_steps(self, starts: dict[Key, Edge]) -> Iterator[tuple[str, Edge]]:
        """Yield the end of each resync, promotion and operation that the observed ``starts`` had to wait for."""
        if self.new_owner is None:
            return
        promotions = {key: edge for key in self._replicas if (edge := self._resource_start(key))}
        for (_, replica), promoted in promotions.items():
            states = [state for state in self.history.of(DrbdDisk, self.new_owner) if state.resource == replica]
            for before, after in pairwise(states):
                has_caught_up = before.disk != after.disk == "UpToDate"
                if has_caught_up and after.t_ns in Span(self._span.start_ns, promoted.latest_ns):
                    yield "storage", Edge.of(after)
            yield "storage", promoted
        yield from awaited_starts(self.history, self.name, self.new_owner, self._span, promotions | starts)

    @property
    def _replicas(self) -> list[Key]:
        """The keys of the disks under the service that its owner must promote."""
        topology = self.history.topology
        promoted = (key for key in all_resource_keys(topology) if key[0] == "primary")
        return [key for key in promoted if self.name in services_on(topology, str(key[1]))]

    def _replication_resumed(self) -> Edge | None:
        """Return when DRBD stopped waiting for its peer, if that ended the outage."""
        span = Span(self._span.end_ns - _RESUMPTION_NS, self._span.end_ns) & self._span
        changes = self.history.of(Drbd, self.new_owner, span)
        edges = [Edge.of(change) for change in changes if ("primary", change.resource) in self._replicas]
        return edges[-1] if edges else None

    def _stop_begun(self) -> Edge | None:
        """Return when the old owner began to stop the service, which may have been before the outage."""
        node, timeout_ns = self.old_owner or "", to_ns(self.history.topology.stack.action_timeout_s)
        starts_ns = (held.span.start_ns for held in self.history.held_any(self._keys, node))
        since_ns = max([self._span.start_ns - timeout_ns, *(ns for ns in starts_ns if ns <= self._span.start_ns)])
        actions = resource_actions(self.history, "stop.begin", node, self._names, Span(since_ns, self._span.end_ns))
        return self.begin if actions and actions[0].t_ns < self._span.start_ns else self._first(actions)

    def _stops_returned(self, since: Edge, until: Edge) -> Iterator[Edge | None]:
        """Yield the end of each stop on the old owner. A stop may block long after its port has closed."""
        # A start that follows at once is dated up to its error bound earlier; see ``_first``.
        span = Span(since.latest_ns, until.latest_ns + until.error_ns)
        for event in self.history.decisions:
            is_end = event.kind == "operation.end" and event.t_ns in span
            if (
                is_end
                and (event.action, event.on) == ("stop", self.old_owner)
                and may_be_among(event.resource, self._names)
            ):
                yield _earliest([Edge.of(event), until])

    def _may_include(self, edge: Edge) -> bool:
        """Return whether ``edge`` may be a step of this move. In doubt it belongs to the preceding move, if any."""
        return edge.span.touches(self._span) and not (self.follows_move and edge.earliest_ns <= self._span.start_ns)

    def _first(self, events: Iterable[Event]) -> Edge | None:
        """Return the first of ``events`` that may have happened during the outage.

        A line of the stack's log is found only at the next poll, possibly after the effects of the action. Its earliest
        time is used, so that the preceding phase gets only the time that it certainly took.
        """
        edge = first(filter(self._may_include, map(Edge.of, events)))
        if edge and isinstance(edge.event, ResourceAction | Unclean | ConsideredFenced):
            return Edge(edge.earliest_ns - edge.error_ns, edge.earliest_ns)
        return edge

    def _dropped(self) -> Edge | None:
        """Return when a survivor dropped the old owner from its membership."""
        survivor = self.new_owner if self.new_owner != self.old_owner else None
        before = self.history.last(View, survivor, self.begin.latest_ns) if survivor else None
        if before and self.old_owner and self.old_owner not in before.members and self._has_membership:
            return self.begin
        losses = (loss for loss in member_losses(self.history) if loss.lost == self.old_owner)
        return self._first(loss.seen for loss in losses if survivor in (None, loss.survivor))

    @property
    def _has_membership(self) -> bool:
        return not self.history.topology.stack.moves_addresses_only and (
            self.old_owner in self.history.topology.cluster_nodes
        )

    def _quorate(self, dropped: Edge | None) -> Edge | None:
        """Return when the new owner regained quorum, or was quorate without the old owner."""
        if self.history.topology.stack.moves_addresses_only:
            return None  # such a view only says that the node's software runs
        views = views_during(self.history, self.new_owner or "", self._span)
        regained = [view for before, view in pairwise(views) if view.quorate and not before.quorate]
        if regained or dropped is None or self.new_owner == self.old_owner:
            return self._first(regained[-1:])
        views = [view for view in views if view.t_ns >= dropped.latest_ns]
        return self._first(view for view in views if view.quorate and self.old_owner not in view.members)

    def _was_fencing_awaited(self, regained: Edge | None) -> bool:
        """Return whether another member had quorum before the owner ``regained`` it, but had not yet fenced it."""
        if regained is None:
            return False
        fencings = self.history.of(ConsideredFenced, during=Span(self._span.start_ns, regained.earliest_ns - SECOND))
        others = (held for held in self.history.quorate() if held.node not in (self.old_owner, self.new_owner))
        is_fenced = any(event.target == self.old_owner for event in fencings)
        return not is_fenced and any(held.span.holds_at(regained.earliest_ns - SECOND) for held in others)

    def _wanted_fenced(self) -> Edge | None:
        """Return the first sign that the cluster wants to fence the old owner."""
        decisions = (event for event in self.history.of(Unclean) if event.target == self.old_owner)
        return self._first(decisions) or self._first(cut_requests(self.history, self.old_owner or ""))

    def _failed_reconnections(self, fenced: Edge) -> Iterator[Edge]:
        """Yield the end of each attempt to reconnect to a remote node. Only then does the cluster consider it lost."""
        span = Span(self._span.start_ns, fenced.latest_ns)
        for event in self.history.decisions:
            is_end = event.kind == "operation.end" and event.t_ns in span
            if is_end and (event.action, event.resource) == ("start", self.old_owner):
                yield Edge.of(event)

    def _fencing_steps(self, waiting: Span) -> Iterator[Edge | None]:
        """Yield the steps of the fencing for which the service was ``waiting``, from the detection to its start.

        A node that was already off has to be confirmed as off. The stack then waits until the device has switched it on
        again, or until SBD's ``msgwait`` has passed. An attempt that fails is a step too.
        """
        history, span = self.history, Span(self._span.start_ns, waiting.end_ns)
        # A service that stays on its node may have to wait for the fencing of another, as a DRBD primary does.
        others = (request.node for request in cut_requests(history, during=span) if self.old_owner == self.new_owner)
        node = first(others) or self.old_owner or ""
        replies = [reply for reply in history.of(DeviceReply, node, span) if reply.ok]
        # An earlier query comes from the start or the monitor of the fence device.
        queries = (reply for reply in replies if reply.action == "status" and reply.t_ns in waiting)
        yield self._first(query for query in queries if history.power_at(node, query.t_ns) == OFF)
        yield self._first(fencing_events(history, node, span))
        yield from (Edge.of(reply) for reply in replies if reply.cuts_power or reply.action == "on")
        yield self._first(event for event in history.of(ConsideredFenced) if event.target == node)
        ends = (line for line in history.decisions if line.kind == "fencing.end" and line.t_ns in waiting)
        yield from (Edge.of(end) for end in ends if end.target == node and not end.has_succeeded)

    def _start_begun(self, noticed_ns: int) -> Edge | None:
        """Return when a node first began to start the service, or anything under it such as a replica.

        Other resources, such as fence devices, also start for reasons of their own. They count from ``noticed_ns``.
        """
        topology = self.history.topology
        unrelated = resource_names(topology, topology.services) - self._names
        actions = resource_actions(self.history, "start.begin", None, set(), self._span)
        related = (action for action in actions if action.resource not in unrelated)
        starts = [action for action in related if action.resource in self._names or action.t_ns >= noticed_ns]
        return self._first(
            start for start, following in pairwise([*starts, None]) if start and self._leads_to(start, following)
        )

    def _leads_to(self, start: ResourceAction, following: ResourceAction | None) -> bool:
        """Return whether ``start`` is the service's own, or one that the cluster did not pause after."""
        if start.resource in self._names or following is None:
            return True
        for _, end in logged_operations(self.history):
            if (
                end
                and (end.resource, end.on) == (start.resource, start.node)
                and end.t_ns >= Edge.of(start).earliest_ns
            ):
                return following.t_ns - end.t_ns <= _PAUSE_NS
        return True

    def _resource_start(self, key: Key) -> Edge | None:
        """Return the last start of ``key`` on the new owner. Earlier, failed attempts did not restore the service.

        For an address that has moved without an observed start, return its first gratuitous ARP.
        """
        starts = [held.start for held in self.history.held(key, self.new_owner) if self._may_include(held.start)]
        if starts or key[0] != "address" or self.new_owner == self.old_owner:
            return starts[-1] if starts else None
        claims = self.history.of(Arp, self.new_owner, self._span, "arp")
        return self._first(claim for claim in claims if claim.node and (claim.ip, claim.how) == (key[1], "gratuitous"))


def _earliest(edges: Iterable[Edge | None]) -> Edge | None:
    return min(filter(None, edges), key=lambda edge: edge.latest_ns, default=None)
