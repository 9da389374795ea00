"""Compares the failover times of two sets of runs, by effect size and by a rank test.

A changed median means little for five runs, and a small p-value says little about what an operator notices. So a set
counts as slower only if the difference is unlikely to be chance, holds for most pairs of runs, and exceeds the
measurement error.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from statistics import median

from fenceline.report.history import Figures, Series, by_series
from fenceline.report.stats import Distribution, cliffs_delta, distribution, rank_test

ALPHA = 0.05
EFFECT = 0.33  # the Cliff's delta from which an effect is usually called medium
#: The smallest relevant change of a median in virtual time, where figures have no error. A smaller change is only a few
#: system calls, at 10 us each.
VIRTUAL_RESOLUTION_S = 0.0005
MIN_RUNS = 4  # fewer cannot reach ALPHA: with 3 against 3, the most extreme order has p = 0.05


@dataclass(frozen=True, slots=True)
class Comparison:
    """The comparison of one scenario in two sets of runs.

    Attributes:
        delta: Cliff's delta, from -1 to 1. It is positive if the second set is slower.
        p_slower: The p-value of the rank test for "the second set is slower".
        answer: "slower", "faster", "same" or "too few".
        changed: The packages whose versions differ.
        left_out: For each set, the number of runs that were ignored because they had older versions.
        phases: (name, median before, median after), in seconds, for each phase of the longest outage that changed by
            more than the error bound.
    """

    series: Series
    before: Distribution | None
    after: Distribution | None
    delta: float
    p_slower: float
    answer: str
    failed_before: int
    failed_after: int
    changed: tuple[str, ...] = ()
    left_out: tuple[int, int] = (0, 0)
    phases: tuple[tuple[str, float, float], ...] = ()


def compare(
    before: Iterable[Figures],
    after: Iterable[Figures],
    alpha: float = ALPHA,
    effect: float = EFFECT,
    any_host: bool = False,
) -> list[Comparison]:
    """Compare each scenario that both sets ran on the same host, or on any host with ``any_host``.

    Only runs that passed and had an outage count, because other runs have no failover time. Of each set, only the runs
    with its newest software count, because a mix of versions represents neither.
    """
    old, new = _newest(before, any_host), _newest(after, any_host)
    comparisons = []
    for series in old:
        if series not in new:
            continue
        (old_runs, left_before), (new_runs, left_after) = old[series], new[series]
        comparisons.append(
            replace(
                _compare(series, old_runs, new_runs, alpha, effect),
                left_out=(left_before, left_after),
                changed=_changed_versions(old_runs[-1].versions, new_runs[-1].versions),
            )
        )
    return comparisons


def _newest(all_runs: Iterable[Figures], any_host: bool) -> dict[Series, tuple[list[Figures], int]]:
    """Return, for each scenario, the runs with the same software as its last run and the number of other runs."""
    by_scenario: dict[Series, list[Figures]] = {}
    for runs in by_series(all_runs).values():
        key = replace(runs[0].series.without_software, host="") if any_host else runs[0].series.without_software
        by_scenario.setdefault(key, []).extend(runs)
    chosen = {}
    for key, runs in by_scenario.items():
        last = max(runs, key=lambda run: run.begun).series.software
        kept = [run for run in runs if run.series.software == last]
        chosen[key] = kept, len(runs) - len(kept)
    return chosen


def _changed_versions(old: dict[str, object], new: dict[str, object]) -> tuple[str, ...]:
    return tuple(
        f"{name} {old[name]} -> {new[name]}"
        for name in sorted(old.keys() & new.keys())
        if name != "image" and old[name] != new[name]
    )


def _compare(series: Series, old: list[Figures], new: list[Figures], alpha: float, effect: float) -> Comparison:
    old_runs, new_runs = _passed(old), _passed(new)
    failed = sum(run.verdict != "PASS" for run in old), sum(run.verdict != "PASS" for run in new)
    old_times, new_times = [run.outage for run in old_runs], [run.outage for run in new_runs]
    first = distribution(old_times) if old_times else None
    second = distribution(new_times) if new_times else None
    if len(old_times) < MIN_RUNS or len(new_times) < MIN_RUNS:
        return Comparison(
            series,
            first,
            second,
            cliffs_delta(old_times, new_times) if old_times and new_times else 0.0,
            1.0,
            "too few",
            *failed,
        )
    delta, p_slower, p_faster = (
        cliffs_delta(old_times, new_times),
        rank_test(old_times, new_times),
        rank_test(new_times, old_times),
    )
    error_s = VIRTUAL_RESOLUTION_S if series.is_virtual else max(run.plus_minus for run in (*old_runs, *new_runs))
    assert first is not None and second is not None
    exceeds_error = abs(second.median - first.median) > error_s
    answer = "same"
    if exceeds_error and p_slower < alpha and delta >= effect:
        answer = "slower"
    elif exceeds_error and p_faster < alpha and delta <= -effect:
        answer = "faster"
    phases = _changed_phases(old_runs, new_runs, error_s) if answer != "same" else ()
    return Comparison(series, first, second, delta, p_slower, answer, *failed, phases=phases)


def _changed_phases(
    old_runs: list[Figures], new_runs: list[Figures], error_s: float
) -> tuple[tuple[str, float, float], ...]:
    """Return the phases whose median changed by more than ``error_s``. A missing phase counts as zero seconds."""
    names = dict.fromkeys(name for run in (*old_runs, *new_runs) for name, _ in run.phases)
    medians = [
        {name: median(dict(run.phases).get(name, 0.0) for run in runs) for name in names}
        for runs in (old_runs, new_runs)
    ]
    return tuple(
        (name, before, medians[1][name])
        for name, before in medians[0].items()
        if abs(medians[1][name] - before) > error_s
    )


def _passed(all_runs: list[Figures]) -> list[Figures]:
    return [run for run in all_runs if run.failover is not None]


def comparison_text(comparisons: list[Comparison]) -> str:
    """Format ``comparisons`` as a table for the terminal."""
    lines = [f"{'':8} {'before (s)':>22} {'after (s)':>22} {'delta':>6} {'p':>7}  scenario"]
    for comparison in comparisons:
        digits = 4 if comparison.series.is_virtual else 2
        before, after = _distribution_text(comparison.before, digits), _distribution_text(comparison.after, digits)
        lines.append(
            f"{comparison.answer:8} {before:>22} {after:>22} {comparison.delta:+6.2f} "
            f"{comparison.p_slower:7.4f}  {comparison.series}"
            + (
                f"; not passed: {comparison.failed_before} before, {comparison.failed_after} after"
                if comparison.failed_before or comparison.failed_after
                else ""
            )
            + (
                f"; left out, with other versions: {comparison.left_out[0]} before, {comparison.left_out[1]} after"
                if any(comparison.left_out)
                else ""
            )
            + "".join(
                f"; {name}: {median_before:.{digits}f} -> {median_after:.{digits}f} s"
                for name, median_before, median_after in comparison.phases
            )
            + "".join(f"; {change}" for change in comparison.changed)
        )
    return "\n".join(lines)


def _distribution_text(figures: Distribution | None, digits: int) -> str:
    if figures is None:
        return "no failover"
    return f"{figures.median:.{digits}f} (p95 {figures.p95:.{digits}f}, n={figures.n})"
