"""Invariant: a service that is required to run is back within its failover budget.

The budget is the longest downtime that the topology allows for one incident.
"""

from __future__ import annotations

from dataclasses import replace
from itertools import islice

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, judge_objective
from fenceline.judge.exemptions.downtime import budget_s, counted_downtime
from fenceline.judge.exemptions.scenario import split_expected
from fenceline.judge.invariants.liveness.unexplained import judge_each_node, judge_unexplained_outages
from fenceline.judge.registry import invariant
from fenceline.judge.side_clients import endpoint_incidents
from fenceline.judge.timeline.fencings import fencing_outcome
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import incidents, incidents_of
from fenceline.judge.timeline.intervals import FOREVER, Span
from fenceline.judge.timeline.node_states import OFF
from fenceline.judge.timeline.outages import ownership_outages, service_outages
from fenceline.judge.timeline.requests import availability_requests
from fenceline.judge.timeline.resources import ownership_keys, serves_clients
from fenceline.judge.timeline.views import current_views
from fenceline.model.event import ConsideredFenced, View
from fenceline.model.probes import fallback_ports
from fenceline.model.verdict import CheckResult, Harm, Incident, Verdict

#: If the last request to a service ended longer than this before the end, its final state is unknown.
_FRESH_NS = 2 * SECOND


@invariant(
    "failover budget",
    harm=Harm.DOWNTIME,
    order=230,
    violated_when=(
        "The downtime of one incident, less its exempt time, was longer than the service's `failover_budget`. Outages "
        "that no fault explains may last only 2 s in total. The budget also applies to the time in which no node runs "
        "all resources of the service. The result is UNKNOWN if a slow disk, network or CPU may explain the excess."
    ),
)
def liveness(history: History) -> CheckResult:
    """Check that every incident was within its service's budget, and that every service answered at the end."""
    tally, notes, overruns = Tally("failover budget"), [], []
    for name, service in history.topology.services.items():
        unowned = incidents_of(history, name, ownership_outages(history, name))
        if serves_clients(service):
            seen, subject = incidents(history, name), name
            overruns += _judge_incidents(history, tally, seen, "was down")
            _judge_incidents(history, tally, unowned, "was fully running on no node")
            _judge_probed(history, tally, name)
        elif ownership_keys(history.topology, name) and service.active == "one":
            seen, subject = unowned, f"{name}, which no client can probe,"
            overruns += _judge_incidents(history, tally, seen, "was on no node")
        else:
            continue
        notes.append(f"{subject} {_summary(history, seen)}")
    result = tally.result("; ".join(notes), otherwise="no service can be probed or observed")
    return replace(result, caveat="; ".join(overruns))


def _judge_probed(history: History, tally: Tally, name: str) -> None:
    """Make the checks that need a client, apart from that of the budget."""
    judge_unexplained_outages(history, tally, split_expected(history, service_outages(history, name))[0])
    if history.topology.services[name].active == "all":
        judge_each_node(history, tally, name)
    ports = fallback_ports(history.topology.services[name], endpoint_incidents(history, name))
    if ports and history.first_fault_ns < FOREVER:
        reason = (
            f"clients only connect to port {ports[0]} of {name}, so its downtime is a lower bound: give its "
            'application a probe that reads a reply, or accept this one with `probe: {tcp: ""}`'
        )
        tally.add(Verdict.UNKNOWN, history.end_ns, reason, service=name)
    last_ns = max((request.t_ns for request in availability_requests(history, name)), default=history.start_ns)
    if (unobserved := Span(last_ns, history.end_ns)).length_ns > _FRESH_NS:
        reason = f"it is unknown whether {name} answered at the end: the last request ended at {history.at(last_ns)}"
        tally.add(Verdict.UNKNOWN, unobserved, f"{reason}, {unobserved.seconds:.1f} s earlier", service=name)


