"""The run viewer and the history page as a reader uses them in Chromium: by keyboard, on a phone, and in a frame."""

import gzip
import html
import json
import re

import pytest
from playwright.sync_api import expect

from fenceline.model.event import Event
from fenceline.model.node_logs import FILE
from fenceline.report import history
from fenceline.report.history_page import history_page
from fenceline.report.run_page import write_run_page
from tests.corpus import causes, runs
from tests.judge import logs
from tests.judge.logs import A, B
from tests.report.explanation.account_helpers import double_mount, saved
from tests.report.history_helpers import make_run
from tests.report.viewer_helpers import browser  # noqa: F401  (a fixture)

pytestmark = pytest.mark.integration
expect.set_options(timeout=60_000)  # for a busy host
NEVER_MOUNTED = "Then the file system was never mounted on two nodes"


@pytest.fixture
def visit(browser):
    """Return a function that opens a page. A script's error fails the test."""
    contexts, errors = [], []

    def open_page(path, width=1280, **options):
        contexts.append(browser.new_context(viewport={"width": width, "height": 800}, **options))
        page = contexts[-1].new_page()
        page.on("pageerror", lambda error: errors.append(error))
        page.goto(path.as_uri())
        if path.name == "report.html" and options.get("java_script_enabled", True):
            page.wait_for_selector("#view:not(:empty)")
        return page

    yield open_page
    for context in contexts:
        context.close()
    assert errors == []


@pytest.fixture(scope="module")
def late_failover(tmp_path_factory):
    """The viewer of a real run with its nodes' logs. Its third step missed a deadline of 3 s from 27.522 s."""
    return write_run_page(causes.load("missed-deadline", tmp_path_factory.mktemp("late")).folder)


@pytest.fixture(scope="module")
def mounted_twice(tmp_path_factory):
    """The viewer of a double mount at 12.1 s, which a step notices at 19 s. The service is down from 14 s to 16 s."""
    log, folder = double_mount(), tmp_path_factory.mktemp("twice")
    log.events = [
        event for event in log.events if not (event.kind == "reply" and logs.ns(14) < event.t_ns < logs.ns(16))
    ]
    log.bad(14, 16)
    window = dict.fromkeys(("since_ns", "earliest_ns", "acted_ns"), logs.ns(9)) | {"begun_ns": logs.ns(19)}
    predicate = {"predicate": "invariant holds", "arguments": {"invariant": "single mount"}, "mode": "always"}
    log.add(19, "scenario", None, "step", text=NEVER_MOUNTED, status="begin")
    log.add(19, "scenario", None, "expectation", id=1, text=NEVER_MOUNTED, **predicate, **window)
    log.add(19, "scenario", None, "step", text=NEVER_MOUNTED, status="failed", error="twice", expectation=1)
    saved(folder, log, unreached_steps=["And the VIP never had <b>two</b> owners"])
    return write_run_page(folder)


def selection(page):
    return page.evaluate("viewer.log.selection && [viewer.log.selection.start, viewer.log.selection.end]")


#: Whether a part of the focused element is in the window, and nothing lies on top of that.
IS_FOCUS_VISIBLE = """() => {
    const box = document.activeElement.getClientRects()[0];
    const y = (Math.max(box.top, 0) + Math.min(box.bottom, innerHeight)) / 2;
    return document.activeElement.contains(document.elementFromPoint(box.left + 3, y));
}"""


@pytest.mark.parametrize("width", [1280, 800, 390])
def test_tab_reaches_every_control_and_nothing_covers_it(visit, late_failover, width):
    page = visit(late_failover, width)
    page.evaluate("window.reached = new Set(); addEventListener('focusin', event => reached.add(event.target))")
    page.evaluate("document.getElementById('files').nextElementSibling.remove()")  # dozens of ordinary links
    controls = page.locator("#screen :is([tabindex], button, select, input, summary):visible")
    for _ in range(controls.count() + 2):
        page.keyboard.press("Tab")
        assert page.evaluate(IS_FOCUS_VISIBLE), page.evaluate("document.activeElement.outerHTML.slice(0, 200)")
    assert controls.count() > 20
    assert controls.evaluate_all("all => all.filter(each => !reached.has(each)).map(each => each.outerHTML)") == []


