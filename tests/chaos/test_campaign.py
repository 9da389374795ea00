"""Campaigns with fake workers: no episode is lost or counted twice, and a hung worker is killed."""

from __future__ import annotations

import json
import os
import shutil
import signal
import subprocess
import sys
import xml.etree.ElementTree as ET
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace

import pytest

from fenceline.chaos.campaign import EPISODES, Campaign, next_topology
from fenceline.chaos.campaign_store import CampaignFileError, CampaignStore
from fenceline.chaos.disk_limit import enforce_limit, size_bytes, trim
from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.outcome import Outcome, outcome_from_json, outcome_to_json
from fenceline.chaos.plan import Plan, PlanError, load_plan
from fenceline.chaos.profile import load_profile
from fenceline.chaos.results.allure import write_allure
from fenceline.chaos.results.page import campaign_page
from fenceline.chaos.results.summary import CampaignSummary, junit
from fenceline.chaos.workers import pool
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.chaos.workers.process import save_outcome
from fenceline.cli.commands.nightly import write_reports
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import HostError
from fenceline.model.documents import parse_yaml
from fenceline.model.verdict import Verdict
from fenceline.report.allure_files import run_folders
from fenceline.report.availability import Availability
from fenceline.report.stats import Duration
from tests.chaos.campaign_helpers import NO_BASELINE, PLAN, ScriptedCampaign, generator_for
from tests.fakecluster import ROOT
from tests.report.allure_nights import night_results

pytestmark = pytest.mark.integration


@pytest.fixture(autouse=True)
def _in_checkout(monkeypatch):
    monkeypatch.chdir(ROOT)


