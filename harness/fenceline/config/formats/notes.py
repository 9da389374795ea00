"""Notes about the parts of a file that a parser skipped or changed."""

from __future__ import annotations

from typing import NamedTuple

from fenceline.config.formats.source import Location
from fenceline.core.masking import mask
from fenceline.core.terminal import one_line


class Note(NamedTuple):
    """A message for the user about one place in the input."""

    location: Location
    text: str

    def __str__(self) -> str:
        return f"{one_line(self.location)}: {self.text}"


class NoteCollector:
    """A set of notes. Secrets in them are masked."""

    def __init__(self) -> None:
        self._notes: dict[Note, None] = {}

    def note(self, location: str, text: str) -> None:
        """Add a note about ``location``, which is a ``Location`` or a file name. Duplicates are ignored."""
        self._notes[Note(Location.of(location), one_line(mask(text)))] = None

    @property
    def notes(self) -> list[Note]:
        """The notes, grouped by file and sorted by line."""
        files = list(dict.fromkeys(note.location.file for note in self._notes))
        return sorted(self._notes, key=lambda note: (files.index(note.location.file), note.location.line))
