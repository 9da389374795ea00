"""Packet loss and rate limits (tbf), injected in the fabric (the virtual network between the machines).

See ``netem`` for other packet faults.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, OnNode, fault
from fenceline.faults.claims import Claim
from fenceline.faults.network.bridge_rule import DropsPackets
from fenceline.faults.parameters import Choice, Count, Network, Number, Percent
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts, packet_impacts
from fenceline.machines.network.packets import Packets, Shaping
from fenceline.model.impact import Impact
from fenceline.model.stack_protocols import ChoosesPort

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle, Effect
    from fenceline.model.topology import Topology
    from fenceline.model.topology_view import NetworkRole

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, packets", "from outside, in the network", "the queueing discipline or the rules are deleted")

#: A rate limit is confirmed by a flood. It lasts as long as _FLOOD_BYTES take at the limit, within the two bounds. The
#: flood must be short because it blocks heartbeats: a full second caused a token timeout.
_FLOOD_BYTES, _MIN_FLOOD_S, _MAX_FLOOD_S = 40_000, 0.25, 1.0
_FLOOD_ATTEMPTS = 3  # a busy host may fail to send fast enough


@dataclass(frozen=True)
class NodeTraffic(OnNode):
    """Base class of faults that add a queueing discipline for the interface of ``node`` in ``network``."""

    network: Annotated[Network, "a network of the node"]

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # An interface and its switch port can each have only one root discipline.
        return frozenset(
            {Claim(f"the queue of {self.node} in {self.network}", None if topology.has_fabric else self.node)}
        )

    def _check_connected(self, cluster: ClusterHandle) -> None:
        connected = cluster.topology.networks_of(self.node) if self.node in cluster.topology.nodes else ()
        if self.network not in connected:
            raise FaultError(
                f"{self.node} is not connected to {self.network!r}; its networks are {', '.join(connected)}"
            )


@fault
@dataclass(frozen=True)
class RateLimit(NodeTraffic):
    """Limits the traffic that ``node`` receives in ``network`` to ``kbit`` kbit/s. Excess packets are queued, and then
    dropped.
    """

    kbit: Annotated[float, Number(10, 20000, "kbit/s", above=True)] = 1000.0
    name: ClassVar[str] = "rate-limit"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} kbit=1000",
        "node={active} network={heartbeat-net} kbit=50",
        "node={active} network={storage-net} kbit=1000",
        "node={active} network={service-net} kbit=100",
    )
    needs: ClassVar[tuple[str, ...]] = ("program tc",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> receives at most <kbit> kbit/s on the <network>"),)

    def impact(self, topology: Topology) -> Impact:
        return packet_impacts.rate_limited(topology, self.network, self.node, self.kbit)

    def inject(self, cluster: ClusterHandle) -> None:
        self._check_connected(cluster)
        cluster.fabric.shape(self.node, self.network, Shaping(rate=self.kbit))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        allowed = self._bytes_per_s * self._flood_s
        sent, passed = self._flood(cluster)
        was_flooded = sent >= 1.5 * allowed
        was_limited = 0 < passed <= 1.2 * allowed + 10_000  # with a margin for the burst that tbf lets through
        if not (was_flooded and was_limited):
            raise FaultError(
                f"not confirmed: {passed} of {sent} bytes passed in {self._flood_s:.2g} s, at most {allowed:.0f} should"
            )
        return {"sent_bytes_s": round(sent / self._flood_s), "passed_bytes_s": round(passed / self._flood_s)}

    @property
    def _bytes_per_s(self) -> float:
        """The limit in bytes per second."""
        return self.kbit * 1000 / 8

    @property
    def _flood_s(self) -> float:
        return min(_MAX_FLOOD_S, max(_MIN_FLOOD_S, _FLOOD_BYTES / self._bytes_per_s))

    def _flood(self, cluster: ClusterHandle) -> tuple[int, int]:
        """Send at twice the limit for ``_flood_s`` seconds, and return the bytes sent and the bytes that passed."""
        rate = 2 * self._bytes_per_s + 10_000
        for _ in range(_FLOOD_ATTEMPTS):
            sent, passed = cluster.fabric.flood(
                self.node, self.network, rate, self._flood_s, size=min(1000, int(self._bytes_per_s / 4))
            )
            if sent >= 1.5 * self._bytes_per_s * self._flood_s:
                break
        return sent, passed

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.fabric.unshape(self.node, self.network, "tbf")

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        sent, passed = self._flood(cluster)
        if passed < 0.9 * sent:
            raise FaultError(f"{self.node} still receives only {passed} of {sent} bytes on {self.network}")
        return {"sent_bytes_s": round(sent / self._flood_s), "passed_bytes_s": round(passed / self._flood_s)}


#: Packet filters by protocol, with the IANA or default ports as (first, last) ranges. A stack may override its own
#: port.
PACKET_FILTERS = {
    "all": Packets(),
    "totem": Packets("udp", ((5404, 5408),)),
    "arp": Packets("arp"),
    "iscsi": Packets("tcp", ((3260, 3260),)),
    "nfs": Packets("tcp", ((2049, 2049),)),
    "ipmi": Packets("udp", ((623, 623),)),
    # Match the replies: only packets that machines send are dropped, and the requests come from the harness.
    "http": Packets("tcp", ((80, 80),), by_source_port=True),
    "drbd": Packets("tcp", ((7788, 7799),)),
    "vrrp": Packets("vrrp"),
    "heartbeat": Packets("udp", ((694, 694),)),
}


@fault
@dataclass(frozen=True)
class PacketDrop(DropsPackets, OnCluster):
    """Drops a random ``percent`` of the packets that machines send into ``network``, or only of those of one protocol
    (``kind``). The step that ends in "as the cluster tolerates" uses the highest loss at which, by calculation,
    Corosync has at most a 0.5 % chance of splitting within 15 seconds.
    """

    network: Network
    percent: Annotated[float, Percent(), "share of the packets"] = 100.0
    kind: Annotated[str, Choice(tuple(PACKET_FILTERS)), "the protocol"] = "all"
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
        "network={heartbeat-net} kind=totem percent=1",
        "network={heartbeat-net} kind=totem",
        "network={storage-net} kind=totem",
        "network={heartbeat-net} kind=heartbeat",
        "network={heartbeat-net} kind=vrrp",
        "network={service-net} kind=arp percent=10",
        "network={service-net} kind=arp",
        "network={storage-net} kind=iscsi",
        "network={storage-net} kind=nfs",
        "network={management-net} kind=ipmi",
        "network={management-net} kind=ipmi percent=10",
        "network={service-net} kind=http",
        "network={storage-net} kind=drbd",
    )
    # The step that ends in "as the cluster tolerates" is defined in ``fenceline.steps.actions``.
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<percent> % of the packets on the <network> are dropped"),
        StepText("the <kind:totem|arp|iscsi|nfs|ipmi|http|drbd|vrrp|heartbeat> packets on the <network> are dropped"),
    )
    needs: ClassVar[tuple[str, ...]] = ("packets {kind}",)

    def chaos_exclusion(self, topology: Topology) -> str | None:
        if self.kind == "all":
            return None
        if self.kind == topology.stack.packets:
            networks = topology.stack.heartbeat_networks(topology)
        else:
            roles: dict[str, NetworkRole] = {"arp": "service", "http": "service", "ipmi": "management"}
            networks = topology.networks_used_as(roles.get(self.kind, "storage"))
        return None if self.network in networks else "that network does not carry the protocol"

    def impact(self, topology: Topology) -> Impact:
        if self.kind == "all":
            return packet_impacts.packets_lost(topology, self.network, self.percent)
        return packet_impacts.traffic_lost(topology, self.network, self.kind, self.percent)

    def _packet_filter(self, topology: Topology) -> Packets:
        stack = topology.stack
        if self.kind == stack.packets and isinstance(stack, ChoosesPort):
            return replace(PACKET_FILTERS[self.kind], ports=((stack.packets_port, stack.packets_port),))
        return PACKET_FILTERS[self.kind]

    def effect(self, cluster: ClusterHandle) -> Effect:
        packets = self._packet_filter(cluster.topology)
        return cluster.backend.packet_filter.packets(self._table, self.network, packets, self.percent)


@fault
@dataclass(frozen=True)
class PacketSizeDrop(DropsPackets, OnCluster):
    """Silently drops the packets larger than ``size`` bytes that machines send into ``network``, like a path MTU black
    hole.
    """

    network: Network
    size: Annotated[
        int, Count(600, 1400, "bytes"), "largest packet that passes, including the IP header (Ethernet allows 1500)"
    ] = 1000
    name: ClassVar[str] = "packet-size-drop"
    samples: ClassVar[tuple[str, ...]] = (
        "network={heartbeat-net} size=1000",
        "network={storage-net} size=1000",
        "network={service-net} size=1000",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("packets of more than <size> bytes are lost on the <network>"),
    )

    @property
    def _table(self) -> str:
        return f"fl_size_{self.network.replace('-', '_')}"

    def effect(self, cluster: ClusterHandle) -> Effect:
        return cluster.backend.packet_filter.large_packets(self._table, self.network, self.size)

    def impact(self, topology: Topology) -> Impact:
        # Corosync cannot form a membership without large packets, disks cannot be read or written, and the connections
        # of a replicated database stall sooner or later. Other traffic, including that of clients and fence devices,
        # uses small packets. The exception is NFS clients.
        if topology.stack.replicates and self.network in common_impacts.heartbeat_networks(topology):
            return packet_impacts.packets_lost(topology, self.network, packet_impacts.CUT_PERCENT)
        affected_roles = ("heartbeat", "storage") if topology.stack.on_corosync else ("storage",)
        if self.network not in topology.networks or topology.networks[self.network].role not in affected_roles:
            return Impact(
                stopped=frozenset(
                    name
                    for name, service in topology.services.items()
                    if service.client and self.network in topology.networks_with("service")
                )
            )
        return common_impacts.links_lost(topology, common_impacts.links_of(topology, self.network))
