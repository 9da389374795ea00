"""``pytest --keep-cluster``: a later session gets the cluster of an earlier one, unless anything has changed."""

import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.core.places import shipped
from fenceline.host.process import wait_exit
from fenceline.lab import control
from fenceline.machines.reaper import reap
from fenceline.machines.virtual.kernel_build import find_kernel
from tests.clocks import eventually
from tests.plugin_helpers import CHECKOUT

#: Fake clusters. The file "image" stands for the guests' image, and "harm" for a violation while the cluster waits.
FAKES = """
import pathlib, types
import fenceline.report.timeline, fenceline.scenario.ending, fenceline.scenario.kept_pool
import fenceline.scenario.pool, fenceline.scenario.run
from fenceline.model.verdict import CheckResult, Judgement, Verdict
from tests.clocks import SimulatedClock
from tests.fakes import FakeCluster

def guests(*_):
    images = pathlib.Path("image").read_text()
    return types.SimpleNamespace(images=images, have_initial_images=True, versions=lambda _: {"pacemaker": "2.1.5"})

def make(topology, log, consoles, options, progress):
    consoles.mkdir(parents=True, exist_ok=True)
    cluster = FakeCluster(topology, log, consoles, options, progress)
    cluster.guests = guests()
    return cluster

def judge(events, topology):
    is_harmed = events[0].name == "kept" and pathlib.Path("harm").exists()
    verdict = Verdict.FAIL if is_harmed or "red" in events[0].tags else Verdict.PASS
    return Judgement(verdict, (CheckResult("single mount", verdict, "as the test says"),), (), {})

fenceline.scenario.pool.BuiltCluster = make
fenceline.scenario.pool.make_clock = lambda *_: SimulatedClock()
fenceline.scenario.kept_pool.Guests = guests
fenceline.scenario.run.judge = fenceline.scenario.ending.judge = fenceline.scenario.kept_pool.judge = judge
fenceline.scenario.ending.configuration_digests = lambda cluster: {}
fenceline.report.timeline._can_write_text = lambda: False
"""
CONFTEST = """
import pathlib, time
from pytest_bdd import when
from fenceline.extend import invariant
import fakes, limits

@invariant("the project's own", order=900, violated_when="never")
def own(history):
    "Nothing is checked."

@when("the limit is checked")
def check_limit(fenceline_context):
    assert limits.LIMIT == "high"

@when("it takes long")
def wait(fenceline_context):
    pathlib.Path("waiting").touch()
    time.sleep(100)
"""
FEATURE = """\
Feature: kept
  {tag}
  Scenario: {title}
    Given the topology "mine" is up and "web" is answering
    {steps}
"""
PYTHON_TEST = """
import pytest

@pytest.mark.fenceline("mine")
def test_it(fenceline):
    assert {}
"""


class Project:
    """A project with a copy of the shipped ``topology``."""

    def __init__(self, folder: Path, driver: str, topology: str) -> None:
        self.folder, self.driver = folder, driver
        text = (shipped("topologies") / f"{topology}.yaml").read_text()
        (folder / "topologies").mkdir()
        self.write("topologies/mine.yaml", text.replace(f"name: {topology}", "name: mine"))
        self.write("pytest.ini", "[pytest]\nmarkers = red\n")
        self.write_feature()

    def write(self, name: str, text: str) -> None:
        (self.folder / name).write_text(text)

    def append(self, name: str, text: str) -> None:
        self.write(name, (self.folder / name).read_text() + text)

    def write_feature(self, title: str = "first", steps: str = "", tag: str = "") -> None:
        self.write("a.feature", FEATURE.format(title=title, steps=steps, tag=tag))

    def start(self, *arguments: str, keep: str | None = "3min") -> subprocess.Popen:
        command = [sys.executable, "-m", "pytest", f"--driver={self.driver}", *(arguments or ["a.feature"])]
        command += [f"--keep-cluster={keep}"] if keep else []
        environment = {name: value for name, value in os.environ.items() if name != "PYTEST_CURRENT_TEST"}
        return subprocess.Popen(
            command, cwd=self.folder, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def run(self, *arguments: str, keep: str | None = "3min", status: int = 0) -> str:
        process = self.start(*arguments, keep=keep)
        output = process.communicate(timeout=300)[0]  # this also shows that the keeper has let go of the pipe
        assert process.returncode == status, output
        return output

    def command(self, *arguments: str) -> str:
        command = [sys.executable, "-m", "fenceline.cli", *arguments]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, check=True).stdout

    def last_run(self) -> dict:
        return json.loads(max(self.folder.glob("reports/runs/2*/run.json")).read_text())


@pytest.fixture
def folder(tmp_path, monkeypatch):
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path / "state"))
    monkeypatch.setenv("PYTHONPATH", str(CHECKOUT))
    monkeypatch.delenv("PYTEST_ADDOPTS", raising=False)
    (tmp_path / "project").mkdir()
    yield tmp_path / "project"
    for info in control.kept_clusters():
        control.end_kept_cluster(info)


