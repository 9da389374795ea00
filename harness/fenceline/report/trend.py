"""Whether something grows with time: Mann and Kendall's test, and Theil and Sen's slope.

Both ask pairs of samples which of the two is larger, so that neither a single outlier nor any form of growth matters.
What begins anew now and then (the memory of a machine that boots) is compared only with its like: samples of one
``block``, as in the seasonal test by Hirsch, Slack and Smith (1982).
"""

from __future__ import annotations

import itertools
import math
import statistics
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass

#: Of so many samples at least the normal approximation of the test is good (Kendall 1975: 10).
LEAST = 10


@dataclass(frozen=True, slots=True)
class Sample:
    """``value`` at ``at`` (any unit), comparable with those of the same ``block``."""

    at: float
    value: float
    block: str = ""


@dataclass(frozen=True, slots=True)
class Trend:
    """Of ``n`` samples: the ``slope`` a unit of time, and how likely (``p``, two-sided) at least so many pairs agree
    where nothing grows or shrinks."""

    n: int
    slope: float
    p: float


def trend(samples: Sequence[Sample]) -> Trend | None:
    """The trend of ``samples``; None where fewer than ``LEAST`` of them have another one to be compared with."""
    blocks: dict[str, list[Sample]] = {}
    for sample in samples:
        blocks.setdefault(sample.block, []).append(sample)
    told = [sorted(block, key=lambda one: one.at) for block in blocks.values() if len(block) > 1]
    n = sum(map(len, told))
    if n < LEAST:
        return None
    pairs = [(later.at - sooner.at, later.value - sooner.value) for block in told
             for sooner, later in itertools.combinations(block, 2)]
    score = sum((change > 0) - (change < 0) for _, change in pairs)
    slopes = [change / past for past, change in pairs if past > 0]
    return Trend(n, statistics.median(slopes) if slopes else 0.0, _p(score, sum(map(_variance, told))))


def _variance(block: Sequence[Sample]) -> float:
    """Of the score of one block where nothing grows, corrected for values that are the same."""
    n, ties = len(block), Counter(sample.value for sample in block).values()
    return (n * (n - 1) * (2 * n + 5) - sum(same * (same - 1) * (2 * same + 5) for same in ties)) / 18


def _p(score: int, variance: float) -> float:
    if variance <= 0 or score == 0:
        return 1.0
    return math.erfc((abs(score) - 1) / math.sqrt(2 * variance))
