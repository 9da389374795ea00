"""Unplugged cables, injected in the fabric (the virtual network between the machines)."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.wait import pause
from fenceline.faults.base import OnNode, fault
from fenceline.faults.claims import CableOf, Claim
from fenceline.faults.network.bridge_rule import DropsPackets
from fenceline.faults.parameters import Networks, Nodes, Seconds
from fenceline.faults.step_text import StepContext, StepText, all_members
from fenceline.impacts import common_impacts
from fenceline.model.event import LinkDown
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import Cables, ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, cables", "from outside, with rules on the switch ports", "the rules are deleted")


def _all_networks(context: StepContext, arguments: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(context.cluster.topology.networks_of(arguments["node"]))


@fault
@dataclass(frozen=True)
class NetworkCut(DropsPackets, OnNode):
    """Unplugs the cables of ``node`` from ``networks``."""

    networks: Annotated[Networks, "networks of the node"]
    name: ClassVar[str] = "network-cut"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} networks={heartbeat-net}",
        "node={active} networks={heartbeat-nets}",
        "node={standby} networks={heartbeat-nets}",
        "node={active} networks={service-net}",
        "node={active} networks={storage-net}",
        "node={active} networks={management-net}",
        "node={active} networks={heartbeat-nets},{service-net}",
        "node={active} networks={heartbeat-nets},{storage-net}",
        "node={storage-host} networks={storage-net}",
        "node={storage-host} networks={management-net}",
        "node={quorum-device} networks={management-net}",
        "node={real-server} networks={service-net}",
        "node={real-server-2} networks={management-net}",
        "node={client} networks={service-net}",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the <networks> of <node> is cut"),
        StepText("all networks of <node> are cut", networks=_all_networks),
        StepText("all packets of <node> on the <networks> are dropped"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the networks of <node> are restored"),
        StepText("the <networks> of <node> is restored"),
    )

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.cables_cut(topology, self.node, self.networks)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        cables = [CableOf(self.node, network) for network in self.networks]
        if not topology.has_fabric:  # only the first cut could mute the interface, so there is no second one
            return frozenset(Claim(str(cable), self.node) for cable in cables)
        return frozenset(Claim(cable, shared=True) for cable in cables)

    def effect(self, cluster: ClusterHandle) -> Cables:
        return cluster.backend.packet_filter.cables(self._table, self.node, self.networks)


def _brief(evidence: Mapping[str, object]) -> object:
    return evidence.get("arp", evidence)


@fault
@dataclass(frozen=True)
class CutOneByOne:
    """Unplugs the cables of ``nodes`` from ``networks``, one node every ``interval``. Healing plugs them back in in
    reverse order.
    """

    nodes: Annotated[Nodes, "the nodes, in the order in which they are cut"]
    networks: Annotated[Networks, "networks of the nodes"]
    interval: Annotated[float, Seconds(0.1, 60), "time between two nodes"] = 1.0
    name: ClassVar[str] = "cut-one-by-one"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the <networks> of every node is cut, one by one, <interval> apart", nodes=all_members),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cut cables are plugged in again, the last one first"),)

    @property
    def targets(self) -> tuple[str, ...]:
        return self.nodes

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(claim for cut in self.cuts() for claim in cut.claims(topology))

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return ()

    def cuts(self) -> list[NetworkCut]:
        """Return the cut of each node, in order."""
        return [NetworkCut(node, self.networks) for node in self.nodes]

    def impact(self, topology: Topology) -> Impact:
        return reduce(or_, (cut.impact(topology) for cut in self.cuts()))

    def inject(self, cluster: ClusterHandle) -> None:
        self._one_by_one(cluster, self.cuts(), lambda cut: cut.inject(cluster))

    def _one_by_one(self, cluster: ClusterHandle, cuts: list[NetworkCut], action: Callable[[NetworkCut], None]) -> None:
        for number, cut in enumerate(cuts):
            if number:
                pause(cluster.clock, self.interval)
            action(cut)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        order = [
            event.node
            for event in cluster.log.events()
            if event.t_ns >= since_ns and isinstance(event, LinkDown) and event.network == self.networks[0]
        ]
        return {"order": order, **{cut.node: _brief(cut.confirm(cluster, since_ns)) for cut in self.cuts()}}

    def heal(self, cluster: ClusterHandle) -> None:
        self._one_by_one(cluster, self.cuts()[::-1], lambda cut: cut.heal(cluster))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {cut.node: _brief(cut.confirm_healed(cluster)) for cut in self.cuts()}
