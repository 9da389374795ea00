"""Extract cluster files and commands from the code blocks of documents.

A document, or page, is in Markdown, reStructuredText, AsciiDoc or HTML.
"""

from __future__ import annotations

import html
import re
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import PurePosixPath

from fenceline.config.formats.shell.transcripts import Block, strip_session
from fenceline.config.formats.source import DocumentExcerpt, Source, UnusableDocument
from fenceline.config.source.extraction.document_alternatives import AlternativeDetector, find_headings
from fenceline.config.source.extraction.written_files import files_written_by
from fenceline.config.source.file_kinds import FileKind, detect_kind, is_cluster_file, is_document
from fenceline.core.errors import FencelineError

_LIST_ITEM = re.compile(r"\s*(?:[-*+]|\d+[.)])\s+")
_CODE_FENCE = re.compile(rf"^(?:{_LIST_ITEM.pattern})?\s*(`{{3,}}|~{{3,}}|\{{%\s*(?:codeblock|highlight)\b)[^`]*$")
#: An AsciiDoc block delimiter. In other formats it underlines a heading or separates sections.
_DELIMITER = re.compile(r"^\s*(-{4,}|\.{4,})\s*$")
_RST_BLOCK_START = re.compile(r"^(?!\s*\.\.\s+(?!code|sourcecode|parsed-literal)).*::\s*\S*\s*$")
_HTML_CODE_BLOCK = re.compile(r"<(pre|code|syntaxhighlight)\b[^>]*>(.*?)</\1>", re.DOTALL | re.IGNORECASE)

#: The start of an English sentence, as opposed to a command or configuration.
_SENTENCE = re.compile(r"\s*[A-Z][a-z]*,?\s+[a-z]+\b(?!\s*[={])")
#: A line that continues the pcs or crm configuration of an earlier block.
_CONTINUATION = {
    "pcs": re.compile(r"\s*(?:sudo\s+)?pcs\s+(?:-\S+\s+)*\w+\s+\w"),
    "crm": re.compile(
        r"\s*(?:(?:sudo\s+)?crm\s+(?:-\S+\s+)*configure\s+\w|"
        r"(?:node|group|clone|ms|location|order|colocation|"
        r"property|rsc_defaults|op_defaults|fencing_topology)\s+\S)"
    ),
}


def extract_code_blocks(sources: Sequence[Source]) -> list[Source]:
    """Replace the documents in ``sources`` with their code blocks, unless another source already defines a cluster.

    A document that shows two clusters, or alternative setups, is not expanded.
    """
    pages = [source for source in sources if is_document(source)]
    others = [source for source in sources if source not in pages]
    given = [kind for source in others if (kind := _cluster_file_kind(source)) is not None]
    if not pages or any(kind.defines_cluster for kind in given):
        return list(sources)
    return [
        expanded
        for source in sources
        for expanded in (_cluster_excerpts(source, given) if source in pages else [source])
    ]


def _cluster_file_kind(source: Source) -> FileKind | None:
    """Return the kind of ``source``, or None if it is not a valid cluster file."""
    try:
        kind = detect_kind(source)
    except FencelineError:
        return None
    return kind if is_cluster_file(source, kind) else None


def _cluster_excerpts(page: Source, given: Sequence[FileKind]) -> list[Source]:
    """Return the blocks of ``page`` that configure a cluster, except those of the ``given`` kinds.

    All pcs or crm blocks are merged, since no single block is complete. The page itself is returned if it shows no
    cluster, or several.
    """
    blocks = [
        (excerpt, _cluster_file_kind(excerpt))
        for block in map(strip_session, _code_blocks(page))
        if block
        for excerpt in _block_excerpts(page, block)
    ]
    kinds = {kind for _, kind in blocks if kind}
    clusters = {candidate for candidate in kinds if candidate.defines_cluster} or {
        candidate for candidate in kinds if candidate.name == "drbd.conf"
    }
    clusters = {
        candidate for candidate in clusters if not any(candidate.name in other.companions for other in clusters)
    }
    if len(clusters) != 1:
        return [page]
    if evidence := AlternativeDetector(page).find_conflict([excerpt for excerpt, kind in blocks if kind in clusters]):
        return [UnusableDocument(page.name, page.text, f"shows several clusters, {evidence}")]
    cluster = next(iter(clusters))
    shell = cluster if cluster.name in _CONTINUATION else None

    def has_commands(excerpt: DocumentExcerpt, kind: FileKind | None) -> bool:
        if shell is None:
            return False
        return kind is shell or (kind is None and any(map(_CONTINUATION[shell.name].match, excerpt.text.splitlines())))

    command_blocks = [excerpt for excerpt, kind in blocks if has_commands(excerpt, kind)]
    excerpts = [_merge_excerpts(command_blocks)] if command_blocks else []
    excerpts += [
        excerpt
        for excerpt, kind in blocks
        if kind is not None and kind not in (shell, *given) and kind.name in (cluster.name, *cluster.companions)
    ]
    return list({excerpt.text: excerpt for excerpt in excerpts}.values()) or [page]


