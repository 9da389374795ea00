"""Triage and the gate, with fake runs that fail by a given rule."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

import pytest

from fenceline.chaos import scenario_trials
from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.experiment import Trials, trial_seed
from fenceline.chaos.findings.baseline import Entry
from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.findings.triage import Triage
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.results.summary import CampaignSummary
from fenceline.chaos.schedule import Schedule, dump_schedule, parse_schedule
from fenceline.cli.commands.nightly import write_reports
from fenceline.model.verdict import Verdict
from fenceline.report.stats import Duration
from tests.chaos.campaign_helpers import NO_BASELINE

ACTIONS = [
    {"fault": "stun", "with": {"node": "rs-02", "seconds": 3}, "at": 2},
    {"fault": "reboot", "with": {"node": "rs-01"}, "at": 10},
    {"fault": "hang", "with": {"node": "rs-02"}, "at": 20},
]
SCHEDULE = parse_schedule({"topology": "web-iscsi", "driver": "virtual", "actions": ACTIONS}, "a test")
DOWN = Violation("failover budget", "over-budget", 40.0)
FINDING = Finding((DOWN,), "member-detection", changes=(("stack.token=-1",), ("stack.token=5s",)))
Rule = Callable[[Schedule], Finding | None]


def needs(*faults: str, finding: Finding = FINDING, unless=lambda schedule: is_varied(schedule)) -> Rule:
    def rule(schedule: Schedule) -> Finding | None:
        return (
            finding if set(faults) <= {action.fault for action in schedule.actions} and not unless(schedule) else None
        )

    return rule


def is_varied(schedule: Schedule) -> bool:
    return "stack" in (schedule.changes or {})


def night(
    rule: Rule,
    runs: int = 99,
    baseline=NO_BASELINE,
    known=None,
    day: int = 1,
    schedule=SCHEDULE,
    downtime_s=1.0,
    **options,
) -> CampaignSummary:
    """Run ``schedule``, and then at most ``runs`` runs of its triage."""

    def episode(schedule: Schedule) -> Episode:
        outcome = Outcome(Verdict.PASS, "fine", failovers=(Duration(downtime_s),))
        if finding := rule(schedule):
            outcome = Outcome(Verdict.FAIL, "bad", (finding.violations[0].invariant,), findings=(finding,))
        return Episode(0, dump_schedule(schedule), f"{2000 + day * 50}-01-01T00:00:00+00:00", outcome, 1.0)

    episodes = [episode(schedule)]
    triage, trials = Triage(episodes, baseline, (), known or {}), Trials(episodes)
    for _ in range(runs):
        if not (wanted := trials.wanted_by(triage.study)):
            break
        trials.add(map(episode, wanted[:1]))
    cases, fixed = triage.results(trials)
    return CampaignSummary("night", episodes, baseline, 1, cases, known or {}, fixed, **options)


def test_a_finding_gets_a_minimal_scenario_a_rate_and_a_remedy():
    (finding,) = night(needs("reboot")).findings
    assert [action.fault for action in finding.case.schedule.actions] == ["reboot"]
    assert "Scenario: reboot" in finding.details["minimal scenario"] and finding.details["rate"].startswith("3 of 3")
    assert finding.details["remedy"] == "- stack.token: 1s\n+ stack.token: 5s"
    assert "0 of 3 runs fail, and 3 of 3 with a placebo; 7 of the 7 basic scenarios pass" in finding.details["triage"]


@pytest.mark.parametrize(
    ("rule", "note"),
    [
        (needs("reboot", unless=lambda schedule: bool(schedule.changes)), "and 0 of 3 with a placebo"),
        (needs("reboot", unless=lambda schedule: False), "the run is FAIL"),
        (needs("reboot", unless=lambda schedule: is_varied(schedule) and schedule.seed == 0), "2 of 3 runs fail"),
        (
            lambda schedule: needs("reboot")(schedule) or needs("service-kill", unless=lambda _: False)(schedule),
            "but service-kill alone is then FAIL",
        ),
    ],
    ids=["any change ends the race", "no effect", "cured with one seed", "it breaks a basic scenario"],
)
def test_a_change_is_no_remedy(rule, note):
    (finding,) = night(rule).findings
    assert not finding.case.remedy and note in finding.details["triage"]


@pytest.mark.parametrize(("before", "is_remedy"), [("no-monitor", True), ("monitor-slow", False), (None, False)])
def test_a_basic_scenario_counts_against_a_remedy_unless_it_failed_alike_before(before, is_remedy):
    def rule(schedule: Schedule) -> Finding | None:
        cause = "no-monitor" if is_varied(schedule) else before
        is_hung = cause and schedule.actions[0].fault == "service-hang"
        return replace(FINDING, cause=cause) if is_hung else needs("reboot")(schedule)

    (finding,) = night(rule).findings
    assert bool(finding.case.remedy) is is_remedy is ("6 of the 7 basic" in finding.details["triage"])


def test_a_remedy_for_an_intermittent_failure_needs_more_seeds():
    (finding,) = night(needs("reboot", unless=lambda each: is_varied(each) or each.seed == trial_seed(0, 2))).findings
    assert finding.case.remedy and "0 of 8 runs fail" in finding.details["triage"]


UNSAFE = replace(FINDING, violations=(Violation("single mount", "two-mounts"),))


@pytest.mark.parametrize(
    ("rule", "options", "status", "reason"),
    [
        (needs("reboot", "hang"), {}, 0, "open: it needs several faults"),
        (needs("reboot", "hang"), {"fails_on_open": True}, 1, "open findings fail too"),
        (needs("reboot", "hang"), {"runs": 2}, 1, "triage had no time for it"),
        (needs("reboot", "hang", finding=UNSAFE), {}, 1, "it violates safety"),
        (needs("hang"), {}, 1, "one fault is enough"),
    ],
)
def test_the_gate(rule, options, status, reason):
    summary = night(rule, **options)
    assert summary.status == status and reason in summary.text


def accepting(cause: str, seconds: float):
    entry = Entry(reason="known", topologies=["web-iscsi"], cause=cause, harm={DOWN.invariant: {DOWN.kind: seconds}})
    return replace(NO_BASELINE, entries=((1, entry),))


def test_a_symptom_is_accepted_once_its_idle_faults_are_gone():
    def rule(schedule: Schedule) -> Finding | None:
        faults = tuple(action.fault for action in schedule.actions)
        return replace(FINDING, is_symptom=True, faults=faults) if "hang" in faults else None

    assert night(rule, baseline=accepting("member-detection after hang", 60)).findings[0].state == "accepted"
    assert night(rule, baseline=accepting("member-detection after hang", 30)).status == 1


def test_shrinking_keeps_the_harm_that_exceeds_the_baseline():
    longer = needs("reboot", "hang", finding=replace(FINDING, violations=(replace(DOWN, seconds=90),)))
    summary = night(lambda each: longer(each) or needs("hang")(each), baseline=accepting("member-detection", 60))
    assert summary.findings[0].case.fault_count == 2 and summary.findings[0].state == "open"


def test_a_finding_that_was_fixed_fails_when_it_comes_back(tmp_path):
    def reported(rule: Rule, day: int) -> CampaignSummary:
        with open_chaos_history(tmp_path / "history.sqlite") as history:
            summary = night(rule, known=history.findings(), day=day)
        write_reports(tmp_path, summary, tmp_path / "history.sqlite")
        return summary

    broken = needs("reboot", "hang")
    assert reported(broken, 0).status == 0
    assert not reported(lambda each: None if each == SCHEDULE else broken(each), 0).fixed, "it was only not hit"
    assert "fixed: member-detection on web-iscsi" in reported(lambda each: None, 0).text
    for _ in range(2):
        summary = reported(broken, 2)
        assert summary.status == 1 and "has come back" in summary.text and "first 2000-01-01, last 2100" in summary.text


def test_the_failure_of_a_step_is_triaged_with_the_whole_scenario(tmp_path, monkeypatch):
    finding = replace(FINDING, violations=(Violation("steps", "failed"),))
    failed = Outcome(Verdict.FAIL, "late", ("steps",), findings=(finding,))
    calls = []

    def run_scenario(test, options, folder):
        calls.append(options)
        return Outcome(Verdict.PASS, "fine") if '--fenceline-set=stack={"token": "5s"}' in options else failed

    monkeypatch.setattr(scenario_trials, "run_scenario", run_scenario)
    trials = scenario_trials.ScenarioTrials("a.feature::test_a", SCHEDULE, ["--fenceline-seed=0"], tmp_path, 600)
    triage = Triage([Episode(0, dump_schedule(SCHEDULE), "", failed, 1.0)], NO_BASELINE, shrinks=False)
    basics = trials.wanted_by(triage.study)
    assert [len(schedule.actions) for schedule in basics] == [1] * 7
    trials.add(Episode(0, dump_schedule(schedule), "", Outcome(Verdict.PASS, "fine"), 1.0) for schedule in basics)
    (case,), _ = triage.results(trials)
    assert case.remedy and case.is_reliable and case.schedule == SCHEDULE
    assert len({tuple(options) for options in calls}) == len(calls) == 9  # 3 seeds each: rate, remedy, placebo


@pytest.mark.parametrize("prefix", ["", "daemon-kill daemon="], ids=["another name", "other parameters"])
def test_a_symptom_is_not_shrunk_to_the_accepted_one_of_another_fault(prefix):
    def symptom(fault: str) -> Finding:
        return Finding((DOWN,), "monitor-slow", True, (prefix + fault,))

    def run(schedule: Schedule) -> Episode:
        findings = tuple(symptom(each.fault) for each in schedule.actions if each.fault != "stun")
        outcome = Outcome(Verdict.FAIL, "bad", (DOWN.invariant,), findings=findings)
        return Episode(0, dump_schedule(schedule), "2000", outcome if findings else Outcome(Verdict.PASS, ""), 1.0)

    harm = {DOWN.invariant: {DOWN.kind: 60}}
    entry = Entry(reason="known", topologies=("web-iscsi",), cause=symptom("reboot").key, harm=harm)
    triage, trials = Triage([run(SCHEDULE)], replace(NO_BASELINE, entries=((1, entry),))), Trials()
    for _ in range(20):
        trials.add(map(run, trials.wanted_by(triage.study)))
    (case,) = triage.unaccepted(triage.results(trials)[0])
    assert case.finding.key == f"monitor-slow after {prefix}hang" and case.fault_count == 1


def test_broken_runs_do_not_show_that_a_finding_needs_several_faults():
    failed = Outcome(Verdict.FAIL, "bad", (DOWN.invariant,), findings=(FINDING,))
    episodes = [Episode(0, dump_schedule(SCHEDULE), "2000", failed, 1.0)]
    triage, trials, broken = Triage(episodes, NO_BASELINE), Trials(episodes), Outcome(Verdict.BROKEN, "no memory")
    for _ in range(40):
        trials.add(Episode(0, dump_schedule(each), "", broken, 1.0) for each in trials.wanted_by(triage.study))
    summary = CampaignSummary("night", episodes, NO_BASELINE, 1, triage.results(trials)[0])
    assert summary.status == 1 and "could not shrink" in summary.text and "no memory" in summary.text


def test_a_finding_is_open_once_each_fault_has_passed_alone():
    (finding,) = night(needs("reboot", "hang"), runs=3).findings
    assert finding.state == "open" and not finding.case.is_minimal


def test_a_fault_that_waited_for_a_failover_is_tried_alone_at_a_fixed_time():
    actions = [ACTIONS[0], {"fault": "hang", "with": {"node": "rs-02"}, "after": "fencing starts", "delay": 1}]
    schedule = parse_schedule({"topology": "web-iscsi", "driver": "virtual", "actions": actions}, "a test")
    summary = night(needs("hang", unless=lambda each: all(action.after for action in each.actions)), schedule=schedule)
    (action,) = summary.findings[0].case.schedule.actions
    assert summary.status == 1 and action.fault == "hang" and action.after is None


@pytest.mark.parametrize(
    ("other", "faults", "reason"),
    [(FINDING, ["hang"], "one fault is enough"), (UNSAFE, ["reboot", "hang"], "it violates safety")],
)
def test_a_serious_finding_in_a_run_of_the_triage_fails_the_night(other, faults, reason):
    def rule(schedule: Schedule) -> Finding | None:
        if [action.fault for action in schedule.actions] == faults:
            return replace(other, cause="another-cause", changes=())
        return needs("stun", "reboot", "hang")(schedule)

    summary = night(rule)
    assert summary.status == 1 and "failed: another-cause" in summary.text and reason in summary.text


@pytest.mark.parametrize(("downtime_s", "status"), [(28.0, 1), (10.0, 0)])
def test_a_basic_scenario_that_nearly_missed_its_budget_is_run_at_other_times(downtime_s, status):
    schedule = SCHEDULE.with_actions(SCHEDULE.actions[1:2]).model_copy(update={"profile": "basic"})
    rule = needs("reboot", unless=lambda each: each.actions[0].at < 30)
    assert night(rule, schedule=schedule, downtime_s=downtime_s).status == status


@pytest.mark.parametrize(
    ("harm", "baseline", "causes"),
    [
        (DOWN, NO_BASELINE, {"member-detection"}),
        (replace(DOWN, kind="never-returned"), NO_BASELINE, {"member-detection", "unexplained"}),
        (DOWN, accepting("member-detection", 60), {"unexplained"}),
    ],
    ids=["the same harm", "another kind of harm", "an accepted cause"],
)
def test_a_cause_that_only_fewer_faults_show_is_one_entry(harm, baseline, causes):
    def rule(schedule):
        if len(schedule.actions) == len(ACTIONS):
            return Finding((DOWN,), "unexplained", is_symptom=True)
        return needs("reboot", finding=replace(FINDING, violations=(harm,)))(schedule)

    assert {each.case.finding.cause for each in night(rule, baseline=baseline).findings} == causes
