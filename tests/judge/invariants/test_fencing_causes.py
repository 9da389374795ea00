"""Tests of the invariants "fenced only for cause" and "one fault, one fencing"."""

from __future__ import annotations

import pytest

from fenceline.impacts.common_impacts import fence_device_delayed, sbd_disks_lost
from fenceline.impacts.survivability import unfenceable_nodes
from fenceline.judge import History
from fenceline.judge.timeline.causes import Causes, reaction_time_s
from fenceline.judge.timeline.history import History
from fenceline.model.fencing import Fencing, Sbd
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.judge.invariants.cluster_fs_freeze_helpers import lost
from tests.judge.invariants.fencing_causes_helpers import fence_and_rejoin, lost_links
from tests.judge.logs import A, B, C, Log, green, ns, pass_if_not_applicable, topology

CAUSE, ONCE = "fenced only for cause", "one fault, one fencing"
PASS, FAIL = Verdict.PASS, Verdict.FAIL
LOST, VICTIM, HARMLESS = Impact(lost=frozenset({A})), Impact(victims=frozenset({A})), Impact()
BAD = Impact(lossy_links=frozenset({("heartbeat", B, A)}))


def base(nodes: int = 2, **quorum) -> Log:
    return Log(topology(nodes, **quorum)).baseline().ready(1)


def split(nodes: int = 2, **ending) -> Log:
    """The heartbeat of A is cut, and it sees itself alone."""
    log = base(nodes).fault(10, "network-cut", A, impact=lost_links(A), **ending)
    return log.partitioned(12, (A,), tuple(log.topology.cluster_nodes[1:]))


def busy() -> Log:
    """Something keeps A busy for ten seconds."""
    return base().fault(10, "cpu-overload", A, impact=VICTIM, ending={"lasts_s": 10})


def killed() -> Log:
    """A daemon of A dies."""
    return base().fault(10, "daemon-kill", A, impact=VICTIM, ending={"once": True})


def hanging() -> Log:
    """A cluster daemon on A hangs until it is resumed or the machine reboots."""
    return base().fault(10, "daemon-hang", A, impact=VICTIM, ending={"gone_with": [A]})


def fenced_repeatedly(impact: Impact) -> Log:
    """Heartbeats are lost for five minutes with the given ``impact``, and A is fenced every half minute."""
    log = base().fault(10, "packet-drop", impact=impact)
    for t in range(30, 270, 30):
        fence_and_rejoin(log, t, A)
    return log


def resumed(healed: float, missed: bool) -> Log:
    """A is paused from 10 s on and resumes before it is fenced. B may have dropped it in the meantime."""
    log = base().fault(10, "hang", A, healed=healed, impact=LOST).power(10, A, "paused").power(healed, A, "resumed")
    return log.quorum(11.2, B, True, B).quorum(healed + 0.4, B, True, A, B) if missed else log


def end_and_check(log: Log, check: str):
    return log.end(300).check(check)


