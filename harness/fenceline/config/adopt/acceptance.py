"""``fenceline acceptance``: running an adopted project's scenarios with pytest, and writing the report."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from fenceline.config.adopt.adopted_project import PRIVATE_REPORTS
from fenceline.config.source.pcs_commands import changed_cib
from fenceline.config.source.tools import Tools
from fenceline.core.errors import FencelineError
from fenceline.core.interrupts import uninterrupted
from fenceline.core.paths import confined, replace_file
from fenceline.model.documents import read_text
from fenceline.model.private_files import make_private_folder
from fenceline.model.verdict import Verdict
from fenceline.report.acceptance import LiveRun, Row, acceptance_page, count_errors, is_complete, read_row, summary
from fenceline.report.start_problems import start_problems
from fenceline.scenario.feature_reader import FeatureError, feature_text
from fenceline.scenario.live_plan import read_skipped
from fenceline.scenario.names import slug

ADOPTION_JSON, PAGE = "adoption.json", "report.html"
FEATURE, BRING_UP_FEATURE = "features/acceptance.feature", "features/0-bring-up.feature"
#: The folders in a report: the scenarios' runs, the first start, and the copy with the recommended changes.
RUNS, _BRING_UP, _CHANGED = "runs", "bring-up", "changed"
#: In the report of a live run: the folder of its runs, and a file with the names of the rehearsals' reports.
LIVE, REHEARSAL = "live", "rehearsal.txt"
_ADOPTION_KEYS = frozenset(
    {"topology", "nodes", "budget", "is_budget_explicit", "budget_rows", "not_tested"}
    | {"diagnostics", "shows", "dispositions", "questions"}
)
_BROWSERS = ("chromium", "chromium-browser", "google-chrome")
_PRINT_TIMEOUT_S = 120.0


@dataclass(frozen=True, slots=True)
class Acceptance:
    """The result of an acceptance run.

    Attributes:
        page: The HTML report.
        summary: The verdict, in a few sentences.
        accepted: Whether every scenario passed and the lint rules found no error.
        is_decided: Whether a scenario failed, or every scenario passed.
    """

    page: Path
    summary: str
    accepted: bool
    is_decided: bool


def read_adoption(project: Path) -> dict[str, Any]:
    """Return the contents of the project's adoption.json: the private one, which a clone lacks, or the public one.

    ``diagnostics`` has the lint diagnostics in groups, and ``shows`` those that each scenario demonstrates.
    ``not_tested`` is the topology's field of that name.

    Raises:
        FencelineError: If ``project`` is not an adopted project.
    """
    private = f"{PRIVATE_REPORTS}/{ADOPTION_JSON}"
    path = confined(project, private if os.path.exists(project / private) else ADOPTION_JSON)
    try:
        adoption = json.loads(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        raise FencelineError(
            f"there is no {ADOPTION_JSON} in {project}: create a project with `fenceline adopt FILES...`, and run "
            "`acceptance` in its folder"
        ) from None
    except (OSError, ValueError, RecursionError) as error:
        raise FencelineError(f"{path}: {error}: adopt the cluster again") from error
    missing = _ADOPTION_KEYS - (adoption.keys() if isinstance(adoption, dict) else set())
    if missing:
        raise FencelineError(f"{path} lacks the keys {', '.join(sorted(missing))}: adopt the cluster again")
    return adoption


def create_report_folder(project: Path) -> Path:
    """Create and return the folder for the runs and the report of one acceptance run."""
    folder = confined(project, f"reports/acceptance-{datetime.now(UTC).strftime('%Y%m%dT%H%M%S')}")
    folder.mkdir(parents=True, exist_ok=True)
    replace_file(folder / ".gitignore", "*\n")  # the report quotes the input
    return folder


def bring_up(project: Path, folder: Path, options: Sequence[str]) -> None:
    """Start the cluster once, and save the run in ``folder``. ``options`` are for pytest.

    Raises:
        FencelineError: If the cluster does not come up. The message names the resources and their log lines.
    """
    if run_pytest(project, [BRING_UP_FEATURE], folder / _BRING_UP, options) == 0:
        return
    runs = sorted(path.parent for path in (folder / _BRING_UP).glob("*/events.jsonl") if not path.parent.is_symlink())
    if not runs:
        raise FencelineError("the cluster was not started, so no scenario was run: see the messages above")
    if problems := start_problems(runs[-1]):
        if differences := read_adoption(project)["not_tested"]:
            problems = [*problems, f"The cause may also be where the test cluster differs: {'; '.join(differences)}"]
        raise FencelineError(
            "\n  ".join(("the cluster does not come up, so no scenario was run:", *problems))
            + f"\nCorrect the configuration, or adopt it with --stub RESOURCE. The logs are in {runs[-1] / PAGE}"
        )


def run_scenarios(project: Path, folder: Path, options: Sequence[str]) -> int:
    """Run the project's scenarios with pytest and its extra ``options``, and save the runs in ``folder``.

    Returns:
        pytest's exit status.

    Raises:
        FencelineError: If the project has no feature file.
    """
    return run_pytest(project, [FEATURE], folder / RUNS, options)


def retry_with_changes(project: Path, folder: Path, options: Sequence[str], tools: Tools) -> None:
    """Apply the mechanical changes for the failed scenarios to a copy of the project, and run those scenarios there.

    Raises:
        FencelineError: If pcs refuses a change.
    """
    rows = read_rows(folder, read_adoption(project))
    failed = {row.scenario: commands for row in rows if (commands := row.mechanical_commands)}
    if not failed:
        return
    all_commands = dict.fromkeys(command for commands in failed.values() for command in commands)
    cib = read_text(confined(project, "adopted/cib.xml"))
    copy = make_private_folder(folder) / _CHANGED  # it has the configuration
    for name in ("adopted", "features", "topologies"):
        shutil.copytree(confined(project, name), copy / name, symlinks=True)
    shutil.copy(confined(project, "pytest.ini"), copy)
    replace_file(confined(copy, "adopted/cib.xml"), changed_cib(tools, cib, all_commands))
    run_pytest(copy, [f"{FEATURE}::test_{slug(title)}" for title in failed], folder / _CHANGED / RUNS, options)


def run_pytest(project: Path, tests: Sequence[str], runs: Path, options: Sequence[str]) -> int:
    """Run the ``tests`` of ``project`` with pytest's ``options``, save them in ``runs``, and return the exit status.

    Raises:
        FencelineError: If their feature file is missing.
    """
    if not confined(project, feature := tests[0].partition("::")[0]).is_file():
        raise FencelineError(f"there is no {feature} in {project}: adopt the cluster again")
    # If this process is killed, pytest and its clusters must stop too.
    command = [
        "setpriv",
        "--pdeathsig",
        "TERM",
        sys.executable,
        "-m",
        "pytest",
        *tests,
        "--fenceline-runs-dir",
        str(runs.absolute()),
        *options,
    ]
    with subprocess.Popen(command, cwd=project) as process:
        try:
            return process.wait()
        except KeyboardInterrupt:  # pytest has got it too, and must not be killed while it undoes its faults
            with uninterrupted():
                process.wait()
            raise


def count_scenarios(project: Path) -> int:
    """Return the number of scenarios in the project."""
    try:
        text = feature_text(confined(project, FEATURE))
    except (OSError, FeatureError):
        return 0
    return sum(line.strip().startswith("Scenario:") for line in text.splitlines())


def write_report(project: Path, folder: Path, expected: int | None = None) -> Acceptance:
    """Write the report for the runs in ``folder``. ``expected`` is the number of scenarios to be run; the default is
    all.

    Raises:
        FencelineError: If ``project`` is not an adopted project.
    """
    adoption = read_adoption(project)
    count = count_scenarios(project) if expected is None else expected
    folder.mkdir(parents=True, exist_ok=True)
    if (folder / LIVE).is_dir():
        rows = read_rows(confined(folder, LIVE), adoption)
        live = LiveRun(_rehearsal_rows(folder, adoption), read_skipped(folder / LIVE))
        count -= len(live.impossible)
    else:
        rows, live = read_rows(folder, adoption), None
    retried = read_rows(folder / _CHANGED, adoption)
    page = replace_file(folder / PAGE, acceptance_page(adoption, rows, retried, count, folder, live), 0o600)
    decided = is_complete(rows, count, live) and all(row.verdict in (Verdict.PASS, Verdict.FAIL) for row in rows)
    return Acceptance(
        page,
        " ".join(summary(adoption, rows, count, live)),
        decided and not count_errors(adoption) and all(row.verdict is Verdict.PASS for row in rows),
        decided or any(row.verdict is Verdict.FAIL for row in rows),
    )


def _rehearsal_rows(folder: Path, adoption: dict[str, Any]) -> list[Row]:
    if not (folder / REHEARSAL).is_file():
        return []
    names = confined(folder, REHEARSAL).read_text().splitlines()
    return rehearsal_results([confined(folder.parent, name) for name in names], adoption)


def rehearsal_results(folders: Sequence[Path], adoption: dict[str, Any]) -> list[Row]:
    """Return each scenario's latest result in the reports ``folders``, oldest first. Only a PASS clears a failure."""
    rows: dict[str, Row] = {}
    for row in (row for folder in folders for row in read_rows(folder, adoption)):
        has_failed = row.scenario in rows and rows[row.scenario].may_have_failed
        if not has_failed or row.verdict in (Verdict.PASS, Verdict.FAIL):
            rows[row.scenario] = row
    return list(rows.values())


