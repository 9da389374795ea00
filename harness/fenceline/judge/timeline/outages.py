"""The outages that clients saw, and their phases. Times are nanoseconds internally and seconds in the results."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import cast
from weakref import WeakKeyDictionary

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import POWER_CUT_ACTIONS, Edge, History, Key, node_of
from fenceline.judge.timeline.requests import (
    LONG_GAP_NS,
    PROBE_NS,
    ROUTED,
    Gap,
    Request,
    appends_or_probes,
    availability_requests,
    outage_gaps,
    requests_of,
)
from fenceline.model.event import Event
from fenceline.model.topology import Service
from fenceline.model.verdict import Outage, Phase

PHASES = ("detect", "quorum", "fence", "storage", "vip", "service", "first reply")
#: The name of the last phase if the log ends before the outage does.
NO_REPLY = "no reply"
#: The normal response time is the longest one in this window before an outage. A guest with one CPU stalls for about 20
#: ms once a second, which a shorter window would sometimes miss.
_RESPONSE_WINDOW_NS = 3 * SECOND
#: A client waits up to 2 s for the acknowledgement of a write before it sends the next. This adds a margin.
_IN_FLIGHT_S = 2.5


def certain_outages(candidates: Iterable[Outage]) -> tuple[Outage, ...]:
    """Return the outages that are longer than their error bound or have not ended."""
    return tuple(outage for outage in candidates if outage.end_ns is None or outage.seconds > outage.plus_minus)


#: Cached for as long as the history exists, because several invariants need the outages.
_CACHE: WeakKeyDictionary[History, tuple[Outage, ...]] = WeakKeyDictionary()


def outages(history: History) -> tuple[Outage, ...]:
    """Return all outages that the clients saw, in order of their start.

    ``start_ns`` is the time of the last good reply before the outage, and ``end_ns`` that of the first good reply after
    it. ``outage_gaps`` defines what counts as an outage. Outages that ended before the cluster was ready are left out.
    """
    if history not in _CACHE:
        _CACHE[history] = _find_outages(
            history, {name: availability_requests(history, name) for name in history.topology.services}
        )
    return _CACHE[history]


def write_outages(history: History) -> tuple[Outage, ...]:
    """Return the times in which a single-node service acknowledged no write for longer than it failed probes.

    Its disk may be full or read-only. A write (an appended record) that was in flight when the log ended does not
    count.
    """
    services = {
        name: appends_or_probes(history, name)
        for name, service in history.topology.services.items()
        if service.active == "one" and history.by_kind.get("append")
    }
    return tuple(
        outage
        for outage in _find_outages(history, services)
        if exceeds_client_outages(history, outage)
        and (outage.end_ns is not None or not _may_be_in_flight(history, outage))
    )


def exceeds_client_outages(history: History, outage: Outage) -> bool:
    """Return whether ``outage`` certainly lasted longer than the time in which clients got no replies."""
    return outage.seconds - outage.plus_minus > sum(other.seconds for other in _overlapping_outages(history, outage))


def _overlapping_outages(history: History, outage: Outage) -> list[Outage]:
    """Return the client outages that overlap ``outage``. There may be several between two acknowledged writes."""
    return [
        other
        for other in outages(history)
        if other.service == outage.service
        and other.start_ns <= (outage.end_ns or history.end_ns)
        and (other.end_ns or history.end_ns) >= outage.start_ns
    ]


def _may_be_in_flight(history: History, outage: Outage) -> bool:
    """Return whether the service came back so shortly before the end of the log that a write may be in flight."""
    since_ns = max(
        (other.end_ns or history.end_ns for other in _overlapping_outages(history, outage)), default=outage.start_ns
    )
    return history.end_ns - since_ns <= _IN_FLIGHT_S * SECOND


def routed_outages(history: History) -> tuple[Outage, ...]:
    """Return all outages that the client behind a router saw."""
    return _find_outages(history, {name: requests_of(history, name, ROUTED) for name in history.topology.services})


def _find_outages(history: History, requests_to: Mapping[str, list[Request]]) -> tuple[Outage, ...]:
    ready_ns = history.ready_ns() or history.start_ns
    membership = _Membership(history)
    result = []
    for name, requests in requests_to.items():
        index = _RequestIndex(requests)
        for gap in outage_gaps(requests, history.end_ns):
            if gap.until is None or gap.until.t_ns > ready_ns:
                result.append(_build_outage(history, name, gap, index, membership))
    return tuple(sorted(result, key=lambda outage: (outage.start_ns, outage.service)))


class _RequestIndex:
    """An index of the requests to one service, for fast lookup around each of possibly thousands of outages."""

    def __init__(self, requests: list[Request]) -> None:
        self._requests = requests
        self._ends = [request.t_ns for request in requests]
        self._sends = sorted(request.sent_ns for request in requests)
        self._lost = sorted(request.sent_ns for request in requests if _is_lost(request))
        self._longest_ns = max((request.t_ns - request.sent_ns for request in requests), default=0)
        self.first_ns = requests[0].sent_ns if requests else 0

    def ended(self, after_ns: int, until_ns: int) -> list[Request]:
        """Return the requests that were answered or timed out within the span."""
        return self._requests[bisect_right(self._ends, after_ns) : bisect_right(self._ends, until_ns)]

    def first_lost(self, start_ns: int, end_ns: int) -> int | None:
        """Return the earliest send time, up to ``end_ns``, of the lost requests that ended after ``start_ns``."""
        return min(
            (
                request.sent_ns
                for request in self.ended(start_ns, end_ns + self._longest_ns)
                if _is_lost(request) and request.sent_ns <= end_ns
            ),
            default=None,
        )

    def last_lost(self, start_ns: int, before_ns: int) -> int | None:
        """Return when the last lost request within the span was sent."""
        position = bisect_left(self._lost, before_ns) - 1
        return self._lost[position] if position >= 0 and self._lost[position] >= start_ns else None

    def sent_before(self, sent_ns: int) -> int:
        """Return the send time of the request before the one sent at ``sent_ns``."""
        return self._sends[max(bisect_right(self._sends, sent_ns) - 2, 0)]


def _build_outage(history: History, name: str, gap: Gap, index: _RequestIndex, membership: _Membership) -> Outage:
    start_ns = gap.before.t_ns if gap.before else index.first_ns
    end_ns = gap.until.t_ns if gap.until else max(history.end_ns, start_ns)
    # Nothing is known between two probes, so each end has an error bound.
    begin = Edge(start_ns - _begin_error_ns(gap, index, start_ns, end_ns), start_ns)
    end = Edge(end_ns - _end_error_ns(gap, index, start_ns, end_ns), end_ns)
    service = history.topology.services[name]
    owner_before = _owner(history, service, gap.before, start_ns, gap.before.sent_ns if gap.before else 0)
    owner_after = _owner(history, service, gap.until, end_ns)
    # A service that is active on all nodes has no takeover. Its phases refer to the node that was lost.
    lost = membership.first_lost(begin, end) if service.active == "all" else None
    steps = _FailoverSteps(
        history, service, begin, end, lost or owner_before, owner_after, membership, gap.until is None
    )
    healing_ns = next((event.t_ns for event in history.by_kind.get("healing", ())), None)
    return Outage(
        name,
        start_ns,
        gap.until.t_ns if gap.until else None,
        (end_ns - start_ns) / SECOND,
        (_width_ns(begin) + _width_ns(end)) / SECOND,
        steps.phases(),
        owner_before,
        owner_after,
        healing_ns is not None and start_ns >= healing_ns,
    )


def _begin_error_ns(gap: Gap, index: _RequestIndex, start_ns: int, end_ns: int) -> int:
    """Return the error bound of the outage's start.

    The service may have failed as late as the first lost request, which may itself have been in flight for as long as
    the good requests took.
    """
    late_ns = gap.before.event.late_ns if gap.before else 0
    failed_ns = index.first_lost(start_ns, end_ns)
    in_flight_ns = max(
        (
            request.t_ns - request.sent_ns
            for request in index.ended(start_ns - _RESPONSE_WINDOW_NS, start_ns)
            if not _is_lost(request)
        ),
        default=0,
    )
    return late_ns + max((start_ns + PROBE_NS if failed_ns is None else failed_ns) + in_flight_ns - start_ns, 0)


def _end_error_ns(gap: Gap, index: _RequestIndex, start_ns: int, end_ns: int) -> int:
    """Return the error bound of the outage's end. The service may have been back right after the last lost request."""
    if gap.until is None:
        return 0
    sent_ns = gap.until.sent_ns
    # A request with retransmissions was sent long before it could be answered, so later requests give a tighter bound.
    limit_ns = sent_ns if sent_ns > start_ns and end_ns - sent_ns < LONG_GAP_NS else end_ns
    failed_ns = index.last_lost(start_ns, limit_ns)
    if failed_ns is None:
        failed_ns = index.sent_before(sent_ns)
    return gap.until.event.late_ns + end_ns - max(min(failed_ns, end_ns), start_ns)


