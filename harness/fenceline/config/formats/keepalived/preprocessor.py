"""Preprocess keepalived.conf: conditional lines (``@main priority 150``) and parameters (``$VIP=...``).

One such file can serve several directors (keepalived nodes), each with its own config id. See keepalived.conf(5),
"ADVANCED CONFIGURATION".
"""

from __future__ import annotations

from collections import Counter
from dataclasses import replace
from difflib import get_close_matches

from fenceline.attach.keepalived_syntax import CONDITION, DEFINITION, LineReader
from fenceline.config.formats.limits import MAX_FILE_BYTES, MIB, Allowance
from fenceline.config.formats.source import Source


def misspelt_ids(text: str) -> dict[str, tuple[str, int]]:
    """Return {config id: (the likely intended id, line)} for ids used only once while all others are used often."""
    uses = [(match[3], number) for number, line in enumerate(text.splitlines(), 1) if (match := CONDITION.match(line))]
    counts = Counter(name for name, _ in uses)
    misspelt = {}
    for name, line in uses:
        others = [other for other in counts if other != name]
        similar = get_close_matches(name, others, 1, 0.8)
        others_are_frequent = len(others) > 1 and min(counts[other] for other in others) > 2
        if counts[name] == 1 and similar and others_are_frequent:
            misspelt[name] = similar[0], line
    return misspelt


def split_by_director(source: Source, is_alone: bool = False) -> list[tuple[str, Source]]:
    """Return (config id, the file as that director reads it) for each director. Line numbers are preserved.

    A file without conditional lines gives one director with an empty id. ``is_alone`` means that no other director's
    file was given.

    Raises:
        FencelineError: If a parameter has several lines, refers to itself, or expands beyond ``MAX_FILE_BYTES``.
    """
    lines = source.text.splitlines()
    ids = list(dict.fromkeys(match[3] for line in lines if (match := CONDITION.match(line))))
    misspelt = misspelt_ids(source.text)
    ids = [name for name in ids if name not in misspelt]
    if not ids and not any(map(DEFINITION.match, lines)):
        return [("", source)]
    if len(ids) == 1 and is_alone:  # a condition on one id implies that there is another director
        ids = ["", *ids]
    size = Allowance(
        MAX_FILE_BYTES,
        f"parameters and conditional lines expand to more than {MAX_FILE_BYTES // MIB} "
        "MiB: write out the file of each director",
    )
    return [(name, replace(source, text=_preprocess(source, name, size))) for name in ids or [""]]


def _preprocess(source: Source, config_id: str, size: Allowance) -> str:
    reader = LineReader(config_id, size.spend)
    return "".join(f"{reader.read(line, source.at(number))}\n" for number, line in enumerate(source.lines, 1))
