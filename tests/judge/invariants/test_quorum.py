"""Tests of the invariants "no service without quorum" and "healthy cluster fences nobody"."""

from __future__ import annotations

import pytest

from fenceline.judge import History, check
from fenceline.judge.timeline.intervals import FOREVER
from fenceline.model.fencing import Fencing, Sbd
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.corpus import runs
from tests.judge.logs import A, B, C, Log, ns, pass_if_not_applicable, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN
QUORUM, HEALTHY = "no service without quorum", "healthy cluster fences nobody"


def base(**quorum) -> Log:
    return Log(topology(3, **quorum)).baseline()


def starting(log: Log, t: float, resource: str = "web-vip", node: str = B) -> Log:
    """rs-02 has no quorum from 10 s on, and ``node`` begins to start ``resource`` at ``t``."""
    return log.add(t, "guest", node, "start.begin", 0.27, resource=resource).quorum(10, B, False, B)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("always quorate", lambda log: log, PASS),
        (
            "lost, and stopped in time",
            lambda log: log.quorum(10, A, False, A).listen(12, A, False).vip(13, A, False).mount(14, A, False),
            PASS,
        ),
        (
            "lost, and one resource kept",
            lambda log: log.quorum(10, A, False, A).listen(12, A, False).vip(13, A, False),
            FAIL,
        ),
        (
            "lost, and stopped too late",
            lambda log: log.quorum(10, A, False, A).listen(12, A, False).vip(13, A, False).mount(31, A, False),
            FAIL,
        ),
        (
            "just in time, within the bounds",
            lambda log: (
                log.quorum(10, A, False, A).listen(12, A, False).vip(13, A, False).mount(30.3, A, False, late=0.5)
            ),
            PASS,
        ),
        ("lost and regained in time", lambda log: log.quorum(10, A, False, A).quorum(20, A, True, A, B, C), PASS),
        ("lost and regained too late", lambda log: log.quorum(10, A, False, A).quorum(40, A, True, A, B, C), FAIL),
        ("lost and fenced in time", lambda log: log.quorum(10, A, False, A).off(15, A), PASS),
        ("lost and fenced too late", lambda log: log.quorum(10, A, False, A).off(35, A), FAIL),
        (
            "the time that it was paused does not count",
            lambda log: (
                log.quorum(10, A, False, A)
                .power(12, A, "paused")
                .power(50, A, "resumed")
                .listen(52, A, False)
                .vip(53, A, False)
                .mount(54, A, False)
            ),
            PASS,
        ),
        (
            "resumed, and then too slow",
            lambda log: log.quorum(10, A, False, A).power(12, A, "paused").power(30, A, "resumed").mount(54, A, False),
            FAIL,
        ),
        ("the log ends before it is due", lambda log: log.quorum(45, A, False, A), PASS),
        ("started without quorum", lambda log: log.quorum(10, B, False, B).listen(12, B), FAIL),
        ("mounted without quorum", lambda log: log.quorum(10, B, False, B).mount(12, B), FAIL),
        ("started and stopped at once", lambda log: log.quorum(10, B, False, B).vip(12, B).vip(12.1, B, False), FAIL),
        (
            "started after it was regained",
            lambda log: log.quorum(10, B, False, B).quorum(11, B, True, A, B, C).listen(12, B),
            PASS,
        ),
        (
            "started just before it was seen to be regained",
            lambda log: log.quorum(10, B, False, B).listen(11.9, B).quorum(12, B, True, A, B, C, late=1),
            UNKNOWN,
        ),
        ("started as it was lost", lambda log: log.quorum(10, B, False, B).listen(10.05, B).listen(14, B, False), PASS),
        ("started as it was lost, and kept", lambda log: log.quorum(10, B, False, B).listen(10.05, B), FAIL),
        ("one of three that claims quorum", lambda log: log.quorum(10, A, True, A), FAIL),
        ("one of three that does so, and starts something", lambda log: log.quorum(10, B, True, B).vip(12, B), FAIL),
        (
            "one of three that alternately claims and denies quorum",
            lambda log: (
                log.quorum(10, A, False, A).quorum(22, A, True, A).quorum(24, A, False, A).quorum(36, A, True, A, B, C)
            ),
            FAIL,
        ),
        ("two of three", lambda log: log.quorum(10, A, True, A, B), PASS),
        ("another node lacks it", lambda log: log.quorum(10, B, False, B), PASS),
        (
            "booted, waiting for quorum",
            lambda log: log.off(10, B).power(11, B, "on").agent(15, B).quorum(16, B, False),
            PASS,
        ),
        (
            "booted, and started without",
            lambda log: log.off(10, B).power(11, B, "on").agent(15, B).quorum(16, B, False).mount(20, B),
            FAIL,
        ),
        (
            "started within the bounds of the loss",
            lambda log: log.quorum(10, B, False, B, late=2).listen(9.9, B, late=0.1).listen(14, B, False),
            PASS,
        ),
        (
            "started after it, by a little",
            lambda log: log.quorum(10, B, False, B, late=2).vip(10.2, B, late=0.1).vip(14, B, False),
            FAIL,
        ),
        ("a start that was under way", lambda log: starting(log, 10.15).vip(10.05, B).vip(10.2, B, False), PASS),
        ("one that took long", lambda log: starting(log, 9).vip(29, B).vip(33, B, False), PASS),
        ("a start under way that is not undone", lambda log: starting(log, 9).vip(11, B), FAIL),
        ("a start that began without quorum", lambda log: starting(log, 10.5).vip(11, B).vip(12, B, False), FAIL),
        (
            "a start of another resource",
            lambda log: starting(log, 9, "web-filesystem").vip(11, B).vip(12, B, False),
            FAIL,
        ),
        ("a start on another node", lambda log: starting(log, 9, node=C).vip(11, B).vip(12, B, False), FAIL),
        (
            "one that was under way, and one more",
            lambda log: starting(log, 9).vip(11, B).vip(12, B, False).vip(13, B).vip(14, B, False),
            FAIL,
        ),
        ("one that has timed out long since", lambda log: starting(log, 2).vip(50, B).vip(51, B, False), FAIL),
        (
            "due 20 s after the latest moment of the loss",
            lambda log: log.quorum(10, A, False, A, late=5).listen(29, A, False).vip(29, A, False).mount(29, A, False),
            PASS,
        ),
        (
            "gone when it was lost",
            lambda log: log.mount(9, A, False).vip(9, A, False).listen(9.5, A, False).quorum(10, A, False, A),
            PASS,
        ),
        (
            "gone as it was lost",
            lambda log: log.mount(9, A, False).vip(9, A, False).listen(10.05, A, False).quorum(10, A, False, A),
            PASS,
        ),
        (
            "a pause whose begin is not known counts as little",
            lambda log: log.quorum(10, A, False, A).power(40, A, "paused", 15),
            PASS,
        ),
        ("a pause whose begin is known", lambda log: log.quorum(10, A, False, A).power(40, A, "paused", 5), FAIL),
        (
            "a resume whose moment is not known counts late",
            lambda log: (
                log.quorum(10, A, False, A)
                .power(11, A, "paused")
                .power(40, A, "resumed", 10)
                .listen(55, A, False)
                .vip(55, A, False)
                .mount(55, A, False)
            ),
            PASS,
        ),
        (
            "an agent's restart starts nothing",
            lambda log: (
                log.quorum(10, A, False, A)
                .agent(11, A)
                .mount(11.02, A)
                .vip(11.02, A)
                .listen(11.1, A)
                .quorum(11.1, A, False, A)
                .off(15, A)
            ),
            PASS,
        ),
    ],
)
def test_no_service_without_quorum(case, build, verdict):
    result = build(base()).end(60).check(QUORUM)
    assert pass_if_not_applicable(result) is verdict, result.reason


