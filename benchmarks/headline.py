"""Measure the duration of the headline scenario and the harness's own resource use.

    .venv/bin/python -m benchmarks.headline [--runs 3] [--driver uml --driver libvirt]

In the headline scenario, the active node's heartbeat network is cut, the node is fenced and the service fails over.
Each run is a separate pytest process with a new cluster and a cached guest image. Drivers alternate, so that drift in
the host's speed affects all of them. Each row shows the minimum, median and maximum.
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
SCENARIO = ("features/failover/heartbeat.feature", "-k", "triggers_fence")
FIGURES = (
    "start to answering (s)",
    "start to verdict (s)",
    "whole command (s)",
    "outage seen by the client (s)",
    "cut to fenced (s)",
    "harness CPU (s)",
    "harness peak memory (MiB)",
)


def main() -> int:
    """Run the benchmark. The exit status is 1 if a run did not pass."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=3, help="runs per driver (default: 3)")
    parser.add_argument("--driver", action="append", choices=("uml", "libvirt"), help="default: uml")
    options = parser.parse_args()
    drivers = options.driver or ["uml"]
    rows: dict[str, list[dict[str, float]]] = {driver: [] for driver in drivers}
    for number in range(options.runs):
        for driver in drivers:
            print(f"run {number + 1} of {options.runs} on {driver} ...", file=sys.stderr, flush=True)
            figures = measure(driver)
            if figures is None:
                return 1
            rows[driver].append(figures)
    print(f"{'driver':8} {'figure':32} {'min':>8} {'median':>8} {'max':>8}   n={options.runs}")
    for driver, runs in rows.items():
        for name in FIGURES:
            values = [figures[name] for figures in runs]
            print(f"{driver:8} {name:32} {min(values):8.2f} {statistics.median(values):8.2f} {max(values):8.2f}")
    return 0


def measure(driver: str) -> dict[str, float] | None:
    """Return the figures of one run on ``driver``. If the run fails, print its output and return None."""
    with tempfile.TemporaryDirectory(prefix="fl-bench-") as scratch:
        usage = Path(scratch) / "usage.json"
        start_ns = time.monotonic_ns()
        process = subprocess.run(
            [
                sys.executable,
                "-m",
                "pytest",
                "-p",
                "benchmarks.headline",
                "-q",
                f"--fenceline-driver={driver}",
                f"--fenceline-runs-dir={scratch}/runs",
                *SCENARIO,
            ],
            cwd=ROOT,
            env={**os.environ, "FENCELINE_BENCH_USAGE": str(usage)},
            capture_output=True,
            text=True,
            check=False,
        )
        total_s = (time.monotonic_ns() - start_ns) / 1e9
        if process.returncode:
            print(process.stdout[-5000:], process.stderr[-5000:], sep="\n", file=sys.stderr)
            return None
        folder = next(Path(scratch, "runs").iterdir())
        events = [json.loads(line) for line in (folder / "events.jsonl").read_text().splitlines()]
        verdict = json.loads((folder / "verdict.json").read_text())

        def first_event_ns(kind: str, **data: object) -> int:
            return next(
                event["t_ns"]
                for event in events
                if event["kind"] == kind and all(event["data"].get(key) == value for key, value in data.items())
            )

        harness_usage = json.loads(usage.read_text())
        return {
            "start to answering (s)": (first_event_ns("reply", ok=True) - start_ns) / 1e9,
            "start to verdict (s)": (first_event_ns("scenario.end") - start_ns) / 1e9,
            "whole command (s)": total_s,
            "outage seen by the client (s)": max(incident["seconds"] for incident in verdict["incidents"]),
            "cut to fenced (s)": (first_event_ns("power.off", why="fence") - first_event_ns("fault.begin")) / 1e9,
            "harness CPU (s)": harness_usage["cpu_s"],
            "harness peak memory (MiB)": harness_usage["peak_kib"] / 1024,
        }


def pytest_unconfigure() -> None:
    """Save the resource use of the harness's process, without its machines. This is a pytest hook."""
    path = os.environ.get("FENCELINE_BENCH_USAGE")
    if path:
        used = resource.getrusage(resource.RUSAGE_SELF)
        Path(path).write_text(json.dumps({"cpu_s": used.ru_utime + used.ru_stime, "peak_kib": used.ru_maxrss}))


if __name__ == "__main__":
    sys.exit(main())
