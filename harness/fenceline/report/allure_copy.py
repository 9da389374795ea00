"""Prepares a copy of Allure's results for the report that lies beside the run folders, and so can link to them."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Sequence
from datetime import datetime
from pathlib import Path
from urllib.parse import quote

from allure_commons.model2 import Status
from allure_commons.utils import uuid4

from fenceline.core.paths import confined, replace_file
from fenceline.model.verdict import Verdict
from fenceline.report.allure_files import (
    RUN_FOLDER,
    RUN_LABEL,
    Result,
    hidden_parameter,
    label_of,
    read_results,
    run_folders,
)
from fenceline.report.allure_metadata import with_category
from fenceline.report.allure_results import merge_runs
from fenceline.report.allure_trend import scenario_runs
from fenceline.report.attachments import VIEWER
from fenceline.report.history import Figures
from fenceline.report.run_page import PAGE

#: Allure 3 makes links only of absolute addresses (``sanitizeExternalUrl`` in @allurereport/core-api). So a relative
#: one follows this prefix, whose domain never exists (RFC 2606), and the page's script removes the prefix.
_PREFIX = "https://relative.invalid/#"
RELATIVE_LINKS = f"""<script>
new MutationObserver(() => {{
  for (const link of document.querySelectorAll('a[href^="{_PREFIX}"]')) {{
    link.setAttribute("href", "./" + link.getAttribute("href").slice({len(_PREFIX)}));
  }}
}}).observe(document.documentElement, {{ subtree: true, childList: true, attributeFilter: ["href"] }});
</script>"""


def prepare_copy(results: Path, copy: Path, base: Path, history: Sequence[Figures]) -> Path:
    """Copy ``results`` to the new folder ``copy`` for a report in the folder ``base``, and return ``copy``.

    The report's page must have the script ``RELATIVE_LINKS``.
    """
    copy.mkdir()
    for path in results.iterdir():
        if confined(results, path.name).is_file():
            shutil.copyfile(path, copy / path.name)  # Allure reads no symbolic links
    _finish_killed_session(copy, history)
    recorded = scenario_runs(history)
    for path, result in read_results(copy).items():
        runs = [Path(recorded[run.name].folder) if run.name in recorded else run for run in run_folders([result])]
        if runs := [run for run in runs if (run / PAGE).is_file()]:
            replace_file(path, json.dumps(_linked(result, runs, base.resolve())))
    return copy


def _linked(result: Result, runs: list[Path], base: Path) -> Result:
    """Return ``result`` with a link to the viewer of each of its ``runs``, of which the first is the worst."""
    links = [
        {"name": f"{VIEWER} {run.name}", "url": _PREFIX + quote(os.path.relpath(run / PAGE, base))} for run in runs
    ]
    if len(runs) > 1:
        links[0]["name"] += " (the worst run)"
    result = result | {"links": [*links, *result.get("links", ())]}
    # The link replaces the attached viewer, which is most of the report's size. A failure keeps it for a lone page.
    if result.get("status") == Status.PASSED and runs[0].is_relative_to(base):
        result["attachments"] = [each for each in result.get("attachments", ()) if each.get("name") != VIEWER]
    return result


def _finish_killed_session(copy: Path, history: Sequence[Figures]) -> None:
    """Merge the runs that a killed session has left in ``copy``, and add the run in which it was killed."""
    recorded, results = scenario_runs(history), read_results(copy)
    builds = set()
    for path, result in results.items():
        if label_of(result, RUN_LABEL):
            # The files in these folders get attached, so only recorded runs count.
            runs = [recorded[run.name] for run in run_folders([result]) if run.name in recorded]
            builds |= {run.build for run in runs}
            parameters = [each for each in result.get("parameters", ()) if each.get("name") != RUN_FOLDER]
            parameters += [hidden_parameter(RUN_FOLDER, run.folder) for run in runs]
            replace_file(path, json.dumps(result | {"parameters": parameters}))
    reported = {run.name for run in run_folders(results.values())}
    for name, run in recorded.items():
        if run.build in builds and run.verdict == Verdict.BROKEN and name not in reported:
            replace_file(copy / f"{uuid4()}-result.json", json.dumps(_broken_result(run)))
    merge_runs(copy, history)


def _broken_result(run: Figures) -> Result:
    return {
        "uuid": uuid4(),
        "name": run.series.scenario,
        "fullName": str(run.series),
        "status": Status.BROKEN,
        "statusDetails": {"message": with_category(run.reason, Verdict.BROKEN)},
        "start": round(datetime.fromisoformat(run.begun).timestamp() * 1000),
        "labels": [{"name": RUN_LABEL, "value": "scenario"}],
        "parameters": [hidden_parameter(RUN_FOLDER, run.folder)],
    }
