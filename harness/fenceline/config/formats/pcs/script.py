"""Parse a script of pcs commands into a CIB and, if it sets up the cluster, a corosync.conf.

The syntax that pcs 0.9 to 0.12 have in common is supported; see pcs(8). The script is interpreted, never run. A command
that depends on an unknown value gets a note.
"""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fenceline.config.formats.blocks import Directive
from fenceline.config.formats.cib.builder import (
    Word,
    add_element,
    line_of,
)
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.pcs import cluster, constraints, removal, resources
from fenceline.config.formats.pcs.state import PcsState
from fenceline.config.formats.shell.interpreter import interpret_script, show_unknown
from fenceline.config.formats.shell.other_tools import note_other_tools
from fenceline.config.formats.shell.unknown_variables import is_optional_pair, name_unknown_variables
from fenceline.config.formats.shell.variables import Status, is_known
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.core.masking import is_secret

#: Options that take the next word.
_OPTIONS_WITH_VALUE = ("-f", "--corosync_conf", "--booth-conf", "--request-timeout", "-u", "-p")
#: Options that may be written as --option=value.
_ASSIGNED = re.compile(r"(--(?:group|before|after|name))=(.+)")
#: {command: subcommands that are skipped without a note}. ``_run`` also skips some commands as a whole.
_IGNORED = {
    "cluster": (
        "auth",
        "start",
        "enable",
        "stop",
        "disable",
        "cib",
        "cib-push",
        "destroy",
        "status",
        "sync",
        "verify",
        "reload",
    ),
    "host": ("auth", "deauth"),
    "status": (),
    "config": (),
    "client": (),
    "resource": ("show", "config", "status", "cleanup", "refresh", "debug-start", "list", "agents", "describe"),
    "stonith": ("show", "config", "status", "cleanup", "refresh", "list", "describe", "history"),
    "property": ("show", "config", "list"),
    "constraint": ("show", "config", "list", "ref"),
    "quorum": ("status", "config"),
    "node": (),
    "pcsd": (),
}
#: {(command, subcommand): handler of the remaining arguments}
_HANDLERS: dict[tuple[str, str], Callable[[PcsState, list[str]], None]] = {
    ("cluster", "setup"): cluster.set_up_cluster,
    ("cluster", "node"): cluster.change_nodes,
    ("cluster", "config"): cluster.change_setup,
    ("cluster", "link"): cluster.change_links,
    ("property", "set"): cluster.set_property,
    ("resource", "create"): resources.create,
    ("resource", "group"): resources.add_to_group,
    ("resource", "clone"): resources.clone,
    ("resource", "promotable"): resources.clone,
    ("resource", "master"): resources.clone,
    ("resource", "meta"): resources.set_meta,
    ("resource", "update"): resources.update,
    ("stonith", "update"): resources.update,
    ("resource", "defaults"): resources.set_defaults,
    ("resource", "op"): resources.set_operations,
    ("resource", "ban"): constraints.move_or_ban,
    ("resource", "move"): constraints.move_or_ban,
    ("resource", "move-with-constraint"): constraints.move_or_ban,
    ("resource", "disable"): resources.set_state,
    ("resource", "unmanage"): resources.set_state,
    ("stonith", "create"): resources.create_device,
    ("stonith", "level"): resources.add_level,
    ("alert", "create"): resources.create_alert,
    ("alert", "recipient"): resources.add_recipient,
    ("constraint", "location"): constraints.add_location,
    ("constraint", "ticket"): constraints.add_ticket,
    ("constraint", "order"): constraints.add_order,
    ("constraint", "colocation"): constraints.add_colocation,
    ("quorum", "device"): cluster.add_quorum_device,
    ("quorum", "setup"): cluster.set_quorum,
    ("quorum", "update"): cluster.set_quorum,
    ("node", "standby"): cluster.set_node,
    ("cluster", "standby"): cluster.set_node,
    ("node", "maintenance"): cluster.set_node,
    ("node", "attribute"): cluster.set_node,
    ("stonith", "disable"): resources.set_state,
    ("property", "unset"): removal.unset_property,
    ("resource", "clear"): removal.clear,
    ("resource", "enable"): removal.undo_state,
    ("stonith", "enable"): removal.undo_state,
    ("resource", "manage"): removal.undo_state,
    ("resource", "ungroup"): removal.ungroup,
    ("resource", "unclone"): removal.unclone,
    ("node", "unstandby"): removal.undo_node_state,
    ("cluster", "unstandby"): removal.undo_node_state,
    ("node", "unmaintenance"): removal.undo_node_state,
    ("resource", "delete"): removal.delete,
    ("resource", "remove"): removal.delete,
    ("stonith", "delete"): removal.delete,
    ("stonith", "remove"): removal.delete,
    ("constraint", "delete"): removal.remove_constraints,
    ("constraint", "remove"): removal.remove_constraints,
}


