"""The run viewer in headless Chromium, its trace file, and the violations in the static picture."""

from __future__ import annotations

import gzip
import json
import re
from itertools import pairwise

import pytest
from playwright.sync_api import expect

from fenceline.report.drawing import lanes, palette
from fenceline.report.explanation.account import Account
from fenceline.report.run_page import write_run_page
from fenceline.report.viewer.holders import holders_of
from fenceline.report.viewer.trace import TRACE_FILE
from fenceline.report.viewer.tracks import tracks_of
from tests.corpus import runs
from tests.judge import logs
from tests.judge.logs import A, B
from tests.report.explanation.account_helpers import double_mount, outage, saved
from tests.report.viewer_helpers import (
    HOSTILE,
    LINES,
    browser,  # noqa: F401  (a fixture)
    with_lines,
)


@pytest.fixture
def page(browser, tmp_path):
    """The viewer of a double mount with one step, without any network."""
    log = double_mount().good(1, 2, A).bad(14, 16)
    log.events = [
        event for event in log.events if not (event.data.get("ok") and 14 <= event.t_ns / 1e9 - logs.ns(0) / 1e9 < 16)
    ]
    for t, status in ((9, "begin"), (11.5, "passed")):
        log.add(t, "scenario", None, "step", text="When the cable is cut", status=status)
    context = browser.new_context(viewport={"width": 1400, "height": 1200}, offline=True)
    page, errors = context.new_page(), []
    page.on("pageerror", errors.append)
    page.goto(write_run_page(with_lines(tmp_path, log)).as_uri())
    expect(page.locator("#view")).to_have_text("0.000 s to 20.000 s", timeout=60_000)
    page.select_option("#level", label="info and above")
    yield page
    context.close()
    assert errors == []


def shown(page) -> list[str]:
    """Return the nodes' own lines that pass the filters."""
    return page.evaluate("viewer.log.shown.filter(line => line.source != 'fenceline').map(line => line.text)")


def position(page, lane: str, seconds: float) -> tuple[float, float]:
    """Return the point in the page at ``seconds`` in the first lane of that name."""
    return page.evaluate(
        """([lane, seconds]) => {
            const {plot, rows} = viewer.timeline, box = plot.over.getBoundingClientRect();
            return [box.left + plot.valToPos(seconds, "x"), box.top + rows.find(row => row.track.name == lane).top + 8];
        }""",
        [lane, seconds],
    )


@pytest.mark.integration
def test_zoom_and_pan(page):
    page.click("#zoom-in")
    expect(page.locator("#view")).to_have_text("5.000 s to 15.000 s")
    page.click("#pan-right")
    expect(page.locator("#view")).to_have_text("7.500 s to 17.500 s")
    page.mouse.move(*position(page, "faults", 12))
    page.keyboard.down("Control")
    page.mouse.wheel(0, -600)
    expect(page.locator("#view")).to_have_text(re.compile(r"11\.\d+ s to 12\.\d+ s"))
    page.keyboard.up("Control")
    page.click("#zoom-all")
    expect(page.locator("#view")).to_have_text("0.000 s to 20.000 s")


@pytest.mark.parametrize(
    ("lane", "seconds", "lines"),
    [("steps", 10, ["Node rs-01 state is now lost"]), ("violations", 12.1, ["mounting"]), ("outage phases", 15, [])],
)
def test_selecting_a_bar_narrows_the_log(page, lane, seconds, lines):
    assert len(shown(page)) == len(LINES)
    page.mouse.click(*position(page, lane, seconds))
    assert shown(page) == lines
    page.click("#clear")
    assert len(shown(page)) == len(LINES)


def test_selecting_a_range_narrows_the_log(page):
    page.mouse.move(*position(page, "faults", 10))
    page.mouse.down()
    page.mouse.move(*position(page, "faults", 13), steps=5)
    page.mouse.up()
    assert shown(page) == ["Node rs-01 state is now lost", "mounting"]
    page.click("#zoom-selection")
    expect(page.locator("#view")).to_have_text(re.compile(r"9\.\d+ s to 13\.\d+ s"))


def test_selecting_a_sentence_of_the_account_narrows_the_log(page):
    page.click("#account tr.detection")
    assert shown(page) == ["Node rs-01 state is now lost"]
    expect(page.locator("#rows")).to_contain_text("state is now lost")


def test_the_filters_combine(page):
    page.select_option("#node", A)
    page.select_option("#source", "corosync")
    assert shown(page) == ["early", "late"]
    page.select_option("#level", label="notice and above")
    assert shown(page) == ["late"]
    page.fill("#search", "nothing like it")
    expect(page.locator("#count")).to_contain_text("0 of")


def test_a_log_line_is_never_markup(page):
    page.fill("#search", "IMG SRC")
    expect(page.locator("#rows")).to_contain_text(HOSTILE)
    assert page.evaluate("window.hacked") is None


