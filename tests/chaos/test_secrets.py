"""What chaos writes into reports/ has no password, and still runs with it."""

import json
import shutil
import sys
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.disk_limit import size_bytes, trim
from fenceline.chaos.findings.finding import Finding, Violation
from fenceline.chaos.history import KnownFinding, open_chaos_history
from fenceline.chaos.plan import load_plan
from fenceline.chaos.schedule import Action, Schedule, dump_schedule, hidden_schedule, load_schedule, save_schedule
from fenceline.chaos.sweep import SweepPlan
from fenceline.cli import main
from fenceline.model.private_files import PROJECT_STORE, make_private_folder
from fenceline.model.saved_secrets import MissingSecretError
from fenceline.report import history
from fenceline.report.changes import topology_changes
from fenceline.report.old_campaigns import make_campaigns_publishable
from tests.chaos.migrations.saved_files import SAVED, execute, restore
from tests.report.history_helpers import make_run

SECRET = "Zq7x-tiger"
CHANGES = {"stack": {"properties": {"db-password": SECRET}}}
SCHEDULE = Schedule(
    topology="web-iscsi",
    changes=CHANGES,
    actions=(Action.model_validate({"fault": "config-change", "with": {"key": "passwd", "value": SECRET}, "at": 1}),),
)
NIGHT = Path("reports/chaos/night")


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    Path("pytest.ini").touch()
    NIGHT.mkdir(parents=True)


def leaks():
    return [str(path) for path in Path("reports").rglob("*") if path.is_file() and SECRET.encode() in path.read_bytes()]


def test_a_saved_schedule_runs_only_for_its_owner():
    save_schedule(SCHEDULE, NIGHT)
    trim(NIGHT)
    assert not leaks() and load_schedule(NIGHT / "schedule.yaml") == SCHEDULE
    shutil.rmtree(PROJECT_STORE)
    with pytest.raises(MissingSecretError, match=r"changes\.stack\.properties\.db-password"):
        load_schedule(NIGHT / "schedule.yaml")


def test_a_campaign_resumes_with_its_secrets():
    plan = load_plan(SAVED / "2.0/plan.yaml")
    with closing(CampaignStore(NIGHT, plan)) as store:
        store.begin(0, dump_schedule(hidden_schedule(SCHEDULE, NIGHT)), "2030-01-01")
    with closing(CampaignStore(NIGHT, plan)) as store:
        (episode,) = store.episodes()
    assert not leaks() and episode.schedule == dump_schedule(SCHEDULE) and SECRET not in episode.shown_schedule


@pytest.mark.integration
def test_no_file_of_a_campaign_has_a_secret_that_it_varies(tmp_path, monkeypatch, capsys):
    Path("script.json").write_text('{"0": "fail", "experiments": "fail"}')
    monkeypatch.setenv("PYTHONPATH", str(SAVED.parents[2]))
    worker = (sys.executable, "-m", "tests.chaos.fakeworker", str(tmp_path / "script.json"))
    monkeypatch.setattr("fenceline.chaos.workers.process.worker_command", lambda *_: worker)
    monkeypatch.setattr("fenceline.cli.commands.nightly.interrupt_on_termination", lambda: None)
    vary = {"web-iscsi": {"stack.properties.db-password": [SECRET]}}
    Path("plan.yaml").write_text(
        json.dumps({"topologies": ["web-iscsi"], "episodes": 1, "driver": "virtual", "vary": vary})
    )
    assert main(["chaos", "nightly", "plan.yaml", "-o", str(NIGHT)]) == 1
    output = capsys.readouterr().out
    assert "db-password" in output and SECRET not in output
    assert leaks() == []


def test_the_history_keeps_a_finding_without_its_secret_reproducer():
    known = KnownFinding(Finding((Violation("single mount"),), "race"), "2030", "2030", SCHEDULE)
    with open_chaos_history("reports/history.sqlite") as chaos:
        chaos.record_finding(known)
        assert list(chaos.findings().values()) == [replace(known, reproducer=None)]
    assert not leaks()


def test_the_disk_limit_counts_private_files():
    (make_private_folder(NIGHT) / "capture").write_bytes(bytes(5000))
    assert size_bytes(NIGHT.parent) >= 5000


def test_a_history_of_2_0_loses_its_secrets_and_sees_no_change():
    path = restore("2.0/history.sql", "reports/history.sqlite") / history.NAME
    settings = {"login.password": "(text 12ab)", "provision.variables.db_pass": SECRET, "stack.token": "3s"}
    execute(path, f"UPDATE settings SET settings = '{json.dumps(settings)}'")
    execute(path, f"UPDATE run SET reason = 'steps: PGPASSWORD={SECRET} psql failed'")
    changes = f'"changes":{json.dumps(CHANGES)},"service"'
    execute(path, f"""UPDATE chaos_finding SET record = replace(record, '"service"', '{changes}')""")
    assert leaks()
    new = make_run(Path("reports/runs"), 1, 2.0)
    topology = "login: {password: ~secret-1~}\nprovision: {variables: {db_pass: ~secret-2~}}\nstack: {token: 5s}"
    (new / "topology.yaml").write_text(topology)
    with history.opened(path) as db:
        history.record_run(db, new)
    assert not leaks() and b"12ab" not in path.read_bytes()
    by_age = {run.folder == str(new.resolve()): run.settings for run in history.load(path)}
    assert list(map(str, topology_changes(by_age[False], by_age[True]))) == ["stack.token 3s -> 5s"]
    with open_chaos_history(path) as chaos:
        assert list(chaos.findings()) == ["be394012fd"]


def test_a_sweep_of_2_0_loses_its_secrets_and_still_resumes():
    store = restore("2.0/sweep.sql", NIGHT / "campaign.sqlite") / "campaign.sqlite"
    base = dump_schedule(SCHEDULE).removeprefix("format: 3\n")
    plan = SweepPlan(SCHEDULE, "hang", {})
    execute(store, f"UPDATE episode SET schedule = '{base}'")
    execute(store, f"UPDATE fact SET value = '{plan.key_with(base)}' WHERE name = 'plan'")
    for name in ("found-00001.feature", "report.html", "schedule.yaml"):
        (NIGHT / name).write_text(base)
    messages = []
    for _ in range(2):
        make_campaigns_publishable(Path("reports"), messages.append)
    assert not leaks() and len(messages) == 1
    assert (make_private_folder(NIGHT) / "originals/found-00001.feature").read_text() == base
    assert load_schedule(NIGHT / "schedule.yaml") == SCHEDULE
    with closing(CampaignStore(NIGHT, plan)) as resumed:
        assert [episode.schedule for episode in resumed.episodes()] == [dump_schedule(SCHEDULE)] * 2


@pytest.mark.parametrize("release", ["1.0", "2.0"])
def test_an_earlier_campaign_without_secrets_keeps_its_reports_and_its_age(release):
    store = restore(f"{release}/campaign.sql", NIGHT / "campaign.sqlite") / "campaign.sqlite"
    (NIGHT / "report.html").touch()
    before = execute(store, "SELECT * FROM episode"), store.stat().st_mtime_ns, NIGHT.stat().st_mtime_ns
    make_campaigns_publishable(Path("reports"), pytest.fail)
    assert (execute(store, "SELECT * FROM episode"), store.stat().st_mtime_ns, NIGHT.stat().st_mtime_ns) == before
    assert (NIGHT / "report.html").exists()
