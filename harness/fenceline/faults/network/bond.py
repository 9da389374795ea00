"""Faults of one leg of a bond. They last across a reboot of the node."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnNode, fault, wait_for_reaction
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Choice, Network
from fenceline.faults.step_text import StepText
from fenceline.guest.bond import FAULTS_FOLDER, LEGS, SWITCH_IP, interface_name
from fenceline.impacts import common_impacts
from fenceline.model.addressing import device
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Network, bonds", "at the switch port of the leg, which is inside the guest", "the port works again")

_NOTICE_TIMEOUT_S = 40.0  # a bond needs up to three of its intervals
_ARP_INTERVALS = 4  # the ARP monitor gives a leg up after three intervals, and announces the other in the fourth


@fault
@dataclass(frozen=True)
class BondLegFails(OnNode):
    """Breaks the active leg of the bond of ``node`` in ``network``. A leg that is down has no link. A dead leg keeps
    its link but passes nothing, which only the ARP monitor notices.
    """

    network: Annotated[Network, "must have a bond"]
    how: Annotated[str, Choice(("down", "dead")), "how the leg fails"] = "down"
    name: ClassVar[str] = "bond-leg-fails"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} network={heartbeat-net} how=down",
        "node={active} network={heartbeat-net} how=dead",
        "node={active} network={service-net} how=down",
    )
    needs: ClassVar[tuple[str, ...]] = ("bond {network}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("one leg of the bond of <node> in the <network> goes down"),
        StepText("one leg of the bond of <node> in the <network> is dead, but keeps its link", how="dead"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the bond of <node> in the <network> is repaired"),)

    def incompatibility(self, topology: Topology) -> str | None:
        return None if self.node in topology.cluster_nodes else f"{self.node} is not a member, so it has no bond"

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the bond of {self.node} in {self.network}")})

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return self.targets

    def _switch_s(self, topology: Topology) -> float | None:
        """Return the time that the bond takes to switch to its other leg, or None if it does not notice the fault."""
        bond = topology.networks[self.network].bond if self.network in topology.networks else None
        if bond is None or (bond.monitor, self.how) == ("mii", "dead"):
            return None
        return bond.interval * (_ARP_INTERVALS if bond.monitor == "arp" else 1)

    def impact(self, topology: Topology) -> Impact:
        """Return the impact. The other leg works, so the node stays eligible, and the switch counts as downtime."""
        switch_s = self._switch_s(topology)
        is_heartbeat = self.network in common_impacts.heartbeat_networks(topology)
        if switch_s is None:
            # The cluster is right to act on a link that the bond has left dead.
            cut = common_impacts.cables_cut(topology, self.node, [self.network])
            moved = frozenset(name for name in topology.services if cut.bars(name, self.node))
            return Impact(victims=cut.victims, disturbed=moved, dead_links=cut.dead_links)
        impact = common_impacts.node_paused(topology, self.node, switch_s) if is_heartbeat else Impact()
        return impact | Impact(reaction_s=switch_s)

    def _set_port(self, topology: Topology, settings: str) -> str:
        return f"{SWITCH_IP} link set {interface_name(topology, self.network, 'port', LEGS[0])} {settings}"

    def inject(self, cluster: ClusterHandle) -> None:
        if not self._uses_first_leg(cluster):
            raise FaultError(f"the bond of {self.node} in {self.network} does not use the leg that would fail")
        command = self._set_port(cluster.topology, "down" if self.how == "down" else "nomaster")
        script = f"{FAULTS_FOLDER}/{self.network}"
        cluster.session(self.node).run(
            f"mkdir -p {FAULTS_FOLDER} && echo '{command}' > {script} && sync {script} && {command}", within=20
        )

    def _port_forwards(self, cluster: ClusterHandle) -> bool:
        """Return whether the leg's switch port has a link and is part of its bridge."""
        port = interface_name(cluster.topology, self.network, "port", LEGS[0])
        link = cluster.session(self.node).run(f"{SWITCH_IP} -o link show {port}", within=20).out
        return "LOWER_UP" in link and " master " in link

    def _uses_first_leg(self, cluster: ClusterHandle) -> bool:
        topology = cluster.topology
        status = cluster.session(self.node).run(
            f"cat /proc/net/bonding/{device(topology, self.node, self.network)}", within=20
        )
        name = interface_name(topology, self.network, "leg", LEGS[0])
        return f"Currently Active Slave: {name}" in status.out.splitlines()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if self._port_forwards(cluster):
            raise FaultError(f"not confirmed: the switch port of the leg of {self.node} still forwards")
        return {"port": self.how}

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.session(self.node).wait(cluster.boot_deadline)
        bridge = interface_name(cluster.topology, self.network, "bridge")
        command = self._set_port(cluster.topology, f"master {bridge} up")
        cluster.session(self.node).run(
            f"rm -f {FAULTS_FOLDER}/{self.network} && sync {FAULTS_FOLDER}; {command}", within=20
        )

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if not self._port_forwards(cluster):
            raise FaultError(f"the switch port of the leg of {self.node} does not forward")
        is_used = wait_for_reaction(cluster, lambda: self._uses_first_leg(cluster), _NOTICE_TIMEOUT_S)
        return {"port": "forwards", "leg_is_active": is_used}
