"""Inline the files that a script sources (``. ./vars.sh``)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath

from fenceline.config.formats.source import Source, splice_lines

_SOURCE_COMMAND = re.compile(r"^(?:[^#]*[;&|]|\s*(?:if|then|do)\s)?\s*(?:\.|source)\s+(\S.*)$")


def inline_sourced_files(scripts: Sequence[Source], others: Sequence[Source]) -> tuple[list[Source], dict[str, str]]:
    """Replace each ``source`` or ``.`` line in ``scripts`` with the given file that it names.

    Returns:
        (the scripts that no other script sources, {name of a sourced file: name of the script that sources it})
    """
    sourced_by: dict[str, str] = {}
    expanded = [
        splice_lines(script, _expanded_lines(script, [*scripts, *others], sourced_by, (script.name,)))
        for script in scripts
    ]
    return [script for script in expanded if script.name not in sourced_by], sourced_by


def _expanded_lines(
    script: Source, sources: Sequence[Source], sourced_by: dict[str, str], ancestors: tuple[str, ...]
) -> Iterator[tuple[str, str]]:
    """Yield (line, location) for ``script`` with its sourced files inlined. Recursive sourcing is skipped."""
    for number, line in enumerate(script.text.splitlines(), 1):
        match = _SOURCE_COMMAND.match(line)
        sourced = (
            next(
                (
                    candidate
                    for candidate in sources
                    if candidate.name not in ancestors
                    and re.search(
                        rf"(?:^|[/\"'\s]){re.escape(PurePosixPath(candidate.name).name)}(?=[\"'\s;&|)]|$)", match[1]
                    )
                ),
                None,
            )
            if match
            else None
        )
        yield "" if sourced else line, script.at(number)
        if sourced is not None:
            sourced_by.setdefault(sourced.name, ancestors[0])
            yield from _expanded_lines(sourced, sources, sourced_by, (*ancestors, sourced.name))
