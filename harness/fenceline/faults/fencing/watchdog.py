"""A watchdog that does not fire. The fault raises the timeout of the watchdog device that SBD holds open."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.admin.cluster_software import SOFTWARE
from fenceline.faults.base import fault
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.node import GuestFault
from fenceline.faults.step_text import StepText
from fenceline.model.impact import Impact

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Fencing, watchdog",
    "inside the guest, through the watchdog device that SBD holds open",
    "the watchdog timeout is restored; a reset also restores it",
)

_MAX_TIMEOUT_S = 65535  # 18 hours, the maximum of softdog
# A watchdog device can be opened only once, so the script borrows SBD's descriptor with pidfd_getfd(2), system call
# 438. The ioctls are from linux/watchdog.h. The argument is the new timeout in seconds, or 0 to only read it. The
# script prints the resulting timeout, or nothing if SBD has no watchdog open.
_TIMEOUT_SCRIPT = """\
import ctypes, fcntl, glob, os, struct, sys
wanted = int(sys.argv[1])
libc = ctypes.CDLL(None, use_errno=True)
for link in glob.glob("/proc/[0-9]*/fd/*"):
    pid, number = int(link.split("/")[2]), int(link.split("/")[4])
    try:
        if not os.readlink(link).startswith("/dev/watchdog"):
            continue
        with open(f"/proc/{pid}/comm") as file:
            if not file.read().startswith("sbd"):
                continue
    except OSError:
        continue
    fd = libc.syscall(438, os.pidfd_open(pid), number, 0)
    if fd < 0:
        sys.exit(f"pidfd_getfd: {os.strerror(ctypes.get_errno())}")
    if wanted:
        fcntl.ioctl(fd, 0xC0045706, struct.pack("i", wanted))
    print(struct.unpack("i", fcntl.ioctl(fd, 0x80045707, bytes(4)))[0])
    break
"""


@fault
@dataclass(frozen=True)
class FenceWatchdogDead(GuestFault):
    """Keeps the watchdog of ``node`` from firing, even if SBD stops feeding it."""

    name: ClassVar[str] = "fence-watchdog-dead"
    not_in_chaos: ClassVar[str] = (
        "with SBD the other nodes rely on this watchdog alone, so the fault is equivalent to a fence device that "
        "reports false success"
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the watchdog of <node> will not fire any more", given="the watchdog of <node> does not fire"),
    )
    # SBD sets the timeout again when it is restarted with the cluster software.
    claimed_resource: ClassVar[str] = SOFTWARE
    needs: ClassVar[tuple[str, ...]] = ("watchdog", "guest module softdog")

    def impact(self, topology: Topology) -> Impact:
        # The sender of a poison pill waits for a fixed time and never checks the result, so the cluster carries on.
        return Impact()

    def _set_and_read_timeout_s(self, cluster: ClusterHandle, new_timeout_s: int = 0) -> int:
        """Set the watchdog timeout, unless ``new_timeout_s`` is 0.

        Returns:
            The timeout that the kernel now has, or 0 if SBD has no watchdog open.
        """
        result = cluster.session(self.node).run(
            ["python3", "-S", "-", str(new_timeout_s)], within=20, text=_TIMEOUT_SCRIPT
        )
        return int(result.out or 0)

    def _configured_timeout_s(self, cluster: ClusterHandle) -> int:
        sbd = cluster.topology.fencing.sbd
        if sbd is None:
            raise FaultError(f"{cluster.topology.name} is not fenced by sbd: its nodes have no watchdog")
        return int(sbd.watchdog_timeout)

    def inject(self, cluster: ClusterHandle) -> None:
        self._configured_timeout_s(cluster)  # raises if the cluster has no SBD
        if not self._set_and_read_timeout_s(cluster, _MAX_TIMEOUT_S):
            raise FaultError(f"no SBD on {self.node} has a watchdog open")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        timeout_s = self._set_and_read_timeout_s(cluster)
        if timeout_s < _MAX_TIMEOUT_S:
            raise FaultError(f"not confirmed: the watchdog of {self.node} fires after {timeout_s} s")
        return {"watchdog_fires_after_s": timeout_s}

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node)
        # harmless if a reset has already restored the timeout
        self._set_and_read_timeout_s(cluster, self._configured_timeout_s(cluster))

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        configured_s = self._configured_timeout_s(cluster)
        timeout_s = 0

        def is_restored() -> bool:
            nonlocal timeout_s
            timeout_s = self._set_and_read_timeout_s(cluster)
            return timeout_s == configured_s

        cluster.poll(
            is_restored,
            cluster.boot_deadline,
            f"the watchdog of {self.node} to fire after {configured_s} s again",
            FaultError,
        )
        return {"watchdog_fires_after_s": timeout_s}
