"""Firewall rules inside a guest (nftables), as an administrator or an update might add them."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, ClassVar

from fenceline.faults.base import OnNode, fault
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.network.bridge_rule import DropsPackets, table_of
from fenceline.faults.parameters import Choice, Networks, Nodes, Service
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle, Effect
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, firewalls", "inside the guest, with nftables", "the rules are deleted; a reboot does the same")


@dataclass(frozen=True)
class _FirewallFault(DropsPackets, OnNode):
    """Base class of faults that add rules to the node's own firewall."""

    # Debian's User-Mode Linux kernel can only filter bridges. With this requirement, a scenario that needs such a fault
    # is refused before it starts.
    needs: ClassVar[tuple[str, ...]] = ("guest module nft_reject_ipv4",)

    @property
    def _table(self) -> str:
        return table_of(self, "firewall")

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the rules {self._table}", self.node)})

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return self.targets if topology.has_fabric else ()

    def incompatibility(self, topology: Topology) -> str | None:
        ipv6 = [name for name in getattr(self, "networks", topology.networks) if topology.networks[name].subnet6]
        return f"its rules are for IPv4, and the network {ipv6[0]!r} has IPv6" if ipv6 and topology.has_fabric else None


def peers_in(topology: Topology, network: str, node: str, peers: Sequence[str]) -> list[str]:
    """Return the ``peers`` of ``node`` that are connected to ``network``. "*" stands for all."""
    return [other for other in topology.nodes_in(network) if other != node and ("*" in peers or other in peers)]


@fault
@dataclass(frozen=True)
class Firewall(_FirewallFault):
    """Makes the firewall of ``node`` block traffic from or to ``peers`` in ``networks``. The link stays up, and ARP and
    SSH still pass.
    """

    networks: Annotated[Networks, "networks of the node"]
    peers: Annotated[Nodes, "the other machines (* for all, including clients)"] = ("*",)
    way: Annotated[str, Choice(("in", "out")), "direction of the blocked traffic"] = "in"
    answer: Annotated[str, Choice(("drop", "reject")), "reject notifies the sender, drop does not"] = "drop"
    name: ClassVar[str] = "firewall"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} networks={heartbeat-nets}",
        "node={active} networks={heartbeat-nets} way=out",
        "node={active} networks={heartbeat-nets} peers={standby}",
        "node={active} networks={service-net}",
        "node={active} networks={storage-net}",
        "node={active} networks={management-net}",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> drops what comes from the <networks>"),
        StepText("the firewall of <node> rejects what comes from the <networks>", answer="reject"),
        StepText("the firewall of <node> drops what goes to the <networks>", way="out"),
        StepText("the firewall of <node> drops what comes from <peers> on the <networks>"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the firewall of <node> is open again"),)

    def chaos_exclusion(self, topology: Topology) -> str | None:
        if self.node in self.peers:
            return "a node is not its own peer"
        blocks_clients = "*" in self.peers and set(self.networks) & set(topology.networks_used_as("service"))
        return "the link is up and the service runs, so most clusters cannot detect it" if blocks_clients else None

    def impact(self, topology: Topology) -> Impact:
        connected = topology.networks_of(self.node) if self.node in topology.nodes else ()
        networks = [network for network in self.networks if network in connected]
        links = frozenset(
            (network, other, self.node) if self.way == "in" else (network, self.node, other)
            for network in networks
            for other in peers_in(topology, network, self.node, self.peers)
        )
        impact = common_impacts.links_lost(topology, links)
        if "*" in self.peers and networks:
            return impact | common_impacts.external_access_lost(topology, self.node, networks)
        return impact

    def effect(self, cluster: ClusterHandle) -> Effect:
        return cluster.backend.packet_filter.firewall(
            self.node, self._table, self.networks, self.peers, self.way == "in", self.answer == "reject"
        )


@fault
@dataclass(frozen=True)
class PortBlocked(_FirewallFault):
    """Makes the firewall of ``node`` drop or reject traffic from other machines to the port of ``service``. Local
    connections, including the cluster's monitor operations, still work.
    """

    service: Annotated[Service, "the service whose port is blocked"]
    answer: Annotated[str, Choice(("drop", "reject")), "reject notifies the sender, drop does not"] = "drop"
    name: ClassVar[str] = "port-shut"
    samples: ClassVar[tuple[str, ...]] = ("node={active} service={service}", "node={standby} service={service}")
    not_in_chaos: ClassVar[str] = "a cluster monitors its services locally, so it cannot detect this fault"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> drops what is sent to the port of <service>"),
        StepText("the firewall of <node> rejects what is sent to the port of <service>", answer="reject"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the firewall of <node> lets the port of <service> through again"),
    )

    def impact(self, topology: Topology) -> Impact:
        return Impact(ineligible_for=frozenset({(self.service, self.node)}))

    def effect(self, cluster: ClusterHandle) -> Effect:
        return cluster.backend.packet_filter.port(self.node, self._table, self.service, self.answer == "reject")
