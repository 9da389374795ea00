"""The violations of a run are reduced to kinds and suspects. An accepted one must not absorb a different one."""

from __future__ import annotations

from datetime import date
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline.chaos.episode import outcome_of
from fenceline.chaos.findings.baseline import Baseline, Entry, Pattern
from fenceline.chaos.findings.finding import Violation, cause_text, group_findings
from fenceline.chaos.findings.violations import violations_of
from fenceline.chaos.outcome import checked_outcome, outcome_to_json
from fenceline.core.clock import SECOND
from fenceline.model.event import Event
from fenceline.model.load import load_topology
from fenceline.model.verdict import CheckResult, Judgement, Problem, Verdict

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
    def violations(self) -> tuple[Violation, ...]:
        return violations_of(Judgement(Verdict.FAIL, tuple(self.results)), self.events, TOPOLOGY)


def is_absorbed(run: Run, accepted: Run) -> bool:
    """Return whether a baseline with all findings of ``accepted`` accepts all findings of ``run``."""
    entries = tuple(
        (
            1,
            Entry(
                reason="known",
                topologies=["t"],
                causes=[cause_text(item.suspects)],
                violations={item.invariant: [{name: getattr(item, name) for name in Pattern.model_fields}]},
            ),
        )
        for item in accepted.violations
    )
    assert entries and run.violations
    return all(map(Baseline(Path("b"), date.min, entries).accepts, group_findings("t", run.violations)))


def cut(at_s: float = 10, until_s: float = 199, active: str = A, **changes) -> Run:
    return Run(active).fault("network-cut", at_s, until_s, **{"node": active, "networks": ["storage"], **changes})


SAME_CAUSE = {
    "other times": cut(70).outage(70.3),
    "the last good reply precedes the fault": cut(70).outage(69.9),
    "the nodes have swapped roles": cut(active=B).outage(10),
    "just healed": cut(10, 12).outage(15),
    "an unrelated fault is active": cut().fault("clock-step", 5, node=B, seconds=30).outage(10),
    "an unrelated fault comes later": cut().fault("dns-gone", 20, node=B).outage(10),
    "an unrelated fault is over": cut(60).fault("stun", 5, 7, node=A, seconds=2).outage(60),
}
OTHER_CAUSE = {
    "another fault": Run().fault("hang", 10, node=A).outage(10),
    "no fault": Run().outage(10),
    "the standby": cut(node=B).outage(10),
    "the same node, which is now the standby": cut().serves(5, B).outage(10),
    "the storage host": cut(node="san-01").outage(10),
    "another network": cut(networks=["heartbeat"]).outage(10),
    "long healed": cut(10, 12).outage(60),
    "long healed, and another fault is active": cut(10, 12).fault("hang", 60, node=A).outage(60),
    "injected during another fault's outage": cut(20).fault("hang", 10, node=A).outage(10),
    "injected during an outage without a fault": cut(20).outage(10),
    "injected after the outage": cut(100).outage(10),
    "refused": cut(stages=["unconfirmed"]).outage(10),
    "without effect": cut(stages=["injected", "unconfirmed"]).outage(10),
    "another kind": cut().outage(10, "never-returned"),
    "another service": cut().outage(10, service="shop"),
    "the same kind from another invariant": cut().fails("failback", 10, 40, kind="over-budget", service="web"),
    "a double mount too": cut().outage(10).double_mount(20),
    "a second outage from another fault": cut(10, 50).fault("hang", 100, node=A).outage(10).outage(100),
    "a second kind": cut().outage(10).outage(60, "unexplained"),
}


@pytest.mark.parametrize("name", SAME_CAUSE)
def test_the_same_cause_is_accepted(name):
    assert is_absorbed(SAME_CAUSE[name], cut().outage(10))


@pytest.mark.parametrize("name", OTHER_CAUSE)
def test_another_cause_or_kind_is_reported_and_can_be_accepted(name):
    assert not is_absorbed(OTHER_CAUSE[name], cut().outage(10))
    assert is_absorbed(OTHER_CAUSE[name], OTHER_CAUSE[name])


