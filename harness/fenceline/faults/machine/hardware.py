"""Hardware faults: a slow CPU and torn writes. They need the ``virtual`` driver, which simulates hardware and time."""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, Timeout
from fenceline.faults.base import fault, is_event
from fenceline.faults.claims import Claim
from fenceline.faults.machine.crash import PowerOff
from fenceline.faults.node import MachineFault
from fenceline.faults.parameters import Number, Percent
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.event import TornWrite

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.impact import Impact
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Hardware, in virtual time", "from outside, in the simulated devices", "the device is restored")

#: Number of system calls that are timed to measure a CPU. It is divided by the slowdown, so that the measurement takes
#: about 0.1 s.
_SYSCALL_COUNT = 10_000
_MEASURE_TIMEOUT_S = 3.0
#: The measured slowdown must reach this fraction of the requested one. Other load on the node can only increase it.
_MIN_SLOWDOWN_RATIO = 0.9
_DD_SECONDS = re.compile(r"([\d.e-]+) s,")  # the elapsed time in dd's last line


@fault
@dataclass(frozen=True)
class CpuSlow(MachineFault):
    """Slows the CPU of ``node`` by the factor ``times``, as on an overloaded hypervisor or an overheated or old
    machine. Waiting, for example for I/O, takes no longer.
    """

    times: Annotated[float, Number(1.5, 100_000), "slowdown factor"] = 10.0
    name: ClassVar[str] = "cpu-slow"
    samples: ClassVar[tuple[str, ...]] = ("node={active} times=10", "node={standby} times=100")
    needs: ClassVar[tuple[str, ...]] = ("virtual time",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("all work of <node> takes <times:number> times as long"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<node> is as fast as before"),)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.node_slowed(topology, self.node, self.times)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return super().claims(topology) | {Claim(f"the CPU speed of {self.node}")}  # it survives a restart

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.hardware(self.node).slow_down(self.times)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        """Compare the speed of system calls with another machine, preferably one without a fault.

        Do not wait for a node that is too slow to finish the measurement, because that would extend the fault by
        minutes.
        """
        faulty_nodes = {node for active in cluster.faults.active for node in active.fault.targets}
        other_nodes = [name for name in cluster.topology.nodes if name != self.node]
        reference = min(other_nodes, key=lambda name: name in faulty_nodes)
        # The topology may make machines permanently slower. That factor is taken out of the measurement.
        node_slowness, reference_slowness = (
            cluster.topology.nodes[node].cpu_slowdown for node in (self.node, reference)
        )
        reference_call_s, reference_total_s = self._time_syscalls(cluster, reference, _MEASURE_TIMEOUT_S)
        timeout_s = max(_MEASURE_TIMEOUT_S, self.times * reference_total_s * node_slowness / reference_slowness)
        try:
            node_call_s, _ = self._time_syscalls(cluster, self.node, timeout_s)
        except Timeout:
            if not cluster.is_running(self.node):
                raise
            return {"times_at_least": round(timeout_s / reference_total_s * reference_slowness / node_slowness, 2)}
        slowdown = node_call_s / reference_call_s * reference_slowness / node_slowness
        if slowdown < _MIN_SLOWDOWN_RATIO * self.times:
            raise FaultError(
                f"not confirmed: a system call takes {node_call_s * 1e6:.1f} us on {self.node}, and "
                f"{reference_call_s * 1e6:.1f} us on {reference}"
            )
        return {"times": round(slowdown, 2)}

    def _time_syscalls(self, cluster: ClusterHandle, node: str, within: float) -> tuple[float, float]:
        """Return the seconds that one system call takes on a node, and the seconds that the whole measurement took."""
        count, start_s = max(10, round(_SYSCALL_COUNT / self.times)), cluster.clock.now()
        output = cluster.session(node).run(f"dd if=/dev/zero of=/dev/null bs=1 count={count} 2>&1", within=within).out
        timing = _DD_SECONDS.search(output)
        assert timing is not None, f"dd printed no time: {output!r}"
        # each of dd's blocks is one read and one write
        return float(timing[1]) / (2 * count), cluster.clock.now() - start_s

    def heal(self, cluster: ClusterHandle) -> None:
        cluster.hardware(self.node).slow_down(cluster.topology.nodes[self.node].cpu_slowdown)


@fault
@dataclass(frozen=True)
class PowerOffTorn(PowerOff):
    """Cuts the power of ``node`` while its disks flush their caches. A random ``percent`` of the cached sectors is
    written, so a block can be half old and half new (a torn write). If the caches are empty, it is a plain power cut.
    """

    percent: Annotated[float, Percent(), "share of the cached sectors that is written"] = 50.0
    name: ClassVar[str] = "power-off-torn"
    needs: ClassVar[tuple[str, ...]] = ("virtual time",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the power of <node> is cut with <percent:number> % of its disks' caches written"),
    )

    def inject(self, cluster: ClusterHandle) -> None:
        cluster.hardware(self.node).tear_writes(self.percent / 100)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        evidence = super().confirm(cluster, since_ns)
        torn = next(
            event for event in cluster.log.events() if event.t_ns >= since_ns and is_event(TornWrite, self.node)(event)
        )
        return {**evidence, "sectors_written": torn.written, "sectors_lost": torn.lost}
