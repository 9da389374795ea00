"""The kinds of configuration file, and the detection of a file's kind from its content."""

from __future__ import annotations

import re
from dataclasses import dataclass
from pathlib import PurePosixPath

from fenceline.config.formats.commands import COMMAND_PREFIX
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import parse_xml
from fenceline.core.errors import FencelineError

#: The kinds that hold a Pacemaker configuration.
CIB_KINDS = ("cib", "crm", "pcs", "pcs config")
#: Jinja and ERB placeholders.
_TEMPLATE_MARK = re.compile(r"\{\{.*?\}\}|\{%.*?%\}|<%.*?%>")
#: Go templates, which a script may pass to other tools: docker inspect -f '{{ .State }}'.
_GO_TEMPLATE = re.compile(r"\{\{-?\s*(\w+\s+)?\..*?\}\}|\{\{-?\s*end\s*-?\}\}")


#: {tool: pattern of its output}. Such output resembles a configuration but is not one.
_TOOL_OUTPUT = {
    "pcs config": r"^(Corosync|Pacemaker) Nodes:\s*$|^Stonith Devices:\s*$",
    "pcs status or crm_mon": r"^\s*\*?\s*(Current DC:|Last updated:|Online:\s*\[)|^Cluster Summary:",
    "corosync-cfgtool": r"^(Printing ring status|Local node ID \d+, transport)",
    "corosync-quorumtool": r"^Votequorum information\s*$",
    "clustat": r"^Cluster Status for ",
    "drbdadm status": r"^\S+ role:(Primary|Secondary)\b|^version: \d+\.\d.*\(api:",
    "ipvsadm": r"^IP Virtual Server version ",
}


#: pcs commands that change the configuration. A text without any is a transcript of queries.
_PCS_CHANGE = re.compile(
    r"pcs\s[^\n]*\b(setup|create|set|add|then|prefers|avoids|clone|promotable|defaults|meta|update)\b"
)
_TOOL_CALL = re.compile(
    r"\b(pcs|crm)\s+(?:-\S+\s+)*"
    r"(?:cluster|resource|stonith|property|constraint|quorum|node|configure)\b"
)
#: What precedes a command in a script. Such a script is recognised, so that its author can be advised.
_IN_SCRIPT = r"[^\n#]*?(\b(do|then|else)\s|\b(ssh|docker|timeout)\s[^\n#]*?|[;{(&|])\s*(sudo\s+)?(/\S*/)?"
#: Kinds with such weak patterns that an application's file may match them.
_WEAK_KINDS = ("ha.cf", "haresources", "authkeys")
#: Kinds whose lines start with ordinary English words.
_PROSE_LIKE_KINDS = ("ha.cf", "haresources")
#: Signs of a shell script: a here-document, echo or printf.
_SHELL_SYNTAX = re.compile(r"^([^#\n]*<<-?\s*[\"'\\]?[A-Za-z_]|\s*(sudo\s+)?(echo|printf)\s)", re.MULTILINE)
#: A main section of corosync.conf.
_COROSYNC_SECTION = re.compile(r"^\s*(totem|nodelist|quorum|interface)\s*\{", re.MULTILINE)


#: Suffixes of documents, which may show fragments, alternatives and tool output.
_DOCUMENT_SUFFIXES = (".md", ".markdown", ".rst", ".adoc", ".asciidoc", ".html", ".htm")
#: The start of a code block, which identifies a document that has no such suffix.
_CODE_BLOCK = re.compile(r"^\s*(```|~~~|<(pre|code|syntaxhighlight)\b|\.\. code)", re.MULTILINE)


#: The first XML element, after any comments and declarations.
_FIRST_TAG = re.compile(r"(?:\s|<\?.*?\?>|<!--.*?-->|<!\w[^[>]*(?:\[.*?\]\s*)?>)*<([\w.-]+)", re.DOTALL)


class UnrecognisedError(FencelineError):
    """A file of no known kind. ``description`` says briefly what it is; ``advice`` is appended to the message."""

    def __init__(self, name: str, description: str, advice: str = "") -> None:
        super().__init__(f"{name} is {description}{advice}")
        self.description = description


