"""Configuration of LIO, the kernel's iSCSI target, on the storage machine, and of the initiators on the nodes.

The target is set up through configfs, which takes 0.5 s. targetcli would need 8 s of Python startups. All commands go
into the seed, the data with which a machine is set up.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import address
from fenceline.model.filesystems import CLUSTER_FILESYSTEMS
from fenceline.model.storage import reserved_disks
from fenceline.model.topology import Topology
from fenceline.storage.device_mapper import device, mapping_lines
from fenceline.storage.disks import clustered_mkfs, initial_content, make_disk
from fenceline.storage.iscsi import clustered_lvm, multipath
from fenceline.storage.iscsi.model import Iscsi

PORT = 3260  # RFC 7143, 13.1


def target_name(topology: Topology) -> str:
    """Return the target's iSCSI qualified name."""
    return f"iqn.2026-01.io.fenceline:{topology.name}"


def initiator_name(topology: Topology, node: str) -> str:
    """Return the iSCSI qualified name of the cluster node ``node``."""
    return f"iqn.2026-01.io.fenceline:{topology.name}:{node.replace('_', ':')}"  # RFC 3722 allows no "_"


def portals(topology: Topology) -> list[str]:
    """Return ``address:port`` of the target in each storage network."""
    target = topology.storage.iscsi.target
    return [f"{address(topology, target, network)}:{PORT}" for network in topology.networks_with("storage")]


def disk_path(lun: str) -> str:
    """Return the stable device path of ``lun`` on a cluster node."""
    return f"/dev/fenceline/{lun}"


def make_disks(topology: Topology, folder: Path) -> tuple[Path, ...]:
    """Create a sparse image for each LUN, with its file system and an index.html that names it. Return the paths.

    Raises:
        HostError: If mkfs fails.
    """
    return tuple(
        make_disk(
            folder / f"lun-{lun.name}.raw",
            lun.size,
            None if lun.filesystem in CLUSTER_FILESYSTEMS else lun.filesystem,
            lun.name,
            initial_content(topology, lun.name, folder, lun.files),
        )
        for lun in topology.storage.iscsi.luns
    )


def seed_target(topology: Topology, seed: SeedDisk) -> None:
    """Add to ``seed`` what makes its node the iSCSI target."""
    iscsi = topology.storage.iscsi
    name = target_name(topology)
    lines = [
        "modprobe -a target_core_mod target_core_iblock iscsi_target_mod",
        "mountpoint -q /sys/kernel/config || mount -t configfs configfs /sys/kernel/config",
        "T=/sys/kernel/config/target",
        f"G=$T/iscsi/{name}/tpgt_1",
        # LIO keeps reservations in /var/target/pr. Without it, LIO answers a registration with "Device not ready".
        "mkdir -p $T/iscsi $G /var/target/pr",
    ]
    for number, lun in enumerate(iscsi.luns):
        backstore = f"$T/core/iblock_{number}/{lun.name}"
        lines += mapping_lines(number, lun.name)
        if lun.filesystem in CLUSTER_FILESYSTEMS:
            mkfs = clustered_mkfs(
                topology.name,
                lun.name,
                lun.filesystem,
                lun.journals or len(topology.cluster_nodes),
                clustered_lvm.volume_path(lun.name) if lun.clustered_lvm else device(lun.name),
            )
            lines += (
                clustered_lvm.creation_commands(topology, lun, device(lun.name), mkfs) if lun.clustered_lvm else [mkfs]
            )
        lines += [
            f"mkdir -p {backstore}",
            f"echo udev_path={device(lun.name)} > {backstore}/control",
            f"echo 1 > {backstore}/enable",
            # LIO drops "force unit access" if the backing disk lacks it, as virtio disks do (bdev_fua in
            # target_core_iblock.c). The last ext4 commit would then be lost when the target loses power.
            f"echo 0 > {backstore}/attrib/emulate_fua_write",
            f"echo {_serial_number(number)} > {backstore}/wwn/vpd_unit_serial",
            f"mkdir -p $G/lun/lun_{number}",
            f"ln -s {backstore} $G/lun/lun_{number}/{lun.name}",
        ]
    lines += [
        "for a in generate_node_acls=1 cache_dynamic_acls=1 demo_mode_write_protect=0 authentication=0; do "
        "echo ${a#*=} > $G/attrib/${a%=*}; done",
        *(f"mkdir -p $G/np/{portal}" for portal in portals(topology)),
        "echo 1 > $G/enable",
    ]
    seed.setup += lines


