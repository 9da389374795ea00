"""Keeps the cluster of a failed scenario running for inspection, as if ``fenceline cluster up`` had started it."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any, cast

from fenceline.lab.control import NameLock
from fenceline.lab.launch import ClusterSpec, StartupPipe
from fenceline.lab.notes import Notes
from fenceline.lab.supervisor import Supervisor
from fenceline.scenario.context import ScenarioContext


def keep_until_down(context: ScenarioContext) -> None:
    """Serve the commands for running clusters until ``cluster down``, and then take the scenario's cluster down.

    The run has been judged already. Nothing that happens from now on is recorded.

    Raises:
        KeyboardInterrupt: On Ctrl-C. The cluster has then been taken down too.
    """
    cluster = context.cluster
    name = f"failed-{cluster.identity}"
    spec = ClusterSpec(name, json.loads(cluster.topology.model_dump_json()), str(context.run.folder.absolute()))
    name_lock = NameLock(name)
    try:
        _KeptCluster(spec, name_lock, context).serve(
            lambda: context.pool.progress.notice(
                f"the cluster keeps running as {name}, with its faults. In another terminal:\n"
                f"    fenceline cluster status {name}\n"
                f"    fenceline cluster ssh --cluster {name} {cluster.topology.cluster_nodes[0]}\n"
                f"    fenceline cluster down {name}    # pytest then goes on"
            )
        )
    finally:
        name_lock.release()
        context.pool.close()


class _KeptCluster(Supervisor):
    """A supervisor that neither builds its cluster nor judges a run."""

    def __init__(self, spec: ClusterSpec, name_lock: NameLock, context: ScenarioContext) -> None:
        super().__init__(spec, name_lock, cast(StartupPipe, None), cast(Callable[..., Any], None))
        self.log, self._cluster, self._pool = context.run.log, context.cluster, context.pool
        self._judgement = context.run.judgement
        self._notes = Notes(context.cluster, self.log)

    def _take_down(self) -> None:
        with self._fault_lock:
            self._pool.close()
