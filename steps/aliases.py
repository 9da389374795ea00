"""Step parsers that also accept synonyms, and the former step texts and invariant names in ``core.aliases``."""

from __future__ import annotations

import functools
import re

from pytest_bdd import parsers

from fenceline.core.aliases import STEP_TEXTS, current_invariant
from fenceline.scenario.step_synonyms import standard_wording

_FORMER_PATTERNS = [
    (re.compile("(.+?)".join(map(re.escape, former.split("{}")))), current) for former, current in STEP_TEXTS.items()
]


@functools.lru_cache(maxsize=1024)
def current_text(text: str) -> str:
    """Return the current wording of a step text. A text that is no alias or synonym is returned unchanged."""
    for pattern, current in _FORMER_PATTERNS:
        if match := pattern.fullmatch(text):
            return current.format(*match.groups())
    return standard_wording(text)


class AliasingString(parsers.string):
    """A parser for a fixed text that also accepts other wordings of its step."""

    def is_matching(self, name: str) -> bool:
        return self.name in (name, current_text(name))


class AliasingParser(parsers.re):
    """A regular expression parser that also accepts other wordings of its step."""

    def _matching_text(self, text: str) -> str:
        if " %" in self.regex.pattern:  # in other steps, "10%" may be part of a command or a pattern
            text = re.sub(r"(?<=\d) ?(?:%|percent\b|per cent\b)", " %", text)
        # The other wording comes first, because a placeholder for a node matches almost any words.
        current = current_text(text)
        return current if super().is_matching(current) else text

    def is_matching(self, name: str) -> bool:
        return super().is_matching(self._matching_text(name))

    def parse_arguments(self, name: str) -> dict[str, str] | None:
        arguments = super().parse_arguments(self._matching_text(name))
        if arguments and "invariant" in arguments:
            arguments["invariant"] = current_invariant(arguments["invariant"])
        return arguments
