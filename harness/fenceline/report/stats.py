"""Statistics for small samples with ties, such as failover times. All randomness is seeded."""

from __future__ import annotations

import math
import random
import statistics
from collections.abc import Sequence
from dataclasses import asdict, dataclass, replace
from typing import NamedTuple

_NEVER_S = 1e12  # longer than any measurement; infinity cannot be interpolated


class Duration(NamedTuple):
    """A measured time, such as a failover time. Unless it ``is_over``, ``seconds`` is only a lower bound."""

    seconds: float
    is_over: bool = True

    @property
    def at_most_s(self) -> float:
        """The seconds, or a value above all measurements for a lower bound."""
        return self.seconds if self.is_over else _NEVER_S

    def text(self, digits: int = 2) -> str:
        """Format the seconds without a unit, such as "14.60" or "≥ 30.51"."""
        return f"{'' if self.is_over else '≥ '}{self.seconds:.{digits}f}"


def run_failover_time(failovers: Sequence[Duration], has_passed: bool) -> Duration | None:
    """Return what a run adds to the statistics: the longest of its ``failovers``, whatever its verdict.

    A run without downtime counts with 0 s if it passed. Otherwise it may have ended early, and the result is None.
    """
    if not failovers:
        return Duration(0.0) if has_passed else None
    return Duration(max(failover.seconds for failover in failovers), all(failover.is_over for failover in failovers))


def percentile(values: Sequence[float], share: float) -> float:
    """Return the value below which ``share`` (0 to 1) of ``values`` lies, with linear interpolation.

    Raises:
        ValueError: If ``values`` is empty.
    """
    if not values:
        raise ValueError("no values")
    ordered = sorted(values)
    position = share * (len(ordered) - 1)
    low = int(position)
    high = min(low + 1, len(ordered) - 1)
    return ordered[low] + (ordered[high] - ordered[low]) * (position - low)


def duration_percentile(times: Sequence[Duration], share: float) -> Duration:
    """Return the ``percentile`` of ``times``. It is a lower bound if it depends on one."""
    seconds = percentile([time.seconds for time in times], share)
    return Duration(seconds, seconds == percentile([time.at_most_s for time in times], share))


def bootstrap(values: Sequence[float], seed: int = 1) -> tuple[float, float]:
    """Return the 95 % percentile bootstrap interval of the median. The result is deterministic for a ``seed``.

    Raises:
        ValueError: If ``values`` is empty.
    """
    if not values:
        raise ValueError("no values")
    rng = random.Random(seed)
    medians = [statistics.median(rng.choices(values, k=len(values))) for _ in range(2000)]
    return percentile(medians, 0.025), percentile(medians, 0.975)


@dataclass(frozen=True, slots=True)
class Distribution:
    """Summary statistics of ``n`` values, in seconds. The median's 95 % confidence interval is given too.

    ``lower_bounds`` names the statistics that are only lower bounds, because some of the values are.
    """

    n: int
    median: float
    p95: float
    minimum: float
    maximum: float
    median_low: float
    median_high: float
    lower_bounds: tuple[str, ...] = ()

    def text(self, name: str, digits: int = 2) -> str:
        """Format the statistic ``name``, as ``Duration.text`` does."""
        return Duration(getattr(self, name), name not in self.lower_bounds).text(digits)

    @property
    def interval_text(self) -> str:
        """The confidence interval of the median."""
        return f"{self.text('median_low')} to {self.text('median_high')}"

    def __str__(self) -> str:
        return (
            f"n={self.n} median {self.text('median')} s (95 % interval {self.interval_text}), "
            f"p95 {self.text('p95')} s, {self.text('minimum')} to {self.text('maximum')} s"
        )


def distribution(durations: Sequence[Duration], seed: int = 1) -> Distribution:
    """Return the summary statistics of ``durations``.

    Raises:
        ValueError: If ``durations`` is empty.
    """

    def summary(values: list[float]) -> Distribution:
        low, high = bootstrap(values, seed=seed)
        median = statistics.median(values)
        return Distribution(len(values), median, percentile(values, 0.95), min(values), max(values), low, high)

    least = summary([duration.seconds for duration in durations])
    if all(duration.is_over for duration in durations):
        return least
    most = asdict(summary([duration.at_most_s for duration in durations]))
    return replace(least, lower_bounds=tuple(name for name, value in asdict(least).items() if value != most[name]))


def t_test(before: Sequence[float], after: Sequence[float]) -> float:
    """Return the one-sided p-value of Student's t-test that the mean of ``after`` is larger. Neither may be empty.

    The variance is pooled, so one side may have a single value. Two values in all give 1.
    """
    freedom = len(before) + len(after) - 2
    if not freedom:
        return 1.0
    old, new = statistics.fmean(before), statistics.fmean(after)
    squares = sum((value - old) ** 2 for value in before) + sum((value - new) ** 2 for value in after)
    # With t = sqrt(freedom) / tan(angle), the density is proportional to sin(angle) ** (freedom - 1). The midpoint
    # rule keeps its relative accuracy far out in the tail.
    angle = math.atan2(math.sqrt(squares * (1 / len(before) + 1 / len(after))) + 1e-9, new - old)
    steps = 100
    area = sum(math.sin(angle * (step + 0.5) / steps) ** (freedom - 1) for step in range(steps)) * angle / steps
    return area * math.exp(math.lgamma((freedom + 1) / 2) - math.lgamma(freedom / 2)) / math.sqrt(math.pi)


def share_interval(count: int, trials: int) -> tuple[float, float]:
    """Return the 95 % Wilson interval for ``count`` successes in ``trials``. Without trials it is (0, 1).

    Raises:
        ValueError: If ``count`` is negative or larger than ``trials``.
    """
    if not 0 <= count <= trials:
        raise ValueError(f"{count} of {trials} is no share")
    if not trials:
        return 0.0, 1.0
    share, z = count / trials, 1.96
    square = z * z
    middle = (share + square / (2 * trials)) / (1 + square / trials)
    half = z / (1 + square / trials) * math.sqrt(share * (1 - share) / trials + square / (4 * trials * trials))
    return max(0.0, middle - half), min(1.0, middle + half)


def fisher_p_lower(count: int, trials: int, before: int, before_trials: int) -> float:
    """Return the one-sided p-value of Fisher's exact test that the hit rate has fallen.

    The new sample has ``count`` hits in ``trials``, and the old one had ``before`` hits in ``before_trials``.
    """
    hits, total = count + before, trials + before_trials
    return sum(
        math.comb(hits, k) * math.comb(total - hits, trials - k)
        for k in range(count + 1)
        if k <= hits and 0 <= trials - k <= total - hits
    ) / math.comb(total, trials)
