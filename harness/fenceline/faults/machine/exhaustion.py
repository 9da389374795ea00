"""Resource exhaustion inside the guest: memory, disk space, disk bandwidth, processes and file descriptors."""

from __future__ import annotations

import contextlib
import shlex
from collections.abc import Mapping
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import HasEffect, OnNode, TimeLimited, fault
from fenceline.faults.boot import is_up_after_boot, require_setup_done, wait_until_booted
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.node import GuestFault, wait_for_tick
from fenceline.faults.parameters import Choice, Count, Percent, Seconds
from fenceline.faults.step_text import StepContext, StepText
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact
from fenceline.storage.local_disks import local_disks

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle, Effect
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Resources", "inside the guest", "the load is stopped, filler files are removed and limits are restored")

_DURATION, _DURATION_HELP = Seconds(1, 600), "duration of the fault"
_FILLER_FILE = ".fenceline-full"
_LOG_DIRECTORY = "/var/log"
_SPARE_MEMORY_PERCENT = 50.0  # memory that a machine can spare while it runs a service and the cluster software


@dataclass(frozen=True)
class Load(TimeLimited, HasEffect, OnNode):
    """Base class of faults that run a load. A node has only one at a time."""

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim("the load", self.node, ends_with_power=True)})


@fault
@dataclass(frozen=True)
class MemoryPressure(Load):
    """Allocates ``percent`` of the memory of ``node`` and holds it for ``seconds``. A high value triggers the
    OOM killer.
    """

    percent: Annotated[float, Percent(), "share of the machine's memory"] = 80.0
    seconds: Annotated[float, _DURATION, _DURATION_HELP] = 60.0
    name: ClassVar[str] = "memory-pressure"
    samples: ClassVar[tuple[str, ...]] = ("node={active} percent=30", "node={active} percent=80")
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<percent> % of the memory of <node> is taken for <seconds>"),
    )

    def impact(self, topology: Topology) -> Impact:
        # Above this limit, the load and the machine's own processes no longer fit into memory together.
        return common_impacts.may_be_fenced(topology, self.node) if self.percent > _SPARE_MEMORY_PERCENT else Impact()

    def effect(self, cluster: ClusterHandle) -> Effect:
        return cluster.backend.loads.memory(self.node, self.seconds, self.percent)


@fault
@dataclass(frozen=True)
class IoLoad(Load):
    """Runs ``workers`` processes that continuously write to and flush the root disk of ``node``, for ``seconds``."""

    workers: Annotated[int, Count(1, 32, "processes")] = 2
    seconds: Annotated[float, _DURATION, _DURATION_HELP] = 60.0
    name: ClassVar[str] = "io-load"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the disk of <node> is kept busy for <seconds>"),)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.may_be_fenced(topology, self.node)

    def effect(self, cluster: ClusterHandle) -> Effect:
        return cluster.backend.loads.disk(self.node, self.seconds, self.workers)


def _disk_with_data(context: StepContext, arguments: Mapping[str, Any]) -> str:
    topology = context.cluster.topology
    has_shared_disk = any(service.filesystem for service in topology.services.values())
    return "service" if has_shared_disk and not local_disks(topology, arguments["node"]) else "data"


