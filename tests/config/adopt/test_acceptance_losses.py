"""The generated suite takes each network, path and device away."""

import re

import pytest

from fenceline.config.adopt import acceptance_feature
from fenceline.config.adopt.acceptance_feature import feature_text
from fenceline.config.adopt.acceptance_losses import LOSSES_OF_A_SERVICE, LOSSES_OF_THE_CLUSTER, single_losses
from fenceline.config.adopt.project_builder import make_project
from fenceline.config.formats.source import Source
from fenceline.config.source.failover_budget import Budget
from fenceline.config.source.input_files import classify_sources
from fenceline.model.load import TOPOLOGY_DIR, load_topology, load_with_overrides
from fenceline.scenario.feature_checks import feature_problems
from fenceline.scenario.feature_reader import read_feature
from tests.config.clusters import CLEAN
from tests.provision.declared import etcd_topology

NAMES = sorted(path.stem for path in TOPOLOGY_DIR.glob("*.yaml"))


def suite(topology):
    return feature_text(topology, Budget((), 30.0, 30.0), [])


def steps_of(topology, title):
    scenarios = single_losses(topology, next(iter(topology.services)), 30)
    return "\n".join(next(scenario for scenario in scenarios if scenario.title == title).steps)


@pytest.mark.parametrize("name", [*NAMES, "provisioned"])
def test_every_network_is_cut_alone(name):
    topology = etcd_topology() if name == "provisioned" else load_topology(name)
    text = suite(topology)
    cut = set(re.findall(r'When the network "(\S+)" of .* is cut', text))
    for role in re.findall(r"When the (\w+) network of .* is cut", text):
        if len(networks := topology.networks_used_as(role)) == 1:
            cut.update(networks)
    assert cut == set(topology.networks)


@pytest.mark.parametrize(
    ("name", "step"),
    [
        ("ledger-drbd", 'the disk of "r0" on the active node fails'),
        ("gfs2-drbd", "on the second node fails"),
        ("ledger-iscsi", 'the data disk of "ledger" vanishes on the active node'),
        ("web-iscsi-sbd", 'the disk behind the LUN "sbd" fails'),
        ("web-iscsi-qdevice", "the quorum device stops"),
        ("web-iscsi", "the fencing device of node rs-02 stops answering"),
        ("web-iscsi-levels", 'the power distribution unit "pdu-b" stops answering'),
        ("web-bond", 'one leg of the bond of the active node in the network "service" goes down'),
    ],
)
def test_each_device_is_taken_away(name, step):
    assert step in suite(load_topology(name))


def test_each_service_loses_the_service_network():
    topology = load_topology("services-3")
    assert suite(topology).count("loses the service network") == len(topology.services)


def test_a_link_that_also_replicates_may_stall_the_service_within_its_budget():
    topology = load_with_overrides("ledger-drbd", [], {"stack": {"links": ["heartbeat", "storage"]}}, "the test")
    assert "was not interrupted" in steps_of(topology, "Only the link heartbeat is cut")
    shared = steps_of(topology, "Only the link storage is cut")
    assert "was not interrupted" not in shared and "answers within 30 seconds" in shared


def test_a_network_is_not_restored_before_the_service_has_answered():
    steps = steps_of(load_topology("web-iscsi"), "The active node loses the management network")
    assert steps.index("seconds pass") < steps.index("answers within") < steps.index("is restored")


@pytest.mark.integration
@pytest.mark.parametrize("name", NAMES)
def test_the_steps_fit_the_topology(name, tmp_path, monkeypatch):
    keys = (*LOSSES_OF_A_SERVICE, *LOSSES_OF_THE_CLUSTER)
    original = acceptance_feature.scenarios
    monkeypatch.setattr(acceptance_feature, "scenarios", lambda *each: (s for s in original(*each) if s.key in keys))
    path = tmp_path / "losses.feature"
    path.write_text(suite(load_topology(name)))
    assert list(feature_problems(path, read_feature(path), [])) == []


def service_network_scenario(kind, old="", new=""):
    sources = [Source(name, text.replace(old, new)) for name, text in CLEAN[kind].items()]
    scenarios = make_project(classify_sources(sources)).files["features/acceptance.feature"][0].split("\n\n")
    return next((text for text in scenarios if "loses the service network" in text), "")


@pytest.mark.parametrize(
    ("kind", "old", "new", "networks"),
    [
        ("pacemaker", "", "", ["service"]),
        ("pacemaker", "ring1_addr: 10.1.2.", "ring1_addr: 10.1.4.", ["service", "heartbeat-2"]),
        ("heartbeat", "", "", ["service"]),
        ("heartbeat", "eth0 10.1.1.", "eth0 10.1.4.", ["service", "heartbeat"]),
        ("heartbeat", "10.1.4.80", "IPaddr::10.1.4.80/24/eth0", ["service", "heartbeat"]),
    ],
)
def test_a_link_on_the_clients_cable_is_cut_with_it(kind, old, new, networks):
    assert re.findall(r'the network "(\S+)"', service_network_scenario(kind, old, new)) == networks


def test_a_link_whose_place_is_unknown_stays_up_and_gets_a_comment():
    scenario = service_network_scenario("pacemaker", "ring1_addr: 10.1.2.", "ring1_addr: host")
    assert "# If the link heartbeat-2 runs over" in scenario and "And the network" not in scenario


def test_a_cluster_does_not_fail_for_the_stub_of_its_link_monitor():
    monitor = "primitive eth ethmonitor params interface=eth0 op monitor interval=10s\nclone eths eth\nprimitive ip "
    assert service_network_scenario("pacemaker", "primitive ip ", monitor) == ""


def test_each_site_is_lost_and_isolated_and_each_link_is_cut():
    text = suite(load_topology("ledger-stretched"))
    assert (
        len(re.findall(r"When site [ABC] is (lost|isolated)", text)) == 6 and text.count("When the link between") == 3
    )
