"""Healing waits for a machine that is still booting after it was fenced or switched on."""

from __future__ import annotations

import pytest

from fenceline.core.clock import Task
from fenceline.core.errors import CommandFailed, FaultError, MachineError, Timeout
from fenceline.faults import make_fault
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology
from tests.fakes import make_cluster

CASES = [
    ("web-iscsi", "packet-delay", {"node": "rs-01", "network": "service"}, "rs-01"),
    ("web-iscsi", "packet-damage", {"node": "rs-01", "network": "service"}, "rs-01"),
    ("web-iscsi", "target-stop", {}, "san-01"),
    ("web-iscsi", "session-logout", {"node": "rs-01"}, "rs-01"),
    ("web-iscsi", "disk-errors", {"lun": "www"}, "san-01"),
    ("web-iscsi", "dns-gone", {"node": "rs-01"}, "rs-01"),
    ("web-iscsi", "daemon-hang", {"node": "rs-01", "daemon": "corosync"}, "rs-01"),
    ("web-iscsi-qdevice", "quorum-device-stop", {}, "qnet-01"),
    ("ledger-drbd", "drbd-disk-failure", {"node": "node1", "resource": "r0"}, "node1"),
    ("web-nfs-heartbeat", "nfs-restart", {}, "nfs-01"),
    ("web-nfs-heartbeat", "nfs-stale", {}, "nfs-01"),
]


class Booting:
    """A session that refuses every command until it has been waited for, with a timeout above 0."""

    def __init__(self, session, within: float = 0.05) -> None:
        self.session, self.boots_within, self.is_up, self.refused = session, within, False, 0

    def wait(self, within: float) -> float:
        if within < self.boots_within:
            raise Timeout("did not answer on SSH", within)
        self.is_up = True
        return self.boots_within

    def run(self, *arguments, **options):
        if not self.is_up:
            self.refused += 1
            raise MachineError("connection refused")
        return self.session.run(*arguments, **options)


@pytest.fixture(params=CASES, ids=[f"{case[1]}" for case in CASES])
def healing(request, tmp_path):
    """Return (cluster, fault, node) with the node booting."""
    topology, name, parameters, node = request.param
    with make_cluster(load_topology(topology), tmp_path) as cluster:
        cluster.sessions[node] = Booting(cluster.sessions[node])
        yield cluster, make_fault(name, **parameters), node


def test_healing_waits_for_a_booting_node(healing):
    cluster, fault, node = healing
    fault.heal(cluster)
    assert cluster.sessions[node].is_up and not cluster.sessions[node].refused


def test_wait_is_limited_to_the_boot_deadline(healing):
    cluster, fault, node = healing
    cluster.sessions[node].boots_within = 9999.0
    with pytest.raises(Timeout, match="did not answer"):
        fault.heal(cluster)


@pytest.mark.parametrize("name", ["packet-delay", "target-stop"])
def test_healing_does_not_wait_for_a_node_that_is_off(name, tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        for node, machine in cluster.machines.items():
            machine.state = Power.OFF
            cluster.sessions[node] = Booting(cluster.sessions[node])
        make_fault(name, **({"node": "rs-01", "network": "service"} if name == "packet-delay" else {})).heal(cluster)
        assert not any(session.is_up or session.refused for session in cluster.sessions.values())


def test_netem_is_checked_after_the_node_has_booted(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        cluster.sessions["rs-01"] = Booting(cluster.sessions["rs-01"])
        fault = make_fault("packet-delay", node="rs-01", network="service")
        assert fault.confirm_healed(cluster) == {"netem": "gone"}


def test_healing_a_target_waits_for_its_initiators(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        cluster.sessions["rs-02"].answer = cluster.sessions["rs-01"].answer = lambda command: (0, "LOGGED_IN\n")
        cluster.sessions["rs-01"] = Booting(cluster.sessions["rs-01"])
        assert make_fault("target-stop").confirm_healed(cluster)["sessions"] == "logged in"


def inject_and_reboot(cluster, monkeypatch, fault, node):
    monkeypatch.setattr(type(fault), "confirm", lambda *_: {})
    cluster.faults.inject(fault)
    cluster.clock.sleep(1)
    cluster.machines[node].reset("fence")
    cluster.machines[node].calls.clear()
    cluster.sessions[node].commands.clear()


@pytest.mark.parametrize(
    ("topology", "name", "parameters", "node"),
    [
        ("ledger-drbd", "panic", {"node": "node2"}, "node2"),
        ("ledger-drbd", "drbd-disk-failure", {"node": "node1", "resource": "r0"}, "node1"),
        ("web-nfs-heartbeat", "nfs-stale", {}, "nfs-01"),
    ],
)
def test_healing_leaves_a_rebooted_node_alone(tmp_path, monkeypatch, topology, name, parameters, node):
    with make_cluster(load_topology(topology), tmp_path) as cluster:
        fault = make_fault(name, **parameters)
        inject_and_reboot(cluster, monkeypatch, fault, node)
        fault.heal(cluster)
        assert not cluster.machines[node].calls
        assert all("list-jobs" in command for command in cluster.sessions[node].commands)


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        ("session-logout", {"node": "rs-01"}),
        ("software-stop", {"nodes": ["rs-01"]}),
        ("disk-vanishes", {"node": "rs-01", "service": "web"}),
    ],
)
def test_healing_lets_a_rebooted_node_finish_its_setup_first(cluster, monkeypatch, name, parameters):
    fault = make_fault(name, **parameters)
    inject_and_reboot(cluster, monkeypatch, fault, "rs-01")
    monkeypatch.setattr(type(fault), "confirm_healed", lambda *_: {})
    assert cluster.faults.heal_all() == []
    assert "list-jobs" in cluster.sessions["rs-01"].commands[0]


def test_a_node_that_dies_during_the_undo_command_is_switched_on(cluster, monkeypatch):
    active = cluster.faults.inject(make_fault("session-logout", node="rs-01"))
    monkeypatch.setattr(type(active.fault), "confirm_healed", lambda *_: {})

    def report_later():
        cluster.clock.sleep(0.5)
        cluster.machines["rs-01"].power_off("fence")

    def lose_connection(command):
        cluster.sessions["rs-01"].answer = lambda command: 0
        Task(cluster.clock, report_later, "the driver")
        raise CommandFailed("rs-01: the command gave -1", "", -1)

    cluster.sessions["rs-01"].answer = lose_connection
    cluster.faults.heal(active)
    assert cluster.machines["rs-01"].calls == ["power_off fence", "start"]


def test_a_node_that_is_switched_off_in_its_firmware_is_switched_on_again(cluster, monkeypatch):
    active, machine = cluster.faults.inject(make_fault("power-off", node="rs-01")), cluster.machines["rs-01"]

    def lose_power_once(*_):
        if machine.calls.count("start") == 1:
            machine.state = Power.OFF  # without a kernel, the drivers log no event
            raise FaultError("no tick")
        return {}

    monkeypatch.setattr(type(active.fault), "confirm_healed", lose_power_once)
    cluster.faults.heal(active)
    assert machine.power() is Power.ON and not cluster.faults.active


def test_a_cable_of_a_node_that_is_fenced_meanwhile_is_not_said_to_answer(cluster, monkeypatch):
    active = cluster.faults.inject(make_fault("network-cut", node="rs-01", networks=("heartbeat",)))
    monkeypatch.setattr(cluster.fabric, "answers_arp", lambda *_: not cluster.machines["rs-01"].power_off("fence"))
    cluster.faults.heal(active)
    assert cluster.log.events()[-1].evidence["arp"] == "rs-01 does not run"
