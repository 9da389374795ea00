"""Random chaos waits only for a moment that an earlier action brings about."""

import pytest

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.generation.moments import moments_caused_by
from fenceline.chaos.profile import Profile, load_profile
from fenceline.chaos.schedule import Action
from fenceline.model.load import load_topology, load_with_overrides

TAKEOVER = {"node rs-02 starts to mount", "node rs-02 has mounted", "node rs-02 has the VIP"}
CUT = {"node": "rs-01", "networks": ["heartbeat"]}


def caused(topology, fault, parameters, at=2, lasts=40):
    generator = ScheduleGenerator(topology, load_profile("power"))
    action = Action.model_validate({"fault": fault, "with": parameters, "at": at, "for": lasts})
    return set(moments_caused_by(generator.footprint(action, 60), topology, generator.service, 60))


@pytest.mark.parametrize(
    ("fault", "parameters", "timing", "moments"),
    [
        ("power-off", {"node": "rs-01"}, {}, {"fencing starts", "node rs-01 has been fenced", *TAKEOVER}),
        ("power-off", {"node": "rs-02"}, {}, {"fencing starts", "node rs-02 has been fenced"}),
        ("power-off", {"node": "rs-01"}, {"at": 59}, set()),
        ("standby", {"node": "rs-01"}, {}, TAKEOVER),
        ("standby", {"node": "rs-02"}, {}, set()),
        ("network-cut", CUT, {}, {"fencing starts"}),
        ("network-cut", CUT, {"lasts": 0.5}, set()),
    ],
)
def test_a_fault_causes_its_moments(web, fault, parameters, timing, moments):
    assert caused(web, fault, parameters, **timing) == moments


def test_a_boot_is_awaited_only_if_it_comes_within_the_episode():
    quick = load_with_overrides("web-iscsi", [], {"hardware": "virtual-machine"}, "the test")
    assert "node rs-01 boots" in caused(quick, "power-off", {"node": "rs-01"})
    assert "node rs-01 boots" not in caused(quick, "power-off", {"node": "rs-01"}, at=20)


@pytest.mark.parametrize("name", ["pgsql-patroni", "redis-sentinel", "pgsql-paf"])
def test_only_the_loss_of_a_databases_primary_brings_a_successor(name):
    topology = load_topology(name)
    primary, replica, *_ = topology.preferred_nodes(next(iter(topology.services)))
    assert f"node {primary} has a successor" in caused(topology, "power-off", {"node": primary})
    assert not any("successor" in moment for moment in caused(topology, "power-off", {"node": replica}))


def test_only_the_node_that_is_cut_off_loses_quorum():
    topology = load_topology("web-iscsi-3")
    node = topology.cluster_nodes[-1]
    moments = caused(topology, "network-cut", {"node": node, "networks": topology.networks_with("heartbeat")})
    assert [moment for moment in moments if "quorum" in moment] == [f"node {node} loses quorum"]


@pytest.mark.parametrize(("faults", "waits"), [({"clock-drift": 1}, False), ({"clock-drift": 1, "power-off": 1}, True)])
def test_an_action_waits_only_after_a_cause(web, faults, waits):
    generator = ScheduleGenerator(web, Profile(mode="any", faults=faults, share_during_failover=1))
    actions = [action for seed in range(10) for action in generator.generate(seed, 60).actions]
    assert len(actions) > 10 and any(action.after for action in actions) is waits
