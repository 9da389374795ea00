"""Runs the scenarios of a session on several clusters at once, unless the user has said how many.

pytest-xdist does the work. It is started only after the collection, which shows whether that is safe and saves time.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Sequence
from typing import Any

import pytest
from xdist.dsession import DSession
from xdist.scheduler import LoadScopeScheduling
from xdist.workermanage import WorkerController

from fenceline.core.errors import FencelineError
from fenceline.host.capacity import usable_cores, usable_memory
from fenceline.machines.drivers import is_repeatable
from fenceline.machines.reaper import reap
from fenceline.model.load import TopologyError
from fenceline.model.topology import Topology
from fenceline.scenario.feature_file import FeatureFile, cluster_key, steps_of
from fenceline.scenario.foreign_code import has_foreign_code, is_interactive, outlasts_scenario
from fenceline.scenario.options import option, project_of
from fenceline.scenario.session_summary import IS_SCENARIO
from fenceline.scenario.step_requirements import topology_of

_WORKER_MEMORY = 2**29  # bytes for the Python of one worker
_USUAL_SCENARIO_S = 45
_WAIT = re.compile(r"for (\d{1,6}) seconds|(\d{1,6}) seconds pass")


def fitting_workers(topologies: Sequence[Topology], is_simulated: bool, cores: int, memory: int) -> int:
    """Return how many clusters of ``topologies`` can run at once on ``cores``, with ``memory`` bytes.

    A simulation needs one core. In real time even an idle cluster slows another one's failover, unless each CPU of
    each machine has a core, and the observers have one too.
    """
    largest = max(sum(node.memory for node in topology.nodes.values()) for topology in topologies)
    cpus = max(sum(node.cpus for node in topology.nodes.values()) for topology in topologies)
    cores_each = 1 if is_simulated else cpus + 1
    return max(1, min(len(topologies), memory // (largest + _WORKER_MEMORY), cores // cores_each))


def workers_for(session: pytest.Session) -> int:
    """Return the number of workers for the collected ``session``. It is 1 if the scenarios stay in this process."""
    config, items = session.config, session.items
    is_gherkin = all(isinstance(item.parent, FeatureFile) for item in items)
    if session.testsfailed or _must_be_serial(config) or not is_gherkin:
        return 1
    firsts = {cluster_key(item): item for item in items if not item.get_closest_marker("skip")}
    if len(firsts) < 2:
        return 1
    try:
        folders, release = project_of(config).topologies, option(config, "release")
        topologies = [topology_of(steps_of(item)[:1], folders, release) for item in firsts.values()]
        if None in topologies:  # it has not been provisioned yet
            return 1
        is_simulated = is_repeatable(option(config, "driver"))
        workers = fitting_workers(list(filter(None, topologies)), is_simulated, usable_cores(), usable_memory())
        # Steps may share state between scenarios, and so may anything else of the project's own.
        return workers if workers > 1 and not (outlasts_scenario(items[0]) or any(map(has_foreign_code, items))) else 1
    except (FencelineError, TopologyError):  # the scenario will report it
        return 1


def _must_be_serial(config: pytest.Config) -> bool:
    """Return whether the options say how to run the scenarios, or depend on their order or on pytest's own process."""
    if not config.pluginmanager.has_plugin("xdist") or config.option.numprocesses is not None or config.option.tx:
        return True
    if is_interactive(config) or config.getoption("capture") == "no" or config.invocation_params.plugins:
        return True
    if config.getoption("maxfail") or config.getoption("stepwise", False) or option(config, "time-budget") is not None:
        return True
    # A libvirt of the user's own may have other work, and --fenceline-set may enlarge the machines.
    return any(option(config, name) for name in ("keep-on-failure", "libvirt-uri", "set"))


def run_in_parallel(session: pytest.Session, workers: int) -> None:
    """Run the items of ``session`` on this many ``workers``."""
    config = session.config
    config.option.dist, config.option.tx, config.option.numprocesses = "load", ["popen"] * workers, workers
    if reporter := config.pluginmanager.get_plugin("terminalreporter"):
        reporter.showfspath = False
    config.pluginmanager.register(_Controller(session.items), "fenceline-parallel")
    distributed = DSession(config)
    config.pluginmanager.register(distributed, "dsession")
    distributed.pytest_sessionstart(session)
    distributed.pytest_runtestloop()


class _Controller:
    """A pytest plugin that gives pytest-xdist the scheduler, and cleans up after a worker that has died."""

    def __init__(self, items: Sequence[pytest.Item]) -> None:
        self._items = items

    def pytest_handlecrashitem(self, report: pytest.TestReport) -> None:
        setattr(report, IS_SCENARIO, True)
        reap()

    def pytest_xdist_make_scheduler(self, config: pytest.Config, log: Any) -> ClusterScheduling:
        return ClusterScheduling(config, log, self._items)


class ClusterScheduling(LoadScopeScheduling):
    """Gives all scenarios of a cluster to one worker. The longest go first, so that the workers end together."""

    def __init__(self, config: pytest.Config, log: Any, items: Sequence[pytest.Item]) -> None:
        super().__init__(config, log)
        self._clusters = {item.nodeid: repr(cluster_key(item)) for item in items}
        self._seconds: Counter[str] = Counter()
        for item in items:
            waits = (match for step in steps_of(item) for match in _WAIT.finditer(step.name))
            self._seconds[self._clusters[item.nodeid]] += _USUAL_SCENARIO_S + sum(int(m[1] or m[2]) for m in waits)

    def remove_node(self, node: WorkerController) -> str | None:
        """Return the test during which ``node`` has died, if any. It fails, and is not tried again."""
        units = self.assigned_work[node].values()
        crashed = next((nodeid for unit in units for nodeid, is_done in unit.items() if not is_done), None)
        if crashed is not None:
            self.assigned_work[node][self._split_scope(crashed)][crashed] = True
        super().remove_node(node)
        return crashed

    def _split_scope(self, nodeid: str) -> str:
        return self._clusters.get(nodeid, nodeid)

    def _assign_work_unit(self, node: WorkerController) -> None:
        self.workqueue.move_to_end(max(self.workqueue, key=self._seconds.__getitem__), last=False)
        super()._assign_work_unit(node)

    def _reschedule(self, node: WorkerController) -> None:
        # A worker must know its next test. Any further one could be begun sooner by another worker.
        if self._pending_of(self.assigned_work[node]) < 2 or not self.workqueue:
            super()._reschedule(node)
