"""Shrinks a failing chaos schedule to the smallest one that still does the same harm for the same cause.

The schedule is first repeated, to measure its failure rate. Then actions are removed (delta debugging), parameters are
simplified, and times are made earlier or anchored to a moment of the failover, such as "fencing starts". A change is
kept only if the failure rate is not significantly lower.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field

from fenceline.chaos.experiment import ALPHA, OutOfTime, Rate, seeded
from fenceline.chaos.findings.finding import Finding
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Action, Schedule, ScheduleError
from fenceline.core.errors import FencelineError
from fenceline.faults import FAULTS
from fenceline.faults.parameters import default_of, types_of
from fenceline.model.verdict import Verdict
from fenceline.report.stats import share_interval

#: The maximum number of runs for one candidate.
_MAX_RUNS = 12
#: A candidate is given up after this many runs that neither passed nor failed.
_MAX_UNDECIDED = 2
#: The first action is not moved before this time.
_EARLIEST_S = 2.0
#: A gap between actions is halved only while it is longer than this.
_MIN_GAP_S = 1.0

RunSchedule = Callable[[Schedule], Outcome]
#: Given a run and the index of an action, returns the moments shortly before that action, as (the moment's text, such
#: as "fencing starts", seconds before the action).
Moments = Callable[[Outcome, int], Sequence[tuple[str, float]]]


class NotReproducedError(FencelineError):
    """The schedule did not fail again, so there is nothing to shrink."""

    status = 3


@dataclass(frozen=True)
class Attempt:
    """One change that was tried, with its failure rate and the number of actions that it leaves."""

    description: str
    rate: Rate
    kept: bool
    actions: int


@dataclass
class ShrinkResult:
    """The result of shrinking.

    Attributes:
        schedule: The smallest schedule found, with a seed with which it failed.
        finding: What it showed.
        before: The failure rate of the original schedule.
        after: The failure rate of ``schedule``.
        last_failure: The outcome of the latest failing run of a schedule that was kept.
        is_minimal: Whether each of its actions was found to be needed.
        needs_several: Whether each of its actions was tried alone, and none was enough.
        broken: Why a smaller schedule could not be tested, or "".
        timed_out: Whether the time limit ended the search.
    """

    schedule: Schedule
    finding: Finding
    before: Rate
    after: Rate
    attempts: list[Attempt] = field(default_factory=list)
    last_failure: Outcome | None = None
    runs: int = 0
    is_minimal: bool = False
    needs_several: bool = False
    broken: str = ""
    timed_out: bool = False


class Shrinker:
    """Searches for a smaller failing schedule. It needs no cluster of its own.

    Args:
        run_schedule: Runs a schedule once.
        remaining_s: Returns the time that is left.
        log_progress: Receives each line of progress.
        moments: Finds moments to anchor actions to. Without it, times stay absolute.
        times: How often the original and the final schedule are repeated, each time with another seed.
        is_quick: Only remove actions and the idle time before the first. Begin with each action alone.
    """

    def __init__(
        self,
        run_schedule: RunSchedule,
        remaining_s: Callable[[], float] = lambda: math.inf,
        log_progress: Callable[[str], None] = lambda line: None,
        moments: Moments | None = None,
        times: int = 5,
        is_quick: bool = False,
    ) -> None:
        self._run_schedule = run_schedule
        self._remaining_s = remaining_s
        self._log_progress = log_progress
        self._moments = moments
        self._times, self._is_quick = times, is_quick
        self._attempts = Counter[str]()
        self._rates: dict[str, Rate] = {}
        self._result: ShrinkResult | None = None
        self._select: Callable[[Finding], bool] = lambda finding: True
        self._original: Finding | None = None
        self._last_outcome: Outcome | None = None
        #: The last failing run of each schedule, by its key.
        self._failures: dict[str, tuple[Schedule, Outcome, Finding]] = {}

    def shrink(self, schedule: Schedule, select: Callable[[Finding], bool] = lambda finding: True) -> ShrinkResult:
        """Return the smallest schedule found that repeats the first finding of ``schedule`` for which ``select`` holds.

        Raises:
            NotReproducedError: If the schedule did not fail again.
            OutOfTime: If there was no time for its first run.
        """
        self._select = select
        before = self.repeat(schedule)
        if self._original is None:
            raise NotReproducedError(
                f"that failure occurred in none of {before.runs} runs (the rate is below "
                f"{100 * share_interval(0, before.runs)[1]:.0f} %), so there is nothing to shrink; try more runs "
                "with --times"
            )
        self._log_progress(f"{self._original.violations[0].invariant} is violated in {before} runs")
        result = self._result = ShrinkResult(schedule, self._original, before, before)
        accepted = [schedule]
        changes = [self._remove_actions, self._start_earlier]
        if self._is_quick:
            changes.insert(0, self._keep_one_action)
        else:
            changes += [self._simplify_parameters, self._shorten_gaps, self._anchor_actions]
        try:
            while True:
                for change in changes:
                    for smaller in change(result):
                        result.schedule = smaller
                        accepted.append(smaller)
                    result.is_minimal |= change == self._remove_actions and not result.broken
                if self._is_confirmed(result, accepted):
                    break
        except OutOfTime:
            result.timed_out = True
            result.after = self._rates.get(result.schedule.key, before)
            self._log_progress("time limit reached: keeping the smallest schedule so far")
        result.schedule, result.last_failure, result.finding = self._failures[result.schedule.key]
        result.runs = self._attempts.total()
        return result

    def repeat(self, schedule: Schedule) -> Rate:
        """Return the failure rate of ``schedule`` in the requested number of runs, or as many as there is time for."""
        rate = self._rates.get(schedule.key, Rate(0, 0))
        undecided = 0
        while rate.runs < self._times and undecided <= _MAX_UNDECIDED:
            try:
                has_failed = self._run_once(schedule)
            except OutOfTime:
                if rate.failures and self._result is None:
                    break
                raise
            undecided = undecided + 1 if has_failed is None else 0
            rate = self._count(schedule, has_failed)
        return rate

    # Testing one candidate.

    def _run_once(self, schedule: Schedule) -> bool | None:
        """Run ``schedule`` once. Return whether the finding recurred, or None if the run decides nothing."""
        if self._remaining_s() <= 0:
            raise OutOfTime
        trial = seeded(schedule, self._attempts[schedule.key])
        try:
            outcome = self._last_outcome = self._run_schedule(trial)
        except ScheduleError:  # a simpler form of an action need not fit the topology
            if self._result is None:
                raise
            return None
        self._attempts[schedule.key] += 1
        for finding in filter(self._select, outcome.all_findings):
            self._original = self._original or finding
            if finding.repeats(self._original):
                self._failures[schedule.key] = trial, outcome, finding
                return True
        return False if outcome.verdict in (Verdict.PASS, Verdict.FAIL) else None

    def _count(self, schedule: Schedule, has_failed: bool | None) -> Rate:
        rate = self._rates.get(schedule.key, Rate(0, 0))
        if has_failed is not None:
            rate = self._rates[schedule.key] = rate + Rate(int(has_failed), 1)
        return rate

    def _still_fails(self, schedule: Schedule, description: str) -> bool:
        """Return whether ``schedule`` fails about as often as the original.

        It is run until it fails, or until so many runs without a failure would be unlikely at the original's rate.
        """
        result = self._result
        assert result is not None
        if all(action.after for action in schedule.actions) and not all(each.after for each in result.schedule.actions):
            return False  # nothing is left to bring about the moments that they wait for
        failure_share = result.before.failures / result.before.runs
        # At the original's rate, this many runs would almost certainly include a failure.
        max_runs = (
            1
            if failure_share == 1
            else min(_MAX_RUNS, math.ceil(math.log(ALPHA) / math.log(1 - min(failure_share, 0.95))))
        )
        rate, undecided = self._rates.get(schedule.key, Rate(0, 0)), 0
        while not rate.failures and rate.runs < max_runs and undecided < _MAX_UNDECIDED:
            has_failed = self._run_once(schedule)
            undecided += has_failed is None
            rate = self._count(schedule, has_failed)
        if not rate.runs and self._last_outcome and self._last_outcome.is_broken:
            result.broken = self._last_outcome.reason
        kept = rate.failures > 0 and not rate.is_lower(result.before)
        result.attempts.append(Attempt(description, rate, kept, len(schedule.actions)))
        self._log_progress(f"  {description}: {rate.failures} of {rate.runs}{': kept' if kept else ''}")
        return kept

    # Fewer actions.

    def _keep_one_action(self, result: ShrinkResult) -> Iterator[Schedule]:
        actions = result.schedule.actions
        if len(actions) == 1:
            return
        for action in sorted(actions, key=lambda each: each.fault not in result.finding.fault_names):
            # Alone, it would wait for a moment of a failover that never comes.
            timed = {} if action.after is None else {"at": _EARLIEST_S, "after": None, "delay": 0.0}
            single = result.schedule.with_actions([action.model_copy(update=timed)])
            if self._still_fails(single, f"only {action.fault}"):
                yield single
                return
        result.needs_several = not result.broken

    def _remove_actions(self, result: ShrinkResult) -> Iterator[Schedule]:
        """Delta debugging (Zeller's ddmin) over the actions. The suspected faults alone are tried first."""
        suspects = result.finding.fault_names
        smaller = result.schedule.with_actions([each for each in result.schedule.actions if each.fault in suspects])
        if 0 < len(smaller.actions) < len(result.schedule.actions) and self._still_fails(smaller, "only the suspects"):
            yield smaller
        actions, parts = list(result.schedule.actions), 2
        while len(actions) >= 2:
            size = math.ceil(len(actions) / parts)
            chunks = [actions[first : first + size] for first in range(0, len(actions), size)]
            for number, chunk in enumerate(chunks):
                rest = [action for other, part in enumerate(chunks) if other != number for action in part]
                for candidate, next_parts, mode in ((chunk, 2, "only"), (rest, max(parts - 1, 2), "without")):
                    if mode == "without" and len(chunks) == 2:
                        continue  # That is the other half, which is tried by itself.
                    fault_names = ", ".join(action.fault for action in chunk)
                    smaller = result.schedule.with_actions(candidate)
                    if self._still_fails(smaller, f"{mode} {fault_names}"):
                        yield smaller
                        actions, parts = list(candidate), next_parts
                        break
                else:
                    continue
                break
            else:
                if parts >= len(actions):
                    return
                parts = min(len(actions), parts * 2)

    # Simpler parameters.

    def _simplify_parameters(self, result: ShrinkResult) -> Iterator[Schedule]:
        for number in range(len(result.schedule.actions)):
            tried: set[str] = set()
            while True:
                untried = [
                    option for option in _simpler_forms(result.schedule.actions[number]) if option[0] not in tried
                ]
                if not untried:
                    break
                description, action = untried[0]
                tried.add(description)
                actions = list(result.schedule.actions)
                actions[number] = action
                smaller = result.schedule.with_actions(actions)
                if self._still_fails(smaller, f"{action.fault}: {description}"):
                    yield smaller

    # Earlier or anchored actions.

    def _start_earlier(self, result: ShrinkResult) -> Iterator[Schedule]:
        smaller = _moved(result.schedule, 0, _EARLIEST_S)
        if smaller is not None and self._still_fails(smaller, "all earlier"):
            yield smaller

    def _shorten_gaps(self, result: ShrinkResult) -> Iterator[Schedule]:
        """Halve each gap between two actions for as long as the schedule still fails."""
        for number in range(1, len(result.schedule.actions)):
            while True:
                gap_s, at_s = _gap_s(result.schedule, number), result.schedule.actions[number].at
                if gap_s is None or at_s is None or gap_s <= _MIN_GAP_S:
                    break
                reduction_s = max(gap_s / 2, gap_s - _MIN_GAP_S if gap_s < 2 * _MIN_GAP_S else 0)
                smaller = _moved(result.schedule, number, at_s - round(reduction_s, 1))
                if smaller is None or not self._still_fails(
                    smaller, f"{result.schedule.actions[number].fault} sooner, at {smaller.actions[number].at:g} s"
                ):
                    break
                yield smaller

    def _anchor_actions(self, result: ShrinkResult) -> Iterator[Schedule]:
        if self._moments is None:
            return
        for number, action in enumerate(result.schedule.actions):
            if action.at is None or not number:
                continue  # Before the first action there is no moment to wait for.
            for text, delay_s in self._moments(self._failures[result.schedule.key][1], number)[:2]:
                anchored = action.model_copy(update={"at": None, "after": text, "delay": round(delay_s, 2)})
                actions = list(result.schedule.actions)
                actions[number] = anchored
                smaller = result.schedule.with_actions(actions)
                if self._still_fails(smaller, f"{action.fault} {anchored.when}"):
                    yield smaller
                    break

    # The final check.

    def _is_confirmed(self, result: ShrinkResult, accepted: list[Schedule]) -> bool:
        """Repeat the final schedule, and return whether it is accepted.

        If it fails significantly less often than the original, the last change is undone and the search continues.
        """
        result.after = self.repeat(result.schedule)
        fails_as_often = result.after.failures and not result.after.is_lower(result.before)
        if len(accepted) == 1 or fails_as_often:
            return True
        self._log_progress(f"  the last change made the failure rarer ({result.after}) and is undone")
        accepted.pop()
        result.schedule = accepted[-1]
        return False


def _simpler_forms(action: Action) -> Iterator[tuple[str, Action]]:
    """Yield (description, action) for simpler forms of ``action``: defaults, rounder numbers, a shorter duration."""
    cls = FAULTS[action.fault]
    for name, value in action.parameters.items():
        if default_of(cls, name) is not None:
            remaining = {other: other_value for other, other_value in action.parameters.items() if other != name}
            yield f"{name} at its default", action.model_copy(update={"parameters": remaining})
        if isinstance(value, int | float) and not isinstance(value, bool):
            rounder = float(f"{value:.1g}")
            if rounder != value and name in types_of(cls):
                yield (
                    f"{name}={rounder:g}",
                    action.model_copy(update={"parameters": {**action.parameters, name: rounder}}),
                )
    if action.lasts is not None and action.lasts > 2:
        yield "for 2 s", action.model_copy(update={"lasts": 2.0})
        rounder = float(math.ceil(action.lasts))
        if rounder != action.lasts:
            yield f"for {rounder:g} s", action.model_copy(update={"lasts": rounder})


def _gap_s(schedule: Schedule, number: int) -> float | None:
    """Return the time between the action ``number`` and the previous one, or None if either is anchored."""
    previous, action = schedule.actions[number - 1], schedule.actions[number]
    return None if previous.at is None or action.at is None else round(action.at - previous.at, 3)


def _moved(schedule: Schedule, number: int, at_s: float) -> Schedule | None:
    """Return ``schedule`` with the action ``number`` moved to ``at_s``, and all later actions moved by as much.

    Returns:
        None if that would not make the action earlier.
    """
    action = schedule.actions[number] if schedule.actions else None
    if action is None or action.at is None or at_s >= action.at:
        return None
    shift_s = action.at - at_s
    moved = [
        other if other.at is None or index < number else other.model_copy(update={"at": round(other.at - shift_s, 1)})
        for index, other in enumerate(schedule.actions)
    ]
    return schedule.with_actions(moved)
