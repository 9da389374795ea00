"""The invariants over the history of a database's concurrent clients, and the export of that history."""

from __future__ import annotations

import itertools
from random import Random

import pytest

from fenceline.judge import History, check
from fenceline.judge.invariants import linearizability
from fenceline.judge.linearization import Call, is_linearizable
from fenceline.judge.timeline.records import recovery_point
from fenceline.model.verdict import Verdict
from fenceline.report.jepsen_history import jepsen_lines
from tests.corpus import runs
from tests.judge.logs import A, B, Log, pass_if_not_applicable
from tests.judge.register_logs import STRICT, RegisterLog, back_in_time, consistent, replicated, two_primaries

PASS, FAIL = Verdict.PASS, Verdict.FAIL
PRIMARY, STALE, MONOTONIC, LINEAR = "single primary", "no stale reads", "monotonic reads", "linearizability"


@pytest.mark.parametrize("name", [PRIMARY, STALE, MONOTONIC, LINEAR])
def test_a_check_passes_only_if_it_had_operations_to_look_at(name):
    assert consistent().check(name).verdict is PASS
    assert RegisterLog().wrote(1, 1, result="failed").read(2, None, result="failed").check(name).found_nothing


@pytest.mark.parametrize(
    ("case", "log", "verdict"),
    [
        ("interleaved writes", two_primaries(), FAIL),
        ("reads do not end a series", two_primaries().read(2.5, 1), FAIL),
        ("another key", RegisterLog().wrote(1, 1).wrote(2, 2, B, client=1, key=2).wrote(3, 3), FAIL),
        ("a switchover and back", two_primaries().wrote(2.5, 4, result="failed"), PASS),
        ("the rival was not acknowledged", consistent().wrote(2, 9, B, client=1, result="indeterminate"), PASS),
        ("the rival overlaps the last write", consistent().wrote(2.9, 9, B, took=0.5, client=1), PASS),
        ("a server without a name", RegisterLog().wrote(1, 1, None), Verdict.UNKNOWN),
        ("not promised", RegisterLog(single_primary=False).wrote(1, 1).wrote(2, 2, B, client=1).wrote(3, 3), PASS),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_single_primary(case, log, verdict):
    assert pass_if_not_applicable(log.check(PRIMARY)) is verdict


@pytest.mark.parametrize(
    ("case", "log", "violated"),
    [
        ("an overwritten value returns", back_in_time(), {STALE, MONOTONIC, LINEAR}),
        ("the key is empty again", consistent().read(5, None), {STALE, MONOTONIC, LINEAR}),
        ("another client reads the old value", consistent().read(5, 1, client=1), {STALE, LINEAR}),
        ("a value that nobody wrote", consistent().read(5, 9), {STALE, LINEAR}),
        ("a rejected write is read", consistent().wrote(5, 9, result="failed").read(6, 9), {STALE, LINEAR}),
        ("a value is read before its write", consistent().read(5, 9).wrote(6, 9), {STALE, LINEAR}),
        ("a read during a write returns either", consistent().wrote(5, 3, took=2).read(6, 2, client=1), set()),
        (
            "two clients disagree during a write",
            consistent().wrote(5, 3, took=3).read(6, 3, client=1).read(7, 2, client=2),
            {LINEAR},
        ),
        ("a write without a reply never happens", consistent().wrote(5, 3, result="indeterminate").read(6, 2), set()),
        (
            "a write without a reply happens late",
            consistent().wrote(5, 3, result="indeterminate").wrote(6, 4).read(7, 4).read(8, 3),
            set(),
        ),
        (
            "a write without a reply is read and then undone",
            consistent().wrote(5, 3, result="indeterminate").read(6, 3).read(7, 2),
            {MONOTONIC, LINEAR},
        ),
        ("the log ends during a write", consistent().invoked(5, 3).read(6, 3, client=1), set()),
        ("keys are independent", consistent().read(5, None, key=2), set()),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_reads(case, log, violated):
    assert {name for name in (STALE, MONOTONIC, LINEAR) if log.check(name).verdict is not PASS} == violated
    assert all(log.check(name).verdict is FAIL for name in violated)


@pytest.mark.parametrize(("sent", "to", "verdict"), [(3.9, B, PASS), (4.1, B, FAIL), (3.9, None, FAIL)])
def test_each_way_to_read_has_its_own_staleness(sent, to, verdict):
    log = RegisterLog(vip_reads=STRICT, node_reads={"max_staleness": 2}).wrote(1, 1).wrote(2, 2)
    assert log.read(sent, 1, B, to=to).check(STALE).verdict is verdict


def test_an_impossible_value_fails_without_any_declared_level():
    assert RegisterLog(rpo=5).wrote(1, 1).read(2, 9).check(STALE).verdict is FAIL


def test_a_violation_lists_only_the_operations_that_prove_it():
    log = RegisterLog()
    for value in range(1, 200):
        log.wrote(value, value).read(value + 0.5, value - (value == 120), client=1)
    result = log.check(LINEAR)
    assert [(event["data"]["action"], event["data"]["value"]) for event in result.evidence] == [
        ("write", 119),
        ("write", 120),
        ("read", 119),
    ]
    assert "client 1 read 119 on rs-01 through the VIP (120.500 s to 120.510 s)" in result.reason


def test_a_search_that_gives_up_is_unknown(monkeypatch):
    monkeypatch.setattr(linearizability, "is_linearizable", lambda *arguments: is_linearizable(*arguments, limit=1))
    assert consistent().check(LINEAR).verdict is Verdict.UNKNOWN


def step(state, action):
    is_write, value = action
    return is_write or value == state, value


def has_valid_order(calls) -> bool:
    """Try every order of ``calls``."""
    for order in itertools.permutations(calls):
        if not any(second.end < first.start for first, second in itertools.combinations(order, 2)):
            states = [None, *(call.action[1] for call in order)]
            if all(step(state, call.action)[0] for state, call in zip(states, order, strict=False)):
                return True
    return False


def test_the_search_agrees_with_brute_force():
    random, results = Random(1), []
    for _ in range(1500):
        starts = [random.randrange(10) for _ in range(random.randrange(7))]
        calls = [
            Call((random.random() < 0.6, random.choice([1, 2, 3])), start, start + random.choice([0, 1, 2, 5, 99]))
            for start in starts
        ]
        results.append(has_valid_order(calls))
        assert is_linearizable(calls, None, step) is results[-1], calls
    assert 300 < sum(results) < 1200


@pytest.mark.parametrize(
    ("case", "rpo_s", "moves", "verdict"),
    [
        ("within the RPO", 5, True, PASS),
        ("beyond the RPO", 1, True, FAIL),
        ("no RPO", 0, True, FAIL),
        ("no failover", 5, False, FAIL),
    ],
)
def test_only_a_failover_may_lose_the_writes_of_the_rpo(case, rpo_s, moves, verdict):
    log = RegisterLog(rpo=rpo_s)
    for number in range(1, 6):
        log.append(number, number, A)
    if moves:
        log.off(5.5, A, "power_off").vip(8, B)
    node = B if moves else A
    log.append(9, 6, node).read_back(10, [1, A, 1], [2, A, 2], [6, node, 3], node=node).end(11)
    result = log.check("durability")
    assert result.verdict is verdict, result.reason
    assert [use.name for use in result.exemptions] == (["within the RPO"] if verdict is PASS else [])
    assert recovery_point(History(log.events, log.topology), "web") == {"writes": 3, "seconds": 2.0}


@pytest.mark.parametrize(
    ("successor", "kept", "verdict"),
    [
        (B, [1, 2, 6, 7], PASS),
        (A, [1, 2, 6, 7], FAIL),
        (B, [6, 7], FAIL),
        (B, [1, 2, 3, 4, 5, 7], FAIL),
        (B, [1, 2, 7], FAIL),
        (B, [1, 2, 5, 6, 7], FAIL),
    ],
    ids=["a suffix", "restarted in place", "everything", "the successor's write", "across the promotion", "a hole"],
)
def test_the_rpo_covers_only_the_last_writes_before_a_promotion(successor, kept, verdict):
    log = RegisterLog(rpo=60).off(5.5, A, "power_off").power(6, A, "on").vip(8, successor)
    writers = dict.fromkeys(range(1, 6), A) | dict.fromkeys((6, 7), successor)
    for number, node in writers.items():
        log.append(number if number < 6 else number + 3, number, node)
    log.read_back(11, *([number, writers[number], number] for number in kept), node=successor).end(12)
    assert log.check("durability").verdict is verdict


def test_the_rpo_does_not_cover_writes_from_before_the_cluster_was_ready():
    log = Log(replicated(rpo=60)).baseline().append(1, 1, A).append(2, 2, A).ready(5).off(6, A, "power_off").vip(8, B)
    assert log.read_back(11, [1, A, 1], node=B).end(12).check("durability").verdict is FAIL


@pytest.mark.parametrize(("kept", "verdict"), [([1, 3, 4], PASS), ([3, 4], FAIL)])
def test_the_records_of_an_earlier_run_must_survive(kept, verdict):
    log = RegisterLog(rpo=60).add(0.4, "client", A, "ledger.inherited", service="web", records=[[1, A, 1], [3, A, 2]])
    log.append(1, 4, A).read_back(2, *([number, A, number] for number in kept), node=A).end(3)
    assert log.check("durability").verdict is verdict


def test_a_real_database_that_was_wiped_has_lost_its_records():
    (archive,) = runs.RUNS.glob("cases/redis-sentinel-a-young-database-is-wiped-*")
    result = check("durability", History(*runs.load(archive)))
    assert (result.verdict, [problem.kind for problem in result.problems], result.exemptions) == (FAIL, ["lost"], ())


def test_the_export_is_a_jepsen_history():
    log = RegisterLog().wrote(1, 7, took=2, result="indeterminate").read(2, None, client=1).read(4, 7)
    assert list(jepsen_lines(History(log.events, log.topology), "web")) == [
        "{:index 0, :time 1000000000, :type :invoke, :process 0, :f :write, :value [1 7]}",
        "{:index 1, :time 2000000000, :type :invoke, :process 1, :f :read, :value [1 nil]}",
        "{:index 2, :time 2010000000, :type :ok, :process 1, :f :read, :value [1 nil]}",
        "{:index 3, :time 3000000000, :type :info, :process 0, :f :write, :value [1 7]}",
        "{:index 4, :time 4000000000, :type :invoke, :process 2, :f :read, :value [1 nil]}",
        "{:index 5, :time 4010000000, :type :ok, :process 2, :f :read, :value [1 7]}",
    ]
