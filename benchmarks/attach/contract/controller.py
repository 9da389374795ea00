"""A controller that can be killed. It runs in a project's folder, and answers each line of input with "ok".

The commands are the phases of a scenario: prepare, begin, inject NAME KEY=VALUE ..., and end. It exits at an error.
"""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path

from fenceline.attach.settings import load_settings
from fenceline.core.progress import Progress
from fenceline.core.project import Project
from fenceline.faults.base import make_fault
from fenceline.model.load import load_topology
from fenceline.scenario.ending import heal_and_recover
from fenceline.scenario.live_pool import LivePool


def main() -> None:
    """Carry out the commands on the standard input."""
    project = Project.of(Path.cwd())
    topology = load_topology(load_settings(project.root).topology, project.topologies)
    with contextlib.closing(LivePool(project, Progress())) as pool:
        for number, line in enumerate(sys.stdin):
            pool.progress(line.strip())
            match line.split():
                case ["prepare"]:
                    pool.prepare()
                case ["begin"]:
                    pool.log.switch(Path(f"events-{os.getpid()}-{number}.jsonl"))
                    cluster = pool.acquire(pool.resolve(topology), lambda: None, project.root)
                case ["inject", name, *parameters]:
                    cluster.faults.inject(make_fault(name, **dict(each.split("=") for each in parameters)))
                case ["end"]:
                    if not heal_and_recover(cluster):
                        sys.exit(f"no recovery: {cluster.faults.heal_all() or cluster.problems()}")
                    pool.mark_healthy(cluster)
                    pool.release(cluster)
            if pool.stop_reason:
                sys.exit(pool.stop_reason)
            print("ok", flush=True)


if __name__ == "__main__":
    main()
