"""What is seldom hit is preferred, courses are grown from, and both are remembered over nights."""

from __future__ import annotations

from collections import Counter

import pytest

from benchmarks.chaos_guidance import Model
from fenceline.chaos.generation.generator import Hit, ScheduleGenerator
from fenceline.chaos.generation.guide import Guide
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.profile import Profile, load_profile
from fenceline.chaos.schedule import dump_schedule
from fenceline.model.verdict import Verdict
from fenceline.report.coverage import coverage_svg, coverage_text

STEADY, FENCING = Hit("steady", "stun", "serves"), Hit("fencing", "stun", "serves")


@pytest.fixture
def repertoire(web):
    return ScheduleGenerator(web, load_profile("everything"), title="everything")


def test_what_was_hit_often_is_worth_less():
    guide = Guide(Counter({STEADY: 5, FENCING: 1}))
    assert guide.prefer(FENCING) > guide.prefer(STEADY)
    assert guide.prefer(Hit("fencing", "hang", "serves")) > guide.prefer(FENCING)


def test_a_pair_that_never_was_is_worth_more_than_one_that_was():
    known = Hit("steady", "stun", "serves", ("disk-full",))
    guide = Guide(Counter({known: 4}))
    assert guide.prefer(Hit("steady", "stun", "serves", ("io-load",))) > guide.prefer(known) > 0


def test_guided_schedules_hit_other_states_than_rest(repertoire):
    def rare(schedules) -> float:
        """By a model of the fail-over, in which what waits for a moment that never comes hits nothing."""
        return sum(hit.state not in ("steady", "degraded") for schedule in schedules
                   for hit in Model(repertoire).play(schedule)[0])
    guide = Guide(Counter({STEADY: 50}))
    seeds = range(200)  # fewer are too much a matter of chance
    guided = [guide.schedule(repertoire, seed, 60) for seed in seeds]
    assert rare(guided) > 1.5 * rare([repertoire.generate(seed, 60) for seed in seeds])


def test_guided_schedules_wait_for_no_take_over_that_nothing_in_them_begins(web):
    harmless = ScheduleGenerator(web, Profile(ground="any", faults={"config-change": 1, "dns-gone": 1}, anchored=1))
    assert any(action.after for seed in range(20) for action in harmless.generate(seed, 60).actions)
    assert not any(action.after for seed in range(20) for action in Guide().schedule(harmless, seed, 60).actions)


def test_the_same_seed_and_memory_give_the_same_schedule(repertoire):
    texts = {dump_schedule(Guide(Counter({STEADY: 3})).schedule(repertoire, 5, 60)) for _ in range(3)}
    assert len(texts) == 1


def test_a_new_course_is_grown_from_and_a_known_one_is_not(repertoire):
    guide, base = Guide(), repertoire.generate(1, 60)
    assert guide.learn(base, [("steady", "stun", "serves", "")], ["steady", "fencing"])
    assert not guide.learn(repertoire.generate(2, 60), [], ["steady", "fencing"])
    grown = [schedule for seed in range(12) if (schedule := guide.schedule(repertoire, seed, 60)).actions[:1]
             == base.actions[:1]]
    assert 2 <= len(grown) <= 10  # half of them


def test_nothing_is_grown_while_every_course_is_new(repertoire):
    guide, bases = Guide(), [repertoire.generate(seed, 60) for seed in (101, 102)]
    for base, state in zip(bases, ("fencing", "degraded"), strict=True):
        assert guide.learn(base, [], ["steady", state])
    assert not any(guide.schedule(repertoire, seed, 60).actions[0] == base.actions[0]
                   for seed in range(12) for base in bases)


def test_what_is_grown_is_not_the_same_again(repertoire):
    base = repertoire.generate(1, 20)
    assert all(repertoire.mutate(base, seed).actions != base.actions for seed in range(20))


def test_what_was_aimed_at_is_worth_less_though_it_was_never_hit(repertoire):
    guide = Guide()
    aimed = repertoire.predicted_hits(guide.schedule(repertoire, 1, 60))
    assert aimed and all(guide.prefer(hit) < Guide().prefer(hit) for hit in aimed)


def test_it_is_remembered(tmp_path, repertoire):
    path, base = tmp_path / "history.sqlite", repertoire.generate(1, 60)
    outcome = Outcome(Verdict.PASS, "kept", folder="/a", hits=(("fencing", "stun", "serves", "disk-full+hang"),),
                      course=("steady", "fencing"))
    with open_chaos_history(path) as memory:
        assert memory.learn(base, outcome, "2026-01-01")
        assert not memory.learn(base, outcome, "2026-01-01"), "one episode counts once"
    with open_chaos_history(path) as memory:
        assert memory.hits("web-iscsi") == {Hit("fencing", "stun", "serves", ("disk-full", "hang")): 1}
        assert memory.hits("ledger-drbd") == {} and memory.hit_counts() == {("fencing", "stun", "serves"): 1}
        assert memory.corpus("web-iscsi") == [(base, 1)] and memory.corpus("ledger-drbd") == []


# --- coverage ---------------------------------------------------------------------------------------------------------

COUNTS = Counter({("steady", "stun", "serves"): 7, ("fencing", "stun", "stands by"): 1,
                  ("steady", "hang", "serves"): 2})


def test_coverage_says_what_was_hit_and_what_never():
    text = coverage_text(COUNTS, ["steady", "fencing", "electing"], ["stun", "hang", "panic"])
    assert "10 hits of 2 faults in 2 states; 3 of 9 pairs of state and fault, 3 with the role" in text
    assert "never hit, of 3 faults that may be drawn: 1\n  panic" in text
    assert "only ever hit while all was well: hang" in text
    assert any(line.split() == ["electing", "0", "0", "-"] for line in text.splitlines())


def test_coverage_is_drawn():
    picture = coverage_svg(COUNTS, ["steady", "fencing"], ["stun", "panic"])
    assert picture.startswith("<svg") and "stun, fencing: stands by 1" in picture and "panic, steady: never" in picture


def test_in_a_take_over_guided_actions_aim_at_the_node_that_is_there(web):
    few = ScheduleGenerator(web, Profile(ground="any", faults={"power-off": 1, "dns-gone": 1}, anchored=1))
    aimed = [one.actions[1] for seed in range(60) if len((one := Guide().schedule(few, seed, 20)).actions) > 1
             and one.actions[0].fault == "power-off" and "rs-02" in (one.actions[1].after or "")
             and one.actions[0].parameters["node"] != "rs-02" and sum(a.fault == "power-off" for a in one.actions) == 1]
    assert aimed and {action.parameters["node"] for action in aimed} == {"rs-02"}


def test_guided_schedules_have_more_orders_of_two_faults(web):
    few = ScheduleGenerator(web, Profile(ground="any", faults=dict.fromkeys(("reset", "standby", "dns-gone", "clock-step",
                                                                      "service-kill", "stun"), 1)))

    def orders(schedules) -> int:
        return len({(before, hit.fault, hit.role) for one in schedules for hit in few.predicted_hits(one)
                    for before in hit.earlier_faults})
    guide = Guide()
    assert orders([guide.schedule(few, seed, 40) for seed in range(15)]) > orders(
        [few.generate(seed, 40) for seed in range(15)])