@dataclass(frozen=True, slots=True, kw_only=True)
class FileKind:
    """A kind of configuration file, recognised by a ``pattern`` in its text or by the root ``tags`` of its XML."""

    name: str
    pattern: re.Pattern[str] | None = None
    tags: tuple[str, ...] = ()
    #: Decides between kinds that match the same text. A positive precedence wins, the highest first. A negative one
    #: applies only if nothing else matches. Otherwise the earliest match wins, then the higher precedence.
    precedence: int = 0
    #: How messages describe it, if its name is not clear enough.
    label: str = ""
    #: Whether it defines a cluster's services. ``companions`` are the kinds that may then belong to that cluster.
    defines_cluster: bool = False
    companions: frozenset[str] = frozenset()


_PACEMAKER_COMPANIONS = frozenset({"corosync.conf", "drbd.conf", "ha.cf", "authkeys", "cluster.conf"})
_KINDS = (
    FileKind(
        name="ha.cf",
        defines_cluster=True,
        companions=frozenset({"haresources", "authkeys", "drbd.conf"}),
        pattern=re.compile(
            r"^\s*(node|keepalive|deadtime|warntime|initdead|deadping|udpport|ucast|mcast|bcast|auto_failback|"
            r"ping|ping_group|respawn|stonith|stonith_host|use_logd|logfacility|debugfile|logfile|"
            r"crm(?=[ \t]+(?:on|off|yes|no|y|n|true|false|0|1|respawn|manual)\b)|"
            r"baud|serial|autojoin|watchdog)(?![\w.-])",
            re.MULTILINE,
        ),
    ),
    FileKind(
        name="haresources",
        precedence=-1,  # other files easily match this pattern
        pattern=re.compile(r"^\s*(?:\$\(?)?[A-Za-z0-9][\w.)-]*[ \t].*(::|\d+\.\d+\.\d+\.\d+)", re.MULTILINE),
    ),
    FileKind(
        name="authkeys",
        pattern=re.compile(r"^\s*auth[ \t]+\d+[ \t]*(#.*)?$", re.MULTILINE),
    ),
    FileKind(
        name="keepalived.conf",
        defines_cluster=True,
        pattern=re.compile(
            r"^\s*(@\^?\w+\s+)?(global_defs|bfd_instance|garp_group|"
            r"(vrrp|virtual|static|track)_\w+|real_server)\b(?!\s*=|:)",
            re.MULTILINE,
        ),
    ),
    FileKind(
        name="drbd.conf",
        label="drbd.conf (or *.res)",
        # Exclude lvm.conf, which has such blocks but with equals signs, and nginx, which includes *.conf.
        pattern=re.compile(
            r'^\s*((resource[ \t]+"?[\w.@:-]+"?|common|global)[ \t]*(#[^\n]*)?\s*\{(?!\s*[\w./]+\s*=)|'
            r'include\s+"?[^;\n]*(\.res|(drbd|global_common)[^;\n/]*\.conf)"?\s*;)',
            re.MULTILINE,
        ),
    ),
    FileKind(
        name="cib",
        label="a CIB (cibadmin --query)",
        tags=("cib", "configuration"),
        defines_cluster=True,
        companions=_PACEMAKER_COMPANIONS,
    ),
    FileKind(
        name="crm",
        label="crm shell text (crm configure show)",
        precedence=1,
        defines_cluster=True,
        companions=_PACEMAKER_COMPANIONS,
        # A primitive, template or property statement: on its own, or after `crm configure` in a script or transcript.
        pattern=re.compile(
            rf"^\s*(crm\([^)\n]*\)\w*#\s*|({_IN_SCRIPT}|{COMMAND_PREFIX})crm\s+(-F\s+)?conf?\w*\s+)?"
            r"((?<=configure )[\"']?\$[@*{]|(prim(itive)?|rsc_template)\s+\S+\s+\S+|"
            r"property\s+(\$id=\S+\s+)?(cib-bootstrap-options:|\w+-[\w-]+=))",
            re.MULTILINE,
        ),
    ),
    FileKind(
        name="pcs",
        label="a list of pcs commands",
        precedence=2,
        defines_cluster=True,
        companions=_PACEMAKER_COMPANIONS,
        pattern=re.compile(
            rf"^\s*({_IN_SCRIPT}|{COMMAND_PREFIX})pcs\s+(-\S+\s+)?(\S+\s+)?"
            r"((cluster|resource|stonith|property|constraint|quorum|node)\b|[\"']?\$[@*{])",
            re.MULTILINE,
        ),
    ),
    FileKind(
        name="pcs config",
        label="the output of pcs config",
        precedence=3,
        defines_cluster=True,
        companions=_PACEMAKER_COMPANIONS,
        pattern=re.compile(r"^[ \t]*Pacemaker Nodes:\s*$", re.MULTILINE),
    ),
    FileKind(
        name="corosync.conf",
        pattern=re.compile(
            r"^\s*((totem|nodelist|quorum|logging|interface|aisexec|service|amf|uidgid|system|resources|"
            r"nozzle|event)\s*\{|compatibility:)",
            re.MULTILINE,
        ),
    ),
    FileKind(
        name="cluster.conf",
        tags=("cluster",),
        companions=frozenset({"drbd.conf"}),
        defines_cluster=True,
    ),
    FileKind(
        name="patroni.yml",
        defines_cluster=True,
        precedence=4,  # it may quote settings of PostgreSQL and commands
        pattern=re.compile(r"\A(?=(?s:.*?)^scope:)(?=(?s:.*?)^(restapi|bootstrap|postgresql):)", re.MULTILINE),
    ),
)
#: All file kinds, by name.
FILE_KINDS = {kind.name: kind for kind in _KINDS}


