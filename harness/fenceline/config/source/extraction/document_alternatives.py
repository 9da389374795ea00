"""Detect documents that show several clusters, or alternative setups of one.

The evidence is the headings, keepalived configurations with nothing in common, and the nodes of each ``pcs cluster
setup``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from itertools import combinations
from pathlib import PurePosixPath

from fenceline.config.formats.source import DocumentExcerpt, Source

_ALTERNATIVE_NOUN = r"(?:option|variante?|method|approach|scenario|solution|set-?up|cluster|pair)"
#: Headings that introduce one of several alternatives.
_ALTERNATIVE_HEADING = re.compile(
    rf"(?:\W|\d+\.)*(?:(?i:(?:the\s+)?(?:first|second|third|other)\s+{_ALTERNATIVE_NOUN}|alternative(?:ly)?|or)\b|"
    rf"(?i:{_ALTERNATIVE_NOUN})\s*#?(?:\d+|[A-Z])\b)(?!\W+(?i:node|member|server|machine|director))"
)
_HEADING_MARKS = {"md": re.compile(r"\s{0,3}(#{1,6})\s+(\S.*)"), "adoc": re.compile(r"(={1,6})\s+(\S.*)")}
_HTML_HEADING = re.compile(r"<h([1-6])\b[^>]*>(.*?)</h", re.IGNORECASE)
_UNDERLINE = re.compile(r"([=\-~^+*#\"'`.:_])\1{2,}\s*$")
_CODE_FENCE = re.compile(r"\s*(```|~~~|-{4,}\s*$|\.{4,}\s*$)")
_ADDRESSES = re.compile(r"virtual_ipaddress\s*\{([^}]*)\}")
_ROUTER_IDS = re.compile(r"virtual_router_id\s+(\d+)")
_CLUSTER_SETUP = re.compile(r"\bpcs\s+cluster\s+setup\s+(.*)")


def find_headings(page: Source) -> list[tuple[int, int, str]]:
    """Return (line, level, text) for each heading of ``page``. An underlined heading has the line of its underline."""
    suffix = PurePosixPath(page.name).suffix.lower()
    dialect = {".rst": "rst", ".adoc": "adoc", ".asciidoc": "adoc"}.get(suffix, "md")
    heading_pattern = _HEADING_MARKS.get(dialect)
    # The underline characters by heading level. reStructuredText takes them in order of appearance.
    underlines = {"adoc": "=-~^+", "md": "=-", "rst": ""}[dialect]
    headings, fence, previous, before_previous = [], "", "", ""
    for number, line in enumerate(page.text.splitlines(), 1):
        title, text = previous.strip(), line.strip()
        if match := _UNDERLINE.match(line) if not fence else None:
            is_title = title[:1] not in ("", ".", "[", "|") and re.search(r"\w", title)
            if dialect == "adoc":
                tolerance = 2 if len(text) > 4 else 1
                is_underline = abs(len(title) - len(text)) <= tolerance and not before_previous.strip(" ")
            elif dialect == "rst":
                is_underline = len(text) >= len(title)
            else:
                is_underline = match[1] in underlines and not before_previous.strip()
            if is_title and is_underline:
                underlines += match[1] if match[1] not in underlines else ""
                headings.append((number, underlines.index(match[1]) + 1, title))
                previous = before_previous = ""
                continue
        if match := _HTML_HEADING.search(line):
            headings.append((number, int(match[1]), re.sub(r"<[^>]+>", "", match[2])))
        elif heading_pattern and not fence and (match := heading_pattern.match(line)):
            headings.append((number, len(match[1]), match[2]))
            line = ""
        elif dialect != "rst" and (match := _CODE_FENCE.match(line)) and (dialect == "adoc" or text[0] in "`~"):
            fence = "" if fence and text.startswith(fence) else fence or match[1].strip()
        before_previous, previous = previous, line
    return headings


class AlternativeDetector:
    """Detects whether the code blocks of ``page`` belong to different clusters."""

    def __init__(self, page: Source) -> None:
        self._headings = find_headings(page)

    def find_conflict(self, excerpts: Sequence[DocumentExcerpt]) -> str:
        """Return a phrase that names the lines of two ``excerpts`` from different clusters, or "" if there are none."""
        extractors: tuple[Callable[[DocumentExcerpt], set[str]], ...] = (_addresses, _router_ids, _nodes)
        for first, second in combinations(excerpts, 2):
            values = ((extract(first), extract(second)) for extract in extractors)
            has_nothing_in_common = any(left and right and left.isdisjoint(right) for left, right in values)
            if has_nothing_in_common or self._alternative_heading(first) != self._alternative_heading(second):
                return f"for example at lines {first.start_lines[0]} and {second.start_lines[0]}"
        return ""

    def _alternative_heading(self, excerpt: DocumentExcerpt) -> str:
        """Return the heading that marks ``excerpt`` as one of several alternatives, or ""."""
        level = 9  # deeper than any heading
        for line, heading_level, text in reversed(self._headings):
            if line < excerpt.start_lines[0] and heading_level < level:
                level = heading_level
                if _ALTERNATIVE_HEADING.match(text):
                    return text
        return ""


def _addresses(excerpt: DocumentExcerpt) -> set[str]:
    return {
        line.split()[0].partition("/")[0]
        for block in _ADDRESSES.findall(excerpt.text)
        for line in block.splitlines()
        if line.split() and line.strip()[0] not in "#!"
    }


def _router_ids(excerpt: DocumentExcerpt) -> set[str]:
    return set(_ROUTER_IDS.findall(excerpt.text))


def _nodes(excerpt: DocumentExcerpt) -> set[str]:
    """Return the node names in ``pcs cluster setup`` commands, possibly including the cluster name."""
    arguments = [
        word for words in _CLUSTER_SETUP.findall(excerpt.text) for word in re.sub(r"--name[ =]\S+", "", words).split()
    ]
    return {word for word in arguments if re.fullmatch(r"[A-Za-z][\w.-]*", word)}