def fence_loop() -> Log:
    """Two nodes whose cable stays cut fence each other in turn (b01)."""
    log = base().fault(10, "network-cut", A, impact=lost_links(A))
    for number in range(5):
        node = (A, B)[number % 2]
        log.bmc(12 + 20 * number, node).off(12.1 + 20 * number, node).power(12.2 + 20 * number, node, "on")
        log.agent(15 + 20 * number, node).quorum(16 + 20 * number, node, True, node)
    return log


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nobody is fenced", lambda: base(), PASS),
        ("the whole failover of the heartbeat cut", lambda: green(), PASS),
        ("the lost node", lambda: fence_and_rejoin(base().fault(10, "hang", A, impact=LOST), 13, A), PASS),
        ("the other one", lambda: fence_and_rejoin(base().fault(10, "hang", A, impact=LOST), 13, B), FAIL),
        (
            "a node that the fault allows to be fenced, although it is not lost",
            lambda: fence_and_rejoin(base().fault(10, "daemon-kill", A, impact=Impact(victims=frozenset({A}))), 13, A),
            PASS,
        ),
        (
            "a node on a lossy link, while the reaction to another fault may still be due",
            lambda: fence_and_rejoin(
                base().fault(10, "hang", A, impact=LOST, healed=14).fault(16, "link-loss", A, id=2, impact=BAD), 20, B
            ),
            PASS,
        ),
        (
            "a third node with good links to both",
            lambda: fence_and_rejoin(base(3).fault(10, "link-loss", A, impact=BAD), 13, C),
            FAIL,
        ),
        (
            "a node that is only ineligible for services",
            lambda: fence_and_rejoin(
                base().fault(10, "network-cut", A, impact=Impact(ineligible=frozenset({A}))), 13, A
            ),
            FAIL,
        ),
        (
            "after a harmless fault that was healed",
            lambda: fence_and_rejoin(base().fault(10, "config-change", healed=12, impact=HARMLESS), 24, B),
            FAIL,
        ),
        (
            "in a harmless fault",
            lambda: fence_and_rejoin(base().fault(10, "config-change", impact=HARMLESS), 24, B),
            FAIL,
        ),
        (
            "a moment after it was healed",
            lambda: fence_and_rejoin(base().fault(10, "hang", A, healed=12, impact=LOST), 14, A),
            PASS,
        ),
        (
            "long after it was healed",
            lambda: fence_and_rejoin(base().fault(10, "hang", A, healed=12, impact=LOST), 60, A),
            FAIL,
        ),
        ("a paused node that no member missed", lambda: fence_and_rejoin(resumed(10.6, missed=False), 19, A), FAIL),
        (
            "a paused node, for a daemon that died repeatedly",
            lambda: fence_and_rejoin(
                resumed(10.6, missed=False).fault(
                    9.8, "daemon-respawn-loop", A, id=2, healed=15, impact=Impact(victims=frozenset({A}))
                ),
                17.3,
                A,
            ),
            PASS,
        ),
        (
            "a paused node that was missed and has just rejoined",
            lambda: fence_and_rejoin(resumed(14, missed=True), 15.5, A),
            PASS,
        ),
        (
            "a paused node that was missed and rejoined longer ago than a fence request takes",
            lambda: fence_and_rejoin(resumed(14, missed=True), 25, A),
            FAIL,
        ),
        (
            "and could not be fenced before",
            lambda: fence_and_rejoin(
                resumed(14, missed=True).fault(
                    9, "network-cut", B, id=2, healed=14, impact=Impact(unable_to_fence=frozenset({B}))
                ),
                25,
                A,
            ),
            PASS,
        ),
        (
            "long after, by a device that is slow",
            lambda: fence_and_rejoin(
                base()
                .fault(8, "fence-device-slow", A, id=2, impact=fence_device_delayed(topology(), A, 10))
                .fault(10, "hang", A, healed=12, impact=LOST),
                60,
                A,
            ),
            PASS,
        ),
        (
            "later than a slowdown explains",
            lambda: fence_and_rejoin(
                base()
                .fault(8, "disk-delay", id=2, impact=Impact(slower_s=10))
                .fault(10, "hang", A, healed=12, impact=LOST),
                60,
                A,
            ),
            FAIL,
        ),
        (
            "long after, by a device that was slow before that",
            lambda: fence_and_rejoin(
                base()
                .fault(3, "fence-device-slow", A, id=2, healed=5, impact=Impact(slower_s=10))
                .fault(10, "hang", A, healed=12, impact=LOST),
                60,
                A,
            ),
            FAIL,
        ),
        (
            "after the power was back, before it is a member again",
            lambda: (
                base()
                .fault(10, "power-cut", A, healed=12, impact=LOST)
                .off(10, A, "power_off")
                .power(12, A, "on")
                .bmc(50, A)
                .off(50.1, A)
            ),
            PASS,
        ),
        (
            "after it was a member again",
            lambda: fence_and_rejoin(
                base()
                .fault(10, "power-cut", A, healed=12, impact=LOST)
                .off(10, A, "power_off")
                .power(12, A, "on")
                .agent(15, A)
                .quorum(20, A, True, A, B),
                60,
                A,
            ),
            FAIL,
        ),
        ("either of two in a split: one", lambda: fence_and_rejoin(split(), 13, A), PASS),
        ("either of two in a split: the other", lambda: fence_and_rejoin(split(), 13, B), PASS),
        (
            "after a split that was too short to be noticed",
            lambda: fence_and_rejoin(base().fault(10, "network-cut", A, healed=10.5, impact=lost_links(A)), 20, A),
            FAIL,
        ),
        ("after one that was noticed", lambda: fence_and_rejoin(split(healed=15).partitioned(16, (A, B)), 20, A), PASS),
        (
            "a cut of a network that is not all there is",
            lambda: fence_and_rejoin(base().fault(10, "network-cut", A, impact=lost_links(A, network="ring-b")), 13, A),
            FAIL,
        ),
        ("the minority of three", lambda: fence_and_rejoin(split(3), 13, A), PASS),
        ("the majority of three", lambda: fence_and_rejoin(split(3), 13, B), FAIL),
        (
            "the minority of three, after the third node has rejoined",
            lambda: fence_and_rejoin(
                split(3).fault(5, "software-stop", B, id=2, healed=20, impact=Impact(left=frozenset({B}))), 24, A
            ),
            PASS,
        ),
        (
            "of three, one hears both others: one of those",
            lambda: fence_and_rejoin(
                base(3).fault(10, "partition-bridge", impact=lost_links(A, to=(C,))).partitioned(12, (A, B), (C,)),
                13,
                C,
            ),
            PASS,
        ),
        (
            "of three, one hears both others: the one in the middle",
            lambda: fence_and_rejoin(base(3).fault(10, "partition-bridge", impact=lost_links(A, to=(C,))), 13, B),
            FAIL,
        ),
        ("during a load that ends by itself", lambda: fence_and_rejoin(busy(), 18, A), PASS),
        ("as soon as it was over", lambda: fence_and_rejoin(busy(), 24, A), PASS),
        ("long after it was over, though nobody healed it", lambda: fence_and_rejoin(busy(), 80, A), FAIL),
        ("a node whose daemon was just killed", lambda: fence_and_rejoin(killed(), 13, A), PASS),
        ("a node whose daemon was killed long ago, and restarted", lambda: fence_and_rejoin(killed(), 80, A), FAIL),
        ("a node whose daemon hangs", lambda: fence_and_rejoin(hanging(), 80, A), PASS),
        (
            "a node whose daemon hung before its reboot",
            lambda: fence_and_rejoin(fence_and_rejoin(hanging(), 13, A), 80, A),
            FAIL,
        ),
        (
            "by its watchdog, without a cause",
            lambda: base().fault(10, "config-change", impact=HARMLESS).off(20, B, "watchdog"),
            FAIL,
        ),
        (
            "rebooted by itself, without a cause",
            lambda: base().fault(10, "config-change", impact=HARMLESS).off(20, B, "reboot"),
            FAIL,
        ),
        (
            "shut down by itself while another one is lost",
            lambda: base(3).fault(10, "hang", A, impact=LOST).off(20, B, "poweroff"),
            FAIL,
        ),
        (
            "rebooted on request",
            lambda: base().fault(10, "reboot", A, impact=Impact(left=frozenset({A}))).off(10.1, A, "reboot"),
            PASS,
        ),
        (
            "fencing was requested, and failed",
            lambda: base().fault(10, "config-change", impact=HARMLESS).bmc(20, B, ok=False),
            FAIL,
        ),
        (
            "fencing of the lost node was requested, and failed",
            lambda: base().fault(10, "hang", A, impact=LOST).bmc(20, A, ok=False),
            PASS,
        ),
        (
            "reset by the fault itself",
            lambda: base().fault(10, "reset", B, impact=Impact(lost=frozenset({B}))).off(10, B, "reset"),
            PASS,
        ),
        ("before the first fault, which another invariant judges", lambda: fence_and_rejoin(base(), 13, A), PASS),
    ],
)
def test_fenced_only_for_cause(case, build, verdict):
    result = end_and_check(build(), CAUSE)
    assert pass_if_not_applicable(result) is verdict, result.reason


