"""The event log of one run: its typed events, and the intervals in which nodes ran, had quorum and held resources."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from functools import cached_property, wraps
from itertools import chain
from typing import Any, Concatenate, ParamSpec, TypeVar, cast

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.intervals import FOREVER, Edge, Interval, IntervalSet, Key, Span, by_start
from fenceline.judge.timeline.node_states import OFF, ON, POWER, QUORUM, node_intervals
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.model.event import (
    EVENT_TYPES,
    Address,
    AgentStart,
    Decision,
    DrbdRole,
    E,
    Event,
    FilesystemUse,
    LinkChange,
    Listen,
    LoggedLine,
    MalformedEvent,
    Mount,
    Power,
    PoweredOn,
    Ready,
    View,
    events_of,
)
from fenceline.model.topology import Topology
from fenceline.model.verdict import Outage

T = TypeVar("T")
P = ParamSpec("P")
ALWAYS = Span()
_STATE_CHANGES = Power, Mount, FilesystemUse, Address, Listen, View, DrbdRole, AgentStart


def once_per_run(function: Callable[Concatenate[History, P], T]) -> Callable[Concatenate[History, P], T]:
    """Cache the results of ``function`` in the history that is its first argument."""

    @wraps(function)
    def cached(history: History, /, *args: P.args, **kwargs: P.kwargs) -> T:
        key = function, args, *kwargs.items()
        if key not in history.cache:
            history.cache[key] = function(history, *args, **kwargs)
        return cast(T, history.cache[key])

    return cached


def first(items: Iterable[T]) -> T | None:
    """Return the first of ``items``, or None."""
    return next(iter(items), None)


def first_ns(events: Iterable[Event]) -> int:
    """Return the timestamp of the first of ``events``, or FOREVER."""
    return next((event.t_ns for event in events), FOREVER)


class History:
    """An event log, sorted and indexed. Times are nanoseconds on the run's clock.

    Args:
        events: The log, in any order. Events with equal timestamps keep their order: in virtual time a machine goes
            off and on at the same instant.
        topology: The cluster under test.
        disabled_exemptions: The names of exemptions that must not be granted, for testing the judge.

    Attributes:
        decisions: The stack's own account of what it did. It is no evidence, so the queries below leave it out.
        malformed: The events whose data does not fit their kind. The queries leave them out too.
        start_ns: The first timestamp.
        log_end_ns: The last timestamp.
        end_ns: The end of the scenario.
    """

    def __init__(self, events: Iterable[Event], topology: Topology, disabled_exemptions: Collection[str] = ()) -> None:
        self.topology, self.disabled_exemptions = topology, disabled_exemptions
        ordered = sorted(events, key=_timestamp)
        self.events = tuple(event for event in ordered if not isinstance(event, Decision | MalformedEvent))
        self.decisions = tuple(events_of(Decision, ordered))
        self.cache: dict[Hashable, Any] = {}
        self.malformed = events_of(MalformedEvent, ordered)
        self._indexes: dict[str, list[int]] = defaultdict(list)
        for index, event in enumerate(self.events):
            self._indexes[event.kind].append(index)
        self.start_ns, self.log_end_ns = (self.events[0].t_ns, self.events[-1].t_ns) if self.events else (0, 0)
        self.end_ns = min(first_ns(self.events_of("scenario.end")), self.log_end_ns)

    # -- events --

    def of(self, cls: type[E], node: str | None = None, during: Span = ALWAYS, kind: str = "") -> Sequence[E]:
        """Return the events of the type ``cls`` in time order: those of ``node``, ``during`` a span and of ``kind``."""
        events = cast(Sequence[E], self._select(cls, node, kind))
        begin = bisect_left(events, during.start_ns, key=_timestamp)
        return events[begin : bisect_right(events, during.end_ns, key=_timestamp)]

    def last(self, cls: type[E], node: str | None, ns: int) -> E | None:
        """Return the last event of the type ``cls`` up to ``ns``, or None."""
        events = cast(Sequence[E], self._select(cls, node, ""))
        index = bisect_right(events, ns, key=_timestamp)
        return events[index - 1] if index else None

    @once_per_run
    def events_of(self, *kinds: str) -> Sequence[Event]:
        """Return all events of these kinds in time order."""
        return tuple(
            self.events[index] for index in sorted(chain(*(self._indexes.get(kind, ()) for kind in set(kinds))))
        )

    def has(self, kind: str) -> bool:
        """Return whether the log has an event of ``kind``."""
        return kind in self._indexes

    @once_per_run
    def reports_of(self, node: str) -> list[Event]:
        """Return all events from the guest agent of ``node``.

        Notes in the agent's log do not count: Fenceline writes them too, as when firmware uses the agent's port.
        """
        events = (event for event in self.events if event.node == node and event.source == "guest")
        return [event for event in events if not (isinstance(event, LoggedLine) and event.file == "agent")]

    def boots(self, node: str, during: Span = ALWAYS) -> list[PoweredOn]:
        """Return the events in which ``node`` was powered on."""
        return [event for event in self.of(PoweredOn, node, during) if not event.baseline]

    @once_per_run
    def _select(self, cls: type[Event], node: str | None, kind: str) -> Sequence[Event]:
        kinds = [kind] if kind else [name for name, other in EVENT_TYPES.items() if issubclass(other, cls)]
        return tuple(event for event in self.events_of(*kinds) if node in (None, event.node))

    # -- the course of the run --

    @cached_property
    def is_ready(self) -> bool:
        """Whether the cluster was ever reported ready."""
        return bool(self.of(Ready))

    @cached_property
    def ready_ns(self) -> int:
        """When the cluster was first reported ready. The start of the log if it never was."""
        return first_ns(self.of(Ready)) if self.is_ready else self.start_ns

    @cached_property
    def first_fault_ns(self) -> int:
        """When the first fault began, or FOREVER."""
        return first_ns(self.events_of("fault.begin", "fault.injected"))

    @property
    def time_scale(self) -> float:
        """How many of the host's seconds each second of the log lasted. No check depends on it."""
        return next((ready.time_scale for ready in self.of(Ready)), 1.0)

    def logged(self, span: Span) -> Span:
        """Return the part of ``span`` that the log covers."""
        return span & Span(self.start_ns, self.log_end_ns)

    def span_of(self, outage: Outage) -> Span:
        """Return the span of ``outage``. One that is not over lasts to the end of the scenario."""
        return Span(outage.start_ns, self.end_ns if outage.end_ns is None else outage.end_ns)

    # -- intervals --

    @cached_property
    def _intervals(self) -> dict[Key, tuple[Interval, ...]]:
        by_node: dict[str, list[Event]] = defaultdict(list)
        for event in self.events:
            if event.node is not None and (isinstance(event, _STATE_CHANGES) or event.source == "guest"):
                by_node[event.node].append(event)
        by_key: dict[Key, list[Interval]] = {key: [] for key in (POWER, QUORUM, *all_resource_keys(self.topology))}
        by_key |= {use.key: [] for use in self.of(FilesystemUse)}
        for node, events in by_node.items():
            for interval in node_intervals(node, events, self.start_ns):
                by_key.get(interval.key, []).append(interval)
        return {key: by_start(intervals) for key, intervals in by_key.items()}

    @once_per_run
    def held(self, key: Key, node: str | None = None) -> tuple[Interval, ...]:
        """Return the intervals in which ``node``, or any node, held ``key``, in order of their start."""
        return tuple(interval for interval in self._intervals.get(key, ()) if node in (None, interval.node))

    def held_any(self, keys: Iterable[Key], node: str | None = None) -> list[Interval]:
        """Return the intervals of all ``keys``."""
        return [interval for key in keys for interval in self.held(key, node)]

    def holder(self, key: Key, ns: int) -> str | None:
        """Return the node that held ``key`` at ``ns``. If several did, return the last to acquire it."""
        return first(interval.node for interval in reversed(self.held(key)) if interval.span.holds_at(ns))

    def power_at(self, node: str, ns: int) -> str:
        """Return ON, PAUSED or OFF. A node whose state is unknown counts as ON."""
        return next((str(interval.value) for interval in self.held(POWER, node) if interval.span.holds_at(ns)), ON)

    def running(self, node: str) -> list[Interval]:
        """Return the intervals in which the CPUs of ``node`` ran: the whole log if its power never changed."""
        always = Interval(node, POWER, Edge(self.start_ns, self.start_ns), value=ON)
        return [interval for interval in self.held(POWER, node) or [always] if interval.value == ON]

    def off(self, node: str) -> list[Interval]:
        """Return the intervals in which ``node`` was off. In virtual time, those of a reset have no length."""
        return [interval for interval in self.held(POWER, node) if interval.value == OFF]

    def quorate(self, node: str | None = None) -> list[Interval]:
        """Return the intervals in which ``node``, or any member, reported quorum."""
        return [interval for interval in self.held(QUORUM, node) if interval.value]

    def cable_cuts(self, node: str, network: str) -> IntervalSet:
        """Return the times in which the cable of ``node`` in ``network`` was cut."""
        changes = [change for change in self.of(LinkChange, node) if change.network == network]
        spans = map(Span, (change.t_ns for change in changes), [*(change.t_ns for change in changes[1:]), FOREVER])
        return IntervalSet(span for change, span in zip(changes, spans, strict=True) if change.kind == "link.down")

    def ran_throughout(self, node: str, span: Span) -> bool:
        """Return whether the CPUs of ``node`` certainly ran during all of ``span``."""
        return any(running.includes(span) for running in self.running(node))

    def first_quorate_ns(self, since_ns: int) -> int:
        """Return the first moment from ``since_ns`` on at which any member had quorum, or FOREVER."""
        lasting = (held for held in self.quorate() if held.end.latest_ns > since_ns)
        return next((max(held.start.latest_ns, since_ns) for held in lasting), FOREVER)

    def while_running(self, intervals: Iterable[Interval]) -> tuple[Interval, ...]:
        """Return the pieces of ``intervals`` in which their nodes were running, in order of their start."""
        return by_start(piece for interval in intervals for piece in interval.during(self.running(interval.node)))

    # -- messages --

    def at(self, ns: int) -> str:
        """Format ``ns`` for a message, as seconds since the start of the log."""
        return "the end of the log" if ns >= FOREVER else f"{(ns - self.start_ns) / SECOND:.3f} s"

    def from_to(self, span: Span) -> str:
        """Format ``span`` for a message."""
        return f"from {self.at(span.start_ns)} to {self.at(span.end_ns)}"

    def describe(self, *intervals: Interval) -> str:
        """Format the node, start and end of each of ``intervals`` for a message."""
        return " and ".join(f"{interval.node} {self.from_to(interval.span)}" for interval in intervals)


def times_of(intervals: Iterable[Interval]) -> IntervalSet:
    """Return the times of ``intervals`` by their timestamps."""
    return IntervalSet(interval.span for interval in intervals)


def _timestamp(event: Event) -> int:
    return event.t_ns
