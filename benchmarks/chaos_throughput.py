"""Compare the CPU time and the results of the same work in virtual time with those of another checkout.

    .venv/bin/python -m benchmarks.chaos_throughput OTHER_CHECKOUT [WORK ...]

WORK is one of these, and the default is all:

    episodes      20 chaos episodes of 30 s on web-iscsi
    repetitions   20 repetitions of the headline scenario
    sweep         a sweep of 20 points
    shrink        shrinking a schedule of four actions
    TOPOLOGY      one episode of the nightly plan on this topology; "nightly" stands for all of them

Each CPU runs one command at a time, and the checkouts take turns. The time is that of the whole CPU, because the guests
are not children of the command. So the host must be idle otherwise, and the guest images must be in the cache.
"""

from __future__ import annotations

import argparse
import json
import os
import queue
import re
import statistics
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

import yaml

from benchmarks.cpu_against import busy_s
from benchmarks.headline import ROOT, SCENARIO

_NIGHTLY = yaml.safe_load((ROOT / "nightly/plan.yaml").read_text())
_BASE = {"topology": "web-iscsi", "driver": "virtual", "seed": 67}
_CUT = {"fault": "network-cut", "with": {"node": "rs-01", "networks": "heartbeat"}, "at": 5}
#: Without fencing, the cut alone violates an invariant.
_FAILING = {
    "changes": {"fencing": {"method": "none"}},
    "length": 25,
    "actions": [
        {"fault": "packet-drop", "with": {"network": "storage", "percent": 1}, "at": 6, "for": 3},
        {"fault": "dns-gone", "with": {"node": "rs-02"}, "at": 10, "for": 3},
        _CUT | {"at": 14, "for": 7.5},
        {"fault": "cpu-slow", "with": {"node": "rs-02"}, "at": 22, "for": 2},
    ],
}


@dataclass(frozen=True)
class Result:
    """What one command took and found. ``restores_s`` has the time of each copy of a template."""

    cpu_s: float
    verdicts: list[str]
    downtimes_s: list[float]
    restores_s: list[float]


def command_for(work: str, checkout: Path) -> tuple[list[str], dict]:
    """Return the arguments of Python for ``work``, and the content of their input.yaml."""
    fenceline, campaign = ["-m", "fenceline.cli"], ["chaos", "nightly", "input.yaml", "--output=out"]
    # A checkout that still has guided campaigns must not use them.
    blind = {"guided": False} if (checkout / "harness/fenceline/chaos/generation/guide.py").exists() else {}
    if work == "repetitions":
        options = "--driver=virtual", "--fenceline-seed=1", "--repeat=20", "--runs-dir=out"
        return ["-m", "pytest", str(checkout / SCENARIO[0]), *SCENARIO[1:], *options], {}
    if work == "sweep":
        second_fault = "--fault", "reset", "node=rs-02", "--max-runs=20"
        return [*fenceline, "chaos", "sweep", "input.yaml", *second_fault, "-o", "out"], _BASE | {
            "length": 10,
            "actions": [_CUT],
        }
    if work == "shrink":
        return [*fenceline, "chaos", "shrink", "input.yaml", "--output=out"], _BASE | _FAILING
    plan = {"driver": "virtual", "seed": 67} | blind
    if work == "episodes":
        return [*fenceline, *campaign], plan | {"topologies": ["web-iscsi"], "episodes": 20, "length": "30s"}
    plan |= {key: _NIGHTLY[key] for key in ("profiles", "length")}
    return [*fenceline, *campaign], plan | {"topologies": [work], "episodes": 1}


def measure(work: str, checkout: Path, folder: Path, cpus: queue.SimpleQueue[int]) -> Result:
    """Run ``work`` from ``checkout`` in ``folder``, on one of the idle ``cpus``."""
    arguments, content = command_for(work, checkout)
    folder.mkdir()
    (folder / "input.yaml").write_text(json.dumps(content))
    environment, cpu = os.environ | {"PYTHONPATH": str(checkout / "harness")}, cpus.get()
    before_s = busy_s(cpu)
    with (folder / "output.txt").open("w") as output:
        command = ["taskset", "-c", str(cpu), sys.executable, *arguments]
        subprocess.run(command, cwd=folder, env=environment, stdout=output, stderr=output)
    cpu_s = busy_s(cpu) - before_s
    cpus.put(cpu)
    text = (folder / "output.txt").read_text()
    return Result(
        cpu_s,
        [json.loads(path.read_text())["verdict"] for path in sorted(folder.glob("out/**/verdict.json"))],
        [float(seconds) for seconds in re.findall(r"web was down for ([\d.]+) s ± [\d.]+ s \(", text)],
        [float(seconds) for seconds in re.findall(r"copying the running cluster: ([\d.]+) s", text)],
    )


def describe(result: Result) -> str:
    """Return the figures of ``result`` in one line."""
    parts = [f"{result.cpu_s:.0f} s", *(f"{count} {verdict}" for verdict, count in Counter(result.verdicts).items())]
    if len(times := result.downtimes_s) > 1:
        parts.append(f"downtimes {min(times)} to {max(times)} s, deviation {statistics.stdev(times):.3f} s")
    if result.restores_s:
        parts.append(f"median restore {statistics.median(result.restores_s):.1f} s")
    return ", ".join(parts)


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", type=Path, metavar="OTHER_CHECKOUT")
    parser.add_argument("work", nargs="*", default=["episodes", "repetitions", "sweep", "shrink", "nightly"])
    options = parser.parse_args()
    works = [each for work in options.work for each in (_NIGHTLY["topologies"] if work == "nightly" else [work])]
    base, cpus = Path(tempfile.mkdtemp(prefix="throughput-")), queue.SimpleQueue[int]()
    for cpu in os.sched_getaffinity(0):
        cpus.put(cpu)
    print(f"The runs are in {base}", flush=True)
    checkouts = {"other": options.other.absolute(), "own": ROOT}
    with ThreadPoolExecutor(cpus.qsize()) as executor:
        pairs = [
            [executor.submit(measure, work, path, base / f"{work}-{name}", cpus) for name, path in checkouts.items()]
            for work in works
        ]
        for work, pair in zip(works, pairs, strict=True):
            other, own = (future.result() for future in pair)
            print(f"{work}: {own.cpu_s / other.cpu_s:.2f} of the time", flush=True)
            print(f"  here: {describe(own)}\n  other checkout: {describe(other)}", flush=True)


if __name__ == "__main__":
    main()
