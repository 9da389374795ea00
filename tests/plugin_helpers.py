"""What test_plugin.py shares with other tests."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import textwrap
from dataclasses import dataclass
from pathlib import Path

CHECKOUT = Path(__file__).resolve().parents[1]


CONFTEST = """
import json, pathlib, pytest
from pytest_bdd import given, then, when, parsers
import fenceline.report.timeline, fenceline.scenario.ending, fenceline.scenario.pool, fenceline.scenario.run
from fenceline.core.errors import ClusterError, FaultError, HostError
from fenceline.model.verdict import CheckResult, Judgement, Incident, Verdict
from tests.clocks import SimulatedClock
from tests.fakes import FakeCluster

from fenceline.judge.verdict import judge as real_judge

HERE = pathlib.Path(__file__).parent
MADE = []

def make(topology, log, consoles, options, progress):
    consoles.mkdir(parents=True, exist_ok=True)
    MADE.append(FakeCluster(topology, log, consoles, options, progress))
    return MADE[-1]

def judge(events, topology):
    events = list(events)
    tags = events[0].data["tags"]
    real = real_judge(events, topology)
    if "verdict-own" in tags:
        return real
    verdict = next((Verdict(tag[8:]) for tag in tags if tag.startswith("verdict-")), Verdict.PASS)
    if any(event.kind == "broken" for event in events):
        verdict = Verdict.BROKEN
    figures = {} if "bare" in tags else real.figures
    end_ns = None if "forever" in tags else 10**9
    incident = Incident("web", 0, end_ns, 1.0 * len(topology.nodes), 0.1, expected_s=2.0 * ("expected" in tags))
    incidents = (incident,) if "away" in tags else ()
    return Judgement(verdict, (CheckResult("single mount", verdict, "as the tag says"),), incidents, figures)

fenceline.scenario.pool.BuiltCluster = make
fenceline.scenario.pool.make_clock = lambda *_: SimulatedClock()
fenceline.scenario.run.judge = fenceline.scenario.ending.judge = judge
fenceline.scenario.ending.configuration_digests = lambda cluster: {}
fenceline.report.timeline._can_write_text = lambda: False  # no PNG, which takes longer than all the rest

@pytest.fixture
def bad_fixture():
    raise HostError("the fixture has no disk")

@given("a fixture that fails")
def needs_it(bad_fixture): pass

@given("a cluster that does not come up")
def no_cluster(fenceline_context, monkeypatch):
    def up(self): raise ClusterError("it never formed")
    monkeypatch.setattr(FakeCluster, "up", up)
    fenceline_context.bring_up("web-iscsi-3", "webservice")

@when(parsers.parse("a step raises {kind}"))
def step_raises(fenceline_context, kind):
    raise {"AssertionError": AssertionError, "FaultError": FaultError, "ZeroDivisionError": ZeroDivisionError,
           "ClusterError": ClusterError}[kind]("as raised")

@when("it can't be healed")
def cant(fenceline_context): fenceline_context.cluster.stack.deaf = True

@when("the log can't be judged")
def unjudged(fenceline_context, monkeypatch):
    def fail(*_): raise RuntimeError("the judge has a bug")
    monkeypatch.setattr(fenceline.scenario.run, "judge", fail)

@when("it takes long")
def long(fenceline_context):
    import time
    cluster, down = fenceline_context.cluster, fenceline_context.cluster.down
    cluster.down = lambda: (time.sleep(0.5), down(), (HERE / "down").touch())
    (HERE / "waiting").touch()
    time.sleep(1000)

@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item, call):
    report = yield
    error = call.excinfo.value if call.excinfo else None
    clusters = [cluster.calls for cluster in MADE]
    line = {"test": item.name, "when": call.when, "outcome": report.outcome,
            "kind": type(error).__name__ if error else None, "assertion": isinstance(error, AssertionError),
            "text": str(error) if error else "", "clusters": clusters,
            "sections": [text for name, text in report.sections if "fenceline" in name]}
    with (HERE / "reports.jsonl").open("a") as file:
        file.write(json.dumps(line) + "\\n")
    return report
"""


@dataclass
class Session:
    """The results of a pytest session."""

    code: int
    output: str
    folder: Path
    reports: list[dict]

    def phase(self, test: str, when: str = "call") -> dict:
        """The report of a phase of ``test``; there must be exactly one."""
        matching = [report for report in self.reports if report["test"] == f"test_{test}" and report["when"] == when]
        assert len(matching) == 1, self.output
        return matching[0]

    def events(self, slug: str) -> list[dict]:
        (folder,) = self.folder.glob(f"runs/*-{slug}")
        return [json.loads(line) for line in (folder / "events.jsonl").read_text().splitlines()]


def session(folder: Path, *features: str, options: tuple[str, ...] = (), conftest: str = CONFTEST) -> Session:
    """Runs ``features`` in ``folder``."""
    (folder / "conftest.py").write_text(conftest)
    for number, feature in enumerate(features):
        (folder / f"f{number}.feature").write_text(textwrap.dedent(feature))
    done = started(folder, options)
    try:
        output, _ = done.communicate(timeout=600)
    finally:
        done.kill()
    return finished(folder, done.returncode, output)


def started(folder: Path, options: tuple[str, ...]) -> subprocess.Popen:
    """Start a separate pytest in ``folder``."""
    environment = {**os.environ, "PYTHONPATH": str(CHECKOUT), "FENCELINE_STATE": str(folder / "state")}
    environment.pop("PYTEST_ADDOPTS", None)
    return subprocess.Popen(
        [
            sys.executable,
            "-m",
            "pytest",
            "--rootdir",
            str(folder),
            "-p",
            "no:cacheprovider",
            "--runs-dir",
            str(folder / "runs"),
            "--driver=uml",
            "-ra",
            *options,
            str(folder),
        ],
        cwd=folder,
        env=environment,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )


def finished(folder: Path, code: int, output: str) -> Session:
    """Return the results of the session in ``folder``."""
    path = folder / "reports.jsonl"
    reports = [json.loads(line) for line in path.read_text().splitlines()] if path.exists() else []
    return Session(code, output, folder, reports)
