"""A configuration file that somebody gave: its text, and where in it something stands."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath

from fenceline.config.convert.limits import MAX_FILE_BYTES, MAX_LINES, MIB, Allowance, InputLimitError
from fenceline.core.errors import FencelineError

_TEMPLATES = (".j2", ".jinja", ".jinja2", ".erb", ".epp", ".tmpl", ".tpl")
_ENCODING = re.compile(rb"""\s*<\?xml[^>]*?encoding\s*=\s*["']([A-Za-z0-9._-]+)["']""")
#: How a text of UTF-16 begins.
WIDE = (b"\xff\xfe", b"\xfe\xff")
#: What crm colours its words with, on a terminal or where it is told always.
_COLOURS = re.compile(r"\x1b\[[0-9;]*m|\x1b\(B")
#: A word in quotation marks of a page, and an option whose hyphens a word processor made a dash: one letter, or more.
_QUOTED = re.compile(r"[“”„]([^“”„\"\n]*)[“”„]|(?<=[\s=])[‘’]([^‘’'\n]*)[‘’]")
_DASHED = re.compile(r"(?<=\s)[–—](?=(\w\s)|[a-z])")
#: A byte that is no UTF-8, as it is decoded with surrogateescape.
_FOREIGN = re.compile("[\udc80-\udcff]")


@dataclass(frozen=True, slots=True)
class Source:
    """One file. ``name`` is how messages call it."""

    name: str
    text: str

    def at(self, line: int) -> str:
        """A place in it, as editors read it."""
        return f"{self.name}:{line}"

    def line_of(self, offset: int) -> int:
        """The line that has the character ``offset`` of its text; both as Python counts them, lines from 1."""
        return self.text.count("\n", 0, offset) + 1


@dataclass(frozen=True, slots=True)
class Joined(Source):
    """Several files that say one thing, one after the other; a place in it is one in ``parts``."""

    parts: tuple[Source, ...]

    def at(self, line: int) -> str:
        """A place in the part that the line is from."""
        for part in self.parts:
            count = len(part.text.splitlines())
            if line <= count or part is self.parts[-1]:
                return part.at(line)
            line -= count
        return self.name


@dataclass(frozen=True, slots=True)
class Spliced(Source):
    """A file with others in the place of the lines that include them; ``places`` are those of its lines. ``unknown``:
    (line, name) of what only the machine knows of a file that a script writes; its text has ``$name`` there."""

    places: tuple[str, ...]
    unknown: tuple[tuple[int, str], ...] = field(default=(), kw_only=True)

    def at(self, line: int) -> str:
        """A place in the file that the line is from."""
        return self.places[line - 1] if 0 < line <= len(self.places) else self.name


@dataclass(frozen=True, slots=True)
class Page(Source):
    """A page to read of which nothing can be taken; ``why`` says that of it."""

    why: str


@dataclass(frozen=True, slots=True)
class Shown(Spliced):
    """What the page ``page`` shows in its blocks that begin at the lines ``begins``."""

    page: str
    begins: tuple[int, ...]


def joined(sources: Sequence[Source]) -> Source:
    """``sources`` as one."""
    if len(sources) == 1:
        return sources[0]
    text = "".join("".join(f"{line}\n" for line in one.text.splitlines()) for one in sources)
    return Joined(", ".join(one.name for one in sources), text, tuple(sources))


def spliced(source: Source, lines: Iterable[tuple[str, str]]) -> Source:
    """Return ``source`` with its includes expanded to ``lines``, which are (text, location).

    Raises:
        InputLimitError: If the includes multiply beyond ``MAX_LINES`` or ``MAX_FILE_BYTES``.
    """
    excess = (f"its includes expand to more than {MAX_LINES:,} lines or {MAX_FILE_BYTES // MIB} MiB: include each file "
              "only once")
    line_count, size = Allowance(source.text.count("\n") + MAX_LINES, excess), Allowance(MAX_FILE_BYTES, excess)
    texts, places = [], []
    for text, place in lines:
        line_count.spend(1, source.name)
        size.spend(len(text), source.name)
        texts.append(f"{text}\n")
        places.append(place)
    if len(texts) == len(source.text.splitlines()):
        return source
    return Spliced(source.name, "".join(texts), tuple(places))


def included(pattern: str, by: Source, sources: Sequence[Source]) -> list[Source]:
    """Those of ``sources`` that ``by`` includes as ``pattern`` (``/etc/x.d/*.conf``): by as much of the path as is
    known of them, its own neighbours first."""
    words = [word for word in PurePosixPath(pattern).parts if word not in ("/", "..")]
    for start in range(len(words)):
        found = [one for one in sources if one is not by and PurePosixPath(one.name).match("/".join(words[start:]))]
        if found:
            near = [one for one in found if PurePosixPath(one.name).is_relative_to(PurePosixPath(by.name).parent)]
            return near or found
    return []


def read_source(path: str) -> Source:
    """The file at ``path``. Comments may have bytes that are no UTF-8, and XML another encoding that it names.

    Raises:
        FencelineError: it can't be read, is a template, or is no text.
    """
    _check_name(path)
    try:
        with Path(path).open("rb") as file:
            raw = file.read(MAX_FILE_BYTES + 1)
    except OSError as error:
        raise FencelineError(f"{path}: {error.strerror}") from error
    return source_of(path, raw)


def source_of(path: str, raw: bytes) -> Source:
    """What ``raw``, from ``path``, says; see ``read_source``.

    Raises:
        FencelineError: it is a template, no text, or longer than ``MAX_FILE_BYTES``.
    """
    _check_name(path)
    if len(raw) > MAX_FILE_BYTES:
        raise InputLimitError(f"{path} is larger than {MAX_FILE_BYTES // MIB} MiB, the limit for a configuration file: "
                              "leave it out, or give only the configuration in it")
    declared = _ENCODING.match(raw)
    wide = "utf-16" if raw[:2] in WIDE else "utf-8-sig"  # what PowerShell's > writes
    try:
        text = raw.decode(declared[1].decode() if declared else wide)
    except LookupError as error:
        raise FencelineError(f"{path}:1: {error}") from error
    except UnicodeDecodeError:
        text = raw.decode("utf-8-sig", errors="surrogateescape")
        _check_bytes(path, text)
        text = _FOREIGN.sub("\ufffd", text)
    if "\0" in text:
        raise FencelineError(f"{path}:{text[:text.index(chr(0))].count(chr(10)) + 1}: a NUL byte: it is no "
                             "configuration file")
    text = _COLOURS.sub("", text).replace("\u00a0", " ")  # as web pages have blanks
    return Source(path, text if text.lstrip().startswith("<") else _as_typed(text))


def _as_typed(text: str) -> str:
    """``text`` with the quotation marks and hyphens that were typed, where a page or a word processor has its own."""
    text = _QUOTED.sub(lambda match: f'"{match[1]}"' if match[1] is not None else f"'{match[2]}'", text)
    return _DASHED.sub(lambda match: "-" if match[1] else "--", text)


def _check_name(path: str) -> None:
    """Raises:
        FencelineError: it is a template's.
    """
    if path.lower().endswith(_TEMPLATES):
        raise FencelineError(f"{path} is a template (.{path.rpartition('.')[2]}): give the file that was made from it, "
                             "as it is on a node")


def _check_bytes(path: str, text: str) -> None:
    """Raises:
        FencelineError: a byte that is no UTF-8 stands outside of a comment.
    """
    first = text.lstrip()[:1]
    for match in _FOREIGN.finditer(text):
        before = text[:match.start()]
        if first == "<":
            in_comment = before.rfind("<!--") > before.rfind("-->")
        else:
            in_comment = bool(re.search(r"(^|\s)[#!]", before.rpartition("\n")[2]))
        if not in_comment:
            line = before.count("\n") + 1
            raise FencelineError(f"{path}:{line}: byte {len(before.encode(errors='surrogateescape'))} is no UTF-8: "
                                 "only comments may have others (iconv -f latin1 -t utf-8 makes it so)")
