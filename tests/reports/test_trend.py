"""Tests of the trend detection."""

from __future__ import annotations

import random

import pytest

from fenceline.report.trend import MIN_SAMPLES, Sample, trend


def test_growth_and_its_slope_are_found_despite_an_outlier():
    values = [2.0 * hour for hour in range(20)]
    values[7] = 1000.0
    found = trend([Sample(hour, value) for hour, value in enumerate(values)])
    assert found.slope == pytest.approx(2.0) and found.p < 1e-4 and found.n == 20


def test_the_score_and_its_p_are_those_of_the_literature():
    # Mann-Kendall of 1..10: S = 45, var = 125, z = 44 / sqrt(125), two-sided
    assert trend([Sample(i, i) for i in range(10)]).p == pytest.approx(8.303e-5, rel=1e-3)


def test_a_decline_has_a_negative_slope():
    assert trend([Sample(i, -3.0 * i) for i in range(12)]).slope == pytest.approx(-3.0)


def test_noise_has_a_trend_no_more_often_than_it_should():
    chance = random.Random(4)
    found = sum(trend([Sample(i, chance.gauss(10, 2)) for i in range(20)]).p < 0.05 for _ in range(400))
    assert 6 <= found <= 36  # 5 % of 400 are 20


def test_a_constant_has_no_trend():
    assert trend([Sample(i, 7.0) for i in range(30)]).p == 1.0


def test_samples_are_compared_only_within_their_block():
    # five boots, in each of which it grows from 100 on: over all the time it does not, within each boot it does
    samples = [Sample(boot * 4 + i, 100.0 + 5 * i, str(boot)) for boot in range(5) for i in range(4)]
    assert trend([Sample(one.at, one.value) for one in samples]).p > 0.05
    found = trend(samples)
    assert found.p < 0.001 and found.slope == pytest.approx(5.0)


def test_too_few_are_no_trend():
    assert trend([Sample(i, i) for i in range(MIN_SAMPLES - 1)]) is None
    assert trend([Sample(i, i, str(i)) for i in range(50)]) is None  # none has its like
