"""The folder ``adopted/``: the files and boot commands of the machines. See ``fenceline.stacks.own_files``."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterable, Mapping
from pathlib import PurePosixPath

from fenceline.config.adopt import stubs
from fenceline.config.adopt.dispositions import Dispositions
from fenceline.config.adopt.project_paths import is_executed_on_host, why_not_installable
from fenceline.config.adopt.software.recipe import Recipe, before_start_path, unit_name
from fenceline.config.adopt.supplied import Edit, Supplied, renamed
from fenceline.config.convert.members import Members
from fenceline.config.formats.cib.view import Primitive
from fenceline.config.source.file_kinds import tool_that_printed
from fenceline.config.source.guest_paths import installed_path
from fenceline.config.source.input_files import InputFile
from fenceline.config.source.source_config import SourceConfig
from fenceline.core.errors import FencelineError
from fenceline.core.masking import with_throwaway_keys

#: A sed command that inserts a line into a shell agent. See ``before_start_path``.
_HOOK = (
    '1a H=/etc/fenceline/before-start/${OCF_RESOURCE_INSTANCE%%:*}.sh; [ "$1" != start ] || [ ! -e $H ] || sh $H >&2'
)
_SYSCTL = re.compile(r"^\s*net\.(ipv[46]|core)\.[\w.-]+\s*=", re.MULTILINE)


class Installation:
    """Collects what the machines get, and records each line of the input that had to change.

    Args:
        config: The source configuration.
        members: Finds the machine of a node that a file came from.
        addresses: The test cluster's address for each address of the input. It replaces that in every file.
        dispositions: Receives the changes.

    Attributes:
        repair: Shell commands with an administrator's manual steps after a failover.
        not_tested: What is replaced, assumed or not observed, besides the lines in ``dispositions``.
    """

    def __init__(
        self, config: SourceConfig, members: Members, addresses: Mapping[str, str], dispositions: Dispositions
    ) -> None:
        self._config, self._members, self._dispositions = config, members, dispositions
        self._moves = [
            renamed(old, new, "the clients have only one network") for old, new in addresses.items() if old != new
        ]
        #: By machine, or "" for every member.
        self._files: dict[str, dict[str, tuple[str, int]]] = {"": {}}
        self._setup: dict[str, list[str]] = {}
        #: Texts that run, and so may name further files of the input.
        self._running: list[str] = []
        self._read_folders: list[str] = []
        self._stubs: dict[str, stubs.Stub] = {}
        self.repair: list[str] = []
        self.not_tested: list[str] = []

    def add(self, path: str, text: str, mode: int | None = None, machine: str = "") -> None:
        """Add a file for ``machine``, or for every member. By default, one that starts with ``#!`` is executable."""
        self._files.setdefault(machine, {})[path] = text, mode or (0o755 if text.startswith("#!") else 0o644)

    def has(self, path: str) -> bool:
        """Return whether a machine gets a file at ``path``."""
        return any(path in files for files in self._files.values())

    def run(self, *commands: str, machine: str = "") -> None:
        """Add shell commands that ``machine``, or every member, runs at boot."""
        self._setup.setdefault(machine, []).extend(commands)

    def mention(self, texts: Iterable[str]) -> None:
        """Note settings that are in use. The files of the input that they name are installed."""
        self._running += texts

    def supply(self, file: Supplied, machine: str = "") -> None:
        """Add a file of the input with its edits: for ``machine``, for its own node, or else for every member."""
        source, lines = file.source, []
        if not machine and (others := self._nodes_without(source.name)):
            self._dispositions.record(source.at(1), "stood in", f"it is also installed on {', '.join(others)}")
        machine = machine or self._members.machine(file.node or "") or ""
        if file.path in self._files.get(machine, ()) and source.name not in self._dispositions.by_file:
            self._dispositions.record(source.name, "ignored", f"another file is installed as {file.path}")
            return
        for number, line in enumerate(source.text.splitlines(), 1):
            edits = (edit for edit in (*file.edits, *self._moves) if edit.line in (0, number))
            changed, reasons = _edited(line, edits)
            lines.append(changed)
            if reasons:
                outcome = "is disabled" if changed.startswith("#") else f"runs as `{changed.strip()}`"
                self._dispositions.record(source.at(number), "stood in", f"`{line.strip()}` {outcome}: {reasons}")
        text = "".join(f"{line}\n" for line in (*lines, *file.added))
        self.add(file.path, text, file.mode, machine)
        self._running.append(text)
        added = f", with these lines added: {'; '.join(file.added)}" if file.added else ""
        for name in dict.fromkeys([source.name, *(source.at(number + 1).file for number in range(len(lines)))]):
            self._dispositions.record(name, "kept", f"runs as {file.path}{added}")
        if file.node and not machine:
            self._dispositions.record(source.at(1), "stood in", f"every member gets it: {file.node} is none of them")
        elif file.node and file.path not in self._files[""]:  # for the members whose own copy is not in the input
            self.add(file.path, text, file.mode)

    def _nodes_without(self, name: str) -> list[str]:
        """Return the nodes whose folders in the input lack the file ``name``, if it is in another node's folder."""
        nodes = dict.fromkeys(file.node for file in self._config.files if file.node)
        basename, folders = PurePosixPath(name).name, PurePosixPath(name).parts[:-1]
        copies = [PurePosixPath(file.name).parts for file in self._config.files if file.basename == basename]
        is_of_a_node = any(node in folders for node in nodes)
        return [node for node in nodes if is_of_a_node and not any(node in parts for parts in copies)]

    def add_recipe(self, resource: Primitive, recipe: Recipe) -> None:
        """Add the files and commands with which ``resource`` runs its real software."""
        for file in recipe.supplied:
            self.supply(file)
        for path, text in recipe.files.items():
            self.add(path, text)
        self.run(*recipe.setup)
        self.repair += filter(None, [recipe.repair])
        self.not_tested += recipe.not_tested
        self._read_folders += recipe.reads
        for change, circumstance in recipe.alterations:
            self._dispositions.record_alteration(resource.location, change, circumstance)
        unused = recipe.parameters.keys()
        self.mention(value for name, (value, _) in resource.parameters.items() if name not in unused)
        self.mention(recipe.parameters.values())
        if recipe.before_start:
            self.run_before_start(resource, recipe.before_start)

    def run_before_start(self, resource: Primitive, script: str) -> None:
        """Make the agent run ``script`` first. A further resource in the CIB would change the configuration."""
        self.add(before_start_path(resource), f"{script}\n")
        if resource.kind == "ocf":
            agent = f"/usr/lib/ocf/resource.d/heartbeat/{resource.type}"
            self.run(f"grep -q before-start {agent} || {{ sed -i {shlex.quote(_HOOK)} {agent} && sync; }}")

    def add_stub(self, resource: Primitive, stub: stubs.Stub) -> None:
        """Add the agent or unit that replaces the software of ``resource``.

        Raises:
            FencelineError: If its name is that of a file which pytest would run.
        """
        if is_executed_on_host(resource.type) or is_executed_on_host(resource.provider):
            raise FencelineError(
                f"{resource.location}: a stub for {resource.agent} would be a file that pytest runs on the host: "
                "rename the agent"
            )
        self._stubs[f"{resource.id} ({resource.type})" if resource.id != resource.type else resource.id] = stub
        self.repair += filter(None, [stub.repair])
        self.add(stubs.SERVER_PATH, stubs.SERVER_SCRIPT, 0o755)
        self.add(stubs.TABLE_PATH, "".join(f"{each.line}\n" for each in self._stubs.values()))
        if resource.kind == "ocf":
            self.add(f"/usr/lib/ocf/resource.d/{resource.provider or 'heartbeat'}/{resource.type}", stubs.AGENT)
        else:
            self.add(f"/etc/systemd/system/{unit_name(resource)}", stubs.systemd_unit(stub))

    def supply_used_files(self) -> None:
        """Add the remaining files of the input that something uses, and record the others as ignored."""
        while used := [(file, path) for file in self._remaining() if (path := self._path_in_use(file))]:
            for file, path in used:
                if reason := why_not_installable(path):
                    self._dispositions.record(file.name, "left out", f"{path}: {reason}")
                    continue
                is_program = path.endswith(".sh") or "bin/" in path or re.search("(?m)^#!/", file.source.text)
                self.supply(Supplied(file.source, path, node=file.node, mode=0o755 if is_program else None))
                if is_program:
                    self.not_tested.append(f"the mode of {file.basename}, which is made executable")
                if installed_path(file) not in (None, path):
                    difference = f"it is installed as {path}, although its comment says {installed_path(file)}"
                    self._dispositions.record(file.source.at(1), "stood in", difference)
                if path.startswith("/etc/sysctl"):
                    self.run(f"sysctl -qep {path} || :")
        for file in self._remaining():
            tool = tool_that_printed(file.source.text)
            reason = "nothing that runs is known to read it. If its path is unknown, name it in a comment in line 1"
            self._dispositions.record(
                file.name, "left out", f"the output of {tool} is not a configuration" if tool else reason
            )

    def _remaining(self) -> list[InputFile]:
        return [file for file in self._config.service_files if file.name not in self._dispositions.by_file]

    def _path_in_use(self, file: InputFile) -> str | None:
        """Return the path of ``file`` on a machine, if something that runs names it or its folder."""
        words = dict.fromkeys(word for text in self._running for word in re.findall(r"/[\w./@+-]+", _uncommented(text)))
        if _SYSCTL.search(file.source.text) and not file.source.text.startswith("#!"):
            is_loaded = "/sysctl.d/" not in (installed_path(file) or "") or file.basename.endswith(
                ".conf"
            )  # sysctl.d(5)
            return f"/etc/sysctl.d/{file.basename}" if is_loaded else None
        if path := installed_path(file):
            folders = [str(folder) for folder in PurePosixPath(path).parents if len(folder.parts) > 2]
            is_named = path in words or any(word.rstrip("/") in folders for word in words)
            if is_named or path.startswith(tuple(self._read_folders)):
                return path
            if not file.path_on_node:  # its folders say where it is, so another path that names it is a mistake
                return None
        return next((word for word in words if PurePosixPath(word).name == file.basename), None)

    @property
    def stubs(self) -> list[str]:
        """The resources whose software is replaced."""
        return list(self._stubs)

    def project_files(self) -> dict[str, tuple[str, int]]:
        """Return {path in the project: (text, mode)}."""
        files: dict[str, tuple[str, int]] = {}
        for machine in dict.fromkeys([*self._files, *self._setup]):
            folder, own = f"adopted/nodes/{machine}" if machine else "adopted", self._files.get(machine, {})
            files |= {f"{folder}/files{path}": content for path, content in own.items()}
            if commands := self._setup.get(machine):
                files[f"{folder}/setup.sh"] = "".join(f"{line}\n" for line in ("#!/bin/sh", *commands, "sync")), 0o755
        if self.repair:
            files["adopted/repair.sh"] = "".join(f"{line}\n" for line in ("#!/bin/sh", *self.repair, "true")), 0o755
        texts = with_throwaway_keys({path: text for path, (text, _) in files.items()})
        return {path: (texts[path], mode) for path, (_, mode) in files.items()}


def _edited(line: str, edits: Iterable[Edit]) -> tuple[str, str]:
    """Return ``line`` after the ``edits``, and the reasons of those that changed it. A comment stays as it is."""
    reasons = []
    for edit in edits:
        if (
            not line.lstrip().startswith(("#", "!", ";"))
            and (new := re.sub(edit.pattern, edit.replacement, line)) != line
        ):
            line = new
            reasons.append(edit.why)
    return line, "; ".join(dict.fromkeys(reasons))


def _uncommented(text: str) -> str:
    return re.sub(r"(?m)^[ \t]*[#!;].*", "", text)
