"""Seeded random choices that are the same on every host and Python version.

Everything derives from ``random.Random.random()``, the only method whose sequence Python guarantees not to change.
"""

from __future__ import annotations

import math
import random
from collections.abc import Sequence
from typing import TypeVar

T = TypeVar("T")


class RandomStream:
    """A random sequence determined by ``labels``: the seed, then any names that separate it from other sequences."""

    def __init__(self, *labels: object) -> None:
        self._rng = random.Random(" ".join(map(str, labels)))

    def happens(self, probability: float) -> bool:
        """Return True with the given probability, from 0 to 1."""
        return self._rng.random() < probability

    def below(self, count: int) -> int:
        """Return an integer from 0 to ``count`` - 1."""
        return min(int(self._rng.random() * count), count - 1)

    def choice(self, items: Sequence[T]) -> T:
        """Return one of ``items``, all equally likely.

        Raises:
            ValueError: If there are none.
        """
        if not items:
            raise ValueError("nothing to choose from")
        return items[self.below(len(items))]

    def weighted_choice(self, items: Sequence[T], weights: Sequence[float]) -> T:
        """Return one of ``items``, with a probability proportional to its weight.

        Raises:
            ValueError: If there are none, or no weight is positive.
        """
        total = math.fsum(weights)
        if not items or total <= 0:
            raise ValueError("nothing to choose from")
        remainder = self._rng.random() * total
        for item, weight in zip(items, weights, strict=True):
            remainder -= weight
            if remainder < 0 < weight:
                return item
        return next(item for item, weight in zip(reversed(items), reversed(weights), strict=True) if weight > 0)

    def between(self, low: float, high: float) -> float:
        """Return a number from ``low`` to ``high``, rounded to a tenth.

        The distribution is log-uniform if ``low`` is positive, because 1 s and 2 s differ more than 31 s and 32 s.
        """
        if low <= 0:
            return round(low + self._rng.random() * (high - low), 1)
        return round(math.exp(math.log(low) + self._rng.random() * (math.log(high) - math.log(low))), 1)

    def shuffled(self, items: Sequence[T]) -> list[T]:
        """Return ``items`` in random order."""
        remaining = list(items)
        return [remaining.pop(self.below(len(remaining))) for _ in range(len(remaining))]
