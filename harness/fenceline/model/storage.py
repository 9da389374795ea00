"""The plug-in interface for storage: its section in a topology, its disks, and the impact of losing it.

Each kind has its own folder, ``fenceline/storage/<kind>``, with one ``StorageKind`` that is found through the registry.
Other packages learn about the storage only through this interface. A topology configures it under ``storage.<kind>``,
and a file system resource names one of its disks in the kind's ``disk_field``.

A *member* is a cluster node. The *storage host* is the machine that serves the disks, such as an iSCSI target.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from pydantic import Field, create_model

from fenceline.core.registry import Registry
from fenceline.model.impact import Impact, Link
from fenceline.model.managed_resources import ManagedResource, Promotable
from fenceline.model.strict import Name, Strict
from fenceline.model.topology_view import MountedResource, TopologyView
from fenceline.model.verdict import ExemptionUse


@dataclass(frozen=True, slots=True)
class Disk:
    """A disk, export or mirror that can hold a service's file system.

    ``size`` is in bytes. ``filesystem`` is the type that is created on it once, or None.
    """

    name: str
    size: int
    filesystem: str | None


@dataclass(frozen=True, slots=True)
class Mount:
    """The arguments of mount(8)."""

    device: str
    fstype: str
    options: str


@dataclass(frozen=True, slots=True)
class WireProtocol:
    """How to detect writes in the traffic of the storage network.

    Attributes:
        port: The TCP port of the storage host.
        follow: Creates the decoder for one TCP connection (see ``fenceline.machines.network.tcp_stream``).
        disk: Returns the name of the disk that a decoded message changes, or None.
    """

    port: int
    follow: Callable[[], Any]
    disk: Callable[[Any], str | None]


class StorageKind:
    """One kind of storage.

    Methods are called only for topologies that use the kind (``is_used``), unless their docstring says otherwise.
    A subclass need not override a method that has a default result.
    """

    #: The key under ``storage`` in a topology, and the name in the registry.
    name: ClassVar[str]
    #: The sort key among all kinds.
    order: ClassVar[int]
    #: Its section in a topology: (type, default value that means "not used").
    section: ClassVar[tuple[Any, Any]]
    #: The field in which a ``filesystem`` resource names a disk, the term for such a disk in messages ("a LUN"), and
    #: the path to the topology's list of disks.
    disk_field: ClassVar[str]
    disk_title: ClassVar[str]
    disks_path: ClassVar[str]
    #: The field that names the storage host, and the term for that host in messages ("the iSCSI target").
    host_field: ClassVar[str] = ""
    host_title: ClassVar[str] = ""
    #: The name of its traffic, such as "iscsi", for the faults in ``fenceline.faults.network.traffic``.
    packets: ClassVar[str] = ""
    #: Whether its disks are block devices that several nodes share.
    is_block: ClassVar[bool] = False
    #: Whether a node must be promoted to use a disk, which excludes the other nodes.
    promotes: ClassVar[bool] = False
    #: Whether its disks are shared SCSI disks. One without a file system can hold SBD's poison pills. One with a file
    #: system can be reserved for the nodes whose keys are registered.
    is_scsi: ClassVar[bool] = False
    #: {module name: file} for the modules with which the guest agent watches it.
    agent_modules: ClassVar[dict[str, Path]] = {}

    @property
    def disk_noun(self) -> str:
        """``disk_title`` without its article."""
        return self.disk_title.partition(" ")[2]

    def settings(self, topology: TopologyView) -> Any:
        """Return this kind's section of ``topology``."""
        return getattr(topology.storage, self.name)

    def is_used(self, topology: TopologyView) -> bool:
        """Return whether ``topology`` uses this kind."""
        return bool(self.settings(topology))

    def disks(self, topology: TopologyView) -> tuple[Disk, ...]:
        """Return the disks of this kind. Empty if the topology does not use it."""
        raise NotImplementedError

    def fstype(self, disk: Disk) -> str | None:
        """Return the file system type that a node mounts from ``disk`` (ext4, nfs, ...), or None."""
        return disk.filesystem

    def host(self, topology: TopologyView) -> str | None:
        """Return the storage host. None if the disks are local to the nodes, or the topology does not use this kind."""
        return getattr(self.settings(topology), self.host_field, None) if self.host_field else None

    def problems(self, topology: TopologyView) -> list[str]:
        """Return its configuration errors in ``topology``. Each is one line that starts with the path to the field."""
        return []

    def offers(self, topology: TopologyView) -> Iterable[str]:
        """Return the capabilities that it adds to ``topology``, which steps and faults can require."""
        return ()

    # -- impact of its loss --------------------------------------------------------------------------------

    def links_lost(self, topology: TopologyView, links: frozenset[Link]) -> Impact:
        """Return the impact of losing ``links`` between members. The path to the storage host is handled elsewhere."""
        return Impact()

    def packets_lost(self, topology: TopologyView) -> Impact:
        """Return the impact of losing all of its traffic."""
        return Impact()

    def is_multipath(self, topology: TopologyView) -> bool:
        """Return whether the nodes reach the storage host through every storage network, and need only one of them."""
        return False

    def packages(self, topology: TopologyView) -> frozenset[str]:
        """Return the additional Debian packages that the guests need for it."""
        return frozenset()

    def io_timeout_s(self, topology: TopologyView) -> float:
        """Return for how many seconds I/O blocks after the loss of the storage host. 0 if it never fails by itself."""
        return 0.0

    def with_timeout(self, topology: TopologyView, timeout_s: float) -> dict[str, float]:
        """Return the settings, by path and in seconds, with which it waits at most ``timeout_s`` for a lost member."""
        return {}

    # -- devices -----------------------------------------------------------------------------------------------

    def device(self, topology: TopologyView, name: str) -> str:
        """Return the device path of the disk ``name`` on a member."""
        raise NotImplementedError

    def playbook_variables(self, topology: TopologyView) -> dict[str, Any]:
        """Return what a playbook needs to connect to this storage: texts, or lists of them, by name."""
        return {}

    def provided_device(self, topology: TopologyView, name: str) -> str:
        """Return the device that the user's playbook gets for the disk ``name``."""
        return self.device(topology, name)

    def backing(self, topology: TopologyView, name: str) -> str:
        """Return the backing device of the disk ``name`` on the storage host."""
        raise NotImplementedError

    # -- provisioning --------------------------------------------------------------------------------------

    def make_disks(self, topology: TopologyView, node: str, folder: Path) -> tuple[Path, ...]:
        """Create the raw disk images of ``node`` in ``folder``, and return their paths.

        Raises:
            HostError: If an image cannot be created.
        """
        return ()

    def seed(self, topology: TopologyView, node: str, seed: Any, secret: str) -> None:
        """Configure ``node`` as the host or as a user of the storage.

        ``seed`` is the disk from which the node configures itself at boot (``fenceline.guest.seed.SeedDisk``).
        ``secret`` is shared by all nodes of this cluster, and by no other cluster.
        """

    def agent_settings(self, topology: TopologyView, node: str) -> dict[str, Any]:
        """Return the settings for agent.json that make the guest agent on ``node`` watch this storage."""
        return {}

    def boot_commands(self, topology: TopologyView) -> list[str]:
        """Return shell commands that start the storage when a member boots, for stacks that do not manage it."""
        return []

    def mount(self, topology: TopologyView, filesystem: MountedResource, name: str) -> Mount:
        """Return the mount arguments for ``filesystem``, a file system resource on the disk ``name``."""
        raise NotImplementedError

    # -- resources for a resource manager ------------------------------------------------------------------

    def promotables(self, topology: TopologyView) -> tuple[Promotable, ...]:
        """Return the promotable clones that must be promoted on a node before it uses a disk."""
        return ()

    def activation(self, topology: TopologyView, name: str) -> ManagedResource | None:
        """Return the resource that activates the disk ``name`` before it is mounted, or None if none is needed."""
        return None

    def lock_manager_resources(self, topology: TopologyView) -> tuple[ManagedResource, ...]:
        """Return the resources that run on every member together with the lock manager of cluster file systems."""
        return ()

    # -- observation ---------------------------------------------------------------------------------------

    def wire_protocol(self, topology: TopologyView) -> WireProtocol | None:
        """Return how to detect writes on the storage network, or None if they cannot be seen there."""
        return None

    def diagnosis(self, failure: Any) -> Any:
        """Return a ``fenceline.diagnosis.base.Diagnosis`` of the ``failure`` of a run, or None."""
        return None

    def health_problems(self, cluster: Any) -> list[str]:
        """Return the health problems of this storage in the running ``cluster``, as messages."""
        return []

    def resync_s(self, cluster: Any) -> float:
        """Return the longest time in seconds that a current resync in ``cluster`` may still take, or 0 if none runs."""
        return 0.0

    # -- judging -------------------------------------------------------------------------------------------

    def allowed_loss(
        self, history: Any, name: str, service: str, lost: list[Any], acknowledged: list[Any]
    ) -> tuple[list[ExemptionUse], str]:
        """Return the exemptions by which the disk ``name`` may have lost writes, or else why there are none.

        Args:
            history: The run (``fenceline.judge.History``).
            service: The service that acknowledged the writes.
            lost: Its acknowledged writes that were not read back, as ``Request`` events.
            acknowledged: All its acknowledged writes.
        """
        return [], ""


