"""Tests of the invariant "moved only for cause"."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import pytest

from fenceline.faults.network.replication import ReplicationLag
from fenceline.impacts.survivability import affects_service
from fenceline.judge import History
from fenceline.judge.timeline.causes import causes_of
from fenceline.judge.timeline.intervals import Ended
from fenceline.judge.timeline.ownership import interruptions
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.invariants.interruption_causes_helpers import (
    directors,
    restarted_in_place,
    vrrp,
    with_service_settings,
)
from tests.judge.logs import SAN, A, B, C, Log, farm, green, ns, topology

MOVED = "moved only for cause"
PASS, FAIL = Verdict.PASS, Verdict.FAIL
HARMLESS, WEB = Impact(), Impact(disturbed=frozenset({"web"}))
ALONE = Impact(unmanaged=frozenset({"web"}))
LOST_A, LOST_B = Impact(lost=frozenset({A})), Impact(lost=frozenset({B}))


def base(nodes: int = 2, **quorum: Any) -> Log:
    return Log(topology(nodes, **quorum)).baseline().ready(1)


def moved(log: Log, t: float, old: str, new: str) -> Log:
    """The service moves cleanly from ``old`` to ``new``, starting at ``t``."""
    log.listen(t, old, False).vip(t + 1, old, False).mount(t + 2, old, False)
    return log.mount(t + 3, new).vip(t + 4, new).listen(t + 5, new)


def failed_over(log: Log | None = None) -> Log:
    """rs-01 loses its power at 10 s, rs-02 takes over; rs-01 is a member again at 20 s."""
    log = (log or base()).fault(10, "power-cut", A, healed=15, impact=LOST_A).off(10, A, "power_off")
    log.quorum(11, B, True, B).mount(12, B).vip(13, B).listen(14, B).power(15, A, "on").agent(17, A)
    return log.quorum(20, A, True, A, B).quorum(20, B, True, A, B)


def split() -> Log:
    """rs-01 is fenced over a cut heartbeat, rs-02 has ``web``; both are members again at 20 s."""
    log = (
        base()
        .fault(
            10,
            "network-cut",
            A,
            healed=18,
            impact=Impact(dead_links=frozenset({("heartbeat", A, B), ("heartbeat", B, A)})),
        )
        .quorum(11, B, True, B)
        .off(12, A)
        .mount(13, B)
        .vip(13, B)
    )
    return log.listen(13, B).power(13, A, "on").agent(15, A).quorum(20, A, True, A, B).quorum(20, B, True, A, B)


def partition_merged() -> Log:
    """No node is fenced after a heartbeat cut. Both run ``web`` until the partition merges, and only rs-01
    afterwards."""
    log = (
        base()
        .fault(
            10,
            "network-cut",
            A,
            healed=30,
            impact=Impact(dead_links=frozenset({("heartbeat", A, B), ("heartbeat", B, A)})),
        )
        .mount(13, B)
        .vip(13, B)
        .listen(13, B)
    )
    log.quorum(11, A, True, A).quorum(11, B, True, B).quorum(31, A, True, A, B).quorum(31, B, True, A, B)
    log.listen(32, A, False).listen(32.1, B, False).vip(32.2, A, False).vip(32.2, B, False)
    return log.mount(32.3, A, False).mount(32.3, B, False).mount(33, A).vip(33, A).listen(33, A)


def flapping(times: int, log: Log | None = None) -> Log:
    log = log or base().fault(10, "hang", A, impact=LOST_A)
    for number in range(times):
        old, new = ((A, B), (B, A))[number % 2]
        moved(log, 12 + 10 * number, old, new)
    return log


def ping_node_down(healed: float) -> Log:
    """No node may run the service while a ping node is down, which is detected after 6 s."""
    return base().fault(
        10, "ping-lost", healed=healed, impact=Impact(stopped=frozenset({"web"})), ending={"tolerated_s": 6}
    )


def moved_by_leftover_constraint() -> Log:
    """An administrator moves ``web`` as soon as the cluster is healthy, and never lifts the move.

    The service returns when the other node is lost, and moves there again afterwards.
    """
    log = Log(topology()).baseline().ready(0.1).fault(0.2, "move", B, impact=WEB)
    log.listen(0.3, A, False).vip(0.4, A, False).mount(0.5, A, False)
    return moved(log.mount(10, A).vip(10.1, A).listen(10.2, A), 30, A, B)


def alone(impact: Impact, *seen: str, **quorum: Any) -> Log:
    """rs-03 of three is off. From 20 s on a fault has the given ``impact``: rs-01 sees ``seen`` and stops ``web`` until
    42 s.
    """
    log = base(3, **quorum).fault(5, "power-cut", C, impact=Impact(lost=frozenset({C}))).off(5, C, "power_off")
    log.quorum(7, A, True, A, B).fault(20, "some-fault", id=2, healed=38, impact=impact).quorum(22, A, False, *seen)
    return log.listen(23, A, False).quorum(40, A, True, A, B).listen(42, A)


LOSSY = Impact(lossy_links=frozenset({("heartbeat", A, B), ("heartbeat", B, A)}))


def stopped_slowly(stop_at: float, node: str = A, resource: str = "web-daemon") -> Log:
    """rs-01 is ineligible from 10 to 20 s. ``node`` begins a stop at ``stop_at``, which affects ``web`` at 50 s."""
    log = base().fault(10, "interface-down", A, healed=20, impact=Impact(ineligible=frozenset({A})))
    return restarted_in_place(log.add(stop_at, "guest", node, "stop.begin", 0.27, resource=resource), 50, A)


def end_and_check(log: Log, end: float = 120):
    return log.end(end).check(MOVED)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nothing moved", base, PASS),
        ("the whole failover of the heartbeat cut", green, PASS),
        ("a failover", failed_over, PASS),
        ("moved without a cause, before any fault", lambda: moved(base(), 20, A, B), FAIL),
        ("restarted without a cause, before any fault", lambda: restarted_in_place(base(), 20, A), FAIL),
        (
            "moved without a cause to the less preferred node",
            lambda: moved(base().fault(10, "config-change", healed=12, impact=HARMLESS), 40, A, B),
            FAIL,
        ),
        (
            "during a harmless fault",
            lambda: moved(base().fault(10, "config-change", impact=HARMLESS), 40, A, B),
            FAIL,
        ),
        ("in a fault of the other node", lambda: moved(base().fault(10, "hang", B, impact=LOST_B), 20, A, B), FAIL),
        (
            "its node is ineligible",
            lambda: moved(base().fault(10, "network-cut", A, impact=Impact(ineligible=frozenset({A}))), 20, A, B),
            PASS,
        ),
        (
            "its node may be fenced",
            lambda: moved(base().fault(10, "daemon-kill", A, impact=Impact(victims=frozenset({A}))), 20, A, B),
            PASS,
        ),
        ("an administrator moves it", lambda: moved(base().fault(10, "move", B, impact=WEB), 12, A, B), PASS),
        ("a leftover move constraint pulls it back later", moved_by_leftover_constraint, FAIL),
        (
            "an administrator moves another one",
            lambda: moved(base().fault(10, "move", B, impact=Impact(disturbed=frozenset({"other"}))), 12, A, B),
            FAIL,
        ),
        ("after a moment", lambda: moved(base().fault(10, "hang", A, healed=12, impact=LOST_A), 14, A, B), PASS),
        (
            "long after it was healed",
            lambda: moved(base().fault(10, "hang", A, healed=12, impact=LOST_A), 60, A, B),
            FAIL,
        ),
        (
            "restarted in place",
            lambda: restarted_in_place(base().fault(10, "service-kill", A, impact=WEB), 11, A),
            PASS,
        ),
        (
            "a monitor that began during a fault fails after it",
            lambda: restarted_in_place(base().fault(10, "session-reset", A, impact=WEB, ending={"once": True}), 33, A),
            PASS,
        ),
        (
            "a monitor that began during a fault fails after others have succeeded",
            lambda: restarted_in_place(base().fault(10, "session-reset", A, impact=WEB, ending={"once": True}), 26, A),
            PASS,
        ),
        (
            "its node was missed, and rejoined long ago: no monitor hung",
            lambda: moved(
                base()
                .fault(10, "hang", A, healed=14, impact=LOST_A)
                .power(10, A, "paused")
                .power(14, A, "resumed")
                .quorum(11.2, B, True, B)
                .quorum(14.4, B, True, A, B),
                40,
                A,
                B,
            ),
            FAIL,
        ),
        (
            "its node was cut off from the clients long ago: no monitor hung",
            lambda: moved(
                base().fault(10, "network-cut", A, healed=15, impact=Impact(ineligible=frozenset({A}))), 42, A, B
            ),
            FAIL,
        ),
        (
            "its node was paused briefly, and no member missed it",
            lambda: moved(
                base()
                .fault(10, "hang", A, healed=10.6, impact=LOST_A)
                .power(10, A, "paused")
                .power(10.6, A, "resumed"),
                19,
                A,
                B,
            ),
            FAIL,
        ),
        (
            "a monitor that began long after the fault",
            lambda: restarted_in_place(base().fault(10, "session-reset", A, impact=WEB, ending={"once": True}), 60, A),
            FAIL,
        ),
        (
            "restarted in place twice",
            lambda: restarted_in_place(
                restarted_in_place(base().fault(10, "service-kill", A, impact=WEB), 11, A), 30, A
            ),
            FAIL,
        ),
        (
            "restarted twice, for two faults",
            lambda: restarted_in_place(
                restarted_in_place(base().fault(10, "service-kill", A, impact=WEB), 11, A).fault(
                    29, "service-kill", A, id=2, impact=WEB
                ),
                30,
                A,
            ),
            PASS,
        ),
        (
            "restarted in place, and moved for the same fault",
            lambda: moved(restarted_in_place(base().fault(10, "service-kill", A, impact=WEB), 11, A), 30, A, B),
            FAIL,
        ),
        (
            "restarted in place while the fault is active, and then moved",
            lambda: moved(
                restarted_in_place(
                    base().fault(10, "memory-pressure", A, impact=Impact(ineligible=frozenset({A}))), 11, A
                ),
                30,
                A,
                B,
            ),
            PASS,
        ),
        (
            "restarted repeatedly while the fault is active",
            lambda: restarted_in_place(
                restarted_in_place(
                    base().fault(10, "memory-pressure", A, impact=Impact(ineligible=frozenset({A}))), 11, A
                ),
                30,
                A,
            ),
            FAIL,
        ),
        (
            "a start that takes two attempts",
            lambda: (
                base()
                .fault(10, "hang", A, impact=LOST_A)
                .off(12, A)
                .mount(14, B)
                .vip(14.5, B)
                .listen(15, B)
                .listen(15.3, B, False)
                .listen(17, B)
            ),
            PASS,
        ),
        ("restarted in place on the node that took over", lambda: restarted_in_place(failed_over(), 40, B), FAIL),
        ("ten moves in 100 s under one fault", lambda: flapping(10), FAIL),
        ("one move under one fault", lambda: flapping(1), PASS),
        ("there and back under one fault", lambda: flapping(2), FAIL),
        ("it stops without a cause, and stays down", lambda: base().listen(20, A, False), FAIL),
        (
            "its storage host is gone",
            lambda: restarted_in_place(
                base().fault(10, "power-cut", SAN, healed=20, impact=Impact(lost=frozenset({SAN}))), 15, A
            ),
            PASS,
        ),
        (
            "it stops without a cause, and then its storage host is lost",
            lambda: (
                base()
                .listen(10, A, False)
                .fault(14, "power-cut", SAN, healed=20, impact=Impact(lost=frozenset({SAN})))
                .listen(30, A)
            ),
            FAIL,
        ),
        (
            "the other node is lost, and can't be fenced",
            lambda: restarted_in_place(
                base().fault(10, "hang", B, impact=Impact(lost=frozenset({B}), unfenceable=frozenset({B}))), 40, A
            ),
            FAIL,
        ),
        (
            "in maintenance, which is no reason to touch it",
            lambda: restarted_in_place(base().fault(10, "maintenance", impact=ALONE), 20, A),
            FAIL,
        ),
        (
            "on a node in maintenance",
            lambda: restarted_in_place(
                base().fault(
                    10,
                    "node-maintenance",
                    A,
                    impact=Impact(ineligible=frozenset({A}), unmanaged_on=frozenset({("web", A)})),
                ),
                20,
                A,
            ),
            FAIL,
        ),
        (
            "a fault during maintenance is handled when maintenance ends",
            lambda: restarted_in_place(
                base()
                .fault(5, "maintenance", healed=80, impact=ALONE)
                .fault(10, "session-reset", A, id=2, impact=WEB, ending={"once": True}),
                81,
                A,
            ),
            PASS,
        ),
        (
            "its ping node is down for longer than the damping",
            lambda: restarted_in_place(ping_node_down(18), 17, A),
            PASS,
        ),
        (
            "its ping node is down for less than the damping",
            lambda: restarted_in_place(ping_node_down(13), 12, A),
            FAIL,
        ),
        (
            "its disk is back, and it keeps moving between nodes",
            lambda: flapping(
                2, base().fault(10, "target-stop", SAN, healed=14, impact=Impact(stopped=frozenset({"web"})))
            ),
            FAIL,
        ),
        (
            "its disk was back before it came there, and it leaves again",
            lambda: flapping(
                2,
                base().fault(
                    5,
                    "target-stop",
                    SAN,
                    healed=11,
                    impact=Impact(stopped=frozenset({"web"}), victims=frozenset({A, B})),
                ),
            ),
            FAIL,
        ),
        (
            "without quorum nobody may run it",
            lambda: restarted_in_place(
                base(3)
                .fault(10, "power-off-several", B, C, impact=Impact(lost=frozenset({B, C})))
                .quorum(12, A, False, A),
                15,
                A,
            ),
            PASS,
        ),
        ("its node lost quorum on a lossy network", lambda: alone(LOSSY, A), PASS),
        (
            "Corosync was killed on the only other remaining node",
            lambda: alone(Impact(victims=frozenset({B})), A),
            PASS,
        ),
        ("its node misses a member without a cause", lambda: alone(HARMLESS, A), FAIL),
        ("its node has no quorum, although it sees enough members", lambda: alone(LOSSY, A, B), FAIL),
        ("its node has no quorum, and the policy is freeze", lambda: alone(LOSSY, A, without_quorum="freeze"), FAIL),
        (
            "it has its quorum again, and is restarted once more",
            lambda: restarted_in_place(alone(LOSSY, A), 45, A),
            FAIL,
        ),
        ("a stop that was begun under a fault takes long", lambda: stopped_slowly(12), PASS),
        ("a stop that was begun long after it", lambda: stopped_slowly(45), FAIL),
        ("a stop that another node had begun", lambda: stopped_slowly(12, B), FAIL),
        ("the stop of another service", lambda: stopped_slowly(12, resource="app-daemon"), FAIL),
        ("the stop of a fencing device", lambda: stopped_slowly(12, resource="fence-rs-02"), FAIL),
        (
            "a split in which either node may be fenced",
            lambda: restarted_in_place(
                base()
                .fault(
                    10,
                    "network-cut",
                    B,
                    impact=Impact(dead_links=frozenset({("heartbeat", A, B), ("heartbeat", B, A)})),
                )
                .partitioned(11, (A,), (B,)),
                12,
                A,
            ),
            PASS,
        ),
        ("a split that moved it", split, PASS),
        ("and it moves back from the surviving side", lambda: moved(split(), 25, B, A), FAIL),
        (
            "a split for which the other one was fenced before",
            lambda: restarted_in_place(
                base()
                .fault(
                    10,
                    "network-cut",
                    B,
                    impact=Impact(dead_links=frozenset({("heartbeat", A, B), ("heartbeat", B, A)})),
                )
                .partitioned(11, (A,), (B,))
                .off(13, B),
                20,
                A,
            ),
            FAIL,
        ),
        ("two owners merge, and one keeps the service", lambda: partition_merged(), PASS),
        (
            "on the side of the majority",
            lambda: restarted_in_place(
                base(3).fault(
                    10,
                    "network-cut",
                    C,
                    impact=Impact(
                        dead_links=frozenset(
                            {("heartbeat", C, A), ("heartbeat", A, C), ("heartbeat", C, B), ("heartbeat", B, C)}
                        )
                    ),
                ),
                12,
                A,
            ),
            FAIL,
        ),
        ("the agent was restarted", lambda: base().agent(20, A).mount(23, A).vip(23, A).listen(23, A), PASS),
        (
            "its node stopped, which other invariants judge",
            lambda: base().off(20, A).mount(22, B).vip(22, B).listen(22, B),
            PASS,
        ),
        # a failover domain without failback forbids this
        ("it goes back", lambda: moved(failed_over(), 22, B, A), FAIL),
        (
            "after a fault on its node",
            lambda: moved(failed_over().fault(21, "service-kill", B, id=2, impact=WEB), 22, B, A),
            PASS,
        ),
        (
            "after a fault of the storage host",
            lambda: moved(failed_over().fault(21, "hang", SAN, id=2, impact=Impact(lost=frozenset({SAN}))), 22, B, A),
            PASS,
        ),
        (
            "after a fault of the other node",
            lambda: moved(
                failed_over().fault(21, "daemon-kill", A, id=2, impact=Impact(victims=frozenset({A}))), 22, B, A
            ),
            FAIL,
        ),
        (
            "its node is fenced",
            lambda: (
                failed_over().fault(24, "hang", B, id=2, impact=LOST_B).off(25, B).mount(27, A).vip(28, A).listen(29, A)
            ),
            PASS,
        ),
        (
            "out of standby",
            lambda: moved(
                moved(base().fault(5, "standby", A, healed=20, impact=Impact(ineligible=frozenset({A}))), 6, A, B),
                22,
                B,
                A,
            ),
            FAIL,
        ),
        (
            "before it was ready",
            lambda: moved(Log().baseline(B).power(2, A, "off", why="fault").power(3, A, "on"), 5, B, A).ready(20),
            PASS,
        ),
        (
            "moved by a move constraint that was never cleared",
            lambda: moved(
                moved(failed_over(base()).fault(30, "move", A, id=2, impact=WEB), 31, B, A)
                .fault(50, "power-cut", A, id=3, healed=60, impact=LOST_A)
                .off(50, A, "power_off")
                .mount(52, B)
                .vip(52, B)
                .listen(52, B)
                .power(60, A, "on")
                .agent(62, A)
                .quorum(65, A, True, A, B)
                .quorum(65, B, True, A, B),
                70,
                B,
                A,
            ),
            FAIL,
        ),
    ],
)
def test_moved_only_for_cause(case, build, verdict):
    result = end_and_check(build())
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("domain", "verdict"),
    [
        ({"nodes": [A, B], "failback": True}, PASS),
        ({"nodes": [A, B], "failback": False}, FAIL),
        ({"nodes": [B, A], "failback": True}, FAIL),
        ({"nodes": [A, B], "ordered": False}, FAIL),
    ],
)
def test_a_service_fails_back_once_if_its_domain_says_so(domain, verdict):
    result = end_and_check(moved(failed_over(with_service_settings(domain=domain)), 22, B, A))
    assert result.verdict is verdict, result.reason
    if verdict is PASS:
        repeated = moved(
            moved(
                moved(failed_over(with_service_settings(domain=domain)), 22, B, A).fault(
                    40, "move", B, id=3, impact=WEB
                ),
                41,
                A,
                B,
            ),
            60,
            B,
            A,
        )
        assert end_and_check(repeated).verdict is FAIL, "nobody returned since it was moved"


@pytest.mark.parametrize(
    ("failback", "lost", "impact", "verdict"),
    [
        (True, 23, LOST_A, PASS),
        (True, 23, Impact(dead_links=frozenset({("heartbeat", A, B)})), PASS),
        (True, 23, HARMLESS, FAIL),
        (False, 23, LOST_A, FAIL),
        (True, 40, LOST_A, FAIL),
    ],
)
def test_a_failback_may_be_diverted_if_its_target_is_lost(failback, lost, impact, verdict):
    log = failed_over(with_service_settings(domain={"nodes": [A, B], "failback": failback})).fault(
        lost, "x", A, id=2, impact=impact
    )
    result = end_and_check(moved(log, 22, B, B))
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("failback", "injected", "state", "owners", "verdict"),
    [
        (True, 25, "BACKUP", [B], PASS),
        (True, 25, "BACKUP", [A, B], PASS),
        (False, 25, "BACKUP", [B], FAIL),
        (True, 12, "BACKUP", [B], FAIL),
        (True, 25, "BACKUP", [B, B], FAIL),
        (True, 25, "FAULT", [B], FAIL),
        (True, 25, None, [B], FAIL),
        (True, 45, "BACKUP", [A, B, A, B], FAIL),
    ],
)
def test_a_node_that_a_fault_restarts_may_take_the_service_back_once(failback, injected, state, owners, verdict):
    log = with_service_settings(domain={"nodes": [A, B], "failback": failback})
    log.fault(5, "start-interrupted", A, impact=Impact(left=frozenset({A})))
    log.events[:] = [event for event in log.events if event.kind != "fault.injected"]
    moved(log.add(injected, "fault", None, "fault.injected", id=1), 6, A, B)
    if state:
        log.add(14, "log", A, "vrrp.state", instance="web", state=state)
    for t, old, new in zip((16, 22, 28, 34), (B, *owners), owners, strict=False):
        moved(log, t, old, new)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("failback", "has_started", "verdict"), [(True, True, PASS), (True, False, FAIL), (False, True, FAIL)]
)
def test_a_restarted_node_that_its_peer_never_missed_may_take_the_service_back(failback, has_started, verdict):
    log = with_service_settings(domain={"nodes": [A, B], "failback": failback})
    log.fault(5, "start-interrupted", A, impact=Impact(left=frozenset({A})))
    log.events[:] = [event for event in log.events if event.kind != "fault.injected"]
    moved(log.add(25, "fault", None, "fault.injected", id=1), 6, A, B).quorum(12, A, False)
    if has_started:
        log.quorum(13, A, True, A, B)
    result = end_and_check(moved(log, 16, B, A))
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("failback", "verdict"), [(True, PASS), (False, FAIL)])
def test_a_log_may_end_during_a_failback(failback, verdict):
    """A scenario checks its growing log, and stops at the first violation."""
    log = failed_over(with_service_settings(domain={"nodes": [A, B], "failback": failback})).listen(22, B, False)
    result = end_and_check(log, 22.5)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("failback", "verdict"), [(True, PASS), (False, FAIL)])
def test_a_node_that_returned_during_the_failover_may_get_the_service_back(failback, verdict):
    """From a real run: a node boots in 3 s, and the other one takes 10 s to start everything."""
    log = with_service_settings(domain={"nodes": [A, B], "failback": failback}).fault(
        5, "power-cut", A, healed=8, impact=LOST_A
    )
    log.off(5, A, "power_off").power(8, A, "on").agent(10, A).quorum(11, A, True, A, B).quorum(11, B, True, A, B)
    result = end_and_check(moved(log.mount(9, B).vip(10, B).listen(14, B), 40, B, A))
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("failback", "healed", "verdict"), [(True, 30, PASS), (False, 30, FAIL), (True, None, FAIL)])
def test_a_lifted_move_allows_a_failback(failback, healed, verdict):
    log = with_service_settings(domain={"nodes": [A, B], "failback": failback})
    moved(moved(log.fault(10, "move", B, healed=healed, impact=WEB), 11, A, B), 31, B, A)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("case", "by_hand", "leaves_at", "verdict"),
    [
        ("the node still counts as ineligible when the move is lifted", True, 26, PASS),
        ("the fault had long ended", True, 50, FAIL),
        ("the cluster itself moved the service back", False, 26, FAIL),
    ],
)
def test_a_service_may_leave_a_faulty_node_again_after_a_manual_move_back(case, by_hand, leaves_at, verdict):
    """From a real run: the ping attribute of a node stays at 0 for a while after its link is back."""
    log = moved(base().fault(10, "link-flap", A, healed=18, impact=Impact(ineligible=frozenset({A}))), 11, A, B)
    log.fault(19, *(("move", A) if by_hand else ("standby", B)), id=2, healed=25.5, impact=WEB)
    result = end_and_check(moved(moved(log, 19.5, B, A), leaves_at, A, B))
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("healing_s", "verdict"), [(3, PASS), (0.5, FAIL)])
def test_a_failback_may_begin_before_the_healing_is_confirmed(healing_s, verdict):
    log = with_service_settings(domain={"nodes": [A, B], "failback": True})
    log.fault(10, "standby", A, impact=Impact(ineligible=frozenset({A})))
    log.add(32, "fault", None, "fault.healed", id=1, seconds=healing_s)
    result = end_and_check(moved(moved(log, 11, A, B), 31, B, A))
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("lost", "verdict"), [(("www1",), FAIL), (("www1", "www2"), PASS)])
def test_a_lost_real_server_justifies_no_move_while_another_remains(lost, verdict):
    log = Log(load_topology("haproxy-keepalived")).baseline("lb1").ready(1)
    log.fault(10, "power-off-several", *lost, impact=Impact(lost=frozenset(lost)))
    for node, present in (("lb1", True), ("lb1", False), ("lb2", True)):
        log.add(5 if present and node == "lb1" else 20, "guest", node, "address", ip="192.168.71.200", present=present)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("case", "sender", "healed", "released", "verdict"),
    [
        ("the backup missed the master's advertisements", "lb1", None, 20.01, PASS),
        ("only the backup's packets are lost", "lb2", None, 20.01, FAIL),
        ("the loss had long ended", "lb1", 12, 20.01, FAIL),
        ("the master gave the address up by itself", "lb1", None, 19, FAIL),
    ],
)
def test_lost_advertisements_explain_a_takeover(case, sender, healed, released, verdict):
    log = Log(load_topology("lvs-keepalived")).baseline("lb1").ready(1)
    link = ("heartbeat", sender, "lb2" if sender == "lb1" else "lb1")
    log.fault(10, "link-loss", sender, healed=healed, impact=Impact(lossy_links=frozenset({link})))
    for t, node, present in ((5, "lb1", True), (20, "lb2", True), (released, "lb1", False)):
        log.add(t, "guest", node, "address", ip="192.168.70.200", present=present)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("lost_at", "verdict"), [(18, PASS), (5, FAIL), (None, FAIL)])
def test_lossy_links_explain_a_clean_move_only_after_a_lost_membership(lost_at, verdict):
    log = Log(topology(fencing="none")).baseline().ready(1)
    log.fault(10, "packet-delay", A, impact=Impact(lossy_links=frozenset({("heartbeat", A, B)})))
    if lost_at:
        log.quorum(lost_at, A, True, A).quorum(lost_at + 1, A, True, A, B)
    result = end_and_check(moved(log, 20, A, B))
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize("again", [False, True])
@pytest.mark.parametrize(("pulled", "verdict"), [(("lb1", "lb2"), PASS), (("lb1",), FAIL)])
def test_a_director_may_release_the_address_if_its_own_cable_is_cut_too(pulled, verdict, again):
    """Regression: the verdict was FAIL, because the split had already moved the service once."""
    log = Log(load_topology("lvs-keepalived")).baseline("lb1").ready(1)
    apart = Impact(dead_links=frozenset({("service", "lb1", "lb2"), ("service", "lb2", "lb1")}))
    log.add(
        10,
        "fault",
        None,
        "fault.begin",
        id=1,
        fault="cut-one-by-one",
        targets=pulled,
        params={},
        impact=apart.as_dict(),
    ).add(12.1, "fault", None, "fault.injected", id=1).quorum(10.2, "lb1", False)
    for number, node in enumerate(pulled):
        log.add(10 + 2 * number, "fault", node, "link.down", network="service")
    for t, node, present in ((5, "lb1", True), (10.3, "lb1", False), (10.5, "lb2", True), (12.3, "lb2", False)):
        log.add(t, "guest", node, "address", ip="192.168.70.200", present=present)
    if again:
        log.add(23, "guest", "lb2", "address", ip="192.168.70.200", present=True)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("moves_s", "verdict"),
    [((10.01, 11.7, 18.06), PASS), ((10.01, 18.2, 18.6), FAIL), ((10.01, 11.7, 14, 15, 18.06), FAIL)],
    ids=["with each stop", "back after the last stop", "a third time"],
)
def test_an_interrupted_start_moves_a_preempting_directors_address_twice(moves_s, verdict):
    log = directors(failback=True)
    begin = {"fault": "start-interrupted", "targets": ["lb1"], "params": {"node": "lb1", "after": 7.0}}
    log.add(10, "fault", None, "fault.begin", id=1, impact={"left": ["lb1"]}, **begin)
    for t, former, successor in zip(moves_s, ["lb1", "lb2"] * 3, ["lb2", "lb1"] * 3, strict=False):
        vrrp(vrrp(log, t, former, False), t + 0.05, successor)
    log.add(18.05, "fault", None, "fault.injected", id=1).add(19, "fault", None, "fault.confirmed", id=1, evidence={})
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


def test_the_reason_names_an_interruption_without_a_cause():
    back = end_and_check(moved(failed_over(), 22, B, A))
    for fragment in (
        f"web was interrupted on {B} at 22.000 s and was on {A} from 27.000 s,",
        "had returned at 20.000 s",
        "no failback",
    ):
        assert fragment in back.reason
    assert "before any fault" in end_and_check(restarted_in_place(base(), 20, A)).reason
    assert "though hang on rs-01 had interrupted it already" in end_and_check(flapping(3)).reason
    assert (
        "no fault explains it (active: config-change)"
        in end_and_check(moved(base().fault(10, "config-change", impact=HARMLESS), 40, A, B)).reason
    )
    healed = base().fault(10, "config-change", impact=HARMLESS, healed=39)
    assert "(already over: config-change)" in end_and_check(moved(healed, 40, A, B)).reason
    assert "never ran fully again" in end_and_check(base().listen(20, A, False)).reason


def test_an_outage_that_the_scenario_expects_is_not_judged():
    log = base().add(0.5, "scenario", None, "expect", outage="web", why="it is meant to")
    result = end_and_check(restarted_in_place(log, 20, A))
    assert result.verdict is PASS and "exempt: expected outage" in result.reason
    # the fault is expected to cause this
    assert end_and_check(restarted_in_place(log.fault(40, "config-change", impact=HARMLESS), 20, A)).verdict is FAIL


@pytest.mark.parametrize(
    ("service", "impact", "target", "times", "verdict"),
    [
        ({"meta": {"migration-threshold": 1, "failure-timeout": "30s"}}, WEB, A, 1, PASS),
        ({"recovery": "relocate"}, WEB, A, 1, PASS),
        ({"recovery": "relocate"}, WEB, A, 2, FAIL),
        # a service never returns to a node on which it has failed
        ({"meta": {"migration-threshold": 1}}, WEB, A, 1, FAIL),
        (
            {"recovery": "relocate"},
            WEB,
            B,
            1,
            FAIL,
        ),  # an administrator moved it away, and the constraint is still there
    ],
)
def test_a_service_may_fail_back_when_its_failure_is_cleared(service, impact, target, times, verdict):
    log = with_service_settings(domain={"nodes": [A, B], "failback": True}, **service).fault(
        10, "a-fault", target, impact=impact, ending={"once": True}
    )
    for number in range(times):
        moved(moved(log, 11 + 80 * number, A, B), 60 + 80 * number, B, A)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("failback", "verdict"), [(False, FAIL), (True, PASS)])
def test_a_resumed_vrrp_master_that_takes_the_address_back(failback, verdict):
    """The master never released the address, so the other node's release shows the move."""
    log = directors(failback).fault(10, "hang", "lb1", healed=20, impact=Impact(lost=frozenset({"lb1"})))
    vrrp(log.power(10, "lb1", "paused"), 11, "lb2")
    log.power(20, "lb1", "resumed").add(20, "fault", None, "fault.healed", id=1)
    result = end_and_check(vrrp(log, 20.1, "lb2", False))
    assert result.verdict is verdict, result.reason
    assert "lb1" in result.reason or verdict is PASS
    # with VRRP the higher priority wins as soon as the other node hears it, regardless of nopreempt
    assert log.check("fence before takeover").verdict is log.check("single VIP owner").verdict is PASS


