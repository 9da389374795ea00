"""The steps of a run as the viewer lists them. All times are nanoseconds on the run's clock."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any, Literal

from fenceline.diagnosis.merged_log import filled
from fenceline.judge.expectations.decision import Outcome, outcomes
from fenceline.judge.expectations.predicates import PREDICATES, Mode
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.intervals import Span, to_ns
from fenceline.model.event import Expectation, Step
from fenceline.model.verdict import Verdict


@dataclass(frozen=True, slots=True)
class StepRow:
    """A step that began.

    Attributes:
        span: When it ran.
        detail: Why it did not pass.
        violation: When the cluster did what the step forbids, or the time in which it missed the step's deadline.
            That can be long before the step ran. None if the log does not date it.
        violation_text: The same for people, such as "violated at 8.102 s".
    """

    number: int
    text: str
    span: Span
    status: Literal["passed", "failed", "undecided"]
    detail: str = ""
    violation: Span | None = None
    violation_text: str = ""

    @property
    def label(self) -> str:
        """The number and the text."""
        return f"{self.number}. {self.text}"


def step_rows(history: History) -> list[StepRow]:
    """Return a row for each step that began. The log is opened during the first step, so that has no beginning."""
    rows: list[StepRow] = []
    start_ns, steps = history.start_ns, history.of(Step)
    for step in steps:
        if step.status == "begin":
            start_ns = step.t_ns
        else:
            rows.append(_row(history, len(rows) + 1, step, Span(start_ns, step.t_ns)))
    if steps and steps[-1].status == "begin":
        span = Span(start_ns, history.log_end_ns)
        rows.append(StepRow(len(rows) + 1, steps[-1].text, span, "undecided", "the run ended during this step"))
    return rows


def unreached_steps(facts: dict[str, Any]) -> list[str]:
    """Return the texts of the steps after the one that ended the scenario, from the ``facts`` in run.json."""
    texts = facts.get("unreached_steps")
    return list(map(str, texts)) if isinstance(texts, list) else []


def _row(history: History, number: int, end: Step, span: Span) -> StepRow:
    """Return the row of the step that ended with ``end``. The closed log decides, and not what the step had seen."""
    text = filled("{text}", end)
    unmet = [
        (expectation, outcome)
        for expectation, outcome in outcomes(history)
        if outcome.verdict is not Verdict.PASS and expectation.text == end.text and expectation.begun_ns in span
    ]
    for expectation, outcome in unmet:
        if outcome.verdict is Verdict.FAIL:
            return StepRow(number, text, span, "failed", outcome.message, *_violation(history, expectation, outcome))
    if unmet:
        return StepRow(number, text, span, "undecided", unmet[0][1].message)
    if end.status == "passed":
        return StepRow(number, text, span, "passed")
    if any(expectation.id == end.expectation for expectation, _ in outcomes(history)):
        return StepRow(number, text, span, "undecided", "it was met, but only after it had ended the scenario")
    detail = f"{end.status}: {end.error}" if end.error else str(end.status)
    return StepRow(number, text, span, "undecided" if end.status == "undecided" else "failed", detail)


def _violation(history: History, expectation: Expectation, outcome: Outcome) -> tuple[Span | None, str]:
    at_ns = outcome.observation.at_ns
    if PREDICATES[expectation.predicate].mode is Mode.EVENTUALLY:
        end_ns = expectation.t_ns
        if expectation.seconds is not None:
            end_ns = min(end_ns, expectation.since_ns + to_ns(expectation.seconds))
        return Span(expectation.since_ns, end_ns), f"not met by {history.at(end_ns)}"
    if at_ns is None or at_ns == expectation.t_ns:  # a predicate that cannot date the violation gives the step's end
        return None, ""
    return Span(at_ns, at_ns), f"violated at {history.at(at_ns)}"
