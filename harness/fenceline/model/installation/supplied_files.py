"""The configuration files that the user has supplied for the members, by a playbook or in ``stack.config``."""

from __future__ import annotations

import json
from pathlib import Path

from fenceline.core.paths import confined
from fenceline.core.project import CONFIG_FOLDER
from fenceline.model.documents import read_text
from fenceline.model.installation.configuration import CIB_FILE
from fenceline.model.topology import Topology

#: The file in a provisioned cluster's folder with {member: {path: text}}.
KEPT_FILES = "configuration.json"
#: The files at the top of ``stack.config``, with their paths on a member.
_TOP_FILES = {"cib.xml": CIB_FILE, "corosync.conf": "/etc/corosync/corosync.conf"}


def supplied_folder(topology: Topology) -> Path | None:
    """Return the folder with the user's own files, or None if Fenceline generates all of them."""
    if topology.provision is not None:
        return topology.provision.folder
    return Path(topology.stack.config_folder) if topology.stack.config_folder else None


def supplied_files(topology: Topology) -> dict[str, dict[str, str]]:
    """Return {member: {path: text}} for the CIB and the files below /etc, before any variation.

    Raises:
        FencelineError: If a file is a symbolic link that leads out of the folder, or is not text.
    """
    members = topology.cluster_nodes
    if (folder := supplied_folder(topology)) is None:
        return {node: {} for node in members}
    shared = {path: read_text(file) for name, path in _TOP_FILES.items() if (file := confined(folder, name)).is_file()}
    if topology.provision is not None:
        kept = json.loads(read_text(folder / KEPT_FILES)) if (folder / KEPT_FILES).exists() else {}
        return {node: shared | kept.get(node, {}) for node in members}
    shared |= _files_in(folder, "files")
    return {node: shared | _files_in(folder, f"nodes/{node}/files") for node in members}


def untranslated_line(topology: Topology, path: str, text: str) -> int | None:
    """Return the number of a line of ``text`` that ``adopt`` has replaced in the file ``path``, such as a password."""
    if not topology.stack.config_folder:
        return None
    folder = Path(topology.stack.config_folder).parent
    inputs = (file for file in (folder / CONFIG_FOLDER).rglob("*") if file.name == Path(path).name and file.is_file())
    originals = [read_text(confined(folder, str(file.relative_to(folder)))) for file in inputs]
    running = [files[path] for files in supplied_files(topology).values() if path in files]
    replaced = _lines(originals) - _lines(running) if running else set()
    numbered = enumerate(text.splitlines(), 1)
    return next((number for number, line in numbered if tuple(line.split()) in replaced), None)


def _lines(texts: list[str]) -> set[tuple[str, ...]]:
    """Return the words of each line of ``texts`` that is no comment."""
    lines = (tuple(line.split()) for text in texts for line in text.splitlines())
    return {words for words in lines if words and not words[0].startswith(("#", "!"))}


def _files_in(folder: Path, root: str) -> dict[str, str]:
    top = confined(folder, root)
    names = (file.relative_to(top) for file in sorted((top / "etc").rglob("*")) if file.is_file())
    return {f"/{name}": read_text(confined(folder, f"{root}/{name}")) for name in names}
