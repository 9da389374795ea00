"""What an administrator does to the cluster software itself: stops it, starts it, interrupts its start, loses its
configuration. Made in the guest."""

from __future__ import annotations

import contextlib
import random
import shlex
from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial, reduce
from operator import or_
from typing import TYPE_CHECKING, Annotated, Any, ClassVar

from fenceline.core.errors import ClusterError, FaultError, MachineError, CommandIgnored
from fenceline.faults.base import OnCluster, OnNode, fault
from fenceline.faults.claims import Claim, guest_claim
from fenceline.faults.node import prepare_for_heal, start_component, switch_on, lost_power_since
from fenceline.faults.parameters import Choice, Count, Nodes, Seconds, Text
from fenceline.faults.step_text import StepText, all_members, single_node
from fenceline.model import common_impacts
from fenceline.model.impact import Impact
from fenceline.stacks.capabilities import components

if TYPE_CHECKING:
    from fenceline.faults.cluster_handle import ClusterHandle
    from fenceline.model.topology import Topology

#: The module's part of the reference page: its title, where its faults are made, and what undoes them.
FAMILY = ("Administration, cluster software", "inside", "the software is started, the file put back")

_STOPPED = 90.0  # s until the software of a node has stopped: its services stop first
_LOOK = 2.0  # s for which one command waits for that
#: Whether a node has joined is asked after this part of the time waited so far: for one that never does, crm_mon ten
#: times a second was most of what the cluster did.
_RARER = 0.05
_CIB = "/var/lib/pacemaker/cib"


@dataclass(frozen=True)
class _Software:
    """The cluster software of some nodes does not run; healed by starting it."""

    @property
    def targets(self) -> tuple[str, ...]:
        raise NotImplementedError

    def costs(self, topology: Topology) -> Impact:
        return reduce(or_, (common_impacts.machine_left(topology, node) for node in self.targets))

    def claims(self, topology: Topology) -> frozenset[Claim]:
        return frozenset(guest_claim("the cluster software", node) for node in self.targets or topology.cluster_nodes)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        wait_stopped(cluster, self.targets, since_ns)
        fenced = [node for node in self.targets if lost_power_since(cluster, node, since_ns)]
        return {"stopped": list(self.targets)} | ({"fenced_for_it": fenced} if fenced else {})

    def heal(self, cluster: ClusterHandle) -> None:
        start(cluster, self.targets)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"joined_after_s": wait_joined(cluster, self.targets)}


def _software_of(topology: Topology, node: str) -> tuple[Sequence[str], str]:
    """The units of the cluster software on ``node`` in the order in which they start, and a pattern for pgrep -x of the
    first process of the last one."""
    stack = topology.stack
    if node in topology.nodes_with("remote"):
        return stack.remote_units, "|".join(stack.known_daemons[name] for name in sorted(stack.remote_daemons))
    return stack.units(topology), stack.first_process


def _on_all(cluster: ClusterHandle, nodes: Sequence[str], action: str) -> None:
    """Has systemd ``action`` the cluster software of ``nodes``, on all at once, without waiting for its end."""
    for node in nodes:
        words, _ = _software_of(cluster.topology, node)
        cluster.session(node).run(["systemctl", "--no-block", action, *(
            words if action == "start" else reversed(words))], within=20)


def start(cluster: ClusterHandle, nodes: Sequence[str]) -> None:
    """Starts the cluster software of ``nodes`` at once; a node that is off is switched on."""
    for node in nodes:
        switch_on(cluster, node)
        cluster.session(node).wait(cluster.boot_deadline)
    _on_all(cluster, nodes, "start")


def _is_gone(cluster: ClusterHandle, node: str, processes: str, since_ns: int) -> bool:
    """Whether none of the ``processes``, a pattern for pgrep -x, runs on ``node``, or did at some time since then, as
    the node was off."""
    return lost_power_since(cluster, node, since_ns) or _runs(cluster, node, processes) is False


def _runs(cluster: ClusterHandle, node: str, processes: str) -> bool | None:
    """Whether one of the ``processes`` runs on ``node`` now; None where that can't be asked."""
    with contextlib.suppress(MachineError):  # it is just being fenced
        return cluster.session(node).run(["pgrep", "-x", processes], within=20, check=False).ok
    return None


def _sees_end(cluster: ClusterHandle, node: str, processes: str) -> bool:
    """Whether those of the ``processes`` that run on ``node`` now end within ``_LOOK`` seconds. To ask ten times a
    second instead was as much work for the node as to stop."""
    with contextlib.suppress(MachineError):
        return cluster.session(node).run(["timeout", f"{_LOOK:g}", "pidwait", "-x", processes], within=20,
                                         check=False).ok  # before procps 4 there is none
    return False


