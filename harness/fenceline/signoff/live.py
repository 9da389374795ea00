"""``fenceline acceptance --live``: running an attached project's scenarios on the real cluster."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path

import pytest

from fenceline.attach import DRIVER
from fenceline.attach.settings import AttachError, load_settings
from fenceline.model.verdict import Verdict
from fenceline.scenario.live_plan import note_skipped
from fenceline.signoff.assessment import FAILED_IN_REHEARSAL
from fenceline.signoff.evidence import Evidence, read_evidence
from fenceline.signoff.saved_runs import runs_in
from fenceline.signoff.subject import Subject
from fenceline.signoff.suite import FEATURE, LIVE, RUNS, PlannedScenario, create_report_folder, run_scenarios

_ONLY_GHERKIN = "a real cluster runs only the scenarios of feature files"


def print_live_plan(subject: Subject, options: Sequence[str], include_failed: bool) -> int:
    """Check the cluster, print what each scenario would do, and return the exit status. See ``run_live``."""
    failed = _excluded_scenarios(subject, include_failed)
    for title in failed:
        print(f"  not run: {title}: {FAILED_IN_REHEARSAL}", file=sys.stderr)
    runs = subject.root / "reports" / RUNS
    status = run_scenarios(subject.root, _live_scenarios(subject), runs, [*_options(failed), *options, "-qq"])
    return 0 if status == pytest.ExitCode.OK else 2


def run_live(subject: Subject, options: Sequence[str], include_failed: bool) -> Path:
    """Run the scenarios on the real cluster, and return the report's folder. ``options`` are for pytest.

    Scenarios that failed in a rehearsal, and passed in no later one, are left out, unless ``include_failed`` is true.

    Raises:
        AttachError: If the project is not attached to a cluster, or no scenario was run.
    """
    failed, scenarios = _excluded_scenarios(subject, include_failed), _live_scenarios(subject)
    folder = create_report_folder(subject.root)
    run_scenarios(subject.root, scenarios, folder / LIVE, [*_options(failed), "--fenceline-live", *options])
    if not any((folder / LIVE).glob("*/events.jsonl")):
        raise AttachError("no scenario was run on the cluster: see the messages above")
    for scenario in scenarios:
        if scenario.file.endswith(".py"):
            note_skipped(folder / LIVE, scenario.title, _ONLY_GHERKIN)
    for title in failed:
        note_skipped(folder / LIVE, title, FAILED_IN_REHEARSAL)
    return folder


def _live_scenarios(subject: Subject) -> list[PlannedScenario]:
    scenarios = [scenario for scenario in subject.scenarios if scenario.is_for_real_cluster]
    if not scenarios:
        raise AttachError(f"--live runs {FEATURE} and the scenarios with a tag @req(ID), and there are none")
    return scenarios


def _options(excluded: Sequence[str]) -> list[str]:
    # pytest's --deselect would also drop the scenarios whose names merely begin with one of these.
    return [f"--fenceline-driver={DRIVER}", *(f"--fenceline-exclude={title}" for title in excluded)]


def _excluded_scenarios(subject: Subject, include_failed: bool) -> list[str]:
    load_settings(subject.root)
    rehearsed = _rehearsal_results(subject.root)
    titles = {scenario.title for scenario in _live_scenarios(subject)}
    if (count := len(titles & {run.scenario for run in rehearsed})) < len(titles):
        advice = "`fenceline acceptance --rehearse` finds many failures safely"
        print(f"{count} of {len(titles)} scenarios were rehearsed: {advice}", file=sys.stderr)
    failed = dict.fromkeys(run.scenario for run in rehearsed if run.may_have_failed)
    return [] if include_failed else list(failed)


def _rehearsal_results(root: Path) -> list[Evidence]:
    """Return each test's latest rehearsal, whichever files it had. Only a PASS clears a failure."""
    latest: dict[tuple[str, str], Evidence] = {}
    for folder in sorted(root.glob(f"reports/acceptance-*/{RUNS}")):
        for run in filter(None, (read_evidence(saved.folder) for saved in runs_in(folder))):
            key = run.scenario, run.facts.get("origin", "")  # the rows of an outline may share their title
            has_failed = key in latest and latest[key].may_have_failed
            if not has_failed or run.verdict in (Verdict.PASS, Verdict.FAIL):
                latest[key] = run
    return list(latest.values())
