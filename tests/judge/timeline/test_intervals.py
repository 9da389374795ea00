"""Tests of sets of times, against Python's sets of instants."""

from __future__ import annotations

from itertools import product
from random import Random

import pytest

from fenceline.judge.timeline.intervals import FOREVER, Edge, Interval, IntervalSet, Span, touching_pairs


def instants(times: IntervalSet) -> set[int]:
    return {ns for span in times for ns in range(-5, 45) if span.holds_at(ns)}


@pytest.mark.parametrize("seed", range(20))
def test_the_operations_agree_with_those_of_sets(seed):
    random = Random(seed)
    ends = [*range(40), FOREVER]
    left, right = (IntervalSet(Span(random.randrange(40), random.choice(ends)) for _ in range(4)) for _ in range(2))
    assert instants(left | right) == instants(left) | instants(right)
    assert instants(left & right) == instants(left) & instants(right)
    assert instants(left - right) == instants(left) - instants(right)
    assert {ns for ns in range(-5, 45) if left.holds_at(ns)} == instants(left)


@pytest.mark.parametrize("seed", range(20))
def test_touching_pairs_are_those_of_all_pairs_that_touch(seed):
    random = Random(seed)

    def interval() -> Interval:
        ns = sorted(random.randrange(8) + 6 * start for start in [random.randrange(6)] * 4)
        return Interval("a node", ("mount", "/"), Edge(*ns[:2]), Edge(*ns[2:]))

    left, right = ([interval() for _ in range(8)] for _ in range(2))
    expected = [(one, other) for one, other in product(left, right) if one.possible.touches(other.possible)]
    assert expected and touching_pairs(left, right) == expected


def test_adjacent_spans_merge_and_empty_ones_vanish():
    assert list(IntervalSet([Span(5, 9), Span(1, 5), Span(20, 20), Span(30, 25)])) == [Span(1, 9)]


@pytest.mark.parametrize(("length_ns", "end_ns"), [(3, 5), (8, 10), (9, 21), (19, FOREVER)])
def test_only_time_within_the_set_elapses(length_ns, end_ns):
    assert IntervalSet([Span(0, 10), Span(20, 30)]).elapsed_ns(2, length_ns) == end_ns
