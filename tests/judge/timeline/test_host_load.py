"""Tests of host load: it makes a result UNKNOWN only if it may have decided it."""

from __future__ import annotations

import dataclasses

import pytest

from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.host_load import host_delay_s, longest_starvation_s
from fenceline.judge.timeline.intervals import Span
from fenceline.judge.verdict import judge
from fenceline.model.verdict import Verdict
from tests.judge.invariants.liveness_helpers import base, cut, outage
from tests.judge.logs import A, B, Log, ns

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


def waited(log: Log, begin: float, end: float, *waits_s: float, period_s: float = 1.0) -> Log:
    """Add one sample a second from ``begin`` to ``end``, with the time that each machine waited."""
    at = begin + period_s
    while at <= end + 1e-6:
        log.add(
            at,
            "host",
            None,
            "host.waited",
            period_s=period_s,
            waits_s=dict(zip((A, B, "san-01"), waits_s, strict=False)),
        )
        at += period_s
    return log


def test_each_period_counts_with_its_longest_wait_capped_at_its_length():
    log = waited(waited(waited(Log(), 0, 10, 0.2, 0.5, 0.1), 10, 20, 3.0, 0.0), 20, 30, 0.0, 0.0)
    log.add(15, "client", None, "observer.stall", seconds=9.0)

    def took(begin, end):
        return round(host_delay_s(log.events, Span(ns(begin), ns(end))), 6)

    assert took(0, 10) == 5.0  # not their sum, because a failover waits for one machine at a time
    assert took(10, 20) == 10.0
    assert took(20, 30) == took(30, 40) == took(5, 5) == 0.0
    assert took(0, 40) == 15.0
    assert took(9.75, 10) == 0.25  # a sample that spans the boundary counts in part
    assert took(10.5, 11) == 0.5


#: An outage from 5 s on that exceeds the budget of 10 s by 7 s.
LATE = 22


@pytest.mark.parametrize(
    ("name", "share", "verdict", "words"),
    [
        ("an idle host", None, FAIL, "budget 10 s"),
        ("a host with little to do", 0.1, FAIL, "the host caused 1.8 s of delay"),
        ("not so much as decides", 0.3, FAIL, "the host caused 5.2 s of delay"),
        ("as much as decides", 0.5, UNKNOWN, "but machines waited 8.6 s for a host CPU"),
        ("all of it", 1.0, UNKNOWN, "s for a host CPU"),
    ],
)
def test_an_overrun_that_host_delay_explains_is_unknown(name, share, verdict, words):
    log = outage(cut(base()), LATE)
    if share is not None:
        waited(log, 0, 40, 0.0, share)
    result = log.check("failover budget")
    assert result.verdict is verdict and words in result.reason


@pytest.mark.parametrize(("share", "verdict"), [(None, FAIL), (0.1, FAIL), (0.7, UNKNOWN)])
def test_host_delay_counts_across_several_outages(share, verdict):
    log = cut(base()).good(5.5, 6, A, interval_s=0.1)
    for begin in (6, 18):
        log.bad(begin, begin + 8, interval_s=0.1).good(begin + 8, begin + 12, A, interval_s=0.1)
    result = (log if share is None else waited(log, 0, 40, 0.0, share)).end(40).check("failover budget")
    assert result.verdict is verdict, result.reason
    assert "16.200 s in total" in result.reason and ("host" in result.reason) == (share is not None)


def test_host_delay_at_other_times_grants_no_exemption():
    log = waited(waited(outage(cut(base()), LATE), 0, 5, 1.0, 1.0), 22, 40, 1.0, 1.0)
    assert log.check("failover budget").verdict is FAIL


def test_a_service_that_never_returns_fails_despite_host_delay():
    log = waited(outage(cut(base()), 300), 0, 320, 0.8, 0.9, 0.7)
    result = log.check("failover budget")
    assert result.verdict is FAIL and "the host caused" in result.reason


def test_host_delay_never_gives_a_pass_or_affects_safety():
    """Host delay never improves a verdict beyond UNKNOWN, and never hides a safety violation."""

    def with_host(log: Log) -> Verdict:
        busy = waited(Log(log.topology), 0, 320, 1.0, 1.0, 1.0)
        return judge([*log.events, *busy.events], log.topology).verdict

    for log in (outage(cut(base()), LATE), outage(base(), LATE), outage(cut(base()), 12, until=12)):
        before = judge(log.events, log.topology).verdict
        assert before in (FAIL, UNKNOWN) and with_host(log) in (FAIL, UNKNOWN)
    two = outage(cut(base()), 12).mount(8, A).mount(8, B)
    assert judge(two.events, two.topology).verdict is FAIL and with_host(two) is FAIL


def fenced_without_cause(log: Log) -> Log:
    return log.good(0, 12, A, interval_s=0.1).off(12, B).power(12.5, B, "on").good(12, 40, A, interval_s=0.1).end(40)


@pytest.mark.parametrize(
    ("name", "host", "verdict"),
    [
        ("an idle host", lambda log: log, FAIL),
        ("a host with work for it", lambda log: waited(log, 0, 40, 0.1, 0.4), FAIL),
        ("kept for less than a token", lambda log: waited(log, 9, 10, 0.0, 0.9), FAIL),
        ("a token in sum, but not at a time", lambda log: waited(waited(log, 5, 6, 0.0, 0.9), 8, 9, 0.0, 0.9), FAIL),
        ("the storage host, which is no member", lambda log: waited(log, 0, 40, 0.0, 0.0, 0.9), FAIL),
        ("long before", lambda log: waited(waited(log, 0, 1, 0.0, 0.9), 1, 40, 0.0, 0.0), FAIL),
        ("afterwards", lambda log: waited(log, 13, 40, 0.9, 0.9), FAIL),
        ("the one that was fenced", lambda log: waited(log, 8, 11, 0.0, 0.9), UNKNOWN),
        ("the one that had it fenced", lambda log: waited(log, 8, 11, 0.9, 0.0), UNKNOWN),
    ],
)
def test_a_member_starved_for_a_token_timeout_may_be_considered_lost(name, host, verdict):
    result = host(fenced_without_cause(base())).check("healthy cluster fences nobody")
    assert result.verdict is verdict, result.reason
    assert ("the host had just kept" in result.reason) == (verdict is UNKNOWN)


