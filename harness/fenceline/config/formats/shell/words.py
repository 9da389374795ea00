"""Expand the words of shell commands: quoting, expansion, splitting and braces; see bash(1), "EXPANSION"."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator
from typing import TYPE_CHECKING

from fenceline.config.formats.cib.builder import Word
from fenceline.config.formats.shell.commands import unescape
from fenceline.config.formats.shell.variables import Variables

if TYPE_CHECKING:
    from tree_sitter import Node

#: {a,b}, {1..9}, {1..9..2} or {a..z}. The groups are the content, two numbers, the step and two letters.
_BRACES = re.compile(r"\{([^{}\s]*,[^{}\s]*|(-?\d+)\.\.(-?\d+)(?:\.\.-?(\d+))?|([a-z])\.\.([a-z]))\}")
#: The approximate memory overhead of one word, in bytes. ``spend`` counts it against the size limit for expansions.
_WORD_COST = 64


class WordExpander:
    """Expands words of the script ``text``. ``substitute`` returns the output of a command substitution."""

    def __init__(self, text: bytes, variables: Variables, substitute: Callable[[str], str]) -> None:
        self._text, self._variables, self._substitute = text, variables, substitute

    def text_of(self, node: Node) -> str:
        """Return the source text of ``node``, even if it is from another script than ``text``."""
        return (node.text or b"").decode(errors="replace")

    def between(self, first: Node, second: Node) -> str:
        """Return the source text between two nodes."""
        return self._text[first.end_byte : second.start_byte].decode(errors="replace")

    def expand(self, node: Node, splits: bool = True) -> list[str]:
        """Expand ``node`` into words that know their line. Without ``splits``, no field splitting is done."""
        line = node.start_point[0] + 1
        fields: list[str] = []
        in_field = False
        for piece, quoted in self._pieces(node):
            parts = piece if quoted or not splits else [word for item in piece for word in self._variables.split(item)]
            is_split = not quoted and splits and bool(piece)
            if is_split and piece[0][:1].isspace():
                in_field = False
            for index, part in enumerate(parts):
                if in_field and index == 0:
                    fields[-1] = Word(fields[-1] + part, line)
                else:
                    fields.append(part if isinstance(part, Word) else Word(part, line))
                in_field = True
            if is_split and piece[-1][-1:].isspace():
                in_field = False
        raw = self.text_of(node)
        if splits and "{" in raw and raw[:1] not in ("'", '"', "$"):
            fields = [Word(item, line) for word in fields for item in _expand_braces(word, self._variables.spend)]
        self._variables.spend(sum(map(len, fields)) + _WORD_COST * len(fields))
        return fields

    def _pieces(self, node: Node) -> Iterator[tuple[list[str], bool]]:
        """Yield (expansion, is quoted) for each part of a word."""
        text = self.text_of(node)
        if node.type == "concatenation":
            for child in node.children:
                yield from self._pieces(child)
        elif node.type == "string":
            array_match = re.fullmatch(r'"\$(?:\{(!?\w+\[@\](?::[\d:]+)?|@(?::[\d:]+)?)\}|(@))"', text)
            yield (
                (
                    self._variables.expand_parameter(array_match[1] or array_match[2])
                    if array_match
                    else [self._variables.expand(text[1:-1].replace("\\\n", ""))]
                ),
                True,
            )
        elif node.type == "raw_string":
            yield [text[1:-1]], True
        elif node.type == "ansi_c_string":
            yield [unescape(text[2:-1])], True
        elif node.type in ("simple_expansion", "expansion"):
            yield self._variables.expand_parameter(text[2:-1] if text.startswith("${") else text[1:]), False
        elif node.type == "command_substitution":
            yield [self._substitute(text.strip("`") if text.startswith("`") else text[2:-1])], False
        elif node.type == "arithmetic_expansion":
            yield [self._variables.arithmetic(text[3:-2])], False
        else:
            yield [re.sub(r"\\(.)", r"\1", text, flags=re.DOTALL)], True


def _expand_braces(word: str, spend: Callable[[int], None]) -> list[str]:
    """Perform brace expansion, as in ``node{1..3}`` and ``{a,b}``."""
    spend(len(word) + _WORD_COST)
    match = _BRACES.search(word)
    if match is None:
        return [word]
    parts: Iterable[str]
    if match[2]:
        first, last = int(match[2]), int(match[3])
        direction = 1 if first <= last else -1
        # A leading zero pads all numbers to the same width.
        width = max(map(len, match.group(2, 3))) if re.match(r"-?0\d|.*\.-?0\d", match[1]) else 0
        parts = (
            f"{number:0{width}}"
            for number in range(first, last + direction, direction * int(match[4] or 1) or direction)
        )
    elif match[5]:
        parts = [chr(number) for number in range(ord(match[5]), ord(match[6]) + 1)]
    else:
        parts = match[1].split(",")
    return [
        expanded
        for part in parts
        for expanded in _expand_braces(f"{word[: match.start()]}{part}{word[match.end() :]}", spend)
    ]
