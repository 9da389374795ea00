"""A scenario that requires more than its topology supports is refused at collection."""

from types import SimpleNamespace

import pytest
from pytest_bdd import parsers

from fenceline.api.step_patterns import _with_context_fixture, phrase, then
from fenceline.core.errors import FaultError
from fenceline.model.load import load_topology
from fenceline.scenario.static_context import StaticContext
from fenceline.scenario.step_requirements import _unknown_reference, needs, required_capabilities
from fenceline.stacks.capabilities import capabilities_of, missing_capabilities_reason, packet_kinds

FEATURE = """Feature: f
  Scenario: s
    Given the topology "{topology}" is up and "web" is answering{with_changes}
    When {when}
    Then {then}
"""
CUT = "the power of the active node is cut"
BACK = '"web" relocates to the standby within 30 seconds'


@pytest.fixture
def problems(tmp_path):
    def collect(topology, when=CUT, then=BACK, changes=""):
        from pytest_bdd.feature import get_feature

        from fenceline.scenario.feature_checks import step_definitions
        from fenceline.scenario.step_requirements import capability_problems

        path = tmp_path / f"f{len(list(tmp_path.iterdir()))}.feature"  # pytest-bdd caches features by path
        extra = f', with\n      """\n      {changes}\n      """' if changes else ""
        path.write_text(FEATURE.format(topology=topology, when=when, then=then, with_changes=extra))
        return list(capability_problems(path, get_feature(str(tmp_path), path.name), step_definitions()))

    return collect


def test_supported_steps_are_accepted(problems):
    for topology in ("web-iscsi", "web-nfs-heartbeat", "lvs-keepalived"):
        assert problems(topology) == []


@pytest.mark.parametrize(
    ("topology", "when", "then", "fragment"),
    [
        ("web-nfs-heartbeat", CUT, "the surviving partition has quorum", "quorum"),
        ("web-nfs-heartbeat", CUT, "no service ran without quorum", "quorum"),
        ("web-nfs-heartbeat", CUT, "the active node is fenced within 20 seconds", "fencing"),
        ("web-nfs-heartbeat", 'the daemon "corosync" is killed on the active node', BACK, "daemon corosync"),
        ("web-nfs-heartbeat", "the DC hangs", BACK, "DC"),
        ("lvs-keepalived", "the power of the DC is cut", BACK, "DC"),
        ("web-iscsi", 'the daemon "heartbeat" is killed on the active node', BACK, "daemon heartbeat"),
        ("lvs-keepalived", "the active node is put into standby", BACK, "standby"),
        ("lvs-keepalived", "50 ms after the standby has the VIP: the active node is put into standby", BACK, "standby"),
        ("web-iscsi", "the vrrp packets on the heartbeat network are dropped", BACK, "packets vrrp"),
        ("lvs-keepalived", "the heartbeat packets on the heartbeat network are dropped", BACK, "packets heartbeat"),
        ("web-nfs-heartbeat", "the totem packets on the heartbeat network are dropped", BACK, "packets totem"),
        ("web-nfs-heartbeat", "the cluster is put into maintenance mode", BACK, "maintenance"),
        ("lvs-keepalived", "the cluster is put into maintenance mode", BACK, "maintenance"),
        ("lvs-keepalived", "fencing is switched off in the cluster's configuration", BACK, "configuration"),
        (
            "web-nfs-heartbeat",
            "50 ms after fencing starts: the cluster is put into maintenance mode",
            BACK,
            "maintenance",
        ),
        ("web-nfs-heartbeat", CUT, '"web" is restarted in place on the active node within 5 seconds', "restart"),
    ],
)
def test_unsupported_steps_are_reported_with_the_stack(problems, topology, when, then, fragment):
    reported = problems(topology, when, then)
    assert len(reported) == 1
    assert f"the {load_topology(topology).stack.kind} stack" in reported[0]
    assert f"offers no {fragment}" in reported[0]
    assert ".feature:" in reported[0]


