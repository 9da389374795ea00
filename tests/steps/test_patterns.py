"""Each step text of the features matches exactly one definition, and its arguments are converted correctly."""

from __future__ import annotations

import re
from pathlib import Path

import pytest
from pytest_bdd.feature import get_feature
from pytest_bdd.steps import step_function_context_registry

from fenceline.api.step_patterns import phrase
from fenceline.core.errors import ClusterError, FaultError, Timeout
from fenceline.machines.protocol import Power
from fenceline.scenario.feature_checks import step_problems, title_problems
from fenceline.steps import actions, faults, preconditions  # noqa: F401 - importing a module registers its steps
from fenceline.steps.scheduling import step_for

FEATURES = Path(__file__).parents[2] / "features"
FILES = sorted(FEATURES.rglob("*.feature"))


def definitions():
    unique = {id(context): context for context in step_function_context_registry.values()}.values()
    return [context for context in unique if context.step_func.__module__.startswith("fenceline.steps.")]


def matching_steps(text: str, kind: str) -> set[str]:
    return {
        context.step_func.__name__
        for context in definitions()
        if context.type in (None, kind) and context.parser.is_matching(text)
    }


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_every_step_of_the_features_matches_one_definition(path):
    feature = get_feature(str(path.parent), path.name)
    assert feature.scenarios
    assert list(step_problems(path, feature)) == []
    assert list(title_problems(path)) == []


def test_there_are_features():
    assert len(FILES) >= 7


@pytest.mark.parametrize(
    ("text", "kind", "expected_step"),
    [
        ("nobody is fenced", "then", "nobody_fenced"),
        ("nobody is fenced for 8 seconds", "then", "nobody_fenced_for"),
        ("the active node is fenced within 20 seconds", "then", "is_fenced"),
        ("the active node is fenced within 1 second", "then", "is_fenced"),
        ("somebody is fenced within 20 seconds", "then", "somebody_fenced"),
        ("the active node is not fenced for 2.5 seconds", "then", "is_not_fenced"),
        ('"web" answers within 3 seconds', "then", "answers"),
        ('"web" does not answer for 3 seconds', "then", "stays_down"),
        ('"web" stops answering within 3 seconds', "then", "stops_answering"),
        ('the active node stops "web" within 3 seconds', "then", "node_stops"),
        ("the power of the active node is cut", "when", "power-off"),
        (
            "as many of the packets on the heartbeat network are dropped as the cluster tolerates",
            "when",
            "as_many_dropped_as_tolerated",
        ),
        ("the storage network of node rs-01 is cut", "when", "network-cut"),
        ("the ping node client answers no ping", "when", "ping-lost"),
        ('the ping node "client" answers no ping', "when", "ping-lost"),
        ('the network "storage" of node rs-01 is cut', "when", "network-cut"),
        ("all networks of the active node are cut", "when", "network-cut"),
        ("the storage network of node rs-01 is restored", "when", "heal network-cut"),
        ("the cluster has recovered within 9 seconds", "when", "recovery_awaited"),
        ("the cluster has recovered within 9 seconds", "then", "has_recovered"),
        ("the fencing device of the standby does not answer", "given", "fence-device-dead"),
        ('the topology "x" is up and "web" is answering', "given", "topology_is_up"),
        ('the topology "x" is up and "web" is answering, with', "given", "changed_topology_is_up"),
        ("failed actions are cleaned up", "when", "cleaned_up"),
        ("the standby has lost sight of the active node within 10 seconds", "when", "lost_sight"),
    ],
)
def test_text_matches_the_expected_step(text, kind, expected_step):
    assert matching_steps(text, kind) == {expected_step}


@pytest.mark.parametrize(
    ("text", "kind"),
    [
        ("the active node is fenced within", "then"),
        ("the active node is fenced within 20 s", "then"),
        ("the active node is fenced within soon seconds", "then"),
        ("the active node is fenced within -1 seconds", "then"),
        ("the active node is fenced within 20 seconds or so", "then"),
        ("nobody is fenced at all", "then"),
        ("the beat network of the active node is cut", "when"),
        ("the power of the active node is cut", "then"),
        ("the active node is fenced within 20 seconds", "when"),
        ("web answers within 3 seconds", "then"),
    ],
)
def test_invalid_text_matches_no_step(text, kind):
    assert matching_steps(text, kind) == set()


