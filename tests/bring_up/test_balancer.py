"""The balancer in front of a service: its rules, its configuration, and where clients connect."""

from types import SimpleNamespace

import pytest

from fenceline.bring_up.balancer import seed_balancer
from fenceline.guest.seed import SeedDisk
from fenceline.judge.settling import quiet_s
from fenceline.model.load import TopologyError, load_with_overrides
from fenceline.observe.database_client import ClientThread, Rejected
from fenceline.observe.declared_records import machine_at
from fenceline.observe.targets import all_targets

NODES = {"lb": {"role": "balancer"}}


def balanced(nodes=NODES, service=(), **balancer):
    changes = {"nodes": nodes, "services": {"web": {"balancer": {"node": "lb", **balancer}, **dict(service)}}}
    return load_with_overrides("web-iscsi", (), changes, "the test")


def test_clients_connect_to_the_balancer_and_not_to_the_vip():
    topology = balanced()
    assert [target.endpoint for target in all_targets(topology)["web"]] == [("192.168.98.91", 80)]
    assert not topology.services["web"].is_probed_at_vip
    assert "haproxy" in topology.guest_of("lb").packages


def test_a_balancer_is_never_taken_for_the_node_that_answers():
    nodes = SimpleNamespace(topology=balanced())
    assert (machine_at(nodes, "192.168.98.91"), machine_at(nodes, "192.168.98.11")) == (None, "rs-01")


@pytest.mark.parametrize(("balancer", "is_kept"), [(None, True), ("192.168.98.91", False)])
def test_a_writer_leaves_a_node_that_refuses_only_behind_a_balancer(balancer, is_kept):
    client = object.__new__(ClientThread)
    client._database, client._endpoint = SimpleNamespace(balancer=balancer), ("192.168.98.91", 5432)
    closed = []
    client._disconnect = lambda: closed.append(True)
    client.recover_from(Rejected("read-only"))
    assert (not closed) is is_kept


def test_only_the_balancer_forwards_and_to_each_member():
    topology, seed, other = balanced(probe_port=8008, probe_path="/primary", interval="2s"), SeedDisk(), SeedDisk()
    seed_balancer(topology, "lb", seed)
    seed_balancer(topology, "rs-01", other)
    text = seed.files["/etc/fenceline/balancer.cfg"][0]
    assert "check port 8008 inter 2000ms fall 2 rise 2\n    option httpchk GET /primary\n" in text
    assert "server rs-01 192.168.98.11:80\n    server rs-02 192.168.98.12:80\n" in text
    assert not other.files


def test_a_run_waits_for_the_balancers_reaction():
    assert quiet_s(balanced(interval="30s")) > 120 > quiet_s(balanced())


TCP = {"kind": "resource", "agent": "systemd:app", "port": 80, "probe": {"tcp": ""}}


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        ({"nodes": {"app": {"role": "client"}}}, "add the machine to nodes"),
        ({"nodes": {"lb": {"role": "balancer", "networks": ["management"]}}}, "connected to the service network"),
        ({"service": {"active": "all"}}, "a service on one member"),
        ({"service": {"group": [TCP]}}, "a probe that reads a reply"),
        ({"probe_path": "/\n    server other 10.0.0.1"}, "probe_path"),
    ],
)
def test_a_balancer_that_cannot_work_is_refused(arguments, words):
    with pytest.raises(TopologyError, match=words):
        balanced(**arguments)
