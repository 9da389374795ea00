"""One build as Chromium shows it: in our report and in plain Allure 2 and 3, as a file and from a web server."""

from __future__ import annotations

import re
import shutil
import subprocess
import threading
from collections.abc import Iterator
from functools import cache, partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from fenceline.model.load import load_topology
from fenceline.report.allure_html import _installed_program, allure_html
from tests.report.allure_build import CAUSE, FAILED, GATED, REPEATED, UNDECIDED, make_build
from tests.report.allure_nights import night_results
from tests.report.nights import NIGHTS, REGRESSED, REGRESSION_NIGHT, SCENARIOS, Scenario, judgement_of, make_night
from tests.report.viewer_helpers import browser  # noqa: F401  (a fixture)

ALLURE_2 = "allure-commandline@2.46.2"
#: What Jenkins sends with archived files (hudson.model.DirectoryBrowserSupport). Its Allure plugin sends no policy.
JENKINS_POLICY = "sandbox allow-same-origin; default-src 'none'; img-src 'self'; style-src 'self';"
JENKINS, ARTIFACTS = "job/x/12/allure", "job/x/12/artifact/reports"
TIMEOUT_MS = 120_000
NOT_PASSED = {
    **dict.fromkeys((REGRESSED.title, FAILED, GATED, CAUSE), "failed"),
    **dict.fromkeys(UNDECIDED.values(), "broken"),
}
#: (generator, form, place). A browser lets the folder forms load their data only from a server.
REPORTS = [
    *(("fenceline", "single file", place) for place in ("file", "server", JENKINS)),
    *((plain, "single file", place) for plain in ("allure 3", "allure 2") for place in ("file", JENKINS)),
    *((plain, "folder", place) for plain in ("allure 3", "allure 2") for place in ("server", JENKINS)),
]
pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(shutil.which("npm") is None, reason="no npm: apt-get install nodejs npm"),
    pytest.mark.timeout(900),
]


@pytest.fixture(scope="module")
def published(tmp_path_factory):
    """Return a function that gives the folder of a report. It is a copy, and the project that it came from is gone."""
    base = tmp_path_factory.mktemp("build")
    make_build(base / "project")
    for name in ("reports", "allure-results"):
        (base / "project" / name).rename(base / name)

    @cache
    def folder_of(generator: str, form: str) -> Path:
        if generator == "fenceline":
            return base / "reports"
        if generator == "allure 2" and shutil.which("java") is None:
            pytest.skip("no Java: apt-get install default-jre-headless")
        is_single, folder = form == "single file", base / f"{generator} {form}"
        if generator == "allure 2":
            command = ["npx", "--yes", "--ignore-scripts", ALLURE_2, "generate"]
        else:
            command = ["node", _installed_program(), "awesome" if is_single else "generate"]
        options = ["--single-file"] if is_single else []
        subprocess.run([*command, "allure-results", *options, "--output", folder], cwd=base, check=True)
        return folder

    return folder_of


class Handler(SimpleHTTPRequestHandler):
    def end_headers(self) -> None:
        if self.path.startswith(f"/{ARTIFACTS}"):
            self.send_header("Content-Security-Policy", JENKINS_POLICY)
        self.send_header("X-Content-Type-Options", "nosniff")
        super().end_headers()

    def log_message(self, *arguments) -> None:
        pass


@pytest.fixture
def address_of(tmp_path):
    """Return a function that gives the address of a folder in a place: "file", "server", or a path on the server."""
    root = tmp_path / "www"
    with ThreadingHTTPServer(("127.0.0.1", 0), partial(Handler, directory=root)) as server:
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()

        def address(folder: Path, place: str) -> str:
            if place == "file":
                return f"{folder.as_uri()}/"
            path = "" if place == "server" else f"{place}/"
            (root / path).parent.mkdir(parents=True, exist_ok=True)
            (root / path).symlink_to(folder)
            return f"http://127.0.0.1:{server.server_port}/{path}"

        yield address
        server.shutdown()


@pytest.fixture
def page(browser) -> Iterator[Page]:
    """A page that reaches only files and this host. Plain Allure would call a tracking service."""
    context = browser.new_context(viewport={"width": 1440, "height": 900})
    context.set_default_timeout(TIMEOUT_MS)
    context.route(re.compile(r"^https?://(?!127\.0\.0\.1:)"), lambda route: route.abort())
    expect.set_options(timeout=TIMEOUT_MS)
    yield context.new_page()
    expect.set_options(timeout=None)
    context.close()


