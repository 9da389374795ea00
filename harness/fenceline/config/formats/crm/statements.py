"""Extract the ``crm configure`` statements from a text.

The text is the output of ``crm configure show``, a file of crm commands, or a shell script that calls crm with
arguments, a here-document or a file that it writes.
"""

from __future__ import annotations

import itertools
import re
import shlex
from collections.abc import Sequence

from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.formats.crm.truncation import OPTION_STATEMENTS
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.shell.interpreter import interpret_script, show_unknown
from fenceline.config.formats.shell.transcripts import HISTORY_PREFIX
from fenceline.config.formats.shell.unknown_variables import drop_unknown_pairs
from fenceline.config.formats.shell.variables import UNKNOWN, Status, is_known
from fenceline.config.formats.source import JoinedSource, Source

#: Commands of the crm shell that do not describe the configuration.
_SESSION_COMMANDS = (
    "commit",
    "exit",
    "quit",
    "bye",
    "end",
    "up",
    "cd",
    "configure",
    "verify",
    "show",
    "save",
    "load",
    "erase",
    "edit",
    "refresh",
    "upgrade",
    "cib",
    "ptest",
    "simulate",
    "status",
    "schema",
)
_OPTIONS_WITH_VALUE = ("-c", "-D", "--cib", "--display", "-H")
#: A line of a script or a shell history that runs crm.
_CRM_CALL = re.compile(rf"^\s*{HISTORY_PREFIX}?(?:sudo\s+(?:-\w+\s+)*)?(?:/\S*/)?crm\s", re.MULTILINE)
#: The prompt of the crm shell, such as ``crm(live)configure#``.
_PROMPT = re.compile(r"crm\([^)]*\)\w*#\s*")
#: That prompt, or everything before ``configure`` in ``root@a# sudo crm configure ...``.
_STATEMENT_PREFIX = re.compile(
    r"crm\([^)]*\)\w*#\s*|(?:\S*[\w~\]:/ ]*[#$]\s+)?(?:sudo\s+)?(?:/\S*/)?crm\s+(?=conf?\w*\s)"
)
_STATEMENT_NAMES = (
    *("node", "primitive", "rsc_template", "group", "modgroup", "clone", "ms", "master", "bundle", "location"),
    *("colocation", "order", "property", "rsc_defaults", "op_defaults", "monitor", "alert", "fencing_topology"),
    *("rsc_ticket", "tag", "set"),
)
_STATEMENT = re.compile(rf"(?:{'|'.join(_STATEMENT_NAMES)})\s")
_LEVELS = ("cib", "cibstatus", "cluster", "configure", "corosync", "node", "ra", "report", "resource", "status")
#: crm commands that only query, or that start and stop things.
_QUERY = re.compile(
    r"(?:status|ra|cluster|history|report|help|options|site|corosync|script|"
    r"resource\s+(?:status|list|show|cleanup|refresh|start|restart|clear|unmove|unmigrate|unban|trace|"
    r"locate|constraints|scores)|node\s+(?:list|show|status|online|ready|attribute|utilization)|"
    r"cib\s+\w+|configure\s+(?:show|verify|save|edit|schema|erase))\b|$"
)
#: Commands of the node and resource levels that set an attribute.
_STATE_COMMANDS = {
    "node": {
        "standby": "standby=on",
        "online": "standby=off",
        "maintenance": "maintenance=on",
        "ready": "maintenance=off",
    },
    "resource": {
        "stop": "target-role=Stopped",
        "start": "target-role=Started",
        "manage": "is-managed=true",
        "unmanage": "is-managed=false",
        "maintenance": "maintenance=true",
    },
}
#: The last argument of ``crm resource maintenance``: do_maintenance in crmsh's ui_resource.py.
_MAINTENANCE_VALUES = {"on": "true", "true": "true", "off": "false", "false": "false"}
#: Statements that remain meaningful if one of their options is dropped.
_WITH_PAIRS = ("primitive", "rsc_template", *OPTION_STATEMENTS)
#: Commands of the resource level that create a constraint: (its id, given the resource and the node; its score).
_MOVES = {
    "move": ("cli-prefer-{0}", "inf"),
    "migrate": ("cli-prefer-{0}", "inf"),
    "ban": ("cli-ban-{0}-on-{1}", "-inf"),
}


def _is_shell_script(source: Source) -> bool:
    """Return whether ``source`` is a shell script that calls crm, as opposed to input for crm."""
    return source.text.startswith("#!") or bool(_CRM_CALL.search(source.text))


