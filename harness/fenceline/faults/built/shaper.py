"""netem in the fabric or, on a host without it, in the guest."""

from __future__ import annotations

from typing import Literal

from fenceline.core.errors import FaultError, HostError
from fenceline.faults.boot import is_up_after_boot
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.machines.network.packets import Shaping
from fenceline.machines.protocol import Power
from fenceline.model.addressing import device


class FabricShaper:
    """Implements ``TrafficShaper``."""

    def add(self, cluster: ClusterHandle, node: str, network: str, shaping: Shaping) -> None:
        try:
            cluster.fabric.shape(node, network, shaping)
            return
        except HostError as error:
            if "unknown" not in error.message.lower():  # without netem, tc says "Specified qdisc kind is unknown"
                raise
        if cluster.topology.networks[network].role == "management":
            raise FaultError(
                f"this host has no netem, and netem inside {node} would block the command that heals it: "
                f"{network} is the management network"
            )
        interface = device(cluster.topology, node, network)
        cluster.session(node).run(
            f"modprobe sch_netem && tc qdisc add dev {interface} root {' '.join(shaping.tc)}", within=20
        )

    def remove(self, cluster: ClusterHandle, node: str, network: str) -> None:
        if cluster.machine(node).power() is Power.PAUSED and not self.location(cluster, node, network):
            raise FaultError(f"netem is inside {node}, which is paused")
        cluster.fabric.unshape(node, network, "netem")
        # A machine that is off or rebooted loses its netem settings anyway.
        if is_up_after_boot(cluster, node):
            interface = device(cluster.topology, node, network)
            cluster.session(node).run(
                f"tc qdisc show dev {interface} root | grep -qw netem || exit 0; tc qdisc del dev {interface} root",
                within=20,
            )

    def device(self, cluster: ClusterHandle, node: str, network: str) -> str:
        return device(cluster.topology, node, network)

    def location(self, cluster: ClusterHandle, node: str, network: str) -> Literal["host", "switch"] | None:
        if not cluster.fabric.is_shaped(node, network, "netem"):
            return None
        return "host" if cluster.fabric.is_on_host else "switch"