def detect_kind(source: Source) -> FileKind:
    """Detect the kind of ``source`` from its content.

    Raises:
        FencelineError: If the file is empty, a template, or of no known kind.
    """
    if not source.text.strip():
        raise FencelineError(f"{source.name} is empty")
    if is_document(source):
        raise UnrecognisedError(
            source.name, "a document", ": copy the commands or the configuration into a separate file"
        )
    text = _without_comments(source.text)
    if source.text.startswith("#!"):
        text = _GO_TEMPLATE.sub("", text)
    if mark := _TEMPLATE_MARK.search(text):
        line = text[: mark.start()].count("\n") + 1
        raise FencelineError(
            f"{source.at(line)}: {mark[0]}: it is a template: give the rendered file, as it is on a node"
        )
    if source.text.lstrip().startswith("<"):
        return _detect_xml_kind(source)
    joined = text.replace("\\\n", "  ")  # keeps the offsets
    matches = [
        (kind, match.start())
        for kind in _KINDS
        if kind.pattern and (match := kind.pattern.search(joined)) and _matches_enough_lines(kind, source, joined)
    ]
    if source.text.startswith("#!") and not any(kind.name in ("crm", "pcs") for kind, _ in matches):
        # The command may be an argument of a wrapper function: run pcs resource create ...
        matches = [(FILE_KINDS[match[1]], match.start()) for match in _TOOL_CALL.finditer(joined)][:1] or matches
    if matches:
        kind = min(matches, key=lambda entry: _match_rank(*entry))[0]
        if kind.name == "pcs" and not _PCS_CHANGE.search(joined) and (tool := tool_that_printed(source.text)):
            raise _tool_output_error(source, tool)
        return kind
    kind_by_name = FILE_KINDS.get(PurePosixPath(source.name).name) if text.strip() else None
    if kind_by_name is not None and kind_by_name.pattern:
        return kind_by_name  # go by the file name, as a file like haresources may contain any words
    if not text.strip():
        raise FencelineError(
            f"{source.name} has only comments: it names no service and no node, nothing that could be tested"
        )
    if tool := tool_that_printed(source.text):
        raise _tool_output_error(source, tool)
    known = ", ".join(kind.label or kind.name for kind in _KINDS)
    raise UnrecognisedError(source.name, "not recognised", f"; the supported formats are: {known}")


def _match_rank(kind: FileKind, offset: int) -> tuple[int, bool, int, int]:
    """Return the sort key of a kind whose pattern matched at ``offset``; see ``FileKind.precedence``.

    An early match is preferred because comments may quote other files.
    """
    return -max(0, kind.precedence), kind.precedence < 0, offset, -kind.precedence


