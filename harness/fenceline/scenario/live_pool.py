"""The pool of a run on an attached cluster: it always provides that one cluster, if that is ready."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from fenceline.attach import DRIVER, audit
from fenceline.attach.agent import CHECK_ADVICE, UndoFailed
from fenceline.attach.cluster import AttachedCluster
from fenceline.attach.live_topology import live_topology
from fenceline.attach.settings import AttachError, load_settings
from fenceline.attach.stop import LiveLog
from fenceline.attach.supervision import Supervision, abort_probe_problem
from fenceline.bring_up.cluster import ClusterOptions
from fenceline.cluster.cluster import Cluster
from fenceline.core.errors import FencelineError, RunStopped
from fenceline.core.paths import confined
from fenceline.core.progress import Progress
from fenceline.core.project import CONFIG_FOLDER, Project
from fenceline.core.terminal import one_line
from fenceline.judge.registry import INVARIANTS
from fenceline.model.load import load_topology
from fenceline.model.topology import Topology
from fenceline.model.verdict import Judgement, Verdict
from fenceline.scenario.ending import heal_and_recover
from fenceline.scenario.live_plan import LivePlan, plan_scenario
from fenceline.scenario.pool import ClusterPool
from fenceline.scenario.step_requirements import topology_of


class LivePool(ClusterPool):
    """Provides the cluster in the attach.yaml of ``project``. ``abort_probe`` is for ``Supervision``.

    Call ``plan`` and then ``prepare`` before each scenario. Only the second changes anything on the nodes, or runs a
    fence agent.

    Raises:
        AttachError, TopologyError: If the project's files are invalid.
    """

    log: LiveLog

    def __init__(self, project: Project, progress: Progress, abort_probe: str | None = None) -> None:
        super().__init__(ClusterOptions(DRIVER), progress)
        self.log, self._project, self._abort_probe = LiveLog(), project, abort_probe
        self._settings = load_settings(project.root)
        self._copy = load_topology(self._settings.topology, project.topologies)
        self._topology = live_topology(self._copy, self._settings)
        self._attached: AttachedCluster | None = None
        self._supervision: Supervision | None = None

    @property
    def stop_reason(self) -> str | None:
        return self.log.stop_switch.reason

    @property
    def cluster_name(self) -> str:
        """The name in attach.yaml."""
        return self._settings.cluster

    def describe_targets(self) -> str:
        """Return lines that name the machines, fence devices and applications that faults may hit."""
        cluster, lines = self._connected(), []
        for name, node in cluster.nodes.items():
            lines.append(f"{name}: {node.settings.ssh} at {node.session.relay.server_address}")
            lines += [f"  fence device: {status}" for status in cluster.device_statuses if status.node == name]
            if not node.devices:
                lines.append("  power: SysRq b")
        lines += [f"{name}: process {each.process}" for name, each in self._settings.services.items() if each.process]
        lines += [f"{name}: gets test records" for name, each in self._settings.services.items() if each.records]
        return "\n    ".join(map(one_line, (f"the targets in {self.cluster_name}:", *lines)))

    def plan(self, steps: Sequence[Any]) -> LivePlan:
        """Return the plan for a scenario's ``steps``. The first call connects to the cluster, and checks it.

        Raises:
            FencelineError: If the cluster cannot be reached or is not ready.
        """
        if topology_of(steps, self._project.topologies) != self._copy:
            return LivePlan(refusal=f"it is not about the unchanged topology {self._copy.name}")
        return plan_scenario(steps, self._connected(), self._copy)

    def _connected(self) -> AttachedCluster:
        if self._attached is None:
            log = audit.AuditLog(confined(self._project.root, audit.FILE))
            log.add_secrets_in(self._project.root / CONFIG_FOLDER)
            self._attached = AttachedCluster(self._topology, self._settings, self.log, log, self.progress)
            with self.progress.step(f"{self._settings.cluster}: connecting, and checking identity and health"):
                self._attached.connect()
                self._attached.require_ready(queries_devices=False)
            self.progress.notice(self.describe_targets())
            for condition in self._attached.attached_stack.initial_conditions():
                self.progress(f"taken as healthy: {condition}")
        return self._attached

    def prepare(self) -> None:
        """Install the agents if this is the first scenario, and check that the cluster is ready.

        Raises:
            FencelineError: If it is not, or the run was stopped.
        """
        cluster = self._connected()
        if reason := self.stop_reason or (self._abort_probe and abort_probe_problem(self._abort_probe)):
            raise AttachError(f"the run is stopped, because {reason}")
        if self._supervision is None:
            cluster.require_ready()
            with self.progress.step(f"{self._settings.cluster}: starting the temporary agents"):
                cluster.up()
            self._supervision = Supervision(cluster, self._abort_probe)
            cluster.require_ready()
            cluster.start_writing()
        else:
            cluster.require_ready()

    def resolve(self, topology: Topology) -> Topology:
        if topology != self._copy or self._supervision is None:
            raise AttachError(f"the topology {topology.name} is not that of the attached cluster")
        return self._topology

    def unsupported_reason(self, cluster: Cluster, fault: str) -> None:
        """Return None: the faults run on the members, and need nothing of this host."""

    def acquire(self, topology: Topology, begin: Callable[[], None], consoles: Path, seed: int = 0) -> Cluster:
        """Return the cluster. Services stay on the nodes where they are."""
        cluster = self._connected()
        begin()
        cluster.baseline()
        self._is_healthy, self.log.stop_switch.is_armed = False, True
        return cluster

    def mark_healthy(self, cluster: Cluster) -> None:
        self._is_healthy = True

    def release(self, cluster: Cluster, judgement: Judgement | None = None) -> list[str]:
        """Let the cluster recover. Stop the run if it does not, or if ``judgement`` shows a safety violation."""
        switch = self.log.stop_switch
        self.log.switch(None)
        is_data_at_risk = False
        if judgement:
            for result in judgement.results:
                is_safety = result.check in INVARIANTS and INVARIANTS[result.check].safety
                if result.verdict is Verdict.FAIL and (is_safety or result.check == "recovery"):
                    switch.stop(f'the invariant "{result.check}" was violated')
                    is_data_at_risk |= is_safety
        if is_data_at_risk and any(service.filesystems for service in cluster.topology.services.values()):
            self.progress.notice(f"a safety invariant was violated, so data may be damaged: {CHECK_ADVICE}")
        if not (switch.reason or self._is_healthy):
            switch.is_armed = True
            with contextlib.suppress(RunStopped), self.progress.step("healing all faults and waiting for recovery"):
                if not heal_and_recover(cluster):
                    switch.stop("the cluster did not recover: " + "; ".join(cluster.problems()))
        switch.is_armed = False
        if switch.reason:
            self.close()
            return []
        for node in self._connected().nodes.values():
            with contextlib.suppress(FencelineError):  # the scripts are harmless, and the next check finds the cause
                node.agent.drop_scripts()
        return []

    def close(self) -> None:
        """Undo all faults, remove the agents, switch on the nodes that are off, and disconnect.

        Raises:
            UndoFailed: If a fault remains on a node.
        """
        self.log.stop_switch.is_armed = False
        if self._supervision is not None:
            self._supervision.close()
            with contextlib.suppress(OSError):  # the terminal may be gone
                self.progress(f"{self._settings.cluster}: undoing all faults and removing the agents")
        cluster, self._attached, self._supervision = self._attached, None, None
        if cluster is not None:
            cluster.down()
            if cluster.failed_undos:
                raise UndoFailed("; ".join(cluster.failed_undos))
