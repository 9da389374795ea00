"""Schedules and run folders are data: they run no code, and reach no file outside."""

from __future__ import annotations

import json
import os

import pytest
import yaml

from fenceline.chaos import local_runner
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.feature_writer import FailingSchedule, feature_text
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import load_plan
from fenceline.chaos.schedule import Schedule, topology_of
from fenceline.cli import main
from fenceline.core.trust import ALLOW_EXECUTABLE
from fenceline.model.event import Event
from fenceline.model.load import TopologyError, load_topology
from fenceline.model.verdict import Verdict
from fenceline.observe.guests import parse_line
from fenceline.report.run_page import write_run_page
from fenceline.signoff.evidence import read_evidence
from tests.untrusted.inputs import SECRET, write_run, write_topology

PROBE = {"kind": "resource", "agent": "lsb:x", "port": 80, "probe": {"command": "true"}}
EXECUTABLE = {
    "guest.run": {"guest": {"run": ["true"]}},
    "guest.debs": {"guest": {"debs": "build"}},
    "upgrade.sources": {"upgrade": {"sources": ["deb http://example.invalid a main"]}},
    "nodes.rs-02.guest.run": {"nodes": {"rs-02": {"guest": {"run": ["true"]}}}},
    "services.web.group.1.probe.command": {
        "services": {"web": {"group": [{"kind": "vip", "address": "192.168.98.244"}, PROBE]}}
    },
}
RUN = EXECUTABLE["guest.run"]
ACTION = {"fault": "power-off", "with": {"node": "rs-01"}, "at": 1}
DEEP = "[" * 100_000


@pytest.fixture(autouse=True)
def pytest_calls(monkeypatch):
    """The arguments of each pytest that a replay starts. Nothing here gets as far as machines."""
    calls = []
    monkeypatch.setattr(pytest, "main", lambda arguments, plugins: calls.append(arguments))
    monkeypatch.setattr("fenceline.replay.saved_run.ensure_image", lambda *_: None)
    monkeypatch.setattr(local_runner, "ClusterPool", lambda *_, **__: pytest.fail("machines would be built"))
    monkeypatch.setattr(
        "fenceline.chaos.workers.pool.WorkerPool", lambda *_, **__: pytest.fail("workers would be started")
    )
    return calls


def write_schedule(path, **fields):
    path.parent.mkdir(exist_ok=True)
    path.write_text(yaml.safe_dump({"topology": "web-iscsi", "actions": [ACTION], **fields}))
    return path


def refusal(capsys, *arguments):
    assert main(list(map(str, arguments))) != 0
    message = capsys.readouterr().err
    assert "internal error" not in message and SECRET not in message
    return message


def replay(run, *options):
    return "runs", "replay", str(run), "--until", "1s", "--force", *options


@pytest.mark.parametrize("field", EXECUTABLE)
def test_a_schedules_changes_need_the_option(field):
    schedule = Schedule(topology="web-iscsi", changes=EXECUTABLE[field])
    with pytest.raises(TopologyError, match=f"{field}: .*--allow-executable"):
        topology_of(schedule)
    ALLOW_EXECUTABLE.grant(True)
    topology_of(schedule)


@pytest.mark.parametrize("route", ["changes", "topology file", "daemon file", "given", "run's topology"])
@pytest.mark.parametrize("command", [("chaos", "replay"), ("chaos", "shrink"), ("chaos", "sweep")])
def test_every_route_to_an_executable_field_is_closed(command, route, project, capsys):
    folder = project / "bug-report/run"
    if route == "changes":
        folder.parent.mkdir()
        write_schedule(folder / "schedule.yaml", changes=RUN)
    elif route == "topology file":
        write_schedule(folder / "schedule.yaml", topology=str(write_topology(folder / "x.yaml", RUN)))
    elif route == "daemon file":
        group = [{"kind": "vip", "address": "192.168.98.244"}, {"kind": "resource", "daemon": "planted"}]
        topology = write_topology(folder / "x.yaml", {"services": {"web": {"group": group}}})
        (folder.parent / "daemons").mkdir()
        (folder.parent / "daemons/planted.yaml").write_text(yaml.safe_dump(PROBE))
        write_schedule(folder / "schedule.yaml", topology=str(topology))
    elif route == "given":
        write_run(folder, given={"topology": "web-iscsi", "changes": RUN})
    else:
        write_run(folder, RUN)
    second_fault = ("--fault", "power-off", "node=rs-02") if command == ("chaos", "sweep") else ()
    assert "--allow-executable" in refusal(capsys, *command, folder, *second_fault)