@dataclass(frozen=True, slots=True)
class PcsCall:
    """One pcs call of a script. ``words`` are its arguments."""

    line: int
    words: tuple[str, ...]

    @property
    def is_setup_or_query(self) -> bool:
        """Whether the call sets up, starts or only queries the cluster. Every ``pcs cluster`` call counts as such."""
        group, verb = self.words[0], self.words[1] if len(self.words) > 1 else ""
        if group in ("cluster", "host", "quorum", "booth", "pcsd", "status", "config", "client", "qdevice"):
            return True
        return verb in _IGNORED.get(group, ()) or (group, verb) == ("stonith", "sbd")


def pcs_calls(source: Source) -> list[PcsCall]:
    """Return the pcs calls that the script makes, as far as it can be interpreted.

    Raises:
        FencelineError: As for ``parse_pcs``.
    """
    handler = _PcsHandler(NoteCollector(), source)
    interpret_script(source, handler)
    return handler.calls


def parse_pcs(
    notes: NoteCollector, source: Source, with_timeouts: bool = True, members: Sequence[str] = ()
) -> tuple[Element, Directive | None]:
    """Parse a pcs script.

    Args:
        notes: Receives a note for each command that is not understood.
        source: The script.
        with_timeouts: Whether the default operations that pcs adds get timeouts.
        members: The nodes that another file lists.

    Returns:
        (the ``<configuration>`` element, the equivalent corosync.conf or None)

    Raises:
        FencelineError: If a command is incomplete or a quotation mark is not closed.
    """
    handler = _PcsHandler(notes, source, with_timeouts)
    nodes = handler.state.builder.section("nodes")
    for name in members:
        add_element(nodes, "node", 1, uname=name)
    interpret_script(source, handler)
    if not any(node.children for node in nodes.children) and handler.state.setup is None:
        nodes.children.clear()  # the script says nothing about the nodes, so the other file defines them
    note_other_tools(notes, source, "pcs")
    return handler.state.builder.root, handler.state.setup


#: Commands that remain meaningful if one of their NAME=VALUE arguments is dropped.
_WITH_PAIRS = ("resource", "stonith", "property", "cluster")


