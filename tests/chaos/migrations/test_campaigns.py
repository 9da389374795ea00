"""The campaigns of earlier releases open whole, and resume."""

import json
import shutil
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from fenceline.chaos.campaign_store import CampaignFileError, CampaignStore
from fenceline.chaos.findings.finding import Violation, load_findings, save_findings
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.outcome import outcome_from_json, outcome_to_json
from fenceline.chaos.plan import load_plan
from fenceline.chaos.schedule import load_schedule
from fenceline.chaos.sweep import SweepPlan
from fenceline.cli import main
from fenceline.model.stored_data import FormatError
from tests.chaos.migrations.saved_files import SAVED, change_topology, execute, restore

RELEASES = ("1.0", "2.0")
STORE = "night/campaign.sqlite"


@pytest.fixture
def resume(project, monkeypatch):
    """Resumes the campaign in night/ with a fake worker, and returns the exit status and the episodes that it ran."""
    (script := project / "script.json").write_text("{}")
    (started := script.with_suffix(".episodes")).touch()
    monkeypatch.setenv("PYTHONPATH", str(SAVED.parents[2]))
    worker = (sys.executable, "-m", "tests.chaos.fakeworker", str(script))
    monkeypatch.setattr("fenceline.chaos.workers.process.worker_command", lambda *_: worker)
    monkeypatch.setattr("fenceline.cli.commands.nightly.interrupt_on_termination", lambda: None)
    monkeypatch.setattr("fenceline.cli.commands.nightly.reap_dead", lambda: None)

    def run(release):
        status = main(["chaos", "nightly", str(SAVED / release / "plan.yaml"), "-o", "night"])
        return status, [int(line.split()[0]) for line in started.read_text().splitlines()]

    return run


@pytest.mark.parametrize("release", RELEASES)
def test_an_outcome_keeps_all_its_values(release):
    text = (SAVED / release / "outcome.json").read_text()
    outcome, saved = outcome_from_json(text), json.loads(text)
    saved.pop("violations", None)
    assert saved.items() <= json.loads(outcome_to_json(outcome)).items()
    assert [replace(outcome.findings[0], topology="haproxy-keepalived").id] == [
        finding.id for finding in load_findings(SAVED / release)
    ]


def test_the_violations_of_1_0_become_a_finding_for_each_incident():
    saved = json.loads((SAVED / "1.0/outcome.json").read_text())
    saved["violations"].append(saved["violations"][0] | {"incident": 2, "suspects": [], "nodes": ["active"]})
    first, second = outcome_from_json(json.dumps(saved)).all_findings
    assert first.violations == (Violation("failover budget", "never-returned"),)
    assert first.key == "not recorded after process-exhaustion node=standby + service-hang node=active service=web"
    assert second.explanation[0] == "failover budget: never-returned, service web, active, suspects: no fault."


@pytest.mark.integration
def test_a_campaign_of_1_0_resumes_and_still_fails(resume, capsys):
    restore("1.0/campaign.sql", STORE)
    shutil.copy(SAVED / "1.0/baseline.yaml", ".")
    execute(STORE, "UPDATE episode SET outcome = NULL WHERE number = 2")
    assert resume("1.0") == (1, [2])
    output = capsys.readouterr()
    assert "3 episodes: 2 PASS, 1 FAIL" in output.out and "failed: its cause was not recorded" in output.out
    assert "with other defaults" in output.err and "accepts nothing: baseline.yaml:6" in output.out
    assert "accepts nothing" in Path("night/report.html").read_text()
    assert resume("1.0") == (1, [2])


@pytest.mark.integration
def test_a_campaign_of_2_0_resumes_with_its_triage_and_its_history(resume, capsys):
    restore("2.0/campaign.sql", STORE)
    restore("2.0/triage.sql", "night/triage/campaign.sqlite")
    restore("2.0/history.sql", "reports/history.sqlite")
    execute("reports/history.sqlite", "UPDATE chaos_finding SET record = replace(record, '2027-01-05', '2020-02-02')")
    assert resume("2.0") == (1, [])
    output = capsys.readouterr().out
    assert "be394012fd" in output and "rate: 3 of 3" in output and "first 2020-02-02" in output


def test_a_campaign_of_2_0_does_not_resume_on_a_changed_topology(resume, capsys):
    restore("2.0/campaign.sql", STORE)
    change_topology()
    assert resume("2.0") == (2, []) and "has changed since the campaign" in capsys.readouterr().err


def test_a_sweep_of_2_0_resumes_only_with_its_plan():
    folder = restore("2.0/sweep.sql", STORE)
    base = load_schedule(SAVED / "2.0/schedule.yaml").model_copy(update={"full_length": True})
    plan = SweepPlan(base, "hang", {"node": "lb1"}, max_runs=1)
    for other in (replace(plan, second_fault="stun"), replace(plan, base=base.with_actions(()))):
        with pytest.raises(CampaignFileError, match="another plan"):
            CampaignStore(folder, other)
    for _ in range(2):
        with closing(CampaignStore(folder, plan)) as store:
            assert [episode.outcome.verdict for episode in store.episodes()] == ["PASS", "PASS"]


def test_a_reproducer_of_2_0_stays_in_the_history():
    restore("2.0/history.sql", "history.sqlite")
    with open_chaos_history("history.sqlite") as history:
        known = history.findings()["be394012fd"]
        assert [action.fault for action in known.reproducer.actions] == ["power-off"]
        history.record_finding(known)
        assert history.findings() == {"be394012fd": known}


def test_a_newer_campaign_is_refused_and_not_changed():
    folder = restore("2.0/campaign.sql", STORE)
    execute(STORE, "DROP TABLE worker_time")
    execute(STORE, "PRAGMA user_version = 4")
    before = Path(STORE).read_bytes()
    with pytest.raises(FormatError, match="this campaign has format 4.*upgrade Fenceline"):
        CampaignStore(folder, load_plan(SAVED / "2.0/plan.yaml"))
    assert Path(STORE).read_bytes() == before


def test_newer_findings_are_refused(project):
    save_findings(project, findings := load_findings(SAVED / "2.0"))
    assert load_findings(project) == findings
    (project / "findings.json").write_text('{"format": 3, "findings": {}}')
    with pytest.raises(FormatError, match="upgrade Fenceline"):
        load_findings(project)
