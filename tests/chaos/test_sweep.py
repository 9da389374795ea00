"""Sweeps: where the second fault is injected, which schedules run, and what is reported."""

from __future__ import annotations

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import dump_schedule, parse_schedule
from fenceline.chaos.sweep import (
    EACH,
    Point,
    Sweep,
    SweepError,
    SweepPlan,
    cases_of,
    coverage,
    features_of,
    points,
    second_action,
    variants,
)
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.cli import main
from fenceline.cli.commands.sweep import _keep_for_resuming
from fenceline.core.errors import FaultError
from fenceline.model.event import Event
from fenceline.model.load import dump_topology, load_topology
from fenceline.model.verdict import Verdict
from fenceline.scenario.injection_points import sample_evenly
from tests.clocks import eventually

S = 10**9
BASE = parse_schedule(
    {
        "topology": "web-iscsi",
        "driver": "virtual",
        "length": "30s",
        "actions": [
            {"fault": "network-cut", "with": {"node": "rs-01", "networks": "heartbeat"}, "at": "5s", "for": "10s"}
        ],
    },
    "test",
)
PLAN = SweepPlan(BASE, "power-off", {"node": EACH})


def base_events():
    """Return the events of a base run whose schedule begins at 10 s."""

    def at(seconds, kind, node=None, **data):
        return Event(round(seconds * S), "x", node, kind, data)

    return [
        at(1, "agent.start", "rs-01"),
        at(10, "chaos"),
        at(12, "quorum", "rs-02", quorate=True),
        at(15, "fault.injected", id="1"),
        at(15, "reply", None, ok=True, sent_ns=0),
        at(16.5, "quorum", "rs-02", quorate=True),
        at(17, "bmc.request", "rs-01", action="off"),
        at(17.2, "power.off", "rs-01", why="fence"),
        at(18, "write", "rs-02"),
        at(18.1, "write", "rs-02"),
        at(18.2, "mount", "rs-02", mountpoint="/srv/www", mounted=True),
        at(18.2, "address", "rs-02", ip="10.0.0.1", present=True),
        at(18.3, "write", "rs-02"),
        at(40, "chaos.end"),
        at(41, "power.on", "rs-01"),
    ]


def test_there_is_one_point_per_distinct_event_time():
    assert [(point.number, point.description) for point in points(base_events(), None, None)] == [
        (4, "fault.injected"),
        (6, "quorum rs-02"),
        (7, "bmc.request rs-01"),
        (8, "power.off rs-01"),
        (9, "write rs-02"),
        (11, "mount rs-02"),
        (13, "write rs-02"),
    ]


def test_points_are_limited_to_the_span_between_two_moments():
    all_points = points(base_events(), "fencing starts", "node rs-02 has mounted")
    assert [point.at_s for point in all_points] == pytest.approx([7, 7.2, 8, 8.2])


def test_missing_and_unknown_moments_are_errors():
    with pytest.raises(SweepError, match="'node rs-01 has mounted' did not occur in the base run"):
        points(base_events(), None, "node rs-01 has mounted")
    with pytest.raises(FaultError, match="is not an event that a step can wait for"):
        points(base_events(), "tea time", None)
    with pytest.raises(SweepError, match="its cluster did not come up"):
        points(base_events()[:1], None, None)


def test_a_sample_is_spread_evenly():
    assert sample_evenly(range(11), 0) == list(range(11))
    assert (
        sample_evenly(range(11), 3) == [0, 5, 10]
        and sample_evenly(range(11), 1) == [0]
        and sample_evenly(range(2), 5) == [0, 1]
    )


def test_each_expands_to_every_cluster_node():
    topology = load_topology("web-iscsi")
    assert variants(PLAN, topology) == [{"node": "rs-01"}, {"node": "rs-02"}]
    assert variants(replace(PLAN, parameters={"node": "the standby"}), topology) == [{"node": "the standby"}]


def test_the_key_depends_on_the_sweep_but_not_on_its_time_limit():
    assert replace(PLAN, time=9.0, episodes=7).key == PLAN.key
    assert (
        len(
            {
                PLAN.key,
                replace(PLAN, second_fault="stun").key,
                replace(PLAN, max_runs=3).key,
                replace(PLAN, base=BASE.model_copy(update={"seed": 5})).key,
            }
        )
        == 4
    )


@pytest.fixture
def base(tmp_path):
    """Write the folder of a base run, and return its outcome."""
    (tmp_path / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in base_events()))
    (tmp_path / "topology.yaml").write_text(dump_topology(load_topology("web-iscsi")))
    return Outcome(Verdict.PASS, "kept", folder=str(tmp_path))


def test_the_cases_of_a_base_run(base):
    topology = load_topology("web-iscsi")
    all_points, cases = cases_of(replace(PLAN, max_runs=5), base, topology)
    assert len(all_points) == 7 and [(point.number, node["node"]) for point, node in cases] == [
        (4, "rs-01"),
        (4, "rs-02"),
        (13, "rs-01"),
        (13, "rs-02"),
    ]
    action = second_action(PLAN, *cases[0])
    assert action.at == 5.000001 and action.parameters == {"node": "rs-01"}
    log = Path(base.folder) / "events.jsonl"
    log.write_text("".join(event.to_json() + "\n" for event in base_events() if event.kind.startswith("chaos")))
    with pytest.raises(SweepError, match="no point for a second fault"):
        cases_of(PLAN, base, topology)


