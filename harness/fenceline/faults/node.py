"""Faults of a whole node: power-off, hang, panic. All from outside the guest."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError, Timeout
from fenceline.faults.base import OnNode, fault, is_event, wait_for_event
from fenceline.faults.claims import Claim, guest_claim, power_claim
from fenceline.faults.step_text import StepText
from fenceline.machines.protocol import Power
from fenceline.model import common_impacts
from fenceline.model.impact import Impact
from fenceline.model.fencing import SBD

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = ("Node", "outside: the machine's driver", "the machine is resumed, or switched on")

_SILENCE = 1.0  # s without the agent's tick (4 a second) that proves that a guest is not scheduled


def no_ticks(cluster: ClusterHandle, node: str, seconds: float = _SILENCE) -> None:
    """Returns when ``node``'s agent has been silent for ``seconds``.

    Raises:
        FaultError: it ticked on for three times as long.
    """
    since_ns = cluster.clock.now_ns()
    for _ in range(3):
        try:
            tick, _ = cluster.log.wait_for(is_event("tick", node), seconds, f"a tick of {node}", since_ns)
        except Timeout:
            return
        since_ns = tick.t_ns + 1  # in virtual time it still is that instant
    raise FaultError(f"not confirmed: {node}'s agent still runs")


def wait_tick(cluster: ClusterHandle, node: str, within: float) -> float:
    """Waits until ``node``'s agent is heard again; returns the seconds waited.

    Raises:
        FaultError: it was not.
    """
    return wait_for_event(cluster, is_event("tick", node), within, f"a tick of {node}'s agent", cluster.clock.now_ns())


def wait_back(cluster: ClusterHandle, node: str) -> float:
    """Waits until ``node``'s agent is heard and SSH answers; returns the seconds waited for the agent.

    Raises:
        FencelineError: either does not come.
    """
    waited = wait_tick(cluster, node, cluster.boot_deadline)
    cluster.session(node).wait(cluster.boot_deadline)
    return waited


def switch_on(cluster: ClusterHandle, node: str) -> None:
    """Switches ``node`` on if it is off."""
    if cluster.machine(node).power() is Power.OFF:
        cluster.power_on(node)


def was_off(cluster: ClusterHandle, node: str, since_ns: int) -> bool:
    """Whether ``node`` lost its power since then: it was fenced for what was done to it."""
    return any(is_event("power.off", node)(event) for event in cluster.log.events() if event.t_ns >= since_ns)


def wait_booted(cluster: ClusterHandle, node: str, since_ns: int, later: float = 0.0) -> float:
    """Waits until ``node``'s agent has been started since then, which may take ``later`` seconds longer than usual;
    returns the seconds waited.

    Raises:
        FaultError: it was not.
    """
    return wait_for_event(cluster, is_event("agent.start", node), later + cluster.boot_deadline, f"{node} to boot again",
                    since_ns)


def start_component(cluster: ClusterHandle, node: str, component: str) -> bool:
    """Starts ``component`` alone, where all of the cluster software was stopped; one that runs goes on. Returns whether
    it could be."""
    return cluster.session(node).run(["systemctl", "start", f"{component}.service"], within=60, check=False).ok


def wait_running(cluster: ClusterHandle, node: str) -> bool:
    """Whether ``node`` runs. One that does may be booting, after having been fenced: SSH is waited for.

    Raises:
        FencelineError: it does not boot in its time.
    """
    if not cluster.is_running(node):
        return False
    cluster.session(node).wait(cluster.boot_deadline)
    return True


def reach(cluster: ClusterHandle, node: str, later: float = 0.0) -> bool:
    """Waits for SSH to ``node``, which may be booting, or let nobody in for ``later`` seconds; returns whether there is
    anything to undo there. One that is off, fenced because of what was done to it, is only switched on: it boots
    without that."""
    power = cluster.machine(node).power()
    if power is Power.OFF:
        cluster.power_on(node)
    elif power is Power.ON:
        cluster.session(node).wait(later + cluster.boot_deadline)
    return power is Power.ON


@dataclass(frozen=True)
class InGuest(OnNode):
    """Something that is made by a command in ``node``, and gone when that machine was rebooted; ``holds`` says what of
    it no other fault may touch meanwhile."""

    holds: ClassVar[str] = ""

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(self.holds or f"what {self.name} does", self.node)})

    def _run(self, cluster: ClusterHandle, line: str, within: float = 20.0) -> str:
        return cluster.session(self.node).run(line, within=within).out

    def _undo(self, cluster: ClusterHandle) -> str:
        """The command that undoes it, and that may be repeated."""
        raise NotImplementedError

    def heal(self, cluster: ClusterHandle) -> None:
        if reach(cluster, self.node):
            self._run(cluster, self._undo(cluster), 30)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        waited = wait_back(cluster, self.node)
        return {"waited_s": round(waited, 3), **self._gone(cluster)}

    def _gone(self, cluster: ClusterHandle) -> dict[str, Any]:
        """What shows that it is undone.

        Raises:
            FaultError: it is not.
        """
        raise NotImplementedError


@dataclass(frozen=True)
class NodeFault(OnNode):
    """Something that becomes of the machine itself; healed when its agent is heard again."""

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({power_claim(self.node)})

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"waited_s": round(wait_tick(cluster, self.node, cluster.boot_deadline), 3)}


#: Whatever a machine is off for, this is said of it.
SWITCHED_ON = (StepText("<node> is switched on"),)
#: What it costs is shown for a machine of each kind.
_ANY_MACHINE = tuple(f"node={{{role}}}" for role in (
    "active", "standby", "storage-host", "quorum-device", "real-server", "client"))


@fault
@dataclass(frozen=True)
class PowerOff(NodeFault):
    """The power of ``node`` is cut: nothing is flushed."""

    name: ClassVar[str] = "power-off"
    samples: ClassVar[tuple[str, ...]] = _ANY_MACHINE
    says: ClassVar[tuple[StepText, ...]] = (StepText("the power of <node> is cut"),)
    heal_says: ClassVar[tuple[StepText, ...]] = SWITCHED_ON

    def costs(self, topology: Topology) -> Impact:
        return common_impacts.machine_lost(topology, self.node)

    @staticmethod
    def heal_other(cluster: ClusterHandle, node: str) -> bool:
        """Switches ``node`` on where something else left it off: a fencing, a power cut of all. Returns whether it was
        off; somebody may have been quicker: who boots first fences the others, and so switches them on (seen)."""
        if cluster.machine(node).power() is Power.OFF:
            cluster.power_on(node)
            wait_tick(cluster, node, cluster.boot_deadline)
        return any(event.kind == "power.off" and event.node == node for event in cluster.log.events())

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).power_off()

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        wait_for_event(cluster, is_event("power.off", self.node), 5, f"the end of {self.node}'s power", since_ns)
        no_ticks(cluster, self.node)
        return {"agent": f"silent for {_SILENCE:g} s"}

    def heal(self, cluster: ClusterHandle) -> None:
        switch_on(cluster, self.node)


@fault
@dataclass(frozen=True)
class Panic(PowerOff):
    """The kernel of ``node`` panics and stays dead."""

    name: ClassVar[str] = "panic"
    needs: ClassVar[tuple[str, ...]] = ("panic",)
    says: ClassVar[tuple[StepText, ...]] = (StepText("<node> panics"),)
    heal_says: ClassVar[tuple[StepText, ...]] = SWITCHED_ON

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).panic()

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).power_off()
        cluster.power_on(self.node)


@fault
@dataclass(frozen=True)
class Hang(NodeFault):
    """The CPUs of ``node`` stop; healing lets it wake up where it was. Where SBD fences, the watchdog goes on, as that
    of a server does, and resets it."""

    name: ClassVar[str] = "hang"
    samples: ClassVar[tuple[str, ...]] = _ANY_MACHINE
    says: ClassVar[tuple[StepText, ...]] = (StepText("<node> hangs"),)
    heal_says: ClassVar[tuple[StepText, ...]] = (StepText("<node> wakes up"),)

    def costs(self, topology: Topology) -> Impact:
        return common_impacts.machine_lost(topology, self.node)

    def _watchdog(self, cluster: ClusterHandle) -> float:
        """After how long (s) its watchdog resets it; 0: it has none, or one that does not fire."""
        topology, dead = cluster.topology, cluster.faults.active_by_name("fence-watchdog-dead") if cluster.faults else ()
        if SBD not in topology.fencing.devices or self.node not in topology.cluster_nodes or any(
                self.node in one.fault.targets for one in dead):
            return 0.0
        return topology.fencing.sbd.watchdog_timeout

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).pause(self._watchdog(cluster))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        wait_for_event(cluster, is_event("power.paused", self.node), 5, f"{self.node} to be paused", since_ns)
        no_ticks(cluster, self.node, 0.6)
        return {"agent": "silent for 0.6 s"}

    def heal(self, cluster: ClusterHandle) -> None:
        machine = cluster.machine(self.node)
        if machine.power() is Power.PAUSED:
            machine.resume()
        elif machine.power() is Power.OFF:
            # it was fenced in its sleep: whole again means switched on again
            cluster.power_on(self.node)