def test_step_patterns_do_not_overlap():
    """Each pattern, once filled in, matches only its own step."""
    placeholders = {
        "<node>": "the active node",
        "<other>": "the standby",
        "<seconds>": "5 seconds",
        "<service>": '"web"',
        "<network>": 'network "ring-a"',
    }
    for context in definitions():
        text = _filled(context.parser.name, placeholders)
        assert matching_steps(text, context.type or "given") == {context.step_func.__name__}, text


def _filled(pattern: str, words: dict[str, str]) -> str:
    for placeholder, value in words.items():
        escaped = re.escape(phrase(placeholder).name.removesuffix("$"))
        pattern = re.sub(escaped.replace(re.escape(placeholder), r"<\w+>"), lambda _, value=value: value, pattern)
    pattern = re.sub(r'\(\?P<\w+>\[\^"\]\+\)', "x", pattern)  # anything in quotes
    pattern = re.sub(r"\(\?P<\w+>\\d\+(\(\?:\\\.\\d\+\)\?)?\)", "10", pattern)  # a number
    pattern = re.sub(r"\(\?P<\w+>(\[[\w-]+\]\[A-Za-z0-9-\]\*|\[a-z-\]\+)\)", "one-word", pattern)  # a name
    pattern = re.sub(r"\(\?P<\w+>([a-z -]+)(\|[a-z0-9 -]+)+\)", r"\1", pattern)  # a choice
    pattern = re.sub(r"\(\?P<nth>.*?th\)\)", "99th", pattern)
    pattern = re.sub(r"\(\?P<\w+>(\.|\[\^:\])\+\)", "so be it", pattern)  # anything
    return pattern.replace("seconds?", "seconds").replace('"?', "").replace(r"\.", ".").removesuffix("$")


@pytest.mark.parametrize(
    ("words", "node", "seconds"),
    [
        ("the active node is fenced within 20 seconds", "the active node", "20"),
        ("node rs-01 is fenced within 1.5 seconds", "node rs-01", "1.5"),
        ('the node "rs-01" is fenced within 1 second', 'the node "rs-01"', "1"),
        ("the node that holds the VIP is fenced within 3 seconds", "the node that holds the VIP", "3"),
        ("the second standby is fenced within 3 seconds", "the second standby", "3"),
        ("the node that serves now is fenced within 3 seconds", "the node that serves now", "3"),
        ('the node that serves "web" now is fenced within 3 seconds', 'the node that serves "web" now', "3"),
        (
            "the member with the connection to node web-1 is fenced within 3 seconds",
            "the member with the connection to node web-1",
            "3",
        ),
    ],
)
def test_arguments_are_parsed(words, node, seconds):
    assert phrase(r"<node> is fenced within <seconds>").parse_arguments(words) == {"node": node, "seconds": seconds}


# -- faults that When steps inject ---------------------------------------------------------------------------------


@pytest.fixture
def injected(context, monkeypatch):
    """Record injections and heals without performing them."""
    done = []
    monkeypatch.setattr(context.faults, "inject", lambda name, **parameters: done.append(("inject", name, parameters)))
    monkeypatch.setattr(context.faults, "heal_any", lambda wanted: done.extend(("heal", *entry) for entry in wanted))
    return done


