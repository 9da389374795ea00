"""Tests of the liveness invariant and its exemptions."""

from __future__ import annotations

import pytest

from fenceline.faults import make_fault
from fenceline.impacts.common_impacts import machine_lost
from fenceline.impacts.survivability import exemption_reason, legitimate_victims
from fenceline.judge import History
from fenceline.judge.settling import Until, waits
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.intervals import FOREVER
from fenceline.judge.verdict import judge
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import Verdict
from tests.corpus import runs
from tests.judge.invariants.liveness_helpers import base, cut, outage
from tests.judge.logs import SAN, A, B, C, Log, farm, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


def is_survivable(cluster_topology, off=(), cut=(), paused=()):
    impact = Impact()
    for node in (*off, *cut, *paused):
        impact |= machine_lost(cluster_topology, node)
    return exemption_reason(cluster_topology, "web", impact) is None


@pytest.mark.parametrize(
    ("topology", "out", "expected"),
    [
        (topology(2), {}, True),
        (topology(2), {"off": [A]}, True),
        (topology(2), {"off": [A], "paused": [B]}, False),
        (topology(2), {"off": [SAN]}, False),
        (topology(3), {"cut": [A]}, True),
        (topology(3), {"cut": [A], "off": [B]}, False),
        (topology(3, without_quorum="ignore"), {"cut": [A], "off": [B]}, True),
        (topology(4), {"off": [A]}, True),
        (topology(4), {"off": [A, B]}, False),
        (topology(4, policy="qdevice"), {"off": [A, B]}, True),
        (topology(4, policy="qdevice"), {"off": [A, B, "qd-01"]}, False),
        (topology(4, policy="qdevice"), {"off": ["qd-01"]}, True),
        (topology(3, policy="qdevice", algorithm="lms"), {"off": [A, B]}, True),
        (topology(3, policy="qdevice", algorithm="lms"), {"off": [A, "qd-01"]}, False),
        (topology(3, policy="qdevice", algorithm="lms"), {"off": ["qd-01"]}, True),
    ],
)
def test_which_impacts_are_survivable(topology, out, expected):
    assert is_survivable(topology, **out) is expected


def test_a_restricted_domain_must_keep_a_node():
    cluster_topology = topology(3)
    domain = cluster_topology.services["web"].domain.model_copy(update={"nodes": (A,), "restricted": True})
    web = cluster_topology.services["web"].model_copy(update={"domain": domain})
    cluster_topology = cluster_topology.model_copy(update={"services": {"web": web}})
    assert not is_survivable(cluster_topology, off=[A])
    assert is_survivable(cluster_topology, off=[B])


def test_an_unfenceable_node_blocks_the_failover():
    impact = Impact(lost=frozenset({A}), unfenceable=frozenset({A}))
    assert "can't be fenced" in exemption_reason(topology(2), "web", impact)
    assert exemption_reason(topology(2, fencing="none"), "web", impact) is None
    assert exemption_reason(topology(2), "web", Impact(unfenceable=frozenset({A}))) is None


@pytest.mark.parametrize(
    ("case", "build", "lost"),
    [
        ("nothing", lambda log: log, ""),
        ("a power cut", lambda log: log.off(5, A, "power_off"), A),
        ("fenced without reason", lambda log: log.off(5, A), ""),
        ("fenced with reason", lambda log: log.fault(4, "hang", A, healed=4.5).off(5, A), A),
        ("fenced, but the fault was on another node", lambda log: log.fault(4, "hang", B, healed=4.5).off(5, A), ""),
        (
            "on again, not a member yet",
            lambda log: log.off(5, A, "reset").power(6, A, "on").agent(9, A).quorum(9.1, A, False),
            A,
        ),
        ("a member again", lambda log: log.off(5, A, "reset").power(6, A, "on").quorum(9, A, True, A, B), ""),
        ("an old report while it is off", lambda log: log.off(5, A, "reset").quorum(5.01, A, True, A, B), A),
        ("the storage host is on again, not up", lambda log: log.off(5, SAN, "crash").power(6, SAN, "on"), SAN),
        (
            "the storage host is up",
            lambda log: log.off(5, SAN, "crash").power(6, SAN, "on").add(9, "guest", SAN, "agent.start"),
            "",
        ),
        (
            "off and on twice",
            lambda log: log.off(5, A, "reset").power(6, A, "on").off(7, A, "reset").quorum(7.1, A, True, A),
            A,
        ),
        ("paused", lambda log: log.power(5, A, "paused"), A),
        ("resumed", lambda log: log.power(5, A, "paused").power(6, A, "resumed"), ""),
        ("paused, reset", lambda log: log.power(5, A, "paused").off(6, A).power(7, A, "on").quorum(9, A, True, A), ""),
        (
            "a fault that allows any node to be fenced loses none",
            lambda log: log.fault(5, "packet-drop", network="heartbeat", percent=50),
            "",
        ),
        (
            "the declared impact counts, not the targets",
            lambda log: log.fault(5, "meteorite", A, impact=Impact(lost=frozenset({B}))),
            B,
        ),
        ("an empty declared impact loses no node", lambda log: log.fault(5, "meteorite", A, impact=Impact()), ""),
        ("an unknown fault in an old log loses its targets", lambda log: log.fault(5, "meteorite", B), B),
        ("an unknown fault without targets loses no node", lambda log: log.fault(5, "meteorite"), ""),
        (
            "hung, fenced, and recovered",
            lambda log: log.fault(4, "hang", A).off(5, A).power(6, A, "on").quorum(9, A, True, A, B),
            "",
        ),
        (
            "recovered, and then the fault",
            lambda log: log.off(2, A, "reset").power(3, A, "on").fault(4, "hang", A).quorum(9, A, True, A, B),
            A,
        ),
        (
            "the storage host's management network does not matter",
            lambda log: log.fault(5, "network-cut", SAN, node=SAN, networks=["management"]),
            "",
        ),
        (
            "a member's management network does not matter",
            lambda log: log.fault(5, "network-cut", A, node=A, networks=["management"]),
            "",
        ),
    ],
)
def test_nodes_lost_at_the_end(case, build, lost):
    log = build(Log().baseline())
    assert sorted(impact_at(History(log.events, log.topology), FOREVER).lost) == lost.split()


