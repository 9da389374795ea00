"""The hash by which a schedule notices that its topology has changed."""

from __future__ import annotations

import hashlib
from pathlib import Path
from typing import Any

import yaml

from fenceline.model.guest import resolve_guest_paths
from fenceline.model.installation.provision_cache import file_hashes, input_files
from fenceline.model.saved_secrets import masked
from fenceline.model.topology import Topology


def topology_key(topology: Topology) -> str:
    """Return a hash of the values of ``topology`` that differ from their defaults, so a new field changes none.

    Schedules store it. A change of its result needs a new version of their format. They are published, so the hash
    leaves out secrets, which could be guessed from it.

    Raises:
        OSError: If an input of the topology's ``provision`` cannot be read.
    """
    return hash_of(masked(stated_values(topology)))


def hash_of(values: dict[str, Any]) -> str:
    """Return the short hash of ``values``."""
    return hashlib.sha256(yaml.safe_dump(values, sort_keys=False).encode()).hexdigest()[:12]


def stated_values(topology: Topology) -> dict[str, Any]:
    """Return the values of ``topology`` that differ from their defaults, and do not depend on the project's place."""
    raw = topology.model_dump(mode="json", exclude_defaults=True, exclude={"limits"})
    resources = [resource for service in raw.get("services", {}).values() for resource in service["group"]]
    guests = [owner.get("guest") or {} for owner in (raw, *raw["nodes"].values())]
    for guest in guests:  # a package or an image counts by its name, wherever the project is checked out
        guest.update(resolve_guest_paths(guest, lambda path: Path(path).name))
    for owner in (*resources, *guests):
        owner.pop("writable", None)  # it changes the clients, and not the cluster
        for content in owner.get("files", {}).values():
            if isinstance(content, dict):
                del content["source"]  # the hash stands for the files, wherever the project is checked out
    if topology.provision:
        # The key of the cached disks, and so the folder of the discovered files, change with each release.
        raw.get("stack", {}).pop("config", None)
        for name in ("key", "ansible", "script", "inputs"):
            raw["provision"].pop(name, None)
        raw["provision"]["files"] = file_hashes(input_files(topology.provision))
    return raw