NETWORKS = ("heartbeat", "service", "storage", "management")
EXPECTED_FAULTS = {
    "the storage network of the standby is cut": ("inject", "network-cut", {"node": "rs-02", "networks": ("storage",)}),
    'the network "heartbeat" of the active node is cut': (
        "inject",
        "network-cut",
        {"node": "rs-01", "networks": ("heartbeat",)},
    ),
    "all networks of the active node are cut": ("inject", "network-cut", {"node": "rs-01", "networks": NETWORKS}),
    "the networks of the active node are restored": ("heal", "network-cut", {"node": "rs-01"}),
    "the power of the active node is cut": ("inject", "power-off", {"node": "rs-01"}),
    "the active node is switched on": [
        ("heal", name, {"node": "rs-01"}) for name in ("panic", "power-off", "shutdown")
    ],
    "the active node panics": ("inject", "panic", {"node": "rs-01"}),
    "the active node hangs": ("inject", "hang", {"node": "rs-01"}),
    "the active node wakes up": ("heal", "hang", {"node": "rs-01"}),
    "12.5 % of the packets on the heartbeat network are dropped": (
        "inject",
        "packet-drop",
        {"network": "heartbeat", "percent": 12.5},
    ),
    "the CPU of the active node is 80 % busy for 60 seconds": (
        "inject",
        "cpu-load",
        {"node": "rs-01", "percent": 80.0, "seconds": 60.0},
    ),
    "the CPU of the active node is overloaded for 60 seconds": (
        "inject",
        "cpu-overload",
        {"node": "rs-01", "seconds": 60.0},
    ),
    'the daemon "corosync" is killed on the standby': (
        "inject",
        "daemon-kill",
        {"node": "rs-02", "daemon": "corosync"},
    ),
    'all processes of the daemon "corosync" are killed on the standby': (
        "inject",
        "daemon-kill",
        {"node": "rs-02", "daemon": "corosync", "processes": "all"},
    ),
    'the process of "web" is killed': ("inject", "service-kill", {"node": "rs-01", "service": "web"}),
    '"web" is moved to the standby': ("inject", "move", {"service": "web", "node": "rs-02"}),
    "the active node is put into standby": ("inject", "standby", {"node": "rs-01"}),
    "the active node is taken out of standby": ("heal", "standby", {"node": "rs-01"}),
    "the fencing device of the active node stops answering": ("inject", "fence-device-dead", {"node": "rs-01"}),
}


@pytest.mark.parametrize("text", EXPECTED_FAULTS)
def test_step_injects_or_heals_the_expected_fault(context, injected, text):
    step = next(step for step in definitions() if step.type == "when" and step.parser.is_matching(text))
    step.step_func(context, **step.parser.parse_arguments(text))
    expected = EXPECTED_FAULTS[text]
    assert injected == (expected if isinstance(expected, list) else [expected])


def test_unmet_wait_is_not_a_cluster_failure(context):
    context.run.log.record("guest", "rs-02", "quorum", {"quorate": True, "members": ["rs-01", "rs-02"]})
    with pytest.raises(FaultError, match="rs-02 to lose sight of rs-01"):
        actions.lost_sight(context, "the standby", "the active node", "0.1")
    context.run.log.record("guest", "rs-02", "quorum", {"quorate": True, "members": ["rs-02"]})
    actions.lost_sight(context, "the standby", "the active node", "0.1")


def test_heal_all_heals_or_names_the_failures(context):
    context.faults.inject("standby", node="rs-01")
    began = context.clock.now_ns()
    actions.all_healed(context)
    assert context.cluster.faults.active == [] and context.windows.last_action.start_ns > began
    context.faults.inject("network-cut", node="rs-01", networks=("storage",))
    context.cluster.machines["rs-01"].stuck = "link"
    with pytest.raises(ClusterError, match="could not be healed: network-cut: the cables of rs-01 in storage"):
        actions.all_healed(context)


def test_only_matching_faults_are_healed(context):
    context.faults.inject("network-cut", node="rs-01", networks=("storage",))
    context.faults.inject("network-cut", node="rs-02", networks=("storage",))
    context.faults.heal("network-cut", node="rs-01")
    assert [active.fault.node for active in context.cluster.faults.active] == ["rs-02"]
    with pytest.raises(FaultError, match="no fault network-cut is active, so there is nothing to heal"):
        context.faults.heal("network-cut", node="rs-01")


@pytest.mark.parametrize("why", ["power-off-several", "shutdown", "fence"])
def test_switch_on_works_for_any_cause_of_power_off(context, why):
    machine = context.cluster.machine("rs-01")

    def tick() -> None:
        if machine.power() is Power.ON:
            context.run.log.record("guest", "rs-01", "tick", {})

    with context.clock.every(0.25, tick):
        if why == "power-off-several":
            context.faults.inject(why, nodes=("rs-01", "rs-02"))
        elif why == "shutdown":
            context.clock.soon(0.1, machine.power_off, why)
            context.faults.inject(why, node="rs-01")
        else:
            machine.power_off(why)
        switch_on = step_for(context, "the active node is switched on")
        switch_on()
        assert machine.power() is Power.ON
        switch_on()  # the node is already on


