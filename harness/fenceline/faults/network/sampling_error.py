"""Sampling error: how far a measured percentage may differ from the configured one by chance."""

from __future__ import annotations

import math

#: Tolerated standard deviations. Chance exceeds them once in 16,000 measurements.
SIGMAS = 4.0
#: With this many expected hits, a measurement has none once in 22,000 times.
_MIN_EXPECTED_HITS = 10


def tolerance_percent(percent: float, sample_size: int) -> float:
    """Return the tolerated deviation, in percentage points, if each trial is a hit with a chance of ``percent``."""
    probability = percent / 100
    return SIGMAS * 100 * (probability * (1 - probability) / sample_size) ** 0.5


def min_sample_size(percent: float) -> int:
    """Return the number of trials needed to distinguish a rate of ``percent`` from zero."""
    return math.ceil(_MIN_EXPECTED_HITS * 100 / percent)
