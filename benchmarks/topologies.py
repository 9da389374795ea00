"""Measure each topology's bring-up time and its downtime after three common faults.

    .venv/bin/python -m benchmarks.topologies [--runs 5] [--driver uml] [TOPOLOGY ...]

Each run is a separate pytest process with a new cluster. It kills the service's process, cuts the active node's
heartbeat network, and cuts the active node's power. The cluster recovers between the faults. Topologies alternate, so
that drift in the host's speed affects all of them. Each row shows the median, minimum and maximum in seconds, followed
by any verdicts other than PASS.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import statistics
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.model.load import TOPOLOGY_DIR, TopologyError, load_topology
from fenceline.model.topology import Topology
from fenceline.stacks.capabilities import capabilities_of

BRING_UP = "bring-up"
RELOCATES = '"{service}" relocates to the standby within 60 seconds'
FAULTS = {
    "service kill": 'the process of "{service}" is killed',
    "heartbeat cut": "the heartbeat network of the active node is cut",
    "power-off": "the power of the active node is cut",
}


@dataclass
class Figures:
    """The measurements of one topology, and the counts of verdicts other than PASS."""

    seconds: dict[str, list[float]] = field(default_factory=lambda: defaultdict(list))
    failures: dict[str, Counter[str]] = field(default_factory=lambda: defaultdict(Counter))


def main() -> int:
    """Run the benchmark. The exit status is 2 if a topology is invalid."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("topology", nargs="*", help="default: all shipped topologies")
    parser.add_argument("--runs", type=int, default=5, help="runs per topology (default: 5)")
    parser.add_argument("--driver", default="uml", help="default: uml")
    options = parser.parse_args()
    names = options.topology or sorted(path.stem for path in TOPOLOGY_DIR.glob("*.yaml"))
    try:
        topologies = [load_topology(name) for name in names]
    except TopologyError as error:
        print(error, file=sys.stderr)
        return 2
    results = {topology.name: Figures() for topology in topologies}
    with contextlib.suppress(KeyboardInterrupt):  # still print the results so far
        for number in range(options.runs):
            for topology in topologies:
                print(f"run {number + 1} of {options.runs}: {topology.name} ...", file=sys.stderr, flush=True)
                measure(topology, options.driver, results[topology.name])
    print(f"{'topology':24}" + "".join(f"{name:>31}" for name in (BRING_UP, *FAULTS)))
    for name, figures in results.items():
        print(f"{name:24}" + "".join(f"{format_spread(figures.seconds[figure]):>31}" for figure in (BRING_UP, *FAULTS)))
        for figure, failures in figures.failures.items():
            for failure, count in failures.items():
                print(f"    {figure}, {count} of {options.runs}: {failure}")
    return 0


def format_spread(values: list[float]) -> str:
    """Format seconds as ``median (min to max), n=count``, or as a dash if there are no values."""
    if not values:
        return "-"
    return f"{statistics.median(values):.1f} ({min(values):.1f} to {max(values):.1f}), n={len(values)}"


def faults_of(topology: Topology) -> dict[str, str]:
    """Return the step texts of the faults that ``topology`` can handle, by name."""
    service = topology.services[measured_service(topology)]
    # For a service that runs on all nodes, measure how long the survivor freezes after a node loss.
    on_all = service.active == "all"
    faults = dict(FAULTS)
    if on_all or service.daemon is None:
        del faults["service kill"]
    if topology.fencing.method == "none":  # both nodes would run the service, or nothing would happen
        del faults["heartbeat cut"]
    return {
        name: fault.replace("the active node", "the second node") if on_all else fault for name, fault in faults.items()
    }


def precondition_step(topology: Topology, fault: str) -> str:
    """Return the step that declares an expected outage, or an empty string."""
    if fault == "service kill" and topology.stack.kind == "heartbeat":
        return '    And an outage of "{service}" is expected: haresources has no monitor\n'
    return ""


def measured_service(topology: Topology) -> str:
    """Return the service to measure: the first one with an application."""
    services = topology.services
    return next((name for name, service in services.items() if service.daemon), next(iter(services)))


def result_step(topology: Topology, fault: str) -> str:
    """Return the step text for the expected result of ``fault``. Heartbeat does not restart a killed service."""
    if topology.services[measured_service(topology)].active == "all":
        # The cluster may not notice the loss before the node is fenced.
        return (
            "the second node is fenced within 60 seconds\n"
            '    And "{service}" is written through the first node again within 60 seconds'
        )
    if fault == "service kill" and "restart" in capabilities_of(topology):
        return '"{service}" is restarted in place on the active node within 60 seconds'
    if fault == "service kill" and topology.stack.kind == "heartbeat":
        return '"{service}" does not answer for 5 seconds'
    service = next(iter(topology.services))
    return RELOCATES if f"failover {service}" in capabilities_of(topology) else '"{service}" answers within 60 seconds'


def measure(topology: Topology, driver: str, figures: Figures) -> None:
    """Run the scenarios once and add the measurements to ``figures``."""
    service = measured_service(topology)
    scenarios = [
        f'  Scenario: {name}\n    Given the topology "{topology.name}" is up and "{service}" is answering\n'
        f"{precondition_step(topology, name)}    When {fault}\n    Then {result_step(topology, name)}\n".format(
            service=service
        )
        for name, fault in faults_of(topology).items()
    ]
    with tempfile.TemporaryDirectory(prefix="fl-bench-") as scratch:
        feature = Path(scratch, "figures.feature")
        feature.write_text("Feature: Figures\n\n" + "\n".join(scenarios))
        process = subprocess.run(
            [
                sys.executable,
                "-m",
                "pytest",
                "-q",
                f"--fenceline-driver={driver}",
                f"--fenceline-runs-dir={scratch}/runs",
                str(feature),
            ],
            cwd=scratch,
            capture_output=True,
            text=True,
            check=False,
        )
        verdict_files = sorted(Path(scratch, "runs").glob("*/verdict.json"))
        if not verdict_files:
            print(process.stdout[-3000:], process.stderr[-3000:], sep="\n", file=sys.stderr)
            figures.failures[BRING_UP]["no run produced a verdict"] += 1
        for verdict_file in verdict_files:
            _add_run_figures(verdict_file.parent, figures)


def _add_run_figures(folder: Path, figures: Figures) -> None:
    name = json.loads((folder / "run.json").read_text())["scenario"]
    judgement = json.loads((folder / "verdict.json").read_text())
    if judgement["verdict"] != "PASS":
        figures.failures[name][f"{judgement['verdict']}: {judgement['reason']}"] += 1
    failovers = [incident for incident in judgement["incidents"] if not incident["healing"]]
    if failovers:
        figures.seconds[name].append(max(incident["seconds"] for incident in failovers))
    if any(incident["end_ns"] is None for incident in failovers):
        figures.failures[name]["the service did not come back, so the figures are lower bounds"] += 1
    events = [json.loads(line) for line in (folder / "events.jsonl").read_text().splitlines()]
    replies = [event for event in events if event["kind"] == "reply"]
    if replies and not replies[0]["data"]["ok"]:  # otherwise the cluster was reused
        booted = next(event["t_ns"] for event in events if event["kind"] == "power.on")
        answered = next((event["t_ns"] for event in replies if event["data"]["ok"]), None)
        if answered is not None:
            figures.seconds[BRING_UP].append((answered - booted) / 1e9)


if __name__ == "__main__":
    sys.exit(main())
