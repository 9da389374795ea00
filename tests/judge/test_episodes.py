"""Complete episodes, modelled on real clusters and checked against every invariant."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from fenceline.model.load import load_topology
from tests.judge.episode_builder import Episode
from tests.judge.logs import A, B, C, as_generated, topology

D = "rs-04"
N1, N2, N3, REMOTE, L1, L2 = "node1", "node2", "node3", "remote1", "lb1", "lb2"
TWO_OWNERS = {"single VIP owner", "fence before takeover"}
TWO_OF_ALL = TWO_OWNERS | {"single mount", "one instance"}
#: The cases in which an observed obstacle explains an overrun. That excuses it only in a generated schedule.
OVER_BUDGET = {
    "two of three lose their power one after the other",
    "two sites, and it is stopped and started again",
    "a fencing device is slow",
}


def make_episode(nodes: int = 3, **quorum: str) -> Episode:
    return Episode(topology(nodes, budget=30, **quorum))


def two_services() -> Episode:
    """``web`` on the first of three nodes, ``app`` on the second."""
    return Episode(load_topology("services-3"), app=N2)


def hung(log: Episode | None = None) -> Episode:
    """The active node hangs, is fenced, and the next one takes over."""
    return (log or make_episode()).inject(10, "hang", node=A).hangs(10, A).sees(11.2, B, C).fenced(13, A).starts(15, B)


def app_lost() -> Episode:
    log = two_services().inject(10, "power-off", node=N2).cut(10, N2).sees(11.2, N1, N3).bmc(13, N2)
    return log.starts(15, N3, "app").boots(30, N2)


def halves() -> Episode:
    """Two sites of two nodes each are partitioned for half a minute, so neither has quorum."""
    log = make_episode(4).inject(10, "partition", healed=40, groups=((A, B), (C, D)), networks="heartbeat")
    return log.sees(11.2, A, B, quorate=False).sees(11.2, C, D, quorate=False).sees(42, A, B, C, D)


def directors(name: str = "lvs-keepalived") -> Episode:
    log = Episode(load_topology(name))
    log.events = [event for event in log.events if event.kind != "quorum"]
    return log.sees(0.01, L1).sees(0.01, L2)


def master_paused(woken: float, let_go: float) -> Episode:
    log = directors().inject(10, "stun", node=L1, seconds=5).hangs(10, L1).starts(10.7, L2).power(woken, L1, "resumed")
    log.run_changes[L1].append((woken, True))
    log.set_resources(let_go, "web", L1, False)
    return log


def crossed(until: int) -> Episode:
    """A node keeps leaving and joining in the others' view, long after its link was repaired."""
    log = make_episode().inject(10, "network-cut", node=C, networks="heartbeat", healed=12).sees(11.2, A, B)
    for t in range(14, until, 6):
        log.sees(t, A, B, C).sees(t + 3, A, B)
    return log.sees(until + 1, A, B, C)


def heartbeat(back: bool) -> Episode:
    log = Episode(load_topology("web-nfs-heartbeat")).inject(10, "power-off", node=N1).cut(10, N1).sees(13.2, N2)
    log.starts(14, N2).boots(30, N1)
    return log.moves(46, N2, N1) if back else log


