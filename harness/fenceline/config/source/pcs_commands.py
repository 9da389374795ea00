"""Turn a list of pcs commands into a CIB and a corosync.conf, by giving them to the real pcs in the sandbox."""

from __future__ import annotations

import json
import re
import shlex
from collections.abc import Iterable, Sequence

from fenceline.config.formats.cib.builder import line_of
from fenceline.config.formats.commands import SCRIPT_ADVICE, Command, read_commands
from fenceline.config.formats.notes import NoteCollector
from fenceline.config.formats.source import Source, SplicedSource
from fenceline.config.formats.xml_tree import Element
from fenceline.config.source.allow_lists import pcs_rejection_reason
from fenceline.config.source.pcs_syntax import for_offline_pcs
from fenceline.config.source.tool_readers import OFFLINE_NOISE, parse_configuration
from fenceline.config.source.tools import Tools, ToolsError
from fenceline.core.errors import FencelineError

#: Commands that edit corosync.conf, and can do so offline.
_EDITS_COROSYNC = re.compile(r"cluster setup|cluster config update|quorum update|quorum device (add|update|remove)")
#: Commands that change neither file, or only a description. ``sbd_settings_from_pcs`` reads those of SBD.
_CHANGES_NOTHING = re.compile(
    r"(status|config|client|host|pcsd|qdevice|stonith sbd)\b|\S*$|"
    r"(cib element|resource|stonith) description\b|"
    r"cluster (auth|start|enable|stop|disable|cib|cib-push|destroy|sync|verify|reload|corosync)\b|"
    r"\S+ (show|config|status|list|cleanup|refresh|restart|debug-start|agents|describe|history|ref)( |$)|"
    # Elsewhere the third word may be the name of a resource.
    r"(constraint (location|order|colocation|ticket)|stonith level|resource group|quorum device|"
    r"(resource|stonith) (op )?defaults)"
    r"( (show|config|status|list))?$"
)
#: Runs in the sandbox. For each call it records [exit status, output, the ids of new or changed elements].
_DRIVER = '''\
"""Each call of pcs in a process of its own, forked from one that has it all imported."""
import json, os, sys, xml.etree.ElementTree as ET
from pcs import app
from pcs.lib import sbd
sbd.is_sbd_enabled = lambda *_: True  # or pcs refuses stonith-watchdog-timeout
def seen():
    elements = ET.parse("cib.xml").iter()
    return {(each.get("id"), each.get("value", each.get("score", ""))) for each in elements if each.get("id")}
def call(words):
    child = os.fork()
    if not child:
        out = os.open("/tmp/said", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.dup2(out, 1)
        os.dup2(out, 2)
        try:
            app.main(words)
            code = 0
        except SystemExit as end:
            code = end.code if isinstance(end.code, int) else 1
        except BaseException as error:
            print(repr(error))
            code = 1
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), open("/tmp/said").read()
results, before = [], seen()
for words in json.load(open("calls.json")):
    code, output = call(words)
    if code and "full name" in output:  # the guest lacks that agent, or has an init script of its name too
        agent = words.index(output.split("'")[1], words.index("create") + 2)
        words[agent] = "ocf:heartbeat:" + words[agent]
    if code:  # the guest lacks many agents, and cannot resolve the nodes' names
        forced = call([*words, "--force"])
        code, output = (code, output) if "'--force'" in forced[1] else forced  # not every command has it
    after = seen()
    results.append([code, output, [name for name, _ in after - before]])
    before = after
    if code:
        break
json.dump(results, open("results.json", "w"))
'''
_SCRIPT = """\
[ -e cib.xml ] || cibadmin --empty | sed "s|<nodes/>|<nodes>$(cat nodes)</nodes>|" >cib.xml
python3 calls.py
"""


