"""Patroni, Redis Sentinel and promotable resources: their validation, their files and their status."""

from __future__ import annotations

import base64
import json
import subprocess

import pytest
import yaml

from fenceline.core.errors import (
    ClusterError,
    CommandFailed,
    CommandIgnored,
    FencelineError,
    MachineError,
    UnreadableOutput,
)
from fenceline.guest.seed import SeedDisk
from fenceline.model.load import TopologyError, load_topology, load_with_overrides
from fenceline.observe.guests import late_ns
from fenceline.scenario.roles import assign_roles
from fenceline.stacks.base import make_stack
from fenceline.stacks.pacemaker.redundancy import candidate_problems, promotion_problems
from fenceline.stacks.patroni import status
from fenceline.stacks.patroni.membership import POLL_INTERVAL_S, EtcdWatch, members
from fenceline.stacks.replicating import cluster_state
from fenceline.stacks.sentinel.stack import parse_status
from tests.fakes import FakeSession

PATRONI, SENTINEL, PAF = map(load_topology, ("pgsql-patroni", "redis-sentinel", "pgsql-paf"))
VIP = {"kind": "vip", "address": "192.168.101.150"}


def paf_group(**settings) -> dict:
    return {"services": {"pgsql": {"group": [{"kind": "resource", "daemon": "postgresql-paf", **settings}, VIP]}}}


@pytest.mark.parametrize(
    ("name", "overrides", "message"),
    [
        ("pgsql-patroni", {"fencing": {"method": "ipmi"}}, "fencing.method: patroni uses no fence devices"),
        ("pgsql-patroni", {"services": {"pgsql": {"domain": {"ordered": True}}}}, "has no preferred nodes"),
        ("pgsql-patroni", {"stack": {"ttl": "10s"}}, "lease-too-short"),
        ("pgsql-patroni", {"stack": {"watchdog": "off"}}, "no-watchdog"),
        ("pgsql-patroni", {"stack": {"safety_margin": "20s"}}, "20 s leaves nothing"),
        ("redis-sentinel", {"stack": {"persistence": "off"}}, "no-persistence"),
        ("redis-sentinel", {"services": {"redis": {"guarantees": {"vip_reads": {"linearizable": True}}}}}, "rpo: 0s"),
        ("pgsql-paf", {"services": {"pgsql": {"guarantees": {"write_quorum": 4}}}}, "has only 3 copies"),
        ("pgsql-paf", paf_group(promotable=False), "the data would not move with the service"),
        ("pgsql-paf", paf_group(agent="systemd:postgresql"), "needs an OCF agent"),
        ("web-iscsi", {"services": {"web": {"meta": {"promotable": "true"}}}}, "only a clone has this attribute"),
        ("web-iscsi", {"services": {"web": {"guarantees": {}}}}, "one of the probes pgsql, mysql, redis"),
    ],
)
def test_unsupported_settings_are_refused(name, overrides, message):
    with pytest.raises(TopologyError, match=message):
        load_with_overrides(name, (), overrides, "a test")


def files_of(topology, node: str) -> dict[str, str]:
    seed = SeedDisk()
    make_stack(topology, {}, "", lambda node: True).seed_member(node, seed)
    return {path: content for path, (content, *_) in seed.files.items()}


def test_the_files_of_a_patroni_member():
    files = files_of(PATRONI, "db-02")
    settings = yaml.safe_load(files["/etc/patroni/config.yml"])
    assert settings["bootstrap"]["dcs"]["ttl"] == 20 and settings["watchdog"]["mode"] == "required"
    assert settings["bootstrap"]["dcs"]["synchronous_mode_strict"]
    assert "ETCD_NAME=db-02\n" in files["/etc/default/etcd"]
    assert "192.168.102.150/24" in files["/etc/keepalived/keepalived.conf"]


def test_the_first_redis_server_is_the_master():
    assert "replicaof" not in files_of(SENTINEL, "redis-01")["/etc/redis/redis-01.conf"]
    replica = files_of(SENTINEL, "redis-02")["/etc/redis/redis-02.conf"]
    assert "replicaof 192.168.104.11 6379\n" in replica and "min-replicas-to-write 1\n" in replica


def test_the_status_of_patroni():
    listed = [
        {"name": "db-01", "role": "leader", "state": "running"},
        {"name": "db-02", "role": "replica", "state": "streaming"},
        {"name": "db-03", "role": "replica", "state": "stopped"},
    ]
    text = f"\n-- cluster\n{json.dumps({'members': listed})}\n-- addresses\n3: eth1 inet 192.168.102.150/24\n"
    member = status.parse("db-01", text, is_synchronous=True)
    state = cluster_state(PATRONI, {"db-01": member}, "db-01")
    assert (state.owner("pgsql"), state.online(), state.quorate) == ("db-01", ("db-01", "db-02"), True)
    assert "Patroni has no synchronous standby" in member.redundancy_problems
    dead = status.parse("db-02", "\n-- cluster\n\n-- addresses\n", is_synchronous=False)
    assert (dead.running, dead.quorate, dead.primary) == (False, False, None)
    assert members(json.dumps({"kvs": [{"key": base64.b64encode(b"/service/fenceline/members/a").decode()}]})) == ["a"]


