"""Allure's results agree with the exit status of ``runs trend --fail-on-regression``, whenever they are read."""

from __future__ import annotations

import json
import re
import shutil
from dataclasses import replace
from pathlib import Path

import pytest

from fenceline.cli import main
from fenceline.model.verdict import Verdict
from fenceline.report import history
from fenceline.report.allure_copy import prepare_copy
from fenceline.report.allure_files import read_results
from fenceline.report.allure_metadata import with_category
from fenceline.report.allure_results import merge_runs
from fenceline.report.allure_trend import show_trend
from tests.report.allure_nights import night_results, write_run
from tests.report.nights import NIGHTS, REGRESSED, SCENARIOS, judgement_of, make_night, make_nights

pytestmark = pytest.mark.integration


@pytest.fixture(scope="module")
def template(tmp_path_factory) -> Path:
    folder = tmp_path_factory.mktemp("project")
    make_nights(folder / "reports/runs", NIGHTS - 1)
    night_results(folder / "reports", NIGHTS).rename(folder / "allure-results")
    return folder


@pytest.fixture
def project(template, tmp_path, monkeypatch) -> Path:
    """A copy in another place, as of a CI job's artifacts. Without Node.js, `report` still updates the results."""
    monkeypatch.chdir(shutil.copytree(template, tmp_path / "project"))
    monkeypatch.setenv("PATH", "")
    return Path.cwd()


def fenceline(*arguments: str) -> int:
    return main([*arguments, "--runs-dir", "reports/runs"])


def result_of(title: str, folder: str | Path = "allure-results") -> dict:
    (result,) = (result for result in read_results(Path(folder)).values() if result["name"].startswith(title))
    return result


def not_passed(folder: str | Path = "allure-results") -> list[tuple[str, str]]:
    results = read_results(Path(folder)).values()
    return [(each["name"].partition(" (")[0], each["status"]) for each in results if each["status"] != "passed"]


def table_of(result: dict) -> dict[str, list[str]]:
    rows = (re.findall(r"([^|]*)&emsp;", line) for line in result["description"].splitlines())
    return {row[0]: row[1:] for row in rows if row}


def test_a_regression_fails_its_scenario_and_shows_the_phases(project):
    assert fenceline("runs", "trend", "--fail-on-regression") == 1
    assert not_passed() == [(REGRESSED.title, "failed")]
    result = result_of(REGRESSED.title)
    before_s, after_s = re.search(r'"detect" grew from (\S+) to (\S+) s', result["statusDetails"]["message"]).groups()
    table = table_of(result)
    assert list(table) == ["Phase", "detect", "fence", "storage", "vip", "service", "first reply", "downtime"]
    assert table["Phase"][0] == "before build 112" and table["detect"][:2] == [f"{before_s} s", f"{after_s} s"]
    assert f"FAILED: {REGRESSED.title}" in (project / "allure-results/environment.xml").read_text()


def test_another_scenario_is_compared_with_the_previous_build(project):
    before, now = (judgement_of(SCENARIOS[1], night).incidents[0].phases[0].seconds for night in (NIGHTS - 1, NIGHTS))
    assert table_of(result_of(SCENARIOS[1].title))["detect"][:2] == [f"{before:.2f} s", f"{now:.2f} s"]


def test_a_second_report_changes_nothing(project):
    before = read_results(Path("allure-results"))
    assert fenceline("report") == fenceline("report") == 0
    assert read_results(Path("allure-results")) == before


@pytest.mark.parametrize("folder", ["allure-results", "elsewhere"])
def test_an_accepted_regression_passes(project, folder):
    Path("allure-results").rename(folder)
    assert fenceline("runs", "trend", "--accept") == fenceline("runs", "trend", "--fail-on-regression") == 0
    if folder == "elsewhere":
        assert not_passed(folder)
        fenceline("report", "--allure", folder)
    assert not_passed(folder) == []
    assert not re.search("SLOWER|did not pass", json.dumps(result_of(REGRESSED.title, folder)))
    assert "SLOWER" not in Path(folder, "environment.xml").read_text()


def test_the_results_of_an_earlier_build_keep_their_status(project):
    runs = history.load("reports/history.sqlite")
    repaired = [
        replace(run, build="later", begun=run.begun.replace("-03-", "-04-"), folder=f"{run.folder}-later")
        for run in runs[: 5 * len(SCENARIOS)]
    ]
    show_trend(Path("allure-results"), [*runs, *repaired])
    assert not_passed() == [(REGRESSED.title, "failed")]


@pytest.mark.parametrize("status", ["failed", "broken", "skipped"])
def test_accepting_a_regression_hides_no_other_failure(project, status):
    fenceline("report")  # which records the runs in their new place
    message = with_category("its own failure", Verdict.UNKNOWN)
    shutil.rmtree("allure-results")
    write_run(Path("allure-results"), max(project.glob("reports/runs/*-a-hung-node-*")), status)
    ((path, run),) = read_results(Path("allure-results")).items()
    path.write_text(json.dumps(run | {"statusDetails": {"message": message}}))
    merge_runs(Path("allure-results"), history.load("reports/history.sqlite"))
    both = result_of(REGRESSED.title)
    assert both["status"] == "failed"
    assert re.fullmatch(r"its own failure\nSlower since .*\[category UNKNOWN]", both["statusDetails"]["message"], re.S)
    fenceline("runs", "trend", "--accept")
    own = result_of(REGRESSED.title)
    assert (own["status"], own["statusDetails"]["message"]) == (status, message)


def test_the_report_of_a_killed_session_is_not_green(tmp_path):
    finished, killed, *others = make_night(tmp_path / "runs", 1)
    for run in others:
        shutil.rmtree(run)
    (killed / "verdict.json").unlink()
    write_run(tmp_path / "results", finished)
    copy = prepare_copy(tmp_path / "results", tmp_path / "copy", tmp_path, history.load(tmp_path / "runs"))
    assert not_passed(copy) == [(SCENARIOS[1].title, "broken")]
    assert "budget 30 s" in result_of(SCENARIOS[0].title, copy)["name"]


def test_results_cannot_have_the_files_of_any_folder_attached(tmp_path):
    run = make_night(tmp_path / "elsewhere", 1)[0]
    (run / "report.html").write_text("PRIVATE")
    write_run(tmp_path / "results", run, "failed")
    copy = prepare_copy(tmp_path / "results", tmp_path / "copy", tmp_path, [])
    assert not_passed(copy) and not any(b"PRIVATE" in path.read_bytes() for path in copy.iterdir())
