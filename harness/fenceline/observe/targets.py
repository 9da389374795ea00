"""The addresses at which a service is probed.

This is its VIP, or each node's own address if it is active on all nodes. For an NFS export it is the address of the
client machine that mounts it. A service with ``endpoints`` has one target with several addresses.
"""

from __future__ import annotations

from dataclasses import dataclass

from fenceline.model.addressing import address
from fenceline.model.probes import Endpoint
from fenceline.model.topology import Service, Topology


@dataclass(frozen=True, slots=True)
class Target:
    """One address at which ``service`` is probed. ``node`` is set only if the service is active on all nodes.

    ``other`` is set for an endpoint that is not the one at which the service's downtime is measured. A client tries the
    ``alternatives`` when it fails at ``address``.
    """

    service: str
    node: str | None
    address: str
    port: int
    other: Endpoint | None = None
    alternatives: tuple[str, ...] = ()
    site: str | None = None  # that of the client

    @property
    def addresses(self) -> tuple[str, ...]:
        """All addresses at which a client may try."""
        return (self.address, *self.alternatives)

    @property
    def recipient(self) -> str | None:
        """The name that tells its requests from those to the service's other targets."""
        return str(self.other) if self.other else self.node or self.site

    @property
    def endpoint(self) -> tuple[str, int]:
        """(address, port) for a socket."""
        return self.address, self.port


def targets_of(topology: Topology, name: str, service: Service) -> list[Target]:
    """Return the targets of ``service``. Empty if nothing could answer a probe."""
    if service.port is None:
        return []
    if service.active == "all":
        network = topology.networks_with("service")[0]
        return [
            Target(name, node, str(address(topology, node, network)), service.port) for node in topology.cluster_nodes
        ]
    if service.fronts:
        first, *others = (str(address(topology, node, topology.networks_with("service")[0])) for node in service.fronts)
        return [Target(name, None, first, service.port, alternatives=tuple(others))]
    if service.vip is None:
        return []
    probed = service.vip.address
    if service.client is not None:  # only a machine can mount the export, so probe that machine
        probed = address(topology, service.client.node, topology.networks_with("service")[0])
    return [Target(name, None, str(probed), service.port)]


def all_targets(topology: Topology) -> dict[str, list[Target]]:
    """Return the targets of every service that can be probed."""
    by_service = {name: targets_of(topology, name, service) for name, service in topology.services.items()}
    return {name: targets for name, targets in by_service.items() if targets}
