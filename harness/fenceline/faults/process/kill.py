"""CPU overload and killed processes, injected inside the guest."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import FaultError, FencelineError
from fenceline.faults.base import OnNode, fault, is_event, wait_for_event
from fenceline.faults.built.loads import BusyCpu
from fenceline.faults.claims import Claim, OneShot, Part, PowerOf, UnitOf
from fenceline.faults.machine.exhaustion import Load
from fenceline.faults.node import lost_power_since, recheck_script, wait_until_reachable
from fenceline.faults.parameters import Choice, Daemon, Number, Seconds, Service
from fenceline.faults.process.hang import daemon_process, process_ages, service_daemon, signal_service, units_of_daemon
from fenceline.faults.step_text import StepText, serving_node
from fenceline.impacts import common_impacts
from fenceline.model.event import Listen
from fenceline.model.impact import Impact
from fenceline.stacks.attached import AttachedStack

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle, Effect
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Process and CPU", "inside the guest", "the fault ends by itself, or the cluster repairs it")

_HEAL_STEPS = (StepText("the CPU load is removed"), StepText("the CPU load of <node> is removed"))
_STOP_TIMEOUT_S = 90.0  # systemd's default
_CHILD_EXIT_TIMEOUT_S = 3.0  # time that the children of a killed process may take to exit


@fault
@dataclass(frozen=True)
class CpuOverload(Load):
    """Runs a real-time load on ``node`` for ``seconds``. It starves all other processes, including the cluster's
    heartbeats.

    The load runs at SCHED_FIFO 99, which Corosync's SCHED_RR 99 cannot preempt, and the kernel's 5 % reserve for other
    tasks is disabled. (Since Linux 6.12, ordinary tasks still get 50 ms each second, but Corosync does not.) It must
    end by itself, because commands hardly reach the node meanwhile. For a load of ordinary priority, use ``cpu-load``.
    """

    seconds: Annotated[float, Seconds(1, 600), "duration of the load"] = 20.0
    name: ClassVar[str] = "cpu-overload"
    samples: ClassVar[tuple[str, ...]] = ("node={active}", "node={storage-host}")
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the CPU of <node> is overloaded for <seconds>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.node_starved(topology, self.node)

    def effect(self, cluster: ClusterHandle) -> Effect:
        return cluster.backend.loads.cpu(self.node, self.seconds)


@fault
@dataclass(frozen=True)
class CpuLoad(Load):
    """Keeps each CPU of ``node`` busy for ``percent`` of the time, for ``seconds``, with processes of ordinary
    priority.

    The load competes with the application, as a batch job does. It does not delay Corosync, which has real-time
    priority, so the cluster must tolerate it. ``cpu-overload`` is the fault that starves Corosync.
    """

    percent: Annotated[float, Number(10, 100, "%"), "share of the time in which each CPU is busy"] = 100.0
    seconds: Annotated[float, Seconds(3, 600), "duration of the load"] = 20.0
    name: ClassVar[str] = "cpu-load"
    not_in_chaos: ClassVar[str] = "it costs the host a CPU while it lasts, and gives the cluster nothing to react to"
    inject_steps: ClassVar[tuple[StepText, ...]] = (StepText("the CPU of <node> is <percent> % busy for <seconds>"),)
    heal_steps: ClassVar[tuple[StepText, ...]] = _HEAL_STEPS

    def impact(self, topology: Topology) -> Impact:
        return Impact()

    def effect(self, cluster: ClusterHandle) -> Effect:
        return BusyCpu(self.node, self.seconds, self.percent)


def _killed(unit: UnitOf) -> Claim:
    """Return the claim on a killed unit, which the healing of another fault must not start."""
    return Claim(unit, unit.node, shared=True, ends_with_power=True)


@fault
@dataclass(frozen=True)
class DaemonKill(OneShot, OnNode):
    """Kills the cluster daemon ``daemon`` on ``node`` with SIGKILL: either its main process or all its processes.

    The difference matters because child processes can clean up after the main process dies. Those of keepalived remove
    the VIP.
    """

    daemon: Daemon
    processes: Annotated[str, Choice(("main", "all")), "which processes are killed"] = "main"
    name: ClassVar[str] = "daemon-kill"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} daemon=corosync",
        "node={active} daemon=pacemakerd",
        "node={active} daemon=heartbeat",
        "node={active} daemon=keepalived processes=all",
        "node={active} daemon=haproxy",
        "node={active} daemon=ipfail",
        "node={active} daemon=sbd",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the daemon <daemon> is killed on <node>"),
        StepText("all processes of the daemon <daemon> are killed on <node>", processes="all"),
    )
    needs: ClassVar[tuple[str, ...]] = ("daemon {daemon}",)

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.daemon_failed(topology, self.node, self.daemon)

    def inject(self, cluster: ClusterHandle) -> None:
        process = daemon_process(cluster, self.daemon)
        oldest_only = "-o " if self.processes == "main" else ""  # the oldest process is the parent of the others
        # Stop all processes first, so that none can react to the death of another. Go from the youngest to the oldest,
        # because systemd sends SIGTERM and SIGCONT to the others when the main process ends. A respawned daemon cannot
        # get the old pid within this one command.
        result = cluster.session(self.node).run(
            f'p=$(pgrep {oldest_only}-x {process} | sort -rn) && [ -n "$p" ] || exit 3; kill -STOP $p; '
            "kill -KILL $p || exit 4; "
            "for i in 1 2 3 4 5 6 7 8 9; do for q in $p; do [ ! -d /proc/$q ] || { sleep 0.05; continue 2; }; done; "
            "echo gone $p; exit 0; done; exit 5",
            within=15,
            check=False,
        )
        is_connection_lost = result.status == -1  # the node may have been fenced or reset at once
        if result.out.startswith("gone") or is_connection_lost:
            return
        if result.status == 3:
            raise FaultError(f"{self.daemon} does not run on {self.node}")
        raise FaultError(f"{self.daemon} on {self.node} survives SIGKILL ({result.status})")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        process = daemon_process(cluster, self.daemon)
        ages: list[int] = []

        def is_gone() -> bool:
            ages[:] = process_ages(cluster, self.node, process)
            fault_age_s = (cluster.clock.now_ns() - since_ns) / 1e9
            return not any(age > fault_age_s + 1 for age in ages)  # ps reports whole seconds

        try:
            cluster.poll(
                is_gone,
                _CHILD_EXIT_TIMEOUT_S,
                f"every {self.daemon} on {self.node} that is older than the fault to end",
                FaultError,
            )
        except FaultError as error:
            raise FaultError(f"not confirmed: {error.message}") from error
        except FencelineError:
            # The node was fenced meanwhile. If it is merely unreachable, the result is unknown.
            if not lost_power_since(cluster, self.node, since_ns):
                raise
            return {"process": f"gone with {self.node}"}
        return {"process": "respawned" if ages else "gone"}

    def claims(self, topology: Topology) -> frozenset[Claim]:
        # Pacemaker respawns its daemons, which are no units.
        units = units_of_daemon(topology, self.node, self.daemon)
        return frozenset(_killed(unit) for unit in units if unit.name == self.daemon)

    def restores(self, topology: Topology) -> list[Part]:
        return [PowerOf(self.node), *units_of_daemon(topology, self.node, self.daemon)]

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing: ``restores`` names what is started."""

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        return {self.node: stack.start_script(self.daemon) or ""}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        waited = wait_until_reachable(cluster, self.node)
        process = daemon_process(cluster, self.daemon)
        waited += cluster.poll(
            lambda: cluster.session(self.node).run(["pgrep", "-x", process], within=15, check=False).ok,
            cluster.boot_deadline,
            f"{self.daemon} to run on {self.node}",
            FaultError,
        )
        return {"waited_s": round(waited, 3)}


