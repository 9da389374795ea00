"""The benchmark of stable verdicts, without guests."""

from __future__ import annotations

import fcntl

import pytest

from benchmarks import verdicts
from benchmarks.verdicts import Row, Run, feature_text, run_once, run_pair, run_wait, shipped_scenarios, table
from fenceline.judge import History
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.model.impact import Impact
from fenceline.scenario.feature_reader import read_feature
from tests.judge.logs import A, B, Log


@pytest.fixture(scope="module")
def scenario():
    return next(each for each in shipped_scenarios("features/known_bad") if "mounts the disk twice" in each.name)


def run_with(verdict: str, fault: str, impact: Impact, confirmed: bool = True) -> Run:
    log = Log().baseline().ready().fault(5, fault, A, impact=impact, confirmed=confirmed)
    return Run(verdict, "a reason", "a folder", tuple(fault_records(History(log.events, log.topology))))


def test_a_copy_of_a_scenario_differs_only_by_the_added_steps(scenario, tmp_path):
    path = tmp_path / "copy.feature"
    path.write_text(feature_text(scenario, "first", "last"))
    (copy,) = read_feature(path).scenarios.values()
    steps = [(step.type, step.name, step.docstring) for step in scenario.steps]
    given = [step for step in steps if step[0] == "given"]
    wanted = [*given, ("when", "first", None), *steps[len(given) :], ("when", "last", None)]
    assert [(step.type, step.name, step.docstring) for step in copy.steps] == wanted


@pytest.mark.parametrize("verdict", ["PASS", "FAIL"])
def test_a_fault_without_effect_is_replaced(scenario, tmp_path, monkeypatch, verdict):
    (first, _), (second, step), *_ = verdicts.drawn_faults(scenario)
    runs = iter([run_with("INVALID", first, Impact(), confirmed=False), run_with(verdict, second, Impact())])
    monkeypatch.setattr(verdicts, "run_feature", lambda *_: next(runs))
    (row,) = run_pair(scenario, tmp_path)
    assert (row.verdict, row.is_good) == (verdict, verdict == "PASS")
    assert row.remark.startswith(f"with: {step}; instead of {first}")


@pytest.mark.parametrize(
    ("results", "is_lossy", "is_good"),
    [(["PASS"], False, True), (["FAIL", "PASS"], False, False), (["FAIL", "PASS"], True, True)],
)
def test_a_wait_may_change_a_verdict_only_by_chance(scenario, tmp_path, monkeypatch, results, is_lossy, is_good):
    impact = Impact(lossy_links=frozenset({("heartbeat", A, B)})) if is_lossy else Impact()
    runs = (run_with(verdict, "packet-drop", impact) for verdict in results)
    monkeypatch.setattr(verdicts, "run_feature", lambda *_: next(runs))
    (row,) = run_wait(scenario, tmp_path)
    assert (row.is_good, "by chance" in row.remark) == (is_good, is_lossy)


def test_an_item_runs_once_and_not_while_another_process_has_it(tmp_path):
    calls = []

    def item(folder):
        calls.append(folder)
        return []

    with (tmp_path / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        run_once(item, tmp_path)
    assert calls == []
    run_once(item, tmp_path)
    run_once(item, tmp_path)
    assert calls == [tmp_path]


def test_the_table_of_episodes_lists_those_that_did_not_pass():
    text = table([Row("one", "PASS", True, "", "", 60, 0), Row("two", "UNKNOWN", False, "why", "where", 40, 25)])
    assert "| one |" not in text and "| two | UNKNOWN | yes | why | where |" in text
    assert "1 PASS; 1 UNKNOWN\navailability was judged for 75 % of 100.0 s" in text


def test_a_failed_episode_is_compared_with_the_baseline():
    row = verdicts.episode_row("web-iscsi", verdicts.ROOT / "tests/chaos/saved/2.0/outcome.json")
    assert (row.verdict, row.is_good) == ("FAIL, not in the baseline", False)
