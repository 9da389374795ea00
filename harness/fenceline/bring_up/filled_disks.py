"""The cache of disks that hold the ``data`` of a topology's services."""

from __future__ import annotations

import os
import sys
import tempfile
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path

from fenceline.bring_up.on_demand import run_child
from fenceline.core.errors import ClusterError
from fenceline.core.lock import mark_in_use
from fenceline.core.places import cache_dir
from fenceline.core.progress import LineWriter
from fenceline.machines.image.guest_image import GuestImage
from fenceline.model.fingerprint import configuration_hash, digest
from fenceline.model.topology import Topology

#: This file is written last. Its time is that of the last use.
COMPLETE = "complete"
_FORMAT = 1  # increase it when the default data changes


def filled_store() -> Path:
    """Return the folder of the cache that has the filled disks."""
    return cache_dir() / "filled"


def filled_folder(topology: Topology, images: Mapping[str, GuestImage]) -> Path:
    """Return the place of the disks of ``topology``. Its budgets and client machines make no difference."""
    # A stack that replicates a database may keep its own settings beside the data, as Patroni does.
    stack = topology.stack.model_dump(mode="json") if topology.stack.replicates else topology.stack.kind
    owners = [node for node in topology.nodes if topology.nodes[node].role not in ("client", "balancer")]
    services = {
        name: service.model_dump(mode="json", include={"group", "data"}) for name, service in topology.services.items()
    }
    storage, keys = topology.storage.model_dump(mode="json"), {node: images[node].key for node in owners}
    facts = _FORMAT, topology.name, stack, configuration_hash(topology), keys, storage, services
    return filled_store() / digest(facts)


def filled_disks(
    topology: Topology,
    images: Mapping[str, GuestImage],
    driver: str,
    debs: Sequence[str],
    progress: LineWriter,
    undo: ExitStack,
) -> Path | None:
    """Return the folder with the disks of ``topology``, and keep it until ``undo`` ends. None if it has no ``data``.

    Missing disks are built first. That takes another process, which has virtual time if ``driver`` has.

    Raises:
        ClusterError: If they cannot be built.
    """
    if not any(service.data for service in topology.services.values()):
        return None
    folder = filled_folder(topology, images)
    if not (folder / COMPLETE).exists():
        with tempfile.NamedTemporaryFile("w", prefix="fenceline-", suffix=".json") as file:
            # Each run applies its own variation, which must not be in the cache.
            file.write(topology.model_dump_json(exclude={"variation"}))
            file.flush()
            command = [sys.executable, "-Pm", "fenceline.bring_up.filling", file.name, str(folder), driver, *debs]
            status, message = run_child(command, progress)
        if status:
            raise ClusterError(f"the data of {topology.name} cannot be written: {message.strip() or status}")
    undo.callback(os.close, mark_in_use(folder))
    (folder / COMPLETE).touch()
    return folder
