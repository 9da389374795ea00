"""Faults of fence devices, with real virtual BMCs in their own fabric and fake machines."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.clock import HostClock
from fenceline.core.errors import FaultError
from fenceline.faults import ActiveFault, FaultControl, make_fault
from fenceline.faults.fencing import bmc
from fenceline.fencing.bmc import BmcMode
from fenceline.fencing.client import query_bmc
from fenceline.machines.protocol import Power
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from tests.faults.faults_helpers import heal
from tests.fencing.conftest import bench, shared_bench  # noqa: F401 - fixtures

FAULTS = [
    ("fence-device-slow", {"node": "rs-01", "seconds": 0.3}, BmcMode.SLOW(0.3)),
    ("fence-device-password", {"node": "rs-01"}, BmcMode.WRONG_PASSWORD),
    ("fence-device-lies", {"node": "rs-01"}, BmcMode.LIES),
    ("fence-device-wrong-node", {"node": "rs-01", "other": "rs-02"}, BmcMode.WRONG_NODE("rs-02")),
    ("fence-device-early", {"node": "rs-01", "seconds": 1}, BmcMode.EARLY(1)),
    ("fence-device-gentle", {"node": "rs-01", "seconds": 20}, BmcMode.GENTLE(20)),
    ("fence-device-on-node-supply", {"node": "rs-01"}, BmcMode.ON_NODE_SUPPLY),
    ("fence-device-leaves-off", {"node": "rs-01"}, BmcMode.LEAVES_OFF),
]
NAMES = [name for name, _, _ in FAULTS]
#: Longer than ipmitool takes by itself on a busy host.
LATE = {"fence-device-slow": {"seconds": 60}, "fence-device-early": {"seconds": 60}}


@pytest.fixture
def cluster(bench, monkeypatch):
    monkeypatch.setattr(bmc, "_LAMP_TIMEOUT_S", 0.3)  # here the lamp lights before the device answers
    # allow for a busy host
    monkeypatch.setattr(
        bmc, "query_bmc", lambda *arguments, timeout_s=1.0: query_bmc(*arguments, timeout_s=max(timeout_s, 20.0))
    )

    def power_on(node: str) -> None:
        bench.machines[node].start()
        bench.log.record("guest", node, "tick", {})

    def is_running(node: str) -> bool:
        # the agent ticks continuously
        bench.log.record("guest", node, "tick", {}, t_ns=2**62)
        return bench.machines[node].power() is Power.ON

    return SimpleNamespace(
        bmcs=bench.rack,
        fabric=bench.fabric,
        topology=bench.topology,
        log=bench.log,
        clock=bench.log.clock,
        bmc_password="secret",
        machine=bench.machines.__getitem__,
        is_running=is_running,
        power_on=power_on,
        faults=SimpleNamespace(state=SimpleNamespace(keeping_down=lambda node: None)),
        boot_deadline=2.0,
    )


@pytest.mark.parametrize(("name", "parameters", "mode"), FAULTS, ids=NAMES)
def test_injected_and_healed(cluster, name, parameters, mode):
    fault = make_fault(name, **parameters)
    fault.inject(cluster)
    assert cluster.bmcs.mode("rs-01") == mode
    assert fault.confirm(cluster, 0)
    heal(cluster, fault)
    heal(cluster, fault)
    assert cluster.bmcs.mode("rs-01") == BmcMode.NORMAL
    cluster.is_running("rs-01")  # its agent ticks
    assert fault.confirm_healed(cluster)["lamp"] == "rs-01"


@pytest.mark.parametrize(("name", "parameters", "mode"), FAULTS, ids=NAMES)
def test_fault_without_effect_is_unconfirmed(cluster, name, parameters, mode):
    with pytest.raises(FaultError, match="not confirmed"):
        make_fault(name, **parameters | LATE.get(name, {})).confirm(cluster, 0)


@pytest.mark.parametrize(
    ("name", "parameters"),
    [(name, parameters) for name, parameters, _ in FAULTS if name in ("fence-device-lies", "fence-device-wrong-node")],
)
def test_evidence_contains_the_answer_of_the_device(cluster, name, parameters):
    fault = make_fault(name, **parameters)
    fault.inject(cluster)
    assert fault.confirm(cluster, 0)["ipmitool"] == "Chassis identify interval: default (15 seconds)"


@pytest.fixture(scope="module")
def silence(shared_bench):
    """Return ipmitool's result for a silent device, which takes 2 s to produce."""
    shared_bench.rack.set_mode("rs-01", BmcMode.SILENT)
    return query_bmc(
        SimpleNamespace(
            topology=shared_bench.topology,
            clock=shared_bench.log.clock,
            fabric=shared_bench.fabric,
            bmc_password="secret",
        ),
        "rs-01",
        "power",
        "status",
    )


@pytest.mark.integration
@pytest.mark.parametrize("name", NAMES)
def test_silent_device_confirms_no_other_fault(cluster, name, silence, monkeypatch):
    assert not silence.ok
    monkeypatch.setattr(bmc, "query_bmc", lambda *_, **__: silence)
    parameters = next(parameters for known, parameters, _ in FAULTS if known == name)
    with pytest.raises(FaultError, match="not confirmed"):
        make_fault(name, **parameters).confirm(cluster, 0)


def test_device_that_stays_faulty_is_not_healed(cluster):
    cluster.bmcs.set_mode("rs-01", BmcMode.WRONG_NODE("rs-02"))
    with pytest.raises(FaultError, match="lamp of rs-02"):
        make_fault("fence-device-lies", node="rs-01").confirm_healed(cluster)
    cluster.bmcs.set_mode("rs-01", BmcMode.WRONG_PASSWORD)
    with pytest.raises(FaultError, match="does not answer"):
        make_fault("fence-device-password", node="rs-01").confirm_healed(cluster)


