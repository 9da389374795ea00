"""Collect notes about the parts of a file that a parser or converter skipped or changed."""

from __future__ import annotations

import re
from collections.abc import Collection
from textwrap import shorten

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.names import placeholder_hint
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError
from fenceline.core.masking import mask
from fenceline.core.terminal import one_line
from fenceline.model.units import parse_duration


class NoteCollector:
    """A set of notes, each with a location. Secrets in them are masked.

    ``fenceline adopt`` classifies notes by the phrases "not expressed" (a topology has no equivalent), "not read" (the
    parser skipped it) and "left out". Use one of them if, and only if, something from the source is lost.
    """

    def __init__(self) -> None:
        self._notes: dict[tuple[str, int, str], None] = {}

    def note(self, location: str, text: str) -> None:
        """Add a note about ``location`` (a file name, or ``name:line``). Duplicates are ignored."""
        file_name, _, line = one_line(location).rpartition(":")
        text = one_line(mask(text))
        has_line = file_name and line.isdecimal()
        self._notes[(file_name, int(line), text) if has_line else (one_line(location), 0, text)] = None

    def note_unknown(self, source: Source, block: Directive, known: Collection[str]) -> None:
        """Add a note for each directive in ``block`` whose name is not in ``known``."""
        for directive in block.all_except(known):
            summary = shorten(" ".join(directive.flat()), 100, placeholder=" ...")
            self.note(source.at(directive.line), f"{summary}: not expressed")

    @property
    def notes(self) -> list[str]:
        """The notes as ``location: text``, grouped by file and sorted by line."""
        files = list(dict.fromkeys(name for name, _, _ in self._notes))
        ordered = sorted(self._notes, key=lambda note: (files.index(note[0]), note[1]))
        return [f"{name}{f':{line}' if line else ''}: {text}" for name, line, text in ordered]

    def error_with_notes(self, text: str) -> FencelineError:
        """Return an error with the message ``text`` followed by all notes, for when nothing could be converted."""
        return FencelineError("\n  - ".join((text, *self.notes)))

    def parse_seconds(self, text: str, location: str) -> float:
        """Parse a duration into seconds. Heartbeat's units (ms, us, sec, m, hr) are accepted too.

        Raises:
            FencelineError: If ``text`` is not a duration.
        """
        if match := re.fullmatch(r"(\d{1,12})\s*([mu])s(ec)?", text.strip().lower()):
            return int(match[1]) / (1000 if match[2] == "m" else 1_000_000)
        if match := re.fullmatch(r"(\d{1,9})\s*(sec|m|hr)", text.strip().lower()):
            return int(match[1]) * {"sec": 1.0, "m": 60.0, "hr": 3600.0}[match[2]]
        try:
            return parse_duration(text)
        except ValueError as error:
            raise FencelineError(f"{location}: {error}") from error

    def parse_number(self, text: str, location: str) -> int:
        """Parse a non-negative integer.

        Raises:
            FencelineError: If ``text`` is not one.
        """
        if not re.fullmatch(r"\d{1,9}", text):
            raise FencelineError(f"{location}: {text!r} is not a number{placeholder_hint(text)}")
        return int(text)