class PcsCommands:
    """The pcs commands in ``source``.

    The constructor and the methods raise FencelineError, with the line, if a command needs a shell, may not be passed
    to pcs or is refused by it, or if pcs cannot be run.
    """

    def __init__(self, source: Source, tools: Tools | None, notes: NoteCollector) -> None:
        self._source = source
        self._for_corosync: list[Command] = []
        self._for_cib: list[Command] = []
        for command in read_commands(source, "pcs", notes):
            command = Command(command.line, for_offline_pcs(command.words))
            text = " ".join(command.words)
            if _EDITS_COROSYNC.match(text):
                self._for_corosync.append(command)
            elif not _CHANGES_NOTHING.match(text):
                self._for_cib.append(command)
        for command in (*self._for_corosync, *self._for_cib):
            if reason := pcs_rejection_reason(command.words, edits_corosync=command in self._for_corosync):
                raise self._error(command, f"not passed to pcs: {reason}")
        if tools is None:
            raise FencelineError(
                f"{source.name}: its commands are read by the guest image's pcs, in a sandbox: run `fenceline image "
                "build` and `fenceline doctor`, or give the CIB (cibadmin --query > cib.xml on one node)"
            )
        self._tools = tools

    def corosync_conf(self) -> Source | None:
        """Return the file that ``pcs cluster setup`` and later commands make, or None without that command."""
        commands = self._for_corosync
        if not any(command.words[1] == "setup" for command in commands):
            return None
        outputs, _ = self._run(commands, ["--corosync_conf", "corosync.conf"])
        text = outputs["corosync.conf"]
        # The cluster's UUID is random.
        lines = [line for line in text.splitlines() if "cluster_uuid" not in line]
        locations = []
        for line in lines:
            key, _, value = line.strip().removeprefix("knet_").partition(": ")
            numbers = [number for command in commands for number in _lines_of(command, key, value)]
            locations.append(self._source.at(numbers[-1] if numbers else commands[0].line))
        return SplicedSource(self._source.name, "\n".join(lines), tuple(locations))

    def configuration(self, members: Sequence[str]) -> Element:
        """Return the ``configuration`` element for a cluster of ``members``, with the lines of the commands."""
        names = (name for name in members if re.fullmatch(r"[\w.:-]+", name))
        nodes = "".join(f'<node id="{number}" uname="{name}"/>' for number, name in enumerate(names, 1))
        outputs, changed = self._run(self._for_cib, ["-f", "cib.xml"], nodes)
        root = parse_configuration(outputs.get("cib.xml", ""))
        if root is None:
            raise FencelineError(f"{self._source.name}: pcs produced no configuration: {SCRIPT_ADVICE}")
        authors = {name: command for command, ids in zip(self._for_cib, changed, strict=True) for name in ids}

        def set_lines(element: Element, command: Command | None, line: int) -> None:
            author = authors.get(element.get("id"), command)
            if author is not None:
                own = _lines_of(author, element.get("name"), element.get("value")) if element.get("name") else []
                line = own[0] if own else line if author is command else author.line
            element.line = line
            for child in element.children:
                set_lines(child, author, line)

        set_lines(root, None, self._for_corosync[0].line if self._for_corosync else 1)
        return root

    def _run(
        self, commands: Sequence[Command], target: Sequence[str], nodes: str = ""
    ) -> tuple[dict[str, str], list[list[str]]]:
        """Return the resulting files, and the ids that each command added or changed."""
        try:
            outputs, results = _run_pcs(self._tools, [[*target, *each.words] for each in commands], {"nodes": nodes})
        except ToolsError as error:
            raise FencelineError(f"{self._source.name}: pcs could not be run: {error}") from error
        for command, (status, output, _) in zip(commands, results, strict=False):
            if status:
                raise self._error(command, f"pcs refuses it: {_refusal(output)}")
        return outputs, [ids for _, _, ids in results]

    def _error(self, command: Command, problem: str) -> FencelineError:
        return FencelineError(f"{self._source.at(command.line)}: {problem}. Correct the command, {SCRIPT_ADVICE}")


def changed_cib(tools: Tools, cib: str, commands: Iterable[str]) -> str:
    """Return the XML text ``cib`` after the pcs ``commands``.

    Raises:
        FencelineError: If a command is not an allowed pcs command, or pcs refuses it.
    """
    try:
        calls = [for_offline_pcs(shlex.split(command)[1:]) for command in commands]
        if reason := next(filter(None, map(pcs_rejection_reason, calls)), ""):
            raise ToolsError(reason)
        outputs, results = _run_pcs(tools, [["-f", "cib.xml", *words] for words in calls], {"cib.xml": cib})
        for status, output, _ in results:
            if status:
                raise ToolsError(_refusal(output))
        return outputs.get("cib.xml", cib)
    except (ToolsError, ValueError) as error:
        raise FencelineError(f"the recommended changes could not be applied to the copy: {error}") from error


def _run_pcs(
    tools: Tools, calls: list[list[str]], files: dict[str, str]
) -> tuple[dict[str, str], list[tuple[int, str, list[str]]]]:
    """Return the changed files, and the driver's result for each call up to the first that fails."""
    outputs = tools.run(_SCRIPT, files | {"calls.py": _DRIVER, "calls.json": json.dumps(calls)})
    if "results.json" not in outputs:
        raise ToolsError(outputs["said"].strip()[-300:] or "it produced nothing")
    return outputs, json.loads(outputs["results.json"])


def _refusal(output: str) -> str:
    """Return the reason in the ``output`` of a call that failed."""
    if "Usage:" in output:
        return "its syntax is wrong, or that of another release"
    errors = [line.removeprefix("Error: ") for line in output.splitlines() if line.startswith("Error")]
    return " ".join((errors[0] if errors else OFFLINE_NOISE.sub("", output)).split())[:300]


def _lines_of(command: Command, name: str, value: str) -> list[int]:
    """Return the lines on which ``command`` names a setting or an operation."""
    spellings = (f"{name}={value}", f"addr={value}", value if name == "name" else name)
    return [line_of(word, command.line) for word in command.words if word in spellings]