@pytest.mark.parametrize(("fenced", "verdict"), [(45, PASS), (16, FAIL)])
def test_a_node_with_a_frozen_file_system_may_be_fenced(fenced, verdict):
    """rs-02 lost power and could not be fenced for a long time. Its checks failed, and it fences rs-01 when it
    returns."""
    log = (
        lost().fault(10.6, "power-off", B, impact=Impact(lost=frozenset({B}))).bmc(fenced, B).power(fenced + 1, B, "on")
    )
    log.quorum(fenced + 4, B, True, A, B).quorum(fenced + 4, A, True, A, B)
    result = end_and_check(fence_and_rejoin(log, fenced + 12, A), CAUSE)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("unclean", "fenced", "verdict"), [(46, 92, PASS), (None, 92, FAIL), (16, 92, FAIL), (46, 300, FAIL)]
)
def test_the_fencing_for_a_frozen_file_system_may_wait_until_the_peer_has_booted(unclean, fenced, verdict):
    log = lost().fault(10.6, "power-off", B, impact=Impact(lost=frozenset({B}))).bmc(45, B).power(80, B, "on")
    log.agent(81, B).quorum(84, B, True, A, B).quorum(84, A, True, A, B)
    if unclean:
        log.add(unclean, "guest", A, "unclean", target=A, why="farm-filesystem:0 failed there")
    assert fence_and_rejoin(log, fenced, A).end(400).check(CAUSE).verdict is verdict


