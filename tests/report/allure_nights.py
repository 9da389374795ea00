"""Allure results for the simulated nights. ``python -m tests.report.allure_nights FOLDER`` writes their report."""

from __future__ import annotations

import json
import sys
import uuid
from datetime import datetime
from pathlib import Path

from fenceline.report import history
from fenceline.report.allure_bridge import environment
from fenceline.report.allure_files import RUN_FOLDER, RUN_LABEL, hidden_parameter
from fenceline.report.allure_html import allure_html
from fenceline.report.allure_metadata import write_metadata
from fenceline.report.allure_results import REPETITION, merge_runs
from tests.report.nights import NIGHTS, make_night

RUN_TIME_MS = 59_000


def write_run(results: Path, run: Path, status: str = "passed", repetition: int | None = None) -> None:
    """Write the result that the bridge leaves for the run in the folder ``run``."""
    facts = json.loads((run / "run.json").read_text())
    start_ms = round(datetime.fromisoformat(facts["begun"]).timestamp() * 1000)
    labels = {RUN_LABEL: "scenario", "suite": "failover", "feature": "Failover", "story": facts["scenario"]}
    result = {
        "uuid": str(uuid.uuid4()),
        "name": facts["scenario"],
        "fullName": facts["origin"],
        "titlePath": ["features", "failover.feature"],
        "status": status,
        "start": start_ms,
        "stop": start_ms + RUN_TIME_MS,
        "labels": [{"name": name, "value": value} for name, value in labels.items()],
        "parameters": [hidden_parameter(RUN_FOLDER, run)],
    }
    if repetition:
        result["parameters"].append({"name": REPETITION, "value": str(repetition)})
    results.mkdir(exist_ok=True)
    (results / f"{result['uuid']}-result.json").write_text(json.dumps(result))


def night_results(base: Path, night: int) -> Path:
    """Add the runs of ``night`` to those in ``base``/runs, and return a new folder with their Allure results."""
    results, runs = base / f"results-{night}", make_night(base / "runs", night)
    for run in runs:
        write_run(results, run)
    with history.opened(base / history.NAME) as db:
        history.record_new_runs(db, base / "runs")
        merge_runs(results, history.runs(db))
    write_metadata(results, environment(runs, 100 + night), {"JENKINS_URL": "", "BUILD_NUMBER": str(100 + night)})
    return results


if __name__ == "__main__":
    folder = Path(sys.argv[1]).resolve()
    for number in range(1, NIGHTS + 1):
        allure_html(night_results(folder, number), folder / "allure.html", folder / "history.html")