def test_a_violation_becomes_a_feature_that_names_its_point(base):
    cases = [(Point(7, 7.0, "bmc.request rs-01"), {"node": "rs-02"})]
    failure = Outcome(Verdict.FAIL, "twice", ("single mount",), str(Path(base.folder) / "none"))
    ((number, text),) = features_of(PLAN, cases, {0: base, 1: failure}, load_topology("web-iscsi"), Path(base.folder))
    assert number == 1 and "at 7.000000000 s, just after bmc.request rs-01" in text
    assert "--until 'event 7'" in text and "Scenario: network-cut and power-off: single mount is violated" in text
    assert list(features_of(PLAN, cases, {0: base, 1: base}, load_topology("web-iscsi"), Path(base.folder))) == []


def test_coverage_reports_the_untested_points():
    all_points = [Point(1, 1.0, "a"), Point(2, 2.0, "b"), Point(3, 4.5, "c"), Point(4, 5.0, "d")]
    cases = [(all_points[0], {}), (all_points[1], {}), (all_points[3], {})]
    passed = Outcome(Verdict.PASS, "")
    assert coverage(all_points, cases, {0: passed, 1: passed, 2: passed}) == (
        "2 of 4 points tested (2 of 3 runs), from 1.000 s to 5.000 s; the longest untested gap is 3.000 s"
    )


@pytest.mark.integration
def test_the_base_runs_first_and_finished_runs_are_not_repeated(tmp_path):
    (tmp_path / "script.json").write_text("{}")

    def sweep(cases):
        plan = replace(PLAN, episodes=1 + len(cases))
        workers = WorkerPool((sys.executable, "-m", "tests.chaos.fakeworker", str(tmp_path / "script.json")), 1)
        store = CampaignStore(tmp_path, plan)
        campaign = Sweep(tmp_path, plan, store, workers, lambda *_: None, cases=cases, origin="fenceline chaos sweep")
        outcomes = campaign.run()
        schedules = [parse_schedule(yaml.safe_load(entry.schedule), "test") for entry in store.episodes()]
        store.close()
        return outcomes, schedules

    outcomes, schedules = sweep([])
    assert len(outcomes) == 1 and schedules == [BASE]
    assert (Path(outcomes[0].folder) / "events.jsonl").exists()  # the points come from this file
    outcomes, schedules = sweep([(Point(4, 5.0, "x"), {"node": "rs-02"})])
    assert len(outcomes) == 2 and [action.fault for action in schedules[1].actions] == ["network-cut", "power-off"]
    assert (tmp_path / "script.episodes").read_text().split()[::3] == ["0", "1"]


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--fault", "power-offf", "node=rs-01"], "power-off"),
        (["--fault", "power-off", "nod=each"], "nod=each"),
        (["--fault", "power-off"], "power-off needs node"),
        (["--fault", "power-off", "node=rs-07"], "no node 'rs-07' in web-iscsi"),
        (
            ["--fault", "power-off", "node=each", "--to", "tea time"],
            "'tea time' is not an event that a step can wait for",
        ),
    ],
)
def test_usage_errors_are_reported_before_anything_runs(tmp_path, capsys, monkeypatch, arguments, message):
    monkeypatch.setattr("fenceline.chaos.sweep.Sweep.run", lambda self: pytest.fail("the sweep ran"))
    path = tmp_path / "base.yaml"
    path.write_text(dump_schedule(BASE))
    assert main(["chaos", "sweep", str(path), *arguments, "-o", str(tmp_path / "out")]) == 2
    assert message in capsys.readouterr().err


@pytest.mark.integration
def test_an_interrupt_during_the_first_run_leaves_nothing(tmp_path, capsys, monkeypatch):
    def interrupted(workers, within):
        eventually((tmp_path / "script.episodes").exists, "the base run to start")
        (tmp_path / "out" / "episodes" / "00000" / "consoles").mkdir(parents=True)
        raise KeyboardInterrupt

    monkeypatch.setattr(WorkerPool, "next_message", interrupted)
    monkeypatch.setattr("fenceline.cli.commands.sweep.interrupt_on_termination", lambda: None)
    monkeypatch.setattr(
        "fenceline.chaos.workers.process.worker_command",
        lambda *_: (sys.executable, "-m", "tests.chaos.fakeworker", str(tmp_path / "script.json")),
    )
    (tmp_path / "script.json").write_text('{"0": "hang"}')
    (tmp_path / "base.yaml").write_text(dump_schedule(BASE))
    assert (
        main(["chaos", "sweep", str(tmp_path / "base.yaml"), "--fault", "hang", "node=each", "-o", f"{tmp_path}/out"])
        == 130
    )
    assert capsys.readouterr().err.splitlines()[1:] == ["interrupted before the first run finished: nothing is kept"]
    assert not (tmp_path / "out").exists()


def test_a_later_interrupt_shows_how_to_resume(tmp_path, capsys):
    store = CampaignStore(tmp_path, PLAN)
    store.begin(0, dump_schedule(BASE), "now")
    store.end(0, Outcome(Verdict.PASS, "a"), 1.0)
    assert (
        _keep_for_resuming(tmp_path, store)
        and f"resume with the same command and --output {tmp_path}" in capsys.readouterr().err
    )


@pytest.mark.integration
def test_a_worker_interrupted_during_startup_exits_silently():
    code = (
        "import sys, fenceline.chaos.local_runner as module\n"
        "def episode_runner(*_, **__): raise KeyboardInterrupt\n"
        "module.episode_runner = episode_runner\n"
        "from fenceline.chaos.workers.process import main\n"
        "sys.exit(main(['virtual', 'history']))"
    )
    job = '{"number": 0, "schedule": "topology: web-iscsi", "folder": "unused", "origin": "a test"}'
    done = subprocess.run([sys.executable, "-c", code], input=job, capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (130, "")