def test_the_reason_names_the_node_fenced_without_a_cause():
    result = end_and_check(fence_and_rejoin(base().fault(10, "config-change", impact=HARMLESS), 24, B), CAUSE)
    for fragment in (B, "was fenced at 24.000 s", "config-change does not justify"):
        assert fragment in result.reason
    assert [event["kind"] for event in result.evidence] == ["bmc.request", "power.off"]
    after = end_and_check(
        fence_and_rejoin(base().fault(10, "config-change", healed=12, impact=HARMLESS), 100, B), CAUSE
    )
    assert "with no fault active" in after.reason


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("nobody is fenced", lambda: base(), PASS),
        ("the whole failover of the heartbeat cut", lambda: green(), PASS),
        ("once", lambda: fence_and_rejoin(base().fault(10, "hang", A, impact=LOST), 13, A), PASS),
        (
            "twice",
            lambda: fence_and_rejoin(fence_and_rejoin(base().fault(10, "hang", A, impact=LOST), 13, A), 40, A),
            FAIL,
        ),
        (
            "twice, for two faults",
            lambda: fence_and_rejoin(
                fence_and_rejoin(base().fault(10, "hang", A, impact=LOST), 13, A).fault(
                    35, "hang", A, id=2, impact=LOST
                ),
                40,
                A,
            ),
            PASS,
        ),
        (
            "twice, for a machine that hangs again and again",
            lambda: fence_and_rejoin(
                fence_and_rejoin(base().fault(10, "hang", A, impact=LOST).power(10, A, "paused"), 13, A).power(
                    40, A, "paused"
                ),
                43,
                A,
            ),
            PASS,
        ),
        (
            "its device confirmed the fencing again",
            lambda: base().fault(10, "power-cut", A, impact=LOST).off(10, A, "power_off").bmc(13, A).bmc(90, A),
            PASS,
        ),
        (
            "it was off when it was fenced, and is fenced once more",
            lambda: fence_and_rejoin(
                base()
                .fault(10, "power-cut", A, impact=LOST)
                .off(10, A, "power_off")
                .bmc(13, A)
                .power(14, A, "on")
                .quorum(20, A, True, A, B),
                50,
                A,
            ),
            FAIL,
        ),
        ("two nodes fence each other for ever", fence_loop, FAIL),
        (
            "the survivor of a split is fenced for the same split",
            lambda: fence_and_rejoin(fence_and_rejoin(split(), 13, A, None), 40, B),
            FAIL,
        ),
        (
            "the survivor of a split is fenced for another split",
            lambda: fence_and_rejoin(
                fence_and_rejoin(base().fault(10, "network-cut", A, healed=20, impact=lost_links(A)), 13, A).fault(
                    50, "network-cut", A, id=2, impact=lost_links(A)
                ),
                53,
                B,
            ),
            PASS,
        ),
        (
            "a cable that is pulled again",
            lambda: fence_and_rejoin(
                fence_and_rejoin(
                    base()
                    .fault(10, "link-flap", A, impact=lost_links(A))
                    .add(10, "fabric", A, "link.down", network="heartbeat"),
                    13,
                    A,
                )
                .add(40, "fabric", A, "link.down", network="heartbeat")
                .partitioned(42, (A,), (B,)),
                43,
                A,
            ),
            PASS,
        ),
        (
            "again and again, for heartbeats that are lost as often",
            lambda: fenced_repeatedly(BAD | Impact(losses_per_minute=2)),
            PASS,
        ),
        (
            "again and again, for heartbeats that are lost once in an hour",
            lambda: fenced_repeatedly(BAD | Impact(losses_per_minute=0.02)),
            FAIL,
        ),
        ("again and again, for heartbeats that are lost at an unknown rate", lambda: fenced_repeatedly(BAD), PASS),
        (
            "two nodes whose fence requests crossed",
            lambda: (
                base()
                .fault(10, "network-cut", A, impact=lost_links(A))
                .bmc(12, A, took=2)
                .bmc(12.1, B, took=2)
                .off(13, A)
                .off(13.1, B)
            ),
            PASS,
        ),
        (
            "two halves of two: both of one half",
            lambda: fence_and_rejoin(
                fence_and_rejoin(
                    base(4, policy="qdevice").fault(10, "partition", impact=lost_links(A, B, to=(C, "rs-04"))),
                    13,
                    A,
                    None,
                ),
                14,
                B,
                None,
            ),
            PASS,
        ),
        (
            "two halves of two: one of each",
            lambda: fence_and_rejoin(
                fence_and_rejoin(
                    base(4, policy="qdevice")
                    .fault(10, "partition", impact=lost_links(A, B, to=(C, "rs-04")))
                    .partitioned(12, (A, B), (C, "rs-04")),
                    13,
                    A,
                    None,
                ),
                25,
                C,
                None,
            ),
            FAIL,
        ),
    ],
)
def test_one_fault_justifies_only_one_fencing(case, build, verdict):
    result = end_and_check(build(), ONCE)
    assert pass_if_not_applicable(result) is verdict, result.reason


