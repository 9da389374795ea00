"""Experiments on a whole scenario, with fake runs whose result follows from the steps that are left."""

from dataclasses import replace

import pytest

from fenceline.chaos.experiment import OutOfTime
from fenceline.chaos.findings.finding import UNEXPLAINED, Finding, Violation
from fenceline.chaos.findings.scenario_experiments import ScenarioExperiments, acting_steps
from fenceline.chaos.outcome import Outcome
from fenceline.judge.timeline.history import History
from fenceline.model.event import AnchorFired, FaultBegin, FaultInjected, Healing, Ready, Step
from fenceline.model.verdict import Verdict
from fenceline.report.explanation.commands import pytest_options
from tests.judge.logs import ns

DROP, KILL, CHECK = "When packets are dropped", "And the process is killed", "Then it is back"
SLOW = Finding((Violation("steps", "failed"),), "monitor-slow")


def step(at, text, *inner, status="passed"):
    return [Step(t_ns=ns(at), text=text, status="begin"), *inner, Step(t_ns=ns(at), text=text, status=status)]


def fault(at):
    return FaultBegin(t_ns=ns(at), id=str(at), fault="hang", targets=[], params={}), FaultInjected(
        t_ns=ns(at), id=str(at)
    )


def events(failed=CHECK):
    given = [Ready(t_ns=ns(10), service="web", roles={}), Step(t_ns=ns(10), text="Given it is up", status="passed")]
    steps = [*step(11, DROP, *fault(11)), *step(12, KILL, *fault(12)), *step(20, failed, status="failed")]
    return [*given, *steps, Healing(t_ns=ns(40))]


def failure(finding=SLOW, text=CHECK):
    return Outcome(Verdict.FAIL, "", (finding.violations[0].invariant,), folder=text, findings=(finding,))


def studied(web, run, finding=SLOW):
    experiments = ScenarioExperiments(finding, run, lambda outcome: History(events(outcome.folder), web))
    experiments.perform()
    return experiments


def test_the_needed_step_and_the_turning_point_are_found(web):
    def run(left_out, heal_at_s):
        assert heal_at_s is None or list(left_out) == [2]
        return Outcome(Verdict.PASS, "") if 3 in left_out or (heal_at_s or 99) < 2 + 4.5 else failure()

    found = studied(web, run)
    assert found.notes == [f"not needed: {DROP}", f"needed: {KILL} (without it, the scenario passes)"]
    assert found.turning_point.endswith("healed 5 s after the last began, and the run passes with 4 s")


@pytest.mark.parametrize(
    ("other", "note"),
    [
        (failure(replace(SLOW, cause="stayed")), f"needed: {KILL} (without it, the scenario fails differently)"),
        (failure(text="Then it is fenced"), f"needed: {KILL} (without it, the scenario fails differently)"),
        (Outcome(Verdict.INVALID, ""), f"not decided: {KILL} (without it, the scenario is INVALID)"),
    ],
    ids=["another cause", "another step", "undecided"],
)
def test_only_the_same_failure_makes_a_step_needless(web, other, note):
    assert studied(web, lambda left_out, _: other if 3 in left_out else failure()).notes[1] == note


@pytest.mark.parametrize(("seconds", "verb"), [(15.51, "not needed"), (3.0, "needed")])
def test_a_wrong_diagnosis_does_not_confirm_itself(web, seconds, verb):
    blamed = Finding((Violation("failover budget", "over-budget", 15.49),), "real-server-detection")
    other = Finding((Violation("failover budget", "over-budget", seconds),), "requests-failed")

    def run(left_out, _):
        return Outcome(Verdict.PASS, "") if 3 in left_out else failure(other if left_out else blamed)

    found = studied(web, run, blamed)
    assert found.notes[0].startswith(f"{verb}: {DROP}")
    assert found.smaller == (None if verb == "needed" else (CHECK, other))


def test_a_step_that_fails_without_any_fault_blames_none(web):
    unexplained = replace(SLOW, cause=UNEXPLAINED)
    (note,) = studied(web, lambda left_out, _: failure(SLOW if left_out else unexplained), unexplained).notes
    assert "shows nothing" in note


def test_what_was_found_in_time_is_kept(web):
    def run(left_out, heal_at_s):
        if heal_at_s:
            raise OutOfTime
        return Outcome(Verdict.PASS, "") if left_out else failure()

    found = studied(web, run)
    assert len(found.notes) == 2 and found.turning_point == ""


def test_checks_and_steps_during_which_an_anchor_fired_are_never_left_out(web):
    fired = AnchorFired(t_ns=ns(2), node=None, what="it hangs", after_s=0, wanted_s=0, event="quorum")
    log = [*step(1, "Given a file is edited", *fault(1)), *step(2, "When 5 seconds pass", fired, *fault(2))]
    log += [*step(3, "Then a command succeeds", *fault(3)), *step(4, "And another one", *fault(4))]
    log += step(5, DROP, *fault(5))
    assert list(acting_steps(History(log, web))) == [(1, "Given a file is edited"), (5, DROP)]


def test_the_commands_that_repeat_such_a_run_edit_the_scenario_too():
    facts = {"driver": "virtual", "seed": 1}
    assert "-p" not in pytest_options(facts, "bookworm")
    options = pytest_options(facts | {"left_out": [2], "heal_at_s": 6.5}, "bookworm")
    assert options[-3:] == [
        "fenceline.scenario.edited_scenario",
        "--fenceline-without-step=2",
        "--fenceline-heal-at=6.5",
    ]
