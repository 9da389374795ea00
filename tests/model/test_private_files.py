"""Private files lie outside of every published folder, follow their run, and go with it."""

from __future__ import annotations

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from fenceline.chaos.disk_limit import trim
from fenceline.chaos.workers.answer import receive
from fenceline.chaos.workers.archive import packed
from fenceline.chaos.workers.pool import Job
from fenceline.core.project import Project
from fenceline.model.load import dump_topology, load_topology
from fenceline.model.private_files import move_into_runs, private_folder
from fenceline.model.saved_secrets import hide, reveal
from fenceline.report.retention import delete_expired
from fenceline.scenario.run import Run

SETTINGS = {"login": {"password": "q7z"}}


@pytest.fixture
def project(tmp_path, monkeypatch):
    (root := tmp_path / "project").mkdir()
    (root / "pytest.ini").write_text("[pytest]\nfenceline_keep_days = 7\n")
    monkeypatch.chdir(root)
    return Project.of(root)


def new_run(base):
    run = Run.new_folder(base, "a test")
    (run / "run.json").write_text('{"format": 3}')
    (run / "topology.yaml").write_text(dump_topology(load_topology("web-iscsi")))
    for name in ("consoles/rs-01.log", "captures/service.pcap0"):
        (private_folder(run) / name).parent.mkdir()
        (private_folder(run) / name).write_text("raw")
    hide(SETTINGS, run)
    return run


def expire(project):
    for path in project.root.parent.rglob("*"):
        os.utime(path, (0, 0))
    delete_expired(project, print)


def test_the_store_of_a_project_is_closed_to_others_and_to_git(project):
    run = new_run(project.runs)
    private = private_folder(run)
    assert project.root / (run / "private.txt").read_text().splitlines()[-1] == private
    assert private.parent == project.root / ".fenceline/private" and not private.parent.stat().st_mode & 0o77
    subprocess.run(["git", "init", "-q"], check=True)
    assert ".fenceline" not in subprocess.check_output(["git", "status", "--short", "-uall"], text=True)


def test_another_output_folder_uses_the_store_of_the_user_even_if_it_looks_like_a_project(tmp_path):
    (tmp_path / "site/features").mkdir(parents=True)
    run = new_run(tmp_path / "site/runs")
    assert private_folder(run).parent == Path(os.environ["XDG_STATE_HOME"], "fenceline/private")
    assert (run / "private.txt").read_text().splitlines()[-1] == str(private_folder(run))


@pytest.mark.parametrize("place", ["/etc", "/private/../../etc-0123456789ab", "{}/private/run-0123456789ab"])
def test_the_pointer_of_a_foreign_run_leads_nowhere_else(tmp_path, place):
    (tmp_path / "private/run-0123456789ab").mkdir(parents=True)
    (run := tmp_path / "run").mkdir()
    (run / "private.txt").write_text(f"{place.format(tmp_path)}\n")
    assert private_folder(run) == run or not private_folder(run).exists()


def test_an_expired_or_deleted_run_takes_its_private_files_with_it(project):
    new_run(project.runs)
    shutil.rmtree(new_run(project.runs))
    delete_expired(project, print)
    assert len(list(project.root.glob(".fenceline/private/2*"))) == 2
    expire(project)
    assert os.listdir(project.root / ".fenceline/private") == [".gitignore"] and not os.listdir(project.runs)


@pytest.mark.parametrize("place", ["reports/runs/kept", "../kept"])
def test_a_run_that_was_moved_keeps_its_private_files(project, place):
    kept = new_run(project.runs).rename(project.root / place)
    expire(project)
    assert (private_folder(kept) / "consoles/rs-01.log").read_text() == "raw"


def test_the_copy_of_a_project_keeps_its_private_files(project, tmp_path):
    new_run(project.runs).rename(project.runs / "kept")
    copy = Project.of(shutil.copytree(project.root, tmp_path / "copy"))
    expire(copy)
    assert list(copy.root.glob(".fenceline/private/*/consoles/rs-01.log"))


def test_a_trimmed_episode_loses_its_captures_and_can_be_replayed(project):
    run = new_run(project.campaigns / "x/episodes/00000")
    trim(run.parent)
    assert not (private_folder(run) / "captures").exists()
    assert reveal({"login": {"password": "~secret-1~"}}, run) == SETTINGS


def test_the_private_files_of_a_worker_move_to_the_store_of_its_client(project, tmp_path):
    sent = new_run(tmp_path / "worker")
    on_worker = private_folder(sent)
    move_into_runs(sent.parent)
    job = Job(0, "web-iscsi", "", project.campaigns / "x/episodes/00000", "chaos", 10.0)
    assert receive({"outcome": "{}", "folder": packed(sent.parent)}, job).outcome
    run = job.folder / sent.name
    assert sorted(os.listdir(run)) == ["name.txt", "private.txt", "run.json", "topology.yaml"]
    assert (private_folder(run) / "captures/service.pcap0").read_text() == "raw" and not on_worker.exists()
    assert reveal({"login": {"password": "~secret-1~"}}, run) == SETTINGS
