"""What a page about a cluster (markdown, reStructuredText, AsciiDoc, HTML) shows of its files and commands."""

from __future__ import annotations

import html
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from fenceline.config.convert.kinds import FileKind, is_its_own, is_page, kind_of
from fenceline.config.convert.pageways import Ways, headings
from fenceline.config.convert.sessions import Block, typed
from fenceline.config.convert.source import Page, Shown, Source
from fenceline.config.convert.written import written_by
from fenceline.core.errors import FencelineError

_ITEM = re.compile(r"\s*(?:[-*+]|\d+[.)])\s+")
_FENCE = re.compile(rf"^(?:{_ITEM.pattern})?\s*(`{{3,}}|~{{3,}}|\{{%\s*(?:codeblock|highlight)\b)[^`]*$")
#: AsciiDoc's; elsewhere it is a line below a heading, or between two parts.
_DELIMITER = re.compile(r"^\s*(-{4,}|\.{4,})\s*$")
_OPENS = re.compile(r"^(?!\s*\.\.\s+(?!code|sourcecode|parsed-literal)).*::\s*\S*\s*$")
_PRE = re.compile(r"<(pre|code|syntaxhighlight)\b[^>]*>(.*?)</\1>", re.DOTALL | re.IGNORECASE)

#: How prose begins, and no command and no configuration.
_SENTENCE = re.compile(r"\s*[A-Z][a-z]*,?\s+[a-z]+\b(?!\s*[={])")
#: What goes on with what another block told the shells of Pacemaker.
_SAID = {"pcs": re.compile(r"\s*(?:sudo\s+)?pcs\s+(?:-\S+\s+)*\w+\s+\w"),
         "crm": re.compile(r"\s*(?:(?:sudo\s+)?crm\s+(?:-\S+\s+)*configure\s+\w|"
                           r"(?:node|group|clone|ms|location|order|colocation|"
                           r"property|rsc_defaults|op_defaults|fencing_topology)\s+\S)")}


def with_shown(sources: Sequence[Source]) -> list[Source]:
    """``sources``; where none of them tells what the cluster runs, with what the pages among them show in the place of
    these. A page that shows files of two clusters, or several ways to one, stays what it is."""
    pages = [one for one in sources if is_page(one)]
    others = [one for one in sources if one not in pages]
    given = [kind for one in others if (kind := _kind(one)) is not None]
    if not pages or any(kind.read for kind in given):
        return list(sources)
    return [part for one in sources for part in (_shown(one, given) if one in pages else [one])]


def _kind(source: Source) -> FileKind | None:
    """The kind of a cluster's file that ``source`` is; None: it is none, or bad."""
    try:
        kind = kind_of(source)
    except FencelineError:
        return None
    return kind if is_its_own(source, kind) else None


def _shown(page: Source, given: Sequence[FileKind]) -> list[Source]:
    """The blocks of ``page`` that are a cluster's, but for what is ``given`` as a file; the page, where they are of
    none, or of several. What one shell is told is one text, as no block of it says everything."""
    parts = [(part, _kind(part)) for block in map(typed, _blocks(page)) if block for part in _parts(page, block)]
    kinds = {kind for _, kind in parts if kind}
    clusters = {one for one in kinds if one.read} or {one for one in kinds if one.read_alone}
    clusters = {one for one in clusters if not any(one.name in other.beside for other in clusters)}
    if len(clusters) != 1:
        return [page]
    if ways := Ways(page).of([part for part, kind in parts if kind in clusters]):
        return [Page(page.name, page.text, f"shows several clusters, {ways}")]
    cluster = next(iter(clusters))
    shell = cluster if cluster.name in _SAID else None
    told = [part for part, kind in parts if shell and (kind is shell or (
        kind is None and any(map(_SAID[shell.name].match, part.text.splitlines()))))]
    found = [_as_one(told)] if told else []
    found += [part for part, kind in parts if kind not in (None, shell, *given)
              and kind.name in (cluster.name, *cluster.beside)]
    return list({one.text: one for one in found}.values()) or [page]


