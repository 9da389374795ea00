"""Turn the bytes of a user's file into text. No other module decodes such a file."""

from __future__ import annotations

import re
import unicodedata
from contextlib import suppress
from pathlib import Path

import webencodings

from fenceline.core.errors import FencelineError

_SEARCHED_BYTES = 16 * 2**20
_REMEDY = "save the file as UTF-8 (iconv -f cp1252 -t utf-8, or -Encoding utf8 in PowerShell)"
#: Quoted text, or (group 1) a comment: "#" in most formats, "!" in keepalived.conf, and XML's.
_QUOTE_OR_COMMENT = re.compile(r""""[^"\n]*"|(?<!\w)'[^'\n]*'|((?<!\S)[#!].*|<!--(?s:.*?)(?:-->|\Z))""")
#: What wikis and word processors put in place of a space or a hyphen, and what they add without showing it.
_AS_SEEN = str.maketrans(
    {
        **dict.fromkeys("\u00a0\u2002\u2003\u2007\u2009\u202f", " "),
        **dict.fromkeys("\u2010\u2011", "-"),
        **dict.fromkeys("\u00ad\u200b\u200e\u200f\u2060\ufeff"),
    }
)
_TYPOGRAPHIC_QUOTES = re.compile(r"[“”„]([^“”„\"\n]*)[“”„]|(?<=[\s=])[‘’]([^‘’'\n]*)[‘’]")


class NotTextError(FencelineError):
    """A file is not text in a known encoding."""


def decode_unchecked(raw: bytes) -> str:
    """Return ``raw`` as text, for a search. It is UTF-8, or UTF-16 with a byte order mark, as PowerShell writes it."""
    return str(webencodings.decode(raw, "utf-8", errors="replace")[0])


def text_for_search(path: Path) -> str:
    """Return the beginning of the file ``path`` as text, whatever is wrong with it, or "" if it cannot be read."""
    with suppress(OSError):
        if path.is_file():
            with path.open("rb") as file:
                return as_seen(decode_unchecked(file.read(_SEARCHED_BYTES))).replace("\0", "").replace("\r", "\n")
    return ""


def decode(raw: bytes, origin: str) -> str:
    """Return the text of the file ``origin``, whose content is ``raw``. An invalid byte in a comment becomes U+FFFD.

    Raises:
        NotTextError: If it has an invalid byte elsewhere, or a NUL. The message has the line and a remedy.
    """
    text = re.sub("\r(?!\n)", "\n", decode_unchecked(raw))  # otherwise a comment would hide all that follows
    if "\0" in text:
        raise NotTextError(f"{origin}:{_line_of(text, chr(0))}: a NUL byte, so this is not text: {_REMEDY}")
    if "\ufffd" in text and "\ufffd" in (code := _QUOTE_OR_COMMENT.sub(_without_comment, text)):
        line = _line_of(code, "\ufffd")
        raise NotTextError(f"{origin}:{line}: a character is not valid UTF-8: {_REMEDY}")
    return text


def _without_comment(match: re.Match[str]) -> str:
    return "\n" * match[1].count("\n") if match[1] else match[0]


def _line_of(text: str, character: str) -> int:
    return text.count("\n", 0, text.index(character)) + 1


def as_seen(text: str) -> str:
    """Return ``text`` with plain spaces and hyphens in place of their look-alikes, and without invisible characters.

    An accent that macOS stores as a character of its own is joined with its letter.
    """
    return text if text.isascii() else unicodedata.normalize("NFC", text.translate(_AS_SEEN))


def with_plain_quotes(text: str) -> str:
    """Return ``text`` with each pair of typographic quotes replaced by its ASCII form."""
    return _TYPOGRAPHIC_QUOTES.sub(lambda match: f'"{match[1]}"' if match[1] is not None else f"'{match[2]}'", text)
