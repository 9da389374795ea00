"""The user's own configuration files, in the folder ``stack.config``.

``files/`` is copied onto every member, and ``setup.sh`` runs on every member at boot, before any service.
``nodes/NAME/`` has the same two for one machine. ``repair.sh`` has an administrator's manual steps, and runs on every
member when a scenario has ended. Pacemaker also takes ``cib.xml`` and ``corosync.conf`` from the folder.

Placeholders stand for values that are known only at run time: ``@bmc-user@``, ``@bmc-password@``, ``@bmc NODE@`` (the
address of that node's BMC), ``@pdu UNIT@`` and ``@management NODE@``.
"""

from __future__ import annotations

import re
from pathlib import Path

from fenceline.core.paths import confined
from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import bmc_address, management_address, pdu_address
from fenceline.model.documents import read_text
from fenceline.model.fencing import BMC_USER
from fenceline.model.strict import NODE_NAME
from fenceline.model.topology import Topology

CIB, COROSYNC, FILES, SETUP, REPAIR = "cib.xml", "corosync.conf", "files", "setup.sh", "repair.sh"
_PLACEHOLDER = re.compile(rf"@(bmc-user|bmc-password|(?:bmc|management|pdu) {NODE_NAME})@")


def read_file(topology: Topology, name: str, bmc_password: str) -> str | None:
    """Return the file ``name`` of the folder with its placeholders filled in, or None if it does not exist.

    Raises:
        FencelineError: If the file is a symbolic link that leads out of the folder, or is not text.
    """
    folder = topology.installer.folder
    if folder is None or not (path := confined(folder, name)).is_file():
        return None
    return fill_placeholders(topology, read_text(path), bmc_password)


def seed_files(topology: Topology, node: str, seed: SeedDisk, bmc_password: str) -> None:
    """Add the files of ``node`` to ``seed``, in place of generated ones, and run its ``setup.sh`` at boot."""
    if (folder := topology.installer.folder) is None:
        return
    prefixes = {"own-setup": ""} if node in topology.cluster_nodes else {}
    for name, prefix in (prefixes | {"own-node-setup": f"nodes/{node}/"}).items():
        root = confined(folder, f"{prefix}{FILES}")
        if root.is_dir():
            for path in filter(Path.is_file, sorted(root.rglob("*"))):
                text = read_file(topology, f"{prefix}{FILES}/{path.relative_to(root)}", bmc_password)
                assert text is not None
                seed.add(f"/{path.relative_to(root)}", text, path.stat().st_mode & 0o777)
        if (script := read_file(topology, f"{prefix}{SETUP}", bmc_password)) is not None:
            seed.add(f"/etc/fenceline/{name}.sh", script, 0o755)
            seed.setup.append(f"sh -x /etc/fenceline/{name}.sh")


def fill_placeholders(topology: Topology, template: str, bmc_password: str) -> str:
    """Return ``template`` with the values of its placeholders."""

    def fill(match: re.Match[str]) -> str:
        kind, _, node = match[1].partition(" ")
        if kind == "bmc-user":
            return BMC_USER
        if kind == "bmc-password":
            return bmc_password
        if kind == "pdu":
            return str(pdu_address(topology, node)) if node in topology.fencing.pdus else match[0]
        if node not in topology.nodes:
            return match[0]
        return str(bmc_address(topology, node) if kind == "bmc" else management_address(topology, node))

    return _PLACEHOLDER.sub(fill, template)