class Allure3:
    def __init__(self, page: Page, address: str, generator: str = "fenceline") -> None:
        self.page, self.address, self.generator = page, address, generator

    def lines(self):
        self.page.goto(f"{self.address}#")
        return self.page.get_by_test_id("tree-leaf")

    def has_status(self, line, status: str):
        return line.get_by_test_id(f"tree-leaf-status-{status}")

    def heading(self):
        return self.page.get_by_role("heading", level=1)

    def message(self):
        return self.page.get_by_test_id("test-result-error").first

    def description(self):
        return self.page.get_by_test_id("test-result-description-frame").content_frame

    def open_attachment(self, name: str):
        attachment = self.page.get_by_test_id("test-result-attachment").filter(has_text=name).first
        attachment.get_by_text(name, exact=True).click()
        return attachment.locator("iframe").content_frame


class Allure2(Allure3):
    def lines(self):
        self.page.goto(f"{self.address}#suites")
        for group in ("did not pass", "chaos night", "causes"):
            node = self.page.locator(".node__title").filter(has_text=group).first
            if "node__expanded" not in node.locator("..").get_attribute("class"):
                node.click()
        return self.page.locator(".node__leaf")

    def has_status(self, line, status: str):
        return line.locator(f"[class*=status_{status}]")

    def heading(self):
        return self.page.locator(".test-result__name")

    def message(self):
        return self.page.locator(".status-details").first

    def description(self):
        return self.page.locator(".description__text")

    def open_attachment(self, name: str):
        self.page.locator(".attachment-row").filter(has_text=name).filter(visible=True).first.click()
        return self.page.locator("iframe").first.content_frame


@pytest.fixture(params=REPORTS, ids=", ".join)
def report(request, published, address_of, page) -> Allure3:
    generator, form, place = request.param
    address = address_of(published(generator, form), place)
    address += "allure.html" if generator == "fenceline" else "index.html" if place == "file" else ""
    if (generator, form) == ("allure 3", "single file"):
        page.add_init_script("window.allureReportData = {}")  # Allure's own defect: see allure_html._AWAIT_DATA
    return (Allure2 if generator == "allure 2" else Allure3)(page, address, generator)


def open_result(report: Allure3, title: str) -> None:
    report.lines().filter(has_text=title).first.click()
    expect(report.heading()).to_contain_text(title)


def downtime_s(scenario: Scenario, night: int) -> float:
    return max((incident.seconds for incident in judgement_of(scenario, night).incidents), default=0.0)


def duration(seconds: float) -> str:
    return "{}s {}ms".format(*divmod(round(seconds * 1000), 1000))


def check_figures(lines: list[str]) -> None:
    assert [REGRESSED.title in line for line in lines if "SLOWER" in line] == [True]
    for scenario in SCENARIOS:
        (line,) = (line for line in lines if scenario.title in line)
        now_s, before_s = downtime_s(scenario, NIGHTS), downtime_s(scenario, NIGHTS - 1)
        budget_s = next(iter(load_topology(scenario.topology).services.values())).failover_budget
        assert line.index(scenario.title) < line.index(f"down {now_s:.2f} s, budget {budget_s:g} s")
        if before_s:
            assert int(re.search(r"change (\S+) %", line)[1]) == round(100 * (now_s / before_s - 1))


def check_list(report: Allure3) -> None:
    lines = report.lines()
    for title, status in (dict.fromkeys((each.title for each in SCENARIOS), "passed") | NOT_PASSED).items():
        expect(report.has_status(lines.filter(has_text=title), status)).to_be_visible()
    check_figures(lines.all_inner_texts())


def check_regression(report: Allure3) -> None:
    open_result(report, REGRESSED.title)
    expect(report.message()).to_contain_text('The phase "detect" grew from 2.30 to 6.97 s. Changed: stack.token')
    expect(report.description().locator("tr").nth(1)).to_have_text(re.compile(r"detect\s+2.30 s\s+6.97 s\s+\+4.67 s"))
    table = report.open_attachment("failover phases")
    expect(table.locator("tr.sum")).to_contain_text(f"{downtime_s(REGRESSED, NIGHTS):.2f}")
    assert table.locator("body").inner_text().startswith("mysql was down")


def check_failure(report: Allure3) -> None:
    open_result(report, FAILED)
    expect(report.message()).to_contain_text(re.compile(r"39.265 s, budget 30 s.*Cause: for 32.6 s.*`token", re.S))
    assert report.message().inner_text().count("39.265 s") == 1
    assert "fenceline.plugin" not in report.page.locator("body").inner_text()
    table = report.open_attachment("verdict and checks")
    expect(table.locator("tr.bad").first).to_contain_text("failover budget")
    assert table.locator("body").inner_text().startswith("FAIL")


