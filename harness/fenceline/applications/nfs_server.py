"""The kernel's NFS server as the application of a Pacemaker service, and the machine that is its client.

Only NFSv4 is used. The server's client records (nfsdcld) are on the group's file system. Clients can therefore reclaim
their state on any node, and the grace period ends when the last client has done so.
"""

from __future__ import annotations

from pathlib import Path
from typing import cast

from fenceline.applications.ledger import FILE, PROGRAM, PROGRAM_SOURCE
from fenceline.guest import lock_holder
from fenceline.guest.seed import SeedDisk
from fenceline.model.addressing import service_subnet
from fenceline.model.daemon import DAEMON_KINDS, DaemonKind
from fenceline.model.filesystems import EXPORT_DIRECTORY
from fenceline.model.stack import stacks_with
from fenceline.model.topology import Service, Topology
from fenceline.model.topology_view import TopologyView

CONF = "/etc/nfs.conf"
AGENT = "ocf:heartbeat:exportfs"
STATE_DIRECTORY = "nfsinfo"  # where the server keeps its client records on the group's file system
_LOCK_HOLDER = "/usr/lib/fenceline/lock_holder.py"
_VERSION = "4.2"
#: Boot commands for a node that may run the server.
NFS_SETUP = (
    "modprobe nfsd",
    # The agent prefers the init script to the units, and would then neither wait for the threads nor stop nfsdcld.
    "rm -f /etc/init.d/nfs-kernel-server",
)


class NfsServer(DaemonKind):
    """The ``DaemonKind`` for the NFS server. Only it can have an ``export`` resource and a ``client``."""

    name = "nfs-server"
    agent = "ocf:heartbeat:nfsserver"
    port = 2049
    process = "nfsd"
    stored_data = "its state"
    kill_command = "[ $(cat /proc/fs/nfsd/threads) -gt 0 ] && echo 0 > /proc/fs/nfsd/threads"

    def problems(self, topology: TopologyView) -> list[str]:
        topology = cast(Topology, topology)
        messages = []
        for name, service in topology.services.items():
            for index, resource in enumerate(service.group):
                if resource.kind == "export":
                    messages += _export_problems(topology, f"services.{name}.group.{index}", service, index)
            messages += _client_problems(topology, name)
        return messages

    def seed(self, seed: SeedDisk, name: str, service: Service) -> None:
        grace = round(service.builtin_daemon.grace)
        seed.add(
            CONF,
            "[general]\npipefs-directory=/run/rpc_pipefs\n[mountd]\nmanage-gids=n\n"
            f"[nfsd]\nthreads=8\nport={service.builtin_daemon.port}\ngrace-time={grace}\nlease-time={grace}\n"
            "vers3=n\n",
        )
        seed.setup += NFS_SETUP

    def seed_helper(self, topology: TopologyView, node: str, seed: SeedDisk) -> None:
        seed_client(cast(Topology, topology), node, seed)

    def parameters(self, name: str, service: Service) -> dict[str, str]:
        """Return the agent's parameters. Clients reclaim their state only if all nodes have the same server scope.

        With nfsv4_only, the agent would leave the rpc.statd of Debian's unit running, and fail to unmount its state.
        """
        return {
            "nfs_shared_infodir": f"{service.required_filesystem.mountpoint}/{STATE_DIRECTORY}",
            "nfs_no_notify": "1",
            "nfs_server_scope": name,
        }


DAEMON_KINDS.register(NfsServer.name, NfsServer())


def _export_problems(topology: Topology, path: str, service: Service, index: int) -> list[str]:
    messages = []
    if not topology.stack.manages_resources:
        messages.append(f"{path}: an export is for the stack {stacks_with('manages_resources')}")
    if service.daemon is None or service.daemon.name != NfsServer.name:
        messages.append(f"{path}: needs a daemon nfs-server in the group")
    elif index < service.group.index(service.daemon):
        messages.append(f"{path}: must start after the nfs-server that exports it")
    if service.filesystem is None:
        messages.append(f"{path}: there is no file system in the group that could be exported")
    elif topology.filesystem_type(service.filesystem) == "nfs":
        messages.append(f"{path}: what is mounted by NFS can't be exported again")
    return messages


