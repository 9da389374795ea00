"""Compares the failover times of two sets of runs, "before" and "after", for ``fenceline compare``.

Each scenario is compared separately. A changed median means little for five runs, and a small p-value says little about
what an operator notices. So "after" counts as slower (or faster) only if all of these hold:

1. The medians differ by more than the measurement error.
2. The difference is unlikely to be chance: the p-value of the Mann-Whitney rank test is below ``alpha``.
3. The difference holds for most pairs of runs: Cliff's delta is at least ``effect``. That is the share of (before,
   after) pairs in which "after" is slower, minus the share in which it is faster.

A median hides a slow minority. So "after" is also slower if significantly more of its runs are slow (Fisher's exact
test), or if only "after" has a run whose service never returned. Such a run ranks above all others.

The slowest service hides the others. So if several had incidents, each is compared too, with its share of ``alpha``.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, replace
from statistics import median

from fenceline.report.changes import software_changes
from fenceline.report.history import Figures, Series, by_series, failover_times, separate_namesakes
from fenceline.report.stats import (
    Distribution,
    cliffs_delta,
    distribution,
    fisher_p_lower,
    rank_test,
)

#: The default significance level of the rank test.
ALPHA = 0.05
#: The default minimum of Cliff's delta. From this value on, an effect is usually called medium.
EFFECT = 0.33
#: The smallest relevant change of a median under the virtual-time driver, whose simulated clock has no measurement
#: error. A smaller change is only a few system calls, at 10 us each.
VIRTUAL_RESOLUTION_S = 0.0005
#: The minimum number of runs in each set. With 3 against 3, even the most extreme order has p = 0.05, not below ALPHA.
MIN_RUNS = 4
#: A run is slow if it takes this many times the median of "before", plus the measurement error.
SLOW_FACTOR = 1.2


@dataclass(frozen=True, slots=True)
class Comparison:
    """The comparison of one scenario in two sets of runs.

    Attributes:
        series: The scenario, with the topology, driver and host on which it ran.
        before: The distribution of the first set's failover times in seconds, or None if it has none.
        after: The same for the second set.
        delta: Cliff's delta, from -1 to 1. It is positive if the second set is slower.
        p_slower: The p-value for "the second set is slower", the smaller of the two tests.
        outcome: "slower", "faster", "same" or "too few" (runs).
        failed_before: The number of runs in the first set that did not pass.
        failed_after: The same for the second set.
        changed: The packages whose versions differ, such as "pacemaker 2.1.5 -> 2.1.6".
        left_out: For each set, the number of runs that were ignored because they had older versions.
        phases: (name, median before, median after), in seconds, for each phase of the longest incident that changed by
            more than the measurement error. It is empty unless the outcome is "slower" or "faster".
    """

    series: Series
    before: Distribution | None
    after: Distribution | None
    delta: float
    p_slower: float
    outcome: str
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

    Every run with a failover time counts, whatever its verdict. Of each set, only the runs with its newest package
    versions count, because a mix of versions represents neither.

    Args:
        before: The figures of each run in the first set.
        after: The figures of each run in the second set.
        alpha: The significance level of the rank test.
        effect: The smallest Cliff's delta that counts as a change.
        any_host: Whether to compare runs from different hosts.
    """
    before = list(before)
    both = separate_namesakes([*before, *after])  # one set may have only one of two namesakes
    before, after = both[: len(before)], both[len(before) :]
    old, new = _runs_with_newest_software(before, any_host), _runs_with_newest_software(after, any_host)
    comparisons = []
    for series in old:
        if series not in new:
            continue
        (old_runs, ignored_before), (new_runs, ignored_after) = old[series], new[series]
        comparisons.append(
            replace(
                _compare_scenario(series, old_runs, new_runs, alpha, effect),
                left_out=(ignored_before, ignored_after),
                changed=tuple(map(str, software_changes(old_runs[-1].versions, new_runs[-1].versions))),
            )
        )
        services = sorted({incident.service for run in (*old_runs, *new_runs) for incident in run.incidents})
        if len(services) > 1:
            for service in services:
                named = replace(series, scenario=f"{series.scenario}, service {service}")
                old_alone, new_alone = ([run.of_service(service) for run in runs] for runs in (old_runs, new_runs))
                comparisons.append(_compare_scenario(named, old_alone, new_alone, alpha / len(services), effect))
    return comparisons


def _runs_with_newest_software(all_runs: Iterable[Figures], any_host: bool) -> dict[Series, tuple[list[Figures], int]]:
    """Return, for each scenario, the runs with the same software as its last run and the number of other runs."""
    by_scenario: dict[Series, list[Figures]] = {}
    for runs in by_series(all_runs).values():
        key = replace(runs[0].series.without_software, host="") if any_host else runs[0].series.without_software
        by_scenario.setdefault(key, []).extend(runs)
    chosen = {}
    for key, runs in by_scenario.items():
        newest_software = max(runs, key=lambda run: run.begun).series.software
        kept = [run for run in runs if run.series.software == newest_software]
        chosen[key] = kept, len(runs) - len(kept)
    return chosen


