"""What kinds of configuration files there are: each says of itself how it is recognised, and reads itself into a draft.

A kind is registered by the module that reads it (entry points of the group ``fenceline.config.convert``); nobody else knows
it by name.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import PurePosixPath

from fenceline.config.convert.draft import Draft
from fenceline.config.convert.source import Page, Shown, Source
from fenceline.config.convert.xmltree import parse_xml
from fenceline.core.errors import FencelineError
from fenceline.core.registry import Registry

#: The files of one cluster, by their kind.
Files = Mapping[str, Sequence[Source]]

_TEMPLATE_MARK = re.compile(r"\{\{.*?\}\}|\{%.*?%\}|<%.*?%>")
#: What a script says to others that fill in templates themselves: docker inspect -f '{{ .State }}'.
_OF_GO = re.compile(r"\{\{-?\s*(\w+\s+)?\..*?\}\}|\{\{-?\s*end\s*-?\}\}")


#: What tools print of a cluster, and by what one knows it: no configuration, though it looks like one.
_PRINTED = {
    "pcs config": r"^(Corosync|Pacemaker) Nodes:\s*$|^Stonith Devices:\s*$",
    "pcs status or crm_mon": r"^\s*\*?\s*(Current DC:|Last updated:|Online:\s*\[)|^Cluster Summary:",
    "corosync-cfgtool": r"^(Printing ring status|Local node ID \d+, transport)",
    "corosync-quorumtool": r"^Votequorum information\s*$",
    "clustat": r"^Cluster Status for ",
    "drbdadm status": r"^\S+ role:(Primary|Secondary)\b|^version: \d+\.\d.*\(api:",
    "ipvsadm": r"^IP Virtual Server version "}


#: Commands of pcs that make something: without one it was asked only, and what follows are its answers.
_DOES = re.compile(r"pcs\s[^\n]*\b(setup|create|set|add|then|prefers|avoids|clone|promotable|defaults|meta|update)\b")
_CALLS = re.compile(r"\b(pcs|crm)\s+(?:-\S+\s+)*"
                    r"(?:cluster|resource|stonith|property|constraint|quorum|node|configure)\b")
#: Kinds that are recognised by so little that a service's own file may look like one.
_LOOSE = ("ha.cf", "haresources", "authkeys")
#: Of these, whose lines begin as prose does.
_PROSAIC = ("ha.cf", "haresources")
#: What only a shell reads: a here-document, or a command that prints.
_OF_SHELL = re.compile(r"^([^#\n]*<<-?\s*[\"'\\]?[A-Za-z_]|\s*(sudo\s+)?(echo|printf)\s)", re.MULTILINE)
_TOTEM = re.compile(r"^\s*(totem|nodelist|quorum|interface)\s*\{", re.MULTILINE)


#: Pages about clusters: they show parts, several ways, and what tools answer.
_PAGES = (".md", ".markdown", ".rst", ".adoc", ".asciidoc", ".html", ".htm")
#: How a page shows something whose name does not say that it is one.
_SHOWS = re.compile(r"^\s*(```|~~~|<(pre|code|syntaxhighlight)\b|\.\. code)", re.MULTILINE)


#: The first element of what may be XML, behind comments and the like.
_FIRST_TAG = re.compile(r"(?:\s|<\?.*?\?>|<!--.*?-->|<!\w[^[>]*(?:\[.*?\]\s*)?>)*<([\w.-]+)", re.DOTALL)


class UnrecognisedError(FencelineError):
    """A text of which nothing tells what it is; ``why`` is that in a word, ``way_out`` what follows it."""

    def __init__(self, name: str, why: str, way_out: str = "") -> None:
        super().__init__(f"{name} is {why}{way_out}")
        self.why = why


@dataclass(frozen=True, slots=True, kw_only=True)
class FileKind:
    """A kind of configuration file: recognised by the ``words`` that begin something in it, or by the ``tags`` that an
    XML document of it may have at its root."""

    name: str
    #: Its place among all, where they are told one after the other.
    order: int
    words: re.Pattern[str] | None = None
    tags: tuple[str, ...] = ()
    #: Of two that recognise a text: the larger one, if it is above 0, wherever its words stand; one below 0 only where
    #: nobody else does; then the one whose words come first; at the same place the larger one.
    precedence: int = 0
    #: What people call it, where its name does not tell what to give.
    says: str = ""
    #: There may be several files of it; ``joins``: they are one, one after the other.
    several: bool = False
    joins: bool = False
    #: Reads a whole cluster of a file of this kind and those ``beside`` it (kinds), some of which it ``needs``; None:
    #: it is no cluster's own file. Raises FencelineError with the place: it can't.
    read: Callable[[Draft, Files], object] | None = None
    beside: frozenset[str] = frozenset()
    needs: frozenset[str] = frozenset()
    #: What to give together, where it, or what it needs, is missing; it may depend on what the file says.
    together: str | Callable[[Source], str] = ""
    #: Reads files that stand beside a cluster's own, before these; what it returns settles the rest after them.
    read_before: Callable[[Draft, Sequence[Source]], Callable[[Draft], None]] | None = None
    #: Reads them where nothing else is given.
    read_alone: Callable[[Draft, Sequence[Source]], object] | None = None


#: Every kind of file that there is, by its name.
IMPORTERS: Registry[FileKind] = Registry("importer")


def file_kind(kind: FileKind) -> FileKind:
    """Registers ``kind``; returns it."""
    return IMPORTERS.register(kind.name, kind)


def file_kinds() -> tuple[FileKind, ...]:
    """All that there are, in their order."""
    return tuple(sorted(IMPORTERS.values(), key=lambda kind: (kind.order, kind.name)))


def kind_of(source: Source) -> FileKind:
    """What ``source`` is, by its content.

    Raises:
        FencelineError: nothing that there is a kind of.
    """
    if not source.text.strip():
        raise FencelineError(f"{source.name} is empty")
    if is_page(source):
        why = f"a page to read that {source.why}" if isinstance(source, Page) else "a page to read"
        raise UnrecognisedError(source.name, why, ": put the commands, or the file, that it shows "
                                f"{'of one of them ' if isinstance(source, Page) else ''}into a file of their own")
    text = _without_comments(source.text)
    if source.text.startswith("#!"):
        text = _OF_GO.sub("", text)
    if mark := _TEMPLATE_MARK.search(text):
        line = text[:mark.start()].count("\n") + 1
        raise FencelineError(f"{source.at(line)}: {mark[0]}: it is a template: give the file that was "
                             "made from it, as it is on a node")
    if source.text.lstrip().startswith("<"):
        return _of_xml(source)
    joined = text.replace("\\\n", "  ")  # as long as before
    found = [(kind, match.start()) for kind in file_kinds() if kind.words and (match := kind.words.search(joined))
             and _is_spoken(kind, source, joined)]
    if source.text.startswith("#!") and not any(kind.name in ("crm", "pcs") for kind, _ in found):
        # behind a function of its own: run pcs resource create ...
        found = [(IMPORTERS[match[1]], match.start()) for match in _CALLS.finditer(joined)][:1] or found
    if found:
        # the first one that says something decides: comments may quote other files
        kind = min(found, key=lambda one: (-max(0, one[0].precedence), one[0].precedence < 0, one[1],
                                           -one[0].precedence))[0]
        if kind.name == "pcs" and not _DOES.search(joined) and (tool := printed_by(source.text)):
            raise _printed(source, tool)
        return kind
    called = IMPORTERS.get(PurePosixPath(source.name).name) if text.strip() else None
    if called is not None and called.words:
        return called  # its words may be anything, as those of haresources
    if not text.strip():
        raise FencelineError(f"{source.name} has only comments: it names no service and no node, nothing that could be "
                             "imported")
    if tool := printed_by(source.text):
        raise _printed(source, tool)
    known = ", ".join(kind.says or kind.name for kind in file_kinds())
    raise UnrecognisedError(source.name, "not recognised", f"; there can be imported: {known}")


def is_page(source: Source) -> bool:
    """Whether ``source`` is text for people, which may show files and commands."""
    suffix = PurePosixPath(source.name).suffix.lower()
    return suffix in _PAGES or (suffix in ("", ".txt") and not source.text.startswith("#!")
                                and bool(_SHOWS.search(source.text)))


def is_script(source: Source) -> bool:
    """Whether ``source`` is for a shell, by more than the commands of Pacemaker in it."""
    return source.text.startswith("#!") or (not source.text.lstrip().startswith("<")
                                            and bool(_OF_SHELL.search(source.text)))


def _printed(source: Source, tool: str) -> UnrecognisedError:
    return UnrecognisedError(source.name, f"what {tool} prints", ", and no configuration: give the files, of Pacemaker "
                             "the CIB (cibadmin --query > cib.xml on one node)")


def is_its_own(source: Source, kind: FileKind, alone: bool = False) -> bool:
    """Whether ``source``, whose words are those of ``kind``, is a cluster's own file. What a shell runs is a script,
    but for those of the cluster's own commands; heartbeat's files have so few words of their own that others look like
    them: unless they are ``alone``, they have their names."""
    if is_script(source):
        return kind.name in ("crm", "pcs")
    if kind.name == "corosync.conf" and not alone and not _TOTEM.search(source.text):
        return False  # service.d/pcmk: it is read beside corosync.conf
    return (alone or isinstance(source, Shown) or kind.name not in _LOOSE
            or kind.name in PurePosixPath(source.name).name.lower())


def _is_spoken(kind: FileKind, source: Source, text: str) -> bool:
    """Whether ``text`` speaks as ``kind`` does: a line of prose may begin as one of heartbeat's files, not most."""
    if kind.name not in _PROSAIC or kind.name in PurePosixPath(source.name).name.lower():
        return True
    lines = [line for line in text.splitlines() if line.strip()]
    return 2 * sum(bool(kind.words.match(line)) for line in lines) >= len(lines)


