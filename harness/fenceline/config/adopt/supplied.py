"""An input file that the machines get, and the changes to its lines that the test cluster makes necessary."""

from __future__ import annotations

import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from fenceline.config.formats.source import Source


class Edit(NamedTuple):
    """Replace ``pattern``, for the reason ``why``: in the line with the number ``line``, or else in every line."""

    pattern: str
    replacement: str | Callable[[re.Match[str]], str]
    why: str
    line: int = 0


@dataclass(frozen=True, slots=True)
class Supplied:
    """A file of the input, and its ``path`` on a machine.

    Attributes:
        node: The node that it came from, or None if it is for every member.
        added: Lines that are appended to it.
        mode: Its permissions. The default makes it executable if it starts with ``#!``.
    """

    source: Source
    path: str
    edits: tuple[Edit, ...] = ()
    node: str | None = None
    added: tuple[str, ...] = ()
    mode: int | None = None


def disabled(keywords: str, why: str, line: int = 0) -> Edit:
    """Return the edit that makes comments of the lines that start with the pattern ``keywords``."""
    return Edit(rf"(?i)^\s*(?:{keywords})(?![\w-]).*", r"# \g<0>", why, line)


def renamed(old: str, new: str, why: str, line: int = 0) -> Edit:
    """Return the edit that replaces the name or address ``old``, but not a longer one that contains it."""
    return Edit(rf"(?<![\w.-]){re.escape(old)}(?![\w-]|\.\w)", new, why, line)