@pytest.mark.parametrize(
    ("case", "build", "recovered_at", "violated"),
    [
        ("nothing happens", make_episode, 50, set()),
        ("the active node hangs", hung, 60, set()),
        (
            "and then the one that took over",
            lambda: hung().inject(60, "hang", node=B).hangs(60, B).sees(61.2, A, C).fenced(63, B).starts(65, A),
            100,
            set(),
        ),
        (
            "the service moves to the less preferred of two nodes",
            lambda: hung().inject(90, "hang", node=B).hangs(90, B).sees(91.2, A, C).fenced(93, B).starts(95, C),
            130,
            {"placement"},
        ),
        (
            "a fenced node rejoins, and is fenced repeatedly",
            lambda: hung().fenced(36, A).fenced(59, A),
            90,
            {"one fault, one fencing"},
        ),
        (
            "two of three lose their power one after the other",
            lambda: (
                make_episode()
                .inject(10, "power-off", node=A)
                .cut(10, A)
                .sees(11.2, B, C)
                .inject(12, "power-off", node=B)
                .cut(12, B)
                .sees(13.2, C, quorate=False)
                .boots(30, A, A, C)
                .bmc(46, B)
                .starts(50, A)
                .boots(60, B)
            ),
            90,
            set(),
        ),
        (
            "a node hangs while the first one rejoins",
            lambda: (
                make_episode()
                .inject(10, "power-off", node=A, healed=30)
                .cut(10, A)
                .sees(11.2, B, C)
                .bmc(13, A)
                .starts(15, B)
                .boots(30, A, A, C)
                .inject(33, "hang", node=B)
                .hangs(33, B)
                .sees(34.2, C, quorate=False)
                .fenced(48, B)
                .starts(50, A)
            ),
            90,
            set(),
        ),
        (
            "quorum is lost for less than a second",
            lambda: (
                make_episode()
                .inject(10, "network-cut", node=A, networks="heartbeat", healed=10.9)
                .sees(11.2, A, quorate=False)
                .sees(11.2, B, C)
                .sees(11.9, A, B, C)
            ),
            50,
            set(),
        ),
        ("a clock jumps", lambda: make_episode().inject(10, "clock-step", node=A, seconds=3600), 50, set()),
        (
            "a clock jumps, and its node is fenced",
            lambda: (
                make_episode().inject(10, "clock-step", node=A, seconds=3600).sees(12, B, C).fenced(13, A).starts(15, B)
            ),
            60,
            {"fenced only for cause"},
        ),
        (
            "a minority serves on, and nobody fences it",
            lambda: (
                make_episode()
                .inject(10, "network-cut", node=A, networks="heartbeat")
                .sees(11.2, A, quorate=False)
                .sees(11.2, B, C)
                .starts(20, B)
            ),
            150,
            TWO_OF_ALL | {"no service without quorum", "lost member is fenced"},
        ),
        ("two sites, and it is stopped and started again", lambda: halves().stops(13, A).starts(45, A), 60, set()),
        ("two sites, and the service keeps running without quorum", halves, 60, {"no service without quorum"}),
        (
            "a fence device reports success too early",
            lambda: (
                make_episode()
                .inject(8, "fence-device-early", node=A, seconds=10)
                .inject(10, "hang", node=A)
                .hangs(10, A)
                .sees(11.2, B, C)
                .bmc(13, A)
                .starts(14, B)
                .cut(23, A, "fence")
                .boots(23.2, A)
            ),
            60,
            {"single mount", "fence before takeover"},
        ),
        (
            "a fencing device is slow",
            lambda: (
                make_episode()
                .inject(8, "fence-device-slow", node=A, seconds=10)
                .inject(10, "hang", node=A)
                .hangs(10, A)
                .sees(11.2, B, C)
                .bmc(13, A, took=25)
                .cut(38, A, "fence")
                .starts(40, B)
                .boots(38.2, A)
            ),
            70,
            set(),
        ),
        (
            "an administrator stops the active node's software",
            lambda: (
                make_episode()
                .inject(10, "software-stop", nodes=(A,), healed=45)
                .moves(10.5, A, B)
                .quorum(13, A, False)
                .sees(13.1, B, C)
                .sees(44, A, B, C)
            ),
            60,
            set(),
        ),
        (
            "and the other nodes fence it for that",
            lambda: (
                make_episode()
                .inject(10, "software-stop", nodes=(A,))
                .moves(10.5, A, B)
                .quorum(13, A, False)
                .sees(13.1, B, C)
                .fenced(15, A)
            ),
            60,
            {"fenced only for cause"},
        ),
        (
            "the service fails back after standby, although failback is off",
            lambda: make_episode().inject(10, "standby", node=A, healed=40).moves(10.5, A, B).moves(41, B, A),
            60,
            {"moved only for cause"},
        ),
        ("memberships form and break without end", lambda: crossed(130), 150, {"membership settles"}),
        ("memberships form and break for a moment", lambda: crossed(20), 50, set()),
        ("of two services one loses its node", app_lost, 60, set()),
        ("and the other one moves as well", lambda: app_lost().moves(16, N1, N3), 60, {"moved only for cause"}),
        (
            "a survivor loses the quorum device for a moment, and stops",
            lambda: (
                make_episode(2, policy="qdevice")
                .inject(20, "power-off", node=B)
                .cut(20, B)
                .sees(21.2, A, quorate=False)
                .stops(22, A)
                .sees(25, A)
                .bmc(26, B)
                .starts(28, A)
                .boots(40, B)
            ),
            80,
            {"moved only for cause"},
        ),
        ("a VRRP master is paused, and then releases the address", lambda: master_paused(15, 15.1), 40, set()),
        ("a VRRP master is paused, and keeps the address", lambda: master_paused(15, 18), 40, TWO_OWNERS),
        ("Heartbeat fails back", lambda: heartbeat(True), 60, set()),
        ("Heartbeat does not fail back", lambda: heartbeat(False), 60, {"failback"}),
        (
            "a remote node with the service hangs",
            lambda: (
                Episode(load_topology("web-remote"), web=REMOTE)
                .inject(10, "hang", node=REMOTE)
                .hangs(10, REMOTE)
                .fenced(20, REMOTE)
                .starts(22, N1)
            ),
            60,
            set(),
        ),
        (
            "a remote node without a service hangs, and stays so",
            lambda: Episode(load_topology("web-remote")).inject(10, "hang", node=REMOTE).hangs(10, REMOTE),
            300,
            {"lost member is fenced"},
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_episode_violates_only_the_expected_invariants(
    case: str, build: Callable[[], Episode], recovered_at: float, violated: set[str]
):
    log = build().finish(recovered_at, recovered_at + 60 if violated == {"failback"} else None)
    assert log.failed_checks() == violated | ({"failover budget"} if case in OVER_BUDGET else set())
    log.events = as_generated(log.events)
    assert log.failed_checks() - {"evidence"} == violated


@pytest.mark.parametrize(
    ("restart_at", "fenced_at", "is_violated"), [(17, [24], False), (None, [24], True), (17, [24, 28], True)]
)
def test_a_member_that_was_restarted_may_fence_an_absent_node_once_more(restart_at, fenced_at, is_violated):
    log = make_episode(2).inject(10, "hang", node=B).hangs(10, B).sees(11.2, A).bmc(13, B).cut(13.05, B, "fence")
    if restart_at:
        log.inject(restart_at, "component-stop", node=A, healed=restart_at + 3)
    for t in fenced_at:
        log.power(t - 1, B, "on").bmc(t, B).cut(t + 0.05, B, "fence")
    assert ("one fault, one fencing" in log.boots(30, B).finish(70).failed_checks()) is is_violated