@pytest.mark.parametrize(
    ("impact", "healed", "verdict"),
    [
        (Impact(unmanaged=frozenset({"web"})), None, PASS),
        (Impact(unmanaged_on=frozenset({("web", A)})), None, PASS),
        (Impact(unmanaged_on=frozenset({("web", B)})), None, FAIL),
        (Impact(unmanaged=frozenset({"web"})), 30, FAIL),
    ],
)
def test_an_unmanaged_resource_need_not_stop_without_quorum(impact, healed, verdict):
    """The cluster software is updated while the services keep running."""
    log = base().fault(5, "maintenance", healed=healed, impact=impact).quorum(10, A, False).end(60)
    assert log.check(QUORUM).verdict is FAIL
    assert log.status(6, managed=False).check(QUORUM).verdict is verdict


def test_the_topology_sets_the_time_to_stop():
    log = base(stop_within=30).quorum(10, A, False, A).off(35, A).end(60)
    assert log.check(QUORUM).verdict is PASS


def test_policy_ignore_is_reported_as_not_judged():
    result = base(without_quorum="ignore").quorum(10, B, False, B).mount(12, B).end(60).check(QUORUM)
    assert result.verdict is Verdict.NOT_APPLICABLE and "ignore" in result.reason


def test_policy_freeze_is_reported_as_judging_only_starts():
    kept = base(without_quorum="freeze").quorum(10, A, False, A).end(60).check(QUORUM)
    assert kept.verdict is PASS and "freeze" in kept.reason
    started = base(without_quorum="freeze").quorum(10, B, False, B).mount(12, B).end(60).check(QUORUM)
    assert started.verdict is FAIL