@pytest.fixture
def project(folder):
    """A project with fake clusters, whose first session has run."""
    project = Project(folder, "uml", "web-iscsi")
    project.write("fakes.py", FAKES)
    project.write("conftest.py", CONFTEST)
    project.write("image", "1")
    project.write("limits.py", "LIMIT = open('limit').read()")
    project.write("limit", "high")
    assert "mine is kept for pytest" in project.run()
    assert not project.last_run()["reused"]
    return project


def test_edited_scenarios_run_on_the_kept_cluster(project):
    project.write_feature("edited")
    project.run()
    assert (project.last_run()["scenario"], project.last_run()["reused"]) == ("edited", True)
    project.write("test_a.py", PYTHON_TEST.format("True"))
    project.run("test_a.py")
    project.write("test_a.py", PYTHON_TEST.format("False, 'edited'"))
    assert "AssertionError: edited" in project.run("test_a.py", status=1)
    assert project.last_run()["reused"]


def test_after_a_failure_the_next_try_finds_a_new_cluster(project):
    project.write_feature(tag="@red")
    assert "mine: taken down" in project.run(status=1)
    project.write_feature(steps="When this is no step")
    project.run(status=pytest.ExitCode.INTERRUPTED)
    project.write_feature()
    project.run()
    assert project.last_run()["reused"]


def test_no_change_gets_the_stale_cluster(project, monkeypatch):
    def rebuilds(reason: str, *arguments: str) -> bool:
        return reason in project.run(*arguments) and not project.last_run()["reused"]

    project.append("topologies/mine.yaml", "hardware: virtual-machine\n")
    assert rebuilds("mine: taken down")
    project.write("image", "2")
    assert rebuilds("its image or kernel has changed")
    assert rebuilds("it was built with other options", "a.feature", "--no-snapshots")
    project.run()
    project.write("harm", "")
    assert rebuilds("it violated an invariant while it waited: single mount")
    (project.folder / "harm").unlink()
    project.append("fakes.py", "# edited\n")
    assert rebuilds("fakes.py has changed")
    monkeypatch.setenv("FENCELINE_HOST", "other")
    assert rebuilds("the environment variable FENCELINE_HOST has changed")


def test_what_a_module_of_the_project_reads_is_read_again(project):
    project.write_feature(steps="When the limit is checked")
    project.run()
    project.write("limit", "low")
    assert "AssertionError" in project.run(status=1)


def test_a_project_that_took_the_place_of_another_is_tested_itself(project):
    shutil.copytree(project.folder.rename(project.folder.with_name("old")), project.folder, symlinks=True)
    project.write_feature(tag="@red")
    assert "the working folder was replaced" in project.run(status=1)


def test_a_kept_cluster_is_listed_and_reaped(project):
    (info,) = control.kept_clusters()
    assert f"fenceline cluster down {info.name}" in project.command("cluster", "status")
    assert f"removed cluster {info.name}" in project.command("reap")
    assert wait_exit(info.pid, 0) and not control.kept_clusters() and not control.dead_names()


def test_a_kept_cluster_ends_by_itself(project):
    (info,) = control.kept_clusters()
    project.run(keep="1s")
    assert wait_exit(info.pid, 30) and not control.dead_names()


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGKILL])
def test_the_end_of_pytest_ends_the_session_and_the_cluster(project, number):
    (info,) = control.kept_clusters()
    project.write_feature(steps="When it takes long")
    process = project.start()
    eventually((project.folder / "waiting").exists, 60)
    os.kill(process.pid, number)
    assert "interrupted and not judged" in process.communicate(timeout=60)[0]
    assert process.returncode and wait_exit(info.pid, 30)


def test_parallel_workers_are_refused(folder):
    output = Project(folder, "uml", "web-iscsi").run("a.feature", "-n", "2", status=pytest.ExitCode.USAGE_ERROR)
    assert "leave out -n" in output and not control.kept_clusters()


@pytest.mark.integration
@pytest.mark.timeout(900)
@pytest.mark.skipif(find_kernel() is None, reason="needs the virtual driver's kernel: run `fenceline kernel build`")
def test_a_run_from_a_kept_template_equals_one_from_cold(folder):
    project = Project(folder, "virtual", "haproxy-keepalived")
    project.run()
    project.write_feature(steps='When the active node loses power\n    Then "web" answers within 5 seconds')
    assert "machines on virtual" not in project.run()
    kept = project.last_run()
    project.command("cluster", "down")
    assert not reap()
    project.run("a.feature", f"--fenceline-seed={kept['seed']}", keep=None)
    assert kept["forked"] and "forked" not in project.last_run()
    assert kept["trace_hash"] == project.last_run()["trace_hash"]
