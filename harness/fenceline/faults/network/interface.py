"""A network interface that is taken down inside the guest, as by a script or an update. The cable stays plugged in."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import fault
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.claims import Claim, interface_claim
from fenceline.faults.network.cables import NetworkCut
from fenceline.faults.parameters import Choice
from fenceline.faults.step_text import StepText
from fenceline.model.addressing import address, device, interface_commands

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Network, interfaces",
    "inside the guest, with ip link",
    "the interface is brought up with its address; a fenced node boots with it up",
)


@fault
@dataclass(frozen=True)
class InterfaceDown(NetworkCut):
    """Takes down the interfaces of ``node`` in ``networks`` inside the guest. With ``addresses=gone``, their addresses
    are removed too, as ``ifdown`` does.
    """

    addresses: Annotated[str, Choice(("kept", "gone")), "what happens to the addresses"] = "kept"
    name: ClassVar[str] = "interface-down"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} networks={heartbeat-nets}",
        "node={active} networks={service-net}",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the interface of <node> in the <networks> is taken down"),
        StepText(
            "the interface of <node> in the <networks> is taken down, and its addresses with it", addresses="gone"
        ),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the interface of <node> in the <networks> is brought up again"),
    )

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(interface_claim(self.node, network) for network in self.networks)

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return self.targets

    def inject(self, cluster: ClusterHandle) -> None:
        management = [network for network in self.networks if cluster.topology.networks[network].role == "management"]
        if management:
            raise FaultError(
                f"the interface of {self.node} in {', '.join(management)} can't be taken down: the command that "
                "heals it needs the management network"
            )
        for network in self.networks:
            interface = device(cluster.topology, self.node, network)
            flush = f"; ip addr flush dev {interface}" if self.addresses == "gone" else ""
            cluster.session(self.node).run(f"ip link set dev {interface} down{flush}", within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        unplugged = [network for network in self.networks if not cluster.hardware(self.node).link(network).is_up()]
        if unplugged:
            raise FaultError(f"not confirmed: the cable of {self.node} in {', '.join(unplugged)} is unplugged")
        return {"cable": "in", **super().confirm(cluster, since_ns)}

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node)
        topology = cluster.topology
        for network in self.networks:
            interface, node_address = device(topology, self.node, network), address(topology, self.node, network)
            cidr = f"{node_address}/{topology.networks[network].subnet.prefixlen}"
            commands = [f"link set dev {interface} up", f"addr replace {cidr} dev {interface}"]
            commands += interface_commands(topology, network, node_address, interface)
            cluster.session(self.node).run("; ".join(f"ip {line}" for line in commands), within=cluster.boot_deadline)
