"""The downtime of an incident that counts against the failover budget: all of it, less the exempt times."""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.judge.exemptions.availability import outage_exemptions, unconfirmed_obstacles
from fenceline.judge.exemptions.registry import exempt_times
from fenceline.judge.exemptions.scenario import split_expected
from fenceline.judge.exemptions.slowdowns import slowdowns
from fenceline.judge.timeline.history import History, once_per_run
from fenceline.judge.timeline.intervals import IntervalSet, Span
from fenceline.judge.timeline.outages import total_error_s
from fenceline.model.verdict import ExemptionUse, Incident, Outage


@dataclass(frozen=True, slots=True)
class CountedDowntime:
    """The part of an incident that no exemption covers.

    Attributes:
        spans: Its times. Those of a degraded period are shortened to their failing share.
        error_s: The error bound of their total length.
        uses: The exemptions that cover the rest.
        undecided_s: How much of it the ``undecided_faults`` (titles) may have cost.
        is_growing: Whether the service is down, and not exempt, when the log ends.
    """

    spans: list[Span]
    error_s: float
    uses: list[ExemptionUse]
    undecided_s: float
    undecided_faults: list[str]
    is_growing: bool

    @property
    def seconds(self) -> float:
        """The downtime that counts."""
        return sum(span.seconds for span in self.spans)


@once_per_run
def counted_downtime(
    history: History, incident: Incident, granted: tuple[ExemptionUse, ...] | None = None
) -> CountedDowntime:
    """Subtract the exempt times from ``incident``: those that the log shows, or else only the ``granted`` ones."""
    outages, uses = split_expected(history, incident.outages)
    needs_more = incident.end_ns is None or incident.seconds > budget_s(history, incident)
    spans, faults, undecided_s, is_growing = [], set(), 0.0, False
    counted_outages: list[Outage] = []
    for outage in outages:
        span = history.span_of(outage)
        if granted is None:
            obstacles, slowed = (
                outage_exemptions(history, outage),
                list(slowdowns(history, outage) if needs_more else ()),
            )
        else:
            obstacles, slowed = [use for use in granted if span.overlaps(Span(use.start_ns, use.end_ns))], []
        own = [*obstacles, *(use for slowdown in slowed for use in slowdown.uses)]
        counted = IntervalSet([span]) - exempt_times(own)
        uses += own
        spans += [part.scaled(outage.failed_share) for part in counted]
        counted_outages += [outage] if counted else []
        unconfirmed = counted & unconfirmed_obstacles(history, outage.service, span)
        undecided = counted & [*unconfirmed, *(part for slowdown in slowed for part in slowdown.undecided)]
        faults |= {"a fault that could not be confirmed"} if unconfirmed else set()
        undecided_s += undecided.seconds * outage.failed_share
        faults |= {slowdown.title for slowdown in slowed if slowdown.undecided & counted}
        # A slow operation ends by itself, so the outage must be watched until it has.
        lasting = exempt_times(own if outage.failed_share < 1 else obstacles)
        is_growing = outage.end_ns is None and not lasting.holds_at(span.end_ns - 1)
    return CountedDowntime(spans, total_error_s(counted_outages), uses, undecided_s, sorted(faults), is_growing)


def budget_s(history: History, incident: Incident) -> float:
    """Return the failover budget of the service of ``incident``."""
    return history.topology.services[incident.service].failover_budget
