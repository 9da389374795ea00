"""The storage plug-in for DRBD: its validation, its setup on the nodes, and the impact of losing its link."""

# These methods narrow their argument types: StorageKind cannot import Topology, and uses protocols in its place.
# mypy: disable-error-code="override"

from __future__ import annotations

from collections.abc import Iterable
from functools import reduce
from operator import or_
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fenceline.impacts.common_impacts import services_on
from fenceline.model.filesystems import CLUSTER_FILESYSTEMS, journal_problems
from fenceline.model.impact import Impact, Link
from fenceline.model.managed_resources import AgentOperation, ManagedResource, Promotable
from fenceline.model.stack import stacks_with
from fenceline.model.storage import STORAGE, Disk, Mount, StorageKind, duplicate_problems
from fenceline.model.verdict import ExemptionUse
from fenceline.storage.drbd.model import Drbd

if TYPE_CHECKING:
    from fenceline.guest.seed import SeedDisk
    from fenceline.model.installation.configuration import Configuration
    from fenceline.model.topology import Filesystem, Topology

_WATCH = Path(__file__).with_name("watch.py")


class DrbdKind(StorageKind):
    """Disks that DRBD replicates between the two cluster nodes."""

    name = "drbd"
    order = 30
    section = (tuple[Drbd, ...], ())
    disk_field, disk_title, disks_path = "drbd", "a resource", "storage.drbd"
    packets = "drbd"
    is_block = True
    promotes = True
    agent_modules = {"drbdwatch": _WATCH}

    def disks(self, topology: Topology) -> tuple[Disk, ...]:
        return tuple(Disk(drbd.name, drbd.size, drbd.filesystem) for drbd in self.settings(topology))

    def network(self, topology: Topology, drbd: Drbd) -> str:
        """Return the network that carries the replication of ``drbd``."""
        return drbd.network or topology.networks_with("storage")[0]

    def problems(self, topology: Topology) -> list[str]:
        resources = self.settings(topology)
        messages = duplicate_problems(self.disks_path, [drbd.name for drbd in resources])
        if len(topology.cluster_nodes) != 2:
            messages.append(
                f"{self.disks_path}: DRBD 8.4 mirrors between two cluster nodes, there are "
                f"{len(topology.cluster_nodes)}"
            )
        if topology.stack.moves_addresses_only:
            messages.append(f"{self.disks_path}: {topology.stack.kind} promotes nothing")
        for index, drbd in enumerate(resources):
            messages += self._resource_problems(topology, f"{self.disks_path}.{index}", drbd)
        return messages

    def _resource_problems(self, topology: Topology, path: str, drbd: Drbd) -> list[str]:
        messages = []
        if drbd.network is None and not topology.networks_with("storage"):
            messages.append(
                f"{path}.network: no network has the role storage; name the network that carries the replication"
            )
        elif drbd.network is not None and drbd.network not in topology.networks:
            messages.append(
                f"{path}.network: there is no network {drbd.network!r}; there are {', '.join(topology.networks)}"
            )
        else:
            network = self.network(topology, drbd)
            messages += [
                f"{path}.network: {node} is not plugged into {network!r}"
                for node in topology.cluster_nodes
                if network not in topology.networks_of(node)
            ]
        if topology.stack.runs_own_configuration:  # whatever is wrong with it, the run shows
            return messages
        messages += [
            f"{path}.{name}: {getattr(drbd, name):g} s is not longer than timeout, {drbd.timeout:g} s"
            for name in ("connect_int", "ping_int")
            if getattr(drbd, name) <= drbd.timeout
        ]
        if drbd.size < 4 * 2**20:
            messages.append(f"{path}.size: {drbd.size} bytes is too small; use at least 4M")
        if drbd.fencing != "dont-care" and not topology.stack.manages_resources:
            messages.append(
                f"{path}.fencing: {drbd.fencing} needs the stack {stacks_with('manages_resources')}; use dont-care "
                f"with {topology.stack.kind}"
            )
        if drbd.fencing == "resource-and-stonith" and topology.fencing.method == "none":
            messages.append(f"{path}.fencing: resource-and-stonith waits for fencing, but fencing.method is none")
        if drbd.filesystem in CLUSTER_FILESYSTEMS:
            if not drbd.dual_primary:
                messages.append(
                    f"{path}.dual_primary: must be true, because {drbd.filesystem} is mounted on both nodes at once"
                )
            messages += journal_problems(path, drbd.size, len(topology.cluster_nodes))
        return messages

    def offers(self, topology: Topology) -> Iterable[str]:
        for drbd in self.settings(topology):
            yield from ("DRBD", f"DRBD resource {drbd.name}")
            if drbd.fencing != "dont-care":
                yield "DRBD fencing"

    def replication_lost(self, topology: Topology, resource: str) -> Impact:
        """Return the impact of losing the replication link of ``resource``.

        A primary continues after its peer times out. In dual-primary mode with resource-and-stonith, it waits until its
        peer is fenced.
        """
        services = services_on(topology, resource)
        fences_peer = any(drbd.name == resource and drbd.fences_a_primary for drbd in self.settings(topology))
        return Impact(disturbed=services, victims=frozenset(topology.cluster_nodes if fences_peer else ()))

    def links_lost(self, topology: Topology, links: frozenset[Link]) -> Impact:
        members, impact = set(topology.cluster_nodes), Impact()
        for drbd in self.settings(topology):
            replication_network = self.network(topology, drbd)
            if any(
                network == replication_network and {sender, receiver} <= members for network, sender, receiver in links
            ):
                impact |= self.replication_lost(topology, drbd.name)
        return impact

    def packets_lost(self, topology: Topology) -> Impact:
        return reduce(or_, (self.replication_lost(topology, drbd.name) for drbd in self.settings(topology)), Impact())

    def with_timeout(self, topology: Topology, timeout_s: float) -> dict[str, float]:
        # drbd.conf(5): both intervals are whole seconds, and longer than the timeout.
        limits_s = {"timeout": timeout_s, "ping_int": timeout_s // 1 + 1, "connect_int": timeout_s // 1 + 1}
        return {
            f"storage.drbd.{index}.{name}": min(getattr(drbd, name), limit_s)
            for index, drbd in enumerate(self.settings(topology))
            for name, limit_s in limits_s.items()
        }

    def configurations(self, topology: Topology) -> list[Configuration]:
        from fenceline.storage.drbd.configuration import DrbdConfiguration

        return [DrbdConfiguration(topology)]

    def diagnosis(self, failure: Any) -> Any:
        from fenceline.storage.drbd.diagnosis import DrbdDiagnosis

        return DrbdDiagnosis(failure)

    def device(self, topology: Topology, name: str) -> str:
        from fenceline.storage.drbd.resources import device

        return device(topology, name)

    def provided_device(self, topology: Topology, name: str) -> str:
        from fenceline.storage.drbd.resources import backing_disk

        return backing_disk(name)

    def make_disks(self, topology: Topology, node: str, folder: Path) -> tuple[Path, ...]:
        from fenceline.storage.drbd import resources

        return resources.make_disks(topology, node, folder) if node in topology.cluster_nodes else ()

    def seed(self, topology: Topology, node: str, seed: SeedDisk, secret: str) -> None:
        from fenceline.storage.drbd import resources

        if node in topology.cluster_nodes:
            resources.seed_node(topology, node, seed, secret)
            seed.add("/usr/lib/fenceline/drbdwatch.py", _WATCH.read_text())

    def agent_settings(self, topology: Topology, node: str) -> dict[str, Any]:
        if node not in topology.cluster_nodes:
            return {}
        from fenceline.storage.drbd.resources import minor

        return {"drbd": {drbd.name: minor(topology, drbd.name) for drbd in self.settings(topology)}}

    def boot_commands(self, topology: Topology) -> list[str]:
        from fenceline.storage.drbd import resources

        return resources.up_commands(topology)

    def mount(self, topology: Topology, filesystem: Filesystem, name: str) -> Mount:
        resource = next(drbd for drbd in self.settings(topology) if drbd.name == name)
        return Mount(self.device(topology, name), resource.filesystem, filesystem.options)

    def promotables(self, topology: Topology) -> tuple[Promotable, ...]:
        """Return the resources, which run on both nodes and are promoted on one, or on both in dual-primary mode."""
        return tuple(
            Promotable(drbd.name, _managed_resource(drbd), 2 if drbd.dual_primary else 1)
            for drbd in self.settings(topology)
        )

    def health_problems(self, cluster: Any) -> list[str]:
        """Return a problem for each resource that a node does not report as connected and up to date."""
        messages = []
        for drbd in self.settings(cluster.topology):
            for node in cluster.topology.cluster_nodes:
                state = cluster.agents.drbd_of(node, drbd.name)
                connection, disk = state.get("connection", "not known"), state.get("disk", "not known")
                if (connection, disk) != ("Connected", "UpToDate"):
                    messages.append(f"{drbd.name} on {node} is {connection}, its disk {disk}")
                elif state.get("kib"):
                    messages.append(f"{drbd.name} on {node} differs from its peer by {state['kib']} KiB")
        return messages

    def resync_s(self, cluster: Any) -> float:
        return sum(
            drbd.max_resync_s(1024 * state.get("kib", 0))
            for drbd in self.settings(cluster.topology)
            for node in cluster.topology.cluster_nodes
            if (state := cluster.agents.drbd_of(node, drbd.name)).get("replication") == "SyncTarget"
        )

    def allowed_loss(
        self, history: Any, name: str, service: str, lost: list[Any], acknowledged: list[Any]
    ) -> tuple[list[ExemptionUse], str]:
        from fenceline.storage.drbd.judging.lost_writes import allowed_loss

        drbd = next(drbd for drbd in self.settings(history.topology) if drbd.name == name)
        return allowed_loss(history, drbd, service, lost, acknowledged)


def _managed_resource(drbd: Drbd) -> ManagedResource:
    monitors = (
        (
            # Pacemaker cannot distinguish two monitors with the same interval.
            AgentOperation("monitor", drbd.monitor, 20, role="Unpromoted"),
            AgentOperation("monitor", max(0.5, drbd.monitor - 1), 20, role="Promoted"),
        )
        if drbd.monitor
        else ()
    )
    actions = (
        AgentOperation(name, 0, timeout)
        for name, timeout in (("start", 60), ("promote", 60), ("demote", 60), ("stop", 60), ("notify", 60))
    )
    return ManagedResource(f"drbd-{drbd.name}", "ocf:linbit:drbd", (*monitors, *actions), {"drbd_resource": drbd.name})


STORAGE.register(DrbdKind.name, DrbdKind())
