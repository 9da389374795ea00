"""Compare the verdicts of the drivers on the scenarios in benchmarks/parity.csv.

    .venv/bin/python -m benchmarks.parity --driver libvirt [--jobs 3] [--again] [TEXT ...]
    .venv/bin/python -m benchmarks.parity --record RUNS_DIR

The list has the main failover of each topology with up to five machines, each fault once, and seeded defects with
their controls. A call runs the scenarios that have no result on the driver yet, so it can be interrupted and continued.
Results go into the list and into docs/reference/driver-parity.md. Without KVM, all of libvirt's take many hours.
"""

from __future__ import annotations

import argparse
import contextlib
import csv
import json
import subprocess
import sys
import tempfile
from pathlib import Path

from fenceline.judge.verdict import load_run
from fenceline.model.event import Declaration, is_event
from fenceline.model.run_folder import read_run_facts
from fenceline.model.verdict import time_scale_text

ROOT = Path(__file__).resolve().parents[1]
LIST = ROOT / "benchmarks/parity.csv"
PAGE = ROOT / "docs/reference/driver-parity.md"
DRIVERS = ("virtual", "libvirt")
SECTIONS = {"topology": "Topologies", "fault": "Faults", "defect": "Seeded defects and their controls"}
#: One scenario: its "section", what it "covers", its pytest id "test", and for each driver the result or "".
Row = dict[str, str]
_INTRODUCTION = """\
# Verdicts by driver

`python -m benchmarks.parity` generates this page. Each cell is the latest run of a scenario on a driver. A seeded
defect passes if the invariants in brackets are violated, as its scenario expects. Violations that a scenario only
allows depend on timing, and are left out. The `libvirt` runs used QEMU's emulation with a
[time scale](../how-to/kvm.md#without-kvm), not KVM.
"""


def main() -> int:
    """Run the scenarios or record their results. The exit status is 1 if two drivers disagree."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("text", nargs="*", help="only the rows that contain one of these texts, such as topology")
    action = parser.add_mutually_exclusive_group(required=True)
    action.add_argument("--driver", choices=DRIVERS, help="run the scenarios on this driver")
    action.add_argument("--record", type=Path, metavar="RUNS_DIR", help="take the results from these run folders")
    parser.add_argument("--jobs", type=int, default=1, help="clusters at a time (default: 1)")
    parser.add_argument("--again", action="store_true", help="also run the scenarios that have a result")
    options = parser.parse_args()
    runs = options.record or run_scenarios(options)
    rows = read_rows()
    record(rows, runs)
    write_rows(rows)
    PAGE.write_text(page(rows))
    print(summary(rows))
    return int(any(map(differs, rows)))


def run_scenarios(options: argparse.Namespace) -> Path:
    """Run the selected scenarios until they end or the user interrupts them. Return the folder with their runs."""
    tests = dict.fromkeys(
        row["test"]
        for row in read_rows()
        if (options.again or not row[options.driver])
        and (not options.text or any(text in " ".join(row.values()) for text in options.text))
    )
    (ROOT / "reports").mkdir(exist_ok=True)
    runs = Path(tempfile.mkdtemp(prefix="parity-", dir=ROOT / "reports")) / "runs"
    if tests:
        jobs = ["-n", str(options.jobs), "--maxschedchunk=1"] if options.jobs > 1 else []
        command = [sys.executable, "-m", "pytest", "-q", f"--driver={options.driver}", f"--runs-dir={runs}", *jobs]
        with subprocess.Popen([*command, *tests], cwd=ROOT) as pytest:
            with contextlib.suppress(KeyboardInterrupt):
                pytest.wait()
            pytest.wait()  # after Ctrl-C it still removes its machines
    return runs


def read_rows() -> list[Row]:
    """Return the scenarios and their results."""
    with LIST.open(newline="") as file:
        return list(csv.DictReader(file))


def write_rows(rows: list[Row]) -> None:
    """Replace the list with ``rows``."""
    with LIST.open("w", newline="") as file:
        writer = csv.DictWriter(file, list(rows[0]), lineterminator="\n")
        writer.writeheader()
        writer.writerows(rows)


def record(rows: list[Row], runs: Path) -> None:
    """Enter the result of each finished run in the folder ``runs`` into ``rows``. The latest run counts."""
    for path in sorted(runs.glob("2*/verdict.json")):
        facts, verdict = read_run_facts(path.parent), json.loads(path.read_text())
        driver = facts.get("driver_used") or facts["driver"]
        optional = {event.invariant for event in load_run(path.parent)[0] if is_event(Declaration, always=False)(event)}
        violated = sorted(
            result["check"]
            for result in verdict["results"]
            if result["verdict"] == "FAIL" or (result["is_expected_violation"] and result["check"] not in optional)
        )
        result = verdict["verdict"] + (f" ({', '.join(violated)})" if violated else "")
        for row in rows:
            if row["test"] == facts["origin"] and driver in DRIVERS:
                row[driver] = result + time_scale_text(facts.get("time_scale", 1))


def is_compared(row: Row) -> bool:
    """Return whether the scenario has a result on every driver."""
    return all(row[driver] for driver in DRIVERS)


def differs(row: Row) -> bool:
    """Return whether the drivers gave different verdicts, or found different invariants violated."""
    return is_compared(row) and len({row[driver].partition(" at time scale")[0] for driver in DRIVERS}) > 1


def summary(rows: list[Row]) -> str:
    """Count the scenarios of ``rows`` that were compared, and those that differ."""
    return f"{sum(map(is_compared, rows))} of {len(rows)} ran on both drivers, and {sum(map(differs, rows))} differ."


def page(rows: list[Row]) -> str:
    """Return the page for the documentation."""
    lines = [_INTRODUCTION]
    for section, title in SECTIONS.items():
        selected = [row for row in rows if row["section"] == section]
        lines += [f"## {title}\n", f"{summary(selected)}\n", f"| Covers | Scenario | {' | '.join(DRIVERS)} |"]
        lines.append("|---" * (2 + len(DRIVERS)) + "|")
        for row in selected:
            emphasis = "**" if differs(row) else ""
            results = " | ".join(f"{emphasis}{row[driver] or 'not run'}{emphasis}" for driver in DRIVERS)
            lines.append(f"| {row['covers']} | `{row['test'].partition('::test_')[2]}` | {results} |")
        lines.append("")
    return "\n".join(lines)


if __name__ == "__main__":
    sys.exit(main())
