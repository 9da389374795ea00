"""The address plan: every address is unique."""

from __future__ import annotations

from itertools import chain

import pytest
import yaml

from fenceline.model.addressing import (
    MAX_OF_ROLE,
    address,
    bmc_address,
    device,
    free_addresses,
    harness_address,
    mac,
    management_address,
    node_of_mac,
)
from fenceline.model.load import TOPOLOGY_DIR, load_topology, parse_topology
from tests.model.sample import raw


def _scaled_topology(name: str, others: dict, prefix: int, **roles: int) -> dict:
    """Return the shipped topology ``name`` with the nodes ``others``, a count of machines per role, and larger
    subnets."""
    settings = yaml.safe_load((TOPOLOGY_DIR / f"{name}.yaml").read_text())
    settings["nodes"] = others | {
        f"{role}-{number}": {"role": role} for role, count in roles.items() for number in range(count)
    }
    for number, network in enumerate(settings["networks"].values()):
        network["subnet"] = f"10.{number}.4.0/{prefix}"
    settings["services"], settings["fencing"] = {}, {"method": "ipmi"}
    settings["stack"]["quorum"] = {}
    return settings


HELPER_NODES = {"san-01": {"role": "storage"}, "san-02": {"role": "storage"}, "qd-01": {"role": "quorum-device"}}
TOPOLOGIES = {
    **{path.stem: None for path in TOPOLOGY_DIR.glob("*.yaml")},
    "as many as a /24 has room for": _scaled_topology("web-iscsi", HELPER_NODES, 24, cluster=16),
    "one more": _scaled_topology("web-iscsi", HELPER_NODES, 23, cluster=17),
    "remote nodes, too": _scaled_topology(
        "web-remote", {}, 22, cluster=MAX_OF_ROLE["cluster"], remote=MAX_OF_ROLE["remote"]
    ),
}


@pytest.fixture(params=TOPOLOGIES)
def topology(request):
    settings = TOPOLOGIES[request.param]
    return parse_topology(settings, "x") if settings else load_topology(request.param)


def test_addresses_are_unique(topology):
    for network, settings in topology.networks.items():
        members = [node for node in topology.nodes if network in topology.networks_of(node)]
        used = [address(topology, node, network) for node in members] + [harness_address(topology, network)]
        if settings.role == "management":
            used += [bmc_address(topology, node) for node in topology.service_nodes]
        if settings.role == "service":
            used += [service.vip.address for service in topology.services.values() if service.vip]
        assert len(used) == len(set(used)), network
        assert all(map(settings.contains, used))
        assert not {settings.subnet.network_address, settings.subnet.broadcast_address} & set(used)


@pytest.mark.integration
def test_macs_are_unique_and_map_to_their_node(topology):
    macs = {
        (node, network): mac(topology, node, network)
        for node in topology.nodes
        for network in topology.networks_of(node)
    }
    assert len(set(macs.values())) == len(macs)
    for (node, _), node_mac in macs.items():
        assert node_of_mac(topology, node_mac) == node_of_mac(topology, node_mac.upper()) == node
        first = int(node_mac[:2], 16)
        assert first & 2 and not first & 1  # locally administered, unicast
    assert node_of_mac(topology, "00:16:3e:00:00:66") is None


def test_interfaces_are_numbered_without_gaps(topology):
    for node in topology.nodes:
        for number, network in enumerate(topology.networks_of(node)):
            assert device(topology, node, network) == (topology.networks[network].device or f"eth{number}")


def test_addresses_match_the_documented_plan(web):
    assert str(management_address(web, "rs-02")) == "10.71.4.12"
    assert str(bmc_address(web, "rs-01")) == "10.71.4.111"
    assert str(address(web, "san-01", "storage")) == "10.71.3.41"
    assert str(harness_address(web, "service")) == "192.168.98.9"
    assert str(harness_address(web, "management")) == "10.71.4.1"
    assert str(management_address(load_topology("web-iscsi-qdevice"), "qnet-01")) == "10.73.4.51"


def test_a_larger_subnet_has_the_same_host_parts():
    topology = parse_topology(raw(networks__heartbeat__subnet="10.80.0.0/16"), "x")
    assert str(address(topology, "rs-01", "heartbeat")) == "10.80.0.11"
    assert len(set(chain(*(topology.networks_of(node) for node in topology.nodes)))) == 4


@pytest.mark.parametrize(
    ("role", "numbers", "used"),
    [
        ("service", (9, 241), 231),
        ("service", (8, 242), 232),
        ("management", (1, 249), 239),
        ("management", (90, 91), 190),
    ],
    ids=["client", "router", "harness", "BMC"],
)
def test_the_free_range_has_no_address_that_fenceline_derives(web, role, numbers, used):
    (network,) = web.networks_with(role)
    base = web.networks[network].subnet.network_address
    nodes = {
        name: web.nodes[name].model_copy(update={"addresses": {network: base + number}})
        for name, number in zip(web.cluster_nodes, numbers, strict=True)
    }
    first, last = free_addresses(web.model_copy(update={"nodes": web.nodes | nodes}), network)
    assert not first <= base + used <= last
