"""Whether the cluster software starts with its machine."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.admin.cluster_software import wait_joined
from fenceline.faults.base import OnNode, fault
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.claims import Claim, UnitOf, software_units
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, start at boot", "with systemctl disable", "the same units are enabled, and started")

_NOTED = "/var/lib/fenceline-disabled-units"


@fault
@dataclass(frozen=True)
class AutostartOff(OnNode):
    """Disables the cluster software of ``node``, so that it stays out of the cluster after its next boot."""

    name: ClassVar[str] = "autostart-off"
    not_in_chaos: ClassVar[str] = "a later reset would leave the node out, which its impact does not declare"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster software of <node> is disabled at boot"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the cluster software of <node> is enabled at boot"),)

    def incompatibility(self, topology: Topology) -> str | None:
        return None if self.node in topology.service_nodes else f"{self.node} runs no cluster software"

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the start at boot of {self.node}")})

    def restores(self, topology: Topology) -> list[UnitOf]:
        return software_units(topology, self.node)

    def healed_inside(self, topology: Topology) -> list[str]:
        return [self.node]

    def impact(self, topology: Topology) -> Impact:
        return Impact()

    def _enabled(self, cluster: ClusterHandle) -> str:
        units = " ".join(unit.name for unit in software_units(cluster.topology, self.node))
        command = f'for u in {units}; do [ "$(systemctl is-enabled $u)" != enabled ] || echo $u; done'
        return cluster.session(self.node).run(command, within=20).out.strip()

    def inject(self, cluster: ClusterHandle) -> None:
        if not (units := self._enabled(cluster)):
            raise FaultError(f"the cluster software of {self.node} is disabled already")
        cluster.session(self.node).run(f"tee {_NOTED} | xargs systemctl -q disable && sync", within=60, text=units)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if units := self._enabled(cluster):
            raise FaultError(f"not confirmed: {self.node} still starts {' '.join(units.split())}")
        return {"enabled_units": 0}

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node)
        command = f"[ ! -e {_NOTED} ] || {{ xargs systemctl -q enable <{_NOTED} && rm {_NOTED} && sync; }}"
        cluster.session(self.node).run(command, within=60)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"joined_after_s": wait_joined(cluster, self.targets)}