def wait_stopped(cluster: ClusterHandle, nodes: Sequence[str], since_ns: int | None = None) -> None:
    """Waits until no daemon of the cluster software runs on ``nodes``, or did not at some time since ``since_ns``
    (default: now), as the node was off.

    Raises:
        OrderUndone: one still does.
        FaultError: that can't be asked any more.
    """
    serving = cluster.topology.stack.serving_daemons  # units of their own, which go on
    pattern = "|".join(process for name, process in cluster.stack.daemons.items() if name not in serving)
    since_ns = cluster.clock.now_ns() if since_ns is None else since_ns

    def has_stopped(node: str) -> bool:
        return _is_gone(cluster, node, pattern, since_ns) or (
            _sees_end(cluster, node, pattern) and _is_gone(cluster, node, pattern, since_ns))
    for node in nodes:
        try:
            cluster.poll(partial(has_stopped, node), _STOPPED * cluster.driver.slowdown,
                         f"the cluster software of {node} to stop", FaultError)
        except FaultError as error:
            if _runs(cluster, node, pattern):
                raise CommandIgnored(error.message) from error
            raise


def _are_missed(cluster: ClusterHandle, nodes: Sequence[str]) -> bool:
    """Whether others have quorum, and each of them misses one of ``nodes``. Their agents tell that by themselves; to
    ask sixteen members' Pacemaker ten times a second until knet has its links took more than all else that they did."""
    told = {other: cluster.agents.quorum_of(other) for other in cluster.topology.cluster_nodes
            if other not in nodes and cluster.is_running(other)}
    missed = [cluster.stack.members_seen_by(other).intersection(nodes).difference(quorum["members"])
              for other, quorum in told.items() if quorum and quorum["quorate"]]
    return bool(missed) and all(missed)


def wait_joined(cluster: ClusterHandle, nodes: Sequence[str]) -> float:
    """Waits until ``nodes`` are online members again; returns the seconds it took.

    Raises:
        FaultError: one isn't in time.
    """
    def joined() -> bool:
        if _are_missed(cluster, nodes):
            return False
        try:
            return set(nodes) <= {member.name for member in cluster.stack.state().members
                                  if member.online and not member.pending}
        except ClusterError:
            return False  # none of them tells anything while it starts
    return round(cluster.poll(joined, cluster.topology.form_deadline * cluster.driver.slowdown,
                              f"{', '.join(nodes)} to be online again", FaultError, rarer=_RARER), 3)


@fault
@dataclass(frozen=True)
class SoftwareStop(_Software):
    """The cluster software of ``nodes`` is stopped cleanly, on all of them at once; healed, it is started so."""

    nodes: Annotated[Nodes, "that are members"]
    name: ClassVar[str] = "software-stop"
    samples: ClassVar[tuple[str, ...]] = ("nodes={active}", "nodes={active},{standby}")
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the cluster software of <node:node> is stopped", nodes=single_node),
        StepText("the cluster software is stopped on all nodes at once", nodes=all_members),
    )
    heal_says: ClassVar[tuple[StepText, ...]] = (
        StepText("the cluster software of <node:node> is started again", nodes=single_node),
        StepText("the cluster software is started on all nodes at once", nodes=all_members),
    )

    @property
    def targets(self) -> tuple[str, ...]:
        return self.nodes

    def inject(self, cluster: ClusterHandle) -> None:
        _on_all(cluster, self.nodes, "stop")


