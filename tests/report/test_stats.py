"""Tests of the statistics: small samples, ties, and reproducibility for a given seed."""

from __future__ import annotations

import pytest

from fenceline.report.stats import (
    Duration,
    bootstrap,
    distribution,
    percentile,
    run_failover_time,
)


def test_percentile():
    assert percentile([3.0, 1.0, 2.0], 0.5) == 2.0
    assert percentile([0.0, 10.0], 0.95) == pytest.approx(9.5)
    assert percentile([1.0], 0.95) == 1.0
    with pytest.raises(ValueError, match="no values"):
        percentile([], 0.5)


def test_bootstrap_is_seeded_and_holds_the_median():
    values = [4.1, 4.3, 4.2, 5.9, 4.4, 4.0, 4.6]
    assert bootstrap(values, seed=5) == bootstrap(values, seed=5)
    low, high = bootstrap(values)
    assert min(values) <= low <= 4.3 <= high <= max(values)
    assert bootstrap([2.0]) == (2.0, 2.0)


def test_distribution():
    known = distribution([Duration(1.0), Duration(2.0), Duration(3.0)])
    assert (known.n, known.median, known.minimum, known.maximum) == (3, 2.0, 1.0, 3.0)


def test_a_statistic_is_a_lower_bound_if_an_unfinished_time_could_raise_it():
    finished = [Duration(seconds) for seconds in (1.0, 2.0, 3.0, 4.0)]
    late, early = (distribution([*finished, Duration(seconds, is_over=False)]) for seconds in (9.0, 0.5))
    assert (late.text("median"), late.text("p95"), early.text("median")) == ("3.00", "≥ 8.00", "≥ 2.00")


def test_a_short_unfinished_failover_does_not_hide_a_long_one():
    assert run_failover_time([Duration(99.0), Duration(3.0, is_over=False)], has_passed=False) == (99.0, False)
