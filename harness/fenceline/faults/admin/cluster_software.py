"""Faults of the cluster software itself: stopping it, interrupting its start, and deleting its configuration."""

from __future__ import annotations

import contextlib
import random
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial, reduce
from operator import or_
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import ClusterError, CommandIgnored, FaultError, MachineError
from fenceline.faults.base import OnCluster, OnNode, fault
from fenceline.faults.boot import wait_until_booted
from fenceline.faults.claims import Claim, UnitOf, guest_claim, software_units
from fenceline.faults.node import lost_power_since
from fenceline.faults.parameters import COMPONENT, Choice, Count, Nodes, Seconds
from fenceline.faults.step_text import StepText, all_members, single_node
from fenceline.impacts import common_impacts
from fenceline.model.impact import Impact
from fenceline.stacks.attached import AttachedStack

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: This module's section of the fault reference: title, how the faults are injected, how they are healed.
FAMILY = ("Administration, cluster software", "inside the guest", "the software is started, or the file is restored")

_STOP_TIMEOUT_S = 90.0  # the node's services have to stop first
_PIDWAIT_S = 2.0  # longest time that one pidwait command blocks
#: The interval for polling whether a node has joined, as a fraction of the time already waited. Without this back-off,
#: crm_mon would be the main load of a cluster whose node never joins.
_POLL_BACKOFF = 0.05
_NOT_STARTED = 9  # the exit status of a script whose daemon has not appeared
_CIB_DIRECTORY = "/var/lib/pacemaker/cib"
#: Only one fault at a time may claim this on a node.
SOFTWARE = "the cluster software"


@dataclass(frozen=True)
class _SoftwareFault:
    """Base class of faults that stop the cluster software on some nodes. Healing starts it."""

    _starts_units: ClassVar[bool] = False  # while it is injected, so that no other fault can keep them stopped

    @property
    def targets(self) -> tuple[str, ...]:
        raise NotImplementedError

    def impact(self, topology: Topology) -> Impact:
        return reduce(or_, (common_impacts.machine_left(topology, node) for node in self.targets))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        nodes = self.targets or topology.cluster_nodes
        units = (Claim(unit, unit.node, shared=not self._starts_units) for unit in self._stopped_units(topology))
        return frozenset({*(guest_claim(SOFTWARE, node) for node in nodes), *units})

    def _stopped_units(self, topology: Topology) -> list[UnitOf]:
        return [unit for node in self.targets for unit in software_units(topology, node)]

    def restores(self, topology: Topology) -> list[UnitOf]:
        return [unit for node in self.targets or topology.cluster_nodes for unit in software_units(topology, node)]

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        wait_stopped(cluster, self.targets, since_ns)
        fenced = [node for node in self.targets if lost_power_since(cluster, node, since_ns)]
        return {"stopped": list(self.targets)} | ({"fenced_for_it": fenced} if fenced else {})

    def heal(self, cluster: ClusterHandle) -> None:
        """Do nothing: the units are restored with the claims."""

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        return dict.fromkeys(self.targets or cluster.topology.cluster_nodes, stack.start_script() or "")

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"joined_after_s": wait_joined(cluster, self.targets)}


def _main_daemon(topology: Topology, node: str) -> str:
    """Return a ``pgrep -x`` pattern for the main process of the last unit of a node's cluster software."""
    stack = topology.stack
    if node in topology.nodes_with("remote"):
        return "|".join(stack.known_daemons[name] for name in sorted(stack.remote_daemons))
    return stack.first_process or stack.daemons(topology)[stack.member_units(topology)[-1]]


def _systemctl(cluster: ClusterHandle, nodes: Sequence[str], action: str) -> None:
    """Start or stop (``action``) the cluster software on several nodes, without waiting for the result."""
    for node in nodes:
        units = [unit.name for unit in software_units(cluster.topology, node)]
        cluster.session(node).run(
            ["systemctl", "--no-block", action, *(units if action == "start" else reversed(units))], within=20
        )


def _have_processes_ended(cluster: ClusterHandle, node: str, processes: str, since_ns: int) -> bool:
    """Return whether no process matches the ``pgrep -x`` pattern, or the node has lost power since ``since_ns``."""
    return lost_power_since(cluster, node, since_ns) or _has_process(cluster, node, processes) is False


