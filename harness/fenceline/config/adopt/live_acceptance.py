"""``fenceline acceptance --live``: running an attached project's scenarios on the real cluster."""

from __future__ import annotations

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
    count_scenarios,
    create_report_folder,
    read_adoption,
    rehearsal_results,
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

    Scenarios that failed in a rehearsal, and passed in no later one, are left out, unless ``include_failed`` is true.

    Raises:
        AttachError: If the project is not attached to a cluster, or no scenario was run.
    """
    failed, rehearsals = _excluded_scenarios(project, include_failed), _rehearsals(project)
    folder = create_report_folder(project)
    run_pytest(project, [FEATURE], folder / LIVE, [*_options(failed), "--fenceline-live", *options])
    if not any((folder / LIVE).glob("*/events.jsonl")):
        raise AttachError("no scenario was run on the cluster: see the messages above")
    for title in failed:
        note_skipped(folder / LIVE, title, _FAILED_IN_REHEARSAL)
    if rehearsals:
        replace_file(folder / REHEARSAL, "".join(f"{rehearsal.name}\n" for rehearsal in rehearsals))
    return folder


def _options(excluded: Sequence[str]) -> list[str]:
    # pytest's --deselect would also drop the scenarios whose names merely begin with one of these.
    return [f"--fenceline-driver={DRIVER}", *(f"--fenceline-exclude={title}" for title in excluded)]


def _rehearsals(project: Path) -> list[Path]:
    return sorted(runs.parent for runs in project.glob(f"reports/acceptance-*/{RUNS}"))


def _excluded_scenarios(project: Path, include_failed: bool) -> list[str]:
    load_settings(project)
    rows = rehearsal_results(_rehearsals(project), read_adoption(project))
    if len(rows) < (count := count_scenarios(project)):
        advice = "`fenceline acceptance --rehearse` finds many failures safely"
        print(f"{len(rows)} of {count} scenarios were rehearsed: {advice}", file=sys.stderr)
    return [row.scenario for row in rows if row.may_have_failed and not include_failed]