def blackout() -> Log:
    """Both members lose their power, and have it again after 30 s."""
    return (
        base()
        .fault(5, "power-off", A, healed=30)
        .fault(6, "power-off", B, id=2, healed=30)
        .quorum(5, A, False)
        .quorum(6, B, False)
    )


def hung(log: Log, healed: float | None = None) -> Log:
    """Let rs-01 hang at 5 s, which rs-02 notices."""
    log.fault(5, "hang", A, healed=healed).power(5, A, "paused").quorum(7, B, True, B)
    return log if healed is None else log.power(healed, A, "resumed").partitioned(healed + 1, (A, B))


def isolated(log: Log) -> Log:
    """Let each of three members report at 8 s that it is alone and has no quorum."""
    return log.quorum(8, A, False, A).quorum(8, B, False, B).quorum(8, C, False, C)


@pytest.mark.parametrize(
    ("case", "log", "verdict", "fragment"),
    [
        ("no outage", outage(base(), 5), PASS, "no outage"),
        ("in time", outage(cut(base()), 12), PASS, "was back within"),
        ("too late", outage(cut(base()), 17), FAIL, "budget 10 s"),
        ("too late, by less than the error", outage(cut(base()), 14.95), UNKNOWN, "within the error bound"),
        ("too late without any fault", outage(base(), 17), FAIL, "budget"),
        ("too late, though healed", outage(cut(base(), healed=8), 17), FAIL, "budget"),
        ("still down, time is left", outage(cut(base()), 12, until=12), UNKNOWN, "before its budget"),
        ("still down, time is up", outage(cut(base()), 20, until=20), FAIL, "to the end"),
        (
            "both off",
            outage(base().fault(5, "power-off", A).fault(6, "power-off", B, id=2), 300),
            UNKNOWN,
            "does not show",
        ),
        (
            "both off, but one only after it was due",
            outage(base().fault(5, "power-off", A).fault(40, "power-off", B, id=2), 300),
            FAIL,
            "budget 10 s",
        ),
        ("storage off", outage(base().fault(5, "power-off", SAN), 300), UNKNOWN, "does not show"),
        ("storage cut", outage(cut(base(), SAN, networks=["storage"]), 300), UNKNOWN, "does not show"),
        ("storage cut from one node", outage(cut(base(), A, networks=["storage"]), 300), FAIL, "budget"),
        (
            "storage cut from every node",
            outage(cut(cut(base(), A, networks=["storage"]), B, networks=["storage"], id=2), 300),
            UNKNOWN,
            "does not show",
        ),
        ("all healed, never back", outage(blackout(), 600, until=600), FAIL, "budget 10 s"),
        ("members again, and still not back", outage(blackout().quorum(35, A, True, A, B), 120), FAIL, "budget 10 s"),
        (
            "a disk was briefly unreachable, and nothing had to boot",
            outage(cut(base(), SAN, networks=["storage"], healed=7), 150),
            FAIL,
            "budget 10 s",
        ),
        (
            "a node that could not be fenced is back, and the service is not",
            outage(hung(base(), healed=30).fault(4, "fence-device-dead", A, id=2, healed=30), 130),
            FAIL,
            "budget 10 s",
        ),
        (
            "and the service is, too",
            outage(hung(base(), healed=30).fault(4, "fence-device-dead", A, id=2, healed=30), 38),
            UNKNOWN,
            "does not show",
        ),
        (
            "all healed, back after booting",
            outage(base().fault(5, "power-off", A, healed=30).fault(6, "power-off", B, id=2, healed=30), 38),
            UNKNOWN,
            "does not show",
        ),
        (
            "unhealed counts as active",
            outage(
                base()
                .fault(5, "hang", A)
                .fault(6, "hang", B, id=2)
                .add(9, "fault", None, "fault.unhealed", id=1, reason="x"),
                300,
            ),
            UNKNOWN,
            "does not show",
        ),
        ("two of three cut", outage(isolated(cut(cut(base(3)), B, 6, id=2)), 300), PASS, "quorum"),
        (
            "two of three cut, but all stay quorate",
            outage(cut(cut(base(3)), B, 6, id=2), 300),
            UNKNOWN,
            "does not show",
        ),
        ("one of three cut", outage(cut(base(3)), 300), FAIL, "budget"),
        (
            "three nodes in two partitions",
            outage(base(3).fault(5, "partition", A, B, C, groups=[[A], [B, C]], networks=["heartbeat"]), 300),
            FAIL,
            "budget",
        ),
        (
            "three nodes in three partitions",
            outage(
                isolated(base(3).fault(5, "partition", A, B, C, groups=[[A], [B], [C]], networks=["heartbeat"])), 300
            ),
            PASS,
            "quorum",
        ),
        (
            "standby of both",
            outage(base().fault(5, "standby", A).fault(6, "standby", B, id=2), 300),
            UNKNOWN,
            "does not show",
        ),
        ("a move grants no exemption", outage(base().fault(5, "move", B, service="web"), 300), FAIL, "budget"),
        (
            "a killed service is restarted",
            outage(base().fault(5, "service-kill", A, service="web"), 300),
            FAIL,
            "budget",
        ),
        (
            "the fencing device is dead too",
            outage(hung(base()).fault(4, "fence-device-dead", A, id=2), 300),
            UNKNOWN,
            "does not show",
        ),
        (
            "a split, and one can't be fenced: the other can",
            outage(cut(base().fault(4, "fence-device-dead", A, id=2)), 300),
            FAIL,
            "budget",
        ),
        (
            "a split, and neither can be",
            outage(
                cut(base().fault(4, "fence-device-dead", A, id=2).fault(4, "fence-device-dead", B, id=3)).partitioned(
                    7, (A,), (B,)
                ),
                300,
            ),
            UNKNOWN,
            "does not show",
        ),
        (
            "the standby is lost and can't be fenced: the active goes on",
            outage(base().fault(4, "hang", B).fault(4, "fence-device-dead", B, id=2), 300, node=A),
            UNKNOWN,
            "does not show",
        ),
        (
            "and the service died, which no node may start",
            outage(
                base()
                .fault(4, "hang", B)
                .power(4, B, "paused")
                .fault(4, "fence-device-dead", B, id=2)
                .listen(5, A, False)
                .listen(300, A),
                300,
                node=A,
            ),
            UNKNOWN,
            "does not show",
        ),
        (
            "the heartbeat loses a little",
            outage(base().fault(5, "packet-drop", network="heartbeat", percent=5), 300),
            FAIL,
            "budget",
        ),
        (
            "the heartbeat loses most",
            outage(base().fault(5, "packet-drop", network="heartbeat", percent=90), 300),
            FAIL,
            "budget",
        ),
        (
            "of three it loses most",
            outage(isolated(base(3).fault(5, "packet-drop", network="heartbeat", percent=90)), 300),
            PASS,
            "quorum",
        ),
        (
            "the clients' network loses packets",
            outage(base().fault(5, "packet-drop", network="service", percent=20), 300),
            FAIL,
            "budget",
        ),
        (
            "it loses most",
            outage(base().fault(5, "packet-drop", network="service", percent=90), 300),
            UNKNOWN,
            "does not show",
        ),
    ],
)
def test_liveness(case, log, verdict, fragment):
    """``verdict`` is that of a generated schedule. A written scenario fails wherever that is excused or in doubt."""
    result = log.generated().check("failover budget")
    assert result.verdict is verdict, result.reason
    assert fragment in result.reason
    is_excused = result.exemptions or "does not show" in result.reason
    assert log.check("failover budget").verdict is (FAIL if is_excused else verdict)


