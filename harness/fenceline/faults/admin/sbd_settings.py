"""Changes of SBD on a running cluster. It reads its settings only when it starts, together with Corosync."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.faults.admin.cluster_software import SoftwareStop
from fenceline.faults.base import OnCluster, fault, wait_until_shown
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Lun
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.fencing import SBD, SBD_RESOURCE
from fenceline.model.impact import Impact
from fenceline.model.storage import scsi_storage_kind

if TYPE_CHECKING:
    from collections.abc import Sequence

    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Administration, SBD",
    "in SBD's settings, with a restart of the cluster software on one member after the other",
    "likewise, with the old settings",
)

_SETTINGS = "/etc/default/sbd"
_START_TIMEOUT_S = 30.0


def _luns(topology: Topology) -> tuple[str, ...]:
    return topology.fencing.required_sbd.luns if SBD in topology.fencing.devices else ()


def _disks(topology: Topology, without: str = "") -> list[str]:
    return [scsi_storage_kind().device(topology, lun) for lun in _luns(topology) if lun != without]


def _restart_with(cluster: ClusterHandle, key: str, value: str) -> None:
    """Give each member the setting. Its restart is a fault of its own, so that the judge knows who is away when."""
    line = shlex.quote(f'{key}="{value}"')
    command = f"sed -i '/^{key}=/d' {_SETTINGS} && echo {line} >>{_SETTINGS} && sync"
    for node in cluster.topology.cluster_nodes:
        cluster.session(node).run(command, within=20)
        cluster.faults.heal(cluster.faults.inject(SoftwareStop((node,))))


def _await_on_members(cluster: ClusterHandle, command: str, expected: str, what: str) -> None:
    def do_all_agree() -> bool:
        sessions = map(cluster.session, cluster.topology.cluster_nodes)
        return all(session.run(command, within=20, check=False).out.strip() == expected for session in sessions)

    wait_until_shown(cluster, do_all_agree, _START_TIMEOUT_S, what)


def _await_watchers(cluster: ClusterHandle, count: int) -> dict[str, Any]:
    _await_on_members(cluster, "pgrep -cf '^sbd: watcher: /'", str(count), f"SBD to watch {count} disks")
    return {"watched_disks": count}


@fault
@dataclass(frozen=True)
class SbdDiskRemoved(OnCluster):
    """Takes ``lun`` out of the disks that SBD and its fence device use. Healing adds it again."""

    lun: Lun
    name: ClassVar[str] = "sbd-disk-removed"
    samples: ClassVar[tuple[str, ...]] = ("lun={sbd-disk}",)
    not_in_chaos: ClassVar[str] = "it restarts every member, which nobody does while others are down"
    needs: ClassVar[tuple[str, ...]] = ("corosync.conf",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the LUN <lun> is removed from SBD"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the LUN <lun> is added to SBD"),)

    def incompatibility(self, topology: Topology) -> str | None:
        luns = _luns(topology)
        return None if self.lun in luns and len(luns) > 1 else f"{self.lun} is no disk of SBD, or its only one"

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim("the settings of SBD")})

    def healed_inside(self, topology: Topology) -> Sequence[str]:
        return topology.cluster_nodes

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.sbd_disks_lost(topology, [self.lun])

    def _fence_through(self, cluster: ClusterHandle, disks: str) -> None:
        setting = ["--set-parameter", "sbd_device", "--parameter-value", disks]
        cluster.stack.command(["crm_resource", "--resource", SBD_RESOURCE, *setting])

    def inject(self, cluster: ClusterHandle) -> None:
        disks = ";".join(_disks(cluster.topology, without=self.lun))
        self._fence_through(cluster, disks)
        _restart_with(cluster, "SBD_DEVICE", disks)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return _await_watchers(cluster, len(_luns(cluster.topology)) - 1)

    def heal(self, cluster: ClusterHandle) -> None:
        disks = ";".join(_disks(cluster.topology))
        _restart_with(cluster, "SBD_DEVICE", disks)
        self._fence_through(cluster, disks)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return _await_watchers(cluster, len(_luns(cluster.topology)))
