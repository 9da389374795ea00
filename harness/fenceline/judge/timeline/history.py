"""The event log as intervals: when each node was running, held a resource and had quorum.

All times are nanoseconds on the run's clock. Observations arrive late: a change with the timestamp ``t_ns`` happened
within ``[t_ns - late_ns, t_ns]``. An ``Edge`` keeps both ends of that span, so that a check can distinguish "certainly
overlapped" from "may have overlapped".
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from enum import StrEnum
from itertools import chain
from typing import cast

from fenceline.core.clock import SECOND
from fenceline.model.event import Event, is_fencing
from fenceline.model.storage import storage_kinds_in
from fenceline.model.topology import Resource, Service, Topology

#: The guest agent, Fenceline's observer on each node, reports the complete state when it starts. A resource that it
#: reports again within this time was held without a break. Any other resource had been released by then.
BASELINE_NS = 2 * SECOND

ON, PAUSED, OFF = "on", "paused", "off"
#: The fence device actions that cut a node's power.
POWER_CUT_ACTIONS = frozenset({"off", "cycle", "reset"})
_POWER_STATES = {"power.on": ON, "power.resumed": ON, "power.paused": PAUSED, "power.off": OFF}

#: ("mount", mountpoint), ("address", ip), ("listen", port), ("primary", DRBD resource), ("quorum", ""), ("power", "")
Key = tuple[str, str | int]
QUORUM: Key = ("quorum", "")
POWER: Key = ("power", "")
_START_PHRASES = {"mount": "mounted {}", "address": "took {}", "listen": "opened port {}", "primary": "promoted {}"}


class Ended(StrEnum):
    """The reason why an interval ended."""

    RELEASED = "released"  # the node was seen to release it, or its value changed
    OFF = "off"  # the machine stopped running
    AGENT_RESTARTED = "void"  # the guest agent restarted and did not report it again
    OPEN = "open"  # it lasts to the end of the log
    PREEMPTED = "preempted"  # the node's SCSI reservation key was removed from the underlying disk


@dataclass(frozen=True, slots=True)
class Edge:
    """A change that happened within ``[earliest_ns, latest_ns]``. ``event`` is None at the start of the log."""

    earliest_ns: int
    latest_ns: int
    event: Event | None = None

    @staticmethod
    def of(event: Event) -> Edge:
        """Return the change that ``event`` reports."""
        return Edge(event.t_ns - event.late_ns, event.t_ns, event)


@dataclass(frozen=True, slots=True)
class Interval:
    """The time during which ``node`` held ``key`` with ``value``. ``end`` is None if the interval never ended.

    ``value`` is ON, PAUSED or OFF for ``POWER``, whether the node was quorate for ``QUORUM``, and otherwise True.
    """

    node: str
    key: Key
    start: Edge
    end: Edge | None = None
    ended: Ended = Ended.OPEN
    value: str | bool = True

    @property
    def required_end(self) -> Edge:
        """The end of an interval that is known to have ended."""
        assert self.end is not None, "the interval never ended"
        return self.end

    def covers(self, ns: int) -> bool:
        """Return whether the interval contains ``ns``, going by the timestamps and ignoring their error bounds."""
        return self.start.latest_ns <= ns and (self.end is None or ns < self.end.latest_ns)

    def spans(self, from_ns: int, to_ns: int) -> bool:
        """Return whether the interval certainly contains the whole span, given the error bounds."""
        return self.start.latest_ns <= from_ns and (self.end is None or self.end.earliest_ns >= to_ns)

    @property
    def events(self) -> tuple[Event, ...]:
        """The events that started and ended the interval."""
        return tuple(edge.event for edge in (self.start, self.end) if edge is not None and edge.event is not None)


@dataclass(frozen=True, slots=True, eq=False, weakref_slot=True)
class History:
    """An event log, sorted and indexed.

    ``end_ns`` is the end of the scenario, and ``log_end_ns`` is the last timestamp. ``power`` and ``quorum`` hold
    intervals by node. ``facts`` holds the intervals of each service resource, over all nodes.
    """

    topology: Topology
    events: tuple[Event, ...]
    start_ns: int
    end_ns: int
    log_end_ns: int
    power: dict[str, tuple[Interval, ...]] = field(default_factory=dict)
    facts: dict[Key, tuple[Interval, ...]] = field(default_factory=dict)
    quorum: dict[str, tuple[Interval, ...]] = field(default_factory=dict)
    by_kind: dict[str, tuple[Event, ...]] = field(default_factory=dict)
    #: For each kind, the indexes of its events in ``events``.
    indexes: dict[str, tuple[int, ...]] = field(default_factory=dict)

    def events_of(self, *kinds: str) -> list[Event]:
        """Return all events of these kinds in time order.

        Events with equal timestamps keep their log order: in virtual time a machine goes off and on at the same
        instant.
        """
        if len(kinds) == 1:
            return list(self.by_kind.get(kinds[0], ()))
        indexes = chain.from_iterable(self.indexes.get(kind, ()) for kind in kinds)
        return [self.events[index] for index in sorted(indexes)]

    def between(self, first_ns: int, last_ns: int) -> tuple[Event, ...]:
        """Return the events with timestamps within ``[first_ns, last_ns]``."""
        first = bisect_left(self.events, first_ns, key=lambda event: event.t_ns)
        return self.events[first : bisect_right(self.events, last_ns, key=lambda event: event.t_ns)]

    def at(self, ns: int) -> str:
        """Format ``ns`` for a message, as seconds since the start of the log."""
        return f"{(ns - self.start_ns) / SECOND:.3f} s"

    def describe(self, interval: Interval) -> str:
        """Format the node, start and end of ``interval`` for a message."""
        end = "the end of the log" if interval.end is None else self.at(interval.end.latest_ns)
        return f"{interval.node} from {self.at(interval.start.latest_ns)} to {end}"

    def intervals_by_key(self, kind: str) -> Iterator[tuple[Key, tuple[Interval, ...]]]:
        """Yield each key of ``kind``, such as "mount", with its intervals in order of their start."""
        return ((key, intervals) for key, intervals in self.facts.items() if key[0] == kind)

    def holder(self, key: Key, ns: int) -> str | None:
        """Return the node that held ``key`` at ``ns``. If several did, return the last to acquire it."""
        nodes = [interval.node for interval in self.facts.get(key, ()) if interval.covers(ns)]
        return nodes[-1] if nodes else None

    def power_at(self, node: str, ns: int) -> str:
        """Return ON, PAUSED or OFF. A node whose state is unknown counts as ON."""
        return next((str(interval.value) for interval in self.power.get(node, ()) if interval.covers(ns)), ON)

    def running_intervals(self, node: str) -> tuple[Interval, ...]:
        """Return the intervals in which the CPUs of ``node`` ran: the whole log if its power never changed."""
        if node not in self.power:
            return (Interval(node, POWER, Edge(self.start_ns, self.start_ns), value=ON),)
        return tuple(interval for interval in self.power[node] if interval.value == ON)

    def first_quorate_ns(self, since_ns: int) -> int | None:
        """Return the first moment from ``since_ns`` on at which any member had quorum, or None."""
        return min(
            (
                max(quorate.start.latest_ns, since_ns)
                for intervals in self.quorum.values()
                for quorate in intervals
                if quorate.value and (quorate.end is None or quorate.end.latest_ns > since_ns)
            ),
            default=None,
        )

    def ran_throughout(self, node: str, from_ns: int, to_ns: int) -> bool:
        """Return whether the CPUs of ``node`` ran during the whole span."""
        return any(running.spans(from_ns, to_ns) for running in self.running_intervals(node))

    def fencing_events(self) -> list[Event]:
        """Return the events that fenced a node, in time order.

        A fencing that involved several devices or disks is represented by its first event.
        """
        fencings: list[Event] = []
        key_removed_ns: dict[str | None, int] = {}
        for event in self.events_of("power.off", "scsi.key"):
            if event.kind == "scsi.key" and event.data["registered"]:
                key_removed_ns.pop(event.node, None)
            elif is_fencing(event):
                since_ns = key_removed_ns.get(event.node)
                if event.kind == "scsi.key":
                    key_removed_ns.setdefault(event.node, event.t_ns)
                elif since_ns is not None and event.t_ns - since_ns > self.topology.fencing.timeout * SECOND:
                    since_ns = None
                if since_ns is None:
                    fencings.append(event)
        return fencings

    def first_fault_ns(self) -> int | None:
        """Return when the first fault began, or None if there was no fault."""
        return min((event.t_ns for event in self.events_of("fault.begin", "fault.injected")), default=None)

    def ready_ns(self) -> int | None:
        """Return when the cluster was first reported ready, or None if it never was."""
        ready = self.by_kind.get("ready")
        return ready[0].t_ns if ready else None


def slowdown(history: History) -> float:
    """Return the factor by which the run's machines are slower than real ones."""
    return next((float(event.data.get("slowdown", 1)) for event in history.events_of("ready")), 1.0)