def starved() -> Log:
    """A member gets no CPU. Fencing it would be justified, but is impossible."""
    return (
        base().fault(4, "fence-device-dead", A, id=2).fault(5, "cpu-overload", A, impact=Impact(victims=frozenset({A})))
    )


def watched() -> Log:
    return starved().add(0.2, "guest", B, "unclean.watch")


@pytest.mark.parametrize(
    ("case", "log", "verdict"),
    [
        ("the cluster's intention is not observed", starved(), UNKNOWN),
        ("the cluster did not want to fence it", watched(), FAIL),
        (
            "the cluster wanted to fence it",
            watched().add(9, "guest", B, "unclean", target=A, why="web stop failed there"),
            PASS,
        ),
        (
            "the cluster wanted to fence it before the fault",
            watched().add(4.5, "guest", B, "unclean", target=A, why="web stop failed there"),
            PASS,
        ),
        ("its device refused once, and the cluster did not insist", watched().bmc(9, A, ok=False), FAIL),
        ("its device got only a status query", watched().bmc(9, A, "status", ok=False), FAIL),
        (
            "the cluster wanted to fence another node",
            watched().add(9, "guest", A, "unclean", target=B, why="peer is no longer part of it"),
            FAIL,
        ),
        (
            "it was fenced before",
            watched()
            .add(2, "guest", B, "unclean", target=A, why="x")
            .add(3, "machine", A, "power.off", why="fence")
            .add(3.5, "machine", A, "power.on")
            .add(3.6, "guest", B, "fenced", target=A),
            FAIL,
        ),
    ],
)
def test_an_unfenceable_victim_exempts_only_if_the_cluster_wants_to_fence_it(case, log, verdict):
    assert outage(log, 300).verdicts() == (FAIL, verdict)


