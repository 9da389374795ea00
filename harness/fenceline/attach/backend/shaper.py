"""netem on the packets that a member sends. It affects the whole interface."""

from __future__ import annotations

import shlex
from collections.abc import Mapping
from dataclasses import dataclass

from fenceline.attach.backend.effect import key_of
from fenceline.attach.backend.packet_filter import dedicated_devices
from fenceline.attach.machine import AttachedMachine
from fenceline.attach.settings import AttachSettings
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.cluster_handle import ClusterHandle
from fenceline.machines.network.packets import Shaping


@dataclass(frozen=True)
class NodeShaper:
    """Implements ``TrafficShaper``."""

    nodes: Mapping[str, AttachedMachine]
    settings: AttachSettings

    def refusal(self, cluster: ClusterHandle, node: str, network: str) -> str | None:
        """Return why other traffic would suffer too, or None."""
        is_management = cluster.topology.networks[network].role == "management"
        if is_management or not dedicated_devices(self.settings, node, [network]):
            return f"the network {network} has no interface of its own on {node}, apart from SSH"
        device = self.device(cluster, node, network)
        if cluster.is_running(node) and device not in self.nodes[node].independent_devices():
            return f"{device} of {node} also carries SSH or another network"
        return None

    def device(self, cluster: ClusterHandle, node: str, network: str) -> str:
        return self.settings.nodes[node].networks[network].device

    def location(self, cluster: ClusterHandle, node: str, network: str) -> None:
        return None

    def add(self, cluster: ClusterHandle, node: str, network: str, shaping: Shaping) -> None:
        device = shlex.quote(self.device(cluster, node, network))
        show, delete = (f"tc qdisc {action} dev {device} root" for action in ("show", "del"))
        script = f"""queue=$({show}) && case "$queue" in *' fe:'*) {delete} ;; esac"""
        is_storage = cluster.topology.networks[network].role == "storage"
        self.nodes[node].agent.hold(key_of(("netem", network)), script, isolates=is_storage)
        # The handle marks it as ours. This fails if the administrator has set a queueing discipline.
        command = f"tc qdisc add dev {device} root handle fe: {shlex.join(shaping.tc)}"
        result = cluster.session(node).run(command, check=False)
        if result.status > 0:  # tc has refused it, so its absence later is no lost fault
            self.nodes[node].agent.drop(key_of(("netem", network)))
        result.checked(node)

    def remove(self, cluster: ClusterHandle, node: str, network: str) -> None:
        wait_until_booted(cluster, node)
        queue = cluster.session(node).run(["tc", "qdisc", "show", "dev", self.device(cluster, node, network)])
        if self.nodes[node].agent.holds(key_of(("netem", network))) and " fe:" not in queue.out:
            self.nodes[node].report_lost_fault("queueing discipline")
        self.nodes[node].agent.undo(key_of(("netem", network)))