def _is_lost(request: Request) -> bool:
    return not request.ok or request.slow


def _owner(history: History, service: Service, request: Request | None, ns: int, sent_ns: int = 0) -> str | None:
    """Return the node that answered ``request``, or else the holder of the VIP at ``ns`` or at ``sent_ns``.

    ``sent_ns`` is needed because a reply may arrive at the very moment when its director loses power.
    """
    # The real server that answers does not reveal which director has the address.
    responder = request.event.data.get("from") if request and not service.real_servers else None
    if responder or service.vip is None:
        return responder
    key = ("address", str(service.vip.address))
    # The node's own report may arrive after the first reply from the address.
    return (
        history.holder(key, ns)
        or (history.holder(key, sent_ns) if sent_ns else None)
        or history.holder(key, ns + SECOND)
    )


def _width_ns(edge: Edge) -> int:
    return edge.latest_ns - edge.earliest_ns


class _Membership:
    """An index of membership drops. A drop is a node that is in one quorum event of a member but not in its next."""

    def __init__(self, history: History) -> None:
        last: dict[str, frozenset[str]] = {}
        self._drops: dict[str, list[Event]] = defaultdict(list)
        self.events: dict[str, list[Event]] = defaultdict(list)
        for event in history.events_of("quorum"):
            members = frozenset(event.data.get("members") or ())
            for gone in sorted(last.get(node_of(event), frozenset()) - members):
                self._drops[gone].append(event)
            last[node_of(event)] = members
            self.events[node_of(event)].append(event)

    def drops_of(self, node: str, seen_by: str | None) -> list[Event]:
        """Return the events in which ``seen_by`` saw ``node`` leave. None stands for any other node."""
        return [event for event in self._drops.get(node, ()) if event.node != node and seen_by in (None, event.node)]

    def first_lost(self, begin: Edge, end: Edge) -> str | None:
        """Return the first node that was seen to leave between ``begin`` and ``end``."""
        drops = [
            (event.t_ns, node)
            for node, events in self._drops.items()
            for event in events
            if event.node != node and begin.earliest_ns <= event.t_ns <= end.latest_ns
        ]
        return min(drops)[1] if drops else None

    def has_dropped(self, node: str, seen_by: str, ns: int) -> bool:
        """Return whether ``seen_by`` had already dropped ``node`` from its membership at ``ns``."""
        known = [event for event in self.events.get(seen_by, ()) if event.t_ns <= ns]
        return bool(known) and node not in (known[-1].data.get("members") or ())


