"""Turns the Allure results of a session's runs into one result for each scenario, which shows its downtime.

Allure has no field for a measurement that its first page shows. So the figures are part of a result's name, and its
duration, which Allure prints in every list and keeps in the history, is the downtime.

Until the session ends, each run is a result of its own, with the label ``RUN_LABEL`` and its own history id. With a
shared id, Allure would show the last repetition and hide the others as retries.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from allure_commons.model2 import Status
from allure_commons.utils import md5

from fenceline.core.paths import replace_file
from fenceline.core.repetition import OUT_OF_TIME
from fenceline.model.verdict import Verdict
from fenceline.report.allure_files import (
    FIGURES_LABEL,
    GATED_FOLDER,
    RUN_FOLDER,
    RUN_LABEL,
    TITLE_LABEL,
    Result,
    hidden_parameter,
    label_of,
    list_downtimes,
    rank,
    read_results,
    run_folders,
    with_status,
)
from fenceline.report.allure_trend import show_trend
from fenceline.report.attachments import Attachment, save_evidence
from fenceline.report.builds import seconds_text
from fenceline.report.history import Figures
from fenceline.report.overview import Row, overview
from fenceline.report.stats import Duration

#: The parameters that distinguish the runs of one scenario.
REPETITION, POINT = "repetition", "injection point"
#: The worst run of a scenario has its evidence attached. So have this many further runs that did not pass.
_MORE_RUNS_WITH_EVIDENCE = 2


def timing(start_ms: int, downtime: Duration | None) -> dict[str, int]:
    """Return a result's start and stop, so that its duration is ``downtime``.

    Allure cannot mark a lower bound. So that, like no measurement, gets no times, and Allure prints "unknown".
    """
    if downtime is None or not downtime.is_over:
        return {}
    return {"start": start_ms, "stop": start_ms + round(downtime.seconds * 1000)}


def supersede(earlier: dict[Path, Result], history_id: str, start_ms: int | None) -> None:
    """Make sure that none of the ``earlier`` results hides a new one with this id and start.

    Allure shows the result that started last, and the others as its retries. Its versions disagree about results
    without a start, so an earlier result is deleted unless it is certain to become a retry.
    """
    for path, result in earlier.items():
        is_retry = start_ms is not None and result.get("start", start_ms) < start_ms
        if result.get("historyId") == history_id and not is_retry:
            path.unlink(missing_ok=True)


def merge_runs(folder: Path, history: Sequence[Figures]) -> None:
    """Replace the results of single runs in ``folder`` with one for each scenario. Other results stay as they are.

    Args:
        folder: The session's ``--alluredir``.
        history: All recorded runs, including those of the session, oldest first.

    Raises:
        OSError: If a file cannot be written. No run is lost then.
    """
    earlier = read_results(folder)
    runs = {path: earlier.pop(path) for path, result in list(earlier.items()) if label_of(result, RUN_LABEL)}
    if not runs:
        return
    scenarios: dict[str, list[Path]] = defaultdict(list)
    for path in sorted(runs, key=lambda path: runs[path]["start"]):
        scenarios[_history_id(runs[path])].append(path)
    rows = overview(history, only=run_folders(runs.values())).rows
    begun_ms = min(run["start"] for run in runs.values())
    gates = [run for run in runs.values() if run_folders([run], GATED_FOLDER)]
    for history_id, paths in scenarios.items():
        own = [runs[path] for path in paths]
        own = [run for run in own if OUT_OF_TIME not in run.get("statusDetails", {}).get("message", "")] or own
        row = _row_of(own, rows)
        result = _merged(own, row, folder)
        for gate in gates:
            result = _with_gate(result, gate)
        if row:
            _show_figures(result, row)
            result |= timing(begun_ms + rows.index(row), row.downtime)  # Allure sorts by start, so the worst is first
        replace_file(paths[0], json.dumps(result))
        for path in paths[1:]:
            path.unlink()
        supersede(earlier, history_id, result.get("start"))
    list_downtimes(folder)
    show_trend(folder, history)


def _scenario_parameters(run: Result) -> list[dict[str, Any]]:
    """Return the parameters of ``run``, with those that vary between repetitions excluded from the history id."""
    return [
        parameter | {"excluded": True} if parameter["name"] in (REPETITION, POINT) else parameter
        for parameter in run.get("parameters", ())
    ]


def _case_id(run: Result) -> str:
    """It differs from allure-pytest's, under which older histories have run times instead of downtimes."""
    return str(md5("downtime", run["fullName"]))


def _history_id(run: Result) -> str:
    """Return the id for Allure 2. Allure 3 computes its own from the same fields."""
    values = {item["name"]: item.get("value") for item in _scenario_parameters(run) if not item.get("excluded")}
    return str(md5(_case_id(run), json.dumps(values, sort_keys=True)))


