"""Faults that stop a whole machine from outside: power cut, kernel panic and hang.

Fenceline's agent in each guest sends a tick four times a second. Its silence confirms these faults.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.faults.base import fault, is_event, wait_for_event
from fenceline.faults.claims import PowerOf
from fenceline.faults.node import SWITCHED_ON, MachineFault, confirm_stopped, wait_for_tick
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.machines.protocol import Power
from fenceline.model.event import PoweredOff
from fenceline.model.fencing import SBD
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Node", "from outside, through the machine driver", "the machine is resumed or switched on")

#: One sample (example parameters, see ``fenceline.faults.samples``) for each kind of machine.
_EVERY_KIND_OF_MACHINE = tuple(
    f"node={{{role}}}" for role in ("active", "standby", "storage-host", "quorum-device", "real-server", "client")
)


@fault
@dataclass(frozen=True)
class PowerOff(MachineFault):
    """Cuts the power of ``node``. Nothing is flushed to disk."""

    name: ClassVar[str] = "power-off"
    samples: ClassVar[tuple[str, ...]] = _EVERY_KIND_OF_MACHINE
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the power of <node> is cut"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = SWITCHED_ON

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.machine_lost(topology, self.node)

    @staticmethod
    def heal_untracked(cluster: ClusterHandle, node: str) -> bool:
        """Switch on a node that something else left off, such as fencing or a power cut of all nodes.

        Returns:
            Whether the node has ever been off. It may already be on again, because the first node to boot fences the
            others, which switches them on.
        """
        if cluster.machine(node).power() is Power.OFF:
            cluster.faults.state.release([PowerOf(node)])
            wait_for_tick(cluster, node, cluster.boot_deadline)
        return any(event.kind == "power.off" and event.node == node for event in cluster.log.events())

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).power_off()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        wait_for_event(cluster, is_event(PoweredOff, self.node), 5, f"{self.node} to lose power", since_ns)
        return confirm_stopped(cluster, self.node, since_ns)


@fault
@dataclass(frozen=True)
class Panic(PowerOff):
    """Makes the kernel of ``node`` panic. The node does not reboot by itself."""

    name: ClassVar[str] = "panic"
    needs: ClassVar[tuple[str, ...]] = ("panic",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> panics"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = SWITCHED_ON

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).panic()


@fault
@dataclass(frozen=True)
class Hang(MachineFault):
    """Pauses the CPUs of ``node``. Healing resumes it where it stopped. With SBD fencing, the watchdog keeps running
    and resets the node, as a hardware watchdog would.
    """

    name: ClassVar[str] = "hang"
    samples: ClassVar[tuple[str, ...]] = _EVERY_KIND_OF_MACHINE
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> hangs"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> wakes up"),)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.machine_lost(topology, self.node)

    def _watchdog_timeout_s(self, cluster: ClusterHandle) -> float:
        """Return the seconds after which the watchdog resets the node, or 0 if it has no working watchdog."""
        topology = cluster.topology
        has_watchdog = SBD in topology.fencing.devices and self.node in topology.cluster_nodes
        watchdog_faults = cluster.faults.active_by_name("fence-watchdog-dead")
        if not has_watchdog or any(self.node in active.fault.targets for active in watchdog_faults):
            return 0.0
        sbd = topology.fencing.required_sbd
        return sbd.watchdog_timeout if sbd.has_watchdog else 0.0

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).pause(self._watchdog_timeout_s(cluster))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return cluster.backend.power.confirm_paused(cluster, self.node, since_ns)
