"""When steps that do more than inject one fault."""

import contextlib

import pytest

from fenceline.api.scenario import Scenario
from fenceline.core.errors import ClusterError, FaultError
from fenceline.faults import FAULTS
from fenceline.model.load import load_topology
from tests.fakes import make_cluster, make_context


@pytest.fixture
def context(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        yield make_context(cluster, tmp_path, "web")


def test_cable_is_cut_for_the_given_time(context):
    Scenario(context).step("When the heartbeat network of the standby is cut for 2 seconds")
    seen = [
        (event.kind, event.node, event.t_ns / 1e9)
        for event in context.run.log.events()
        if event.kind in ("link.down", "link.up")
    ]
    assert [(kind, node) for kind, node, _ in seen] == [("link.down", "rs-02"), ("link.up", "rs-02")]
    assert seen[1][2] - seen[0][2] == pytest.approx(2, abs=0.3)
    assert not context.cluster.faults.active_by_name("network-cut")


def test_a_timed_fault_heals_no_other_and_is_then_over(context):
    scenario = Scenario(context)
    scenario.step("When I cut the storage network of rs-01")
    scenario.step("When I put rs-02 into standby for half a minute")
    assert [active.fault.name for active in context.cluster.faults.active] == ["network-cut"]
    before_s = context.clock.now()
    scenario.step("When the fault is over")
    assert context.clock.now() == pytest.approx(before_s, abs=0.01)


def test_a_fault_that_outlasts_its_duration_is_invalid(context, monkeypatch):
    monkeypatch.setattr(FAULTS["standby"], "confirm", lambda *_: context.clock.sleep(3) or {})
    with pytest.raises(FaultError, match="cannot last only 0.3 s"):
        Scenario(context).step("When I put rs-02 into standby for 300ms")
    assert not context.cluster.faults.active


def test_a_fault_without_a_duration_is_never_over(context):
    Scenario(context).step("When I cut the storage network of rs-01")
    with pytest.raises(ClusterError, match="no active fault ends by itself"):
        Scenario(context).step("When the fault is over")


def test_a_whole_network_is_delayed_at_each_of_its_nodes(context, monkeypatch):
    calls = []
    monkeypatch.setattr(context.faults, "inject", lambda name, **parameters: calls.append(parameters))
    Scenario(context).step("When I add 0.2 s of latency to the heartbeat network")
    assert {call["node"] for call in calls} >= {"rs-01", "rs-02"}
    assert {(call["network"], call["delay"]) for call in calls} == {("heartbeat", 0.2)}


def test_a_step_runs_in_the_window_that_it_names(context, monkeypatch):
    calls = []

    @contextlib.contextmanager
    def counting_from(words):
        calls.append(words)
        yield
        calls.append("end")

    monkeypatch.setattr(context, "counting_from", counting_from)
    monkeypatch.setattr(context.clock, "sleep", calls.append)
    Scenario(context).step('Then 2 seconds pass, counted from "is cut"')
    assert calls == ["is cut", 2.0, "end"]


@pytest.mark.parametrize(
    ("step", "remaining"),
    [
        ("I restore the heartbeat network", [("packet-drop", "storage")]),
        ("I stop dropping packets on the storage network", [("network-cut", None)]),
        ("the packet loss is removed", [("network-cut", None)]),
        ("the network is restored", []),
    ],
)
def test_a_healing_step_heals_only_what_it_names(context, monkeypatch, step, remaining):
    for method in ("inject", "confirm", "heal", "confirm_healed"):
        monkeypatch.setattr(FAULTS["packet-drop"], method, lambda *_: {})
    scenario = Scenario(context)
    scenario.step("When I cut the heartbeat network of rs-01")
    scenario.step("When I drop 5% of the packets on the storage network")
    scenario.step(f"When {step}")
    faults = [active.fault for active in context.cluster.faults.active]
    assert [(fault.name, getattr(fault, "network", None)) for fault in faults] == remaining


@pytest.mark.parametrize(
    ("step", "message"),
    [("I restore the heartbeat network", "affects other networks too"), ("the packet loss is removed", "nothing to")],
)
def test_a_healing_step_that_fits_no_fault_is_refused(context, step, message):
    Scenario(context).step("When all networks of rs-01 are cut")
    with pytest.raises(FaultError, match=message):
        Scenario(context).step(f"When {step}")
    assert context.cluster.faults.active
