"""A failing schedule is written as a feature whose steps inject the same faults."""

from __future__ import annotations

import re
from dataclasses import asdict
from types import SimpleNamespace

import pytest

from fenceline.chaos.feature_writer import FailingSchedule, feature_text, injection_step
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.profile import load_profile
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action, parse_schedule, resolve_roles
from fenceline.chaos.step_writer import StepWriter
from fenceline.faults import make_fault
from fenceline.impacts.survivability import is_independent
from fenceline.model.load import load_topology
from fenceline.scenario.roles import assign_roles
from fenceline.steps.scheduling import step_for
from tools.reference.steps import load_steps

TOPOLOGIES = (
    "web-iscsi",
    "web-iscsi-3",
    "ledger-drbd",
    "lvs-keepalived",
    "web-nfs-heartbeat",
    "gfs2-iscsi",
    "services-3",
    "ha-nfs",
)


@pytest.fixture(scope="module", autouse=True)
def _steps():
    load_steps()


class RecordingContext:
    """A scenario context that records the faults that steps inject while ``serving`` is the active node."""

    def __init__(self, topology, service: str, serving: str) -> None:
        self.cluster = SimpleNamespace(topology=topology, services=SimpleNamespace(serving=lambda name: serving))
        self._known = assign_roles(topology, service, topology.preferred_nodes(service)[0]) | {ACTIVE_NODE_NOW: serving}
        self.faults = self
        self.injected: list = []

    def node(self, phrase: str) -> str:
        return self._known.get(phrase, phrase.removeprefix("node "))

    def inject(self, name: str, **parameters) -> None:
        self.injected.append(make_fault(name, **parameters))


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_a_written_step_injects_the_generated_fault(topology):
    loaded = load_topology(topology)
    service = next(iter(loaded.services))
    writer = StepWriter(loaded, service)
    generator = ScheduleGenerator(loaded, load_profile("everything"))
    specific_steps, count = 0, 0
    for seed in range(12):
        for action in generator.generate(seed, 90).actions:
            for serving in loaded.preferred_nodes(service)[:2]:
                context = RecordingContext(loaded, service, serving)
                step_text = injection_step(action, writer)
                step_for(context, step_text)()
                expected = make_fault(action.fault, **resolve_roles(action.fault, action.parameters, context.node))
                assert [asdict(fault) for fault in context.injected] == [asdict(expected)], step_text
            specific_steps += writer.injection_step(action) is not None
            count += 1
    # The rest, about an eighth, use the generic step with command-line syntax.
    assert specific_steps > 0.8 * count


def test_a_feature_contains_the_whole_schedule(web):
    schedule = parse_schedule(
        {
            "topology": "web-iscsi",
            "service": "web",
            "length": 60,
            "changes": {"services": {"web": {"failover_budget": "20s"}}},
            "actions": [
                {"fault": "network-cut", "with": {"node": "rs-01", "networks": "heartbeat"}, "at": 2, "for": 10},
                {"fault": "stun", "with": {"node": "rs-02", "seconds": 5}, "at": 4.5},
                {
                    "fault": "power-off",
                    "with": {"node": ACTIVE_NODE_NOW},
                    "after": "node rs-02 starts to mount",
                    "delay": 0.2,
                    "for": 5,
                },
                {"fault": "reset", "with": {"node": "rs-01"}, "at": 20, "for": 3},
            ],
        },
        "x",
    )
    assert (
        feature_text(FailingSchedule(schedule, "single mount", "3 of 5 (23 to 88 %)"), web, ["night of 1 May"])
        == f'''\
# night of 1 May
# fails in 3 of 5 (23 to 88 %) runs; schedule {schedule.key}
Feature: Found by chaos on web-iscsi

  Scenario: network-cut and stun and power-off and reset: single mount is violated
    Given the topology "web-iscsi" is up and "web" is answering, with
      """
      services:
        web:
          failover_budget: 20s
      """
    And an outage of "web" is expected: no quorum without rs-01, rs-02
    When 200 ms after the standby starts to mount: the power of the node that serves now is cut
    And 5200 ms after the standby starts to mount: the fault "power-off" is healed
    And 2 seconds pass
    And the heartbeat network of the active node is cut
    And 2.5 seconds pass
    And the standby hangs for 5 seconds
    And 7.5 seconds pass
    And the networks of the active node are restored
    And 8 seconds pass
    And the active node is reset
    And 3 seconds pass
    And the active node is switched on
    And all scheduled steps have run within 60 seconds
    Then the file system was never mounted on two nodes
'''
    )


def test_every_line_of_a_feature_is_a_step(web):
    generator = ScheduleGenerator(web, load_profile("everything"))
    for seed in range(5):
        text = feature_text(FailingSchedule(generator.generate(seed, 60), "failover budget", "1 of 1"), web)
        for line in text.splitlines():
            keyword, _, step_text = line.strip().partition(" ")
            if keyword in ("When", "And") and "is expected: " not in step_text:
                step_for(None, step_text)
            if keyword == "Then":
                assert step_text == "the cluster has recovered within 300 seconds"


def test_nodes_are_named_if_the_service_has_no_preferred_node():
    loaded = load_topology("web-iscsi")
    web = loaded.services["web"]
    unordered = loaded.model_copy(
        update={
            "services": {"web": web.model_copy(update={"domain": web.domain.model_copy(update={"ordered": False})})}
        }
    )
    assert StepWriter(loaded, "web").node("rs-01") == "the active node"
    assert StepWriter(unordered, "web").node("rs-01") == "node rs-01"


@pytest.mark.parametrize("fault", ["service-kill", "service-hang", "vip-removed"])
def test_a_fault_on_the_node_that_runs_the_service_has_a_step(web, fault):
    action = Action.model_construct(fault=fault, parameters={"node": ACTIVE_NODE_NOW, "service": "web"})
    assert StepWriter(web, "web").injection_step(action)


def action(fault, at, lasts=None, **parameters):
    return {"fault": fault, "with": parameters, "at": at, "for": lasts}


def expected_outages(topology, actions):
    schedule = parse_schedule({"topology": topology.name, "actions": actions}, "x")
    text = feature_text(FailingSchedule(schedule, "single mount", "1 of 1"), topology)
    return re.findall(r'And an outage of "(.+)" is expected: ', text)


KILL = {"node": ACTIVE_NODE_NOW, "service": "web"}


@pytest.mark.parametrize(
    ("actions", "is_expected"),
    [
        ([action("power-off", 1, node="rs-01")], False),
        ([action("power-off", 1, node="rs-01"), action("power-off", 500, node="rs-02")], True),
        ([action("power-off", 1, 5, node="rs-01"), action("power-off", 500, node="rs-02")], False),
        ([action("power-off", 1, 5, node="san-01")], True),
        ([action("service-stopped", 1, 5, service="web")], True),
        ([action("maintenance", 1, 20)], False),
        ([action("maintenance", 1, 20), action("service-kill", 5, **KILL)], True),
        ([action("maintenance", 1, 20), action("service-kill", 22, **KILL)], False),
        ([action("service-kill", 1, **KILL), action("maintenance", 60, 20)], False),
    ],
)
def test_an_outage_is_expected_only_if_the_faults_are_not_survivable(web, actions, is_expected):
    assert expected_outages(web, actions) == (["web"] if is_expected else [])


def test_no_outage_is_expected_of_a_service_that_can_survive():
    topology = load_topology("services-3")
    independent = next(name for name in topology.services if is_independent(topology, name))
    assert expected_outages(topology, [action("service-stopped", 1, 5, service=independent)]) == [independent]
