"""Faults of packets made in the fabric: too slow (tbf), one kind dropped. What netem does is in ``netem``."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import OnCluster, OnNode, fault
from fenceline.faults.bridge_rule import BridgeRule
from fenceline.faults.claims import Claim
from fenceline.faults.network import PacketDrop, running_in
from fenceline.faults.parameters import Choice, Count, Network, Number, Percent
from fenceline.faults.step_text import StepText
from fenceline.guest.ping import parse_ping, ping_command
from fenceline.machines.network.packets import Drop, Packets, Shaping
from fenceline.model import packet_impacts
from fenceline.model.addressing import address
from fenceline.model.impact import Impact
from fenceline.stacks.capabilities import missing_capabilities_reason

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = ("Network, packets", "outside: in the fabric", "the queueing discipline or the rules are deleted")

#: A card is sent more than it may receive for as long as so many bytes take, and for so many s at least and at most.
#: Meanwhile hardly a heartbeat passes: on a line that is fast enough for them, a whole second of it cost the token.
_FLOOD_BYTES, _FLOOD_LEAST, _FLOOD = 40_000, 0.25, 1.0
_FLOODS = 3  # times that it is tried: a busy host may keep us from sending that much
_ARP_WITHIN = 0.5  # s that an answer to ARP may take


@dataclass(frozen=True)
class NodeTraffic(OnNode):
    """A queueing discipline on ``node``'s card in ``network``."""

    network: Annotated[Network, "that the node is plugged into"]
    _discipline: ClassVar[str]

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # a card and its port have one discipline each
        return frozenset({Claim(f"the queue of {self.node} in {self.network}")})

    def _check_plugged(self, cluster: ClusterHandle) -> None:
        plugged = cluster.topology.networks_of(self.node) if self.node in cluster.topology.nodes else ()
        if self.network not in plugged:
            raise FaultError(f"{self.node} is not plugged into {self.network!r}; it is into {', '.join(plugged)}")

    def _is_shaped(self, cluster: ClusterHandle) -> bool:
        """Whether the discipline is on the switch's port."""
        return cluster.fabric.is_shaped(self.node, self.network, self._discipline)


@fault
@dataclass(frozen=True)
class RateLimit(NodeTraffic):
    """``node`` receives at most ``kbit`` kbit/s in ``network``; what is more waits, and is then dropped."""

    kbit: Annotated[float, Number(10, 20000, "kbit/s", above=True)] = 1000.0
    name: ClassVar[str] = "rate-limit"
    _discipline: ClassVar[str] = "tbf"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} kbit=1000",
        "node={active} network={heartbeat-net} kbit=50",
        "node={active} network={storage-net} kbit=1000",
        "node={active} network={service-net} kbit=100",
    )
    needs: ClassVar[tuple[str, ...]] = ("program tc",)
    says: ClassVar[tuple[StepText, ...]] = (StepText("<node> receives at most <kbit> kbit/s on the <network>"),)

    def costs(self, topology: Topology) -> Impact:
        return packet_impacts.rate_limited(topology, self.network, self.node, self.kbit)

    def inject(self, cluster: ClusterHandle) -> None:
        self._check_plugged(cluster)
        cluster.fabric.shape(self.node, self.network, Shaping(rate=self.kbit))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        allowed = self._rate * self._flood_s
        sent, passed = self._flood(cluster)
        if sent < 1.5 * allowed or passed > 1.2 * allowed + 10_000 or not passed:
            raise FaultError(f"not confirmed: {passed} of {sent} bytes passed in {self._flood_s:.2g} s, at most "
                             f"{allowed:.0f} should")
        return {"sent_bytes_s": round(sent / self._flood_s), "passed_bytes_s": round(passed / self._flood_s)}

    @property
    def _rate(self) -> float:
        """In bytes/s."""
        return self.kbit * 1000 / 8

    @property
    def _flood_s(self) -> float:
        return min(_FLOOD, max(_FLOOD_LEAST, _FLOOD_BYTES / self._rate))

    def _flood(self, cluster: ClusterHandle) -> tuple[int, int]:
        """The bytes that were sent within ``_flood_s``, twice as many as may pass, and those that passed."""
        rate = 2 * self._rate + 10_000
        for _ in range(_FLOODS):
            sent, passed = cluster.fabric.flood(self.node, self.network, rate, self._flood_s,
                                                size=min(1000, int(self._rate / 4)))
            if sent >= 1.5 * self._rate * self._flood_s:
                break
        return sent, passed

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.fabric.unshape(self.node, self.network, self._discipline)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        sent, passed = self._flood(cluster)
        if passed < 0.9 * sent:
            raise FaultError(f"{self.node} still receives {passed} of {sent} bytes only on {self.network}")
        return {"sent_bytes_s": round(sent / self._flood_s), "passed_bytes_s": round(passed / self._flood_s)}


#: Kinds of packets. Port numbers as registered with IANA or by default, unless the stack has another.
KINDS = {
    "totem": Packets("udp", ((5404, 5408),)),
    "arp": Packets("arp"),
    "iscsi": Packets("tcp", ((3260, 3260),)),
    "nfs": Packets("tcp", ((2049, 2049),)),
    "ipmi": Packets("udp", ((623, 623),)),
    "http": Packets("tcp", ((80, 80),), sender=True),  # the answers: our clients are no machines
    "drbd": Packets("tcp", ((7788, 7799),)),
    "vrrp": Packets("vrrp"),
    "heartbeat": Packets("udp", ((694, 694),)),
}


