"""Measure the overhead of a fleet (chaos workers under a dask scheduler): 100 workers, 10,000 instant fake episodes.

    python benchmarks/chaos_fleet.py [WORKERS [EPISODES]]

The workers are threads of this process, so the result covers the campaign and dask's scheduler, but not the network. By
default each dask worker polls its memory ten times a second and the system twice. A hundred workers that share one
event loop would saturate it, so the benchmark polls less often. In a real fleet, each worker has its own loop.
"""

from __future__ import annotations

import logging
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import dask
import distributed

from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.outcome import Outcome, outcome_from_json, outcome_to_json
from fenceline.chaos.plan import Plan
from fenceline.chaos.workers import fleet
from fenceline.chaos.workers.pool import Job
from fenceline.model.verdict import Verdict

IDENTITY = {"code": "x"}
#: Reduces the workers' background activity.
QUIET = {"distributed.admin.system-monitor.interval": "60s", "distributed.worker.profile.enabled": False}


def fake_episode(job: dict[str, Any]) -> dict[str, str]:
    """Return the result of an episode that takes no time and has a run folder of 4 KiB."""
    with tempfile.TemporaryDirectory() as base:
        (Path(base) / "events.jsonl").write_text("x" * 4096)
        return {"outcome": outcome_to_json(Outcome(Verdict.PASS, "kept")), "folder": fleet.packed(Path(base))}


def main(arguments: list[str]) -> int:
    """Print the total time and the time per episode."""
    workers = int(arguments[0]) if arguments else 100
    episodes = int(arguments[1]) if len(arguments) > 1 else 10000
    fleet._WORKER["identity"] = IDENTITY
    with (
        tempfile.TemporaryDirectory() as base,
        dask.config.set(QUIET),
        distributed.LocalCluster(
            n_workers=workers,
            threads_per_worker=1,
            processes=False,
            protocol="tcp",
            host="127.0.0.1",
            dashboard_address=None,
            memory_limit=0,
            resources={fleet.CLUSTER_RESOURCE: 1},
            silence_logs=logging.ERROR,
        ) as cluster,
    ):
        store = CampaignStore(Path(base), Plan(topologies=("x",)))
        pool = fleet.Fleet(cluster.scheduler_address, IDENTITY, print, fake_episode)
        start, cpu, submitted, done = time.monotonic(), time.process_time(), 0, 0
        while done < episodes:
            for _ in pool.free:
                if submitted < episodes:
                    store.begin(submitted, "x", "now")
                    pool.submit(0, Job(submitted, "x", "x", Path(base) / "episodes" / str(submitted), "x", 60.0))
                    submitted += 1
            message = pool.next_message(5.0)
            if message is not None and message.outcome:
                done += store.end(message.number, outcome_from_json(message.outcome), 0.0)
        seconds = time.monotonic() - start
        print(
            f"{done} episodes by {workers} workers in {seconds:.0f} s: {1000 * seconds / done:.1f} ms each, "
            f"{1000 * (time.process_time() - cpu) / done:.1f} ms of CPU; none lost or duplicated"
        )
        pool.close()
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
