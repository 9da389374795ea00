"""Tests of the report pages in headless Chromium."""

import html
import json
import re
import statistics
import subprocess
from urllib.parse import unquote

import pytest

from fenceline.model.load import load_run_topology
from fenceline.report import history
from fenceline.report.history_page import history_page
from fenceline.report.run_page import write_run_page
from tests.config.adopt.acceptance_helpers import project, run_folder  # noqa: F401  (a fixture)
from tests.report import nights, sample
from tests.report.history_helpers import OLD, make_runs
from tests.report.in_a_browser_helpers import BROWSER
from tests.report.run_page_helpers import save
from tests.signoff.helpers import write_report

WIDTHS = (1280, 390)
#: A page that loads the report in a frame of each width and prints the width that the content needs.
FRAMES = """<!doctype html><title>frames</title><body>{frames}<script>
onload = () => {{ for (const frame of document.querySelectorAll("iframe"))
    document.body.append(`|width ${{frame.width}} needs ${{frame.contentDocument.documentElement.scrollWidth}}|`); }};
</script>"""

pytestmark = [
    pytest.mark.integration,
    pytest.mark.skipif(BROWSER is None, reason="no Chromium: apt-get install chromium"),
    pytest.mark.timeout(300),
]


@pytest.fixture(params=["run", "nights", "acceptance"])
def page(request, tmp_path):
    if request.param == "run":
        return write_run_page(save(tmp_path, sample.heartbeat_cut()))
    if request.param == "nights":
        path = tmp_path / "history.html"
        path.write_text(history_page(make_runs(tmp_path / "runs", OLD), tmp_path))
        return path
    adopted = request.getfixturevalue("project")
    base = adopted / "reports" / "a"
    write_run_page(run_folder(base, "The active node loses power"))
    return write_report(adopted, base).page


def opened(path, profile, *options):
    return subprocess.run(
        [
            BROWSER,
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            f"--user-data-dir={profile}",
            "--enable-logging=stderr",
            "--window-size=1400,900",
            *options,
            path.as_uri(),
        ],
        capture_output=True,
        text=True,
        check=True,
        timeout=1200,
    )


def test_a_page_is_readable_at_both_widths_and_has_no_script_error(page, tmp_path):
    text = html.escape(page.read_text(), quote=True)
    frames = tmp_path / "frames.html"
    frames.write_text(
        FRAMES.format(
            frames="".join(f'<iframe width="{width}" height="900" srcdoc="{text}"></iframe>' for width in WIDTHS)
        )
    )
    done = opened(frames, tmp_path / "profile", "--dump-dom")
    assert [line for line in done.stderr.splitlines() if "CONSOLE" in line and "rror" in line] == []
    needed_widths = {int(width): int(needs) for width, needs in re.findall(r"\|width (\d+) needs (\d+)\|", done.stdout)}
    assert needed_widths.keys() == set(WIDTHS)
    assert [(width, needs) for width, needs in needed_widths.items() if needs > width] == []


def test_a_page_can_be_printed(page, tmp_path):
    printed = tmp_path / "page.pdf"
    opened(page, tmp_path / "profile", "--no-pdf-header-footer", f"--print-to-pdf={printed}")
    assert printed.read_bytes().startswith(b"%PDF") and printed.stat().st_size > 5000


#: Follows the link of the last row, and then prints what the reader saw.
READ_TREND = """<script>onload = () => {
    const rows = [...document.querySelectorAll("#overview tbody")], bottom = rows.at(-1).getBoundingClientRect().bottom;
    const cells = rows.map(row => [...row.querySelectorAll("td")].map(cell => cell.innerText));
    rows.at(-1).querySelector("a").click();
    const open = [...document.querySelectorAll("details[open] > summary")].map(summary => summary.innerText);
    document.body.textContent = JSON.stringify({bottom, cells, open});
}</script>"""


def test_the_first_screen_of_the_trend_has_the_figures_of_the_verdicts(tmp_path):
    expected = {}
    for scenario, *folders in zip(nights.SCENARIOS, *nights.make_nights(tmp_path / "runs"), strict=True):
        verdicts = [json.loads((folder / "verdict.json").read_text()) for folder in folders]
        seconds = [sum(incident["seconds"] for incident in verdict["incidents"]) for verdict in verdicts]
        service, *_ = load_run_topology(folders[-1]).services.values()
        current = seconds[-3:] if scenario is nights.REGRESSED else seconds
        expected[f"{scenario.title} {scenario.topology}"] = [
            pytest.approx(seconds[-1], abs=0.0051),
            service.failover_budget,
            round(100 * seconds[-1] / service.failover_budget),
            seconds[-2] and round(100 * (seconds[-1] / seconds[-2] - 1)),
            pytest.approx(statistics.quantiles(current, n=20, method="inclusive")[-1], abs=0.0051),
        ]
    path = tmp_path / "history.html"
    path.write_text(history_page(history.load(tmp_path / "runs"), tmp_path) + READ_TREND)
    output = opened(path, tmp_path / "profile", "--dump-dom").stdout
    seen = json.loads(html.unescape(re.search("<body>(.*)</body>", output)[1]))
    rows = seen["cells"]
    assert {row[0]: [float(cell.split()[0]) for cell in row[2:7]] for row in rows} == expected
    assert [row[1] for row in rows] == ["PASS, slower"] + ["PASS"] * 19 and nights.REGRESSED.title in rows[0][0]
    assert re.fullmatch(r'Slower since build 112: .*\+32 %.*"detect".* Changed: stack.token 1s → 3s.', rows[0][-1])
    shares = [expected[row[0]][2] for row in rows[1:]]
    assert shares == sorted(shares, reverse=True)
    assert seen["bottom"] < 900 and seen["open"] == [rows[0][0], rows[-1][0]]


def test_no_link_is_broken(page):
    text = page.read_text()
    anchors = set(re.findall(r'id="([^"]+)"', text))
    for target in re.findall(r'(?:href|src)="([^"]+)"', text):
        if target.startswith("data:"):
            continue
        if target.startswith("#"):
            assert target[1:] in anchors, target
        else:
            assert (page.parent / unquote(html.unescape(target).partition("#")[0])).exists(), target
