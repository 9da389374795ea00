"""A project whose last build has all that Allure must show. ``python -m tests.report.allure_build FOLDER`` writes it.

pytest runs the 20 scenarios of the simulated nights on fake clusters, after the earlier nights. One of them has become
slower, and one is repeated. Further scenarios have each verdict but PASS, and miss a percentile gate. The failed one is
a real run from the corpus. A campaign with one finding writes into the same results.
"""

from __future__ import annotations

import shutil
import sys
from contextlib import chdir
from pathlib import Path

import pytest

from fenceline.chaos.results.allure import write_allure
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.cli import main
from fenceline.model.load import load_topology
from fenceline.report import history
from fenceline.report.run_page import PAGE, write_run_files
from tests.chaos.campaign_helpers import NO_BASELINE, ScriptedCampaign
from tests.corpus import causes
from tests.plugin_helpers import CHECKOUT, CONFTEST, session
from tests.report.nights import NIGHTS, SCENARIOS, make_nights

REPEATED, FAILED, GATED = SCENARIOS[1].title, "Power off with a long token", "A percentile is too high"
UNDECIDED = {verdict: f"A run is judged {verdict}" for verdict in ("UNKNOWN", "INVALID", "BROKEN")}
CAUSE = "cause: fence-race"
_JUDGE = """
import dataclasses, tempfile, types
import fenceline.cluster.waits, fenceline.diagnosis.run_record
from tests.corpus import causes
from tests.report import nights
from tests.report.allure_build import FAILED

with tempfile.TemporaryDirectory() as unpacked:
    REAL_RUN = causes.load("long-token", pathlib.Path(unpacked))
load_run_record = fenceline.diagnosis.run_record.load_run_record

def judge_the_night(events, topology):
    events = list(events)
    title = events[0].data["name"]
    if title == FAILED:
        return REAL_RUN.judgement
    scenario = next((each for each in nights.SCENARIOS if each.title == title), None)
    return nights.judgement_of(scenario, nights.NIGHTS) if scenario else judge(events, topology)

def load_the_real_run(folder, judgement=None):
    if judgement is REAL_RUN.judgement:
        return dataclasses.replace(REAL_RUN, folder=folder)
    return load_run_record(folder, judgement)

fenceline.scenario.run.judge = fenceline.scenario.ending.judge = judge_the_night
fenceline.diagnosis.run_record.load_run_record = load_the_real_run
fenceline.cluster.waits.Waits.workload = lambda self: None
FakeCluster.register_clients = types.SimpleNamespace(problems=list)
"""


def _feature() -> str:
    scenarios = [
        *(("@repeat(3)" * (each.title == REPEATED), each.title, each.topology) for each in SCENARIOS),
        *((f"@verdict-{verdict}", title, "web-iscsi") for verdict, title in UNDECIDED.items()),
        ("", FAILED, "web-iscsi"),
        ("@away @p50(1s)", GATED, "web-iscsi"),
    ]
    lines = ["Feature: Failover"]
    for tags, title, topology in scenarios:
        service = next(iter(load_topology(topology).services))
        lines += [tags, f"Scenario: {title}", f'Given the topology "{topology}" is up and "{service}" is answering']
    return "\n".join(lines)


def make_build(project: Path) -> None:
    """Write ``project``/allure-results, and what `fenceline report` makes of them in ``project``/reports."""
    reports, results = project / "reports", project / "allure-results"
    make_nights(reports / "runs", NIGHTS - 1)
    with history.opened(reports / history.NAME) as db:
        history.record_new_runs(db, reports / "runs")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("FENCELINE_HOST", "fenceline-ci")
        options = ("--runs-dir", str(reports / "runs"), "--alluredir", str(results))
        done = session(project, _feature(), options=options, conftest=CONFTEST + _JUDGE)
    assert "5 failed, 24 passed" in done.output and "not complete" not in done.output, done.output
    _add_campaign(reports / "chaos", results)
    assert main(["report", "--runs-dir", str(reports / "runs"), "--allure", str(results)]) == 0


def _add_campaign(folder: Path, results: Path) -> None:
    with chdir(CHECKOUT):
        campaign = ScriptedCampaign(folder, {"1": "fail"})
        campaign.run()
        summary = CampaignSummary("night", list(campaign.store.episodes()), NO_BASELINE)
        page = write_run_files(causes.load("late-fencing", folder / "real"))
        shutil.copy(page, Path(summary.causes[0].findings[0].case.folder) / PAGE)
        write_allure(summary, results)


if __name__ == "__main__":
    make_build(Path(sys.argv[1]).resolve())