#: All kinds of storage, by name.
STORAGE: Registry[StorageKind] = Registry("storage", recursive=False)


def storage_kinds() -> tuple[StorageKind, ...]:
    """Return all installed kinds of storage, sorted by ``order``."""
    return tuple(sorted(STORAGE.values(), key=lambda kind: (kind.order, kind.name)))


def storage_kinds_in(topology: TopologyView) -> tuple[StorageKind, ...]:
    """Return the kinds of storage that ``topology`` uses."""
    return tuple(kind for kind in storage_kinds() if kind.is_used(topology))


def scsi_storage_kind() -> StorageKind:
    """Return the kind whose disks can hold SBD's poison pills and SCSI reservations."""
    return next(kind for kind in storage_kinds() if kind.is_scsi)


def reserved_disks(topology: TopologyView) -> tuple[str, ...]:
    """Return the SCSI disks that a node loses when fence_scsi fences it: those with a file system."""
    kind = scsi_storage_kind()
    return tuple(disk.name for disk in kind.disks(topology) if disk.filesystem) if kind.is_used(topology) else ()


def duplicate_problems(path: str, names: list[str]) -> list[str]:
    """Return a message for each name that occurs more than once in the field ``path``."""
    return [f"{path}: {name!r} is there twice" for name in sorted({name for name in names if names.count(name) > 1})]


