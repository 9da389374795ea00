"""The lines of keepalived.conf that are no settings: includes, conditions and parameters.

See keepalived.conf(5), "DESCRIPTION" and "ADVANCED CONFIGURATION", and read_line in keepalived's lib/parser.c.
"""

from __future__ import annotations

import re
from collections.abc import Callable
from itertools import pairwise

from fenceline.core.errors import FencelineError

#: The directives that include another file. They differ only in what they report as an error.
INCLUDES = ("include", "includer", "includem", "includew", "includeb", "includea")
#: An include, which may follow the start of a block. Quotes are a part of its pattern.
INCLUDE = re.compile(
    r"(?P<conditions>(?>(?:\s*+@\^?[A-Za-z][\w.-]*\s)*))\s*+(?P<block>[^#!{}]*+\{)??\s*+"
    rf"(?P<directive>{'|'.join(INCLUDES)})\s++(?P<pattern>[^#!]+)"
)
#: ``@ID line`` or ``@^ID line``. The groups are the indentation, the negation, the config id and the line.
CONDITION = re.compile(r"^(\s*)@(\^?)([A-Za-z][\w.-]*)\s(.*)$")
#: ``$NAME=VALUE``
DEFINITION = re.compile(r"^\s*\$([A-Za-z_]\w*)=(.*)$")
#: The marks of a brace expression, and what only looks like them: an escaped character, or a parameter.
_BRACE_TOKEN = re.compile(r"\\.|\$\{\w+\}|[{,}]")
_MAX_PARAMETER_DEPTH = 16
_MAX_BRACE_STEPS, _MAX_PATTERN_LENGTH = 1000, 1024


def include_patterns(line: str, location: str) -> list[str]:
    """Return the glob patterns that ``line`` includes, in order: one for each choice in braces, such as {a,b}.

    Raises:
        FencelineError: If there are too many. The message begins with ``location``.
    """
    match = INCLUDE.match(line)
    pending = [match["pattern"].strip()] if match else []
    patterns: list[str] = []
    for _ in range(_MAX_BRACE_STEPS):
        if not pending:
            return patterns
        pattern = pending.pop(0)
        if len(pattern) > _MAX_PATTERN_LENGTH:
            break
        if choices := _choices(pattern):
            pending[:0] = choices
        elif pattern:
            patterns.append(pattern)
    raise FencelineError(f"{location}: this include is too long or has too many choices in braces: use a wildcard")


def _choices(pattern: str) -> list[str]:
    """Return ``pattern`` with each choice in the place of its first brace expression, or [] if it has none."""
    marks: list[int] = []
    depth = 0
    for token in _BRACE_TOKEN.finditer(pattern):
        if token[0] == "{":
            depth += 1
        if depth == 1 and token[0] in ("{", ",", "}"):
            marks.append(token.start())
        if token[0] == "}" and depth == 1:
            before, after = pattern[: marks[0]], pattern[token.end() :]
            return [before + pattern[start + 1 : end] + after for start, end in pairwise(marks)]
        if token[0] == "}" and depth:
            depth -= 1
    return []


class LineReader:
    """Reads the lines of one configuration in order, as the director with ``config_id`` does.

    ``spend`` is called with the length and the location of each text that is read or inserted, and may raise an error.

    Attributes:
        parameters: {name: value} for those that are defined so far.
    """

    def __init__(self, config_id: str, spend: Callable[[int, str], None]) -> None:
        self.parameters: dict[str, str] = {}
        self._config_id, self._spend = config_id, spend

    def read(self, line: str, location: str) -> str:
        """Return ``line`` with its parameters replaced, or "" if it defines one or is for another director.

        Raises:
            FencelineError: If a parameter has several lines, or refers to itself.
        """
        self._spend(len(line) + 1, location)
        text = self._substitute(line, location)
        while match := CONDITION.match(text):  # a file that is included on a condition may have its own
            self._spend(len(text), location)
            indent, negation, condition_id, rest = match.groups()
            text = indent + rest if (condition_id == self._config_id) != bool(negation) else ""
        if match := DEFINITION.match(text):
            if match[2].rstrip().endswith("\\"):
                raise FencelineError(
                    f"{location}: ${match[1]}: a parameter of several lines is not read: write out what it stands for"
                )
            uncommented = re.match(r'(?:"[^"]*"?|[^"#!])*', match[2])
            assert uncommented is not None
            self.parameters[match[1]] = uncommented[0].strip()
            return ""
        return text

    def _substitute(self, line: str, location: str) -> str:
        """Substitute the parameters in ``line``. Undefined ones are left unchanged."""

        def value(match: re.Match[str]) -> str:
            text = self.parameters.get(match[1] or match[2], match[0])
            self._spend(len(text), location)
            return text

        for _ in range(_MAX_PARAMETER_DEPTH):
            if (expanded := re.sub(r"\$\{(\w+)\}|\$(\w+)(?=\s|$)", value, line)) == line:
                return line
            line = expanded
        raise FencelineError(
            f"{location}: parameters refer to themselves, or to others more than {_MAX_PARAMETER_DEPTH} deep: "
            "write out what they stand for"
        )
