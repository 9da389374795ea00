"""Inline the files that a script sources (``. ./vars.sh``)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath

from fenceline.config.formats.source import Source, splice_lines

#: A ``source`` or ``.`` command, possibly after another command or a keyword. The group is its arguments.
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
        candidates = [source for source in sources if source.name not in ancestors] if match else []
        sourced = next((candidate for candidate in candidates if match and _names_file(match[1], candidate)), None)
        yield "" if sourced else line, script.at(number)
        if sourced is not None:
            sourced_by.setdefault(sourced.name, ancestors[0])
            yield from _expanded_lines(sourced, sources, sourced_by, (*ancestors, sourced.name))


def _names_file(arguments: str, file: Source) -> bool:
    """Return whether the ``arguments`` of a ``source`` command have the name of ``file``, in any folder."""
    name = re.escape(PurePosixPath(file.name).name)
    return bool(re.search(rf"(?:^|[/\"'\s]){name}(?=[\"'\s;&|)]|$)", arguments))
