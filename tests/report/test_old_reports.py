"""The histories and pages of 2.0 lose their secrets, also in a CI job that has none of their runs."""

import json

import pytest

from fenceline.cli import main
from fenceline.report import history
from fenceline.report.allure_files import RUN_FOLDER, hidden_parameter
from fenceline.report.old_runs import make_all_publishable
from fenceline.report.old_texts import opening_of
from tests.chaos.migrations.saved_files import execute, restore
from tests.publishing.planted import leaks

SECRETS = {"topology": "Ol1meta9x", "step": "Ol2step9x", "word": "tiger"}
REASON = 'steps: "And the output of "echo Ol2step9x Ol1meta9x tiger" on the standby contains "x"" failed at 44.218 s'
RESULT = {"name": "Old one", "status": "failed", "duration": 4740, "historyId": "a.b"}


@pytest.fixture
def reports(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "pytest.ini").write_text("[pytest]\n")
    (folder := tmp_path / "reports").mkdir()
    restore("2.0/history.sql", folder / history.NAME)
    execute(folder / history.NAME, f"UPDATE run SET reason = '{REASON}' WHERE verdict = 'FAIL'")
    result = RESULT | {"message": f"verdict FAIL: {REASON}\n\n{REASON}\n[category FAIL: steps]", "trace": REASON}
    entry = json.dumps({"uuid": "old", "testResults": {"a.b": result}})
    (folder / "allure.history.jsonl").write_text(f"{entry}\n{entry[:-9]}")
    (folder / "history.html").write_text(f"<title>Fenceline: failover times</title>\n{REASON}")
    (folder / "allure.html").write_text(f"<title> Fenceline </title>\n{REASON}")
    return folder


def contents(folder):
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def test_the_secrets_leave_and_the_figures_and_the_originals_stay(reports, tmp_path):
    figures = "SELECT begun, scenario, verdict, outage, plus_minus FROM run"
    before, rows = contents(reports), execute(reports / history.NAME, figures)
    make_all_publishable(reports, print)
    assert not leaks(reports, secrets=SECRETS)
    assert execute(reports / history.NAME, figures) == rows
    assert {run.reason for run in history.load(reports / history.NAME) if run.verdict == "FAIL"} == {"steps: ..."}
    results = json.loads((reports / "allure.history.jsonl").read_text())["testResults"]
    assert results == {"a.b": RESULT | {"message": "verdict FAIL: steps: ...\n[category FAIL: steps]"}}
    assert set(before.values()) <= set(contents(tmp_path / ".fenceline").values())


def test_new_pages_and_messages_stay(reports, tools, tmp_path):
    node = (tools / "node").read_text().replace("<html>", "<title> Fenceline </title>")
    entry = json.dumps({"testResults": {"a.b": {"message": "printed `42`"}}})
    (tools / "node").write_text(node.replace('{"uuid": "new"}', entry))
    assert main(["report"]) == 0
    before = contents(reports)
    make_all_publishable(reports, print)
    assert contents(reports) == before and len(before) == 4 and not leaks(reports, secrets=SECRETS)
    assert "printed `42`" in (reports / "allure.history.jsonl").read_text()


@pytest.mark.parametrize("place", ["allure-results", "reports/allure-results"])
def test_earlier_results_get_into_no_new_report(reports, tools, tmp_path, monkeypatch, place):
    (folder := tmp_path / place).mkdir(exist_ok=True)
    labels = [{"name": "framework", "value": "pytest"}, {"name": "verdict", "value": "FAIL"}]
    old = RESULT | {"labels": labels, "steps": [{"name": REASON, "attachments": [{"source": "a-attachment.txt"}]}]}
    new = RESULT | {"labels": labels, "parameters": [hidden_parameter(RUN_FOLDER, reports / "runs/new")]}
    (folder / "a-attachment.txt").write_text(REASON)
    (folder / "a-result.json").write_text(json.dumps(old))
    (folder / "b-result.json").write_text(json.dumps(new))
    monkeypatch.setenv("LOOK", str(tmp_path / "given"))
    assert main(["report"]) == 0
    assert not leaks(folder, tmp_path / "given", secrets=SECRETS) and (folder / "b-result.json").exists()


def test_a_page_of_the_user_stays(reports):
    (reports / "history.html").write_text("<title>Our history</title>")
    make_all_publishable(reports, print)
    assert (reports / "history.html").exists()


@pytest.mark.parametrize(
    ("reason", "opening"),
    [
        ("failover budget: web was down from 9.973 s to the end: at least 10.509 s, budget 10 s", None),
        ("fencing: rs-01 was not fenced", None),
        ("harness: the login failed: tiger", "harness: the login failed ..."),
        ("harness: the login failed\ntiger", "harness: the login failed ..."),
        ("fault effect: login -p tiger had no effect", "fault effect: login ..."),
        ("recovery: Zq7x-001 came late, budget 10 s", "recovery: ... budget ..."),
    ],
)
def test_a_reason_keeps_the_words_that_quote_nothing(reason, opening):
    assert opening_of(reason, {"rs-01"}) == (opening or reason)
