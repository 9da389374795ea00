"""Trend detection with the Mann-Kendall test and the Theil-Sen slope.

Both compare pairs of samples, so they are robust against outliers and independent of the shape of the growth. A value
that is reset from time to time, such as the memory use of a rebooting machine, is compared only within one ``block``,
as in the seasonal test of Hirsch, Slack and Smith (1982).
"""

from __future__ import annotations

import itertools
import math
import statistics
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

#: The normal approximation of the test is good from this many samples on (Kendall 1975).
MIN_SAMPLES = 10


@dataclass(frozen=True, slots=True)
class Sample:
    """A ``value`` at the time ``at`` (in any unit). It is comparable with samples of the same ``block``."""

    at: float
    value: float
    block: str = ""
    is_lower_bound: bool = False


@dataclass(frozen=True, slots=True)
class Trend:
    """The trend of ``n`` samples: the ``slope`` per unit of time, and the two-sided p-value of there being no trend."""

    n: int
    slope: float
    p: float


def trend(samples: Sequence[Sample]) -> Trend | None:
    """Return the trend of ``samples``, or None if fewer than ``MIN_SAMPLES`` of them share a block with another."""
    blocks: dict[str, list[Sample]] = {}
    for sample in samples:
        blocks.setdefault(sample.block, []).append(sample)
    comparable = [sorted(block, key=lambda entry: entry.at) for block in blocks.values() if len(block) > 1]
    n = sum(map(len, comparable))
    if n < MIN_SAMPLES:
        return None
    pairs = [
        (later.at - earlier.at, later.value - earlier.value)
        for block in comparable
        for earlier, later in itertools.combinations(block, 2)
    ]
    score = sum((change > 0) - (change < 0) for _, change in pairs)
    slopes = [change / elapsed for elapsed, change in pairs if elapsed > 0]
    return Trend(n, statistics.median(slopes) if slopes else 0.0, _p_value(score, sum(map(_variance, comparable))))


def _variance(block: Sequence[Sample]) -> float:
    """Return the variance of one block's score if there is no trend, corrected for ties."""
    n, ties = len(block), Counter(sample.value for sample in block).values()
    return (n * (n - 1) * (2 * n + 5) - sum(tie * (tie - 1) * (2 * tie + 5) for tie in ties)) / 18


def _p_value(score: int, variance: float) -> float:
    if variance <= 0 or score == 0:
        return 1.0
    return math.erfc((abs(score) - 1) / math.sqrt(2 * variance))