def test_a_member_that_kept_ticking_was_not_starved():
    log = waited(fenced_without_cause(base()), 8, 11, 0.0, 0.9)
    assert log.check("healthy cluster fences nobody").verdict is UNKNOWN
    log.ticks(0, 12, A, B)
    assert log.check("healthy cluster fences nobody").verdict is FAIL
    silent = waited(fenced_without_cause(base()), 8, 11, 0.0, 0.9).ticks(0, 10, A, B).ticks(11, 12, A, B)
    assert silent.check("healthy cluster fences nobody").verdict is UNKNOWN


def test_a_silence_without_a_simultaneous_wait_is_not_starvation():
    """A director waits for the host while it boots, and is frozen by a fault 2 s later."""

    def silent(begin_s: float, end_s: float) -> Log:
        log = waited(waited(fenced_without_cause(base()), 3, 6, 0.0, 0.9), 6, 12, 0.0, 0.1)
        return log.ticks(0, 12, A).ticks(0, begin_s, B).ticks(end_s, 12, B)

    assert silent(3.5, 6).check("healthy cluster fences nobody").verdict is UNKNOWN
    assert silent(7.5, 11).check("healthy cluster fences nobody").verdict is FAIL


def test_a_node_that_is_off_or_booting_is_not_starved():
    def goes_back(log: Log) -> Log:
        log.ticks(0, 3, A).ticks(6, 40, A).ticks(0, 40, B).off(3, A, "power_off").power(3.5, A, "on").agent(5.9, A)
        log.good(3.2, 40, B, interval_s=0.1).mount(10, B, False).vip(10, B, False).listen(10, B, False)
        return waited(log.mount(10.5, A).vip(10.5, A).listen(10.6, A), 2, 12, 0.9, 0.0)

    log = base().good(0, 3, A, interval_s=0.1).fault(3, "power-off", A, healed=6, node=A)
    log.mount(3.1, B).vip(3.1, B).listen(3.2, B)
    result = goes_back(log).end(40).check("moved only for cause")
    assert result.verdict is FAIL, result.reason


@pytest.mark.parametrize("check", ["fenced only for cause", "moved only for cause"])
@pytest.mark.parametrize(
    ("host", "verdict"),
    [
        (lambda log: log, FAIL),
        (lambda log: waited(log, 0, 40, 0.4, 0.4), FAIL),
        (lambda log: waited(log, 20, 40, 0.9, 0.9), FAIL),
        (lambda log: waited(log, 0, 40, 0.0, 0.9), UNKNOWN),
    ],
    ids=["idle", "with work for it", "afterwards", "starving"],
)
def test_starvation_also_counts_after_a_fault(check, host, verdict):
    """A fault that justifies nothing has ended. Then the other node is fenced, or the service moves to it."""
    log = base().good(0, 40, A, interval_s=0.1).fault(3, "service-kill", A, healed=3.5)
    if check.startswith("fenced"):
        log.off(18, B).power(18.5, B, "on")
    else:
        log.mount(18, A, False).vip(18, A, False).listen(18, A, False)
        log.mount(18.5, B).vip(18.5, B).listen(18.6, B)
    result = host(log.end(40)).check(check)
    assert result.verdict is verdict, result.reason


def test_starvation_is_the_longest_continuous_wait():
    log = waited(waited(waited(Log(), 0, 3, 0.6, 0.2), 3, 5, 0.4, 0.9), 5, 6, 0.5, 3.0)
    history = History(log.events, log.topology)
    for since_s, expected in ((0, [1.8, 2.8]), (5.5, [0.5, 1.0])):
        span = Span(ns(since_s), ns(10))
        assert [longest_starvation_s(history, node, span) for node in (A, B)] == pytest.approx(expected)


def test_a_log_without_host_samples_is_judged_normally():
    log = outage(cut(base()), LATE)
    assert log.check("failover budget").verdict is FAIL
    log.events = [dataclasses.replace(event, data=dict(event.data)) for event in log.events]
    assert log.check("failover budget").verdict is FAIL


@pytest.mark.parametrize(
    ("has_monitor_failed", "host", "verdict"),
    [
        (True, lambda log: waited(log, 5, 30, 0.9, 0.0), UNKNOWN),
        (True, lambda log: waited(log, 5, 30, 0.0, 0.9), FAIL),
        (True, lambda log: waited(log, 5, 30, 0.4, 0.0), FAIL),
        (True, lambda log: waited(log, 25, 40, 0.9, 0.0), FAIL),
        (False, lambda log: waited(log, 5, 30, 0.9, 0.0), FAIL),
    ],
    ids=["starved", "another node", "merely busy", "briefly", "no monitor failed"],
)
def test_a_monitor_may_time_out_on_a_starved_member_that_keeps_ticking(has_monitor_failed, host, verdict):
    log = base().good(0, 40, A, interval_s=0.1).ticks(0, 40, A, B).listen(30, A, False).listen(31, A)
    if has_monitor_failed:
        log.add(29.5, "guest", A, "monitor.failed", resource="web-daemon")
    result = host(log.end(40)).check("moved only for cause")
    assert result.verdict is verdict, result.reason
