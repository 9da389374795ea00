"""The Then steps of ``fenceline.steps.ownership``, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import Undecided
from fenceline.steps import ownership
from tests.steps.colours import A, B, green, red


@pytest.fixture
def held(context, hold):
    """What the node that runs the service holds. The active node starts with it."""
    service = context.cluster.topology.services["web"]
    context.cluster.holdings["rs-01"] = [f"address {service.vip.address}", f"mount {service.filesystem.mountpoint}"]
    hold("rs-01", *context.cluster.holdings["rs-01"])
    return context.cluster.holdings["rs-01"]


def test_vip(context, held, hold):
    green(ownership.has_vip, context, A)
    red(ownership.has_vip, context, B, match="is on rs-01")
    red(ownership.has_vip, context, B, "web", "1")
    green(ownership.lacks_vip, context, B)
    red(ownership.lacks_vip, context, A)
    hold("rs-02", *held)
    red(ownership.has_vip, context, A, match="is on rs-01 and rs-02")


def test_mount(context, held, hold):
    green(ownership.is_mounted_only, context, A)
    red(ownership.is_mounted, context, B)
    green(ownership.is_not_mounted, context, B)
    hold("rs-02", *held)
    green(ownership.is_mounted, context, B)
    red(ownership.is_mounted_only, context, A)
    red(ownership.is_not_mounted, context, B)


def test_a_paused_node_still_holds_its_resources_and_one_that_is_off_does_not(context, held, hold):
    context.cluster.machines["rs-01"].pause()
    red(ownership.has_vip, context, A, match="not running")
    hold("rs-02", *held)
    red(ownership.is_mounted_only, context, B)
    context.cluster.machines["rs-01"].power_off()
    green(ownership.is_mounted_only, context, B)


@pytest.mark.parametrize("seconds", [None, "10"])
def test_the_state_from_before_a_faults_effect_does_not_count(context, held, hold, seconds):
    begin = {"id": 1, "fault": "load", "targets": ["rs-01"], "params": {}, "impact": {"victims": ["rs-01"]}}
    context.run.log.record("fault", None, "fault.begin", begin)
    context.run.log.record("fault", None, "fault.injected", {"id": 1})
    context.clock.soon(2, lambda: hold("rs-01", *held, present=False))
    red(ownership.has_vip, context, A, None, seconds)


def test_runs_on(context, held):
    context.cluster.client.services = ("web",)
    green(ownership.runs_on, context, "web", A)
    red(ownership.runs_on, context, "web", B)
    context.cluster.answering["web"] = False
    red(ownership.runs_on, context, "web", A, match="does not answer")


def test_quorum(context, emit):
    for node in ("rs-01", "rs-02"):
        emit(node, "quorum", quorate=True, members=["rs-01", "rs-02"])
    green(ownership.cluster_has_quorum, context)
    red(ownership.cluster_lacks_quorum, context)
    emit("rs-02", "quorum", quorate=False, members=["rs-02"])
    green(ownership.node_has_quorum, context, A)
    red(ownership.node_has_quorum, context, B)
    green(ownership.node_lacks_quorum, context, B)
    red(ownership.node_lacks_quorum, context, A)
    context.cluster.machines["rs-01"].pause()  # its last report still says quorate
    red(ownership.cluster_has_quorum, context)
    green(ownership.cluster_lacks_quorum, context)
    with pytest.raises(Undecided):
        ownership.node_lacks_quorum(context, "the storage host")
