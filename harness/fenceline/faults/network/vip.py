"""Faults of a service's virtual IP address (VIP): an address conflict, and lost gratuitous ARP."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.background import start_worker, stop_worker, worker_of
from fenceline.faults.base import OnCluster, fault, wait_for_event
from fenceline.faults.claims import Claim
from fenceline.faults.network.bridge_rule import BridgeRule
from fenceline.faults.parameters import Service
from fenceline.faults.step_text import StepText
from fenceline.machines.network.measurement import Watch
from fenceline.machines.network.packets import Drop, Packets
from fenceline.model.addressing import device
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network service", "from outside, in the fabric", "the foreign host is removed, or the rules are deleted")

#: A locally administered address that the harness never gives to a machine.
FOREIGN_MAC = "02:fe:0b:ad:ca:fe"
_ANNOUNCE_INTERVAL_S = 1.0  # time between two gratuitous ARPs of the foreign host
_RECEIVE_TIMEOUT_S = 0.1  # time that the foreign host waits for an ARP request in each iteration
_GARP_WINDOW_S = 2.5  # time for counting gratuitous ARPs; an owner sends three, one second apart
_ARP_REFRESH_S = 2.0  # time after which a client's host sends a new ARP request (see machines/network/fabric.py)


@dataclass(frozen=True)
class _AddressFault(OnCluster):
    service: Annotated[Service, "must have a VIP"]

    def _vip(self, cluster: ClusterHandle) -> tuple[str, str]:
        """Return the VIP and the name of its network."""
        settings = cluster.topology.services.get(self.service)
        if settings is None or settings.vip is None:
            raise FaultError(f"no service {self.service!r} with an address in {cluster.topology.name}")
        for network in cluster.topology.networks_with("service"):
            if settings.vip.address in cluster.topology.networks[network].subnet:
                return str(settings.vip.address), network
        raise FaultError(f"{settings.vip.address} is in no service network")


@fault
@dataclass(frozen=True)
class VipConflict(_AddressFault):
    """Adds a foreign host to the service network that answers ARP for the VIP of ``service`` and announces it every
    second (an address conflict).
    """

    name: ClassVar[str] = "vip-stranger"
    # Excluded from chaos: a second owner of the address violates "single VIP owner", whatever the cluster does.
    chaos_samples: ClassVar[tuple[str, ...]] = ()
    samples: ClassVar[tuple[str, ...]] = ("service={service} ?address",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("a foreign host answers for the VIP of <service>"),)

    def impact(self, topology: Topology) -> Impact:
        # Clients use the MAC address that they heard last, and the cluster cannot change that.
        return Impact(stopped=frozenset({self.service}))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the foreign host with the VIP of {self.service}")})

    def _port(self, topology: Topology) -> str:
        """Return the name of the foreign host's switch port. Each service has its own."""
        number = list(topology.services).index(self.service) if self.service in topology.services else ""
        return f"stranger{number}"

    def inject(self, cluster: ClusterHandle) -> None:
        from scapy.layers.l2 import ARP, Ether  # imported here because it takes 0.4 s

        vip, network = self._vip(cluster)
        port = cluster.fabric.plug_in(self._port(cluster.topology), network)
        gratuitous = bytes(
            Ether(dst="ff:ff:ff:ff:ff:ff", src=FOREIGN_MAC)
            / ARP(op="is-at", hwsrc=FOREIGN_MAC, psrc=vip, hwdst="ff:ff:ff:ff:ff:ff", pdst=vip)
        )
        state = {"next": 0.0}

        def announce_and_answer() -> None:
            if cluster.clock.now() >= state["next"]:
                port.send(gratuitous)
                state["next"] = cluster.clock.now() + _ANNOUNCE_INTERVAL_S
            frame = port.receive(_RECEIVE_TIMEOUT_S)
            if frame is None:
                return
            request = Ether(frame)
            if ARP in request and request[ARP].op == 1 and request[ARP].pdst == vip and request.src != FOREIGN_MAC:
                port.send(
                    bytes(
                        Ether(dst=request.src, src=FOREIGN_MAC)
                        / ARP(op="is-at", hwsrc=FOREIGN_MAC, psrc=vip, hwdst=request.src, pdst=request[ARP].psrc)
                    )
                )

        start_worker(cluster, self, announce_and_answer, 0.0)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        vip, _ = self._vip(cluster)

        def is_claim(event: Any) -> bool:
            return event.kind == "arp" and event.data.get("ip") == vip and event.data.get("mac") == FOREIGN_MAC

        waited = wait_for_event(cluster, is_claim, 5, f"a foreign host to claim {vip} by ARP", since_ns)
        return {"mac": FOREIGN_MAC, "claimed_after_s": round(waited, 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        try:
            stop_worker(cluster, self)
        finally:
            cluster.fabric.unplug(self._port(cluster.topology))

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if worker_of(cluster, self) is not None or cluster.fabric.is_plugged(self._port(cluster.topology)):
            raise FaultError("the foreign host is still connected")
        return {"stranger": "gone"}


def _announcements(vip: str) -> Packets:
    return Packets("arp", announces=vip)


@fault
@dataclass(frozen=True)
class GratuitousArpDrop(BridgeRule, _AddressFault):
    """Drops gratuitous ARP for the VIP of ``service``, so that a new owner cannot announce the address. Other ARP
    packets pass.
    """

    name: ClassVar[str] = "garp-drop"
    # Excluded from chaos: it always violates the invariant "new owner announces itself".
    chaos_samples: ClassVar[tuple[str, ...]] = ()
    samples: ClassVar[tuple[str, ...]] = ("service={service} ?address",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("gratuitous ARP for the VIP of <service> is dropped"),)

    @property
    def _table(self) -> str:
        return f"fl_garp_{self.service.replace('-', '_')}"

    def impact(self, topology: Topology) -> Impact:
        # Clients find the new owner with their next ARP request, which they send when the old one stops answering.
        return Impact(slower_s=_ARP_REFRESH_S)

    def inject(self, cluster: ClusterHandle) -> None:
        vip, network = self._vip(cluster)
        topology = cluster.topology
        cards = [(node, network) for node in topology.nodes_in(network)]
        cluster.fabric.drop_packets(self._table, [Drop(_announcements(vip), cards)])

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        vip, network = self._vip(cluster)
        fabric, owner = cluster.fabric, cluster.services.owner(self.service)

        def announce() -> None:
            # Make the owner announce the address, as it does after a takeover.
            cluster.session(owner).run(
                f"arping -q -A -c 3 -w 2 -I {device(cluster.topology, owner, network)} {vip} "
                "</dev/null >/dev/null 2>&1 &",
                within=10,
            )

        others = [
            node for node in cluster.topology.nodes if node != owner and network in cluster.topology.networks_of(node)
        ]
        watches = [
            Watch(fabric.tap(node, network), fabric.mac(owner, network), packets=_announcements(vip)) for node in others
        ]
        heard = sum(fabric.count_frames(watches, _GARP_WINDOW_S, announce))
        _, dropped = fabric.drop_counts(self._table)
        if heard or not dropped:
            raise FaultError(f"not confirmed: {dropped} announcements of {vip} dropped, {heard} heard")
        return {"dropped": dropped, "heard": heard}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if self._has_rules(cluster):
            raise FaultError("the rule that drops announcements is still there")
        return {"rule": "gone"}