@pytest.mark.parametrize("text", ["what?", "\n-- cluster\n{,\n-- addresses\n", '\n-- cluster\n{"members": [1]}'])
def test_a_damaged_status_of_patroni(text):
    with pytest.raises(UnreadableOutput):
        status.parse("db-01", text, is_synchronous=False)


def sentinel_status(second_flags: str = "slave", ckquorum: str = "OK 3 usable Sentinels", first_ip: int = 11) -> str:
    def server(number: int, flags: str) -> str:
        return f"name\nx\nip\n192.168.104.{number}\nflags\n{flags}\nmaster-link-status\nok\n"

    replicas = server(12, second_flags) + server(13, "slave")
    return f"\n-- master\n{server(first_ip, 'master')}-- replicas\n{replicas}-- ckquorum\n{ckquorum}\n-- addresses\n"


def test_the_status_of_sentinel():
    healthy = parse_status(SENTINEL, "redis-01", sentinel_status())
    assert (healthy.primary, healthy.quorate, len(healthy.online)) == ("redis-01", True, 3)
    assert not healthy.redundancy_problems
    degraded = parse_status(SENTINEL, "redis-01", sentinel_status("s_down,slave", "NOQUORUM 1 usable"))
    assert not degraded.quorate and degraded.online == {"redis-01", "redis-03"} and degraded.redundancy_problems
    for text in ("what?", sentinel_status(first_ip=99)):
        with pytest.raises(UnreadableOutput):
            parse_status(SENTINEL, "redis-01", text)


def test_a_member_without_a_positive_promotion_score_is_a_problem():
    def node(tag: str, name: str, score: int) -> str:
        return f'<{tag} uname="{name}"><nvpair name="master-pgsql-resource" value="{score}"/></{tag}>'

    permanent, transient = node("node", "db-01", 1001) + node("node", "db-02", 1000), node("node_state", "db-02", -1)
    cib = f"<cib><configuration><nodes>{permanent}</nodes></configuration><status>{transient}</status></cib>"
    assert promotion_problems(PAF, cib) == [
        "db-02 cannot be promoted: its promotion score for pgsql-resource is -1",
        "db-03 cannot be promoted: its promotion score for pgsql-resource is not set",
    ]
    with pytest.raises(UnreadableOutput):
        promotion_problems(PAF, "what?")


@pytest.mark.parametrize(("score", "problems"), [(100, []), (-1, ["no replica of ms has a promotion score"])])
def test_an_adopted_clone_needs_a_second_candidate(score, problems):
    nodes = "".join(
        f'<node_state uname="{name}"><nvpair name="master-db" value="{value}"/></node_state>'
        for name, value in (("a", 1000), ("b", score))
    )
    resources = '<resources><clone id="ms"><primitive id="db"/></clone></resources>'
    cib = f"<cib><configuration>{resources}</configuration><status>{nodes}</status></cib>"
    assert candidate_problems(["ms"], cib) == problems


def patroni_status(state: str = "streaming", nofailover: bool = False) -> str:
    listed = [
        {"name": "db-01", "role": "leader", "state": "running"},
        {"name": "db-02", "role": "sync_standby", "state": "running", "tags": {"nofailover": nofailover}},
        {"name": "db-03", "role": "replica", "state": "running"},
    ]
    rows = [{"application_name": "db-02", "state": "streaming"}, {"application_name": "db-03", "state": state}]
    cluster, member = json.dumps({"members": listed}), json.dumps({"replication": rows})
    return f"\n-- cluster\n{cluster}\n-- member\n{member}\n-- addresses\n"


def test_a_replica_of_patroni_counts_once_it_streams():
    assert not status.parse("db-01", patroni_status(), is_synchronous=True).redundancy_problems
    behind = status.parse("db-01", patroni_status("catchup"), is_synchronous=True)
    assert behind.redundancy_problems == ("db-03 does not replicate from db-01",)


@pytest.mark.parametrize(
    ("topology", "output", "services"),
    [
        (PATRONI, patroni_status(), []),
        (PATRONI, patroni_status(nofailover=True), ["pgsql"]),
        (SENTINEL, sentinel_status().replace("slave\n", "slave\nslave-priority\n0\n", 1), []),
        (SENTINEL, sentinel_status().replace("slave\n", "slave\nslave-priority\n0\n"), ["redis"]),
    ],
    ids=["patroni", "nofailover", "one priority 0", "all priorities 0"],
)
def test_a_database_can_fail_over_while_one_replica_may_be_promoted(topology, output, services):
    session = FakeSession("any")
    session.answer = lambda command: (0, output)
    stack = make_stack(topology, dict.fromkeys(topology.nodes, session), "secret", lambda node: True)
    assert list(stack.failover_obstacles(stack.state())) == services