def _summary(history: History, seen: list[Incident]) -> str:
    if not seen:
        return "had no outage"
    longest = max(seen, key=lambda incident: incident.seconds)
    if details := dict.fromkeys(use.detail for use in counted_downtime(history, longest).uses):
        return f"was down for {_seconds_text(longest)}, and is exempt: {', '.join(islice(details, 3))}"
    return f"was back within {longest.seconds:.3f} s, budget {budget_s(history, longest):g} s"


def _seconds_text(incident: Incident) -> str:
    return f"{'at least ' if incident.end_ns is None else ''}{incident.seconds:.3f} s"


def _period_text(history: History, incident: Incident) -> str:
    start, end = history.at(incident.start_ns), "the end" if incident.end_ns is None else history.at(incident.end_ns)
    count = len(incident.outages)
    return f"{count} times between {start} and {end}" if count > 1 else f"from {start} to {end}"


def _judge_incidents(history: History, tally: Tally, seen: list[Incident], symptom: str) -> list[str]:
    """Judge the incidents that ``symptom`` describes. Return a text for each that passed only through exemptions."""
    overruns = []
    for incident in seen:
        name, span, allowed_s = incident.service, history.span_of(incident), budget_s(history, incident)
        counted = counted_downtime(history, incident)
        exempt = f"{incident.seconds - counted.seconds:.3f} s are exempt" if tally.use(counted.uses) else ""
        verdict, remark = judge_objective(
            history,
            counted.spans,
            allowed_s,
            counted.error_s,
            counted.undecided_s,
            incident.uncharged_s if counted.spans else 0.0,
        )
        if verdict is Verdict.UNKNOWN and counted.undecided_faults:
            remark += f" ({', '.join(counted.undecided_faults)})"
        if verdict is Verdict.PASS and counted.is_growing:
            verdict, remark = Verdict.UNKNOWN, "; the log ends before its budget was used up"
        if verdict is not Verdict.PASS:
            suffix, obstacle = _obstacle(history, incident, counted.spans)
            kind = ("over-budget" if incident.end_ns else "never-returned") + suffix
            reason = (
                f"{name} {symptom} {_period_text(history, incident)}: {_seconds_text(incident)}"
                f"{' in total' if incident.seconds < span.seconds else ''}{exempt and f', of which {exempt}'}, "
                f"budget {allowed_s:g} s{obstacle}{remark}"
            )
            tally.add(verdict, span, reason, kind=kind, service=name)
        elif exempt and incident.seconds > allowed_s:
            # Each exemption is explained by its longest use.
            details = {use.name: use.detail for use in sorted(counted.uses, key=lambda use: use.seconds)}
            overruns.append(
                f"{name} {symptom} for {_seconds_text(incident)}, over its budget of {allowed_s:g} s, but {exempt}: "
                + ", and ".join(details.values())
            )
    return overruns


def _obstacle(history: History, incident: Incident, counted: list[Span]) -> tuple[str, str]:
    """Return endings for the kind and the message. They are empty unless the cluster could not replace a lost owner."""
    # After a first, short outage, the service may have had another owner.
    longest = max(incident.outages, key=lambda outage: outage.seconds, default=incident)
    topology, node = history.topology, longest.owner_before or incident.owner_before
    span = Span(incident.start_ns, counted[-1].end_ns if counted else incident.start_ns)
    views = [view for view in history.of(View, during=span) if view.node != node and view.members]
    if topology.fencing.method == "none" or node not in topology.service_nodes or not views:
        return "", ""
    if not any(view.quorate for view in current_views(history, span.end_ns - 1).values()):
        return "+no-quorum", "; no running member had quorum, which the active faults do not explain"
    is_fenced, refused = fencing_outcome(history, node, span)
    was_lost = any(view.quorate and node not in view.members for view in views)
    # SBD's poison pill has no effect to observe on a node that is off.
    claims = (claim for claim in history.of(ConsideredFenced, during=span) if claim.target == node)
    is_fenced = is_fenced or any(history.power_at(node, claim.t_ns) == OFF for claim in claims)
    if was_lost and not is_fenced:
        return "+not-fenced", f"; its owner {node} was lost and never fenced{refused}"
    return "", ""
