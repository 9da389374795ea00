"""Writes the acceptance report as one self-contained page, and prints that as a PDF."""

from __future__ import annotations

import os
import shutil
import subprocess
from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from importlib.metadata import version
from pathlib import Path

from fenceline.core.distribution import DISTRIBUTION
from fenceline.core.errors import FencelineError
from fenceline.core.paths import replace_file
from fenceline.judge.figures import DIFFERENCES
from fenceline.report.pages import render
from fenceline.signoff.assessment import Assessment
from fenceline.signoff.coverage import parts_never_lost
from fenceline.signoff.decision import Decision, not_tested
from fenceline.signoff.evidence import Evidence
from fenceline.signoff.objectives import objectives

PAGE = "report.html"
BROWSERS = ("chromium", "chromium-browser", "google-chrome")
_PRINT_TIMEOUT_S = 120.0


def write_page(assessment: Assessment, decision: Decision, folder: Path, retried: Mapping[str, Evidence]) -> Path:
    """Write the report into ``folder``. ``retried`` has, by scenario title, the runs with the recommended changes."""
    subject, runs = assessment.subject, assessment.runs
    conditions = list(dict.fromkeys(text for run in runs for text in run.judgement.conditions if text != DIFFERENCES))
    results = (result for run in runs for result in run.judgement.results)
    text = render(
        "acceptance.html.j2",
        assessment=assessment,
        subject=subject,
        adoption=subject.adoption,
        decision=decision,
        objectives=list(objectives(assessment)),
        requirements=assessment.requirements,
        labels={run.folder: outcome.scenario.label for outcome in assessment.outcomes for run in outcome.runs},
        period=_period(runs),
        drivers=sorted({str(run.facts.get("driver_used") or run.facts.get("driver")) for run in runs}),
        clocks=[text for text in conditions if text.startswith("clock")],
        conditions=conditions,
        never_lost=list(parts_never_lost(subject.topology, runs)),
        not_tested=not_tested(assessment),
        unobservable=list({result.check: result.reason for result in results if result.is_unobservable}.items()),
        versions=_versions(runs),
        retried=retried,
        link=partial(_link, folder),
        written=f"{datetime.now(UTC):%Y-%m-%d %H:%M} UTC by Fenceline {version(DISTRIBUTION)}",
    )
    (folder / PAGE).with_suffix(".pdf").unlink(missing_ok=True)  # it may have another verdict
    return replace_file(folder / PAGE, text, 0o600)


def _period(runs: Sequence[Evidence]) -> str:
    days = sorted({str(run.facts["begun"])[:10] for run in runs if "begun" in run.facts})
    return " to ".join(dict.fromkeys((*days[:1], *days[-1:])))


def _versions(runs: Sequence[Evidence]) -> list[tuple[str, str]]:
    """Return (software, its versions). Runs on different days or drivers may have had different ones."""
    versions = defaultdict(set)
    for run in runs:
        for name, number in (run.facts.get("versions") or {}).items():
            versions[name].add(str(number))
    return [(name, " and ".join(sorted(numbers))) for name, numbers in sorted(versions.items())]


def _link(base: Path, run: Path) -> str:
    return os.path.relpath(run / PAGE, base)


def write_pdf(page: Path) -> Path:
    """Print the report to a PDF file next to it, using Chromium.

    Raises:
        FencelineError: If Chromium is not installed, or fails.
    """
    browser = next((path for name in BROWSERS if (path := shutil.which(name))), None)
    if browser is None:
        raise FencelineError(
            f"no Chromium ({', '.join(BROWSERS)}) is installed to print {page} as a PDF: print it from any browser"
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
