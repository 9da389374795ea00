"""Faults of the service's address: a stranger that answers for it, and announcements that nobody hears."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.background import start_worker, stop_worker, worker_of
from fenceline.faults.base import OnCluster, fault, wait_for_event
from fenceline.faults.bridge_rule import BridgeRule
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Service
from fenceline.faults.step_text import StepText
from fenceline.machines.network.measurement import Watch
from fenceline.machines.network.packets import Drop, Packets
from fenceline.model.addressing import device
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = ("Network service", "outside: in the fabric", "the stranger leaves, the rules are deleted")

#: Locally administered, and not one that the harness gives to a machine.
STRANGER_MAC = "02:fe:0b:ad:ca:fe"
_ANNOUNCE = 1.0  # s between two gratuitous ARPs of a stranger
_LISTENS = 0.1  # s for which he waits for a question
_HEARD_OUT = 2.5  # s for which it is listened for announcements: an owner makes three, a second apart
_ASKED_AGAIN = 2.0  # s after which a client's host asks anew for the owner of an address (see machines/network/fabric.py)


@dataclass(frozen=True)
class _AddressFault(OnCluster):
    service: Annotated[Service, "that has an address"]

    def _vip(self, cluster: ClusterHandle) -> tuple[str, str]:
        """The address, and its network."""
        settings = cluster.topology.services.get(self.service)
        if settings is None or settings.vip is None:
            raise FaultError(f"no service {self.service!r} with an address in {cluster.topology.name}")
        for network in cluster.topology.networks_with("service"):
            if settings.vip.address in cluster.topology.networks[network].subnet:
                return str(settings.vip.address), network
        raise FaultError(f"{settings.vip.address} is in no service network")


@fault
@dataclass(frozen=True)
class VipStranger(_AddressFault):
    """A stranger in the service network answers for the address of ``service``, and announces it every second."""

    name: ClassVar[str] = "vip-stranger"
    # never drawn: a second owner of the address is the defect itself: "single VIP owner" breaks whatever the cluster
    # does
    drawn: ClassVar[tuple[str, ...]] = ()
    samples: ClassVar[tuple[str, ...]] = ("service={service} ?address",)
    says: ClassVar[tuple[StepText, ...]] = (StepText("a stranger answers for the VIP of <service>"),)

    def costs(self, topology: Topology) -> Impact:
        # clients ask whom they heard last: nothing that the cluster does helps them
        return Impact(stopped=frozenset({self.service}))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the stranger who wants the address of {self.service}")})

    def _port(self, topology: Topology) -> str:
        """The name of his port in the switch: one stranger a service."""
        number = list(topology.services).index(self.service) if self.service in topology.services else ""
        return f"stranger{number}"

    def inject(self, cluster: ClusterHandle) -> None:
        from scapy.layers.l2 import ARP, Ether  # 0.4 s to import: only when needed
        vip, network = self._vip(cluster)
        port = cluster.fabric.plug_in(self._port(cluster.topology), network)
        gratuitous = bytes(Ether(dst="ff:ff:ff:ff:ff:ff", src=STRANGER_MAC) / ARP(
            op="is-at", hwsrc=STRANGER_MAC, psrc=vip, hwdst="ff:ff:ff:ff:ff:ff", pdst=vip))
        state = {"next": 0.0}

        def turn() -> None:
            if cluster.clock.now() >= state["next"]:
                port.send(gratuitous)
                state["next"] = cluster.clock.now() + _ANNOUNCE
            heard = port.receive(_LISTENS)
            if heard is None:
                return
            asked = Ether(heard)
            if ARP in asked and asked[ARP].op == 1 and asked[ARP].pdst == vip and asked.src != STRANGER_MAC:
                port.send(bytes(Ether(dst=asked.src, src=STRANGER_MAC) / ARP(
                    op="is-at", hwsrc=STRANGER_MAC, psrc=vip, hwdst=asked.src, pdst=asked[ARP].psrc)))

        start_worker(cluster, self, turn, 0.0)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        vip, _ = self._vip(cluster)

        def is_claim(event: Any) -> bool:
            return event.kind == "arp" and event.data.get("ip") == vip and event.data.get("mac") == STRANGER_MAC
        waited = wait_for_event(cluster, is_claim, 5, f"a stranger's claim to {vip} on the wire", since_ns)
        return {"mac": STRANGER_MAC, "claimed_after_s": round(waited, 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        try:
            stop_worker(cluster, self)
        finally:
            cluster.fabric.unplug(self._port(cluster.topology))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if worker_of(cluster, self) is not None or cluster.fabric.is_plugged(self._port(cluster.topology)):
            raise FaultError("the stranger is still there")
        return {"stranger": "gone"}


def _announcements(vip: str) -> Packets:
    return Packets("arp", announces=vip)


@fault
@dataclass(frozen=True)
class GratuitousArpDrop(BridgeRule, _AddressFault):
    """Nobody hears a machine announce that it has the address of ``service`` now; other ARP passes."""

    name: ClassVar[str] = "garp-drop"
    # never drawn: with it no new owner can announce itself, and that it does is a promise
    drawn: ClassVar[tuple[str, ...]] = ()
    samples: ClassVar[tuple[str, ...]] = ("service={service} ?address",)
    says: ClassVar[tuple[StepText, ...]] = (StepText("nobody hears who announces the VIP of <service>"),)

    @property
    def _table(self) -> str:
        return f"fl_garp_{self.service.replace('-', '_')}"

    def costs(self, topology: Topology) -> Impact:
        # clients find the new owner when they ask again, as they do for who does not answer
        return Impact(slower_s=_ASKED_AGAIN)

    def inject(self, cluster: ClusterHandle) -> None:
        vip, network = self._vip(cluster)
        topology = cluster.topology
        cards = [(node, network) for node in topology.nodes_in(network)]
        cluster.fabric.drop_packets(self._table, [Drop(_announcements(vip), cards)])

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        vip, network = self._vip(cluster)
        fabric, owner = cluster.fabric, cluster.services.owner(self.service)

        def announce() -> None:
            # its owner is made to announce it, as it does when it takes it over
            cluster.session(owner).run(f"arping -q -A -c 3 -w 2 -I {device(cluster.topology, owner, network)} {vip} "
                                       "</dev/null >/dev/null 2>&1 &", within=10)
        others = [node for node in cluster.topology.nodes
                  if node != owner and network in cluster.topology.networks_of(node)]
        watches = [Watch(fabric.tap(node, network), fabric.mac(owner, network), packets=_announcements(vip))
                   for node in others]
        heard = sum(fabric.count_frames(watches, _HEARD_OUT, announce))
        _, dropped = fabric.drop_counts(self._table)
        if heard or not dropped:
            raise FaultError(f"not confirmed: {dropped} announcements of {vip} dropped, {heard} heard")
        return {"dropped": dropped, "heard": heard}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError("the rule that drops announcements is still there")
        return {"rule": "gone"}
