"""Preprocess keepalived.conf: includes, conditional lines (``@main priority 150``) and parameters (``$VIP=...``).

One such file can serve several directors (keepalived nodes), each with its own config id. See keepalived.conf(5),
"ADVANCED CONFIGURATION".
"""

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

#: ``@ID line`` or ``@^ID line``. The groups are the indentation, the negation, the config id and the line.
_CONDITION = re.compile(r"^(\s*)@(\^?)([A-Za-z][\w.-]*)\s(.*)$")
#: ``$NAME=VALUE``
_DEFINITION = re.compile(r"^\s*\$([A-Za-z_]\w*)=(.*)$")
#: An include. The groups are its condition, if any, and the file pattern.
_INCLUDE = re.compile(r"""^(\s*@\^?[A-Za-z][\w.-]*\s)?\s*include[a-z]?\s+["']?([^\s"'#!{}]+)""")
_MAX_PARAMETER_DEPTH = 16
#: The directives that include another file.
INCLUDES = ("include", "includer", "includem", "includew", "includeb", "includea")


def expand_includes(sources: Sequence[Source]) -> list[Source]:
    """Expand the includes among ``sources``, and return the files that no other file includes."""
    included_names = {included_file.name for source in sources for included_file in _included_files(source, sources)}
    return [
        splice_lines(source, _expanded_lines(source, sources, (source.name,)))
        for source in sources
        if source.name not in included_names
    ]


def _included_files(source: Source, sources: Sequence[Source]) -> list[Source]:
    return [
        included_file
        for line in source.text.splitlines()
        if (match := _INCLUDE.match(line))
        for included_file in _resolve_include(match[2], source, sources)
    ]


def _resolve_include(pattern: str, parent: Source, sources: Sequence[Source]) -> list[Source]:
    """Return the files that ``parent`` includes.

    A file that matches only a wildcard name, without its folder, is dropped if it has a VRRP instance: it may be
    another director's main file.
    """
    matches = find_included(pattern, parent, sources)
    is_certain = "*" not in pattern or any(
        PurePosixPath(match.name).match("/".join(PurePosixPath(pattern).parts[-2:])) for match in matches
    )
    return matches if is_certain else [match for match in matches if "vrrp_instance" not in match.text]


def _expanded_lines(source: Source, sources: Sequence[Source], ancestors: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """Yield (line, location) for ``source`` with its includes expanded. Recursive includes are skipped."""
    for number, line in enumerate(source.text.splitlines(), 1):
        match = _INCLUDE.match(line)
        included = (
            [candidate for candidate in _resolve_include(match[2], source, sources) if candidate.name not in ancestors]
            if match
            else []
        )
        yield "" if included else line, source.at(number)
        prefix = (match[1] or "") if match else ""
        for included_file in included:
            for text, location in _expanded_lines(included_file, sources, (*ancestors, included_file.name)):
                yield prefix + text, location


def misspelt_ids(text: str) -> dict[str, tuple[str, int]]:
    """Return {config id: (the likely intended id, line)} for ids used only once while all others are used often."""
    uses = [(match[3], number) for number, line in enumerate(text.splitlines(), 1) if (match := _CONDITION.match(line))]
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
    ids = list(dict.fromkeys(match[3] for line in lines if (match := _CONDITION.match(line))))
    misspelt = misspelt_ids(source.text)
    ids = [name for name in ids if name not in misspelt]
    if not ids and not any(map(_DEFINITION.match, lines)):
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
    parameters: dict[str, str] = {}
    lines = []
    for number, line in enumerate(source.text.splitlines(), 1):
        size.spend(len(line) + 1, source.at(number))
        text = _substitute_parameters(line, parameters, size, source.at(number))
        if match := _CONDITION.match(text):
            indent, negation, condition_id, rest = match.groups()
            text = indent + rest if (condition_id == config_id) != bool(negation) else ""
        if match := _DEFINITION.match(text):
            if match[2].rstrip().endswith("\\"):
                raise FencelineError(
                    f"{source.at(number)}: ${match[1]}: a parameter of several lines is not read: "
                    "write out what it stands for"
                )
            parameters[match[1]], text = match[2].strip(), ""
        lines.append(text)
    return "\n".join(lines) + "\n"


def _substitute_parameters(line: str, parameters: dict[str, str], size: Allowance, location: str) -> str:
    """Substitute the ``parameters`` in ``line``. Undefined ones are left unchanged."""

    def value(match: re.Match[str]) -> str:
        text = parameters.get(match[1] or match[2], match[0])
        size.spend(len(text), location)
        return text

    for _ in range(_MAX_PARAMETER_DEPTH):
        if (expanded := re.sub(r"\$\{(\w+)\}|\$(\w+)(?=\s|$)", value, line)) == line:
            return line
        line = expanded
    raise FencelineError(
        f"{location}: parameters refer to themselves, or to others more than {_MAX_PARAMETER_DEPTH} deep: "
        "write out what they stand for"
    )
