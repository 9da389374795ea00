"""A full disk ends a campaign or a pytest session with one message, and no finished result is lost."""

from __future__ import annotations

import json
import os
import subprocess
import sys

import pytest

from tests.chaos.full_disk_helpers import FAKE_FENCELINE, PLAN
from tests.clocks import WAIT_TIMEOUT_S
from tests.fakecluster import ROOT
from tests.plugin_helpers import CONFTEST
from tests.small_disk import FILLER, SmallDisk, fill, small_disk

pytestmark = pytest.mark.integration

MESSAGE = "the disk is full (No space left on device)"


@pytest.fixture
def disk(tmp_path):
    with small_disk(tmp_path / "disk") as mounted:
        yield mounted


def python_on(disk: SmallDisk, *arguments: object) -> tuple[int, str]:
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "FENCELINE_STATE": str(disk.path.parent / "state")}
    done = subprocess.run(
        [*disk.enter, sys.executable, *map(str, arguments)],
        env=environment,
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=WAIT_TIMEOUT_S,
    )
    assert not any(fragment in done.stdout for fragment in ("Traceback", "INTERNALERROR", "internal error")), (
        done.stdout
    )
    return done.returncode, done.stdout


def nightly(disk: SmallDisk, script: dict[str, str]) -> tuple[int, str]:
    outside = disk.path.parent
    (outside / "script.json").write_text(json.dumps(script))
    (outside / "plan.yaml").write_text(PLAN)
    return python_on(
        disk,
        "-c",
        FAKE_FENCELINE,
        outside / "script.json",
        "chaos",
        "nightly",
        outside / "plan.yaml",
        "-o",
        disk.path / "night",
    )


@pytest.mark.parametrize("episode", [1, 3], ids=["in the middle", "before the report"])
def test_a_campaign_stops_and_resumes_without_running_an_episode_twice(disk, tmp_path, episode):
    (disk.view / "features").mkdir()  # the project, and so its history, is on this disk too
    status, output = nightly(disk, {str(episode): "fill"})
    assert status == 2 and MESSAGE in output and f"{episode + 1} PASS" in output, output
    assert not list(disk.view.rglob("*.partial"))
    (disk.view / FILLER).unlink()
    status, output = nightly(disk, {})
    assert status == 0 and "4 episodes: 4 PASS" in output, output
    assert [line.split()[0] for line in (tmp_path / "script.episodes").read_text().splitlines()] == ["0", "1", "2", "3"]


def test_a_campaign_does_not_start_on_a_full_disk(disk, tmp_path):
    fill(disk.view)
    status, output = nightly(disk, {})
    assert status == 2 and MESSAGE in output and not (tmp_path / "script.episodes").exists()


FILLING = """
from tests.clocks import eventually
from tests.small_disk import fill
DISK = HERE / "disk"

@when("the disk fills")
def fills():
    fill(DISK)

@when("the disk is full for a moment")
def full_for_a_moment(fenceline_context):
    eventually(lambda: fenceline_context.run.log.path.stat().st_size)
    fill(DISK)
    fenceline_context.run.log.record("scenario", None, "note", {"text": "x" * 100_000})
    fenceline_context.run.log.close()
    (DISK / "filler").unlink()

@when(parsers.parse("the disk fills before {function}"))
def fills_before(monkeypatch, function):
    module, _, name = function.rpartition(".")
    original = getattr(__import__(module, fromlist=[name]), name)
    monkeypatch.setattr(function, lambda *arguments: (fill(DISK), original(*arguments))[1])
"""
FEATURE = """
Feature: Disk
  Scenario: First
    Given the topology "web-iscsi" is up and "web" is answering
  Scenario: Second
    Given the topology "web-iscsi" is up and "web" is answering
    When {step}
  Scenario: Third
    Given the topology "web-iscsi" is up and "web" is answering
  Scenario: Fourth
    Given the topology "web-iscsi" is up and "web" is answering
"""


def pytest_on(disk: SmallDisk, step: str, *options: str) -> tuple[int, str]:
    project = disk.path.parent
    (project / "conftest.py").write_text(CONFTEST + FILLING)
    (project / "f.feature").write_text(FEATURE.format(step=step))
    return python_on(
        disk,
        "-m",
        "pytest",
        f"--rootdir={project}",
        f"--runs-dir={disk.path / 'runs'}",
        "--driver=uml",
        *options,
        project / "f.feature",
    )


def passed_runs(disk: SmallDisk) -> list[str]:
    return [
        path.parent.name.rpartition("-")[2]
        for path in sorted(disk.view.glob("runs/*/verdict.json"))
        if json.loads(path.read_text())["verdict"] == "PASS"
    ]


@pytest.mark.parametrize(
    ("step", "passed"),
    [
        ("the disk fills", ["first"]),
        ("the disk is full for a moment", ["first"]),
        ("the disk fills before fenceline.scenario.run.judgement_to_json", ["first"]),
        ("the disk fills before fenceline.report.history.record_run", ["first", "second"]),
    ],
)
def test_a_session_stops_and_only_runs_with_evidence_pass(disk, tmp_path, step, passed):
    status, output = pytest_on(disk, step)
    assert status == 1 and MESSAGE in output and f"{len(passed)} passed" in output, output
    assert passed_runs(disk) == passed
    assert "test_fourth" not in (tmp_path / "reports.jsonl").read_text()


def test_the_files_of_other_plugins_may_be_on_the_full_disk(disk):
    status, output = pytest_on(
        disk,
        "the disk fills before fenceline.report.history.record_run",
        f"--alluredir={disk.path / 'allure'}",
        f"--junitxml={disk.path / 'junit.xml'}",
        f"-ocache_dir={disk.path / 'cache'}",
    )
    assert status == 1 and MESSAGE in output and "2 passed" in output, output


def test_a_session_builds_no_cluster_on_a_full_disk(disk, tmp_path):
    fill(disk.view)
    status, output = pytest_on(disk, "the disk fills")
    assert status == 1 and MESSAGE in output and "passed" not in output.splitlines()[-1], output
    assert all(not json.loads(line)["clusters"] for line in (tmp_path / "reports.jsonl").read_text().splitlines())