def check_evidence(report: Allure3, title: str, heading: str) -> None:
    """One click on the result's page opens the viewer of its run."""
    open_result(report, title)
    if report.generator == "fenceline":
        with report.page.expect_popup() as popup:
            report.page.get_by_role("link", name="run viewer").first.click()
        viewer = popup.value
    else:
        viewer = report.open_attachment("run viewer")
        assert not report.page.get_by_role("link", name="run viewer").count()
    expect(viewer.locator("h1")).to_have_text(heading)
    # Allure 3 removes an attachment's scripts. Elsewhere they have drawn the timeline.
    expect(viewer.locator("#opening" if report.generator == "allure 3" else "#timeline canvas").first).to_be_visible()


def test_the_results_and_their_evidence(report):
    check_list(report)
    check_regression(report)
    check_failure(report)
    for title in (FAILED, REPEATED, UNDECIDED["BROKEN"]):
        check_evidence(report, title, title)
    check_evidence(report, CAUSE, "chaos: power")


def test_our_report_links_to_each_repetition_and_to_the_trend(published, address_of, page):
    report = Allure3(page, address_of(published("fenceline", ""), JENKINS) + "allure.html")
    open_result(report, REPEATED)
    links = page.get_by_role("link", name="run viewer")
    expect(links).to_have_count(3)
    addresses = set(links.evaluate_all("links => links.map(link => link.href)"))
    assert len(addresses) == 3 and all(page.request.get(address).ok for address in addresses)
    link = page.get_by_role("link", name="Open the trend")
    assert sum(link.bounding_box()[key] for key in ("y", "height")) <= page.locator("#app").bounding_box()["y"]
    link.click()
    expect(page.get_by_text("1 became slower")).to_be_visible()


def test_the_viewer_that_plain_allure_3_downloads_runs_its_scripts(published, address_of, page, tmp_path):
    open_result(Allure3(page, address_of(published("allure 3", "folder"), JENKINS)), FAILED)
    with page.expect_download() as download:
        page.get_by_test_id("test-result-attachment").filter(has_text="run viewer").get_by_role("button").last.click()
    download.value.save_as(tmp_path / "viewer.html")
    page.goto((tmp_path / "viewer.html").as_uri())
    expect(page.locator("#timeline canvas").first).to_be_visible()


def test_the_first_page_of_allure_2_lists_the_downtimes(published, address_of, page):
    page.goto(address_of(published("allure 2", "folder"), JENKINS))
    cell = page.get_by_text(f"FAILED: {REGRESSED.title}")
    expect(cell).to_be_in_viewport()
    check_figures(re.split("\N{NO-BREAK SPACE}\u3000", cell.inner_text()))


def test_an_archived_report_says_that_jenkins_has_blocked_it(published, address_of, page):
    page.goto(address_of(published("fenceline", ""), ARTIFACTS) + "allure.html")
    expect(page.locator("noscript p")).to_be_in_viewport()
    page.get_by_role("link", name="Open the trend").click()
    expect(page.get_by_text("1 became slower")).to_be_visible()


def test_our_report_stays_small(published):
    """Allure's own program has 3.6 MB."""
    assert (published("fenceline", "") / "allure.html").stat().st_size < 6.5 * 10**6


def test_our_report_waits_for_its_data_and_has_a_history(page, address_of, tmp_path):
    base = tmp_path / "nights"
    for night in range(1, NIGHTS + 1):
        if night in (REGRESSION_NIGHT - 1, NIGHTS):
            allure_html(night_results(base, night), base / "allure.html")
        else:
            make_night(base / "runs", night)
    # A busy browser may pause between Allure's program and its data. This script makes it do so.
    program, data = (base / "allure.html").read_text().split("<script async>")
    pause = """<script>document.write('<script src="pause.js"></' + 'script>')</script>"""  # cannot be preloaded
    (base / "paused.html").write_text(f"{program}{pause}<script async>{data}")
    page.route("**/pause.js", lambda route: (page.wait_for_timeout(1500), route.abort()))
    open_result(Allure3(page, address_of(base, "server") + "paused.html"), REGRESSED.title)
    page.get_by_text("History").first.click()
    earlier = page.get_by_test_id("test-result-history-item").last.inner_text()
    assert duration(downtime_s(REGRESSED, REGRESSION_NIGHT - 1)) in earlier
