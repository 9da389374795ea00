"""The systematic search: its moves, the order and timing of its cases, and how a campaign continues it."""

import json
import sys

import pytest

from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.episode import settled_s
from fenceline.chaos.history import SearchResult, open_chaos_history
from fenceline.chaos.plan import Plan
from fenceline.chaos.schedule import check_schedule
from fenceline.chaos.search.campaign import SearchCampaign, coverage_lines, searches_of
from fenceline.chaos.search.cases import Case, Search
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.model.event import EpisodeAction, EpisodeEnd, Healing
from tests.chaos.campaign_helpers import generator_for
from tests.fakecluster import ROOT

HUNG, CUT = "daemon-hang patroni on the leader", "network-cut on the followers"


def search_on(topology="pgsql-patroni", profile="everything"):
    generator = generator_for(topology, profile)
    return Search(generator, generator.generate(1, 60))


def result(took_effect=True, failed=False, has_reacted=False, settled_s=21.0, state="steady"):
    return SearchResult(took_effect, failed, has_reacted, settled_s, state)


def with_results(search, **by_name):
    search.results = {str(move): by_name.get(str(move), result()) for move in search.moves}
    return search


def remaining(search):
    return [case for case in search._cases() if case.name not in search.results]


def move(search, name):
    return next(each for each in search.moves if str(each) == name)


def test_the_moves_are_components_times_roles():
    moves = search_on().moves
    assert len(set(map(str, moves))) == 27 and {each.component for each in moves} == {"pgsql", "patroni", "etcd", ""}
    assert move(search_on(), CUT).nodes == ("the standby", "the second standby")


def test_an_application_is_not_hit_where_it_does_not_run():
    assert {each.target for each in search_on("web-iscsi").moves if each.component == "web"} == {"the leader"}


def test_the_profile_limits_the_moves():
    assert {each.fault for each in search_on(profile="network").moves} == {"network-cut", "service-kill"}
    assert search_on(profile="time").next_case(()) is None


@pytest.mark.parametrize("topology", ["pgsql-patroni", "ledger-drbd", "mariadb-galera", "haproxy-keepalived"])
def test_the_schedules_fit_their_topology(topology):
    search = with_results(search_on(topology))
    cases = remaining(search)
    assert len({case.name for case in cases}) == len(cases) > 20
    for case in cases[:: len(cases) // 20]:
        check_schedule(search.schedule(case), search.generator.topology, case.name)


def test_no_pair_is_tried_before_its_moves_have_run_alone():
    search = search_on()
    assert all(action.lasts is None for action in search.schedule(search.next_case(())).actions)
    assert search.next_case([str(each) for each in search.moves]) is None


def test_a_move_without_effect_is_in_no_further_case():
    search = with_results(search_on(), **{HUNG: result(took_effect=False)})
    assert not any(HUNG in case.name for case in remaining(search))
    assert search.coverage.startswith("all 27 actions (1 without effect), 0 of ")


def test_only_damage_that_is_still_hidden_is_amplified():
    names = {case.name for case in remaining(with_results(search_on(), **{HUNG: result(failed=True)}))}
    assert f"{CUT}, amplified" in names and f"{HUNG}, amplified" not in names


def test_the_first_pairs_begin_with_a_reaction_and_then_hit_the_followers():
    cases = remaining(with_results(search_on(), **{HUNG: result(has_reacted=True, state="taking over")}))
    first, second = next(case.moves for case in cases if len(case.moves) == 2)
    assert (str(first), second.target) == (HUNG, "the followers")


def test_a_replaced_leader_meets_paused_followers_before_they_get_other_faults():
    search, names = search_on(), []
    while len(names) < 25:
        names.append(search.next_case(()).name)
        search.results[names[-1]] = result(has_reacted=names[-1] == HUNG)
    assert all("on the leader" in name for name in (*names[:9], *names[12:24]))
    assert [name for name in names if "+" in name] == [
        f"{HUNG} + {pause} on the followers, amplified, the first released first"
        for pause in ("service-hang pgsql", "daemon-hang patroni", "daemon-hang etcd")
    ]
    assert names[-1] == "service-hang pgsql on one follower"


def test_a_state_that_was_seen_before_comes_last():
    firsts = [str(case.moves[0]) for case in remaining(with_results(search_on())) if len(case.moves) == 2]
    assert firsts.index("daemon-kill patroni on the leader") > firsts.index(CUT) > firsts.index(HUNG)


@pytest.mark.parametrize(("is_released_first", "ends_s"), [(True, (81, 107)), (False, (107, 81))])
def test_the_second_move_comes_when_the_cluster_has_settled(is_released_first, ends_s):
    search = with_results(search_on(), **{HUNG: result(settled_s=43.0)})
    case = Case((move(search, HUNG), move(search, CUT)), True, is_released_first)
    first, second, _, *lags, power_off = search.schedule(case).actions
    assert (second.at, first.at + first.lasts, second.at + second.lasts) == (51, *ends_s)
    assert all(max(ends_s) < lag.at < power_off.at < lag.at + lag.lasts for lag in lags) and len(lags) == 3


def test_consecutive_pairs_can_start_from_one_fork():
    search = with_results(search_on())
    one, other, *_ = (search.schedule(case) for case in remaining(search)[27:29])
    assert one != other and one.shared_seconds(other) == 31


def test_a_pair_is_covered_only_in_both_orders():
    search = with_results(search_on("haproxy-keepalived"))
    *cases, last = remaining(search)
    search.results |= {case.name: result() for case in cases}
    assert search.coverage == "all 4 actions, 11 of 12 pairs"
    search.results[last.name] = result()
    assert (search.coverage, search.next_case(())) == ("all 4 actions, all 12 pairs", None)


def test_the_time_to_settle_ends_with_the_healing():
    action = EpisodeAction(t_ns=10**9, number=0, fault="stun", when="", state="", doing="", roles={}, active_faults=[])
    assert settled_s([action, Healing(t_ns=4 * 10**9)]) == 3
    assert settled_s([action, EpisodeEnd(t_ns=3 * 10**9, schedule="", trace=[])]) == 2  # a violation has ended the run
    assert settled_s([action]) == settled_s([Healing(t_ns=10**9)]) == 0


def test_a_damaged_result_is_tried_again(tmp_path):
    with open_chaos_history(tmp_path / "history.sqlite") as history:
        history.record_search("key", "good", result())
        history._db.execute("INSERT INTO chaos_search VALUES ('key', 'bad', '{')")
        assert history.search_results("key") == {"good": result()} and history.search_results("other") == {}


@pytest.mark.integration
def test_the_next_night_continues_and_repeats_only_what_was_broken(tmp_path, monkeypatch):
    monkeypatch.chdir(ROOT)
    history = tmp_path / "history.sqlite"

    def night(seed, script):
        folder, plan = tmp_path / str(seed), Plan(topologies=("haproxy-keepalived",), seed=seed, episodes=3)
        store, searches = CampaignStore(folder, plan), searches_of(plan, generator_for, history)
        (folder / "script.json").write_text(json.dumps(script))
        workers = WorkerPool((sys.executable, "-m", "tests.chaos.fakeworker", str(folder / "script.json")), 1)
        SearchCampaign(folder, plan, store, workers, None, searches=searches, history=history).run()
        return [each.schedule.partition("actions:")[2] for each in store.episodes()], list(coverage_lines(searches))

    first, lines = night(1, {"1": "die"})
    assert lines == ["searched so far on haproxy-keepalived: 2 of 4 actions, 0 of 12 pairs"]
    second, lines = night(2, {})
    assert set(first) & set(second) == {first[1]} and "all 4 actions" in lines[0]
