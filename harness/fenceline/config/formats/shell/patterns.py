"""Shell quoting and patterns (``web*``, ``"#"*``, ``@(a|b)``); see bash(1), "Pattern Matching"."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

#: ${...}, $((...)) or $(...)
_EXPANDED = r"\$\{(?:[^{}]|\{[^{}]*\})*\}|\$\(\(.*?\)\)|\$\([^()]*\)"
#: A piece of a word: single-quoted, double-quoted, an escaped character, or unquoted.
_PIECE = re.compile(rf"""'([^']*)'|"((?:\\.|{_EXPANDED}|[^"\\])*)"|\\(.)|((?:{_EXPANDED}|[^'"\\])+)""", re.DOTALL)
#: A word: such pieces, without unquoted white space.
_WORD = re.compile(rf"""(?:'[^']*'|"(?:\\.|{_EXPANDED}|[^"\\])*"|\\.|{_EXPANDED}|[^\s'"\\])+""", re.DOTALL)
_CLASSES = {
    "[:space:]": r"\s",
    "[:blank:]": r" \t",
    "[:digit:]": "0-9",
    "[:alpha:]": "A-Za-z",
    "[:upper:]": "A-Z",
    "[:lower:]": "a-z",
    "[:alnum:]": "A-Za-z0-9",
    "[:xdigit:]": "0-9A-Fa-f",
    "[:punct:]": r"!-/:-@\[-`{-~",
}
#: An escaped character, an extended glob such as @(a|b), *, ?, or a [set].
_GLOB = re.compile(
    r"\\(?P<plain>.)|(?P<how>[@?*+!])\((?P<choice>[^()]*)\)|(?P<any>\*)|(?P<one>\?)|"
    r"\[(?P<not>[!^]?)(?P<set>\]?(?:\[:\w+:\]|[^\]])+)\]",
    re.DOTALL,
)


def split_condition(text: str) -> list[str]:
    """Split a condition into words, keeping their quotes."""
    return _WORD.findall(text)


def unquote(text: str, expand: Callable[[str], str]) -> str:
    """Return the word ``text`` without quotes, with its variables expanded by ``expand``."""
    return "".join(piece for piece, _ in _pieces(text, expand))


def glob_to_regex(text: str, expand: Callable[[str], str]) -> str:
    """Translate the glob pattern ``text`` to a regular expression. Quoted parts match literally."""
    return _translate_glob(
        "".join(re.sub(r"(\W)", r"\\\1", piece) if quoted else piece for piece, quoted in _pieces(text, expand))
    )


def match_operand_to_regex(text: str, expand: Callable[[str], str]) -> str:
    """Translate the right side of ``=~`` to a Python regular expression."""
    return translate_posix_classes(
        "".join(re.escape(piece) if quoted else piece for piece, quoted in _pieces(text, expand))
    )


def _pieces(text: str, expand: Callable[[str], str]) -> Iterator[tuple[str, bool]]:
    """Yield (expanded text, is quoted) for each part of a word."""
    for single, double, escaped, bare in _PIECE.findall(text):
        yield (expand(bare), False) if bare else (single or escaped or expand(double), True)


def translate_posix_classes(text: str) -> str:
    """Replace POSIX character class names in the regular expression ``text``."""
    for name, characters in _CLASSES.items():
        text = text.replace(name, characters)
    return text


def _translate_glob(text: str) -> str:
    regex, end = "", 0
    for match in _GLOB.finditer(text):
        regex += re.escape(text[end : match.start()])
        end = match.end()
        if match["plain"]:
            regex += re.escape(match["plain"])
        elif match["how"]:
            choice = f"(?:{'|'.join(map(_translate_glob, match['choice'].split('|')))})"
            regex += f"(?!{choice}$).*" if match["how"] == "!" else choice + match["how"].strip("@")
        elif match["set"]:
            regex += f"[{'^' if match['not'] else ''}{translate_posix_classes(match['set'])}]"
        else:
            regex += ".*" if match["any"] else "."
    return regex + re.escape(text[end:])