def describe_start(key: Key) -> str:
    """Describe the acquisition of ``key`` for a message, such as "mounted /srv/www"."""
    return _START_PHRASES[key[0]].format(key[1])


def all_resource_keys(topology: Topology) -> frozenset[Key]:
    """Return the keys of all service resources, and of the underlying disks that nodes must promote."""
    keys = {key for service in topology.services.values() for key in resource_keys(service)}
    return frozenset(
        keys
        | {
            ("primary", disk.name)
            for kind in storage_kinds_in(topology)
            if kind.promotes
            for disk in kind.disks(topology)
        }
    )


def node_of(event: Event) -> str:
    """Return the node of an event whose kind always has one, such as a power or quorum event.

    This only narrows the type. It checks nothing, so that one damaged event does not abort the judgement of a log.
    """
    return cast(str, event.node)


def resource_key(resource: Resource) -> Key | None:
    """Return the key that a node holds while it runs ``resource``, or None if the resource is not observable."""
    if resource.kind == "filesystem":
        return ("mount", resource.mountpoint)
    if resource.kind == "vip":
        return ("address", str(resource.address))
    if resource.kind in ("daemon", "resource") and resource.port is not None:
        return ("listen", resource.port)
    return None


def resource_keys(service: Service) -> list[Key]:
    """Return the keys of the resources of ``service``, in group order."""
    return [key for resource in service.group if (key := resource_key(resource)) is not None]