def test_every_episode_runs_once_on_parallel_workers(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night")
    assert [outcome.verdict for outcome in campaign.run()] == [Verdict.PASS] * 6
    assert campaign.episodes_run == [0, 1, 2, 3, 4, 5]
    processes = {line.split()[2] for line in campaign.script.with_suffix(".episodes").read_text().splitlines()}
    assert len(processes) == 2
    assert any("6 episodes" in line and "an hour" in line for line in campaign.lines)


def test_the_same_plan_gives_the_same_schedules(tmp_path):
    texts = []
    for name in ("one", "other"):
        campaign = ScriptedCampaign(tmp_path / name)
        campaign.run()
        texts.append([entry.schedule for entry in campaign.store.episodes()])
    assert texts[0] == texts[1] and len(set(texts[0])) == 6


def test_a_worker_crash_breaks_only_its_episode(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night", {"2": "die"})
    outcomes = campaign.run()
    assert Counter(outcome.verdict for outcome in outcomes) == {Verdict.PASS: 5, Verdict.BROKEN: 1}
    assert "its process ended with status 9" in outcomes[2].reason and campaign.reaped == 1
    assert campaign.episodes_run == [0, 1, 2, 3, 4, 5]


def test_a_hung_worker_is_killed(tmp_path):
    campaign = ScriptedCampaign(
        tmp_path / "night", {"1": "hang"}, PLAN.model_copy(update={"length": 1.0, "hang_timeout": 19.0})
    )
    outcomes = campaign.run()
    assert outcomes[1].verdict is Verdict.BROKEN and "it hung" in outcomes[1].reason and campaign.reaped == 1
    assert sum(outcome.verdict is Verdict.PASS for outcome in outcomes) == 5


@pytest.mark.parametrize(("elapsed_s", "hangs"), [(5, False), (100, False), (115, True), (205, True)])
def test_waiting_for_a_cpu_does_not_count_as_hanging(monkeypatch, elapsed_s, hangs):
    """Regression: three episodes in a row were killed as hung while a soak test used the CPU."""
    waited = 95 if elapsed_s < 200 else 10**6  # the sum over many tasks can exceed the elapsed time
    monkeypatch.setattr(pool, "waited_ns", lambda tasks: {name: {1: waited * 10**9} for name in tasks})
    worker = pool._WorkerState(
        SimpleNamespace(pid=1),
        SimpleNamespace(timeout_s=20.0),
        HOST_CLOCK.now() - elapsed_s,
        initial_cpu_wait={"": {1: 5 * 10**9}},
    )
    assert worker.is_overdue() is hangs


def test_the_campaign_stops_if_all_workers_crash(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night", {str(number): "die" for number in range(6)})
    with pytest.raises(HostError, match="3 workers in a row ended"):
        campaign.run()


def test_a_campaign_resumes_after_kill_9(tmp_path):
    """Kill the whole campaign during an episode, then start it again."""
    folder = tmp_path / "night"
    campaign = ScriptedCampaign(folder, {"takes": 0.3, "3": "hang"})
    campaign.store.close()
    code = (
        f"import sys; sys.path.insert(0, {str(ROOT)!r}); from pathlib import Path; "
        f"from tests.chaos.test_campaign import run_campaign_in; run_campaign_in(Path({str(folder)!r}))"
    )
    process = subprocess.Popen([sys.executable, "-c", code], start_new_session=True, stdout=subprocess.PIPE, text=True)
    for line in process.stdout:  # progress lines
        if line.startswith("episode 4"):
            break
    os.killpg(process.pid, signal.SIGKILL)
    process.wait()
    for line in campaign.script.with_suffix(".episodes").read_text().splitlines():
        try:
            os.kill(int(line.split()[2]), signal.SIGKILL)  # the hung worker
        except ProcessLookupError:
            continue
    before = {number: count for number, count in Counter(campaign.episodes_run).items()}
    resumed = ScriptedCampaign(folder, {"takes": 0.0})
    done = {entry.number: entry.outcome for entry in resumed.store.episodes() if entry.outcome is not None}
    assert done and len(done) < 6
    schedules = {entry.number: entry.schedule for entry in resumed.store.episodes()}
    outcomes = resumed.run()
    assert [outcome.verdict for outcome in outcomes] == [Verdict.PASS] * 6
    after = Counter(resumed.episodes_run)
    assert all(after[number] == before[number] for number in done), "a finished episode must not run again"
    assert after[3] == before[3] + 1 and resumed.reaped == 1
    assert all(entry.schedule == schedules.get(entry.number, entry.schedule) for entry in resumed.store.episodes())


def run_campaign_in(folder) -> None:
    """Run the campaign in ``folder``. This is the entry point of a subprocess."""
    store = CampaignStore(folder, PLAN)
    workers = WorkerPool((sys.executable, "-m", "tests.chaos.fakeworker", str(folder / "script.json")), 2)
    Campaign(folder, PLAN, store, workers, generator_for, log_progress=lambda line: print(line, flush=True)).run()


def test_a_saved_outcome_that_is_missing_from_the_store_is_recovered(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night")
    campaign.store.begin(0, "topology: web-iscsi\nprofile: power\nactions: []\n", "2026-01-01T00:00:00")
    save_outcome(campaign.folder / EPISODES / "00000", Outcome(Verdict.PASS, "kept", seconds=7.0))
    assert campaign.run()[0].reason == "kept"
    assert 0 not in campaign.episodes_run and campaign.reaped == 0


def test_an_outcome_is_counted_once(tmp_path):
    store = CampaignStore(tmp_path, PLAN)
    store.begin(0, "x", "now")
    assert store.end(0, Outcome(Verdict.PASS, "a"), 1.0) and not store.end(0, Outcome(Verdict.FAIL, "b"), 1.0)
    assert [entry.outcome.reason for entry in store.episodes()] == ["a"]


def test_elapsed_time_accumulates_across_sessions(tmp_path):
    plan = PLAN.model_copy(update={"time": 10.0, "episodes": 0})
    first = CampaignStore(tmp_path, plan)
    first.add_elapsed(9.0)
    first.close()
    reopened = CampaignStore(tmp_path, plan)
    assert reopened.elapsed_s == 9.0
    reopened.add_elapsed(2.0)
    reopened.close()
    campaign = ScriptedCampaign(tmp_path, plan=plan)
    assert campaign.run() == []


def test_another_plan_is_refused(tmp_path):
    CampaignStore(tmp_path, PLAN).close()
    with pytest.raises(CampaignFileError, match="started with another plan"):
        CampaignStore(tmp_path, PLAN.model_copy(update={"seed": 9}))
    (tmp_path / "bad").mkdir()
    (tmp_path / "bad" / "campaign.sqlite").write_text("no database at all, but long enough to be looked at as one" * 50)
    with pytest.raises(CampaignFileError, match="not a usable campaign"):
        CampaignStore(tmp_path / "bad", PLAN)


def test_passed_episodes_keep_only_their_summary_files(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night", {"1": "fail"})
    campaign.run()
    kept = {path.parent.parent.name for path in campaign.folder.glob(f"{EPISODES}/*/run/events.jsonl")}
    assert kept == {"00001"}
    assert len(list(campaign.folder.glob(f"{EPISODES}/*/run/timeline.svg"))) == 6


def test_the_disk_limit_removes_the_first_episode_of_a_finding_last(tmp_path):
    campaign = ScriptedCampaign(
        tmp_path / "night", {str(number): "fail" for number in range(6)}, PLAN.model_copy(update={"disk": 22_000})
    )
    campaign.run()
    assert size_bytes(campaign.folder / EPISODES) <= 22_000
    kept = {path.parent.parent.name for path in campaign.folder.glob(f"{EPISODES}/*/run/events.jsonl")}
    first = next(entry.number for entry in campaign.store.episodes() if entry.outcome.failed)
    assert f"{first:05d}" in kept and len(kept) < 6
    assert any("disk limit reached" in line for line in campaign.lines)


def test_the_disk_limit_removes_large_files_first(tmp_path):
    for name in ("a", "b"):
        (tmp_path / name).mkdir()
        (tmp_path / name / "events.jsonl").write_text("x" * 1000)
        (tmp_path / name / "verdict.json").write_text("y" * 100)
    assert list(enforce_limit(tmp_path, 1200, ["a", "b"])) == ["a"]
    assert (tmp_path / "a" / "verdict.json").exists() and (tmp_path / "b" / "events.jsonl").exists()
    console = tmp_path / "b" / "consoles" / "n1.log"
    console.parent.mkdir()
    console.touch()
    trim(tmp_path / "b")
    assert not (tmp_path / "b" / "events.jsonl").exists()
    assert console.exists()  # a running machine reopens its console file when it is powered on


# --- reports ----------------------------------------------------------------------------------------------------------


def run_and_summarize(tmp_path, name: str, script: dict):
    campaign = ScriptedCampaign(tmp_path / name, script)
    campaign.run()
    with open_chaos_history(tmp_path / "history.sqlite") as history:
        summary = CampaignSummary(name, list(campaign.store.episodes()), NO_BASELINE)
        return summary, campaign_page(summary, history, campaign.folder)


def test_episodes_with_the_same_cause_share_a_finding(tmp_path):
    summary, page = run_and_summarize(tmp_path, "night-1", {"1": "fail", "2": "fail", "4": "fail no-fencing"})
    assert {
        cause.name: [episode.number for episode in cause.findings[0].case.episodes] for cause in summary.causes
    } == {"fence-race": [1, 2], "no-fencing": [4]}
    assert summary.status == 1 and page.index("Findings") < page.index("Coverage") < page.index("Episodes")


def test_a_finding_whose_run_folder_is_gone_has_no_link(tmp_path):
    """The disk limit or the user may have removed the folder."""
    summary, page = run_and_summarize(tmp_path, "night-1", {"2": "fail no-fencing"})
    assert ">open</a>" in page
    shutil.rmtree(tmp_path / "night-1")
    with open_chaos_history(tmp_path / "history.sqlite") as history:
        page = campaign_page(summary, history, tmp_path / "night-1")
    assert "its folder is gone" in page and ">open</a>" not in page


def test_the_page_counts_the_faults_that_were_never_hit(tmp_path):
    _, page = run_and_summarize(tmp_path, "night-1", {})
    count = len(load_profile("everything").weights())
    assert f"never hit, of {count} faults that can be generated: {count}\n" in page  # these episodes inject nothing


def test_the_page_is_self_contained(tmp_path):
    _, page = run_and_summarize(tmp_path, "night-1", {"1": "fail"})
    assert "http://www.w3.org" in page or "<svg" in page
    assert "<script" not in page and 'src="http' not in page and "<link" not in page
    assert 'id="e1-a"' in page and 'id="e2-a"' in page  # ids are unique across the page's timelines


def test_an_unfinished_episode_is_counted_separately(tmp_path):
    summary, _ = run_and_summarize(tmp_path, "night-1", {"1": "fail"})
    interrupted = replace(summary, episodes=(*summary.episodes[:-1], replace(summary.episodes[-1], outcome=None)))
    assert interrupted.tally == "6 episodes: 4 PASS, 1 FAIL, 1 unfinished"


def test_junit_counts_failures_and_errors(tmp_path):
    summary, _ = run_and_summarize(tmp_path, "night-1", {"1": "fail", "2": "die"})
    suite = ET.fromstring(junit(summary))
    assert (suite.get("tests"), suite.get("failures"), suite.get("errors")) == ("8", "1", "2")  # one for the campaign
    assert suite[0].get("name") == "fence-race" and "it violates safety" in suite[0].find("failure").get("message")


def allure_results(folder):
    results = [json.loads(path.read_text()) for path in folder.glob("*-result.json")]
    names = {result["name"].split()[1].rstrip(":"): result for result in results if "fullName" in result}
    return {int(name) if name.isdecimal() else name: result for name, result in names.items()}


def test_allure_shows_each_cause_and_each_episode(tmp_path):
    summary, _ = run_and_summarize(tmp_path, "night-1", {"1": "fail", "2": "die"})
    write_allure(summary, results := tmp_path / "allure-results")
    by_number = allure_results(results)
    assert {number: item["status"] for number, item in by_number.items()} == {
        0: "passed",
        "fence-race": "failed",
        1: "skipped",
        2: "broken",
        3: "passed",
        4: "passed",
        5: "passed",
    }
    assert "downtime not measured" in by_number[2]["name"] and "stop" not in by_number[2]
    failed = by_number["fence-race"]
    assert failed["statusDetails"]["message"].endswith("\n[category FAIL: single mount]")
    assert {"name": "tag", "value": "failed finding"} in failed["labels"] and failed["statusDetails"]["known"] is False
    assert [item["name"] for item in by_number[1]["attachments"]] == ["schedule", "timeline"]
    assert all((results / item["source"]).stat().st_size for item in failed["attachments"])
    assert [item["name"] for item in by_number[0]["attachments"]] == ["schedule"]
    assert run_folders([failed]) == [tmp_path / "night-1/episodes/00001/run"]


def test_writing_allure_results_twice_does_not_duplicate_them(tmp_path):
    summary, _ = run_and_summarize(tmp_path, "night-1", {})
    for _ in range(2):
        write_allure(summary, results := tmp_path / "allure-results")
    assert len(list(results.glob("*-result.json"))) == 6


def test_a_campaign_leaves_the_allure_results_of_pytest_as_they_are(tmp_path):
    results = night_results(tmp_path, 1)
    before = {path: path.read_bytes() for path in results.iterdir()}
    summary, _ = run_and_summarize(tmp_path, "night-1", {})
    write_reports(tmp_path / "night-1", summary, tmp_path / "history.sqlite", results)
    assert {path: path.read_bytes() for path in before} == before
    assert len(list(results.glob("*-result.json"))) == 20 + 6


def test_an_outcome_survives_a_json_round_trip():
    outcome = Outcome(
        Verdict.FAIL,
        "x",
        ("single mount",),
        "f",
        2,
        (("steady", "stun", "serves", "hang+power-off"),),
        ("steady",),
        (Duration(1.5),),
        Duration(2.0),
        3.0,
        (Finding((Violation("single mount", "twice", 2.0),), "fence-race", faults=("stun node=active",)),),
        "an observer died",
    )
    assert outcome_from_json(outcome_to_json(outcome)) == outcome
    with pytest.raises(ValueError, match="not an outcome"):
        outcome_from_json("{}")


# --- plans ------------------------------------------------------------------------------------------------------------


def test_the_episodes_of_each_topology_follow_from_the_seed():
    plan = Plan(topologies=("a", "b"), profiles={"x": 1, "y": 1}, seed=1)
    settings = [plan.episode_settings(topology, index) for topology in "ab" for index in range(15)]
    assert {profile for profile, _ in settings} == {"x", "y"} and len({seed for _, seed in settings}) == 30
    assert plan.episode_settings("a", 3) == settings[3]


def test_topologies_get_equal_time_and_not_equal_episodes():
    started, worker_times_s = {}, {}
    for number in range(110):
        started[number] = next_topology(("slow", "fast"), started, worker_times_s)
        if number:  # two workers: the latest episode is still running
            worker_times_s[number - 1] = {"slow": 250, "fast": 25}[started[number - 1]]
    assert Counter(started.values()) == {"slow": 10, "fast": 100}


def test_every_second_episode_is_a_basic_scenario_that_a_profile_allows(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night")
    campaign.run()
    schedules = [parse_yaml(episode.schedule) for episode in campaign.store.episodes()]
    assert [schedule["profile"] for schedule in schedules] == ["power", "basic", "power", "basic", "power", "power"]
    assert [[each["fault"] for each in schedules[n]["actions"]] for n in (1, 3)] == [["power-off"], ["service-kill"]]


def test_only_random_episodes_get_virtual_machines(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night", plan=PLAN.model_copy(update={"block": 1, "episodes": 6}))
    campaign.run()
    schedules = [parse_yaml(episode.schedule) for episode in campaign.store.episodes()]
    assert {schedule["profile"] for schedule in schedules if schedule.get("changes")} == {"power"}


def test_a_resumed_campaign_repeats_no_schedule_and_keeps_its_turns(tmp_path):
    plan = PLAN.model_copy(update={"topologies": ("web-iscsi", "ledger-drbd"), "block": 2})
    first = ScriptedCampaign(tmp_path / "night", plan=plan)
    first.campaign.plan = plan.model_copy(update={"episodes": 3})
    first.run()
    resumed = ScriptedCampaign(tmp_path / "night", plan=plan)
    resumed.run()
    episodes = list(resumed.store.episodes())
    assert [episode.topology for episode in episodes[:2]] == ["web-iscsi", "ledger-drbd"]
    assert len({episode.schedule for episode in episodes}) == len(resumed.store.worker_times_s()) == 6


@pytest.mark.parametrize(
    ("text", "location"),
    [
        ("topologies: []\n", "topologies:"),
        ("topologies: [a]\ntime: never\n", "time: 'never' is not a duration"),
        ("topologies: [a]\nclusters: 0\n", "clusters:"),
        ("topologies: [a]\nprofiles: {admin: 0}\n", "profiles: give at least one"),
        ("topologies: [a]\nnights: 3\n", "nights:"),
        ("topologies: [a]\ndisk: much\n", "disk: 'much' is not a size"),
    ],
)
def test_a_plan_error_names_its_location(tmp_path, text, location):
    (tmp_path / "plan.yaml").write_text(text)
    with pytest.raises(PlanError) as error:
        load_plan(tmp_path / "plan.yaml")
    assert location in error.value.message and "plan.yaml" in error.value.message


@pytest.mark.parametrize("weights", ["a: 0", "a: -1, b: 1", "a: .inf", "a: .nan, b: 1", "a: 1e308, b: 1e308"])
def test_a_plan_with_unusable_weights_is_refused(tmp_path, weights):
    (tmp_path / "plan.yaml").write_text(f"topologies: [web-iscsi]\nprofiles: {{{weights}}}\n")
    with pytest.raises(PlanError, match="a weight"):
        load_plan(tmp_path / "plan.yaml")


def test_the_first_episode_of_a_block_forms_the_cluster_for_the_others(tmp_path):
    campaign = ScriptedCampaign(tmp_path / "night", plan=PLAN.model_copy(update={"block": 3}))
    campaign.run()
    schedules = [parse_yaml(episode.schedule) for episode in campaign.store.episodes()]
    first, fourth = schedules[0]["seed"], schedules[3]["seed"]
    assert [schedule.get("boot_seed") for schedule in schedules] == [None, first, first, None, fourth, fourth]


def test_a_short_campaign_reaches_every_topology_before_it_repeats_one(tmp_path):
    names = ("web-iscsi", "ledger-drbd", "web-bond", "lvs-keepalived")
    campaign = ScriptedCampaign(tmp_path / "night", plan=PLAN.model_copy(update={"topologies": names, "seed": 5}))
    campaign.run()
    assert [episode.topology for episode in campaign.store.episodes()][:4] == [*names[1:], names[0]]


def test_an_unknown_driver_is_refused_with_its_location(tmp_path):
    plan = tmp_path / "plan.yaml"
    for text, location in (("driver: vmware", "driver: "), ("confirm: {vmware: 2}", "confirm: ")):
        plan.write_text(f"topologies: [web-iscsi]\n{text}\n")
        with pytest.raises(PlanError, match=f"(?s){location}.*no driver 'vmware': there are auto, .*uml") as error:
            load_plan(plan)
        assert "plan.yaml" in error.value.message
    assert Plan(topologies=("web-iscsi",), confirm={"uml": 2}).key == Plan(topologies=("web-iscsi",)).key


def test_the_reports_say_for_how_long_availability_was_not_judged(tmp_path):
    summary, _ = run_and_summarize(tmp_path, "night", {})
    assert "availability" not in summary.text
    first, second, *others = summary.episodes
    first = replace(first, outcome=replace(first.outcome, availability=Availability(60.0, 30.0)))
    second = replace(second, outcome=replace(second.outcome, availability=Availability(140.0, 10.0)))
    summary = replace(summary, episodes=[first, second, *others])
    own = "availability was judged for 50 % of 60.0 s, and not for 30.0 s"
    total = "availability was judged for 80 % of 200.0 s, and not for 40.0 s (in 2 of 6 episodes)"
    with open_chaos_history(tmp_path / "history.sqlite") as history:
        page = campaign_page(summary, history, tmp_path)
    write_allure(summary, tmp_path / "allure")
    results = "".join(path.read_text() for path in (tmp_path / "allure").glob("*-result.json"))
    assert total in summary.text and total in page and total in results
    assert own in page and own in results
