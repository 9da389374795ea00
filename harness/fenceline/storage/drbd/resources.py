"""Configuration and disk images of DRBD 8.4 resources.

Both backing disks are copies of one image. At a node's first boot, drbdmeta writes metadata with the same UUID and no
out-of-sync blocks, so there is no initial sync to wait for.
"""

from __future__ import annotations

import subprocess
from pathlib import Path

from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import address
from fenceline.model.filesystems import CLUSTER_FILESYSTEMS
from fenceline.model.topology import Topology
from fenceline.storage import device_mapper
from fenceline.storage.disks import clustered_mkfs, initial_content, make_disk
from fenceline.storage.drbd.model import Drbd

FIRST_PORT = 7788
#: The initial generation identifier of both disks: current, bitmap and two history UUIDs, consistent, up to date.
_FIRST_GENERATION = "6B5E5D8A3C2A4D10:0:0:0:1:1"
_FENCE, _UNFENCE = "/lib/drbd/crm-fence-peer.sh", "/lib/drbd/crm-unfence-peer.sh"


def resource(topology: Topology, name: str) -> Drbd:
    """Return the settings of the resource ``name``."""
    return next(drbd for drbd in topology.storage.drbd if drbd.name == name)


def resource_of(topology: Topology, service: str) -> Drbd | None:
    """Return the resource that holds the file system of ``service``, or None."""
    filesystem = topology.services[service].filesystem
    return next(
        (drbd for drbd in topology.storage.drbd if filesystem is not None and drbd.name == filesystem.drbd), None
    )


def _position(topology: Topology, name: str) -> int:
    return [drbd.name for drbd in topology.storage.drbd].index(name)


def minor(topology: Topology, name: str) -> int:
    """Return the minor number of the resource ``name``."""
    number = resource(topology, name).minor
    return _position(topology, name) if number is None else number


def device(topology: Topology, name: str) -> str:
    """Return the DRBD device of the resource ``name``."""
    return f"/dev/drbd{minor(topology, name)}"


def port(topology: Topology, name: str) -> int:
    """Return the TCP port for the replication of the resource ``name``."""
    return resource(topology, name).port or FIRST_PORT + _position(topology, name)


def network(topology: Topology, name: str) -> str:
    """Return the network that carries the replication of the resource ``name``."""
    return resource(topology, name).network or topology.networks_with("storage")[0]


def backing_disk(name: str) -> str:
    """Return the path of the link to the backing disk, on each node."""
    return f"/dev/fenceline/drbd-{name}"


def _mapped_name(name: str) -> str:
    return f"drbd-{name}"


def fail_disk_command(topology: Topology, name: str) -> str:
    """Return shell code that makes all I/O fail on a node's backing disk of the resource ``name``.

    Debian builds its kernel without DRBD's own fault injection, so this uses the device mapper.
    """
    return _swap_target_command(topology, name, "error")


def repair_disk_command(topology: Topology, name: str) -> str:
    """Return shell code that undoes ``fail_disk_command``."""
    return _swap_target_command(topology, name, "linear $D 0")


def read_disk_command(name: str) -> str:
    """Return shell code that reads a block of the backing disk of the resource ``name``, and prints any error."""
    return f"dd if={device_mapper.device(_mapped_name(name))} of=/dev/null bs=4096 count=1 iflag=direct 2>&1"


def _swap_target_command(topology: Topology, name: str, target: str) -> str:
    swap_table = device_mapper.swap_table_command(_mapped_name(name), f"0 $(blockdev --getsz $D) {target}")
    return f"{device_mapper.find_disk(_position(topology, name))}; {swap_table}"


def make_disks(topology: Topology, node: str, folder: Path) -> tuple[Path, ...]:
    """Create the backing disk images of ``node`` and return their paths. All nodes get identical images.

    Raises:
        HostError: If mkfs fails.
    """
    paths = []
    for drbd in topology.storage.drbd:
        template = folder / f"drbd-{drbd.name}.raw"
        if not template.exists():
            is_formatted = topology.installer.sets_up_software and drbd.filesystem not in CLUSTER_FILESYSTEMS
            make_disk(
                template,
                drbd.size - _metadata_size(drbd.size),
                drbd.filesystem if is_formatted else None,
                drbd.name,
                initial_content(topology, drbd.name, folder),
            )
            with template.open("r+b") as raw:
                raw.truncate(drbd.size)
        node_image = folder / f"drbd-{drbd.name}-{node}.raw"
        subprocess.run(["cp", "--sparse=always", str(template), str(node_image)], check=True, timeout=120)
        paths.append(node_image)
    return tuple(paths)


