"""Faults that stop or restart machines: reset, slow boot, shutdown, reboot, and a power cut of several nodes."""

from __future__ import annotations

import contextlib
import threading
from dataclasses import dataclass
from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import CommandIgnored, FaultError, MachineError, Timeout
from fenceline.core.wait import pause
from fenceline.faults.background import start_worker, stop_worker
from fenceline.faults.base import fault, is_event, wait_for_event
from fenceline.faults.claims import Claim, power_claim
from fenceline.faults.machine.crash import PowerOff
from fenceline.faults.node import SWITCHED_ON, confirm_stopped, lost_power_since, wait_for_boot, wait_for_tick
from fenceline.faults.parameters import Nodes, Seconds
from fenceline.faults.step_text import StepText, all_members
from fenceline.impacts import common_impacts
from fenceline.machines.protocol import Power
from fenceline.model.event import DeviceReply, Event, PoweredOff, is_fencing
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Node, shutdown and restart",
    "through the machine driver; a clean shutdown by a command on the node",
    "the machine is switched on",
)

_SHUTDOWN_TIMEOUT_S = 90.0  # the cluster first moves the node's services away


def _boot_evidence(cluster: ClusterHandle, node: str, since_ns: int, extra_s: float = 0.0) -> dict[str, Any]:
    """Wait for a node that was restarted to boot. The fault has had its effect even if the node stays down."""
    try:
        return {"agent_started_after_s": round(wait_for_boot(cluster, node, since_ns, extra_s), 3)}
    except FaultError:
        # A machine that has not begun to execute again has no second power.off event.
        is_switched_off = is_event(DeviceReply, action="off", ok=True)
        events = (event for event in cluster.log.events() if event.node == node and event.t_ns >= since_ns)
        if any(is_fencing(event) or is_switched_off(event) for event in events):
            return {"node": "was fenced while it booted"}
    confirm_stopped(cluster, node, since_ns)
    return {"node": "did not boot again"}


@fault
@dataclass(frozen=True)
class Reset(PowerOff):
    """Presses the reset button of ``node``. It boots immediately, and nothing is flushed to disk."""

    name: ClassVar[str] = "reset"
    restarts_machine: ClassVar[bool] = True
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is reset"),)

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).reset()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        wait_for_event(cluster, is_event(PoweredOff, self.node, why="reset"), 5, f"the reset of {self.node}", since_ns)
        return _boot_evidence(cluster, self.node, since_ns)


@fault
@dataclass(frozen=True)
class SlowBoot(PowerOff):
    """Resets ``node`` and delays this and every later boot by ``seconds``, like slow firmware."""

    seconds: Annotated[float, Seconds(1, 600), "extra time for each boot"] = 30.0
    name: ClassVar[str] = "slow-boot"
    restarts_machine: ClassVar[bool] = True
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is reset, and takes <seconds> longer to boot"),)

    def inject(self, cluster: ClusterHandle) -> None:
        machine = cluster.machine(self.node)
        switched_on = threading.Event()
        resume_at_s: float | None = None

        def on_event(event: Event) -> None:
            if event.kind == "power.on" and event.node == self.node:
                switched_on.set()

        def delay_boot() -> None:
            """Pause the machine as soon as it is switched on, and resume it after the delay."""
            nonlocal resume_at_s
            if switched_on.is_set():
                switched_on.clear()
                with contextlib.suppress(MachineError):  # the node is already off again
                    machine.pause()
                resume_at_s = cluster.clock.now() + self.seconds
            elif resume_at_s is not None and cluster.clock.now() >= resume_at_s:
                resume_at_s = None
                with contextlib.suppress(MachineError):  # the node was fenced while it was paused
                    machine.resume()

        start_worker(cluster, self, delay_boot, 0.02)
        cluster.log.listeners.append(on_event)  # the listener has no effect after the worker has stopped
        machine.reset()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        wait_for_event(cluster, is_event(PoweredOff, self.node, why="reset"), 5, f"the reset of {self.node}", since_ns)
        evidence = _boot_evidence(cluster, self.node, since_ns, self.seconds)
        boot_s = evidence.get("agent_started_after_s", self.seconds)
        if boot_s < self.seconds - 1:
            raise FaultError(f"not confirmed: {self.node} booted within {boot_s:.1f} s")
        return evidence

    def heal(self, cluster: ClusterHandle) -> None:
        stop_worker(cluster, self)