def test_a_fence_loop_is_named():
    result = end_and_check(fence_loop(), ONCE)
    for fragment in (f"{B}, which had survived the fencing of {A}, was fenced at 32.100 s", f"network-cut on {A}"):
        assert fragment in result.reason
    repeated = end_and_check(
        fence_and_rejoin(fence_and_rejoin(base().fault(10, "hang", A, impact=LOST), 13, A), 40, A), ONCE
    )
    for fragment in (f"{A} was fenced again at 40.000 s", f"hang on {A}", "had been fenced at 13.000 s"):
        assert fragment in repeated.reason


def test_no_side_survives_if_the_majority_is_off():
    log = base(3).fault(10, "power-cut", B, id=2, impact=Impact(lost=frozenset({B}))).off(10, B, "power_off")
    log.fault(20, "network-cut", A, impact=lost_links(A)).end(60)
    causes = Causes(History(log.events, log.topology))
    assert not causes.splits_against(C, ns(22)), "one of three has no quorum: it may fence nobody"


def test_the_reaction_time_follows_from_the_topology():
    quick, slow = load_topology("web-iscsi"), load_topology("web-iscsi-sbd")
    assert reaction_time_s(quick) == pytest.approx(1 + 1.2 + 4 + 10)
    assert (
        reaction_time_s(slow)
        >= reaction_time_s(quick) - 4 + slow.fencing.sbd.watchdog_timeout + slow.fencing.sbd.message_wait
    )
    assert [reaction_time_s(load_topology(name)) for name in ("web-nfs-heartbeat", "lvs-keepalived")] == [13, 15]


def test_the_fault_that_leaves_too_few_sbd_devices_has_the_impact():
    """Losing one of three SBD disks resets no node. After the second is lost, no node can be fenced either."""
    sbd = Sbd(luns=("p1", "p2", "p3"), watchdog_timeout=5)
    three = topology().model_copy(update={"fencing": Fencing(method="sbd", sbd=sbd)})
    first, second = sbd_disks_lost(three, ["www", "p1"]), sbd_disks_lost(three, ["p3"])

    def log(*impacts: Impact) -> Log:
        log = Log(three).baseline().ready(1)
        for number, impact in enumerate(impacts):
            log.fault(10 + number, "disk-errors", id=number, impact=impact)
        return log.off(20, B, "watchdog")

    assert end_and_check(log(first), CAUSE).verdict is FAIL
    assert end_and_check(log(first, second), CAUSE).verdict is PASS
    assert unfenceable_nodes(three, first) == frozenset() and unfenceable_nodes(three, first | second) == {A, B}


