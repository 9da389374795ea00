"""Step parsers that also accept synonyms."""

from __future__ import annotations

import functools
import re

from pytest_bdd import parsers

from fenceline.scenario.step_synonyms import standard_wording

_standard_wording = functools.lru_cache(maxsize=1024)(standard_wording)


class SynonymString(parsers.string):
    """A parser for a fixed text that also accepts other wordings of its step."""

    def is_matching(self, name: str) -> bool:
        return self.name in (name, _standard_wording(name))


class SynonymParser(parsers.re):
    """A regular expression parser that also accepts other wordings of its step."""

    def _matching_text(self, text: str) -> str:
        if " %" in self.regex.pattern:  # in other steps, "10%" may be part of a command or a pattern
            text = re.sub(r"(?<=\d) ?(?:%|percent\b|per cent\b)", " %", text)
        # The other wording comes first, because a placeholder for a node matches almost any words.
        standard = _standard_wording(text)
        return standard if super().is_matching(standard) else text

    def is_matching(self, name: str) -> bool:
        return super().is_matching(self._matching_text(name))

    def parse_arguments(self, name: str) -> dict[str, str] | None:
        return super().parse_arguments(self._matching_text(name))