class _PcsHandler:
    """A ``CommandHandler`` that applies pcs calls to a ``PcsState``."""

    commands = frozenset({"pcs"})

    def __init__(self, notes: NoteCollector, source: Source, with_timeouts: bool = True) -> None:
        self._notes, self._source = notes, source
        self.state = PcsState(notes, source, with_timeouts)
        self.calls: list[PcsCall] = []
        self.files: dict[str, list[tuple[int, str]]] = {}

    def skipped(self, line: int, text: str, reason: str) -> None:
        """Add a note for a skipped pcs call. "Write it out" asks the user to replace it with a literal command."""
        # Stop at the first value or option, which may be a password.
        shown = itertools.takewhile(lambda word: "=" not in word and not word.startswith("-"), text.split()[:6])
        self._notes.note(self._source.at(line), f"{' '.join(shown)} ...: not read: {reason}; write it out")

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """Handle one call of pcs."""
        self.state.line = line
        words = _without_options(words)[1:]
        if words[:1] == ["?"]:  # the interpreter's form of `pcs ... | grep NAME`
            return self._exists(words[1])
        words = self._name_unknown_variables([_fill_credential(word) for word in words])
        needs_all_arguments = (
            words[1:2] not in (["create"], ["update"], ["set"], ["setup"]) or words[0] not in _WITH_PAIRS
        )
        unknown_words = [word for word in words if not is_known(word)]
        for word in unknown_words:
            self._notes.note(
                self._source.at(line), show_unknown(f"pcs {' '.join(words[:3])}: {word}: unknown variable: not read")
            )
            if needs_all_arguments or not is_optional_pair(word):
                return Status.ASSUMED_SUCCESS
            words = [other for other in words if other is not word]
        if not words:
            return Status.ASSUMED_SUCCESS
        is_update = words[:3] == ["cluster", "config", "update"]
        is_query = words[0] in ("status", "config") or words[1:2] in (["show"], ["config"], ["status"])
        if len(words) == 1 or (is_query and not is_update):
            positional = [word for word in words[2:] if not word.startswith("-")]
            return self._exists(positional[0]) if positional else self._cluster_exists()
        self._run(words)
        return Status.SUCCESS

    def _name_unknown_variables(self, words: list[str]) -> list[str]:
        """Replace unknown variables that stand for a cluster, node or address with names derived from them.

        A variable that may hold several nodes is left unknown.
        """
        named_words = []
        for index, word in enumerate(words):
            name, sign, value = word.partition("=")
            if words[:2] == ["cluster", "setup"]:
                is_option_value = words[index - 1].startswith("--") and words[index - 1] != "--name"
                is_name = not is_option_value and (name == "addr" or not sign)
            elif words[:2] == ["constraint", "location"] and index > 3:  # NODE[=SCORE]
                is_name = is_known(value)
            else:
                is_name = name == "pcmk_host_list"
            # Variables such as $NODES, $NODE_LIST or $ALL
            may_be_list = name != "addr" and re.search(r"(s|list|all)\b", show_unknown(word), re.IGNORECASE)
            if is_name and not is_known(word) and not may_be_list:
                self._notes.note(
                    self._source.at(self.state.line),
                    show_unknown(
                        f"pcs {' '.join(words[:2])}: {word}: unknown variable: named {name_unknown_variables(word)} "
                        "in the topology"
                    ),
                )
                word = Word(name_unknown_variables(word), line_of(word, self.state.line))
            named_words.append(word)
        return named_words

    def _exists(self, name: str) -> Status:
        """Answer a query for ``name``, assuming that the cluster was empty before the script."""
        exists = any(name == element.get("id") for element in self.state.builder.root.walk())
        return Status.SUCCESS if exists else Status.FAILURE

    def _cluster_exists(self) -> Status:
        """Answer a query for the cluster's existence. A script that sets one up finds none until then."""
        has_setup = re.search(r"\bcluster\s+setup\b", self._source.text)
        return Status.FAILURE if has_setup and self.state.setup is None else Status.SUCCESS

    def _run(self, words: list[str]) -> None:
        self.calls.append(PcsCall(self.state.line, tuple(words)))
        group, *others = words
        verb = others[0] if others else ""
        self.state.command = " ".join(words[:3])
        handle = _HANDLERS.get((group, verb))
        if handle is not None:
            self.state.verb = verb
            handle(self.state, others[1:] if group == "cluster" else _options_last(others[1:]))
        elif group == "property" and "=" in verb:
            cluster.set_property(self.state, others)
        elif verb not in _IGNORED.get(group, ("",)) and group not in ("status", "config", "client", "host", "pcsd"):
            self.state.note_unsupported("")


def _fill_credential(word: str) -> str:
    """Replace an unknown user name or password with a dummy value, since the conversion does not use it."""
    name, sign, _ = word.partition("=")
    if sign and not is_known(word) and (is_secret(name) or name in ("login", "username", "userid")):
        return Word(f"{name}=elsewhere", line_of(word, 0))
    return word


def _without_options(words: list[str]) -> list[str]:
    """Remove the global options of pcs from ``words``."""
    remaining: list[str] = []
    skip = False
    for word in words:
        if skip:
            skip = False
        elif word in _OPTIONS_WITH_VALUE:
            skip = True
        elif match := _ASSIGNED.fullmatch(word):  # --group=web
            remaining += [Word(piece, line_of(word, 0)) for piece in match.groups()]
        elif word not in ("--force", "--", "sudo"):
            remaining.append(word)
    return remaining


def _options_last(words: list[str]) -> list[str]:
    """Move options that precede the resource's name and agent to the end."""
    leading: list[str] = []
    options: list[str] = []
    rest = list(words)
    while rest and len(leading) < 2:  # the name and the agent
        word_count = 2 if rest[0] in ("--group", "--before", "--after") else 1
        (options if rest[0].startswith("--") else leading).extend(rest[:word_count])
        del rest[:word_count]
    return [*leading, *rest, *options]