@fault
@dataclass(frozen=True)
class ServiceKill(OneShot, OnNode):
    """Kills the application of ``service`` with SIGKILL on ``node``, which must be running it. For a kernel NFS server,
    its threads are stopped instead. With ``how`` stopped, it ends cleanly, as if an administrator had stopped it
    without telling the cluster: with ``systemctl stop`` if it runs as a unit of its own, and otherwise with SIGTERM.
    """

    service: Service
    how: Annotated[str, Choice(("killed", "stopped")), "how it ends"] = "killed"
    name: ClassVar[str] = "service-kill"
    on_serving_node: ClassVar[bool | None] = True
    needs: ClassVar[tuple[str, ...]] = ("process {service}",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the process of <service> is killed", node=serving_node),
        StepText("the process of <service> is killed on <node>"),
        StepText("the process of <service> is stopped behind the cluster's back", node=serving_node, how="stopped"),
        StepText("the process of <service> is stopped behind the cluster's back on <node>", how="stopped"),
    )

    def impact(self, topology: Topology) -> Impact:
        return common_impacts.application_failed(topology, self.node, self.service)

    def _unit_to_stop(self, topology: Topology) -> str | None:
        """Return the application's own unit, if the fault stops it with ``systemctl``."""
        daemon, stack = topology.services[self.service].daemon, topology.stack
        if self.how != "stopped" or not daemon or not daemon.agent.startswith("systemd:"):
            return None
        unit = daemon.agent.removeprefix("systemd:")
        # Patroni's unit is the cluster software, which has to notice the stop.
        is_supervisor = stack.is_known and unit in stack.member_units(topology) and unit != daemon.process_name
        return None if is_supervisor else unit

    def inject(self, cluster: ClusterHandle) -> None:
        daemon, session = service_daemon(cluster, self.service), cluster.session(self.node)
        unit = self._unit_to_stop(cluster.topology)
        # The keepalived stack starts HAProxy without its unit.
        if unit and session.run(["systemctl", "is-active", "--", unit], within=15, check=False).ok:
            session.run(["systemctl", "stop", "--no-block", "--", unit], within=15)
        elif not daemon.kill_command:
            signals = ("SIGSTOP", "SIGKILL") if self.how == "killed" else ("SIGTERM",)
            signal_service(cluster, self.node, self.service, *signals)
        elif not session.run(daemon.kill_command, within=15, check=False).ok:
            raise FaultError(f"no {daemon.name} runs on {self.node}")

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        port = service_daemon(cluster, self.service).port
        try:
            waited = wait_for_event(
                cluster,
                is_event(Listen, self.node, port=port, present=False),
                3 if self.how == "killed" else _STOP_TIMEOUT_S,
                f"port {port} of {self.node} to close",
                since_ns,
            )
        except FaultError as error:
            raise FaultError(f"{error.message} (it may have restarted too quickly to be observed)") from error
        return {"port": port, "closed_after_s": round(waited, 3)}

    def claims(self, topology: Topology) -> frozenset[Claim]:
        """Return the application, unless the stack restarts it itself."""
        daemon = topology.services[self.service].daemon
        if daemon and not topology.stack.is_known:
            return frozenset({_killed(UnitOf(self.node, daemon.agent.removeprefix("systemd:")))})
        if (unit := self._unit_to_stop(topology)) and unit in topology.stack.member_units(topology):
            return frozenset({_killed(UnitOf(self.node, unit))})
        stays_down = topology.stack.moves_addresses_only
        return frozenset({_killed(UnitOf(self.node, daemon.name))} if daemon and stays_down else ())

    def restores(self, topology: Topology) -> list[Part]:
        return [PowerOf(self.node)] if self.claims(topology) else []

    def heal(self, cluster: ClusterHandle) -> None:
        if not self.claims(cluster.topology):
            cluster.backend.undo.recheck(cluster, self, self.node, self.service)

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        daemon = service_daemon(cluster, self.service).name
        start = "true" if cluster.topology.stack.manages_resources else stack.start_script(daemon)
        return {self.node: f"{start} || exit; {recheck_script(stack, self.service, self.node)}"}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        # "its start": healing started the application.
        is_started = self.claims(cluster.topology)
        return {"healed_by": "its start" if is_started else "nothing: left to the cluster"}