def is_document(source: Source) -> bool:
    """Return whether ``source`` is a document for people, which may show files and commands."""
    suffix = PurePosixPath(source.name).suffix.lower()
    is_plain_text = suffix in ("", ".txt") and not source.text.startswith("#!")
    return suffix in _DOCUMENT_SUFFIXES or (is_plain_text and bool(_CODE_BLOCK.search(source.text)))


def is_script(source: Source) -> bool:
    """Return whether ``source`` is a shell script, and not just a list of pcs or crm commands."""
    return source.text.startswith("#!") or (
        not source.text.lstrip().startswith("<") and bool(_SHELL_SYNTAX.search(source.text))
    )


def _tool_output_error(source: Source, tool: str) -> UnrecognisedError:
    return UnrecognisedError(
        source.name,
        f"the output of {tool}",
        ", not a configuration: give the configuration "
        "files; for Pacemaker, the CIB (cibadmin --query > cib.xml on one node)",
    )


def is_cluster_file(source: Source, kind: FileKind, alone: bool = False) -> bool:
    """Return whether ``source``, which matches ``kind``, really is a cluster configuration file.

    A shell script counts only if it has crm or pcs commands. Other files easily match Heartbeat's weak patterns, so a
    Heartbeat file must also have its usual name, unless it is ``alone`` (no other cluster file was given).
    """
    if is_script(source):
        return kind.name in ("crm", "pcs")
    if kind.name == "corosync.conf" and not alone and not _COROSYNC_SECTION.search(source.text):
        return False  # e.g. service.d/pcmk, which supplements corosync.conf
    has_usual_name = kind.name in PurePosixPath(source.name).name.lower()
    is_convincing = kind.name not in _WEAK_KINDS or has_usual_name
    return alone or is_convincing


def _matches_enough_lines(kind: FileKind, source: Source, text: str) -> bool:
    """Return False for prose in which fewer than half of the lines match the pattern of a Heartbeat file."""
    if kind.name not in _PROSE_LIKE_KINDS or kind.name in PurePosixPath(source.name).name.lower():
        return True
    assert kind.pattern is not None  # every prose-like kind has one
    lines = [line for line in text.splitlines() if line.strip()]
    return 2 * sum(bool(kind.pattern.match(line)) for line in lines) >= len(lines)


def tool_that_printed(text: str) -> str:
    """Return the name of the cluster tool whose output ``text`` is, or ""."""
    return next((tool for tool, pattern in _TOOL_OUTPUT.items() if re.search(pattern, text, re.MULTILINE)), "")


def _detect_xml_kind(source: Source) -> FileKind:
    xml_kinds = [kind for kind in _KINDS if kind.tags]
    try:
        root = parse_xml(source).tag
    except FencelineError:
        first_tag = _FIRST_TAG.match(source.text)
        if source.text.lstrip().startswith("<?xml") or (
            first_tag and any(first_tag[1] in kind.tags for kind in xml_kinds)
        ):
            raise
        # e.g. Apache's <Location /status>, or <?php
        raise UnrecognisedError(source.name, "neither XML nor a cluster configuration file") from None
    for kind in xml_kinds:
        if root in kind.tags:
            return kind
    if root in ("resources", "constraints", "crm_config", "nodes", "status", "rsc_defaults", "op_defaults"):
        raise FencelineError(
            f"{source.name}: <{root}> is a part of a CIB: give the whole CIB (cibadmin --query > cib.xml)"
        )
    if root in ("crm_mon", "pacemaker-result"):
        raise FencelineError(
            f"{source.name} is the output of crm_mon, not a configuration: give the CIB (cibadmin --query > cib.xml "
            "on one node)"
        )
    raise UnrecognisedError(
        source.name,
        "an XML document",
        f": <{root}> is neither " + " nor ".join(kind.label or f"a {kind.name}" for kind in xml_kinds),
    )


def _without_comments(text: str) -> str:
    """Return ``text`` with its comment lines blanked."""
    return re.sub(r"^[ \t]*[#!].*$", "", text, flags=re.MULTILINE)
