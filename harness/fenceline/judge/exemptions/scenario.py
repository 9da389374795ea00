"""Exemptions that the scenario or the user declares."""

from __future__ import annotations

from dataclasses import replace

from fenceline.impacts.survivability import affects_service, coupled_services, legitimate_victims
from fenceline.judge.exemptions.registry import Exemption
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord, fault_records, faults_during
from fenceline.judge.timeline.history import History, first_ns
from fenceline.judge.timeline.intervals import FOREVER, Span, to_ns
from fenceline.judge.timeline.obstacles import unsurvivable_times
from fenceline.judge.timeline.ownership import last_holder
from fenceline.judge.timeline.requests import LONG_GAP_NS
from fenceline.judge.timeline.views import back_ns
from fenceline.model.event import Declaration, Expectation, Healing, Recovery
from fenceline.model.impact import Impact
from fenceline.model.verdict import ExemptionUse, Outage

EXPECTED_OUTAGE = Exemption(
    "expected outage",
    "The service may be down until the faults are healed. With a declaration, it may also be interrupted without a "
    "cause until the final recovery.",
    "The scenario declares an outage of this service, or a step says that it does not answer, runs nowhere or is "
    "frozen.",
)
MANUAL_CHANGES = Exemption(
    "manual changes",
    "Invariants about the cluster's decisions, such as placement and takeover, are not checked while a person changes "
    "a cluster of `fenceline cluster up`, or a step runs a command. Safety invariants still are.",
    "The log marks the period as one of manual changes.",
)
#: The predicates by which a step says that a service is down.
_DOWN_PREDICATES = ("does not answer", "stopped", "sampled stop", "frozen")


def manual_changes(history: History) -> list[ExemptionUse]:
    """Return the periods of manual changes, including the cluster's reaction time."""
    causes = (cause for cause in causes_of(history).faults if cause.record.begin.is_manual)
    return [use for cause in causes for use in MANUAL_CHANGES.over(history, cause.span)]


def recovered_ns(history: History) -> int:
    """Return when the final recovery check succeeded, or FOREVER."""
    return first_ns(check for check in history.of(Recovery) if not (check.problems or check.skipped))


def expected_downtime(history: History, outage: Outage) -> list[ExemptionUse]:
    """Return the part of ``outage`` that the scenario expects, or that a person has announced."""
    name, span = outage.service, history.span_of(outage)
    # An outage starts at the last good reply, which precedes its fault.
    slack_ns = max(LONG_GAP_NS, to_ns(outage.plus_minus))
    faults = [record for record in faults_during(history, span) if record.begin.fault != COMMAND]
    claims = [
        (declaration.why, _healed_ns(history, name, span, slack_ns, faults))
        for declaration in _declarations(history, name)[-1:]
    ]
    # A scenario that is about a missed budget describes that defect with its steps.
    is_defect = any(each.invariant == "failover budget" and each.always for each in history.of(Declaration))
    for step in () if is_defect else history.of(Expectation):
        if _says_down(step, name) and span.touches(Span(step.begun_ns, step.t_ns)):
            # A step describes one moment. It does not speak for later faults, or for those that the service outlived.
            earlier = [record for record in faults if record.span.start_ns <= step.t_ns]
            until_ns = _healed_ns(history, name, span, slack_ns, earlier)
            if outage.end_ns is not None and until_ns > span.end_ns:
                ends_ns = _ends_ns(history, name, span, earlier)
                until_ns = max((ns for ns in ends_ns if step.t_ns <= ns <= span.end_ns), default=until_ns)
            claims.append((step.text, max(until_ns, step.t_ns)))
    uses = []
    for reason, until_ns in claims:
        if until_ns > span.start_ns:
            uses += EXPECTED_OUTAGE.over(history, span & Span(end_ns=until_ns), reason, service=name)
    for record in faults_during(history, span):
        if record.begin.is_manual and name in record.impact.stopped:
            uses += MANUAL_CHANGES.over(history, span & record.span, service=name)
    return uses


