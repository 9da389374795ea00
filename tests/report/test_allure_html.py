"""Tests of generating the Allure report, and of the errors when that is impossible."""

from __future__ import annotations

import json
import os
import re

import pytest

from fenceline.cli import main
from fenceline.report import allure_html as module
from fenceline.report.allure_files import RUN_FOLDER, hidden_parameter
from fenceline.report.allure_html import VERSION, NoAllure, allure_html, results_folder
from tests.report.history_helpers import make_run


def calls(tmp_path):
    return (tmp_path / "calls").read_text().splitlines()


def test_the_pinned_version_is_installed_once_and_run(tools, tmp_path):
    for _ in range(2):
        target = allure_html(tmp_path / "allure-results", tmp_path / "allure.html")
        assert target.read_text() == "<html>\n"
    npm, *node = calls(tmp_path)
    assert npm.startswith("npm install") and npm.endswith(f"allure@{VERSION}") and "--ignore-scripts" in npm
    assert len(node) == 2 and "awesome" in node[0] and "--single-file" in node[0]
    assert os.listdir(tmp_path / "cache") == [f"allure-{VERSION}"]


@pytest.mark.parametrize(("gone", "message"), [("node", "Node is not installed"), ("npm", "npm is not installed")])
def test_missing_node_or_npm_is_reported(tools, tmp_path, gone, message):
    (tools / gone).unlink()
    with pytest.raises(NoAllure, match=message):
        allure_html(tmp_path / "allure-results", tmp_path / "allure.html")


@pytest.mark.parametrize(
    ("variable", "message"), [("BROKEN", "node failed: Error: no"), ("SILENT", "wrote no index.html")]
)
def test_a_failure_of_allure_is_reported_in_one_line(tools, tmp_path, monkeypatch, variable, message):
    monkeypatch.setenv(variable, "1")
    with pytest.raises(NoAllure, match=message) as caught:
        allure_html(tmp_path / "allure-results", tmp_path / "allure.html")
    assert "\n" not in caught.value.message and not (tmp_path / "allure.html").exists()


def test_the_history_has_each_build_once_and_no_damaged_line(tools, tmp_path):
    history = tmp_path / "allure.history.jsonl"
    history.write_text('{"uuid": "old"}\n{"uuid": "cut sh')
    for _ in range(2):
        allure_html(tmp_path / "allure-results", tmp_path / "allure.html")
    assert [json.loads(line)["uuid"] for line in history.read_text().splitlines()] == ["old", "new"]


def test_a_hanging_allure_times_out(tools, tmp_path, monkeypatch):
    (tools / "sleep").symlink_to("/bin/sleep")
    (tools / "node").write_text("#!/bin/sh\nexec sleep 60\n")
    monkeypatch.setattr(module, "GENERATE_TIMEOUT_S", 0.3)
    with pytest.raises(NoAllure, match="timed out"):
        allure_html(tmp_path / "allure-results", tmp_path / "allure.html")


def test_links_to_run_folders_can_be_moved_with_the_page(tools, tmp_path, monkeypatch):
    monkeypatch.setenv("LOOK", str(tmp_path / "look"))
    run, results = tmp_path / "reports" / "runs" / "a run", tmp_path / "allure-results"
    run.mkdir(parents=True)
    (run / "report.html").touch()
    folders = [hidden_parameter(RUN_FOLDER, folder) for folder in (run, run.with_name("deleted"))]
    original = json.dumps({"parameters": folders, "links": [{"url": "https://example.org/x", "name": "issue"}]})
    (results / "1-result.json").write_text(original)
    (results / "2-attachment.txt").write_text("ATTACHED")  # copied, because Allure does not follow symbolic links
    (results / "3-result.json").write_text("broken")
    allure_html(results, tmp_path / "reports" / "allure.html")
    recorded = (tmp_path / "look").read_text()
    assert re.findall('"url": "([^"]*)"', recorded) == [
        "https://relative.invalid/#runs/a%20run/report.html",
        "https://example.org/x",
    ]
    assert "ATTACHED" in recorded and "broken" in recorded
    assert (results / "1-result.json").read_text() == original


def test_the_page_has_no_tracking_script(tools, tmp_path):
    (tools / "node").write_text("""#!/bin/sh
mkdir -p report && echo '<p><script async src="https://www.googletagmanager.com/gtag/js?id=G-X"></script><p>' \\
  > report/index.html
""")
    assert allure_html(tmp_path / "allure-results", tmp_path / "allure.html").read_text() == "<p><p>\n"


def test_the_results_folder_is_located(tools, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert results_folder(None, tmp_path / "reports") == tmp_path / "allure-results"
    (tmp_path / "allure-results" / "1-result.json").unlink()
    with pytest.raises(NoAllure, match="pytest --alluredir allure-results"):
        results_folder(None, tmp_path / "reports")
    with pytest.raises(NoAllure, match="no Allure results in elsewhere"):
        results_folder("elsewhere", tmp_path)


def test_the_command_continues_without_allure_unless_it_was_requested(tools, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    make_run(tmp_path / "runs", 1)
    page = ["report", "--runs-dir", str(tmp_path / "runs"), "-o", str(tmp_path / "page.html")]
    assert main(page) == 0
    assert capsys.readouterr().out.splitlines() == [str(tmp_path / "page.html"), str(tmp_path / "allure.html")]
    (tools / "node").unlink()
    assert main(page) == 0
    assert "no Allure report: Node is not installed" in capsys.readouterr().err
    assert main([*page, "--allure", "allure-results"]) == 1
