"""Read configuration files, and map their lines to locations for messages."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import lru_cache
from pathlib import PurePosixPath

from fenceline.config.formats.limits import MAX_FILE_BYTES, MAX_LINES, MIB, Allowance, InputLimitError
from fenceline.core.errors import FencelineError
from fenceline.core.text import as_seen, decode, with_plain_quotes

_TEMPLATE_SUFFIXES = (".j2", ".jinja", ".jinja2", ".erb", ".epp", ".tmpl", ".tpl")
#: ANSI colour codes, which crm prints on a terminal or when colours are forced.
_COLOURS = re.compile(r"\x1b\[[0-9;]*m|\x1b\(B")
#: An option's hyphens that a word processor turned into a dash.
_TYPOGRAPHIC_DASH = re.compile(r"(?<=\s)[–—](?=(\w\s)|[a-z])")


class Location(str):
    """A ``line`` of the input ``file``, or the whole file if that is 0. Messages show it as ``file:line``."""

    file: str
    line: int

    def __new__(cls, file: str, line: int = 0) -> Location:
        location = super().__new__(cls, f"{file}:{line}" if line else file)
        location.file, location.line = file, line
        return location

    @classmethod
    def of(cls, place: str) -> Location:
        """Return ``place`` if it is a location, or else the location of the whole file of that name."""
        return place if isinstance(place, Location) else cls(place)


@dataclass(frozen=True, slots=True)
class Source:
    """The text of one file, with the ``name`` that messages use for it."""

    name: str
    text: str

    def at(self, line: int) -> Location:
        """Return the location of ``line``."""
        return Location(self.name, line)

    @property
    def lines(self) -> Sequence[str]:
        """The lines of the text, without their ends."""
        return _split_lines(self.text)

    def line_of(self, offset: int) -> int:
        """Return the number (from 1) of the line that contains the character at ``offset``."""
        return self.text.count("\n", 0, offset) + 1


@lru_cache(maxsize=64)
def _split_lines(text: str) -> tuple[str, ...]:
    return tuple(text.splitlines())


@dataclass(frozen=True, slots=True)
class JoinedSource(Source):
    """Several files, ``parts``, concatenated into one text."""

    parts: tuple[Source, ...]

    def at(self, line: int) -> Location:
        """Return the location of ``line`` in the part that it came from."""
        for part in self.parts:
            count = len(part.lines)
            if line <= count or part is self.parts[-1]:
                return part.at(line)
            line -= count
        return Location(self.name)


@dataclass(frozen=True, slots=True)
class SplicedSource(Source):
    """A text whose lines come from other ``locations``, such as a file with its includes expanded."""

    locations: tuple[str, ...]

    def at(self, line: int) -> Location:
        """Return the original location of ``line``."""
        return Location.of(self.locations[line - 1] if 0 < line <= len(self.locations) else self.name)


@contextmanager
def oversized_numbers_explained(sources: Sequence[Source]) -> Iterator[None]:
    """Blame a failed calculation in the block on a number of a hundred digits or more, if ``sources`` have one.

    Such numbers are not refused beforehand, because they are harmless in keys and comments.

    Raises:
        InputLimitError: With the location of the first such number.
    """
    try:
        yield
    except (OverflowError, ValueError) as error:
        for source in sources:
            if match := re.search(r"\d{100}", source.text):
                location = source.at(source.line_of(match.start()))
                raise InputLimitError(f"{location}: the number {match[0][:10]}... is too large: correct it") from error
        raise


def join_sources(sources: Sequence[Source]) -> Source:
    """Concatenate ``sources`` into one."""
    if len(sources) == 1:
        return sources[0]
    text = "".join("".join(f"{line}\n" for line in source.text.splitlines()) for source in sources)
    return JoinedSource(", ".join(source.name for source in sources), text, tuple(sources))


def splice_lines(source: Source, lines: Iterable[tuple[str, str]]) -> Source:
    """Return ``source`` with its includes expanded to ``lines``, which are (text, location).

    Raises:
        InputLimitError: If the includes multiply beyond ``MAX_LINES`` or ``MAX_FILE_BYTES``.
    """
    excess = (
        f"its includes expand to more than {MAX_LINES:,} lines or {MAX_FILE_BYTES // MIB} MiB: include each file "
        "only once"
    )
    line_count, size = Allowance(source.text.count("\n") + MAX_LINES, excess), Allowance(MAX_FILE_BYTES, excess)
    texts, locations = [], []
    for text, location in lines:
        line_count.spend(1, source.name)
        size.spend(len(text), source.name)
        texts.append(f"{text}\n")
        locations.append(location)
    if len(texts) == len(source.text.splitlines()):
        return source
    return SplicedSource(source.name, "".join(texts), tuple(locations))


def find_included(pattern: str, parent: Source, sources: Sequence[Source]) -> list[Source]:
    """Return the ``sources`` that match an include pattern such as ``/etc/x.d/*.conf``.

    The longest suffix of the pattern that matches anything is used. Files in the folder of ``parent``, the including
    file, are preferred.
    """
    components = [component for component in PurePosixPath(pattern).parts if component not in ("/", "..")]
    for start in range(len(components)):
        matches = [
            source
            for source in sources
            if source is not parent and PurePosixPath(source.name).match("/".join(components[start:]))
        ]
        if matches:
            siblings = [
                source
                for source in matches
                if PurePosixPath(source.name).is_relative_to(PurePosixPath(parent.name).parent)
            ]
            return siblings or matches
    return []


def decode_source(path: str, raw: bytes) -> Source:
    """Decode ``raw``, the content of ``path``.

    Raises:
        FencelineError: If the file is a template, not text, or larger than ``MAX_FILE_BYTES``.
    """
    _reject_template(path)
    if len(raw) > MAX_FILE_BYTES:
        raise InputLimitError(
            f"{path} is larger than {MAX_FILE_BYTES // MIB} MiB, the limit for a configuration file: "
            "leave it out, or give only the configuration in it"
        )
    text = as_seen(_COLOURS.sub("", decode(raw, path)))
    return Source(path, text if text.lstrip().startswith("<") else _undo_typography(text))


def _undo_typography(text: str) -> str:
    """Replace typographic quotes and dashes with their ASCII forms."""
    return _TYPOGRAPHIC_DASH.sub(lambda match: "-" if match[1] else "--", with_plain_quotes(text))


def _reject_template(path: str) -> None:
    """Raise FencelineError if ``path`` has the suffix of a template."""
    if path.lower().endswith(_TEMPLATE_SUFFIXES):
        raise FencelineError(
            f"{path} is a template (.{path.rpartition('.')[2]}): give the rendered file, as it is on a node"
        )
