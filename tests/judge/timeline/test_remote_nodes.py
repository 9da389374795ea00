"""Tests of remote nodes that only some members can reach."""

from __future__ import annotations

import pytest

from fenceline.faults import make_fault
from fenceline.impacts.survivability import legitimate_victims
from fenceline.judge import History
from fenceline.judge.settling import Until, waits
from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.intervals import FOREVER
from fenceline.model.event import DECISION_SOURCE
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.episode_builder import Episode
from tests.judge.logs import Log, ns, pass_if_not_applicable

FIRST, SECOND, REMOTE = "node1", "node2", "remote1"


def log(holder: str | None, cut: str = SECOND) -> Log:
    """``holder`` has the connection. 10 s later, ``cut`` can no longer reach the remote node."""
    topology = load_topology("web-remote")
    resource = {"name": REMOTE, "active": holder is not None, "nodes": [holder] if holder else []}
    impact = make_fault("one-way", sender=REMOTE, receiver=cut, networks="heartbeat").impact(topology)
    return (
        Log(topology)
        .add(5, "stack", FIRST, "state", resources=[resource])
        .fault(10, "one-way", REMOTE, cut, impact=impact)
    )


def victims(log: Log) -> frozenset[str]:
    history = History(log.end(60).events, log.topology)
    assert len(fault_records(history))
    return legitimate_victims(log.topology, impact_at(history, FOREVER))


