"""Invariant: a service that is required to run is back within its failover budget.

The budget is the longest outage that the topology allows after a fault.
"""

from __future__ import annotations

from bisect import bisect_right
from itertools import groupby, islice

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, TimeLimit, judge_duration
from fenceline.judge.exemptions.availability import budget, degraded_by_fault, outage_exemptions, required_parts
from fenceline.judge.exemptions.registry import exempt_times
from fenceline.judge.exemptions.scenario import expected_outage, split_expected
from fenceline.judge.invariants.liveness.unexplained import (
    judge_each_node,
    judge_unexplained_degradation,
    judge_unexplained_outages,
)
from fenceline.judge.registry import invariant
from fenceline.judge.timeline.events import View
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.fencings import fencing_outcome
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import IntervalSet, Span, to_ns
from fenceline.judge.timeline.outages import client_outages, ownership_outages, write_outages
from fenceline.judge.timeline.requests import LONG_GAP_NS, availability_requests, degraded_periods
from fenceline.judge.timeline.resources import ownership_keys, serves_clients
from fenceline.judge.timeline.views import current_views
from fenceline.model.impact import Impact
from fenceline.model.survivability import coupled_services
from fenceline.model.verdict import CheckResult, DegradedPeriod, Outage, Verdict

#: If the last request to a service ended longer than this before the end, its final state is unknown.
_FRESH_NS = 2 * SECOND
_DOWN, _NO_WRITES = "was down", "acknowledged no record"


@invariant(
    "liveness at the end",
    order=230,
    violated_when=(
        "A service was down for longer than its `failover_budget` (plus any delay that the active faults declare), "
        "although enough of the cluster was left to run it. Outages after the same fault share one budget. Outages "
        "that no fault explains may last only 2 s in total. A service also counts as down while it acknowledges no "
        "writes, while no node runs all of its resources, and while it keeps failing a share of the requests. "
        "Despite the name, this applies to the whole run, not only to its end."
    ),
)
def liveness(history: History) -> CheckResult:
    """Check that every outage was within its service's budget, and that every service answered at the end.

    The budget also applies to times in which no write was acknowledged, no node ran all resources, or a share of the
    requests kept failing. All outages between one fault or healing and the next share one budget.
    """
    tally, notes = Tally("liveness at the end"), []
    for name, service in history.topology.services.items():
        if serves_clients(service):
            notes += _judge_probed(history, tally, name)
        elif ownership_keys(history.topology, name) and service.active == "one":
            required = _judge_outages(history, tally, ownership_outages(history, name), "was on no node")
            notes += _summary(history, f"{name}, which no client can probe,", required, "on a node again")
    return tally.result("; ".join(notes), otherwise="no service can be probed or observed")


def _judge_probed(history: History, tally: Tally, name: str) -> list[str]:
    """Judge a service that clients probe, and return notes for the result's text."""
    required = _judge_outages(history, tally, client_outages(history, name), _DOWN)
    unwritable = _judge_outages(history, tally, write_outages(history, name), _NO_WRITES)
    _judge_outages(history, tally, ownership_outages(history, name), "was fully running on no node")
    for outages, symptom in ((required, _DOWN), (unwritable, _NO_WRITES)):
        _judge_incidents(history, tally, name, outages, symptom)
        judge_unexplained_outages(history, tally, outages, symptom)
    if history.topology.services[name].active == "all":
        judge_each_node(history, tally, name)
    periods = degraded_periods(history, name)
    for period in periods:
        _judge_degraded(history, tally, period)
        judge_unexplained_degradation(history, tally, period)
    last_ns = max((request.t_ns for request in availability_requests(history, name)), default=history.start_ns)
    if (unobserved := Span(last_ns, history.end_ns)).length_ns > _FRESH_NS:
        reason = f"it is unknown whether {name} answered at the end: the last request ended at {history.at(last_ns)}"
        tally.add(Verdict.UNKNOWN, last_ns, f"{reason}, {unobserved.seconds:.1f} s earlier")
    if not client_outages(history, name):
        return [*map(str, periods)] or [f"{name} had no outage"]
    full = [outage for outage in required if not any(period.includes(outage) for period in periods)]
    return [*map(str, periods), *(_summary(history, name, full, "back") if full else ())]


def _summary(history: History, subject: str, outages: list[Outage], state: str) -> list[str]:
    if not outages:
        return [f"{subject} had no outage"]
    longest = max(outages, key=lambda outage: outage.seconds)
    budget_s = history.topology.services[longest.service].failover_budget
    if exemptions := dict.fromkeys(use.detail for outage in outages for use in outage_exemptions(history, outage)):
        return [
            f"{subject} was down for up to {longest.seconds:.3f} s, and is exempt: {', '.join(islice(exemptions, 3))}"
        ]
    return [f"{subject} was {state} within {longest.seconds:.3f} s, budget {budget_s:g} s"]


