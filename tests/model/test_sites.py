"""Sites in a topology: their links, their addresses, and the mistakes that are refused."""

import pytest
import yaml

from fenceline.model.addressing import address, client_address
from fenceline.model.load import TopologyError, dump_topology, parse_topology
from fenceline.model.sites import OUTSIDE, cards_in, fence_devices_in, link_between
from tests.model.site_helpers import stretched, subnets


def test_a_pair_has_its_own_link_in_both_directions_and_otherwise_the_common_one():
    topology = stretched()
    assert [link_between(topology, *pair).latency for pair in ("AB", "BA", "CA")] == [0.002, 0.002, 0.01]
    assert link_between(stretched(site_links=[]), "A", "B").latency == 0


@pytest.mark.parametrize("loss", [0.5, "0.5%", "0.5 %"])
def test_a_loss_is_a_percentage(loss):
    assert link_between(stretched(site_links=[{"loss": loss}]), "A", "C").loss == 0.5


def test_a_saved_topology_keeps_its_sites():
    topology = stretched(**subnets(B="192.168.112.0/24"))
    assert parse_topology(yaml.safe_load(dump_topology(topology)), "a test") == topology


def test_machines_and_clients_have_their_addresses_in_the_subnet_of_their_site():
    topology = stretched(**subnets(B="192.168.112.0/24"))
    assert [str(address(topology, node, "service")) for node in ("a1", "b1")] == ["192.168.110.11", "192.168.112.12"]
    assert str(client_address(topology, "service", "B")) == "192.168.112.82"


def test_a_fence_device_stands_with_its_node_and_a_client_may_stand_nowhere():
    fencing = {
        "method": "levels",
        "levels": [["ipmi", "pdu-b"]],
        "sbd": None,
        "pdus": {"pdu-b": {"outlets": {1: "b1"}}},
    }
    topology = stretched(nodes={"app": {"role": "client"}}, fencing=fencing)
    assert list(map(str, fence_devices_in(topology, "B"))) == ["10.110.4.112", "10.110.4.101"]
    assert list(cards_in(topology, OUTSIDE)) == [("app", "service")]


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"nodes": {"arbiter": {"site": None}}}, "nodes.arbiter: give it a site too"),
        ({"site_links": [{"between": ["A", "b"]}]}, "no machine is in the site 'b'; there are A, B, C"),
        ({"site_links": [{"between": ["A", "A"]}]}, "name two different sites"),
        ({"site_links": [{"between": ["A", "B"]}, {"between": ["B", "A"]}]}, "an earlier entry"),
        (subnets(D="192.168.112.0/24"), "no machine is in the site 'D'"),
        (subnets(B="192.168.110.0/24"), "overlaps"),
        (subnets(B="192.168.112.0/23"), "is not a private /24"),
        ({"networks": {"storage": {"site_subnets": {"B": "10.9.9.0/24"}}}}, "only the service network"),
        ({"networks": {"second": {"role": "service", "subnet": "10.9.9.0/24"}}}, "give one network site_subnets"),
        ({"fencing": {"pdus": {"both": {"outlets": {1: "a1", 2: "b1"}}}}}, "nodes in several sites"),
        ({"fencing": {"method": "virsh", "sbd": None}}, "one hypervisor"),
    ],
)
def test_a_mistake_is_refused(changes, message):
    with pytest.raises(TopologyError, match=message):
        stretched(**changes)
