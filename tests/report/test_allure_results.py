"""Each scenario has one Allure result, which shows its downtime and never flatters it."""

from __future__ import annotations

import json
import shutil
import xml.etree.ElementTree as ET
from dataclasses import replace

import pytest

from fenceline.judge.verdict import judgement_to_json
from fenceline.report import history
from fenceline.report.allure_files import read_results, run_folders
from fenceline.report.allure_metadata import write_downtimes
from fenceline.report.allure_results import merge_runs
from tests.plugin_helpers import CONFTEST, session
from tests.report.allure_bridge_helpers import parameters
from tests.report.allure_nights import write_run
from tests.report.nights import SCENARIOS, judgement_of, make_night

NEVER = 60.0  # a run with this downtime ends before its service returns


@pytest.fixture
def merged(tmp_path):
    """Return a function that adds a session with a run for each (status, downtime), and returns all results."""
    template, results = make_night(tmp_path / "template", 1)[0], tmp_path / "results"
    facts, judgement = json.loads((template / "run.json").read_text()), judgement_of(SCENARIOS[0], 1)
    days = iter(range(10, 30))

    def add_session(*runs: tuple[str, float | None]) -> list[dict]:
        day = next(days)
        for number, (status, seconds) in enumerate(runs, 1):
            run = shutil.copytree(template, tmp_path / "runs" / f"{day}-{number}")
            begun = f"2026-03-{day}T01:0{number}:00+00:00"
            (run / "run.json").write_text(json.dumps(facts | {"begun": begun, "build": str(day)}))
            (run / "verdict.json").unlink()
            if seconds is not None:
                incident = replace(judgement.incidents[0], seconds=seconds, end_ns=None if seconds == NEVER else 1)
                (run / "verdict.json").write_text(judgement_to_json(replace(judgement, incidents=(incident,))))
            write_run(results, run, status, number if len(runs) > 1 else None)
        merge_runs(results, history.load(tmp_path / "runs"))
        return sorted(read_results(results).values(), key=lambda result: result.get("start", 0))

    return add_session


def test_the_name_has_the_figures_and_the_duration_is_the_downtime(merged):
    merged(("passed", 14.7))
    first, second = merged(("passed", 3), ("passed", 19.4), ("passed", 4))
    assert second["name"] == f"{SCENARIOS[0].title} (web-iscsi, longest of 3 runs)\N{EM SPACE}" + (
        "down 19.40 s, budget 30 s, change +32 %"
    )
    assert [result["stop"] - result["start"] for result in (first, second)] == [14_700, 19_400]
    assert second["steps"][0]["name"] == "repetition 2: down 19.40 s"
    assert [folder.name for folder in run_folders([second])] == ["11-2", "11-3", "11-1"]
    assert (first["historyId"], first["testCaseId"]) == (second["historyId"], second["testCaseId"])
    assert all(parameter["excluded"] for parameter in second["parameters"])


@pytest.mark.parametrize("status", ["failed", "broken", "skipped"])
def test_a_passing_repetition_hides_no_other(merged, tmp_path, status):
    merged(("passed", 20))
    _, result = merged(("passed", 9), (status, None), ("passed", 8))
    assert result["status"] == result["steps"][0]["status"] == status
    assert "down 9.00 s" in result["name"] and "change" not in result["name"]
    listed = (tmp_path / "results/environment.xml").read_text()
    assert f"{status.upper()}: Heartbeat" in listed and "down 20.00 s" not in listed


def test_a_lower_bound_has_no_duration_and_neither_hides_nor_is_hidden_by_another_session(merged):
    merged(("passed", 5))
    (result,) = merged(("passed", NEVER))
    assert "down ≥ 60.00 s" in result["name"] and not {"start", "stop"} & result.keys()
    (result,) = merged(("failed", 5))
    assert result["status"] == "failed"


def test_there_are_no_figures_if_the_history_lacks_a_run(merged):
    (result,) = merged(("passed", 5), ("passed", None))
    assert result["name"] == SCENARIOS[0].title and "stop" not in result


def test_only_the_worst_runs_have_their_evidence_attached(merged, tmp_path):
    (min(tmp_path.glob("template/*")) / "report.html").write_text("<p>")
    (result,) = merged(*[("passed", 3)] * 4, *[("failed", 5)] * 5)
    holders = [result, *result["steps"]]
    with_viewer = [each for each in holders if "run viewer" in json.dumps(each.get("attachments"))]
    assert with_viewer == [result, *result["steps"][1:3]]
    assert len(list(tmp_path.glob("results/*-attachment.html"))) == 3


