"""Divides the violations of a run into incidents, and finds the cause of each.

docs/reference/chaos-files.md describes the rules. Times are nanoseconds on the run's clock.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from fenceline.chaos.findings.finding import UNEXPLAINED, Finding, Violation, longest
from fenceline.chaos.states import StateTracker
from fenceline.core.clock import SECOND
from fenceline.core.terminal import one_line, printable
from fenceline.diagnosis.advice import advice_for
from fenceline.diagnosis.failure import failure_at, problems_of
from fenceline.diagnosis.opening import diagnose, diagnoses_of
from fenceline.diagnosis.result_text import violations
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.intervals import Span
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Harm, Problem, Verdict

#: A fault counts as just healed for this long.
_JUST_HEALED_NS = 5 * SECOND
#: An outage counts from the sending of its first failed request, up to this long before its cause is seen.
_OUTAGE_LEAD_NS = 2 * SECOND


class _Violated(NamedTuple):
    result: CheckResult
    problem: Problem
    violation: Violation


def _violated(run: RunRecord, result: CheckResult, problem: Problem) -> _Violated:
    """The harm of an outage is the downtime that the check has counted, and not the time from its start to its end."""
    span = Span(problem.start_ns, problem.end_ns)
    failure = failure_at(run, result, problem) if result.check == "failover budget" else None
    seconds = failure.down_s(failure.counted & [span]) if failure and failure.incident else span.seconds
    return _Violated(result, problem, Violation(result.check, problem.kind, round(min(max(seconds, 0.0), 1e9), 3)))


def findings_of(run: RunRecord) -> tuple[Finding, ...]:
    """Return a finding for each incident of ``run``, in time order. Every check that failed is in at least one.

    A violation belongs to the incident before it if they overlap, or have a suspected fault in common. Once safety is
    violated, the cluster's state is arbitrary, so all later harm to availability belongs to that incident.
    """
    failed = [result for result in violations(run.judgement) if result.verdict is Verdict.FAIL]
    everything = (_violated(run, result, problem) for result in failed for problem in problems_of(run, result))
    incidents: list[list[_Violated]] = []
    for violated in sorted(everything, key=lambda each: each.problem.start_ns):
        if incidents and _follows_from(run, violated, incidents[-1]):
            incidents[-1].append(violated)
        else:
            incidents.append([violated])
    return tuple(_finding(run, incident, failed) for incident in incidents)


def _follows_from(run: RunRecord, violated: _Violated, incident: Sequence[_Violated]) -> bool:
    if not violated.violation.is_safety and any(each.violation.is_safety for each in incident):
        return True
    own = {record.begin.id for record in _suspects(run, violated)}
    return any(
        violated.problem.start_ns <= each.problem.end_ns or own & {record.begin.id for record in _suspects(run, each)}
        for each in incident
    )


def _finding(run: RunRecord, incident: list[_Violated], worst_first: list[CheckResult]) -> Finding:
    """Explain the first violation of safety, or else the first of all. The others are its consequences."""
    root = min(incident, key=lambda each: (not each.violation.is_safety, _origin_ns(each)))
    worst = min(incident, key=lambda each: worst_first.index(each.result))
    harm = [each.problem.message.rstrip(".") + "." for each in (worst if worst.violation.is_safety else root, root)]
    failure = failure_at(run, root.result, root.problem)
    cause, sentences = diagnose(failure)
    advice = advice_for(cause, diagnoses_of(failure)) if cause else None
    records = _suspects(run, root)
    roles_at = _roles_before((record.begin.t_ns for record in records), run.history.events, run.history.topology)
    return Finding(
        longest(each.violation for each in (root, *incident)),
        one_line(cause.name if cause else UNEXPLAINED),
        advice is None or advice.is_symptom,
        tuple(sorted({_describe_fault(record, roles_at[record.begin.t_ns]) for record in records})),
        tuple(map(one_line, (*dict.fromkeys(harm), *sentences))),
        tuple(tuple(map(one_line, change)) for change in advice.changes) if advice else (),
    )


def _origin_ns(violated: _Violated) -> int:
    """Return a time by which a needless fencing or move sorts before the outage that it caused."""
    return violated.problem.start_ns - (_harm(violated) is Harm.INTERRUPTION) * _OUTAGE_LEAD_NS


def _harm(violated: _Violated) -> Harm | None:
    check = violated.result.check
    return INVARIANTS[check].harm if check in INVARIANTS else None


def _suspects(run: RunRecord, violated: _Violated) -> list[FaultRecord]:
    """Return the faults that were active or just healed during a violation, or else all earlier ones.

    A violation of safety is complete when it begins, unless it is a loss of writes: those came before their fault. Any
    other may be prolonged by a later fault.
    """
    problem = violated.problem
    is_complete = violated.violation.is_safety and _harm(violated) is not Harm.DATA_LOSS
    until_ns = problem.start_ns if is_complete else problem.end_ns
    # A fault that was refused was never injected. A command that the cluster ignored was.
    earlier = [
        record
        for record in fault_records(run.history)
        if record.injected_ns is not None or (record.unconfirmed and record.unconfirmed.was_ignored)
        if record.begin.t_ns <= until_ns
    ]
    return [record for record in earlier if record.span.end_ns + _JUST_HEALED_NS >= problem.start_ns] or earlier


def _roles_before(moments_ns: Iterable[int], events: Sequence[Event], topology: Topology) -> dict[int, dict[str, str]]:
    """Return, for each of the moments, the role that each node had just before it."""
    tracker, pending = StateTracker(topology), sorted(events, key=lambda event: event.t_ns)[::-1]
    roles_at = {}
    for moment_ns in sorted(moments_ns):
        while pending and pending[-1].t_ns < moment_ns:
            tracker.add_event(pending.pop())
        roles_at[moment_ns] = _roles(tracker)
    return roles_at


def _roles(tracker: StateTracker) -> dict[str, str]:
    """Return each node's role: "active", "standby", "member" if no single node is active, or that of the topology."""
    topology = tracker.topology
    has_single_owner = any(service.active == "one" for service in topology.services.values())
    active = {node for node in topology.service_nodes if has_single_owner and tracker.role(node) == "serves"}
    roles = {name: str(node.role) for name, node in topology.nodes.items()}
    for node in topology.service_nodes:
        role = "member" if not active else "active" if node in active else "standby"
        roles[node] = role if node in topology.cluster_nodes else f"{role}-remote"
    return roles


def _describe_fault(record: FaultRecord, roles: Mapping[str, str]) -> str:
    """Return the fault's name and parameters, with roles for nodes. Of a number, only the sign is kept."""

    def describe(value: object) -> str:
        if isinstance(value, list | tuple):
            has_groups = any(isinstance(member, list | tuple) for member in value)
            return ("|" if has_groups else ",").join(sorted(set(map(describe, value))))
        return roles.get(str(value)) or "_".join(printable(str(value)).split())

    words = [record.begin.fault]
    for key, value in sorted(record.begin.params.items()):
        if isinstance(value, bool) or not isinstance(value, int | float):
            words.append(f"{key}={describe(value)}")
        elif value < 0:
            words.append(f"{key}=negative")
    return " ".join(words)