def test_identify_does_not_change_a_false_power_state(cluster, bench):
    make_fault("fence-device-lies", node="rs-01").inject(cluster)
    assert bench.power("rs-01", "off")[0] == 0
    assert bench.client("rs-01", "chassis", "identify")[0] == 0
    assert "is off" in bench.power("rs-01", "status")[1]
    assert bench.machines["rs-01"].calls == []


def test_healing_the_wiring_switches_the_wrong_victim_on_again(cluster, bench):
    fault = make_fault("fence-device-wrong-node", node="rs-01", other="rs-02")
    fault.inject(cluster)
    assert bench.power("rs-01", "off")[0] == 0
    assert bench.machines["rs-02"].state is Power.OFF
    heal(cluster, fault)
    assert bench.machines["rs-02"].state is Power.ON
    assert fault.confirm_healed(cluster)["lamp"] == "rs-01"


@pytest.mark.parametrize(
    ("name", "mode"),
    [
        ("fence-device-gentle", BmcMode.LEAVES_OFF),
        ("fence-device-leaves-off", BmcMode.ON_NODE_SUPPLY),
        ("fence-device-on-node-supply", BmcMode.GENTLE(20)),
        ("fence-device-early", BmcMode.SLOW(1)),
    ],
)
def test_other_bmc_mode_does_not_confirm(cluster, name, mode):
    cluster.bmcs.set_mode("rs-01", mode)
    with pytest.raises(FaultError, match="not confirmed"):
        make_fault(name, **next(parameters for known, parameters, _ in FAULTS if known == name)).confirm(cluster, 0)


def test_healing_leaves_off_switches_the_node_on(cluster, bench):
    fault = make_fault("fence-device-leaves-off", node="rs-01")
    fault.inject(cluster)
    assert bench.power("rs-01", "cycle")[0] == 0
    assert bench.machines["rs-01"].state is Power.OFF
    heal(cluster, fault)
    assert bench.machines["rs-01"].state is Power.ON
    cluster.is_running("rs-01")  # its agent ticks
    assert fault.confirm_healed(cluster)["lamp"] == "rs-01"


@pytest.mark.parametrize(
    ("name", "parameters"),
    [("fence-device-leaves-off", {"node": "rs-01"}), ("fence-device-wrong-node", {"node": "rs-02", "other": "rs-01"})],
)
def test_a_device_is_repaired_although_another_fault_keeps_the_node_off(cluster, bench, name, parameters):
    fault = make_fault(name, **parameters)
    fault.inject(cluster)
    bench.machines["rs-01"].power_off()
    cluster.faults = FaultControl(cluster)
    cluster.faults.active.append(ActiveFault(1, make_fault("power-off", node="rs-01"), 0, cluster.clock.now_ns()))
    assert not cluster.faults._undo(ActiveFault(2, fault, 0, 0))
    assert fault.confirm_healed(cluster)["lamp"] == fault.node
    assert bench.machines["rs-01"].state is Power.OFF


def test_impacts(cluster):
    assert make_fault("fence-device-early", node="rs-01").impact(cluster.topology) == Impact()
    assert make_fault("fence-device-on-node-supply", node="rs-01").impact(cluster.topology) == Impact()
    assert make_fault("fence-device-gentle", node="rs-01", seconds=30).impact(cluster.topology) == (
        Impact(fencing_slower=frozenset({("rs-01", 30.0)}))
    )
    # a reboot waits for the node to be on again, so it never succeeds
    leaves_off, fencing = make_fault("fence-device-leaves-off", node="rs-01"), cluster.topology.fencing
    assert leaves_off.impact(cluster.topology) == Impact(unfenceable=frozenset({"rs-01"}))
    only_off = cluster.topology.model_copy(update={"fencing": fencing.model_copy(update={"action": "off"})})
    assert leaves_off.impact(only_off) == Impact()


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        ("fence-device-slow", {"node": "rs-01", "seconds": 0}, "from 0.1 to 120"),
        ("fence-device-slow", {"node": "rs-01", "seconds": "3min"}, "from 0.1 to 120"),
        ("fence-device-early", {"node": "rs-01", "seconds": 0.5}, "from 1 to 120"),
        ("fence-device-gentle", {"node": "rs-01", "seconds": "11min"}, "from 1 to 600"),
        ("fence-device-wrong-node", {"node": "rs-01", "other": "rs-01"}, "the node itself"),
    ],
)
def test_out_of_range_parameters_are_refused(name, parameters, message):
    with pytest.raises(FaultError, match=message):
        make_fault(name, **parameters)


def test_missing_device_is_refused(cluster):
    with pytest.raises(FaultError, match="has no fencing device"):
        make_fault("fence-device-lies", node="san-01").inject(cluster)
    with pytest.raises(FaultError, match="no node 'san-01'"):
        make_fault("fence-device-wrong-node", node="rs-01", other="san-01").inject(cluster)


def test_ipmitool_on_the_host_waits_longer_with_a_time_scale(monkeypatch):
    commands = []
    monkeypatch.setattr("fenceline.fencing.client._run_on_host", lambda cluster, node, *rest: commands.append(rest))
    scaled = SimpleNamespace(
        topology=load_topology("web-iscsi"), clock=HostClock(8), fabric=SimpleNamespace(is_on_host=True)
    )
    query_bmc(scaled, "rs-01", "power", "status", timeout_s=6)
    ((arguments, timeout_s),) = commands
    assert arguments[arguments.index("-N") + 1] == "48" and timeout_s > 96