@fault
@dataclass(frozen=True)
class ComponentStop(OnNode, _Software):
    """One ``component`` of the cluster software of ``node`` is stopped, or killed with all its processes, and stays so;
    the others are left as they are."""

    component: Annotated[str, Text("a unit of the cluster software, where it has several")] = "pacemaker"
    how: Annotated[str, Choice(("stop", "kill"))] = "stop"
    name: ClassVar[str] = "component-stop"
    samples: ClassVar[tuple[str, ...]] = (
        "node={active} component=corosync how=kill ?daemon corosync",
        "node={active} component=pacemaker how=stop ?daemon pacemakerd",
    )
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("<component:corosync|pacemaker> alone is stopped on <node>"),
        StepText("<component:corosync|pacemaker> alone is killed on <node>, with all its processes", how="kill"),
    )
    heal_says: ClassVar[tuple[StepText, ...]] = (StepText("<component:corosync|pacemaker> is started again on <node>"),)
    needs: ClassVar[tuple[str, ...]] = ("component {component}",)
    heal_other = staticmethod(start_component)

    def _check(self, cluster: ClusterHandle) -> None:
        there = components(cluster.topology)
        if self.component not in there:
            raise FaultError(f"no component {self.component!r} in a {cluster.stack.name} cluster; there "
                             f"{'are ' + ', '.join(there) if there else 'is only one'}")

    def _pattern(self, cluster: ClusterHandle) -> str:
        """Its processes, as pgrep -x knows them."""
        return "|".join(process for daemon, process in cluster.stack.daemons.items()
                        if daemon.startswith(self.component)
                        and daemon not in cluster.topology.stack.remote_daemons) or self.component

    def inject(self, cluster: ClusterHandle) -> None:
        self._check(cluster)
        unit = self.component
        if self.how == "kill":
            # or systemd would start it again at once
            line = (f"systemctl mask --runtime --quiet {unit}.service; "
                    f"systemctl kill --kill-who=all --signal=KILL {unit}")
        elif unit == cluster.topology.stack.units(cluster.topology)[-1]:
            line = f"systemctl --no-block stop {unit}"
        else:
            # systemd would stop what needs it first: told directly, it leaves in good order, and the others stay
            line = f"systemctl kill --kill-who=main --signal=TERM {unit}"
        with contextlib.suppress(MachineError):  # who is fenced for it hangs up on us before he has answered
            cluster.session(self.node).run(line, within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        cluster.poll(lambda: _is_gone(cluster, self.node, self._pattern(cluster), since_ns), _STOPPED,
                     f"{self.component} of {self.node} to end, or its node to be fenced for it", FaultError)
        return {"component": "gone"} if cluster.is_running(self.node) else {"node": "was fenced for it"}

    def heal(self, cluster: ClusterHandle) -> None:
        if prepare_for_heal(cluster, self.node):
            if self.how == "kill":
                cluster.session(self.node).run(f"systemctl unmask --runtime --quiet {self.component}.service; "
                                               f"systemctl reset-failed {self.component}.service || :", within=20)
            start(cluster, self.targets)

    def costs(self, topology: Topology) -> Impact:
        # with Pacemaker stopped in order, the node votes on and serves nothing, and if it is lost now, the others know
        # that it is down; a node's own part of the quorum device takes that from one node alone, which the others have
        # still
        if self.component == "pacemaker" and self.how == "stop":
            return Impact(unfit=frozenset({self.node}), said_off=frozenset({self.node}))
        return Impact() if self.component == "corosync-qdevice" else common_impacts.machine_lost(topology, self.node)


#: What heals a node whose cluster software does not run.
STARTED_AGAIN = (StepText("the cluster software of <node> is started again"),)


@fault
@dataclass(frozen=True)
class StartInterrupted(OnNode, _Software):
    """The cluster software of ``node`` is restarted, and stopped again ``after`` its first daemon is there."""

    after: Annotated[float, Seconds(0, 60)] = 0.5
    name: ClassVar[str] = "start-interrupted"
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the start of the cluster software of <node> is interrupted after <after>"),
    )
    heal_says: ClassVar[tuple[StepText, ...]] = STARTED_AGAIN

    def inject(self, cluster: ClusterHandle) -> None:
        _on_all(cluster, self.targets, "stop")
        wait_stopped(cluster, self.targets)
        units, first_daemon = _software_of(cluster.topology, self.node)
        is_there = f"pgrep -x {shlex.quote(first_daemon)} >/dev/null"
        cluster.session(self.node).run(
            f"systemctl --no-block start {' '.join(units)}; "
            f"for i in $(seq 600); do {is_there} && break; sleep 0.05; done; "
            f"{is_there} || exit 9; sleep {self.after:g}", within=120)
        _on_all(cluster, self.targets, "stop")


@fault
@dataclass(frozen=True)
class ConfigurationLost(OnNode, _Software):
    """The cluster software of ``node`` is stopped and its copy of the configuration removed; healed, it starts
    without one and gets the others'."""

    name: ClassVar[str] = "configuration-lost"
    says: ClassVar[tuple[StepText, ...]] = (StepText("the cluster software of <node> is stopped and loses its configuration"),)
    heal_says: ClassVar[tuple[StepText, ...]] = STARTED_AGAIN
    needs: ClassVar[tuple[str, ...]] = ("configuration",)

    def inject(self, cluster: ClusterHandle) -> None:
        if "configuration" not in cluster.topology.stack.abilities:
            raise FaultError(f"a {cluster.stack.name} cluster has no configuration that its nodes share")
        _on_all(cluster, self.targets, "stop")
        wait_stopped(cluster, self.targets)
        cluster.session(self.node).run(f"rm -f {_CIB}/*", within=20)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        left = cluster.session(self.node).run(["ls", "-A", _CIB], within=20).out.split()
        if left:
            raise FaultError(f"not confirmed: {', '.join(left)} is left in {_CIB} of {self.node}")
        return {**super().confirm(cluster, since_ns), "files": 0}

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        found = super().confirm_healed(cluster)
        cluster.poll(lambda: len(set(configurations(cluster).values())) == 1, 30,
                     "all nodes to have the same configuration", FaultError)
        return {**found, "configurations": 1}