@pytest.mark.parametrize(("written", "verdict"), [(12.9, PASS), (13.5, FAIL)])
def test_crossed_poison_pills_are_a_fence_race(written, verdict):
    """The poison pill is the request, and its target is off within a second or two."""
    two = topology().model_copy(update={"fencing": Fencing(method="sbd", sbd=Sbd(luns=("pill",)))})
    log = Log(two).baseline().ready(1).fault(10, "network-cut", A, impact=lost_links(A)).partitioned(12, (A,), (B,))
    log.write(12.5, B, lun="pill").off(13, A, "sysrq").write(written, A, lun="pill").off(14, B, "sysrq")
    assert end_and_check(log, ONCE).verdict is verdict


@pytest.mark.parametrize(
    ("sbd", "device", "verdict"),
    [
        (Sbd(watchdog_timeout=8), True, PASS),
        (Sbd(watchdog_timeout=8), False, FAIL),
        (Sbd(luns=("p",), watchdog_timeout=8), True, FAIL),
    ],
)
def test_a_node_without_quorum_resets_itself_with_diskless_sbd(sbd, device, verdict):
    """The quorum device was down, and the other node was shut down for an update."""
    two = topology(policy="qdevice", algorithm="ffsplit").model_copy(update={"fencing": Fencing(method="sbd", sbd=sbd)})
    log = Log(two).baseline().ready(1).fault(10, "quorum-device-stop", impact=Impact(quorum_device=device))
    log.fault(20, "shutdown", B, id=2, impact=Impact(left=frozenset({B}))).off(25, B, "shutdown").quorum(
        25, A, False, A
    )
    assert end_and_check(log.off(35, A, "watchdog"), CAUSE).verdict is verdict


@pytest.mark.parametrize(("regained", "verdict"), [(False, FAIL), (True, PASS)])
def test_a_reset_at_every_boot_without_quorum_is_a_loop(regained, verdict):
    two = topology(policy="qdevice", algorithm="ffsplit").model_copy(
        update={"fencing": Fencing(method="sbd", sbd=Sbd(watchdog_timeout=8))}
    )
    log = Log(two).baseline().ready(1).fault(10, "quorum-device-stop", impact=Impact(quorum_device=True))
    log.fault(20, "shutdown", B, id=2, impact=Impact(left=frozenset({B}))).off(25, B, "shutdown").quorum(
        25, A, False, A
    )
    log.off(35, A, "watchdog").power(36, A, "on").agent(50, A).quorum(51, A, regained, A).quorum(60, A, False, A)
    assert end_and_check(log.off(70, A, "watchdog"), ONCE).verdict is verdict


def test_machines_that_ran_before_the_log_began_were_not_off():
    """Two of three votes are present while the quorum device is down."""
    two = topology(policy="qdevice", algorithm="ffsplit").model_copy(
        update={"fencing": Fencing(method="sbd", sbd=Sbd(watchdog_timeout=8))}
    )
    log = Log(two).baseline().ready(1).fault(10, "quorum-device-stop", impact=Impact(quorum_device=True))
    assert end_and_check(log.off(35, A, "watchdog"), CAUSE).verdict is FAIL


@pytest.mark.parametrize(("reboots_again", "verdict"), [(False, PASS), (True, FAIL)])
def test_a_requested_reboot_justifies_only_one_reboot(reboots_again, verdict):
    log = Log(topology(3)).baseline().ready(1).fault(10, "reboot", B, impact=Impact(left=frozenset({B})))
    log.off(11, B, "reboot").power(12, B, "on").agent(30, B)
    if reboots_again:
        log.off(40, B, "reboot").power(41, B, "on").agent(60, B)
    result = end_and_check(log.quorum(80, B, True, A, B), ONCE)
    assert pass_if_not_applicable(result) is verdict, result.reason
    twice = log.fault(100, "reboot", B, id=2, impact=Impact(left=frozenset({B}))).off(101, B, "reboot")
    assert pass_if_not_applicable(end_and_check(twice, ONCE)) is verdict


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("healthy for long enough", lambda log: log, FAIL),
        ("a moment after it was back", lambda log: log, PASS),
        (
            "its device was slow",
            lambda log: log.fault(6, "fence-device-slow", id=2, impact=fence_device_delayed(topology(), A, 5)),
            PASS,
        ),
        ("the other one missed it again", lambda log: log.quorum(24, B, True, B), PASS),
    ],
)
def test_a_node_that_rejoined_after_a_power_loss_is_not_fenced_for_it(case, build, verdict):
    """The Pacemaker join race: a node is fenced because it is in Corosync's membership but not yet in Pacemaker's."""
    log = base().fault(5, "power-off", A, healed=9, impact=LOST).off(5, A, "power_off").quorum(6, B, True, B)
    log.power(9, A, "on").agent(15, A).partitioned(20, (A, B))
    at = 21 if case.startswith("a moment") else 27
    result = end_and_check(build(log).bmc(at, A).off(at + 0.1, A), CAUSE)
    assert result.verdict is verdict, result.reason
    assert "it had been back since 20.000 s" in result.reason or verdict is PASS


