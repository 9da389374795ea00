"""``fenceline accept --live``: running an attached project's scenarios on the real cluster."""

from __future__ import annotations

import os
import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from fenceline.attach import DRIVER
from fenceline.attach.settings import AttachError, load_settings
from fenceline.config.adopt.acceptance import (
    FEATURE,
    LIVE,
    REHEARSAL,
    RUNS,
    create_report_folder,
    read_adoption,
    read_rows,
    run_pytest,
)
from fenceline.core.paths import replace_file
from fenceline.scenario.live_plan import note_skipped

_FAILED_IN_REHEARSAL = "it failed in rehearsal"


def print_live_plan(project: Path, options: Sequence[str], include_failed: bool) -> int:
    """Check the cluster, print what each scenario would do, and return the exit status. See ``run_live``."""
    failed = _excluded_scenarios(project, include_failed)
    for title in failed:
        print(f"  not run: {title}: {_FAILED_IN_REHEARSAL}", file=sys.stderr)
    status = run_pytest(project, [FEATURE], project / "reports" / RUNS, [*_options(failed), *options, "-qq"])
    return 0 if status == pytest.ExitCode.OK else 2


def run_live(project: Path, options: Sequence[str], include_failed: bool) -> Path:
    """Run the scenarios on the real cluster, and return the report's folder. ``options`` are for pytest.

    Scenarios that failed in the latest rehearsal are left out, unless ``include_failed`` is true.

    Raises:
        AttachError: If the project is not attached to a cluster, or no scenario was run.
    """
    failed, rehearsal = _excluded_scenarios(project, include_failed), _latest_rehearsal(project)
    folder = create_report_folder(project)
    run_pytest(project, [FEATURE], folder / LIVE, [*_options(failed), "--fenceline-live", *options])
    if not any((folder / LIVE).glob("*/events.jsonl")):
        raise AttachError("no scenario was run on the cluster: see the messages above")
    for title in failed:
        note_skipped(folder / LIVE, title, _FAILED_IN_REHEARSAL)
    if rehearsal:
        replace_file(folder / REHEARSAL, os.path.basename(rehearsal) + "\n")
    return folder


def _options(excluded: Sequence[str]) -> list[str]:
    # pytest's --deselect would also drop the scenarios whose names merely begin with one of these.
    return [f"--fenceline-driver={DRIVER}", *(f"--fenceline-exclude={title}" for title in excluded)]


def _latest_rehearsal(project: Path) -> Path | None:
    return max((runs.parent for runs in project.glob(f"reports/acceptance-*/{RUNS}")), default=None)


def _excluded_scenarios(project: Path, include_failed: bool) -> list[str]:
    load_settings(project)
    if (rehearsal := _latest_rehearsal(project)) is None:
        print("there has been no rehearsal: `fenceline accept --rehearse` finds many failures safely", file=sys.stderr)
    if rehearsal is None or include_failed:
        return []
    return [row.scenario for row in read_rows(rehearsal, read_adoption(project)) if row.may_have_failed]
