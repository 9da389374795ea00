"""Compare what a user waits for with another checkout.

    .venv/bin/python -m benchmarks.speed OTHER_CHECKOUT [WORK ...] [-o DIR]

second-try  the README's scenario in virtual time, after an edit. This checkout keeps its cluster.
readme      the README's scenario on the default driver
idle        40 idle simulated seconds on web-iscsi, on one CPU
nightly     the faults that take effect in the nightly plan: 3 minutes on each of 5 topologies drawn by lot, on one CPU
suite       `pytest features/`: once in the other checkout, and here with three seeds. It also lists the downtimes.

The default is all, which takes 110 minutes. The host must be idle, and the guest images must be in the cache. Each run
keeps its result in a folder below DIR, and a later call repeats only those whose folder is missing.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path

import yaml

from benchmarks.cpu_against import busy_s
from benchmarks.headline import ROOT, SCENARIO

SEEDS = (1, 2, 3)
_GIVEN = 'Given the topology "web-iscsi" is up and "web" is answering'
#: The README's scenario. The begin of a further step, which takes no time, shows that the last one has its result.
_EDITED = f"""\
Feature: Second try
  Scenario: Heartbeat cut
    {_GIVEN}
    When the heartbeat network of the active node is cut
    Then the active node is fenced within 20 seconds
    And "web" relocates to the standby within {{}} seconds
    And the file system was never mounted on two nodes
    And the VIP never had two owners
    And nothing was taken over before the fencing
    And the surviving partition has quorum
    But the VIP never had two owners
"""
_IDLE = f"""\
Feature: Idle
  Scenario: Nothing happens
    {_GIVEN}
    When 12 seconds pass
    And 40 seconds pass
    Then "web" was not interrupted
"""
#: The plan gives each topology the same time, so its rate is the mean of theirs.
_NIGHTLY, _NIGHTLY_TOPOLOGIES = {"time": "3min", "triage": 0, "seed": 67, "clusters": 1, "min_decided": 1}, 5


@dataclass(frozen=True)
class Timing:
    """A finished command: its duration, the CPU time of the whole host, and (seconds, text) of each line of output."""

    seconds: float
    cpu_s: float
    status: int
    lines: list[tuple[float, str]]

    def until(self, text: str) -> float:
        """Return the seconds until the first line with ``text``."""
        return next(seconds for seconds, line in self.lines if text in line)


def timed(checkout: Path, folder: Path, arguments: Sequence[str], cpu: int | None = None) -> Timing:
    """Run the Python of ``checkout`` with ``arguments``, unless ``folder`` has the result already."""
    saved = folder / "timing.json"
    if saved.exists():
        return Timing(**json.loads(saved.read_text()))
    folder.mkdir(parents=True, exist_ok=True)
    command = [*([] if cpu is None else ["taskset", "-c", str(cpu)]), sys.executable, *arguments]
    environment = os.environ | {"PYTHONPATH": str(checkout / "harness"), "PYTHONUNBUFFERED": "1"}
    start_s, before_s, lines = time.monotonic(), busy_s(cpu), []
    with (
        (folder / "output.txt").open("w", buffering=1) as output,
        subprocess.Popen(
            command, cwd=checkout, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as process,
    ):
        for line in process.stdout or ():
            lines.append((time.monotonic() - start_s, line))
            output.write(line)
    timing = Timing(time.monotonic() - start_s, busy_s(cpu) - before_s, process.returncode, lines)
    saved.write_text(json.dumps(asdict(timing)))
    return timing


def run_pytest(checkout: Path, folder: Path, seed: int, *arguments: str, cpu: int | None = None) -> Timing:
    """Run pytest in ``checkout``, with its runs in ``folder``."""
    options = ["-c", "pyproject.toml", f"--fenceline-seed={seed}", f"--runs-dir={folder}/runs"]
    timing = timed(checkout, folder, ["-m", "pytest", *options, *arguments], cpu)
    if timing.status:
        print(f"pytest has failed: see {folder}/output.txt")
    return timing


def report(what: str, unit: str, other: Sequence[float], own: Sequence[float]) -> None:
    """Print a row with the medians and their ratio, and then the single figures."""
    theirs, ours = statistics.median(other), statistics.median(own)
    singles = " against ".join(", ".join(f"{value:.1f}" for value in values) for values in (own, other))
    print(f"| {what} | {theirs:.1f} {unit} | {ours:.1f} {unit} | {ours / theirs:.2f} | {singles} |", flush=True)


def second_try(other: Path, folder: Path) -> None:
    """Time an edited scenario."""
    feature, cold, kept = folder / "edited.feature", [], []
    for seed in SEEDS:
        arguments = str(feature), "--driver=virtual"
        feature.write_text(_EDITED.format(30))
        run_pytest(ROOT, folder / f"first-{seed}", seed, *arguments, "--keep-cluster=1min")
        feature.write_text(_EDITED.format(25))
        kept.append(run_pytest(ROOT, folder / f"own-{seed}", seed, *arguments, "--keep-cluster=1ms"))
        cold.append(run_pytest(other, folder / f"other-{seed}", seed, *arguments))
    for what, text in (("the last step's result", "] But the VIP"), ("the verdict", "] verdict ")):
        report(f"a second try, until {what}", "s", *([run.until(text) for run in runs] for runs in (cold, kept)))


def readme(other: Path, folder: Path) -> None:
    """Time the README's scenario."""
    theirs, ours = [], []
    for seed in SEEDS[:2]:
        theirs.append(run_pytest(other, folder / f"other-{seed}", seed, *SCENARIO).seconds)
        ours.append(run_pytest(ROOT, folder / f"own-{seed}", seed, *SCENARIO).seconds)
    report("the README's scenario", "s", theirs, ours)