@fault
@dataclass(frozen=True)
class DiskFull(GuestFault):
    """Fills a file system on ``node`` completely: the one with the logs, the shared ones of the services, or its own
    data disks, which hold its copy of a replicated database.
    """

    disk: Annotated[str, Choice(("logs", "service", "data")), "which file system is filled"] = "logs"
    name: ClassVar[str] = "disk-full"
    # "?" introduces a requirement on the topology.
    samples: ClassVar[tuple[str, ...]] = (
        "node={standby} disk=logs",
        "node={active} disk=service ?filesystem",
        "node={active} disk=data",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the <disk:log=logs|service> disk of <node> is full"),
        StepText("the data disk of <node> is full", disk=_disk_with_data),
    )

    def incompatibility(self, topology: Topology) -> str | None:
        if self.disk == "service" and not any(service.filesystem for service in topology.services.values()):
            return f"no service with a file system in {topology.name}"
        has_no_disk = self.disk == "data" and not local_disks(topology, self.node)
        return f"{self.node} has no data disk of its own (local_disk)" if has_no_disk else None

    def impact(self, topology: Topology) -> Impact:
        if self.disk == "logs":
            # no service data is there, but a stop action may fail
            return common_impacts.may_be_fenced(topology, self.node)
        if self.disk == "data":
            affected = frozenset((name, self.node) for name, service in topology.services.items() if service.local_disk)
            return common_impacts.may_be_fenced(topology, self.node) | Impact(ineligible_for=affected)
        return Impact(stopped=frozenset(name for name, service in topology.services.items() if service.filesystem))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # The filler file survives a reboot, and it moves to another node with the service's file system.
        own_disks = {"logs": f"the disk of the logs of {self.node}", "data": f"the data disks of {self.node}"}
        return frozenset({Claim(own_disks.get(self.disk, "the file systems of the services"))})

    def _folders(self, cluster: ClusterHandle) -> list[str]:
        if self.disk == "logs":
            return [_LOG_DIRECTORY]
        if self.disk == "data":
            return [disk.mountpoint for disk in local_disks(cluster.topology, self.node).values()]
        mountpoints = [
            service.filesystem.mountpoint for service in cluster.topology.services.values() if service.filesystem
        ]
        if not mountpoints:
            raise FaultError(f"no service with a file system in {cluster.topology.name}")
        return mountpoints

    def inject(self, cluster: ClusterHandle) -> None:
        for folder in self._folders(cluster):
            # If the file system is not mounted, the filler would go to the root disk.
            check = "" if self.disk == "logs" else f"mountpoint -q {shlex.quote(folder)} || exit 9; "
            result = cluster.session(self.node).run(
                f"{check}cd {shlex.quote(folder)} || exit 9; f={_FILLER_FILE}; n=$(df --output=avail -B1 . | tail -1); "
                "fallocate -l $n $f; cat /dev/zero >> $f 2>/dev/null; sync -f .; exit 0",
                within=60,
                check=False,
            )
            if not result.ok:
                raise FaultError(f"{folder} is not mounted on {self.node}")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        for folder in self._folders(cluster):
            probe = f"{folder}/{_FILLER_FILE}-probe"
            result = cluster.session(self.node).run(
                f"head -c 65536 /dev/zero > {probe}; s=$?; rm -f {probe}; exit $s", within=20, check=False
            )
            if result.ok or "No space left" not in result.err:
                raise FaultError(f"not confirmed: {self.node} still writes to {folder}: {result.err.strip()}")
        return {"write": "no space left on device"}

    def heal(self, cluster: ClusterHandle) -> None:
        super().heal(cluster)
        # The file system may have moved to another node, with the filler file.
        for node in cluster.topology.cluster_nodes:
            if node != self.node and self.disk == "service" and cluster.is_running(node):
                with contextlib.suppress(FencelineError):  # confirm_healed reports a failure
                    cluster.session(node).run(self._undo_command(cluster), within=20)

    def _undo_command(self, cluster: ClusterHandle) -> str:
        folders = [shlex.quote(folder) for folder in self._folders(cluster)]
        # Without the flush, a power cut would bring the filler back.
        return " && ".join(f"rm -f {folder}/{_FILLER_FILE} && sync -f {folder}" for folder in folders)

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        nodes = cluster.topology.cluster_nodes if self.disk == "service" else [self.node]
        for node in nodes:
            if is_up_after_boot(cluster, node):
                files = " -o ".join(f"-e {folder}/{_FILLER_FILE}" for folder in self._folders(cluster))
                if cluster.session(node).run(f"[ {files} ]", within=20, check=False).ok:
                    raise FaultError(f"the filler file still exists on {node}")
        return {"filler": "gone"}


