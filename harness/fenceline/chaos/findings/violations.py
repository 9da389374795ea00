"""Reduces the violations of a run to kinds, roles and suspected faults, which can be compared between runs.

docs/reference/chaos-files.md describes the rules. Times are nanoseconds on the run's clock.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from fenceline.chaos.findings.finding import EARLIER, LATER, UNCONFIRMED, Violation
from fenceline.chaos.states import StateTracker
from fenceline.core.clock import SECOND
from fenceline.core.terminal import printable
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Judgement, Problem, Verdict

#: A fault counts as just healed for this long.
_JUST_HEALED_NS = 5 * SECOND
#: An outage starts at the last good reply, which may precede its fault by this much.
_OUTAGE_LEAD_NS = SECOND // 2


def violations_of(judgement: Judgement, events: Sequence[Event], topology: Topology) -> tuple[Violation, ...]:
    """Return the distinct violations of a judged run in time order: at least one for each check that failed.

    A violation belongs to the incident before it if they overlap, or if they have a suspected fault in common.
    """
    history = History(events, topology)
    failed = (result for result in judgement.results if result.verdict is Verdict.FAIL)
    problems = [(result.check, problem) for result in failed for problem in _problems_of(history, result)]
    problems.sort(key=lambda entry: entry[1].start_ns)
    # A fault that was refused was never injected. A command that the cluster ignored was.
    records = [
        record
        for record in fault_records(history)
        if record.injected_ns is not None or (record.unconfirmed and record.unconfirmed.was_ignored)
    ]
    moments_ns = [*(record.begin.t_ns for record in records), *(problem.start_ns for _, problem in problems)]
    roles_at = _roles_before(moments_ns, events, topology)
    faults = [(record, _describe_fault(record, roles_at[record.begin.t_ns])) for record in records]
    unsafe = next((problem for invariant, problem in problems if _is_safety(invariant)), None)
    violations: list[Violation] = []
    incident, incident_end_ns, incident_faults = 0, -1, set[int]()
    for invariant, problem in problems:
        is_safety = _is_safety(invariant)
        origin = unsafe if unsafe and not is_safety and problem.start_ns > unsafe.start_ns else problem
        suspects = _suspects(origin, faults, is_safety or origin is unsafe)
        is_aftermath = origin is not problem
        if not is_aftermath and problem.start_ns > incident_end_ns and incident_faults.isdisjoint(suspects):
            incident, incident_faults = incident + 1, set()
        incident_faults.update(suspects)
        incident_end_ns = max(incident_end_ns, problem.end_ns)
        names = tuple(sorted(set(suspects.values()), key=lambda name: (name.startswith(LATER), name)))
        roles = tuple(roles_at[problem.start_ns].get(node, "unknown") for node in problem.nodes)
        violations.append(
            Violation(invariant, problem.kind, names, problem.service or "", roles, is_aftermath, incident)
        )
    return tuple(dict.fromkeys(violations))


def _is_safety(invariant: str) -> bool:
    return invariant in INVARIANTS and INVARIANTS[invariant].safety


def _problems_of(history: History, result: CheckResult) -> tuple[Problem, ...]:
    """Return the problems of a failed check. A plug-in that does not use ``Tally`` may have listed none."""
    at_ns = result.at_ns or history.end_ns
    return result.problems or (Problem(at_ns, at_ns, result.reason),)


def _suspects(problem: Problem, faults: Sequence[tuple[FaultRecord, str]], is_safety: bool) -> dict[int, str]:
    """Return the faults that may have caused ``problem``, by their index in ``faults``: (record, description)."""
    # A safety violation is complete when it begins. Any other may be the result of a fault that prolongs it.
    onset_ns = problem.start_ns if is_safety else min(problem.end_ns, problem.start_ns + _OUTAGE_LEAD_NS)
    earlier, current, later = {}, {}, {}
    for index, (record, description) in enumerate(faults):
        if record.begin.t_ns > problem.end_ns:
            continue
        if record.begin.t_ns > onset_ns:
            later[index] = LATER + description
        elif record.span.end_ns + _JUST_HEALED_NS >= problem.start_ns:
            current[index] = description
        else:
            earlier[index] = EARLIER + description
    return current if is_safety and current else (current or earlier) | later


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
    return (UNCONFIRMED if record.unconfirmed is not None else "") + " ".join(words)
