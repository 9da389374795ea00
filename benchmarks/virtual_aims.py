"""What whole commands take in virtual time, from their start to the verdict, beside what they are meant to take.

    .venv/bin/python -m benchmarks.virtual_aims [headline site sixteen thirty-two day] [--runs 1] [--seed 1] [-o DIR]

headline    a heartbeat cut on ``web-iscsi``
site        the same with the timings of a real site (features/failover/production.feature)
sixteen     sixteen members, a power cut
thirty-two  twice as many
day         24 hours of that site's cluster, with a fault in each

Without a name the first two. Each keeps to one CPU. What they print, and their run folders, stay in DIR. Exit status 1
if a verdict was not PASS.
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

from benchmarks.sizes import with_members
from fenceline.model.load import dump_topology, load_with_overrides

_FEATURES = Path(__file__).resolve().parents[1] / "features/failover"
_POWER_CUT = """\
Feature: Many members
  Scenario: The node that serves loses its power
    Given the topology "{topology}" is up and "web" is answering
    When the power of the active node is cut
    Then "web" relocates to the standby within 120 seconds
    And nothing was taken over before the fencing
"""
#: One fault in each episode, just before its hour is over.
_HOURLY = {"faults": dict.fromkeys(("power-off", "hang", "panic", "service-kill", "standby"), 1),
           "at_once": 1, "lasts": ["20s", "60s"], "rest": ["3480s", "3540s"], "anchored": 0, "moving": 0.7}
#: The words of a command for Python, of the folder in which it is run and the seed.
Command = Callable[[Path, int], list[str]]


def _scenario(feature: Path, word: str = "") -> Command:
    return lambda folder, seed: ["-m", "pytest", "-q", str(feature), "-k", word, "--fenceline-driver=virtual",
                                 f"--fenceline-seed={seed}", f"--fenceline-runs-dir={folder}/reports/runs"]


def _thirty_two(folder: Path, seed: int) -> list[str]:
    (folder / "many.yaml").write_text(dump_topology(with_members(32)))
    (folder / "many.feature").write_text(_POWER_CUT.format(topology=folder / "many.yaml"))
    return _scenario(folder / "many.feature")(folder, seed)


def _day(folder: Path, seed: int) -> list[str]:
    given = get_gherkin_document(str(_FEATURES / "production.feature"), "utf-8").feature.children[0].scenario.steps[0]
    site = load_with_overrides("web-iscsi", (), yaml.safe_load(given.docstring.content), "the scenario")
    (folder / "site.yaml").write_text(dump_topology(site))
    (folder / "hourly.yaml").write_text(yaml.safe_dump(_HOURLY))
    return ["-m", "fenceline.cli", "chaos", "run", "site.yaml", "--profile=hourly.yaml", "--driver=virtual", "--keep",
            "--for=23h", "--length=1h", f"--seed={seed}"]  # a soak counts from the end of its first episode


#: By name: the command, and the real seconds that it is meant to take; None: it is to come to its end.
AIMS: dict[str, tuple[Command, float | None]] = {
    "headline": (_scenario(_FEATURES / "heartbeat.feature", "triggers_fence"), 25),
    "site": (_scenario(_FEATURES / "production.feature"), 35),
    "sixteen": (_scenario(_FEATURES / "sixteen.feature", "loses_its_power"), 240),
    "sixteen-split": (_scenario(_FEATURES / "sixteen.feature", "two_halves"), 300),
    "sixteen-restart": (_scenario(_FEATURES / "sixteen.feature", "one_after"), 300),
    "thirty-two": (_thirty_two, None),
    "day": (_day, 5400),
}


def measure(command: Command, folder: Path, seed: int) -> float | None:
    """The real seconds that ``command`` takes in ``folder``; None where it fails: its last lines are printed."""
    folder.mkdir(parents=True, exist_ok=True)
    words, log = command(folder, seed), folder / "output.txt"
    begun = time.monotonic()
    with log.open("w") as output:
        done = subprocess.run([sys.executable, *words], cwd=folder, stdout=output, stderr=output, check=False)
    if done.returncode:
        print(log.read_text()[-3000:], file=sys.stderr)
        return None
    return time.monotonic() - begun


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", default=["headline", "site"], metavar="NAME")
    parser.add_argument("--runs", type=int, default=1, metavar="N", help="each with the next seed")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("-o", "--output", type=Path, metavar="DIR")
    options = parser.parse_args()
    if unknown := set(options.names) - set(AIMS):
        parser.error(f"no {', '.join(sorted(unknown))}; there are {', '.join(AIMS)}")
    print(f"{'real s':16}{'least':>9}{'median':>9}{'most':>9}{'aim':>9}", flush=True)
    with tempfile.TemporaryDirectory(prefix="fl-bench-") as scratch:
        base = (options.output or Path(scratch)).absolute()
        for name in options.names:
            command, aim = AIMS[name]
            took = [measure(command, base / f"{name}-{seed}", seed)
                    for seed in range(options.seed, options.seed + options.runs)]
            if None in took:
                return 1
            print(f"{name:16}{min(took):9.1f}{statistics.median(took):9.1f}{max(took):9.1f}{aim or '':>9}", flush=True)
    return 0


if __name__ == "__main__":
    sys.exit(main())
