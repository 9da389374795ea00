"""The one failure of a run that gets explained, with the evidence around it."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from functools import cached_property

from fenceline.core.clock import SECOND
from fenceline.diagnosis.merged_log import fault_text
from fenceline.diagnosis.new_lines import NewLines, mentions
from fenceline.diagnosis.node_settings import NodeSettings
from fenceline.diagnosis.result_text import violations, worst_failover
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.expectations.decision import outcomes
from fenceline.judge.expectations.predicates import PREDICATES, Mode
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.fault_records import COMMAND, FaultRecord, fault_records
from fenceline.judge.timeline.history import History, first, first_ns
from fenceline.judge.timeline.intervals import FOREVER, IntervalSet, Span
from fenceline.judge.timeline.resources import ownership_keys
from fenceline.model.event import Decision, Healing, LoggedLine, Ready, Step
from fenceline.model.verdict import CheckResult, Harm, Incident, Problem, Verdict

MAX_FAULTS = 4
#: How far back an account looks if no fault precedes the violation.
_LOOKBACK_NS = 30 * SECOND
#: The cluster logs the end of an operation up to this long after Fenceline has seen its effect.
REPORT_DELAY_NS = SECOND // 2
_MAX_QUOTE_LENGTH, _QUOTED_END_LENGTH = 190, 60
#: If such a step's event comes late, the cluster's waits explain that. Other harms have their cause at the deadline.
TIMED_HARMS = (Harm.DOWNTIME, Harm.NO_FENCING, Harm.PLACEMENT)


@dataclass
class Failure:
    """A ``problem`` in ``run``, and what it means. ``harm`` is None for a check that does not say, such as a user's.

    ``end_ns`` is the end of the period that can explain the problem, and ``incident`` the downtime that it is about.
    With ``is_error``, the harm is that requests failed at the end of that period, and not for how long.
    ``exempt`` is the downtime that the check did not count, and that therefore cannot be the cause.
    ``awaited`` is the time that a step's event took, if it came after the deadline and no outage accounts for that.
    """

    run: RunRecord
    harm: Harm | None
    problem: Problem
    end_ns: int
    incident: Incident | None = None
    is_error: bool = False
    exempt: tuple[Span, ...] = ()
    awaited: Span | None = None

    @property
    def history(self) -> History:
        """The run's events."""
        return self.run.history

    @cached_property
    def service(self) -> str:
        """The service that was harmed. If the check names none, the service of the scenario."""
        names = [self.incident and self.incident.service, self.problem.service]
        names += [str(event.service) for event in self.history.of(Ready)]
        services = self.history.topology.services
        return next((name for name in (*names, *services) if name and name in services), "")

    @property
    def service_terms(self) -> list[str]:
        """The names by which log lines may refer to the service."""
        service = self.history.topology.services.get(self.service)
        return [self.service, service.daemon.name] if service and service.daemon else [self.service]

    @cached_property
    def faults(self) -> list[FaultRecord]:
        """The faults up to the end. Of many, those that the cluster may be reacting to."""
        earlier = [record for record in fault_records(self.history) if record.begin.t_ns <= self.end_ns]
        if len(earlier) <= MAX_FAULTS:
            return earlier
        active = {id(cause.record) for cause in causes_of(self.history).during(Span(self.start_ns, self.end_ns))}
        return [record for record in earlier if id(record) in active][-MAX_FAULTS:] or earlier[-1:]

    @property
    def start_ns(self) -> int:
        """When the harm began."""
        return self.incident.start_ns if self.incident else self.problem.start_ns

    @cached_property
    def span(self) -> Span:
        """The period that can explain the failure, from the first of its faults."""
        history = self.history
        earliest_ns = history.ready_ns if self.start_ns > history.ready_ns else history.start_ns
        start_ns = self.faults[0].begin.t_ns if self.faults else max(earliest_ns, self.start_ns - _LOOKBACK_NS)
        end_ns = max(self.end_ns, self.awaited.end_ns) if self.awaited else self.end_ns
        return Span(min(start_ns, self.start_ns), end_ns + REPORT_DELAY_NS)

    @cached_property
    def outage(self) -> Span:
        """The span of the incident, or else the ``awaited`` time, or else the span of the whole failure."""
        return Span(self.incident.start_ns, self.end_ns) if self.incident else self.awaited or self.span

    @cached_property
    def counted(self) -> IntervalSet:
        """When requests failed in the incident, without the exempt times. Without an incident it is ``outage``."""
        spans = map(self.history.span_of, self.incident.outages if self.incident else ())
        return (IntervalSet(spans) or IntervalSet([self.outage])) - IntervalSet(self.exempt)

    @cached_property
    def downtime(self) -> IntervalSet:
        """The ``counted`` times that can explain the failure."""
        return self.counted & [self.outage]

    def down_s(self, times: IntervalSet) -> float:
        """Return the seconds of downtime within ``times``. A degraded period counts with its failing share."""
        if self.incident is None or not self.incident.outages:
            return times.seconds
        parts = self.incident.outages
        shares = ((times & [self.history.span_of(part)]).seconds * part.failed_share for part in parts)
        return sum(min(share_s, part.seconds) for share_s, part in zip(shares, parts, strict=True))

    @cached_property
    def old_owner(self) -> str | None:
        """The node that had the service before the failure."""
        if self.harm is Harm.TWO_OWNERS:  # earlier faults may have moved the service
            return self.owner_at(self.problem.start_ns - REPORT_DELAY_NS)
        return self.owner_at(self.outage.start_ns)

    def owner_at(self, t_ns: int) -> str | None:
        """Return the node that was the last to acquire the service until ``t_ns``, or None."""
        keys = ownership_keys(self.history.topology, self.service) if self.service else []
        earlier = [held for held in self.history.held_any(keys) if held.span.start_ns <= t_ns]
        return max(earlier, key=lambda held: (t_ns in held.span, held.span.start_ns)).node if earlier else None

    @cached_property
    def settings(self) -> NodeSettings:
        """The nodes' configuration at the end of the run."""
        return NodeSettings(self.run.folder, self.history.topology.service_nodes)

    @cached_property
    def new_lines(self) -> NewLines:
        """The log lines that the healthy part of the run did not have."""
        return NewLines(self.run, min(self.history.first_fault_ns, self.span.start_ns))

    def decisions(self, kind: str, span: Span | None = None) -> list[Decision]:
        """Return the stack's decisions of ``kind`` during ``span``, by default during the whole failure."""
        return [event for event in self.run.decisions if event.kind == kind and event.t_ns in (span or self.span)]

    def logged(self, pattern: str, node: str | None = None, span: Span | None = None) -> list[LoggedLine]:
        """Return the lines of ``node``, or of any node, in which the regular expression ``pattern`` occurs."""
        lines = (line for line in self.run.lines if line.t_ns in (span or self.span) and node in (None, line.node))
        return [line for line in lines if re.search(pattern, line.line)]

    def second_owner(self, promotion: str) -> Iterator[tuple[LoggedLine, str]]:
        """Yield the line that made the second of two owners, and the first owner. ``promotion`` is its pattern."""
        owners = self.problem.nodes
        lines = self.logged(promotion, span=Span(self.span.start_ns, self.problem.start_ns + REPORT_DELAY_NS))
        for line in [line for line in lines if not owners or line.node in owners][-1:]:
            if other := first(node for node in (*owners, self.old_owner) if node and node != line.node):
                yield line, other

    def complaint(self, span: Span, node: str | None, terms: Collection[str] = ()) -> str:
        """Return a clause that quotes the most telling new line (see ``NewLines.ranked``), or "".

        If there are ``terms``, the line must come from one of them or name it. Any other may be about something else.
        """
        lines = self.new_lines.ranked(span, node, terms)
        return cited(first(line for line in lines if not terms or mentions(f"{line.source} {line.line}", terms)))

    def faults_until(self, t_ns: int) -> list[FaultRecord]:
        """Return the faults that began until ``t_ns``."""
        return [record for record in self.faults if record.begin.t_ns <= t_ns + REPORT_DELAY_NS]

    def suspects(self, span: Span, nodes: Collection[str | None]) -> list[FaultRecord]:
        """Return the faults that can account for a harm on ``nodes`` during ``span``.

        Of several, those count that did not hit only other nodes, and that were not healed early in ``span``. The
        harm of a one-off fault, such as a kill, outlasts its healing.
        """
        records = self.faults_until(span.start_ns)
        if len(records) > 1:
            lasting = (
                record
                for record in records
                if (record.healed_ns or FOREVER) > (span.start_ns if record.begin.once else span.scaled(0.5).end_ns)
            )
            records = [record for record in lasting if self.may_have_hit(record, nodes)]
        return records

    def fault_behind(self, span: Span, nodes: Collection[str | None]) -> FaultRecord | None:
        """Return the only one of the ``suspects``, or None."""
        records = self.suspects(span, nodes)
        return records[0] if len(records) == 1 else None

    def faults_at(self, t_ns: int) -> list[FaultRecord]:
        """Return the faults to which the cluster may be reacting at ``t_ns``, or else all that began before."""
        earlier = [record for record in self.faults if record.begin.t_ns <= t_ns]
        active = {id(cause.record) for cause in causes_of(self.history).active_at(t_ns)}
        return [record for record in earlier if id(record) in active] or earlier

    def may_have_hit(self, record: FaultRecord, nodes: Collection[str | None]) -> bool:
        """Return whether a fault had one of ``nodes`` as a target, or had none, as a fault of a whole network."""
        hit = self.nodes_hit_by(record)
        return not hit or not hit.isdisjoint(nodes)

    def nodes_hit_by(self, record: FaultRecord) -> set[str]:
        """Return the targets of a fault, or the node on which a command ran."""
        return {*record.begin.targets, *filter(None, [record.begin.params.get("node")])}

    def fault_name(self, record: FaultRecord | None) -> str:
        """Return a noun phrase for a fault, in the words of the step that injected it."""
        if record is None:
            return "the failure"
        if record.begin.fault == COMMAND:
            command, node = map(record.begin.params.get, ("command", "node"))
            return f"the command `{shortened(str(command))}`" + (f" on {node}" if node else "")
        begun = [step for step in self.history.of(Step) if step.status == "begin" and step.t_ns <= record.begin.t_ns]
        order = {id(event): index for index, event in enumerate(self.history.events_of("step", "fault.begin"))}
        # In virtual time the next step may begin at the same instant.
        step = first(step for step in reversed(begun) if order[id(step)] < order[id(record.begin)])
        is_prompt = step and record.begin.t_ns - step.t_ns < SECOND and not record.begin.is_generated
        return f"the fault ({step.text.partition(' ')[2] if step and is_prompt else fault_text(record.begin)})"