def watched_keys(topology: Topology) -> dict[str, Any]:
    """Return the settings with which the target's guest agent watches the registered reservation keys."""
    reserved = reserved_disks(topology)
    return {
        "disks": {
            lun.name: f"/sys/kernel/config/target/core/iblock_{number}/{lun.name}/pr"
            for number, lun in enumerate(topology.storage.iscsi.luns)
            if lun.name in reserved
        },
        "initiators": {initiator_name(topology, node): node for node in topology.cluster_nodes},
    }


def seed_initiator(topology: Topology, node: str, seed: SeedDisk) -> None:
    """Add to ``seed`` the login at boot. Commands added to ``seed.late`` afterwards wait for the LUNs to appear.

    In a cloud image the user's playbook logs in, and the seed only names the LUNs.
    """
    iscsi = topology.storage.iscsi
    # udev also makes the usual links in /dev/disk.
    rules = (
        f'SUBSYSTEM=="block", {_udev_match(iscsi, number)}, SYMLINK+="{disk_path(lun.name).removeprefix("/dev/")}"\n'
        for number, lun in enumerate(iscsi.luns)
    )
    seed.add("/etc/udev/rules.d/99-fenceline.rules", "".join(rules))
    if topology.has_cloud_image(node):
        seed.setup.append("udevadm control --reload")
        return
    seed.add("/etc/iscsi/initiatorname.iscsi", f"InitiatorName={initiator_name(topology, node)}\n", 0o600)
    for portal in portals(topology):
        record = f"/etc/iscsi/nodes/{target_name(topology)}/{portal.replace(':', ',')},1"
        # Install the record that a discovery would write, to save that step at each boot.
        seed.add(f"{record}/default", _node_record(topology, iscsi, portal), 0o600)
    seed.setup += [
        "modprobe -a sd_mod iscsi_tcp",
        # open-iscsi uses this path since Debian 13.
        "N=/var/lib/iscsi/nodes; [ ! -d ${N%/*} ] || [ -e $N ] || ln -s /etc/iscsi/nodes $N",
    ]
    # With one CPU, iscsid often misses a SIGTERM that follows a logout at once.
    seed.add("/etc/systemd/system/iscsid.service.d/fenceline.conf", "[Service]\nTimeoutStopSec=2\n")
    seed.late.append("systemctl start systemd-udevd")
    if iscsi.multipath:
        multipath.seed_node(iscsi, seed)
    # With multipath, one path is enough to start. The unit goes on waiting for the others.
    seed.late += [seed.enable("iscsid", "open-iscsi", wait=not iscsi.multipath), await_disks_command(topology)]


def _serial_number(number: int) -> str:
    return f"fe{number:04x}"


def _udev_match(iscsi: Iscsi, number: int) -> str:
    # LIO makes the WWID of its company id and the serial number (spc_gen_naa_6h_vendor_specific).
    wwid = f"36001405{_serial_number(number)}*"
    return (
        f'ENV{{DM_UUID}}=="mpath-{wwid}"' if iscsi.multipath else f'ENV{{DEVTYPE}}=="disk", ENV{{ID_SERIAL}}=="{wwid}"'
    )


def await_disks_command(topology: Topology) -> str:
    """Return a shell command that waits for a limited time until each LUN has its ``disk_path``."""
    iscsi = topology.storage.iscsi
    paths = " ".join(disk_path(lun.name) for lun in iscsi.luns)
    return f"udevadm wait --timeout={60 if iscsi.multipath else 10} {paths}"


def _node_record(topology: Topology, iscsi: Iscsi, portal: str) -> str:
    host, port = portal.split(":")
    settings = {
        "node.name": target_name(topology),
        "node.tpgt": "1",
        "node.startup": "automatic",
        "node.leading_login": "No",
        "iface.iscsi_ifacename": "default",
        "iface.transport_name": "tcp",
        "node.discovery_address": host,
        "node.discovery_port": port,
        "node.discovery_type": "send_targets",
        "node.session.initial_login_retry_max": str(iscsi.login_retries),
        "node.session.timeo.replacement_timeout": f"{iscsi.replacement_timeout:.0f}",
        "node.conn[0].address": host,
        "node.conn[0].port": port,
        "node.conn[0].startup": "manual",
        "node.conn[0].timeo.login_timeout": f"{iscsi.login_timeout:.0f}",
        "node.conn[0].timeo.noop_out_interval": f"{iscsi.noop_interval:.0f}",
        "node.conn[0].timeo.noop_out_timeout": f"{iscsi.noop_timeout:.0f}",
    }
    lines = [f"{key} = {value}" for key, value in settings.items()]
    return "\n".join(["# BEGIN RECORD 2.1.8", *lines, "# END RECORD", ""])
