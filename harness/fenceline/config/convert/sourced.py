"""Scripts that read others of the files that were given (``. ./vars.sh``)."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from pathlib import PurePosixPath

from fenceline.config.convert.source import Source, spliced

_READS = re.compile(r"^(?:[^#]*[;&|]|\s*(?:if|then|do)\s)?\s*(?:\.|source)\s+(\S.*)$")


def with_sourced(scripts: Sequence[Source], others: Sequence[Source]) -> tuple[list[Source], dict[str, str]]:
    """(``scripts`` with what they read of each other and of ``others`` in the place of the line that does, {the name of
    what is read so: who reads it})."""
    by: dict[str, str] = {}
    found = [spliced(one, _lines(one, [*scripts, *others], by, (one.name,))) for one in scripts]
    return [one for one in found if one.name not in by], by


def _lines(script: Source, sources: Sequence[Source], by: dict[str, str],
           above: tuple[str, ...]) -> Iterator[tuple[str, str]]:
    """(line, its place) of ``script`` with what it reads, but for files that read themselves."""
    for number, line in enumerate(script.text.splitlines(), 1):
        match = _READS.match(line)
        part = next((one for one in sources if one.name not in above and re.search(
            rf"(?:^|[/\"'\s]){re.escape(PurePosixPath(one.name).name)}(?=[\"'\s;&|)]|$)", match[1])), None) if match \
            else None
        yield "" if part else line, script.at(number)
        if part is not None:
            by.setdefault(part.name, above[0])
            yield from _lines(part, sources, by, (*above, part.name))