@pytest.mark.parametrize(
    ("case", "log", "verdict"),
    [
        ("a healthy cluster that does not answer", outage(base(), 9), FAIL),
        ("for a moment", outage(base(), 6), PASS),
        ("while it forms", outage(Log(topology()).baseline(), 9), PASS),
        (
            "while there is a fault that hits its node",
            outage(base().fault(4, "daemon-kill", A, impact=Impact(victims=frozenset({A}))), 9),
            PASS,
        ),
        (
            "during a fault that slows the cluster",
            outage(base().fault(4, "packet-drop", impact=Impact(slower_s=1)), 9),
            PASS,
        ),
        (
            "during a fault that slows its node",
            outage(base().fault(4, "cpu-slow", A, impact=Impact(slower_s=1)), 9, node=A),
            PASS,
        ),
        (
            "during a fault that slows the standby",
            outage(base().fault(4, "cpu-slow", B, impact=Impact(slower_s=1)), 9, node=A),
            FAIL,
        ),
        (
            "while only its fencing device is dead",
            outage(base().fault(4, "fence-device-dead", A, impact=Impact(unfenceable=frozenset({A}))), 9, node=A),
            FAIL,
        ),
        (
            "during a fault without impact",
            outage(base().fault(4, "config-change", impact=Impact()), 9),
            FAIL,
        ),
        (
            "while the standby is lost",
            outage(base().fault(4, "power-off", B, impact=Impact(lost=frozenset({B}))), 9, node=A),
            FAIL,
        ),
        ("long after it", outage(base().fault(4, "config-change", healed=5, impact=Impact()), 109, begin=105), FAIL),
        (
            "until a fault comes, for which it is stopped",
            outage(
                base()
                .fault(8, "service-kill", A, impact=Impact(disturbed=frozenset({"web"})))
                .listen(8, A, False)
                .listen(9, A),
                9,
            ),
            FAIL,
        ),
        ("as it was stopped, which is judged elsewhere", outage(base().listen(5, A, False).listen(9, A), 9), PASS),
    ],
)
def test_the_budget_applies_only_to_outages_with_a_cause(case, log, verdict):
    result = log.check("failover budget")
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("slow", "fenced", "verdict"), [(A, A, PASS), (B, A, UNKNOWN), (A, None, FAIL)])
def test_a_slow_fence_device_exempts_only_if_it_is_needed(slow, fenced, verdict):
    log = (
        base()
        .fault(2, "fence-device-slow", slow, id=2, impact=Impact(fencing_slower=frozenset({(slow, 10)})))
        .fault(4, "power-off", A, impact=Impact(lost=frozenset({A})))
    )
    if fenced:
        log.bmc(6, fenced, took=9).off(15, fenced)
    assert outage(log, 19).verdicts() == (FAIL, verdict)


@pytest.mark.parametrize(("times", "verdict"), [(1, PASS), (2, PASS), (8, FAIL)])
def test_repeated_short_unexplained_outages_add_up(times, verdict):
    """No fault affected the service, and each outage was too short to be judged by itself."""
    log = base().fault(5, "clock-step", B, healed=8, impact=Impact())
    for begin in range(10, 10 + 5 * times, 5):
        log.good(begin, begin + 4.2, A).bad(begin + 4.2, begin + 5, took=0.01)
    result = log.good(10 + 5 * times, 60, A).end(60).check("failover budget")
    assert result.verdict is verdict, result.reason
    assert "was down 8 times" in result.reason or verdict is PASS


@pytest.mark.parametrize(
    ("silent", "build", "verdict"),
    [
        (60, lambda log: log, FAIL),
        (25, lambda log: log, PASS),
        (
            60,
            lambda log: log.fault(9, "session-logout", B, impact=Impact(ineligible_for=frozenset({("web", B)}))),
            PASS,
        ),
        (60, lambda log: log.listen(10, B, False), PASS),  # another invariant checks this
    ],
)
def test_each_node_of_a_service_on_all_nodes_must_answer(silent, build, verdict):
    """The other nodes answer instead, so no client sees an outage."""
    log = Log(farm(budget=30)).baseline().mount(0.02, B, fstype="gfs2").listen(0.02, B).ready(1)
    for step in range(400):
        node, sent = (A, B)[step % 2], 0.5 + step / 4
        log.append(sent, step, node, ok=node == A or not 10 < sent < 10 + silent, to=node)
    result = build(log).end(100).check("failover budget")
    assert result.verdict is verdict, result.reason
    assert verdict is PASS or f"web did not answer on {B}" in result.reason


def test_nodes_that_fence_each_other_get_no_exemption():
    # no fault affected the standby, so the cluster is to blame for fencing it too
    log = outage(cut(base()).off(6, A).off(6.1, B), 300)
    assert log.verdicts() == (FAIL, FAIL)


def test_a_fenced_node_that_is_still_booting_is_not_eligible():
    # the victim of the first fault is on again, but has not rejoined yet, when the other node's power is cut
    log = cut(base(), healed=8).partitioned(5.5, (A,), (B,)).off(6, A).power(6.5, A, "on")
    log.fault(10, "power-off", B, id=2).off(10, B, "power_off").agent(60, A).quorum(80, A, True, A)
    assert outage(log, 88, begin=10).verdicts() == (FAIL, PASS)


@pytest.mark.parametrize("delay_s", [0, 15, 60])
@pytest.mark.parametrize(("back", "verdict"), [(18, PASS), (22, FAIL)])
def test_a_boot_is_exempt_but_sbd_delay_start_is_not(delay_s, back, verdict):
    fencing = load_topology("web-iscsi-sbd").fencing
    fencing = fencing.model_copy(update={"sbd": fencing.sbd.model_copy(update={"delay_start": delay_s})})
    log = Log(topology().model_copy(update={"fencing": fencing})).baseline().ready(0.5)
    log.fault(2, "reset", A, B, healed=8, impact=Impact(lost=frozenset({A, B})))
    for node in (A, B):
        log.off(2, node, "reset").power(6, node, "on").agent(7, node).quorum(9, node, True, A, B)
    log.mount(back, B).vip(back, B).listen(back, B)
    result = outage(log, back, begin=2).generated().check("failover budget")
    assert result.verdict is verdict and "7.000 s were not judged" in result.reason + result.caveat


