"""Chaos can generate whatever a step can inject, or there is a reason why not."""

from __future__ import annotations

from pathlib import Path

import pytest

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.generation.parameters import named_values, with_parameter
from fenceline.chaos.plan import Plan, PlanError, load_plan
from fenceline.chaos.profile import Profile, load_profile
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import topology_key, topology_of
from fenceline.cli.commands.nightly import generators
from fenceline.core.project import current_project
from fenceline.faults import FAULTS
from fenceline.faults.compatibility import incompatibility
from fenceline.faults.parameters import Count, Text, types_of
from fenceline.faults.samples import RoleMap, samples, unchecked_fault
from fenceline.model.load import TopologyError, find_topology, load_topology

EVERYTHING = load_profile("everything")
SHIPPED = {name: cls for name, cls in FAULTS.items() if cls.__module__.startswith("fenceline.faults.")}
#: The parameters that keep the value of their sample, and why. So does the service, which is the episode's.
FIXED = {
    "bad-sectors": ({"first", "count"}, "the sample covers the blocks that the service uses"),
    "config-change": ({"key", "value"}, "free text"),
    "io-load": ({"workers"}, "more workers only cost the host's time"),
    "near-quorum": ({"seed", "rounds"}, "it is a generator of its own"),
    "packet-size-drop": ({"size"}, "the sample lies between the size of heartbeats and that of data"),
}


def generator_of(name: str, profile: Profile = EVERYTHING) -> ScheduleGenerator:
    return ScheduleGenerator(load_topology(name), profile)


def actions_of(generator: ScheduleGenerator, seeds: int = 60):
    return [action for seed in range(seeds) for action in generator.generate(seed, 90).actions]


def test_a_fault_is_generated_or_says_why_not():
    assert {name for name, cls in SHIPPED.items() if not getattr(cls, "not_in_chaos", "")} == set(EVERYTHING.weights())


def test_the_parameters_that_are_never_varied_are_listed():
    def fixed(cls: type) -> set[str]:
        return {name for name, kind in types_of(cls).items() if isinstance(kind, Text | Count)}

    actual = {name: fixed(FAULTS[name]) for name in EVERYTHING.weights() if fixed(FAULTS[name])}
    assert actual == {name: parameters for name, (parameters, _) in FIXED.items()}


@pytest.mark.parametrize(
    "name",
    [
        "pgsql-patroni",
        *(
            pytest.param(name, marks=pytest.mark.integration)
            for name in ("redis-sentinel", "web-iscsi-3", "web-remote", "ledger-drbd", "haproxy-keepalived", "web-bond")
        ),
    ],
)
def test_every_name_and_choice_that_can_be_injected_is_generated(name):
    topology = load_topology(name).model_copy(update={"limits": ()})
    generator, missing = ScheduleGenerator(topology, EVERYTHING), set()
    for fault_name in EVERYTHING.weights():
        bases = filter(
            None, (unchecked_fault(RoleMap(topology), fault_name, each) for each in samples(FAULTS[fault_name]))
        )
        wanted = {
            (parameter, value)
            for base in bases
            for parameter, kind in types_of(type(base)).items()
            for value in named_values(base, kind, topology)
            if (fault := with_parameter(base, parameter, value))
            and not incompatibility(fault, topology)
            and not (hasattr(fault, "chaos_exclusion") and fault.chaos_exclusion(topology))
        }
        stream = RandomStream(1)
        for _ in range(2000):
            if wanted and fault_name in generator.names and (fault := generator.random_fault(stream, fault_name)):
                wanted -= set(vars(fault).items())
        missing |= {(fault_name, *each) for each in wanted}
    assert missing == set()


@pytest.mark.parametrize(
    ("name", "daemons"), [("pgsql-patroni", {"patroni", "etcd"}), ("redis-sentinel", {"redis-sentinel"})]
)
def test_the_daemons_of_the_stack_are_killed_and_hung(name, daemons):
    actions = actions_of(generator_of(name, Profile(mode="any", faults={"daemon-hang": 5, "daemon-kill": 5})), 15)
    generated = {(action.fault, action.parameters["daemon"]) for action in actions}
    assert generated == {(fault, daemon) for fault in ("daemon-hang", "daemon-kill") for daemon in daemons}


def test_durations_lie_around_the_lease_unless_the_profile_states_them():
    profile = Profile(mode="any", faults={"hang": 1})
    assert {16, 25, 50} <= {action.lasts for action in actions_of(generator_of("pgsql-patroni", profile))}
    stated = Profile(mode="any", faults={"hang": 1}, duration=(2, 5))
    assert max(action.lasts for action in actions_of(generator_of("pgsql-patroni", stated))) <= 5


