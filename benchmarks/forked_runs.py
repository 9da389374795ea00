"""Check that a run from a template has the same event log and traffic as an uninterrupted run from cold.

    .venv/bin/python -m benchmarks.forked_runs [TOPOLOGY ...] [--node 0] [--jobs 2] [--results FILE]

Each topology gets five schedules. Two are generated, and start from the formed cluster. The others add a panic, a
hang or a reboot to the second one, and start from a copy of a copy in the middle of it. The added fault
hits the member with the index --node, and is skipped if that is down; the column power_off shows what happened. The
results are appended to FILE, and those that are in it already are not run again. The exit status is 1 if runs differ.
"""

from __future__ import annotations

import argparse
import csv
import json
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor, as_completed
from pathlib import Path
from typing import Any

from benchmarks.determinism import first_difference
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.local_runner import episode_runner
from fenceline.chaos.profile import load_profile
from fenceline.chaos.schedule import Action, Schedule
from fenceline.core.code_hash import code_key
from fenceline.core.project import current_project
from fenceline.model.load import load_topology

#: All stacks and all kinds of storage.
TOPOLOGIES = (
    "web-iscsi-sbd",
    "pgsql-patroni",
    "ledger-drbd",
    "web-nfs-heartbeat",
    "redis-sentinel",
    "gfs2-iscsi",
    "mysql-drbd-heartbeat",
    "web-iscsi",
    "ha-nfs",
    "haproxy-keepalived",
)
#: The guest's watchdog resets a node on which this daemon hangs.
WATCHED_DAEMONS = {"web-iscsi-sbd": "sbd", "pgsql-patroni": "patroni"}
BOOT_SEED, LENGTH_S = 67, 16.0


def schedules(name: str, index: int) -> list[Schedule]:
    """Return the five schedules for the topology ``name``."""
    topology = load_topology(name)
    generator = ScheduleGenerator(topology, load_profile("everything", ()), title="everything")
    first, second = (generator.generate(seed, LENGTH_S, "virtual").booted_with(BOOT_SEED) for seed in (1, 2))
    base, node = second.model_copy(update={"full_length": True, "length": 10.0}), topology.cluster_nodes[index]
    daemon = WATCHED_DAEMONS.get(name)
    hang = {"fault": "daemon-hang", "with": {"node": node, "daemon": daemon}} if daemon else {}
    additions = (
        {"fault": "panic", "with": {"node": node}, "at": 4.5},
        {"fault": "hang", "with": {"node": node}, "at": 6.5} | hang,
        {"fault": "reboot", "with": {"node": node}, "at": 7.5},
    )
    return [first, base, *(base.with_actions([*base.actions, Action.model_validate(each)]) for each in additions)]


def run_all(name: str, index: int, uses_templates: bool, folder: Path) -> list[Path]:
    """Run the schedules of the topology ``name``, and return their run folders."""
    with episode_runner(folder, current_project(), "virtual", None, None, lambda line: None) as runner:
        runner.uses_templates, runner.writes_viewer_on_pass = uses_templates, False
        return [Path(runner.run(schedule, "forked_runs").folder) for schedule in schedules(name, index)]


def compare(name: str, index: int, base: Path) -> list[dict[str, Any]]:
    """Return a row of the results for each schedule of the topology ``name``."""
    forked_runs, cold_runs = (
        run_all(name, index, is_forked, base / f"{name}-{is_forked}") for is_forked in (True, False)
    )
    rows = []
    for schedule, forked, cold in zip(schedules(name, index), forked_runs, cold_runs, strict=True):
        facts, cold_facts = (json.loads((run / "run.json").read_text()) for run in (forked, cold))
        events = [json.loads(line) for line in (forked / "events.jsonl").read_text().splitlines()]
        if difference := first_difference(forked, cold):
            print(f"{forked} differs from {cold} at {difference}", flush=True)
        rows.append(
            {
                "topology": name,
                "node": index,
                "faults": " ".join(action.fault for action in schedule.actions),
                "power_off": " ".join(sorted({each["data"]["why"] for each in events if each["kind"] == "power.off"})),
                "verdict": json.loads((forked / "verdict.json").read_text())["verdict"],
                "events": len(events),
                "bursts": facts["bursts"],
                "code": code_key(),
                "equal": facts.get("forked", False) and not difference and facts["traffic"] == cold_facts["traffic"],
            }
        )
    return rows


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("topologies", nargs="*", default=TOPOLOGIES, metavar="TOPOLOGY")
    parser.add_argument("--node", type=int, default=0)
    parser.add_argument("--jobs", type=int, default=2)
    parser.add_argument("--results", type=Path, default=Path(__file__).with_suffix(".csv"), metavar="FILE")
    options = parser.parse_args()
    rows = list(csv.DictReader(options.results.read_text().splitlines())) if options.results.exists() else []
    base = Path(tempfile.mkdtemp(prefix="forked-runs-"))
    print(f"The runs are in {base}", flush=True)
    with ProcessPoolExecutor(options.jobs) as executor:
        done = {row["topology"] for row in rows if int(row["node"]) == options.node}
        missing = [name for name in options.topologies if name not in done]
        for future in as_completed([executor.submit(compare, name, options.node, base) for name in missing]):
            for row in future.result():
                print(", ".join(f"{key} {value}" for key, value in row.items()), flush=True)
                rows.append(row)
            with options.results.open("w", newline="") as file:
                writer = csv.DictWriter(file, list(rows[0]), lineterminator="\n")
                writer.writeheader()
                writer.writerows(rows)
    equal_count = sum(str(row["equal"]) == "True" for row in rows)
    print(f"{equal_count} of {len(rows)} runs are equal")
    return int(equal_count < len(rows))


if __name__ == "__main__":
    sys.exit(main())
