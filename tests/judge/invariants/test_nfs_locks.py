"""Tests of the invariant that an NFS client keeps its locks. The lease is 10 s."""

from __future__ import annotations

import pytest

from fenceline.judge import History, check
from fenceline.judge.invariants.nfs_locks import nfs_locks_survive
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import CheckResult, Verdict
from tests.corpus import runs
from tests.judge.logs import Log, green, ns

_SHIPPED = load_topology("ha-nfs").model_dump(mode="json", exclude_unset=True)
_SHIPPED["services"]["nfs"]["group"][1]["grace"] = "10s"
TOPOLOGY = parse_topology(_SHIPPED, "a test")
CLIENT, OLD, NEW = "app-01", "nfs-01", "nfs-02"
CUT_OFF = Impact(ineligible=frozenset({CLIENT}))


class NfsLog(Log):
    """A log in which OLD serves from the start, and the client has its lock from 1 to 10 s."""

    def __init__(self) -> None:
        super().__init__(TOPOLOGY)
        self.serves(0, OLD).held(1, 10).written(2)

    def serves(self, t: float, node: str, present: bool = True) -> NfsLog:
        return self.add(t, "guest", node, "address", 0.02, ip="192.168.72.244", device="eth1", present=present)

    def held(self, first: int, last: int, node: str = CLIENT) -> NfsLog:
        for t in range(first, last + 1):
            self.add(t, "guest", node, "nfs.lock", 0.27, service="nfs", state="held", error="")
        return self

    def lost(self, t: float) -> NfsLog:
        return self.add(t, "guest", CLIENT, "nfs.lock", 0.27, service="nfs", state="lost", error="Input/output error")

    def written(self, t: float, ok: bool = True) -> NfsLog:
        return self.add(t, "client", CLIENT, "append", service="nfs", id=1, ok=ok, sent_ns=ns(t - 0.01))

    def failing(self, first: int, last: int) -> NfsLog:
        for t in range(first, last):
            self.written(t, ok=False)
        return self.written(last).written(last + 1)

    def cut(self, begin: float, end: float, node: str = CLIENT, network: str = "service") -> NfsLog:
        self.add(begin, "fabric", node, "link.down", network=network)
        return self.add(end, "fabric", node, "link.up", network=network)

    def stopped_on(self, network: str) -> NfsLog:
        stopped = Impact(stopped=frozenset({"nfs"}))
        return self.fault(10, "packet-size-drop", healed=25, impact=stopped, network=network)

    def paused(self, begin: float, end: float, node: str = CLIENT) -> NfsLog:
        return self.power(begin, node, "paused").power(end, node, "resumed")

    def moved(self, t: float) -> NfsLog:
        return self.serves(t - 0.5, OLD, False).serves(t, NEW)


def result(log: Log) -> CheckResult:
    return nfs_locks_survive(History(log.events, log.topology))


def test_a_lock_that_is_reclaimed_after_a_move():
    assert result(NfsLog().moved(11).held(15, 20).written(20)).verdict is Verdict.PASS


def test_a_lost_lock_fails_although_it_is_taken_again():
    outcome = result(NfsLog().moved(11).lost(22).held(23, 30).written(30))
    assert outcome.verdict is Verdict.FAIL
    assert outcome.reason == "app-01 lost its lock on nfs by 22.000 s (Input/output error)"


@pytest.mark.parametrize(
    ("case", "log", "expected"),
    [
        ("client paused", NfsLog().paused(10, 25), Verdict.PASS),
        ("a report delayed by the pause", NfsLog().paused(10, 28).held(29, 29), Verdict.PASS),
        ("client's cable cut", NfsLog().cut(10, 25), Verdict.PASS),
        ("cut, then paused", NfsLog().cut(10, 14).paused(13, 17).cut(17, 21), Verdict.PASS),
        ("server's cable cut", NfsLog().cut(10, 25, OLD), Verdict.PASS),
        ("firewall", NfsLog().fault(10, "firewall", CLIENT, healed=25, impact=CUT_OFF).failing(10, 25), Verdict.PASS),
        (
            "a firewall that let it write",
            NfsLog().fault(10, "firewall", CLIENT, healed=25, impact=CUT_OFF),
            Verdict.FAIL,
        ),
        ("large packets are lost", NfsLog().stopped_on("service").failing(10, 25), Verdict.PASS),
        ("the server's disk was cut off", NfsLog().stopped_on("storage").failing(10, 25), Verdict.FAIL),
        ("half a lease", NfsLog().cut(10, 16), Verdict.UNKNOWN),
        ("briefly", NfsLog().paused(10, 13), Verdict.FAIL),
        ("briefly, three times", NfsLog().cut(10, 14).cut(15, 19).cut(20, 24), Verdict.FAIL),
        ("the lock survived the cut", NfsLog().cut(10, 22).held(23, 26), Verdict.FAIL),
        ("after the loss", NfsLog().cut(30, 50), Verdict.FAIL),
        ("another network", NfsLog().cut(10, 25, network="management"), Verdict.FAIL),
        ("the standby's cable", NfsLog().cut(10, 25, NEW), Verdict.FAIL),
        ("the server moved away from the cut", NfsLog().cut(10, 25, OLD).moved(13), Verdict.FAIL),
        ("the server was paused", NfsLog().paused(10, 25, OLD), Verdict.FAIL),
        ("unconfirmed", NfsLog().fault(10, "firewall", CLIENT, confirmed=False, impact=CUT_OFF), Verdict.FAIL),
    ],
)
def test_only_an_observed_expiry_of_the_lease_exempts_a_loss(case, log, expected):
    assert result(log.lost(30)).verdict is expected


def test_an_exempt_loss_does_not_exempt_the_next():
    assert result(NfsLog().paused(10, 25).lost(26).held(27, 30).lost(40)).verdict is Verdict.FAIL


def test_a_client_that_reboots_takes_a_new_lock():
    log = NfsLog().off(11, CLIENT, "reset").power(11, CLIENT, "on").held(20, 25).written(25)
    assert result(log).verdict is Verdict.PASS


@pytest.mark.parametrize(
    ("case", "log", "expected"),
    [
        ("not tested since the move", NfsLog().moved(11).written(12), Verdict.UNKNOWN),
        ("perhaps tested before the move", NfsLog().moved(9.9).written(12), Verdict.UNKNOWN),
        ("the reports stopped", NfsLog().written(20), Verdict.UNKNOWN),
        ("another machine's reports", NfsLog().held(11, 20, OLD).written(20), Verdict.UNKNOWN),
        ("the export never came back", NfsLog().moved(11).written(20, ok=False), Verdict.PASS),
    ],
)
def test_a_test_of_the_lock_is_due_when_the_client_can_write(case, log, expected):
    assert result(log).verdict is expected


def test_a_log_without_any_test_of_the_lock():
    log = NfsLog()
    log.events = [event for event in log.events if event.kind != "nfs.lock"]
    assert result(log).verdict is Verdict.UNKNOWN


def test_without_an_nfs_server():
    assert result(green()).reason == "no NFS client held a lock"


def test_a_grace_period_that_ends_before_the_address_is_up_loses_the_lock():
    (archive,) = runs.RUNS.glob("cases/ha-nfs-chaos-admin-*")
    problems = check("NFS locks survive", History(*runs.load(archive))).problems
    assert [(problem.kind, problem.service, problem.nodes) for problem in problems] == [
        ("lock-lost", "nfs", ("app-01",))
    ]
    shipped = load_topology("ha-nfs").services["nfs"]
    assert shipped.builtin_daemon.grace >= shipped.failover_budget