def extract_statements(source: Source, notes: NoteCollector | None = None) -> list[tuple[int, str]]:
    """Return (line, one-line text) for each statement in ``source``. Skipped commands are reported to ``notes``."""
    if isinstance(source, JoinedSource) and len({_is_shell_script(part) for part in source.parts}) > 1:
        combined, offset = [], 0  # a mix of crm output and scripts that call crm
        for part in source.parts:
            combined += [(offset + number, text) for number, text in extract_statements(part, notes)]
            offset += len(part.text.splitlines())
        return combined
    collector = _StatementCollector(source, notes)
    if not source.text.startswith("#!") and _PROMPT.search(source.text):
        for number, text in logical_lines(source):  # a transcript of the crm shell, with its output
            if _STATEMENT_PREFIX.match(text) or _STATEMENT.match(text):
                collector.add_statement(number, _STATEMENT_PREFIX.sub("", text, count=1))
        return collector.statements
    if _is_shell_script(source):
        interpret_script(source, collector)
        # the script writes a file that is loaded by hand
        if not collector.statements:
            for lines in collector.files.values():
                if any(_STATEMENT.match(line) for _, line in lines):
                    collector.command(lines[0][0], ["crm", "configure"], lines)
        for number, text in _statements_between_calls(source):
            collector.add_statement(number, text)
        return sorted(collector.statements, key=lambda statement: statement[0])
    for number, text in logical_lines(source):
        match = _STATEMENT_PREFIX.match(text)
        collector.add_statement(number, text[match.end() :] if match else text)
    return collector.statements


def _statements_between_calls(source: Source) -> list[tuple[int, str]]:
    """Return the plain statements of a text that mixes the output of ``crm configure show`` with calls of crm."""
    lines = logical_lines(source)
    statements = [(number, text) for number, text in lines if _STATEMENT.match(text)]
    # In a script, such a line may be part of a here-document or of a quoted argument.
    is_script = source.text.startswith("#!") or any(
        "<<" in text or text.count('"') % 2 or text.count("'") % 2 for _, text in lines
    )
    return statements if not is_script and any(text.startswith("primitive ") for _, text in statements) else []


def add_node_statements(statements: list[tuple[int, str]], members: Sequence[str]) -> list[tuple[int, str]]:
    """Add a ``node`` statement for each of ``members`` if commands refer to nodes that no statement defines."""
    line = next((number for number, text in statements if text.startswith("crm node ")), None)
    if line is None or any(text.startswith("node ") for _, text in statements):
        return statements
    return [*((line, f"node {name}") for name in members), *statements]


def merge_statements(statements: Sequence[tuple[int, str]]) -> list[tuple[int, str]]:
    """Merge later additions into the first statement for each object, because crmsh loads each object only once.

    An addition is a further statement of options, such as ``property``, or ``crm node|resource NAME KEY=VALUE``. That
    is not crm syntax, but how this module records a command such as ``crm node standby NAME``.
    """
    merged: list[tuple[int, str]] = []
    for number, text in statements:
        words = text.split()
        tag, *rest = words
        clause = ""
        if tag in OPTION_STATEMENTS:
            name = rest[0] if rest and (rest[0].endswith(":") or rest[0].startswith("$id=")) else ""
            position = next(
                (
                    index
                    for index, (_, other) in enumerate(merged)
                    if other.split()[0] == tag and (not name or name in other.split()[1:2])
                ),
                None,
            )
            text = text.partition(name or tag)[2].strip() if position is not None else text
        elif tag == "crm":
            position = next(
                (
                    index
                    for index, (_, other) in enumerate(merged)
                    if words[2] in (other.split()[1:3] if words[1] == "node" else other.split()[1:2])
                ),
                None,
            )
            clause, text = {"node": " attributes", "resource": " meta"}[words[1]], words[3]
            if position is None:
                continue
        else:
            position = None
        if position is None:
            merged.append((number, text))
            continue
        line, before = merged[position]
        for key in re.findall(r"(\S+?)=", text):
            before = re.sub(rf"""\s{re.escape(key)}=("[^"]*"|'[^']*'|\S*)""", "", before)
        merged[position] = line, f"{before}{clause} {text}"
    return merged


