"""The clients beside the one that measures a service's downtime: behind a router, and at its further endpoints.

Their outages count only where they outlast those of that client.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, judge_duration
from fenceline.judge.exemptions.downtime import budget_s, counted_downtime
from fenceline.judge.timeline.downtime import downtime
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import incidents, incidents_of
from fenceline.judge.timeline.intervals import IntervalSet
from fenceline.judge.timeline.outages import endpoint_outages, routed_outages
from fenceline.judge.timeline.requests import DIRECT
from fenceline.model.verdict import Incident, Verdict

#: These clients may be served this much later than the others, even beyond the budget: the time for the new owner's
#: announcement and one more probe.
_GRACE_NS = 3 * SECOND


def routed_incidents(history: History, service: str) -> list[Incident]:
    """Return the incidents that the client behind a router saw."""
    return incidents_of(history, service, routed_outages(history, service))


def endpoint_incidents(history: History, service: str) -> dict[str, list[Incident]]:
    """Return the incidents at each further endpoint of ``service`` that has ever answered, by its name."""
    return {
        name: incidents_of(history, service, outages) for name, outages in endpoint_outages(history, service).items()
    }


def with_worse_endpoints(history: History, main: Sequence[Incident]) -> tuple[Incident, ...]:
    """Return the incidents ``main``. Each gives way to one at a further endpoint that was certainly longer."""
    result = list(main)
    for name in history.topology.services:
        for endpoint, seen in endpoint_incidents(history, name).items():
            for incident in seen:
                span = history.span_of(incident)
                same = [each for each in result if each.service == name and history.span_of(each).overlaps(span)]
                if incident.seconds - incident.plus_minus > sum(each.seconds + each.plus_minus for each in same):
                    result = [*(each for each in result if each not in same), replace(incident, endpoint=endpoint)]
    return tuple(main if result == list(main) else sorted(result, key=lambda incident: incident.start_ns))


def shared_times(history: History, service: str) -> IntervalSet:
    """Return the times in which the other clients' reads failed too, with ``_GRACE_NS`` around them."""
    spans = (down.span for down in downtime(history, service, DIRECT))
    return IntervalSet(span.widened(_GRACE_NS, _GRACE_NS) for span in spans)


def judge_incident(history: History, tally: Tally, incident: Incident, whom: str) -> None:
    """Add a problem if ``incident`` exceeded the budget, and outlasted that of the other clients. ``whom`` saw it."""
    name, span, allowed_s = incident.service, history.span_of(incident), budget_s(history, incident)
    counted = counted_downtime(history, incident)
    alone_s = (IntervalSet(counted.spans) - shared_times(history, name)).seconds
    tally.use(counted.uses if IntervalSet([span]) - shared_times(history, name) else ())
    verdict, remark = judge_duration(
        history, list(counted.spans), max(allowed_s, counted.seconds - alone_s), counted.error_s, counted.undecided_s
    )
    are_others_served = all(other.end_ns is not None for other in incidents(history, name))
    if verdict is Verdict.PASS and counted.is_growing and are_others_served:
        verdict, remark = Verdict.UNKNOWN, "; the log ends before the deadline"
    reason = (
        f"{name} did not answer {whom} from {history.at(span.start_ns)} to "
        f"{'the end' if incident.end_ns is None else history.at(span.end_ns)} ({incident.seconds:.3f} s in all), "
        f"though others were answered; budget {allowed_s:g} s{remark}"
    )
    tally.add(verdict, span, reason, kind="late" if incident.end_ns else "never-returned", service=name)