def shortened(text: str) -> str:
    """Return ``text`` on one line, and short enough to be quoted in a sentence. Its end often has the reason."""
    text = " ".join(text.split())
    if len(text) <= _MAX_QUOTE_LENGTH:
        return text
    head = textwrap.shorten(text, _MAX_QUOTE_LENGTH - _QUOTED_END_LENGTH, placeholder=" ...")
    return f"{head} {text[-_QUOTED_END_LENGTH:].split(' ', 1)[-1]}"


def cited(line: LoggedLine | None) -> str:
    """Return a clause such as '; nginx on rs-02 logged "..."' for a log ``line``, or "" for None."""
    if line is None:
        return ""
    return f'; {line.source} on {line.node} logged "{shortened(line.line.partition(" | ")[0])}"'


def failure_of(run: RunRecord) -> Failure | None:
    """Return the first violation in ``run``, or else its longest failover, or None."""
    history = run.history
    if not (violated := violations(run.judgement)):
        if (longest := worst_failover(run.judgement)) is None:
            return None
        span = history.span_of(longest)
        return Failure(run, Harm.DOWNTIME, Problem(span.start_ns, span.end_ns, ""), span.end_ns, longest)
    return failure_at(run, violated[0], problems_of(run, violated[0])[0])


def problems_of(run: RunRecord, result: CheckResult) -> tuple[Problem, ...]:
    """Return the problems of a failed check. A plug-in that does not use ``Tally`` may have listed none."""
    at_ns = result.at_ns or run.history.end_ns
    return result.problems or (Problem(at_ns, at_ns, result.reason),)


