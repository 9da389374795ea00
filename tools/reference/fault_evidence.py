"""The project's record of how each fault was confirmed in actual runs, which the fault reference quotes.

``python -m tools.reference.fault_evidence reports/runs [MORE...]`` updates ``tests/faults/evidence.json`` in a
source checkout. The record has one example for each fault and driver, from the latest run that confirmed the fault.
It has no evidence of healing, because many faults are healed only after the scenario has ended.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Iterable
from pathlib import Path
from typing import Any

FILE = Path(__file__).resolve().parents[2] / "tests" / "faults" / "evidence.json"

#: Examples by "FAULT DRIVER". Each has the keys params, evidence, kernel, begun (the run's start) and scenario.
Examples = dict[str, dict[str, Any]]


def load() -> Examples:
    """Return the recorded examples. There are none outside a source checkout."""
    return json.loads(FILE.read_text()) if FILE.exists() else {}


def examples_in_run(folder: Path) -> Examples:
    """Return the examples in a run folder. There are none if the run had no machines or cannot be read."""
    try:
        run_info = json.loads((folder / "run.json").read_text())
        lines = (folder / "events.jsonl").read_text().splitlines()
    except (OSError, ValueError):
        return {}
    versions = run_info.get("versions") or {}
    driver = run_info.get("driver_used")
    if not driver:
        return {}
    begin_by_id: dict[Any, dict] = {}
    examples: Examples = {}
    for line in lines:
        if '"fault.' not in line:
            continue
        try:
            event = json.loads(line)
        except ValueError:  # the last line of a killed run may be truncated
            continue
        data = event["data"]
        if event["kind"] == "fault.begin":
            begin_by_id[data["id"]] = data
        elif event["kind"] == "fault.confirmed":
            begin = begin_by_id[data["id"]]
            examples[f"{begin['fault']} {driver}"] = {
                "params": begin["params"],
                "evidence": data["evidence"],
                "kernel": versions.get("kernel", ""),
                "begun": run_info["begun"],
                "scenario": run_info["scenario"],
            }
    return examples


def gather(folders: Iterable[Path]) -> Examples:
    """Return the latest examples from the record and from ``folders``, each of which contains run folders."""
    latest = load()
    for parent in folders:
        for folder in sorted(parent.iterdir()):
            for key, example in examples_in_run(folder).items():
                if key not in latest or latest[key]["begun"] <= example["begun"]:
                    latest[key] = example
    return dict(sorted(latest.items()))


def format_evidence(evidence: Any) -> str:
    """Return evidence as one line, such as ``waited_s 0.4, sessions FAILED``."""
    if isinstance(evidence, dict):
        return ", ".join(f"{key} {format_evidence(value)}" for key, value in evidence.items())
    if isinstance(evidence, list):
        return "/".join(format_evidence(value) for value in evidence) or "none"
    return " ".join(str(evidence).split())[:120]


def main() -> int:
    """Update the record from the folders on the command line."""
    text = json.dumps(gather(Path(folder) for folder in sys.argv[1:]), indent=1, ensure_ascii=False)
    FILE.write_text(text + "\n")
    return 0


if __name__ == "__main__":
    sys.exit(main())