def _parts(page: Source, block: Block) -> list[Shown]:
    """``block``, or the files that it writes; both where it has commands of Pacemaker, too."""
    part = Shown(page.at(block[0][0]), "".join(f"{text}\n" for _, text in block),
                 tuple(page.at(number) for number, _ in block), page.name, (block[0][0],))
    written = [made for _, made in written_by(part) if isinstance(made, Shown)]
    return written if written and _kind(part) is None else [part, *written]


def _as_one(parts: Sequence[Shown]) -> Shown:
    return replace(parts[0], text="".join(one.text for one in parts),
                   places=tuple(place for one in parts for place in one.places),
                   begins=tuple(line for one in parts for line in one.begins))


def _blocks(page: Source) -> Iterator[Block]:
    if re.match(r"\s*<(\?xml|cib|cluster)\b", page.text):  # what was around the document is gone already
        yield list(enumerate(page.text.splitlines(), 1))
        return
    shown = list(_preformatted(page))
    if not PurePosixPath(page.name).suffix.lower().startswith(".htm"):
        rest = _PRE.sub(lambda match: re.sub(r"[^\n]+", "", match[0]), page.text)
        shown += _marked(replace(page, text=rest))
    yield from sorted(filter(None, shown))


def _preformatted(page: Source) -> Iterator[Block]:
    """HTML's, which markdown may have as well."""
    for match in _PRE.finditer(page.text):
        text = html.unescape(re.sub(r"<br\s*/?>", "\n", re.sub(r"</?(?!br)[a-zA-Z][^<>]*>", "", match[2])))
        yield list(enumerate(text.splitlines(), page.line_of(match.start(2))))


def _below_an_item(lines: Block, item: int) -> int:
    """How many of ``lines`` are code in a list's item whose text is indented by ``item``: by four, as people write it,
    though markdown wants four more than the text has. It ends where a sentence, another item or a fence begins."""
    size = 0
    for index, (_, line) in enumerate(lines):
        if not line.strip():
            continue
        is_new = index == 0 or not lines[index - 1][1].strip()
        deep = len(line) - len(line.lstrip())
        if deep < 4 or (is_new and (_SENTENCE.match(line) or _ITEM.match(line) or _FENCE.match(line))) or (
                index == 0 and deep >= item + 4):
            break
        size = index + 1
    return size


def _marked(page: Source) -> Iterator[Block]:
    lines = list(enumerate(page.text.expandtabs().splitlines(), 1))
    opens = bool(re.search(r"^\s*\.\. code", page.text, re.MULTILINE)) or page.name.lower().endswith(".rst")
    is_asciidoc = page.name.lower().endswith((".adoc", ".asciidoc"))
    if is_asciidoc:  # a line below a heading is none that begins a block
        below = {number for number, *_ in headings(page)}
        lines = [(number, "" if number in below and _DELIMITER.match(line) else line) for number, line in lines]

    def fence_of(line: str) -> re.Match[str] | None:
        return None if opens else _FENCE.match(line) or (_DELIMITER.match(line) if is_asciidoc else None)

    item = 0  # how far the text of a list's item is indented
    while lines:
        number, line = lines.pop(0)
        if (begins := _ITEM.match(line)) or line[:1].strip():
            item = len(begins[0]) if begins else 0
        if fence := fence_of(line):
            ends = re.compile(r"\s*\{%\s*end" if fence[1].startswith("{") else rf"\s*{re.escape(fence[1])}\s*$")
            size = next((index for index, (_, one) in enumerate(lines) if ends.match(one)), len(lines))
            yield lines[:size]
            del lines[:size + 1]
        elif not opens and item and not line.strip() and (size := _below_an_item(lines, item)):
            yield lines[:size]
            del lines[:size]
        elif _OPENS.match(line) if opens else not line.strip() or (number == 1 and not item):
            # indented below it: of markdown by four, after an empty line
            least = len(line) - len(line.lstrip()) + 1 if opens else item + 4
            body = []
            while lines and not fence_of(lines[0][1]) and (
                    not lines[0][1].strip() or len(lines[0][1]) - len(lines[0][1].lstrip()) >= least):
                body.append(lines.pop(0))
            yield [one for one in body if not re.match(r"\s*:[\w-]+:", one[1])] if opens else body