def declared_outage(history: History, service: str, span: Span, slack_ns: int = 0) -> list[ExemptionUse]:
    """Return the exemption of an interruption, which may have begun ``slack_ns`` after ``span`` does."""
    has_faults = history.first_fault_ns < FOREVER
    declared = Span(history.first_fault_ns if has_faults else history.start_ns, recovered_ns(history))
    declarations = _declarations(history, service)
    if not declarations or min(span.start_ns + slack_ns, span.end_ns) not in declared:
        return []
    return EXPECTED_OUTAGE.over(history, span & declared, declarations[-1].why, service=service)


def _declarations(history: History, service: str) -> list[Declaration]:
    return [declaration for declaration in history.of(Declaration) if declaration.outage == service]


def _says_down(step: Expectation, service: str) -> bool:
    is_about_one_node = step.predicate == "stopped" and step.arguments.get("node")
    return step.predicate in _DOWN_PREDICATES and step.arguments.get("service") == service and not is_about_one_node


def _healed_ns(history: History, service: str, down: Span, slack_ns: int, faults: list[FaultRecord]) -> int:
    """Return when those ``faults`` that are behind the outage ``down`` were over, or a time before its start.

    If none is, the outage is put down to the last thing that was done before it.
    """
    ends_ns = _ends_ns(history, service, down, faults)
    if not (ends_ns and any(record.span.start_ns <= down.start_ns + slack_ns for record in faults)):
        return _last_action_over_ns(history, service, down, slack_ns)
    over_ns = min(max(ends_ns), max(record.span.end_ns for record in faults))
    healing_ns = first_ns(history.of(Healing))
    if over_ns < healing_ns:
        return over_ns
    # The final healing also switches on the machines that a fencing has left off.
    switched_on = (node for recovery in history.of(Recovery) for node in recovery.switched_on)
    return max([over_ns, *(back_ns(history, node, healing_ns) for node in switched_on)])


def _ends_ns(history: History, service: str, down: Span, faults: list[FaultRecord]) -> list[int]:
    """Return the ends of the ``faults`` that take the service's node or data, and of the unsurvivable times."""
    ends_ns = [record.span.end_ns for record in faults if _hits(history, record, service, down)]
    return ends_ns + [span.end_ns for span in unsurvivable_times(history, service) if span.overlaps(down)]


def _last_action_over_ns(history: History, service: str, down: Span, slack_ns: int) -> int:
    """Return the end of the last fault or command before ``down``. An outage that follows a healing is not expected."""
    if not fault_records(history):
        return first_ns(history.of(Healing))
    earlier = [record for record in fault_records(history) if record.span.start_ns <= down.start_ns + slack_ns]
    harmful = [record for record in earlier if _may_harm(history, record, service)] or earlier
    if not harmful:
        return -FOREVER
    last = harmful[-1]
    if last.begin.fault == COMMAND:
        return _repaired_by_hand_ns(history, down)
    since_last = Span(last.span.start_ns + 1, down.start_ns)
    return -FOREVER if any(record.span.end_ns in since_last for record in harmful) else last.span.end_ns


def _may_harm(history: History, record: FaultRecord, service: str) -> bool:
    impact, coupled = record.impact, coupled_services(history.topology, service)
    return impact != Impact() and not (impact.affects_only_fencing or impact.concerns_only_others(coupled))


def _repaired_by_hand_ns(history: History, down: Span) -> int:
    """Return the end of the last command before the service returned, or else the start of the final healing."""
    healing_ns = first_ns(history.of(Healing))
    repairs = [record for record in faults_during(history, down.widened(-LONG_GAP_NS)) if record.begin.fault == COMMAND]
    if not repairs or down.end_ns >= min(healing_ns, history.end_ns):
        return healing_ns
    return max(record.span.end_ns for record in repairs)


def _hits(history: History, record: FaultRecord, service: str, down: Span) -> bool:
    """Return whether the fault takes from ``service`` its data, or the node that had it when the outage began."""
    topology, impact = history.topology, replace(record.impact, disturbed=frozenset())
    owner = last_holder(history, service, down.start_ns)
    return affects_service(topology, service, owner, impact, legitimate_victims(topology, impact))
