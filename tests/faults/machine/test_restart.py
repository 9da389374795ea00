"""Reset, reboot, shutdown, slow boot, and power cuts of several nodes."""

from __future__ import annotations

import pytest

from fenceline.core.errors import FaultError, MachineError
from fenceline.faults import make_fault
from fenceline.faults.background import worker_of
from fenceline.machines.protocol import Power
from tests.faults.faults_helpers import NODE, heal, inject, ticking
from tests.faults.machine.restart_helpers import booting


@pytest.fixture
def resettable(cluster):
    """Give the fake machine a reset like that of the drivers."""
    machine = cluster.machines[NODE]

    def reset(why="reset"):
        machine.power_off(why)
        machine.start()

    machine.reset = reset
    return cluster


@pytest.fixture
def obeying_cluster(cluster):
    """Make a node power off when it gets the command."""

    def answer(command):
        if "poweroff" in str(command):
            cluster.machines[NODE].power_off("crash")
        return 0

    cluster.sessions[NODE].answer = answer
    return cluster


def test_reset_is_confirmed_by_power_and_agent_events(resettable):
    fault, since = inject(resettable, "reset", node=NODE)
    assert fault.confirm(resettable, since) == {"node": "did not boot again"}
    resettable.log.record("guest", NODE, "agent.start", {})
    assert "agent_started_after_s" in fault.confirm(resettable, since)


@pytest.mark.parametrize(("action", "seen"), [("off", "was fenced while it booted"), ("status", "did not boot again")])
def test_reset_is_confirmed_if_a_fence_device_prevents_the_boot(cluster, action, seen):
    def reset():
        cluster.machines[NODE].power_off("reset")
        cluster.log.record("bmc", NODE, "bmc.done", {"action": action, "ok": True, "error": None})

    cluster.machines[NODE].reset = reset
    assert cluster.faults.inject(make_fault("reset", node=NODE)).evidence == {"node": seen}


def test_power_cut_does_not_confirm_a_reset(resettable):
    since = resettable.clock.now_ns()
    resettable.machines[NODE].power_off()
    resettable.log.record("guest", NODE, "agent.start", {})
    with pytest.raises(FaultError, match="the reset of rs-01"):
        make_fault("reset", node=NODE).confirm(resettable, since)


def test_clean_shutdown_ends_with_power_off(obeying_cluster):
    fault, since = inject(obeying_cluster, "shutdown", node=NODE)
    assert "off_after_s" in fault.confirm(obeying_cluster, since)
    heal(obeying_cluster, fault)
    assert obeying_cluster.machines[NODE].power() is Power.ON


def test_shutdown_is_unconfirmed_if_the_node_keeps_running(cluster):
    fault, since = inject(cluster, "shutdown", node=NODE)
    assert "poweroff" in cluster.sessions[NODE].commands[-1]
    with pytest.raises(FaultError, match="rs-01 to switch itself off"):
        fault.confirm(cluster, since)


def test_shutdown_tolerates_a_closed_connection(cluster):
    def answer(command):
        raise MachineError("connection lost")

    cluster.sessions[NODE].answer = answer
    make_fault("shutdown", node=NODE).inject(cluster)


def test_node_returns_after_a_reboot(obeying_cluster):
    with booting(obeying_cluster):
        active = obeying_cluster.faults.inject(make_fault("reboot", node=NODE))
    assert {"off_after_s", "agent_started_after_s"} <= set(active.evidence)
    assert obeying_cluster.machines[NODE].calls == ["power_off crash", "start"]


def test_node_that_does_not_return_from_a_reboot_cannot_be_healed(obeying_cluster):
    active = obeying_cluster.faults.inject(make_fault("reboot", node=NODE))
    with pytest.raises(FaultError, match="a tick of rs-01's agent"):
        obeying_cluster.faults.heal(active)


def test_slow_boot_delays_every_boot(resettable):
    with booting(resettable, boot_s=0.1):
        fault, since = inject(resettable, "slow-boot", node=NODE, seconds=1)
        paused(resettable)
        started_at = resettable.clock.now()
        assert fault.confirm(resettable, since)["agent_started_after_s"] == pytest.approx(1, abs=0.05)
        assert resettable.clock.now() - started_at == pytest.approx(1, abs=0.05)
        resettable.machines[NODE].power_off("fence")
        resettable.machines[NODE].start()  # by its BMC
        paused(resettable)
        heal(resettable, fault)
    assert worker_of(resettable, fault) is None and resettable.machines[NODE].power() is Power.ON


def paused(cluster):
    cluster.poll(lambda: cluster.machines[NODE].power() is Power.PAUSED, 1, "the pause")


def test_fast_boot_does_not_confirm_a_slow_boot(resettable):
    fault = make_fault("slow-boot", node=NODE, seconds=30)
    since = resettable.clock.now_ns()
    resettable.machines[NODE].reset()
    resettable.log.record("guest", NODE, "agent.start", {})
    with pytest.raises(FaultError, match="rs-01 booted within"):
        fault.confirm(resettable, since)


def test_early_heal_lets_the_node_boot_at_once(resettable):
    fault, _ = inject(resettable, "slow-boot", node=NODE, seconds=600)
    paused(resettable)
    heal(resettable, fault)
    assert resettable.machines[NODE].power() is Power.ON


def test_several_nodes_lose_power_at_once_or_in_sequence(cluster):
    for interval in (0, 0.2):
        fault, since = inject(cluster, "power-off-several", nodes="rs-01,rs-02", interval=interval)
        seen = fault.confirm(cluster, since)
        assert seen["silent"] == ["rs-01", "rs-02"]
        assert seen["from_first_to_last_s"] == pytest.approx(interval, abs=0.01)
        heal(cluster, fault)
        with ticking(cluster), ticking(cluster, "rs-02"):
            assert set(fault.confirm_healed(cluster)["waited_s"]) == {"rs-01", "rs-02"}


def test_unconfirmed_if_one_of_several_keeps_running(cluster):
    fault, since = inject(cluster, "power-off-several", nodes="rs-01")
    with pytest.raises(FaultError, match="rs-02 to lose power"):
        make_fault("power-off-several", nodes="rs-01,rs-02").confirm(cluster, since)
    with ticking(cluster, while_off=True), pytest.raises(FaultError, match="rs-01's agent still runs"):
        fault.confirm(cluster, since)


def test_unknown_node_prevents_all_power_cuts(cluster):
    with pytest.raises(FaultError, match="no node 'moon'"):
        cluster.faults.inject(make_fault("power-off-several", nodes="rs-01,moon"))
    assert cluster.machines["rs-01"].calls == []


def test_not_healed_if_one_of_several_nodes_does_not_return(cluster):
    fault, _ = inject(cluster, "power-off-several", nodes="rs-01,rs-02")
    heal(cluster, fault)
    with ticking(cluster), pytest.raises(FaultError, match="a tick of rs-02's agent"):
        fault.confirm_healed(cluster)


def test_a_restart_before_its_turn_does_not_release_a_node_from_a_power_cut(cluster, monkeypatch):
    def inject(_, cluster):
        cluster.clock.sleep(0.01)
        cluster.machine("rs-01").reset()
        cluster.machine("rs-01").power_off()

    fault = make_fault("power-off-several", nodes="rs-01")
    monkeypatch.setattr(type(fault), "inject", inject)
    active = cluster.faults.inject(fault)
    assert cluster.faults.state.keeping_down("rs-01") is active
    cluster.machine("rs-01").start()
    cluster.machine("rs-01").power_off()
    assert cluster.faults.state.keeping_down("rs-01") is None
