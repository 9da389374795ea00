"""Configuration of the kernel's NFS server on the storage machine, and of its clients."""

from __future__ import annotations

from pathlib import Path

from fenceline.guest.seed import SeedDisk, await_uptime_command
from fenceline.model.addressing import address
from fenceline.model.topology import Topology
from fenceline.storage.device_mapper import find_disk
from fenceline.storage.disks import initial_content, make_disk
from fenceline.storage.nfs.model import Nfs

PORT = 2049  # RFC 8881, 2.9.3
_ROOT = "/srv/export"


def server_address(topology: Topology) -> str:
    """Return the server's address in the storage network."""
    return str(address(topology, topology.storage.nfs.server, topology.networks_with("storage")[0]))


def device(topology: Topology, export: str) -> str:
    """Return ``server:path`` of ``export``, as mount(8) expects it."""
    return f"{server_address(topology)}:{path(export)}"


def fsids(nfs: Nfs) -> dict[int, str]:
    """Return {fsid: export name}. File handles start with the fsid, which identifies the export in captured traffic."""
    return {number: export.name for number, export in enumerate(nfs.exports, 1)}


def mount_options(nfs: Nfs, options: str) -> str:
    """Return ``options`` followed by the nfs(5) options for the version and for a server that is down."""
    all_options = [options] if options else []
    all_options += [
        f"vers={nfs.version}",
        "hard" if nfs.hard else "soft",
        f"timeo={round(nfs.timeo * 10)}",  # tenths of a second
        f"retrans={nfs.retrans}",
    ]
    if nfs.version == "3":
        all_options.append("nolock")  # no statd runs on the nodes
    return ",".join(all_options)


def make_disks(topology: Topology, folder: Path) -> tuple[Path, ...]:
    """Create a sparse ext4 image for each export, with an index.html that names it, and return the paths.

    Raises:
        HostError: If mkfs fails.
    """
    return tuple(
        make_disk(
            folder / f"export-{export.name}.raw",
            export.size,
            "ext4",
            export.name,
            initial_content(topology, export.name, folder),
        )
        for export in topology.storage.nfs.exports
    )


#: nfsd treats a client that connects in the first second after boot as expired, because its cl_time is 0
#: (renew_client_locked in fs/nfsd/nfs4state.c). The client then creates sessions until memory runs out.
_AWAIT_FIRST_SECOND = await_uptime_command(1)


def seed_server(topology: Topology, seed: SeedDisk) -> None:
    """Add to ``seed`` what makes its node the NFS server."""
    nfs = topology.storage.nfs
    seed.add(
        "/etc/exports",
        "".join(f"{path(name)} {export_options(topology, name, number)}\n" for number, name in fsids(nfs).items()),
    )
    for number, export in enumerate(nfs.exports):
        seed.setup += [
            find_disk(number),
            f"mkdir -p {path(export.name)}",
            f"mount -o noatime $D {path(export.name)}",
        ]
    grace = round(nfs.grace)
    seed.setup += [
        "modprobe nfsd",
        "mountpoint -q /proc/fs/nfsd || mount -t nfsd nfsd /proc/fs/nfsd",
        f"echo {grace} > /proc/fs/nfsd/nfsv4gracetime",
        f"echo {grace} > /proc/fs/nfsd/nfsv4leasetime",
    ]
    is_v3 = nfs.version == "3"
    seed.late += [
        *(["rpcbind -w", "rpc.statd"] if is_v3 else []),
        # nfsdcld remembers the clients across a restart. Without it, every start has a full grace period.
        "modprobe sunrpc; mkdir -p /run/rpc_pipefs; mount -t rpc_pipefs sunrpc /run/rpc_pipefs; "
        "mkdir -p /var/lib/nfs/nfsdcld; nfsdcld",
        "exportfs -ra",
        f"rpc.mountd {'' if is_v3 else '-N 2 -N 3'}",
        _AWAIT_FIRST_SECOND,
        start_command(nfs),
    ]


def start_command(nfs: Nfs) -> str:
    """Return the command that starts 8 server threads. The helper daemons must already be running."""
    return f"rpc.nfsd {'-N 4' if nfs.version == '3' else '-N 3'} 8"


def seed_client(seed: SeedDisk) -> None:
    """Load the NFS client modules. The cluster does the mounting."""
    seed.setup.append("modprobe -a nfs nfsv4 nfsv3")


def path(export: str) -> str:
    """Return the path of ``export`` on the server."""
    return f"{_ROOT}/{export}"


def export_options(topology: Topology, name: str, fsid: int) -> str:
    """Return the client and options of the export ``name`` in exports(5) syntax."""
    subnet = topology.networks[topology.networks_with("storage")[0]].subnet
    export = next(export for export in topology.storage.nfs.exports if export.name == name)
    return f"{subnet}(rw,{'sync' if export.sync else 'async'},no_subtree_check,no_root_squash,fsid={fsid})"
