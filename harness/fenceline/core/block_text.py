"""Edits a file of statements in nested braces, such as corosync.conf, and keeps the rest of its text as it is.

A statement ends with its line or with a semicolon. The file's software has accepted it, so its syntax is not checked.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import NamedTuple

_TOKEN = re.compile(r'[#!][^\n]*|"[^"\n]*"|[{};\n]|(?:\$\{\w+\}|[^\s{};"])+')
_INDENT = "    "


@dataclass
class Statement:
    """The ``words`` from the offset ``start`` to ``end``. A block has a ``body``, and ends before its closing brace."""

    words: list[str]
    start: int
    end: int
    body: list[Statement] | None = None

    @property
    def key(self) -> str:
        """The first word, up to a colon."""
        return self.words[0].partition(":")[0]

    @property
    def value(self) -> str:
        """The rest of the words, without quotes."""
        return " ".join([self.words[0].partition(":")[2], *self.words[1:]]).strip().replace('"', "")

    def blocks(self, key: str) -> list[Statement]:
        """Return the blocks with ``key`` in this block."""
        return [child for child in self.body or () if child.key == key and child.body is not None]

    def settings(self) -> Iterator[Statement]:
        """Yield the statements in this block that are no blocks."""
        return (child for child in self.body or () if child.body is None)


class Replacement(NamedTuple):
    """The ``text`` that takes the place of the characters from ``start`` to ``end``."""

    start: int
    end: int
    text: str


def parse(text: str) -> Statement:
    """Return a block that has the statements of ``text``."""
    root = Statement([""], 0, len(text), [])
    open_blocks = [root]
    current: Statement | None = None
    for match in _TOKEN.finditer(text):
        token, siblings = match[0], open_blocks[-1].body
        assert siblings is not None
        if token == "{" and siblings:  # the brace may be on the line after its statement
            siblings[-1].body = []
            open_blocks.append(siblings[-1])
        elif token == "}" and len(open_blocks) > 1:
            open_blocks.pop().end = match.start()
        elif token == ";" and current:
            current.end = match.end()
        elif token[0] not in "#!{};\n":
            if current is None:
                current = Statement([], match.start(), match.end())
                siblings.append(current)
            current.words.append(token)
            current.end = match.end()
            continue
        current = None
    return root


def set_statement(text: str, block: Statement, key: str, statement: str, is_block: bool = False) -> list[Replacement]:
    """Return what makes ``statement`` the one with ``key`` in ``block`` of ``text``. An empty one removes those.

    With ``is_block``, the old and the new statement are blocks. Further lines get the indentation of the first.
    """
    present = [
        Replacement(child.start, child.end + is_block, _indented(statement, _indent_at(text, child)))
        for child in (block.blocks(key) if is_block else block.settings())
        if child.key == key
    ]
    if present or not statement:
        return present
    closing_line = text.rfind("\n", 0, block.end) + 1
    if text[closing_line : block.end].strip():
        return [Replacement(block.end, block.end, f"\n{_INDENT}{_indented(statement, _INDENT)}\n")]
    indent = text[closing_line : block.end] + _INDENT
    if block.body:
        indent = _indent_at(text, block.body[0], indent)
    return [Replacement(closing_line, closing_line, f"{indent}{_indented(statement, indent)}\n")]


def _indent_at(text: str, statement: Statement, default: str = _INDENT) -> str:
    """Return the indentation of ``statement``, or ``default`` if it does not begin its line."""
    before = text[text.rfind("\n", 0, statement.start) + 1 : statement.start]
    return default if before.strip() else before


def _indented(statement: str, indent: str) -> str:
    return statement.replace("\n", f"\n{indent}")


def replaced(text: str, replacements: Iterable[Replacement]) -> str:
    """Return ``text`` with the ``replacements``, which must not overlap."""
    for start, end, new in sorted(replacements, reverse=True):
        text = text[:start] + new + text[end:]
    return text