def test_a_fault_that_prolongs_an_outage_is_part_of_the_cause():
    """Otherwise the entry would accept every slow failover after a power cut."""
    prolonged = Run().fault("power-off", 10, node=A).fault("agent-fails", 12, node=B, action="start").outage(10)
    assert prolonged.violations[0].suspects == ("power-off node=active", "later agent-fails action=start node=standby")
    assert not is_absorbed(Run().fault("power-off", 10, node=A).outage(10), prolonged)


def test_a_fault_just_after_a_safety_violation_or_a_fencing_is_no_suspect():
    run = cut(20.05).fault("hang", 10, node=A).double_mount(20).fenced(B, 20)
    assert [violation.suspects for violation in run.violations] == [("hang node=active",)] * 2


def test_an_outage_after_a_safety_violation_belongs_to_its_cause():
    aftermath = cut(10, 30).double_mount(20).fault("hang", 60, node=A).outage(60)
    assert aftermath.violations[1].suspects == aftermath.violations[0].suspects
    assert not is_absorbed(cut(10, 30).double_mount(20).outage(60, "never-returned"), aftermath)
    assert not is_absorbed(aftermath, cut().double_mount(20))
    assert not is_absorbed(cut().outage(10).double_mount(20), aftermath)


def test_a_second_double_mount_has_the_faults_of_its_own_time():
    run = cut(10, 30).fault("hang", 75, node=A).double_mount(20).double_mount(80)
    assert [violation.suspects for violation in run.violations] == [
        ("network-cut networks=storage node=active",),
        ("hang node=active",),
    ]


@pytest.mark.parametrize(
    ("run", "sizes"),
    [
        (cut().outage(10).fenced(B, 70).double_mount(90), [3]),
        (cut(10, 30).double_mount(20).fault("hang", 60, node=A).outage(60), [2]),
        (Run().outage(10).fenced(A, 20), [2]),
        (cut(10, 30).outage(10).fault("hang", 100, node=A).outage(100).fenced(B, 110), [1, 2]),
    ],
    ids=["one fault", "after a safety violation", "overlapping", "two incidents"],
)
def test_a_finding_is_one_incident_with_its_consequences(run, sizes):
    assert [len(finding.violations) for finding in group_findings("t", run.violations)] == sizes


def test_the_role_of_the_victim_matters_and_its_name_does_not():
    assert is_absorbed(cut(active=B).fenced(B, 20), cut().fenced(A, 20))
    assert not is_absorbed(cut().fenced(B, 20), cut().fenced(A, 20))


def test_a_failed_recovery_is_attributed_to_the_healed_faults():
    accepted = cut(10, 60).fails("recovery", 150)
    assert accepted.violations[0].suspects == ("earlier network-cut networks=storage node=active",)
    assert not is_absorbed(Run().fault("hang", 10, 60, node=A).fails("recovery", 150), accepted)


def test_a_violation_without_faults_does_not_absorb_one_with_faults():
    assert not is_absorbed(cut().outage(10), Run().outage(10))
    assert not is_absorbed(cut(10, 12).outage(60), Run().outage(60))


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
    assert Run().fault(name, 10, **params).outage(10).violations[0].suspects == (suspect,)


def test_the_outcome_has_every_violation_and_a_failure_of_the_harness(tmp_path):
    run = cut().double_mount(20).outage(30)
    results = (*run.results, CheckResult("evidence", Verdict.BROKEN, "an observer died"))
    log = SimpleNamespace(events=lambda: run.events)
    context = SimpleNamespace(run=SimpleNamespace(log=log, topology=TOPOLOGY, folder=tmp_path))
    outcome = checked_outcome(outcome_to_json(outcome_of(Judgement(Verdict.FAIL, results), context)), tmp_path)
    assert [violation.invariant for violation in outcome.violations] == [MOUNT, LIVENESS]
    assert outcome.failed and outcome.is_broken and outcome.harness_error == "evidence: an observer died"
