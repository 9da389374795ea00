"""Allow lists for the commands in input files that are passed to pcs and crmsh, and for names that become file names.

Both tools can run agents, start shells and read files. They are given only the commands that edit a configuration.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element, parse_xml
from fenceline.core.errors import FencelineError

_NAME = r"[A-Za-z0-9_][A-Za-z0-9_.@+-]{0,127}"
#: A systemd instance may have colons; a cluster-glue plugin has one folder.
_TYPE = rf"(?:(?:external|rhcs)/)?{_NAME}(?::{_NAME})*"
#: [CLASS:[PROVIDER:]]TYPE
_AGENT = re.compile(rf"(?:{_NAME}::?){{0,2}}{_TYPE}")
_ID = r"[\w.:@+-]+"
_ATTRIBUTE_PATTERNS = {
    "id": re.compile(_ID),
    "class": re.compile(_NAME),
    "provider": re.compile(_NAME),
    "type": re.compile(_TYPE),
}

#: pcs(8): {command: its subcommands}. None of them runs an agent's action or names a file.
_PCS_COMMANDS = {
    "resource": {
        "create",
        "update",
        "delete",
        "remove",
        "meta",
        "op",
        "defaults",
        "group",
        "ungroup",
        "clone",
        "unclone",
        "promotable",
        "master",
        "enable",
        "disable",
        "manage",
        "unmanage",
        "move",
        "move-with-constraint",
        "ban",
        "clear",
        "utilization",
        "bundle",
    },
    "stonith": {"create", "update", "delete", "remove", "meta", "op", "defaults", "level", "enable", "disable"},
    "constraint": {"location", "order", "colocation", "ticket", "rule", "delete", "remove"},
    "property": {"set", "unset"},
    "node": {"attribute", "utilization", "standby", "unstandby", "maintenance", "unmaintenance"},
    "alert": {"create", "update", "delete", "remove", "recipient"},
    "acl": {"enable", "disable", "role", "user", "target", "group", "permission"},
    "tag": {"create", "update", "delete", "remove"},
}
#: The allowed options of pcs. The last alternative is a negative score, which also starts with a dash.
_PCS_OPTION = re.compile(
    r"--(group|before|after|clone|master|promotable|promoted|disabled|no-default-ops|all|monitor|"
    r"autocorrect|expired|future|force|no-cluster-uuid|wait(=\d+\w*)?)|-(\d+|(?i:inf(inity)?))"
)
_PCS_OPTIONS_WITH_VALUE = ("--group", "--before", "--after")
#: crm(8), "configure": the statements that define an element of the CIB.
_CRM_STATEMENTS = {
    "node",
    "primitive",
    "rsc_template",
    "monitor",
    "group",
    "clone",
    "ms",
    "master",
    "bundle",
    "location",
    "colocation",
    "collocation",
    "order",
    "rsc_ticket",
    "property",
    "rsc_defaults",
    "op_defaults",
    "fencing_topology",
    "alert",
    "tag",
    "role",
    "user",
    "acl_target",
    "acl_group",
    "xml",
}
_SHELL_SYNTAX = re.compile(r"[`;|&\\]|\$[({]")


def check_names(source: Source, configuration: Element) -> None:
    """Check the ids and agent names of all resources. They become file names, and lines of scripts.

    Raises:
        FencelineError: With the location of the first name that is missing or not allowed.
    """
    for element in configuration.walk():
        if element.tag in ("primitive", "template") and not any(map(element.get, ("type", "template", "id-ref"))):
            raise FencelineError(f"{source.at(element.line)}: the resource has no type: name its agent")
        if element.tag not in ("primitive", "template"):
            continue
        for attribute, allowed in _ATTRIBUTE_PATTERNS.items():
            value = element.get(attribute)
            if value and not allowed.fullmatch(value):
                raise FencelineError(
                    f"{source.at(element.line)}: {value!r} is not a valid {attribute} of a resource: "
                    "use only letters, digits and _ . @ + -"
                )


def pcs_rejection_reason(words: Sequence[str], edits_corosync: bool = False) -> str:
    """Return why the arguments ``words`` may not be passed to pcs, or "" if they may.

    With ``edits_corosync``, the caller has checked the command, and only its options are checked here.
    """
    words = [word for word in words if word != "--"]  # a later word with a dash is still checked as an option
    if not edits_corosync and (len(words) < 2 or words[1] not in _PCS_COMMANDS.get(words[0], ())):
        return f"the command {' '.join(words[:2])!r} is not on the allow list"
    for word in words:
        if word.startswith("-") and not _PCS_OPTION.fullmatch(word):
            return f"the option {word.partition('=')[0]!r} is not on the allow list"
    if words[0] in ("resource", "stonith") and words[1] == "create":
        positional = [
            word
            for before, word in zip(words[1:], words[2:], strict=False)
            if not word.startswith("--") and before not in _PCS_OPTIONS_WITH_VALUE
        ]
        if len(positional) < 2 or not re.fullmatch(_ID, positional[0]) or not _AGENT.fullmatch(positional[1]):
            return "its id or its agent is not a plain name"
    return ""


def crm_rejection_reason(statement: str) -> str:
    """Return why ``statement``, one line of ``crm configure``, may not be passed to crmsh, or "" if it may."""
    keyword, *arguments = statement.split() or [""]
    if keyword not in _CRM_STATEMENTS:
        return f"the statement {keyword!r} is not on the allow list"
    if not statement.replace("\t", " ").isprintable() or statement.rstrip().endswith("\\"):
        return "it has a control character or continues on the next line"
    if keyword == "xml":
        return _xml_rejection_reason(statement.strip().removeprefix("xml"))
    if keyword in ("primitive", "rsc_template"):
        name, agent = (re.sub(r"""^(["'])(.*)\1$""", r"\2", word) for word in [*arguments, "", ""][:2])
        if not re.fullmatch(_ID, name) or not _AGENT.fullmatch(agent.removeprefix("@")):
            return "its id or its agent is not a plain name"
    # A bundle may hold a primitive, and crmsh passes node names to other programs.
    if keyword == "bundle":
        names = re.sub(r'(?<=\w=)"[^"\\]*"', "", statement)  # Everything but the quoted values.
    else:
        names = " ".join(arguments[:2]) if keyword == "node" else ""
    if _SHELL_SYNTAX.search(names):
        return "a name in it has shell syntax"
    return ""


def _xml_rejection_reason(text: str) -> str:
    if _SHELL_SYNTAX.search(text):
        return "its XML has shell syntax"
    source = Source("xml", text)
    try:
        check_names(source, parse_xml(source))
    except FencelineError:
        return "its XML is malformed, or has an agent that is not a plain name"
    return ""
