"""A service that the administrator stops through the cluster."""

from __future__ import annotations

import contextlib
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import ClusterError, FaultError
from fenceline.faults.base import OnCluster, fault, wait_for_reaction
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Service
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact
from fenceline.stacks.attached import Change
from fenceline.stacks.base import require_ability

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, services", "with the cluster's own commands", "the opposite command is run")

_STOP_TIMEOUT_S = 60.0  # time until all resources of the service must have stopped


@fault
@dataclass(frozen=True)
class ServiceStopped(OnCluster):
    """Tells the cluster to stop ``service`` and everything that depends on it. It stays stopped until the fault is
    healed.
    """

    service: Service
    name: ClassVar[str] = "service-stopped"
    samples: ClassVar[tuple[str, ...]] = ("service={service}",)
    needs: ClassVar[tuple[str, ...]] = ("service switch",)  # the stack can switch one service off and on
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("<service> is stopped by the administrator"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("<service> is started by the administrator again"),)

    def impact(self, topology: Topology) -> Impact:
        return Impact(stopped=frozenset({self.service}), disturbed=frozenset({self.service}))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim(f"the switch of {self.service}")})

    def inject(self, cluster: ClusterHandle) -> None:
        require_ability(cluster.stack, "service switch").switch_service(self.service, on=False)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if not require_ability(cluster.stack, "service switch").is_switched_off(self.service):
            raise FaultError(f"not confirmed: the cluster is not configured to keep {self.service} stopped")

        def is_stopped() -> bool:
            return not any(resource.nodes for resource in cluster.state().resources_of(self.service))

        return {"runs_on": "no node" if wait_for_reaction(cluster, is_stopped, _STOP_TIMEOUT_S) else "a node"}

    def change(self) -> tuple[Change, str]:
        return "target-role", self.service

    def heal(self, cluster: ClusterHandle) -> None:
        require_ability(cluster.stack, "service switch").switch_service(self.service, on=True)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        if require_ability(cluster.stack, "service switch").is_switched_off(self.service):
            raise FaultError(f"the cluster is still configured to keep {self.service} stopped")
        with contextlib.suppress(ClusterError):  # the status is only for the log
            cluster.state()
        return {"told_to_run": True}
