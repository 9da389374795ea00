"""Commands of a script that change the cluster past pcs and crm: nobody reads them, and each is said."""

from __future__ import annotations

import re
from textwrap import shorten

from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.convert.draft import Draft
from fenceline.config.formats.source import Source


def _options(letters: str, words: str) -> str:
    """A pattern of one of ``letters`` as an option, or of one of ``words``."""
    return rf"(?<!\S)-([{letters}]\w*|\w{{0,2}}[{letters}])(?!\S)|--({words})\b"


#: {a command: what it has among its words when it changes something}
_CHANGES = {
    **dict.fromkeys(("crm_attribute", "crm_standby", "crm_master", "crm_failcount"), _options("vD", "update|delete")),
    "crm_resource": _options("pdBMU", "set-parameter|delete-parameter|ban|move|clear"),
    "cibadmin": _options("CRMDUEP", "create|replace|modify|delete|update|erase|patch"),
    "crm_ticket": _options("grsSD", "grant|revoke|standby|activate|set-attr|delete-attr"),
    "corosync-cmapctl": _options("sdD", "set"),
    "pcs": r"\b(create|set|add|enable|disable|standby|clone|promotable|defaults|meta|update|delete|remove)\b",
    "crm": r"configure\s+(?!show|save|verify)\w|resource\s+(?!status|show|list)\w|node\s+(standby|maintenance|attr)"}
_CALL = re.compile(r"(?:^|[;&|({`'\"]|\b(?:sudo|then|do|else|\$\())\s*(?:/\S*/)?"
                   rf"({'|'.join(_CHANGES)})\s+([^;&|]*)")


def say_other_tools(draft: Draft, source: Source, own: str) -> None:
    """Says what the script ``source`` changes by other commands than its ``own``, crm or pcs."""
    for line, text in logical_lines(source):
        for match in _CALL.finditer(text):
            name, rest = match.groups()
            if name != own and re.search(_CHANGES[name], rest):
                told = shorten(f"{name} {rest}", 100, placeholder=" ...")
                draft.note(source.at(line), f"{told}: not read: give the CIB that comes of it (cibadmin --query)")
