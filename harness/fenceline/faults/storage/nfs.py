"""Faults of an NFS server: a restart, a hang, and stale file handles."""

from __future__ import annotations

import shlex
import struct
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import OnCluster, TimeLimited, fault
from fenceline.faults.boot import has_rebooted_during, is_up_after_boot
from fenceline.faults.claims import Claim
from fenceline.faults.network.bridge_rule import BridgeRule
from fenceline.faults.parameters import Seconds
from fenceline.faults.process.hang import process_ages
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.machines.network.packets import Drop, Packets
from fenceline.model.addressing import management_address
from fenceline.model.impact import Impact
from fenceline.storage.nfs import server as nfs

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Storage, NFS",
    "on the NFS server; a hang with rules on the switch",
    "the server is started, the rules are deleted, or the exports are restored",
)

_XID = 0xFE9CE  # an arbitrary RPC transaction id
#: A NULL call of NFS version 4 (RFC 5531). Its fields are the record mark (last fragment, 40 bytes), the transaction
#: id, "call", RPC version 2, the NFS program, version 4, procedure 0, and empty credentials and verifier.
_NULL_CALL = struct.pack("!IIIIIIIIIII", 0x80000000 | 40, _XID, 0, 2, 100003, 4, 0, 0, 0, 0, 0)
#: What follows the record mark of the answer: the transaction id and "reply".
_REPLY_PREFIX = struct.pack("!II", _XID, 1)
_CALL_TIMEOUT_S = 1.0
_FSID_OFFSET = 1000  # added to each export's fsid, so that no existing file handle matches
_NOTICE_TIMEOUT_S = 20.0
_RECOVERY_TIMEOUT_S = 60.0


def answers_null_call(cluster: ClusterHandle, address: str) -> bool:
    """Send a NULL call from the harness, and return whether an NFS server at ``address`` answers it."""
    with cluster.fabric.tcp_socket() as sock:
        sock.settimeout(_CALL_TIMEOUT_S * cluster.clock.time_scale)
        try:
            sock.connect((address, nfs.PORT))
            sock.sendall(_NULL_CALL)
            return sock.recv(64)[4:12] == _REPLY_PREFIX
        except OSError:
            return False


def _server_lost(topology: Topology) -> Impact:
    server = topology.storage.nfs.server if topology.storage.nfs else ""
    return common_impacts.storage_lost(topology, common_impacts.services_of(topology, server))


@dataclass(frozen=True)
class _ServerFault(OnCluster):
    """Base class of faults of the NFS server. They are healed once it answers a NULL call."""

    needs: ClassVar[tuple[str, ...]] = ("nfs",)

    def _server(self, cluster: ClusterHandle) -> str:
        if cluster.topology.storage.nfs is None:
            raise FaultError(f"{cluster.topology.name} has no NFS storage")
        return cluster.topology.storage.nfs.server

    def _address(self, cluster: ClusterHandle) -> str:
        # The harness has no address in the storage network, but the server listens on all networks.
        return str(management_address(cluster.topology, self._server(cluster)))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        waited = cluster.poll(
            lambda: answers_null_call(cluster, self._address(cluster)),
            _RECOVERY_TIMEOUT_S,
            f"{self._server(cluster)} to answer as an NFS server",
            FaultError,
        )
        return {"null_call": "answered", "waited_s": round(waited, 3)}


