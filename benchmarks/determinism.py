"""Check that scenarios in virtual time are deterministic across processes.

    .venv/bin/python -m benchmarks.determinism [SCENARIO ...] [--seeds 1] [--times 2] [--pinned]

SCENARIO is a pytest id (``features/failover/heartbeat.feature::...``). The default covers each kind of storage and each
stack. Each scenario runs ``--times`` times per seed, with a different PYTHONHASHSEED each time. With ``--pinned``,
every second run competes with a busy process on each CPU. The event logs and the traffic sent to the machines must be
identical. The exit status is 1 if runs differ although none had a burst, and 2 if a scenario could not run. (A burst is
guest code that computed for so long that a real-time timer had to interrupt it, which can change the trace.)
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from itertools import zip_longest
from pathlib import Path

from fenceline.model.event import repeatable_lines

SCENARIOS = (
    "features/failover/heartbeat.feature::test_heartbeat_cut_triggers_fence_then_relocate",
    "features/faults/partitions.feature::test_an_isolated_active_node_is_fenced_by_the_majority",
    "features/storage/mysql_haresources.feature::test_mysql_fails_over_when_the_master_loses_power",
    "features/storage/drbd.feature",
    "features/storage/cluster_fs.feature",
    "features/failover/haresources.feature",
    "features/failover/directors.feature",
)


@contextlib.contextmanager
def cpu_load(is_wanted: bool) -> Iterator[None]:
    """Keep each available CPU busy for the duration of the context, if ``is_wanted``."""
    command = [sys.executable, "-c", "while True: pass"]
    processes = [subprocess.Popen(command) for _ in os.sched_getaffinity(0)] if is_wanted else []
    try:
        yield
    finally:
        for process in processes:
            process.kill()
            process.wait()


def run_scenario(scenario: str, seed: int, folder: Path, hash_seed: int) -> list[Path]:
    """Run ``scenario`` once and return its run folders in order."""
    subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-q",
            scenario,
            "--fenceline-driver=virtual",
            f"--fenceline-seed={seed}",
            f"--fenceline-runs-dir={folder}",
            f"--fenceline-history={folder}.sqlite",
            "-p",
            "no:cacheprovider",
        ],
        env={**os.environ, "PYTHONHASHSEED": str(hash_seed)},
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        check=False,
    )
    return sorted(path.parent for path in folder.glob("*/verdict.json"))


def first_difference(first_run: Path, second_run: Path) -> str:
    """Describe the first difference between two event logs, or return an empty string."""
    logs = (repeatable_lines((run / "events.jsonl").read_text()) for run in (first_run, second_run))
    for number, (left, right) in enumerate(zip_longest(*logs, fillvalue="the end"), 1):
        if left != right:
            return f"event {number}:\n    {left}\n    {right}"
    return ""


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO", default=SCENARIOS)
    parser.add_argument("--seeds", type=int, default=1, metavar="N")
    parser.add_argument("--times", type=int, default=2, metavar="N")
    parser.add_argument("--pinned", action="store_true")
    options = parser.parse_args()
    status = 0
    with tempfile.TemporaryDirectory() as scratch:
        for number, (scenario, seed) in enumerate(
            (scenario, seed) for scenario in options.scenarios for seed in range(1, options.seeds + 1)
        ):
            repetitions: list[list[Path]] = []
            for repetition in range(options.times):
                start = time.monotonic()
                with cpu_load(options.pinned and repetition % 2 == 1):
                    repetitions.append(
                        run_scenario(scenario, seed, Path(scratch) / f"{number}-{repetition}", repetition)
                    )
                print(f"  {scenario}, seed {seed}: {time.monotonic() - start:.0f} s", flush=True)
            if not repetitions[0] or len({len(runs) for runs in repetitions}) > 1:
                print(f"could not run: {scenario}, seed {seed}")
                status = 2
                continue
            for runs in zip(*repetitions, strict=True):
                facts, *others = (json.loads((run / "run.json").read_text()) for run in runs)
                differences = [first_difference(runs[0], other) for other in runs[1:]]
                differences += [
                    "in the traffic sent to its machines" for other in others if other["traffic"] != facts["traffic"]
                ]
                differs = next(filter(None, differences), "")
                verdict = "differs" if differs else "identical"
                bursts = max(run_facts["bursts"] for run_facts in (facts, *others))
                trace_digest = facts["trace_hash"][:16]
                print(
                    f"{verdict}: {facts['scenario']} ({facts['topology']}), seed {seed}: {trace_digest}, "
                    f"{bursts} bursts {differs}",
                    flush=True,
                )
                status = status or int(bool(differs) and not bursts)
    return status


if __name__ == "__main__":
    sys.exit(main())
