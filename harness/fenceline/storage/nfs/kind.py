"""The storage plug-in for NFS: its validation, its setup on the machines, and the impact of losing it."""

# These methods narrow their argument types: StorageKind cannot import Topology, and uses protocols in its place.
# mypy: disable-error-code="override"

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fenceline.impacts.common_impacts import services_of, storage_lost
from fenceline.model.impact import Impact
from fenceline.model.storage import STORAGE, Disk, Mount, StorageKind, WireProtocol, duplicate_problems, host_problems
from fenceline.storage.nfs.model import Nfs

if TYPE_CHECKING:
    from fenceline.guest.seed import SeedDisk
    from fenceline.model.topology import Filesystem, Topology


class NfsKind(StorageKind):
    """Exports of an NFS server that the cluster nodes mount."""

    name = "nfs"
    order = 20
    section = (Nfs | None, None)
    disk_field, disk_title, disks_path = "export", "an export", "storage.nfs.exports"
    host_field, host_title = "server", "the NFS server"
    packets = "nfs"

    def disks(self, topology: Topology) -> tuple[Disk, ...]:
        nfs = self.settings(topology)
        return tuple(Disk(export.name, export.size, "ext4") for export in nfs.exports) if nfs else ()

    def fstype(self, disk: Disk) -> str | None:
        return "nfs"

    def problems(self, topology: Topology) -> list[str]:
        return host_problems(topology, self) + duplicate_problems(
            self.disks_path, [export.name for export in self.settings(topology).exports]
        )

    def offers(self, topology: Topology) -> Iterable[str]:
        return {"nfs"}

    def io_timeout_s(self, topology: Topology) -> float:
        # Over TCP, each retransmission waits ``timeo`` longer than the one before (nfs(5)).
        nfs = self.settings(topology)
        return 0.0 if nfs.hard else float(nfs.timeo * sum(range(nfs.retrans + 2)))

    def packets_lost(self, topology: Topology) -> Impact:
        return storage_lost(topology, services_of(topology, self.host(topology)))

    def diagnosis(self, failure: Any) -> Any:
        from fenceline.storage.nfs.diagnosis import NfsDiagnosis

        return NfsDiagnosis(failure)

    def device(self, topology: Topology, name: str) -> str:
        from fenceline.storage.nfs.server import device

        return device(topology, name)

    def make_disks(self, topology: Topology, node: str, folder: Path) -> tuple[Path, ...]:
        from fenceline.storage.nfs import server

        return server.make_disks(topology, folder) if node == self.host(topology) else ()

    def seed(self, topology: Topology, node: str, seed: SeedDisk, secret: str) -> None:
        from fenceline.storage.nfs import server

        if node == self.host(topology):
            server.seed_server(topology, seed)
        elif node in topology.cluster_nodes:
            server.seed_client(seed)

    def mount(self, topology: Topology, filesystem: Filesystem, name: str) -> Mount:
        from fenceline.storage.nfs.server import mount_options

        return Mount(self.device(topology, name), "nfs", mount_options(self.settings(topology), filesystem.options))

    def wire_protocol(self, topology: Topology) -> WireProtocol:
        from fenceline.storage.nfs import server, wire

        exports = server.fsids(self.settings(topology))
        return WireProtocol(server.PORT, wire.Stream, lambda change: exports.get(change.fsid, f"export-{change.fsid}"))


STORAGE.register(NfsKind.name, NfsKind())
