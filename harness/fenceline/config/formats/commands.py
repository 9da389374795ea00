"""Read a list of pcs or crm commands, as in an administrator's notes or a copied terminal session.

Nothing is evaluated. A text whose commands depend on a shell is refused.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from textwrap import shorten

from fenceline.config.formats.cib.builder import Word, line_of, logical_lines, split_statement
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source
from fenceline.core.errors import FencelineError

#: What to do with a script.
SCRIPT_ADVICE = (
    "let Fenceline run it (`provision: {script: FILE}` in a topology), or give the CIB that it has produced "
    "(cibadmin --query > cib.xml on one node)"
)
#: What may precede a command: a prompt, or its number and time in the shell's history, and then sudo.
COMMAND_PREFIX = (
    r"(?:\[[^\]\n]*\]\s?[#$]\s*|(?:[\w.@~:/-]+[#$>]|[\w.-]+:\S+ #|\$)\s+|\d+[ \t]+(?:[\d/:.,T+-]+[ \t]+){0,3})?"
    r"(?:sudo\s+(?:-\w+\s+)*)?(?:/\S*/)?"
)
#: A prompt that cannot be mistaken for anything else. In a text that has one, the lines without a prompt are output.
_PROMPT = re.compile(r"(?:\[\w[\w.-]*@[^\]]*\]|[\w.@-]+:[~/]\S*)\s?[#$](?:\s+|$)")
#: A line that decides whether, how often or with what input other lines run, or that runs a variable.
_CONTROL = re.compile(
    r"(if|for|while|until|case|function|source|\.)\s|[\w-]+\s*\(\)|[({]|\"?\$[\w{(]|"
    r".*(<<|(\|\||&&|\|)\s*([({]?$|exit\b))"
)
#: Quoted or escaped text that a shell leaves as it is. ``$id=`` and ``$role=`` are crm's own syntax.
_LITERAL = re.compile(r"""\$(?:id|id-ref|role)=|\\.|'[^']*'|"(?:[^"$`\\]|\\.)*\"""")
_SHELL_SYNTAX = re.compile(r"[$`;|&<>(){]")
#: A comment at the end of a line. Without the space, it may be a node attribute such as ``#uname``.
_COMMENT = re.compile(r"""((?:[^#'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*"|(?<=\S)#|(?<!\S)#(?=\S))*)(?<!\S)#(?!\S)""")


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
_CALL = re.compile(rf"(?:^|[\s;&|({{`'\"/=])({'|'.join(_CHANGES)})\s+([^;&|]*)")


@dataclass(frozen=True, slots=True)
class Command:
    """One call of a tool. ``words`` are its arguments, each a ``Word`` if its own line is known."""

    line: int
    words: tuple[str, ...]


def read_commands(source: Source, tool: str, notes: NoteCollector) -> list[Command]:
    """Return the calls of ``tool`` in ``source``. Changes that other tools make are reported to ``notes``.

    Raises:
        FencelineError: If only a shell can tell what is called, or a quotation mark is not closed.
    """
    lines = logical_lines(source)
    is_session = any(_PROMPT.match(text) for _, text in lines)
    commands = []
    for line, text in lines:
        call = re.match(rf"{COMMAND_PREFIX}{tool}(?:\s+|$)(.*)", text)
        if is_session and not call and not _PROMPT.match(text):
            continue
        text = call[1] if call else _PROMPT.sub("", text, count=1)
        text = comment[1] if (comment := _COMMENT.match(text)) else text
        others = [] if call else _CALL.findall(text)
        changes = [(name, rest) for name, rest in others if re.search(_CHANGES[name], rest)]
        # pcs ends the commands that it exports with a semicolon.
        is_terminated = _LITERAL.sub("_", text).endswith(";")
        unquoted = _LITERAL.sub("", text.removesuffix(";") if is_terminated else text)
        needs_shell = _SHELL_SYNTAX.search(unquoted) if call else _CONTROL.match(text)
        if needs_shell or any(name == tool for name, _ in changes):
            raise FencelineError(
                f"{source.at(line)}: only a shell can tell what this script does: write out each {tool} command, "
                f"{SCRIPT_ADVICE}"
            )
        for name, rest in changes:
            command = shorten(f"{name} {rest}", 100, placeholder=" ...")
            notes.note(source.at(line), f"{command}: not read: give the resulting CIB (cibadmin --query)")
        if call:
            try:
                words = split_statement(source, line, text)
            except ValueError:
                raise FencelineError(f"{source.at(line)}: a quotation mark is not closed") from None
            if is_terminated and (last := words.pop()) != ";":
                words.append(Word(last.removesuffix(";"), line_of(last, line)))
            commands.append(Command(line, tuple(words)))
    return commands
