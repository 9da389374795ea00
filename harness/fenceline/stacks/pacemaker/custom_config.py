"""Support for running a cluster's own configuration unchanged.

The folder ``stack.config`` holds ``cib.xml``, ``corosync.conf``, ``files/`` (copied onto every member), ``setup.sh``
(run on every member at boot, before any service) and ``repair.sh`` (an administrator's manual steps, run on every
member when a scenario has ended).

Placeholders stand for values that are known only at run time: ``@bmc-user@``, ``@bmc-password@``, ``@bmc NODE@`` (the
address of that node's BMC), ``@pdu UNIT@`` and ``@management NODE@``.
"""

from __future__ import annotations

import dataclasses
import re
from pathlib import Path

from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined
from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import bmc_address, management_address, pdu_address
from fenceline.model.documents import regular_file
from fenceline.model.fencing import BMC_USER
from fenceline.model.topology import Topology
from fenceline.stacks.pacemaker.settings import settings_of
from fenceline.stacks.state import ClusterState

CIB, COROSYNC, FILES, SETUP, REPAIR = "cib.xml", "corosync.conf", "files", "setup.sh", "repair.sh"
_PLACEHOLDER = re.compile(r"@(bmc-user|bmc-password|(?:bmc|management|pdu) [A-Za-z0-9-]+)@")


def _folder(topology: Topology) -> Path:
    folder = settings_of(topology).config
    assert folder is not None, "stack.config is not set"
    return Path(folder)


def read_file(topology: Topology, name: str, bmc_password: str) -> str | None:
    """Return the file ``name`` of the folder with its placeholders filled in, or None if it does not exist.

    Raises:
        FencelineError: If the file is a symbolic link that leads out of the folder, or is not text.
    """
    path = confined(_folder(topology), name)
    if not path.is_file():
        return None
    try:
        return _fill_placeholders(topology, regular_file(path).read_text(encoding="utf-8"), bmc_password)
    except UnicodeDecodeError as error:
        raise FencelineError(f"{path} is not UTF-8 text: convert it, or remove it from stack.config") from error


def seed_files(topology: Topology, seed: SeedDisk, bmc_password: str) -> None:
    """Add the contents of ``files/`` to ``seed``, and run ``setup.sh`` at boot."""
    root = confined(_folder(topology), FILES)
    for path in sorted(root.rglob("*")) if root.is_dir() else ():
        if path.is_file():
            name = path.relative_to(root)
            text = read_file(topology, f"{FILES}/{name}", bmc_password)
            assert text is not None
            seed.add(f"/{name}", text, path.stat().st_mode & 0o777)
    script = read_file(topology, SETUP, bmc_password)
    if script is not None:
        seed.add("/etc/fenceline/own-setup.sh", script, 0o755)
        seed.setup.append("sh -x /etc/fenceline/own-setup.sh")


def _fill_placeholders(topology: Topology, template: str, bmc_password: str) -> str:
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


def resource_id(topology: Topology, service: str) -> str:
    """Return the CIB id of ``service``."""
    return settings_of(topology).resource_ids.get(service, service)


def with_service_names(topology: Topology, state: ClusterState) -> ClusterState:
    """Return ``state`` with the CIB ids replaced by the topology's service names."""
    names = {cib_id: service for service, cib_id in settings_of(topology).resource_ids.items()}
    if not names:
        return state
    return dataclasses.replace(
        state,
        resources=tuple(
            dataclasses.replace(
                resource,
                group=None if resource.group is None else names.get(resource.group, resource.group),
                name=names.get(resource.name, resource.name) if resource.group is None else resource.name,
            )
            for resource in state.resources
        ),
    )
