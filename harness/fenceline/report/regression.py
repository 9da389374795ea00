"""Finds the build since which a scenario's failover is slower.

Every earlier build is tried as the first slow one, against the builds before it. So a regression never becomes the
baseline by lasting: it ends when the failover is fast again, or when the user accepts it.

A step in one phase may vanish in the scatter of the others, so each phase is tested too.

A rank test ignores the size of a step, and so can decide nothing from one or two runs. Student's t-test can. A mean
hides a few slow runs, so after a recorded change Fisher's exact test compares their share too.
``benchmarks/regression_detection.py`` measures the effect of the constants.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import groupby
from math import inf
from statistics import fmean, median, median_low
from typing import NamedTuple

from fenceline.model.verdict import Verdict
from fenceline.report.builds import Build, Point, comparable_points
from fenceline.report.changes import Change, changes_text
from fenceline.report.history import Figures
from fenceline.report.stats import Duration, fisher_p_lower, t_test

#: A rise must exceed this share of the earlier downtime, these seconds, and the error of a build's mean.
MIN_RISE, MIN_RISE_S = 0.1, 0.05
#: The rise of a single phase must also exceed this share of the whole downtime.
_MIN_PHASE_RISE = 0.05
#: The significance levels for a build with and without a recorded change. There are many more of the latter.
ALPHA_AFTER_CHANGE, ALPHA = 0.003, 0.0006
#: Without a recorded change, a build with fewer runs gets a proportionally stricter level.
_ENOUGH_RUNS = 12
#: A rise without a recorded change may be a busy host or a rare slow path, until it has lasted this many builds.
CONFIRMING_BUILDS = 3
#: After this many fast builds in a row, another rise is another regression.
_RECOVERED_BUILDS = 5
#: The most builds on either side of a test.
_WINDOW = 20
#: The runs of one build share their host's load, so a build counts as one sample. Each run counts only for a recorded
#: change that follows fewer builds than this.
_ENOUGH_BUILDS = 4
#: An earlier build that took this many times as long as the slow ones is an outlier, whose variance would hide them.
_OUTLIER_FACTOR = 1.5
#: A run is slow if it takes this many times the earlier downtime, plus its error bound.
_SLOW_FACTOR = 1.2


@dataclass(frozen=True, slots=True)
class Regression:
    """A lasting rise of the failover time.

    Attributes:
        since: The first slow build.
        first_run: The folder of a run in that build.
        before_s: The median of the builds before it. Each build counts with the mean of its runs.
        after: The same for the latest slow builds.
        phase: (name, seconds before, seconds after) for the phase that grew most, if one did.
        phases: The same for every phase.
        changes: The differences between the first slow build and the last one that was measured before it.
        earlier_era: The era of the earlier figures if that of the later ones is another, and otherwise "".
    """

    since: Build
    first_run: str
    before_s: float
    after: Duration
    phase: tuple[str, float, float] | None
    changes: tuple[Change, ...]
    earlier_era: str = ""
    phases: tuple[tuple[str, float, float], ...] = ()

    def __str__(self) -> str:
        bound = "" if self.after.is_over else "≥ "
        rise = f" ({bound}{100 * (self.after.seconds / self.before_s - 1):+.0f} %)" if self.before_s else ""
        text = f"Slower since {self.since}: {self.before_s:.2f} -> {self.after.text()} s{rise}."
        if self.phase:
            name, before_s, after_s = self.phase
            text += f' The phase "{name}" grew from {before_s:.2f} to {bound}{after_s:.2f} s.'
        if self.earlier_era:
            text += (
                f" The earlier figure is from {self.earlier_era}, so the cause may be the upgrade, and not the cluster."
            )
        if self.changes:
            return f"{text} Changed: {changes_text(self.changes)}."
        return f"{text} No change of a package or of the topology was recorded."


class _Sample(NamedTuple):
    """The ``runs`` of a build that count, their mean downtime, and the changes since the previous sample."""

    build: Build
    runs: list[Figures]
    mean_s: float
    changes: tuple[Change, ...]
    #: The seconds of each run that are tested, if they are not its downtime.
    phase_s: tuple[float, ...] = ()

    def of_phase(self, name: str) -> _Sample:
        """Return the sample with the times of one phase."""
        seconds = tuple(dict(run.phases).get(name, 0.0) for run in self.runs)
        return self._replace(mean_s=fmean(seconds), phase_s=seconds)


def undecided_text(points: Sequence[Point]) -> str:
    """Return a sentence if the last of ``points`` looks slower, but follows too few builds to tell. Otherwise ""."""
    samples = _samples(comparable_points(points))
    if not 1 < len(samples) <= _ENOUGH_BUILDS or samples[-1].build != points[-1].build:
        return ""
    *earlier, last = samples
    levels = [("the downtime", _level_s(earlier), last.mean_s)]
    levels += [
        (f'the phase "{name}"', _phase_level_s(earlier, name), _phase_level_s([last], name))
        for name in _phase_names([last])
    ]
    name, before_s, after_s = max(levels, key=lambda level: level[2] - level[1])
    if after_s - before_s <= max(MIN_RISE * levels[0][1], MIN_RISE_S):
        return ""
    builds = f"{len(earlier)} earlier build{'s' * (len(earlier) > 1)}"
    return f"The history ({builds}) is too short to decide: {name} grew from {before_s:.2f} to {after_s:.2f} s."


def find_regression(points: Sequence[Point]) -> Regression | None:
    """Return the regression that lasts until the last of ``points``. Of several, return the most certain.

    A CI job runs a scenario once for a push, and many times at night. The noise of the single runs would hide steps
    and raise false flags. So a single run counts only until the next build with repeats.

    The builds of the latest era are tested alone first, because the step at its start would hide theirs.
    """
    comparable = comparable_points(points)
    if len(comparable) < len(points) and (regression := find_regression(comparable)):
        return regression
    samples, repeated = _samples(points), _samples(points, min_runs=2)
    if len(repeated) < _ENOUGH_BUILDS or repeated[-1].build < samples[-_WINDOW:][0].build:
        return _find(samples, 1)
    return _find(repeated, 1) or _find(samples, sum(sample.build <= repeated[-1].build for sample in samples))


def _find(samples: list[_Sample], first_start: int) -> Regression | None:
    """Return the most certain regression that begins at the index ``first_start`` or later."""
    names = _phase_names(samples[-CONFIRMING_BUILDS:])
    # The phases share one significance level (Bonferroni).
    steps = list(_steps(samples, first_start, 1))
    if not steps and len(names) > 1:
        for name in names:
            steps += _steps([sample.of_phase(name) for sample in samples], first_start, len(names))
    if not steps:
        return None
    _, start, builds = min(steps, key=lambda step: step[0])
    before = [sample for sample in samples if sample.build in builds]
    first, recent = samples[start], samples[start:][-CONFIRMING_BUILDS:]
    levels = tuple(
        (name, _phase_level_s(before, name), _phase_level_s(recent, name)) for name in _phase_names([*recent, *before])
    )
    phases = [phase for phase in levels if phase[2] > phase[1]]
    eras = {run.era for run in _runs([*before, *recent])}
    return Regression(
        since=first.build,
        first_run=first.runs[0].folder,
        before_s=_level_s(before),
        after=Duration(_level_s(recent), all(run.failover and run.failover.is_over for run in _runs(recent))),
        phase=max(phases, key=lambda phase: phase[2] - phase[1], default=None),
        phases=levels,
        changes=first.changes,
        earlier_era=max(eras) if len(eras) > 1 else "",
    )


def _steps(samples: list[_Sample], first_start: int, tests: int) -> Iterator[tuple[float, int, set[Build]]]:
    """Yield (p-value by significance level, index, builds of the baseline) for each significant rise."""
    for start in range(first_start, len(samples)):
        earlier = samples[max(start - _WINDOW, 0) : start]
        if not (samples[start].changes or _may_be_slower(earlier, samples[max(start, len(samples) - _WINDOW) :])):
            continue
        for before in _baselines(earlier):
            p_value = min(_p_slower(before, samples[start:]), _p_more_slow_runs(before, samples[start:]))
            if (share := tests * p_value / _alpha(samples[start])) < 1:
                yield share, start, {sample.build for sample in before}


def _may_be_slower(earlier: list[_Sample], after: list[_Sample]) -> bool:
    """Return whether ``after`` has risen enough over the fastest of ``earlier``. Most of a long history has not."""
    fastest_s = min((sample.mean_s for sample in earlier), default=inf)
    return _latest_level_s(after) > fastest_s + max(MIN_RISE * fastest_s, MIN_RISE_S)


def _phase_names(samples: Sequence[_Sample]) -> list[str]:
    return list(dict.fromkeys(name for run in _runs(samples) for name, _ in run.phases))


def _samples(points: Sequence[Point], min_runs: int = 1) -> list[_Sample]:
    """Return the builds that measured a downtime, from the last accepted regression on."""
    samples: list[_Sample] = []
    changes: tuple[Change, ...] = ()
    for point in points:
        changes += point.changes
        usual_s = _level_s(samples[-CONFIRMING_BUILDS:]) if samples else 0.0
        if any(run.is_accepted for run in point.runs):
            samples = []
        if len(point.runs) >= min_runs and (runs := [run for run in point.runs if _counts(run, usual_s)]):
            samples.append(_Sample(point.build, runs, fmean([run.downtime_s for run in runs]), changes))
            changes = ()
    return samples


def _counts(run: Figures, usual_s: float) -> bool:
    """A run that failed or gave a lower bound may have ended early, so it cannot show that failover became faster."""
    if run.failover is None or run.verdict in (Verdict.BROKEN, Verdict.INVALID):
        return False
    is_complete = run.verdict == Verdict.PASS and run.failover.is_over
    return is_complete or run.downtime_s >= usual_s


def _baselines(earlier: list[_Sample]) -> Iterator[list[_Sample]]:
    """Yield the ``earlier`` builds, and those since the failover may have become faster: by a change, or visibly."""
    finished = [sample for sample in earlier if all(run.failover and run.failover.is_over for run in sample.runs)]
    if finished:
        yield finished
    last_change = max((index for index, sample in enumerate(finished) if sample.changes), default=0)
    means_s = [sample.mean_s for sample in finished]
    old_s, new_s = means_s[:last_change], means_s[last_change:]
    # Without a clear drop, a few builds that were fast by chance would make the usual ones look slow.
    is_faster = old_s and len(new_s) >= CONFIRMING_BUILDS and fmean(new_s) < fmean(old_s)
    is_far_faster = (
        len(old_s) >= _ENOUGH_BUILDS
        and len(_runs(finished[last_change:])) >= _ENOUGH_RUNS
        and min(old_s) > (1 + MIN_RISE) * max(new_s)
    )
    if is_far_faster or (is_faster and t_test(new_s, old_s) < ALPHA_AFTER_CHANGE):
        yield finished[last_change:]
    for drop in range(CONFIRMING_BUILDS, len(finished) - _RECOVERED_BUILDS + 1):
        if min(means_s[:drop]) > (1 + MIN_RISE) * max(means_s[drop:]):
            yield finished[drop:]


def _p_slower(before: list[_Sample], after: list[_Sample]) -> float:
    """Return the p-value for "``after`` was slower at first and still is", or 1 if the rise is small or unconfirmed."""
    before_s, after_s = _level_s(before), _latest_level_s(after)
    is_unconfirmed = not after[0].changes and len(after) < CONFIRMING_BUILDS
    if is_unconfirmed or after_s <= before_s + MIN_RISE * before_s:
        return 1.0
    error_s = median(run.plus_minus / len(sample.runs) ** 0.5 for sample in before for run in sample.runs)
    whole_s = median(run.downtime_s for run in _runs(before)) if before[0].phase_s else 0.0
    rise_s = max(MIN_RISE * before_s, MIN_RISE_S, error_s, _MIN_PHASE_RISE * whole_s)
    is_slow = after_s > before_s + rise_s
    # Half of the rise is enough in between, so that noise does not end the flag.
    if not is_slow or not _lasts([sample.mean_s > before_s + rise_s / 2 for sample in after]):
        return 1.0
    limit_s = _OUTLIER_FACTOR * max(_level_s(after[:_WINDOW]), before_s)
    usual = [sample for sample in before if sample.mean_s <= limit_s]

    def values(samples: list[_Sample]) -> list[float]:
        if len(usual) >= _ENOUGH_BUILDS or not after[0].changes:
            return [sample.mean_s for sample in samples]
        return [each for sample in samples for each in sample.phase_s or (run.downtime_s for run in sample.runs)]

    # A build that is slower still adds variance. It is capped, so that it does not take the flag away.
    slow_s = values(after[:_WINDOW])
    cap_s = median_low(slow_s) + rise_s
    return t_test(values(usual), [min(seconds, cap_s) for seconds in slow_s])


def _p_more_slow_runs(before: list[_Sample], after: list[_Sample]) -> float:
    """Return the p-value for "since a recorded change, more runs are slow", or 1 if that has not lasted."""
    limit_s = _SLOW_FACTOR * _level_s(before) + MIN_RISE_S

    def slow(samples: list[_Sample]) -> list[bool]:
        return [run.downtime_s - run.plus_minus > limit_s for run in _runs(samples)]

    if not after[0].changes or after[0].phase_s or not _lasts([any(slow([sample])) for sample in after]):
        return 1.0
    old, new = slow(before), slow(after[:_WINDOW])
    return fisher_p_lower(sum(old), len(old), sum(new), len(new))


def _lasts(are_slow: list[bool]) -> bool:
    """Return whether the first and the last build ``are_slow``, and the builds in between do not recover."""
    stays = all(is_slow or len(list(stretch)) < _RECOVERED_BUILDS for is_slow, stretch in groupby(are_slow))
    return are_slow[0] and are_slow[-1] and stays


def _alpha(first: _Sample) -> float:
    """Timers make single downtimes cluster, which misleads the t-test. A mean of more runs is closer to normal."""
    return ALPHA_AFTER_CHANGE if first.changes else ALPHA * min(len(first.runs) / _ENOUGH_RUNS, 1)


def _level_s(samples: Sequence[_Sample]) -> float:
    return median(sample.mean_s for sample in samples)


def _latest_level_s(samples: Sequence[_Sample]) -> float:
    return min(_level_s(samples[-CONFIRMING_BUILDS:]), _level_s(samples[-_WINDOW:]))


def _phase_level_s(samples: Sequence[_Sample], name: str) -> float:
    """The same statistic as ``_level_s``. The median of the runs would miss a rise in a minority of them."""
    return _level_s([sample.of_phase(name) for sample in samples])


def _runs(samples: Sequence[_Sample]) -> list[Figures]:
    return [run for sample in samples for run in sample.runs]