def _metadata_size(size: int) -> int:
    """Return the space to reserve for internal metadata at the end of a disk of ``size`` bytes.

    That is 36 KiB plus one bit per 4 KiB in whole pages, rounded up to a MiB.
    """
    needed_bytes = 36 * 1024 + 4096 + size // 32768
    return -(-needed_bytes // 2**20) * 2**20


def resource_file(topology: Topology, name: str, secret: str) -> str:
    """Return the text of /etc/drbd.d/NAME.res, which is the same on both nodes."""
    drbd = resource(topology, name)
    net = [
        f"protocol {drbd.protocol};",
        f"after-sb-0pri {drbd.after_sb_0pri};",
        f"after-sb-1pri {drbd.after_sb_1pri};",
        f"after-sb-2pri {drbd.after_sb_2pri};",
        f"timeout {round(drbd.timeout * 10)};",  # tenths of a second
        f"connect-int {round(drbd.connect_int)};",
        f"ping-int {round(drbd.ping_int)};",
    ]
    if drbd.dual_primary:
        net.append("allow-two-primaries yes;")
    if drbd.shared_secret:
        net += ["cram-hmac-alg sha1;", f'shared-secret "{secret}";']
    disk = ["on-io-error detach;", f"fencing {drbd.fencing};"]
    if drbd.resync_rate is not None:
        # Use a fixed rate. By default a resync yields to other writes, down to 250K.
        disk += ["c-plan-ahead 0;", f"resync-rate {drbd.resync_rate // 1024}K;", "c-min-rate 0;"]
    sections = [("net", net), ("disk", disk)]
    if drbd.fencing != "dont-care":
        # Both primaries call the handler. Without the option, the slower one stays frozen, and holds its locks.
        fence = f"{_FENCE} --suicide-on-failure-if-primary" if drbd.fences_a_primary else _FENCE
        sections.append(("handlers", [f'fence-peer "{fence}";', f'after-resync-target "{_UNFENCE}";']))
    lines = [
        f"resource {name} {{",
        f"    device {device(topology, name)} minor {minor(topology, name)};",
        f"    disk {backing_disk(name)};",
        "    meta-disk internal;",
    ]
    for section, settings in sections:
        lines += [f"    {section} {{", *(f"        {line}" for line in settings), "    }"]
    for node in topology.cluster_nodes:
        node_address = address(topology, node, network(topology, name))
        lines.append(f"    on {node} {{ address {node_address}:{port(topology, name)}; }}")
    return "\n".join([*lines, "}", ""])


def seed_node(topology: Topology, node: str, seed: SeedDisk, secret: str) -> None:
    """Add the resources and their metadata to ``seed``, ready for ``drbdadm up``."""
    if topology.installer.sets_up_software:
        seed.add("/etc/drbd.d/global_common.conf", "global { usage-count no; }\ncommon { }\n")
    seed.setup.append("modprobe drbd")
    for index, drbd in enumerate(topology.storage.drbd):
        disk, mapped = backing_disk(drbd.name), _mapped_name(drbd.name)
        seed.setup += [
            *device_mapper.mapping_lines(index, mapped),
            f"mkdir -p /dev/fenceline; ln -sfn {device_mapper.device(mapped)} {disk}",
        ]
        if topology.has_cloud_image(node):  # it may have no dmsetup, which only the faults of the disk need
            seed.setup.append(f"[ -e {disk} ] || ln -sfn $D {disk}")
        if not topology.installer.sets_up_software:  # the user sets up the resource on this disk
            continue
        seed.add(f"/etc/drbd.d/{drbd.name}.res", resource_file(topology, drbd.name, secret), 0o600)
        meta = f"drbdmeta --force {minor(topology, drbd.name)} v08 {disk} internal"
        seed.setup += [
            # Never replace existing metadata, or a node that was off would claim to be up to date. Record the full size
            # as the last agreed size, because DRBD marks a device that has grown as entirely out of sync.
            f"if {meta} dump-md 2>&1 | grep -q 'No valid meta'; then {meta} create-md; {meta} dump-md > /run/drbd.md; "
            "o=$(sed -n 's/^# bm_offset //p' /run/drbd.md); "
            'sed -i "s/^la-size-sect .*/la-size-sect $((o / 512));/" /run/drbd.md; '
            f"{meta} restore-md /run/drbd.md; {meta} apply-al; {meta} set-gi {_FIRST_GENERATION}; fi",
        ]
        if drbd.filesystem in CLUSTER_FILESYSTEMS:
            seed.setup += _mkfs_commands(topology, drbd, node == topology.cluster_nodes[0])


def _mkfs_commands(topology: Topology, drbd: Drbd, runs_mkfs: bool) -> list[str]:
    """Return shell lines that create the cluster file system before anything else starts, unless it exists.

    The first node runs mkfs as primary. The other node stays connected and receives every block.
    """
    assert drbd.filesystem is not None
    # Name the type, because blkid would also recognize the DRBD metadata at the end of the disk.
    has_filesystem = f"blkid -p -n {drbd.filesystem} {backing_disk(drbd.name)} >/dev/null"
    connected = f'[ "$(drbdadm cstate {drbd.name})" = Connected ]'
    mkfs = clustered_mkfs(
        topology.name, drbd.name, drbd.filesystem, len(topology.cluster_nodes), device(topology, drbd.name)
    )
    steps = [f"for try in $(seq 300); do {connected} && break; sleep 0.1; done"]
    if runs_mkfs:
        steps += [f"drbdadm primary {drbd.name} && {{ {mkfs}; }}", f"drbdadm secondary {drbd.name}"]
    else:
        steps.append(f"for try in $(seq 300); do {connected} || break; sleep 0.1; done")
    return [f"if ! {has_filesystem}; then drbdadm up {drbd.name}", *steps, f"drbdadm down {drbd.name}; fi"]


def up_commands(topology: Topology) -> list[str]:
    """Return the commands that bring the resources up at boot, for stacks that do not do it themselves."""
    return [f"drbdadm up {drbd.name}" for drbd in topology.storage.drbd]
