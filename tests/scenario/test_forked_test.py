"""Runs from a template equal runs from cold, and a copy's death harms no other. These tests start real machines."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.chaos.local_runner import episode_runner
from fenceline.chaos.schedule import parse_schedule
from fenceline.core.project import current_project
from fenceline.host import process
from fenceline.machines.reaper import reap
from fenceline.machines.virtual.kernel_build import find_kernel
from tests.clocks import eventually

pytestmark = [
    pytest.mark.slow,
    pytest.mark.timeout(900),
    pytest.mark.skipif(find_kernel() is None, reason="needs the virtual driver's kernel: run `fenceline kernel build`"),
]
GIVEN = 'Given the topology "haproxy-keepalived" is up and "web" is answering'
FEATURE = f"""\
Feature: templates
  Scenario: too strict
    {GIVEN}
    When the active node loses power
    Then "web" answers within 0.1 seconds
"""
OWN_FIXTURE = """\
import pytest

seen = []

@pytest.fixture(autouse=True)
def count():
    seen.append(1)
    yield
    assert len(seen) < 2, "the second scenario saw the first"
"""


@pytest.fixture
def project(tmp_path, monkeypatch):
    (tmp_path / "pytest.ini").write_text("[pytest]\n")
    (tmp_path / "a.feature").write_text(FEATURE)
    monkeypatch.setenv("FENCELINE_STATE", str(tmp_path / "state"))
    return tmp_path


def start_pytest(project: Path, runs: str, *options: str) -> subprocess.Popen:
    command = [sys.executable, "-m", "pytest", "a.feature", "--driver=virtual", "--fenceline-seed=3", "--repeat=2"]
    return subprocess.Popen(
        [*command, f"--runs-dir={runs}", *options],
        cwd=project,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def facts_in(folder: Path) -> list[dict]:
    return [json.loads(path.with_name("run.json").read_text()) for path in sorted(folder.glob("2*/verdict.json"))]


def traces(facts: list[dict]) -> list[tuple[str, str]]:
    return [(each["course"], each["traffic"]) for each in facts]


def wait_for_line(pytest_process: subprocess.Popen, text: str) -> None:
    assert any(text in line for line in pytest_process.stdout)


def descendants(pid: int) -> list[int]:
    return [each for child in process.children(pid) for each in (child, *descendants(child))]


def test_repetitions_from_a_template_fail_like_those_from_cold(project):
    for runs, options in (("forked", ["--alluredir=allure"]), ("cold", ["--no-snapshots"])):
        assert "2 failed" in start_pytest(project, runs, *options).communicate()[0]
    forked, cold = facts_in(project / "forked"), facts_in(project / "cold")
    assert [each.get("forked") for each in forked + cold] == [True, True, None, None]
    assert traces(forked) == traces(cold) and len(set(traces(cold))) == 2
    assert {json.loads(path.read_text())["status"] for path in project.glob("allure/*-result.json")} == {"failed"}
    for pattern in ("2*/consoles/*", "2*/captures/*", "2*/*.gz"):
        contents = (
            [path.read_bytes() for path in sorted(project.glob(f"{runs}/{pattern}"))] for runs in ("forked", "cold")
        )
        assert next(contents) == next(contents) != []
    assert not list(project.glob("state/journal/*"))


def test_a_scenario_with_a_fixture_of_the_project_runs_in_pytest_itself(project):
    (project / "conftest.py").write_text(OWN_FIXTURE)
    assert "the second scenario saw the first" in start_pytest(project, "runs").communicate()[0]


def test_a_killed_copy_is_run_again(project):
    session = start_pytest(project, "runs")
    wait_for_line(session, "When the active node loses power")
    copy = max(process.children(session.pid), key=process.start_time)
    process.kill(copy, process.start_time(copy))
    output = session.communicate()[0]
    assert "running the scenario from cold" in output and "2 failed" in output
    assert len(facts_in(project / "runs")) == 2 and not list(project.glob("state/journal/*"))


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGKILL])
def test_a_signal_leaves_nothing_after_reap(project, number):
    session = start_pytest(project, "runs")
    wait_for_line(session, "When the active node loses power")
    started = {pid: process.start_time(pid) for pid in descendants(session.pid)}
    process.signal_child(session, number)
    session.communicate()
    results = reap(project / "state/journal")
    assert bool(results) is (number == signal.SIGKILL) and not any(each.alive or each.problems for each in results)
    eventually(lambda: not any(at and process.is_same_process(pid, at) for pid, at in started.items()))


def test_episodes_that_begin_alike_continue_from_their_common_state(project):
    def schedule(fault: str, at: float):
        first = {"fault": "power-off", "with": {"node": "lb1"}, "at": 0.5, "for": 2}
        actions = [first, {"fault": fault, "with": {"node": "lb2"}, "at": at}]
        fields = {"topology": "haproxy-keepalived", "seed": 5, "boot_seed": 4, "length": 6, "probe_interval": "100ms"}
        return parse_schedule(fields | {"actions": actions}, "the test")

    schedules = [schedule("reboot", 3.5), schedule("panic", 3.6), schedule("reboot", 3.5)]
    affinity = os.sched_getaffinity(0)
    with episode_runner(project / "runs", current_project(), "virtual", None, None, print) as runner:
        runner.run(schedules[1], "the test")
        runner.uses_templates = True
        for each in schedules:
            runner.run(each, "the test")
    cold_panic, reboot, panic, reboot_after_panic = traces(facts_in(project / "runs"))
    assert panic == cold_panic and reboot_after_panic == reboot != panic
    assert not list(project.glob("state/journal/*")) and os.sched_getaffinity(0) == affinity
