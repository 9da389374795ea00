"""Keeps the control characters of untrusted text away from the terminal."""

from __future__ import annotations

import contextlib
import json
import re
import sys
from collections.abc import Iterator
from typing import Any, TextIO, cast

#: Colours and carriage returns, which programs use to format their own output.
FORMATTING = re.compile(r"(\x1b\[[0-9;]*m|\r)")


def printable(text: str) -> str:
    """Return ``text`` with all invisible characters escaped, except newline and tab. JSON keeps its meaning."""
    if text.isprintable():
        return text
    return re.sub(r"[^\n\t -~]", lambda match: _escaped(match[0]), text)


def _escaped(char: str) -> str:
    if char.isprintable():
        return char
    return (ascii(char) if char < " " else json.dumps(char))[1:-1]


def one_line(text: str) -> str:
    """Return ``printable(text)`` with newlines escaped too."""
    return printable(text).replace("\n", "\\n")


class _PrintableStream:
    def __init__(self, stream: TextIO, keeps_formatting: bool) -> None:
        self._stream, self._keeps_formatting = stream, keeps_formatting

    def write(self, text: str) -> int:
        parts = FORMATTING.split(text) if self._keeps_formatting else [text]
        parts[::2] = map(printable, parts[::2])
        encoding = getattr(self._stream, "encoding", None) or "utf-8"  # a terminal may be ASCII
        self._stream.write("".join(parts).encode(encoding, "backslashreplace").decode(encoding))
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self._stream, name)


def printable_stream(stream: TextIO, keeps_formatting: bool = False) -> TextIO:
    """Return a view of ``stream`` whose ``write`` applies ``printable``, optionally except to ``FORMATTING``."""
    if stream is None or isinstance(stream, _PrintableStream):  # a closed standard stream is None
        return stream
    return cast(TextIO, _PrintableStream(stream, keeps_formatting))


@contextlib.contextmanager
def printable_output() -> Iterator[None]:
    """Apply ``printable`` to all text that the block writes to standard output and standard error."""
    with (
        contextlib.redirect_stdout(printable_stream(sys.stdout)),
        contextlib.redirect_stderr(printable_stream(sys.stderr)),
    ):
        yield
