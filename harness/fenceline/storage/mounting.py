"""The mount(8) arguments of a service's file system, for every kind of storage and every stack."""

from __future__ import annotations

from fenceline.model.storage import Mount
from fenceline.model.topology import Filesystem, Topology


def mount_of(topology: Topology, filesystem: Filesystem) -> Mount:
    """Return the device, type and options with which ``filesystem`` is mounted."""
    kind_and_disk = topology.disk_of(filesystem)
    assert kind_and_disk is not None  # validation refuses an unknown disk
    kind, disk = kind_and_disk
    return kind.mount(topology, filesystem, disk.name)
