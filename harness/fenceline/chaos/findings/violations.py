"""Reduces the violations of a run to symptoms and suspected faults, which can be compared between runs.

docs/reference/chaos-files.md describes the rules. Times are nanoseconds on the run's clock.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter

from fenceline.chaos.findings.finding import EARLIER, LATER, UNCONFIRMED, Violation
from fenceline.chaos.states import StateTracker
from fenceline.core.clock import SECOND
from fenceline.core.terminal import printable
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.fault_records import FaultRecord, fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import to_ns
from fenceline.model.event import Event
from fenceline.model.topology import Topology
from fenceline.model.verdict import CheckResult, Judgement, Verdict

#: The symptom of whatever else goes wrong in a cluster that has run a service twice or has lost data.
AFTERMATH = "after a safety violation"
#: A fault counts as just healed for this long.
_JUST_HEALED_NS = 5 * SECOND
#: An outage starts at the last good reply, which may precede its fault by this much.
_OUTAGE_LEAD_NS = SECOND // 2
_TIME = re.compile(r"\b(?:at|from|to) (\d{1,9}\.\d+) s\b")
#: (pattern, replacement) for the details that differ between episodes with the same symptom, applied in this order.
_DETAILS = (
    (r"; the host caused [\d.]+ s of delay", ""),
    (r"the end of the log", "N s"),
    (r"(?<!\w)'[^']*'", "TEXT"),
    (r"\b(?:[0-9a-f]{2}:){5}[0-9a-f]{2}\b", "MAC"),
    (r"\b\d+(?:\.\d+){3}\b", "ADDRESS"),
    (r"(?<![\w.-])\d+(?:\.\d+)?(?!\w)", "N"),
    (r"\b([A-Z][A-Z-]+)(?:(?:,| and) \1(?![\w-]))+", r"\1"),  # "FAULT and FAULT", "STANDBY, STANDBY"
)


@dataclass(frozen=True)
class _Problem:
    """One of the problems that a failed check found."""

    invariant: str
    text: str
    begin_ns: int
    end_ns: int

    @property
    def is_safety(self) -> bool:
        """Whether it violates a safety invariant."""
        return self.invariant in INVARIANTS and INVARIANTS[self.invariant].safety


def violations_of(judgement: Judgement, events: Sequence[Event], topology: Topology) -> tuple[Violation, ...]:
    """Return the distinct violations of a judged run: at least one for each check that failed."""
    history = History(events, topology)
    problems = [
        problem
        for result in judgement.results
        if result.verdict is Verdict.FAIL
        for problem in _problems_of(history, result)
    ]
    # A fault that was refused was never injected. A command that the cluster ignored was.
    records = [
        record
        for record in fault_records(history)
        if record.injected_ns is not None or (record.unconfirmed and record.unconfirmed.was_ignored)
    ]
    moments_ns = [*(record.begin.t_ns for record in records), *(problem.begin_ns for problem in problems)]
    roles_at = _roles_before(moments_ns, events, topology)
    faults = [(record, _describe_fault(record, roles_at[record.begin.t_ns])) for record in records]
    titles = [record.title for record in records]
    unsafe = min((problem for problem in problems if problem.is_safety), key=attrgetter("begin_ns"), default=None)

    def violation(problem: _Problem) -> Violation:
        if unsafe and not problem.is_safety and problem.begin_ns > unsafe.begin_ns:
            return Violation(problem.invariant, AFTERMATH, _suspects(unsafe, faults))
        symptom = _symptom(problem.text, titles, roles_at[problem.begin_ns])
        return Violation(problem.invariant, symptom, _suspects(problem, faults))

    return tuple(dict.fromkeys(map(violation, problems)))


def _problems_of(history: History, result: CheckResult) -> Iterator[_Problem]:
    """Yield the problems of a failed check. Each lasts until the latest time that its text names."""
    for begin_ns, text in [(each.start_ns, each.message) for each in result.problems] or [
        (result.at_ns or history.end_ns, result.reason)
    ]:
        times_ns = (history.start_ns + to_ns(float(seconds)) for seconds in _TIME.findall(text))
        end_ns = history.end_ns if "to the end" in text else max([begin_ns, *times_ns])
        yield _Problem(result.check, text, begin_ns, end_ns)


def _suspects(problem: _Problem, faults: Sequence[tuple[FaultRecord, str]]) -> tuple[str, ...]:
    """Return the faults that may have caused ``problem``. ``faults`` has each record with its description."""
    # A safety violation is complete when it begins. Any other may be the result of a fault that prolongs it.
    onset_ns = problem.begin_ns if problem.is_safety else min(problem.end_ns, problem.begin_ns + _OUTAGE_LEAD_NS)
    earlier, current, later = set(), set(), set()
    for record, description in faults:
        if record.begin.t_ns > problem.end_ns:
            continue
        if record.begin.t_ns > onset_ns:
            later.add(LATER + description)
        elif record.span.end_ns + _JUST_HEALED_NS >= problem.begin_ns:
            current.add(description)
        else:
            earlier.add(EARLIER + description)
    return *sorted(current or earlier), *(() if problem.is_safety and current else sorted(later))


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


def _symptom(text: str, fault_titles: Iterable[str], roles: Mapping[str, str]) -> str:
    """Return the problem ``text`` without its details.

    The judge lists the active faults in some texts. They become one "FAULT", so that unrelated faults change nothing.
    """
    text = " ".join(printable(text).split())
    for title in sorted(fault_titles, key=len, reverse=True):
        text = re.sub(rf"(?<![\w-]){re.escape(title)}(?![\w-])", "FAULT", text)
    nodes = "|".join(map(re.escape, sorted(roles, key=len, reverse=True)))
    # A node's name may be part of a resource's, as in "fence-rs-01_start_0".
    text = re.sub(rf"(?<![A-Za-z0-9])(?:{nodes})(?![A-Za-z0-9])", lambda match: roles[match[0]].upper(), text)
    for pattern, replacement in _DETAILS:
        text = re.sub(pattern, replacement, text)
    return "; ".join(dict.fromkeys(text.split("; ")))
