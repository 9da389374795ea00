"""Changes of SBD on a running cluster. It reads its settings only when it starts, together with Corosync."""

from __future__ import annotations

import shlex
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar, cast

from fenceline.faults.admin.cluster_software import SoftwareStop
from fenceline.faults.base import FaultControl, OnCluster, fault, wait_for_reaction, wait_until_shown
from fenceline.faults.claims import Claim
from fenceline.faults.parameters import Count, Lun
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.judge.timeline.resources import serves_clients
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


class _SbdChange(OnCluster):
    not_in_chaos: ClassVar[str] = "it restarts every member, which nobody does while others are down"
    needs: ClassVar[tuple[str, ...]] = ("corosync.conf",)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({Claim("the settings of SBD")})

    def healed_inside(self, topology: Topology) -> Sequence[str]:
        return topology.cluster_nodes


def _luns(topology: Topology) -> tuple[str, ...]:
    return topology.fencing.required_sbd.luns if SBD in topology.fencing.devices else ()


def _disks(topology: Topology, without: str = "") -> list[str]:
    return [scsi_storage_kind().device(topology, lun) for lun in _luns(topology) if lun != without]


def _await_services(cluster: ClusterHandle) -> None:
    """Give the cluster time to have all members and to answer, as an administrator does before the next restart."""
    topology = cluster.topology

    def is_whole() -> bool:
        members = {member.name for member in cluster.stack.state().members if member.online and not member.pending}
        probed = (name for name, service in topology.services.items() if serves_clients(service))
        return members.issuperset(topology.cluster_nodes) and all(map(cluster.services.is_answering, probed))

    wait_for_reaction(cluster, is_whole, topology.form_deadline)


def _restart_with(cluster: ClusterHandle, key: str, value: str) -> None:
    """Give each member the setting. Its restart is a fault of its own, so that the judge knows who is away when."""
    line = shlex.quote(f'{key}="{value}"')
    command = f"sed -i '/^{key}=/d' {_SETTINGS} && echo {line} >>{_SETTINGS} && sync"
    faults = cast(FaultControl, cluster.faults)
    for node in cluster.topology.cluster_nodes:
        _await_services(cluster)
        cluster.session(node).run(command, within=20)
        faults.heal(faults.inject(SoftwareStop((node,))))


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
class SbdDiskRemoved(_SbdChange):
    """Takes ``lun`` out of the disks that SBD and its fence device use. Healing adds it again."""

    lun: Lun
    name: ClassVar[str] = "sbd-disk-removed"
    samples: ClassVar[tuple[str, ...]] = ("lun={sbd-disk}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the LUN <lun> is removed from SBD"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the LUN <lun> is added to SBD"),)

    def incompatibility(self, topology: Topology) -> str | None:
        luns = _luns(topology)
        return None if self.lun in luns and len(luns) > 1 else f"{self.lun} is no disk of SBD, or its only one"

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


@fault
@dataclass(frozen=True)
class SbdTimeouts(_SbdChange):
    """Initializes SBD's disks again, with the timeouts ``watchdog`` and ``msgwait``. Pacemaker's timeout for fencing
    and ``SBD_DELAY_START`` stay as they are.
    """

    watchdog: Annotated[int, Count(1, 600, "seconds"), "the new timeout of the watchdog"] = 6
    msgwait: Annotated[int, Count(1, 1200, "seconds"), "the new time after which a poison pill counts"] = 12
    name: ClassVar[str] = "sbd-timeouts"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("SBD gets a watchdog timeout of <watchdog> seconds and a msgwait of <msgwait> seconds"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("SBD gets its old timeouts"),)

    def incompatibility(self, topology: Topology) -> str | None:
        return None if _luns(topology) else f"{topology.name} has no SBD with disks"

    def impact(self, topology: Topology) -> Impact:
        old_s = topology.fencing.required_sbd.message_wait if _luns(topology) else self.msgwait
        return Impact(reaction_s=max(0.0, self.msgwait - old_s))

    def _old(self, topology: Topology) -> SbdTimeouts:
        sbd = topology.fencing.required_sbd
        return SbdTimeouts(round(sbd.watchdog_timeout), round(sbd.message_wait))

    def inject(self, cluster: ClusterHandle) -> None:
        disks = _disks(cluster.topology)
        timeouts = ["-1", str(self.watchdog), "-4", str(self.msgwait)]
        for disk in disks:
            cluster.stack.command(["sbd", "-d", disk, *timeouts, "create"])
            # The watchers end when the header changes. A member that is left alone before they are back resets itself.
            slots = f"sbd -d {disk} list | wc -l"
            _await_on_members(cluster, slots, str(len(cluster.topology.cluster_nodes)), "each member's slot")
        _restart_with(cluster, "SBD_WATCHDOG_TIMEOUT", str(self.watchdog))

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        disks = _disks(cluster.topology)
        for disk in disks:
            command = f"sbd -d {disk} dump | awk '/^Timeout .(watchdog|msgwait)/ {{print $NF}}'"
            _await_on_members(cluster, command, f"{self.watchdog}\n{self.msgwait}", f"the new timeouts on {disk}")
        return _await_watchers(cluster, len(disks)) | {"watchdog": self.watchdog, "msgwait": self.msgwait}

    def heal(self, cluster: ClusterHandle) -> None:
        self._old(cluster.topology).inject(cluster)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return self._old(cluster.topology).confirm(cluster, 0)
