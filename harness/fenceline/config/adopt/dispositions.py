"""The disposition of each input line: kept, translated, replaced by a substitute ("stood in"), ignored, or left out."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass, field
from itertools import groupby
from typing import Literal

from fenceline.config.formats.cib.view import Primitive
from fenceline.config.formats.source import Location
from fenceline.config.source.input_files import SERVICE_FILE, InputFile
from fenceline.core.masking import mask
from fenceline.core.terminal import one_line
from fenceline.model.alteration import Alteration, Circumstance

DispositionKind = Literal["kept", "stood in", "translated", "ignored", "left out"]


@dataclass(slots=True)
class Dispositions:
    """The dispositions of single lines and of whole files.

    Attributes:
        by_line: {(file name, line number): [(kind, explanation)]}.
        by_file: {file name: (kind, explanation)}. It applies to all lines that have no entry of their own.
        alterations: The changes that could hide a mistake, for the topology.
    """

    by_line: dict[tuple[str, int], list[tuple[DispositionKind, str]]] = field(default_factory=dict)
    by_file: dict[str, tuple[DispositionKind, str]] = field(default_factory=dict)
    alterations: list[Alteration] = field(default_factory=list)

    def record(self, location: str, kind: DispositionKind, text: str) -> None:
        """Record the disposition of ``location``, which is a ``Location`` or a file name."""
        place, text = Location.of(location), one_line(text)
        if not place.line:
            self.by_file.setdefault(place.file, (kind, text))
        elif (kind, text) not in (entries := self.by_line.setdefault((place.file, place.line), [])):
            entries.append((kind, text))

    def record_alteration(
        self, location: str, change: str, *matters: Circumstance, faults: tuple[str, ...] = ()
    ) -> None:
        """Record a change that could hide a mistake. ``change`` is published, so it quotes only names."""
        alteration = Alteration(change=one_line(mask(f"{location}: {change}")), matters=matters, faults=faults)
        if alteration not in self.alterations:
            self.alterations.append(alteration)

    def record_ignored(self, resource: Primitive, used: Collection[str]) -> None:
        """Record that the stub of ``resource`` ignores all parameters except those that are ``used``."""
        names_by_location: dict[str, list[str]] = {}
        for name, (_, location) in resource.parameters.items():
            if name not in used:
                names_by_location.setdefault(location, []).append(name)
        for location, names in names_by_location.items():
            self.record(location, "ignored", f"{resource.id}: the stub ignores {', '.join(names)}")

    def with_explanation(self, text: str) -> Dispositions:
        """Return a copy in which ``text`` replaces every explanation."""
        return Dispositions(
            {line: list(dict.fromkeys((kind, text) for kind, _ in entries)) for line, entries in self.by_line.items()},
            {name: (kind, text) for name, (kind, _) in self.by_file.items()},
        )

    def all(self, kind: DispositionKind) -> list[tuple[str, str]]:
        """Return (location, explanation) for every disposition of one ``kind``."""
        files = [(name, text) for name, (entry_kind, text) in self.by_file.items() if entry_kind == kind]
        return files + [
            (f"{name}:{line}", text)
            for (name, line), entries in sorted(self.by_line.items())
            for entry_kind, text in entries
            if entry_kind == kind
        ]

    def not_tested(self) -> list[str]:
        """Return the files and the lines that do not run as they were supplied. It quotes none of them."""
        files = [name for name, (kind, _) in self.by_file.items() if kind != "kept"]
        lines: dict[str, list[int]] = {}
        for (name, line), entries in sorted(self.by_line.items()):
            if name not in files and any(kind != "kept" for kind, _ in entries):
                lines.setdefault(name, []).append(line)
        places = [*files, *(f"{name}:{_ranges(numbers)}" for name, numbers in lines.items())]
        return [one_line(f"what adoption.md lists as changed or left out ({', '.join(places)})")] if places else []

    def lines(self, file: InputFile) -> list[tuple[int, str, str, str]]:
        """Return (line number, text, kind, explanation) for each line of ``file`` that is not blank.

        A file of an unknown format that is left out is not quoted, because it may have secrets in any form.
        """
        file_kind, file_explanation = self.by_file.get(file.name, ("kept", "unchanged"))
        rows = []
        for number, text in enumerate(file.source.text.splitlines(), 1):
            if not text.strip():
                continue
            if file.kind == SERVICE_FILE and file_kind == "left out":
                text = "..."
            if text.lstrip()[:1] in ("#", "!") or text.lstrip().startswith("<!--"):
                rows.append((number, text, "comment", ""))
                continue
            entries = self.by_line.get((file.name, number))
            rows.append(
                (
                    number,
                    text,
                    entries[0][0] if entries else file_kind,
                    "; ".join(explanation for _, explanation in entries) if entries else file_explanation,
                )
            )
        return rows


def _ranges(numbers: list[int]) -> str:
    """Return sorted ``numbers`` as text, such as "3-5,8"."""
    runs = ([number for _, number in run] for _, run in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]))
    return ",".join(f"{run[0]}-{run[-1]}" if run[1:] else str(run[0]) for run in runs)
