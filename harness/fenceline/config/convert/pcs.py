"""A script of pcs commands as a CIB, and as a corosync.conf where it sets the cluster up: the common part of what pcs
0.9 to 0.12 take, see pcs(8). The shell around them is not run: a command with a variable that the script does not set
to a plain word, or within a loop, is a note."""

from __future__ import annotations

import itertools
import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass

from fenceline.config.convert import pcscluster, pcsconstraints, pcsremoval, pcsresources
from fenceline.config.formats.blocks import Directive
from fenceline.config.convert.cib import BESIDE, corosync_of, import_cib
from fenceline.config.formats.cib.builder import (
    Word,
    add_element,
    line_of,
)
from fenceline.config.convert.draft import Draft
from fenceline.config.convert.file_kinds import FileKind, Files, register_file_kind
from fenceline.config.convert.othertools import say_other_tools
from fenceline.config.convert.inputs.unknown_values import is_optional_pair, name_unknown_variables
from fenceline.config.convert.pcswork import Work
from fenceline.config.formats.shell.transcripts import HISTORY_PREFIX
from fenceline.config.convert.shell import read_shell, without_unknown
from fenceline.config.convert.shellvalues import Status, is_known
from fenceline.config.formats.source import Source
from fenceline.config.formats.xml_tree import Element
from fenceline.core.masking import is_secret

#: Options that take the next word.
_WITH_VALUE = ("-f", "--corosync_conf", "--booth-conf", "--request-timeout", "-u", "-p")
#: Those whose value may stand behind a sign.
_ASSIGNED = re.compile(r"(--(?:group|before|after|name))=(.+)")
#: What changes nothing in what the cluster is told.
_SILENT = {"cluster": ("auth", "start", "enable", "stop", "disable", "cib", "cib-push", "destroy", "status", "sync",
                       "verify", "reload"), "host": ("auth", "deauth"), "status": (), "config": (), "client": (),
           "resource": ("show", "config", "status", "cleanup", "refresh", "debug-start", "list", "agents", "describe"),
           "stonith": ("show", "config", "status", "cleanup", "refresh", "list", "describe", "history"),
           "property": ("show", "config", "list"), "constraint": ("show", "config", "list", "ref"),
           "quorum": ("status", "config"), "node": (), "pcsd": ()}
#: Who reads what stands after the first two words.
_COMMANDS: dict[tuple[str, str], Callable[[Work, list[str]], None]] = {
    ("cluster", "setup"): pcscluster.set_up, ("cluster", "node"): pcscluster.change_nodes,
    ("cluster", "config"): pcscluster.change_setup, ("cluster", "link"): pcscluster.change_links,
    ("property", "set"): pcscluster.set_property,
    ("resource", "create"): pcsresources.create, ("resource", "group"): pcsresources.add_to_group,
    ("resource", "clone"): pcsresources.clone, ("resource", "promotable"): pcsresources.clone,
    ("resource", "master"): pcsresources.clone, ("resource", "meta"): pcsresources.set_meta,
    ("resource", "update"): pcsresources.update, ("stonith", "update"): pcsresources.update,
    ("resource", "defaults"): pcsresources.set_defaults, ("resource", "op"): pcsresources.set_operations,
    ("resource", "ban"): pcsconstraints.move, ("resource", "move"): pcsconstraints.move,
    ("resource", "move-with-constraint"): pcsconstraints.move,
    ("resource", "disable"): pcsresources.set_state, ("resource", "unmanage"): pcsresources.set_state,
    ("stonith", "create"): pcsresources.create_device, ("stonith", "level"): pcsresources.add_level,
    ("alert", "create"): pcsresources.create_alert, ("alert", "recipient"): pcsresources.add_recipient,
    ("constraint", "location"): pcsconstraints.locate, ("constraint", "ticket"): pcsconstraints.bind_to_ticket,
    ("constraint", "order"): pcsconstraints.order, ("constraint", "colocation"): pcsconstraints.colocate,
    ("quorum", "device"): pcscluster.add_quorum_device, ("quorum", "setup"): pcscluster.set_quorum,
    ("quorum", "update"): pcscluster.set_quorum, ("node", "standby"): pcscluster.set_node,
    ("cluster", "standby"): pcscluster.set_node, ("node", "maintenance"): pcscluster.set_node,
    ("node", "attribute"): pcscluster.set_node, ("stonith", "disable"): pcsresources.set_state,
    ("property", "unset"): pcsremoval.unset_property, ("resource", "clear"): pcsremoval.clear,
    ("resource", "enable"): pcsremoval.undo_state, ("stonith", "enable"): pcsremoval.undo_state,
    ("resource", "manage"): pcsremoval.undo_state, ("resource", "ungroup"): pcsremoval.ungroup,
    ("resource", "unclone"): pcsremoval.unclone, ("node", "unstandby"): pcsremoval.undo_node,
    ("cluster", "unstandby"): pcsremoval.undo_node, ("node", "unmaintenance"): pcsremoval.undo_node,
    ("resource", "delete"): pcsremoval.delete, ("resource", "remove"): pcsremoval.delete,
    ("stonith", "delete"): pcsremoval.delete, ("stonith", "remove"): pcsremoval.delete,
    ("constraint", "delete"): pcsremoval.unconstrain, ("constraint", "remove"): pcsremoval.unconstrain,
}