def _block_excerpts(page: Source, block: Block) -> list[DocumentExcerpt]:
    """Return ``block``, or the files that it writes, or both if it also has Pacemaker commands."""
    excerpt = DocumentExcerpt(
        page.at(block[0][0]),
        "".join(f"{text}\n" for _, text in block),
        tuple(page.at(number) for number, _ in block),
        page.name,
        (block[0][0],),
    )
    written = [file for _, file in files_written_by(excerpt) if isinstance(file, DocumentExcerpt)]
    return written if written and _cluster_file_kind(excerpt) is None else [excerpt, *written]


def _merge_excerpts(excerpts: Sequence[DocumentExcerpt]) -> DocumentExcerpt:
    return replace(
        excerpts[0],
        text="".join(excerpt.text for excerpt in excerpts),
        locations=tuple(location for excerpt in excerpts for location in excerpt.locations),
        start_lines=tuple(line for excerpt in excerpts for line in excerpt.start_lines),
    )


def _code_blocks(page: Source) -> Iterator[Block]:
    if re.match(r"\s*<(\?xml|cib|cluster)\b", page.text):  # the text is just the XML document
        yield list(enumerate(page.text.splitlines(), 1))
        return
    blocks = list(_html_blocks(page))
    if not PurePosixPath(page.name).suffix.lower().startswith(".htm"):
        rest = _HTML_CODE_BLOCK.sub(lambda match: re.sub(r"[^\n]+", "", match[0]), page.text)
        blocks += _markup_blocks(replace(page, text=rest))
    yield from sorted(filter(None, blocks))


def _html_blocks(page: Source) -> Iterator[Block]:
    """Yield the HTML code blocks, which Markdown may also contain."""
    for match in _HTML_CODE_BLOCK.finditer(page.text):
        text = html.unescape(re.sub(r"<br\s*/?>", "\n", re.sub(r"</?(?!br)[a-zA-Z][^<>]*>", "", match[2])))
        yield list(enumerate(text.splitlines(), page.line_of(match.start(2))))


def _count_item_code_lines(lines: Block, item_indent: int) -> int:
    """Return how many of ``lines`` are code inside a list item whose text is indented by ``item_indent``.

    Authors usually indent such code by four spaces, although Markdown requires four more than the item's text. The code
    ends where a sentence, another item or a code fence begins.
    """
    size = 0
    for index, (_, line) in enumerate(lines):
        if not line.strip():
            continue
        starts_paragraph = index == 0 or not lines[index - 1][1].strip()
        indent = len(line) - len(line.lstrip())
        starts_prose_or_block = _SENTENCE.match(line) or _LIST_ITEM.match(line) or _CODE_FENCE.match(line)
        is_regular_code_block = index == 0 and indent >= item_indent + 4  # which the caller handles
        if indent < 4 or (starts_paragraph and starts_prose_or_block) or is_regular_code_block:
            break
        size = index + 1
    return size


def _markup_blocks(page: Source) -> Iterator[Block]:
    lines = list(enumerate(page.text.expandtabs().splitlines(), 1))
    is_rst = bool(re.search(r"^\s*\.\. code", page.text, re.MULTILINE)) or page.name.lower().endswith(".rst")
    is_asciidoc = page.name.lower().endswith((".adoc", ".asciidoc"))
    if is_asciidoc:  # the underline of a heading does not start a block
        heading_lines = {number for number, *_ in find_headings(page)}
        lines = [(number, "" if number in heading_lines and _DELIMITER.match(line) else line) for number, line in lines]

    def fence_of(line: str) -> re.Match[str] | None:
        return None if is_rst else _CODE_FENCE.match(line) or (_DELIMITER.match(line) if is_asciidoc else None)

    item_indent = 0  # indentation of the text of the current list item
    while lines:
        number, line = lines.pop(0)
        if (item_start := _LIST_ITEM.match(line)) or line[:1].strip():
            item_indent = len(item_start[0]) if item_start else 0
        if is_rst:
            may_start_indented_block = bool(_RST_BLOCK_START.match(line))
        else:
            may_start_indented_block = not line.strip() or (number == 1 and not item_indent)
        is_blank_in_list_item = not is_rst and item_indent and not line.strip()
        if fence := fence_of(line):
            closing_fence = re.compile(
                r"\s*\{%\s*end" if fence[1].startswith("{") else rf"\s*{re.escape(fence[1])}\s*$"
            )
            size = next(
                (index for index, (_, candidate) in enumerate(lines) if closing_fence.match(candidate)), len(lines)
            )
            yield lines[:size]
            del lines[: size + 1]
        elif is_blank_in_list_item and (size := _count_item_code_lines(lines, item_indent)):
            yield lines[:size]
            del lines[:size]
        elif may_start_indented_block:
            # An indented block. Markdown requires four spaces and a preceding blank line.
            min_indent = len(line) - len(line.lstrip()) + 1 if is_rst else item_indent + 4
            body = []
            while (
                lines
                and not fence_of(lines[0][1])
                and (not lines[0][1].strip() or len(lines[0][1]) - len(lines[0][1].lstrip()) >= min_indent)
            ):
                body.append(lines.pop(0))
            yield [entry for entry in body if not re.match(r"\s*:[\w-]+:", entry[1])] if is_rst else body
