"""The guide prefers rare hits and mutates schedules that reached new state sequences. The history keeps both."""

from __future__ import annotations

from collections import Counter

import pytest

from benchmarks.chaos_guidance import Model
from fenceline.chaos.generation.generator import ScheduleGenerator, Situation
from fenceline.chaos.generation.guide import Guide
from fenceline.chaos.history import open_chaos_history
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.profile import Profile, load_profile
from fenceline.chaos.schedule import dump_schedule
from fenceline.model.verdict import Verdict
from fenceline.report.coverage import coverage_svg, coverage_text

STEADY, FENCING = Situation("steady", "stun", "serves"), Situation("fencing", "stun", "serves")


@pytest.fixture
def generator(web):
    return ScheduleGenerator(web, load_profile("everything"), title="everything")


def test_a_frequent_hit_has_less_weight():
    guide = Guide(Counter({STEADY: 5, FENCING: 1}))
    assert guide.prefer(FENCING) > guide.prefer(STEADY)
    assert guide.prefer(Situation("fencing", "hang", "serves")) > guide.prefer(FENCING)


def test_a_new_pair_of_faults_has_more_weight_than_a_known_one():
    known = Situation("steady", "stun", "serves", ("disk-full",))
    guide = Guide(Counter({known: 4}))
    assert guide.prefer(Situation("steady", "stun", "serves", ("io-load",))) > guide.prefer(known) > 0


def test_guided_schedules_hit_more_transient_states(generator):
    def rare(schedules) -> float:
        """Count the hits in a model of the failover, where an action whose moment never comes hits nothing."""
        return sum(
            hit.state not in ("steady", "degraded")
            for schedule in schedules
            for hit in Model(generator).run(schedule)[0]
        )

    guide = Guide(Counter({STEADY: 50}))
    seeds = range(200)  # fewer seeds would make the result too noisy
    guided = [guide.schedule(generator, seed, 60) for seed in seeds]
    assert rare(guided) > 1.5 * rare([generator.generate(seed, 60) for seed in seeds])


def test_guided_schedules_do_not_wait_for_a_takeover_that_nothing_causes(web):
    harmless = ScheduleGenerator(
        web, Profile(mode="any", faults={"config-change": 1, "dns-gone": 1}, share_during_failover=1)
    )
    assert any(action.after for seed in range(20) for action in harmless.generate(seed, 60).actions)
    assert not any(action.after for seed in range(20) for action in Guide().schedule(harmless, seed, 60).actions)


def test_the_same_seed_and_history_give_the_same_schedule(generator):
    texts = {dump_schedule(Guide(Counter({STEADY: 3})).schedule(generator, 5, 60)) for _ in range(3)}
    assert len(texts) == 1


def test_only_a_schedule_with_a_new_state_sequence_is_mutated(generator):
    guide, base = Guide(), generator.generate(1, 60)
    assert guide.learn(base, [("steady", "stun", "serves", "")], ["steady", "fencing"])
    assert not guide.learn(generator.generate(2, 60), [], ["steady", "fencing"])
    mutated = [
        schedule
        for seed in range(12)
        if (schedule := guide.schedule(generator, seed, 60)).actions[:1] == base.actions[:1]
    ]
    assert 2 <= len(mutated) <= 10  # half of them


def test_nothing_is_mutated_while_every_state_sequence_is_new(generator):
    guide, bases = Guide(), [generator.generate(seed, 60) for seed in (101, 102)]
    for base, state in zip(bases, ("fencing", "degraded"), strict=True):
        assert guide.learn(base, [], ["steady", state])
    assert not any(
        guide.schedule(generator, seed, 60).actions[0] == base.actions[0] for seed in range(12) for base in bases
    )


def test_a_mutation_differs_from_its_base(generator):
    base = generator.generate(1, 20)
    assert all(generator.mutate(base, seed).actions != base.actions for seed in range(20))


def test_an_attempted_hit_has_less_weight_even_if_it_missed(generator):
    guide = Guide()
    targeted = generator.predicted_situations(guide.schedule(generator, 1, 60))
    assert targeted and all(guide.prefer(hit) < Guide().prefer(hit) for hit in targeted)


def test_the_history_keeps_hits_and_the_corpus(tmp_path, generator):
    path, base = tmp_path / "history.sqlite", generator.generate(1, 60)
    outcome = Outcome(
        Verdict.PASS,
        "kept",
        folder="/a",
        hits=(("fencing", "stun", "serves", "disk-full+hang"),),
        course=("steady", "fencing"),
    )
    with open_chaos_history(path) as history:
        assert history.learn(base, outcome, "2026-01-01")
        assert not history.learn(base, outcome, "2026-01-01"), "one episode counts once"
    with open_chaos_history(path) as history:
        assert history.situation_counts("web-iscsi") == {
            Situation("fencing", "stun", "serves", ("disk-full", "hang")): 1
        }
        assert history.situation_counts("ledger-drbd") == {} and history.coverage_counts() == {
            ("fencing", "stun", "serves"): 1
        }
        assert history.corpus("web-iscsi") == [(base, 1)] and history.corpus("ledger-drbd") == []


# --- coverage ---------------------------------------------------------------------------------------------------------

COUNTS = Counter(
    {("steady", "stun", "serves"): 7, ("fencing", "stun", "stands by"): 1, ("steady", "hang", "serves"): 2}
)


def test_coverage_lists_hit_and_missed_faults():
    text = coverage_text(COUNTS, ["steady", "fencing", "electing"], ["stun", "hang", "panic"])
    assert "10 hits of 2 faults in 2 states; 3 of 9 pairs of state and fault, 3 with the role" in text
    assert "never hit, of 3 faults that can be generated: 1\n  panic" in text
    assert "only hit in the steady state: hang" in text
    assert any(line.split() == ["electing", "0", "0", "-"] for line in text.splitlines())


def test_coverage_is_drawn_as_svg():
    svg = coverage_svg(COUNTS, ["steady", "fencing"], ["stun", "panic"])
    assert svg.startswith("<svg") and "stun, fencing: stands by 1" in svg and "panic, steady: never" in svg


def test_guided_actions_during_a_takeover_target_the_surviving_node(web):
    generator = ScheduleGenerator(
        web, Profile(mode="any", faults={"power-off": 1, "dns-gone": 1}, share_during_failover=1)
    )
    targeted = [
        schedule.actions[1]
        for seed in range(200)
        if len((schedule := Guide().schedule(generator, seed, 20)).actions) > 1
        and schedule.actions[0].fault == "power-off"
        and "rs-02" in (schedule.actions[1].after or "")
        and schedule.actions[0].parameters["node"] not in ("rs-02", "san-01")  # without storage, none survives
        and sum(a.fault == "power-off" for a in schedule.actions) == 1
    ]
    assert targeted and {action.parameters["node"] for action in targeted} == {"rs-02"}


def test_guided_schedules_cover_more_ordered_pairs_of_faults(web):
    generator = ScheduleGenerator(
        web,
        Profile(
            mode="any",
            faults=dict.fromkeys(("reset", "standby", "dns-gone", "clock-step", "service-kill", "stun"), 1),
        ),
    )

    def orders(schedules) -> int:
        return len(
            {
                (before, hit.fault, hit.role)
                for schedule in schedules
                for hit in generator.predicted_situations(schedule)
                for before in hit.earlier_faults
            }
        )

    guide = Guide()
    assert orders([guide.schedule(generator, seed, 40) for seed in range(15)]) > orders(
        [generator.generate(seed, 40) for seed in range(15)]
    )
