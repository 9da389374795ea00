"""The hardware profiles: how long the machines of a topology take to boot, to lose power and to work."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

HardwareName = Literal["server", "virtual-machine"]
CpuCost = Literal["free", "server"]


@dataclass(frozen=True, slots=True)
class Hardware:
    """The timing of a kind of machine.

    Attributes:
        boot_s: From power-on until the guest executes.
        cut_s: How long the machine keeps running after its BMC has acknowledged a power-off.
        cpu_cost: The time that work takes in virtual time: a key of ``machines.virtual.work_costs.PROFILES``.
    """

    boot_s: float
    cut_s: float
    cpu_cost: CpuCost


HARDWARE: dict[HardwareName, Hardware] = {
    # 30 s is the shortest realistic boot. A machine that is back sooner gets its services back before another node has
    # taken them. In the second of its BMC, both nodes of a fence race can die.
    "server": Hardware(boot_s=30.0, cut_s=1.0, cpu_cost="server"),
    "virtual-machine": Hardware(boot_s=0.0, cut_s=0.0, cpu_cost="server"),
}