#: Records each text on the canvas, with its box in the viewport.
RECORD_TEXTS = """
const {fillText, clearRect} = CanvasRenderingContext2D.prototype;
CanvasRenderingContext2D.prototype.clearRect = function (...box) { window.texts = []; clearRect.apply(this, box); };
CanvasRenderingContext2D.prototype.fillText = function (text, x, y, room = 1e6) {
    const width = this.measureText(text).width, {e, f} = this.getTransform(), box = this.canvas.getBoundingClientRect();
    const left = box.left + e + x - width * {left: 0, center: 0.5, right: 1}[this.textAlign];
    const fits = width <= room && left >= box.left && left + width <= box.right;
    texts.push({text, left, right: left + width, y: box.top + f + y, fits});
    fillText.call(this, text, x, y, room);
};
"""
LONGEST_OPENING = tuple(f"The {part} is {'very ' * 36}long." for part in ("harm", "cause", "setting"))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("run", "expected"),
    [
        (
            "tour/web-iscsi-heartbeat-cut-triggers",
            {"VIP 192.168.98.244": [A, B], "mount /srv/www": [A, B], "client requests": [f"answered by {B}"]},
        ),
        ("known-bad/web-iscsi-heartbeat-cut-without-fencing-mounts", {"mount /srv/www": [A], "violations": []}),
        ("selected/pgsql-patroni-without-a-watchdog", {"primary (took writes)": ["db-03", "db-01 + db-03"]}),
        ("cases/services-3-chaos-everything", {"VIP 192.168.77.200": ["node1"], "VIP 192.168.77.201": ["node3"]}),
        ("chaos/web-16", {"mount /srv/www": [A]}),
    ],
)
def test_the_first_screen_shows_the_hand_over(browser, tmp_path, monkeypatch, run, expected):
    for name, text in runs.unpack(next(runs.RUNS.glob(f"{run}*"))).items():
        (tmp_path / name).write_text(text)
    monkeypatch.setattr("fenceline.report.run_page.explain", lambda run: Account(opening=LONGEST_OPENING))
    # The run with several services is BROKEN by a healing, and this test needs the page of its failure.
    monkeypatch.setattr("fenceline.judge.evidence.judge_ended_faults", lambda history, tally: None)
    with browser.new_page(viewport={"width": 1440, "height": 900}) as page:
        page.add_init_script(RECORD_TEXTS)
        page.goto(write_run_page(tmp_path).as_uri())
        page.wait_for_selector("#view:not(:empty)")
        expect(page.locator("#opening")).to_have_text(" ".join(LONGEST_OPENING))
        expect(page.locator("#legend")).to_contain_text("Held by")
        assert page.locator("#steps tr").count() or "chaos" in run
        for part in page.locator("#opening, #legend, #steps tr, #scroller, #log").all():
            expect(part).to_be_in_viewport(ratio=0.99)
        box, texts = page.locator("#scroller").bounding_box(), page.evaluate("texts")
    assert [text for text in texts if not text["fits"]] == []
    for first, second in pairwise(sorted(texts, key=lambda text: (text["y"], text["left"]))):
        assert first["y"] != second["y"] or first["right"] <= second["left"]
    for lane, labels in ({"client requests": []} | expected).items():
        y = max(text["y"] for text in texts if text["text"] == lane)
        assert y + 8 <= box["y"] + box["height"]
        assert set(labels) <= {text["text"] for text in texts if text["y"] == y}


def test_a_second_holder_is_a_conflict(tmp_path):
    holders = holders_of(saved(tmp_path, double_mount()), "web")["mount /srv/www"]
    assert [(held.nodes, held.is_conflict) for held in holders] == [((A,), False), ((A, B), True)]
    assert holders[1].start_ns == logs.ns(12.1)


def test_a_service_that_did_not_return_has_a_lower_bound(tmp_path):
    run = saved(tmp_path, logs.Log().baseline().ready(1).good(1, 5, A).bad(5, 19).end(20))
    ((bar,),) = next(track.rows for track in tracks_of(run) if track.name == "downtime")
    assert bar.label.startswith("≥ 1") and bar.short.startswith("≥ 1")


def test_the_harm_is_stated_once_above_the_log(page):
    assert "".join(page.locator(".verdict, aside").all_inner_texts()).count("mounted on two nodes") == 1


def test_the_trace_has_the_bars_and_the_lines(tmp_path):
    write_run_page(with_lines(tmp_path, double_mount()))
    trace = json.loads(gzip.decompress((tmp_path / TRACE_FILE).read_bytes()))["traceEvents"]
    (start,) = (event for event in trace if event["name"] == "start web-filesystem")
    assert (start["ph"], start["ts"], start["dur"]) == ("X", 12_000_000, 100_000)
    assert {"ph": "M", "name": "process_name", "pid": start["pid"], "args": {"name": B}} in trace
    assert [event["ts"] for event in trace if event["name"] == "kernel"] == [6_000_000]


def picture(folder, log) -> str:
    saved(folder, log)
    write_run_page(folder)
    return (folder / "timeline.svg").read_text()


def test_the_picture_leads_with_the_harm_and_marks_the_overlap(tmp_path):
    svg = picture(tmp_path, double_mount())
    assert re.search(r'font-size="15"[^>]*bold">/srv/www was mounted on two nodes', svg)
    assert ">also mounted on rs-01<" in svg and ">also mounted on rs-02<" in svg and ">FAIL: single mount<" in svg


def test_the_picture_of_a_clean_failover_has_no_overlap_and_a_grey_start_up(tmp_path):
    svg = picture(tmp_path, outage(8).bad(0, 0.9, took=0.05))
    assert "also mounted" not in svg and palette.STARTUP in svg
    assert re.search(rf'stroke="{palette.FAINT}"[^>]*><title>failed during the start-up', svg)


@pytest.mark.integration
def test_requests_are_drawn_within_the_outage():
    """Each failure is logged a second after its request, which is after the new owner's first reply."""
    events = outage(5.5).events
    failed = [lanes.request_time_ns(event) for event in events if event.kind == "reply" and not event.data["ok"]]
    before, after = lanes.answering_spans(events, "web")
    assert before.end_ns <= logs.ns(5) <= min(failed) and max(failed) <= logs.ns(5.5) <= after.start_ns
