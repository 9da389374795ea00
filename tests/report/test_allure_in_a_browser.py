"""What Allure shows of the simulated nights without a click, compared with the runs' verdicts."""

from __future__ import annotations

import json
import re
import shutil
import subprocess
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import expect

from fenceline.model.load import load_topology
from fenceline.report.allure_html import _installed_program, allure_html
from tests.report.allure_nights import night_results
from tests.report.nights import NIGHTS, REGRESSED, REGRESSION_NIGHT, SCENARIOS, Scenario, judgement_of, make_night
from tests.report.viewer_helpers import browser  # noqa: F401  (a fixture)

ALLURE_2 = "allure-commandline@2.46.2"
pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(shutil.which("npm") is None, reason="no npm: apt-get install nodejs npm"),
    pytest.mark.timeout(900),
]


@pytest.fixture(scope="module")
def results(tmp_path_factory) -> Path:
    """The last night's results. The report next to them also knows the last night before the regression."""
    base = tmp_path_factory.mktemp("nights")
    for night in range(1, NIGHTS + 1):
        if night in (REGRESSION_NIGHT - 1, NIGHTS):
            folder = night_results(base, night)
            allure_html(folder, base / "allure.html", base / "history.html")
        else:
            make_night(base / "runs", night)
    return folder


@pytest.fixture
def page(browser):
    """A page that gets every address from the file system, because Allure's reports need a server."""

    def serve(route) -> None:
        path = Path(urlsplit(route.request.url).path)
        route.fulfill(path=path) if path.is_file() else route.abort()

    page = browser.new_page(viewport={"width": 1440, "height": 900})
    page.set_default_timeout(120_000)
    page.route("**", serve)
    yield page
    page.close()


def downtime_s(scenario: Scenario, night: int) -> float:
    return max((incident.seconds for incident in judgement_of(scenario, night).incidents), default=0.0)


def duration(seconds: float) -> str:
    return "{}s {}ms".format(*divmod(round(seconds * 1000), 1000))


def check_lines(lines: list[str]) -> None:
    assert len(lines) == len(SCENARIOS)
    assert [line for line in lines if "SLOWER" in line] == lines[:1] and REGRESSED.title in lines[0]
    for scenario in SCENARIOS:
        (line,) = (line for line in lines if scenario.title in line)
        now_s, before_s = downtime_s(scenario, NIGHTS), downtime_s(scenario, NIGHTS - 1)
        budget_s = next(iter(load_topology(scenario.topology).services.values())).failover_budget
        assert f"down {now_s:.2f} s, budget {budget_s:g} s" in line
        if before_s:
            assert int(re.search(r"change (\S+) %", line)[1]) == round(100 * (now_s / before_s - 1))


def check_allure_3(page, report: Path) -> None:
    page.goto(f"http://localhost{report}")
    leaves = page.get_by_test_id("tree-leaf")
    expect(leaves.first).to_be_in_viewport(timeout=120_000)
    check_lines(leaves.all_inner_texts())
    expect(leaves.first).to_contain_text(duration(downtime_s(REGRESSED, NIGHTS)))


def test_our_report_and_its_history_tab(page, results):
    # A busy browser may pause between Allure's program and its data. This script makes it do so.
    program, data = (results.parent / "allure.html").read_text().split("<script async>")
    pause = """<script>document.write('<script src="pause.js"></' + 'script>')</script>"""  # cannot be preloaded
    (results.parent / "paused.html").write_text(f"{program}{pause}<script async>{data}")
    page.route("**/pause.js", lambda route: (page.wait_for_timeout(1500), route.abort()))
    check_allure_3(page, results.parent / "paused.html")
    link = page.locator('a[href="history.html"]').bounding_box()
    assert link["y"] + link["height"] <= page.locator("#app").bounding_box()["y"]
    page.get_by_text(REGRESSED.title).click()
    page.get_by_text("History").first.click()
    earlier = page.get_by_test_id("test-result-history-item").last.inner_text()
    assert duration(downtime_s(REGRESSED, REGRESSION_NIGHT - 1)) in earlier


def test_plain_allure_3_with_a_group_of_other_results(page, results, tmp_path):
    mixed = shutil.copytree(results, tmp_path / "results")
    other = {"name": "episode", "status": "passed", "labels": [{"name": "parentSuite", "value": "chaos"}]}
    (mixed / "other-result.json").write_text(json.dumps(other))
    subprocess.run(["node", _installed_program(), "generate", mixed], cwd=tmp_path, check=True)
    check_allure_3(page, tmp_path / "allure-report/index.html")


@pytest.mark.skipif(shutil.which("java") is None, reason="no Java: apt-get install default-jre-headless")
def test_plain_allure_2(page, results, tmp_path):
    subprocess.run(["npx", "--yes", "--ignore-scripts", ALLURE_2, "generate", results], cwd=tmp_path, check=True)
    page.goto(f"http://localhost{tmp_path}/allure-report/index.html")
    cell = page.get_by_text(REGRESSED.title)
    expect(cell).to_be_in_viewport(timeout=120_000)
    check_lines(re.split("\N{NO-BREAK SPACE}\u3000", cell.inner_text()))