def test_other_files_stay_as_they_are(merged, tmp_path):
    others = {"a-result.json": '{"name": "a unit test"}', "b-result.json": "[]", "c-result.json": "{"}
    (tmp_path / "results").mkdir()
    for name, text in others.items():
        (tmp_path / "results" / name).write_text(text)
    merged(("passed", 5))
    assert {name: (tmp_path / "results" / name).read_text() for name in others} == others


def test_the_list_for_allure_2_escapes_titles(tmp_path):
    write_downtimes(tmp_path, [("</value>&\x1b", "down 1 s")])
    assert ET.parse(tmp_path / "environment.xml").findtext("parameter/value").startswith("</value>&")


FEATURE = """
    Feature: F
      @away {tags}
      Scenario: S
        Given the topology "web-iscsi" is up and "web" is answering
        Then {step}
"""
STEPS = """
@then("the second run fails")
def second(fenceline_context): assert fenceline_context.run.info.repetition != 2

@then("the first point fails")
def swept(fenceline_context, request):
    from fenceline.plugin import _POINTS
    request.node.stash[_POINTS] = [10**9, 2 * 10**9]
    assert fenceline_context.run.info.point_ns != 10**9

@then("our step fails")
def ours(): raise AssertionError("our own words")

@then("it is interrupted")
def interrupted(): raise KeyboardInterrupt
"""


def only_result(folder, step: str, *options: str, tags: str = "") -> dict:
    options = ("--alluredir", str(folder / "allure"), "--clean-alluredir", "--fenceline-seed=7", *options)
    done = session(folder, FEATURE.format(step=step, tags=tags), options=options, conftest=CONFTEST + STEPS)
    results = list(read_results(folder / "allure").values())
    assert len(results) == 1 and "not complete" not in done.output, done.output
    return results[0]


@pytest.mark.integration
@pytest.mark.parametrize(
    ("tags", "step", "status", "heading"),
    [
        ("@verdict-FAIL", "nobody is fenced for 1 second", "failed", "verdict FAIL"),
        ("@verdict-FAIL", "the active node is fenced within 1 second", "failed", "verdict FAIL"),
        ("@verdict-FAIL", "our step fails", "failed", "verdict FAIL"),
        ("@verdict-UNKNOWN", "nobody is fenced for 1 second", "broken", "verdict UNKNOWN"),
        ("@verdict-FAIL @xfail", "nobody is fenced for 1 second", "skipped", "expected to fail"),
    ],
)
def test_the_message_is_the_explanation_and_names_no_class(tmp_path, tags, step, status, heading):
    result = only_result(tmp_path, step, tags=tags)
    first, *rest = result["statusDetails"]["message"].splitlines()
    assert result["status"] == status and first.startswith(heading) and len(set(rest)) == len(rest)
    assert "as the tag says" in rest[0]
    assert "fenceline." not in result["statusDetails"]["message"] + json.dumps(result["steps"])
    assert (result["steps"][-1]["status"] == "failed") == ("nobody" not in step)
    assert ("def ours" in result["statusDetails"]["trace"]) == ("our" in step)
    assert ("our own words" in json.dumps(result["steps"])) == ("our" in step)


@pytest.mark.integration
def test_repetitions_on_xdist_workers_continue_the_history_of_a_single_run(tmp_path):
    single = only_result(tmp_path, "the second run fails")
    repeated = only_result(tmp_path, "the second run fails", "--fenceline-repeat=3", "-n2")
    assert single["name"].endswith("down 3.00 s, budget 30 s") and single["historyId"] == repeated["historyId"]
    assert (single["status"], repeated["status"], parameters(repeated)["seed"]) == ("passed", "failed", "8")
    assert sorted(step["name"] for step in repeated["steps"]) == [
        f"repetition {number}, seed {6 + number}: down 3.00 s" for number in (1, 2, 3)
    ]


@pytest.mark.integration
def test_a_later_point_of_a_sweep_hides_no_failure(tmp_path):
    result = only_result(tmp_path, "the first point fails")
    assert [step["status"] for step in result["steps"]] == ["failed", "passed", "passed"]
    assert result["status"] == "failed" and "injection point 1.0" in result["steps"][0]["name"]


@pytest.mark.integration
def test_an_interrupted_scenario_has_not_passed(tmp_path):
    assert only_result(tmp_path, "it is interrupted")["status"] == "broken"
