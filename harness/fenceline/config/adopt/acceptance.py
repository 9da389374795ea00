"""What ``fenceline acceptance`` adds in an adopted project: a first start, and a trial of the recommended changes."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from fenceline.config.adopt.adopted_project import PRIVATE_REPORTS
from fenceline.config.source.pcs_commands import changed_cib
from fenceline.config.source.tools import Tools
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, replace_file
from fenceline.model.documents import read_text
from fenceline.model.private_files import make_private_folder
from fenceline.model.verdict import Verdict
from fenceline.report.start_problems import start_problems
from fenceline.signoff.evidence import Evidence, read_evidence
from fenceline.signoff.page import PAGE
from fenceline.signoff.saved_runs import runs_in
from fenceline.signoff.suite import BRING_UP_FEATURE, FEATURE, RUNS, run_pytest

ADOPTION_JSON = "adoption.json"
#: The folders in a report for the first start, and for the copy with the recommended changes.
_BRING_UP, _CHANGED = "bring-up", "changed"
_ADOPTION_KEYS = frozenset(
    {"topology", "nodes", "budget", "is_budget_explicit", "budget_rows", "not_tested"}
    | {"diagnostics", "shows", "dispositions", "questions"}
)


def read_adoption(project: Path) -> dict[str, Any] | None:
    """Return the contents of the project's adoption.json: the private one, which a clone lacks, or the public one.

    ``diagnostics`` has the lint diagnostics in groups, and ``shows`` those that each scenario demonstrates.
    ``not_tested`` is the topology's field of that name. Return None if ``project`` was not adopted.

    Raises:
        FencelineError: If the file is damaged.
    """
    private = f"{PRIVATE_REPORTS}/{ADOPTION_JSON}"
    path = confined(project, private if os.path.exists(project / private) else ADOPTION_JSON)
    try:
        adoption = json.loads(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        return None
    except (OSError, ValueError, RecursionError) as error:
        raise FencelineError(f"{path}: {error}: adopt the cluster again") from error
    missing = _ADOPTION_KEYS - (adoption.keys() if isinstance(adoption, dict) else set())
    if missing:
        raise FencelineError(f"{path} lacks the keys {', '.join(sorted(missing))}: adopt the cluster again")
    return adoption


def bring_up(project: Path, adoption: Mapping[str, Any], folder: Path, options: Sequence[str]) -> None:
    """Start the cluster once, and save the run in ``folder``. ``options`` are for pytest.

    Raises:
        FencelineError: If the cluster does not come up. The message names the resources and their log lines.
    """
    if not confined(project, BRING_UP_FEATURE).is_file():
        return
    if run_pytest(project, [BRING_UP_FEATURE], folder / _BRING_UP, options) == 0:
        return
    runs = sorted(path.parent for path in (folder / _BRING_UP).glob("*/events.jsonl") if not path.parent.is_symlink())
    if not runs:
        raise FencelineError("the cluster was not started, so no scenario was run: see the messages above")
    if problems := start_problems(runs[-1]):
        if differences := adoption["not_tested"]:
            problems = [*problems, f"The cause may also be where the test cluster differs: {'; '.join(differences)}"]
        raise FencelineError(
            "\n  ".join(("the cluster does not come up, so no scenario was run:", *problems))
            + f"\nCorrect the configuration, or adopt it with --stub RESOURCE. The logs are in {runs[-1] / PAGE}"
        )


def retry_with_changes(
    project: Path, adoption: Mapping[str, Any], folder: Path, options: Sequence[str], tools: Tools
) -> None:
    """Apply the mechanical changes for the failed scenarios to a copy of the project, and run those scenarios there.

    Raises:
        FencelineError: If pcs refuses a change.
    """
    failed: dict[str, list[str]] = {}
    for run in runs_in(folder):
        if run.verdict != Verdict.FAIL or not run.test_id.startswith(f"{FEATURE}::"):
            continue
        changes = (change for cause in adoption["shows"].get(run.facts["scenario"], ()) for change in cause["changes"])
        if commands := [change["pcs"] for change in changes if change["is_mechanical"]]:
            failed[run.test_id] = commands
    if not failed:
        return
    all_commands = dict.fromkeys(command for commands in failed.values() for command in commands)
    cib = read_text(confined(project, "adopted/cib.xml"))
    copy = make_private_folder(folder) / _CHANGED  # it has the configuration
    for name in ("adopted", "features", "topologies"):
        shutil.copytree(confined(project, name), copy / name, symlinks=True)
    shutil.copy(confined(project, "pytest.ini"), copy)
    replace_file(confined(copy, "adopted/cib.xml"), changed_cib(tools, cib, all_commands))
    run_pytest(copy, list(failed), folder / _CHANGED / RUNS, options)


def retried_runs(folder: Path) -> dict[str, Evidence]:
    """Return, by scenario title, the runs that ``retry_with_changes`` saved in the report's ``folder``."""
    runs = (read_evidence(run.folder) for run in runs_in(confined(folder, _CHANGED)))
    return {run.scenario: run for run in runs if run}
