"""The default suite, shards, the time budget and known defects, in real pytest sessions on fake clusters."""

from __future__ import annotations

import json
import re
import subprocess
import sys

import pytest

from tests.plugin_helpers import session

pytestmark = pytest.mark.integration
SETTINGS = "[pytest]\nfenceline_default_tag = acceptance\nmarkers = other\n"


def feature(**tags: str) -> str:
    given = 'Given the topology "web-iscsi" is up and "web" is answering'
    return "Feature: F\n" + "".join(f"{tag}\nScenario: {title}\n{given}\n" for title, tag in tags.items())


def collect(project, arguments: str) -> str:
    command = [sys.executable, "-m", "pytest", "--collect-only", "-q", *arguments.split()]
    return subprocess.run(command, cwd=project, capture_output=True, text=True, timeout=600).stdout


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        ("", "a"),
        ("features/", "a"),
        ("features --fenceline-all", "abcd"),
        ("features/one.feature", "ab"),
        ("features/part", "cd"),
        ("features features/part/two.feature::test_c", "ac"),
        ("features -k test_d", "d"),
        ("features -m other", "b"),
        ("--fenceline-all --repeat=2 --fenceline-shard=1/3", "aa"),
        ("--fenceline-all --repeat=2 --fenceline-shard=2/3", "bb"),
        ("--fenceline-all --repeat=2 --fenceline-shard=3/3", "ccdd"),
        ("features/part --repeat=2 --time-budget=1h", "cdcd"),
        ("--fenceline-shard=0/3", ""),
        ("--fenceline-shard=1/1 --lf", ""),
    ],
)
def test_which_scenarios_are_collected(tmp_path, arguments, expected):
    (tmp_path / "pytest.ini").write_text(SETTINGS)
    (tmp_path / "features/part").mkdir(parents=True)
    (tmp_path / "features/one.feature").write_text(feature(a="@acceptance", b="@other"))
    (tmp_path / "features/part/two.feature").write_text(feature(c="", d=""))
    output = collect(tmp_path, arguments)
    assert "".join(re.findall(r"::test_(\w)", output)) == expected
    assert ("3 scenarios without @acceptance were left out" in output) is (expected == "a")


def test_parallel_runs_say_what_was_left_out(tmp_path):
    (tmp_path / "pytest.ini").write_text(SETTINGS)
    done = session(tmp_path, feature(a="@acceptance", b="", c=""), options=("-n2",))
    assert done.code == 0 and done.output.count("2 scenarios without @acceptance were left out") == 1


def test_the_time_budget_skips_only_optional_repetitions(tmp_path):
    text = feature(a="", b="@repeat(2)", c="@p60(10s) @away", d="@verdict-FAIL")
    done = session(tmp_path, text, options=("--repeat=4", "--time-budget=0s", "--alluredir=allure"))
    assert "".join(report["test"][5] for report in done.reports if report["when"] == "call") == "abbcccd"
    assert done.code == 1 and "9 repetitions were skipped" in done.output
    assert {json.loads(path.read_text())["status"] for path in tmp_path.glob("allure/*-result.json")} == {
        "passed",
        "failed",
    }


@pytest.mark.parametrize(("verdict", "outcome"), [("FAIL", "xfailed"), ("PASS", "xpassed"), ("BROKEN", "failed")])
def test_a_known_defect_keeps_its_verdict_and_covers_only_a_violation(tmp_path, verdict, outcome):
    done = session(tmp_path, feature(a=f"@known_defect @verdict-{verdict}"))
    assert f" 1 {outcome}" in done.output and f"verdict {verdict}" in done.output
    assert ("taken for a known defect: single mount" in done.output) is (verdict == "FAIL")


def test_a_default_tag_that_no_scenario_has_is_an_error(tmp_path):
    (tmp_path / "pytest.ini").write_text(SETTINGS)
    (tmp_path / "test_unit.py").write_text("def test_unit(): pass")
    done = session(tmp_path, feature(a=""))
    assert done.code == pytest.ExitCode.USAGE_ERROR and "no scenario has the tag 'acceptance'" in done.output


def test_a_known_defect_does_not_switch_off_a_gate(tmp_path):
    done = session(tmp_path, feature(a="@known_defect @verdict-FAIL @away @p50(1s)"))
    assert done.code == 1 and "FAIL: percentile gate" in done.output


@pytest.mark.parametrize("suffix", ["", "[3]", " p50 at most 1 s"])
def test_a_scenario_that_failed_last_time_runs_again_outside_the_default_suite(tmp_path, suffix):
    (tmp_path / "pytest.ini").write_text(SETTINGS)
    for folder in ("features", ".pytest_cache/v/cache"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "features/one.feature").write_text(feature(a="@acceptance", b="", c=""))
    (tmp_path / ".pytest_cache/v/cache/lastfailed").write_text(
        json.dumps({f"features/one.feature::test_b{suffix}": True})
    )
    assert re.findall(r"::test_(\w)", collect(tmp_path, "--lf")) == ["b"]


def test_a_failed_gate_runs_again_beside_another_failure(tmp_path):
    for folder in ("features", ".pytest_cache/v/cache"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "pytest.ini").write_text(SETTINGS)
    (tmp_path / "features/one.feature").write_text(feature(a="@acceptance", b=""))
    failures = {f"features/one.feature::test_{name}": True for name in ("a", "b p50 at most 1 s")}
    (tmp_path / ".pytest_cache/v/cache/lastfailed").write_text(json.dumps(failures))
    assert re.findall(r"::test_(\w)", collect(tmp_path, "--lf")) == ["a", "b"]


@pytest.mark.parametrize(("title", "skipped"), [("<what> dies", 2), ("nginx dies", 1)])
def test_an_outline_is_excluded_as_a_whole_or_by_its_rows(tmp_path, title, skipped):
    text = feature(**{"<what> dies": ""}).replace("Scenario:", "Scenario Outline:")
    done = session(tmp_path, text + "Examples:\n|what|\n|nginx|\n|sbd|\n", options=(f"--fenceline-exclude={title}",))
    assert done.code == 0 and f"{skipped} skipped" in done.output


def test_a_run_with_a_failed_gate_stays_red_under_lf_when_the_other_failure_is_fixed(tmp_path):
    options = ("-p", "cacheprovider", "--lf")
    gated = "@verdict-PASS @away @p50(1s)"
    first = session(tmp_path, feature(a="@verdict-FAIL @away", b=gated, c="@verdict-PASS @away"), options=options)
    assert first.code == 1 and "2 failed" in first.output
    second = session(tmp_path, feature(a="@verdict-PASS @away", b=gated, c="@verdict-FAIL @away"), options=options)
    assert second.code == 1 and "1 failed" in second.output and "FAIL: percentile gate" in second.output
