"""Pages that show several clusters, or several ways to one: told by the headings above, by directors that have nothing
in common, by the nodes of each ``pcs cluster setup``."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from itertools import combinations
from pathlib import PurePosixPath

from fenceline.config.convert.source import Shown, Source

_WHAT = r"(?:option|variante?|method|approach|scenario|solution|set-?up|cluster|pair)"
#: Headings of which a page has several where it shows one thing or another.
_EITHER = re.compile(rf"(?:\W|\d+\.)*(?:(?i:(?:the\s+)?(?:first|second|third|other)\s+{_WHAT}|alternative(?:ly)?|or)\b|"
                     rf"(?i:{_WHAT})\s*#?(?:\d+|[A-Z])\b)(?!\W+(?i:node|member|server|machine|director))")
_MARKED = {"md": re.compile(r"\s{0,3}(#{1,6})\s+(\S.*)"), "adoc": re.compile(r"(={1,6})\s+(\S.*)")}
_HTML = re.compile(r"<h([1-6])\b[^>]*>(.*?)</h", re.IGNORECASE)
_UNDERLINE = re.compile(r"([=\-~^+*#\"'`.:_])\1{2,}\s*$")
_FENCE = re.compile(r"\s*(```|~~~|-{4,}\s*$|\.{4,}\s*$)")
_ADDRESSES = re.compile(r"virtual_ipaddress\s*\{([^}]*)\}")
_IDS = re.compile(r"virtual_router_id\s+(\d+)")
_SETUP = re.compile(r"\bpcs\s+cluster\s+setup\s+(.*)")


def headings(page: Source) -> list[tuple[int, int, str]]:
    """[(line, level, text)] of the headings of ``page``, by marks or underlined: then the line is that below."""
    suffix = PurePosixPath(page.name).suffix.lower()
    dialect = {".rst": "rst", ".adoc": "adoc", ".asciidoc": "adoc"}.get(suffix, "md")
    marked, order = _MARKED.get(dialect), "=-~^+" if dialect == "adoc" else "=-" if dialect == "md" else ""
    found, fence, before, above = [], "", "", ""
    for number, line in enumerate(page.text.splitlines(), 1):
        title, text = before.strip(), line.strip()
        if match := _UNDERLINE.match(line) if not fence else None:
            near = abs(len(title) - len(text))
            is_title = title[:1] not in ("", ".", "[", "|") and re.search(r"\w", title) and (
                near <= 1 + (len(text) > 4) and not above.strip(" ") if dialect == "adoc" else
                len(text) >= len(title) if dialect == "rst" else match[1] in order and not above.strip())
            if is_title:
                order += match[1] if match[1] not in order else ""
                found.append((number, order.index(match[1]) + 1, title))
                before = above = ""
                continue
        if match := _HTML.search(line):
            found.append((number, int(match[1]), re.sub(r"<[^>]+>", "", match[2])))
        elif marked and not fence and (match := marked.match(line)):
            found.append((number, len(match[1]), match[2]))
            line = ""
        elif dialect != "rst" and (match := _FENCE.match(line)) and (dialect == "adoc" or text[0] in "`~"):
            fence = "" if fence and text.startswith(fence) else fence or match[1].strip()
        above, before = before, line
    return found


class Ways:
    """What ``page`` shows, one thing or another."""

    def __init__(self, page: Source) -> None:
        self._headings = headings(page)

    def of(self, parts: Sequence[Shown]) -> str:
        """How one sees that ``parts``, each of a cluster's own files, are of several clusters: the lines from which
        they are shown; empty where they may be of one."""
        apart: tuple[Callable[[Shown], set[str]], ...] = (_addresses, _ids, _nodes)
        for one, other in combinations(parts, 2):
            if any(told(one) and told(other) and not told(one) & told(other) for told in apart) or (
                    self._way(one) != self._way(other)):
                return f"as from the lines {one.begins[0]} and {other.begins[0]} on"
        return ""

    def _way(self, part: Shown) -> str:
        """The heading that makes ``part`` one of several; empty where none does."""
        level = 9
        for line, its, text in reversed(self._headings):
            if line < part.begins[0] and its < level:
                level = its
                if _EITHER.match(text):
                    return text
        return ""


def _addresses(part: Shown) -> set[str]:
    return {line.split()[0].partition("/")[0] for block in _ADDRESSES.findall(part.text) for line in block.splitlines()
            if line.split() and line.strip()[0] not in "#!"}


def _ids(part: Shown) -> set[str]:
    return set(_IDS.findall(part.text))


def _nodes(part: Shown) -> set[str]:
    """The nodes that a cluster is set up of, maybe with its name."""
    told = [word for words in _SETUP.findall(part.text) for word in re.sub(r"--name[ =]\S+", "", words).split()]
    return {word for word in told if re.fullmatch(r"[A-Za-z][\w.-]*", word)}
