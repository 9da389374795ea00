"""The one place that decides whether an expectation was met, and the check of a scenario's steps."""

from __future__ import annotations

import math
from dataclasses import dataclass

from fenceline.core.clock import SECOND
from fenceline.judge.check_results import Tally, judge_objective
from fenceline.judge.exemptions.downtime import counted_downtime
from fenceline.judge.expectations.predicates import PREDICATES, Mode, Observation
from fenceline.judge.timeline.history import History, first, once_per_run
from fenceline.judge.timeline.incidents import incidents
from fenceline.judge.timeline.intervals import IntervalSet, Span
from fenceline.judge.timeline.obstacles import unsurvivable_times
from fenceline.model.event import Declaration, Expectation, Step
from fenceline.model.verdict import CheckResult, Verdict


@dataclass(frozen=True, slots=True)
class Outcome:
    """The ``verdict`` on one expectation: PASS, FAIL or UNKNOWN. The ``message`` says what it counted from."""

    verdict: Verdict
    message: str
    observation: Observation


def decide(history: History, expectation: Expectation) -> Outcome:
    """Return whether ``history`` meets ``expectation``.

    Raises:
        KeyError: If there is no such predicate.
    """
    predicate = PREDICATES[expectation.predicate]
    seen = predicate.observe(history, expectation, **expectation.arguments)
    origin, detail = f'"{expectation.since}"', seen.detail and f"; {seen.detail}"
    later = expectation.later_action
    hint = later and f'. The last action was "{later}": to choose one, add `, counted from "WORDS"`'
    if seen.doubt:
        return Outcome(Verdict.UNKNOWN, f"{seen.what}: {seen.doubt}", seen)
    taken = Span(expectation.since_ns, expectation.t_ns if seen.at_ns is None else seen.at_ns)
    if predicate.mode is not Mode.EVENTUALLY:
        if seen.at_ns is None and seen.from_ns:
            watched = Span(seen.from_ns, expectation.t_ns)
            return Outcome(Verdict.PASS, f"{seen.what} (watched for {watched.seconds:.1f} s)", seen)
        if seen.at_ns is None:
            return Outcome(Verdict.PASS, f"{seen.what} (watched for {taken.seconds:.1f} s from {origin})", seen)
        is_dated = expectation.since_ns <= seen.at_ns != expectation.t_ns
        when = f"{taken.seconds:.1f}" if is_dated else f"checked {Span(taken.start_ns, expectation.t_ns).seconds:.1f}"
        return Outcome(Verdict.FAIL, f"{seen.detail} ({when} s after {origin}){hint * is_dated}", seen)
    earlier = _earlier_downtime(history, expectation)
    origin += f", counting the {earlier.seconds:.1f} s that it was down before" if earlier else ""
    seconds = taken.seconds + earlier.seconds
    if seen.at_ns is not None and (expectation.seconds is None or seconds <= expectation.seconds):
        allowed_s = math.inf if expectation.seconds is None else expectation.seconds
        verdict, remark = judge_objective(history, [*earlier, taken], allowed_s)
        return Outcome(verdict, f"{seen.what}: {seconds:.2f} s after {origin}{remark}", seen)
    if expectation.seconds is None:
        return Outcome(Verdict.FAIL, f"expected {seen.what}{detail} ({taken.seconds:.1f} s after {origin})", seen)
    verdict, remark = judge_objective(history, [*earlier, taken], expectation.seconds, seen.error_ns / SECOND)
    if seen.at_ns is not None and seconds - seen.error_ns / SECOND <= expectation.seconds:
        message = f"{seen.what}: seen {seconds:.1f} s after {origin}, but it may have been so within the "
        return Outcome(Verdict.UNKNOWN, f"{message}{expectation.seconds:g} s allowed{detail}{hint}", seen)
    result = "did not happen" if seen.at_ns is None else f"happened after {seconds:.1f} s, not"
    message = f"expected to see {seen.what}, but that {result} within {expectation.seconds:g} s of {origin}"
    message += remark + detail + hint
    return Outcome(Verdict.UNKNOWN if verdict is Verdict.PASS else verdict, message, seen)


def _earlier_downtime(history: History, expectation: Expectation) -> IntervalSet:
    """Return the downtime before the healing at which a window starts, which counts towards the service's deadline.

    Otherwise the healing of a harmless fault would restart the deadline of a slow failover. An expected outage is
    left out, and so is the time in which the faults left the service no way to run.
    """
    is_declared = any(each.invariant == "failover budget" for each in history.of(Declaration))
    is_after_healing = expectation.phase_ns is not None and expectation.phase_ns < expectation.since_ns
    service = PREDICATES[expectation.predicate].ends_phase and expectation.arguments.get("service")
    if is_declared or not (is_after_healing and service):
        return IntervalSet()
    before = Span(expectation.phase_ns or 0, expectation.since_ns)
    so_far = incidents(history, service)
    downtime = IntervalSet(span for incident in so_far for span in counted_downtime(history, incident).spans)
    return (downtime & [before]) - unsurvivable_times(history, service)


@once_per_run
def outcomes(history: History) -> list[tuple[Expectation, Outcome]]:
    """Return each expectation in the log with its outcome."""
    return [(expectation, decide(history, expectation)) for expectation in history.of(Expectation)]


def check_steps(history: History) -> CheckResult:
    """Check the scenario's expectations, and the assertions of the user's own code.

    A step gives up when the log so far fails its expectation. If the closed log meets it after all, the run is UNKNOWN,
    because the rest of the scenario did not run.
    """
    tally, steps = Tally("steps"), history.of(Step)
    for expectation, outcome in outcomes(history):
        end = first(step for step in steps if step.expectation == expectation.id)
        evidence = (end, expectation) if end and end.harm else (expectation,)
        if outcome.verdict is Verdict.FAIL:
            reason = f'"{expectation.text}" failed at {history.at(expectation.t_ns)}: {outcome.message}'
            tally.fail(expectation.t_ns, reason, *evidence, kind="failed")
        elif outcome.verdict is Verdict.UNKNOWN:
            tally.add(Verdict.UNKNOWN, expectation.t_ns, f'"{expectation.text}": {outcome.message}', *evidence)
        elif end:
            reason = f'"{expectation.text}" was met, but the evidence came after the step had ended the scenario'
            tally.add(Verdict.UNKNOWN, end.t_ns, reason, end)
    decided = {expectation.id for expectation in history.of(Expectation)}
    for step in (step for step in steps if step.expectation not in decided):
        if step.status == "failed":
            reason = f'"{step.text}" failed at {history.at(step.t_ns)}: {step.error or "no error given"}'
            tally.fail(step.t_ns, reason, step, kind="failed")
        elif step.status == "undecided":
            tally.add(Verdict.UNKNOWN, step.t_ns, f'"{step.text}": {step.error}', step)
    passed = sum(step.status == "passed" for step in steps)
    messages = [f"{passed} steps passed"] * bool(passed) + [outcome.message for _, outcome in outcomes(history)]
    return tally.result("; ".join(messages), otherwise="the run had no steps")