def build_history(events: Iterable[Event], topology: Topology) -> History:
    """Build the history from ``events``, which may be in any order. Events with equal timestamps keep their order."""
    ordered = tuple(sorted(events, key=lambda event: event.t_ns))
    indexes: dict[str, list[int]] = defaultdict(list)
    for index, event in enumerate(ordered):
        indexes[event.kind].append(index)
    by_kind = {kind: tuple(ordered[index] for index in kind_indexes) for kind, kind_indexes in indexes.items()}
    start_ns = ordered[0].t_ns if ordered else 0
    log_end_ns = ordered[-1].t_ns if ordered else 0
    end_ns = by_kind["scenario.end"][0].t_ns if by_kind.get("scenario.end") else log_end_ns
    tracked_keys = all_resource_keys(topology)
    nodes = _initial_trackers(ordered, start_ns)
    for event in ordered:
        if event.node is None:
            continue
        node = nodes[event.node]
        if event.kind in _POWER_STATES:
            node.change_power(event)
        elif event.kind == "agent.start":
            node.restart_agent(event)
        elif event.kind == "quorum":
            node.report(QUORUM, bool(event.data["quorate"]), event)
        else:
            reported = _reported_fact(event)
            if reported is not None and reported[0] in tracked_keys:
                node.report(*reported, event)
        if event.source == "guest":
            node.heard_ns = event.t_ns
    facts: dict[Key, list[Interval]] = {key: [] for key in sorted(tracked_keys, key=str)}
    power, quorum = {}, {}
    for name in sorted(nodes):
        nodes[name].finish()
        by_key: dict[Key, list[Interval]] = defaultdict(list)
        for interval in sorted(nodes[name].closed, key=lambda span: span.start.latest_ns):
            by_key[interval.key].append(interval)
        power[name] = tuple(by_key.pop(POWER, ()))
        quorum[name] = tuple(by_key.pop(QUORUM, ()))
        for key, intervals in by_key.items():
            facts[key] += intervals
    return History(
        topology,
        ordered,
        start_ns,
        end_ns,
        log_end_ns,
        power,
        {key: tuple(sorted(held, key=lambda span: (span.start.latest_ns, span.node))) for key, held in facts.items()},
        quorum,
        by_kind,
        {kind: tuple(kind_indexes) for kind, kind_indexes in indexes.items()},
    )


def _reported_fact(event: Event) -> tuple[Key, bool | None] | None:
    """Return the key that ``event`` reports on, with True if it is present and None if it is absent."""
    data = event.data
    if event.kind == "mount":
        return ("mount", data["mountpoint"]), bool(data["mounted"]) or None
    if event.kind == "address":
        return ("address", str(data["ip"]).split("/")[0]), bool(data["present"]) or None
    if event.kind == "drbd.role":
        return ("primary", str(data["resource"])), data["role"] == "Primary" or None
    if event.kind == "listen":
        return ("listen", int(data["port"])), bool(data["present"]) or None
    return None


