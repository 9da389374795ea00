"""When the scenarios of a session run on several clusters at once."""

from pathlib import Path

import pytest

from fenceline.model.load import load_topology
from fenceline.scenario.parallel import fitting_workers
from tests.plugin_helpers import session

GIB = 2**30
#: Fake clusters on a host with eight cores. Each notes the process that builds it.
CONFTEST = """
import os, pathlib
import fenceline.report.timeline, fenceline.scenario.ending, fenceline.scenario.parallel
import fenceline.scenario.pool, fenceline.scenario.run
from fenceline.model.verdict import CheckResult, Judgement, Verdict
from tests.clocks import SimulatedClock
from tests.fakes import FakeCluster

def make(topology, log, consoles, options, progress):
    if topology.name == os.environ.get("DIE_AT") and not pathlib.Path("died").exists():
        pathlib.Path("died").touch()
        os._exit(3)
    with open("builders", "a") as file:
        print(os.getpid(), file=file)
    consoles.mkdir(parents=True, exist_ok=True)
    return FakeCluster(topology, log, consoles, options, progress)

def judge(events, topology):
    verdict = Verdict.FAIL if "red" in events[0].tags else Verdict.PASS
    return Judgement(verdict, (CheckResult("single mount", verdict, "as the tag says"),), (), {})

fenceline.scenario.pool.BuiltCluster = make
fenceline.scenario.pool.make_clock = lambda *_: SimulatedClock()
fenceline.scenario.run.judge = fenceline.scenario.ending.judge = judge
fenceline.scenario.ending.configuration_digests = lambda cluster: {}
fenceline.scenario.parallel.usable_cores = lambda: 8
fenceline.scenario.parallel.usable_memory = lambda: 2**36
fenceline.report.timeline._can_write_text = lambda: False
"""
OWN_INVARIANT = """
from fenceline.extend import invariant

@invariant("own", order=900, violated_when="never")
def own(history):
    "Nothing is checked."
"""
COUNTING_STEP = """
from pytest_bdd import when

SEEN = []

@when("it counts")
def count():
    SEEN.append(1)
    assert len(SEEN) < 2
"""
FIRST = """
Feature: first
  Scenario: a
    Given the topology "web-iscsi" is up and "web" is answering
  @red
  Scenario: b
    Given the topology "ledger-nfs" is up and "ledger" is answering
"""
SECOND = """
Feature: second
  Scenario: c
    Given the topology "web-iscsi" is up and "web" is answering
"""


def builders(folder: Path) -> list[str]:
    return (folder / "builders").read_text().split()


@pytest.mark.parametrize(
    ("is_simulated", "cores", "memory", "expected"),
    [
        (False, 2, 64 * GIB, 1),
        (False, 7, 64 * GIB, 1),
        (False, 8, 64 * GIB, 2),
        (False, 64, 64 * GIB, 8),
        (True, 2, 64 * GIB, 2),
        (True, 2, 2 * GIB, 1),
    ],
)
def test_the_workers_fit_the_cores_the_memory_and_the_work(is_simulated, cores, memory, expected):
    assert fitting_workers([load_topology("web-iscsi")] * 8, is_simulated, cores, memory) == expected


def test_the_largest_cluster_decides():
    topologies = [load_topology("web-iscsi"), load_topology("web-16")]
    assert fitting_workers(topologies, False, 16, 64 * GIB) == 1


def test_each_cluster_gets_a_worker(tmp_path):
    result = session(tmp_path, FIRST, SECOND, conftest=CONFTEST)
    assert result.code == 1 and "1 failed, 2 passed" in result.output, result.output
    assert "2 clusters at a time" in result.output and result.output.count("fenceline: driver uml") == 1
    first, second = builders(tmp_path)  # a and c share one, although they are in two files
    assert first != second


@pytest.mark.parametrize(
    ("options", "code"),
    [
        (("-n", "0"), ""),
        (("--maxfail=2",), ""),
        ((), "def pytest_sessionfinish(): pass"),
        ((), "import pytest\n@pytest.fixture(scope='session', autouse=True)\ndef shared(): pass"),
        (
            (),
            OWN_INVARIANT,
        ),
    ],
    ids=["chosen", "maxfail", "hook", "fixture", "invariant"],
)
def test_a_session_that_may_depend_on_one_process_stays_in_it(tmp_path, options, code):
    result = session(tmp_path, FIRST, SECOND, options=options, conftest=CONFTEST + code)
    assert "1 failed, 2 passed" in result.output, result.output
    first, second = builders(tmp_path)
    assert first == second


def test_steps_that_share_a_variable_stay_in_one_process(tmp_path):
    features = (text.replace("@red", "") + "    When it counts\n" for text in (FIRST, SECOND))
    assert "1 failed, 2 passed" in session(tmp_path, *features, conftest=CONFTEST + COUNTING_STEP).output


def test_the_death_of_a_worker_fails_one_scenario_and_the_others_run(tmp_path, monkeypatch):
    monkeypatch.setenv("DIE_AT", "web-iscsi")
    result = session(tmp_path, FIRST.replace("@red", ""), SECOND, conftest=CONFTEST)
    assert result.code == 1 and "1 failed, 2 passed" in result.output, result.output
    assert "Failures that this table does not show: 1" in result.output
