"""The release check records every failure, and continues where it stopped."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from tools import release_check
from tools.release_check import Check, Result, all_checks, outcomes_in, summary

JUNIT = """<testsuite><testcase name="a"/><testcase name="b"><skipped/></testcase>
<testcase name="c"><failure message="FAIL: too late&#10;more"/></testcase><testcase name="c"/></testsuite>"""
STATE = {name: getattr(release_check, name) for name in ("RESULTS", "EXPLANATIONS", "SUMMARY")}


@pytest.fixture(autouse=True)
def folders(tmp_path, monkeypatch):
    """The folder of the results does not exist at first, as in a fresh clone."""
    monkeypatch.setattr(release_check, "PAGES", tmp_path)
    monkeypatch.setattr(release_check, "OUTPUT", tmp_path / "release")
    for name, path in STATE.items():
        monkeypatch.setattr(release_check, name, tmp_path / "release" / path.name)


def test_git_ignores_the_record_of_a_check():
    paths = list(map(str, STATE.values()))
    done = subprocess.run(["git", "check-ignore", *paths], cwd=release_check.ROOT, capture_output=True, text=True)
    assert done.stdout.splitlines() == paths


def test_the_status_of_a_fresh_clone_is_that_nothing_has_run(monkeypatch, tmp_path):
    monkeypatch.setattr(sys, "argv", ["release-check", "--status"])
    assert release_check.main() == 1
    assert "| not run |" in release_check.SUMMARY.read_text()
    assert [path.name for path in tmp_path.iterdir()] == ["release"]


def test_the_campaigns_have_200_episodes_and_distinct_seeds():
    plans = [check.plan for check in all_checks() if check.plan]
    assert sum(plan["episodes"] for plan in plans) == 200 and len({plan["seed"] for plan in plans}) == len(plans)


def test_each_scenario_has_its_outcome_and_a_crash_is_a_failure():
    check = Check("features", "f", "")
    check.folder.mkdir(parents=True)
    (check.folder / "junit.xml").write_text(JUNIT)
    assert outcomes_in(check, 1) == {"f::a": "PASS", "f::b": "skipped", "f::c": "FAIL: too late"}
    (check.folder / "junit.xml").write_text('<testsuite><testcase name="a"/></testsuite>')
    assert outcomes_in(check, 3) == {"f::a": "PASS", "f": "exit status 3"}


def test_a_missing_episode_is_broken():
    check = Check("episodes", "web", "", {"episodes": 2})
    (check.folder / "runs/episodes/00000").mkdir(parents=True)
    (check.folder / "runs/episodes/00000/outcome.json").write_text(json.dumps({"verdict": "PASS"}))
    assert outcomes_in(check, 3) == {"web 0": "PASS", "web 1": "BROKEN: it has not run"}


def test_a_first_failure_stays_in_the_summary_after_it_was_fixed():
    results = [Result("hosts", "x", commit, "", 1, {"x": text}) for commit, text in (("c1", "bad"), ("c2", "PASS"))]
    text = summary([Check("hosts", "x", "")], results, {})
    assert "| 1 of 1 | 1 other | c1 | 1 PASS | c2 |" in text and "| `x` | bad | **unexplained** | PASS on c2 |" in text


def test_only_checks_without_a_result_run_and_an_interrupted_one_has_none(monkeypatch, tmp_path):
    checks = [Check("hosts", "good", "true"), Check("hosts", "stopped", "sh -c 'exit 130'"), Check("features", "f", "")]
    monkeypatch.setattr(release_check, "all_checks", lambda: checks)
    monkeypatch.setattr(release_check, "_git", lambda *arguments: "" if "status" in arguments else "abc")
    monkeypatch.setattr(sys, "argv", ["release-check", "hosts"])
    assert release_check.main() == 130
    checks[1] = Check("hosts", "stopped", "false")
    assert release_check.main() == 1
    assert [(result.commit, result.outcomes) for result in release_check.load_results()] == [
        ("abc", {"good": "PASS"}),
        ("abc", {"stopped": "exit status 1"}),
    ]


def test_a_repetition_continues_where_it_stopped(monkeypatch):
    monkeypatch.setattr(release_check, "all_checks", lambda: [Check("hosts", name, "true") for name in "ab"])
    for commit, options in (("old", []), ("new", ["a", "--since=new"]), ("new", ["--since=new"])):
        monkeypatch.setattr(release_check, "_git", lambda *words, head=commit: "" if "status" in words else head)
        monkeypatch.setattr(sys, "argv", ["release-check", *options])
        release_check.main()
    assert [result.name for result in release_check.load_results() if result.commit == "new"] == ["a", "b"]


def test_a_name_that_selects_nothing_is_an_error(monkeypatch):
    monkeypatch.setattr(sys, "argv", ["release-check", "drbd"])
    with pytest.raises(SystemExit, match="2"):
        release_check.main()


def test_a_strict_run_fails_despite_an_explanation_and_repeats_the_failure(monkeypatch):
    release_check.OUTPUT.mkdir()
    release_check.EXPLANATIONS.write_text("a: an earlier failure")
    monkeypatch.setattr(release_check, "_git", lambda *arguments: "" if "status" in arguments else "abc")
    monkeypatch.setattr(sys, "argv", ["release-check", "--strict"])
    for command, status in (("false", 1), ("true", 0)):
        monkeypatch.setattr(release_check, "all_checks", lambda command=command: [Check("tests", "a", command)])
        assert release_check.main() == status


@pytest.mark.parametrize(
    ("failed", "arguments", "commit", "outcomes"),
    [
        (["X::b[1 {s}]"], "X::b[1 {s}]", "old", {"X::a": "PASS", "X::b[1 {s}]": "PASS"}),
        (["X::c"], "X::c", "old", {"X::a": "PASS", "X::b[1 {s}]": "PASS", "X::c": "bad"}),  # it did not run
        (["X::c", "X"], "X", "new", {"X::b[1 {s}]": "PASS"}),  # pytest itself failed
    ],
)
def test_only_the_failed_scenarios_of_a_file_are_repeated(monkeypatch, failed, arguments, commit, outcomes):
    monkeypatch.setattr(release_check, "outcomes_in", lambda *_: {"X::b[1 {s}]": "PASS"})
    check = Check("features", "X", "echo X")
    earlier = Result("features", "X", "old", "", 1, {"X::a": "PASS"} | dict.fromkeys(failed, "bad"))
    result = release_check.run_or_repeat(check, "new", earlier)
    assert (check.folder / "output.txt").read_text() == f"{arguments}\n"
    assert (result.commit, result.outcomes) == (commit, outcomes)
    assert (result.repeated_on or result.commit) == "new"
