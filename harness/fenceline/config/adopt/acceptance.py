"""``fenceline accept``: running an adopted project's scenarios with pytest, and writing the report."""

from __future__ import annotations

import json
import shutil
import subprocess
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, replace_file
from fenceline.model.verdict import Verdict
from fenceline.report.acceptance import Row, acceptance_page, read_row, summary_sentence

ADOPTION_JSON, FEATURE, PAGE = "adoption.json", "features/acceptance.feature", "report.html"
_RUNS = "runs"
_BROWSERS = ("chromium", "chromium-browser", "google-chrome")
_PRINT_TIMEOUT_S = 120.0


@dataclass(frozen=True, slots=True)
class Acceptance:
    """The result of an acceptance run.

    Attributes:
        page: The HTML report.
        summary: The verdict, as one sentence.
        accepted: Whether every scenario passed and the lint rules found no problem.
        is_decided: Whether a scenario failed, or every scenario passed.
    """

    page: Path
    summary: str
    accepted: bool
    is_decided: bool


def read_adoption(project: Path) -> dict[str, Any]:
    """Return the contents of the project's adoption.json.

    ``findings`` are the lint diagnostics (``remark`` marks a mere note), ``shows`` those that each scenario
    demonstrates, ``fates`` what became of the input's lines, and ``budget_shown`` how the budget was calculated.

    Raises:
        FencelineError: If ``project`` is not an adopted project.
    """
    path = confined(project, ADOPTION_JSON)
    try:
        adoption = json.loads(path.read_text(encoding="utf-8"))
    except FileNotFoundError:
        raise FencelineError(
            f"there is no {ADOPTION_JSON} in {project}: create a project with `fenceline adopt FILES...`, and run "
            "`accept` in its folder"
        ) from None
    except (OSError, ValueError, RecursionError) as error:
        raise FencelineError(f"{path}: {error}: adopt the cluster again") from error
    missing = {"topology", "findings", "shows", "fates", "budget", "budget_shown", "questions"} - (
        adoption.keys() if isinstance(adoption, dict) else set()
    )
    if missing:
        raise FencelineError(f"{path} lacks the keys {', '.join(sorted(missing))}: adopt the cluster again")
    return adoption


def create_report_folder(project: Path) -> Path:
    """Create and return the folder for the runs and the report of one acceptance run."""
    folder = confined(project, f"reports/acceptance-{datetime.now(UTC).strftime('%Y%m%dT%H%M%S')}")
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def run_scenarios(project: Path, folder: Path, options: Sequence[str]) -> int:
    """Run the project's scenarios with pytest and its extra ``options``, and save the runs in ``folder``.

    Returns:
        pytest's exit status.

    Raises:
        FencelineError: If the project has no feature file.
    """
    if not confined(project, FEATURE).is_file():
        raise FencelineError(f"there is no {FEATURE} in {project}")
    # If this process is killed, pytest and its clusters must stop too.
    command = [
        "setpriv",
        "--pdeathsig",
        "TERM",
        sys.executable,
        "-m",
        "pytest",
        FEATURE,
        "--fenceline-runs-dir",
        str((folder / _RUNS).absolute()),
        *options,
    ]
    return subprocess.run(command, cwd=project, check=False).returncode


def count_scenarios(project: Path) -> int:
    """Return the number of scenarios in the project."""
    try:
        text = confined(project, FEATURE).read_text(encoding="utf-8")
    except OSError:
        return 0
    return sum(line.strip().startswith("Scenario:") for line in text.splitlines())


def write_report(project: Path, folder: Path, expected: int | None = None) -> Acceptance:
    """Write the report for the runs in ``folder``. ``expected`` is the number of scenarios to be run; the default is
    all.

    Raises:
        FencelineError: If ``project`` is not an adopted project.
    """
    adoption = read_adoption(project)
    rows = _read_rows(folder, adoption)
    count = count_scenarios(project) if expected is None else expected
    folder.mkdir(parents=True, exist_ok=True)
    page = replace_file(folder / PAGE, acceptance_page(adoption, rows, count, folder))
    problems = sum(not diagnostic["remark"] for diagnostic in adoption["findings"])
    decided = bool(rows) and len(rows) >= count and all(row.verdict in (Verdict.PASS, Verdict.FAIL) for row in rows)
    return Acceptance(
        page,
        summary_sentence(adoption["topology"], rows, count, problems, adoption["budget"]),
        decided and not problems and all(row.verdict is Verdict.PASS for row in rows),
        decided or any(row.verdict is Verdict.FAIL for row in rows),
    )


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
        )
    except subprocess.TimeoutExpired as error:
        raise FencelineError(f"{browser} did not print {page} within {_PRINT_TIMEOUT_S:g} s") from error
    if result.returncode or not target.is_file():
        raise FencelineError(f"{browser} did not print {page}", result.stderr[-500:])
    return target


def _read_rows(folder: Path, adoption: dict[str, Any]) -> list[Row]:
    runs = confined(folder, _RUNS) if (folder / _RUNS).is_dir() else folder
    rows: dict[str, Row] = {}
    for path in sorted(runs.iterdir()) if runs.is_dir() else ():
        if not (path / "events.jsonl").is_file():
            continue
        confined(runs, f"{path.name}/run.json")  # raises if a symbolic link leads outside
        row = read_row(path, adoption["shows"])
        if row is not None:
            rows[row.scenario] = row  # The last run of a scenario counts.
    return list(rows.values())
