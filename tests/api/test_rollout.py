"""The order in which the scenarios of a rollout act."""

from unittest.mock import Mock

from fenceline.api import rollout
from fenceline.model.load import load_topology


def actions(scenario_function, name, members=None):
    topology = load_topology(name)
    service, serving, done = next(iter(topology.services)), [topology.cluster_nodes[0]], []

    def inject(fault, node, **_):
        done.append(f"{fault} {node}")
        if fault == "move":
            serving.append(node)

    scenario = Mock(service=service, node=lambda _: serving[-1], inject=inject)
    scenario.expect_recovery = lambda within_s: done.append("healthy")
    scenario.sleep = lambda seconds: done.append(f"{done.pop()} {seconds} s")
    scenario.expect_failover = lambda: done.append("failover")
    scenario_function(scenario, topology, topology.cluster_nodes if members is None else members, 30)
    return ", ".join(done)


def test_the_standby_goes_first_and_takes_the_service():
    assert (
        actions(rollout.node_by_node, "web-iscsi")
        == "upgrade rs-02, healthy 30 s, move rs-02, upgrade rs-01, healthy 30 s"
    )


def test_keepalived_hands_over_by_stopping():
    assert actions(rollout.node_by_node, "haproxy-keepalived") == "upgrade lb2, healthy 30 s, upgrade lb1, healthy 30 s"


def test_a_cluster_wide_change_moves_nothing():
    assert actions(rollout.node_by_node, "web-iscsi", ()) == "upgrade rs-02, healthy 30 s"


def test_the_active_node_is_cut_before_it_has_the_change():
    assert actions(rollout.mixed_failover, "web-iscsi-3") == (
        "upgrade node2, healthy 30 s, upgrade node3, healthy 30 s, power-off the node that serves now, failover"
    )
