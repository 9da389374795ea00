"""Extract the ``crm configure`` statements from a text.

The text is the output of ``crm configure show``, input for crm, a list of calls of crm, or a copied session.
"""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence

from fenceline.config.formats.cib.builder import logical_lines
from fenceline.config.formats.commands import COMMAND_PREFIX, read_commands
from fenceline.config.formats.crm.truncation import OPTION_STATEMENTS
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source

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
_CRM_CALL = re.compile(rf"^\s*{COMMAND_PREFIX}crm\s", re.MULTILINE)
#: The prompt of the crm shell, such as ``crm(live)configure#``.
_PROMPT = re.compile(r"crm\([^)]*\)\w*#\s*")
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
#: Commands of the resource level that create a constraint: (its id, given the resource and the node; its score).
_MOVES = {
    "move": ("cli-prefer-{0}", "inf"),
    "migrate": ("cli-prefer-{0}", "inf"),
    "ban": ("cli-ban-{0}-on-{1}", "-inf"),
}


def extract_statements(source: Source, notes: NoteCollector | None = None) -> list[tuple[int, str]]:
    """Return (line, one-line text) for each statement in ``source``. Skipped commands are reported to ``notes``.

    Raises:
        FencelineError: If only a shell can tell how the text calls crm.
    """
    collector = _StatementCollector(source, notes or NoteCollector())
    has_calls = source.text.startswith("#!") or _CRM_CALL.search(source.text)
    is_mixed = has_calls or _PROMPT.search(source.text)
    for number, text in logical_lines(source):
        if prompt := _PROMPT.match(text):
            collector.add_statement(number, text[prompt.end() :])
        elif not is_mixed or (_STATEMENT.match(text) and not text.startswith("set ")):  # a shell has `set` too
            collector.add_statement(number, text)
    if has_calls:
        for command in read_commands(source, "crm", collector.notes):
            collector.add_call(command.line, list(command.words))
    return sorted(collector.statements, key=lambda statement: statement[0])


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
    """Collects the statements of one text."""

    def __init__(self, source: Source, notes: NoteCollector) -> None:
        self._source, self.notes = source, notes
        self.statements: list[tuple[int, str]] = []

    def add_call(self, line: int, words: list[str]) -> None:
        """Record one call of crm with the arguments ``words``."""
        words = _without_options(words)
        words[:1] = map(_full_level, words[:1])
        if words[:1] == ["configure"]:
            # The statement is either one quoted argument or many.
            is_quoted = len(words) == 2 and " " in words[1]
            self.add_statement(line, words[1] if is_quoted else " ".join(map(_quote, words[1:])))
        elif len(words) > 1:
            self._add_level_command(line, words)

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
            self.statements += [(line, f"crm {words[0]} {name} {pair}") for name in names]
            if not names:
                self._note(line, f"crm {' '.join(words[:2])}: not read: the node that it runs on is not known")
        elif not _QUERY.match(" ".join(words)):
            self._note(line, f"crm {' '.join(words[:4])}: not read")

    def add_statement(self, number: int, text: str) -> None:
        """Record one ``crm configure`` statement."""
        words = text.split()
        if not words or words[0].startswith("#"):
            return
        if _full_level(words[0]) == "configure" and len(words) > 1:
            self.add_statement(number, text.partition(words[0])[2].strip())
        elif (statement := _completed(words[0], _STATEMENT_NAMES)) != words[0]:
            self.add_statement(number, text.replace(words[0], statement, 1))
        elif words[:1] == ["set"] and len(words) == 3 and "." in words[1]:
            self.statements.append((number, text))
        elif words[0] == "load":
            self._note(number, f"{shlex.quote(text)}: give that file as well")
        elif _full_level(words[0]) not in _SESSION_COMMANDS:
            self.statements.append((number, text))

    def _note(self, number: int, text: str) -> None:
        self.notes.note(self._source.at(number), text)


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
