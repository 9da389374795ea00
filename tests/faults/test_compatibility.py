"""Compatibility of faults with a topology: the names in their parameters, and required capabilities."""

from __future__ import annotations

from itertools import product

import pytest

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.profile import load_profile
from fenceline.core.errors import FaultError
from fenceline.faults import FAULTS, make_fault
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import types_of
from fenceline.model.load import load_topology
from tests.fakes import make_cluster
from tests.faults.state_helpers import EXAMPLES, REAL


@pytest.mark.parametrize("name", REAL)
def test_every_fault_is_compatible_with_its_example(name):
    topology, first, second = EXAMPLES[name]
    for parameters in (first, second or first):
        assert incompatibility(make_fault(name, **parameters), load_topology(topology)) is None


def wrong_names():
    for name in REAL:
        topology, parameters, _ = EXAMPLES[name]
        for field, kind in types_of(FAULTS[name]).items():
            if kind.entity is not None and field in parameters:
                value = parameters[field]
                wrong = (
                    value.rpartition(",")[0] + ",nowhere"
                    if "," in value and "|" not in value
                    else (value.rpartition("|")[0] + "|nowhere" if "|" in value else "nowhere")
                )
                yield name, topology, {**parameters, field: wrong}, kind.entity.noun


CASES = list(wrong_names())


@pytest.mark.parametrize(
    ("name", "topology", "parameters", "fragment"),
    CASES,
    ids=[f"{case[0]}-{case[3]}-{number}" for number, case in enumerate(CASES)],
)
def test_unknown_name_is_incompatible(name, topology, parameters, fragment):
    reason = incompatibility(make_fault(name, **parameters), load_topology(topology))
    assert reason is not None and reason.startswith(
        f"no {fragment} 'nowhere' in {load_topology(topology).name}; there are "
    ), reason


@pytest.mark.parametrize(
    ("name", "parameters", "message"),
    [
        (
            "network-cut",
            {"node": "san-01", "networks": "heartbeat"},
            "san-01 is not connected to 'heartbeat'; its networks are",
        ),
        (
            "cut-one-by-one",
            {"nodes": "rs-01,san-01", "networks": "heartbeat"},
            "san-01 is not connected to 'heartbeat'",
        ),
        ("packet-delay", {"node": "san-01", "network": "service"}, "san-01 is not connected to 'service'"),
        ("one-way", {"sender": "rs-01", "receiver": "san-01", "networks": "heartbeat"}, "san-01 is not connected"),
        ("partition", {"groups": "rs-01|san-01", "networks": "heartbeat"}, "san-01 is not connected"),
        ("drbd-link-cut", {"resource": "r0"}, "no DRBD resource 'r0' in web-iscsi; there are none"),
    ],
)
def test_missing_connection_or_object_is_incompatible(name, parameters, message):
    assert message in incompatibility(make_fault(name, **parameters), load_topology("web-iscsi"))


@pytest.mark.parametrize(
    ("topology", "node", "daemon", "message"),
    [
        ("haproxy-keepalived", "www2", "keepalived", "keepalived does not run on www2; it runs on lb1, lb2"),
        ("web-remote", "remote1", "corosync", "corosync does not run on remote1"),
        ("web-remote", "node1", "pacemaker-remoted", "pacemaker-remoted does not run on node1; it runs on remote1"),
        ("web-remote", "remote1", "pacemaker-remoted", None),
        ("web-remote", "node1", "corosync", None),
    ],
)
def test_daemon_on_the_wrong_node_is_incompatible(topology, node, daemon, message):
    """Otherwise chaos could kill keepalived on a web server, and wait for it to run there again."""
    reason = incompatibility(make_fault("daemon-kill", node=node, daemon=daemon), load_topology(topology))
    assert reason == message if message is None else reason.startswith(message)


@pytest.mark.parametrize(
    ("topology", "name", "parameters", "lacks"),
    [
        ("web-nfs-heartbeat", "maintenance", {}, "the heartbeat stack .* offers no maintenance"),
        ("lvs-keepalived", "maintenance", {}, "the keepalived stack .* offers no maintenance"),
        (
            "web-nfs-heartbeat",
            "config-change",
            {"key": "stonith-enabled", "value": "false"},
            "the heartbeat stack .* offers no .*configuration",
        ),
        (
            "lvs-keepalived",
            "config-change",
            {"key": "stonith-enabled", "value": "false"},
            "the keepalived stack .* offers no .*configuration",
        ),
        ("lvs-keepalived", "standby", {"node": "lb-01"}, "no standby"),
        ("lvs-keepalived", "config-change", {}, "no configuration"),
        ("web-nfs-heartbeat", "ban", {"service": "web", "node": "node1"}, "no ban"),
        ("web-iscsi", "nfs-hang", {}, "no nfs"),
        ("web-iscsi", "fence-watchdog-dead", {"node": "rs-01"}, "no watchdog"),
        ("web-iscsi-sbd", "fence-device-dead", {"node": "rs-01"}, "no BMC"),
    ],
)
def test_missing_capability_is_refused_before_injection(topology, name, parameters, lacks, tmp_path):
    model = load_topology(topology)
    if "node" in parameters:
        parameters = parameters | {"node": model.cluster_nodes[0]}
    with make_cluster(model, tmp_path) as cluster:
        cluster.stack = None  # the stack is never called
        with pytest.raises(FaultError, match=lacks):
            cluster.faults.inject(make_fault(name, **parameters))
        assert cluster.faults.active == [] and cluster.faults.heal_all() == []


@pytest.mark.parametrize(("name", "is_generated"), [("web-remote", False), ("web-iscsi-3", True)])
def test_bridge_sample_needs_three_members(name, is_generated):
    """A remote node must not count as the third member."""
    generator = ScheduleGenerator(load_topology(name), load_profile("network"))
    assert ("partition-bridge" in generator.names) is is_generated


@pytest.mark.parametrize(
    ("name", "parameters", "words"),
    [("partition-bridge", {"node": "node1"}, "a bridge needs three nodes"), ("partition-ring", {}, "four nodes")],
)
def test_shape_that_needs_more_members_is_refused(name, parameters, words):
    assert words in incompatibility(make_fault(name, networks="heartbeat", **parameters), load_topology("web-remote"))


@pytest.mark.parametrize("topology", ["web-remote", "web-iscsi-qdevice"])
def test_no_fault_restores_a_unit_that_its_node_lacks(topology):
    """Healing would take the unit for an application, which Pacemaker cannot be asked to start."""
    topology = load_topology(topology)
    for node, component in product(topology.nodes, ("corosync", "pacemaker")):
        fault = make_fault("component-stop", node=node, component=component)
        assert (incompatibility(fault, topology) is None) == (node in topology.cluster_nodes), node
