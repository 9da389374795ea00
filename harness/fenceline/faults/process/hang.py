"""Processes that hang (SIGSTOP) or crash repeatedly, injected inside the guest."""

from __future__ import annotations

import contextlib
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any, ClassVar

from fenceline.core.errors import FaultError, MachineError
from fenceline.faults.base import OnNode, fault, wait_for_reaction
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.claims import Claim, UnitOf, guest_claim, software_units
from fenceline.faults.node import GuestFault, lost_power_since, wait_until_reachable, with_cleanup
from fenceline.faults.parameters import Daemon, Service
from fenceline.faults.step_text import StepText, serving_node
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact
from fenceline.stacks.attached import AttachedStack

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.declared_daemons import AgentResource
    from fenceline.model.topology import Daemon as DaemonResource
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = (
    "Process, hangs and crash loops",
    "inside the guest",
    "SIGCONT is sent or the killing stops; a fenced machine is switched on",
)

#: A script that runs in the guest. It finds a service's processes by name and port, and sends them signals.
SERVICE_PROCESSES = Path(__file__).parents[2] / "guest" / "service_processes.py"
_RESUME_TIMEOUT_S = 15.0  # time until a continued process must be running
_RESPAWN_TIMEOUT_S = 30.0  # time until a killed daemon must have been respawned twice


@dataclass(frozen=True)
class _ProcessHang(OnNode):
    """Base class of faults that stop processes with SIGSTOP."""

    def _process_name(self, cluster: ClusterHandle) -> str:
        """Return the name of the process."""
        raise NotImplementedError

    def _signal(self, cluster: ClusterHandle, name: str) -> None:
        """Send the named signal to the processes.

        Raises:
            FaultError: If none is running.
        """
        raise NotImplementedError

    def _states(self, cluster: ClusterHandle) -> str:
        """Return the state letter from /proc/PID/stat of each process. For example, "TT" is two stopped processes."""
        raise NotImplementedError

    def inject(self, cluster: ClusterHandle) -> None:
        self._signal(cluster, "SIGSTOP")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        states = self._states(cluster)
        if not states or set(states) != {"T"}:
            raise FaultError(
                f"not confirmed: the processes {self._process_name(cluster)} of {self.node} are in the states "
                f"{states or 'none'}, not all stopped"
            )
        return {"stopped_processes": len(states)}

    def heal(self, cluster: ClusterHandle) -> None:
        wait_until_booted(cluster, self.node)
        with contextlib.suppress(FaultError):  # the process has exited meanwhile
            self._signal(cluster, "SIGCONT")

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        wait_until_reachable(cluster, self.node)
        last_states: str | None = None

        def has_resumed() -> bool:
            nonlocal last_states
            with contextlib.suppress(MachineError):  # a resumed process may act on a pending request to reset the node
                last_states = self._states(cluster)
            return last_states is not None and "T" not in last_states

        cluster.poll(
            has_resumed, _RESUME_TIMEOUT_S, f"{self._process_name(cluster)} on {self.node} to resume", FaultError
        )
        return {"states": last_states}


def daemon_process(cluster: ClusterHandle, daemon: str) -> str:
    """Return the process name of a cluster daemon, for ``pgrep -x``.

    Raises:
        FaultError: If the stack has no such daemon.
    """
    process = cluster.stack.daemons.get(daemon)
    if process is None:
        raise FaultError(
            f"no daemon {daemon!r} in a {cluster.stack.name} cluster; there are {', '.join(cluster.stack.daemons)}"
        )
    return process


def units_of_daemon(topology: Topology, node: str, daemon: str) -> list[UnitOf]:
    """Return the units that may be down after a daemon has died. The cluster's units stop with those they require."""
    return [UnitOf(node, daemon)] if daemon in topology.stack.serving_daemons else software_units(topology, node)


def process_ages(cluster: ClusterHandle, node: str, process: str) -> list[int]:
    """Return the age in seconds of each process with this name on a node."""
    return [
        int(age) for age in cluster.session(node).run(f"ps -o etimes= -C {process}", within=15, check=False).out.split()
    ]


