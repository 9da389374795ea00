"""The kernel's NFS server as the service of a Pacemaker cluster, and the machine that is its client.

Version 4 only. What the server remembers of its clients (nfsdcld) is on the group's file system, so that they reclaim
what they had wherever the service comes up, and the grace period ends when the last one has.
"""

from __future__ import annotations

from fenceline.daemons.ledger import DAEMON, FILE, PROGRAM
from fenceline.guest.seed import Seed
from fenceline.model.addressing import service_subnet
from fenceline.model.daemon import DAEMON_KINDS, DaemonKind
from fenceline.model.stack import stacks_with
from fenceline.model.topology import Service, Topology
from fenceline.storage.disks import EXPORT_DIRECTORY

CONF = "/etc/nfs.conf"
AGENT = "ocf:heartbeat:exportfs"
MEMORY = "nfsinfo"  # the folder of the group's file system in which the server keeps what it remembers
_VERSION = "4.2"


class NfsServer(DaemonKind):
    """See ``DaemonKind``. The part ``export`` of a group, and its ``client``, are for this one alone."""

    name = "nfs-server"
    agent = "ocf:heartbeat:nfsserver"
    port = 2049
    process = "nfsd"
    stored_data = "its state"
    kill_command = "[ $(cat /proc/fs/nfsd/threads) -gt 0 ] && echo 0 > /proc/fs/nfsd/threads"

    def problems(self, topology: Topology) -> list[str]:
        found = []
        for name, service in topology.services.items():
            for index, part in enumerate(service.group):
                if part.kind == "export":
                    found += _export_problems(topology, f"services.{name}.group.{index}", service, index)
            found += _client_problems(topology, name)
        return found

    def seed(self, seed: Seed, name: str, service: Service) -> None:
        grace = round(service.daemon.grace)
        seed.add(CONF, "[general]\npipefs-directory=/run/rpc_pipefs\n[mountd]\nmanage-gids=n\n"
                       f"[nfsd]\nthreads=8\nport={service.daemon.port}\ngrace-time={grace}\nlease-time={grace}\n"
                       "vers3=n\n")
        seed.setup += [
            "modprobe nfsd",
            # the agent prefers it to the units, and then neither waits for the threads' end nor stops nfsdcld
            "rm -f /etc/init.d/nfs-kernel-server",
            # of version 3; a unit that is wanted and not there costs seconds
            "for u in rpcbind.socket rpcbind.service rpc-statd.service rpc-statd-notify.service rpc-gssd.service "
            "rpc-svcgssd.service auth-rpcgss-module.service; do ln -sfn /dev/null /etc/systemd/system/$u; done"]

    def seed_helper(self, topology: Topology, node: str, seed: Seed) -> None:
        seed_client(topology, node, seed)

    def parameters(self, name: str, service: Service) -> dict[str, str]:
        """Without one scope for all nodes clients would not reclaim."""
        return {"nfs_shared_infodir": f"{service.filesystem.mountpoint}/{MEMORY}", "nfsv4_only": "1",
                "nfs_no_notify": "1", "nfs_server_scope": name}


DAEMON_KINDS.register(NfsServer.name, NfsServer())


def _export_problems(topology: Topology, path: str, service: Service, index: int) -> list[str]:
    found = []
    if not topology.stack.manages_resources:
        found.append(f"{path}: an export is for the stack {stacks_with('manages_resources')}")
    if service.daemon is None or service.daemon.name != NfsServer.name:
        found.append(f"{path}: needs a daemon nfs-server in the group")
    elif index < service.group.index(service.daemon):
        found.append(f"{path}: starts after the nfs-server that exports it")
    if service.filesystem is None:
        found.append(f"{path}: there is no file system in the group that could be exported")
    elif topology.filesystem_type(service.filesystem) == "nfs":
        found.append(f"{path}: what is mounted by NFS can't be exported again")
    return found


def _client_problems(topology: Topology, name: str) -> list[str]:
    service, path = topology.services[name], f"services.{name}"
    is_server = service.daemon is not None and service.daemon.name == NfsServer.name
    found = []
    if is_server and service.export is None:
        found.append(f"{path}.group: an nfs-server needs an export beside it")
    if is_server and service.client is None:
        found.append(f"{path}.client: needed: nobody but a machine can be the client of an nfs-server")
    if service.client is not None:
        if not is_server:
            found.append(f"{path}.client: is for an nfs-server; other services are asked by Fenceline itself")
        if service.client.node not in topology.nodes_with("client"):
            found.append(f"{path}.client.node: there is no machine {service.client.node!r} with the role client; there "
                         f"are {', '.join(topology.nodes_with('client')) or 'none'}")
        elif not set(topology.networks_of(service.client.node)) & set(topology.networks_with("service")):
            found.append(f"{path}.client.node: {service.client.node} is not plugged into the service network")
        if service.vip is None:
            found.append(f"{path}.client: the group has no vip that it could mount from")
    return found


def export_parameters(topology: Topology, service: Service) -> dict[str, str]:
    """What ocf:heartbeat:exportfs is told."""
    export = service.export
    return {"directory": exported(service), "fsid": str(export.fsid),
            "clientspec": str(service_subnet(topology)),
            "options": f"rw,{'sync' if export.sync else 'async'},no_root_squash,no_subtree_check",
            "wait_for_leasetime_on_stop": "0", "rmtab_backup": "none"}


def exported(service: Service) -> str:
    """The folder that is exported, on the node that exports it."""
    return f"{service.filesystem.mountpoint}/{EXPORT_DIRECTORY}"


def seed_client(topology: Topology, node: str, seed: Seed) -> None:
    """Makes the node of ``seed`` the client of the services that name it: it mounts, and keeps a ledger there."""
    for name, service in topology.services.items():
        client = service.client
        if client is None or client.node != node:
            continue
        seed.add(PROGRAM, DAEMON.read_text(), 0o755)
        options = (f"vers={_VERSION},{'hard' if client.hard else 'soft'},timeo={round(client.timeo * 10)},"
                   f"retrans={client.retrans},noatime")
        source = f"{service.vip.address}:{exported(service)}"
        seed.setup += ["modprobe -a nfs nfsv4", f"mkdir -p {client.mountpoint}"]
        seed.late += [
            # the cluster forms meanwhile
            f"until mount -t nfs -o {options},retry=0 {source} {client.mountpoint}; do sleep 0.3; done",
            f"setsid python3 -S {PROGRAM} {client.mountpoint}/{FILE} {client.port} /run/ledger-{name}.pid "
            f"{int(client.sync)} 0 </dev/null >>/var/log/fenceline-ledger.log 2>&1 &"]
