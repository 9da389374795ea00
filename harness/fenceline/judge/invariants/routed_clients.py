"""Invariant: clients behind a router are served again about as soon as the other clients.

A router caches the owner of an address for minutes, and learns of a new owner only from its announcement.
"""

from __future__ import annotations

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, TimeLimit
from fenceline.judge.exemptions.scenario import split_expected
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span, to_ns
from fenceline.judge.timeline.outages import client_outages, routed_outages
from fenceline.judge.timeline.requests import ROUTED, requests_of
from fenceline.model.evidence import Evidence
from fenceline.model.verdict import CheckResult, Outage, Verdict

#: Clients behind a router may be served this much later than the others, even beyond the budget: the time for the new
#: owner's announcement and one more probe.
_GRACE_NS = 3 * SECOND


@invariant(
    "clients behind a router",
    order=240,
    evidence=(Evidence.ROUTED_CLIENT,),
    applies_widely=True,
    violated_when=(
        "For a client behind a router that caches ARP entries for minutes, an outage exceeded the failover budget "
        "and also ended more than 3 s after the other clients were served again. Dropped ARP announcements are no "
        "exemption."
    ),
)
def clients_behind_a_router(history: History) -> CheckResult:
    """Check that each outage of the client behind a router ends within the service's ``failover_budget``.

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
        outages = routed_outages(history, name)
        required, expected = split_expected(history, outages)
        tally.use(expected)
        for outage in required:
            _judge_outage(history, tally, outage)
        if any(outage.end_ns is None for outage in outages):
            notes.append(f"{name} was down to the end, for other clients too")
        elif outages:
            notes.append(f"{name} was back within {max(outage.seconds for outage in outages):.3f} s")
        else:
            notes.append(f"{name} had no outage")
    return tally.result("; ".join(notes), otherwise="no client probed through a router")


def routed_limit(history: History, outage: Outage) -> TimeLimit | None:
    """Return for how long ``outage`` may last, or None if the other clients are not served either."""
    span = history.span_of(outage).widened(to_ns(outage.plus_minus))
    others = [other for other in client_outages(history, outage.service) if history.span_of(other).overlaps(span)]
    if any(other.end_ns is None for other in others):
        return None
    with_others_s = (Span(outage.start_ns, history.span_of(other).end_ns + _GRACE_NS).seconds for other in others)
    return TimeLimit(outage.start_ns, max([history.topology.services[outage.service].failover_budget, *with_others_s]))


def _judge_outage(history: History, tally: Tally, outage: Outage) -> None:
    if (limit := routed_limit(history, outage)) is None:
        return
    end_ns, deadline = history.span_of(outage).end_ns, history.at(limit.due_ns)
    subject = f"{outage.service} did not answer a client behind a router from {history.at(outage.start_ns)} to "
    subject += "the end" if outage.end_ns is None else history.at(end_ns)
    reason = f"{subject}, {outage.seconds:.3f} s, though others were answered; the deadline was {deadline}"
    if (
        tally.check_limit(
            history,
            limit,
            end_ns,
            reason,
            error_s=outage.plus_minus,
            kind="late" if outage.end_ns else "never-returned",
            service=outage.service,
        )
        is Verdict.PASS
        and not outage.end_ns
    ):
        tally.add(Verdict.UNKNOWN, outage.start_ns, f"{subject}; the log ends before the deadline, {deadline}")