def _side_by_side(other: Path, measure: Callable[[Path, str, int], float]) -> list[list[float]]:
    """Return ``measure(checkout, name, cpu)`` of both checkouts, which run at the same time."""
    first, second = sorted(os.sched_getaffinity(0))[:2]
    with ThreadPoolExecutor() as executor:
        return [[value] for value in executor.map(measure, (other, ROOT), ("other", "own"), (first, second))]


def idle(other: Path, folder: Path) -> None:
    """Time an idle simulation."""
    (folder / "idle.feature").write_text(_IDLE)

    def milliseconds(checkout: Path, name: str, cpu: int) -> float:
        run = run_pytest(checkout, folder / name, 1, str(folder / "idle.feature"), "--driver=virtual", cpu=cpu)
        return 1000 * (run.until("] Then ") - run.until("] And 40 seconds pass")) / 40

    report("an idle simulated second", "ms", *_side_by_side(other, milliseconds))


def nightly(other: Path, folder: Path) -> None:
    """Count the faults that take effect in a core-hour."""
    shipped = yaml.safe_load((other / "nightly/plan.yaml").read_text())["topologies"]
    topologies = random.Random(SEEDS[0]).sample(shipped, _NIGHTLY_TOPOLOGIES)

    def faults_per_hour(topology: str, checkout: Path, side: str, cpu: int) -> float:
        name, settings = f"{side}-{topology}", _NIGHTLY | {"topologies": [topology]}
        plan, runs = folder / f"{name}.yaml", folder / name / "runs"
        plan.write_text(yaml.safe_dump(yaml.safe_load((checkout / "nightly/plan.yaml").read_text()) | settings))
        baseline = str(checkout / "nightly/baseline.yaml")
        command = ["-m", "fenceline.cli", "chaos", "nightly", str(plan), "--baseline", baseline, "-o", str(runs)]
        cpu_s = timed(checkout, folder / name, command, cpu).cpu_s
        outcomes = [json.loads(path.read_text()) for path in runs.glob("episodes/*/outcome.json")]
        return 3600 * sum(outcome["confirmed"] for outcome in outcomes) / cpu_s

    rates = {topology: _side_by_side(other, partial(faults_per_hour, topology)) for topology in topologies}
    for topology, (theirs, ours) in rates.items():
        report(f"faults that take effect on {topology}", "per core-hour", theirs, ours)
    theirs, ours = ([statistics.mean(rate for (rate,) in side)] for side in zip(*rates.values(), strict=True))
    report("faults that take effect", "per core-hour", theirs, ours)


def downtimes(folder: Path) -> dict[str, str]:
    """Return the verdict and the longest downtime of each scenario that ran in ``folder``."""
    found = {}
    for path in sorted(folder.glob("runs/2*/verdict.json")):
        verdict, origin = json.loads(path.read_text()), json.loads(path.with_name("run.json").read_text())["origin"]
        seconds = max((incident["seconds"] for incident in verdict["incidents"]), default=0.0)
        found[origin.partition("::test_")[2]] = f"{seconds:.1f} s {verdict['verdict']}".removesuffix(" PASS")
    return found


def suite(other: Path, folder: Path) -> None:
    """Time the default suite, and list its downtimes."""
    runs = {f"own-{seed}": run_pytest(ROOT, folder / f"own-{seed}", seed, "features/") for seed in SEEDS}
    own = [run.seconds / 60 for run in runs.values()]
    runs["other"] = run_pytest(other, folder / "other", SEEDS[0], "features/")
    report("pytest features/", "min", [runs["other"].seconds / 60], own)
    columns = {name: downtimes(folder / name) for name in runs}
    print(f"\n| Scenario | {' | '.join(runs)} |\n|{'---|' * (len(runs) + 1)}")
    for scenario in columns["other"]:
        print(f"| {scenario} | {' | '.join(column.get(scenario, '-') for column in columns.values())} |")
    print(f"| busy cores | {' | '.join(f'{run.cpu_s / run.seconds:.2f}' for run in runs.values())} |")


WORK = {"second-try": second_try, "readme": readme, "idle": idle, "nightly": nightly, "suite": suite}


def main() -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("other", type=Path, metavar="OTHER_CHECKOUT")
    parser.add_argument("work", nargs="*", metavar="WORK", default=list(WORK))
    parser.add_argument("-o", "--output", type=Path, metavar="DIR")
    options = parser.parse_args()
    if unknown := set(options.work) - set(WORK):
        parser.error(f"there is no work {min(unknown)}")
    base = (options.output or Path(tempfile.mkdtemp(prefix="speed-"))).absolute()
    print(f"The runs are in {base}\n\n| What | Other | Here | Ratio | Each run |\n|---|---|---|---|---|", flush=True)
    for name in options.work:
        (base / name).mkdir(parents=True, exist_ok=True)
        WORK[name](options.other.absolute(), base / name)


if __name__ == "__main__":
    main()
