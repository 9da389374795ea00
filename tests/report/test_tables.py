"""Tests of the text and HTML tables."""

from __future__ import annotations

import re
from html.parser import HTMLParser

import pytest

from fenceline.diagnosis.result_text import headline
from fenceline.model.verdict import CheckResult, Incident, Judgement, Outage, Phase, Verdict
from fenceline.report.pages import phases_html, results_html
from fenceline.report.tables import downtime_text, phases_gap, redundancy_text, results_table_text, shown_seconds
from tests.report import sample

NASTY = "<script>alert(1)</script> & \x1b[2J\nnext"


class Cells(HTMLParser):
    """The cells of all tables, row by row."""

    def __init__(self, html: str) -> None:
        super().__init__()
        self.rows: list[list[str]] = []
        self._in_cell = False
        self.tags: set[str] = set()
        self.feed(html)

    def handle_starttag(self, tag, attrs):
        self.tags.add(tag)
        if tag == "tr":
            self.rows.append([])
        elif tag == "td":
            self.rows[-1].append("")
            self._in_cell = True

    def handle_endtag(self, tag):
        self._in_cell = self._in_cell and tag != "td"

    def handle_data(self, data):
        if self._in_cell:
            self.rows[-1][-1] += data


def outage(*seconds: float, total: float | None = None) -> Judgement:
    phases = tuple(Phase(f"phase {number}", value, 0.01) for number, value in enumerate(seconds))
    total_s = sum(seconds) if total is None else total
    return Judgement(Verdict.PASS, (), (Incident("web", 0, round(total_s * 1e9), total_s, 0.02, phases),))


def test_the_phases_have_bounds_and_the_sum():
    rows = [row for row in Cells(phases_html(sample.passed())).rows if row]
    assert rows[0] == ["detect", "1.20", "± 0.25"] and rows[-1] == ["down", "19.20", "± 0.02"]
    assert sum(float(row[1]) for row in rows[:-1]) == pytest.approx(float(rows[-1][1]))
    text = downtime_text(sample.passed())
    assert text.startswith("web was down for 19.20 s ± 0.02 s (rs-01 → rs-02)") and "fence 7.30" in text


def test_rounded_phases_add_up_to_the_total():
    judgement = outage(*[0.0049] * 7, 1.2345)
    shown = [float(row[1]) for row in Cells(phases_html(judgement)).rows if row]
    assert sum(shown[:-1]) == pytest.approx(shown[-1])
    assert all(
        abs(duration - phase.seconds) <= 0.01
        for duration, phase in zip(shown_seconds(judgement.incidents[0]), judgement.incidents[0].phases, strict=True)
    )


def test_phases_that_do_not_add_up_are_noticed():
    wrong = outage(1.0, 2.0, total=3.5)
    assert phases_gap(wrong.incidents[0]) == pytest.approx(-0.5)
    assert "do not add up: they miss the outage by -0.500 s" in phases_html(wrong)
    right = outage(1.0, 2.0)
    assert "add up" not in phases_html(right)
    assert phases_gap(outage().incidents[0]) == 0.0


def test_no_outage_and_an_outage_without_an_end():
    assert downtime_text(Judgement(Verdict.PASS)) == "no outage was seen by the client"
    assert "no outage" in phases_html(Judgement(Verdict.PASS))
    endless = Judgement(Verdict.FAIL, (), (sample.web_incident(end_ns=None, owner_after=None),))
    assert downtime_text(endless).startswith("web did not come back: down for at least 19.20 s (rs-01 → ?)")
    assert "down so far" in phases_html(endless)
    assert "so far" not in phases_html(sample.passed())


def test_the_headline_is_the_worst_outage():
    short = sample.web_incident(seconds=99.0, phases=())
    endless = sample.web_incident(end_ns=None, seconds=3.0)
    assert headline(Judgement(Verdict.FAIL, (), (short, endless))).startswith("web did not come back")
    assert headline(Judgement(Verdict.FAIL, (), (short, endless))).endswith("and 1 more incident")
    assert "unknown" in headline(Judgement(Verdict.PASS), has_client=False)


def test_results_begin_with_the_violations():
    judgement = sample.failed()
    text = results_table_text(judgement)
    assert re.match(r"  FAIL +single mount +/srv/www was mounted on rs-01 and rs-02", text)
    assert "liveness of web" not in text and re.search(r"\d checks passed, and 0 do not apply$", text)
    rows = [row for row in Cells(results_html(judgement)).rows if row]
    assert rows[0][:2] == ["FAIL", "single mount"]
    assert sorted(rows) == sorted([str(result.verdict), result.check, result.reason] for result in judgement.results)


def test_a_run_without_checks_says_so():
    judgement = Judgement(Verdict.BROKEN)
    assert "no check was made" in results_table_text(judgement)
    assert "no check was made" in results_html(judgement)


def test_hostile_text_neither_becomes_markup_nor_moves_the_cursor():
    result = CheckResult(NASTY, Verdict.FAIL, NASTY)
    bad = Incident(NASTY, 0, 1, 1.0, 0.1, (Phase(NASTY, 1.0, 0.1),), NASTY, NASTY)
    judgement = Judgement(Verdict.FAIL, (result,), (bad,))
    for html in (results_html(judgement), phases_html(judgement)):
        assert "script" not in Cells(html).tags and "&lt;script&gt;" in html
    for text in (results_table_text(judgement), downtime_text(judgement)):
        assert "\x1b" not in text


def test_long_reasons_are_wrapped_below_each_other():
    lines = results_table_text(Judgement(Verdict.FAIL, (CheckResult("c", Verdict.FAIL, "word " * 100),))).splitlines()
    assert all(len(line) <= 110 for line in lines[1:]) and len(lines) > 4


