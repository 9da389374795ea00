"""Invariant: clients behind a router are served again about as soon as the other clients.

A router caches the owner of an address for minutes, and learns of a new owner only from its announcement.
"""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, judge_duration
from fenceline.judge.exemptions.downtime import CountedDowntime, budget_s, counted_downtime
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.downtime import downtime
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import incidents, incidents_of
from fenceline.judge.timeline.intervals import IntervalSet
from fenceline.judge.timeline.outages import routed_outages
from fenceline.judge.timeline.requests import DIRECT, ROUTED, requests_of
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Harm, Incident, Verdict

#: Clients behind a router may be served this much later than the others, even beyond the budget: the time for the new
#: owner's announcement and one more probe.
_GRACE_NS = 3 * SECOND


@invariant(
    "clients behind a router",
    harm=Harm.UNANNOUNCED,
    order=240,
    evidence=(Evidence.ROUTED_CLIENT,),
    applies_widely=True,
    violated_when=(
        "For a client behind a router that caches ARP entries for minutes, an incident exceeded the failover budget "
        "and also ended more than 3 s after the other clients were served again. Dropped ARP announcements are no "
        "exemption."
    ),
)
def clients_behind_a_router(history: History) -> CheckResult:
    """Check that each incident of the client behind a router is within the service's ``failover_budget``.

    It may also last until ``_GRACE_NS`` after the end of the other clients' outage, which the liveness invariant
    checks. Dropped announcements are no exemption, because they are exactly what this check is meant to reveal.
    """
    tally, notes = Tally("clients behind a router"), []
    for name, service in history.topology.services.items():
        if not requests_of(history, name, ROUTED):
            # Only a run that captured network traffic has such a client.
            if history.has("wire.watch") and service.is_probed_at_vip:
                tally.add(Verdict.UNKNOWN, history.start_ns, f"no client behind a router probed {name}")
            continue
        seen = routed_incidents(history, name)
        for incident in seen:
            _judge_incident(history, tally, incident)
        if any(incident.end_ns is None for incident in seen):
            notes.append(f"{name} was down to the end, for other clients too")
        elif seen:
            notes.append(f"{name} was back within {max(incident.seconds for incident in seen):.3f} s")
        else:
            notes.append(f"{name} had no outage")
    return tally.result("; ".join(notes), otherwise="no client probed through a router")


def routed_incidents(history: History, service: str) -> list[Incident]:
    """Return the incidents that the client behind a router saw."""
    return incidents_of(history, service, routed_outages(history, service))


def shared_times(history: History, service: str) -> IntervalSet:
    """Return the times in which the other clients' reads failed too, with ``_GRACE_NS`` around them."""
    spans = (down.span for down in downtime(history, service, DIRECT))
    return IntervalSet(span.widened(_GRACE_NS, _GRACE_NS) for span in spans)


def routed_downtime(history: History, incident: Incident) -> CountedDowntime:
    """Return what counts of ``incident``. Only the time that is exempt for the other clients is subtracted."""
    others = (counted_downtime(history, other) for other in incidents(history, incident.service))
    return counted_downtime(history, incident, tuple(use for other in others for use in other.uses))


def _judge_incident(history: History, tally: Tally, incident: Incident) -> None:
    name, span, allowed_s = incident.service, history.span_of(incident), budget_s(history, incident)
    counted = routed_downtime(history, incident)
    alone_s = (IntervalSet(counted.spans) - shared_times(history, name)).seconds
    tally.use(counted.uses if IntervalSet([span]) - shared_times(history, name) else ())
    verdict, remark = judge_duration(history, counted.spans, max(allowed_s, counted.seconds - alone_s), counted.error_s)
    are_others_served = all(other.end_ns is not None for other in incidents(history, name))
    if verdict is Verdict.PASS and counted.is_growing and are_others_served:
        verdict, remark = Verdict.UNKNOWN, "; the log ends before the deadline"
    reason = (
        f"{name} did not answer a client behind a router from {history.at(span.start_ns)} to "
        f"{'the end' if incident.end_ns is None else history.at(span.end_ns)}, {incident.seconds:.3f} s, though others "
        f"were answered; budget {allowed_s:g} s{remark}"
    )
    tally.add(verdict, span, reason, kind="late" if incident.end_ns else "never-returned", service=name)