def _client_problems(topology: Topology, name: str) -> list[str]:
    service, path = topology.services[name], f"services.{name}"
    is_server = service.daemon is not None and service.daemon.name == NfsServer.name
    messages = []
    if is_server and service.export is None:
        messages.append(f"{path}.group: an nfs-server needs an export beside it")
    if is_server and service.nfs_client is None:
        messages.append(f"{path}.client: is required, because only a machine can be the client of an nfs-server")
    if service.client is not None:
        if service.nfs_client and not is_server:
            messages.append(f"{path}.client: is only for an nfs-server; Fenceline probes other services itself")
        if service.client.node not in topology.nodes_with("client"):
            messages.append(
                f"{path}.client.node: there is no machine {service.client.node!r} with the role client; there "
                f"are {', '.join(topology.nodes_with('client')) or 'none'}"
            )
        elif not set(topology.networks_of(service.client.node)) & set(topology.networks_with("service")):
            messages.append(f"{path}.client.node: {service.client.node} is not plugged into the service network")
        if service.vip is None:
            messages.append(f"{path}.client: the group has no vip that it could mount from")
    return messages


def export_parameters(topology: Topology, service: Service) -> dict[str, str]:
    """Return the parameters of ocf:heartbeat:exportfs."""
    export = service.export
    assert export is not None
    return {
        "directory": export_path(service),
        "fsid": str(export.fsid),
        "clientspec": str(service_subnet(topology)),
        "options": f"rw,{'sync' if export.sync else 'async'},no_root_squash,no_subtree_check",
        "wait_for_leasetime_on_stop": "0",
        "rmtab_backup": "none",
    }


def export_path(service: Service) -> str:
    """Return the path of the exported directory on the active node."""
    return f"{service.required_filesystem.mountpoint}/{EXPORT_DIRECTORY}"


def seed_client(topology: Topology, node: str, seed: SeedDisk) -> None:
    """Make ``node`` the client of the services that name it.

    It mounts the export and runs ``ledger.py``, which appends Fenceline's numbered test records to a file there. It
    also runs ``lock_holder.py``, which holds a lock there.
    """
    for name, service in topology.services.items():
        client = service.nfs_client
        if client is None or client.node != node:
            continue
        seed.add(PROGRAM, PROGRAM_SOURCE.read_text(), 0o755)
        seed.add(_LOCK_HOLDER, Path(lock_holder.__file__).read_text(), 0o755)
        options = (
            # timeo is in tenths of a second
            f"vers={_VERSION},{'hard' if client.hard else 'soft'},timeo={round(client.timeo * 10)},"
            f"retrans={client.retrans},noatime"
        )
        source = f"{service.required_vip.address}:{client.path or export_path(service)}"
        seed.setup += ["modprobe -a nfs nfsv4", f"mkdir -p {client.mountpoint}"]
        seed.late += [
            # The cluster is still forming, so retry.
            f"until mount -t nfs -o {options},retry=0 {source} {client.mountpoint}; do sleep 0.3; done",
            # The arguments are: file, port, PID file, whether to sync, whether other nodes write to the file too.
            f"setsid python3 -S {PROGRAM} {client.mountpoint}/{FILE} {client.port} /run/ledger-{name}.pid "
            f"{int(client.sync)} 0 </dev/null >>/var/log/fenceline-ledger.log 2>&1 &",
            # The loop restarts the lock holder: a remount of the export first kills the processes that use it.
            f"setsid sh -c 'while :; do python3 -S {_LOCK_HOLDER} {name} {client.mountpoint}; sleep 1; done' "
            f"</dev/null >>{lock_holder.REPORT_FILE} 2>/dev/null &",
        ]
