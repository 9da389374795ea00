"""The member that holds the connection to a remote node."""

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.model.load import load_topology
from fenceline.stacks.state import ResourceState
from fenceline.steps import remote_nodes
from tests.fakes import make_cluster, make_context
from tests.steps.colours import acted, fault_was, green, red


@pytest.fixture
def context(tmp_path):
    with make_cluster(load_topology("web-remote"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        hold(context, "node1")
        yield context


def hold(context, *nodes):
    context.cluster.stack.changes = {
        "resources": (ResourceState("remote1", "ocf:pacemaker:remote", "Started", nodes, bool(nodes), False, True),)
    }


def test_connection_held_by_another_member(context):
    remote_nodes.holder_into_standby(context, "node remote1")
    assert context.cluster.stack.calls == ["standby node1 True"]
    red(remote_nodes.held_by_another, context, "node remote1", "0.2", match="another member than node1")
    hold(context)
    red(remote_nodes.held_by_another, context, "node remote1", "0.2")
    hold(context, "node2")
    green(remote_nodes.held_by_another, context, "node remote1", "5")


def test_a_connection_that_has_not_moved_is_not_held_by_another_member(context):
    context.state()
    acted(context)
    red(remote_nodes.held_by_another, context, "node remote1", "0.2", match="node1 holds it")


def test_missing_connection(context):
    with pytest.raises(ClusterError, match="node2 is not a remote node"):
        remote_nodes.holder_into_standby(context, "node node2")
    hold(context)
    with pytest.raises(ClusterError, match="no member holds the connection to remote1"):
        remote_nodes.holder_into_standby(context, "node remote1")


def test_starting_connection_is_waited_for(context):
    hold(context)
    context.clock.soon(0.2, hold, context, "node2")
    remote_nodes.holder_into_standby(context, "node remote1")
    assert context.cluster.stack.calls == ["standby node2 True"]


def test_connection_holder_can_be_used_as_a_role(context):
    assert context.node("the member with the connection to the active node") == "node1"
    assert context.node("the member with the connection to node remote1") == "node1"


def test_dc_is_resolved_at_its_first_use(context):
    context.cluster.stack.changes = {"coordinator": "node2"}
    assert context.node("the DC") == "node2"
    context.cluster.stack.changes = {"coordinator": "node1"}
    assert context.node("the DC") == "node2"


def test_a_cluster_without_a_dc(context):
    context.cluster.stack.changes = {"coordinator": None}
    with pytest.raises(FaultError, match="the members have no DC now"):
        context.node("the DC")


def test_a_member_in_standby_does_not_count_as_the_new_holder(context):
    context.faults.inject("standby", node="node2")
    context.state()
    fault_was(context, 0)
    context.clock.sleep(0.01)
    hold(context, "node2")
    red(remote_nodes.held_by_another, context, "node remote1", "0.2", match="node2 holds it")