@pytest.mark.parametrize("target", ["#steps tr", "#account tr", "#scroller", "#lines"])
def test_the_keys_of_the_browser_are_not_cancelled(visit, late_failover, target):
    page = visit(late_failover)
    cancelled = page.locator(target).first.evaluate(
        """(target, keys) => keys.filter(
            key => !target.dispatchEvent(new KeyboardEvent("keydown", {...key, bubbles: true, cancelable: true})))""",
        [
            *({"key": key} for key in ("Tab", "F5", "PageDown", "a")),
            *({"key": key, "ctrlKey": True} for key in "f+-"),
            {"key": "ArrowLeft", "altKey": True},
        ],
    )
    assert cancelled == []


@pytest.mark.parametrize("key", ["Enter", "Space"])
def test_a_key_selects_a_step_and_escape_clears_it(visit, late_failover, key):
    page = visit(late_failover)
    page.keyboard.press("Tab")
    page.keyboard.press("Tab")
    page.keyboard.press(key)
    expect(page.locator("[aria-current]")).to_contain_text("2. When corosync is killed")
    assert selection(page) == pytest.approx([27.522, 27.552], abs=0.001) and page.evaluate("scrollY") == 0
    page.keyboard.press("Escape")
    assert selection(page) is None and page.locator("[aria-current]").count() == 0


def test_the_arrow_keys_reach_the_bars_of_the_timeline(visit, late_failover):
    page = visit(late_failover)
    page.focus("#scroller")
    page.keyboard.press("ArrowRight")
    page.keyboard.press("ArrowRight")
    expect(page.locator("[aria-current]")).to_contain_text("2. When corosync is killed")
    for _ in range(3):
        page.keyboard.press("ArrowDown")
    expect(page.locator("#count")).to_contain_text("downtime: intranet was down for 3.29 s")
    before = page.inner_text("#view")
    page.keyboard.press("+")
    expect(page.locator("#view")).not_to_have_text(before)
    for _ in range(page.evaluate("viewer.timeline.rows.length")):
        page.keyboard.press("ArrowDown")
    assert page.evaluate("viewer.timeline.selection.row === viewer.timeline.rows.at(-1)")
    expect(page.locator(".marker")).to_be_in_viewport()


def test_a_search_highlights_its_hits_and_ignores_the_name_of_the_harness(visit, late_failover):
    page = visit(late_failover)
    page.fill("#search", "Fenc")
    messages = page.locator(".line .message").all_inner_texts()
    assert "was switched off by its fence device" in messages
    assert [text for text in messages if "fenc" not in text.lower().replace("fenceline", "")] == []
    assert page.locator(".line:not(:has(mark))").count() == 0
    assert {text.lower() for text in page.locator("mark").all_inner_texts()} == {"fenc"}
    page.fill("#search", "[KNET  ] host")
    expect(page.locator("mark").first).to_have_text("[KNET  ] host")


def test_the_failed_step_selects_its_violation_and_is_marked(visit, mounted_twice):
    page = visit(mounted_twice)
    page.click("#steps .violation")
    page.mouse.move(0, 0)
    assert selection(page) == pytest.approx([12.1, 12.1])
    expect(page.locator("#steps [aria-current]")).to_contain_text("violated at 12.100 s")
    expect(page.locator("#steps [aria-current]")).not_to_have_css("background-color", "rgba(0, 0, 0, 0)")
    expect(page.locator(".line", has_text=f"{B} fenceline").filter(has_text="mounted /srv/www")).to_be_in_viewport()