@dataclass(frozen=True, slots=True)
class Call:
    """A command of the script, without pcs itself; ``is_of_setup``: of the cluster's making, not of its CIB."""

    line: int
    words: tuple[str, ...]

    @property
    def is_of_setup(self) -> bool:
        """Whether it says nothing of the CIB: it sets the cluster up, starts it, or only looks."""
        room, verb = self.words[0], self.words[1] if len(self.words) > 1 else ""
        return room in ("cluster", "host", "quorum", "booth", "pcsd", "status", "config", "client", "qdevice") or (
            verb in _SILENT.get(room, ()) or (room, verb) == ("stonith", "sbd"))


def pcs_calls(source: Source) -> list[Call]:
    """The commands that ``source`` comes to, as far as the script can be read.

    Raises:
        FencelineError: as ``read_pcs`` does.
    """
    reader = _Reader(Draft("x", "x"), source)
    read_shell(source, reader)
    return reader.calls


def read_pcs(draft: Draft, source: Source, with_times: bool = True,
             members: Sequence[str] = ()) -> tuple[Element, Directive | None]:
    """(the configuration that the commands come to, what a corosync.conf would say of the setup, or None). Operations
    that pcs adds by itself have their timeouts only ``with_times``; ``members`` are the nodes that another file lists.

    Raises:
        FencelineError: a command has not what it needs, a quotation mark is not closed; with the line.
    """
    reader = _Reader(draft, source, with_times)
    nodes = reader.work.built.section("nodes")
    for name in members:
        add_element(nodes, "node", 1, uname=name)
    read_shell(source, reader)
    if not any(one.children for one in nodes.children) and reader.work.setup is None:
        nodes.children.clear()  # nothing is said of them: the other file has more
    say_other_tools(draft, source, "pcs")
    return reader.work.built.root, reader.work.setup


#: Whose commands say something without each single one of their options.
_WITH_PAIRS = ("resource", "stonith", "property", "cluster")