def test_a_resumed_vrrp_master_that_releases_the_address():
    log = directors().fault(10, "hang", "lb1", healed=20, impact=Impact(lost=frozenset({"lb1"})))
    vrrp(log.power(10, "lb1", "paused"), 11, "lb2")
    result = end_and_check(vrrp(log.power(20, "lb1", "resumed"), 20.1, "lb1", False))
    assert result.verdict is PASS, result.reason


def test_a_pause_without_a_reaction_is_not_a_restart():
    result = end_and_check(
        base().fault(10, "hang", A, healed=10.5, impact=LOST_A).power(10, A, "paused").power(10.5, A, "resumed")
    )
    assert result.verdict is PASS, result.reason


def test_a_restart_right_after_a_short_pause_has_no_cause():
    """The node was paused too briefly for the others to notice."""
    log = base().fault(10, "stun", A, impact=HARMLESS).power(10, A, "paused").power(11, A, "resumed")
    assert end_and_check(restarted_in_place(log, 11.4, A)).verdict is FAIL


def test_a_coupled_service_may_be_interrupted_too():
    raw = load_topology("services-3").model_dump(mode="json", exclude_unset=True)
    key = {"web": "192.168.77.200", "app": "192.168.77.201"}

    def log(**bond: Any) -> Log:
        raw["services"]["app"] |= {"after": [], "colocated_with": [], "apart_from": [], **bond}
        run_log = Log(parse_topology(raw, "a test"))
        for node in run_log.topology.cluster_nodes:
            run_log.power(0, node, "on", baseline=True).quorum(0.1, node, True, *run_log.topology.cluster_nodes)
        for service in key:
            address(run_log, 0.2, service, "node1")
        return run_log.ready(1).fault(10, "move", "node3", impact=WEB)

    def address(log: Log, t: float, service: str, node: str, present: bool = True) -> Log:
        ip = str(log.topology.services[service].vip.address)
        port = log.topology.services[service].daemon.port
        log.add(t, "guest", node, "address", 0.02, ip=ip, device="eth1", present=present)
        return log.add(t, "guest", node, "listen", 0.12, port=port, present=present)

    for bond, verdict in (({}, FAIL), ({"colocated_with": ["web"]}, PASS), ({"after": ["web"]}, PASS)):
        run_log = log(**bond)
        address(address(run_log, 12, "app", "node1", False), 14, "app", "node3")
        result = end_and_check(run_log)
        assert result.verdict is verdict, (bond, result.reason)
    # a dependent service may cause a move of its dependency, but never a restart in place
    for app, web, verdict in ((["web"], [], PASS), ([], ["app"], FAIL)):
        raw["services"]["web"] |= {"after": web}
        run_log = log(after=app)
        address(address(run_log, 12, "app", "node1", False), 14, "app", "node1")
        result = end_and_check(run_log)
        assert result.verdict is verdict, (app, web, result.reason)


