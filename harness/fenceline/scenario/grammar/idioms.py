"""Rewrite the tokens of a step with the idioms and hints of the vocabulary."""

from __future__ import annotations

import functools
from collections.abc import Iterable, Sequence

from fenceline.scenario.grammar import vocabulary
from fenceline.scenario.grammar.forms import meaning_of
from fenceline.scenario.grammar.tokens import ARGUMENTS, Token, entries, pattern_tokens

Tokens = tuple[Token, ...]
_MAX_REWRITES = 4


@functools.cache
def _rules(with_hints: bool) -> list[tuple[Tokens, Tokens]]:
    tables = (vocabulary.IDIOMS, vocabulary.HINTS) if with_hints else (vocabulary.IDIOMS,)
    return [(pattern_tokens(old), pattern_tokens(new)) for table in tables for old, new in entries(table)]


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
    present = {token.word for token in rest if token.word in ARGUMENTS}
    return None if any(token.word in present for token in added) else (*rest, *added)


def rewritings(tokens: Tokens, with_hints: bool = False) -> dict[Tokens, int]:
    """Return all that ``tokens`` can be rewritten to, themselves included, with the number of rewrites needed."""
    found, latest, seen = {tokens: 0}, [tokens], set()
    for depth in range(1, _MAX_REWRITES + 1 - with_hints):
        earlier, latest = latest, []
        for source in earlier:
            words = {token.word for token in source}
            for old, new in _rules(with_hints):
                result = _rewritten(source, old, new) if all(token.word in words for token in old) else None
                if result is not None and (key := (meaning_of(result), frozenset(result))) not in seen:
                    seen.add(key)
                    found.setdefault(result, depth)
                    latest.append(result)
    return found
