"""Tests of order and overlap within error bounds, and of how problems become a check result."""

from __future__ import annotations

import pytest

from fenceline.judge.check_results import MAX_EVIDENCE, Tally
from fenceline.judge.timeline.intervals import (
    CLEAN_GAP_NS,
    TRUSTED_LATE_NS,
    Edge,
    Ended,
    Interval,
    check_overlap,
    is_after,
)
from fenceline.model.event import Event
from fenceline.model.verdict import Verdict

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN
GAP, LATE = CLEAN_GAP_NS, TRUSTED_LATE_NS


@pytest.mark.parametrize(
    ("end", "start", "expected"),
    [
        ((5, 5), (5, 5), True),
        ((5, 5), (4, 4), False),
        ((3, 5), (2, 4), None),
        ((3, 5), (3, 3), None),  # it may have been the same instant
        ((3, 5), (5, 9), True),
        ((0, 0), (-1, GAP), True),  # no overlap, and the error bounds are small enough
        ((0, 0), (-1, GAP - 1), None),  # too close
        ((0, 0), (GAP - LATE, GAP), True),
        ((0, 0), (GAP - LATE - 1, GAP), None),  # too uncertain
    ],
)
def test_order_respects_error_bounds(end, start, expected):
    assert is_after(Edge(*end), Edge(*start)) is expected


def mount_interval(start: tuple[int, int], end: tuple[int, int] | None = None) -> Interval:
    if end is None:
        return Interval("n", ("mount", "/"), Edge(*start))
    return Interval("n", ("mount", "/"), Edge(*start), Edge(*end), Ended.RELEASED)


@pytest.mark.parametrize(
    ("first", "second", "expected", "at"),
    [
        (mount_interval((0, 0)), mount_interval((7, 9)), FAIL, 9),  # both last until the end of the log
        (mount_interval((0, 0), (10, 10)), mount_interval((5, 6), (20, 20)), FAIL, 6),
        (mount_interval((0, 0), (10, 10)), mount_interval((9, 10), (20, 20)), UNKNOWN, 10),
        # the interval may have zero length
        (mount_interval((0, 0), (8, 10)), mount_interval((7, 8), (20, 20)), UNKNOWN, 8),
        (mount_interval((0, 0), (10, 10)), mount_interval((10, 12), (20, 20)), PASS, 12),
        (mount_interval((0, 0), (10, 10)), mount_interval((10, 10)), PASS, 10),
        (mount_interval((0, 0), (4, 4)), mount_interval((1, 5)), UNKNOWN, 5),
        (
            mount_interval((1, 5)),
            mount_interval((0, 0), (4, 4)),
            UNKNOWN,
            5,
        ),  # the order of the arguments does not matter
        (mount_interval((0, 0), (4, 5)), mount_interval((10, 10), (20, 20)), PASS, 10),
        (mount_interval((0, 0), (4, 20)), mount_interval((10, 10), (15, 15)), UNKNOWN, 10),
        (mount_interval((0, 0), (GAP, GAP)), mount_interval((GAP - 5, 2 * GAP), (3 * GAP, 3 * GAP)), PASS, 2 * GAP),
        (
            mount_interval((0, 0), (GAP, GAP)),
            mount_interval((GAP - 5, 2 * GAP - 1), (3 * GAP, 3 * GAP)),
            UNKNOWN,
            2 * GAP - 1,
        ),
        (mount_interval((GAP - 5, 2 * GAP), (3 * GAP, 3 * GAP)), mount_interval((0, 0), (GAP, GAP)), PASS, 2 * GAP),
    ],
)
def test_overlap_respects_error_bounds(first, second, expected, at):
    assert check_overlap(first, second) == (expected, at)


def test_the_earliest_of_the_most_severe_problems_decides():
    tally = Tally("x")
    tally.add(UNKNOWN, 1, "early")
    tally.add(FAIL, 5, "late")
    tally.add(FAIL, 3, "soon")
    finding = tally.result("fine")
    assert (finding.verdict, finding.at_ns, finding.reason) == (FAIL, 3, "soon; late")


@pytest.mark.parametrize(("count", "reason"), [(0, "fine"), (3, "a; a; a"), (4, "a; a; a (and 1 more)")])
def test_many_reasons_are_counted(count, reason):
    tally = Tally("x")
    for number in range(count):
        tally.add(FAIL, number, "a")
    assert tally.result("fine").reason == reason


def test_evidence_is_deduplicated_and_limited_to_twelve_events():
    tally = Tally("x")
    for number in range(20):
        event = Event(number, "guest", "n", "mount")
        tally.add(FAIL, number, "a", event, event, None)
    assert [item["t_ns"] for item in tally.result("").evidence] == list(range(MAX_EVIDENCE))
