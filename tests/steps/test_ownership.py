"""The Then steps of ``fenceline.steps.ownership``, passing and failing, and the natural wordings of steps."""

from __future__ import annotations

import pytest

from fenceline.core.errors import Undecided
from fenceline.scenario.feature_checks import display_text, step_definitions
from fenceline.scenario.step_requirements import matches
from fenceline.scenario.step_synonyms import is_about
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


@pytest.mark.parametrize(
    ("step", "function", "arguments"),
    [
        ("then the standby owns the VIP", "has_vip", {"node": B}),
        ('then only node a holds the virtual IP of "x" within 5 seconds', "has_vip", {"service": "x", "seconds": "5"}),
        ("then the VIP is on the standby", "has_vip", {"node": B}),
        ("then the active node no longer has the VIP", "lacks_vip", {"node": A}),
        ("then the file system is mounted on the active node only", "is_mounted_only", {"node": A}),
        ("then the filesystem is only mounted on node a within 5 seconds", "is_mounted_only", {"node": "node a"}),
        ("then the filesystem is mounted on the standby", "is_mounted", {"node": B}),
        ("then the file system is not mounted on the standby", "is_not_mounted", {"node": B}),
        ('then "web" is running on the standby', "runs_on", {"node": B}),
        ("then the cluster has quorum", "cluster_has_quorum", {}),
        ("then the cluster is still quorate", "cluster_has_quorum", {}),
        ("then the cluster does not have quorum", "cluster_lacks_quorum", {}),
        ("then the standby has quorum", "node_has_quorum", {"node": B}),
        ("then the surviving partition has quorum", "survivors_have_quorum", {}),
        ("when 10% of the packets on the heartbeat network are dropped", "packet-drop", {"percent": "10"}),
        ("when there is 10% packet loss on the heartbeat network", "packet-drop", {"percent": "10"}),
        ("when 2.5 percent of packets on the heartbeat network are lost", "packet-drop", {"percent": "2.5"}),
        ("when the clock of the standby runs 5% too fast", "clock-drift", {"percent": "5"}),
        ("when the CPU of the standby is loaded to 80% for 9 seconds", "cpu-load", {"percent": "80"}),
        ("when the CPU of the standby is overloaded for 9 seconds", "cpu-overload", {}),
        ('when the command "echo 10%" is run on the standby', "run_command", {"command": "echo 10%"}),
    ],
)
def test_natural_wordings(step, function, arguments):
    kind, _, text = step.partition(" ")
    (definition,) = (definition for definition in step_definitions() if matches(definition, kind, text))
    assert definition.step_func.__name__ == function
    assert arguments.items() <= (definition.parser.parse_arguments(text) or {}).items()


@pytest.mark.parametrize(
    ("query", "wanted"),
    [
        ("failover", "fails over"),
        ("packet loss", "are dropped"),
        ("Power-off", "the power of NODE is cut"),
        ("split brain", "never mounted on two nodes"),
        ("STONITH", "is fenced"),
    ],
)
def test_steps_are_found_by_the_terms_of_the_field(query, wanted):
    found = [text for text in map(display_text, step_definitions()) if is_about(text, query)]
    assert any(wanted in text for text in found)
    assert not any("seconds pass" in text for text in found)