def start_members(log: Log) -> Callable[..., None]:
    """Start the members of ``log``, and return a function that puts a service on a node or removes it."""
    for node in log.topology.cluster_nodes:
        log.power(0, node, "on", baseline=True).quorum(0.1, node, True, *log.topology.cluster_nodes)

    def set_service(t: float, service: str, node: str, present: bool = True) -> None:
        settings = log.topology.services[service]
        log.add(t, "guest", node, "address", 0.02, ip=str(settings.vip.address), device="eth1", present=present)
        log.add(t, "guest", node, "listen", 0.12, port=settings.daemon.port, present=present)

    return set_service


@pytest.mark.parametrize(
    ("bond", "follows", "at", "verdict"),
    [
        ({"after": ["web"]}, False, 30, PASS),
        ({"after": ["web"], "colocated_with": ["web"]}, True, 30, PASS),
        ({}, True, 30, FAIL),
        ({"after": ["web"]}, False, 90, FAIL),
    ],
)
def test_a_dependent_service_may_be_interrupted_by_a_failback(bond, follows, at, verdict):
    """Regression: only the dependency has ``failback: true``, so the move or restart of the other service seemed
    unexplained.
    """
    raw = load_topology("services-3").model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["domain"]["failback"] = True
    raw["services"]["app"] |= bond
    log = Log(parse_topology(raw, "a test"))
    set_service = start_members(log)
    set_service(0.2, "web", "node1")
    set_service(0.2, "app", "node2")
    log.ready(1).fault(10, "power-off", "node1", healed=15, impact=Impact(lost=frozenset({"node1"})))
    log.off(10, "node1", "power_off").quorum(12, "node2", True, "node2", "node3").power(15, "node1", "on")
    set_service(13, "web", "node2")
    log.quorum(20, "node2", True, "node1", "node2", "node3")
    set_service(at, "app", "node2", False)
    set_service(31, "web", "node2", False)
    set_service(33, "web", "node1")
    set_service(at + 5, "app", "node1" if follows else "node2")
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("case", "targets", "impact", "web", "verdict"),
    [
        ("web was sent there", ["node2"], WEB, {}, PASS),
        ("web was not, and another node is free", ["node1"], Impact(ineligible=frozenset({"node1"})), {}, FAIL),
        (
            "no other node is left for web",
            ["node1"],
            Impact(ineligible_for=frozenset({("web", "node1")})),
            {"domain": {"nodes": ["node1", "node2"], "restricted": True}},
            PASS,
        ),
        ("web stays where it is", ["node2"], WEB, None, FAIL),
    ],
)
def test_anti_colocation_may_displace_a_service(case, targets, impact, web, verdict):
    """Regression: after a deliberate move to the node of the other service, that service's move seemed unexplained."""
    raw = load_topology("services-3").model_dump(mode="json", exclude_unset=True)
    raw["services"]["app"]["apart_from"] = ["web"]
    raw["services"]["web"] |= web or {}
    log = Log(parse_topology(raw, "a test"))
    set_service = start_members(log)
    set_service(0.2, "web", "node1")
    set_service(0.2, "app", "node2")
    log.ready(1).fault(10, "a-fault", *targets, impact=impact)
    set_service(12, "app", "node2", False)
    if web is not None:
        set_service(11, "web", "node1", False)
        set_service(13, "web", "node2")
    set_service(14, "app", "node3")
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("banned", "verdict"), [("app", PASS), ("cache", FAIL)])
def test_a_service_makes_room_for_one_that_an_earlier_ban_leaves_no_other_node(banned, verdict):
    raw = load_topology("services-3").model_dump(mode="json", exclude_unset=True)
    raw["services"]["app"]["apart_from"] = ["web"]
    log = Log(parse_topology(raw, "a test"))
    set_service = start_members(log)
    set_service(0.2, "web", "node1")
    set_service(0.2, "app", "node2")
    log.ready(1).fault(5, "ban", "node3", impact=Impact(ineligible_for=frozenset({(banned, "node3")})))
    log.fault(10, "standby", "node2", id=2, impact=Impact(ineligible=frozenset({"node2"})))
    set_service(11, "app", "node2", False)
    set_service(12, "web", "node1", False)
    set_service(13, "web", "node3")
    set_service(14, "app", "node1")
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("avoids", "arrives_on", "verdict"),
    [({"app": ["web"]}, "node2", PASS), ({}, "node2", FAIL), ({"app": ["web"]}, "node3", FAIL)],
)
def test_a_service_may_leave_only_the_node_to_which_an_avoided_service_comes(avoids, arrives_on, verdict):
    """SAP's ERS leaves the node on which ASCS has started."""
    raw = load_topology("services-3").model_dump(mode="json", exclude_unset=True)
    raw["services"]["app"] |= {"after": [], "colocated_with": [], "apart_from": []}
    raw["stack"] |= {"config": "adopted", "avoids": avoids}
    log = Log(parse_topology(raw, "a test"))
    set_service = start_members(log)
    set_service(0.2, "web", "node1")
    set_service(0.2, "app", "node2")
    log.ready(1).fault(10, "a-fault", "node1", impact=Impact(ineligible_for=frozenset({("web", "node1")})))
    set_service(11, "web", "node1", False)
    set_service(12, "web", arrives_on)
    set_service(13, "app", "node2", False)
    set_service(14, "app", "node1")
    assert end_and_check(log).verdict is verdict


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nothing happens to it", lambda log: log, PASS),
        (
            "a clone that is not interleaved restarts when the other node is back",
            lambda log: restarted_in_place(log, 21, B),
            FAIL,
        ),
        (
            "its daemon was killed there",
            lambda log: restarted_in_place(log.fault(30, "service-kill", B, id=2, impact=WEB), 30, B),
            PASS,
        ),
        ("it never runs there again", lambda log: log.listen(40, B, False), FAIL),
        ("its own node is fenced", lambda log: log.fault(30, "hang", B, id=2, impact=LOST_B).off(32, B), PASS),
    ],
)
def test_a_service_on_all_nodes_needs_a_cause_to_stop_on_any_node(case, build, verdict):
    """From a real run: GFS2 stopped on two nodes when the third returned, unnoticed while one of them answered."""
    log = Log(farm()).ready(1)
    for node in (A, B):
        log.mount(0.1, node, fstype="gfs2").listen(0.2, node)
    log.fault(10, "power-cut", A, healed=15, impact=LOST_A).off(10, A, "power_off").power(15, A, "on").agent(17, A)
    log.mount(20, A, fstype="gfs2").listen(20.5, A)
    result = end_and_check(build(log))
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(("back", "verdict"), [(45, PASS), (20, FAIL)])
def test_a_file_system_that_was_frozen_for_long_may_be_restarted(back, verdict):
    """From a real run without fencing: the monitor timed out while the other node was down."""
    log = Log(farm(fencing="none")).ready(1)
    for node in (A, B):
        log.mount(0.1, node, fstype="gfs2").listen(0.2, node).quorum(0.3, node, True, A, B)
    log.fault(10, "power-cut", A, healed=back, impact=LOST_A).off(10, A, "power_off").quorum(12, B, True, B)
    log.power(back, A, "on").agent(back + 1, A).quorum(back + 2, B, True, A, B)
    result = end_and_check(restarted_in_place(log, back + 4, B))
    assert result.verdict is verdict, result.reason


