"""Network partitions, injected with rules between the switch ports of the fabric (the machines' virtual network).

A link is one direction of the path between two machines. The module ``shapes`` computes which links a partition loses.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.core.wait import Deadline
from fenceline.faults.base import OnCluster, fault
from fenceline.faults.network import shapes
from fenceline.faults.network.bridge_rule import BridgeRule, table_of
from fenceline.faults.network.sampling_error import tolerance_percent
from fenceline.faults.parameters import NODE, Groups, Networks, Node, Percent
from fenceline.faults.step_text import StepContext, StepText
from fenceline.machines.network.measurement import Watch
from fenceline.model import common_impacts, packet_impacts
from fenceline.model.addressing import address
from fenceline.model.impact import Impact
from fenceline.model.topology_fields import LinkQuality

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, partitions", "from outside, with rules between the switch ports", "the rules are deleted")

_COUNT_WINDOW_S = 0.6  # time for counting frames; a totem token passes every few ms
_GENERATED_TRAFFIC_WINDOW_S = 2.5  # the same with generated traffic; Linux repeats an ARP request after 1 s
_LOSS_RATE_TIMEOUT_S = 30.0  # time to collect enough frames to measure a loss rate
_MIN_SENT, _MIN_LOST = 60, 5  # frames that must be sent, and expected to be lost, before a loss rate is measured


@dataclass(frozen=True)
class _LostLinks(BridgeRule, OnCluster):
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

    @property
    def _percent(self) -> float:
        """The percentage of frames that the links lose."""
        return 100.0

    def _links_by_network(self, cluster: ClusterHandle) -> list[tuple[str, str, str]]:
        """Return (network, sender, receiver) for every lost link."""
        topology, links = cluster.topology, []
        for network in self.networks:
            if network not in topology.networks:
                raise FaultError(f"no network {network!r}; there are {', '.join(topology.networks)}")
            for sender, receiver in sorted(self.links(topology)):
                for node in (sender, receiver):
                    if node not in topology.nodes:
                        raise FaultError(f"no node {node!r}; there are {', '.join(topology.nodes)}")
                    if network not in topology.networks_of(node):
                        raise FaultError(f"{node} is not connected to {network!r}")
                links.append((network, sender, receiver))
        return links

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.fabric.drop_frames(self._table, self._links_by_network(cluster), self._percent)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        """Count the frames sent and received between running machines.

        For a machine that is off, only the existence of the rule can be checked. The result lists it under "silent".
        """
        all_links = self._links_by_network(cluster)
        off = sorted({node for _, *nodes in all_links for node in nodes if not cluster.is_running(node)})
        if off and not self._has_rules(cluster):
            raise FaultError("not confirmed: the rule that drops the frames is not there")
        links = [
            (network, sender, receiver) for network, sender, receiver in all_links if not {sender, receiver} & set(off)
        ]
        if not links:
            return {"rule": "there", "silent": off}
        # Wait for frames that passed the switch before the rule was added. No event reports their arrival.
        qualities = [cluster.topology.networks[network].link_quality or LinkQuality() for network, _, _ in links]
        cluster.clock.sleep(2 * max(quality.latency + quality.jitter for quality in qualities))
        sent, received = self._count_frames(cluster, links, _COUNT_WINDOW_S)
        if not all(sent):
            idle = {(sender, receiver) for (_, sender, receiver), count in zip(links, sent, strict=True) if not count}

            def generate_traffic() -> None:
                for sender, receiver in sorted(idle):
                    self._generate_traffic(cluster, sender, receiver)

            more_sent, more_received = self._count_frames(cluster, links, _GENERATED_TRAFFIC_WINDOW_S, generate_traffic)
            sent = [first + second for first, second in zip(sent, more_sent, strict=True)]
            received = [first + second for first, second in zip(received, more_received, strict=True)]
        for (network, sender, receiver), sent_count, received_count in zip(links, sent, received, strict=True):
            if received_count:
                raise FaultError(
                    f"not confirmed: {receiver} still receives frames from {sender} on {network} ({received_count})"
                )
            if not sent_count:
                raise FaultError(
                    f"not confirmed: {sender} sent no frames to {receiver} on {network}, so none could be lost"
                )
        evidence = {"links": len(links), "frames_sent": sum(sent), "frames_heard": sum(received)}
        return evidence | {"silent": off} if off else evidence

    def _count_frames(
        self,
        cluster: ClusterHandle,
        links: Sequence[tuple[str, str, str]],
        window_s: float,
        generate_traffic: Callable[[], None] | None = None,
    ) -> tuple[list[int], list[int]]:
        """Count frames for ``window_s`` seconds, and return the numbers sent and received on each link.

        Broadcasts count as sent, because a sender first looks up an unknown receiver by broadcast.
        """
        fabric = cluster.fabric
        watches = [
            Watch(fabric.tap(receiver, network), fabric.mac(sender, network)) for network, sender, receiver in links
        ]
        watches += [
            Watch(fabric.tap(sender, network), fabric.mac(sender, network), fabric.mac(receiver, network))
            for network, sender, receiver in links
        ]
        counts = fabric.count_frames(watches, window_s, generate_traffic)
        return counts[len(links) :], counts[: len(links)]

    def _generate_traffic(self, cluster: ClusterHandle, sender: str, receiver: str) -> None:
        """Make ``sender`` send packets to ``receiver`` for 2 s, because the network may be idle."""
        send_commands = "".join(
            f"echo fenceline >/dev/udp/{address(cluster.topology, receiver, network)}/9; " for network in self.networks
        )  # port 9: discard
        cluster.session(sender).run(
            [
                "bash",
                "-c",
                f"(for i in 1 2 3 4 5 6 7 8 9 10; do {send_commands} sleep 0.2; done) </dev/null >/dev/null 2>&1 &",
            ],
            within=10,
        )

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError("the rule that drops the frames is still there")
        # A node may be booting after it was fenced, so keep trying.
        deadline = Deadline(cluster.clock, cluster.boot_deadline)
        while True:
            links = [
                link for link in self._links_by_network(cluster) if all(cluster.is_running(node) for node in link[1:])
            ]
            for sender, receiver in sorted({link[1:] for link in links}):
                with contextlib.suppress(FencelineError):  # it is still booting
                    self._generate_traffic(cluster, sender, receiver)
            _, received = self._count_frames(cluster, links, _COUNT_WINDOW_S)
            dead_links = [link for link, count in zip(links, received, strict=True) if not count]
            if not dead_links:
                return {"rule": "gone", "links": len(links), "frames_heard": sum(received)}
            if deadline.has_passed:
                raise FaultError(
                    ", ".join(
                        f"{receiver} receives nothing from {sender} on {network}"
                        for network, sender, receiver in dead_links
                    )
                )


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
    """Drops everything that ``sender`` sends to ``receiver`` in ``networks``. The opposite direction still works."""

    sender: Node
    receiver: Annotated[Node, "must differ from the sender"]
    networks: Networks
    name: ClassVar[str] = "one-way"
    samples: ClassVar[tuple[str, ...]] = (
        "sender={active} receiver={standby} networks={heartbeat-nets}",
        "sender={active} receiver={storage-host} networks={storage-net}",
        "sender={active} receiver={real-server} networks={service-net}",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<sender> is not heard by <receiver> any more on the <networks>"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    def __post_init__(self) -> None:
        shapes.one_way(self.sender, self.receiver)

    @property
    def targets(self) -> tuple[str, ...]:
        return (self.sender, self.receiver)

    def links(self, topology: Topology) -> shapes.Links:
        return shapes.one_way(self.sender, self.receiver)


@fault
@dataclass(frozen=True)
class LinkLoss(OneWay):
    """Drops a random ``percent`` of the frames that ``sender`` sends to ``receiver`` in ``networks``. Other links are
    not affected.
    """

    percent: Annotated[float, Percent(), "share of the frames"] = 50.0
    name: ClassVar[str] = "link-loss"
    samples: ClassVar[tuple[str, ...]] = (
        "sender={active} receiver={standby} networks={heartbeat-nets} percent=20",
        "sender={active} receiver={standby} networks={heartbeat-nets} percent=80",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<percent> % of the packets from <sender> to <receiver> on the <networks> are lost"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    @property
    def _percent(self) -> float:
        return self.percent

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        links, sent, received = self._links_by_network(cluster), 0, 0
        deadline = Deadline(cluster.clock, _LOSS_RATE_TIMEOUT_S)
        while sent * self.percent / 100 < _MIN_LOST or sent < _MIN_SENT:
            if deadline.has_passed:
                raise FaultError(
                    f"not confirmed: {self.sender} sent {self.receiver} only {sent} frames in "
                    f"{_LOSS_RATE_TIMEOUT_S:g} s"
                )
            sent_counts, received_counts = self._count_frames(
                cluster,
                links,
                _GENERATED_TRAFFIC_WINDOW_S,
                lambda: self._generate_traffic(cluster, self.sender, self.receiver),
            )
            sent, received = sent + sum(sent_counts), received + sum(received_counts)
        lost_percent = max(0.0, 100 * (1 - received / sent))  # frames sent just before counting may arrive during it
        if abs(lost_percent - self.percent) > tolerance_percent(self.percent, sent) + 1:
            raise FaultError(
                f"not confirmed: {lost_percent:.1f} % of {sent} frames from {self.sender} to {self.receiver} were "
                f"lost, {self.percent:g} % wanted"
            )
        return {"frames_sent": sent, "frames_heard": received, "lost_percent": round(lost_percent, 2)}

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