def test_a_missed_deadline_selects_the_time_that_was_allowed(visit, late_failover):
    page = visit(late_failover)
    page.click("#steps .violation")
    assert selection(page) == pytest.approx([27.522, 30.522], abs=0.001)


def test_the_steps_that_were_never_reached_are_listed(visit, mounted_twice):
    rows = visit(mounted_twice).locator("#steps tr")
    expect(rows).to_contain_text([NEVER_MOUNTED, "2. And the VIP never had <b>two</b> owners not reached"])


def test_a_step_that_never_ended_is_listed_as_undecided(visit, tmp_path):
    saved(tmp_path, double_mount().add(15, "scenario", None, "step", text="When it hangs", status="begin"))
    expect(visit(write_run_page(tmp_path)).locator("#steps .undecided")).to_contain_text("When it hangs")


def test_the_banner_of_a_double_mount_has_the_downtime(visit, mounted_twice):
    banner = visit(mounted_twice).locator(".verdict")
    expect(banner).to_contain_text(re.compile(r"mounted on two nodes.*web was down for 2\.\d\d s", re.S))


@pytest.fixture(scope="module")
def passed(tmp_path_factory):
    """The viewer of a real run of 20 s, whose final healing skipped most of a boot of 30 s."""
    folder = tmp_path_factory.mktemp("passed")
    for name, text in runs.unpack(next(runs.RUNS.glob("tour/web-iscsi-heartbeat-cut-triggers*"))).items():
        (folder / name).write_text(text)
    return write_run_page(folder)


def test_the_figures_of_a_passed_run_agree_with_its_timeline(visit, passed):
    page = visit(passed)
    banner = page.inner_text(".verdict")
    total_s, seen_s, skipped_s = map(
        float, re.search(r"redundancy for (\S+) s .*\((\S+) s in this run, and (\S+) s of boot time", banner).groups()
    )
    bars = page.evaluate("Object.fromEntries(viewer.timeline.rows.map(row => [row.track.name, row.bars[0]]))")
    assert total_s == pytest.approx(seen_s + skipped_s, abs=0.11)
    assert seen_s == pytest.approx(bars["no redundancy"]["end"] - bars["no redundancy"]["start"], abs=0.06)
    assert bars["no redundancy"]["end"] <= page.evaluate("viewer.timeline.data.end") < total_s
    assert bars["boot"]["label"] == f"{skipped_s} s skipped"
    assert banner.count(f"web was down for {bars['downtime']['end'] - bars['downtime']['start']:.2f} s") == 1


#: The texts of those of `all` that are cut off at the right, by the window or by an element that scrolls.
CUT_OFF = """all => all.filter(each => {
    const right = Math.max(...[...each.getClientRects()].map(box => box.right));
    const frame = each.closest("#lines, #scroller, .wide") ?? document.documentElement;
    const limit = Math.min(frame.getBoundingClientRect().right, innerWidth);
    return right > limit + 1 || each.scrollWidth > each.clientWidth + 1;
}).map(each => each.textContent)"""


@pytest.mark.parametrize("width", [1280, 800, 390])
def test_the_messages_and_the_timeline_fit_the_window(visit, late_failover, width):
    page = visit(late_failover)
    page.set_viewport_size({"width": width, "height": 800})
    expect(page.locator(".u-wrap")).to_have_css("width", f"{page.locator('#timeline').bounding_box()['width']:.0f}px")
    assert page.locator(".message").count() >= 100
    assert page.locator(".message, .verdict p, #steps td, #timeline canvas, .fenceline td").evaluate_all(CUT_OFF) == []
    assert page.locator(".message").evaluate_all("all => Math.max(...all.map(each => each.clientWidth))") > 300
    assert page.locator(".u-over").bounding_box()["width"] > 300
    assert page.evaluate("document.documentElement.scrollWidth") <= width


