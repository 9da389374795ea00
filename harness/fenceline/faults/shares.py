"""Whether a share that was counted is the one that was wanted: by chance it is a little off."""

from __future__ import annotations

import math

#: So many standard deviations are taken for chance: it goes beyond them once in 16,000 times.
SIGMAS = 4.0
#: Where so many hits are expected, there is none once in 150 times.
_HITS = 5


def by_chance(percent: float, of: int) -> float:
    """How far (in percent of all) the hits among ``of`` may be off where each is one with a chance of ``percent``."""
    share = percent / 100
    return SIGMAS * 100 * (share * (1 - share) / of) ** 0.5


def enough(percent: float) -> int:
    """How many must be counted to tell a share of ``percent`` from none."""
    return math.ceil(_HITS * 100 / percent)
