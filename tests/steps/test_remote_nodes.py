"""The member that holds the connection to a remote node."""

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.model.load import load_topology
from fenceline.stacks.state import ResourceState
from fenceline.steps import remote_nodes
from tests.fakes import make_cluster, make_context
from tests.steps.colours import green, red


@pytest.fixture
def stage(tmp_path):
    with make_cluster(load_topology("web-remote"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        hold(context, "node1")
        yield context


def hold(scene, *nodes):
    scene.cluster.stack.changes = {
        "resources": (ResourceState("remote1", "ocf:pacemaker:remote", "Started", nodes, bool(nodes), False, True),)
    }


def test_connection_held_by_another_member(stage):
    remote_nodes.holder_into_standby(stage, "node remote1")
    assert stage.cluster.stack.calls == ["standby node1 True"]
    red(remote_nodes.held_by_another, stage, "node remote1", "0.2", match="a member other than node1 to hold")
    hold(stage)
    red(remote_nodes.held_by_another, stage, "node remote1", "0.2")
    hold(stage, "node2")
    stage.moments.last_fault_ns = stage.run.log.record("test", None, "x", {}).t_ns
    green(remote_nodes.held_by_another, stage, "node remote1", "5")


def test_missing_connection(stage):
    with pytest.raises(ClusterError, match="node2 is not a remote node"):
        remote_nodes.holder_into_standby(stage, "node node2")
    hold(stage)
    with pytest.raises(ClusterError, match="no member holds the connection to remote1"):
        remote_nodes.holder_into_standby(stage, "node remote1")


def test_starting_connection_is_waited_for(stage):
    hold(stage)
    stage.clock.soon(0.2, hold, stage, "node2")
    remote_nodes.holder_into_standby(stage, "node remote1")
    assert stage.cluster.stack.calls == ["standby node2 True"]


def test_connection_holder_can_be_used_as_a_role(stage):
    assert stage.node("the member with the connection to the active node") == "node1"
    assert stage.node("the member with the connection to node remote1") == "node1"


def test_dc_is_resolved_at_its_first_use(stage):
    stage.cluster.stack.changes = {"coordinator": "node2"}
    assert stage.node("the DC") == "node2"
    stage.cluster.stack.changes = {"coordinator": "node1"}
    assert stage.node("the DC") == "node2"


def test_a_cluster_without_a_dc(stage):
    stage.cluster.stack.changes = {"coordinator": None}
    with pytest.raises(FaultError, match="the members have no DC now"):
        stage.node("the DC")
