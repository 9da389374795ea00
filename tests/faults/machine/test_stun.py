"""Machines that pause briefly, and the confirmation of the pause."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import duration_of, make_fault
from fenceline.faults.background import worker_of
from fenceline.faults.node import confirm_silent
from fenceline.machines.protocol import Power
from fenceline.model.impact import Impact
from fenceline.observe.log import EventLog
from tests.clocks import FakeClock
from tests.faults.faults_helpers import NODE, heal, inject, ticking


def wait_for(cluster, kind, since):
    return cluster.log.wait_for(lambda event: event.kind == kind and event.node == NODE, 5, kind, since)[0]


@pytest.mark.parametrize("seconds", [0.5, 1.6])
def test_node_pauses_and_resumes_by_itself(cluster, seconds):
    with ticking(cluster):
        active = cluster.faults.inject(make_fault("stun", node=NODE, seconds=seconds))
        resumed = wait_for(cluster, "power.resumed", active.begun_ns)
        assert (resumed.t_ns - active.begun_ns) / 1e9 == pytest.approx(seconds, abs=0.02)
        assert "silent for" in active.evidence["agent"]
        cluster.faults.heal(active)
    assert cluster.machines[NODE].calls == ["pause", "resume"]
    assert duration_of(active.fault) == seconds


@pytest.mark.parametrize(
    ("name", "parameters"),
    [("stun", {"seconds": 0.5}), ("stun", {"seconds": 60}), ("stun-again", {"seconds": 0.5, "up": 0.5})],
)
def test_unconfirmed_while_the_agent_ticks(cluster, name, parameters):
    with ticking(cluster, while_off=True):
        fault, since = inject(cluster, name, node=NODE, **parameters)
        with pytest.raises(FaultError, match="not confirmed: rs-01's agent"):
            fault.confirm(cluster, since)
        heal(cluster, fault)


def test_unconfirmed_without_a_pause_event(cluster):
    cluster.machines[NODE].stuck = "quiet"
    fault, since = inject(cluster, "stun", node=NODE)
    with pytest.raises(FaultError, match="not confirmed: waited .* for rs-01 to be paused"):
        fault.confirm(cluster, since)
    heal(cluster, fault)


def test_repeated_stun(cluster):
    with ticking(cluster):
        active = cluster.faults.inject(make_fault("stun-again", node=NODE, seconds=0.5, up=0.5))
        since = active.begun_ns
        for kind in ("power.paused", "power.resumed", "power.paused", "power.resumed"):
            since = wait_for(cluster, kind, since).t_ns + 1
        assert duration_of(active.fault) is None
        cluster.faults.heal(active)
    assert cluster.machines[NODE].power() is Power.ON and worker_of(cluster, active.fault) is None


@pytest.mark.parametrize("name", ["stun", "stun-again"])
def test_healing_switches_on_a_node_fenced_while_paused(cluster, name):
    fault, _ = inject(cluster, name, node=NODE, seconds=30)
    cluster.machines[NODE].power_off("fence")
    heal(cluster, fault)
    assert cluster.machines[NODE].calls[-1] == "start"
    with pytest.raises(FaultError, match="a tick of rs-01's agent"):
        fault.confirm_healed(cluster)


def test_early_heal_resumes_at_once(cluster):
    fault, since = inject(cluster, "stun", node=NODE, seconds=600)
    heal(cluster, fault)
    heal(cluster, fault)
    assert cluster.machines[NODE].power() is Power.ON
    assert (wait_for(cluster, "power.resumed", since).t_ns - since) / 1e9 < 5


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("stun", {"seconds": 0.4}, "from 0.5 to 600"),
        ("stun", {"seconds": "11min"}, "from 0.5 to 600"),
        ("stun-again", {"seconds": 61}, "from 0.5 to 60"),
        ("stun-again", {"up": 0.1}, "from 0.5 to 600"),
    ],
)
def test_out_of_range_parameters_are_refused(name, parameters, message):
    with pytest.raises(FaultError, match=message):
        make_fault(name, node=NODE, **parameters)


@pytest.mark.parametrize("name", ["stun", "stun-again"])
@pytest.mark.parametrize(
    ("node", "seconds", "victims"), [(NODE, 1, {NODE}), (NODE, 60, {NODE}), (NODE, 0.5, set()), ("san-01", 60, set())]
)
def test_impact_depends_on_the_duration(web, name, node, seconds, victims):
    """The token timeout of web-iscsi is 1 s. Power events record the pause itself."""
    assert make_fault(name, node=node, seconds=seconds).impact(web) == Impact(victims=frozenset(victims))


def test_pause_shorter_than_the_token_does_not_justify_fencing(web):
    patient = web.model_copy(update={"stack": web.stack.model_copy(update={"token": 4.0})})
    assert make_fault("stun", node=NODE, seconds=1).impact(patient) == Impact()


def test_scenario_waits_until_the_pause_is_over(context):
    with ticking(context.cluster):
        context.faults.inject("stun", node=NODE, seconds=0.7)
        started_at = context.windows.last_action.start_ns
        context.faults.wait_for_timed_faults()
    assert context.clock.now_ns() - started_at >= 0.7e9
    assert context.cluster.machines[NODE].calls == ["pause", "resume"] and not context.cluster.faults.active


def test_one_tick_is_not_counted_three_times():
    """In virtual time, the clock does not advance while the harness computes."""
    log = EventLog(clock=FakeClock(7_000_000_000))
    log.record("guest", NODE, "tick")
    confirm_silent(SimpleNamespace(log=log, clock=log.clock), NODE)