@fault
@dataclass(frozen=True)
class PacketKindDrop(PacketDrop):
    """``percent`` of the packets of one ``kind`` that machines send into ``network`` are dropped; no others."""

    percent: Annotated[float, Percent(), "of the packets"] = 100.0
    kind: Annotated[str, Choice(tuple(KINDS))] = "totem"
    name: ClassVar[str] = "packet-kind-drop"
    samples: ClassVar[tuple[str, ...]] = (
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
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the <kind:totem|arp|iscsi|nfs|ipmi|http|drbd|vrrp|heartbeat> packets on the <network> are dropped"),
    )
    needs: ClassVar[tuple[str, ...]] = ("packets {kind}",)

    def costs(self, topology: Topology) -> Impact:
        return packet_impacts.traffic_lost(topology, self.network, self.kind, self.percent)

    def _match(self, topology: Topology) -> Packets:
        stack = topology.stack
        if self.kind == stack.packets and stack.packets_port is not None:
            return replace(KINDS[self.kind], ports=((stack.packets_port, stack.packets_port),))
        return KINDS[self.kind]

    def inject(self, cluster: ClusterHandle) -> None:
        why = missing_capabilities_reason(cluster.topology, [f"packets {self.kind}"])
        if why:
            raise FaultError(why)
        super().inject(cluster)

    @property
    def _enough(self) -> int:
        # where all is dropped the senders soon fall silent
        return 5 if self.percent == 100 else super()._enough

    def _make_traffic(self, cluster: ClusterHandle) -> None:
        """Pings are of none of the kinds."""

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if self.kind == "arp":
            self._provoke_arp(cluster)
        return super().confirm(cluster, since_ns)

    def _provoke_arp(self, cluster: ClusterHandle) -> None:
        # neighbours that know each other ask seldom: asked by us, they answer
        for node in cluster.topology.nodes:
            if self.network in cluster.topology.networks_of(node):
                try:
                    heard = cluster.fabric.answers_arp(node, self.network, _ARP_WITHIN)
                except FencelineError as error:
                    raise FaultError(f"not confirmed: {error.message}") from error
                if heard and self.percent == 100:
                    raise FaultError(f"not confirmed: {node} still answers ARP on {self.network}")


@fault
@dataclass(frozen=True)
class PacketSizeDrop(BridgeRule, OnCluster):
    """Packets of more than ``size`` bytes that machines send into ``network`` are lost without a word, and smaller ones
    are not: a hole in the path's MTU."""

    network: Network
    size: Annotated[int, Count(600, 1400, "bytes"), "with the IP header (a path of Ethernet takes 1500)"] = 1000
    name: ClassVar[str] = "packet-size-drop"
    samples: ClassVar[tuple[str, ...]] = (
        "network={heartbeat-net} size=1000",
        "network={storage-net} size=1000",
        "network={service-net} size=1000",
    )
    says: ClassVar[tuple[StepText, ...]] = (StepText("packets of more than <size> bytes are lost on the <network>"),)

    @property
    def _table(self) -> str:
        return f"fl_size_{self.network.replace('-', '_')}"

    def inject(self, cluster: ClusterHandle) -> None:
        if self.network not in cluster.topology.networks:
            raise FaultError(f"no network {self.network!r}; there are {', '.join(cluster.topology.networks)}")
        cards = [(node, self.network) for node in cluster.topology.nodes_in(self.network)]
        cluster.fabric.drop_packets(self._table, [Drop(Packets(above=self.size), cards)])

    def _pings(self, cluster: ClusterHandle) -> tuple[str, int, int]:
        """Who was asked by whom, and how many small and big packets came back."""
        running = running_in(cluster, self.network)
        if len(running) < 2:
            raise FaultError(f"not confirmed: nobody else runs on {self.network} that could be asked")
        asks, asked = running[:2]
        came = []
        # ICMP's and IP's headers are 28 bytes; not to be cut in pieces
        for size in (56, self.size - 28 + 72):
            command = [*ping_command(str(address(cluster.topology, asked, self.network)), 5, 0.2), "-M", "do", "-s",
                       str(size)]
            try:
                came.append(parse_ping(cluster.session(asks).run(command, within=30, check=False).out).received)
            except ValueError as error:
                raise FaultError(f"not confirmed: {error}") from error
        return f"{asks} pinged {asked}", *came

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        who, small, big = self._pings(cluster)
        if not small or big:
            raise FaultError(f"not confirmed: {who}: of 5 small packets {small} came back, of 5 big ones {big}")
        return {"pings": who, "small": f"{small} of 5", "big": f"{big} of 5"}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError(f"the rule on {self.network} is still there")
        return {"rule": "gone"}

    def costs(self, topology: Topology) -> Impact:
        # Corosync's members whose big packets are lost form no membership, and nobody reads or writes a disk behind the
        # hole; the questions and answers of clients and fencing devices are small, and so is all that others say, but
        # for who reads and writes files by NFS
        big = ("heartbeat", "storage") if topology.stack.on_corosync else ("storage",)
        if self.network not in topology.networks or topology.networks[self.network].role not in big:
            return Impact(stopped=frozenset(name for name, service in topology.services.items() if service.client
                                          and self.network in topology.networks_with("service")))
        return common_impacts.links_lost(topology, common_impacts.links_of(topology, self.network))