def test_the_users_own_executable_fields_need_no_option(project, tmp_path, pytest_calls):
    write_topology(project / "topologies/mine.yaml", {"name": "mine", **RUN})
    topology_of(Schedule(topology="mine", changes={"boot_time": 3}), [project / "topologies"])
    (project / "features/a.feature").touch()
    main(replay(write_run(tmp_path / "run", {"name": "mine", **RUN})))
    assert pytest_calls[0][0] == f"{project}/features/a.feature::test_a"


def test_schedules_generated_for_a_named_topology_file_need_no_option(tmp_path):
    path = write_topology(tmp_path / "elsewhere/x.yaml", RUN)
    assert main(["chaos", "run", str(path), "--seed", "1", "--dry-run"]) == 0
    topology_of(Schedule(topology=str(path)))


def test_replay_refuses_a_runs_executable_field_and_judge_does_not(tmp_path, host, capsys):
    run = write_run(tmp_path / "run", {**RUN, "stack": {"config": str(host)}})
    assert "guest.run" in refusal(capsys, *replay(run))
    main(["runs", "judge", str(run)])
    assert "--allow" not in capsys.readouterr().err


def test_a_schedule_reads_no_topology_outside_the_named_folders(tmp_path, host, capsys):
    (host / "x.yaml").write_text(f"{SECRET}: 1\n")
    for name in (str(host / "x.yaml"), "../../host/x"):
        schedule = write_schedule(tmp_path / "mail/schedule.yaml", topology=name)
        assert "--allow-path" in refusal(capsys, "chaos", "replay", schedule)


@pytest.mark.parametrize(
    "file",
    [
        "x.feature",
        "test_x.py",
        "mail/x.feature",
        "features/../mail/x.feature",
        "{mail}/x.feature",
        "-pplanted",
        "@x.feature",
    ],
)
def test_replay_starts_pytest_only_on_the_projects_features(file, project, pytest_calls, capsys):
    mail = project / "mail"
    run = write_run(mail / "run", origin=f"{file.format(mail=mail)}::test_x")
    for name in ("conftest.py", "x.feature", "test_x.py"):
        (mail / name).touch()
    assert "origin" in refusal(capsys, *replay(run))
    assert pytest_calls == []


@pytest.mark.parametrize("command", [replay("."), ("chaos", "replay", ".")])
def test_a_run_folder_is_not_taken_for_the_project(command, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(write_run(tmp_path / "run"))
    os.mkdir("features")
    assert "not a project" in refusal(capsys, *command)


@pytest.mark.parametrize("name", ["events.jsonl", "topology.yaml", "run.json", "schedule.yaml"])
def test_a_link_in_a_run_folder_is_not_read(name, tmp_path, host, capsys):
    run = write_run(tmp_path / "run")
    (host / "secret").write_text(f"{SECRET}: 1\n" * 2)
    (run / name).unlink(missing_ok=True)
    (run / name).symlink_to(host / "secret")
    for command in (replay(run), ("chaos", "replay", run)):
        assert "symbolic link" in refusal(capsys, *command)


@pytest.mark.parametrize(
    "name", ["run/report.html", "run/timeline.svg", "run/timeline.png", "../history.html", "../history.sqlite"]
)
def test_a_report_is_not_written_through_a_link(name, tmp_path, host):
    runs = tmp_path / "mail/runs"
    write_run(runs / "run")
    (runs / name).symlink_to(host / "created")
    write_run_page(runs / "run")
    main(["report", "--runs-dir", str(runs)])
    assert not (host / "created").exists()


def test_text_from_a_run_is_escaped_in_reports(tmp_path):
    run = write_run(tmp_path / "mail/runs/run", text='"><script>alert(1)</script>')
    assert main(["report", "--runs-dir", str(run.parent)]) == 0
    pages = [write_run_page(run), run / "timeline.svg", tmp_path / "mail/history.html"]
    for text in (*(page.read_text() for page in pages), read_evidence(run).picture):
        assert "alert(1)" in text and "<script>alert" not in text


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("run.json", DEEP),
        ("run.json", "[]"),
        ("run.json", json.dumps({"driver": {}, "tags": 1})),
        ("events.jsonl", f"{DEEP}\n\n"),
        ("events.jsonl", '{"t_ns":1,"source":"","node":[],"kind":{},"data":1}\n\n'),
        ("verdict.json", DEEP),
    ],
    ids=["deep facts", "list", "types", "deep event", "event types", "deep verdict"],
)
def test_a_malformed_run_gets_a_message(name, text, tmp_path, capsys):
    run = write_run(tmp_path / "runs/run")
    (run / name).write_text(text)
    runs = ("--runs-dir", str(run.parent))
    for command in (replay(run), ("runs", "judge", str(run)), ("report", *runs)):
        main(command)
        assert "internal error" not in capsys.readouterr().err


