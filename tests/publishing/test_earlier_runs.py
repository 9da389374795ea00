"""Run folders that the releases 1.0 (86f1cb6e) and 2.0 (9a070fb1) wrote open whole, and become safe to publish.

Each release ran the project of planted.py on a real cluster: 1.0 on `uml` and without its OPTIONS, 2.0 on `virtual`.
The archives lack timeline.png and one node's log files. The captures are shortened, and the host's name is replaced.
"""

from __future__ import annotations

import json
import os
import tarfile
from pathlib import Path

import pytest

from fenceline.chaos.run_to_schedule import schedule_of_run
from fenceline.cli import main
from fenceline.core.lock import mark_in_use
from fenceline.judge import judge_folder
from fenceline.model.load import load_run_topology
from fenceline.model.private_files import private_folder
from fenceline.replay.saved_run import NotReplayableError, load_saved
from fenceline.report.old_runs import make_all_publishable
from tests.publishing.planted import SECRETS, leaks

pytestmark = pytest.mark.integration
#: A run does not have the project's own files, and so cannot know their secrets. 1.0 had no --fenceline-set.
KNOWN = {kind: secret for kind, secret in SECRETS.items() if kind not in ("project file", "setting")}


@pytest.fixture(params=["1.0", "2.0"])
def release(request):
    return request.param


@pytest.fixture
def run(release, tmp_path, monkeypatch):
    (tmp_path / "pytest.ini").write_text("[pytest]\n")
    monkeypatch.chdir(tmp_path)
    with tarfile.open(Path(__file__).with_name("data") / f"run-of-{release}.tar.xz") as archive:
        archive.extractall(tmp_path / "reports/runs")
    return next(tmp_path.glob("reports/runs/*"))


def contents(*folders):
    return {path: path.read_bytes() for folder in folders for path in folder.rglob("*") if path.is_file()}


def results(verdict):
    return {each["check"]: each["verdict"] for each in verdict["results"] if each["verdict"] != "N/A"}


def test_it_is_judged_as_before_and_shown_without_secrets(run, release, tmp_path, capsys):
    assert main(["runs", "judge", "latest", "--json"]) == 1
    verdict = capsys.readouterr().out
    assert results(json.loads(verdict)) == results(json.loads((run / "verdict.json").read_text()))
    assert load_run_topology(run).timing.boot_s == (30 if release == "2.0" else 0)
    assert main(["logs", "latest"]) == main(["open", "latest", "--no-browser"]) == 0
    output = capsys.readouterr().out
    assert "pacemaker-controld" in output and "PGPASSWORD=... true" in output
    (tmp_path / "output").write_text(verdict + output)
    assert not leaks(tmp_path / "output", run / "report.html", secrets=KNOWN)


def test_it_is_in_the_report(run, tmp_path):
    assert main(["report"]) == 0
    assert "Secrets everywhere" in (tmp_path / "reports/history.html").read_text()


@pytest.mark.parametrize("is_cleaned", [False, True])
def test_it_can_be_replayed_with_its_secrets(run, release, tmp_path, is_cleaned):
    if is_cleaned:
        make_all_publishable(tmp_path / "reports", print)
    schedule = schedule_of_run(run)
    assert schedule.changes["stack"]["resource_defaults"] == {"password": SECRETS["override"]}
    assert schedule.actions[0].parameters["value"] == SECRETS["fault"]
    if release == "1.0":
        with pytest.raises(NotReplayableError, match="only a run in virtual time"):
            load_saved(run)
    else:
        assert load_saved(run).facts["variation"][0].endswith(SECRETS["setting"])


def test_its_secrets_leave_the_reports_and_nothing_is_lost(run, tmp_path):
    reports, lines = tmp_path / "reports", []
    (reports / "audit.log").write_text(SECRETS["step"])
    before, reason, changed_s = contents(reports), judge_folder(run).reason, run.stat().st_mtime
    assert leaks(reports, secrets=KNOWN)
    make_all_publishable(reports, lines.append)
    assert lines == [f"moved the private files of 1 earlier runs from {reports} to {tmp_path}/.fenceline/private"]
    assert not leaks(reports, secrets=KNOWN)
    assert not [
        name for name in ("cluster", "consoles", "captures", "logs/rs-01/settings.txt") if (run / name).exists()
    ]
    after = contents(reports, tmp_path / ".fenceline")
    assert set(before.values()) <= set(after.values())
    assert judge_folder(run).reason == reason and (run / "report.html").exists()
    assert run.stat().st_mtime == pytest.approx(changed_s, abs=0.1)  # it expires as before
    make_all_publishable(reports, lines.append)
    assert contents(reports, tmp_path / ".fenceline") == after and len(lines) == 1


def test_a_run_that_was_altered_stays_broken(run, tmp_path):
    with (run / "events.jsonl").open("a") as file:
        file.write("\n")
    make_all_publishable(tmp_path / "reports", print)
    assert judge_folder(run).verdict == "BROKEN"


def test_a_run_in_progress_is_left_alone(run, tmp_path):
    before, fd = contents(run), mark_in_use(run)
    make_all_publishable(tmp_path / "reports", print)
    os.close(fd)
    assert contents(run) == before


def test_the_consoles_of_a_reused_cluster_still_lead_to_their_files(run, tmp_path):
    later = run.with_name(f"{run.name}-later")
    (later / "consoles").mkdir(parents=True)
    (later / "consoles/rs-01.log").symlink_to(f"../../{run.name}/consoles/rs-01.log")
    (later / "run.json").write_text("{}")
    (later / "topology.yaml").write_text("name: x")
    console = (run / "consoles/rs-01.log").read_bytes()
    make_all_publishable(tmp_path / "reports", print)
    assert (private_folder(later) / "consoles/rs-01.log").read_bytes() == console


def test_a_damaged_run_loses_its_raw_files_and_is_named(run, tmp_path):
    (run / "topology.yaml").write_text("a: [")
    make_all_publishable(tmp_path / "reports", (lines := []).append)
    assert f"{run} may still have secrets" in lines[0] and not (run / "cluster").exists()


@pytest.mark.parametrize("command", [["runs", "judge"], ["logs"], ["open", "--no-browser"], ["runs", "replay"]])
def test_a_newer_format_is_refused(run, command, capsys):
    (run / "run.json").write_text(json.dumps(json.loads((run / "run.json").read_text()) | {"format": 99}))
    assert main([*command, "latest", *(["--until=1s"] if "replay" in command else [])]) == 2
    assert "has format 99" in capsys.readouterr().err