@fault
@dataclass(frozen=True)
class PowerOffSeveral:
    """Cuts the power of several ``nodes``, either at once or ``interval`` apart."""

    nodes: Nodes
    interval: Annotated[float, Seconds(0, 300), "time between two nodes (0 for all at once)"] = 0.0
    name: ClassVar[str] = "power-off-several"
    samples: ClassVar[tuple[str, ...]] = (
        "nodes={active},{standby}",
        "nodes={real-server},{real-server-2}",
        "nodes={active},{storage-host}",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the power of all cluster nodes is cut at once", nodes=all_members),
        StepText("the power of the cluster nodes is cut one by one, <interval> apart", nodes=all_members),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster nodes are switched on"),)

    @property
    def targets(self) -> tuple[str, ...]:
        return self.nodes

    def impact(self, topology: Topology) -> Impact:
        return reduce(or_, (common_impacts.machine_lost(topology, node) for node in self.nodes))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(power_claim(node) for node in self.nodes)

    def inject(self, cluster: ClusterHandle) -> None:
        machines = [cluster.machine(node) for node in self.nodes]  # fail on an unknown node before cutting any power
        for number, machine in enumerate(machines):
            if number:
                pause(cluster.clock, self.interval)
            machine.power_off()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        for node in self.nodes:
            try:
                wait_for_event(cluster, is_event(PoweredOff, node), 5, f"{node} to lose power", since_ns)
            except FaultError:
                was_off_already = cluster.machine(node).power() is Power.OFF
                if not (was_off_already and any(lost_power_since(cluster, other, since_ns) for other in self.nodes)):
                    raise
        # A node may already be running again, because fencing switched it on. That does not disprove the power cut.
        silent = [node for node in self.nodes if cluster.machine(node).power() is Power.OFF]
        for node in silent:
            confirm_stopped(cluster, node, since_ns)
        cut_times_ns = [
            event.t_ns
            for event in cluster.log.events()
            if event.t_ns >= since_ns and event.node in self.nodes and is_event(PoweredOff, why="power_off")(event)
        ]
        return {
            "silent": silent,
            "from_first_to_last_s": round((max(cut_times_ns) - min(cut_times_ns)) / 1e9, 3) if cut_times_ns else None,
        }

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing: the power is restored with the claims."""

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {
            "waited_s": {node: round(wait_for_tick(cluster, node, cluster.boot_deadline), 3) for node in self.nodes}
        }


@fault
@dataclass(frozen=True)
class Shutdown(PowerOff):
    """Shuts ``node`` down cleanly. Its services stop in order, and then it powers off."""

    name: ClassVar[str] = "shutdown"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is shut down"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = SWITCHED_ON

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.machine_left(topology, self.node)

    def inject(self, cluster: ClusterHandle) -> None:
        session = cluster.session(self.node)
        session.wait(cluster.boot_deadline)  # it may be booting after a fencing
        cluster.backend.power.expect_shutdown(self.node)
        with contextlib.suppress(MachineError):  # the node may close the connection before it answers
            session.run("systemctl poweroff --no-block", within=20, check=False)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        is_off, what = is_event(PoweredOff, self.node), f"{self.node} to switch itself off"
        try:
            shutdown_s = wait_for_event(cluster, is_off, _SHUTDOWN_TIMEOUT_S, what, since_ns)
        except FaultError as error:
            if self._is_shutting_down(cluster):
                raise CommandIgnored(error.message) from error
            raise
        confirm_stopped(cluster, self.node, since_ns)
        return {"off_after_s": round(shutdown_s, 3)}

    def _is_shutting_down(self, cluster: ClusterHandle) -> bool:
        try:
            return "stopping" in cluster.session(self.node).run("systemctl is-system-running", check=False).out
        except (MachineError, Timeout):
            return True  # sshd stops early


@fault
@dataclass(frozen=True)
class Reboot(Shutdown):
    """Reboots ``node`` cleanly: it shuts down and is switched on again immediately."""

    name: ClassVar[str] = "reboot"
    restarts_machine: ClassVar[bool] = True
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is rebooted"),)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        evidence = super().confirm(cluster, since_ns)
        cluster.power_on(self.node)
        return evidence | _boot_evidence(cluster, self.node, since_ns)
