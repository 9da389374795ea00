"""Suggestions for a misspelt word."""

from __future__ import annotations

import difflib
from collections.abc import Iterable

_NEGATIONS = ("no", "non", "not", "un", "dis")


def similar_words(word: str, choices: Iterable[str], cutoff: float, count: int = 1) -> list[str]:
    """Return up to ``count`` of ``choices`` whose similarity to ``word`` (0 to 1) is at least ``cutoff``, best first.

    A word and its negation, such as "failback" and "nofailback", look alike but are no misspellings of each other.
    """

    def is_negation(longer: str, shorter: str) -> bool:
        return longer.endswith(shorter) and longer.removesuffix(shorter).rstrip("-_") in _NEGATIONS

    others = [choice for choice in choices if not is_negation(word, choice) and not is_negation(choice, word)]
    return difflib.get_close_matches(word, others, n=count, cutoff=cutoff)
