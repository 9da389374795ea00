"""Measure commands in virtual time from start to verdict, and compare them with their targets.

    .venv/bin/python -m benchmarks.virtual_targets [headline site sixteen thirty-two day] [--runs 1] [--seed 1] [-o DIR]

    headline         a heartbeat cut on ``web-iscsi``
    site             the same with production timings (features/failover/production.feature)
    sixteen          a power cut with sixteen members
    sixteen-split    a partition of sixteen members
    sixteen-restart  a rolling restart of sixteen members
    thirty-two       a power cut with thirty-two members
    day              24 hours with production timings and one fault per hour

The default is the first two. Each uses one CPU. Output and run folders stay in DIR. The exit status is 1 if a verdict
was not PASS.
"""

from __future__ import annotations

import argparse
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

import yaml
from pytest_bdd.gherkin_parser import get_gherkin_document

from benchmarks.cluster_sizes import with_members
from fenceline.model.load import dump_topology, load_with_overrides

_FEATURES = Path(__file__).resolve().parents[1] / "features/failover"
_POWER_CUT = """\
Feature: Many members
  Scenario: The service fails over when the active node loses power
    Given the topology "{topology}" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 120 seconds
    And nothing was taken over before the fencing
"""
#: One fault per episode, shortly before the end of its hour.
_HOURLY_PROFILE = {
    "faults": dict.fromkeys(("power-off", "hang", "panic", "service-kill", "standby"), 1),
    "max_active": 1,
    "duration": ["20s", "60s"],
    "interval": ["3480s", "3540s"],
    "share_during_failover": 0,
    "share_on_active_node": 0.7,
}
#: Returns the Python interpreter's arguments, given the working folder and the seed.
Command = Callable[[Path, int], list[str]]


def _scenario(feature: Path, keyword: str = "") -> Command:
    return lambda folder, seed: [
        "-m",
        "pytest",
        "-q",
        str(feature),
        "-k",
        keyword,
        "--fenceline-driver=virtual",
        f"--fenceline-seed={seed}",
        f"--fenceline-runs-dir={folder}/reports/runs",
    ]


def _thirty_two(folder: Path, seed: int) -> list[str]:
    (folder / "many.yaml").write_text(dump_topology(with_members(32)))
    (folder / "many.feature").write_text(_POWER_CUT.format(topology=folder / "many.yaml"))
    return _scenario(folder / "many.feature")(folder, seed)


def _day(folder: Path, seed: int) -> list[str]:
    """Return the arguments for a soak test, with the timings from the first step of production.feature."""
    given = get_gherkin_document(str(_FEATURES / "production.feature"), "utf-8").feature.children[0].scenario.steps[0]
    site = load_with_overrides("web-iscsi", (), yaml.safe_load(given.docstring.content), "the scenario")
    (folder / "site.yaml").write_text(dump_topology(site))
    (folder / "hourly.yaml").write_text(yaml.safe_dump(_HOURLY_PROFILE))
    return [
        "-m",
        "fenceline.cli",
        "chaos",
        "run",
        "site.yaml",
        "--profile=hourly.yaml",
        "--driver=virtual",
        "--keep",
        "--for=23h",
        "--length=1h",
        f"--seed={seed}",
    ]  # a soak counts from the end of its first episode


#: The command and its target in real seconds, by name. None means that it only has to finish.
TARGETS: dict[str, tuple[Command, float | None]] = {
    "headline": (_scenario(_FEATURES / "heartbeat.feature", "triggers_fence"), 25),
    "site": (_scenario(_FEATURES / "production.feature"), 35),
    "sixteen": (_scenario(_FEATURES / "sixteen.feature", "loses_power"), 240),
    "sixteen-split": (_scenario(_FEATURES / "sixteen.feature", "even_split"), 300),
    "sixteen-restart": (_scenario(_FEATURES / "sixteen.feature", "one_node_at_a_time"), 300),
    "thirty-two": (_thirty_two, None),
    "day": (_day, 5400),
}


def measure(command: Command, folder: Path, seed: int) -> float | None:
    """Return the real seconds that ``command`` takes. If it fails, print its last output and return None."""
    folder.mkdir(parents=True, exist_ok=True)
    arguments, log = command(folder, seed), folder / "output.txt"
    start = time.monotonic()
    with log.open("w") as output:
        process = subprocess.run([sys.executable, *arguments], cwd=folder, stdout=output, stderr=output, check=False)
    if process.returncode:
        print(log.read_text()[-3000:], file=sys.stderr)
        return None
    return time.monotonic() - start


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", default=["headline", "site"], metavar="NAME")
    parser.add_argument("--runs", type=int, default=1, metavar="N", help="each run uses the next seed")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("-o", "--output", type=Path, metavar="DIR")
    options = parser.parse_args()
    if unknown := set(options.names) - set(TARGETS):
        parser.error(f"unknown name: {', '.join(sorted(unknown))}; choose from {', '.join(TARGETS)}")
    print(f"{'real s':16}{'min':>9}{'median':>9}{'max':>9}{'target':>9}", flush=True)
    with tempfile.TemporaryDirectory(prefix="fl-bench-") as scratch:
        base = (options.output or Path(scratch)).absolute()
        for name in options.names:
            command, target_s = TARGETS[name]
            durations = [
                measure(command, base / f"{name}-{seed}", seed)
                for seed in range(options.seed, options.seed + options.runs)
            ]
            if None in durations:
                return 1
            print(
                f"{name:16}{min(durations):9.1f}{statistics.median(durations):9.1f}"
                f"{max(durations):9.1f}{target_s or '':>9}",
                flush=True,
            )
    return 0


if __name__ == "__main__":
    sys.exit(main())
