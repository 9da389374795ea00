"""Turns the Allure results of a session's runs into one result for each scenario, which shows its downtime.

Allure has no field for a measurement that its first page shows. So the figures are part of a result's name, and its
duration, which Allure prints in every list and keeps in the history, is the downtime.

Until the session ends, each run is a result of its own, with the label ``RUN_LABEL`` and its own history id. With a
shared id, Allure would show the last repetition and hide the others as retries.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from allure_commons.model2 import Status
from allure_commons.types import LabelType
from allure_commons.utils import md5

from fenceline.core.paths import replace_file
from fenceline.core.repetition import OUT_OF_TIME
from fenceline.model.verdict import Verdict
from fenceline.report.allure_metadata import SLOWER_TAG, write_downtimes
from fenceline.report.history import Figures
from fenceline.report.overview import Row, overview, seconds_text
from fenceline.report.stats import Duration

#: The content of a file ``*-result.json``: https://allurereport.org/docs/how-it-works-test-result-file/
Result = dict[str, Any]

RUN_LABEL = "fenceline run"
#: The parameters that distinguish the runs of one scenario.
REPETITION, POINT = "repetition", "injection point"
_FIGURES_LABEL, _TITLE_LABEL = "downtime", "scenario"
_WORST_FIRST = (Status.FAILED, Status.BROKEN, Status.UNKNOWN, Status.SKIPPED, Status.PASSED)
_SUITE_LABELS = (LabelType.PARENT_SUITE, LabelType.SUITE, LabelType.SUB_SUITE)


def read_results(folder: Path) -> dict[Path, Result]:
    """Return the results in ``folder`` by file. Unreadable ones are left for Allure to report."""
    results = {}
    for path in sorted(folder.glob("*-result.json")):
        with suppress(OSError, ValueError):
            if isinstance(result := json.loads(path.read_bytes()), dict):
                results[path] = result
    return results


def run_folders(results: Iterable[Result]) -> list[Path]:
    """Return the run folders that ``results`` link to."""
    urls = (urlsplit(link.get("url", "")) for result in results for link in result.get("links", ()))
    targets = (Path(unquote(url.path)) for url in urls if url.scheme == "file")
    return [target if target.is_dir() else target.parent for target in targets]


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
    runs = {path: earlier.pop(path) for path, result in list(earlier.items()) if _label(result, RUN_LABEL)}
    if not runs:
        return
    scenarios: dict[str, list[Path]] = defaultdict(list)
    for path in sorted(runs, key=lambda path: runs[path]["start"]):
        scenarios[_history_id(runs[path])].append(path)
    rows = overview(history, only=run_folders(runs.values())).rows
    begun_ms = min(run["start"] for run in runs.values())
    for history_id, paths in scenarios.items():
        own = [runs[path] for path in paths]
        own = [run for run in own if OUT_OF_TIME not in run.get("statusDetails", {}).get("message", "")] or own
        row = _row_of(own, rows)
        result = _merged(own, row)
        if row:
            _show_figures(result, row)
            result |= timing(begun_ms + rows.index(row), row.downtime)  # Allure sorts by start, so the worst is first
        replace_file(paths[0], json.dumps(result))
        for path in paths[1:]:
            path.unlink()
        supersede(earlier, history_id, result.get("start"))
    write_downtimes(folder, _downtimes(read_results(folder).values()))


def _label(result: Result, name: str) -> str:
    return next((label.get("value", "") for label in result.get("labels", ()) if label.get("name") == name), "")


def _rank(result: Result) -> int:
    return _WORST_FIRST.index(result.get("status", Status.UNKNOWN))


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


def _merged(runs: list[Result], row: Row | None) -> Result:
    """Return the worst of ``runs`` without times. If there are several, each becomes a step, worst first."""
    runs = sorted(runs, key=lambda run: (_rank(run), -(_downtime_of(run, row) or Duration(0.0)).at_most_s))
    worst = runs[0]
    result = {key: value for key, value in worst.items() if key not in ("start", "stop", "titlePath")}
    result |= {"historyId": _history_id(worst), "testCaseId": _case_id(worst)}
    result["parameters"] = _scenario_parameters(worst)
    # Allure 3 lists groups first, and folds those without a failure. So the scenarios that passed are in no group.
    result["labels"] = [label for label in worst["labels"] if label["name"] not in (RUN_LABEL, *_SUITE_LABELS)]
    if worst.get("status") != Status.PASSED:
        group = "skipped" if worst.get("status") == Status.SKIPPED else "did not pass"
        result["labels"].append({"name": LabelType.PARENT_SUITE, "value": group})
    if len(runs) > 1:
        result["steps"] = [_as_step(run, _downtime_of(run, row)) for run in runs]
        result["links"] = list({link.get("url"): link for run in runs for link in run.get("links", ())}.values())
        result["attachments"] = []
    return result


def _as_step(run: Result, downtime: Duration | None) -> Result:
    parameters = (item for item in run.get("parameters", ()) if item["name"] in (REPETITION, POINT, "seed"))
    title = ", ".join(f"{item['name']} {item['value']}" for item in parameters)
    kept: Result = {key: run[key] for key in ("status", "statusDetails", "steps", "attachments") if key in run}
    return {"name": f"{title}: {downtime_text(downtime)}", **kept, **timing(run["start"], downtime)}


def downtime_text(downtime: Duration | None) -> str:
    """Format a downtime for the name of a result, such as "down 14.70 s"."""
    return f"down {seconds_text(downtime)}" if downtime else "downtime not measured"


def _show_figures(result: Result, row: Row) -> None:
    parts = [downtime_text(row.downtime)]
    if row.budget_s:
        parts.append(f"budget {row.cells['Budget']}")
    if row.failed_check:
        parts.append(f"failed: {row.failed_check}")
    # The history does not know of a repetition that failed before its run began.
    if row.change_s is not None and (row.change_s > 0 or result.get("status") == Status.PASSED):
        parts.append(f"change {row.cells['Change']}")
    if row.regression:
        parts.append(f"▲\N{NO-BREAK SPACE}SLOWER since {row.regression.since}, was {row.regression.before_s:.2f} s")
        details = result.setdefault("statusDetails", {})
        details["message"] = f"{row.regression}\n{details.get('message') or SLOWER_TAG}"
    figures = ", ".join(parts)
    # Unlike the row's title, the result's name has the placeholders of an outline filled in.
    title = result["name"].removesuffix(f" ({row.series.topology})") + f" ({row.context})"
    result["name"] = f"{figures}\N{EM SPACE}{title}"
    result["labels"] += [{"name": _FIGURES_LABEL, "value": figures}, {"name": _TITLE_LABEL, "value": title}]


def _downtimes(results: Iterable[Result]) -> list[tuple[str, str]]:
    """Return (title, figures) for the latest result of each scenario, worst first."""
    by_start = sorted(results, key=lambda result: result.get("start", 0))
    latest = {result["historyId"]: result for result in by_start if _label(result, _FIGURES_LABEL)}
    lines = []
    for result in sorted(latest.values(), key=lambda result: (_rank(result), result.get("start", 0))):
        status = result.get("status", Status.UNKNOWN)
        mark = "" if status == Status.PASSED else f"{status.upper()}: "
        lines.append((mark + _label(result, _TITLE_LABEL), _label(result, _FIGURES_LABEL)))
    return lines