def kill_corosync(log: Log) -> Log:
    return log.fault(5, "daemon-kill", A, id=2, healed=8, impact=Impact(victims=frozenset({A}))).quorum(5.1, A, False)


def reset(log: Log) -> Log:
    log.fault(5, "reset", A, id=2, healed=8, impact=Impact(lost=frozenset({A})))
    return log.off(5, A, "reset").power(6, A, "on").agent(7, A)


@pytest.mark.parametrize(
    ("nodes", "waits", "restart", "seen", "verdict"),
    [
        (3, True, kill_corosync, (A, C), FAIL),
        (3, True, reset, (A, C), FAIL),
        (3, True, kill_corosync, (A,), FAIL),
        (3, True, reset, (A,), FAIL),
        (2, True, kill_corosync, (A,), PASS),
        (2, True, reset, (A,), PASS),
        (2, False, kill_corosync, (A,), FAIL),
        (2, True, lambda log: log.quorum(5.1, A, False), (A,), FAIL),
    ],
)
def test_wait_for_all_is_exempt_only_while_the_faults_leave_no_majority(nodes, waits, restart, seen, verdict):
    log = Log(topology(nodes, wait_for_all=waits)).baseline().ready(1)
    log.fault(2, "power-cut", B, impact=Impact(lost=frozenset({B}))).off(2, B, "power_off")
    restart(log).quorum(9, A, False, *seen)
    if nodes == 3:
        log.quorum(6, C, False, C)
    log.listen(6, A, False).good(0, 6, A).bad(6, 299, interval_s=1).end(300)
    assert log.verdicts() == (FAIL, verdict)


def test_a_service_must_come_back_after_a_blackout():
    assert outage(blackout().ready(0.4), 400, until=500).verdicts() == (FAIL, FAIL)


def test_the_longest_outage_is_named():
    log = base().good(0, 3, A).bad(3, 4).good(4, 6, A).bad(6, 9).good(9, 12, A).end(12)
    assert "3.020 s" in log.check("failover budget").reason


def test_an_unobserved_end_is_unknown():
    log = base().good(0, 5, A).end(9)
    result = log.check("failover budget")
    assert result.verdict is UNKNOWN and "4.0 s earlier" in result.reason


@pytest.mark.parametrize(("end", "verdict", "fragment"), [(30, FAIL, "20.000 s"), (12, PASS, "2.000 s")])
def test_a_service_that_acknowledges_no_writes_is_down(end, verdict, fragment):
    """The disk of the service is full or read-only."""
    log = base().fault(10, "disk-full", A, impact=Impact(victims=frozenset({A}))).good(0, 60, A, interval_s=0.1)
    for number, sent in enumerate([*range(1, 11), *range(11, end, 2), *range(end, 59)]):
        log.append(sent, number, A, ok=not 10 < sent < end, took=2 if 10 < sent < end else 0.01)
    result = log.end(60).check("failover budget")
    assert result.verdict is verdict and fragment in result.reason, result.reason


def test_a_failed_write_at_the_end_leaves_the_result_open():
    log = base().good(0, 20, A, interval_s=0.1).append(18, 1, A).append(18.2, 2, A, ok=False, took=1.8).end(20)
    assert log.check("failover budget").verdict is UNKNOWN


@pytest.mark.parametrize(("last_write_s", "verdict"), [(1.5, FAIL), (9, UNKNOWN)])
def test_a_record_in_flight_does_not_hide_the_time_without_writes_before_a_failover(last_write_s, verdict):
    log = base().fault(last_write_s, "disk-vanishes", A, impact=Impact(ineligible=frozenset({A})))
    log.append(last_write_s, 1, A).good(0, 15, A, interval_s=0.1).bad(15, 17).good(17, 18, B, interval_s=0.1)
    log.append(last_write_s + 0.1, 2, A, ok=False).append(15, 3, A, ok=False, took=2).end(18)
    assert log.check("failover budget").verdict is verdict


def test_a_service_has_not_returned_until_a_write_succeeds():
    log = base().fault(12, "hang", A, impact=Impact(victims=frozenset({A}))).append(11.8, 1, A)
    log.good(0, 12, A, interval_s=0.1).bad(12, 17).good(17, 18, A, interval_s=0.1)
    log.append(12, 2, A, ok=False, took=2).append(14.1, 3, A, ok=False, took=2).end(18)
    assert log.check("failover budget").verdict is UNKNOWN


def test_two_outages_between_two_records_are_one_incident():
    """The service had only just returned when the next fault began."""
    log = (
        base()
        .fault(10, "hang", A, impact=Impact(victims=frozenset({A})))
        .append(9.9, 1, A)
        .good(0, 10, A, interval_s=0.1)
    )
    log.fault(18, "hang", B, id=2, impact=Impact(victims=frozenset({B}))).bad(10, 17).good(
        17, 18, B, interval_s=0.1
    ).bad(18, 25)
    for number, sent in enumerate(range(10, 25, 2), 2):
        log.append(sent, number, A, ok=False, took=2)
    result = log.good(25, 60, A, interval_s=0.1).append(26.1, 20, A).end(60).check("failover budget")
    assert result.verdict is FAIL, result.reason


