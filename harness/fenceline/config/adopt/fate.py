"""What each line of what was handed over became: kept, stood in for, translated, left out."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Literal

from fenceline.config.source.input_files import SERVICE_FILE, InputFile
from fenceline.core.masking import one_line

Kind = Literal["kept", "stood in", "translated", "left out"]


@dataclass(slots=True)
class Fates:
    """``of`` has what was said of single lines: {(file, line): [(kind, text)]}; ``whole`` of files."""

    of: dict[tuple[str, int], list[tuple[Kind, str]]] = field(default_factory=dict)
    whole: dict[str, tuple[Kind, str]] = field(default_factory=dict)

    def say(self, place: str, kind: Kind, text: str) -> None:
        """Says what became of ``place`` (``name:line``, or a file's name)."""
        name, _, line = place.rpartition(":")
        text = one_line(text)
        if name and line.isdigit():
            told = self.of.setdefault((name, int(line)), [])
            if (kind, text) not in told:
                told.append((kind, text))
        else:
            self.whole.setdefault(place, (kind, text))

    def all(self, kind: Kind) -> list[tuple[str, str]]:
        """[(place, text)] of what was said with ``kind``."""
        found = [(name, text) for name, (said, text) in self.whole.items() if said == kind]
        return found + [(f"{name}:{line}", text) for (name, line), told in sorted(self.of.items())
                        for said, text in told if said == kind]

    def lines(self, file: InputFile) -> list[tuple[int, str, str, str]]:
        """[(line, its text, kind, what became of it)] of all lines of ``file`` that say something.

        A file of an unknown format that is left out is not quoted: it may have secrets in any form.
        """
        usual, why = self.whole.get(file.name, ("kept", "as it is"))
        found = []
        for number, text in enumerate(file.source.text.splitlines(), 1):
            if not text.strip():
                continue
            if file.kind == SERVICE_FILE and usual == "left out":
                text = "..."
            if text.lstrip()[:1] in ("#", "!") or text.lstrip().startswith("<!--"):
                found.append((number, text, "comment", ""))
                continue
            told = self.of.get((file.name, number))
            found.append((number, text, told[0][0] if told else usual,
                          "; ".join(one for _, one in told) if told else why))
        return found