@fault
@dataclass(frozen=True)
class ProcessExhaustion(TimeLimited, GuestFault):
    """Keeps all users of ``node``, including root, from starting a process or thread for ``seconds``."""

    seconds: Annotated[float, _DURATION, _DURATION_HELP] = 20.0
    name: ClassVar[str] = "process-exhaustion"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("no process can be started on <node> for <seconds>"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim("the table of processes", self.node, ends_with_power=True)})

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.node_exhausted(topology, self.node)

    def inject(self, cluster: ClusterHandle) -> None:
        require_setup_done(cluster, self.node)
        # Lower threads-max to 20, the kernel's minimum. The shell that restores it must already be running, and it
        # waits with `read -t` instead of sleep, because no process can be started meanwhile.
        self._run(
            cluster,
            "f=/proc/sys/kernel/threads-max; cat $f > /run/fenceline-threads; "
            f"setsid bash -c 'read old < /run/fenceline-threads; exec 3<> <(:); read -t 0.5 -u 3; "
            f"echo 20 > /proc/sys/kernel/threads-max; read -t {self.seconds:g} -u 3; "
            "echo $old > /proc/sys/kernel/threads-max' </dev/null >/dev/null 2>&1 &",
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        def is_refused() -> bool:
            try:
                return not cluster.session(self.node).run("/bin/true", within=3, check=False).ok
            except FencelineError:
                return True

        cluster.poll(is_refused, 5, f"{self.node} to refuse a new process", FaultError)
        waited = wait_for_tick(cluster, self.node, 2)  # the guest agent's sign of life: the node must still be running
        return {"ssh": "no new process", "tick_after_s": round(waited, 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node, self.seconds)  # logins are impossible until the fault ends

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        limit = int(self._run(cluster, "cat /proc/sys/kernel/threads-max"))
        if limit <= 20:
            raise FaultError(f"{self.node} is still limited to {limit} threads")
        return {"threads_max": limit}


@fault
@dataclass(frozen=True)
class FileExhaustion(GuestFault):
    """Exhausts the kernel's file table on ``node``, so that only root can open files."""

    name: ClassVar[str] = "file-exhaustion"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("no file can be opened on <node>"),)
    claimed_resource: ClassVar[str] = "the table of open files"

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.node_exhausted(topology, self.node)

    def inject(self, cluster: ClusterHandle) -> None:
        require_setup_done(cluster, self.node)
        self._run(
            cluster,
            "f=/proc/sys/fs/file-max; [ -e /run/fenceline-files ] || cat $f > /run/fenceline-files; echo 1 > $f",
        )

    #: ENFILE as strerror() and as the dynamic loader print it.
    _ENFILE_MESSAGES: ClassVar[tuple[str, ...]] = ("Too many open files", "Error 23")
    #: Opens a file as the user nobody. The limit does not apply to root.
    _PROBE: ClassVar[str] = "setpriv --reuid=65534 --clear-groups sh -c 'exec < /etc/hostname'"

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        result = cluster.session(self.node).run(self._PROBE, within=20, check=False)
        if result.ok or not any(message in result.err + result.out for message in self._ENFILE_MESSAGES):
            raise FaultError(
                f"not confirmed: opening a file as the user nobody on {self.node} exited with {result.status}: "
                f"{result.err.strip()}"
            )
        return {"open": "too many open files in system"}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        limit, saved = "/proc/sys/fs/file-max", "/run/fenceline-files"
        restore = f"[ ! -e {saved} ] || [ $(cat {limit}) != 1 ] || cat {saved} > {limit}"  # only while it is ours
        # A real node's limit may change before the next run.
        return restore if cluster.topology.is_disposable else f"{restore} && rm -f {saved}"

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        result = cluster.session(self.node).run(self._PROBE, within=20, check=False)
        if not result.ok:
            raise FaultError(f"the user nobody still can't open a file on {self.node}: {result.err.strip()}")
        return {"open": "works"}
