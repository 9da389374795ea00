"""Old runs and campaigns are deleted, and nothing else is."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.chaos.disk_limit import enforce_limit
from fenceline.cli import main
from fenceline.cli.commands.chaos import output_folder
from fenceline.core.errors import HostError
from fenceline.core.project import Project, ProjectError
from fenceline.model.load import dump_topology
from fenceline.model.private_files import private_folder
from fenceline.report.retention import delete_expired
from fenceline.scenario.run import Run


@pytest.fixture
def project(tmp_path) -> Project:
    assert main(["init", str(tmp_path)]) == 0
    return Project.of(tmp_path)


def old_folder(base: Path, day: int, verdict: str | None = "PASS", name: str = "a", inner: str = "") -> Path:
    """Create a folder with a run in its subfolder ``inner``, last changed long ago."""
    folder = base / f"202001{day:02d}T000000-{name}"
    (folder / inner).mkdir(parents=True)
    (folder / inner / "run.json").write_text(json.dumps({"origin": name, "topology": "web"}))
    (folder / inner / "topology.yaml").touch()
    if verdict:
        (folder / inner / "verdict.json").write_text(json.dumps({"verdict": verdict}))
    for path in (folder, *folder.rglob("*")):
        os.utime(path, (0, 0))
    return folder


@pytest.mark.parametrize(("kind", "inner"), [("runs", ""), ("campaigns", "episodes/00000/run")])
def test_only_recent_folders_and_the_latest_failures_stay(project, kind, inner):
    base = getattr(project, kind)
    verdicts = ["FAIL", "FAIL", "BROKEN", None, "PASS", "PASS"]
    folders = [old_folder(base, day, verdict, inner=inner) for day, verdict in enumerate(verdicts, 2)]
    other_test = old_folder(base, 1, "FAIL", "b", inner)
    (folders[5] / inner / "run.json").touch()
    (base.parent / "history.sqlite").write_text("history")
    delete_expired(project, print)
    assert set(base.iterdir()) == {other_test, folders[1], folders[2], folders[5]}
    assert (base.parent / "history.sqlite").read_text() == "history"


def test_foreign_folders_and_the_targets_of_links_stay(project):
    outside = old_folder(project.root / "elsewhere", 1)
    renamed = old_folder(project.runs, 2).rename(project.runs / "keep-this")
    no_run, link, expired = project.runs / "20200103T000000-a", project.runs / outside.name, old_folder(project.runs, 4)
    no_run.mkdir()
    link.symlink_to(outside)
    (expired / "link").symlink_to(outside)
    for path in (no_run, link, expired / "link", expired):
        os.utime(path, (0, 0), follow_symlinks=False)
    delete_expired(project, print)
    assert set(project.runs.iterdir()) == {renamed, no_run, link, expired} and (outside / "run.json").exists()


def test_a_campaign_that_is_resumed_stays(project):
    folder = output_folder(project, str(old_folder(project.campaigns, 1)), "a")
    delete_expired(project, print)
    assert folder.exists()


def test_nothing_is_deleted_without_the_setting(tmp_path):
    folder = old_folder(Project.of(tmp_path).runs, 1)
    delete_expired(Project.of(tmp_path), print)
    assert folder.exists()


@pytest.mark.parametrize("value", ["0", "-1", "0.5", '"7 days"', "true"])
def test_a_bad_setting_is_refused(tmp_path, value):
    (tmp_path / "pyproject.toml").write_text(f"[tool.pytest.ini_options]\nfenceline_keep_days = {value}\n")
    with pytest.raises(ProjectError, match="fenceline_keep_days .* give a number of days"):
        delete_expired(Project.of(tmp_path), print)


@pytest.mark.integration
@pytest.mark.parametrize(("option", "stays"), [("-q", False), ("--runs-dir=other", True)])
def test_pytest_applies_the_setting_of_a_generated_project(project, option, stays):
    folder = old_folder(project.runs, 1)
    done = subprocess.run([sys.executable, "-m", "pytest", "topologies", option], cwd=project.root, timeout=600)
    assert done.returncode == pytest.ExitCode.NO_TESTS_COLLECTED and folder.exists() == stays


@pytest.mark.parametrize("command", ["run web-iscsi --seed 1", "nightly plan.yaml"])
def test_chaos_applies_the_setting_before_it_starts(project, monkeypatch, capsys, command):
    def start(*_, **__):
        raise HostError("machines would start")

    monkeypatch.setattr("fenceline.cli.commands.chaos.console_runner", start)
    monkeypatch.setattr("fenceline.cli.commands.nightly.WorkerPool", start)
    monkeypatch.chdir(project.root)
    Path("plan.yaml").write_text("{topologies: [web-iscsi], profiles: {power: 1}, episodes: 1}")
    folder = old_folder(project.campaigns, 1)
    main(["chaos", *command.split()])
    assert "machines would start" in capsys.readouterr().err
    assert not folder.exists()


@pytest.mark.parametrize("suffix", ["", "-keep", "-4711"])
@pytest.mark.parametrize("is_campaign", [False, True])
def test_a_folder_stays_if_the_user_has_added_to_its_name(project, monkeypatch, is_campaign, suffix):
    monkeypatch.setattr("fenceline.cli.commands.chaos.mark_in_use", lambda folder: None)
    folder = output_folder(project, None, "a") if is_campaign else Run.new_folder(project.runs, "a")
    old_folder(folder, 1)
    folder = folder.rename(f"{folder}{suffix}")
    for path in (folder, *folder.iterdir()):
        os.utime(path, (0, 0))
    delete_expired(project, print)
    assert folder.exists() == bool(suffix)


def expire(project: Project) -> None:
    for path in project.root.rglob("*"):
        os.utime(path, (0, 0))
    delete_expired(project, print)


@pytest.mark.parametrize("difference", ["", "check", "kind", "step", "suspect", "log"])
def test_a_campaign_stays_until_a_later_one_has_the_evidence_of_its_finding(project, difference):
    same = {"check": "single mount", "kind": "twice", "step": "Then", "suspect": "hang", "log": "events.jsonl"}
    for day, values in enumerate((same, same | {difference: "other"}), 1):
        run = old_folder(project.campaigns, day, inner="episodes/00000/run") / "episodes/00000/run"
        result = {"check": values["check"], "verdict": "FAIL", "problems": [{"kind": values["kind"], "start_ns": day}]}
        result["evidence"] = [{"kind": "step", "data": {"text": values["step"]}}]
        (run / "verdict.json").write_text(json.dumps({"verdict": "FAIL", "results": [result]}))
        (run / "../outcome.json").write_text(
            json.dumps({"violations": [{"suspects": [values["suspect"]], "incident": day}]})
        )
        (run / values["log"]).touch()
    expire(project)
    assert len(list(project.campaigns.iterdir())) == (2 if difference else 1)


@pytest.mark.parametrize("is_disk_limit", [False, True])
def test_only_the_files_that_fenceline_wrote_are_deleted(project, web, is_disk_limit):
    run = old_folder(project.campaigns, 1, inner="episodes/00000/run") / "episodes/00000/run"
    (run / "topology.yaml").write_text(dump_topology(web))
    own = "consoles/rs-01.log logs/rs-01/corosync.log cluster/cib-after.xml cluster/rs-02/2-pe-warn-0.bz2"
    foreign = "notes.md ../notes.txt logs/rs-01/mine.log cluster/cib-fixed.xml ../copy/name.txt ../copy/run.json"
    for name in f"{own} captures/service.pcap0 {foreign}".split():
        (run / name).parent.mkdir(parents=True, exist_ok=True)
        (run / name).write_text("run")
    if is_disk_limit:
        list(enforce_limit(run.parents[1], 0, ["00000"]))
    else:
        expire(project)
        assert [path.name for path in private_folder(run).rglob("*.*")] == ["private.txt", "cib-fixed.xml"]
        foreign = foreign.replace("cluster/cib-fixed.xml", "private.txt")
    assert {os.path.relpath(path, run) for path in project.campaigns.rglob("*") if path.is_file()} == set(
        foreign.split()
    )
