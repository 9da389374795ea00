"""Tests of the invariant "single leader"."""

from __future__ import annotations

import pytest

from fenceline.core.clock import SECOND
from fenceline.judge import History
from fenceline.judge.exemptions.recovery_point import within_rpo
from fenceline.judge.settling import Until, waits
from fenceline.judge.timeline.outages import service_outages
from fenceline.model.event import Append
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import Log, green, ns
from tests.provision.declared import etcd_topology


def leads(log, t, node, present=True):
    return log.add(t, "guest", node, "leader", 0.2, present=present)


def started():
    log = Log(etcd_topology())
    for node in log.topology.nodes:
        log.power(0, node, "on", baseline=True)
    return log.ready(2)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("never changed", lambda log: log, Verdict.PASS),
        ("after a power cut", lambda log: leads(log.off(10, "e1"), 12, "e2"), Verdict.PASS),
        ("steps down in time", lambda log: leads(leads(log, 10, "e2"), 12, "e1", False), Verdict.PASS),
        ("steps down late", lambda log: leads(leads(log, 10, "e2"), 20, "e1", False), Verdict.FAIL),
        ("never steps down", lambda log: leads(log, 10, "e2"), Verdict.FAIL),
        ("a paused node leads nobody", lambda log: leads(log.power(9, "e1", "paused"), 12, "e2"), Verdict.PASS),
        (
            "resumed as the leader",
            lambda log: leads(log.power(9, "e1", "paused"), 12, "e2").power(20, "e1", "resumed"),
            Verdict.FAIL,
        ),
    ],
)
def test_a_former_leader_must_step_down(case, build, verdict):
    result = build(leads(started(), 1, "e1")).end(60).check("single leader")
    assert result.verdict is verdict, result.reason


def test_the_run_waits_until_a_former_leader_had_to_step_down():
    log = leads(leads(started(), 1, "e1"), 10, "e2").ticks(10, 12, "e1")

    def deadlines() -> dict[str, int]:
        awaited = waits(History(log.events, log.topology), 12 * SECOND, Until.END)
        return {wait.description: wait.due_ns for wait in awaited}

    assert deadlines()["the former leader e1 to step down"] > 15 * SECOND
    leads(log, 12, "e1", False)
    assert "the former leader e1 to step down" not in deadlines()


@pytest.mark.parametrize(
    ("impact", "healed", "verdict"),
    [
        (Impact(), None, Verdict.UNKNOWN),
        (Impact(disturbed=frozenset({"store"})), None, Verdict.PASS),
        (Impact(disturbed=frozenset({"store"})), 20, Verdict.UNKNOWN),
    ],
)
def test_a_command_that_times_out_says_nothing_except_while_the_process_is_stalled(impact, healed, verdict):
    log = leads(started(), 1, "e1").add(9, "guest", "e1", "leader", 3.5, present=False, timed_out=True)
    log.fault(6, "service-hang", "e1", impact=impact, healed=healed)
    assert leads(log, 10, "e2").end(60).check("single leader").verdict is verdict


def test_a_command_that_never_succeeds_proves_nothing():
    assert started().end(60).check("single leader").verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("log", "check"), [(green(), "single leader"), (started().end(60), "no service without quorum")]
)
def test_a_check_that_does_not_fit_the_stack_is_not_applicable(log, check):
    assert log.check(check).verdict is Verdict.NOT_APPLICABLE


@pytest.mark.parametrize(("quorum_s", "verdict"), [(9.9, Verdict.PASS), (11, Verdict.PASS), (14, Verdict.FAIL)])
def test_a_member_is_elected_only_with_quorum_as_far_as_polling_shows(quorum_s, verdict):
    patroni = load_topology("pgsql-patroni")
    log = Log(patroni.model_copy(update={"stack": patroni.stack.model_copy(update={"provisioned": True})}))
    log.power(0, "db-01", "on", baseline=True).ready(1).quorum(3, "db-01", False, late=2)
    leads(log, 10, "db-01").quorum(quorum_s, "db-01", True, "db-01", "db-02", late=2)
    assert log.end(60).check("no service without quorum").verdict is verdict


def test_an_outage_ends_at_the_new_leader_although_its_report_comes_later():
    log = leads(leads(started(), 1, "e1").power(10, "e1", "paused"), 14.4, "e2")
    for step in range(20, 300):
        log.add(step / 10, "client", None, "reply", service="store", ok=not 100 <= step < 140, sent_ns=ns(step / 10))
    (outage,) = service_outages(History(log.end(30).events, log.topology), "store")
    assert (outage.owner_before, outage.owner_after) == ("e1", "e2")


@pytest.mark.parametrize(("sender", "is_exempt"), [("e1", True), ("e3", False)])
def test_the_rpo_covers_only_what_a_leader_acknowledged(sender, is_exempt):
    log = leads(leads(started(), 1, "e1").off(10, "e1"), 12, "e2")
    for number, (t, node) in enumerate([(9, sender), (13, "e2")]):
        data = {"service": "store", "id": number, "ok": True, "sent_ns": ns(t), "sender": node}
        log.add(t + 0.01, "client", node, "append", **data)
    history = History(log.end(30).events, log.topology)
    writes = list(history.of(Append))
    assert bool(within_rpo(history, "store", 30, writes[:1], writes)[0]) is is_exempt
