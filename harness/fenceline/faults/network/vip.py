"""Faults of a service's virtual IP address (VIP), the address that moves with the service from node to node.

A node that takes over a VIP announces it with gratuitous ARP, so that clients update their ARP caches. ``VipConflict``
lets a foreign host, one that is not part of the cluster, claim the same address. ``GratuitousArpDrop`` drops the
announcements. Both act in the fabric, the virtual network between the machines. ``VipRemoved`` acts in the guest.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.background import start_worker, stop_worker, worker_of
from fenceline.faults.base import OnCluster, OnNode, fault, wait_for_event
from fenceline.faults.claims import Claim, OneShot
from fenceline.faults.network.bridge_rule import BridgeRule
from fenceline.faults.node import recheck_script
from fenceline.faults.parameters import Service
from fenceline.faults.step_text import StepText, serving_node
from fenceline.impacts.common_impacts import services_slowed
from fenceline.machines.network.measurement import Watch
from fenceline.machines.network.packets import Drop, Packets
from fenceline.model.addressing import device, vip_with_prefix
from fenceline.model.event import Address, ArpSeen, is_event
from fenceline.model.impact import Impact
from fenceline.stacks.attached import AttachedStack

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network service", "in the network, or with ip addr", "the foreign host is removed, or the rules are deleted")

#: The MAC address of the foreign host. It is locally administered, and the harness never gives it to a machine.
FOREIGN_MAC = "02:fe:0b:ad:ca:fe"
_BROADCAST_MAC = "ff:ff:ff:ff:ff:ff"
_ARP_REQUEST = 1  # the opcode "who-has"
_ANNOUNCE_INTERVAL_S = 1.0  # time between two gratuitous ARPs of the foreign host
_RECEIVE_TIMEOUT_S = 0.1  # time that the foreign host waits for an ARP request in each iteration
_GARP_WINDOW_S = 2.5  # time for counting gratuitous ARPs; an owner sends three, one second apart
_ARP_REFRESH_S = 2.0  # lifetime of an entry in the clients' ARP cache (see machines/network/fabric.py)


@dataclass(frozen=True)
class _VipFault(OnCluster):
    """Base class of faults that affect the VIP of ``service``."""

    service: Annotated[Service, "must have a VIP"]

    def incompatibility(self, topology: Topology) -> str | None:
        vip = topology.services[self.service].vip
        return f"it works with ARP, and {vip.address} is an IPv6 address" if vip and vip.address.version == 6 else None

    def _vip_and_network(self, cluster: ClusterHandle) -> tuple[str, str]:
        """Return the VIP and the name of its network."""
        settings = cluster.topology.services.get(self.service)
        if settings is None or settings.vip is None:
            raise FaultError(f"no service {self.service!r} with an address in {cluster.topology.name}")
        for network in cluster.topology.networks_with("service"):
            if any(settings.vip.address in subnet for subnet in cluster.topology.networks[network].subnets):
                return str(settings.vip.address), network
        raise FaultError(f"{settings.vip.address} is in no service network")


@fault
@dataclass(frozen=True)
class VipConflict(_VipFault):
    """Adds a foreign host to the service network that answers ARP for the VIP of ``service`` and announces it every
    second (an address conflict).
    """

    name: ClassVar[str] = "vip-stranger"
    not_in_chaos: ClassVar[str] = "it makes a second owner of the VIP, whatever the cluster does"
    # Example parameters (see fenceline.faults.samples). "?address" limits the sample to services with a VIP.
    samples: ClassVar[tuple[str, ...]] = ("service={service} ?address",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("a foreign host answers for the VIP of <service>"),)

    def impact(self, topology: Topology) -> Impact:
        # The service counts as unreachable: clients use the MAC address that was announced last, and the cluster cannot
        # change that.
        return Impact(stopped=frozenset({self.service}))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the foreign host with the VIP of {self.service}")})

    def _switch_port_name(self, topology: Topology) -> str:
        """Return the name of the switch port that the foreign host is plugged into. Each service has its own."""
        number = list(topology.services).index(self.service) if self.service in topology.services else ""
        return f"stranger{number}"

    def inject(self, cluster: ClusterHandle) -> None:
        """Simulate the foreign host: a background thread sends and receives raw frames on an extra switch port."""
        from scapy.layers.l2 import ARP, Ether  # imported here because it takes 0.4 s

        vip, network = self._vip_and_network(cluster)
        port = cluster.fabric.plug_in(self._switch_port_name(cluster.topology), network)

        def arp_reply(to_mac: str, to_ip: str) -> bytes:
            """Return a frame which says that the VIP is at the foreign host's MAC address."""
            return bytes(
                Ether(dst=to_mac, src=FOREIGN_MAC)
                / ARP(op="is-at", hwsrc=FOREIGN_MAC, psrc=vip, hwdst=to_mac, pdst=to_ip)
            )

        gratuitous_arp = arp_reply(_BROADCAST_MAC, vip)
        next_announcement_s = 0.0

        def announce_and_answer() -> None:
            nonlocal next_announcement_s
            if cluster.clock.now() >= next_announcement_s:
                port.send(gratuitous_arp)
                next_announcement_s = cluster.clock.now() + _ANNOUNCE_INTERVAL_S
            frame = port.receive(_RECEIVE_TIMEOUT_S)
            if frame is None:
                return
            request = Ether(frame)
            asks_for_vip = ARP in request and request[ARP].op == _ARP_REQUEST and request[ARP].pdst == vip
            if asks_for_vip and request.src != FOREIGN_MAC:
                port.send(arp_reply(request.src, request[ARP].psrc))

        start_worker(cluster, self, announce_and_answer, pause_s=0.0)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        vip, _ = self._vip_and_network(cluster)

        def is_foreign_arp(event: Any) -> bool:
            return isinstance(event, ArpSeen) and event.ip == vip and event.mac == FOREIGN_MAC

        waited = wait_for_event(cluster, is_foreign_arp, 5, f"a foreign host to claim {vip} by ARP", since_ns)
        return {"mac": FOREIGN_MAC, "claimed_after_s": round(waited, 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        try:
            stop_worker(cluster, self)
        finally:
            cluster.fabric.unplug(self._switch_port_name(cluster.topology))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        is_plugged_in = cluster.fabric.is_plugged(self._switch_port_name(cluster.topology))
        if worker_of(cluster, self) is not None or is_plugged_in:
            raise FaultError("the foreign host is still connected")
        return {"stranger": "gone"}  # the event log calls the foreign host "stranger"


@fault
@dataclass(frozen=True)
class VipRemoved(OneShot, OnNode):
    """Removes the VIP of ``service`` from the interface of ``node``, as a network manager may do."""

    service: Annotated[Service, "must have a VIP"]
    name: ClassVar[str] = "vip-removed"
    on_serving_node: ClassVar[bool | None] = True
    needs: ClassVar[tuple[str, ...]] = ("address {service}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the VIP of <service> is removed from its interface", node=serving_node),
    )

    def impact(self, topology: Topology) -> Impact:
        return Impact(disturbed=frozenset({self.service}))

    def inject(self, cluster: ClusterHandle) -> None:
        topology = cluster.topology
        vip = topology.services[self.service].required_vip.address
        command: str | list[str] = f'set -- $(ip -o addr show to {vip}); [ $# -gt 3 ] && ip addr del "$4" dev "$2"'
        if topology.has_fabric:  # we chose the prefix and the interface
            interface = device(topology, self.node, topology.networks_with("service")[0])
            command = ["ip", "addr", "del", vip_with_prefix(topology, vip), "dev", interface]
        if not cluster.session(self.node).run(command, within=20, check=False).ok:
            raise FaultError(
                f"{self.node} does not have {vip_with_prefix(topology, vip) if topology.has_fabric else vip}"
            )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        vip = str(cluster.topology.services[self.service].required_vip.address)
        is_removal = is_event(Address, self.node, ip=vip, present=False)
        return {"after_s": round(wait_for_event(cluster, is_removal, 5, f"{self.node} to lose {vip}", since_ns), 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        """Leave it to the cluster to restore the address."""
        cluster.backend.undo.recheck(cluster, self, self.node, self.service)

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        return {self.node: recheck_script(stack, self.service, self.node)}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"healed_by": "nothing: left to the cluster"}


def _gratuitous_arp_filter(vip: str) -> Packets:
    return Packets("arp", announces=vip)


@fault
@dataclass(frozen=True)
class GratuitousArpDrop(BridgeRule, _VipFault):
    """Drops gratuitous ARP for the VIP of ``service``, so that a new owner cannot announce the address. Other ARP
    packets pass.
    """

    name: ClassVar[str] = "garp-drop"
    not_in_chaos: ClassVar[str] = "no new owner can announce itself then, whatever the cluster does"
    # "?" introduces a requirement on the topology.
    samples: ClassVar[tuple[str, ...]] = ("service={service} ?address",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("gratuitous ARP for the VIP of <service> is dropped"),)

    @property
    def _table(self) -> str:
        """The name of the nftables table that holds the drop rule."""
        return f"fl_garp_{self.service.replace('-', '_')}"

    def impact(self, topology: Topology) -> Impact:
        # Clients find the new owner with their next ARP request, which they send when the old one stops answering.
        return services_slowed([self.service], _ARP_REFRESH_S)

    def inject(self, cluster: ClusterHandle) -> None:
        vip, network = self._vip_and_network(cluster)
        topology = cluster.topology
        interfaces = [(node, network) for node in topology.nodes_in(network)]
        cluster.fabric.drop_packets(self._table, [Drop(_gratuitous_arp_filter(vip), interfaces)])

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        """Make the VIP's owner announce it, and check that the rule drops every announcement."""
        vip, network = self._vip_and_network(cluster)
        fabric, owner = cluster.fabric, cluster.services.owner(self.service)

        def announce() -> None:
            cluster.session(owner).run(
                f"arping -q -A -c 3 -w 2 -I {device(cluster.topology, owner, network)} {vip} "
                "</dev/null >/dev/null 2>&1 &",
                within=10,
            )

        others = [
            node for node in cluster.topology.nodes if node != owner and network in cluster.topology.networks_of(node)
        ]
        # Count the owner's announcements at the switch port (tap device) of every other machine.
        watches = [
            Watch(fabric.tap(node, network), fabric.mac(owner, network), packets=_gratuitous_arp_filter(vip))
            for node in others
        ]
        received = sum(fabric.count_frames(watches, _GARP_WINDOW_S, announce))
        _, dropped = fabric.drop_counts(self._table)
        if received or not dropped:
            raise FaultError(f"not confirmed: {dropped} announcements of {vip} dropped, {received} heard")
        return {"dropped": dropped, "heard": received}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError("the rule that drops announcements is still there")
        return {"rule": "gone"}
