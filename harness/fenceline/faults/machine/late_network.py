"""A boot in which a network comes up after the units have started."""

from __future__ import annotations

from dataclasses import dataclass
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import fault
from fenceline.faults.claims import Claim
from fenceline.faults.machine.restart import Reset
from fenceline.faults.parameters import Network, Seconds
from fenceline.faults.step_text import StepText
from fenceline.guest.common_setup import late_network_file

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Node, late network", "by a file for its next boot, and a reset", "the network comes up by itself")


@fault
@dataclass(frozen=True)
class LateNetwork(Reset):
    """Resets ``node``. In that boot, its interface in ``network`` is brought up with its address ``seconds`` after
    the units were started, as with DHCP. No unit waits for it, not even with ``network-online.target``. IPaddr2 with
    the parameter ``nic`` brings it up by itself.
    The cluster counts as recovered only after the healing, which waits for the network.
    """

    network: Network
    seconds: Annotated[float, Seconds(10, 600), "time from the start of the boot"] = 20.0
    name: ClassVar[str] = "late-network"
    not_in_chaos: ClassVar[str] = "it is a fixed property of a switch or a network manager, not an event"
    samples: ClassVar[tuple[str, ...]] = ("node={standby} network={service-net}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<node> is reset, and its <network> comes up <seconds> late"),
    )

    def incompatibility(self, topology: Topology) -> str | None:
        if topology.networks[self.network].role == "management":
            return "Fenceline reaches the node through the management network: name another"
        return "a cloud image sets up its own networks" if topology.has_cloud_image(self.node) else None

    def claims(self, topology: Topology) -> frozenset[Claim]:
        """Add a claim that the boot does not end."""
        return super().claims(topology) | {Claim(f"the start of {self.network} on {self.node}")}

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.session(self.node).run(f"echo {self.seconds:g} >{late_network_file(self.network)} && sync", within=20)
        super().inject(cluster)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        evidence = super().confirm(cluster, since_ns)
        if "agent_started_after_s" not in evidence:
            raise FaultError(f"not confirmed: {self.node} {evidence['node']}")
        if cluster.fabric.answers_arp(self.node, self.network, 0.3):
            raise FaultError(f"not confirmed: {self.node} answers ARP on {self.network} as soon as it has booted")
        return evidence | {"arp": "no answer after the boot"}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        evidence = super().confirm_healed(cluster)
        is_up = partial(cluster.fabric.answers_arp, self.node, self.network, 1.0)
        what = f"{self.node} to answer ARP on {self.network}"
        return evidence | {"network_after_s": round(cluster.poll(is_up, self.seconds + 30, what, FaultError), 3)}
