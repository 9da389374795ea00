"""Machines that pause briefly and resume, as during a snapshot or live migration, or on an overloaded hypervisor."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import MachineError
from fenceline.faults.background import start_worker, stop_worker
from fenceline.faults.base import TimeLimited, fault
from fenceline.faults.claims import Claim, PowerOf, power_claim
from fenceline.faults.node import MachineFault
from fenceline.faults.parameters import Seconds
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.machines.protocol import Power
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Node, temporary pauses",
    "from outside, through the machine driver",
    "the machine is resumed, or switched on if it was fenced",
)

_POLL_INTERVAL_S = 0.01
_LONG_PAUSE_S = 1.5  # a shorter pause can only be confirmed afterwards, by the gap between the agent's ticks


@dataclass(frozen=True)
class _Pause(MachineFault):
    """Base class of faults that pause a node's CPUs for ``seconds`` at a time."""

    if TYPE_CHECKING:  # each subclass declares the parameter

        @property
        def seconds(self) -> float: ...

    def _resume(self, cluster: ClusterHandle) -> None:
        machine, holder = cluster.machine(self.node), cluster.faults.state.holder_of(PowerOf(self.node))
        # After a fencing, the pause may be that of a later fault.
        if machine.power() is Power.PAUSED and (holder is None or holder.fault is self):
            with contextlib.suppress(MachineError):  # the node has just been fenced
                machine.resume()

    def heal(self, cluster: ClusterHandle) -> None:
        stop_worker(cluster, self)

    def impact(self, topology: Topology) -> Impact:
        """Return the impact: a long pause may get the node fenced. Power events record the pause itself."""
        return common_impacts.node_paused(topology, self.node, self.seconds)


@fault
@dataclass(frozen=True)
class Stun(TimeLimited, _Pause):
    """Pauses the CPUs of ``node`` for ``seconds`` and then resumes them, as during a snapshot or a live migration."""

    seconds: Annotated[float, Seconds(0.5, 600), "duration of the pause"] = 5.0
    name: ClassVar[str] = "stun"
    samples: ClassVar[tuple[str, ...]] = ("node={active} seconds=700ms", "node={active} seconds=5s")
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> hangs for <seconds>"),)

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).pause()
        resume_at = cluster.clock.now() + self.seconds

        def resume_when_due() -> bool:
            if cluster.clock.now() < resume_at:
                return True
            self._resume(cluster)
            return False

        start_worker(cluster, self, resume_when_due, _POLL_INTERVAL_S)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        brief_s = self.seconds if self.seconds < _LONG_PAUSE_S else 0.0
        return cluster.backend.power.confirm_paused(cluster, self.node, since_ns, brief_s)


@fault
@dataclass(frozen=True)
class RepeatedStun(_Pause):
    """Repeatedly pauses the CPUs of ``node`` for ``seconds`` and lets them run for ``up``, like a backup that takes one
    snapshot after another.
    """

    seconds: Annotated[float, Seconds(0.5, 60), "duration of each pause"] = 0.7
    up: Annotated[float, Seconds(0.5, 600), "running time between two pauses"] = 5.0
    name: ClassVar[str] = "stun-again"
    samples: ClassVar[tuple[str, ...]] = ("node={active} seconds=700ms",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<node> hangs for <seconds> and runs for <up>, again and again"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> hangs no more"),)

    @property
    def period(self) -> float:
        """The seconds from the start of one pause to the start of the next."""
        return self.seconds + self.up

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # A restart does not end this fault: a fenced node is paused again once it is back on.
        return frozenset({replace(power_claim(self.node), machine=None)})

    def inject(self, cluster: ClusterHandle) -> None:
        machine = cluster.machine(self.node)
        machine.pause()
        next_toggle_s = cluster.clock.now() + self.seconds

        def toggle_when_due() -> None:
            nonlocal next_toggle_s
            if cluster.clock.now() < next_toggle_s:
                return
            if machine.power() is Power.PAUSED:
                self._resume(cluster)
                next_toggle_s = cluster.clock.now() + self.up
            elif machine.power() is Power.ON:
                with contextlib.suppress(MachineError):  # the node has just been fenced
                    machine.pause()
                next_toggle_s = cluster.clock.now() + self.seconds
            # A node that is off is left alone until it is switched on.

        start_worker(cluster, self, toggle_when_due, _POLL_INTERVAL_S)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return cluster.backend.power.confirm_paused(cluster, self.node, since_ns, self.seconds)
