"""The configuration files that the user has supplied for the members, by a playbook or in ``stack.config``."""

from __future__ import annotations

import json
from pathlib import Path

from fenceline.core.paths import confined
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


def _files_in(folder: Path, root: str) -> dict[str, str]:
    top = confined(folder, root)
    names = (file.relative_to(top) for file in sorted((top / "etc").rglob("*")) if file.is_file())
    return {f"/{name}": read_text(confined(folder, f"{root}/{name}")) for name in names}
