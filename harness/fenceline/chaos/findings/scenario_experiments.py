"""Which steps a scenario's failure needs, and from which moment it was inevitable."""

from __future__ import annotations

import contextlib
import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.chaos.experiment import OutOfTime
from fenceline.chaos.findings.finding import Finding
from fenceline.chaos.findings.turning_point import latest_healing
from fenceline.chaos.outcome import Outcome
from fenceline.core.clock import SECOND
from fenceline.judge.expectations.decision import outcomes
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History, first, first_ns
from fenceline.judge.verdict import load_run
from fenceline.model.event import AnchorFired, FaultBegin, Healing, Step
from fenceline.model.verdict import Verdict

#: Two harms whose durations differ by less than this share are taken for the same.
_SAME_HARM = 0.1


def _history_of(outcome: Outcome) -> History:
    return History(*load_run(Path(outcome.folder)))


def acting_steps(history: History) -> Iterator[tuple[int, str]]:
    """Yield (number from 1, text) for each step that injected a fault or ran a command, unless it is a check.

    A fault that waited for a moment begins during a later step, which does not count for it.
    """
    number, is_check, has_acted, is_anchored = 0, False, False, False
    for event in history.events_of(Step.kind, FaultBegin.kind, AnchorFired.kind):
        if not isinstance(event, Step):
            has_acted |= isinstance(event, FaultBegin) and not is_anchored
            is_anchored |= isinstance(event, AnchorFired)
        elif event.status == "begin":
            keyword = event.text.partition(" ")[0]
            is_check, has_acted, is_anchored = keyword == "Then" or (is_check and keyword != "When"), False, False
        else:
            number += 1
            if has_acted and event.status == "passed" and not is_check:
                yield number, event.text


def failed_step(history: History) -> str | None:
    """Return the text of the first step that failed, without its keyword."""
    texts = [expectation.text for expectation, outcome in outcomes(history) if outcome.verdict is Verdict.FAIL]
    texts += [step.text for step in history.of(Step) if step.status == "failed"]
    return first(text.partition(" ")[2] for text in texts)


@dataclass
class ScenarioExperiments:
    """The experiments on the scenario whose run has ``finding``.

    Attributes:
        run: Runs it without the steps of the given numbers, and heals all faults so many seconds after the cluster was
            ready. It raises ``OutOfTime``.
        history_of: Reads the log of a run.
        notes: What ``perform`` has shown about the steps, and ``turning_point`` about the time.
        smaller: The folder and the finding of the run without the needless steps, if there are any.
    """

    finding: Finding
    run: Callable[[Sequence[int], float | None], Outcome]
    history_of: Callable[[Outcome], History] = _history_of
    notes: list[str] = field(default_factory=list)
    turning_point: str = ""
    smaller: tuple[str, Finding] | None = None

    def perform(self) -> None:
        """Run as many of the experiments as there is time for."""
        with contextlib.suppress(OutOfTime):
            self.turning_point = self._find_turning_point(self._find_idle_steps())

    def _same_in(self, outcome: Outcome) -> Finding | None:
        """Return the finding with the same cause, or with an equally long harm, since a diagnosis may be wrong."""
        harm = self.finding.violations[0]
        return first(
            finding
            for finding in outcome.all_findings
            for each in finding.violations
            if finding.repeats(self.finding)
            or (
                (each.invariant, each.kind) == (harm.invariant, harm.kind)
                and abs(each.seconds - harm.seconds) < _SAME_HARM * harm.seconds
            )
        )

    def _recurs_in(self, outcome: Outcome) -> bool:
        if self._same_in(outcome) is None:
            return False
        if self.finding.violations[0].invariant != "steps":
            return True
        return failed_step(self.history_of(outcome)) == failed_step(self.history_of(self.run((), None)))

    def _find_idle_steps(self) -> list[int]:
        """Return the numbers of the steps without which the finding recurs, and note what each run has shown."""
        steps = dict(acting_steps(self.history_of(self.run((), None))))
        if steps and self._recurs_in(self.run(list(steps), None)):
            # A step that waits for a failover fails without any fault, so each of them would seem needless.
            self.notes.append("it also fails without any fault or command, so leaving one out shows nothing")
            return []
        idle: list[int] = []
        for number, text in steps.items():
            outcome = self.run([*idle, number], None)
            if self._recurs_in(outcome):
                idle.append(number)
                self.smaller = outcome.folder, self._same_in(outcome) or self.finding
                self.notes.append(f"not needed: {text}")
            elif outcome.verdict in (Verdict.PASS, Verdict.FAIL):
                result = "fails differently" if outcome.failed else "passes"
                self.notes.append(f"needed: {text} (without it, the scenario {result})")
            else:
                self.notes.append(f"not decided: {text} (without it, the scenario is {outcome.verdict})")
        return idle

    def _find_turning_point(self, idle: Sequence[int]) -> str:
        history = self.history_of(failed := self.run(idle, None))
        faults = [record for record in fault_records(history) if record.is_written]
        if not faults:
            return ""
        last_ns = faults[-1].begin.t_ns
        end_ns = min(max(record.span.end_ns for record in faults), first_ns(history.of(Healing)), history.end_ns)
        return latest_healing(
            failed,
            math.ceil((end_ns - last_ns) / SECOND),
            lambda seconds: self.run(idle, round((last_ns - history.ready_ns) / SECOND + seconds, 9)),
            self._recurs_in,
        )