def service_daemon(cluster: ClusterHandle, service: str) -> DaemonResource | AgentResource:
    """Return the settings of a service's application.

    Raises:
        FaultError: If the service does not exist or has no application.
    """
    settings = cluster.topology.services.get(service)
    if settings is None or settings.daemon is None:
        raise FaultError(f"no service {service!r} with a daemon in {cluster.topology.name}")
    return settings.daemon


def signal_service(cluster: ClusterHandle, node: str, service: str, *signals: str) -> str:
    """Send at most two signals, in order, to the processes of a service, but not to others with the same name.

    Returns:
        The state letter from /proc/PID/stat of each process.

    Raises:
        FaultError: If no such process is running.
    """
    daemon = service_daemon(cluster, service)
    result = cluster.session(node).run(
        ["python3", "-S", "-", daemon.process_name, str(daemon.port), *signals],
        within=15,
        check=False,
        text=SERVICE_PROCESSES.read_text(),
    )
    if result.status > 0:  # the status is negative if the connection to the node was lost
        raise FaultError(
            f"{daemon.process_name} does not run on {node}, or not on port {daemon.port}"
            f"{result.err and ': ' + result.err.strip()[-200:]}"
        )
    return "".join(result.out.split())


@fault
@dataclass(frozen=True)
class DaemonHang(_ProcessHang):
    """Makes the cluster daemon ``daemon`` on ``node`` hang, by stopping it with SIGSTOP."""

    daemon: Daemon
    name: ClassVar[str] = "daemon-hang"
    samples: ClassVar[tuple[str, ...]] = ("node={standby} daemon=corosync", "node={active} daemon=keepalived")
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the daemon <daemon> hangs on <node>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the daemon <daemon> resumes on <node>"),)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.daemon_failed(topology, self.node, self.daemon)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the daemon {self.daemon}", self.node, ends_with_power=True)})

    def _process_name(self, cluster: ClusterHandle) -> str:
        return daemon_process(cluster, self.daemon)

    def _signal(self, cluster: ClusterHandle, name: str) -> None:
        process = self._process_name(cluster)
        if not cluster.session(self.node).run(["pkill", f"-{name}", "-x", process], within=15, check=False).ok:
            raise FaultError(f"{process} does not run on {self.node}")

    def _states(self, cluster: ClusterHandle) -> str:
        process = self._process_name(cluster)
        command = f"for p in $(pgrep -x {process}); do sed 's/.*) \\(.\\).*/\\1/' /proc/$p/stat; done"
        return "".join(cluster.session(self.node).run(command, within=15, check=False).out.split())

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        return {self.node: f"pkill -CONT -x {self._process_name(cluster)}; [ $? -le 1 ]"}


