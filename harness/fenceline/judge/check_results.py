"""Helpers that all checks use to order events and to build their results.

The judge's evidence comes from an agent in each guest, whose reports arrive a little late. So each change (``Edge``)
has an earliest and a latest possible time, and the order of two changes may be undecidable.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.history import Edge, Ended, Interval
from fenceline.model.event import Event
from fenceline.model.verdict import CheckResult, Verdict

#: An agent's report normally arrives within this time.
TRUSTED_LATE_NS = SECOND // 2
#: Two such reports with timestamps at least this far apart show the true order of the changes.
CLEAN_GAP_NS = SECOND // 10
MAX_EVIDENCE = 12


def event_to_dict(event: Event) -> dict[str, Any]:
    """Return ``event`` in the form that ``CheckResult.evidence`` holds."""
    return {
        "t_ns": event.t_ns,
        "late_ns": event.late_ns,
        "source": event.source,
        "node": event.node,
        "kind": event.kind,
        "data": event.data,
    }


def to_evidence(events: Iterable[Event | None]) -> tuple[dict[str, Any], ...]:
    """Return the first ``MAX_EVIDENCE`` distinct events as evidence, skipping None."""
    seen: list[Event] = []
    for event in events:
        if event is not None and event not in seen:
            seen.append(event)
        if len(seen) == MAX_EVIDENCE:
            break
    return tuple(event_to_dict(event) for event in seen)


def is_after(end: Edge, start: Edge) -> bool | None:
    """Return whether ``start`` came after ``end``, or None if the error bounds leave the order open.

    A late timestamp alone does not put a clean handover in doubt. Two timestamps in the right order and 100 ms apart
    prove that order if the error bound of ``start`` is at most half a second, because the same kind of agent reports
    both. A larger bound means that the agent was starved of CPU, and then the order is open.
    """
    if start.earliest_ns >= end.latest_ns or _reported_in_order(end.event, start.event):
        return True
    if start.latest_ns < end.earliest_ns:
        return False
    late_ns = start.latest_ns - start.earliest_ns
    if start.latest_ns - end.latest_ns >= CLEAN_GAP_NS and late_ns <= TRUSTED_LATE_NS:
        return True
    return None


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
    """Check whether two intervals overlapped.

    Returns:
        PASS (they did not), FAIL (they certainly did) or UNKNOWN, and the moment at which the overlap began.
    """
    begin_ns = max(left.start.latest_ns, right.start.latest_ns)
    ends = [interval.end for interval in (left, right) if interval.end is not None]
    if not ends or begin_ns < min(end.earliest_ns for end in ends):
        return Verdict.FAIL, begin_ns
    first, second = (left, right) if _stops_first(left, right) else (right, left)
    earliest_begin_ns = max(left.start.earliest_ns, right.start.earliest_ns)
    if earliest_begin_ns >= min(end.latest_ns for end in ends) or is_after(first.required_end, second.start):
        return Verdict.PASS, begin_ns
    return Verdict.UNKNOWN, begin_ns


def _stops_first(left: Interval, right: Interval) -> bool:
    if left.ended is Ended.OPEN or right.ended is Ended.OPEN:
        return right.ended is Ended.OPEN
    return left.required_end.latest_ns <= right.required_end.latest_ns


@dataclass(slots=True)
class Tally:
    """Collects the problems that one check finds. The earliest of the most severe problems decides the result.

    Problems within one of the ``exempt_spans`` (nanoseconds, both ends included) are ignored.
    """

    check: str
    exempt_spans: tuple[tuple[int, int], ...] = ()
    #: In order of increasing severity.
    SEVERITY = (Verdict.PASS, Verdict.UNKNOWN, Verdict.FAIL, Verdict.INVALID, Verdict.BROKEN)
    #: (index in SEVERITY, time, reason, evidence)
    _problems: list[tuple[int, int, str, tuple[Event | None, ...]]] = field(default_factory=list)

    def add(self, verdict: Verdict, at_ns: int, reason: str, *events: Event | None) -> None:
        """Record a problem at ``at_ns``, unless it falls in an exempt span."""
        if any(begin_ns <= at_ns <= end_ns for begin_ns, end_ns in self.exempt_spans):
            return
        self._problems.append((self.SEVERITY.index(verdict), at_ns, reason, events))

    def result(self, pass_reason: str) -> CheckResult:
        """Return the check's result. If there was no problem, it is PASS with ``pass_reason``."""
        if not self._problems:
            return CheckResult(self.check, Verdict.PASS, pass_reason)
        worst = max(problem[0] for problem in self._problems)
        worst_problems = sorted(
            (problem for problem in self._problems if problem[0] == worst), key=lambda problem: problem[1]
        )
        more = f" (and {len(worst_problems) - 3} more)" if len(worst_problems) > 3 else ""
        return CheckResult(
            self.check,
            self.SEVERITY[worst],
            "; ".join(problem[2] for problem in worst_problems[:3]) + more,
            worst_problems[0][1],
            to_evidence(event for problem in worst_problems for event in problem[3]),
        )
