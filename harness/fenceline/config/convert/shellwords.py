"""The words of a shell script's commands: quoting, expansion, splitting, braces; see bash(1), EXPANSION."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING

from fenceline.config.formats.cib.builder import Word
from fenceline.config.convert.shellprints import unescaped
from fenceline.config.convert.shellvalues import Values

if TYPE_CHECKING:
    from tree_sitter import Node

_BRACES = re.compile(r"\{([^{}\s]*,[^{}\s]*|(-?\d+)\.\.(-?\d+)(?:\.\.-?(\d+))?|([a-z])\.\.([a-z]))\}")
#: What a word costs beyond its characters: about the bytes of its object.
_WORD_COST = 64


class Words:
    """Those of the script ``text``; ``substitute`` says what a command prints."""

    def __init__(self, text: bytes, values: Values, substitute: Callable[[str], str]) -> None:
        self._text, self._values, self._substitute = text, values, substitute

    def said(self, node: Node) -> str:
        """The text of ``node``, which may be a function of the script around this one."""
        return (node.text or b"").decode(errors="replace")

    def between(self, one: Node, other: Node) -> str:
        """The text after ``one`` and before ``other``."""
        return self._text[one.end_byte:other.start_byte].decode(errors="replace")

    def of(self, node: Node, splits: bool = True) -> list[str]:
        """The words that ``node`` comes to, each with its line; one word where it is not ``splits``."""
        line = node.start_point[0] + 1
        fields: list[str] = []
        begun = False
        for told, quoted in self._pieces(node):
            parts = told if quoted or not splits else [word for one in told for word in self._values.split(one)]
            if not quoted and splits and told and told[0][:1].isspace():
                begun = False
            for index, part in enumerate(parts):
                if begun and index == 0:
                    fields[-1] = Word(fields[-1] + part, line)
                else:
                    fields.append(part if isinstance(part, Word) else Word(part, line))
                begun = True
            if not quoted and splits and told and told[-1][-1:].isspace():
                begun = False
        raw = self.said(node)
        if splits and "{" in raw and raw[:1] not in ("'", '"', "$"):
            fields = [Word(one, line) for word in fields for one in _braces(word, self._values.spend)]
        self._values.spend(sum(map(len, fields)) + _WORD_COST * len(fields))
        return fields

    def _pieces(self, node: Node) -> Iterator[tuple[list[str], bool]]:
        """(what it comes to, whether it is kept together) of each part of a word."""
        text = self.said(node)
        if node.type == "concatenation":
            for one in node.children:
                yield from self._pieces(one)
        elif node.type == "string":
            whole = re.fullmatch(r'"\$(?:\{(!?\w+\[@\](?::[\d:]+)?|@(?::[\d:]+)?)\}|(@))"', text)
            yield (self._values.all(whole[1] or whole[2]) if whole else [self._values.fill(text[1:-1].replace(
                "\\\n", ""))]), True
        elif node.type == "raw_string":
            yield [text[1:-1]], True
        elif node.type == "ansi_c_string":
            yield [unescaped(text[2:-1])], True
        elif node.type in ("simple_expansion", "expansion"):
            yield self._values.all(text[2:-1] if text.startswith("${") else text[1:]), False
        elif node.type == "command_substitution":
            yield [self._substitute(text.strip("`") if text.startswith("`") else text[2:-1])], False
        elif node.type == "arithmetic_expansion":
            yield [self._values.number(text[3:-2])], False
        else:
            yield [re.sub(r"\\(.)", r"\1", text, flags=re.DOTALL)], True


def _braces(word: str, spend: Callable[[int], None]) -> list[str]:
    """``node{1..3}`` and ``{a,b}`` as the words that they are short for."""
    spend(len(word) + _WORD_COST)
    match = _BRACES.search(word)
    if match is None:
        return [word]
    if match[2]:
        first, last = int(match[2]), int(match[3])
        way = 1 if first <= last else -1
        # a 0 in front: all are as long as the longest
        width = max(map(len, match.group(2, 3))) if re.match(r"-?0\d|.*\.-?0\d", match[1]) else 0
        parts = (f"{number:0{width}}" for number in range(first, last + way, way * int(match[4] or 1) or way))
    elif match[5]:
        parts = [chr(number) for number in range(ord(match[5]), ord(match[6]) + 1)]
    else:
        parts = match[1].split(",")
    return [one for part in parts for one in _braces(f"{word[:match.start()]}{part}{word[match.end():]}", spend)]