def failure_at(run: RunRecord, result: CheckResult, problem: Problem) -> Failure:
    """Return the failure for one ``problem`` of the violated check ``result``."""
    history, at_ns = run.history, problem.start_ns
    seen_ns = _first_evidence_ns(history, problem) if result.check == "steps" else None
    harm = _harm_of(result) or _observed_harm(run, problem)
    incident = _incident_of(run, result, problem) if harm is Harm.DOWNTIME else None
    awaited = _awaited(history, problem) if result.check == "steps" else None
    # The service may answer for a part of the wait, as it does on a node that has only lost its cluster software.
    if awaited and not (incident and _is_down_throughout(history, incident, awaited)):
        return Failure(run, harm, problem, awaited.end_ns if harm in TIMED_HARMS else at_ns, awaited=awaited)
    if incident:
        if seen_ns is not None and seen_ns in history.span_of(incident):  # whatever came later cannot be the cause
            return Failure(run, harm, problem, seen_ns + SECOND // 5, incident, is_error=True)
        healing_ns = first_ns(event for event in history.of(Healing) if event.t_ns > incident.start_ns)
        uses = (use for use in result.exemptions if use.service in (None, incident.service))
        exempt = tuple(Span(use.start_ns, use.end_ns) for use in uses)
        return Failure(run, harm, problem, min(history.span_of(incident).end_ns, healing_ns), incident, exempt=exempt)
    if harm is Harm.NO_FENCING and result.check in INVARIANTS:  # dated by the loss of the node
        return Failure(run, harm, problem, max(at_ns, min(first_ns(history.of(Healing)), history.end_ns)))
    # A lost write is dated by its acknowledgement, but was lost at some time before the client read it back.
    is_safety = result.check in INVARIANTS and INVARIANTS[result.check].safety
    evidence_ns = (entry["t_ns"] for entry in result.evidence if entry["source"] == "client" or not is_safety)
    # The evidence is that of all the check's problems.
    next_ns = min((other.start_ns for other in result.problems if other.start_ns > problem.end_ns), default=FOREVER)
    own_ns = (t_ns for t_ns in evidence_ns if t_ns < next_ns or harm is Harm.DATA_LOSS)
    return Failure(run, harm, problem, max([at_ns, *own_ns]))


def _first_evidence_ns(history: History, problem: Problem) -> int | None:
    """Return when something happened that a step has forbidden, if that was before the step failed."""
    return first(
        at_ns
        for expectation, outcome in outcomes(history)
        if expectation.t_ns == problem.start_ns and outcome.verdict is Verdict.FAIL
        if PREDICATES[expectation.predicate].mode is not Mode.EVENTUALLY
        if (at_ns := outcome.observation.at_ns or FOREVER) < expectation.t_ns
    )


def _awaited(history: History, problem: Problem) -> Span | None:
    """Return the time until a step's event, if that came after its deadline, but before the healing."""
    healing_ns = first_ns(event for event in history.of(Healing) if event.t_ns >= problem.start_ns)
    return first(
        Span(expectation.since_ns, at_ns)
        for expectation, outcome in outcomes(history)
        if expectation.t_ns == problem.start_ns and outcome.verdict is Verdict.FAIL
        if PREDICATES[expectation.predicate].mode is Mode.EVENTUALLY and expectation.seconds is not None
        if expectation.since_ns < (at_ns := outcome.observation.at_ns or FOREVER) < healing_ns
    )


def _is_down_throughout(history: History, incident: Incident, span: Span) -> bool:
    down = history.span_of(incident).widened(SECOND, SECOND)
    return span.start_ns in down and span.end_ns in down


def _harm_of(result: CheckResult) -> Harm | None:
    if result.check in INVARIANTS:
        return INVARIANTS[result.check].harm
    return first(harm for entry in result.evidence[:1] for harm in Harm if entry["data"].get("harm") == harm)


def _observed_harm(run: RunRecord, problem: Problem) -> Harm | None:
    """Return what was wrong with the cluster when a check failed that does not say what it means."""
    history, at_ns = run.history, problem.start_ns
    for name, service in history.topology.services.items():
        if service.active != "one":
            continue
        for key in ownership_keys(history.topology, name):
            if len({held.node for held in history.while_running(history.held(key)) if at_ns in held.span}) > 1:
                return Harm.TWO_OWNERS
    is_down = any(at_ns in history.span_of(incident) for incident in run.judgement.incidents)
    return Harm.DOWNTIME if is_down else None


def _incident_of(run: RunRecord, result: CheckResult, problem: Problem) -> Incident | None:
    """Return the incident during ``problem``. A step may also complain of one that is over."""
    earlier = [
        incident
        for incident in run.judgement.incidents
        if problem.service in (None, incident.service) and incident.start_ns <= problem.start_ns + SECOND
    ]
    current = [incident for incident in earlier if run.history.span_of(incident).end_ns >= problem.start_ns]
    candidates = current or ([] if result.check in INVARIANTS else earlier)
    return max(candidates, key=lambda incident: incident.seconds, default=None)
