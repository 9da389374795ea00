"""Compare the CPU time and the verdicts of the same chaos episodes with those of another checkout.

    .venv/bin/python -m benchmarks.chaos_throughput OTHER_CHECKOUT [TOPOLOGY ...] [--episodes 20] [--length 30s]

The two campaigns run at the same time, each on one CPU. The time is that of the whole CPU, because the guests are not
children of the campaign. So the host must be idle otherwise.
"""

from __future__ import annotations

import argparse
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from benchmarks.cpu_against import busy_s
from benchmarks.headline import ROOT


def measure(checkout: Path, cpu: int, plan: dict[str, Any], folder: Path) -> tuple[float, list[str]]:
    """Run the campaign of ``plan`` from ``checkout`` in ``folder``. Return its CPU seconds, and the verdicts."""
    folder.mkdir()
    (folder / "plan.yaml").write_text(json.dumps(plan))
    command = ["taskset", "-c", str(cpu), sys.executable, "-m", "fenceline.cli", "chaos", "nightly", "plan.yaml"]
    environment, before_s = os.environ | {"PYTHONPATH": str(checkout / "harness")}, busy_s(cpu)
    with (folder / "output.txt").open("w") as output:
        subprocess.run([*command, "--output=campaign"], cwd=folder, env=environment, stdout=output, stderr=output)
    outcomes = sorted(folder.glob("campaign/episodes/*/outcome.json"))
    if len(outcomes) != plan["episodes"]:
        sys.exit(f"only {len(outcomes)} episodes ran: see {folder / 'output.txt'}")
    return busy_s(cpu) - before_s, [json.loads(path.read_text())["verdict"] for path in outcomes]


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", type=Path, metavar="OTHER_CHECKOUT")
    parser.add_argument("topologies", nargs="*", default=["web-iscsi"], metavar="TOPOLOGY")
    parser.add_argument("--episodes", type=int, default=20)
    parser.add_argument("--length", default="30s")
    options = parser.parse_args()
    base, cpus = Path(tempfile.mkdtemp(prefix="throughput-")), sorted(os.sched_getaffinity(0))
    print(f"The campaigns are in {base}", flush=True)
    for topology in options.topologies:
        plan = {"topologies": [topology], "episodes": options.episodes, "length": options.length, "seed": 67}
        plan |= {"driver": "virtual", "guided": False}
        with ThreadPoolExecutor(2) as executor:
            other = executor.submit(measure, options.other.absolute(), cpus[0], plan, base / f"{topology}-other")
            own = executor.submit(measure, ROOT, cpus[-1], plan, base / f"{topology}-own")
            (other_s, other_verdicts), (own_s, own_verdicts) = other.result(), own.result()
        print(
            f"{topology}: {own_s / options.episodes:.1f} s of CPU for each episode, and "
            f"{other_s / options.episodes:.1f} s in the other checkout: {other_s / own_s:.2f} times as many",
            flush=True,
        )
        for number, (theirs, ours) in enumerate(zip(other_verdicts, own_verdicts, strict=True)):
            if {theirs, ours} != {"PASS"}:
                print(f"  episode {number}: {ours}, and {theirs} in the other checkout")


if __name__ == "__main__":
    main()
