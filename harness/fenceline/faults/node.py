"""Base classes and helpers for faults that target one machine.

Fenceline's agent runs in every guest and sends a tick four times a second. The ticks show whether a guest is running.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.clock import SECOND
from fenceline.core.errors import FaultError, Timeout
from fenceline.faults.base import OnNode, is_event, wait_for_event
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.claims import Claim, guest_claim, power_claim
from fenceline.faults.step_text import StepText
from fenceline.model.event import AgentStart, PoweredOff, Tick, events_of
from fenceline.stacks.attached import AttachedStack

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

SILENCE_S = 1.0  # this much silence of the agent proves that the guest is not running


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


def confirm_stopped(cluster: ClusterHandle, node: str, since_ns: int) -> dict[str, Any]:
    """Return evidence that the guest of a node that lost power after ``since_ns`` has stopped.

    Raises:
        FaultError: If its agent still ticks, and not because fencing has switched the node on again.
    """
    try:
        confirm_silent(cluster, node)
    except FaultError:
        starts = events_of(AgentStart, cluster.log.events())
        if any(start.node == node and start.t_ns >= since_ns for start in starts):
            return {"agent": "has started again"}
        raise
    return {"agent": f"silent for {SILENCE_S:g} s"}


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

    def healed_inside(self, topology: Topology) -> tuple[str, ...]:
        return self.targets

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
        wait_until_booted(cluster, self.node)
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

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing: the power is restored with the claim."""

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"waited_s": round(wait_for_tick(cluster, self.node, cluster.boot_deadline), 3)}


#: The heal step of every fault that leaves a machine off.
SWITCHED_ON = (StepText("<node> is switched on"),)
