"""Faults of iSCSI: a stopped target, and a session that is logged out or reset."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError
from fenceline.faults.base import OnCluster, fault, is_event, wait_for_event, wait_for_reaction
from fenceline.faults.boot import is_up_after_boot
from fenceline.faults.claims import Claim, OneShot
from fenceline.faults.node import GuestFault, lost_power_since
from fenceline.faults.step_text import StepText
from fenceline.impacts import common_impacts
from fenceline.model.event import PoweredOff
from fenceline.model.impact import Impact
from fenceline.model.storage import STORAGE
from fenceline.storage.iscsi.target import PORT, await_disks_command, target_name

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Storage",
    "on the storage host, or inside the guest for a session",
    "the target is started, or the node logs in again",
)

_SESSION_STATES_COMMAND = "cat /sys/class/iscsi_session/session*/state 2>/dev/null; true"
_NOTICE_TIMEOUT_S = 20.0  # time until an initiator must have noticed the loss
_RELOGIN_S = 5.0  # iscsid's delay before it retries, plus the login itself
_POWER_OFF_TIMEOUT_S = 5.0  # time until the driver must have noticed that a machine is off
_LOGIN_TIMEOUT_S = 40.0
_OLD_CONNECTIONS_FILE = "/run/fenceline-iscsi-before"


def session_states(cluster: ClusterHandle, node: str) -> list[str]:
    """Return the kernel's state of each iSCSI session of a node: LOGGED_IN, FAILED or FREE."""
    return cluster.session(node).run(_SESSION_STATES_COMMAND, within=20).out.split()


def _initiators(cluster: ClusterHandle) -> list[str]:
    return [node for node in cluster.topology.cluster_nodes if cluster.is_running(node)]


def _checked_target_name(cluster: ClusterHandle) -> str:
    """Return the iSCSI qualified name of the target. Raise ``FaultError`` if the topology has no iSCSI storage."""
    if cluster.topology.storage.iscsi is None:
        raise FaultError(f"{cluster.topology.name} has no iSCSI storage")
    return target_name(cluster.topology)


@fault
@dataclass(frozen=True)
class TargetStop(OnCluster):
    """Disables the iSCSI target. All sessions end, and no initiator can log in."""

    name: ClassVar[str] = "target-stop"
    needs: ClassVar[tuple[str, ...]] = ("iscsi",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the iSCSI target stops"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the iSCSI target is started again"),)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        iscsi = topology.storage.iscsi
        return frozenset({Claim("the iSCSI target", iscsi.target if iscsi else None)})

    def impact(self, topology: Topology) -> Impact:
        iscsi = topology.storage.iscsi
        if iscsi is None:
            return Impact()
        services = common_impacts.services_of(topology, iscsi.target)
        luns = [lun.name for lun in iscsi.luns]
        return common_impacts.storage_lost(topology, services) | common_impacts.sbd_disks_lost(topology, luns)

    def _set_enabled(self, cluster: ClusterHandle, on: bool) -> None:
        name = _checked_target_name(cluster)
        cluster.session(cluster.topology.storage.iscsi.target).run(
            f"echo {int(on)} > /sys/kernel/config/target/iscsi/{name}/tpgt_1/enable", within=30
        )

    def inject(self, cluster: ClusterHandle) -> None:
        self._set_enabled(cluster, False)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        # Confirm it from the initiators' side.
        states_by_node: dict[str, list[str]] = {}

        def have_lost_sessions() -> bool:
            states_by_node.update({node: session_states(cluster, node) for node in _initiators(cluster)})
            return all(state != "LOGGED_IN" for states in states_by_node.values() for state in states)

        waited = cluster.poll(
            have_lost_sessions, _NOTICE_TIMEOUT_S, "the initiators to lose their sessions", FaultError
        )
        return {"sessions": states_by_node, "waited_s": round(waited, 3)}

    def heal(self, cluster: ClusterHandle) -> None:
        if is_up_after_boot(cluster, cluster.topology.storage.iscsi.target):
            self._set_enabled(cluster, True)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        for node in _initiators(cluster):
            is_up_after_boot(cluster, node)  # waits for a node that is still booting

        def are_logged_in() -> bool:
            return all("LOGGED_IN" in session_states(cluster, node) for node in _initiators(cluster))

        waited = cluster.poll(are_logged_in, _LOGIN_TIMEOUT_S, "every initiator to be logged in again", FaultError)
        return {"sessions": "logged in", "waited_s": round(waited, 3)}


@dataclass(frozen=True)
class _SessionFault(GuestFault):
    """Base class of faults that end the iSCSI session of ``node``. They are healed once it is logged in again."""

    needs: ClassVar[tuple[str, ...]] = ("iscsi",)

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        cluster.poll(
            lambda: "LOGGED_IN" in session_states(cluster, self.node),
            _LOGIN_TIMEOUT_S,
            f"{self.node} to be logged in again",
            FaultError,
        )
        return {"sessions": session_states(cluster, self.node)}


