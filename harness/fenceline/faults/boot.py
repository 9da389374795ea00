"""Waits for a machine that may be booting, because it was fenced or has just been switched on."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING

from fenceline.core.errors import FaultError
from fenceline.model.event import PoweredOff, PoweredOn, is_event

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle

#: Waits for the units that set a guest up. The wait is short, because another fault may block them.
AWAIT_SETUP = "timeout 20 sh -c 'while systemctl list-jobs --no-legend | grep -q fenceline; do sleep 0.5; done'"
_TIMED_OUT = 124  # the exit status of timeout(1)


def has_rebooted_during(cluster: ClusterHandle, node: str, fault: object = None) -> bool:
    """Return whether ``node`` was switched on since the active ``fault`` began, or since any active fault did."""
    begun_ns = [active.begun_ns for active in cluster.faults.active if fault is None or active.fault is fault]
    since_ns, is_boot = min(begun_ns, default=math.inf), is_event(PoweredOn, node, baseline=False)
    return any(event.t_ns > since_ns and is_boot(event) for event in cluster.log.events())


def wait_until_booted(cluster: ClusterHandle, node: str, extra_s: float = 0.0) -> None:
    """Wait until SSH answers on ``node``, and if it was rebooted, until it has its disks and has started its software.

    Healing would otherwise race with the boot: it could log in to a target twice, or start Pacemaker before that login.

    Raises:
        FencelineError: If SSH takes more than ``extra_s`` seconds longer than a boot may.
    """
    session = cluster.session(node)
    session.wait(extra_s + cluster.boot_deadline)
    if has_rebooted_during(cluster, node):
        session.run(AWAIT_SETUP, within=cluster.boot_deadline, check=False)


def require_setup_done(cluster: ClusterHandle, node: str) -> None:
    """Wait until Fenceline's boot script has ended on ``node``, before a fault that would make its commands fail.

    Nothing repeats that script, so the cluster would be blamed for software that was never started.

    Raises:
        FaultError: If the script is still waiting, for example for a disk.
    """
    if cluster.session(node).run(AWAIT_SETUP, within=cluster.boot_deadline, check=False).status == _TIMED_OUT:
        raise FaultError(f"{node} is still booting")


def has_kernel(cluster: ClusterHandle, node: str) -> bool:
    """Return whether ``node`` is running and past its firmware, so that it can help to confirm a fault."""
    changes = (each for each in reversed(cluster.log.events()) if isinstance(each, PoweredOn | PoweredOff))
    last = next((change for change in changes if change.node == node), None)
    return cluster.is_running(node) and not isinstance(last, PoweredOff)


def is_up_after_boot(cluster: ClusterHandle, node: str) -> bool:
    """Return whether a node is running. If it is, wait for SSH, because it may be booting after it was fenced.

    Raises:
        FencelineError: If it does not boot in time.
    """
    if not cluster.is_running(node):
        return False
    wait_until_booted(cluster, node)
    return True
