"""A generated suite expects an outage only where no design could avoid it."""

import re

import pytest

from fenceline.config.adopt.acceptance_feature import feature_text
from fenceline.config.source.failover_budget import Budget
from fenceline.model.load import TOPOLOGY_DIR, load_topology, load_with_overrides

ALL_OFF = "The whole cluster loses power"
MOST_OFF = "Most nodes lose power"
ONLY_REPLICA_OFF = "The replication link is cut, then the primary loses power"


def scenarios_of(topology):
    text = feature_text(topology, Budget((), 30.0, 30.0), [])
    return text.split("Scenario: ")[1:]


def expected_in(scenario):
    return re.findall(r'an outage of "(.+)" is expected: ', scenario)


def titled(topology, title):
    return next(scenario for scenario in scenarios_of(topology) if scenario.startswith(title))


@pytest.mark.parametrize("name", sorted(path.stem for path in TOPOLOGY_DIR.glob("*.yaml")))
def test_only_unavoidable_outages_are_expected(name):
    topology = load_topology(name)
    for scenario in scenarios_of(topology):
        assert not re.search(r'" (does not answer|runs nowhere|is frozen)', scenario)
        if scenario.startswith(ALL_OFF):
            assert expected_in(scenario) == list(topology.services)
        elif not scenario.startswith((MOST_OFF, ONLY_REPLICA_OFF)):
            assert not expected_in(scenario)


def test_the_loss_of_the_only_current_replica_is_an_expected_outage():
    assert expected_in(titled(load_topology("ledger-drbd"), ONLY_REPLICA_OFF)) == ["ledger"]


def test_every_service_stops_without_a_majority():
    topology = load_topology("services-3")
    assert expected_in(titled(topology, MOST_OFF)) == list(topology.services)


def test_a_majority_is_more_than_half_of_the_nodes():
    assert titled(load_topology("web-16"), MOST_OFF).count("the power of node") == 9


def test_a_cluster_that_ignores_quorum_must_serve_without_a_majority():
    topology = load_with_overrides("web-iscsi-3", [], {"stack": {"quorum": {"without_quorum": "ignore"}}}, "the test")
    assert not expected_in(titled(topology, MOST_OFF))


@pytest.mark.parametrize("state", ["is dead", "refuses the password"])
def test_a_fence_device_is_not_repaired_in_time_to_meet_the_budget(state):
    topology = load_with_overrides("web-iscsi", [], {"services": {"web": {"failover_budget": "90s"}}}, "the test")
    before_repair, _ = titled(topology, f"The fencing device of the lost node {state}").split("works again")
    assert int(re.search(r"(\d+) seconds pass", before_repair)[1]) > 90
