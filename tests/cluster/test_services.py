"""Finding the serving node: from the observers, or from the cluster's state if they cannot tell."""

import pytest

from fenceline.core.errors import ClusterError
from fenceline.model.load import load_topology

# noqa: F401 - registers the steps used here
from fenceline.steps import faults  # noqa: F401
from fenceline.steps.scheduling import step_for
from tests.cluster.services_helpers import (
    answers,
    cluster,  # noqa: F401  (a fixture)
)
from tests.fakes import make_cluster, make_context


def nowhere(cluster):
    """Make the cluster report no running resource, as before it has recorded a start."""
    cluster.stack.changes = {"resources": ()}


def test_the_answering_node_serves_before_the_cluster_records_it(cluster):
    """A client can get a reply just before Pacemaker records the start."""
    nowhere(cluster)
    with answers(cluster, "rs-02"):
        assert cluster.services.serving("web") == "rs-02"


def test_an_earlier_reply_is_ignored(cluster):
    cluster.log.record(
        "client",
        "rs-01",
        "reply",
        {
            "service": "web",
            "ok": True,
            "sent_ns": cluster.clock.ago(1),
            "sender": "rs-01",
            "status": 200,
            "error": None,
        },
    )
    with answers(cluster, "rs-02"):
        assert cluster.services.serving("web") == "rs-02"


@pytest.mark.parametrize(("node", "ok"), [("rs-01", False), (None, True)], ids=["nobody answers", "nobody knows who"])
def test_without_a_client_the_cluster_is_queried(cluster, node, ok):
    cluster.owners["web"] = "rs-02"
    with answers(cluster, node, ok=ok):
        assert cluster.services.serving("web") == "rs-02"


def test_with_real_servers_the_vip_holder_serves(tmp_path):
    with make_cluster(load_topology("lvs-keepalived"), tmp_path) as cluster:
        name, service = next(
            (name, candidate) for name, candidate in cluster.topology.services.items() if candidate.real_servers
        )
        first, second = cluster.topology.cluster_nodes[:2]
        real_server = cluster.topology.nodes_with("real-server")[0]
        cluster.client.services = (name,)
        cluster.holdings = {second: [f"address {service.vip.address}"]}
        with answers(cluster, real_server, name):
            assert cluster.services.serving(name) == second
            cluster.holdings[first] = cluster.holdings[second]  # with two holders, the observers cannot tell
            assert cluster.services.serving(name) == cluster.owners[name]


def test_the_cluster_is_given_time_to_report(cluster):
    nowhere(cluster)
    cluster.clock.soon(19, cluster.stack.changes.clear)
    assert cluster.services.owner("web") == "rs-01"


def test_a_failed_query_is_retried(cluster):
    cluster.stack.broken = ClusterError("no node tells the cluster's state")
    cluster.clock.soon(19, setattr, cluster.stack, "broken", None)
    assert cluster.services.owner("web") == "rs-01"


def test_a_service_that_runs_nowhere_is_an_error(cluster):
    nowhere(cluster)
    with pytest.raises(ClusterError, match="the service 'web' does not run completely on any node .*waited"):
        cluster.services.owner("web")
    cluster.stack.broken = ClusterError("no node tells the cluster's state")
    with pytest.raises(ClusterError, match="no node tells the cluster's state"):
        cluster.services.owner("web")


def test_steps_and_roles_use_the_answering_node(cluster, tmp_path, monkeypatch):
    nowhere(cluster)
    with answers(cluster, "rs-02"):
        context = make_context(cluster, tmp_path, "web")
        injected = []
        monkeypatch.setattr(
            context.faults, "inject", lambda name, **parameters: injected.append((name, parameters["node"]))
        )
        step_for(context, 'the process of "web" is killed')()
        step_for(context, 'the process of "web" hangs')()
    assert injected == [("service-kill", "rs-02"), ("service-hang", "rs-02")]
    assert context.node("the active node") == "rs-02" and context.node("the standby") == "rs-01"
