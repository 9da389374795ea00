"""The causal account of a violation or an incident: fault, detection, decision, action and violation, in time order.

An account only selects and words what the run recorded. Where the events show no cause, it says so.
"""

from __future__ import annotations

from collections import defaultdict
from dataclasses import dataclass, replace

from fenceline.core.clock import SECOND
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.causes import COMMAND, causes_of
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.intervals import Span
from fenceline.model.verdict import CheckResult, Incident
from fenceline.report.explanation.links import (
    ACTION,
    DECISION,
    DETECTION,
    FAULT,
    LOG,
    SLOW_S,
    VIOLATION,
    Link,
    Weight,
    links_during,
    timed_decisions,
)
from fenceline.report.merged_log import fault_text, filled
from fenceline.report.run_record import RunRecord
from fenceline.report.stats import Duration
from fenceline.report.tables import violation_text, violations, worst_failover

MAX_LINKS, MAX_FAULTS, MAX_VIOLATIONS, MAX_SLOW_OPERATIONS = 10, 4, 3, 3
#: How far back an account looks if no fault precedes the violation.
_LOOKBACK_NS = 30 * SECOND
#: The cluster logs the end of an operation up to this long after Fenceline has seen its effect.
_REPORT_DELAY_NS = SECOND // 2


@dataclass(frozen=True, slots=True)
class Account:
    """The ``links`` in time order with the violations last, and ``opening`` on the whole."""

    links: tuple[Link, ...] = ()
    opening: tuple[str, ...] = ()


def explain(run: RunRecord) -> Account:
    """Return the account of the first violation in ``run``, or else of its longest failover. It may be empty."""
    violated, incident = violations(run.judgement), worst_failover(run.judgement)
    if violated:
        at_ns = violated[0].at_ns or run.history.end_ns
        incident = None if _is_safety(violated[0]) else _incident_at(run, at_ns)
        end_ns = _end_of_violation_ns(run, violated[0], at_ns, incident)
    elif incident is not None:
        at_ns, end_ns = incident.start_ns, run.history.span_of(incident).end_ns
    else:
        return Account()
    faults = _faults_behind(run, Span(at_ns, end_ns))
    earliest_ns = run.history.ready_ns if at_ns >= run.history.ready_ns else run.history.start_ns
    start_ns = min(at_ns, faults[0].begin.t_ns) if faults else max(earliest_ns, at_ns - _LOOKBACK_NS)
    span = Span(start_ns, end_ns + _REPORT_DELAY_NS)
    reactions = _shortened(run, links_during(run, span), at_ns)
    links = sorted([*(link for record in faults for link in _fault_links(record, span)), *reactions], key=_time)
    links += [Link(result.at_ns or end_ns, VIOLATION, violation_text(result)) for result in violated[:MAX_VIOLATIONS]]
    slow = _slow_operations(run, incident) if incident else ""
    opening = _gaps(run, Span(start_ns, end_ns), faults, reactions, is_explained=bool(slow or not violated)), slow
    return Account(tuple(links), tuple(filter(None, opening)))


def _time(link: Link) -> tuple[int, int]:
    return link.t_ns, (FAULT, DETECTION, DECISION, ACTION, LOG).index(link.stage)


def _is_safety(result: CheckResult) -> bool:
    return result.check in INVARIANTS and INVARIANTS[result.check].safety


def _incident_at(run: RunRecord, at_ns: int) -> Incident | None:
    spans = ((run.history.span_of(incident).widened(SECOND), incident) for incident in run.judgement.incidents)
    return next((incident for span, incident in spans if at_ns in span), None)


def _end_of_violation_ns(run: RunRecord, result: CheckResult, at_ns: int, incident: Incident | None) -> int:
    """Return the end of the period that can explain ``result``."""
    if incident is not None:
        return max(at_ns, run.history.span_of(incident).end_ns)
    # A lost write is dated by its acknowledgement, but was lost at some time before the client read it back.
    evidence = (entry for entry in result.evidence if entry["source"] == "client" or not _is_safety(result))
    return max([at_ns, *(entry["t_ns"] for entry in evidence)])


def _faults_behind(run: RunRecord, span: Span) -> list[FaultRecord]:
    """Return the faults up to the end of ``span``. Of many, return those that the cluster may be reacting to."""
    earlier = [record for record in fault_records(run.history) if record.begin.t_ns <= span.end_ns]
    if len(earlier) <= MAX_FAULTS:
        return earlier
    active = {id(cause.record) for cause in causes_of(run.history).during(span)}
    return [record for record in earlier if id(record) in active][-MAX_FAULTS:] or earlier[-1:]


def _fault_links(record: FaultRecord, span: Span) -> list[Link]:
    verb = "A manual action" if record.begin.is_manual or record.begin.fault == COMMAND else "Fenceline injected"
    links = [Link(record.begin.t_ns, FAULT, f"{verb}: {fault_text(record.begin)}")]
    if record.healed_ns is not None and record.healed_ns in span:
        links.append(Link(record.healed_ns, FAULT, f"Ended: {record.title}"))
    return links


def _shortened(run: RunRecord, links: list[Link], at_ns: int) -> list[Link]:
    """Return the first of each repeated link, and of those the ``MAX_LINKS`` weightiest and closest to ``at_ns``."""
    repeats: dict[tuple[str, str], list[Link]] = defaultdict(list)
    for link in sorted(links, key=_time):
        repeats[link.text, link.log_line if link.stage == LOG else ""].append(link)
    firsts = [
        replace(first, text=f"{first.text} ({len(others) + 1} times until {run.seconds(others[-1].t_ns):.1f} s)")
        if others
        else first
        for first, *others in repeats.values()
    ]
    kept = sorted(firsts, key=lambda link: (-link.weight, abs(link.t_ns - at_ns)))[:MAX_LINKS]
    return sorted(kept, key=_time)


def _gaps(run: RunRecord, span: Span, faults: list[FaultRecord], reactions: list[Link], is_explained: bool) -> str:
    """Return a remark on what the events do not show, or ""."""
    period = run.history.from_to(span)
    if not run.decisions:
        return "This run has no decisions from the cluster's logs, so only Fenceline's own observations are shown."
    if not faults:
        has_cause = any(link.weight > Weight.BACKGROUND and link.stage in (DETECTION, DECISION) for link in reactions)
        return "No fault had been injected." + ("" if has_cause else " The events do not show a cause.")
    if any(link.weight is Weight.ABNORMAL for link in reactions):
        return ""
    if not any(link.stage == DETECTION for link in reactions):
        return f"The cluster reported no failure {period}: it lost no member, and no monitor or check failed."
    return "" if is_explained else "No operation failed, and the events show no further cause. Check the configuration."


def _slow_operations(run: RunRecord, incident: Incident) -> str:
    """Name the operations and fencings that took the largest parts of ``incident``, or return ""."""
    spans = [run.history.span_of(outage) for outage in incident.outages if outage.failed_share == 1]
    parts = [
        (sum((during & span).seconds for span in spans if during.overlaps(span)), filled(name, event))
        for subject, name in (("operation", "the {action} of {resource}"), ("fencing", "the fencing of {target}"))
        for during, event in timed_decisions(run, subject)
        if event.kind.endswith(".end")
    ]
    slowest = sorted((part for part in parts if part[0] >= max(SLOW_S, incident.seconds / 10)), reverse=True)
    listed = ", ".join(f"{name} took {seconds:.1f} s" for seconds, name in slowest[:MAX_SLOW_OPERATIONS])
    downtime = Duration(incident.seconds, incident.end_ns is not None)
    return listed and f"Of the downtime of {downtime.text(1)} s, {listed}."