def _initial_trackers(ordered: tuple[Event, ...], start_ns: int) -> dict[str, _NodeTracker]:
    """Return a tracker for each node in the log, in its state before the first event.

    A power event with the key ``baseline`` reports that state and no change. Otherwise the first power event implies
    it: ``power.on`` before any event from the guest means off, ``power.resumed`` means paused, and anything else means
    on.
    """
    initial: dict[str, str] = {}
    heard_from: set[str] = set()
    for event in ordered:
        if event.node is None:
            continue
        initial.setdefault(event.node, "")
        if event.source == "guest":
            heard_from.add(event.node)
        if event.kind in _POWER_STATES and not initial[event.node]:
            if event.data.get("baseline"):
                initial[event.node] = _POWER_STATES[event.kind]
                continue
            was_off = event.kind == "power.on" and event.node not in heard_from
            initial[event.node] = OFF if was_off else PAUSED if event.kind == "power.resumed" else ON
    return {node: _NodeTracker(node, state or ON, start_ns) for node, state in initial.items()}


class _NodeTracker:
    """Tracks one node while the log is read: its open intervals and those that have ended."""

    def __init__(self, name: str, state: str, start_ns: int) -> None:
        self.name = name
        self.heard_ns = start_ns
        self.closed: list[Interval] = []
        self._open: dict[Key, Interval] = {}
        self._unconfirmed: dict[Key, tuple[Interval, Edge]] = {}
        self._begin(POWER, Edge(start_ns, start_ns), state)

    @property
    def _state(self) -> str:
        return str(self._open[POWER].value)

    def change_power(self, event: Event) -> None:
        """Apply a power event. Ignore one that changes nothing, such as a repeated baseline."""
        state = _POWER_STATES[event.kind]
        if state == self._state or (self._state == OFF and event.kind != "power.on"):
            return
        edge = Edge.of(event)
        self._end(POWER, edge, Ended.RELEASED)
        if state == OFF:
            self._close_unconfirmed()
            for key in list(self._open):
                self._end(key, edge, Ended.OFF)
        self._begin(POWER, edge, state)

    def restart_agent(self, event: Event) -> None:
        """Handle an agent start: everything that the node held is unconfirmed until the agent reports it again."""
        self._close_unconfirmed()
        # The resource may have been released at any time since the agent was last heard.
        edge = Edge(min(self.heard_ns, event.t_ns - event.late_ns), event.t_ns, event)
        for key in [key for key in self._open if key != POWER]:
            self._unconfirmed[key] = (self._open.pop(key), edge)

    def report(self, key: Key, value: bool | None, event: Event) -> None:
        """Record that ``key`` now has ``value``. None means that it is gone."""
        if self._state == OFF:
            return  # a late report from the pipe of a dead machine: its intervals ended with the power
        if key in self._unconfirmed:
            interval, edge = self._unconfirmed[key]
            is_baseline = event.t_ns - edge.latest_ns <= BASELINE_NS
            if is_baseline and value is None:
                return  # a starting agent may report a resource, such as DRBD, as absent before it has looked
            del self._unconfirmed[key]
            if is_baseline and interval.value == value:
                self._open[key] = interval
                return
            self.closed.append(_closed(interval, edge, Ended.AGENT_RESTARTED))
        held = self._open.get(key)
        if held is not None and held.value == value:
            return
        edge = Edge.of(event)
        if held is not None:
            self._end(key, edge, Ended.RELEASED)
        if value is not None:
            self._begin(key, edge, value)

    def finish(self) -> None:
        """Close the tracker at the end of the log."""
        self._close_unconfirmed()
        self.closed += self._open.values()
        self._open = {}

    def _begin(self, key: Key, edge: Edge, value: str | bool) -> None:
        self._open[key] = Interval(self.name, key, edge, value=value)

    def _end(self, key: Key, edge: Edge, ended: Ended) -> None:
        self.closed.append(_closed(self._open.pop(key), edge, ended))

    def _close_unconfirmed(self) -> None:
        self.closed += [_closed(interval, edge, Ended.AGENT_RESTARTED) for interval, edge in self._unconfirmed.values()]
        self._unconfirmed = {}


def _closed(interval: Interval, edge: Edge, ended: Ended) -> Interval:
    return Interval(interval.node, interval.key, interval.start, edge, ended, interval.value)