def test_a_storage_host_is_restarted_but_gets_no_fault_of_the_cluster_software():
    actions = actions_of(generator_of("web-iscsi", Profile(mode="any", faults={"reset": 1, "standby": 1, "ban": 1})))
    assert {action.fault for action in actions if action.parameters["node"] == "san-01"} == {"reset"}


def test_the_clock_is_set_back_too():
    actions = actions_of(generator_of("web-iscsi", Profile(mode="any", faults={"clock-step": 1})), 10)
    assert {action.parameters.get("seconds", 60) > 0 for action in actions} == {True, False}


def test_excluded_parameters_are_not_generated():
    actions = actions_of(generator_of("web-iscsi", Profile(mode="any", faults={"agent-fails": 1})), 20)
    assert {action.parameters.get("action", "stop") for action in actions} == {"start", "stop"}


def test_a_profile_may_name_a_fault_that_chaos_leaves_out():
    assert actions_of(generator_of("web-iscsi", Profile(mode="any", faults={"fence-device-lies": 1})), 2)


def test_an_episode_draws_from_a_few_faults():
    generator = generator_of("web-iscsi")
    episodes = [[action.fault for action in generator.generate(seed, 600).actions] for seed in range(12)]
    assert max(len(set(faults)) for faults in episodes) <= 16 < len({fault for each in episodes for fault in each})


def test_the_boot_seed_chooses_among_the_values_of_a_plan():
    vary = {"web-iscsi": {"stack.token": ["1s", "3s"], "hardware": ["server"]}}
    plan = Plan(topologies=("web-iscsi",), profiles={"power": 1}, vary=vary)
    generator = generators(plan, current_project())("web-iscsi", "power")
    tokens = [
        {topology_of(generator.episode(seed, boot, 20, "auto")).stack.token for seed in (1, 2)} for boot in range(8)
    ]
    assert set().union(*tokens) == {1, 3} and all(len(each) == 1 for each in tokens)


def test_a_bad_value_in_a_plan_is_refused_before_anything_runs(tmp_path: Path):
    with pytest.raises(TopologyError, match="vary.web-iscsi"):
        generators(Plan(topologies=("web-iscsi",), vary={"web-iscsi": {"stack.tokn": ["1s"]}}), current_project())
    (tmp_path / "plan.yaml").write_text("topologies: [web-iscsi]\nvary: {web: {stack.token: [1s]}}\n")
    with pytest.raises(PlanError, match="'web' is none of the plan's topologies"):
        load_plan(tmp_path / "plan.yaml")


def test_only_what_exists_is_filled_or_silenced():
    actions = actions_of(generator_of("web-remote", Profile(mode="any", faults={"disk-full": 1, "ping-lost": 1})), 20)
    assert {each.parameters.get("disk") or each.parameters.get("pinged", "logs") for each in actions} == {
        "logs",
        "client",
    }


def test_no_protocol_is_dropped_on_a_network_that_lacks_it():
    actions = actions_of(generator_of("web-iscsi", Profile(mode="any", faults={"packet-drop": 1})), 20)
    assert {each.parameters["network"] for each in actions if each.parameters.get("kind") == "iscsi"} == {"storage"}


def test_a_guests_file_gives_the_same_episodes_in_every_checkout(tmp_path: Path):
    def key_in(name: str) -> str:
        (folder := tmp_path / name).mkdir()
        (folder / "agent").write_text("#!/bin/sh\n")
        text = find_topology("web-iscsi").read_text() + "guest: {files: {/usr/local/bin/agent: {source: agent}}}\n"
        (folder / "web.yaml").write_text(text)
        return topology_key(load_topology("web", [folder]))

    assert key_in("here") == key_in("there")


def test_a_periodic_fault_lasts_until_it_repeats():
    actions = actions_of(generator_of("web-iscsi", Profile(mode="any", faults={"stun-again": 1})), 5)
    assert actions
    assert all(each.lasts > each.parameters.get("seconds", 0.7) + each.parameters.get("up", 5) for each in actions)


def test_a_package_gives_the_same_episodes_in_every_checkout(web):
    paths = "/here/a_1.deb", "/there/a_1.deb", "/here/a_2.deb"
    guests = (web.guest.model_copy(update={"debs": (path,)}) for path in paths)
    here, there, newer = (topology_key(web.model_copy(update={"guest": guest})) for guest in guests)
    assert here == there != newer
