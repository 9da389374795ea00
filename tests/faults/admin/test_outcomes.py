"""An administrator's command is refused, carried out, or accepted and then botched. The log must show which."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from fenceline.core.errors import ClusterError, CommandIgnored, FaultError, MachineError, Timeout, UnreadableOutput
from fenceline.faults import make_fault
from fenceline.model.event import FaultUnconfirmed, Status, events_of
from fenceline.model.load import load_topology
from fenceline.model.upgrade import Upgrade
from fenceline.scenario import context as context_module
from fenceline.stacks.keepalived.own import OwnKeepalived
from tests.fakes import make_cluster, make_context

MOVE = make_fault("move", service="pgsql", node="db-02")


@pytest.fixture
def patroni(tmp_path):
    with make_cluster(load_topology("pgsql-patroni"), tmp_path) as cluster:
        yield cluster


def last_status(cluster):
    return events_of(Status, cluster.log.events())[-1].data


def test_a_refused_switchover_had_no_effect(patroni):
    patroni.stack.move = Mock(side_effect=ClusterError("refuses"))
    with pytest.raises(FaultError, match="had no effect: refuses"):
        patroni.faults.inject(MOVE)
    assert not events_of(FaultUnconfirmed, patroni.log.events())[0].was_ignored


@pytest.mark.parametrize("query", [{"return_value": False}, {"side_effect": MachineError("no route")}])
def test_a_switchover_that_hangs_is_botched_even_if_the_cluster_falls_silent(patroni, query):
    patroni.stack.has_moves = Mock(**query)
    with pytest.raises(CommandIgnored, match="the cluster accepted move on db-02, but did not complete it"):
        patroni.faults.inject(MOVE)
    assert events_of(FaultUnconfirmed, patroni.log.events())[0].was_ignored


def test_output_that_the_harness_cannot_read_is_not_blamed_on_the_cluster(patroni):
    patroni.stack.has_moves = Mock(side_effect=UnreadableOutput("no JSON"))
    with pytest.raises(FaultError) as raised:
        patroni.faults.inject(MOVE)
    assert raised.type is FaultError


@pytest.mark.parametrize(("error", "settles"), [(CommandIgnored("hangs"), True), (FaultError("refused"), False)])
def test_a_run_settles_after_a_botched_command_so_that_the_downtime_is_known(
    cluster, tmp_path, monkeypatch, error, settles
):
    settle = Mock()
    monkeypatch.setattr(context_module, "settle", settle)
    context = make_context(cluster, tmp_path / "run", "web")
    context.run.collect_final_evidence = Mock()
    context._close(cluster, error)
    assert settle.called is settles


def test_a_keepalived_that_does_not_stop_has_botched_the_move():
    def run(command, within):
        if "stop" in command:
            raise Timeout("did not end", within)

    topology = load_topology("haproxy-keepalived")
    stack = OwnKeepalived(topology, dict.fromkeys(topology.nodes, Mock(run=run)), lambda node: True)
    with pytest.raises(CommandIgnored, match="keepalived on lb1 does not stop"):
        stack.move("web", "lb2")


@pytest.mark.parametrize(("status", "is_botched"), [("iF 3.1.7-1+fenceline", True), ("ii 3.1.7-1", False)])
def test_a_package_whose_scripts_fail_is_a_botched_upgrade(cluster, status, is_botched):
    cluster.sessions["rs-01"].answer = lambda command: (0, status) if "Status-Abbrev" in str(command) else (1, "")
    with pytest.raises(FaultError) as raised:
        cluster.faults.inject(make_fault("package-upgrade", node="rs-01"))
    assert isinstance(raised.value, CommandIgnored) is is_botched


def test_a_node_that_does_not_boot_has_botched_its_upgrade(cluster):
    cluster.machines["rs-01"].power_off("poweroff")
    object.__setattr__(cluster.topology, "upgrade", Upgrade(release="trixie"))
    cluster.upgrade, cluster.power_on = Mock(), Mock()
    with pytest.raises(CommandIgnored, match="rs-01 to boot again"):
        make_fault("upgrade", node="rs-01").confirm(cluster, 0)


def test_a_daemon_that_never_appears_has_botched_its_start(cluster):
    cluster.sessions["rs-01"].answer = lambda command: 9 if "seq 600" in command else int("pgrep" in command)
    with pytest.raises(CommandIgnored, match="did not appear on rs-01"):
        cluster.faults.inject(make_fault("start-interrupted", node="rs-01"))


def test_a_property_that_reaches_only_some_members_is_botched(cluster):
    cluster.stack.copies["rs-02"] = {}
    with pytest.raises(CommandIgnored):
        cluster.faults.inject(make_fault("config-change"))


@pytest.mark.parametrize(
    ("key", "usual", "other"),
    [("maintenance-mode", "true", value) for value in ("on", "Yes", "y", "1", "TRUE")]
    + [("stonith-enabled", "false", value) for value in ("off", "No", "n", "0", "FALSE")],
)
def test_every_spelling_of_a_property_has_the_same_impact(key, usual, other):
    topology = load_topology("web-iscsi")
    impacts = [make_fault("config-change", key=key, value=value).impact(topology) for value in (usual, other, "maybe")]
    assert impacts[0] == impacts[1] != impacts[2]


def test_fencing_that_does_not_exist_cannot_be_switched_off_in_any_spelling():
    fault = make_fault("config-change", key="stonith-enabled", value="No")
    assert fault.incompatibility(load_topology("haproxy-keepalived"))


def test_maintenance_mode_that_stays_on_is_not_healed(cluster):
    cluster.stack.properties["maintenance-mode"] = "on"
    with pytest.raises(FaultError, match="is still on"):
        make_fault("maintenance").confirm_healed(cluster)


@pytest.mark.parametrize(
    ("name", "parameters", "shows"),
    [
        ("maintenance", {}, lambda status: status["maintenance"]),
        ("config-change", {"key": "maintenance-mode", "value": "on"}, lambda status: status["maintenance"]),
        ("standby", {"node": "rs-01"}, lambda status: status["members"][0]["standby"]),
        ("node-maintenance", {"node": "rs-01"}, lambda status: status["members"][0]["maintenance"]),
        ("service-stopped", {"service": "web"}, lambda status: not status["resources"][0]["active"]),
    ],
)
def test_the_log_has_a_status_with_the_fault_and_one_without(cluster, name, parameters, shows):
    active = cluster.faults.inject(make_fault(name, **parameters))
    assert shows(last_status(cluster))
    cluster.faults.heal(active)
    assert not shows(last_status(cluster))


def test_the_log_shows_the_pause_of_patroni_and_its_end(patroni):
    patroni.stack.pause = lambda on: patroni.stack.changes.update(maintenance=on)
    active = patroni.faults.inject(make_fault("patroni-paused"))
    assert last_status(patroni)["maintenance"]
    patroni.faults.heal(active)
    assert not last_status(patroni)["maintenance"]