def repeated_outages(count: int, each: float, budget: float = 10.0, second_fault: bool = False) -> Log:
    """``count`` outages of ``each`` s after one fault, 4 s apart."""
    log = Log(topology(budget=budget)).baseline().ready(1).good(0.1, 10, A)
    log.fault(10, "hang", A, healed=23 if second_fault else None, impact=Impact(victims=frozenset({A})))
    log.listen(10.1, A, False).vip(10.1, A, False).mount(10.1, A, False).mount(13.8, B).vip(13.8, B).listen(13.9, B)
    for number in range(count):
        begin = 10 + number * (each + 4)
        if second_fault and number == count - 1:
            log.fault(begin - 1, "hang", A, id=2, impact=Impact(victims=frozenset({A})))
        log.bad(begin, begin + each, took=0.01).good(begin + each, begin + each + 4, B)
    return log.end(10 + count * (each + 4))


def test_the_outages_of_one_fault_share_one_budget():
    result = repeated_outages(3, 4).check("failover budget")
    assert result.verdict is Verdict.FAIL
    for fragment in ("12.060 s in total", "budget 10 s"):
        assert fragment in result.reason
    assert repeated_outages(2, 4).check("failover budget").verdict is Verdict.PASS
    assert repeated_outages(3, 4, budget=13).check("failover budget").verdict is Verdict.PASS
    assert repeated_outages(3, 4, second_fault=True).check("failover budget").verdict is Verdict.PASS
    harmless = repeated_outages(3, 4).fault(24, "config-change", healed=25, id=3, impact=Impact())
    assert harmless.check("failover budget").verdict is Verdict.FAIL


def lost_links(*links: tuple[str, str], networks: tuple[str, ...] = ("heartbeat",), **more) -> Impact:
    """Return the impact of losing these links in both directions."""
    return Impact(
        dead_links=frozenset(
            (network, *pair)
            for network in networks
            for first, second in links
            for pair in ((first, second), (second, first))
        ),
        **more,
    )


@pytest.mark.parametrize(
    ("case", "topology", "impact", "is_required", "victims"),
    [
        (
            "two of three don't hear each other: either goes on with the third",
            topology(3),
            lost_links((A, B)),
            True,
            {A, B},
        ),
        ("one of three hears nobody", topology(3), lost_links((A, B), (A, C)), True, {A}),
        ("nobody hears anybody", topology(3), lost_links((A, B), (A, C), (B, C)), False, {A, B, C}),
        ("one way is enough", topology(2), Impact(dead_links=frozenset({("heartbeat", A, B)})), True, {A, B}),
        (
            "a split of the storage network does not affect membership",
            topology(2),
            lost_links((A, B), networks=("storage",)),
            True,
            set(),
        ),
        (
            "the largest part can't fence the other",
            topology(3),
            lost_links((A, B), (A, C), unfenceable=frozenset({A})),
            False,
            {A},
        ),
        (
            "the survivor reaches no fence device",
            topology(2),
            Impact(lost=frozenset({A}), unable_to_fence=frozenset({B})),
            False,
            {A},
        ),
        (
            "the device's vote decides, and is lost",
            topology(2, policy="qdevice"),
            Impact(lost=frozenset({A}), quorum_device=True),
            False,
            {A},
        ),
        (
            "the loss of only the quorum device has no effect",
            topology(2, policy="qdevice"),
            Impact(quorum_device=True),
            True,
            set(),
        ),
        (
            "only one hears the device",
            topology(2, policy="qdevice"),
            Impact(lost=frozenset({A}), dead_links=frozenset({("management", A, "qd-01")})),
            True,
            {A},
        ),
        (
            "the other one does not",
            topology(2, policy="qdevice"),
            Impact(lost=frozenset({B}), dead_links=frozenset({("management", A, "qd-01")})),
            False,
            {B},
        ),
        ("a node that left cleanly is no victim", topology(3), Impact(left=frozenset({A})), True, set()),
        ("but its vote is missing", topology(3), Impact(left=frozenset({A, B})), False, set()),
        ("too many votes are expected", topology(3), Impact(votes=5, left=frozenset({A})), False, set()),
        ("an unsteady network", topology(2), Impact(lossy_links=frozenset({("heartbeat", A, B)})), True, {A, B}),
    ],
)
def test_required_services_and_legitimate_victims(case, topology, impact, is_required, victims):
    assert (exemption_reason(topology, "web", impact) is None) is is_required
    assert legitimate_victims(topology, impact) == victims


@pytest.mark.parametrize("name", ["file-exhaustion", "process-exhaustion"])
@pytest.mark.parametrize(("others", "is_required"), [(Impact(), True), (Impact(ineligible=frozenset({B})), False)])
def test_a_node_out_of_files_or_processes_needs_a_standby(name, others, is_required):
    """Found by chaos: the standby's Pacemaker was stopped, and the service was required of a node out of file
    handles."""
    assert (
        exemption_reason(topology(2), "web", make_fault(name, node=A).impact(topology(2)) | others) is None
    ) is is_required


