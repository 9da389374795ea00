"""Unplugged cables and random packet loss, injected in the fabric (the virtual network between the machines)."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, MachineError, Timeout
from fenceline.core.wait import poll_until
from fenceline.faults.base import OnCluster, OnNode, fault
from fenceline.faults.claims import Claim, cable_claim
from fenceline.faults.network.bridge_rule import BridgeRule, table_of
from fenceline.faults.network.sampling_error import min_sample_size, tolerance_percent
from fenceline.faults.parameters import Network, Networks, Nodes, Percent, Seconds
from fenceline.faults.step_text import StepContext, StepText, all_members
from fenceline.guest.ping import ping_command
from fenceline.machines.network.packets import Drop, Packets
from fenceline.model import common_impacts, packet_impacts
from fenceline.model.addressing import address
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, cables and packet loss", "from outside, with rules on the switch ports", "the rules are deleted")

_MIN_PACKETS = 60  # the smallest sample from which a loss rate is measured
_COUNT_TIMEOUT_S = 20.0  # the longest time for counting packets
_LISTEN_S = 2.0  # after this time, extra traffic is generated if there is too little
_PING_INTERVAL_S = 0.002  # the shortest interval that iputils allows without flood mode


def running_in(cluster: ClusterHandle, network: str) -> list[str]:
    """Return the running machines that are connected to a network."""
    return [node for node in cluster.topology.nodes_in(network) if cluster.is_running(node)]


def _all_networks(context: StepContext, arguments: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(context.cluster.topology.networks_of(arguments["node"]))


@fault
@dataclass(frozen=True)
class NetworkCut(OnNode):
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
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the networks of <node> are restored"),
        StepText("the <networks> of <node> is restored"),
    )

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.cables_cut(topology, self.node, self.networks)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(cable_claim(self.node, network) for network in self.networks)

    def inject(self, cluster: ClusterHandle) -> None:
        for network in self.checked_networks(cluster):
            cluster.machine(self.node).link(network).down()

    def checked_networks(self, cluster: ClusterHandle) -> tuple[str, ...]:
        """Return the networks to cut, after checking that the node is connected to each.

        Raises:
            FaultError: If it is not.
        """
        cluster.machine(self.node)  # raises for an unknown node, and lists the known ones
        connected = cluster.topology.networks_of(self.node)
        for network in self.networks:
            if network not in connected:
                raise FaultError(
                    f"{self.node} is not connected to {network!r}; its networks are {', '.join(connected)}"
                )
        return self.networks

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        answering = [network for network in self.networks if cluster.fabric.answers_arp(self.node, network, 0.3)]
        if answering:
            raise FaultError(f"not confirmed: {self.node} still answers ARP on {', '.join(answering)}")
        return {"arp": "no answer for 300 ms"}

    def heal(self, cluster: ClusterHandle) -> None:
        self.plug_in(cluster, self)

    def plug_in(self, cluster: ClusterHandle, fault: Any) -> None:
        """Plug the cables back in, except those that another active fault also keeps unplugged.

        ``fault`` is the fault that is being healed: this one, or the ``CutOneByOne`` that contains it.
        """
        # Skip unknown names: injection refused them, so nothing was cut.
        connected = cluster.topology.networks_of(self.node) if self.node in cluster.topology.nodes else ()
        for network in self.networks:
            if network in connected and not cluster.faults.is_claimed_by_other(fault, cable_claim(self.node, network)):
                cluster.machine(self.node).link(network).up()

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self.confirm_plugged_in(cluster, self)

    def confirm_plugged_in(self, cluster: ClusterHandle, fault: Any) -> dict[str, Any]:
        """Return evidence that the cables are plugged in, except those that another active fault keeps unplugged.

        ``fault`` is the fault that is being healed: this one, or the ``CutOneByOne`` that contains it.

        Raises:
            FaultError: If a cable is still unplugged, or the node does not answer ARP.
        """
        topology = cluster.topology
        if self.node not in topology.nodes or not set(self.networks) <= set(topology.networks_of(self.node)):
            return {"links": "unchanged: the node or the network does not exist"}
        networks = [
            network
            for network in self.networks
            if not cluster.faults.is_claimed_by_other(fault, cable_claim(self.node, network))
        ]
        down = [network for network in networks if not cluster.machine(self.node).link(network).is_up()]
        if down:
            raise FaultError(f"the cables of {self.node} in {', '.join(down)} are still unplugged")
        if not cluster.is_running(self.node):
            return {"links": "up", "arp": f"{self.node} does not run"}
        # The node may be booting after it was fenced.
        silent = [
            network for network in networks if not cluster.fabric.answers_arp(self.node, network, cluster.boot_deadline)
        ]
        if silent and cluster.is_running(self.node):
            raise FaultError(f"{self.node} does not answer ARP on {', '.join(silent)}")
        still_claimed = [network for network in self.networks if network not in networks]
        # "left_out": the cables that stay unplugged for another fault.
        return {"links": "up", "arp": "answers", **({"left_out": still_claimed} if still_claimed else {})}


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
        return frozenset(claim for cut in self._cuts() for claim in cut.claims(topology))

    def _cuts(self) -> list[NetworkCut]:
        return [NetworkCut(node, self.networks) for node in self.nodes]

    def impact(self, topology: Topology) -> Impact:
        return reduce(or_, (cut.impact(topology) for cut in self._cuts()))

    def inject(self, cluster: ClusterHandle) -> None:
        for cut in self._cuts():
            cut.checked_networks(cluster)
        self._one_by_one(cluster, self._cuts(), lambda cut: cut.inject(cluster))

    def _one_by_one(self, cluster: ClusterHandle, cuts: list[NetworkCut], action: Callable[[NetworkCut], None]) -> None:
        for number, cut in enumerate(cuts):
            if number:
                cluster.clock.sleep(self.interval)
            action(cut)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        order = [
            event.node
            for event in cluster.log.events()
            if event.t_ns >= since_ns and event.kind == "link.down" and event.data["network"] == self.networks[0]
        ]
        return {"order": order, **{cut.node: cut.confirm(cluster, since_ns)["arp"] for cut in self._cuts()}}

    def heal(self, cluster: ClusterHandle) -> None:
        self._one_by_one(cluster, self._cuts()[::-1], lambda cut: cut.plug_in(cluster, self))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {cut.node: cut.confirm_plugged_in(cluster, self)["arp"] for cut in self._cuts()}


@fault
@dataclass(frozen=True)
class PacketDrop(BridgeRule, OnCluster):
    """Drops a random ``percent`` of the packets that machines send into ``network``. The step that ends in "as the
    cluster tolerates" uses the highest loss at which, by calculation, Corosync has at most a 0.5 % chance of splitting
    within 15 seconds.
    """

    network: Network
    percent: Annotated[float, Percent(), "share of the packets"]
    name: ClassVar[str] = "packet-drop"
    samples: ClassVar[tuple[str, ...]] = (
        "network={heartbeat-net} percent=1",
        "network={heartbeat-net} percent=10",
        "network={heartbeat-net} percent=50",
        "network={service-net} percent=1",
        "network={service-net} percent=10",
        "network={service-net} percent=50",
        "network={storage-net} percent=1",
        "network={storage-net} percent=10",
        "network={storage-net} percent=50",
        "network={management-net} percent=1",
        "network={management-net} percent=10",
        "network={management-net} percent=50",
    )
    # The step that ends in "as the cluster tolerates" is defined in ``fenceline.steps.actions``.
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<percent> % of the packets on the <network> are dropped"),
    )

    @property
    def _table(self) -> str:
        return table_of(self, "drop")

    def _packet_filter(self, topology: Topology) -> Packets:
        """Return the filter for the packets to drop. The default matches all."""
        return Packets()

    def impact(self, topology: Topology) -> Impact:
        return packet_impacts.packets_lost(topology, self.network, self.percent)

    def inject(self, cluster: ClusterHandle) -> None:
        topology, fabric = cluster.topology, cluster.fabric
        if self.network not in topology.networks:
            raise FaultError(f"no network {self.network!r}; there are {', '.join(topology.networks)}")
        interfaces = [(node, self.network) for node in topology.nodes_in(self.network)]
        # The probes must lose as many packets as any client's. A total loss in one direction already stops them all.
        hits_probes = topology.networks[self.network].role == "service" and self.percent < 100
        fabric.drop_packets(self._table, [Drop(self._packet_filter(topology), interfaces, hits_probes)], self.percent)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        total = dropped = 0

        def is_enough() -> bool:
            nonlocal total, dropped
            total, dropped = cluster.fabric.drop_counts(self._table)
            return total >= self._min_packets

        with contextlib.suppress(Timeout):
            poll_until(cluster.clock, is_enough, _LISTEN_S, "packets")
        projected_total = total * _COUNT_TIMEOUT_S / _LISTEN_S
        if projected_total < self._min_packets:
            self._make_traffic(cluster)
        poll_until(
            cluster.clock,
            is_enough,
            _COUNT_TIMEOUT_S - _LISTEN_S,
            "packets",
            lambda text, took: FaultError(
                f"not confirmed: only {total} packets on {self.network} in {_COUNT_TIMEOUT_S:g} s, {dropped} dropped"
            ),
        )
        measured_percent = 100 * dropped / total
        if abs(measured_percent - self.percent) > tolerance_percent(self.percent, total) + 0.5:
            raise FaultError(
                f"not confirmed: {measured_percent:.1f} % of {total} packets dropped, {self.percent:g} % wanted"
            )
        return {"packets": total, "dropped": dropped, "percent": round(measured_percent, 2)}

    @property
    def _min_packets(self) -> int:
        """The number of packets needed to measure the loss rate and distinguish it from zero."""
        return max(_MIN_PACKETS, min_sample_size(self.percent))

    def _make_traffic(self, cluster: ClusterHandle) -> None:
        """Generate traffic with ping. A management network is almost idle between two monitor operations."""
        running = running_in(cluster, self.network)
        if len(running) > 1:
            command = ping_command(
                str(address(cluster.topology, running[1], self.network)), self._min_packets, _PING_INTERVAL_S
            )
            with contextlib.suppress(MachineError):  # the existing traffic is still counted
                cluster.session(running[0]).run(command, within=_COUNT_TIMEOUT_S, check=False)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError(f"the drop rule on {self.network} is still there")
        return {"rule": "gone"}
