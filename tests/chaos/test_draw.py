"""Drawing: the same seed gives the same bytes everywhere, and what is survivable leaves every service owed."""

from __future__ import annotations

import inspect
import itertools
import os
import subprocess
import sys

import pytest
import yaml

from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.generation.generator import Hit, ScheduleGenerator
from fenceline.chaos.generation.moments import failover_moments
from fenceline.chaos.profile import Profile, known_profiles, load_profile
from fenceline.chaos.schedule import ACTIVE_NODE_NOW, Action, check_schedule, dump_schedule, parse_schedule
from fenceline.chaos.generation.survivability import Survivability, Footprint
from fenceline.core.errors import FaultError
from fenceline.faults import FAULTS, make_fault
from fenceline.judge.exemptions.survivability import exemption_reason
from fenceline.model.impact import Impact
from fenceline.model.load import known_topologies, load_topology
from fenceline.scenario.anchors import anchor_predicate

TOPOLOGIES = [path.stem for path in known_topologies()]
_DIGEST = """
import hashlib
from fenceline.chaos.generation.generator import Repertoire
from fenceline.chaos.profile import load_profile
from fenceline.chaos.schedule import dump_schedule
from fenceline.model.load import load_topology
digest = hashlib.sha256()
made = [Repertoire(load_topology(topology), load_profile(profile), title=profile) for topology, profile in (
    ("web-iscsi", "network"), ("ledger-drbd", "everything"), ("web-iscsi-3", "admin"), ("lvs-keepalived", "power"))]
for seed in range(10_000):
    digest.update(dump_schedule(made[seed % 4].draw(seed, 24.0)).encode())
print(digest.hexdigest())
"""


def test_ten_thousand_seeds_give_the_same_bytes_in_two_processes_that_hash_differently():
    running = [subprocess.Popen([sys.executable, "-c", _DIGEST], stdout=subprocess.PIPE, text=True,
                                env=os.environ | {"PYTHONHASHSEED": seed}) for seed in ("1", "2")]
    found = [process.communicate(timeout=3000)[0] for process in running]
    assert found[0] and found[0] == found[1]


def test_some_faults_stay_where_the_profile_says_so_and_none_that_is_over_by_itself(web):
    def drawn(staying):
        profile = Profile(ground="any", faults={"power-off": 1, "service-kill": 1}, staying=staying)
        return [action for seed in range(30) for action in ScheduleGenerator(web, profile).generate(seed, 60).actions]
    assert {action.fault for action in drawn(0.5) if action.lasts is None} == {"power-off"}
    assert all(action.lasts for action in drawn(0))


def test_an_episode_that_is_shorter_than_some_rests_has_an_action_all_the_same(web):
    power = ScheduleGenerator(web, load_profile("power"))
    assert all(power.generate(seed, 30.0).actions for seed in range(50))


def test_what_stays_takes_away_until_the_end(web):
    stays = Action.model_validate({"fault": "power-off", "with": {"node": "rs-01"}, "at": 5})
    assert ScheduleGenerator(web, load_profile("power")).footprint(stays, 60).end_s == 60


def test_a_daemon_is_killed_where_it_runs(web):
    repertoire = ScheduleGenerator(web, Profile(ground="any", faults={"service-kill": 1}, moving=0))
    assert {one.parameters["node"] for seed in range(20) for one in repertoire.generate(seed, 60).actions} == {ACTIVE_NODE_NOW}


def test_chance_is_the_stream_that_python_promises():
    """Recorded: another figure here means that every seed of every night draws something else."""
    chance = RandomStream(7, "schedule")
    assert [chance.below(1000) for _ in range(5)] == [397, 953, 225, 850, 702]


def test_chance_weighs_and_orders():
    chance = RandomStream(1)
    found = [chance.weighted_choice(["a", "b", "c"], [1, 0, 3]) for _ in range(4000)]
    assert found.count("b") == 0 and 2800 < found.count("c") < 3200
    assert sorted(chance.shuffled("abc")) == ["a", "b", "c"]
    assert {len(set(chance.shuffled("abc"))) for _ in range(50)} == {3}
    numbers = [chance.between(2, 32) for _ in range(2000)]
    assert min(numbers) >= 2 and max(numbers) <= 32 and 900 < sum(number < 8 for number in numbers) < 1100
    with pytest.raises(ValueError, match="nothing to choose from"):
        chance.weighted_choice(["a"], [0])


