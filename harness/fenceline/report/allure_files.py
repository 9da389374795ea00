"""Reads the results in a folder such as allure-results, with the fields that Fenceline adds to them."""

from __future__ import annotations

import json
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import Any

from allure_commons.model2 import Status
from allure_commons.types import LabelType

from fenceline.report.allure_metadata import write_downtimes

#: The content of a file ``*-result.json``: https://allurereport.org/docs/how-it-works-test-result-file/
Result = dict[str, Any]

#: The label of a result that stands for a single run, and has not yet been merged with its repetitions.
RUN_LABEL = "fenceline run"
FIGURES_LABEL, TITLE_LABEL = "downtime", "scenario"
#: Hidden parameters: the folder of each run of a result, and that of the last run which a percentile gate has judged.
#: They are not links, because no address of a run folder is right wherever a report may be published.
RUN_FOLDER, GATED_FOLDER = "run folder", "gated run folder"
#: The key of a result that holds its fields as they are without the comparison with earlier builds. Allure ignores it.
WITHOUT_TREND = "fencelineWithoutTrend"
#: The end of the name of a result that stands for a file which pytest could not collect.
NOT_COLLECTED = "-not-collected-result.json"
_WORST_FIRST = (Status.FAILED, Status.BROKEN, Status.UNKNOWN, Status.SKIPPED, Status.PASSED)
_SUITE_LABELS = (LabelType.PARENT_SUITE, LabelType.SUITE, LabelType.SUB_SUITE)


def read_results(folder: Path, suffix: str = "-result.json") -> dict[Path, Result]:
    """Return the results in ``folder`` by file. Unreadable ones are left for Allure to report."""
    results = {}
    for path in sorted(folder.glob(f"*{suffix}")):
        with suppress(OSError, ValueError):
            if isinstance(result := json.loads(path.read_bytes()), dict):
                results[path] = result
    return results


def without_retries(results: dict[Path, Result]) -> dict[Path, Result]:
    """Return the ``results`` that Allure lists: of several with one history id, the one that started last."""
    by_start = sorted(results, key=lambda path: results[path].get("start", 0))
    latest = {results[path].get("historyId") or path: path for path in by_start}
    return {path: results[path] for path in latest.values()}


def hidden_parameter(name: str, folder: Path | str) -> dict[str, Any]:
    """Return the parameter ``RUN_FOLDER`` or ``GATED_FOLDER``. It has no effect on the history id."""
    return {"name": name, "value": str(Path(folder).resolve()), "excluded": True, "mode": "hidden"}


def run_folders(results: Iterable[Result], name: str = RUN_FOLDER) -> list[Path]:
    """Return the run folders of ``results``. Of a result's own runs, the worst is first."""
    parameters = (parameter for result in results for parameter in result.get("parameters", ()))
    return [Path(parameter["value"]) for parameter in parameters if parameter.get("name") == name]


def label_of(result: Result, name: str) -> str:
    """Return the value of the label ``name``, or ""."""
    return next((label.get("value", "") for label in result.get("labels", ()) if label.get("name") == name), "")


def rank(result: Result) -> int:
    """Return a sort key that puts the worst status first."""
    return _WORST_FIRST.index(result.get("status", Status.UNKNOWN))


def with_status(result: Result, status: str) -> Result:
    """Return the ``result`` of a scenario with ``status``, in the group for that status.

    Allure 3 lists groups first, and folds those without a failure. So the scenarios that passed are in no group.
    """
    labels = [label for label in result["labels"] if label["name"] not in _SUITE_LABELS]
    if status != Status.PASSED:
        group = "skipped" if status == Status.SKIPPED else "did not pass"
        labels.append({"name": LabelType.PARENT_SUITE, "value": group})
    return result | {"status": status, "labels": labels}


def list_downtimes(folder: Path) -> None:
    """Put the scenarios in ``folder`` on the first page of Allure 2, worst first.

    Raises:
        OSError: If the list cannot be written.
    """
    scenarios = (result for result in without_retries(read_results(folder)).values() if label_of(result, FIGURES_LABEL))
    lines = []
    for result in sorted(scenarios, key=lambda result: (rank(result), result.get("start", 0))):
        status = result.get("status", Status.UNKNOWN)
        mark = "" if status == Status.PASSED else f"{status.upper()}: "
        lines.append((mark + label_of(result, TITLE_LABEL), label_of(result, FIGURES_LABEL)))
    write_downtimes(folder, lines)