def test_switching_on_a_node_that_was_never_off_is_an_error(context):
    with pytest.raises(FaultError, match="is active, so there is nothing to heal"):
        step_for(context, "the standby is switched on")()


def test_one_component_is_started_where_all_were_stopped(context):
    step_for(context, "corosync is started again on the standby")()
    assert context.cluster.session("rs-02").commands == [["systemctl", "--no-block", "start", "corosync"]]


def test_deadlines_start_before_the_injection(context):
    began = context.clock.now_ns()
    active = context.faults.inject("standby", node="rs-01")
    assert began <= context.windows.last_action.start_ns <= active.begun_ns


# -- Given ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("text", ["a: [1", "- 1", "just words", ""])
def test_topology_changes_must_be_a_mapping(context, text):
    with pytest.raises(FaultError, match="the changes to topology 'web-iscsi' are not"):
        preconditions.changed_topology_is_up(context, "web-iscsi", "web", text)


def test_expectation_is_recorded_or_refused(context):
    preconditions.violation_expected(context, "single mount")
    preconditions.violation_allowed(context, "one instance")
    preconditions.outage_expected(context, "web", "so be it")
    assert [event.data for event in context.run.log.events() if event.kind == "expect"] == [
        {"invariant": "single mount", "always": True},
        {"invariant": "one instance", "always": False},
        {"outage": "web", "why": "so be it"},
    ]
    for step in (preconditions.violation_expected, preconditions.violation_allowed):
        with pytest.raises(FaultError, match="no invariant 'peace'; there are .*single mount"):
            step(context, "peace")


def test_a_cluster_that_acknowledges_no_write_is_not_ready(context, monkeypatch):
    def fail(within):
        raise Timeout("no write", within)

    cluster, context._cluster = context.cluster, None
    monkeypatch.setattr(context.pool, "acquire", lambda *_: cluster)
    monkeypatch.setattr(context.run, "note", lambda **_: None)
    monkeypatch.setattr(cluster.append_client, "wait_acknowledged", fail)
    count = len(cluster.log.events())
    with pytest.raises(Timeout, match="no write"):
        context.bring_up("web-iscsi", "web")
    assert "ready" not in [event.kind for event in cluster.log.events()[count:]]


def test_bring_up_changes_the_topology_and_knows_the_roles(context, monkeypatch):
    context._cluster = None
    with pytest.raises(ClusterError, match="needs a Given step"):
        _ = context.cluster
    received = []

    def acquire(topology, begin, consoles, seed):
        received.append(topology)
        begin()
        return cluster

    pool = context.pool
    cluster = pool._cluster
    monkeypatch.setattr(pool, "acquire", acquire)
    preconditions.changed_topology_is_up(context, "web-iscsi", "web", "fencing: {delay: {rs-01: 4s, rs-02: 4s}}")
    assert received[0].fencing.delay == {"rs-01": 4.0, "rs-02": 4.0}
    assert received[0].stack.token == 1.0  # other settings are unchanged
    assert [event.kind for event in context.run.log.events()][-1] == "ready"
    context._cluster = None
    with pytest.raises(ClusterError, match="has no service 'mail'; it has web"):
        preconditions.topology_is_up(context, "web-iscsi", "mail")


def test_second_standby_role(tmp_path):
    from fenceline.model.load import load_topology
    from tests.fakes import make_cluster, make_context

    with make_cluster(load_topology("web-iscsi-3"), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "webservice")
        assert [context.node(role) for role in ("the active node", "the standby", "the second standby")] == [
            "node1",
            "node2",
            "node3",
        ]
        cluster.owners["webservice"] = "node2"
        context._assign_roles(cluster.topology, "webservice")
        assert [context.node(role) for role in ("the active node", "the standby")] == ["node2", "node1"]
        assert cluster.machines["node1"].power() is Power.ON


def test_tolerated_loss_follows_from_the_corosync_settings(context, monkeypatch):
    calls = []
    monkeypatch.setattr(context.faults, "inject", lambda name, **parameters: calls.append((name, parameters)))
    actions.as_many_dropped_as_tolerated(context, "heartbeat network")
    assert calls == [("packet-drop", {"network": "heartbeat", "percent": 1.1})]
