"""What keepalived makes of its files before it reads them: what they include, conditional lines (``@main priority
150``) and parameters (``$VIP=...``); see keepalived.conf(5), ADVANCED CONFIGURATION."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from difflib import get_close_matches
from pathlib import PurePosixPath

from fenceline.config.formats.limits import MAX_FILE_BYTES, MIB, Allowance
from fenceline.config.formats.source import Source, find_included, splice_lines
from fenceline.core.errors import FencelineError

_CONDITION = re.compile(r"^(\s*)@(\^?)([A-Za-z][\w.-]*)\s(.*)$")
_DEFINED = re.compile(r"^\s*\$([A-Za-z_]\w*)=(.*)$")
_INCLUDE = re.compile(r"""^(\s*@\^?[A-Za-z][\w.-]*\s)?\s*include[a-z]?\s+["']?([^\s"'#!{}]+)""")
_MOST_ROUNDS = 16
#: Words that take another file in.
INCLUDES = ("include", "includer", "includem", "includew", "includeb", "includea")


def with_included(sources: Sequence[Source]) -> list[Source]:
    """``sources``, each with those of the others that it includes in the place of the line that says so. What is
    included is no file of its own."""
    inside = {part.name for one in sources for part in _parts(one, sources)}
    return [splice_lines(one, _lines(one, sources, (one.name,))) for one in sources if one.name not in inside]


def _parts(source: Source, sources: Sequence[Source]) -> list[Source]:
    return [part for line in source.text.splitlines() if (match := _INCLUDE.match(line))
            for part in _meant(match[2], source, sources)]


def _meant(pattern: str, by: Source, sources: Sequence[Source]) -> list[Source]:
    """What ``by`` includes; one of which only the ending is known may be another director's own file."""
    found = find_included(pattern, by, sources)
    is_sure = "*" not in pattern or any(PurePosixPath(one.name).match("/".join(PurePosixPath(pattern).parts[-2:]))
                                        for one in found)
    return found if is_sure else [one for one in found if "vrrp_instance" not in one.text]


def _lines(source: Source, sources: Sequence[Source], above: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """(line, its place) of ``source`` with what it includes, but for files that include themselves."""
    for number, line in enumerate(source.text.splitlines(), 1):
        match = _INCLUDE.match(line)
        parts = [one for one in _meant(match[2], source, sources) if one.name not in above] if match else []
        yield "" if parts else line, source.at(number)
        for part in parts:
            for text, place in _lines(part, sources, (*above, part.name)):
                yield (match[1] or "") + text, place


def misspelt_ids(text: str) -> dict[str, tuple[str, int]]:
    """{config-id: (the one that is meant, its line)} of those that one line names, and all others several."""
    told = [(match[3], number) for number, line in enumerate(text.splitlines(), 1) if (match := _CONDITION.match(line))]
    counts = Counter(name for name, _ in told)
    found = {}
    for name, line in told:
        others = [other for other in counts if other != name]
        near = get_close_matches(name, others, 1, 0.8)
        if counts[name] == 1 and near and len(others) > 1 and min(counts[other] for other in others) > 2:
            found[name] = near[0], line
    return found


def directors_of(source: Source, is_alone: bool = False) -> list[tuple[str, Source]]:
    """[(config-id, the file as that director reads it)]; one without a name where no line is conditional. Lines stay
    where they are. ``is_alone``: no other file says what the other directors have.

    Raises:
        FencelineError: a parameter has several lines, refers to itself, or expands beyond ``MAX_FILE_BYTES``.
    """
    lines = source.text.splitlines()
    ids = list(dict.fromkeys(match[3] for line in lines if (match := _CONDITION.match(line))))
    strange = misspelt_ids(source.text)
    ids = [name for name in ids if name not in strange]
    if not ids and not any(map(_DEFINED.match, lines)):
        return [("", source)]
    if len(ids) == 1 and is_alone:  # what is for one of them, or for all but one, tells of another
        ids = ["", *ids]
    size = Allowance(MAX_FILE_BYTES, f"parameters and conditional lines expand to more than {MAX_FILE_BYTES // MIB} "
                                     "MiB: write out the file of each director")
    return [(name, replace(source, text=_as_read(source, name, size))) for name in ids or [""]]


def _as_read(source: Source, own: str, size: Allowance) -> str:
    told: dict[str, str] = {}
    found = []
    for number, line in enumerate(source.text.splitlines(), 1):
        size.spend(len(line) + 1, source.at(number))
        text = _filled(line, told, size, source.at(number))
        if match := _CONDITION.match(text):
            text = match[1] + match[4] if (match[3] == own) != bool(match[2]) else ""
        if match := _DEFINED.match(text):
            if match[2].rstrip().endswith("\\"):
                raise FencelineError(f"{source.at(number)}: ${match[1]}: a parameter of several lines is not read: "
                                     "write out what it stands for")
            told[match[1]], text = match[2].strip(), ""
        found.append(text)
    return "\n".join(found) + "\n"


def _filled(line: str, told: dict[str, str], size: Allowance, location: str) -> str:
    """``line`` with the parameters' values; one that is not defined stays as it is."""
    def value(match: re.Match[str]) -> str:
        text = told.get(match[1] or match[2], match[0])
        size.spend(len(text), location)
        return text
    for _ in range(_MOST_ROUNDS):
        if (done := re.sub(r"\$\{(\w+)\}|\$(\w+)(?=\s|$)", value, line)) == line:
            return line
        line = done
    raise FencelineError(f"{location}: parameters refer to themselves, or to others more than {_MOST_ROUNDS} deep: "
                         "write out what they stand for")
