"""Rewrite the commands of pcs 0.12 into forms that the guest image's older pcs reads in the same way.

See CHANGELOG.md of pcs, and what ``pcs ... config --output-format=cmd`` prints. The words keep their lines.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence

from fenceline.config.formats.cib.builder import Word, line_of

#: Options that mean nothing offline. The last is "--": without it, every later word with a dash counts as an option.
_IGNORED_OPTION = re.compile(r"--(start|enable|wait(=.*)?|full|force|yes|overwrite|no-stop|agent-validation|future|)")
_RULE_OPTION = re.compile(r"(id|constraint-id|role|score|score-attribute|resource-discovery)=\S*")


def for_offline_pcs(words: Sequence[str]) -> tuple[str, ...]:
    """Return the arguments of pcs for the command ``words``.

    ``-f FILE`` is left out too: all commands edit one CIB, as if that file were pushed.
    """
    kept = [
        word
        for before, word in zip(("", *words), words, strict=False)
        if "-f" not in (before, word) and not _IGNORED_OPTION.fullmatch(word)
    ]
    match kept:
        case ["constraint", "location", _, "rule", *_] | ["constraint", "rule", "add", _, *_]:
            kept[4:] = _with_split_rule(kept[4:])
        case ["constraint", "location", "add", _, _, _, *_]:
            kept[6:] = _with_score_first(kept[6:])
        case ["stonith", "level", "add", _, _, *devices]:  # the older pcs would take the level's id for a device
            kept[5:] = [device for device in devices if not device.startswith("id=")]
        case ["resource", "create", _, _, *_] if "--future" in words:
            kept[4:] = _with_older_keywords(kept[4:])
    return tuple(kept)


def _with_split_rule(words: list[str]) -> list[str]:
    """Split a rule that is one argument. Its options precede it."""
    if not words or not all(map(_RULE_OPTION.fullmatch, words[:-1])):
        return words
    lexer = shlex.shlex(words[-1], posix=True)
    lexer.whitespace_split, lexer.commenters, lexer.quotes, lexer.escape = True, "", '"', ""
    try:
        return [*words[:-1], *(_in_place_of(words[-1], token) for token in lexer)]
    except ValueError:  # a quotation mark is not closed, which pcs reports
        return words


def _with_score_first(options: list[str]) -> list[str]:
    """Turn ``score=VALUE``, which is optional, into the first argument."""
    if options and "=" not in options[0]:
        return options
    scores = [_in_place_of(word, word.removeprefix("score=")) for word in options if word.startswith("score=")]
    return [*(scores or ["INFINITY"]), *(word for word in options if not word.startswith("score="))]


def _with_older_keywords(words: list[str]) -> list[str]:
    """Turn ``group G after R`` into options. Drop a clone's ``meta``, which would give its values to the primitive."""
    rewritten: list[str] = []
    is_in_clone = False
    for word in words:
        is_keyword = not rewritten or rewritten[-1] not in ("--group", "--before", "--after", "bundle")
        is_in_clone |= is_keyword and word in ("clone", "promotable")
        if is_keyword and word in ("group", "before", "after"):
            rewritten.append(_in_place_of(word, f"--{word}"))
        elif not (is_in_clone and word == "meta"):
            rewritten.append(word)
    return rewritten


def _in_place_of(word: str, text: str) -> str:
    return Word(text, line) if (line := line_of(word, 0)) else text
