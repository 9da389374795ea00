"""A frozen file system, injected inside the guest."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import fault
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.node import GuestFault
from fenceline.faults.parameters import Service
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Storage, file system", "inside the guest", "the file system is thawed")

_BLOCKED_S = 0.5  # a write that takes this long is blocked


@fault
@dataclass(frozen=True)
class FilesystemFreeze(GuestFault):
    """Freezes the file system of ``service`` on ``node`` with ``fsfreeze``, as a snapshot that never ends does. Every
    write waits, and cannot be killed. Reads go on.
    """

    service: Annotated[Service, "must have a file system"]
    name: ClassVar[str] = "filesystem-freeze"
    not_in_chaos: ClassVar[str] = "only a monitor that writes notices it, and few clusters have one"
    on_serving_node: ClassVar[bool | None] = True
    needs: ClassVar[tuple[str, ...]] = ("mount {service}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the file system of <service> is frozen on <node>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the file system of <service> is thawed on <node>"),)

    def incompatibility(self, topology: Topology) -> str | None:
        filesystem = topology.services[self.service].filesystem
        is_nfs = filesystem is not None and topology.filesystem_type(filesystem) == "nfs"
        return "NFS cannot be frozen on a client: let the NFS server hang" if is_nfs else None

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the mount of {self.service}", self.node, ends_with_power=True)})

    def impact(self, topology: Topology) -> Impact:
        # A stop fails, because the writers cannot be killed.
        barred = Impact(disturbed=frozenset({self.service}), ineligible_for=frozenset({(self.service, self.node)}))
        return barred | common_impacts.may_be_fenced(topology, self.node)

    def _mountpoint(self, cluster: ClusterHandle) -> str:
        filesystem = cluster.topology.services[self.service].filesystem
        assert filesystem is not None  # see ``needs``
        return shlex.quote(filesystem.mountpoint)

    def inject(self, cluster: ClusterHandle) -> None:
        folder = self._mountpoint(cluster)
        # If it is not mounted, fsfreeze would freeze the root file system.
        result = cluster.session(self.node).run(f"mountpoint -q {folder} && fsfreeze -f {folder}", 30, check=False)
        if not result.ok:
            raise FaultError(f"{folder} cannot be frozen on {self.node}: {result.err.strip() or 'it is not mounted'}")

    def _is_blocked(self, cluster: ClusterHandle) -> bool:
        write = f"touch -c {self._mountpoint(cluster)} </dev/null >/dev/null 2>&1"
        return "D" in self._run(cluster, f"{write} & sleep {_BLOCKED_S}; ps -o state= -p $! || true")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if not self._is_blocked(cluster):
            raise FaultError(f"not confirmed: {self._mountpoint(cluster)} still takes writes on {self.node}")
        return {"write": f"blocked for {_BLOCKED_S:g} s"}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return f"! mountpoint -q {self._mountpoint(cluster)} || fsfreeze -u {self._mountpoint(cluster)} 2>&1; true"

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        cluster.poll(lambda: not self._is_blocked(cluster), 10, f"a write on {self.node} to complete", FaultError)
        return {"write": "completes"}
