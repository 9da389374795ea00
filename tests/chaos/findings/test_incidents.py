"""The violations of a run are divided into incidents, each with its cause."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.chaos.episode import outcome_of
from fenceline.chaos.findings.finding import Finding
from fenceline.chaos.findings.incidents import findings_of
from fenceline.chaos.outcome import checked_outcome, outcome_to_json
from fenceline.core.clock import SECOND
from fenceline.diagnosis.run_record import RunRecord
from fenceline.judge.timeline.history import History
from fenceline.model.event import Event
from fenceline.model.load import load_topology
from fenceline.model.verdict import CheckResult, Judgement, Problem, Verdict
from tests.corpus import causes

A, B = "rs-01", "rs-02"
LIVENESS, FENCED, MOUNT = "failover budget", "fenced only for cause", "single mount"
TOPOLOGY = load_topology("web-iscsi")


class Run:
    """Builds the log and the judgement of a run of 200 s. Times are in seconds since the start of the log."""

    START_NS = 1000 * SECOND

    def __init__(self, active: str = A) -> None:
        self.events: list[Event] = []
        self.results: list[CheckResult] = []
        self.add(0, None, "scenario.begin").serves(1, active).add(200, None, "scenario.end")

    def add(self, at_s: float, node: str | None, kind: str, **data) -> Run:
        self.events.append(Event(self.START_NS + round(at_s * SECOND), "test", node, kind, data))
        return self

    def serves(self, at_s: float, node: str) -> Run:
        return self.add(at_s, node, "reply", service="web", ok=True, sent_ns=self.START_NS, sender=node)

    def fault(self, name: str, at_s: float, until_s: float = 199, stages=("injected", "confirmed"), **params) -> Run:
        number, targets = len(self.events), [params["node"]] if "node" in params else []
        self.add(at_s, None, "fault.begin", id=number, fault=name, targets=targets, params=params, impact={})
        for stage in stages:
            self.add(at_s, None, f"fault.{stage}", id=number)
        return self.add(until_s, None, "fault.healed", id=number)

    def fails(self, invariant: str, at_s: float, seconds: float = 0, **fields) -> Run:
        start_ns, message = self.START_NS + round(at_s * SECOND), "a guest said \x1b[2J\n"
        problem = Problem(start_ns, start_ns + round(seconds * SECOND), message, **fields)
        self.results.append(CheckResult(invariant, Verdict.FAIL, message, start_ns, problems=(problem,)))
        return self

    def outage(self, at_s: float, kind: str = "over-budget", service: str = "web") -> Run:
        return self.fails(LIVENESS, at_s, 40, kind=kind, service=service)

    def fenced(self, node: str, at_s: float) -> Run:
        return self.fails(FENCED, at_s, kind="fenced", nodes=(node,))

    def double_mount(self, at_s: float) -> Run:
        return self.fails(MOUNT, at_s, 10, kind="two-mounts", nodes=(A, B))

    @property
    def findings(self) -> tuple[Finding, ...]:
        history, judgement = History(self.events, TOPOLOGY), Judgement(Verdict.FAIL, tuple(self.results))
        return findings_of(RunRecord(Path("no such folder"), history, judgement, [], [], {}))


def cut(at_s: float = 10, until_s: float = 199, active: str = A, **changes) -> Run:
    return Run(active).fault("network-cut", at_s, until_s, **{"node": active, "networks": ["storage"], **changes})


@pytest.mark.parametrize(
    "run",
    [cut(70).outage(70.3), cut(70).outage(69.9), cut(active=B).outage(10), cut(10, 12).outage(15)],
    ids=["other times", "the last good reply precedes the fault", "swapped roles", "just healed"],
)
def test_a_symptom_after_the_same_faults_is_the_same_finding(run):
    assert [finding.key for finding in run.findings] == ["unexplained after network-cut networks=storage node=active"]


OTHER_FAULTS = {
    "another fault": Run().fault("hang", 10, node=A).outage(10),
    "no fault": Run().outage(10),
    "the standby": cut(node=B).outage(10),
    "the same node, which is now the standby": cut().serves(5, B).outage(10),
    "another network": cut(networks=["heartbeat"]).outage(10),
    "long healed, and another fault is active": cut(10, 12).fault("hang", 60, node=A).outage(60),
    "prolonged by a second fault": cut().fault("hang", 20, node=B).outage(10),
    "injected after the outage": cut(100).outage(10),
    "refused": cut(stages=["unconfirmed"]).outage(10),
}


@pytest.mark.parametrize("name", OTHER_FAULTS)
def test_a_symptom_after_other_faults_is_another_finding(name):
    assert OTHER_FAULTS[name].findings[0].key != cut().outage(10).findings[0].key


def test_a_fault_just_after_a_safety_violation_is_no_suspect():
    (finding,) = cut(20.05).fault("hang", 10, node=A).double_mount(20).findings
    assert finding.faults == ("hang node=active",)


@pytest.mark.parametrize(
    ("run", "invariants"),
    [
        (cut().outage(10).fenced(B, 70).double_mount(90), [[MOUNT, LIVENESS, FENCED]]),
        (cut(10, 30).double_mount(20).fault("hang", 60, node=A).outage(60), [[MOUNT, LIVENESS]]),
        (cut(10, 30).fault("hang", 75, node=A).double_mount(20).double_mount(80), [[MOUNT], [MOUNT]]),
        (Run().outage(10).fenced(A, 20), [[LIVENESS, FENCED]]),
        (
            cut(10, 30).outage(10).fault("hang", 100, node=A).outage(100).fenced(B, 110),
            [[LIVENESS], [LIVENESS, FENCED]],
        ),
    ],
    ids=["one fault", "after a safety violation", "two safety violations", "overlapping", "two incidents"],
)
def test_a_finding_is_one_incident_with_its_consequences(run, invariants):
    assert [[violation.invariant for violation in finding.violations] for finding in run.findings] == invariants


def test_a_finding_has_the_length_of_its_harm_and_no_control_characters():
    (finding,) = cut().outage(10).findings
    assert finding.violations[0].seconds == 40 and all(map(str.isprintable, finding.explanation))


@pytest.mark.parametrize(
    ("name", "params", "suspect"),
    [
        ("one-way", {"sender": B, "receiver": A}, "one-way receiver=active sender=standby"),
        ("partition", {"groups": ((B, "san-01"), (A,))}, "partition groups=active|standby,storage"),
        ("clock-step", {"node": A, "seconds": -30.0}, "clock-step node=active seconds=negative"),
        ("clock-step", {"node": A, "seconds": 30.0}, "clock-step node=active"),
        ("config-change", {"value": "a + b\n"}, "config-change value=a_+_b"),
    ],
)
def test_a_suspect_has_the_parameters_of_its_fault(name, params, suspect):
    assert Run().fault(name, 10, **params).outage(10).findings[0].faults == (suspect,)


def test_the_outcome_has_every_violation_and_a_failure_of_the_harness(tmp_path):
    run = cut().double_mount(20).outage(30)
    results = (*run.results, CheckResult("evidence", Verdict.BROKEN, "an observer died"))
    log = SimpleNamespace(events=lambda: run.events)
    context = SimpleNamespace(run=SimpleNamespace(log=log, topology=TOPOLOGY, folder=tmp_path), has_cluster=False)
    outcome = checked_outcome(outcome_to_json(outcome_of(Judgement(Verdict.FAIL, results), context)), tmp_path)
    assert [violation.invariant for violation in outcome.all_findings[0].violations] == [MOUNT, LIVENESS]
    assert outcome.failed and outcome.is_broken and outcome.harness_error == "evidence: an observer died"


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "cause", "setting"),
    [
        ("long-token", "member-detection", "stack.token=3s"),
        ("read-only-after-blip", "monitor-shallow:Filesystem", "services.ledger.group.0.monitor_depth=20"),
        ("long-deadtime", "member-detection", "stack.deadtime=5s"),
    ],
)
def test_a_real_run_has_its_cause_and_a_change_to_try(tmp_path, name, cause, setting):
    finding = findings_of(causes.load(name, tmp_path))[0]
    assert finding.key == cause and setting in finding.changes[0]


@pytest.mark.integration
def test_a_needless_fencing_explains_the_outage_that_seems_to_begin_before_it(tmp_path):
    (finding,) = findings_of(causes.load("strobing-clock", tmp_path))
    assert finding.key == "self-fencing after clock-strobe node=active"


@pytest.mark.integration
def test_lost_writes_are_put_down_to_the_fault_that_came_after_them(tmp_path):
    (finding,) = findings_of(causes.load("killed-before-flush", tmp_path))
    assert (finding.cause, finding.faults) == ("unflushed-writes", ("service-kill node=active service=mysql",))