def _has_process(cluster: ClusterHandle, node: str, processes: str) -> bool | None:
    """Return whether a process on a node matches a ``pgrep -x`` pattern, or None if the node is unreachable."""
    with contextlib.suppress(MachineError):  # the node is being fenced
        return cluster.session(node).run(["pgrep", "-x", processes], within=20, check=False).ok
    return None


def _wait_for_exit(cluster: ClusterHandle, node: str, processes: str) -> bool:
    """Wait up to ``_PIDWAIT_S`` seconds for the matching processes to exit, and return whether they did.

    Polling ten times a second instead would load the node as much as stopping does.
    """
    command = ["timeout", f"{_PIDWAIT_S:g}", "pidwait", "-x", processes]  # pidwait needs procps 4
    with contextlib.suppress(MachineError):
        return cluster.session(node).run(command, within=20, check=False).ok
    return False


def wait_stopped(cluster: ClusterHandle, nodes: Sequence[str], since_ns: int | None = None) -> None:
    """Wait until no cluster daemon runs on the nodes.

    A node that has lost power since ``since_ns`` (default: now) counts as stopped.

    Raises:
        CommandIgnored: If a daemon is still running at the deadline.
        FaultError: If the node is unreachable at the deadline.
    """
    proxies = cluster.topology.stack.serving_daemons  # proxies such as HAProxy are separate units, and keep running
    pattern = "|".join(process for name, process in cluster.stack.daemons.items() if name not in proxies)
    since_ns = cluster.clock.now_ns() if since_ns is None else since_ns

    def has_stopped(node: str) -> bool:
        return _have_processes_ended(cluster, node, pattern, since_ns) or (
            _wait_for_exit(cluster, node, pattern) and _have_processes_ended(cluster, node, pattern, since_ns)
        )

    for node in nodes:
        try:
            cluster.poll(
                partial(has_stopped, node),
                _STOP_TIMEOUT_S,
                f"the cluster software of {node} to stop",
                FaultError,
            )
        except FaultError as error:
            if _has_process(cluster, node, pattern):
                raise CommandIgnored(error.message) from error
            raise


def _are_missing_from_membership(cluster: ClusterHandle, nodes: Sequence[str]) -> bool:
    """Return whether other members are quorate, and each of them lacks one of ``nodes`` in its membership.

    This uses the reports of the guest agents. In a large cluster, polling Pacemaker while knet brings up its links
    would be the main load.
    """
    quorum_by_node = {
        other: cluster.agents.quorum_of(other)
        for other in cluster.topology.cluster_nodes
        if other not in nodes and cluster.is_running(other)
    }
    missing = [
        cluster.stack.members_seen_by(other).intersection(nodes).difference(quorum["members"])
        for other, quorum in quorum_by_node.items()
        if quorum and quorum["quorate"]
    ]
    return bool(missing) and all(missing)


def wait_joined(cluster: ClusterHandle, nodes: Sequence[str]) -> float:
    """Wait until the nodes are online members, and return the seconds waited.

    Raises:
        CommandIgnored: If a node does not join in time.
    """

    def have_joined() -> bool:
        if _are_missing_from_membership(cluster, nodes):
            return False
        try:
            return set(nodes) <= {
                member.name for member in cluster.stack.state().members if member.online and not member.pending
            }
        except ClusterError:
            return False  # no node reports a status while the software starts

    return round(
        cluster.poll(
            have_joined,
            cluster.topology.form_deadline,
            f"{', '.join(nodes)} to be online again",
            CommandIgnored,
            backoff=_POLL_BACKOFF,
        ),
        3,
    )


@fault
@dataclass(frozen=True)
class SoftwareStop(_SoftwareFault):
    """Stops the cluster software cleanly on all ``nodes`` at once. Healing starts it on all of them at once."""

    nodes: Annotated[Nodes, "cluster members"]
    name: ClassVar[str] = "software-stop"
    samples: ClassVar[tuple[str, ...]] = ("nodes={active}", "nodes={active},{standby}")
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the cluster software of <node:node> is stopped", nodes=single_node),
        StepText("the cluster software is stopped on all nodes at once", nodes=all_members),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the cluster software of <node:node> is started again", nodes=single_node),
        StepText("the cluster software is started on all nodes at once", nodes=all_members),
    )

    @property
    def targets(self) -> tuple[str, ...]:
        return self.nodes

    def inject(self, cluster: ClusterHandle) -> None:
        _systemctl(cluster, self.nodes, "stop")