def write_pdf(page: Path) -> Path:
    """Print the report to a PDF file next to it, using Chromium.

    Raises:
        FencelineError: If Chromium is not installed, or fails.
    """
    browser = next((path for name in _BROWSERS if (path := shutil.which(name))), None)
    if browser is None:
        raise FencelineError(
            f"no Chromium ({', '.join(_BROWSERS)}) is installed to print {page} as a PDF: print it from any browser"
        )
    target = page.with_suffix(".pdf")
    target.unlink(missing_ok=True)  # Chromium would write through a symbolic link
    try:
        result = subprocess.run(
            [
                browser,
                "--headless",
                "--no-sandbox",
                "--disable-gpu",
                "--no-pdf-header-footer",
                f"--print-to-pdf={target.absolute()}",
                page.absolute().as_uri(),
            ],
            capture_output=True,
            text=True,
            check=False,
            timeout=_PRINT_TIMEOUT_S,
            umask=0o077,
        )
    except subprocess.TimeoutExpired as error:
        raise FencelineError(f"{browser} did not print {page} within {_PRINT_TIMEOUT_S:g} s") from error
    if result.returncode or not target.is_file():
        raise FencelineError(f"{browser} did not print {page}", result.stderr[-500:])
    return target


def read_rows(folder: Path, adoption: dict[str, Any]) -> list[Row]:
    """Return the result of the last run of each scenario in the report's ``folder``."""
    runs = confined(folder, RUNS) if (folder / RUNS).is_dir() else folder
    rows: dict[str, Row] = {}
    if runs.is_dir():
        for path in sorted(runs.iterdir()):
            if not any((path / name).is_file() for name in ("events.jsonl", "verdict.json")):
                continue
            confined(runs, f"{path.name}/run.json")  # raises if a symbolic link leads outside
            row = read_row(path, adoption["shows"])
            if row is not None:
                rows[row.scenario] = row  # The last run of a scenario counts.
    return list(rows.values())