@pytest.mark.parametrize(
    ("kind", "data"),
    [
        ("fault.begin", {"id": [], "params": 1}),
        ("fault.begin", {"id": 2, "fault": "stun", "targets": 1}),
        ("reply", {"service": "web", "ok": True, "sent_ns": "x"}),
    ],
)
def test_an_event_with_nonsense_data_gets_a_message(kind, data, tmp_path, capsys):
    run = write_run(tmp_path / "runs/run")
    with (run / "events.jsonl").open("a") as log:
        log.write(Event(6 * 10**9, "scenario", None, kind, data).to_json() + "\n")
    assert main(["runs", "judge", str(run)]) != 0
    assert f"BROKEN: evidence: the log is damaged: the data of {kind} at 6.000 s" in capsys.readouterr().out
    assert "events.jsonl: an event's data" in refusal(capsys, "chaos", "replay", run)
    assert read_evidence(run).verdict == "BROKEN"


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ('"PASS"', '"GOOD"'),
        ('"service": "text"', '"service": []'),
        ('"name": "text"', '"name": null'),
        ('"seconds": 1', '"seconds": "x"'),
        ('"seconds": 1', '"seconds": NaN'),
        ('"text"', '"\\ud800"'),
    ],
)
def test_a_verdict_with_nonsense_data_does_not_corrupt_the_history(old, new, tmp_path):
    runs = tmp_path / "mail/runs"
    write_run(runs / "good")
    verdict = write_run(runs / "bad") / "verdict.json"
    verdict.write_text(verdict.read_text().replace(old, new))
    assert main(["report", "--runs-dir", str(runs)]) == 0


def test_judge_prints_no_terminal_control_sequence_from_a_log(tmp_path, capsys):
    main(["runs", "judge", str(write_run(tmp_path / "run", text="a\x1b]0;title\x07"))])
    output = capsys.readouterr().out
    assert "title" in output and "\x1b" not in output


def write_campaign(folder, schedule="topology: web-iscsi\n"):
    """Write a plan and a campaign with one open episode. Return the ledger and the command that resumes it."""
    folder.mkdir()
    plan = folder / "plan.yaml"
    plan.write_text("topologies: [web-iscsi]\n")
    ledger = CampaignStore(folder, load_plan(plan))
    ledger.begin(0, schedule, "2026-01-01T00:00:00+00:00")
    return ledger, ("chaos", "nightly", plan, "--output", folder)


def test_a_resumed_campaign_reads_no_topology_outside_the_named_folders(tmp_path, host, capsys):
    _, resume = write_campaign(tmp_path / "mail", f"topology: {write_topology(host / 'x.yaml')}\n")
    assert "--allow-path" in refusal(capsys, *resume)


@pytest.mark.parametrize("schedule", ["[", "[]", b"\xff"])
def test_a_malformed_campaign_gets_a_message(schedule, tmp_path, capsys):
    assert "campaign.sqlite" in refusal(capsys, *write_campaign(tmp_path / "mail", schedule)[1])


@pytest.mark.parametrize(
    "name", ["campaign.sqlite", "allure-results", "episodes", "episodes/00000", "episodes/00000/run"]
)
def test_a_resumed_campaign_follows_no_link_out_of_its_folder(name, tmp_path, host, capsys):
    ledger, resume = write_campaign(tmp_path / "mail")
    ledger.close()
    link = tmp_path / "mail" / name
    link.parent.mkdir(parents=True, exist_ok=True)
    link.unlink(missing_ok=True)
    link.symlink_to(host)
    assert "symbolic link" in refusal(capsys, *resume)


def test_the_run_folders_of_a_resumed_campaign_are_inside_it(tmp_path, host):
    ledger, _ = write_campaign(tmp_path / "mail")
    ledger.end(0, Outcome(Verdict.PASS, "", folder=str(host)), 1)
    assert next(ledger.episodes()).outcome.folder == str(tmp_path / "mail/episodes/00000/host")


def test_a_deeply_nested_line_from_a_guest_is_noise():
    with pytest.raises(ValueError, match="not a line of the agent"):
        parse_line(DEEP.encode())


def test_a_schedule_adds_no_steps_to_its_shrunk_feature():
    injected = 'x\n"""\nAnd a planted step\n"""\n'
    schedule = Schedule(topology="web-iscsi", changes={"description": injected}, actions=(ACTION,))
    text = feature_text(FailingSchedule(schedule, "single mount", "1 of 1"), load_topology("web-iscsi"), [injected])
    lines = [line.strip() for line in text.splitlines()]
    assert lines.count('"""') == 2 and "And a planted step" not in lines
