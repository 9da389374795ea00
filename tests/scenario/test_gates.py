"""Percentile gates, in a separate pytest with fake clusters."""

from __future__ import annotations

import json

import pytest

from fenceline.model.run_folder import without_repetition
from fenceline.report.stats import Duration
from fenceline.scenario.gates import Gate
from tests.plugin_helpers import session

FEATURE = """
    Feature: Gates
      @away {tags}
      Scenario: It fails over
        Given the topology "web-iscsi" is up and "web" is answering
"""  # the tag @away gives each run an outage of 3 s


@pytest.mark.parametrize(
    ("times_s", "unmeasured", "is_met", "text"),
    [
        ([1.0] * 19 + [2.0], 0, True, "p95 of 20 runs is 1.05 s"),
        ([1.0] * 18 + [9.0] * 2, 0, False, "FAIL: percentile gate: p95 of 20 runs is 9.00 s, and may be at most 5 s"),
        ([1.0] * 19 + [None], 0, False, "never came back in 1 of 20 runs; p95 of 20 runs is ≥ 1.05 s"),
        ([1.0] * 19, 0, False, "UNKNOWN: p95 of 19 runs says nothing; it needs 20"),
        ([1.0] * 20, 1, False, "UNKNOWN"),
    ],
)
def test_a_gate(times_s, unmeasured, is_met, text):
    times = [Duration(seconds) if seconds else Duration(2.0, is_over=False) for seconds in times_s]
    actual, reason = Gate(95, 5.0).check(times, times, unmeasured)
    assert (actual == "PASS") is is_met and text in reason


@pytest.mark.integration
@pytest.mark.parametrize(
    ("tags", "options", "status", "text"),
    [
        ("@p50(4s)", (), 0, "p50 of 2 runs is 3.00 s, and may be at most 4 s"),
        ("@p50(2s) @expected", (), 0, "is 1.00 s, and may be at most 2 s; with the downtime that was expected or"),
        ("@p50(0.5s) @expected", (), 1, "3.00 s (2.00 s expected)"),
        ("@p50(2.5s) @repeat(3)", ("-n", "2"), 1, "FAIL: percentile gate: p50 of 3 runs is 3.00 s"),
        ("", ("--fenceline-gate=p50=1s",), 1, "1 failed, 2 passed"),
        ("@p50(2.5s) @verdict-FAIL", (), 1, "FAIL: percentile gate: p50 of 2 runs is 3.00 s"),
        ("@p50(4s) @verdict-FAIL @forever", ("-n", "2"), 1, "FAIL (single mount)  ≥ 3.00 s"),
        ("@p99.9(1s)", (), 2, "@p99.9(1s) is no valid gate"),
        ("", ("--fenceline-gate=fast",), 4, "'fast' is no gate"),
    ],
)
def test_a_gate_decides_the_session(tmp_path, tags, options, status, text):
    files = ("--junitxml", str(tmp_path / "junit.xml"), "--alluredir", str(tmp_path / "allure"))
    done = session(tmp_path, FEATURE.format(tags=tags), options=(*options, *files))
    assert done.code == status and text in done.output, done.output
    results = [json.loads(path.read_text()) for path in (tmp_path / "allure").glob("*-result.json")]
    if status == 0:
        assert [result["status"] for result in results] == ["passed", "passed"]
    if status == 1:
        assert "percentile gate" in (tmp_path / "junit.xml").read_text()
        assert [result["status"] for result in results if "p50" in result["name"]] == ["failed"]
        assert [result["status"] for result in results if "It fails over" in result["name"]] == ["failed"]
        assert "1 of 1 scenario did not pass" in done.output and "percentile gate not met" in done.output


@pytest.mark.parametrize(("test_id", "expected"), [("f::x[12]", "f::x"), ("f::x[web-iscsi-3-2]", "f::x[web-iscsi-3]")])
def test_the_repetitions_of_a_scenario_belong_together(test_id, expected):
    assert without_repetition(test_id) == expected


@pytest.mark.integration
def test_a_malformed_gate_on_examples_is_refused(tmp_path):
    outline = FEATURE.format(tags="").replace("Scenario:", "Scenario Outline:")
    done = session(tmp_path, f"{outline}        @p50(100ms)\n        Examples:\n          | a |\n          | 1 |\n")
    assert done.code == 2 and "@p50(100ms) is no valid gate" in done.output, done.output