def _judge_outages(history: History, tally: Tally, outages: list[Outage], symptom: str) -> list[Outage]:
    """Judge ``outages``, which ``symptom`` describes, and return those that the scenario does not expect."""
    required, expected = split_expected(history, outages)
    tally.use(expected)
    for outage in required:
        tally.use(outage_exemptions(history, outage))
        for span, limit in required_parts(history, outage):
            is_open = outage.end_ns is None and span.end_ns == history.end_ns
            subject = f"{outage.service} {symptom} from {history.at(span.start_ns)} to "
            subject += "the end" if is_open else history.at(span.end_ns)
            reason = (
                f"{subject}: {span.seconds:.3f} s, budget {limit.seconds:g} s{_unfenced_remark(history, outage, span)}"
            )
            verdict = tally.check_limit(history, limit, span.end_ns, reason, error_s=outage.plus_minus)
            if is_open and verdict is Verdict.PASS:
                reason = (
                    f"the log ends after {span.seconds:.3f} s, before its budget of {limit.seconds:g} s was used up"
                )
                tally.add(Verdict.UNKNOWN, span.start_ns, f"{subject}; {reason}")
    return required


def _unfenced_remark(history: History, outage: Outage, part: Span) -> str:
    """Return a clause for the message if the cluster lost the service's owner and could not go on, or else ""."""
    topology, node, span = history.topology, outage.owner_before, Span(outage.start_ns, part.end_ns)
    views = [view for view in history.of(View, during=span) if view.node != node and view.members]
    if topology.fencing.method == "none" or node not in topology.service_nodes or not views:
        return ""
    if not any(view.quorate for view in current_views(history, span.end_ns - 1).values()):
        return "; no running member had quorum, which the active faults do not explain"
    is_fenced, refused = fencing_outcome(history, node, span)
    was_lost = any(view.quorate and node not in view.members for view in views)
    return f"; its owner {node} was lost and never fenced{refused}" if was_lost and not is_fenced else ""


def _judge_incidents(history: History, tally: Tally, name: str, required: list[Outage], symptom: str) -> None:
    """Check that the outages after one fault are within one budget in total, because clients see a single incident."""
    coupled = coupled_services(history.topology, name)
    harmful = [
        record
        for record in fault_records(history)
        if record.impact != Impact() and not record.impact.concerns_only_others(coupled)
    ]
    starts = sorted(ns for record in harmful for ns in (record.begin.t_ns, record.healed_ns) if ns is not None)
    unexempted = (outage for outage in required if not outage_exemptions(history, outage))
    # An outage starts at the last good reply, which precedes the fault.
    for _, group in groupby(unexempted, lambda outage: bisect_right(starts, outage.start_ns + LONG_GAP_NS)):
        incident = list(group)
        spans = [history.span_of(outage) for outage in incident]
        seconds, error_s = sum(span.seconds for span in spans), sum(outage.plus_minus for outage in incident)
        if len(incident) < 2 or seconds <= history.topology.services[name].failover_budget:
            continue
        limit = max(
            (budget(history, outage, spans[0].start_ns) for outage in incident), key=lambda limit: limit.seconds
        )
        tally.use(limit.used_until(limit.start_ns + to_ns(seconds)))
        verdict, remark = judge_duration(history, spans, limit.seconds, error_s)
        reason = (
            f"{name} {symptom} {len(incident)} times {history.from_to(Span(spans[0].start_ns, spans[-1].end_ns))}, "
            f"after one fault: {seconds:.3f} s in total (error {error_s:.3f} s), budget {limit.seconds:g} s{remark}"
        )
        tally.add(verdict, limit.start_ns, reason)


def _judge_degraded(history: History, tally: Tally, period: DegradedPeriod) -> None:
    """Check that a service does not fail a share of its requests for longer than its budget."""
    name, span = period.service, Span(period.start_ns, period.end_ns)
    budget_s = history.topology.services[name].failover_budget
    if span.seconds <= budget_s:
        return
    uses = [*expected_outage(history, name, span), *degraded_by_fault(history, name, span)]
    tally.use(uses)
    for part in IntervalSet([span]) - exempt_times(uses):
        reason = f"{name} failed {period.failed} of {period.requests} requests {history.from_to(span)}"
        reason += f": {part.seconds:.3f} s{' without an exemption' if uses else ''}, budget {budget_s:g} s"
        tally.check_limit(history, TimeLimit(part.start_ns, budget_s), part.end_ns, reason)