def _compare_scenario(
    series: Series, old: list[Figures], new: list[Figures], alpha: float, effect: float
) -> Comparison:
    old_runs, new_runs = _with_failover_time(old), _with_failover_time(new)
    old_times, new_times = failover_times(old), failover_times(new)
    old_times_s, new_times_s = [time.at_most_s for time in old_times], [time.at_most_s for time in new_times]
    comparison = Comparison(
        series=series,
        before=distribution(old_times) if old_times else None,
        after=distribution(new_times) if new_times else None,
        delta=cliffs_delta(old_times_s, new_times_s) if old_times_s and new_times_s else 0.0,
        p_slower=1.0,
        outcome="too few",
        failed_before=sum(run.verdict != "PASS" for run in old),
        failed_after=sum(run.verdict != "PASS" for run in new),
    )
    if len(old_times_s) < MIN_RUNS or len(new_times_s) < MIN_RUNS:
        return comparison
    errors_s = (median(run.plus_minus for run in runs) for runs in (old_runs, new_runs))
    error_s = VIRTUAL_RESOLUTION_S if series.is_virtual else max(errors_s)

    def is_shifted(low_s: list[float], high_s: list[float]) -> bool:
        exceeds_error = median(high_s) - median(low_s) > error_s
        return exceeds_error and rank_test(low_s, high_s) < alpha and cliffs_delta(low_s, high_s) >= effect

    limit_s = SLOW_FACTOR * median(old_times_s) + error_s
    slow_before, slow_after = (sum(seconds > limit_s for seconds in times_s) for times_s in (old_times_s, new_times_s))
    p_more_slow = fisher_p_lower(slow_before, len(old_times), slow_after, len(new_times))
    p_slower = min(rank_test(old_times_s, new_times_s), p_more_slow)
    stays_down_now = all(time.is_over for time in old_times) and not all(time.is_over for time in new_times)
    if is_shifted(old_times_s, new_times_s) or p_more_slow < alpha or stays_down_now:
        outcome = "slower"
    elif is_shifted(new_times_s, [time.seconds for time in old_times]):
        outcome = "faster"
    else:
        return replace(comparison, p_slower=p_slower, outcome="same")
    return replace(comparison, p_slower=p_slower, outcome=outcome, phases=_changed_phases(old_runs, new_runs, error_s))


def _changed_phases(
    old_runs: list[Figures], new_runs: list[Figures], error_s: float
) -> tuple[tuple[str, float, float], ...]:
    """Return the phases whose median changed by more than ``error_s``. A missing phase counts as zero seconds."""
    names = dict.fromkeys(name for run in (*old_runs, *new_runs) for name, _ in run.phases)
    changed = []
    for name in names:
        before_s = median(dict(run.phases).get(name, 0.0) for run in old_runs)
        after_s = median(dict(run.phases).get(name, 0.0) for run in new_runs)
        if abs(after_s - before_s) > error_s:
            changed.append((name, before_s, after_s))
    return tuple(changed)


def _with_failover_time(all_runs: list[Figures]) -> list[Figures]:
    return [run for run in all_runs if run.failover is not None]


def comparison_text(comparisons: list[Comparison]) -> str:
    """Format ``comparisons`` as a table for the terminal."""
    lines = [f"{'':8} {'before (s)':>22} {'after (s)':>22} {'delta':>6} {'p':>7}  scenario"]
    for comparison in comparisons:
        digits = 4 if comparison.series.is_virtual else 2
        before, after = _distribution_text(comparison.before, digits), _distribution_text(comparison.after, digits)
        row = (
            f"{comparison.outcome:8} {before:>22} {after:>22} {comparison.delta:+6.2f} "
            f"{comparison.p_slower:7.4f}  {comparison.series}"
        )
        lines.append("; ".join([row, *_remarks(comparison, digits)]))
    return "\n".join(lines)


def _remarks(comparison: Comparison, digits: int) -> list[str]:
    remarks = []
    if comparison.failed_before or comparison.failed_after:
        remarks.append(f"not passed: {comparison.failed_before} before, {comparison.failed_after} after")
    if any(comparison.left_out):
        ignored_before, ignored_after = comparison.left_out
        remarks.append(f"left out, with other versions: {ignored_before} before, {ignored_after} after")
    for name, before_s, after_s in comparison.phases:
        remarks.append(f"{name}: {before_s:.{digits}f} -> {after_s:.{digits}f} s")
    return [*remarks, *comparison.changed]


def _distribution_text(stats: Distribution | None, digits: int) -> str:
    if stats is None:
        return "no failover"
    return f"{stats.text('median', digits)} (p95 {stats.text('p95', digits)}, n={stats.n})"
