"""Downtime that is expected or not judged stays visible, and is not compared with the budget."""

import json
import sqlite3
from contextlib import closing
from dataclasses import replace

import pytest

from fenceline.diagnosis.result_text import headline
from fenceline.judge.verdict import judgement_to_json
from fenceline.model.verdict import Incident, Judgement, Verdict
from fenceline.report import history
from fenceline.report.allure_results import _show_figures
from fenceline.report.availability import Availability, availability_text
from fenceline.report.history_page import history_page
from fenceline.report.overview import overview
from fenceline.report.tables import downtime_text
from tests.report.history_helpers import make_run

BLACKOUT = Incident("web", 1, 2, 80.0, 0.03, expected_s=62.0)


def saved_run(base, number, *incidents):
    folder = make_run(base, number)
    (folder / "topology.yaml").write_text("name: web\nservices:\n  web:\n    failover_budget: 30s\n")
    judgement = Judgement(Verdict.PASS, (), incidents, {"seconds": 100.0})
    (folder / "verdict.json").write_text(judgement_to_json(judgement))
    return folder


@pytest.mark.parametrize(
    ("incident", "ending"),
    [
        (BLACKOUT, "80.00 s ± 0.03 s, of which 62.00 s expected"),
        (replace(BLACKOUT, excused_s=3.0), "80.00 s ± 0.03 s, of which 62.00 s expected, 3.00 s not judged"),
        (replace(BLACKOUT, end_ns=None), "at least 80.00 s, of which 62.00 s expected"),
        (replace(BLACKOUT, expected_s=0.0), "80.00 s ± 0.03 s"),
    ],
)
def test_the_sentence_of_an_incident(incident, ending):
    judgement = Judgement(Verdict.PASS, (), (incident,))
    assert headline(judgement).endswith(ending)
    assert downtime_text(judgement).endswith(ending)


@pytest.mark.parametrize(
    ("incidents", "downtime", "used"),
    [
        ([BLACKOUT], "80.00 s (62.00 s expected)", "60 %"),
        ([replace(BLACKOUT, expected_s=80.0)], "80.00 s (80.00 s expected)", "0 %"),
        ([replace(BLACKOUT, expected_s=0.0, excused_s=77.0)], "80.00 s (77.00 s not judged)", "10 %"),
        ([Incident("web", 1, 2, 27.0, 0.03), BLACKOUT], "80.00 s (62.00 s expected)", "90 %"),
    ],
)
def test_only_the_counted_downtime_uses_the_budget(tmp_path, incidents, downtime, used):
    saved_run(tmp_path, 1, *incidents)
    cells = overview(history.load(tmp_path)).rows[0].cells
    assert (cells["Downtime"], cells["Used"]) == (downtime, used)


def test_the_sentence_the_page_and_allure_show_the_outage_as_expected(tmp_path):
    saved_run(tmp_path, 1, BLACKOUT)
    runs = history.load(tmp_path)
    table = overview(runs)
    assert table.sentence.endswith("is 60 % (18.00 s of 30 s), not counting expected outages.")
    page = history_page(runs, tmp_path)
    assert "267 %" not in page and "80.00 s ± 0.030 s (62.00 s expected)" in page
    assert "the part that counts against the budget" in page
    result = {"name": "Power-off", "labels": []}
    _show_figures(result, table.rows[0])
    assert result["name"].endswith("down 80.00 s (62.00 s expected), budget 30 s")


def test_a_verdict_and_a_history_without_these_figures_still_open(tmp_path):
    folder, path = saved_run(tmp_path / "runs", 1, BLACKOUT), tmp_path / "history.sqlite"
    verdict = json.loads((folder / "verdict.json").read_text())
    del verdict["incidents"][0]["expected_s"], verdict["incidents"][0]["excused_s"]
    (folder / "verdict.json").write_text(json.dumps(verdict))
    with history.opened(path) as db:
        history.record_run(db, folder)
    with closing(sqlite3.connect(path)) as db:
        db.execute("DROP TABLE uncounted")
    table = overview(history.load(path))
    assert table.rows[0].cells["Downtime"] == "80.00 s"
    assert "includes time to which that budget does not apply" in table.sentence


def test_the_judged_share_of_a_generated_schedule():
    judgement = Judgement(Verdict.PASS, figures={"availability": {"seconds": 60.0, "unjudged_s": 15.0}})
    assert availability_text(judgement) == "availability was judged for 75 % of 60.0 s, and not for 15.0 s"
    assert availability_text(replace(judgement, verdict=Verdict.BROKEN)) == ""
    assert availability_text(Judgement(Verdict.PASS)) == ""


@pytest.mark.parametrize(("seconds", "unjudged_s", "share"), [(600, 0, " 100 %"), (600, 1, " 99 %"), (0, 0, " 0 %")])
def test_only_a_run_that_was_judged_throughout_has_the_full_share(seconds, unjudged_s, share):
    assert share in str(Availability(seconds, unjudged_s))
