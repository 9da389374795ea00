"""The measured RTO and RPO."""

from dataclasses import replace
from pathlib import Path

import pytest

from fenceline.model.event import FaultBegin
from fenceline.model.load import load_topology, load_with_overrides
from fenceline.model.verdict import CheckResult, Incident, Judgement, Verdict
from fenceline.signoff.assessment import Assessment, Outcome, Result
from fenceline.signoff.evidence import DataLoss, Evidence
from fenceline.signoff.objectives import objectives
from tests.signoff.helpers import subject_of

INCIDENT = Incident("ledger", 0, 1, 12.0, 0.05)
PASS, FAIL = Verdict.PASS, Verdict.FAIL


def measured(root, verdict, incident=INCIDENT, loss=None, violated=(), topology=None):
    topology = topology or load_with_overrides("ledger-drbd", [], {"services": {"ledger": {"failover_budget": 30}}}, "")
    results = tuple(CheckResult(name, FAIL, "") for name in violated)
    judgement, fault = Judgement(verdict, results, (incident,)), FaultBegin(id="1", fault="hang")
    losses = dict.fromkeys(topology.services, loss) if loss else {}
    run = Evidence(Path("run"), {}, judgement, topology, faults=(fault,), data_loss=losses)
    subject = subject_of(root, "Hang", name=topology.name)
    rows = objectives(Assessment(subject, [Outcome(subject.scenarios[0], Result.PASSED, "", [run])]))
    return [(row.measured, row.status) for row in rows]


@pytest.mark.parametrize(
    ("verdict", "changes", "text", "status"),
    [
        (PASS, {}, "12.00 ± 0.05 s", "met"),
        (FAIL, {}, "12.00 ± 0.05 s", "met"),
        (FAIL, {"seconds": 31.0}, "31.00 ± 0.05 s", "missed"),
        (FAIL, {"seconds": 31.0, "end_ns": None}, "at least 31.00 s (the service did not return)", "missed"),
        (FAIL, {"end_ns": None}, "at least 12.00 s (the service did not return)", "not decided"),
        (FAIL, {"uncharged_s": 20.0}, "at least 12.00 s (up to 20.0 s more on real CPUs)", "not decided"),
        (Verdict.UNKNOWN, {}, "12.00 ± 0.05 s", "not decided"),
        (Verdict.INVALID, {}, "no fault was tested", "not measured"),
        (PASS, {"time_scale": 4.0}, "12.00 ± 0.05 s at time scale 4", "met"),
        (PASS, {"seconds": 80.0, "expected_s": 62.0}, "18.00 ± 0.05 s, besides 62 s that were expected", "met"),
    ],
)
def test_the_recovery_time(root, verdict, changes, text, status):
    rto, _ = measured(root, verdict, replace(INCIDENT, **changes))
    assert rto[0].startswith(text) and rto[1] == status


@pytest.mark.parametrize(
    ("loss", "violated", "expected"),
    [
        (None, (), ("no writes were read back", "not measured")),
        (DataLoss(0, 0, 0), (), ("no writes were read back", "not measured")),
        (DataLoss(1200, 0, 0), (), ("0 of 1,200 writes lost", "met")),
        (DataLoss(90, 3, 0.4), ("durability",), ("3 of 90 writes lost, over at least 0.40 s", "missed")),
        (DataLoss(90, 1, 0), (), ("1 of 90 writes lost, over at least 0.00 s", "missed, as its replication allows")),
    ],
)
def test_the_recovery_point(root, loss, violated, expected):
    assert measured(root, FAIL if violated else PASS, loss=loss, violated=violated)[1] == expected


def test_a_service_without_writes_has_no_recovery_point(root):
    assert measured(root, PASS, topology=load_topology("web-iscsi"))[1] == ("no client writes to it", "not measured")


def test_a_default_budget_is_not_presented_as_the_users_objective(root):
    assert subject_of(root, "Hang", name="web-iscsi").states_budget("web")
    path = root / "topologies/web-iscsi.yaml"
    path.write_text("".join(line for line in path.read_text().splitlines(True) if "failover_budget" not in line))
    assert not subject_of(root, "Hang", name="web-iscsi").states_budget("web")