@fault
@dataclass(frozen=True)
class SessionLogout(_SessionFault):
    """Logs ``node`` out of its iSCSI session while its file systems are still mounted."""

    name: ClassVar[str] = "session-logout"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the iSCSI session of <node> is ended"),)
    claimed_resource: ClassVar[str] = "the iSCSI session"

    def impact(self, topology: Topology) -> Impact:
        # Like unplugging the storage cable, except that the host's other exports still work.
        return common_impacts.session_lost(topology, STORAGE["iscsi"], self.node)

    def _iscsiadm(self, cluster: ClusterHandle, arguments: str) -> str:
        return f"iscsiadm -m node -T {_checked_target_name(cluster)} {arguments}"

    def inject(self, cluster: ClusterHandle) -> None:
        since_ns = cluster.clock.now_ns()
        result = cluster.session(self.node).run(self._iscsiadm(cluster, "--logout"), within=40, check=False)
        # The kernel may not survive the loss of its disk: GFS2 withdraws and panics. The status -1 means that the SSH
        # connection was lost.
        if not result.ok and not (result.status == -1 and self._went_down(cluster, since_ns)):
            raise FaultError(
                f"{self.node}: iscsiadm --logout gave {result.status}: {(result.err or result.out).strip()[-200:]}"
            )

    def _went_down(self, cluster: ClusterHandle, since_ns: int) -> bool:
        """Return whether the machine has gone down since ``since_ns``, waiting briefly for the event."""
        try:
            wait_for_event(
                cluster, is_event(PoweredOff, self.node), _POWER_OFF_TIMEOUT_S, f"{self.node} to be lost", since_ns
            )
        except FaultError:
            return False
        return True

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        if lost_power_since(cluster, self.node, since_ns):
            return {"sessions": f"gone with {self.node}"}
        states = session_states(cluster, self.node)
        if "LOGGED_IN" in states:
            raise FaultError(f"not confirmed: {self.node} still has a session: {', '.join(states)}")
        return {"sessions": states}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        login = f"ls /sys/class/iscsi_session/session* || {self._iscsiadm(cluster, '--login')}"
        return f"{login}; {await_disks_command(cluster.topology)}"


# iscsid holds a descriptor of the socket that the kernel uses. The script borrows it with pidfd_getfd(2), system call
# 438, shuts it down, and prints the number of such sockets.
_SHUT_DOWN_SCRIPT = """\
import ctypes, glob, os, socket, sys
port = "%04X" % int(sys.argv[1])
inodes = {line.split()[9] for line in open("/proc/net/tcp") if line.split()[2].endswith(":" + port)}
libc, found = ctypes.CDLL(None, use_errno=True), 0
for link in glob.glob("/proc/[0-9]*/fd/*"):
    try:
        target = os.readlink(link)
    except OSError:
        continue
    if target[:8] == "socket:[" and target[8:-1] in inodes:
        fd = libc.syscall(438, os.pidfd_open(int(link.split("/")[2])), int(link.split("/")[4]), 0)
        if fd < 0:
            sys.exit(f"pidfd_getfd: {os.strerror(ctypes.get_errno())}")
        socket.socket(fileno=fd).shutdown(socket.SHUT_RDWR)
        found += 1
print(found)
"""
_CONNECTIONS_COMMAND = f"ss -Htn state established 'dport = :{PORT}' | awk '{{print $3}}'"


@fault
@dataclass(frozen=True)
class SessionReset(OneShot, _SessionFault):
    """Resets the TCP connection of the iSCSI session of ``node`` while its file systems are mounted. The node logs in
    again by itself.
    """

    name: ClassVar[str] = "session-reset"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the iSCSI session of <node> breaks, and begins again"),)

    def impact(self, topology: Topology) -> Impact:
        # Pending requests are sent again after the login.
        iscsi = topology.storage.iscsi
        services = common_impacts.services_of(topology, iscsi.target) if iscsi else frozenset()
        return Impact(disturbed=services) | common_impacts.services_slowed(services, _RELOGIN_S, self.node)

    def _connections(self, cluster: ClusterHandle) -> list[str]:
        """Return the local address and port of each connection from the node to the target."""
        return self._run(cluster, _CONNECTIONS_COMMAND).split()

    def inject(self, cluster: ClusterHandle) -> None:
        _checked_target_name(cluster)
        self._run(cluster, f"{_CONNECTIONS_COMMAND} > {_OLD_CONNECTIONS_FILE}")
        result = cluster.session(self.node).run(["python3", "-S", "-", str(PORT)], within=20, text=_SHUT_DOWN_SCRIPT)
        if result.out.strip() == "0":
            raise FaultError(f"{self.node} has no connection to the target")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        before = self._run(cluster, f"cat {_OLD_CONNECTIONS_FILE}").split()
        if remaining := sorted(set(before) & set(self._connections(cluster))):
            raise FaultError(f"not confirmed: {self.node} still has the connection from {', '.join(remaining)}")
        has_reconnected = wait_for_reaction(cluster, lambda: bool(self._connections(cluster)), _LOGIN_TIMEOUT_S)
        return {"connection_before": before, "reconnected": has_reconnected}

    def _undo_command(self, cluster: ClusterHandle) -> str:
        return f"rm -f {_OLD_CONNECTIONS_FILE}"