@dataclass(frozen=True)
class _FailoverSteps:
    """The observed steps of a failover, from the last good reply to the next good reply."""

    history: History
    service: Service
    begin: Edge
    end: Edge
    old_owner: str | None
    new_owner: str | None
    membership: _Membership
    is_open: bool

    def phases(self) -> tuple[Phase, ...]:
        """Return the seven phases, which add up exactly to the outage.

        Each phase ends with an observed step. If a step was not observed or came out of order, its phase has length
        zero and the time counts for the next phase.
        """
        detect = self._detect()
        ends = (
            detect,
            self._quorum(detect),
            self._fence(),
            *(self._resource_start(key) for key in self._keys()),
            self.end,
        )
        phases, last = [], self.begin
        for name, edge in zip((*PHASES[:-1], NO_REPLY if self.is_open else PHASES[-1]), ends, strict=True):
            if edge is None or edge.latest_ns <= last.latest_ns:
                phases.append(Phase(name, 0.0, 0.0))
                continue
            edge = edge if edge.latest_ns <= self.end.latest_ns else self.end
            taken_ns = edge.latest_ns - last.latest_ns
            error_ns = _width_ns(last) + _width_ns(edge)
            phases.append(Phase(name, taken_ns / SECOND, error_ns / SECOND if taken_ns else 0.0))
            last = edge
        return tuple(phases)

    def _within(self, events: Iterable[Event]) -> list[Edge]:
        """Return the edges of those ``events`` that may have happened during the outage."""
        return [
            edge
            for edge in map(Edge.of, events)
            if edge.latest_ns >= self.begin.latest_ns and edge.earliest_ns <= self.end.latest_ns
        ]

    def _detect(self) -> Edge | None:
        """Return when a survivor dropped the old owner, or else the first observed reaction of the stack."""
        if self.old_owner is not None:
            seen_by = self.new_owner if self.new_owner != self.old_owner else None
            if seen_by is not None and self.membership.has_dropped(self.old_owner, seen_by, self.begin.latest_ns):
                return self.begin
            drops = self._within(self.membership.drops_of(self.old_owner, seen_by))
            if drops:
                return drops[0]
        # A guest's report may arrive after the reply that the change made possible.
        events = self.history.between(self.begin.latest_ns, self.end.latest_ns + SECOND)
        return next(iter(self._within(event for event in events if self._is_reaction(event))), None)

    def _is_reaction(self, event: Event) -> bool:
        if event.kind == "bmc.request":
            return event.data.get("action") in POWER_CUT_ACTIONS
        if event.kind == "mount":
            return ("mount", event.data["mountpoint"]) in self._keys()
        if event.kind == "address":
            return ("address", event.data["ip"]) in self._keys()
        # A port that closes may be the fault itself.
        return event.kind == "listen" and event.data["present"] and ("listen", event.data["port"]) in self._keys()

    def _quorum(self, detect: Edge | None) -> Edge | None:
        """Return when the new owner was quorate without the old owner."""
        if self.old_owner is None or self.new_owner in (None, self.old_owner) or detect is None:
            return None
        return next(
            iter(
                self._within(
                    event
                    for event in self.membership.events.get(self.new_owner, ())
                    if event.data["quorate"]
                    and self.old_owner not in (event.data.get("members") or ())
                    and event.t_ns >= detect.latest_ns
                )
            ),
            None,
        )

    def _fence(self) -> Edge | None:
        """Return when the old owner was fenced. If it was already off, return when its fence device confirmed that."""
        if self.old_owner is None:
            return None
        fenced = self._within(event for event in self.history.fencing_events() if event.node == self.old_owner)
        confirmed = self._within(
            event
            for event in self.history.by_kind.get("bmc.done", ())
            if event.node == self.old_owner and event.data.get("ok") and event.data.get("action") in POWER_CUT_ACTIONS
        )
        return next(iter(fenced or confirmed), None)

    def _keys(self) -> tuple[Key | None, Key | None, Key | None]:
        """Return the keys of the service's mount, address and port, in the order of the phases."""
        service = self.service
        return (
            ("mount", service.filesystem.mountpoint) if service.filesystem else None,
            ("address", str(service.vip.address)) if service.vip else None,
            ("listen", cast(int, service.daemon.port)) if service.daemon else None,
        )

    def _resource_start(self, key: Key | None) -> Edge | None:
        """Return the last start of ``key`` on the new owner. Earlier, failed attempts did not restore the service.

        For an address without an observed start, return its first gratuitous ARP.
        """
        if key is None:
            return None
        starts = [
            interval.start
            for interval in self.history.facts.get(key, ())
            if self.new_owner in (None, interval.node)
            and interval.start.latest_ns >= self.begin.latest_ns
            and interval.start.earliest_ns <= self.end.latest_ns
        ]
        if starts or key[0] != "address":
            return starts[-1] if starts else None
        announcements = (
            event
            for event in self.history.by_kind.get("arp", ())
            if event.data.get("ip") == key[1] and event.data.get("how") == "gratuitous"
        )
        claims = self._within(
            event for event in announcements if event.node is not None and self.new_owner in (None, event.node)
        )
        return claims[0] if claims else None