@pytest.mark.parametrize(
    ("case", "unclean", "back", "fenced", "verdict"),
    [
        ("as soon as its peer is back", 12, 80, 82, PASS),
        ("long after that", 12, 80, 160, FAIL),
        ("although the cluster had not marked it unclean", None, 80, 82, FAIL),
        ("marked unclean only long after the fault", 70, 80, 82, FAIL),
        ("by a peer that had been there all the time", 12, 9, 82, FAIL),
    ],
)
def test_a_lone_unclean_node_may_be_fenced_when_a_peer_returns(case, unclean, back, fenced, verdict):
    """Found by chaos: a stop failed on the only running node, and its peer took 40 s to boot."""
    log = (
        base()
        .fault(2, "power-off", B, id=2, impact=Impact(lost=frozenset({B})), healed=back - 5)
        .off(2, B, "power_off")
    )
    log.power(back - 5, B, "on").agent(back - 4, B).quorum(back, B, True, A, B)
    log.fault(10, "process-exhaustion", A, impact=VICTIM, healed=14)
    if unclean:
        log.add(unclean, "guest", A, "unclean", target=A, why="web-daemon failed there")
    assert fence_and_rejoin(log, fenced, A).end(200).check(CAUSE).verdict is verdict


DEAD_DEVICE = Impact(unfenceable=frozenset({A}))


@pytest.mark.parametrize(
    ("case", "device", "fault", "unclean", "fenced", "verdict"),
    [
        ("the agent tries again", DEAD_DEVICE, VICTIM, 13, [45], PASS),
        ("the first level was dead", Impact(dead_devices=frozenset({(A, "ipmi")})), VICTIM, 13, [45], PASS),
        ("the peer did not reach it", Impact(unable_to_fence=frozenset({B})), VICTIM, 13, [45], PASS),
        ("only the target reached no device", Impact(unable_to_fence=frozenset({A})), VICTIM, 13, [45], FAIL),
        ("the device worked", HARMLESS, VICTIM, 13, [45], FAIL),
        ("the peer's device was dead", Impact(unfenceable=frozenset({B})), VICTIM, 13, [45], FAIL),
        ("nobody wanted to fence it", DEAD_DEVICE, VICTIM, None, [45], FAIL),
        ("it was decided without a cause", DEAD_DEVICE, HARMLESS, 13, [45], FAIL),
        ("it was decided after the repair", DEAD_DEVICE, VICTIM, 44, [45], FAIL),
        ("it has long timed out", DEAD_DEVICE, VICTIM, 13, [150], FAIL),
        ("it was carried out already", DEAD_DEVICE, VICTIM, 13, [21, 70], FAIL),
    ],
)
def test_a_dead_device_may_hold_a_fencing_up_beyond_the_healing(case, device, fault, unclean, fenced, verdict):
    """From a real run: ipmitool gave up 17 s after the repair, and the second attempt fenced the returned node."""
    log = base().fault(5, "fence-device-dead", A, id=2, impact=device, healed=20)
    log.fault(10, "network-cut", A, impact=fault, healed=20)
    if unclean:
        log.unclean(unclean, A)
    for t in fenced:
        fence_and_rejoin(log, t, A)
    assert log.end(300).check(CAUSE).verdict is verdict