class _StatementCollector:
    """A ``CommandHandler`` that collects the statements that a script passes to crm."""

    commands = frozenset({"crm"})

    def __init__(self, source: Source, notes: NoteCollector | None) -> None:
        self._source, self._notes = source, notes
        self.files: dict[str, list[tuple[int, str]]] = {}
        self.statements: list[tuple[int, str]] = []

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """Handle one call of crm, including the commands on its standard input."""
        words = _without_options(words[1:])
        words[:1] = map(_full_level, words[:1])
        if (
            words[:1] == ["?"]  # the interpreter's form of `crm ... | grep NAME`
            or words[:2] == ["configure", "show"]
            or words[:2] in (["resource", "status"], ["resource", "show"])
        ):
            name = next((word for word in words[1 if words[0] == "?" else 2 :] if not word.startswith("-")), "")
            exists = any(name in text.split()[1:2] for _, text in self.statements)
            return Status.SUCCESS if exists or not name else Status.FAILURE
        if words[:2] == ["configure", "load"] and (text or words[-1] in self.files):
            text, words = text or self.files[words[-1]], ["configure"]
        if words == ["configure", "edit"] and text:
            words = ["configure"]  # the editor takes its standard input
        if words in ([], ["configure"]):
            for number, statement in _join_continuations(text):
                self.add_statement(number, statement)
        elif words[0] == "configure":
            # The statement is either one quoted argument or many.
            joined_statement = words[1] if len(words) == 2 and " " in words[1] else " ".join(map(_quote, words[1:]))
            self.add_statement(line, joined_statement)
        elif len(words) == 1 and words[0] in _STATE_COMMANDS:  # that level reads its commands from standard input
            for number, command in _join_continuations(text):
                self._add_level_command(number, [words[0], *command.split()])
        else:
            self._add_level_command(line, words)
        return Status.SUCCESS

    def _add_level_command(self, line: int, words: list[str]) -> None:
        """Record ``LEVEL COMMAND ARGUMENT...`` for any level but ``configure``."""
        pair = _STATE_COMMANDS.get(words[0], {}).get("".join(words[1:2]))
        if words[:2] == ["resource", "maintenance"] and len(words) > 3:
            value = _MAINTENANCE_VALUES.get(words[3].lower())
            pair, words = (f"maintenance={value}", words[:3]) if value else (None, words)
        if len(words) > 3 and words[0] == "resource" and words[1] in _MOVES:
            name, score = _MOVES[words[1]]
            self.add_statement(line, f"location {name.format(*words[2:])} {words[2]} {score}: {words[3]}")
        elif pair:
            names = [word for word in words[2:] if word not in ("reboot", "forever", "on", "true")]
            known = [name for name in names if is_known(name)]
            self.statements += [(line, f"crm {words[0]} {name} {pair}") for name in known]
            if not known or known != names:
                self._note(line, f"crm {' '.join(words[:2])}: not read: the node that it runs on is not known")
        elif not _QUERY.match(" ".join(words)):
            self._note(line, f"crm {' '.join(words[:4])}: not read")

    def add_statement(self, number: int, text: str) -> None:
        """Record one ``crm configure`` statement."""
        # $id and $role are crm's own syntax, so restore them where the interpreter took them for shell variables.
        text = UNKNOWN.sub(lambda match: f"${match[1]}" if match[1] in ("id", "role") else match[0], text)
        words = text.split()
        if not words or words[0].startswith("#"):
            return
        if words[0] in _WITH_PAIRS:
            text, dropped = drop_unknown_pairs(text)
            for pair in dropped:
                self._note(number, f"{' '.join(words[:2])}: {pair}: unknown variable: not read")
        if not is_known(text):
            self._note(
                number,
                f"{show_unknown(' '.join(words[:2]))}: the variable {UNKNOWN.findall(text)[0]} is not known: not read",
            )
        elif _full_level(words[0]) == "configure" and len(words) > 1:
            self.add_statement(number, text.partition(words[0])[2].strip())
        elif (statement := _completed(words[0], _STATEMENT_NAMES)) != words[0]:
            self.add_statement(number, text.replace(words[0], statement, 1))
        elif words[:1] == ["set"] and len(words) == 3 and "." in words[1]:
            self.statements.append((number, text))
        elif words[0] == "load":
            self._note(number, f"{shlex.quote(text)}: give that file as well")
        elif _full_level(words[0]) not in _SESSION_COMMANDS:
            self.statements.append((number, text))

    def skipped(self, line: int, text: str, reason: str) -> None:
        """Add a note for a skipped command, unless it is only a query.

        Its advice "write it out" asks the user to replace the shell construct with plain crm commands.
        """
        words = text.split()
        if not _QUERY.match(" ".join(words[words.index("crm") + 1 :] if "crm" in words else words)):
            shown = itertools.takewhile(lambda word: "=" not in word and not word.startswith("-"), words[:6])
            self._note(line, f"{' '.join(shown)} ...: not read: {reason}; write it out")

    def _note(self, number: int, text: str) -> None:
        if self._notes is not None:
            self._notes.note(self._source.at(number), text)


def _completed(word: str, names: Sequence[str]) -> str:
    """Return the only one of ``names`` that starts with ``word``, or else ``word``. crmsh accepts such a prefix."""
    matches = [name for name in names if name.startswith(word)]
    return matches[0] if len(matches) == 1 and len(word) > 1 else word


def _full_level(word: str) -> str:
    return _completed(word, _LEVELS)


def _without_options(words: list[str]) -> list[str]:
    while words and words[0].startswith("-"):
        words = words[2:] if words[0] in _OPTIONS_WITH_VALUE else words[1:]
    return words


def _quote(word: str) -> str:
    """Quote ``word`` as crm requires."""
    return f'"{word}"' if re.search(r"\s", word) or not word else word


def _join_continuations(text: Sequence[tuple[int, str]]) -> list[tuple[int, str]]:
    """Join continuation lines, and drop blank lines and comments."""
    lines: list[tuple[int, str]] = []
    is_continued = False
    for number, line in text:
        stripped = line.strip()
        if is_continued:
            continuation = stripped.removesuffix("\\").strip()
            lines[-1] = (lines[-1][0], f"{lines[-1][1]} {continuation}")
        elif stripped and not stripped.startswith("#"):
            lines.append((number, stripped.removesuffix("\\").strip()))
        is_continued = stripped.endswith("\\") and bool(lines)
    return lines