@pytest.mark.parametrize(
    ("impact", "is_reported", "verdict"),
    [
        (Impact(unmanaged=frozenset({"web"})), True, PASS),
        (Impact(unmanaged=frozenset({"web"})), False, UNKNOWN),
        (Impact(unmanaged_on=frozenset({("web", A)}), ineligible=frozenset({A})), True, PASS),
        (Impact(unmanaged_on=frozenset({("web", A)}), ineligible=frozenset({A})), False, UNKNOWN),
        (Impact(unmanaged_on=frozenset({("web", B)}), ineligible=frozenset({B})), True, FAIL),
    ],
)
def test_an_unmanaged_service_is_exempt_only_if_the_cluster_reports_it(impact, is_reported, verdict):
    log = base(3).fault(2, "unmanaged", impact=impact).status(3, managed=not is_reported).fault(5, "hang", A, id=2)
    assert outage(log, 300).verdicts() == (FAIL, verdict)


@pytest.mark.parametrize(
    ("case", "build", "expected"),
    [
        ("missed", lambda log: log.quorum(7, B, True, B), True),
        ("missed and fenced, too late for the rest", lambda log: log.quorum(7, B, True, B).off(8, A), False),
        (
            "missed, without power, and its device reported that",
            lambda log: log.quorum(7, B, True, B).off(5.1, A, "power_off").bmc(8, A, "status"),
            False,
        ),
        ("missed, and its device says that it is on", lambda log: log.quorum(7, B, True, B).bmc(8, A, "status"), True),
        (
            "missed, without power, and its device refuses to cycle that",
            lambda log: (
                log.quorum(7, B, True, B).off(5.1, A, "power_off").bmc(8, A, "status").bmc(9, A, "cycle", ok=False)
            ),
            True,
        ),
        ("no member missed it", lambda log: log, False),
    ],
)
def test_the_reason_for_an_overrun_mentions_a_missing_fencing(case, build, expected):
    """From a real run: the node that was to fence had no link to the fence devices, and no other node did it."""
    log = Log().baseline().ready(1).good(0.1, 5, A).fault(5, "hang", A, impact=Impact(lost=frozenset({A})))
    result = build(log.bad(5, 40, interval_s=0.5)).end(42).check("failover budget")
    assert result.verdict is FAIL and (f"its owner {A} was lost and never fenced" in result.reason) == expected


@pytest.mark.parametrize(
    ("answered", "what", "verdict"),
    [
        (True, {"unfenceable": frozenset({A})}, FAIL),
        (True, {"unable_to_fence": frozenset({B})}, FAIL),
        (False, {"unfenceable": frozenset({A})}, PASS),
    ],
)
def test_a_node_known_to_be_fenced_need_not_be_fenced_again(answered, what, verdict):
    """The device fails either after it has confirmed the fencing or before that."""
    log = base().good(0, 5, A).fault(5, "hang", A, impact=Impact(lost=frozenset({A})), ending={"gone_with": [A]})
    log.power(5, A, "paused").quorum(6, B, True, B).bmc(7, A, "off").off(7.1, A)
    log.unclean(6.5, A)
    if answered:
        log.bmc(7.5, A, "status").add(7.7, "guest", B, "fenced", target=A)
    log.fault(8, "fence-device-dead", A, id=2, impact=Impact(**what))
    assert log.bad(5, 100, interval_s=0.2).end(100).verdicts() == (FAIL, verdict)


@pytest.mark.parametrize(
    ("back", "end", "verdict"), [(None, 60, FAIL), (30, 60, FAIL), (10, 60, PASS), (None, 12, UNKNOWN)]
)
def test_an_unprobed_service_has_a_budget_too(back, end, verdict):
    """The service is a file system and an address, without a managed application."""
    raw = topology().model_dump(mode="json", exclude_unset=True)
    del raw["services"]["web"]["group"][2]
    log = Log(parse_topology(raw, "a test")).baseline().ready(1).fault(5, "hang", A, impact=Impact(lost=frozenset({A})))
    log.power(5, A, "paused").quorum(6, B, True, B).off(7, A)
    if back:
        log.mount(back - 0.2, B).vip(back, B)
    log.end(end)
    result = log.check("failover budget")
    assert result.verdict is verdict, result.reason
    history = History(log.events, log.topology)
    assert bool(waits(history, history.end_ns, Until.END)) is (verdict is UNKNOWN)


@pytest.mark.parametrize(
    ("impact", "verdict"),
    [
        (Impact(ineligible=frozenset({A})), FAIL),
        (Impact(ineligible=frozenset({B})), PASS),
        (Impact(disturbed=frozenset({"web"})), PASS),
    ],
)
def test_a_fault_elsewhere_does_not_exempt_a_silent_node(impact, verdict):
    log = Log(farm(3, budget=30)).baseline().ready(1)
    for node in (B, C):
        log.mount(0.02, node, fstype="gfs2").listen(0.02, node)
    for step in range(400):
        node, sent = (A, B, C)[step % 3], 1.5 + step / 4
        log.append(sent, step, node, ok=node != B or not 10 < sent < 80, to=node)
    result = log.fault(9, "standby", A, impact=impact).end(101).check("failover budget")
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("silent", "verdict"), [(20, PASS), (50, FAIL)])
def test_the_cause_of_a_move_affects_the_new_node_only_briefly(silent, verdict):
    """The other node stays off, and the current node of the service is healthy."""
    log = base().fault(10, "power-off", A, impact=Impact(lost=frozenset({A}))).off(10.1, A, "power_off").bad(10, 14)
    log.quorum(11, B, True, B).mount(13, B).vip(13.2, B).listen(13.9, B).good(14, silent, B)
    result = log.bad(silent, silent + 5).good(silent + 5, 70, B).end(70).check("failover budget")
    assert result.verdict is verdict, result.reason
    assert "no fault explains it (" in result.reason or verdict is PASS