def test_each_outage_gets_a_line_with_its_phases_and_the_rest_are_counted():
    outages = tuple(
        Incident(
            "web", 0, 1, seconds, 0.02, (Phase("detect", seconds, 0.02), Phase("fence", 0.0, 0.0)), "rs-01", "rs-02"
        )
        for seconds in (3.0, 1.0, 2.0)
    )
    text = downtime_text(Judgement(Verdict.PASS, (), outages), limit=2)
    assert text.splitlines() == [
        "web was down for 3.00 s ± 0.02 s (rs-01 → rs-02): detect 3.00",
        "web was down for 2.00 s ± 0.02 s (rs-01 → rs-02): detect 2.00",
        "and 1 shorter",
    ]
    assert downtime_text(Judgement(Verdict.PASS, (), ())) == "no outage was seen by the client"


def test_a_pass_names_the_expected_violations():

    results = (CheckResult("single mount", Verdict.PASS, "both", is_expected_violation=True),)
    assert "violated as the scenario expected: single mount" in Judgement(Verdict.PASS, results).reason


def test_outages_during_healing_are_marked():
    healing = Incident("web", 0, 1, 9.0, 0.02, (), "rs-02", "rs-01", True)
    both = Judgement(Verdict.PASS, (), (*outage(1.0, 2.0).incidents, healing))
    assert headline(both) == "web was down for 3.00 s ± 0.02 s"
    assert "while the faults were healed, web was down for 9.00 s" in downtime_text(both)
    assert headline(Judgement(Verdict.PASS, (), (healing,))) == "no outage was seen by the client"


@pytest.mark.parametrize(
    ("figures", "text"),
    [
        ({}, ""),
        ({"redundancy": None}, ""),
        (
            {"redundancy": {"seconds": 48.0, "plus_minus": 35.8, "restored_s": 60.0, "after_heal_s": 9.8}},
            "the cluster lacked redundancy for between 12.2 s and 48.0 s",
        ),
        (
            {"redundancy": {"seconds": 31.2, "plus_minus": 0.04, "restored_s": 40.0, "after_heal_s": 9.8}},
            "the cluster lacked redundancy for 31.2 s ± 0.0 s, of which 9.8 s followed the last healing",
        ),
        (
            {"redundancy": {"seconds": 31.2, "plus_minus": 0.04, "restored_s": 40.0, "after_heal_s": None}},
            "the cluster lacked redundancy for 31.2 s ± 0.0 s",
        ),
        (
            {"redundancy": {"seconds": 31.2, "plus_minus": 0.04, "restored_s": None, "after_heal_s": None}},
            "the cluster lacked redundancy for at least 31.2 s, and was not seen to regain it",
        ),
    ],
)
def test_the_time_without_redundancy_is_described(figures, text):
    assert redundancy_text(Judgement(Verdict.PASS, (), (), figures)) == text


def test_routed_outages_are_listed_with_the_others():
    figures = {
        "routed_outages": [
            {"service": "web", "start_s": 10.0, "seconds": 14.98, "plus_minus": 0.31, "is_over": True},
            {"service": "<b>", "start_s": 40.0, "seconds": 60.0, "plus_minus": 0.25, "is_over": False},
        ]
    }
    judgement = Judgement(Verdict.PASS, (), (), figures)
    text = downtime_text(judgement)
    assert text.splitlines()[1:] == [
        "web was down for 14.98 s ± 0.31 s for clients behind a router",
        "<b> is down, for at least 60.00 s ± 0.25 s for clients behind a router",
    ]
    assert downtime_text(judgement, limit=1).splitlines()[1:] == [
        text.splitlines()[2],
        "and 1 shorter for clients behind a router",
    ]
    page = phases_html(judgement)
    assert "web was down for 14.98 s" in page and "&lt;b&gt;" in page and "<b>" not in page


def test_a_routed_outage_says_that_it_leaves_out_writes():
    incident = Incident("db", 0, 2 * 10**10, 19.0, 0.2, read_s=7.0, write_s=19.0)
    routed = {"service": "db", "start_s": 0.0, "seconds": 7.0, "plus_minus": 0.3, "is_over": True}
    judgement = Judgement(Verdict.PASS, incidents=(incident,), figures={"routed_outages": [routed]})
    assert "7.00 s ± 0.30 s for clients behind a router, which only read" in downtime_text(judgement)


def test_reads_writes_and_degraded_periods_are_detail_of_the_one_figure():
    parts = Outage("db", 0, 10**10, 9.0, 0.1, failed_share=0.9), Outage("db", 10**10, 2 * 10**10, 10.0, 0.1)
    incident = Incident("db", 0, 2 * 10**10, 19.0, 0.2, outages=parts, read_s=0.0, write_s=19.0)
    figures = {"data_loss": {"db": {"writes": 3, "seconds": 0.5}}}
    judgement = Judgement(Verdict.PASS, incidents=(incident,), figures=figures)
    for text in (downtime_text(judgement), phases_html(judgement)):
        assert "db was down for 19.00 s" in text and "reads 0.00 s, writes 19.00 s" in text
        assert "90 % of the requests failed for 10.00 s" in text
    assert downtime_text(judgement).endswith("db: data loss 3 writes in 0.50 s")


def test_a_run_that_ended_at_an_unconfirmed_fault_does_not_deny_an_outage():
    """Such a fault may still take effect: a half-replaced resource agent got its node fenced after the verdict."""
    unconfirmed = CheckResult("evidence", Verdict.INVALID, "the fault was never confirmed")
    assert "no outage was seen" not in headline(Judgement(Verdict.INVALID, (unconfirmed,), (), {}))