@fault
@dataclass(frozen=True)
class DaemonRespawnLoop(GuestFault):
    """Kills the cluster daemon ``daemon`` on ``node`` with SIGKILL each time it is restarted."""

    daemon: Daemon
    name: ClassVar[str] = "daemon-respawn-loop"
    samples: ClassVar[tuple[str, ...]] = ("node={active} daemon=pacemaker-controld",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the daemon <daemon> dies again and again on <node>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = (StepText("the daemon <daemon> is left alone on <node>"),)
    needs: ClassVar[tuple[str, ...]] = ("daemon {daemon}",)

    @property
    def _pid_file(self) -> str:
        return f"/run/fenceline-respawn-{self.daemon}.pid"

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.daemon_failed(topology, self.node, self.daemon)

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset({guest_claim(f"the daemon {self.daemon}", self.node)})

    def inject(self, cluster: ClusterHandle) -> None:
        process = daemon_process(cluster, self.daemon)
        self._run(
            cluster,
            f"[ ! -e {self._pid_file} ] || exit 3; pgrep -x {process} >/dev/null || exit 4; "
            f"setsid sh -c 'echo $$ > {self._pid_file}; while :; do pkill -KILL -x {process}; sleep 0.5; done' "
            "</dev/null >/dev/null 2>&1 &",
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        process, pids = daemon_process(cluster, self.daemon), set()

        def has_died_three_times() -> bool:
            if lost_power_since(cluster, self.node, since_ns):
                return True
            with contextlib.suppress(MachineError):
                # Collect the daemon's pids independently of the loop that kills it.
                list_pids = f"for i in 1 2 3 4 5 6; do pgrep -x {process}; sleep 0.1; done"
                pids.update(cluster.session(self.node).run(list_pids, within=15, check=False).out.split())
            return len(pids) >= 3

        if not wait_for_reaction(cluster, has_died_three_times, _RESPAWN_TIMEOUT_S):
            # Nothing restarts the daemon, or the loop does not kill it.
            ages = [] if lost_power_since(cluster, self.node, since_ns) else process_ages(cluster, self.node, process)
            if any(age > 1 for age in ages):
                raise FaultError(f"not confirmed: {self.daemon} on {self.node} has been running for {max(ages)} s")
        return {"pids_seen": len(pids), "node": "runs" if cluster.is_running(self.node) else "was fenced for it"}

    def restores(self, topology: Topology) -> list[UnitOf]:
        return units_of_daemon(topology, self.node, self.daemon)  # not every daemon is respawned automatically

    def _undo_command(self, cluster: ClusterHandle) -> str:
        revive = cluster.topology.stack.revive_command.format(daemon=self.daemon)
        return (
            f"[ -e {self._pid_file} ] || exit 0; kill -KILL -- -$(cat {self._pid_file}) 2>/dev/null; "
            f"pgrep -x {daemon_process(cluster, self.daemon)} >/dev/null || {{ {revive}; }}; rm -f {self._pid_file}"
        )

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        return {self.node: f"({self._undo_command(cluster)}) || exit; {stack.start_script(self.daemon)}"}

    def _confirm_undone(self, cluster: ClusterHandle) -> dict[str, Any]:
        process = daemon_process(cluster, self.daemon)
        ages: list[float] = []

        def stays_up() -> bool:
            ages[:] = process_ages(cluster, self.node, process)
            return bool(ages) and min(ages) >= 2

        cluster.poll(stays_up, cluster.boot_deadline, f"{self.daemon} on {self.node} to stay up", FaultError)
        return {"age_s": min(ages)}


@fault
@dataclass(frozen=True)
class ServiceHang(_ProcessHang):
    """Makes the application of ``service`` hang on ``node``, which must be running it. Its port still accepts
    connections, but nothing answers.
    """

    # "Stop" means SIGSTOP. An orderly stop by the administrator is the fault "service-stopped".
    service: Service
    name: ClassVar[str] = "service-hang"
    on_serving_node: ClassVar[bool | None] = True
    needs: ClassVar[tuple[str, ...]] = ("process {service} that a signal stops",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the process of <service> hangs", node=serving_node),
        StepText("the process of <service> hangs on <node>"),
    )

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # The faults of a proxy as a daemon of the stack signal the same processes.
        daemon = topology.services[self.service].daemon
        name = daemon.name if daemon and daemon.name in topology.stack.serving_daemons else f"of {self.service}"
        return frozenset({guest_claim(f"the daemon {name}", self.node, ends_with_power=True)})

    def impact(self, topology: Topology) -> Impact:
        # Stopping a hung process may fail, and the cluster then fences the node.
        failure = common_impacts.application_failed(topology, self.node, self.service)
        return failure | common_impacts.may_be_fenced(topology, self.node)

    def _process_name(self, cluster: ClusterHandle) -> str:
        daemon = service_daemon(cluster, self.service)
        if daemon.kill_command:
            raise FaultError(f"{self.service} runs as kernel threads, which a signal cannot stop")
        return daemon.process_name

    def _signal(self, cluster: ClusterHandle, name: str) -> None:
        self._process_name(cluster)  # raises if a signal cannot stop the application
        signal_service(cluster, self.node, self.service, name)

    def _states(self, cluster: ClusterHandle) -> str:
        with contextlib.suppress(FaultError):
            return signal_service(cluster, self.node, self.service)
        return ""

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        daemon = service_daemon(cluster, self.service)
        arguments = shlex.join([SERVICE_PROCESSES.read_text(), daemon.process_name, str(daemon.port)])
        return {
            self.node: with_cleanup(
                stack, f'"$PYTHON" -S -c {arguments} SIGCONT; [ $? -le 1 ]', self.service, self.node
            )
        }
