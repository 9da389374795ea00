"""The sweep step: its injection points, and the plugin's reruns on a fake cluster in virtual time."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.model.event import Event
from fenceline.scenario.anchors import anchor_predicate
from fenceline.scenario.injection_points import SweepRange
from fenceline.scenario.sweep_step import arm_sweep, is_swept
from tests.plugin_helpers import CONFTEST, session

S = 10**9
TRACE = [
    Event(1 * S, "x", "a", "bmc.request", {"action": "off"}),
    Event(2 * S, "x", "a", "power.off"),
    Event(2 * S, "x", "b", "write"),
    Event(3 * S, "x", "b", "tick"),
    Event(4 * S, "x", "b", "write"),
    Event(5 * S, "x", "b", "address", {"ip": "10.0.0.1", "present": True}),
    Event(6 * S, "x", "b", "power.off"),
]


def span(first="fencing starts", last="the other has the VIP", since_ns=0, most=0):
    return SweepRange(
        *(anchor_predicate(words, lambda name: "b") for words in (first, last)), (first, last), since_ns, most
    )


def test_the_points_lie_between_the_two_events():
    assert span().points(TRACE) == [1 * S, 2 * S, 4 * S, 5 * S]
    assert span(most=2).points(TRACE) == [1 * S, 5 * S]


def test_a_missing_event_is_reported():
    with pytest.raises(FaultError, match="'fencing starts' did not occur"):
        span(since_ns=2 * S).points(TRACE)
    with pytest.raises(FaultError, match="'the other boots' did not occur"):
        span(last="the other boots").points(TRACE)
    with pytest.raises(FaultError, match="nothing happened between"):
        SweepRange(lambda event: event.kind == "tick", lambda event: event.kind == "tick", ("a", "b"), 0, 0).points(
            TRACE
        )


def test_a_sweep_needs_virtual_time_and_may_occur_once():
    context = SimpleNamespace(clock=SimpleNamespace(is_repeatable=False), sweep_range=None)
    with pytest.raises(ClusterError, match="only machines in virtual time"):
        arm_sweep(context, "fencing starts", "fencing starts", 0, print, "it")
    context = SimpleNamespace(clock=SimpleNamespace(is_repeatable=True), sweep_range=span())
    with pytest.raises(ClusterError, match="only one step"):
        arm_sweep(context, "fencing starts", "fencing starts", 0, print, "it")


STEPS = (
    CONFTEST
    + """
from fenceline.machines.drivers import make_clock
fenceline.scenario.pool.make_clock = make_clock  # the real driver's clock, which is deterministic

@when("a failover happens")
def failover(fenceline_context):
    log, clock = fenceline_context.run.log, fenceline_context.clock
    for node, kind, data in (("rs-01", "bmc.request", {"action": "off"}), ("rs-01", "power.off", {"why": "fence"}),
                             ("rs-02", "address", {"ip": "192.168.98.244", "device": "eth1", "present": True}),
                             ("rs-02", "listen", {"port": 80, "present": True})):
        clock.sleep(1)
        log.record("guest", node, kind, data)
    clock.sleep(1)

@when("more happens")
def more(fenceline_context):
    fenceline_context.run.log.record("scenario", None, "more", {})
"""
)

FEATURE = """
    Feature: Sweeps

      Scenario: Everywhere
        Given the topology "web-iscsi" is up and "web" is answering
        When at 2 moments between fencing starts and node rs-02 has the VIP: more happens
        And a failover happens
"""


@pytest.mark.integration
@pytest.mark.parametrize("workers", ["-n0", "-n1"])
def test_a_scenario_runs_without_the_step_and_then_at_each_point(tmp_path, workers):
    options = ("--fenceline-driver=virtual", "--fenceline-seed=7", "-rA", workers)
    run = session(tmp_path, FEATURE, options=options, conftest=STEPS)
    assert "3 passed" in run.output, run.output
    traces = [
        [
            (event["t_ns"], event["kind"])
            for event in map(json.loads, path.read_text().splitlines())
            if event["kind"] in ("bmc.request", "power.off", "address", "listen", "more")
        ]
        for path in sorted(tmp_path.glob("runs/*/events.jsonl"))
    ]
    alone, first, last = traces
    assert [kind for _, kind in alone] == ["bmc.request", "power.off", "address", "listen"]
    for trace, (at, _) in ((first, alone[0]), (last, alone[2])):
        assert trace == sorted([*alone, (at + 1000, "more")])
        assert f"PASSED f0.feature::test_everywhere at {at / 1e9:.9f} s" in run.output


@pytest.mark.integration
def test_every_moment_includes_the_events_in_between(tmp_path):
    feature = FEATURE.replace("2 moments", "every moment")
    run = session(tmp_path, feature, options=("--fenceline-driver=virtual",), conftest=STEPS)
    assert "4 passed" in run.output, run.output


def test_swept_scenarios_are_known_before_a_cluster_is_acquired():
    assert is_swept("at every moment between fencing starts and rs-02 has the VIP: the power of rs-02 is cut")
    assert is_swept("at 12 moments between fencing starts and rs-02 has the VIP: the power of rs-02 is cut")
    assert not is_swept("at the moment fencing starts: the power of rs-02 is cut")