@pytest.mark.parametrize(
    ("case", "build", "may_be_fenced"),
    [
        ("the member with the connection reaches it", lambda: log(FIRST), False),
        ("the member with the connection does not reach it", lambda: log(FIRST, FIRST), True),
        ("nobody knows who has the connection", lambda: log(None), True),
        ("the connection has to move, as its member is lost", lambda: log(FIRST).off(20, FIRST), True),
        ("or leaves the cluster", lambda: log(FIRST).quorum(20, FIRST, False), True),
        ("it had moved already", lambda: standby_before(), True),
        ("it has to move, as its member is put into standby", lambda: standby(log(FIRST), 20), False),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_legitimate_victims(case, build, may_be_fenced):
    assert (REMOTE in victims(build())) == may_be_fenced


def test_a_connection_that_cannot_move_is_awaited_until_the_remote_node_is_fenced():
    """From a real run: a firewall on a member, which no fault declared, got the remote node fenced after 110 s."""
    run_log, start = moving(), {"resource": REMOTE, "action": "start", "on": SECOND}

    def awaited(at: float) -> list[str]:
        found = waits(History(run_log.events, run_log.topology), ns(at), Until.END)
        return [wait.description for wait in found if not wait.is_quiet_time]

    run_log.add(21, DECISION_SOURCE, SECOND, "operation.begin", **start)
    assert awaited(75) == [f"the start of {REMOTE} on {SECOND}"]
    run_log.add(80, DECISION_SOURCE, SECOND, "operation.end", **start, result="Timed Out")
    run_log.off(81, REMOTE)
    assert awaited(82) == []


def moving() -> Log:
    """The first member has the connection, and is put into standby."""
    return standby(add_status(Log(load_topology("web-remote")).power(0, REMOTE, "on", baseline=True), 5, FIRST), 20)


def add_status(log: Log, t: float, holder: str | None) -> Log:
    """The cluster reports which member holds the connection."""
    members = [
        {"name": name, "online": True, "standby": name == FIRST and t > 20, "maintenance": False}
        for name in (FIRST, SECOND, REMOTE)
    ]
    return log.add(
        t,
        "stack",
        FIRST,
        "state",
        members=members,
        resources=[
            {"name": REMOTE, "active": holder is not None, "nodes": [holder] if holder else [], "managed": True}
        ],
    )


def standby(log: Log, t: float) -> Log:
    return log.fault(t, "standby", FIRST, id=2, impact=make_fault("standby", node=FIRST).impact(log.topology))


def standby_before() -> Log:
    return standby(log(FIRST), 7)


def partitioned(holder: str | None, since: float = 0.1) -> Log:
    """Two members that need each other for quorum lose each other at 10 s; the remote node has the service."""
    raw = load_topology("web-remote").model_dump(mode="json", exclude_unset=True)
    raw["stack"]["quorum"] = {"policy": "majority"}
    template = Log(parse_topology(raw, "a test"))
    for node in (FIRST, SECOND):
        template.quorum(0.1, node, True, FIRST, SECOND).quorum(10, node, False, node)
    return serving(add_status(template.ready(1), 5, holder), since)


def serving(log: Log, t: float, present: bool = True) -> Log:
    return log.add(t, "guest", REMOTE, "address", 0.02, ip="192.168.78.200", device="eth1", present=present)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("the service keeps running", lambda: partitioned(FIRST), Verdict.FAIL),
        ("it is stopped in time", lambda: serving(partitioned(FIRST), 25, False), Verdict.PASS),
        ("it is started", lambda: serving(partitioned(FIRST, since=12), 20, False), Verdict.FAIL),
        ("nobody knows who has the connection, and all were there", lambda: partitioned(None), Verdict.FAIL),
        (
            "the connection's member is unknown, and one member was off by then",
            lambda: partitioned(None).off(9, SECOND, "power_off"),
            Verdict.PASS,
        ),
        (
            "the one with the connection lost its power",
            lambda: partitioned(FIRST).off(11, FIRST, "power_off"),
            Verdict.PASS,
        ),
        ("the other one has quorum", lambda: partitioned(FIRST).quorum(11, SECOND, True, FIRST, SECOND), Verdict.PASS),
        (
            "nobody reaches it",
            lambda: partitioned(FIRST).fault(9, "network-cut", REMOTE, impact=Impact(ineligible=frozenset({REMOTE}))),
            Verdict.PASS,
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_remote_node_runs_nothing_without_its_members_quorum(case, build, verdict):
    result = build().end(60).check("no service without quorum")
    assert result.verdict is verdict, result.reason


def lost(impact: Impact | None = None, **fault) -> Log:
    """The remote node, which has the service, hangs at 10 s."""
    log = serving(add_status(Log(load_topology("web-remote")).baseline(REMOTE).ready(1), 5, FIRST), 0.2)
    return log.fault(10, "hang", REMOTE, impact=Impact(lost=frozenset({REMOTE})) if impact is None else impact, **fault)


def fenced_before() -> Log:
    log = lost(CUT).bmc(6, REMOTE).off(6.1, REMOTE).power(8, REMOTE, "on").add(8.5, "guest", REMOTE, "agent.start")
    return serving(log, 8.6, False)


CUT = make_fault("network-cut", node=REMOTE, networks="heartbeat").impact(load_topology("web-remote"))


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nobody fences it", lambda: lost(), Verdict.FAIL),
        ("no member reaches it, and none fences it", lambda: lost(CUT), Verdict.FAIL),
        ("it is fenced", lambda: lost().bmc(20, REMOTE).off(20.1, REMOTE), Verdict.PASS),
        ("its device refuses", lambda: lost().bmc(20, REMOTE, ok=False), Verdict.FAIL),
        (
            "it is off, and its device says so",
            lambda: lost().off(10, REMOTE, "power_off").bmc(20, REMOTE, "status"),
            Verdict.PASS,
        ),
        ("it is off, and its device is not queried", lambda: lost().off(10, REMOTE, "power_off"), Verdict.FAIL),
        # Regression: this was a false alarm.
        ("it was fenced a moment before", lambda: fenced_before(), Verdict.PASS),
        ("and had a connection again", lambda: add_status(fenced_before(), 9.5, SECOND), Verdict.FAIL),
        ("and had the service again", lambda: serving(fenced_before(), 9.5), Verdict.FAIL),
        ("it resumes before fencing is due", lambda: lost(healed=100), Verdict.PASS),
        ("it resumes after fencing was due", lambda: lost(healed=300), Verdict.FAIL),
        (
            "the cluster is in maintenance mode",
            lambda: (
                lost()
                .fault(9, "maintenance", id=2, impact=Impact(unmanaged=frozenset({"web"})))
                .status(9.5, maintenance=True)
            ),
            Verdict.PASS,
        ),
        ("it was shut down cleanly", lambda: lost(Impact(left=frozenset({REMOTE}))), Verdict.PASS),
        (
            "it had been fenced for another fault, and is lost again",
            lambda: (
                lost(ending={"gone_with": [REMOTE]})
                .bmc(15, REMOTE)
                .off(15.1, REMOTE)
                .power(16, REMOTE, "on")
                .add(20, "guest", REMOTE, "agent.start")
                .fault(60, "hang", REMOTE, id=2, impact=Impact(lost=frozenset({REMOTE})))
            ),
            Verdict.FAIL,
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_a_remote_node_that_is_lost_is_fenced(case, build, verdict):
    """A remote node is in no membership, so no membership change shows its loss."""
    result = build().end(400).check("lost member is fenced")
    assert pass_if_not_applicable(result) is verdict, result.reason


@pytest.mark.parametrize(
    ("given_up", "verdict"),
    [
        (lambda episode: episode, Verdict.PASS),  # Regression: a false alarm with "had noticed at 0.000 s".
        (lambda episode: episode.add(12, "guest", FIRST, "unclean", target=REMOTE, why="unrecoverable"), Verdict.FAIL),
        (lambda episode: episode.bmc(12, REMOTE), Verdict.FAIL),
    ],
    ids=["it was back while they tried to connect", "it was to be fenced", "it was fenced"],
)
def test_a_service_must_leave_a_powered_off_remote_node_once_it_is_declared_lost(given_up, verdict):
    episode = Episode(load_topology("web-remote"), web=REMOTE).inject(10, "power-off", 20, node=REMOTE).cut(10, REMOTE)
    result = given_up(episode).power(20, REMOTE, "on").starts(24, REMOTE).finish(40).check("standby takes over")
    assert pass_if_not_applicable(result) is verdict, result.reason