@pytest.mark.parametrize(
    ("network", "end", "verdict"), [("service", 10, PASS), ("service", 20, FAIL), ("heartbeat", 10, FAIL)]
)
def test_a_little_packet_loss_may_stall_the_clients_within_the_budget(network, end, verdict):
    log = base()
    log.fault(3, "packet-drop", impact=make_fault("packet-drop", network=network, percent=0.5).impact(log.topology))
    assert outage(log, end, node=A).check("failover budget").verdict is verdict


@pytest.mark.parametrize(("served", "verdict"), [(45, PASS), (100, FAIL)])
def test_a_node_that_rejoined_must_serve_again(served, verdict):
    """The other nodes of a service that is active on all nodes hide a node that returns and runs nothing."""
    log = Log(farm(3, budget=30)).baseline().ready(1)
    for node in (B, C):
        log.mount(0.02, node, fstype="gfs2").listen(0.02, node)
    log.fault(10, "power-off", B, healed=15, impact=Impact(lost=frozenset({B}))).off(10, B, "power_off")
    log.quorum(11, A, True, A, C).power(15, B, "on").agent(20, B).quorum(25, B, True, A, B, C)
    log.mount(served, B, fstype="gfs2").listen(served, B)
    for step in range(480):
        node, sent = (A, B, C)[step % 3], 1.5 + step / 4
        log.append(sent, step, node, ok=node != B or not 10 < sent < served, to=node)
    result = log.end(121).check("failover budget")
    assert result.verdict is verdict, result.reason
    assert f"did not answer on {B}, a member again since 25.000 s" in result.reason or verdict is PASS


@pytest.mark.parametrize(("went_off", "verdict"), [(True, PASS), (False, UNKNOWN)])
def test_a_node_that_is_off_cannot_take_over_even_if_its_fault_was_not_confirmed(went_off, verdict):
    """A torn power cut is not confirmed if the disk's cache was empty."""
    log = base().fault(3, "power-off-torn", B, confirmed=False, healed=40, impact=Impact(lost=frozenset({B})))
    if went_off:
        log.off(3.1, B, "power_off").quorum(4, A, True, A).add(
            6, "guest", A, "stop.begin", resource="web-daemon"
        ).listen(22, A, False).listen(22.1, A).power(40, B, "on").partitioned(45, (A, B))
    log.fault(5, "service-hang", A, id=2, healed=22, impact=Impact(ineligible_for=frozenset({("web", A)})))
    assert outage(log, 22.2, node=A).verdicts() == (FAIL, verdict)


@pytest.mark.parametrize(("healed", "verdict"), [(21, Verdict.UNKNOWN), (8, FAIL)])
def test_a_fault_that_was_not_confirmed_leaves_only_its_own_time_undecided(healed, verdict):
    log = base().fault(3, "ban", B, confirmed=False, healed=healed, impact=Impact(ineligible=frozenset({B})))
    log.fault(5, "service-hang", A, id=2, healed=22, impact=Impact(ineligible_for=frozenset({("web", A)})))
    assert outage(log, 22.2, node=A).verdicts() == (FAIL, verdict)


@pytest.mark.parametrize(("topology_name", "is_required"), [("lvs-keepalived", False), ("web-iscsi", True)])
def test_a_move_with_keepalived_leaves_only_its_target(topology_name, is_required):
    cluster = load_topology(topology_name)
    target = cluster.cluster_nodes[1]
    move = make_fault("move", service="web", node=target).impact(cluster)
    assert exemption_reason(cluster, "web", move) is None
    assert (exemption_reason(cluster, "web", move | Impact(lost=frozenset({target}))) is None) is is_required


@pytest.mark.parametrize("name", ["service-hang", "service-kill"])
def test_keepalived_needs_the_standby_while_its_application_is_dead(name):
    directors = load_topology("haproxy-keepalived")
    faults = make_fault(name, node="lb1", service="web"), make_fault("power-off", node="lb2")
    assert exemption_reason(directors, "web", faults[0].impact(directors) | faults[1].impact(directors))


@pytest.mark.parametrize("name", ["maintenance-of-the-standby", "both-apart-services-are-down"])
def test_an_outage_is_not_exempt_while_the_service_could_run(name):
    assert "failover budget: FAIL" in runs.judged(runs.RUNS / f"cases/{name}.json.xz")


@pytest.mark.parametrize(("fault", "field"), [("cpu-slow", "victims"), ("hang", "lost")])
def test_a_faulty_standby_in_maintenance_does_not_exempt_a_restart_on_the_primary(fault, field):
    events, drbd = runs.load(runs.RUNS / "cases/maintenance-of-the-standby.json.xz")
    begin = {"fault": fault, "targets": ["node2"], "params": {}, "impact": {field: ["node2"]}}
    for event in [event for event in events if event.kind.startswith("fault.") and event.id == "1"]:
        data = {"id": "added"} | (begin if event.kind == "fault.begin" else {})
        events.append(Event(event.t_ns, event.source, None, event.kind, data))
    assert {each.check: each.verdict for each in judge(events, drbd).results}["failover budget"] is FAIL
