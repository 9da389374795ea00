"""Faults of a machine's hardware that only a world has in which the hardware is ours: see docs/virtual-time.md."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, Timeout
from fenceline.faults.base import fault, is_event
from fenceline.faults.node import NodeFault, PowerOff
from fenceline.faults.parameters import Number, Percent
from fenceline.faults.step_text import StepText
from fenceline.model import common_impacts

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.impact import Impact
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = ("Hardware, of machines in virtual time", "outside: in the devices", "the device is as it was")

#: System calls that are timed to see how fast a CPU is; fewer of a slower one, so that it takes some 0.1 s.
_CALLS = 10_000
_MEASURED_WITHIN = 3.0  # s
#: Of the slowness that is asked for, so much at least must be seen: what else the node does can only add to it.
_SEEN = 0.9
_TAKES = re.compile(r"([\d.e-]+) s,")  # dd's last line


@fault
@dataclass(frozen=True)
class CpuSlow(NodeFault):
    """All work of ``node``'s CPU takes ``times`` as long: too many guests on its host, a CPU that is too hot, an old
    machine. What it waits for takes no longer."""

    times: Annotated[float, Number(1.5, 100_000), "as long"] = 10.0
    name: ClassVar[str] = "cpu-slow"
    samples: ClassVar[tuple[str, ...]] = ("node={active} times=10", "node={standby} times=100")
    needs: ClassVar[tuple[str, ...]] = ("virtual time",)
    says: ClassVar[tuple[StepText, ...]] = (StepText("all work of <node> takes <times:number> times as long"),)
    heal_says: ClassVar[tuple[StepText, ...]] = (StepText("<node> is as fast as before"),)

    def costs(self, topology: Topology) -> Impact:
        return common_impacts.node_slowed(topology, self.node, self.times)

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).slow_down(self.times)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        """By what the same calls take longer than on a machine that no fault has hit, if there is one. A node that is
        too slow to make them at all is not waited for: the fault would stay for minutes after its time."""
        hit = {node for one in (cluster.faults.active if cluster.faults else ()) for node in one.fault.targets}
        other = min((name for name in cluster.topology.nodes if name != self.node), key=hit.__contains__)
        own, its = (cluster.topology.nodes[node].slowness for node in (self.node, other))
        theirs, took = self._calls(cluster, other, _MEASURED_WITHIN)
        within = max(_MEASURED_WITHIN, self.times * took * own / its)
        try:
            mine, _ = self._calls(cluster, self.node, within)
        except Timeout:
            if not cluster.is_running(self.node):
                raise
            return {"times_at_least": round(within / took * its / own, 2)}
        seen = mine / theirs * its / own
        if seen < _SEEN * self.times:
            raise FaultError(f"not confirmed: a system call takes {mine * 1e6:.1f} us on {self.node}, and "
                             f"{theirs * 1e6:.1f} us on {other}")
        return {"times": round(seen, 2)}

    def _calls(self, cluster: ClusterHandle, node: str, within: float) -> tuple[float, float]:
        """How long (s) a system call takes on ``node``, and the whole command that tells it."""
        count, begun = max(10, round(_CALLS / self.times)), cluster.clock.now()
        said = cluster.session(node).run(f"dd if=/dev/zero of=/dev/null bs=1 count={count} 2>&1", within=within).out
        return float(_TAKES.search(said)[1]) / (2 * count), cluster.clock.now() - begun  # reads and writes

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).slow_down(cluster.topology.nodes[self.node].slowness)


@fault
@dataclass(frozen=True)
class PowerOffTorn(PowerOff):
    """The power of ``node`` is cut while its disks write what they had cached: ``percent`` of the sectors are there, in
    no order, and so a block may be half the new one and half the old."""

    percent: Annotated[float, Percent()] = 50.0
    name: ClassVar[str] = "power-off-torn"
    needs: ClassVar[tuple[str, ...]] = ("virtual time",)
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the power of <node> is cut with <percent:number> % of its disks' caches written"),)

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.machine(self.node).tear_writes(self.percent / 100)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        told = super().confirm(cluster, since_ns)
        torn = next(event.data for event in cluster.log.events() if event.t_ns >= since_ns
                    and is_event("disk.torn", self.node)(event))
        if not torn["written"]:
            raise FaultError(f"not confirmed: the disks of {self.node} had nothing in their caches")
        return {**told, "sectors_written": torn["written"], "sectors_lost": torn["lost"]}
