"""Tests of the invariant "clients behind a router"."""

from __future__ import annotations

import pytest

from fenceline.judge import History
from fenceline.judge.settling import Until, waits
from fenceline.judge.timeline.outages import routed_outages
from fenceline.judge.verdict import judge
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, green, ns, topology

CHECK = "clients behind a router"
PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


def moved(budget: float = 10.0) -> Log:
    """rs-01 loses its power at 10 s, rs-02 answers from 14 s on; the first client's outage is 4 s."""
    log = Log(topology(budget=budget)).watch_links(0.05).baseline().ready(2).off(10, A, "power_off")
    return log.good(0.1, 10, A).bad(10, 14).good(14, 60, B).routed_replies(0.1, 10, A)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        (
            "served again with the others",
            lambda log: log.routed_replies(10, 14, None).routed_replies(14.2, 60, B),
            PASS,
        ),
        ("a second later", lambda log: log.routed_replies(10, 15, None).routed_replies(15.2, 60, B), PASS),
        ("within the budget", lambda log: log.routed_replies(10, 19, None).routed_replies(19.2, 60, B), PASS),
        ("minutes later", lambda log: log.routed_replies(10, 59, None), FAIL),
        ("after the budget", lambda log: log.routed_replies(10, 22, None).routed_replies(22, 60, B), FAIL),
        (
            "within the error bound of the budget",
            lambda log: log.routed_replies(10, 20, None).routed_replies(20.01, 60, B),
            UNKNOWN,
        ),
        ("never down", lambda log: log.routed_replies(10, 60, A), PASS),
        ("no client probed", lambda log: log, FAIL),
    ],
)
def test_routed_clients_must_be_answered_after_a_takeover(case, build, verdict):
    log = build(moved())
    if case == "no client probed":
        log = Log(topology()).watch_links(0.05).baseline().ready(2).off(10, A, "power_off").good(0.1, 60, A)
        verdict = UNKNOWN
    result = log.end(60).check(CHECK)
    assert result.verdict is verdict, result.reason


def test_a_log_without_a_routed_client_is_not_judged():
    assert green().check(CHECK).verdict is Verdict.NOT_APPLICABLE
    assert "no client probed" in green().check(CHECK).reason


def test_a_longer_direct_outage_extends_the_deadline_slightly():
    def log():
        return (
            Log(topology(budget=5))
            .watch_links(0.05)
            .baseline()
            .ready(2)
            .good(0.1, 10, A)
            .bad(10, 40)
            .good(40, 60, B)
            .routed_replies(0.1, 10, A)
        )

    assert log().routed_replies(10, 40.5, None).routed_replies(41, 60, B).end(60).check(CHECK).verdict is PASS
    assert log().routed_replies(10, 46, None).routed_replies(46, 60, B).end(60).check(CHECK).verdict is FAIL


def test_the_direct_outage_decides_if_no_client_is_served():
    log = (
        Log(topology(budget=5))
        .watch_links(0.05)
        .baseline()
        .ready(2)
        .good(0.1, 10, A)
        .bad(10, 60)
        .routed_replies(0.1, 10, A)
    )
    result = log.routed_replies(10, 60, None).end(60).check(CHECK)
    assert result.verdict is PASS
    # Regression: the reason was "was back within 60.5 s".
    assert result.reason == "web was down to the end, for other clients too"
    assert log.check("failover budget").verdict is FAIL


def test_a_log_that_ends_within_the_budget_is_undecided():
    log = Log(topology(budget=30)).watch_links(0.05).baseline().ready(2).good(0.1, 60, A).routed_replies(0.1, 50, A)
    result = log.routed_replies(50, 59, None).end(60).check(CHECK)
    assert result.verdict is UNKNOWN, result.reason


def test_an_expected_outage_is_not_a_violation():
    log = moved().routed_replies(10, 59, None)
    log.add(0.3, "scenario", None, "expect", outage="web", why="so be it")
    assert log.end(60).check(CHECK).verdict is PASS


def test_dropped_announcements_grant_no_exemption():
    log = moved().fault(5, "garp-drop", service="web").routed_replies(10, 59, None)
    assert log.end(60).check(CHECK).verdict is FAIL


def test_routed_outages_have_separate_figures():
    without, with_it = moved().end(60), moved().routed_replies(10, 15, None).routed_replies(15.2, 60, B).end(60)
    first, second = (judge(log.events, log.topology) for log in (without, with_it))
    assert first.incidents == second.incidents
    for name in ("requests", "requests_failed"):
        assert first.figures[name] == second.figures[name]
    (figure,) = second.figures["routed_outages"]
    assert figure["service"] == "web" and figure["is_over"] and 5 < figure["seconds"] < 5.7
    (outage,) = routed_outages(History(with_it.events, with_it.topology), "web")
    assert outage.owner_before == A and outage.owner_after == B
    assert 0.25 <= outage.plus_minus < 0.8


def test_host_delay_makes_an_overrun_unknown_only_if_it_explains_it():
    def waited(log, seconds):
        return log.add(20, "host", None, "host.waited", period_s=9.0, waits_s={B: seconds})

    late = moved().routed_replies(10, 25, None).routed_replies(25, 60, B)
    assert waited(late, 8.0).end(60).check(CHECK).verdict is UNKNOWN
    late = moved().routed_replies(10, 25, None).routed_replies(25, 60, B)
    assert waited(late, 1.0).end(60).check(CHECK).verdict is FAIL
    assert waited(moved().routed_replies(10, 59, None), 8.0).end(60).check(CHECK).verdict is FAIL


def test_an_open_outage_is_waited_for_until_it_is_due_and_no_longer():
    def awaited(log, now=31):
        history = History(log.events, log.topology)
        return [
            (item.description, round((item.due_ns - history.start_ns) / 1e9))
            for item in waits(history, ns(now), Until.END)
            if not item.is_quiet_time
        ]

    assert awaited(moved(30).routed_replies(10, 30, None)) == [("web, which is down", 41)]
    assert awaited(moved(30).routed_replies(10, 15, None).routed_replies(15.2, 60, B)) == []
    assert awaited(moved(30).routed_replies(10, 60, None), 42) == []


def test_waiting_until_the_deadline_decides_an_open_outage():
    """Regression: UNKNOWN for an outage of 30.2 s with an error bound of 0.25 s and a budget of 30 s."""
    log = moved(30).routed_replies(10, 60, None)
    history = History(log.events, log.topology)
    due_s = max(wait.due_ns - history.start_ns for wait in waits(history, ns(31), Until.END)) / 1e9
    assert moved(30).routed_replies(10, due_s, None).end(due_s).check(CHECK).verdict is FAIL


def with_a_stray_reply() -> Log:
    log = moved().routed_replies(10, 18, None).routed_replies(18, 18.2, B).routed_replies(18.25, 26, None)
    return log.routed_replies(26, 60, B).end(60)


def test_a_stray_reply_does_not_divide_the_figure():
    log = with_a_stray_reply()
    assert [round(figure["seconds"]) for figure in judge(log.events, log.topology).figures["routed_outages"]] == [16]


def test_a_stray_reply_does_not_renew_the_budget():
    assert with_a_stray_reply().check(CHECK).verdict is FAIL