@pytest.mark.parametrize(("topology", "output"), [(PATRONI, patroni_status()), (SENTINEL, sentinel_status())])
def test_a_database_cannot_fail_over_if_its_vip_cannot_follow(topology, output):
    session = FakeSession("any")
    session.answer = lambda command: (3, "") if "keepalived" in command else (0, output)
    stack = make_stack(topology, dict.fromkeys(topology.nodes, session), "secret", lambda node: True)
    (reason,) = stack.failover_obstacles(stack.state()).values()
    assert "keepalived is not running" in reason


def test_a_refused_switchover_says_why_and_keeps_the_priorities():
    fakes = """sleep() { :; }
    timeout() { case "$*" in *GET*) printf 'replica-priority\\n7\\n';; *SET*) echo "$*" >&2;; *) echo NOGOOD;; esac; }
    """
    stack, results = make_stack(SENTINEL, {}, "secret", lambda node: True), []

    def command(arguments, node):
        results.append(subprocess.run(["sh", "-c", fakes + arguments[-1]], capture_output=True, text=True, check=True))
        return results[0].stdout

    stack.command = command
    with pytest.raises(ClusterError, match=r"refuses to switch over to .*: NOGOOD"):
        stack._switch_over(*SENTINEL.cluster_nodes[:2])
    assert [line.split()[-1] for line in results[0].stderr.splitlines()] == ["0", "7"]


def patroni_that_replies(reply):
    """Return a Patroni stack whose answer to a switchover is ``reply``: (curl's exit status, body), or an error."""

    def answer(command):
        if "/switchover" not in str(command):
            return 0, patroni_status()
        if isinstance(reply, Exception):
            raise reply
        return reply

    session = FakeSession("any")
    session.answer = answer
    return make_stack(PATRONI, dict.fromkeys(PATRONI.nodes, session), "secret", lambda node: True)


@pytest.mark.parametrize(
    ("target", "reply", "error"),
    [
        ("db-02", (22, "switchover is not possible: no good candidates have been found"), ClusterError),
        ("db-02", (22, "failed to write failover key into DCS"), ClusterError),
        ("db-02", (7, ""), CommandFailed),
        ("db-01", (0, ""), ClusterError),
        ("db-03", (0, ""), ClusterError),
        ("db-02", (22, "Switchover failed"), CommandIgnored),
        ("db-02", (0, 'Switched over to "db-03" instead of "db-02"'), CommandIgnored),
    ],
    ids=["refused", "not stored", "not delivered", "to the primary", "to an asynchronous replica", "failed", "astray"],
)
def test_patroni_is_blamed_only_for_a_switchover_that_it_accepted(target, reply, error):
    with pytest.raises(FencelineError) as raised:
        patroni_that_replies(reply).move("pgsql", target)
    assert raised.type is error


@pytest.mark.parametrize("reply", [(22, "Switchover status unknown"), (28, ""), MachineError("connection lost")])
def test_a_switchover_that_is_still_under_way_is_left_to_observation(reply):
    stack = patroni_that_replies(reply)
    stack.move("pgsql", "db-02")
    assert not stack.has_moves("pgsql")


@pytest.mark.parametrize("failsafe_mode", [True, False])
def test_without_etcd_a_primary_in_failsafe_mode_is_unmanaged(failsafe_mode):
    settings = PATRONI.stack.model_copy(update={"failsafe_mode": failsafe_mode})
    session = FakeSession("any")
    sessions = dict.fromkeys(PATRONI.nodes, session)
    stack = make_stack(PATRONI.model_copy(update={"stack": settings}), sessions, "secret", lambda node: True)
    session.answer = lambda command: (0, patroni_status())
    assert stack.state().resources[0].managed
    session.answer = lambda command: (0, patroni_status().replace('"members"', '"error"'))
    assert stack.state().resources[0].managed is not failsafe_mode


def test_the_synchronous_standby_is_the_last_replica():
    session = FakeSession("any")
    session.answer = lambda command: (0, patroni_status())
    stack = make_stack(PATRONI, dict.fromkeys(PATRONI.nodes, session), "secret", lambda node: True)
    roles = assign_roles(PATRONI, "pgsql", "db-01", stack.synchronous_replicas("db-01"))
    assert (roles["the replica"], roles["the second replica"]) == ("db-03", "db-02")
    assert roles["the synchronous standby"] == "db-02"
    assert "the synchronous standby" not in assign_roles(PATRONI, "pgsql", "db-01")


@pytest.mark.parametrize(("late_s", "expected_s"), [("1", 0), (-1, 0), (float("nan"), 0), (1e300, 0), (0.5, 0.5)])
def test_a_guest_cannot_claim_any_error_bound(late_s, expected_s):
    assert late_ns("quorum", {"late_s": late_s}) == late_ns("quorum", {}) + expected_s * 1e9


def test_the_error_bound_of_a_quorum_report_covers_the_poll_interval(monkeypatch):
    reports = []
    monkeypatch.setattr(EtcdWatch, "_read_keys", lambda _: "{}")
    EtcdWatch({"nodes": ["db-01"], "self": "db-01"}, lambda state, _: reports.append(state)).look()
    assert late_ns("quorum", reports[0]) >= POLL_INTERVAL_S * 1e9