def test_interruptions_record_both_owners_and_the_kind_of_loss():
    log = moved(restarted_in_place(failed_over(), 30, B), 50, B, A).end(120)
    recorded = list(interruptions(History(log.events, log.topology), "web"))
    assert [(interruption.old_owner, interruption.new_owner, interruption.how) for interruption in recorded] == [
        (A, B, Ended.OFF),
        (B, B, Ended.RELEASED),
        (B, A, Ended.RELEASED),
    ]
    assert [round(interruption.span.seconds, 1) for interruption in recorded] == [4.0, 2.0, 5.0]


@pytest.mark.parametrize(("placement", "verdict"), [("default", FAIL), ("utilization", PASS)])
def test_making_room_for_the_services_of_a_lost_node_is_a_cause(placement, verdict):
    """From a real run: one of three hosts was lost, and a small virtual machine moved to make room for the large
    ones."""
    raw = topology(3).model_dump(mode="json", exclude_unset=True)
    raw["stack"] = {**raw.get("stack", {}), "properties": {"placement-strategy": placement}}
    log = Log(parse_topology(raw, "a test")).baseline().ready(1).fault(10, "power-off", B, impact=LOST_B)
    log.off(10, B, "power_off").quorum(11, A, True, A, C).quorum(11, C, True, A, C)
    result = moved(log, 14, A, C).end(60).check(MOVED)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("requested_at", "done_at", "mode", "verdict"),
    [(12, 25, "gentle", PASS), (22, 25, "gentle", FAIL), (12, 15, "gentle", FAIL), (12, 25, "slow", FAIL)],
)
def test_a_node_shut_down_by_its_fence_device_may_stop_its_service_after_fencing_its_peer(
    requested_at, done_at, mode, verdict
):
    """From a real run: both nodes fenced, and the one that was shut down stopped its service 2 s after the other was
    off.
    """
    log = base().fault(
        10, "network-cut", B, impact=Impact(dead_links=frozenset({("heartbeat", A, B), ("heartbeat", B, A)}))
    )
    log.partitioned(11, (A,), (B,)).off(13, B).add(requested_at, "bmc", A, "bmc.request", action="off")
    log.add(done_at, "bmc", A, "bmc.done", action="off", ok=True, mode=mode)
    assert end_and_check(restarted_in_place(log, 20, A)).verdict is verdict


