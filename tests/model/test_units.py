"""Durations and sizes as people write them."""

from __future__ import annotations

import pytest
from pydantic import TypeAdapter

from fenceline.model.load import TopologyError, load_with_overrides
from fenceline.model.units import DecisecondSetting, MillisecondSetting, format_duration, parse_duration, parse_size


@pytest.mark.parametrize(
    ("text", "seconds"),
    [
        ("500ms", 0.5),
        ("2s", 2.0),
        ("1.5s", 1.5),
        ("1min", 60.0),
        ("2h", 7200.0),
        (" 3 s ", 3.0),
        ("7", 7.0),
        (0, 0.0),
        (3, 3.0),
        (0.25, 0.25),
    ],
)
def test_duration(text, seconds):
    assert parse_duration(text) == seconds


@pytest.mark.parametrize(
    "text", ["", "s", "1 fortnight", "-1s", "1s2", "1,5s", "1e3s", None, True, [], -1, -0.5, float("inf"), float("nan")]
)
def test_invalid_duration(text):
    with pytest.raises(ValueError):
        parse_duration(text)


@pytest.mark.parametrize(
    ("setting", "value", "advice"),
    [
        (MillisecondSetting, 3000, "3000ms if .* milliseconds.* 3000s"),
        (MillisecondSetting, "50", "50ms if"),
        (DecisecondSetting, 600, "60s if .* tenths.* 600s"),
        (DecisecondSetting, 7, "700ms if"),
    ],
)
def test_a_number_that_may_have_been_copied_needs_a_unit(setting, value, advice):
    with pytest.raises(ValueError, match=f"give a unit: {advice}"):
        TypeAdapter(setting).validate_python(value)


@pytest.mark.parametrize(("value", "seconds"), [(3, 3), (30.0, 30), ("3000ms", 3), ("3000s", 3000)])
def test_a_millisecond_setting_loads_again_after_it_was_saved(value, seconds):
    adapter = TypeAdapter(MillisecondSetting)
    assert adapter.validate_python(adapter.dump_python(adapter.validate_python(value))) == seconds


def test_a_token_from_corosync_conf_is_refused():
    with pytest.raises(TopologyError, match="token.*give a unit: 3000ms"):
        load_with_overrides("web-iscsi", (), {"stack": {"token": 3000}}, "")


@pytest.mark.parametrize(
    ("text", "size"), [("64M", 64 * 2**20), ("1G", 2**30), ("8k", 8192), ("2MiB", 2**21), ("2MB", 2**21), (4096, 4096)]
)
def test_size(text, size):
    assert parse_size(text) == size


@pytest.mark.parametrize("text", ["", "64", "64T", "1.5G", "-1M", "0M", 0, -1, True, 1.5, None])
def test_invalid_size(text):
    with pytest.raises(ValueError, match="is not a size"):
        parse_size(text)


def test_formatted_durations_round_trip():
    numbers = [number / 1000 for number in range(2000)] + [0.1234, 59.999, 86400.0, 1234567.0, 12345.678]
    assert [n for n in numbers if parse_duration(format_duration(n)) != n] == []


def test_durations_are_formatted_in_pacemakers_syntax():
    assert [format_duration(n) for n in (0, 0.25, 1, 1.5, 90)] == ["0ms", "250ms", "1s", "1.5s", "90s"]


def test_a_duration_with_too_many_digits_is_refused():
    with pytest.raises(ValueError, match="finite"):
        parse_duration("9" * 400 + "s")
