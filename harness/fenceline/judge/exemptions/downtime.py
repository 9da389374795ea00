"""The downtime of an incident that counts against the failover budget.

In a written scenario, all of it counts but what the scenario expects. In a generated schedule, an obstacle that the log
shows also excuses the time in which the faults were not survivable.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from fenceline.core.clock import SECOND
from fenceline.judge.exemptions.obstacles import FENCING_WAITS, obstacle_exemptions
from fenceline.judge.exemptions.registry import exempt_times
from fenceline.judge.exemptions.scenario import expected_downtime
from fenceline.judge.exemptions.slowdowns import injected_delays, possible_delays
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, first_ns, once_per_run
from fenceline.judge.timeline.impairment import impairments
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span
from fenceline.judge.timeline.obstacles import may_wait_for_fencing, unsurvivable_times
from fenceline.judge.timeline.outages import service_outages, total_error_s
from fenceline.model.event import EpisodeBegin
from fenceline.model.verdict import ExemptionUse, Incident, Outage

#: A service may answer this long before the log records the end of the fault that kept it down.
_HEALING_NS = 10 * SECOND


@dataclass(frozen=True, slots=True)
class CountedDowntime:
    """The part of an incident that counts against the budget.

    Attributes:
        spans: Its times. Those of a degraded period are shortened to their failing share.
        error_s: The error bound of their total length.
        uses: The exemptions that cover the rest: ``expected_s`` by the scenario's word, and ``excused_s`` by obstacles.
        undecided_s: How much of it the faults may have made unavoidable, although the log shows no obstacle.
        is_growing: Whether the service is down when the log ends, and that time counts.
    """

    spans: tuple[Span, ...] = ()
    error_s: float = 0.0
    uses: tuple[ExemptionUse, ...] = ()
    expected_s: float = 0.0
    excused_s: float = 0.0
    undecided_s: float = 0.0
    is_growing: bool = False

    @property
    def seconds(self) -> float:
        """The downtime that counts."""
        return sum(span.seconds for span in self.spans)


@once_per_run
def counted_downtime(history: History, incident: Incident) -> CountedDowntime:
    """Return what counts of ``incident``."""
    parts = [_counted_part(history, outage) for outage in incident.outages]
    return CountedDowntime(
        spans=tuple(span for part in parts for span in part.spans),
        error_s=total_error_s([outage for outage, part in zip(incident.outages, parts, strict=True) if part.spans]),
        uses=tuple(use for part in parts for use in part.uses),
        expected_s=sum(part.expected_s for part in parts),
        excused_s=sum(part.excused_s for part in parts),
        undecided_s=sum(part.undecided_s for part in parts),
        is_growing=any(part.is_growing for part in parts),
    )


def _counted_part(history: History, outage: Outage) -> CountedDowntime:
    name, span, share = outage.service, history.span_of(outage), outage.failed_share
    expected = expected_downtime(history, outage)
    counted = IntervalSet([span]) - exempt_times(expected)
    excused: list[ExemptionUse] = []
    undecided = IntervalSet()
    if generated := counted & generated_times(history):
        unjudged = generated & unjudged_times(history, name)
        excused = obstacle_exemptions(history, name, unjudged | (generated & injected_delays(history, name, span)))
        if not may_wait_for_fencing(history, name, span):
            excused = [use for use in excused if use.name != FENCING_WAITS.name]
        counted -= exempt_times(excused)
        undecided = counted & (unjudged | (generated & possible_delays(history, outage)))
    return CountedDowntime(
        spans=tuple(part.scaled(share) for part in counted),
        uses=(*expected, *excused),
        expected_s=exempt_times(expected).seconds * share,
        excused_s=exempt_times(excused).seconds * share,
        undecided_s=undecided.seconds * share,
        is_growing=outage.end_ns is None and counted.holds_at(span.end_ns - 1),
    )


@once_per_run
def generated_times(history: History) -> IntervalSet:
    """Return the times from the start of a generated schedule on, unless a fault that somebody wrote has a part."""
    written = [record.span for record in fault_records(history) if record.is_written]
    spans = []
    for episode in history.of(EpisodeBegin):
        until_ns = min((span.start_ns for span in written if span.start_ns >= episode.t_ns), default=FOREVER)
        spans.append(Span(episode.t_ns, until_ns))
    return IntervalSet(spans) - written


@once_per_run
def unjudged_times(history: History, service: str) -> IntervalSet:
    """Return the times in which a generated schedule did not require ``service``.

    A service that comes back and stays, while nothing has changed about the faults, shows that they were survivable.
    """
    times = unsurvivable_times(history, service) & generated_times(history)
    outages = [history.span_of(outage) for outage in service_outages(history, service) if outage.failed_share == 1]
    for outage in outages:
        afterwards = Span(outage.end_ns, outage.end_ns + _HEALING_NS)
        is_steady = afterwards.end_ns <= history.end_ns and not any(map(afterwards.overlaps, outages))
        if is_steady and not IntervalSet([afterwards]) - times:
            times -= [outage & Span(_same_faults_since_ns(history, outage))]
    return times


def _same_faults_since_ns(history: History, outage: Span) -> int:
    entries = impairments(history, outage)
    lacks = [replace(entry.impact, slower_s=0.0, slower_for=frozenset(), reaction_s=0.0) for entry in entries]
    different = (entry.span.end_ns for entry, lack in zip(entries, lacks, strict=True) if lack != lacks[-1])
    return max(different, default=outage.start_ns)


def with_exempt_parts(history: History, incident: Incident) -> Incident:
    """Return ``incident`` with the parts of its downtime that do not count."""
    counted = counted_downtime(history, incident)
    return replace(incident, expected_s=counted.expected_s, excused_s=counted.excused_s)


def availability(history: History) -> dict[str, float] | None:
    """Return the ``seconds`` since a generated schedule began, and the ``unjudged_s``. None without a schedule."""
    episode = Span(first_ns(history.of(EpisodeBegin)), history.end_ns)
    if not episode.length_ns:
        return None
    unjudged = IntervalSet(span for name in history.topology.services for span in unjudged_times(history, name))
    return {"seconds": episode.seconds, "unjudged_s": (unjudged & [episode]).seconds}


def budget_s(history: History, incident: Incident) -> float:
    """Return the failover budget of the service of ``incident``."""
    return history.topology.services[incident.service].failover_budget