@pytest.mark.parametrize(
    ("when", "then", "expected"),
    [
        ("the power of node rs-09 is cut", BACK, "'node rs-09' is not a node of this topology; use the active node"),
        (CUT, "the second standby is fenced within 9 seconds", "'the second standby' is not a node of this topology"),
        ('the network "ring" of the active node is cut', BACK, 'web-iscsi has no network "ring"; its networks are'),
        ('the disk behind the LUN "data" fails', BACK, "no LUN 'data' in web-iscsi; there are www"),
        ('the node that serves "shop" now hangs', BACK, "no service 'shop'; there are web"),
        (CUT, '"shop" answers within 9 seconds', "web-iscsi has no service 'shop'; there are web"),
        (CUT, 'the invariant "two mounts" is violated within 9 seconds', "no invariant 'two mounts'"),
        ('the fault "network-cutt" is injected with node=rs-01', BACK, "the nearest: network-cut"),
        (
            "9 ms after the VIP moves: the power of the standby is cut",
            BACK,
            "'the VIP moves' is not an event that a step can wait for",
        ),
        (
            "9 ms after node rs-09 boots: the power of the standby is cut",
            BACK,
            "'node rs-09' is not a node of this topology",
        ),
    ],
)
def test_an_unknown_name_is_reported_at_collection(problems, when, then, expected):
    """Otherwise the error would come minutes later, from the running cluster, and make the run BROKEN."""
    (reported,) = problems("web-iscsi", when, then)
    assert expected in reported


@pytest.mark.parametrize(
    ("when", "then_when", "expected"),
    [
        (
            CUT,
            "the networks of the active node are restored",
            "nothing to heal in this scenario: it is for network-cut",
        ),
        ("the heartbeat network of the active node is cut", "the networks of the active node are restored", ""),
        (
            "9 ms after fencing starts: the heartbeat network of the active node is cut",
            "the networks of the active node are restored",
            "",
        ),
        (
            "9 ms after fencing starts: the networks of the active node are restored",
            "the heartbeat network of the active node is cut",
            "",
        ),
        (
            'the fault "network-cut" is injected with node=rs-01 networks=heartbeat',
            "the networks of node rs-01 are restored",
            "",
        ),
        ("the active node hangs", "the active node is switched on", ""),  # also a node that fencing left off
    ],
)
def test_a_healing_without_a_fault_is_reported_at_collection(problems, when, then_when, expected):
    reported = problems("web-iscsi", f"{when}\n    And {then_when}")
    assert expected in reported[0] if expected else reported == []


@pytest.mark.parametrize(
    ("then", "instead"),
    [
        ("the downtime is at most 1 second", 'the outage of "web" was at most'),
        ("node3 does not have any VIP", 'the VIP of "web"'),
        ("node3 never has a VIP", 'the VIP of "web"'),
        ("node3 has the VIPs within 5 seconds", 'the VIP of "web"'),
        ("exactly one node owns the VIP", 'the VIP of "web"'),
    ],
)
def test_a_step_that_may_mean_several_services_is_refused(problems, then, instead):
    (reported,) = problems("services-3", then=then)
    assert "any of the services web, app" in reported and instead in reported


def test_a_step_that_names_one_of_several_services_is_accepted(problems):
    assert problems("services-3", then='node3 never has the VIP of "app"') == []
    assert "no service 'db9'" in problems("services-3", then='node3 never has the VIP of "db9"')[0]


def test_a_second_topology_is_reported_at_collection(problems):
    (problem,) = problems("web-iscsi", when=f'{CUT}\n    Given the topology "web-iscsi" is up and "web" is answering')
    assert ".feature:5: a scenario has one cluster" in problem


def test_every_possible_active_node_is_considered(problems):
    """The first node is not in that network, but the service may start on the other node."""
    changes = (
        "{nodes: {rs-01: {networks: [heartbeat, service, storage, management]}}, "
        "networks: {ring: {role: heartbeat, subnet: 10.71.9.0/24}}}"
    )
    when = 'the network "ring" of the active node is cut'
    assert problems("web-iscsi", when, changes=changes) == []
    assert problems("web-iscsi", when.replace("the active node", "node rs-01"), changes=changes)


def test_arguments_of_third_party_steps_are_not_checked():
    reading = StaticContext(load_topology("web-iscsi"), "web", "rs-01")

    @then(parsers.re(r"the unit (?P<service>\S+) of (?P<node>\S+) is well"))
    def theirs(scene, service, node): ...

    @then(phrase("<service> is well on <node>"))
    def ours(scene, service, node): ...

    theirs.check_arguments(reading, {"service": "cron", "node": "rs-01"})
    with pytest.raises(FaultError, match="no service 'cron'"):
        ours.check_arguments(reading, {"service": "cron", "node": "node rs-01"})


def test_arguments_that_need_a_running_cluster_are_not_checked():
    def step(scene): ...

    step.check_arguments = lambda scene, words: scene.cluster.stack.state()
    context = SimpleNamespace(step_func=step, parser=SimpleNamespace(parse_arguments=lambda text: {}))
    assert _unknown_reference(context, "x", [StaticContext(load_topology("web-iscsi"), "web", "rs-01")]) is None


