"""Tests of the run history: recording, loading and drawing."""

from __future__ import annotations

import json
import re
import shutil
import sqlite3
from pathlib import Path

import pytest

from fenceline.cli import main
from fenceline.report import history
from fenceline.report.history_page import history_page
from tests.report.history_helpers import OLD, make_run, make_runs


def test_a_run_is_recorded_once(tmp_path):
    folder = make_run(tmp_path / "runs", 1)
    with history.opened(tmp_path / "h.sqlite") as db:
        assert history.record_run(db, folder)
        assert not history.record_run(db, folder)
        assert history.record_new_runs(db, tmp_path / "runs") == 0
        (run,) = history.runs(db)
    assert (run.series.topology, run.series.scenario, run.series.driver) == ("web", "Power-off", "uml")
    assert (run.downtime_s, run.verdict, run.host, run.versions) == (
        4.0,
        "PASS",
        "box",
        {"pacemaker": "2.1.5", "image": "1"},
    )
    assert run.phases == (("detect", 2.0), ("fence", 2.0))
    assert history.load(tmp_path / "h.sqlite") == [run]


def test_rows_of_an_outline_are_separate_series(tmp_path):
    for number, row in enumerate(["web", "web-2 s", "web-9 s", "web-9 s"], 1):
        make_run(tmp_path, number, origin=f"x.feature::test_hangs[{row}]")
    grouped = history.by_series(history.load(tmp_path))
    assert {series.scenario: len(runs) for series, runs in grouped.items()} == {
        "Power-off": 1,
        "Power-off [web-2 s]": 1,
        "Power-off [web-9 s]": 2,
    }


@pytest.mark.parametrize("missing", ["run.json", "verdict.json", "topology.yaml"])
def test_folders_that_are_not_runs(tmp_path, missing):
    folder = make_run(tmp_path, 1)
    (folder / missing).unlink()
    with history.opened(tmp_path / "h.sqlite") as db:
        with pytest.raises(history.NoRunFolder, match="not a finished run"):
            history.record_run(db, folder)
        assert history.record_new_runs(db, tmp_path) == 0


def test_files_that_are_not_histories(tmp_path):
    (tmp_path / "text").write_text("not SQLite, but long enough to be taken for a header of it" * 20)
    with pytest.raises(ValueError, match="not a history"):
        history.load(tmp_path / "text")
    (tmp_path / "one-run").mkdir()
    (tmp_path / "one-run" / "run.json").write_text("{}")
    with pytest.raises(ValueError, match="one run; name a folder of run folders"):
        history.load(tmp_path / "one-run")
    with pytest.raises(OSError, match="no such history"):
        history.load(tmp_path / "nothing")
    with pytest.raises(sqlite3.Error), history.opened(tmp_path / "text"):
        pass


@pytest.mark.parametrize("transfer", [shutil.copytree, shutil.move])
def test_runs_in_another_place_are_the_same_runs(tmp_path, transfer):
    make_runs(tmp_path / "a" / "runs", OLD)
    with history.opened(tmp_path / "a" / history.NAME) as db:
        history.record_new_runs(db, tmp_path / "a" / "runs")
    transfer(tmp_path / "a", tmp_path / "b")
    base = tmp_path / "b" / "runs"
    transfer(base / "20260101-run", base / "keep")
    with history.opened(tmp_path / "b" / history.NAME) as db:
        assert history.record_new_runs(db, base) == 0
        assert [Path(run.folder).parent for run in history.runs(db)] == [base] * len(OLD)


def test_a_history_of_another_version_is_refused_and_left_alone(tmp_path):
    path = tmp_path / history.NAME
    with history.opened(path) as db:
        history.record_run(db, make_run(tmp_path, 1))
        db.execute("PRAGMA user_version = 0")
    content = path.read_bytes()
    with pytest.raises(ValueError, match="no format of a history; delete it"):
        history.load(path)
    with pytest.raises(sqlite3.Error, match="no format"), history.opened(path):
        pass
    assert path.read_bytes() == content


def test_a_package_that_older_runs_did_not_record_does_not_split_the_series(tmp_path):
    make_run(tmp_path, 1, pacemaker="2.1.5")
    make_run(tmp_path, 2, drbd="9.22")
    make_run(tmp_path, 3, drbd="9.23")
    first, second, third = history.load(tmp_path)
    assert first.series == second.series != third.series


def test_a_service_that_never_returned_gives_a_lower_bound(tmp_path):
    make_run(tmp_path / "b", 9, 60.0, end_ns=None)
    after = make_runs(tmp_path / "b", OLD)
    assert not re.search(r"(?<!≥ )60\.00", history_page(after, tmp_path))


def test_report_writes_the_page_and_the_history(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)  # no Allure results here
    make_runs(tmp_path / "a", OLD)
    page, db = tmp_path / "page.html", tmp_path / "h.sqlite"
    assert main(["report", "--runs-dir", str(tmp_path / "a"), "--history", str(db), "-o", str(page)]) == 0
    assert "Power-off" in page.read_text()
    assert len(history.load(db)) == 6


def test_the_page_is_self_contained_and_links_to_the_runs(tmp_path):
    runs = make_runs(tmp_path / "runs", OLD) + make_runs(tmp_path / "more", [0, 0], scenario="Nothing <happens>")
    page = history_page(runs, tmp_path)
    assert "http" not in page and "<script" not in page
    assert 'href="runs/20260101-run"' in page
    assert "Nothing &lt;happens&gt;" in page and "every &lt;promise&gt; was kept" in page
    assert "web, uml, box; pacemaker 2.1.5" in page


def test_a_run_whose_folder_is_gone_has_no_link(tmp_path):
    """CI keeps the history between builds, but not the run folders."""
    runs = make_runs(tmp_path / "runs", OLD)
    gone = Path(runs[0].folder)
    shutil.rmtree(gone)
    page = history_page(runs, tmp_path)
    assert gone.name not in page and page.count("(its folder is gone)") == 1
    assert page.count('href="runs') == 2 * (len(runs) - 1) + 1, "of each dot and line, and of the latest run"


def test_a_page_without_runs(tmp_path):
    assert "No runs yet." in history_page([], tmp_path)


def test_a_scaled_run_is_not_in_the_series_of_unscaled_runs(tmp_path):
    plain, scaled = (make_run(tmp_path, number, driver="libvirt") for number in (1, 2))
    (scaled / "run.json").write_text(json.dumps(json.loads((scaled / "run.json").read_text()) | {"time_scale": 5}))
    with history.opened(tmp_path / history.NAME) as db:
        assert history.record_run(db, plain) and history.record_run(db, scaled)
        drivers = [row[0] for row in db.execute("SELECT driver FROM run ORDER BY driver")]
    assert drivers == ["libvirt", "libvirt at time scale 5"]
