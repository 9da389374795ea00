"""When steps that do more than inject one fault."""

import pytest

from fenceline.model.load import load_topology
from fenceline.steps import actions
from tests.fakes import make_cluster, make_context


@pytest.fixture
def context(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        yield make_context(cluster, tmp_path, "web")


def test_cable_is_cut_for_the_given_time(context):
    actions.cut_for_a_while(context, "heartbeat network", "the standby", "2")
    seen = [
        (event.kind, event.node, event.t_ns / 1e9)
        for event in context.run.log.events()
        if event.kind in ("link.down", "link.up")
    ]
    assert [(kind, node) for kind, node, _ in seen] == [("link.down", "rs-02"), ("link.up", "rs-02")]
    assert seen[1][2] - seen[0][2] == pytest.approx(2, abs=0.3)
    assert not context.cluster.faults.active_by_name("network-cut")
