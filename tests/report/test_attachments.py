"""Tests of a run's Allure attachments, which must never fail a test."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from fenceline.judge import judgement_to_json
from fenceline.model.event import Event
from fenceline.model.load import dump_topology
from fenceline.model.verdict import CheckResult, Judgement, Verdict
from fenceline.report import attachments
from tests.report import sample
from tests.report.conftest import Report


@pytest.fixture
def run_folder(tmp_path: Path) -> Path:
    folder = tmp_path / "run"
    (folder / "consoles").mkdir(parents=True)
    (folder / "logs" / "rs-01").mkdir(parents=True)
    (folder / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in sample.heartbeat_cut()))
    (folder / "topology.yaml").write_text(dump_topology(sample.web_iscsi()))
    (folder / "verdict.json").write_text(judgement_to_json(sample.passed()))
    (folder / "consoles" / "rs-01.log").write_text("boot\n")
    (folder / "logs" / "rs-01" / "console.txt").write_text("boot\n")
    (folder / "logs" / "rs-01" / "settings.txt").write_text("private\n")
    (folder / "logs" / "rs-01" / "pacemaker.log").write_text("fence\n")
    return folder


def attached(report: Report) -> dict[str, bytes]:
    entries = report.one()["steps"][0]["attachments"]
    return {attachment["name"]: (report.folder / attachment["source"]).read_bytes() for attachment in entries}


JUDGED = """
    Feature: F
      Scenario: S
        Then the run is judged {} and raises {}
"""


@pytest.mark.integration
def test_a_run_is_attached_with_picture_tables_and_data(run, run_folder, monkeypatch):
    monkeypatch.setenv("RUN", str(run_folder))
    files = attached(run(JUDGED.format("PASS", "nothing")))
    assert files["timeline"].startswith(b"<svg")
    assert b"single mount" in files["verdict and checks"] and "failover phases" in files
    note, *events = files["events"].decode().splitlines()
    assert f"of {len(sample.heartbeat_cut())}: " in note and str(run_folder / "events.jsonl") in note
    parsed = [json.loads(line) for line in events]
    assert [event for event in parsed if event["kind"] == "fault.injected"] and len(parsed) < len(
        sample.heartbeat_cut()
    )
    assert not [event for event in parsed if event["kind"] == "tick"]
    assert "timeline (PNG)" not in files  # it is the same picture, in the run folder
    assert {"verdict.json", "topology.yaml"} <= set(files)
    assert not [name for name in files if "consoles" in name or "logs" in name]


@pytest.mark.integration
def test_consoles_and_logs_are_attached_unless_the_run_passed(run, run_folder, monkeypatch):
    monkeypatch.setenv("RUN", str(run_folder))
    files = attached(run(JUDGED.format("FAIL", "AssertionError")))
    assert files["logs/rs-01/console.txt"] == b"boot\n" and files["logs/rs-01/pacemaker.log"] == b"fence\n"
    assert not {"consoles/rs-01.log", "logs/rs-01/settings.txt"} & set(files)


@pytest.mark.integration
def test_a_run_that_cannot_be_drawn_does_not_fail_the_test_and_says_so(run, run_folder, monkeypatch):
    (run_folder / "events.jsonl").write_text("no event\nno event\n{}\n")
    monkeypatch.setenv("RUN", str(run_folder))
    report = run(JUDGED.format("PASS", "nothing"))
    assert report.one()["status"] == "passed"
    files = attached(report)
    assert b"events.jsonl:1" in files["attachment missing"]
    assert "timeline" not in files and "verdict and checks" in files


@pytest.fixture
def seen(monkeypatch):
    """Return the attachments by name, and the links."""
    import allure

    contents: dict[str, bytes] = {}
    monkeypatch.setattr(
        allure,
        "attach",
        lambda body, name, kind: contents.update({name: body.encode() if isinstance(body, str) else body}),
    )
    monkeypatch.setattr(allure.dynamic, "link", lambda url, name: contents.update({"link": url.encode()}))
    return contents


def failed() -> Judgement:
    return Judgement(Verdict.FAIL, (CheckResult("single mount", Verdict.FAIL, "two nodes"),))


def test_only_the_tail_of_a_huge_console_is_attached(tmp_path, seen):
    console = tmp_path / "rs-01.log"
    console.write_text("".join(f"line {number:05d}\n" for number in range(10000)))
    run = attachments._RunAttachments(tmp_path)
    attachments._attach_file(run, console, "console", attachments.AttachmentType.TEXT, 3000)
    assert seen["console (end)"].endswith(b"line 09998\nline 09999\n")
    assert b"of 110000 bytes" in seen["console (end)"] and str(console).encode() in seen["console (end)"]
    assert b"line 09000" not in seen["console (end)"] and len(seen["console (end)"]) < 3200
    assert run.left == attachments.BUDGET_BYTES - len(seen["console (end)"])


@pytest.mark.parametrize("size", [10, 10**4, 3 * 10**6])
def test_attachments_stay_within_the_size_budget(run_folder, seen, size):
    """240 scenarios share one page, so each must stay within its budget however large the run is."""
    for name in (
        "logs/rs-01/console.txt",
        "logs/rs-01/missing.txt",
        "logs/rs-01/pacemaker.log",
        "logs/rs-01/corosync.log",
        "logs/rs-01/journal.txt",
        "timeline.svg",
    ):
        with (run_folder / name).open("a") as file:
            file.write(f"{'x' * 99}\n" * (1 + size // 100))
    with (run_folder / "events.jsonl").open("a") as file:
        file.write(Event(10**12, "guest", "rs-01", "log", {"line": "x" * 90}).to_json() * (size // 100) + "\n")
        file.write((Event(10**12, "guest", "rs-01", "log", {"line": "y" * 90}).to_json() + "\n") * (size // 100))
    attachments.attach_run_files(run_folder, failed())
    assert sum(map(len, seen.values())) < attachments.BUDGET_BYTES + 8000
    assert {"verdict and checks", "verdict.json", "events"} <= set(seen)
    logs = [name for name in seen if name.startswith(("consoles/", "logs/"))]
    assert len(logs) == 6  # each has its share
    assert (size < 10**6) == ("timeline" in seen)
    assert seen["link"].decode() == run_folder.resolve().as_uri()


def test_small_files_are_attached_completely(run_folder, seen):
    attachments.attach_run_files(run_folder, failed())
    assert seen["logs/rs-01/console.txt"] == b"boot\n" and not [name for name in seen if "(end)" in name]
    (run_folder / "report.html").write_text("<p>")
    attachments.attach_run_files(run_folder, failed())
    assert seen["link"].decode().endswith("/run/report.html")


def test_replies_are_attached_only_when_their_outcome_changes(tmp_path, seen):
    def reply(number, ok, node):
        return Event(number, "client", node, "reply", {"service": "web", "ok": ok, "sent_ns": 0, "sender": node})

    events = [reply(number, True, "rs-01") for number in range(100)]
    events += [reply(100 + number, False, None) for number in range(100)]
    events += [Event(200, "machine", "rs-01", "power.off", {"why": "fence"}), Event(201, "guest", "rs-02", "tick")]
    events += [reply(300 + number, True, "rs-02") for number in range(100)]
    (tmp_path / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in events) + "half a li")
    attachments._attach_events(attachments._RunAttachments(tmp_path))
    note, *lines = seen["events"].decode().splitlines()
    assert [json.loads(line)["t_ns"] for line in lines[:-1]] == [0, 100, 200, 300] and lines[-1] == "half a li"
    assert "the last 5 of 5 significant events, of 303" in note