def test_both_halves_of_a_two_node_cluster_stay_quorate():
    log = Log().baseline().quorum(10, A, True, A).quorum(10, B, True, B).off(12, A).mount(14, B).end(60)
    assert log.check(QUORUM).verdict is Verdict.NOT_APPLICABLE


@pytest.mark.parametrize(("waits", "seen", "verdict"), [(True, False, FAIL), (True, True, PASS), (False, False, PASS)])
def test_a_starting_node_of_two_must_wait_for_the_other(waits, seen, verdict):
    log = Log(topology(2, wait_for_all=waits)).baseline().off(10, B, "power_off").power(12, B, "on").agent(15, B)
    log.quorum(16, B, False, B)
    if seen:
        log.quorum(17, B, True, A, B).off(18, A, "power_off")
    result = log.quorum(20, B, True, B).listen(22, B).end(60).check(QUORUM)
    assert result.verdict is verdict, result.reason


def test_the_latest_possible_time_is_used():
    result = (
        base()
        .quorum(10, A, False, A, late=1)
        .mount(39, A, False, late=0.5)
        .vip(12, A, False)
        .listen(12, A, False)
        .end(60)
        .check(QUORUM)
    )
    assert result.at_ns == ns(30) and "until 39.000 s" in result.reason
    result = base().quorum(10, B, False, B).mount(12, B, late=0.5).end(60).check(QUORUM)
    assert result.at_ns == ns(12)


def test_the_reason_names_node_resource_and_times():
    reason = base().quorum(10, B, False, B).mount(12, B).end(60).check(QUORUM).reason
    assert "rs-02 mounted /srv/www at 12.000 s" in reason and "10.000 s" in reason


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nothing happens", lambda log: log, PASS),
        ("a fence without a fault", lambda log: log.off(10, A), FAIL),
        ("a watchdog without a fault", lambda log: log.off(10, A, "watchdog"), FAIL),
        ("a poison pill without a fault", lambda log: log.off(10, A, "sysrq"), FAIL),
        ("a request without a fault", lambda log: log.bmc(10, A, "off", ok=False), FAIL),
        ("asking for the status is harmless", lambda log: log.bmc(10, A, "status"), PASS),
        ("a power cut by the harness", lambda log: log.off(10, A, "power_off"), PASS),
        ("a fence after a fault", lambda log: log.fault(9, "network-cut", A).off(10, A), PASS),
        ("a fence after a fault that was healed", lambda log: log.fault(5, "hang", A, healed=8).off(10, A), PASS),
        ("a fence between two faults", lambda log: log.fault(5, "hang", A).off(10, A).fault(15, "hang", A, id=2), PASS),
        ("a fence before the fault", lambda log: log.off(10, A).fault(11, "hang", A), FAIL),
        ("a move without a fault", lambda log: log.vip(10, A, False).vip(11, B), FAIL),
        ("a move of the mount alone", lambda log: log.mount(10, A, False).mount(11, B), FAIL),
        ("a move on request", lambda log: log.fault(9, "move", B).vip(10, A, False).vip(11, B), PASS),
        ("a restart in place", lambda log: log.vip(10, A, False).vip(11, A), PASS),
        ("while it forms", lambda log: log.off(0.2, B), FAIL),
        ("switched off by the harness before it was ready", lambda log: log.off(0.2, B, "power_off"), PASS),
    ],
)
def test_a_healthy_cluster_fences_nobody(case, build, verdict):
    result = build(base().ready(0.5)).end(60).check(HEALTHY)
    assert result.verdict is verdict, result.reason


def test_a_forming_cluster_may_place_its_services():
    log = Log().baseline().vip(1, A, False).vip(2, B).ready(3).end(9)
    assert log.check(HEALTHY).verdict is PASS


@pytest.mark.parametrize(("at", "verdict"), [(12, PASS), (100, FAIL)])
def test_wrong_expected_votes_exempt_until_corrected(at, verdict):
    log = base().fault(5, "expected-votes", healed=20, impact=Impact(votes=1)).quorum(at, B, True, B).vip(at + 1, B)
    result = log.quorum(at + 3, B, True, A, B, C).end(200).check(QUORUM)
    assert pass_if_not_applicable(result) is verdict, result.reason