class _Reader:
    """What takes a script's commands; see ``shellcontrol.Reader``."""

    commands = frozenset({"pcs"})

    def __init__(self, draft: Draft, source: Source, with_times: bool = True) -> None:
        self._draft, self._source = draft, source
        self.work = Work(draft, source, with_times)
        self.calls: list[Call] = []
        self.files: dict[str, list[tuple[int, str]]] = {}

    def unread(self, line: int, text: str, why: str) -> None:
        """Says which call of pcs is not read."""
        # no further than the first value or option: it may be a password
        shown = itertools.takewhile(lambda word: "=" not in word and not word.startswith("-"), text.split()[:6])
        self._draft.note(self._source.at(line), f"{' '.join(shown)} ...: not read: {why}; write it out")

    def command(self, line: int, words: list[str], text: Sequence[tuple[int, str]]) -> Status:
        """One call of pcs."""
        self.work.line = line
        words = _without_options(words)[1:]
        if words[:1] == ["?"]:
            return self._is_there(words[1])
        words = self._with_names([_known(word) for word in words])
        is_whole = words[1:2] not in (["create"], ["update"], ["set"], ["setup"]) or words[0] not in _WITH_PAIRS
        strange = [word for word in words if not is_known(word)]
        for word in strange:
            self._draft.note(self._source.at(line), without_unknown(
                f"pcs {' '.join(words[:3])}: {word}: a variable that is not known: not read"))
            if is_whole or not is_optional_pair(word):
                return Status.GUESS
            words = [one for one in words if one is not word]
        if not words:
            return Status.GUESS
        changes = words[:3] == ["cluster", "config", "update"]
        if len(words) == 1 or (words[1] in ("show", "config", "status") and not changes) or (
                words[0] in ("status", "config")):
            plain = [word for word in words[2:] if not word.startswith("-")]
            return self._is_there(plain[0]) if plain else self._is_set_up()
        self._run(words)
        return Status.YES

    def _with_names(self, words: list[str]) -> list[str]:
        """``words`` with the variables as names, where they stand for a cluster, a node or its address; one that may
        be several nodes is left as it is."""
        found = []
        for index, word in enumerate(words):
            name, sign, value = word.partition("=")
            is_name = not (words[index - 1].startswith("--") and words[index - 1] != "--name") and (
                name == "addr" or not sign) if words[:2] == ["cluster", "setup"] else (
                is_known(value) if words[:2] == ["constraint", "location"] and index > 3 else name == "pcmk_host_list")
            several = name != "addr" and re.search(r"(s|list|all)\b", without_unknown(word), re.IGNORECASE)
            if is_name and not is_known(word) and not several:
                self._draft.note(self._source.at(self.work.line), without_unknown(
                    f"pcs {' '.join(words[:2])}: {word}: a variable that is not known: called {name_unknown_variables(word)} here"))
                word = Word(name_unknown_variables(word), line_of(word, self.work.line))
            found.append(word)
        return found

    def _is_there(self, name: str) -> Status:
        """Whether the script has made ``name`` by now, in a cluster that was new."""
        there = any(name == one.get("id") for one in self.work.built.root.walk())
        return Status.YES if there else Status.NO

    def _is_set_up(self) -> Status:
        """Whether there is a cluster by now: a script that sets one up finds none."""
        makes = re.search(r"\bcluster\s+setup\b", self._source.text)
        return Status.NO if makes and self.work.setup is None else Status.YES

    def _run(self, words: list[str]) -> None:
        self.calls.append(Call(self.work.line, tuple(words)))
        room, *others = words
        verb = others[0] if others else ""
        self.work.said = " ".join(words[:3])
        read = _COMMANDS.get((room, verb))
        if read is not None:
            self.work.verb = verb
            read(self.work, others[1:] if room == "cluster" else _options_last(others[1:]))
        elif room == "property" and "=" in verb:
            pcscluster.set_property(self.work, others)
        elif verb not in _SILENT.get(room, ("",)) and room not in ("status", "config", "client", "host", "pcsd"):
            self.work.note("")


def _known(word: str) -> str:
    """``word``; a user or a password that the script has from elsewhere may be any: nobody uses it here."""
    name, sign, _ = word.partition("=")
    if sign and not is_known(word) and (is_secret(name) or name in ("login", "username", "userid")):
        return Word(f"{name}=elsewhere", line_of(word, 0))
    return word


def _without_options(words: list[str]) -> list[str]:
    """``words`` without the options that stand before the command."""
    found, skip = [], False
    for word in words:
        if skip:
            skip = False
        elif word in _WITH_VALUE:
            skip = True
        elif match := _ASSIGNED.fullmatch(word):  # --group=web
            found += [Word(one, line_of(word, 0)) for one in match.groups()]
        elif word not in ("--force", "--", "sudo"):
            found.append(word)
    return found


def _options_last(words: list[str]) -> list[str]:
    """``words`` with the options that stand before what they are about behind it, as people write them."""
    found: list[str] = []
    options: list[str] = []
    rest = list(words)
    while rest and len(found) < 2:  # its name and its agent
        takes = 2 if rest[0] in ("--group", "--before", "--after") else 1
        (options if rest[0].startswith("--") else found).extend(rest[:takes])
        del rest[:takes]
    return [*found, *rest, *options]


def _read(draft: Draft, files: Files) -> None:
    source, corosync = files["pcs"][0], corosync_of(draft, files)
    root, setup = read_pcs(draft, source, with_times=False)
    if setup is not None and corosync is None:
        corosync = (source, setup)
    import_cib(draft, source, root, corosync)


register_file_kind(FileKind(
    name="pcs", order=80, label="a script of pcs commands", precedence=2, read=_read, companions=BESIDE, concatenates=True,
    pattern=re.compile(rf"^\s*({HISTORY_PREFIX}|"
                     r"\[[^\]\n]*\][#$]\s*|[\w.@~:/-]*[#$]\s+|(ssh|docker|timeout)\s[^\n#]*?[\s'\"]|"
                     r"[^\n#]*?(\b(do|then|else)\s|[;{(&|])\s*)?(sudo\s+)?(/\S*/)?pcs\s+(-\S+\s+)?(\S+\s+)?"
                     r"((cluster|resource|stonith|property|constraint|quorum|node)\b|[\"']?\$[@*{])", re.MULTILINE)))
