"""Spans of time, sets of them, and intervals whose ends have error bounds. Times are nanoseconds on the run's clock.

Observations arrive late: a change with the timestamp ``t_ns`` happened within ``[t_ns - late_ns, t_ns]``. An ``Edge``
keeps both times, so that a check can distinguish "certainly overlapped" from "may have overlapped". Anything that has
not ended when the log does ends at ``FOREVER``, so that an open end needs no special case.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import StrEnum

from fenceline.core.clock import SECOND
from fenceline.model.event import CLOCK_ERROR, Event
from fenceline.model.verdict import Verdict

FOREVER = 2**62
#: A report of the guest agent, Fenceline's observer on each node, normally arrives within this time.
TRUSTED_LATE_NS = SECOND // 2
#: Two such reports with timestamps at least this far apart show the true order of the changes.
CLEAN_GAP_NS = SECOND // 10

#: ("mount", mountpoint), ("address", ip), ("listen", port), ("primary", DRBD resource), ("quorum", ""), ("power", "")
Key = tuple[str, str | int]


def to_ns(seconds: float) -> int:
    """Convert ``seconds`` to nanoseconds."""
    return round(seconds * SECOND)


@dataclass(frozen=True, slots=True, order=True)
class Span:
    """The time from ``start_ns`` to ``end_ns``. ``ns in span`` and ``touches`` include both ends."""

    start_ns: int = -FOREVER
    end_ns: int = FOREVER

    @property
    def length_ns(self) -> int:
        """The length, which is 0 if the end is not after the start."""
        return max(self.end_ns - self.start_ns, 0)

    @property
    def seconds(self) -> float:
        """The length in seconds."""
        return self.length_ns / SECOND

    def __contains__(self, ns: int) -> bool:
        return self.start_ns <= ns <= self.end_ns

    def __and__(self, other: Span) -> Span:
        return Span(max(self.start_ns, other.start_ns), min(self.end_ns, other.end_ns))

    def holds_at(self, ns: int) -> bool:
        """Return whether a state that lasts for this span applies at ``ns``. At the end it no longer does."""
        return self.start_ns <= ns < self.end_ns

    def touches(self, other: Span) -> bool:
        """Return whether the spans have at least an instant in common."""
        return self.start_ns <= other.end_ns and other.start_ns <= self.end_ns

    def overlaps(self, other: Span) -> bool:
        """Return whether each span begins before the other ends."""
        return self.start_ns < other.end_ns and other.start_ns < self.end_ns

    def widened(self, before_ns: int = 0, after_ns: int = 0) -> Span:
        """Return the span with an earlier start and a later end."""
        return Span(self.start_ns - before_ns, self.end_ns + after_ns)

    def scaled(self, share: float) -> Span:
        """Return the first ``share`` (0 to 1) of the span."""
        return Span(self.start_ns, self.start_ns + round(self.length_ns * share))


class IntervalSet:
    """A set of times, with union (``|``), intersection (``&``) and difference (``-``). It yields disjoint spans."""

    def __init__(self, spans: Iterable[Span] = ()) -> None:
        self._spans: list[Span] = []
        for span in sorted(span for span in spans if span.length_ns):
            if self._spans and span.start_ns <= self._spans[-1].end_ns:
                last = self._spans.pop()
                span = Span(last.start_ns, max(last.end_ns, span.end_ns))
            self._spans.append(span)

    def __iter__(self) -> Iterator[Span]:
        return iter(self._spans)

    def __bool__(self) -> bool:
        return bool(self._spans)

    def __or__(self, other: Iterable[Span]) -> IntervalSet:
        return IntervalSet([*self, *other])

    def __and__(self, other: Iterable[Span]) -> IntervalSet:
        fewer, more = sorted((self, _as_set(other)), key=lambda times: len(times._spans))
        return IntervalSet(span & each for span in fewer for each in more._overlapping(span))

    def __sub__(self, other: Iterable[Span]) -> IntervalSet:
        return self & (self & other).complement()

    def _overlapping(self, span: Span) -> list[Span]:
        first = bisect_right(self._spans, span.start_ns, key=lambda each: each.end_ns)
        return self._spans[first : bisect_left(self._spans, span.end_ns, key=lambda each: each.start_ns)]

    def complement(self) -> IntervalSet:
        """Return all other times."""
        ends = [-FOREVER, *(ns for span in self for ns in (span.start_ns, span.end_ns)), FOREVER]
        return IntervalSet(map(Span, ends[::2], ends[1::2]))

    @property
    def seconds(self) -> float:
        """The total length in seconds."""
        return sum(span.length_ns for span in self) / SECOND

    def holds_at(self, ns: int) -> bool:
        """Return whether one of the spans holds at ``ns``."""
        return bool(self._overlapping(Span(ns, ns + 1)))

    def elapsed_ns(self, since_ns: int, length_ns: int) -> int:
        """Return when ``length_ns`` of this set have passed since ``since_ns``, or FOREVER if they never have."""
        for span in self & [Span(since_ns)]:
            if span.length_ns >= length_ns:
                return span.start_ns + length_ns
            length_ns -= span.length_ns
        return FOREVER


def _as_set(spans: Iterable[Span]) -> IntervalSet:
    return spans if isinstance(spans, IntervalSet) else IntervalSet(spans)


class Ended(StrEnum):
    """The reason why an interval ended."""

    RELEASED = "released"  # the node was seen to release it, or its value changed
    OFF = "off"  # the machine lost power
    PAUSED = "paused"  # the machine's CPUs stopped
    AGENT_RESTARTED = "agent restarted"  # the guest agent restarted and did not report it again
    PREEMPTED = "preempted"  # the node's SCSI reservation key was removed from the underlying disk
    OPEN = "open"  # it lasts to the end of the log


@dataclass(frozen=True, slots=True)
class Edge:
    """A change that happened within ``[earliest_ns, latest_ns]``, with the ``event`` that reports it, if any."""

    earliest_ns: int
    latest_ns: int
    event: Event | None = None

    @staticmethod
    def of(event: Event) -> Edge:
        """Return the change that ``event`` reports."""
        return Edge(event.t_ns - event.late_ns, event.t_ns, event)

    @property
    def error_ns(self) -> int:
        """The error bound."""
        return self.latest_ns - self.earliest_ns

    @property
    def span(self) -> Span:
        """The time within which the change happened."""
        return Span(self.earliest_ns, self.latest_ns)


NEVER = Edge(FOREVER, FOREVER)


@dataclass(frozen=True, slots=True)
class Interval:
    """The time during which ``node`` held ``key`` with ``value``, which is a power state, "is quorate", or True."""

    node: str
    key: Key
    start: Edge
    end: Edge = NEVER
    ended: Ended = Ended.OPEN
    value: str | bool = True

    @property
    def span(self) -> Span:
        """The interval by its timestamps, ignoring their error bounds."""
        return Span(self.start.latest_ns, self.end.latest_ns)

    @property
    def certain(self) -> Span:
        """The time that certainly belongs to the interval."""
        return Span(self.start.latest_ns, self.end.earliest_ns)

    @property
    def possible(self) -> Span:
        """The time that may belong to the interval."""
        return Span(self.start.earliest_ns, self.end.latest_ns)

    @property
    def events(self) -> tuple[Event, ...]:
        """The events that started and ended the interval."""
        return tuple(edge.event for edge in (self.start, self.end) if edge.event is not None)

    def includes(self, span: Span) -> bool:
        """Return whether the interval certainly contains all of ``span``."""
        return self.start.latest_ns <= span.start_ns and span.end_ns <= self.end.earliest_ns

    def during(self, others: Iterable[Interval]) -> Iterator[Interval]:
        """Yield the pieces of this interval that lie within one of ``others``, with the error bounds of both."""
        for other in others:
            if not self.span.overlaps(other.span):
                continue
            last_started = max(self.start, other.start, key=lambda edge: edge.latest_ns)
            first_ended = min(self, other, key=lambda interval: interval.end.latest_ns)
            yield replace(
                self,
                start=replace(last_started, earliest_ns=max(self.start.earliest_ns, other.start.earliest_ns)),
                end=replace(first_ended.end, earliest_ns=min(self.end.earliest_ns, other.end.earliest_ns)),
                ended=first_ended.ended,
            )


def by_start(intervals: Iterable[Interval]) -> tuple[Interval, ...]:
    """Return ``intervals`` in order of their start."""
    return tuple(sorted(intervals, key=lambda interval: (interval.start.latest_ns, interval.node)))


def touching_pairs(first: Iterable[Interval], second: Iterable[Interval]) -> list[tuple[Interval, Interval]]:
    """Return the pairs of one of ``first`` and one of ``second`` that may have had an instant in common."""
    sides = [list(first), list(second)]
    entries = ((held.possible, side, index) for side in (0, 1) for index, held in enumerate(sides[side]))
    begun: list[tuple[Span, int, int]] = []
    pairs = []
    for span, side, index in sorted(entries):
        begun = [entry for entry in begun if entry[0].end_ns >= span.start_ns]
        pairs += [(other, index) if side else (index, other) for _, other_side, other in begun if other_side != side]
        begun.append((span, side, index))
    return [(sides[0][one], sides[1][other]) for one, other in sorted(pairs)]


def is_after(end: Edge, start: Edge) -> bool | None:
    """Return whether ``start`` came after ``end``, or None if the error bounds leave the order open.

    A late timestamp alone does not put a clean handover in doubt. Two timestamps in the right order and 100 ms apart
    prove that order if the error bound of ``start`` is at most half a second, because the same kind of agent reports
    both. A larger bound means that the agent was starved of CPU, and then the order is open. So it is
    between the separate clocks of an attached cluster's nodes.
    """
    if start.earliest_ns >= end.latest_ns or _reported_in_order(end.event, start.event):
        return True
    if start.latest_ns < end.earliest_ns:
        return False
    if start.event is not None and CLOCK_ERROR in start.event.data:
        return None
    return True if start.latest_ns - end.latest_ns >= CLEAN_GAP_NS and start.error_ns <= TRUSTED_LATE_NS else None


def _reported_in_order(first: Event | None, second: Event | None) -> bool:
    """Return whether one agent's reports prove that ``first``, a change of a listening port, preceded ``second``.

    The agent polls for ports. Before it reports them, it reports all address and mount notifications received so far.
    """
    if first is None or second is None:
        return False
    is_same_agent = first.node == second.node and first.source == second.source == "guest"
    is_port_then_notification = first.kind == "listen" and second.kind in ("address", "mount")
    return is_same_agent and is_port_then_notification and first.t_ns < second.t_ns


def check_overlap(left: Interval, right: Interval) -> tuple[Verdict, int]:
    """Return PASS (no overlap), FAIL (a certain one) or UNKNOWN, and the moment at which the overlap began."""
    certain = left.certain & right.certain
    if certain.length_ns:
        return Verdict.FAIL, certain.start_ns
    first, second = sorted((left, right), key=lambda interval: interval.end.latest_ns)
    is_apart = not (left.possible & right.possible).length_ns or is_after(first.end, second.start)
    return Verdict.PASS if is_apart else Verdict.UNKNOWN, certain.start_ns


def overlaps(intervals: Iterable[Interval]) -> Iterator[tuple[Verdict, Span, Interval, Interval]]:
    """Yield (FAIL or UNKNOWN, span, earlier, later) for each overlap of two nodes' ``intervals``, sorted by start."""
    active: list[Interval] = []
    for later in intervals:
        active = [earlier for earlier in active if earlier.end.latest_ns > later.start.earliest_ns]
        for earlier in active:
            verdict, at_ns = check_overlap(earlier, later)
            if earlier.node != later.node and verdict is not Verdict.PASS:
                yield verdict, Span(at_ns, max(at_ns, (earlier.certain & later.certain).end_ns)), earlier, later
        active.append(later)
