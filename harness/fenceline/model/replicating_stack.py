"""The common settings of the stacks that manage one replicated database, such as Patroni and Redis Sentinel."""

from __future__ import annotations

from collections.abc import Iterator
from typing import ClassVar

from fenceline.model.stack import StackModel
from fenceline.model.topology_view import TopologyView

#: The interval of the VRRP advertisements with which keepalived keeps the VIP on the primary.
ADVERT_INTERVAL_S = 0.5


class ReplicatingStackModel(StackModel):
    """A stack that elects the primary of one database. It has no fence devices."""

    runs_everywhere: ClassVar[bool] = True
    replicates: ClassVar[bool] = True
    package_groups: ClassVar[frozenset[str]] = frozenset()
    #: The declared application that it manages.
    application: ClassVar[str]

    @property
    def handover_s(self) -> float:
        return ADVERT_INTERVAL_S

    def heartbeat_networks(self, topology: TopologyView) -> tuple[str, ...]:
        """Return the service network, so that a primary which clients cannot reach also loses its role."""
        return topology.networks_with("service")

    def problems(self, topology: TopologyView) -> list[str]:
        return list(self._layout_problems(topology))

    def _layout_problems(self, topology: TopologyView) -> Iterator[str]:
        if topology.fencing.method != "none":
            yield f"fencing.method: {self.kind} uses no fence devices; set it to none"
        if len(topology.services) != 1:
            yield f"services: {self.kind} manages one service, but there are {len(topology.services)}"
        if not self.provisioned:
            yield from self._generated_layout_problems(topology)

    def _generated_layout_problems(self, topology: TopologyView) -> Iterator[str]:
        for network in topology.networks_with("heartbeat"):
            yield f"networks.{network}: {self.kind} sends its heartbeats over the service network; remove this one"
        if len(topology.cluster_nodes) < 3:
            yield f"nodes: a majority needs three members to survive a loss, not {len(topology.cluster_nodes)}"
        for name, service in topology.services.items():
            kinds = [getattr(resource, "daemon", resource.kind) for resource in service.group]
            if kinds != [self.application, "vip"] and not (kinds == [self.application] and service.balancer):
                yield f"services.{name}.group: must be {{kind: resource, daemon: {self.application}}} and a vip"
            if service.domain.nodes or service.domain.ordered or service.domain.failback:
                yield f"services.{name}.domain: {self.kind} has no preferred nodes; set it to {{ordered: false}}"
