"""The moment at which a scenario injects a fault."""

from unittest.mock import MagicMock

import pytest

from fenceline.core.errors import Timeout
from fenceline.model.load import load_topology
from fenceline.scenario.faults import ScenarioFaults


@pytest.mark.parametrize(
    ("topology", "active", "waits"), [("orders-drbd", [], True), ("orders-drbd", [1], False), ("web-iscsi", [], False)]
)
def test_a_lone_power_cut_follows_an_acknowledged_record(topology, active, waits):
    """A power cut 226 ms after the last one once passed an application that writes 200 ms after its reply."""
    context = MagicMock()
    context.cluster.topology, context.cluster.faults.active = load_topology(topology), active
    context.cluster.append_client.wait_acknowledged.side_effect = Timeout("a record", 1.0)
    ScenarioFaults(context).inject("power-off", node="a")
    calls = [name for name, *_ in context.cluster.method_calls]
    assert calls == ["append_client.wait_acknowledged"] * waits + ["faults.inject"]


@pytest.mark.parametrize("heal", [ScenarioFaults.heal_all, lambda faults: faults.heal("standby")])
def test_deadlines_include_the_time_that_a_healing_takes(context, monkeypatch, heal):
    active = context.faults.inject("standby", node="rs-02")
    context.clock.sleep(5)
    monkeypatch.setattr(type(active.fault), "confirm_healed", lambda *_: context.clock.sleep(60) or {})
    heal(context.faults)
    assert context.clock.now_ns() - context.windows.last_action.start_ns == pytest.approx(60e9, abs=1e9)


def test_machines_boot_together_when_all_faults_are_healed(context, monkeypatch):
    nodes, running = ("rs-01", "rs-02"), []
    for node in nodes:
        active = context.faults.inject("power-off", node=node)
    monkeypatch.setattr(
        type(active.fault), "confirm_healed", lambda *_: running.extend(map(context.cluster.is_running, nodes)) or {}
    )
    context.faults.heal_all()
    assert running == [True] * 4