def test_a_held_up_fencing_does_not_explain_a_shutdown():
    log = base().fault(5, "fence-device-dead", A, id=2, impact=DEAD_DEVICE, healed=20)
    log.fault(10, "network-cut", A, impact=VICTIM, healed=20).unclean(13, A)
    assert log.off(45, A, "poweroff").end(300).check(CAUSE).verdict is FAIL


@pytest.mark.parametrize(
    ("path", "unclean", "fenced", "verdict"),
    [(("B", "A"), 13, 60, PASS), (("C", "A"), 13, 60, FAIL), (("B", "A"), None, 60, FAIL), (("B", "A"), 13, 250, FAIL)],
)
def test_a_cut_between_sites_may_hold_a_fencing_up_until_the_node_is_back(path, unclean, fenced, verdict):
    log = Log(load_topology("ledger-stretched")).ready()
    for node in ("a1", "b1"):
        log.power(0, node, "on").agent(0.1, node).quorum(0.2, node, True, "a1", "b1")
    links = frozenset({("heartbeat", "a1", "b1"), ("heartbeat", "b1", "a1")})
    log.fault(10, "site-link-cut", impact=Impact(dead_links=links, dead_paths=frozenset({path})), healed=20)
    log.quorum(12, "b1", True, "b1").quorum(21, "b1", True, "a1", "b1")
    if unclean:
        log.unclean(unclean, "a1", "b1")
    assert log.bmc(fenced, "a1").off(fenced + 1, "a1").end(300).check(CAUSE).verdict is verdict


@pytest.mark.parametrize(
    ("name", "impact", "healed", "verdict"),
    [
        ("gfs2-iscsi", Impact(unmanaged=frozenset({"farm"})), None, PASS),
        ("gfs2-iscsi", Impact(unmanaged_on=frozenset({("farm", "gfs-01")})), None, PASS),
        ("gfs2-iscsi", Impact(unmanaged_on=frozenset({("farm", "gfs-02")})), None, FAIL),
        ("gfs2-iscsi", Impact(unmanaged=frozenset({"farm"})), 8, FAIL),
        ("gfs2-iscsi", HARMLESS, None, FAIL),
        ("web-iscsi", Impact(unmanaged=frozenset({"web"})), None, FAIL),
    ],
)
def test_a_node_that_leaves_in_maintenance_with_a_cluster_file_system_may_be_fenced(name, impact, healed, verdict):
    """From a real run: dlm_controld logged "fence request 1 ... procdown" after a reboot."""
    topology = load_topology(name)
    node = topology.cluster_nodes[0]
    log = Log(topology).ready(1).fault(5, "maintenance", healed=healed, impact=impact)
    log.fault(10, "reboot", node, id=2, impact=Impact(left=frozenset({node})))
    assert fence_and_rejoin(log, 12, node).end(60).check(CAUSE).verdict is verdict


@pytest.mark.parametrize(
    ("since", "until", "back", "fenced", "verdict"),
    [
        (5, 20, 28, 21, PASS),
        (5, 20, 28, 19.9, PASS),
        (5, 20, 28, 12, FAIL),
        (5, 20, 15, 21, FAIL),
        (12, 20, 28, 21, FAIL),
        (5, None, 28, 21, FAIL),
    ],
)
def test_a_node_still_down_when_maintenance_ends_may_be_fenced(since, until, back, fenced, verdict):
    """From a real run: "node2 will be fenced: fence-node1 is thought to be active there"."""
    log = (
        Log().baseline().ready(1).fault(since, "maintenance", healed=until, impact=Impact(unmanaged=frozenset({"web"})))
    )
    log.fault(10, "software-stop", B, id=2, healed=back, impact=Impact(left=frozenset({B})))
    assert fence_and_rejoin(log, fenced, B).end(60).check(CAUSE).verdict is verdict


@pytest.mark.parametrize(("peer_restarted", "verdict"), [(True, PASS), (False, FAIL)])
def test_a_node_that_left_cleanly_may_be_fenced_only_by_a_peer_that_never_saw_it(peer_restarted, verdict):
    log = (
        base().fault(10, "shutdown", A, impact=Impact(left=frozenset({A}))).quorum(11, A, False).off(12, A, "poweroff")
    )
    if peer_restarted:
        log.quorum(13, B, False)
    result = end_and_check(log.quorum(14, B, True, B).bmc(18, A), CAUSE)
    assert result.verdict is verdict, result.reason
