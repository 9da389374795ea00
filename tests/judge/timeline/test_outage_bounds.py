"""Tests of what narrows the error bound of an outage, and of what must not."""

from __future__ import annotations

from dataclasses import replace

import pytest

from fenceline.judge import History, all_incidents
from tests.judge.logs import A, Log

#: The timestamp errors of both ends, in seconds.
LATE_S = 0.002
#: The bound of the end in these logs: from the last lost probe to the first reply.
END_S = 0.024


def error_bound_s(log: Log) -> float:
    (incident,) = all_incidents(History(log.events, log.topology))
    outage = incident.outages[-1]
    return outage.plus_minus - LATE_S


def with_stall() -> Log:
    """Return a log with good replies until 3.984 s. They take 4 ms, except for one that takes 90 ms."""
    return Log().baseline().ready(0.5).good(0, 2, A).request(2.001, 0.09, True, A).good(2.1, 4, A)


@pytest.mark.parametrize(
    ("connect_ns", "overdue_s"), [(None, 0.001), (1_000_200_000, 0.001), (1_000_000, 0.09), (5_000_000, 0.09)]
)
def test_a_lost_syn_is_overdue_sooner_than_a_reply(connect_ns, overdue_s):
    log = with_stall().bad(4, 6).good(6, 9, A)
    log.events = [
        replace(event, data=event.data | {"connect_ns": 1_000_000 if event.ok else connect_ns})
        if event.kind == "reply"
        else event
        for event in log.events
    ]
    assert error_bound_s(log) == pytest.approx(0.016 + overdue_s + END_S)


def test_a_refusal_shows_the_failure_at_once():
    assert error_bound_s(with_stall().bad(4, 6, took=0.001).good(6, 9, A)) == pytest.approx(0.016 + 0.001 + END_S)


@pytest.mark.parametrize("sent", [3.5, 3.979])
def test_a_request_that_was_lost_earlier_does_not_date_the_failure(sent):
    log = Log().baseline().ready(0.5).good(0, 4, A).request(sent, 1, False).bad(4.1, 6).good(6, 9, A)
    assert error_bound_s(log) == pytest.approx(0.116 + 0.004 + END_S)


def hang(is_queued: bool, response_after_s: float = 0.004) -> Log:
    """Return a log in which a request of 5.1 s is answered at 6 s. Later ones are too, or else they are refused."""
    log = Log().baseline().ready(0.5).good(0, 4, A).bad(4, 5).request(5.1, 0.9, True, A)
    for step in range(1, 9):
        sent = 5.1 + step / 10
        log.request(sent, 6.0001 - sent if is_queued else 0.001, is_queued, A)
    return log.good(6.01, 9, A, took=response_after_s)


@pytest.mark.parametrize(
    ("log", "end_s"), [(hang(True), 0.004), (hang(True, 0.03), 0.03), (hang(True, 0.15), 1.02), (hang(False), 0.1)]
)
def test_queued_requests_show_when_a_hung_service_was_back(log, end_s):
    assert error_bound_s(log) == pytest.approx(0.016 + 0.004 + end_s)


@pytest.mark.parametrize(("begin", "end"), [(4.01, 6.09), (4.09, 6.01), (4.05, 4.15)])
def test_the_bound_covers_the_true_outage_at_the_probe_rate_of_chaos(begin, end):
    log = Log().baseline().ready(0.5)
    for sent in (step / 10 for step in range(90)):
        is_down = begin < sent < end
        log.request(sent, 1.0 if is_down else 0.004, not is_down, None if is_down else A)
    (incident,) = all_incidents(History(log.events, log.topology))
    (outage,) = incident.outages
    assert outage.seconds - outage.plus_minus <= end - begin <= outage.seconds