def test_a_long_log_is_drawn_only_in_part_and_its_ends_can_be_reached(visit, tmp_path):
    saved(tmp_path, double_mount())
    lines = (
        Event(logs.ns(2 + number / 1000), "corosync", A, "log", {"level": "notice", "line": f"{'word ' * 30}{number}"})
        for number in range(17_000)
    )
    (tmp_path / FILE).write_bytes(gzip.compress("".join(line.to_json() + "\n" for line in lines).encode()))
    page = visit(write_run_page(tmp_path), 390)
    page.select_option("#source", "corosync")
    page.locator("#lines").press("End")
    expect(page.locator(".line", has_text="word 16999")).to_be_in_viewport()
    page.locator("#lines").press("Home")
    expect(page.locator(".line", has_text=re.compile("word 0$"))).to_be_in_viewport()
    assert page.locator(".line").count() < 2000


def framed(folder, path, sandbox):
    frame = folder / "frame.html"
    frame.write_text(
        f'<meta charset="utf-8"><iframe sandbox="{sandbox}" width="900" height="700" '
        f'srcdoc="{html.escape(path.read_text())}"></iframe>'
    )
    return frame


def test_the_viewer_works_in_a_sandboxed_frame(visit, late_failover, tmp_path):
    frame = visit(framed(tmp_path, late_failover, "allow-scripts")).frame_locator("iframe")
    expect(frame.locator("#view")).to_contain_text(" s to ")
    frame.locator("#steps .violation").click()
    expect(frame.locator("#count")).to_contain_text("from 27.522 s to 30.522 s")
    expect(frame.locator("#picture svg").first).to_be_hidden()


@pytest.mark.parametrize("width", [1280, 800])
def test_a_frame_that_follows_the_height_of_the_page_stops_growing(visit, late_failover, width):
    page, heights = visit(late_failover, width), []
    page.add_style_tag(content="#tables { content-visibility: visible }")
    for height in (10_000, 20_000):
        page.set_viewport_size({"width": width, "height": height})
        heights.append(page.locator("body").bounding_box()["height"])
    assert heights[0] == heights[1] < 10_000


def test_without_scripts_the_page_has_the_picture_and_no_dead_control(visit, late_failover):
    page = visit(late_failover, java_script_enabled=False)
    for part in ("#opening", "#steps .violation", "#picture svg"):
        expect(page.locator(part).first).to_be_in_viewport()
    expect(page.locator("#account")).to_be_visible()
    assert page.locator(":is(button, select, input):visible").count() == 0


@pytest.fixture
def trend(tmp_path):
    """The history page of one scenario. Of the two runs in its last build, the first failed."""
    for number, verdict, build in ((1, "PASS", "7"), (2, "FAIL", "8"), (3, "PASS", "8")):
        folder = make_run(tmp_path / "runs", number, verdict=verdict)
        facts = json.loads((folder / "run.json").read_text())
        (folder / "run.json").write_text(json.dumps(facts | {"build": build}))
        (folder / "report.html").write_text(f"<h1>run {number}</h1>")
    (tmp_path / "history.html").write_text(history_page(history.load(tmp_path / "runs"), tmp_path))
    return tmp_path / "history.html"


@pytest.mark.parametrize("width", [1280, 800, 390])
@pytest.mark.parametrize(("link", "title"), [("open", "run 3"), ("open this run", "run 2")])
def test_the_latest_run_and_the_failed_one_are_one_click_away(visit, trend, width, link, title):
    page = visit(trend, width)
    assert page.locator("#overview td").evaluate_all(CUT_OFF) == []
    target = page.get_by_role("link", name=link, exact=True)
    expect(target).to_be_in_viewport()
    target.click()
    expect(page.locator("h1")).to_have_text(title)


def test_the_list_of_runs_has_headings(visit, trend):
    table = visit(trend).locator("table.runs")
    expect(table.locator("th")).to_have_text(["Started", "Verdict", "Downtime", "Reason"])
    expect(table.locator("tbody tr").first.locator("td")).to_contain_text(["2026-01-03", "PASS", "4.00 s", "every"])