def test_a_poison_pill_written_before_the_first_fault_has_no_cause():
    two = topology().model_copy(update={"fencing": Fencing(method="sbd", sbd=Sbd(luns=("pill",)))})
    log = Log(two).baseline().ready(1).write(9, A, lun="pill").fault(9.5, "clock-step", B, impact=Impact())
    result = log.off(10, B, "sysrq").end(60).check(HEALTHY)
    assert result.verdict is FAIL, result.reason


@pytest.mark.parametrize(("written", "verdict"), [(2, PASS), (4, FAIL)])
def test_a_write_to_sbd_before_the_first_dc_is_no_poison_pill(written, verdict):
    two = topology().model_copy(update={"fencing": Fencing(method="sbd", sbd=Sbd(luns=("pill",)))})
    log = Log(two).baseline().write(written, A, lun="pill").add(3, "log", A, "dc.elected", program="", line="")
    log.ready(5).fault(6, "clock-step", B, impact=Impact())
    assert log.off(7, B, "sysrq").end(60).check(HEALTHY).verdict is verdict


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        (
            "only one has it",
            lambda log: log.quorum(12, A, True, A).quorum(12, B, False, B).quorum(80, B, True, A, B),
            PASS,
        ),
        (
            "both, and the other one has nothing to run",
            lambda log: log.quorum(12, A, True, A).quorum(12, B, True, B),
            PASS,
        ),
        (
            "both, and the other one starts something",
            lambda log: log.quorum(12, A, True, A).quorum(12, B, True, B).vip(20, B),
            FAIL,
        ),
        (
            "both, and each keeps what it had",
            lambda log: log.listen(5, B).quorum(12, A, True, A).quorum(12, B, True, B),
            FAIL,
        ),
        (
            "both, until one loses quorum",
            lambda log: (
                log.listen(5, B)
                .quorum(12, A, True, A)
                .quorum(12, B, True, B)
                .quorum(13, B, False, B)
                .listen(15, B, False)
            ),
            PASS,
        ),
        (
            "one after the other",
            lambda log: log.quorum(12, A, True, A).off(15, A).quorum(15.5, B, True, B).vip(17, B),
            PASS,
        ),
    ],
)
def test_a_quorum_device_has_one_vote(case, build, verdict):
    log = build(Log(topology(policy="qdevice", algorithm="ffsplit")).baseline().ready(1))
    result = log.end(60).check(QUORUM)
    assert pass_if_not_applicable(result) is verdict, result.reason


@pytest.mark.parametrize(
    ("stack_of", "meanwhile", "node", "until", "kinds"),
    [
        ("pgsql-patroni", lambda log: log, A, 29, []),
        ("pgsql-patroni", lambda log: log, A, 31, ["kept-running"]),
        ("pgsql-patroni", lambda log: log, B, 29, ["started"]),
        ("pgsql-patroni", lambda log: log.vip(9, C).vip(12, C, False), A, 29, ["started"]),
        ("pgsql-patroni", lambda log: log.off(8.5, A, "reset").power(9, A, "on"), A, 29, ["started"]),
        ("pgsql-patroni", lambda log: log.quorum(50, A, True, A, B, C).vip(55, A), A, 29, []),
        ("web-iscsi-3", lambda log: log, A, 29, ["started"]),
    ],
    ids=["within its lease", "beyond it", "a replica", "a former primary", "after a reboot", "reelected", "Pacemaker"],
)
def test_a_primary_whose_link_returns_keeps_its_address_rather_than_starts_it(stack_of, meanwhile, node, until, kinds):
    log = Log(topology(3).model_copy(update={"stack": load_topology(stack_of).stack})).baseline()
    meanwhile(log.mount(8, A, False).listen(8, A, False).vip(8, A, False))
    log.quorum(10, node, False).vip(15, node).vip(until, node, False)
    assert [problem.kind for problem in log.end(60).check(QUORUM).problems] == kinds


@pytest.mark.parametrize(("until_ns", "expected"), [(FOREVER, PASS), (19 * 10**9, FAIL), (0, FAIL)])
def test_an_address_is_no_service_only_if_its_database_is_seen_to_have_stopped(until_ns, expected):
    """keepalived took the address 1.3 s after Redis had stopped, and dropped it with its next check."""
    events, topology = runs.load(runs.RUNS / "cases/redis-sentinel-chaos-everything-d500eb.json.xz")
    events = [event for event in events if event.kind != "listen" or event.t_ns < until_ns]
    assert check(QUORUM, History(events, topology)).verdict is expected
