"""Healing the faults of a schedule down to a core of the cluster."""

from __future__ import annotations

import pytest

from fenceline.chaos.core_healing import heal_down_to_core
from fenceline.chaos.episode import last_failover
from fenceline.faults import make_fault
from fenceline.machines.protocol import Power
from fenceline.model.event import CoreHealing, Settled, events_of
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from fenceline.model.verdict import Incident, Verdict
from tests.fakes import make_cluster
from tests.judge.episode_builder import Episode
from tests.judge.logs import A, B, Log, ns, topology


@pytest.fixture
def three(tmp_path, monkeypatch):
    """A fake cluster of three nodes in an episode that nothing has decided yet."""
    monkeypatch.setattr("fenceline.chaos.core_healing.reason_to_skip_recovery", lambda *_: None)
    with make_cluster(load_topology("web-iscsi-3"), tmp_path) as cluster:
        cluster.log.record("scenario", None, "ready", {"service": "webservice"})
        cluster.log.record("scenario", None, "chaos")

        def tick() -> None:
            for node in filter(cluster.is_running, cluster.topology.nodes):
                cluster.log.record("guest", node, "tick")

        with cluster.clock.every(0.5, tick):
            yield cluster


def inject(cluster, name: str, *numbers: int) -> None:
    for number in numbers:
        cluster.faults.inject(make_fault(name, node=cluster.topology.cluster_nodes[number]))
        cluster.clock.sleep(1)


def remaining(cluster) -> list[tuple[str, int]]:
    nodes = cluster.topology.cluster_nodes
    return [(active.fault.name, nodes.index(active.fault.targets[0])) for active in cluster.faults.active]


def healed(cluster) -> list[list[str]]:
    return [list(event.faults) for event in events_of(CoreHealing, cluster.log.events())]


def test_the_oldest_fault_stays_and_those_that_cost_the_quorum_are_healed(three):
    inject(three, "power-off", 1, 0, 2)
    heal_down_to_core(three)
    assert remaining(three) == [("power-off", 1)]
    assert healed(three) == [["power-off", "power-off"]]
    assert [three.machines[node].power() for node in three.topology.cluster_nodes] == [Power.ON, Power.OFF, Power.ON]


def test_as_many_faults_stay_as_the_cluster_must_survive(three):
    inject(three, "standby", 0, 1, 2)
    heal_down_to_core(three)
    assert remaining(three) == [("standby", 0), ("standby", 1)]
    assert [end.after for end in events_of(Settled, three.log.events())] == ["steps", "core"]


@pytest.mark.parametrize(("name", "numbers"), [("power-off", [0]), ("standby", [0, 1])])
def test_survivable_faults_all_stay(three, name, numbers):
    inject(three, name, *numbers)
    heal_down_to_core(three)
    assert len(remaining(three)) == len(numbers) and healed(three) == []


def test_a_decided_episode_is_not_healed(three, monkeypatch):
    monkeypatch.setattr("fenceline.chaos.core_healing.reason_to_skip_recovery", lambda *_: "the run was FAIL before")
    inject(three, "power-off", 0, 1)
    heal_down_to_core(three)
    assert len(remaining(three)) == 2 and healed(three) == []


def test_a_machine_that_a_fencing_left_off_is_switched_on(three):
    inject(three, "power-off", 0, 1)
    fenced = three.machines[three.topology.cluster_nodes[2]]
    fenced.power_off("fence")
    heal_down_to_core(three)
    assert fenced.power() is Power.ON and remaining(three) == [("power-off", 0)]


def test_a_fault_that_cannot_be_healed_is_left_to_the_final_healing(three):
    inject(three, "standby", 0, 1, 2)
    three.stack.deaf = True
    heal_down_to_core(three)
    assert len(remaining(three)) == 3 and healed(three) == [["standby"]]


@pytest.mark.parametrize(("back_s", "verdict"), [(66, Verdict.PASS), (None, Verdict.FAIL)])
def test_the_service_is_required_on_the_core(back_s, verdict):
    """Two of three nodes are off for a minute. Then one returns, and the other stays off."""
    log = Episode(topology(3))
    third = log.topology.cluster_nodes[2]
    log.add(2, "scenario", None, "chaos")
    for number, (node, healed_s) in enumerate({A: None, B: 61}.items()):
        ending, impact = {"is_generated": True, "gone_with": [node]}, Impact(lost=frozenset({node}))
        log.fault(5, "power-off", node, id=number, healed=healed_s, impact=impact, ending=ending).cut(5, node)
    log.sees(7, third, quorate=False)
    log.add(60, "scenario", None, "healing.core", faults=["power-off"]).boots(60, B, B, third)
    if back_s:
        log.starts(back_s, third)
    result = log.finish(150).check("failover budget")
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("end_s", "needed_healing"), [(39, False), (45, True)])
def test_a_service_that_returned_only_on_the_core_needed_healing(end_s, needed_healing):
    log = Log().add(30, "scenario", None, "chaos.hit", number=0)
    log.add(40, "scenario", None, "healing.core").add(90, "scenario", None, "healing")
    incident = Incident("web", ns(30), ns(end_s), end_s - 30, 0.1)
    assert last_failover([incident], log.events).needed_healing is needed_healing