def printed_by(text: str) -> str:
    """The tool that printed ``text`` about a cluster; empty where none did."""
    return next((tool for tool, words in _PRINTED.items() if re.search(words, text, re.MULTILINE)), "")


def _of_xml(source: Source) -> FileKind:
    documents = [kind for kind in file_kinds() if kind.tags]
    try:
        root = parse_xml(source).tag
    except FencelineError:
        begins = _FIRST_TAG.match(source.text)
        if source.text.lstrip().startswith("<?xml") or (begins and any(begins[1] in kind.tags for kind in documents)):
            raise
        # <Location /status> of Apache, a page with <?php
        raise UnrecognisedError(source.name, "neither XML nor a cluster's own file") from None
    for kind in documents:
        if root in kind.tags:
            return kind
    if root in ("resources", "constraints", "crm_config", "nodes", "status", "rsc_defaults", "op_defaults"):
        raise FencelineError(f"{source.name}: <{root}> is a part of a CIB: give the whole (cibadmin --query > cib.xml)")
    if root in ("crm_mon", "pacemaker-result"):
        raise FencelineError(f"{source.name} is what crm_mon prints, and no configuration: give the CIB (cibadmin "
                             "--query > cib.xml on one node)")
    raise UnrecognisedError(source.name, "an XML document", f": <{root}> is neither "
                            + " nor ".join(kind.says or f"a {kind.name}" for kind in documents))


def _without_comments(text: str) -> str:
    """``text`` with its lines that are comments left empty."""
    return re.sub(r"^[ \t]*[#!].*$", "", text, flags=re.MULTILINE)
