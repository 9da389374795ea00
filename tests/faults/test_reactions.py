"""A fault is confirmed by its own effect. A cluster that does not react must not make the run INVALID."""

from __future__ import annotations

import pytest

from fenceline.core.errors import CommandIgnored, FaultError
from fenceline.faults import make_fault
from fenceline.model.event import Reply
from fenceline.model.load import load_topology
from tests.fakes import make_cluster

FORWARDS = "7: port1-1@if8: <BROADCAST,MULTICAST,UP,LOWER_UP> mtu 1500 master bridge1 state UP"


@pytest.mark.parametrize(("how", "missing"), [("down", ",UP,LOWER_UP"), ("dead", " master bridge1")])
def test_a_failed_leg_is_confirmed_although_the_bond_keeps_it(tmp_path, how, missing):
    with make_cluster(load_topology("web-bond"), tmp_path) as cluster:
        fault = make_fault("bond-leg-fails", node="rs-01", network="service", how=how)
        port, bond = FORWARDS, "Currently Active Slave: leg1-1"
        cluster.sessions["rs-01"].answer = lambda command: (0, port if "link show" in command else bond)
        with pytest.raises(FaultError):
            fault.confirm(cluster, 0)
        port = FORWARDS.replace(missing, "")
        assert fault.confirm(cluster, 0)
        with pytest.raises(FaultError, match="does not forward"):
            fault.confirm_healed(cluster)
        port, bond = FORWARDS, "Currently Active Slave: leg1-2"
        assert not fault.confirm_healed(cluster)["leg_is_active"]
        with pytest.raises(FaultError, match="does not use the leg"):
            fault.inject(cluster)


@pytest.mark.parametrize(("state", "error"), [("stopping", CommandIgnored), ("running", FaultError)])
def test_a_shutdown_that_hangs_is_blamed_on_the_cluster(cluster, state, error):
    cluster.sessions["rs-01"].answer = lambda command: (0, state)
    with pytest.raises(FaultError) as raised:
        make_fault("shutdown", node="rs-01").confirm(cluster, 0)
    assert raised.type is error


@pytest.mark.parametrize(("name", "error"), [("haproxy-keepalived", CommandIgnored), ("web-iscsi", FaultError)])
def test_a_move_that_only_a_takeover_can_show_is_blamed_on_the_cluster(tmp_path, name, error):
    with make_cluster(load_topology(name), tmp_path) as cluster, pytest.raises(FaultError) as raised:
        make_fault("move", service="web", node=cluster.topology.cluster_nodes[1]).confirm(cluster, 0)
    assert raised.type is error


@pytest.mark.parametrize(
    ("earlier", "is_blamed"),
    [
        ("", True),
        ("command", True),
        ("healthy fault", False),
        ("fault unhealthy", False),
        ("fault unhealthy healthy", True),
        ("fault outage", True),
    ],
)
def test_a_dropped_move_is_blamed_on_a_cluster_that_had_recovered_or_went_down(cluster, earlier, is_blamed):
    events = {
        "fault": ("fault.begin", {"id": 0, "fault": "reset", "targets": [], "params": {}}),
        "command": ("fault.begin", {"id": 0, "fault": "command"}),
        "healthy": ("health", {"problems": []}),
        "unhealthy": ("health", {"problems": ["rs-02 does not replicate"]}),
    }
    for name in earlier.removesuffix(" outage").split():
        cluster.log.record("stack", None, *events[name])

    def move(service, node):
        cluster.log.add(Reply(service=service, ok="outage" not in earlier, sent_ns=0))
        raise CommandIgnored("gave up")

    cluster.stack.move = move
    with pytest.raises(FaultError, match="gave up") as raised:
        cluster.faults.inject(make_fault("move", service="web", node="rs-02"))
    assert isinstance(raised.value, CommandIgnored) is is_blamed


def test_a_reset_is_confirmed_although_fencing_ends_the_boot(cluster):
    fault = make_fault("reset", node="rs-01")
    fault.inject(cluster)
    cluster.machines["rs-01"].power_off("fence")
    assert fault.confirm(cluster, 0)