def host_problems(topology: TopologyView, kind: StorageKind) -> list[str]:
    """Return the configuration errors of the storage host of ``kind``."""
    path, host, problems = f"storage.{kind.name}", kind.host(topology), []
    if host is None or host not in topology.nodes:
        problems.append(f"{path}.{kind.host_field}: there is no node {host!r}; there are {', '.join(topology.nodes)}")
    elif topology.nodes[host].role != "storage":
        problems.append(f"{path}.{kind.host_field}: {host!r} has the role {topology.nodes[host].role}, not storage")
    if not topology.networks_with("storage"):
        problems.append(f"{path}: no network has the role storage")
    return problems


def storage_model() -> type[Strict]:
    """Build the model of a topology's ``storage`` section, with one field per installed kind."""
    fields: dict[str, Any] = {kind.name: kind.section for kind in storage_kinds()}
    return create_model("Storage", __base__=Strict, __doc__="Shared storage of the cluster.", **fields)


def with_disk_fields(base: type[Strict]) -> type[Strict]:
    """Extend the model ``base`` with the ``disk_field`` of each kind of storage."""
    fields: dict[str, Any] = {
        kind.disk_field: (Name | None, Field(None, description=f"{kind.disk_title} of {kind.disks_path}"))
        for kind in storage_kinds()
    }
    return create_model("OnADisk", __base__=base, **fields)
