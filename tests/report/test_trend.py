"""Tests of the trend detection."""

from __future__ import annotations

import random

import pytest

from fenceline.report.trend import MIN_SAMPLES, Sample, trend


def test_growth_and_its_slope_are_found_despite_an_outlier():
    values = [2.0 * hour for hour in range(20)]
    values[7] = 1000.0
    result = trend([Sample(hour, value) for hour, value in enumerate(values)])
    assert result.slope == pytest.approx(2.0) and result.p < 1e-4 and result.n == 20


def test_score_and_p_value_match_the_literature():
    # Mann-Kendall of 1..10: S = 45, var = 125, z = 44 / sqrt(125), two-sided
    assert trend([Sample(i, i) for i in range(10)]).p == pytest.approx(8.303e-5, rel=1e-3)


def test_a_decline_has_a_negative_slope():
    assert trend([Sample(i, -3.0 * i) for i in range(12)]).slope == pytest.approx(-3.0)


def test_false_positives_on_noise_match_the_significance_level():
    chance = random.Random(4)
    false_positives = sum(trend([Sample(i, chance.gauss(10, 2)) for i in range(20)]).p < 0.05 for _ in range(400))
    assert 6 <= false_positives <= 36  # 5 % of 400 are 20


def test_a_constant_has_no_trend():
    assert trend([Sample(i, 7.0) for i in range(30)]).p == 1.0


def test_samples_are_compared_only_within_their_block():
    # five boots that each grow from 100: there is a trend within each boot, but none overall
    samples = [Sample(boot * 4 + i, 100.0 + 5 * i, str(boot)) for boot in range(5) for i in range(4)]
    assert trend([Sample(sample.at, sample.value) for sample in samples]).p > 0.05
    result = trend(samples)
    assert result.p < 0.001 and result.slope == pytest.approx(5.0)


def test_too_few_samples_have_no_trend():
    assert trend([Sample(i, i) for i in range(MIN_SAMPLES - 1)]) is None
    assert trend([Sample(i, i, str(i)) for i in range(50)]) is None  # no two samples share a block
