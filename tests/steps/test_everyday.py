"""The steps that name no node or no time, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.api.scenario import Scenario
from fenceline.core.errors import FaultError
from fenceline.judge import History
from fenceline.judge.expectations.decision import check_steps
from fenceline.model.event import Expectation, FaultBegin, FaultUnconfirmed, Recovery, events_of
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from fenceline.steps import assertions, everyday, failover, ownership
from tests.fakes import make_cluster, make_context
from tests.steps.colours import A, B, acted, green, keep, red


@pytest.fixture
def held(context, hold):
    """What the active node holds."""
    service = context.cluster.topology.services["web"]
    resources = f"address {service.vip.address}", f"mount {service.filesystem.mountpoint}"
    hold("rs-01", *resources)
    return resources


@pytest.fixture
def after_fault(context, reply):
    """The active node has answered, and a When step has followed."""
    reply("rs-01")
    context.clock.sleep(1)
    acted(context)
    context.clock.sleep(1)


def test_exactly_one_holder(context, held, hold):
    green(everyday.one_vip_owner, context)
    green(everyday.one_mount, context)
    hold("rs-02", *held)
    red(everyday.one_vip_owner, context, match="on rs-01 and rs-02")
    red(everyday.one_mount, context, "web", "1")
    for node in ("rs-01", "rs-02"):
        hold(node, *held, present=False)
    red(everyday.one_vip_owner, context, match="on no node")
    red(everyday.one_mount, context, match="on no node")


def test_several_services_are_also_refused_while_running(tmp_path):
    """A topology that the scenario provisions has no services at collection."""
    with make_cluster(load_topology("services-3"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        for step, argument in ((failover.downtime_at_most, "1"), (ownership.never_has_vip, "node node3")):
            with pytest.raises(FaultError, match="any of the services"):
                step(context, argument)


def test_keepalived_has_no_quorum_to_lose(tmp_path):
    with make_cluster(load_topology("lvs-keepalived"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        cluster.quorum[cluster.topology.cluster_nodes[1]] = {"quorate": False, "members": []}
        red(assertions.all_online, context, "1", match="not running, or is in a fault state")


def test_no_failover(context, after_fault, reply):
    with keep(context, reply, "rs-01"):
        green(everyday.no_failover, context)
        green(everyday.stays_on, context, "web", A)
        red(everyday.stays_on, context, "web", B)
        context.clock.soon(4, reply, "rs-02")
        red(everyday.no_failover, context, "web", "5", match="answered by rs-02")
        red(everyday.no_failover, context)
        red(everyday.stays_on, context, "web", A)


def test_not_fenced(context, after_fault, emit):
    emit("rs-01", "power.off", why="fence")
    green(everyday.not_fenced, context, B)
    red(everyday.not_fenced, context, A)


def test_quorum_that_has_come_back_was_not_kept(context, after_fault, emit):
    for node in ("rs-01", "rs-02"):
        emit(node, "quorum", 5, quorate=True, members=["rs-01", "rs-02"])
    emit("rs-01", "quorum", quorate=False, members=["rs-01"])
    green(everyday.keeps_quorum, context)
    red(everyday.keeps_quorum, context, A)
    emit("rs-02", "quorum", quorate=False, members=["rs-02"])
    red(everyday.keeps_quorum, context)


def test_failed_actions(context):
    green(everyday.no_failed_actions, context)
    context.cluster.stack.changes["failures"] = ("www_monitor_5000 on rs-01",)
    red(everyday.no_failed_actions, context, match="www_monitor_5000")


def test_health(context):
    green(everyday.is_healthy, context)
    context.cluster.machines["rs-02"].power_off()
    red(everyday.is_healthy, context, match="rs-02 is off")


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ("the cluster is healthy", "rs-01 is off"),
        ("rs-01 has the VIP", "expected the VIP of web only on rs-01"),
        ("all nodes are online", "rs-01: it is not running"),
    ],
)
def test_a_state_after_given_is_a_precondition(context, held, emit, step, message):
    for node in ("rs-01", "rs-02"):
        context.cluster.quorum[node] = {"quorate": True, "members": ["rs-01", "rs-02"]}
    start_s = context.clock.now()
    Scenario(context).step(f"Given {step}")
    assert context.clock.now() == pytest.approx(start_s, abs=0.01)
    context.cluster.machines["rs-01"].power_off()
    with pytest.raises(FaultError, match=message):
        Scenario(context).step(f"Given {step}")
    assert events_of(FaultUnconfirmed, context.run.log.events())
    assert not events_of(Expectation, context.run.log.events())


@pytest.mark.parametrize("later_fault", [False, True])
def test_a_failback_after_the_final_cleanup_is_no_stay(context, after_fault, reply, emit, later_fault):
    """The cleanup stands in for the topology's failure-timeout."""
    with keep(context, reply, "rs-01"):
        green(everyday.stays_on, context, "web", A)
    if later_fault:
        context.run.log.add(FaultBegin(id="9", fault="standby", targets=["rs-01"], params={}))
    context.run.log.add(Recovery(cleaned=["web-daemon_monitor"]))
    context.clock.sleep(2)
    reply("rs-02")
    steps = check_steps(History(context.run.log.events(), context.cluster.topology))
    assert (steps.verdict is Verdict.FAIL) is not later_fault