def test_another_seed_topology_or_profile_draws_something_else(web):
    network = load_profile("network")
    texts = {dump_schedule(ScheduleGenerator(topology, profile, title="x").generate(seed, 60).model_copy(update={"seed": 0}))
             for topology, profile, seed in (
                 (web, network, 1), (web, network, 2), (load_topology("web-iscsi-3"), network, 1),
                 (web, network.model_copy(update={"at_once": 3}), 1))}
    assert len(texts) == 4


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_what_is_drawn_fits_and_is_read_back(topology):
    about = load_topology(topology)
    repertoire = ScheduleGenerator(about, load_profile("everything"), title="everything")
    for seed in range(10):
        schedule = repertoire.generate(seed, 90)
        check_schedule(schedule, about, topology)
        assert all(action.at is None or 0 < action.at < 90 for action in schedule.actions)
        assert parse_schedule(yaml.safe_load(dump_schedule(schedule)), "again") == schedule


def felt_together(repertoire, schedule):
    """For the moment at which each action of ``schedule`` begins, all that may be felt then."""
    taken = [repertoire.taken(action, schedule.length) for action in schedule.actions]
    return [[other for other in taken if other.begin <= one.begin < other.recovered_s] for one in taken]


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_survivable_leaves_every_service_owed_at_every_moment(topology):
    """By the judge's own rule, in all that may be felt together, whoever of the legitimate victims is shot."""
    about = load_topology(topology)
    survival = Survivability(about)
    repertoire = ScheduleGenerator(about, load_profile("network"), title="network")
    drawn = 0
    for seed in range(15):
        schedule = repertoire.generate(seed, 120)
        drawn += len(schedule.actions)
        for together in felt_together(repertoire, schedule):
            each = [[one for cost in taken.costs for one in survival.outcomes(cost)] for taken in together]
            for costs in itertools.islice(itertools.product(*each), 200):
                joint = Impact()
                for cost in costs:
                    joint |= cost
                assert all(exemption_reason(about, name, joint) is None for name in about.services)
    assert drawn > 15


def test_two_nodes_are_never_out_at_once_where_it_must_be_survived(web):
    """Red without the check: both would be drawn within the time that the first one takes to boot."""
    profile = Profile(families={"node": 1}, rest=(1, 3), at_once=8, anchored=0, moving=0)
    assert _clashes(web, profile) == 0
    assert _clashes(web, profile.model_copy(update={"ground": "any"})) > 20


def _clashes(topology, profile) -> int:
    """How often a node is out within 20 s of the other one's return."""
    found = 0
    for seed in range(6):
        out = sorted((action.at, action.lasts + action.at, action.parameters["node"])
                     for action in ScheduleGenerator(topology, profile).generate(seed, 150).actions
                     if action.fault in ("power-off", "hang", "panic"))
        found += sum(later[0] < earlier[1] + 20 and earlier[2] != later[2]
                     for earlier, later in itertools.combinations(out, 2))
    return found


def test_no_more_at_once_than_the_profile_says(web):
    profile = Profile(ground="any", families={"network": 1}, rest=(1, 2), lasts=(20, 30), at_once=2, anchored=0)
    for seed in range(4):
        actions = ScheduleGenerator(web, profile).generate(seed, 120).actions
        for action in actions:
            assert sum(other.at <= action.at < other.at + (other.lasts or 0) for other in actions) <= 2


def test_nothing_is_drawn_twice_that_is_claimed_by_one(web):
    profile = Profile(ground="any", faults={"standby": 1}, rest=(1, 2), lasts=(20, 30), at_once=8, anchored=0)
    for seed in range(10):
        found = sorted((action.parameters["node"], action.at, action.lasts)
                       for action in ScheduleGenerator(web, profile.model_copy(update={"moving": 0})).generate(seed, 90).actions)
        assert all(one[0] != other[0] or other[1] >= one[1] + one[2] for one, other in itertools.pairwise(found))


def test_of_maintenance_only_one_other_fault_at_a_time(web):
    profile = Profile(ground="maintenance", families={"administration": 1, "node": 1}, rest=(1, 3), at_once=4)
    repertoire = ScheduleGenerator(web, profile)
    for seed in range(20):
        for together in felt_together(repertoire, repertoire.generate(seed, 120)):
            assert sum(not taken.is_admin for taken in together) <= 2  # one overlaps, each of its neighbours may
            if all(taken.is_admin for taken in together):
                assert Survivability(web).is_survivable(together)


