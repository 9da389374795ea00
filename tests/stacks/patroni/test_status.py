"""Patroni's roles, tags and defaults, as cluster_as_json in patroni/utils.py of Patroni 4 reports them."""

import json

import pytest

from fenceline.config.describe.patroni import _stack
from fenceline.config.formats.patroni import is_synchronous, safety_margin_s, watchdog_mode
from fenceline.stacks.patroni import status


def member(role="replica", state="streaming", **tags):
    return {"role": role, "state": state, "tags": tags}


LEADER, ARCHIVE = member("leader", "running"), "in archive recovery"


def parse(node, streaming, is_synchronous=False, **members):
    cluster = {"members": [{"name": name, **each} for name, each in ({"a": LEADER, "b": member()} | members).items()]}
    local = {"replication": [{"application_name": name, "state": "streaming"} for name in streaming]}
    text = f"\n-- cluster\n{json.dumps(cluster)}\n-- member\n{json.dumps(local)}\n-- addresses\n"
    return status.parse(node, text, is_synchronous)


def test_a_synchronous_standby_that_cannot_be_promoted_is_awaited_only_if_another_could_be():
    barred = member("sync_standby", nofailover=True)
    problem = "the synchronous standby c may not be promoted"
    assert parse("a", "bc", True, c=barred).redundancy_problems == (problem,)
    assert parse("a", "bc", True, b=member(nosync=True), c=barred).redundancy_problems == ()


def test_a_quorum_standby_is_synchronous():
    healthy = parse("a", "bc", True, b=member("quorum_standby"), c=member("quorum_standby"))
    assert (healthy.redundancy_problems, healthy.synchronous, healthy.ineligible) == ((), {"b", "c"}, {"a"})
    assert parse("a", "b", True).redundancy_problems == ("Patroni has no synchronous standby",)
    assert parse("a", "", True, b=member("quorum_standby")).redundancy_problems == ("b does not replicate from a",)


@pytest.mark.parametrize("state", ["streaming", ARCHIVE])
def test_a_standby_cluster_has_a_leader_and_no_synchronous_standby(state):
    healthy = parse("a", "b", True, a=member("standby_leader", state))
    assert (healthy.primary, healthy.online) == ("a", {"a", "b"})
    assert not healthy.redundancy_problems and not healthy.ineligible
    assert parse("a", "", a=member("standby_leader", state)).redundancy_problems == ("b does not replicate from a",)


def test_a_standby_leader_must_get_the_changes_of_its_primary():
    (problem,) = parse("a", "b", a=member("standby_leader", "running")).redundancy_problems
    assert problem == "the standby leader a does not replicate from its primary"


@pytest.mark.parametrize(
    ("node", "streaming", "members", "problems"),
    [
        ("a", "b", {"c": member(replicatefrom="b")}, []),
        ("b", "c", {"c": member(replicatefrom="b")}, []),
        ("b", "", {"c": member(replicatefrom="b")}, ["c does not replicate from b"]),
        ("a", "", {"c": member(replicatefrom="b")}, ["b does not replicate from a"]),
        ("a", "b", {"c": member(state="running", replicatefrom="b")}, ["c does not replicate from b"]),
        ("a", "b", {"c": member(replicatefrom="gone")}, ["c does not replicate from a"]),
        ("a", "b", {"c": member(replicatefrom="c")}, ["c does not replicate from a"]),
        ("a", "b", {"c": member(state=ARCHIVE, nostream=True)}, []),
        ("a", "b", {"c": member(state=ARCHIVE)}, ["c does not replicate from a"]),
        ("a", "b", {"c": member(state="stopped", nostream=True)}, ["c does not replicate from a"]),
    ],
)
def test_each_replica_must_follow_its_own_source(node, streaming, members, problems):
    assert list(parse(node, streaming, **members).redundancy_problems) == problems


def test_replicas_that_follow_only_each_other_do_not_replicate():
    problems = parse("a", "", b=member(replicatefrom="c"), c=member(replicatefrom="b")).redundancy_problems
    assert len(problems) == 2 and all("loop" in problem for problem in problems)


@pytest.mark.parametrize(
    ("tags", "ineligible"),
    [
        ({"failover_priority": 0}, {"b"}),
        ({"failover_priority": 2}, set()),
        ({"failover_priority": 0, "nofailover": False}, set()),
    ],
)
def test_a_failover_priority_of_0_forbids_a_promotion(tags, ineligible):
    assert parse("a", "b", b=member(**tags)).ineligible == ineligible


@pytest.mark.parametrize(("mode", "expected"), [("off", False), (False, False), ("on", True), ("quorum", True)])
def test_the_synchronous_mode_may_be_quoted(mode, expected):
    assert is_synchronous({"bootstrap": {"dcs": {"synchronous_mode": mode}}}) is expected


@pytest.mark.parametrize(
    ("watchdog", "mode", "margin_s"),
    [
        (None, "automatic", 5),
        ({"device": "/dev/watchdog"}, "automatic", 5),
        ({"mode": "Require", "safety_margin": -1}, "required", 15),
        ({"mode": False, "safety_margin": 2}, "off", 2),
        ({"mode": "off"}, "off", 5),
        ({"mode": True}, "off", 5),
    ],
)
def test_the_watchdog_is_read_as_patroni_reads_it(watchdog, mode, margin_s):
    document = {"watchdog": watchdog}
    assert (watchdog_mode(document), safety_margin_s(document)) == (mode, margin_s)


def test_an_adopted_patroni_has_a_watchdog_by_default():
    assert _stack({"scope": "s"})["watchdog"] == "automatic"