@pytest.mark.parametrize(("cut", "verdict"), [("lb2", PASS), ("lb1", FAIL)])
def test_a_director_without_a_peer_may_release_the_address_only_if_its_own_cable_is_cut(cut, verdict):
    log = Log(load_topology("lvs-keepalived")).baseline("lb1").ready(1)
    log.fault(5, "software-stop", "lb1", impact=Impact(left=frozenset({"lb1"})))
    links = frozenset({("heartbeat", "lb1", "lb2"), ("heartbeat", "lb2", "lb1")})
    log.fault(30, "link-flap", cut, id=2, healed=32, impact=Impact(dead_links=links))
    log.add(30, "fabric", cut, "link.down", network="heartbeat")
    for t, node, present in (
        (2, "lb1", True),
        (5.1, "lb1", False),
        (6, "lb2", True),
        (30.1, "lb2", False),
        (33, "lb2", True),
    ):
        log.add(t, "guest", node, "address", ip="192.168.70.200", present=present)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("is_promotable", "failed_on", "begin", "seconds", "verdict"),
    [(True, A, 31, 0.1, PASS), (False, A, 31, 0.1, FAIL), (True, B, 31, 0.1, FAIL)]
    + [(True, A, 29, 0.1, FAIL), (True, A, 40, 0.1, FAIL), (True, A, 31, 5, FAIL)],
)
def test_our_cleanup_explains_only_a_brief_restart_of_what_follows_a_promoted_instance(
    is_promotable, failed_on, begin, seconds, verdict
):
    plain = topology()
    stack = plain.stack.model_copy(update={"promoted_clones": {"web": "db"} if is_promotable else {}})
    log = Log(plain.model_copy(update={"stack": stack})).baseline().ready(1)
    log.vip(begin, A, False).vip(begin + seconds, A)
    cleanup = {"cleaned": [f"db_monitor_0 on {failed_on}: error"], "cleanup_start_ns": ns(30), "cleanup_end_ns": ns(31)}
    assert log.add(50, "scenario", None, "recovery", **cleanup).end(60).check(MOVED).verdict is verdict


