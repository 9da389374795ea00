"""Network partitions, injected with rules between the switch ports of the fabric (the machines' virtual network).

A link is one direction of the path between two machines. The module ``shapes`` computes which links a partition loses.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.network import shapes
from fenceline.faults.network.bridge_rule import DropsPackets, table_of
from fenceline.faults.parameters import NODE, Groups, Networks, Node, Percent
from fenceline.faults.step_text import StepContext, StepText
from fenceline.impacts import common_impacts, packet_impacts
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle, Effect
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, partitions", "from outside, with rules between the switch ports", "the rules are deleted")


@dataclass(frozen=True)
class _LostLinks(DropsPackets, OnCluster):
    """Base class of faults that drop the frames on some directed links. Subclasses declare the field ``networks``."""

    if TYPE_CHECKING:

        @property
        def networks(self) -> tuple[str, ...]: ...

    def impact(self, topology: Topology) -> Impact:
        try:
            links = self.links(topology)
        except FaultError:  # the shape is impossible in this cluster, and injection will refuse it
            return Impact()
        return common_impacts.links_lost(
            topology, frozenset((network, *link) for network in self.networks for link in links)
        )

    def incompatibility(self, topology: Topology) -> str | None:
        """Return why this shape is impossible in the topology, or None if it is possible."""
        try:
            self.links(topology)
        except FaultError as error:
            return error.message
        return None

    def links(self, topology: Topology) -> shapes.Links:
        """Return the links that are lost, as (sender, receiver) pairs."""
        raise NotImplementedError

    @property
    def _table(self) -> str:
        return table_of(self, "shape")

    def _holders(self, topology: Topology) -> set[str]:
        return {node for link in self.links(topology) for node in link}

    def effect(self, cluster: ClusterHandle) -> Effect:
        return cluster.backend.packet_filter.links(self._table, self.networks, self.links(cluster.topology))


def _one_against_rest(context: StepContext, arguments: Mapping[str, Any]) -> tuple[tuple[str, ...], ...]:
    return shapes.isolate(context.cluster.topology.cluster_nodes, arguments["node"])


def _halves(context: StepContext, arguments: Mapping[str, Any]) -> tuple[tuple[str, ...], ...]:
    return shapes.halves(context.cluster.topology.cluster_nodes)


def _all_isolated(context: StepContext, arguments: Mapping[str, Any]) -> tuple[tuple[str, ...], ...]:
    return tuple((node,) for node in context.cluster.topology.cluster_nodes)


def _two_nodes(context: StepContext, arguments: Mapping[str, Any]) -> tuple[tuple[str, ...], ...]:
    return (arguments["node"],), (arguments["other"],)


#: The heal step of all partitions.
_HEAL_STEPS = (StepText("the partition is healed"),)


@fault
@dataclass(frozen=True)
class Partition(_LostLinks):
    """Splits the nodes into ``groups`` that cannot reach each other in ``networks``."""

    groups: Annotated[tuple[tuple[str, ...], ...], Groups(NODE)]
    networks: Networks
    name: ClassVar[str] = "partition"
    samples: ClassVar[tuple[str, ...]] = (
        "groups={active}|{standby} networks={heartbeat-nets}",
        "groups={active}|{standby} networks={service-net}",
        "groups={active}|{standby},{third} networks={heartbeat-nets}",
        "groups={active}|{standby}|{third} networks={heartbeat-nets}",
        "groups={active}|{quorum-device} networks={management-net}",
        "groups={active}|{storage-host} networks={storage-net}",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the <networks> splits into <node:node> and the others", groups=_one_against_rest),
        StepText("the <networks> splits into two halves", groups=_halves),
        StepText("the <networks> falls apart, every node alone", groups=_all_isolated),
        StepText("<node:node> and <other:node> don't hear each other any more on the <networks>", groups=_two_nodes),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    def __post_init__(self) -> None:
        shapes.groups(self.groups)

    @property
    def targets(self) -> tuple[str, ...]:
        # All groups but the largest, which is expected to keep running.
        largest = max(self.groups, key=len)
        return tuple(node for group in self.groups if group is not largest for node in group)

    def links(self, topology: Topology) -> shapes.Links:
        return shapes.groups(self.groups)


@fault
@dataclass(frozen=True)
class OneWay(_LostLinks):
    """Drops a random ``percent`` of the frames that ``sender`` sends to ``receiver`` in ``networks``. The opposite
    direction still works.
    """

    sender: Node
    receiver: Annotated[Node, "must differ from the sender"]
    networks: Networks
    percent: Annotated[float, Percent(), "share of the frames"] = 100.0
    name: ClassVar[str] = "one-way"
    samples: ClassVar[tuple[str, ...]] = (
        "sender={active} receiver={standby} networks={heartbeat-nets}",
        "sender={active} receiver={storage-host} networks={storage-net}",
        "sender={active} receiver={real-server} networks={service-net}",
        "sender={active} receiver={standby} networks={heartbeat-nets} percent=20",
        "sender={active} receiver={standby} networks={heartbeat-nets} percent=80",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<sender> is not heard by <receiver> any more on the <networks>"),
        StepText("<percent> % of the packets from <sender> to <receiver> on the <networks> are lost"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    def __post_init__(self) -> None:
        shapes.one_way(self.sender, self.receiver)

    @property
    def targets(self) -> tuple[str, ...]:
        return (self.sender, self.receiver)

    def links(self, topology: Topology) -> shapes.Links:
        return shapes.one_way(self.sender, self.receiver)

    def _holders(self, topology: Topology) -> set[str]:
        return {self.receiver} if self.percent < 100 else super()._holders(topology)

    def effect(self, cluster: ClusterHandle) -> Effect:
        if self.percent == 100:
            return super().effect(cluster)
        links = self.links(cluster.topology)
        return cluster.backend.packet_filter.lossy_link(self._table, self.networks, links, self.percent)

    def impact(self, topology: Topology) -> Impact:
        # A link that loses at least half its frames counts as cut. A lower loss may cause an occasional token timeout.
        if self.percent >= packet_impacts.CUT_PERCENT:
            return super().impact(topology)
        links = frozenset((network, self.sender, self.receiver) for network in self.networks)
        return (
            Impact()
            if self.percent <= packet_impacts.TOLERATED_PERCENT
            else packet_impacts.links_unreliable(topology, links, self.percent)
        )


@fault
@dataclass(frozen=True)
class PartitionBridge(_LostLinks):
    """Splits the cluster into two halves that cannot reach each other in ``networks``, while ``node`` still reaches
    both. Needs at least three nodes.
    """

    node: Annotated[Node, "the node that reaches both halves"]
    networks: Networks
    name: ClassVar[str] = "partition-bridge"
    samples: ClassVar[tuple[str, ...]] = ("node={third} networks={heartbeat-nets}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the <networks> splits into two halves that both hear <node>"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    def links(self, topology: Topology) -> shapes.Links:
        return _links_or_fault_error(lambda: shapes.bridge(topology.cluster_nodes, self.node))


@fault
@dataclass(frozen=True)
class PartitionRing(_LostLinks):
    """Lets every node see a different majority of the cluster in ``networks`` (a ring of overlapping majorities). Needs
    at least four nodes.
    """

    networks: Networks
    name: ClassVar[str] = "partition-ring"
    samples: ClassVar[tuple[str, ...]] = ("networks={heartbeat-nets}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("every node hears a majority of its own on the <networks>"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    def links(self, topology: Topology) -> shapes.Links:
        return _links_or_fault_error(lambda: shapes.ring(topology.cluster_nodes))


def _links_or_fault_error(compute_links: Any) -> shapes.Links:
    try:
        return compute_links()
    except ValueError as error:
        raise FaultError(f"not in this cluster: {error}") from error
