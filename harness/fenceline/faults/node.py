"""Base classes and helpers for faults that target one machine.

Fenceline's agent runs in every guest and sends a tick four times a second. The ticks show whether a guest is running.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.clock import SECOND
from fenceline.core.errors import FaultError, Timeout
from fenceline.faults.base import Fault, OnNode, is_event, wait_for_event
from fenceline.faults.claims import Claim, guest_claim, power_claim
from fenceline.faults.step_text import StepText
from fenceline.machines.protocol import Power
from fenceline.model.event import AgentStart, PoweredOff, PoweredOn, Tick
from fenceline.stacks.attached import AttachedStack

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

SILENCE_S = 1.0  # this much silence of the agent proves that the guest is not running
#: Waits for the units that set a guest up. The wait is short, because another fault may block them.
AWAIT_SETUP = "timeout 20 sh -c 'while systemctl list-jobs --no-legend | grep -q fenceline; do sleep 0.5; done'"


def confirm_silent(cluster: ClusterHandle, node: str, seconds: float = SILENCE_S, within: float = 0.75) -> None:
    """Wait until a node's agent has sent no tick for ``seconds``.

    Raises:
        FaultError: If the agent is still ticking after ``within`` seconds.
    """
    since_ns = cluster.clock.now_ns()
    deadline_ns = since_ns + within * SECOND
    while since_ns <= deadline_ns:
        try:
            tick, _ = cluster.log.wait_for(is_event(Tick, node), seconds, f"a tick of {node}", since_ns)
        except Timeout:
            return
        since_ns = tick.t_ns + 1  # in virtual time the clock has not advanced since that tick
    raise FaultError(f"not confirmed: {node}'s agent still runs")


def wait_for_tick(cluster: ClusterHandle, node: str, within: float) -> float:
    """Wait for the next tick (a periodic sign of life) of a node's guest agent, and return the seconds waited.

    Raises:
        FaultError: If there is none in ``within`` seconds.
    """
    return wait_for_event(cluster, is_event(Tick, node), within, f"a tick of {node}'s agent", cluster.clock.now_ns())


def wait_until_reachable(cluster: ClusterHandle, node: str) -> float:
    """Wait until a node's agent ticks and SSH answers, and return the seconds waited for the agent.

    Raises:
        FencelineError: If either takes longer than a boot may.
    """
    waited = wait_for_tick(cluster, node, cluster.boot_deadline)
    cluster.session(node).wait(cluster.boot_deadline)
    return waited


def switch_on(cluster: ClusterHandle, node: str) -> None:
    """Switch a node on if it is off.

    Raises:
        FaultError: If another fault keeps it off. Switching it on would cut the outage of that fault short.
    """
    if cluster.machine(node).power() is Power.OFF:
        if other := cluster.faults.keeping_off(node):
            raise FaultError(f"fault {other.id} ({other.fault.name}) keeps {node} off: heal it first")
        cluster.power_on(node)


def lost_power_since(cluster: ClusterHandle, node: str, since_ns: int) -> bool:
    """Return whether a node has lost power since ``since_ns``, which usually means that it was fenced."""
    return any(is_event(PoweredOff, node)(event) for event in cluster.log.events() if event.t_ns >= since_ns)


def wait_for_boot(cluster: ClusterHandle, node: str, since_ns: int, extra_s: float = 0.0) -> float:
    """Wait until a node's agent has started since ``since_ns``, and return the seconds waited.

    Raises:
        FaultError: If that takes more than ``extra_s`` seconds longer than a boot may.
    """
    return wait_for_event(
        cluster, is_event(AgentStart, node), extra_s + cluster.boot_deadline, f"{node} to boot again", since_ns
    )


def start_component(cluster: ClusterHandle, node: str, component: str) -> bool:
    """Start one systemd unit of the cluster software, unless it is running, and return whether that succeeded."""
    return cluster.session(node).run(["systemctl", "start", f"{component}.service"], within=60, check=False).ok


def has_rebooted_during(cluster: ClusterHandle, node: str, fault: Fault | None = None) -> bool:
    """Return whether ``node`` was switched on since the active ``fault`` began, or since any active fault did."""
    begun_ns = [active.begun_ns for active in cluster.faults.active if fault is None or active.fault is fault]
    since_ns, is_boot = min(begun_ns, default=math.inf), is_event(PoweredOn, node, baseline=False)
    return any(event.t_ns > since_ns and is_boot(event) for event in cluster.log.events())


def wait_until_booted(cluster: ClusterHandle, node: str, extra_s: float = 0.0) -> None:
    """Wait until SSH answers on ``node``, and if it was rebooted, until it has its disks and has started its software.

    Healing would otherwise race with the boot: it could log in to a target twice, or start Pacemaker before that login.

    Raises:
        FencelineError: If SSH takes more than ``extra_s`` seconds longer than a boot may.
    """
    session = cluster.session(node)
    session.wait(extra_s + cluster.boot_deadline)
    if has_rebooted_during(cluster, node):
        session.run(AWAIT_SETUP, within=cluster.boot_deadline, check=False)


def is_up_after_boot(cluster: ClusterHandle, node: str) -> bool:
    """Return whether a node is running. If it is, wait for SSH, because it may be booting after it was fenced.

    Raises:
        FencelineError: If it does not boot in time.
    """
    if not cluster.is_running(node):
        return False
    wait_until_booted(cluster, node)
    return True


def prepare_for_heal(cluster: ClusterHandle, node: str, extra_s: float = 0.0) -> bool:
    """Prepare to heal a fault inside a guest, and return whether there is anything to undo.

    If the node is on, wait for SSH: it may be booting, or refuse logins for ``extra_s`` seconds. If it is off because
    it was fenced, only switch it on, since it boots without the fault.
    """
    power = cluster.machine(node).power()
    if power is Power.OFF:
        switch_on(cluster, node)
    elif power is Power.ON:
        wait_until_booted(cluster, node, extra_s)
    return power is Power.ON


def with_cleanup(stack: AttachedStack, script: str, service: str, node: str) -> str:
    """Return ``script``, followed by a cleanup of the failed actions that its fault may have caused."""
    return f"(\n{script}\n); status=$?\ntimeout 8 {stack.cleanup_script(service, node)}\nexit $status"


def recheck_script(stack: AttachedStack, service: str, node: str) -> str:
    """Return the undo script of a fault that the cluster should repair, but that no monitor may have noticed."""
    return f"timeout 8 {stack.refresh_script(service, node)}; true"


@dataclass(frozen=True)
class GuestFault(OnNode):
    """Base class of faults that a command injects inside ``node``, and that a reboot undoes.

    ``claimed_resource`` names the part of the guest that no other fault may change meanwhile.
    """

    name: ClassVar[str]
    claimed_resource: ClassVar[str] = ""

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(self.claimed_resource or f"the effect of {self.name}", self.node)})

    def _run(self, cluster: ClusterHandle, command: str, within: float = 20.0) -> str:
        return cluster.session(self.node).run(command, within=within).out

    def _undo_command(self, cluster: ClusterHandle) -> str:
        """Return an idempotent shell command that undoes the fault."""
        raise NotImplementedError

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        """See ``fenceline.faults.cluster_handle.HasUndoScripts``."""
        script, service = self._undo_command(cluster), getattr(self, "service", None)
        return {self.node: with_cleanup(stack, script, service, self.node) if service else script}

    def heal(self, cluster: ClusterHandle) -> None:
        if prepare_for_heal(cluster, self.node):
            self._run(cluster, self._undo_command(cluster), 30)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        waited = wait_until_reachable(cluster, self.node)
        return {"waited_s": round(waited, 3), **self._confirm_undone(cluster)}

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        """Return evidence that the fault is undone.

        Raises:
            FaultError: If it is not.
        """
        raise NotImplementedError


@dataclass(frozen=True)
class MachineFault(OnNode):
    """Base class of faults of the machine itself. They count as healed when its agent ticks again."""

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({power_claim(self.node)})

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"waited_s": round(wait_for_tick(cluster, self.node, cluster.boot_deadline), 3)}


#: The heal step of every fault that leaves a machine off.
SWITCHED_ON = (StepText("<node> is switched on"),)
