"""A fault that cut a node's power had an effect. Fenceline's own boot script must not fail under another fault."""

from __future__ import annotations

import subprocess
from unittest.mock import Mock

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault, node
from fenceline.faults.boot import AWAIT_SETUP
from fenceline.model.event import AgentStart, TornWrite
from fenceline.model.load import load_topology
from fenceline.stacks.keepalived import config, stack


def test_a_torn_power_cut_with_empty_caches_is_confirmed(cluster):
    def tear_nothing(share):
        cluster.machines["rs-01"].power_off()
        cluster.log.add(TornWrite(node="rs-01", written=0, lost=0))

    cluster.machines["rs-01"].tear_writes = tear_nothing
    assert cluster.faults.inject(make_fault("power-off-torn", node="rs-01")).evidence["sectors_written"] == 0


def test_ticks_after_a_power_cut_disprove_it_only_without_a_new_boot(cluster, monkeypatch):
    monkeypatch.setattr(node, "confirm_silent", Mock(side_effect=FaultError("still runs")))
    fault = make_fault("power-off", node="rs-01")
    with pytest.raises(FaultError, match="was not confirmed, although rs-01 lost its power: still runs"):
        cluster.faults.inject(fault)
    cluster.log.add(AgentStart(node="rs-01"))
    assert fault.confirm(cluster, 0) == {"agent": "has started again"}


@pytest.mark.parametrize(("name", "why"), [("reset", "reset"), ("slow-boot", "reset"), ("reboot", "poweroff")])
def test_a_restart_is_confirmed_although_the_node_stays_down(cluster, name, why):
    cluster.machines["rs-01"].power_off(why)
    cluster.power_on = Mock()
    assert make_fault(name, node="rs-01").confirm(cluster, 0)["node"] == "did not boot again"


def test_a_power_cut_of_several_nodes_needs_only_one_that_was_on(cluster):
    cluster.machines["rs-02"].power_off("fence")
    cluster.clock.sleep(1)
    fault = make_fault("power-off-several", nodes="rs-01,rs-02")
    assert cluster.faults.inject(fault).evidence["silent"] == ["rs-01", "rs-02"]
    with pytest.raises(FaultError, match="to lose power"):
        fault.confirm(cluster, cluster.clock.now_ns())


@pytest.mark.parametrize("name", ["file-exhaustion", "process-exhaustion"])
def test_a_node_is_not_exhausted_while_its_boot_script_runs(cluster, name):
    session = cluster.sessions["rs-01"]
    session.answer = lambda command: 124
    with pytest.raises(FaultError, match="rs-01 is still booting"):
        cluster.faults.inject(make_fault(name, node="rs-01"))
    assert session.commands == [AWAIT_SETUP]


@pytest.mark.parametrize(("pid", "is_started"), [(None, True), ("", True), ("self", False)])
def test_healing_starts_a_proxy_that_has_never_run(tmp_path, monkeypatch, pid, is_started):
    monkeypatch.setattr(config, "RUN_DIRECTORY", str(tmp_path))
    monkeypatch.setattr(stack, "_proxy_command", lambda service: f"touch {tmp_path}/started")
    if pid is not None:
        (tmp_path / "haproxy-web.pid").write_text(pid)
    session = Mock(run=lambda command, within: subprocess.run(["sh", "-c", command], check=True))
    directors = stack.KeepalivedStack(load_topology("haproxy-keepalived"), {"lb1": session}, lambda name: True)
    directors.start_daemon("lb1", "haproxy")
    assert (tmp_path / "started").exists() is is_started