@pytest.mark.parametrize(
    "when",
    [
        "the DC hangs",
        "the node that serves now hangs",
        'the node that serves "web" now hangs',
        "the storage host hangs",
        "node rs-02 is put into maintenance",
        "the heartbeat network splits into the standby and the others",
        'the process of "web" hangs',
    ],
)
def test_roles_that_need_a_running_cluster_are_accepted(problems, when):
    assert problems("web-iscsi", when) == []


def test_the_scenario_s_own_changes_count(problems):
    then = "the active node is fenced within 20 seconds"
    assert problems("web-nfs-heartbeat", then=then, changes="fencing: {method: ipmi}") == []
    assert problems("web-nfs-heartbeat", then=then)


def test_a_fencing_may_be_expected_of_a_pacemaker_that_has_it_switched_off(problems):
    """The run then shows what happens without it, and fails."""
    then = "the active node is fenced within 20 seconds"
    assert problems("web-iscsi", then=then, changes="fencing: {method: none}") == []


def test_an_invalid_topology_is_reported_too(problems):
    assert "no topology 'web-floppy'" in problems("web-floppy")[0]
    assert "deadtime" in problems("web-nfs-heartbeat", changes="stack: {deadtime: 1ms}")[0]


def test_packets_are_those_that_are_sent():
    assert packet_kinds(load_topology("web-nfs-heartbeat")) == {"all", "arp", "http", "heartbeat", "nfs"}
    assert packet_kinds(load_topology("web-iscsi")) == {"all", "arp", "http", "totem", "iscsi", "ipmi"}
    assert packet_kinds(load_topology("lvs-keepalived")) == {"all", "arp", "http", "vrrp"}


FARM = """  Scenario Outline: s
    Given the topology "<topology>" is up and "<service>" is answering
    When the process of "<service>" is killed
    Then "<service>" relocates to the standby within 5 seconds

    Examples:
      | topology       | service |
      | web-iscsi      | web     |
      | lvs-keepalived | web     |
      | gfs2-iscsi     | farm    |
      | ledger-iscsi   | web     |
"""


def test_an_unsupported_row_is_refused_and_not_skipped(tmp_path):
    from pytest_bdd.feature import get_feature

    from fenceline.model.load import load_topology
    from fenceline.scenario.feature_checks import step_definitions
    from fenceline.scenario.step_requirements import capability_problems

    farm = next(iter(load_topology("gfs2-iscsi").services))
    path = tmp_path / "farm.feature"
    path.write_text("Feature: f\n" + FARM.replace("farm", farm))
    reported = list(capability_problems(path, get_feature(str(tmp_path), path.name), step_definitions()))
    assert [
        fragment
        for line in reported
        for fragment in ("process web", f"failover {farm}", "has no service 'web'")
        if fragment in line
    ] == ["process web", f"failover {farm}", "has no service 'web'"]
    assert not any("web-iscsi" in line for line in reported)


def test_the_daemons_are_those_that_run():
    assert "daemon haproxy" in capabilities_of(load_topology("haproxy-keepalived"))
    assert "daemon haproxy" not in capabilities_of(load_topology("lvs-keepalived"))
    # mysqld_safe, which the init script starts, restarts the database
    assert "restart" in capabilities_of(load_topology("mysql-drbd-heartbeat"))
    assert "restart" not in capabilities_of(load_topology("web-nfs-heartbeat"))
    assert missing_capabilities_reason(load_topology("web-iscsi"), ["quorum", "move"]) is None


def test_drbd_is_offered_where_it_is():
    ledger = load_topology("ledger-drbd")
    assert {"DRBD", "DRBD resource r0", "DRBD fencing"} <= capabilities_of(ledger)
    assert "DRBD fencing" not in capabilities_of(load_topology("mysql-drbd-heartbeat"))
    assert "no DRBD resource r7" in missing_capabilities_reason(ledger, ["DRBD resource r7"])
    assert "no DRBD" in missing_capabilities_reason(load_topology("web-iscsi"), ["DRBD"])


@pytest.mark.parametrize("above", [True, False])
def test_needs_may_be_above_or_below_the_step_decorator(above):
    def lunch(scene): ...

    pattern = phrase("it is time for lunch")
    needs("quorum")(then(pattern)(lunch)) if above else then(pattern)(needs("quorum")(lunch))
    context = SimpleNamespace(step_func=_with_context_fixture(lunch), parser=pattern)
    assert required_capabilities(context, "it is time for lunch") == ("quorum",)