def configurations(cluster: ClusterHandle) -> dict[str, str]:
    """{member: a digest of the configuration that it has itself}."""
    return {node: cluster.session(node).run(
        "cibadmin --query --local --scope configuration | sha256sum", within=30).out.split()[0]
        for node in cluster.topology.cluster_nodes}


@fault
@dataclass(frozen=True)
class NearQuorum(OnCluster, _Software):
    """The cluster software is stopped and started at random, ``rounds`` times, with the partition that is left always
    just above or just below the majority; what is chosen follows from ``seed``."""

    seed: Annotated[int, Count(), ": the same one, the same nodes"] = 1
    rounds: Annotated[int, Count(1, 50, "rounds")] = 4
    name: ClassVar[str] = "near-quorum"
    samples: ClassVar[tuple[str, ...]] = ("seed=1 ?three votes",)
    says: ClassVar[tuple[StepText, ...]] = (
        StepText("the cluster software is stopped and started at random near the quorum point, <rounds> times, "
             "seed <seed>"),
    )
    needs: ClassVar[tuple[str, ...]] = ("quorum",)

    def plan(self, nodes: Sequence[str]) -> list[tuple[str, ...]]:
        """Who runs in each round: one node less than a majority, or a majority, by turns. Somebody runs on from every
        round to the next: of a cluster that begins anew, each node that is not there would have to be fenced."""
        rng = random.Random(self.seed)
        majority = len(nodes) // 2 + 1
        found: list[tuple[str, ...]] = []
        up = list(nodes)
        for number in range(self.rounds):
            if number % 2 == 0:
                up = rng.sample(up, majority - 1)
            else:
                up = [*up, rng.choice([node for node in nodes if node not in up])]
            found.append(tuple(sorted(up)))
        return found

    def costs(self, topology: Topology) -> Impact:
        # whoever was stopped once; by design there is no quorum in between
        nodes = topology.cluster_nodes
        rounds = [set(chosen) for chosen in self.plan(nodes)] if len(nodes) > 2 else []
        return Impact(left=frozenset(nodes) - set.intersection(set(nodes), *rounds))

    def inject(self, cluster: ClusterHandle) -> None:
        if cluster.topology.stack.quorum.without_quorum == "ignore" or len(cluster.topology.cluster_nodes) < 3:
            raise FaultError("near-quorum needs three nodes at least, and a cluster that has quorum")
        quorum = cluster.topology.stack.quorum
        if quorum.auto_tie_breaker or quorum.last_man_standing or any(
                cluster.topology.nodes[node].votes != 1 for node in cluster.topology.cluster_nodes):
            raise FaultError("near-quorum counts heads: it is for members with one vote each, without auto_tie_breaker "
                             "and last_man_standing")
        up = set(cluster.topology.cluster_nodes)
        for chosen in self.plan(cluster.topology.cluster_nodes):
            stopped, started = sorted(up - set(chosen)), sorted(set(chosen) - up)
            if stopped:
                _on_all(cluster, stopped, "stop")
            if started:
                start(cluster, started)
            wait_stopped(cluster, stopped)
            self._settle(cluster, chosen)
            up = set(chosen)

    def _settle(self, cluster: ClusterHandle, chosen: Sequence[str]) -> None:
        """Waits until every node that runs sees just the others that do, and the quorum that follows from their
        number."""
        majority = len(cluster.topology.cluster_nodes) // 2 + 1

        def settled() -> bool:
            told = [cluster.agents.quorum_of(node) for node in chosen]
            return all(one is not None and set(one["members"]) == set(chosen)
                       and one["quorate"] is (len(chosen) >= majority) for one in told)
        cluster.poll(settled, 60 * cluster.driver.slowdown,
                     f"{', '.join(chosen)} to see each other and {'' if len(chosen) >= majority else 'no '}quorum",
                     FaultError)

    def confirm(self, cluster: ClusterHandle, since_ns: int) -> dict[str, Any]:
        return {"ran": [list(chosen) for chosen in self.plan(cluster.topology.cluster_nodes)]}

    def heal(self, cluster: ClusterHandle) -> None:
        start(cluster, cluster.topology.cluster_nodes)

    def confirm_healed(self, cluster: ClusterHandle) -> dict[str, Any]:
        return {"joined_after_s": wait_joined(cluster, cluster.topology.cluster_nodes)}
