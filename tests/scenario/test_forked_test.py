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
from fenceline.model.private_files import private_folder
from tests.clocks import eventually

pytestmark = [
    pytest.mark.integration,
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
SWEEP = f"""\
Feature: templates
  Scenario: swept
    {GIVEN}
    When at 2 moments between the standby has the VIP and the active node boots: the power of the standby is cut
    And the power of the active node is cut
    Then "web" relocates to the standby within 5 seconds
    When the active node is switched on
    And 5 seconds passes
"""
#: Ends the session at its first scenario, and says whether that would be forked.
ASK_WHETHER_FORKED = """\
import pytest
from fenceline.scenario.forked_test import _can_fork

def pytest_collection_finish(session):
    pytest.exit(f"forked: {_can_fork(session.items[0])}")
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
    return [(each["trace_hash"], each["traffic"]) for each in facts]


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
    for place, pattern in ((private_folder, "consoles/*"), (private_folder, "captures/*"), (Path, "*.gz")):
        contents = (
            [
                path.read_bytes()
                for run in sorted(project.glob(f"{runs}/2*"))
                for path in sorted(place(run).glob(pattern))
            ]
            for runs in ("forked", "cold")
        )
        assert next(contents) == next(contents) != []
    assert not list(project.glob("state/journal/*"))


@pytest.mark.parametrize(
    ("code", "is_forked"),
    [
        ("", True),
        ("@pytest.fixture\ndef unused(): pass", True),
        ("@pytest.fixture(autouse=True)\ndef audit(): pass", False),
        ("from fenceline.extend import invariant\ninvariant('x', order=1, violated_when='')(lambda history: 0)", False),
        ("from fenceline.faults import FAULTS\nFAULTS.register('x', type('X', (FAULTS['hang'],), {}))", False),
        ("def pytest_bdd_after_step(step): pass", False),
        ("def pytest_runtest_makereport(item): pass", False),
    ],
)
def test_a_scenario_is_not_forked_if_code_of_the_project_would_run_in_it(project, code, is_forked):
    (project / "conftest.py").write_text(ASK_WHETHER_FORKED + code)
    assert f"forked: {is_forked}" in start_pytest(project, "runs").communicate()[0]


def test_a_failed_point_of_a_sweep_reaches_xdist_and_allure(project):
    (project / "a.feature").write_text(SWEEP)
    session = start_pytest(project, "runs", "--repeat=1", "-n1", "--alluredir=allure")
    output = session.communicate()[0]
    assert session.returncode == pytest.ExitCode.TESTS_FAILED and "INTERNALERROR" not in output
    assert [each.get("forked") for each in facts_in(project / "runs")] == [True] * 3
    assert "failed" in {json.loads(path.read_text())["status"] for path in project.glob("allure/*-result.json")}


def test_an_internal_error_of_a_worker_fails_the_session(project):
    (project / "test_one.py").write_text("def test_one(): pass")
    (project / "conftest.py").write_text(
        "import os\ndef pytest_runtest_logfinish():\n    assert 'PYTEST_XDIST_WORKER' not in os.environ"
    )
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    command = [sys.executable, "-m", "pytest", "-n1", "test_one.py"]
    assert subprocess.run(command, cwd=project, env=environment, capture_output=True, check=False).returncode != 0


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
