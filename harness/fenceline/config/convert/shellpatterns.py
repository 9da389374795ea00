"""Quotation marks and patterns of a shell (``web*``, ``"#"*``, ``@(a|b)``): what is quoted means itself; see bash(1),
Pattern Matching."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

_EXPANDED = r"\$\{(?:[^{}]|\{[^{}]*\})*\}|\$\(\(.*?\)\)|\$\([^()]*\)"
_PIECE = re.compile(rf"""'([^']*)'|"((?:\\.|{_EXPANDED}|[^"\\])*)"|\\(.)|((?:{_EXPANDED}|[^'"\\])+)""", re.DOTALL)
_WORD = re.compile(rf"""(?:'[^']*'|"(?:\\.|{_EXPANDED}|[^"\\])*"|\\.|{_EXPANDED}|[^\s'"\\])+""", re.DOTALL)
_CLASSES = {"[:space:]": r"\s", "[:blank:]": r" \t", "[:digit:]": "0-9", "[:alpha:]": "A-Za-z", "[:upper:]": "A-Z",
            "[:lower:]": "a-z", "[:alnum:]": "A-Za-z0-9", "[:xdigit:]": "0-9A-Fa-f", "[:punct:]": r"!-/:-@\[-`{-~"}
_GLOB = re.compile(r"\\(?P<plain>.)|(?P<how>[@?*+!])\((?P<choice>[^()]*)\)|(?P<any>\*)|(?P<one>\?)|"
                   r"\[(?P<not>[!^]?)(?P<set>\]?(?:\[:\w+:\]|[^\]])+)\]", re.DOTALL)


def words_of(text: str) -> list[str]:
    """The words of a condition, each as it is written."""
    return _WORD.findall(text)


def plain(text: str, fill: Callable[[str], str]) -> str:
    """What the word ``text`` says; ``fill`` puts the values in."""
    return "".join(told for told, _ in _pieces(text, fill))


def pattern(text: str, fill: Callable[[str], str]) -> str:
    """The regular expression of the pattern ``text``."""
    return _translated("".join(re.sub(r"(\W)", r"\\\1", told) if quoted else told for told, quoted in
                               _pieces(text, fill)))


def expression(text: str, fill: Callable[[str], str]) -> str:
    """That of what stands behind ``=~``."""
    return with_classes("".join(re.escape(told) if quoted else told for told, quoted in _pieces(text, fill)))


def _pieces(text: str, fill: Callable[[str], str]) -> Iterator[tuple[str, bool]]:
    """(what it says, whether it is quoted) of each part."""
    for single, double, escaped, bare in _PIECE.findall(text):
        yield (fill(bare), False) if bare else (single or escaped or fill(double), True)


def with_classes(text: str) -> str:
    """The regular expression ``text`` without POSIX's names of classes."""
    for name, characters in _CLASSES.items():
        text = text.replace(name, characters)
    return text


def _translated(text: str) -> str:
    found, end = "", 0
    for match in _GLOB.finditer(text):
        found += re.escape(text[end:match.start()])
        end = match.end()
        if match["plain"]:
            found += re.escape(match["plain"])
        elif match["how"]:
            choice = f"(?:{'|'.join(map(_translated, match['choice'].split('|')))})"
            found += f"(?!{choice}$).*" if match["how"] == "!" else choice + match["how"].strip("@")
        elif match["set"]:
            found += f"[{'^' if match['not'] else ''}{with_classes(match['set'])}]"
        else:
            found += ".*" if match["any"] else "."
    return found + re.escape(text[end:])
