"""Invariant: clients behind a router are served again about as soon as the other clients.

A router caches the owner of an address for minutes, and learns of a new owner only from its announcement.
"""

from __future__ import annotations

from collections.abc import Iterable

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally
from fenceline.judge.exemptions.expected_outages import expected_outages, unexpected_outages
from fenceline.judge.exemptions.host_load import host_delay_s
from fenceline.judge.invariants.liveness import BUDGET_MARGIN_NS
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.outages import outages, routed_outages
from fenceline.judge.timeline.requests import ROUTED, requests_of
from fenceline.model.verdict import CheckResult, Outage, Verdict

#: Clients behind a router may be served this much later than the others, even beyond the budget: the time for the new
#: owner's announcement and one more probe.
_GRACE_NS = 3 * SECOND


@invariant(
    "clients behind a router",
    order=240,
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
    tally = Tally("clients behind a router")
    direct, routed = outages(history), routed_outages(history)
    expected = expected_outages(history)
    notes = []
    for name, service in history.topology.services.items():
        if not requests_of(history, name, ROUTED):
            # Only a run that captured network traffic (the event "wire.watch") has such a client.
            if history.by_kind.get("wire.watch") and service.is_probed_at_vip:
                tally.add(Verdict.UNKNOWN, history.start_ns, f"no client behind a router probed {name}")
            continue
        required = unexpected_outages(history, (outage for outage in routed if outage.service == name))
        if name in expected:
            notes.append(f"the outage of {name} is expected")
            if not required:
                continue
        for outage in required:
            _judge_outage(history, tally, outage, [other for other in direct if other.service == name])
        longest = max((outage.seconds for outage in required), default=None)
        if any(outage.end_ns is None for outage in required):
            notes.append(f"{name} was down to the end, for other clients too")
        else:
            notes.append(f"{name} had no outage" if longest is None else f"{name} was back within {longest:.3f} s")
    return tally.result("; ".join(notes) or "no client probed through a router")


def pending_routed_outages(history: History) -> Iterable[tuple[str, int]]:
    """Yield (service, deadline) for each service that is still down for the routed client but answers the others.

    After the deadline, the outage is certainly too long.
    """
    direct = outages(history)
    for outage in unexpected_outages(history, routed_outages(history)):
        if outage.end_ns is None:
            due_ns = _deadline_ns(history, outage, [other for other in direct if other.service == outage.service])
            if due_ns is not None:
                yield outage.service, due_ns + round(outage.plus_minus * SECOND) + BUDGET_MARGIN_NS


def _deadline_ns(history: History, outage: Outage, direct: list[Outage]) -> int | None:
    """Return until when ``outage`` may last, or None if the other clients are not served either."""
    due_ns = outage.start_ns + round(history.topology.services[outage.service].failover_budget * SECOND)
    end_ns = outage.end_ns or history.end_ns
    begin_ns = outage.start_ns - round(outage.plus_minus * SECOND)
    for other in direct:
        if other.start_ns < end_ns and (other.end_ns is None or other.end_ns > begin_ns):
            if other.end_ns is None:
                return None
            due_ns = max(due_ns, other.end_ns + _GRACE_NS)
    return due_ns


def _judge_outage(history: History, tally: Tally, outage: Outage, direct: list[Outage]) -> None:
    end_ns = outage.end_ns or history.end_ns
    error_ns = round(outage.plus_minus * SECOND)
    due_ns = _deadline_ns(history, outage, direct)
    if due_ns is None:
        return
    subject = f"{outage.service} did not answer a client behind a router from {history.at(outage.start_ns)}"
    until = "to the end" if outage.end_ns is None else f"to {history.at(end_ns)}"
    answered = f", though others were answered; the deadline was {history.at(due_ns)}"
    delay_s = host_delay_s(history.events_of("host.waited"), outage.start_ns, end_ns)
    if end_ns - error_ns > due_ns and end_ns - error_ns - delay_s * SECOND <= due_ns:
        tally.add(
            Verdict.UNKNOWN,
            outage.start_ns,
            f"{subject} {until}, {outage.seconds:.3f} s{answered}; but machines waited {delay_s:.1f} s for a host CPU",
        )
    elif end_ns - error_ns > due_ns:
        tally.add(Verdict.FAIL, outage.start_ns, f"{subject} {until}, {outage.seconds:.3f} s{answered}")
    elif outage.end_ns is None:
        tally.add(
            Verdict.UNKNOWN,
            outage.start_ns,
            f"{subject} to the end; the log ends before the deadline, {history.at(due_ns)}",
        )
    elif end_ns > due_ns:
        tally.add(
            Verdict.UNKNOWN,
            outage.start_ns,
            f"{subject} {until}, {outage.seconds:.3f} s, which is within the error bound of {outage.plus_minus:.3f} "
            f"s{answered}",
        )
