"""A step parser that also accepts the former step texts and invariant names in ``fenceline.core.aliases``."""

from __future__ import annotations

import functools
import re

from pytest_bdd import parsers

from fenceline.core.aliases import STEP_TEXTS, current_invariant

_FORMER_PATTERNS = [
    (re.compile("(.+?)".join(map(re.escape, former.split("{}")))), current) for former, current in STEP_TEXTS.items()
]


@functools.lru_cache(maxsize=1024)
def current_text(text: str) -> str:
    """Return the current wording of a step text. A text that is not an alias is returned unchanged."""
    for pattern, current in _FORMER_PATTERNS:
        if match := pattern.fullmatch(text):
            return current.format(*match.groups())
    return text


class AliasingParser(parsers.re):
    """A regular expression parser that also accepts the former wording of its step."""

    def _matching_text(self, text: str) -> str:
        return text if super().is_matching(text) else current_text(text)

    def is_matching(self, name: str) -> bool:
        return super().is_matching(self._matching_text(name))

    def parse_arguments(self, name: str) -> dict[str, str] | None:
        arguments = super().parse_arguments(self._matching_text(name))
        if arguments and "invariant" in arguments:
            arguments["invariant"] = current_invariant(arguments["invariant"])
        return arguments
