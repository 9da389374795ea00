"""Report script commands that change the cluster through tools that are not parsed, such as cibadmin."""

from __future__ import annotations

import re
from textwrap import shorten

from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source


def _option_pattern(letters: str, long_names: str) -> str:
    """Return a pattern that matches one of the short options ``letters`` or the long options ``long_names``."""
    return rf"(?<!\S)-([{letters}]\w*|\w{{0,2}}[{letters}])(?!\S)|--({long_names})\b"


#: {command: pattern of the arguments with which it changes something}
_CHANGES = {
    **dict.fromkeys(
        ("crm_attribute", "crm_standby", "crm_master", "crm_failcount"), _option_pattern("vD", "update|delete")
    ),
    "crm_resource": _option_pattern("pdBMU", "set-parameter|delete-parameter|ban|move|clear"),
    "cibadmin": _option_pattern("CRMDUEP", "create|replace|modify|delete|update|erase|patch"),
    "crm_ticket": _option_pattern("grsSD", "grant|revoke|standby|activate|set-attr|delete-attr"),
    "corosync-cmapctl": _option_pattern("sdD", "set"),
    "pcs": r"\b(create|set|add|enable|disable|standby|clone|promotable|defaults|meta|update|delete|remove)\b",
    "crm": r"configure\s+(?!show|save|verify)\w|resource\s+(?!status|show|list)\w|node\s+(standby|maintenance|attr)",
}
_CALL = re.compile(
    r"(?:^|[;&|({`'\"]|\b(?:sudo|then|do|else|\$\())\s*(?:/\S*/)?"
    rf"({'|'.join(_CHANGES)})\s+([^;&|]*)"
)


def note_other_tools(notes: NoteCollector, source: Source, parsed_tool: str) -> None:
    """Add a note for each change that the script makes with a tool other than ``parsed_tool`` (crm or pcs)."""
    for line, text in logical_lines(source):
        for match in _CALL.finditer(text):
            name, rest = match.groups()
            if name != parsed_tool and re.search(_CHANGES[name], rest):
                command = shorten(f"{name} {rest}", 100, placeholder=" ...")
                notes.note(source.at(line), f"{command}: not read: give the resulting CIB (cibadmin --query)")
