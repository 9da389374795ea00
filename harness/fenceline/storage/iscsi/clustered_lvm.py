"""Clustered LVM: a shared volume group with one LUN as its physical volume, and one logical volume.

lvmlockd takes the group's locks from DLM. ``vgcreate --shared`` needs a running cluster, so the storage machine, which
is not a member, creates a local group and then edits its metadata to make it shared.
"""

from __future__ import annotations

from fenceline.guest.seed import SeedDisk
from fenceline.model.managed_resources import AgentOperation, ManagedResource
from fenceline.model.topology import Topology
from fenceline.storage.disks import is_blank_command
from fenceline.storage.iscsi.model import Lun

#: The format version that lvmlockd writes into lock_args, before the cluster name.
_LOCK_ARGS = "1.0.0"
#: The daemon through which LVM takes its locks from DLM.
LVMLOCKD = ManagedResource(
    "lvmlockd",
    "ocf:heartbeat:lvmlockd",
    (AgentOperation("monitor", 10, 20, on_fail="fence"), AgentOperation("start", 0, 90), AgentOperation("stop", 0, 90)),
)


def volume_group(lun: str) -> str:
    """Return the name of the volume group on ``lun``."""
    return f"vg-{lun}"


def volume_path(lun: str) -> str:
    """Return the device of the logical volume, which is named after the LUN."""
    return f"/dev/{volume_group(lun)}/{lun}"


def creation_commands(topology: Topology, lun: Lun, device: str, mkfs: str) -> list[str]:
    """Return shell lines that create the volume group on ``device`` and run ``mkfs`` on its volume, if it is empty."""
    name, backup_path = volume_group(lun.name), f"/run/{volume_group(lun.name)}.txt"
    # The machine sees the disk twice: as the device-mapper device and as the disk beneath it.
    return [
        'L=\'--config devices/filter=["a|^/dev/mapper/|","r|.*|"]\'',
        f"if {is_blank_command(device)}; then pvcreate $L -q -y {device}; vgcreate $L -q {name} {device}; "
        f"lvcreate $L -q -y -Zn -Wn -l 100%FREE -n {lun.name} {name}; {mkfs}; vgchange $L -q -an {name}; "
        f"vgcfgbackup $L -q -f {backup_path} {name}; "
        f'sed -i \'s/^\\tformat = .*/&\\n\\tlock_type = "dlm"\\n\\tlock_args = "{_LOCK_ARGS}:{topology.name}"/; '
        f's/^\\t\\t\\tcreation_host = .*/&\\n\\t\\t\\tlock_args = "dlm"/\' {backup_path}; '
        f"vgcfgrestore $L -q -f {backup_path} {name}; fi",
    ]


def luns(topology: Topology) -> tuple[Lun, ...]:
    """Return the LUNs that use clustered LVM."""
    return tuple(lun for lun in topology.storage.iscsi.luns if lun.clustered_lvm) if topology.storage.iscsi else ()


def activation(lun: str) -> ManagedResource:
    """Return the resource that activates the logical volume of ``lun`` on each node that mounts it."""
    return ManagedResource(
        "volume",
        "ocf:heartbeat:LVM-activate",
        (AgentOperation("monitor", 30, 90), AgentOperation("start", 0, 90), AgentOperation("stop", 0, 90)),
        {"vgname": volume_group(lun), "lvname": lun, "vg_access_mode": "lvmlockd", "activation_mode": "shared"},
    )


def seed_node(topology: Topology, seed: SeedDisk) -> None:
    """Configure LVM to use lvmlockd if any LUN needs it."""
    if luns(topology):
        seed.first_boot.append("sed -i 's/^global {/&\\n\\tuse_lvmlockd = 1/' /etc/lvm/lvm.conf")
        seed.setup.append("modprobe dm-mod")
