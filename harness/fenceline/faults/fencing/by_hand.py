"""A fencing that an administrator asks the cluster for."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnNode, fault, wait_for_reaction
from fenceline.faults.boot import has_kernel
from fenceline.faults.claims import OneShot, PowerOf
from fenceline.faults.node import lost_power_since, wait_for_tick
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, fencing", "with stonith_admin on another member", "a node that stays off is switched on")


@fault
@dataclass(frozen=True)
class FenceByHand(OneShot, OnNode):
    """Has another member fence ``node``, as ``pcs stonith fence`` and ``crm node fence`` do."""

    name: ClassVar[str] = "fence-by-hand"
    not_in_chaos: ClassVar[str] = "it does what a reset does, which the cluster must notice by itself"
    needs: ClassVar[tuple[str, ...]] = ("fencing", "fencing by hand")
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the operator fences <node>"),)

    def incompatibility(self, topology: Topology) -> str | None:
        return None if self.node in topology.service_nodes else f"{self.node} has no fence device"

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.may_be_fenced(topology, self.node)

    def _requester(self, cluster: ClusterHandle) -> str:
        for member in cluster.topology.cluster_nodes:
            if member != self.node and has_kernel(cluster, member):
                return member
        raise FaultError(f"no other member is running that could fence {self.node}")

    def inject(self, cluster: ClusterHandle) -> None:
        action = "--reboot" if cluster.topology.fencing.action == "reboot" else "--fence"
        command = f"setsid stonith_admin {action} {shlex.quote(self.node)} </dev/null >/dev/null 2>&1 &"
        cluster.session(self._requester(cluster)).run(command, within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        """Return evidence of the request. Whether the cluster carries it out is for the steps to judge."""

        def is_requested() -> bool:
            if lost_power_since(cluster, self.node, since_ns):
                return True
            history = cluster.stack.state(self._requester(cluster)).fencing
            return any(each["target"] == self.node and each["client"].startswith("stonith_admin") for each in history)

        if not wait_for_reaction(cluster, is_requested, 10):
            raise FaultError(f"not confirmed: the cluster knows of no request to fence {self.node}")
        return {"request": "known to the cluster"}

    def restores(self, topology: Topology) -> list[PowerOf]:
        return [PowerOf(self.node)]

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing: ``restores`` names what is started."""

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"waited_s": round(wait_for_tick(cluster, self.node, cluster.boot_deadline), 3)}
