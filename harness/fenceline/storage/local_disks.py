"""The members' own data disks, on which each keeps its copy of a replicated database."""

from __future__ import annotations

from pathlib import Path

from fenceline.guest.seed import SeedDisk
from fenceline.model.declared_daemons import LocalDisk
from fenceline.model.topology import Topology
from fenceline.storage.device_mapper import device, mapping_lines
from fenceline.storage.disks import make_disk


def local_disks(topology: Topology, node: str) -> dict[str, LocalDisk]:
    """Return the local disks of ``node`` by their names, which differ from those of all shared disks."""
    services = topology.services if node in topology.cluster_nodes else {}
    return {disk_name(name): service.local_disk for name, service in services.items() if service.local_disk}


def disk_name(service: str) -> str:
    """Return the name of the local disk of ``service``. No name in a topology has a dot."""
    return f"{service}.local"


def make_local_disks(topology: Topology, node: str, folder: Path) -> tuple[Path, ...]:
    """Create the images of the local disks of ``node`` in ``folder``, and return their paths.

    Raises:
        HostError: If mkfs fails.
    """
    return tuple(
        make_disk(folder / f"{node}.{name}.raw", disk.size, "ext4", name, {})
        for name, disk in local_disks(topology, node).items()
    )


def seed_local_disks(topology: Topology, node: str, seed: SeedDisk, first_number: int) -> None:
    """Mount the local disks of ``node`` at each boot. They follow its ``first_number`` other data disks."""
    for number, (name, disk) in enumerate(local_disks(topology, node).items(), first_number):
        seed.setup += mapping_lines(number, name)
        seed.setup.append(f"mkdir -p {disk.mountpoint} && mount -o noatime {device(name)} {disk.mountpoint}")