@fault
@dataclass(frozen=True)
class ComponentStop(OnNode, _SoftwareFault):
    """Stops one ``component`` of the cluster software on ``node``, or kills all its processes. It is not restarted, and
    the other components keep running.
    """

    component: Annotated[str, COMPONENT] = "pacemaker"
    how: Annotated[str, Choice(("stop", "kill")), "how the component ends"] = "stop"
    name: ClassVar[str] = "component-stop"
    # Example parameters. The text after "?" is what a topology must have for the example to apply.
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} component=corosync how=kill ?daemon corosync",  # "?": only in a topology that runs this daemon
        "node={active} component=pacemaker how=stop ?daemon pacemakerd",
    )
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<component:corosync|pacemaker> alone is stopped on <node>"),
        StepText("<component:corosync|pacemaker> alone is killed on <node>, with all its processes", how="kill"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("<component:corosync|pacemaker> is started again on <node>"),
    )
    needs: ClassVar[tuple[str, ...]] = ("component {component}",)

    @staticmethod
    def heal_untracked(cluster: ClusterHandle, node: str, component: str) -> bool:
        """Start a component that something else has stopped, with those that it requires, if the node is running."""
        units = software_units(cluster.topology, node)
        can_start = UnitOf(node, component) in units and cluster.is_running(node)
        if can_start:
            cluster.faults.state.release(units[: units.index(UnitOf(node, component)) + 1])
        return can_start

    def incompatibility(self, topology: Topology) -> str | None:
        return None if self.node in topology.cluster_nodes else f"{self.component} does not run on {self.node}"

    def _stopped_units(self, topology: Topology) -> list[UnitOf]:
        return [UnitOf(self.node, self.component)]

    def _pattern(self, cluster: ClusterHandle) -> str:
        """Return a ``pgrep -x`` pattern for the component's processes."""
        processes = [
            process
            for daemon, process in cluster.stack.daemons.items()
            if daemon.startswith(self.component) and daemon not in cluster.topology.stack.remote_daemons
        ]
        return "|".join(processes) or self.component

    def inject(self, cluster: ClusterHandle) -> None:
        unit = self.component
        if self.how == "kill":
            # Mask the unit, or systemd would restart it immediately.
            command = (
                f"systemctl mask --runtime --quiet {unit}.service; systemctl kill --kill-who=all --signal=KILL {unit}"
            )
        elif unit == cluster.topology.stack.member_units(cluster.topology)[-1]:
            command = f"systemctl --no-block stop {unit}"
        else:
            # systemctl stop would stop the dependent units first. SIGTERM makes only this one exit cleanly.
            command = f"systemctl kill --kill-who=main --signal=TERM {unit}"
        # a node that is fenced for this closes the connection before it answers
        with contextlib.suppress(MachineError):
            cluster.session(self.node).run(command, within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        cluster.poll(
            lambda: _have_processes_ended(cluster, self.node, self._pattern(cluster), since_ns),
            _STOP_TIMEOUT_S,
            f"{self.component} of {self.node} to end, or its node to be fenced for it",
            FaultError if self.how == "kill" else CommandIgnored,
        )
        return {"component": "gone"} if cluster.is_running(self.node) else {"node": "was fenced for it"}

    def heal(self, cluster: ClusterHandle) -> None:
        if self.how == "kill":
            wait_until_booted(cluster, self.node)
            unit = f"{self.component}.service"
            cluster.session(self.node).run(
                f"systemctl unmask --runtime --quiet {unit}; systemctl reset-failed {unit} || :", within=20
            )

    def undo_scripts(self, cluster: ClusterHandle, stack: AttachedStack) -> dict[str, str]:
        unit = f"{self.component}.service"
        unmask = f"systemctl unmask --runtime --quiet {unit} || exit; systemctl reset-failed {unit}"
        return {self.node: f"{unmask}; {stack.start_script()}"}

    def impact(self, topology: Topology) -> Impact:
        # After a clean stop of Pacemaker the node still votes but runs nothing, and the others regard it as safely down
        # if it is then lost. Stopping corosync-qdevice affects only this node; the others keep the device's vote.
        if self.component == "pacemaker" and self.how == "stop":
            return common_impacts.node_evacuated(topology, self.node) | Impact(assumed_fenced=frozenset({self.node}))
        return Impact() if self.component == "corosync-qdevice" else common_impacts.machine_lost(topology, self.node)


#: The heal step of faults that leave the cluster software stopped on one node.
STARTED_AGAIN = (StepText("the cluster software of <node> is started again"),)


@fault
@dataclass(frozen=True)
class StartInterrupted(OnNode, _SoftwareFault):
    """Restarts the cluster software on ``node``, and stops it again ``after`` seconds after its main daemon
    (such as pacemakerd) has appeared.
    """

    after: Annotated[float, Seconds(0, 60), "time from the main daemon's start to the stop"] = 0.5
    name: ClassVar[str] = "start-interrupted"
    _starts_units: ClassVar[bool] = True
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the start of the cluster software of <node> is interrupted after <after>"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = STARTED_AGAIN

    def inject(self, cluster: ClusterHandle) -> None:
        since_ns = cluster.clock.now_ns()
        _systemctl(cluster, self.targets, "stop")
        wait_stopped(cluster, self.targets)
        units = [unit.name for unit in software_units(cluster.topology, self.node)]
        main_daemon = _main_daemon(cluster.topology, self.node)
        is_running_command = f"pgrep -x {shlex.quote(main_daemon)} >/dev/null"
        result = cluster.session(self.node).run(
            f"systemctl --no-block start {' '.join(units)}; "
            f"for i in $(seq 600); do {is_running_command} && break; sleep 0.05; done; "
            f"{is_running_command} || exit {_NOT_STARTED}; sleep {self.after:g}",
            within=120,
            check=False,
        )
        if result.status == _NOT_STARTED:
            raise CommandIgnored(f"{main_daemon} did not appear on {self.node} after its start")
        result.checked(self.node)
        _systemctl(cluster, self.targets, "stop")
        if lost_power_since(cluster, self.node, since_ns):
            wait_stopped(cluster, self.targets)  # `confirm` does not wait for a node that has been fenced


@fault
@dataclass(frozen=True)
class ConfigurationLost(OnNode, _SoftwareFault):
    """Stops the cluster software on ``node`` and deletes its copy of the CIB. After healing, the node starts without a
    configuration and receives it from the other members.
    """

    name: ClassVar[str] = "configuration-lost"
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText("the cluster software of <node> is stopped and loses its configuration"),
    )
    heal_steps: ClassVar[tuple[StepText, ...]] = STARTED_AGAIN
    needs: ClassVar[tuple[str, ...]] = ("configuration",)

    def inject(self, cluster: ClusterHandle) -> None:
        if "configuration" not in cluster.topology.stack.abilities:
            raise FaultError(f"a {cluster.stack.name} cluster has no configuration that its nodes share")
        _systemctl(cluster, self.targets, "stop")
        wait_stopped(cluster, self.targets)
        cluster.session(self.node).run(f"rm -f {_CIB_DIRECTORY}/*", within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        remaining_files = cluster.session(self.node).run(["ls", "-A", _CIB_DIRECTORY], within=20).out.split()
        if remaining_files:
            raise FaultError(f"not confirmed: {', '.join(remaining_files)} is left in {_CIB_DIRECTORY} of {self.node}")
        return {**super().confirm(cluster, since_ns), "files": 0}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        evidence = super().confirm_healed(cluster)
        cluster.poll(
            lambda: len(set(configuration_digests(cluster).values())) == 1,
            30,
            "all nodes to have the same configuration",
            FaultError,
        )
        return {**evidence, "configurations": 1}


def configuration_digests(cluster: ClusterHandle) -> dict[str, str]:
    """Return a digest of each member's local copy of the CIB configuration, by node."""
    return {
        node: cluster.session(node)
        .run("cibadmin --query --local --scope configuration | sha256sum", within=30)
        .out.split()[0]
        for node in cluster.topology.cluster_nodes
    }


@fault
@dataclass(frozen=True)
class NearQuorum(OnCluster, _SoftwareFault):
    """Stops and starts the cluster software on random nodes for ``rounds`` rounds, so that the running nodes are
    alternately just below and just at a majority. ``seed`` determines the nodes. In the confirmation, ``ran`` lists
    the running nodes of each round, one round after the other.
    """

    seed: Annotated[int, Count(), "seed for the choice of nodes"] = 1
    rounds: Annotated[int, Count(1, 50, "rounds")] = 4
    name: ClassVar[str] = "near-quorum"
    _starts_units: ClassVar[bool] = True
    # "?" introduces a requirement on the topology.
    samples: ClassVar[tuple[str, ...]] = ("seed=1 ?three votes",)
    inject_steps: ClassVar[tuple[StepText, ...]] = (
        StepText(
            "the cluster software is stopped and started at random near the quorum point, <rounds> times, seed <seed>"
        ),
    )
    needs: ClassVar[tuple[str, ...]] = ("quorum",)

    def plan(self, nodes: Sequence[str]) -> list[tuple[str, ...]]:
        """Return the nodes that run in each round: alternately one less than a majority, and a majority.

        At least one node always keeps running between rounds. A cluster that started from scratch would have to fence
        every absent node.
        """
        rng = random.Random(self.seed)
        majority = len(nodes) // 2 + 1
        rounds: list[tuple[str, ...]] = []
        up = list(nodes)
        for number in range(self.rounds):
            if number % 2 == 0:
                up = rng.sample(up, majority - 1)
            else:
                up = [*up, rng.choice([node for node in nodes if node not in up])]
            rounds.append(tuple(sorted(up)))
        return rounds

    def _stopped_units(self, topology: Topology) -> list[UnitOf]:
        running = self.plan(topology.cluster_nodes)[-1]
        return [unit for unit in self.restores(topology) if unit.node not in running]

    def impact(self, topology: Topology) -> Impact:
        # Every node that is stopped in some round has left. Quorum is lost in between by design.
        nodes = topology.cluster_nodes
        rounds = [set(chosen) for chosen in self.plan(nodes)] if len(nodes) > 2 else []
        return Impact(left=frozenset(nodes) - set.intersection(set(nodes), *rounds))

    def inject(self, cluster: ClusterHandle) -> None:
        quorum = cluster.topology.stack.quorum
        if quorum.without_quorum == "ignore" or len(cluster.topology.cluster_nodes) < 3:
            raise FaultError("near-quorum needs at least three nodes, and a cluster that does not ignore quorum")
        has_weighted_votes = any(cluster.topology.nodes[node].votes != 1 for node in cluster.topology.cluster_nodes)
        if quorum.auto_tie_breaker or quorum.last_man_standing or has_weighted_votes:
            raise FaultError(
                "near-quorum counts nodes: it needs members with one vote each, without auto_tie_breaker and "
                "last_man_standing"
            )
        up = set(cluster.topology.cluster_nodes)
        for chosen in self.plan(cluster.topology.cluster_nodes):
            stopped, started = sorted(up - set(chosen)), sorted(set(chosen) - up)
            _systemctl(cluster, stopped, "stop")
            for node in started:
                wait_until_booted(cluster, node)
            _systemctl(cluster, started, "start")
            wait_stopped(cluster, stopped)
            self._wait_for_membership(cluster, chosen)
            up = set(chosen)

    def _wait_for_membership(self, cluster: ClusterHandle, running: Sequence[str]) -> None:
        """Wait until each node in ``running`` reports exactly these nodes as members, and the matching quorum state."""
        majority = len(cluster.topology.cluster_nodes) // 2 + 1
        is_quorate = len(running) >= majority
        # Without quorum, etcd does not tell who the members are.
        views = [set(running)] if is_quorate or cluster.topology.stack.on_corosync else [set(running), set()]

        def is_settled() -> bool:
            if not cluster.topology.stack.is_known:
                return not is_quorate or bool(set(cluster.agents.leaders()).intersection(running))
            reports = [cluster.agents.quorum_of(node) for node in running]
            return all(
                report is not None and set(report["members"]) in views and report["quorate"] is is_quorate
                for report in reports
            )

        cluster.poll(
            is_settled,
            60,
            f"{', '.join(running)} to see each other and {'' if is_quorate else 'no '}quorum",
            CommandIgnored,
        )

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return {"ran": [list(chosen) for chosen in self.plan(cluster.topology.cluster_nodes)]}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"joined_after_s": wait_joined(cluster, cluster.topology.cluster_nodes)}