def test_whoever_serves_then_is_weighed_as_everybody(web):
    repertoire = ScheduleGenerator(web, load_profile("power"))
    action = Action.model_validate({"fault": "power-off", "with": {"node": ACTIVE_NODE_NOW}, "at": 5, "for": 5})
    assert [sorted(cost.lost) for cost in repertoire.footprint(action, 60).impacts] == [["rs-01"], ["rs-02"]]


def test_a_service_is_never_moved_to_whoever_serves_it_then(web):
    """Seen: three of nine hours of a soak proved nothing."""
    repertoire = ScheduleGenerator(web, Profile(ground="any", faults={"move": 1, "ban": 1}, moving=1))
    drawn = {(action.fault, action.parameters["node"]) for seed in range(20)
             for action in repertoire.generate(seed, 60).actions}
    assert drawn == {("move", "rs-01"), ("move", "rs-02"), ("ban", ACTIVE_NODE_NOW)}


def test_the_first_action_does_not_move_a_service_to_where_it_is(web):
    """Seen: it was left out, and one episode in a hundred proved nothing for that."""
    repertoire = ScheduleGenerator(web, Profile(ground="any", faults={"move": 1}))
    drawn = [[action.parameters["node"] for action in repertoire.generate(seed, 60.0).actions] for seed in range(40)]
    assert {nodes[0] for nodes in drawn} == {"rs-02"} and any("rs-01" in nodes for nodes in drawn)


def test_what_waits_for_a_moment_is_in_force_all_the_time(web):
    action = Action.model_validate({"fault": "power-off", "with": {"node": "rs-01"}, "after": "fencing starts",
                                    "for": 5})
    taken = ScheduleGenerator(web, load_profile("power")).footprint(action, 60)
    assert taken.begin_s == 0 and taken.overlaps(Footprint(500, 501, 502, ()))


def test_numbers_stay_within_their_limits(web):
    for seed in range(60):
        for action in ScheduleGenerator(web, load_profile("everything")).generate(seed, 60).actions:
            if ACTIVE_NODE_NOW not in action.parameters.values():
                make_fault(action.fault, **action.parameters)


def test_a_profile_of_which_nothing_fits_is_told(web):
    with pytest.raises(FaultError, match="nothing of the profile mine fits the topology web-iscsi"):
        ScheduleGenerator(web, Profile(families={"drbd": 1}), title="mine")


def test_what_is_preferred_is_drawn_more_often(web):
    repertoire = ScheduleGenerator(web, load_profile("everything"))

    def prefer(hit: Hit) -> float:
        return 100.0 if hit.fault == "reset" else 1.0
    plain, guided = (sum(action.fault == "reset" for seed in range(30) for action in repertoire.generate(
        seed, 90, prefer=chosen).actions) for chosen in (None, prefer))
    assert guided > 2 * max(plain, 1)


def test_what_has_grown_begins_as_its_base_does(web):
    repertoire = ScheduleGenerator(web, load_profile("everything"), title="everything")
    base = repertoire.generate(3, 120)
    grown = [repertoire.mutate(base, seed) for seed in range(8)]
    assert len({schedule.key for schedule in grown}) > 4
    for schedule in grown:
        assert schedule.actions[0] == base.actions[0]
        check_schedule(schedule, web, "grown")
    assert dump_schedule(repertoire.mutate(base, 5)) == dump_schedule(repertoire.mutate(base, 5))


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_every_moment_is_one_that_can_be_waited_for(topology):
    about = load_topology(topology)
    for service in about.services:
        for one in failover_moments(about, service):
            assert callable(anchor_predicate(one.text, lambda words: words.removeprefix("node ")))


def test_the_shipped_profiles_draw_on_every_topology_or_say_why_not():
    for topology, profile in itertools.product(("web-iscsi", "ledger-drbd", "lvs-keepalived", "web-nfs-heartbeat"),
                                               sorted(known_profiles())):
        repertoire = ScheduleGenerator(load_topology(topology), load_profile(profile), title=profile)
        assert repertoire.generate(1, 120).actions or repertoire.generate(2, 120).actions, (topology, profile)


def test_threads_of_the_kernel_are_not_to_hang_by_a_signal():
    repertoire = ScheduleGenerator(load_topology("ha-nfs"), load_profile("everything"))
    drawn = {action.fault for seed in range(200) for action in repertoire.generate(seed, 120).actions}
    assert "service-kill" in drawn and "service-stop" not in drawn


def test_what_is_never_drawn_says_why():
    silent = [name for name in FAULTS if getattr(FAULTS.get(name), "drawn", None) == ()
              and "# never drawn: " not in inspect.getsource(FAULTS.get(name))]
    assert silent == []