@fault
@dataclass(frozen=True)
class NfsRestart(TimeLimited, _ServerFault):
    """Restarts the NFS server, which is down for ``seconds``. It loses its clients' open files and locks, and serves
    only previous clients during its grace period.
    """

    seconds: Annotated[float, Seconds(0, 300), "downtime of the server"] = 0.0
    name: ClassVar[str] = "nfs-restart"
    samples: ClassVar[tuple[str, ...]] = ("seconds=5",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the NFS server is restarted"),
        StepText("the NFS server is down for <seconds>"),
    )

    def impact(self, topology: Topology) -> Impact:
        # During the grace period, the server accepts only its previous clients.
        settings = topology.storage.nfs
        if settings is None:
            return Impact()
        services = common_impacts.services_of(topology, settings.server)
        return Impact(disturbed=services, stopped=services if self.seconds else frozenset(), reaction_s=settings.grace)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim("the daemon of the NFS server")})

    def inject(self, cluster: ClusterHandle) -> None:
        server = self._server(cluster)
        start = nfs.start_command(cluster.topology.storage.nfs)
        # Restart in the background, so that this call returns immediately.
        cluster.session(server).run(
            f"rpc.nfsd 0 || exit 1; (sleep {self.seconds:g}; {start}) </dev/null >/dev/null 2>&1 &", within=30
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        """Check that no nfsd kernel thread is older than the fault. There are none while the server is down."""
        ages: list[int] = []

        def has_restarted() -> bool:
            ages[:] = process_ages(cluster, self._server(cluster), "nfsd")
            fault_age_s = (cluster.clock.now_ns() - since_ns) / 1e9
            return not any(age > fault_age_s + 1 for age in ages)  # ps reports whole seconds

        cluster.poll(has_restarted, _NOTICE_TIMEOUT_S, "every nfsd that is older than the fault to end", FaultError)
        if ages and self.seconds >= 1:
            raise FaultError("not confirmed: the NFS server is already running again")
        return {"nfsd_threads": len(ages)}

    def heal(self, cluster: ClusterHandle) -> None:
        """Start the server, unless it has already restarted by itself."""
        if is_up_after_boot(cluster, self._server(cluster)):
            cluster.session(self._server(cluster)).run(
                f"pgrep -x nfsd >/dev/null || {nfs.start_command(cluster.topology.storage.nfs)}", within=30
            )


@fault
@dataclass(frozen=True)
class NfsHang(BridgeRule, _ServerFault):
    """Makes the NFS server hang, by dropping all packets to and from its NFS port. Its other traffic passes."""

    name: ClassVar[str] = "nfs-hang"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the NFS server hangs"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the NFS server resumes"),)
    _table: ClassVar[str] = "fl_nfs_hang"

    def impact(self, topology: Topology) -> Impact:
        return _server_lost(topology)

    def inject(self, cluster: ClusterHandle) -> None:
        server = self._server(cluster)
        ports = ((nfs.PORT, nfs.PORT),)
        cluster.fabric.drop_packets(
            self._table,
            [
                Drop(
                    Packets("tcp", ports, by_source_port=True),
                    [(server, network) for network in cluster.topology.networks_of(server)],
                ),
                Drop(Packets("tcp", ports)),
            ],
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if answers_null_call(cluster, self._address(cluster)):
            raise FaultError(f"not confirmed: {self._server(cluster)} still answers a NULL call")
        network = cluster.topology.networks_with("storage")[0]
        try:
            answers_arp = cluster.fabric.answers_arp(self._server(cluster), network, 1.0)
        except FencelineError as error:
            raise FaultError(f"not confirmed: {error.message}") from error
        if not answers_arp:
            raise FaultError(
                f"not confirmed: {self._server(cluster)} does not answer ARP either, so it is down and not hung"
            )
        return {"null_call": f"no answer within {_CALL_TIMEOUT_S:g} s", "arp": "answers"}


@fault
@dataclass(frozen=True)
class NfsStale(_ServerFault):
    """Re-exports the NFS server's directories with different fsids, which makes every file handle of its clients
    stale."""

    name: ClassVar[str] = "nfs-stale"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the file handles of the NFS server's clients are stale"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the NFS server has its old exports again"),)

    def impact(self, topology: Topology) -> Impact:
        # A new mount works, but stopping a service on a stale mount may fail.
        return replace(_server_lost(topology), stopped=frozenset(), disturbed=_server_lost(topology).stopped)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim("the exports of the NFS server")})

    def _export(self, cluster: ClusterHandle, fsid_offset: int) -> None:
        topology = cluster.topology
        self._server(cluster)  # raises if the topology has no NFS storage
        lines = ["exportfs -ua"]
        for number, name in nfs.fsids(topology.storage.nfs).items():
            clients, _, options = nfs.export_options(topology, name, number + fsid_offset).partition("(")
            lines.append(f"exportfs -o {options.rstrip(')')} {clients}:{nfs.path(name)}")
        cluster.session(self._server(cluster)).run(" && ".join([*lines, "exportfs -f"]), within=30)

    def inject(self, cluster: ClusterHandle) -> None:
        self._export(cluster, _FSID_OFFSET)

    def _mount_states(self, cluster: ClusterHandle) -> dict[str, str]:
        """Access each mounted export, and return the result by node: "there" (it works), "stale" or an error."""
        mountpoints = [
            service.filesystem.mountpoint
            for service in cluster.topology.services.values()
            if service.filesystem and service.filesystem.export
        ]
        states = {}
        for node in cluster.topology.cluster_nodes:
            for mountpoint in mountpoints:
                if cluster.is_running(node) and f"mount {mountpoint}" in cluster.agents.holdings_of(node):
                    # Use a new name each time, to bypass the client's cache.
                    name = f".fenceline-{cluster.clock.now_ns()}"
                    result = cluster.session(node).run(
                        f"timeout 10 touch -c {shlex.quote(mountpoint)}/{name}", within=20, check=False
                    )
                    # The message begins with "Stale" or "stale".
                    error = "stale" if "tale file handle" in result.err else result.err.strip()
                    states[node] = "there" if result.ok else error
        return states

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        states: dict[str, str] = {}

        def is_stale() -> bool:
            states.clear()
            states.update(self._mount_states(cluster))
            return bool(states) and set(states.values()) == {"stale"}

        cluster.poll(
            is_stale,
            _NOTICE_TIMEOUT_S,
            f"every client with a mount to get a stale file handle ({states or 'none has a mount'})",
            FaultError,
        )
        return {"clients": dict(states)}

    def heal(self, cluster: ClusterHandle) -> None:
        # A server that has rebooted has its exports back. Exporting them again would fail its clients' requests.
        server = self._server(cluster)
        if is_up_after_boot(cluster, server) and not has_rebooted_during(cluster, server, self):
            self._export(cluster, 0)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        super().confirm_healed(cluster)
        cluster.poll(
            lambda: "stale" not in self._mount_states(cluster).values(),
            _RECOVERY_TIMEOUT_S,
            "no client to have a stale file handle",
            FaultError,
        )
        return {"clients": self._mount_states(cluster)}