@pytest.mark.parametrize(
    ("case", "name", "healed_s", "is_cause"),
    [
        ("two of three Sentinels", "redis-sentinel", [None, None], True),
        ("one Sentinel", "redis-sentinel", [None], False),
        ("one after the other", "redis-sentinel", [7, None], False),
        ("Patroni asks etcd instead", "pgsql-patroni", [None, None], False),
    ],
)
def test_replication_lag_justifies_a_failover_if_it_hides_the_primary_from_a_majority(case, name, healed_s, is_cause):
    log = Log(load_topology(name))
    (service,), (primary, *replicas) = log.topology.services, log.topology.cluster_nodes
    for number, (node, healed) in enumerate(zip(replicas, healed_s, strict=False), 1):
        impact = ReplicationLag(node=node, service=service).impact(log.topology)
        log.fault(5 * number, "replication-lag", node, id=number, healed=healed, impact=impact)
    impact = causes_of(History(log.end(20).events, log.topology)).impact_at(ns(15))
    assert affects_service(log.topology, service, primary, impact) is is_cause


def test_a_failback_that_a_starved_track_script_undoes_is_undecided():
    log = vrrp(directors(failback=True).fault(5, "power-off", "lb1", impact=Impact(lost=frozenset({"lb1"}))), 6, "lb2")
    log.power(5.1, "lb1", "off").power(10, "lb1", "on").quorum(19, "lb1", True, "lb1")
    vrrp(vrrp(log, 20, "lb2", False), 20.1, "lb1")
    log.add(21, "log", "lb1", "check.failed", check="web", program="keepalived", line="VRRP_Script(web) timed_out")
    vrrp(vrrp(log, 21, "lb1", False), 21.1, "lb2")
    for t in range(11, 25):
        log.add(t, "host", None, "host.waited", period_s=1.0, waits_s={"lb1": 1.0})
        for quarter in range(4):
            log.add(t + quarter / 4, "guest", "lb1", "tick")
    assert end_and_check(log).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(("restarts", "verdict"), [(2, PASS), (3, FAIL)])
def test_the_restart_after_a_kill_leaves_another_cause_unused(restarts, verdict):
    """From a real run: a move had to wait for its node, and was cancelled just after it had stopped the service."""
    log = base().fault(10, "move", B, healed=40, impact=WEB)
    log.fault(15, "service-kill", A, id=2, healed=16, impact=WEB, ending={"once": True})
    for number in range(restarts):
        restarted_in_place(log, 15.1 + 10 * number, A)
    result = end_and_check(log)
    assert result.verdict is verdict, result.reason