def _row_of(runs: list[Result], rows: Sequence[Row]) -> Row | None:
    """Return the row of ``runs``. It is None if a run that passed is not recorded, as that may be the longest."""
    folders = set(map(str, run_folders(runs)))
    own = [row for row in rows if any(run.folder in folders for run in row.latest.runs)]
    recorded = {run.folder for row in own for run in row.latest.runs if run.verdict != Verdict.BROKEN}
    passed = (run for run in runs if run.get("status") == Status.PASSED)
    if not all(recorded & set(map(str, run_folders([run]))) for run in passed):
        return None
    return min(own, key=lambda row: row.downtime is None, default=None)


def _downtime_of(run: Result, row: Row | None) -> Duration | None:
    folders = set(map(str, run_folders([run])))
    return next((figures.failover for figures in row.latest.runs if figures.folder in folders), None) if row else None


def _merged(runs: list[Result], row: Row | None, folder: Path) -> Result:
    """Return the worst of ``runs`` without times. If there are several, each becomes a step, worst first.

    Their evidence is copied into ``folder``.
    """
    runs = sorted(runs, key=lambda run: (rank(run), -(_downtime_of(run, row) or Duration(0.0)).at_most_s))
    worst, *others = runs
    result = {key: value for key, value in worst.items() if key not in ("start", "stop", "titlePath")}
    result |= {"historyId": _history_id(worst), "testCaseId": _case_id(worst)}
    result["parameters"] = [item for item in _scenario_parameters(worst) if item["name"] != RUN_FOLDER]
    result["parameters"] += [hidden_parameter(RUN_FOLDER, run) for run in run_folders(runs)]
    result["labels"] = [label for label in worst["labels"] if label["name"] != RUN_LABEL]
    result["attachments"] = _with_evidence(worst, folder)
    if others:
        result["steps"] = [_as_step(run, _downtime_of(run, row)) for run in runs]
        result["steps"][0] |= {"statusDetails": {}, "attachments": []}  # the result itself has them
        result["links"] = list({link.get("url"): link for run in runs for link in run.get("links", ())}.values())
        for run, step in zip(others[:_MORE_RUNS_WITH_EVIDENCE], result["steps"][1:], strict=False):
            if run.get("status") != Status.PASSED:
                step["attachments"] = _with_evidence(run, folder)
    return with_status(result, worst.get("status", Status.UNKNOWN))


def _with_evidence(run: Result, folder: Path) -> list[Attachment]:
    """Return the attachments of ``run``, after its evidence has been copied into ``folder``."""
    has_passed = run.get("status") == Status.PASSED
    evidence = [each for run_folder in run_folders([run]) for each in save_evidence(run_folder, folder, has_passed)]
    return [*evidence, *run.get("attachments", ())]


def _with_gate(result: Result, gate: Result) -> Result:
    """Return ``result`` with the status of ``gate``, if that is a percentile gate of its scenario and is worse."""
    is_own = set(run_folders([gate], GATED_FOLDER)) <= set(run_folders([result]))
    if not is_own or rank(gate) >= rank(result):
        return result
    details = result.get("statusDetails", {})
    message = "\n".join(filter(None, (details.get("message"), gate["statusDetails"]["message"])))
    return with_status(result, gate["status"]) | {"statusDetails": details | {"message": message}}


def _as_step(run: Result, downtime: Duration | None) -> Result:
    parameters = (item for item in run.get("parameters", ()) if item["name"] in (REPETITION, POINT, "seed"))
    title = ", ".join(f"{item['name']} {item['value']}" for item in parameters)
    kept: Result = {key: run[key] for key in ("status", "statusDetails", "steps", "attachments") if key in run}
    return {"name": f"{title}: {downtime_text(downtime)}", **kept, **timing(run["start"], downtime)}


def downtime_text(downtime: Duration | None) -> str:
    """Format a downtime for the name of a result, such as "down 14.70 s"."""
    return f"down {seconds_text(downtime)}" if downtime else "downtime not measured"


def _show_figures(result: Result, row: Row) -> None:
    parts = [f"down {row.latest.downtime_text}" if row.downtime else downtime_text(None)]
    if row.budget_s:
        parts.append(f"budget {row.cells['Budget']}")
    if row.failed_check:
        parts.append(f"failed: {row.failed_check}")
    # The history does not know of a repetition that failed before its run began.
    if row.change_s is not None and (row.change_s > 0 or result.get("status") == Status.PASSED):
        parts.append(f"change {row.cells['Change']}")
    figures = ", ".join(parts)
    # Unlike the row's title, the result's name has the placeholders of an outline filled in.
    title = result["name"].removesuffix(f" ({row.series.topology})") + f" ({row.context})"
    result["name"] = f"{title}\N{EM SPACE}{figures}"
    result["labels"] += [{"name": FIGURES_LABEL, "value": figures}, {"name": TITLE_LABEL, "value": title}]
