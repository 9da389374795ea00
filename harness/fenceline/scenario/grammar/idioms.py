"""Rewrite the tokens of a step with the idioms and hints of the vocabulary."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Iterator, Sequence

from fenceline.scenario.grammar import vocabulary
from fenceline.scenario.grammar.forms import meaning_of
from fenceline.scenario.grammar.tokens import ARGUMENTS, Token, entries, pattern_tokens

Tokens = tuple[Token, ...]
_MAX_REWRITES = 4


@functools.cache
def _rules(table: str) -> list[tuple[Tokens, Tokens]]:
    return [(pattern_tokens(old), pattern_tokens(new)) for old, new in entries(getattr(vocabulary, table))]


def _without(tokens: Sequence[Token], wanted: Iterable[Token]) -> tuple[list[Token], list[Token]]:
    """Return (``tokens`` without the ``wanted`` ones, those of ``wanted`` that they lack)."""
    rest, missing = list(tokens), []
    for each in wanted:
        matches = (token for token in rest if token.word == each.word and each.value in ("", token.value))
        if found := next(matches, None):
            rest.remove(found)
        else:
            missing.append(each)
    return rest, missing


def _rewritten(tokens: Tokens, old: Tokens, new: Tokens) -> Tokens | None:
    """Return ``tokens`` with ``old`` replaced by ``new``, or None if they lack it. Arguments keep their order."""
    if _without(tokens, old)[1]:
        return None
    removed, added = _without(old, new)
    rest, _ = _without(tokens, removed)
    present = {token.word for token in rest if token.word in (*ARGUMENTS, "packet")}  # "packet loss" is not total
    return None if any(token.word in present for token in added) else (*rest, *added)


def _applications(tokens: Tokens, rules: Iterable[tuple[Tokens, Tokens]]) -> Iterator[Tokens]:
    words = {token.word for token in tokens}
    results = (_rewritten(tokens, old, new) for old, new in rules if all(token.word in words for token in old))
    return (result for result in results if result is not None)


def equivalents(tokens: Tokens, limit: int = _MAX_REWRITES) -> dict[Tokens, int]:
    """Return all that up to ``limit`` idioms make of ``tokens``, themselves included, with the number of idioms."""
    found, latest, seen = {tokens: 0}, [tokens], set()
    for depth in range(1, limit + 1):
        results, latest = [result for each in latest for result in _applications(each, _rules("IDIOMS"))], []
        for result in results:
            if (key := (meaning_of(result), frozenset(result))) not in seen:
                seen.add(key)
                found.setdefault(result, depth)
                latest.append(result)
    return found


def guesses(tokens: Tokens) -> dict[Tokens, int]:
    """Like ``equivalents``, with one hint among the idioms."""
    found: dict[Tokens, int] = {}
    for source, depth in equivalents(tokens, 2).items():
        # A hint need not hold when it is negated.
        hints = [rule for rule in _rules("HINTS") if Token("no") not in source or Token("no") in sum(rule, ())]
        for guess in _applications(source, hints):
            for result, further in equivalents(guess, 1).items():
                found.setdefault(result, depth + 1 + further)
    return found
