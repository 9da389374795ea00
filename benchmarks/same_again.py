"""Whether a run in virtual time is the same again: whole scenarios, each in processes of their own.

    .venv/bin/python -m benchmarks.same_again [SCENARIO ...] [--seeds 1] [--times 2] [--pinned]

SCENARIO is what pytest calls it (``features/failover/heartbeat.feature::...``); without one a scenario of each storage
and stack. Each is played ``--times`` times with each seed, in a process that hashes differently each time; with
``--pinned`` every other time beside a process that computes on each CPU. Their event logs must be equal byte for byte,
and so must all that their machines were sent: a line for each, and the first event that differs. Exit status 1 if any
differs though none of its runs had a burst (which is told to be able to change the course), 2 if one could not be
played.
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

SCENARIOS = (
    "features/failover/heartbeat.feature::test_heartbeat_cut_triggers_fence_then_relocate",
    "features/faults/shapes.feature::test_the_active_node_alone_in_the_minority",
    "features/storage/mysql_haresources.feature::test_the_master_is_switched_off",
    "features/storage/drbd.feature",
    "features/storage/cluster_fs.feature",
    "features/failover/haresources.feature",
    "features/failover/directors.feature",
)


@contextlib.contextmanager
def load(is_wanted: bool) -> Iterator[None]:
    """While it lasts a process computes on each CPU of ours."""
    command = [sys.executable, "-c", "while True: pass"]
    others = [subprocess.Popen(command) for _ in os.sched_getaffinity(0)] if is_wanted else []
    try:
        yield
    finally:
        for other in others:
            other.kill()
            other.wait()


def play(scenario: str, seed: int, folder: Path, hashing: int) -> list[Path]:
    """Plays ``scenario`` once; its run folders, in their order."""
    subprocess.run(
        [sys.executable, "-m", "pytest", "-q", scenario, "--fenceline-driver=virtual", f"--fenceline-seed={seed}",
         f"--fenceline-runs-dir={folder}", f"--fenceline-history={folder}.sqlite", "-p", "no:cacheprovider"],
        env={**os.environ, "PYTHONHASHSEED": str(hashing)}, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
        check=False)
    return sorted(path.parent for path in folder.glob("*/verdict.json"))


def difference(one: Path, other: Path) -> str:
    """The first line in which two logs differ, in words; empty if none does."""
    with (one / "events.jsonl").open() as first, (other / "events.jsonl").open() as second:
        for number, (left, right) in enumerate(zip_longest(first, second), 1):
            if left != right:
                return f"event {number}:\n    {(left or 'the end').strip()}\n    {(right or 'the end').strip()}"
    return ""


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scenarios", nargs="*", metavar="SCENARIO", default=SCENARIOS)
    parser.add_argument("--seeds", type=int, default=1, metavar="N")
    parser.add_argument("--times", type=int, default=2, metavar="N")
    parser.add_argument("--pinned", action="store_true")
    options = parser.parse_args()
    status = 0
    with tempfile.TemporaryDirectory() as scratch:
        for number, (scenario, seed) in enumerate(
                (scenario, seed) for scenario in options.scenarios for seed in range(1, options.seeds + 1)):
            found: list[list[Path]] = []
            for again in range(options.times):
                begun = time.monotonic()
                with load(options.pinned and again % 2 == 1):
                    found.append(play(scenario, seed, Path(scratch) / f"{number}-{again}", again))
                print(f"  {scenario}, seed {seed}: {time.monotonic() - begun:.0f} s", flush=True)
            if not found[0] or len({len(runs) for runs in found}) > 1:
                print(f"could not be played: {scenario}, seed {seed}")
                status = 2
                continue
            for runs in zip(*found, strict=True):
                facts, *others = (json.loads((run / "run.json").read_text()) for run in runs)
                told = [difference(runs[0], other) for other in runs[1:]]
                told += ["in what its machines were sent" for other in others if other["traffic"] != facts["traffic"]]
                differs = next(filter(None, told), "")
                verdict = "differs" if differs else "the same"
                bursts = max(one["bursts"] for one in (facts, *others))
                print(f"{verdict}: {facts['scenario']} ({facts['topology']}), seed {seed}: {facts['course'][:16]}, "
                      f"{bursts} bursts {differs}", flush=True)
                status = status or int(bool(differs) and not bursts)
    return status


if __name__ == "__main__":
    sys.exit(main())
