"""Tests of the invariants "single mount", "single VIP owner" and "fence before takeover"."""

from __future__ import annotations

import pytest

from fenceline.model.load import parse_topology
from fenceline.model.verdict import Verdict
from fenceline.stacks.keepalived.model import Keepalived
from tests.judge import logs
from tests.judge.logs import A, B, Log, pass_if_not_applicable, topology

MOUNTED, OWNER, FENCE = "single mount", "single VIP owner", "fence before takeover"
PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


def base() -> Log:
    return Log().baseline()


def end_and_check(log: Log, check: str):
    return log.end(60).check(check)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("never moved", lambda log: log, PASS),
        ("a clean relocate", lambda log: log.mount(10, A, False).mount(10.1, B), PASS),
        (
            "a clean relocate, reported late",
            lambda log: log.mount(10, A, False, late=0.3).mount(10.1, B, late=0.5),
            PASS,
        ),
        ("mounted before the unmount", lambda log: log.mount(10, B).mount(10.2, A, False), FAIL),
        ("never unmounted", lambda log: log.mount(10, B), FAIL),
        ("the bounds overlap", lambda log: log.mount(10, B, late=0.3).mount(10.2, A, False, late=0.3), UNKNOWN),
        ("too close to tell", lambda log: log.mount(10, A, False).mount(10.05, B, late=0.1), UNKNOWN),
        ("close, but known exactly", lambda log: log.mount(10, A, False).mount(10.05, B, late=0.0), PASS),
        ("the agent was starved", lambda log: log.mount(10, A, False).mount(12, B, late=3), UNKNOWN),
        ("starved, but long after", lambda log: log.mount(10, A, False).mount(14, B, late=3), PASS),
        ("after the power cut", lambda log: log.off(10, A).mount(12, B), PASS),
        ("before the power cut", lambda log: log.mount(9, B).off(10, A), FAIL),
        ("a paused node still has it", lambda log: log.power(9, A, "paused").mount(12, B), FAIL),
        ("paused, fenced, taken over", lambda log: log.power(9, A, "paused").off(11, A).mount(12, B), PASS),
        (
            "rebooted and mounted again",
            lambda log: log.off(10, A).mount(12, B).power(13, A, "on").agent(15, A).mount(20, A),
            FAIL,
        ),
        ("rebooted and clean", lambda log: log.off(10, A).mount(12, B).power(13, A, "on").agent(15, A), PASS),
        ("back and forth", lambda log: log.mount(10, A, False).mount(11, B).mount(20, B, False).mount(21, A), PASS),
        ("mounted again in place", lambda log: log.mount(10, A, False).mount(10.01, A), PASS),
        ("the last event of the log", lambda log: log.end(60).mount(61, B), FAIL),
    ],
)
def test_single_mount(case, build, verdict):
    result = end_and_check(build(base()), MOUNTED)
    assert result.verdict is verdict, result.reason


def test_a_declared_cluster_file_system_may_be_mounted_everywhere():
    log = Log(logs.farm()).mount(1, A, fstype="gfs2").mount(2, B, fstype="gfs2").end(9)
    assert log.check(MOUNTED).verdict is Verdict.NOT_APPLICABLE
    assert log.check(FENCE).verdict is Verdict.NOT_APPLICABLE


def test_the_reason_names_nodes_and_times_and_the_evidence_is_the_events():
    log = base().mount(10.5, B)
    result = end_and_check(log, MOUNTED)
    for fragment in (A, B, "/srv/www", "10.500 s", "0.010 s", "the end of the log"):
        assert fragment in result.reason
    assert [(e["kind"], e["node"]) for e in result.evidence] == [("mount", A), ("mount", B)]
    assert result.at_ns == result.evidence[1]["t_ns"]


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("never moved", lambda log: log, PASS),
        ("a clean relocate", lambda log: log.vip(10, A, False).vip(10.1, B).arp(10.11, B, "gratuitous"), PASS),
        ("both at once", lambda log: log.vip(10, B).vip(10.5, A, False), FAIL),
        ("the bounds overlap", lambda log: log.vip(10, B, late=0.3).vip(10.2, A, False, late=0.3), UNKNOWN),
        ("paused nodes answer nobody", lambda log: log.power(9, A, "paused").vip(12, B), PASS),
        ("resumed with the address", lambda log: log.power(9, A, "paused").vip(12, B).power(20, A, "resumed"), FAIL),
        (
            "resumed, and dropped at once",
            lambda log: log.power(9, A, "paused").vip(12, B).power(20, A, "resumed").vip(20.5, A, False),
            FAIL,
        ),
        ("paused, then fenced", lambda log: log.power(9, A, "paused").vip(12, B).off(20, A), PASS),
        (
            "dropped before it was resumed for good",
            lambda log: log.vip(8, A, False).power(9, A, "paused").vip(12, B).power(20, A, "resumed"),
            PASS,
        ),
        ("after the power cut", lambda log: log.off(10, A).vip(11, B).arp(11.1, B), PASS),
        ("restart in place", lambda log: log.vip(10, A, False).vip(11, A).arp(11.1, A), PASS),
        (
            "on the wire: back again without having got it",
            lambda log: log.vip(10, A, False).vip(11, B).arp(11.1, B).arp(12, A),
            FAIL,
        ),
        (
            "on the wire: back again, having got it",
            lambda log: log.vip(10, A, False).vip(11, B).arp(11.1, B).vip(15, B, False).vip(16, A).arp(16.1, A),
            PASS,
        ),
        (
            "the wire is faster than the guest",
            lambda log: log.vip(10, A, False).vip(11, B).arp(11.1, B).vip(15, B, False).arp(15.9, A).vip(16, A),
            PASS,
        ),
        ("on the wire: twice the same", lambda log: log.arp(5, A).arp(6, A), PASS),
        ("on the wire: both by turns", lambda log: log.arp(5, A).arp(6, B).arp(7, A).arp(8, B), FAIL),
        ("an unknown MAC answers", lambda log: log.arp(5, None), FAIL),
        (
            "an unknown MAC answers for another address",
            lambda log: log.add(5, "wire", None, "arp", ip="192.168.98.7", mac="0", how="reply"),
            PASS,
        ),
    ],
)
def test_single_vip_owner(case, build, verdict):
    result = end_and_check(build(base()), OWNER)
    assert result.verdict is verdict, result.reason


def machine_claims(log: Log, *claims: tuple[float, str]) -> Log:
    """A virtual machine keeps its MAC address on every node, so only the link identifies the node."""
    for t, node in claims:
        log.add(t, "wire", node, "arp", 0.001, ip=logs.VIP, mac="52:54:01:a8:57:c9", how="reply")
    return log


def test_two_nodes_that_run_the_same_vm_are_distinguished_by_their_links():
    assert end_and_check(machine_claims(base(), (5, A), (6, A)), OWNER).verdict is PASS
    moved = base().vip(10, A, False).vip(10.1, B)
    assert end_and_check(machine_claims(moved, (5, A), (11, B), (12, B)), OWNER).verdict is PASS
    assert end_and_check(machine_claims(base(), (5, A), (6, B), (7, A)), OWNER).verdict is FAIL


def vrrp() -> Log:
    """A log of directors, whose backup takes the address before the master hears of it."""
    cluster_topology = topology()
    stack = Keepalived(kind="keepalived", advert_interval=0.2)
    return Log(cluster_topology.model_copy(update={"stack": stack})).vip(0, A).arp(0.1, A)


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("released on receiving the advert", lambda log: log.vip(10, B).vip(10.1, A, False), PASS),
        ("within the bounds", lambda log: log.vip(9.99, A, False).vip(10, B), PASS),
        (
            "both announce it until the advert is received",
            lambda log: (
                log.arp(10, B, "gratuitous").vip(10.01, B).arp(10.05, A).vip(10.1, A, False).arp(10.06, B).arp(11, B)
            ),
            PASS,
        ),
        ("released too late", lambda log: log.vip(10, B).vip(10.4, A, False), FAIL),
        ("never released", lambda log: log.vip(10, B), FAIL),
        ("switched off without releasing it", lambda log: log.vip(10, B).off(10.1, A, "power_off"), FAIL),
        ("the master hangs, and the backup takes over", lambda log: log.power(9, A, "paused").vip(10, B), PASS),
        (
            "hangs, resumes and releases it",
            lambda log: (
                log.power(9, A, "paused")
                .vip(10, B)
                .arp(10, B)
                .power(20, A, "resumed")
                .arp(20.05, A)
                .vip(20.1, A, False)
                .arp(21, B)
            ),
            PASS,
        ),
        (
            "hangs, resumes and keeps it",
            lambda log: log.power(9, A, "paused").vip(10, B).power(20, A, "resumed").vip(23, A, False),
            FAIL,
        ),
    ],
)
def test_a_vrrp_handover_may_overlap_for_one_advert_interval(case, build, verdict):
    for check in (OWNER, FENCE):
        result = end_and_check(build(vrrp()), check)
        assert result.verdict is verdict, (check, result.reason)
    # only VRRP has this exemption
    assert end_and_check(vrrp().arp(10, B).vip(10.1, A, False).vip(10.1, B).arp(10.5, A), OWNER).verdict is FAIL
    log = base()
    assert end_and_check(log.vip(10, B).vip(10.1, A, False), OWNER).verdict is FAIL


@pytest.mark.parametrize(("answered", "verdict"), [(20.01, PASS), (20.5, FAIL)])
def test_a_master_that_resumes_may_answer_only_until_it_hears_its_successor(answered, verdict):
    log = vrrp().good(8, 9, A).power(9, A, "paused").vip(10, B).good(10, 20, B).power(20, A, "resumed")
    log.vip(20.1, A, False).request(answered, 0.004, True, A).good(answered + 0.05, 22, B)
    assert end_and_check(log, OWNER).verdict is verdict


def test_a_log_that_ends_during_a_vrrp_handover_is_unknown():
    for check in (OWNER, FENCE):
        for end, verdict in ((10.05, UNKNOWN), (10.6, UNKNOWN), (11, FAIL)):
            assert vrrp().vip(10, B).end(end).check(check).verdict is verdict, (check, end)
        assert base().vip(10, B).end(10.05).check(check).verdict is FAIL


def elected() -> Log:
    """A log of directors that boot together: both become master before either has heard the other's first advert."""
    log = Log(topology().model_copy(update={"stack": Keepalived(kind="keepalived", advert_interval=0.2)}))
    return log.arp(0.990, A, "gratuitous").vip(1, A).arp(1.004, B, "gratuitous").vip(1.01, B).arp(1.05, A, "gratuitous")


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("the second releases it at once", lambda log: log.vip(1.01, B, False).arp(1.9, A), PASS),
        ("the second releases it on the advert", lambda log: log.vip(1.15, B, False).arp(1.9, A), PASS),
        ("the first releases it on the advert", lambda log: log.vip(1.15, A, False).arp(1.9, B), PASS),
        ("neither releases it", lambda log: log.arp(1.9, A), FAIL),
        ("the second releases it too late", lambda log: log.vip(1.5, B, False).arp(1.9, A), FAIL),
        ("the second releases it, and is off later", lambda log: log.vip(1.15, B, False).off(9, B, "power_off"), PASS),
        ("the second comes back for a moment", lambda log: log.vip(1.15, B, False).vip(9, B).vip(9.1, B, False), FAIL),
        ("the second is switched off with it", lambda log: log.off(1.1, B, "power_off"), FAIL),
    ],
)
def test_a_simultaneous_vrrp_takeover_is_resolved_within_one_advert_interval(case, build, verdict):
    worst = {end_and_check(build(elected()), check).verdict for check in (OWNER, FENCE)}
    assert worst == {PASS} if verdict is PASS else FAIL in worst


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        (
            "resumed, and dropped within the bounds",
            lambda log: log.power(9, A, "paused").vip(12, B).power(20, A, "resumed").vip(20.5, A, False, late=11),
            UNKNOWN,
        ),
        (
            "paused within the bounds of the other's start",
            lambda log: log.power(12, A, "paused").vip(12.05, B, late=0.2),
            UNKNOWN,
        ),
        ("paused at an unknown moment before", lambda log: log.power(12, A, "paused", 5).vip(11, B), UNKNOWN),
        (
            "resumed at an unknown moment, gone by then",
            lambda log: log.power(9, A, "paused").vip(12, B).vip(19, B, False).power(20, A, "resumed", 5),
            UNKNOWN,
        ),
        (
            "paused at an unknown moment, removed later",
            lambda log: (
                log.vip(11, B).power(12, A, "paused", 5).vip(20, B, False).power(29, A, "resumed").vip(30, A, False)
            ),
            UNKNOWN,
        ),
        (
            "resumed after it was gone",
            lambda log: log.power(9, A, "paused").vip(12, B).vip(14, B, False).power(20, A, "resumed", 5),
            PASS,
        ),
        (
            "acquired while it was resumed",
            lambda log: (
                log.vip(5, A, False)
                .power(9, A, "paused")
                .power(12, A, "resumed")
                .vip(12.1, A, late=2)
                .vip(12.2, A, False)
                .vip(13, B)
            ),
            PASS,
        ),
    ],
)
def test_the_bounds_of_power_and_address_add_up(case, build, verdict):
    result = end_and_check(build(base()), OWNER)
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize(
    ("start", "late", "verdict"),
    [
        (16.9, 0, PASS),
        (17.02, 0.02, PASS),
        (17.2, 0.02, FAIL),
        (17.2, 0.3, PASS),  # up to 1 s after the claim at 16 s
        (11.1, 0.02, PASS),
        (11.05, 0.02, FAIL),  # not before the competing claim at 11.1 s
    ],
)
def test_tolerance_between_agent_reports_and_observed_packets(start, late, verdict):
    log = base().vip(10, A, False).arp(11.1, B).vip(start, A, late=late).arp(16, A)
    assert end_and_check(log, OWNER).verdict is verdict


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("alternately", lambda log: log.good(10, 11, A).good(11, 12, B).good(12, 13, A), FAIL),
        ("a single one", lambda log: log.good(10, 11, A).request(11, 0.004, True, B).good(11.01, 12, A), FAIL),
        ("one after the other", lambda log: log.good(10, 11, A).vip(11, A, False).vip(11.1, B).good(11.2, 12, B), PASS),
        (
            "there and back",
            lambda log: (
                log.good(10, 11, A)
                .vip(11, A, False)
                .vip(11.1, B)
                .good(11.2, 12, B)
                .vip(12, B, False)
                .vip(12.1, A)
                .good(12.2, 13, A)
            ),
            PASS,
        ),
        (
            "a reply that was still in transit",
            lambda log: (
                log.request(10.9, 0.5, True, A).vip(11, A, False).vip(11.1, B).good(11.2, 12, B).good(10, 10.9, A)
            ),
            PASS,
        ),
    ],
)
def test_clients_are_answered_by_one_owner_after_the_other(case, build, verdict):
    result = end_and_check(build(base()), OWNER)
    assert result.verdict is verdict, result.reason


def test_the_reason_names_an_unknown_claimer():
    assert "an unknown machine, 00:16:3e:00:00:66" in end_and_check(base().arp(5, None), OWNER).reason


@pytest.mark.parametrize("take", [Log.mount, Log.vip, Log.listen])
@pytest.mark.parametrize(
    ("case", "before", "verdict", "fragment"),
    [
        ("fenced", lambda log, take: log.off(10, A), PASS, ""),
        ("fenced within the error bound of the start", lambda log, take: log.off(11.99, A), UNKNOWN, "other way round"),
        ("fenced afterwards", lambda log, take: log.off(13, A), FAIL, "powered off only at 13.000 s"),
        ("never", lambda log, take: log, FAIL, "never released"),
        ("released", lambda log, take: take(log, 10, A, False), PASS, ""),
        ("released afterwards", lambda log, take: take(log, 13, A, False), FAIL, "released it only at 13.000 s"),
        ("paused only", lambda log, take: log.power(10, A, "paused"), FAIL, "only paused"),
        ("paused, then fenced", lambda log, take: log.power(9, A, "paused").off(10, A), PASS, ""),
        ("its power was cut, not by fencing", lambda log, take: log.off(10, A, "power_off"), PASS, ""),
        ("its agent restarted around then", lambda log, take: log.agent(13, A), UNKNOWN, "agent restarted"),
    ],
)
def test_fence_before_takeover(take, case, before, verdict, fragment):
    result = end_and_check(take(before(base(), take), 12, B), FENCE)
    assert result.verdict is verdict, result.reason
    assert fragment in result.reason


def test_the_result_has_the_timestamp_of_the_takeover():
    log = base().mount(12, B, late=0.3)
    result = end_and_check(log, FENCE)
    assert result.at_ns == log.events[-2].t_ns


def test_a_pass_names_the_resources_that_were_checked():
    assert end_and_check(base(), MOUNTED).reason.endswith("/srv/www")
    assert end_and_check(base(), OWNER).reason.endswith("192.168.98.244")
    assert end_and_check(base().mount(9, A, False).mount(10, A), MOUNTED).reason.endswith("/srv/www")


def test_the_reason_gives_the_end_by_its_timestamp():
    assert "to 10.200 s" in end_and_check(base().mount(9, B).mount(10.2, A, False, late=0.3), MOUNTED).reason


def test_the_reason_says_that_there_was_no_takeover():
    assert end_and_check(base(), FENCE).reason == "nothing was taken over, and no fencing was reported"


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("a true success", lambda log: log.bmc(10, A).off(10.05, A), PASS),
        ("stamped a little later", lambda log: log.bmc(10, A).off(10.9, A), PASS),
        ("a false success", lambda log: log.bmc(10, A), FAIL),
        ("a false success: stopped much later", lambda log: log.bmc(10, A).off(15, A), FAIL),
        ("a false success of off", lambda log: log.bmc(10, A, "off"), FAIL),
        ("a false success of cycle", lambda log: log.bmc(10, A, "cycle"), FAIL),
        ("the device reports its failure", lambda log: log.bmc(10, A, ok=False), PASS),
        ("only a status query", lambda log: log.bmc(10, A, "status"), PASS),
        ("switched on", lambda log: log.bmc(10, A, "on"), PASS),
        ("off already", lambda log: log.off(5, A, "power_off").bmc(10, A, "off"), PASS),
        (
            "on again by the time it is done",
            lambda log: log.bmc(10, A, "cycle", took=3).off(11, A).power(12, A, "on"),
            PASS,
        ),
        ("off and on long before", lambda log: log.off(5, A).power(6, A, "on").bmc(10, A), FAIL),
        ("paused is not off", lambda log: log.power(9, A, "paused").bmc(10, A, "off"), FAIL),
        ("the second success is false", lambda log: log.bmc(5, A).off(5.05, A).power(6, A, "on").bmc(20, A), FAIL),
        (
            "another node was fenced before",
            lambda log: log.bmc(5, B).off(5.05, B).off(9, A).power(10, A, "on").bmc(20, A),
            FAIL,
        ),
        (
            "another action was requested before",
            lambda log: log.off(9, A).power(10, A, "on").bmc(11, A, "status").bmc(20, A, "off"),
            FAIL,
        ),
        ("at once", lambda log: log.bmc(10, A, took=0).off(9.99, A).power(10, A, "on"), PASS),
        ("stopped exactly at the limit", lambda log: log.bmc(10, A, took=0).off(11, A), PASS),
        (
            "stopped before the limit, within the bounds",
            lambda log: log.bmc(10, A, took=0).power(11.5, A, "off", 1, why="fence"),
            PASS,
        ),
        (
            "other requests meanwhile",
            lambda log: (
                log.bmc(10, A, "off", took=3)
                .off(10.5, A)
                .power(11, A, "on")
                .bmc(12, A, "status")
                .bmc(12, B, "off", took=0.1)
                .off(12.1, B)
            ),
            PASS,
        ),
        (
            "requested again afterwards",
            lambda log: log.bmc(10, A, "off").off(10.05, A).power(10.06, A, "on").bmc(20, A, "off", ok=False),
            PASS,
        ),
        ("fenced the wrong node", lambda log: log.bmc(10, A, "off").off(10.05, B), FAIL),
    ],
)
def test_a_fence_device_that_reports_success_must_have_cut_the_power(case, build, verdict):
    result = end_and_check(build(base()), FENCE)
    assert pass_if_not_applicable(result) is verdict, result.reason
    if verdict is FAIL:
        assert "kept running" in result.reason


def test_an_old_power_cut_does_not_satisfy_an_unobserved_request():
    done = {"action": "off", "ok": True, "error": None}
    log = base().off(3, A).power(4, A, "on").add(10, "bmc", A, "bmc.done", **done).end(60)
    assert log.check(FENCE).verdict is FAIL


def test_a_log_that_ends_at_the_device_reply_is_not_a_violation():
    assert base().bmc(10, A).check(FENCE).verdict is UNKNOWN


def test_a_device_reply_without_an_observed_request():
    done = {"action": "off", "ok": True, "error": None}
    log = base().off(9, A).power(9.5, A, "on").add(10, "bmc", A, "bmc.done", **done).end(60)
    assert log.check(FENCE).verdict is PASS
    assert base().add(10, "bmc", A, "bmc.done", **done).end(60).check(FENCE).verdict is FAIL


def test_many_violations_are_counted_and_the_first_decides():
    log = base()
    for second in range(10, 20):
        log.arp(second, None)
    result = end_and_check(log, OWNER)
    assert "10.000 s" in result.reason and "(and 7 more)" in result.reason
    assert len(result.evidence) == 10


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("its own node", lambda log: log.bmc(10, A, "off", took=0.5).off(10.4, A), PASS),
        ("the other node", lambda log: log.bmc(10, A, "off", took=0.5).off(10.4, B), FAIL),
        (
            "fencing of the other node was requested too",
            lambda log: log.bmc(9, B, "reset", ok=False).bmc(10, A, "off", took=0.5).off(10.3, A).off(10.4, B),
            PASS,
        ),
        ("no request: another device did it", lambda log: log.off(10.4, B), PASS),
        ("only a status query", lambda log: log.bmc(10, A, "status", took=0.5).off(10.4, B), PASS),
    ],
)
def test_a_device_cuts_the_power_of_its_own_node(case, build, verdict):
    result = build(base()).end(10.6).check(FENCE)
    assert pass_if_not_applicable(result) is verdict, result.reason
    if verdict is FAIL:
        assert "wired to another node" in result.reason


def _plugged(log: Log, *steps: tuple[float, str, bool]) -> Log:
    for at, unit, on in steps:
        log.add(at, "bmc", A, "outlet", device=unit, outlet=1, on=on)
    return log


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        (
            "one after the other",
            lambda log: _plugged(
                log, (9, "left", False), (9.2, "left", True), (9.6, "right", False), (9.8, "right", True)
            ),
            FAIL,
        ),
        (
            "both off, then both on",
            lambda log: (
                _plugged(log, (9, "left", False), (9.2, "right", False))
                .off(9.2, A)
                .power(9.4, A, "on")
                .add(9.4, "bmc", A, "outlet", device="left", outlet=1, on=True)
                .add(9.5, "bmc", A, "outlet", device="right", outlet=1, on=True)
            ),
            PASS,
        ),
        (
            "of a machine that had lost its power before",
            lambda log: _plugged(  # observed, but not counted as a fencing
                log.off(8, A, "power_off"),
                (9, "left", False),
                (9.2, "right", False),
                (9.4, "left", True),
                (9.6, "right", True),
            ),
            PASS,
        ),
        ("the other unit did not answer", lambda log: _plugged(log, (9, "left", False), (20, "left", True)), PASS),
        (
            "each once, long apart",
            lambda log: _plugged(
                log, (2, "left", False), (2.2, "left", True), (90, "right", False), (91, "right", True)
            ),
            PASS,
        ),
    ],
)
def test_a_node_with_two_power_supplies_is_off_when_both_are(case, build, verdict):
    supplies = {"outlets": {1: A, 2: B}}
    raw = topology().model_dump(mode="json", exclude_unset=True) | {
        "fencing": {"method": "levels", "levels": [["left", "right"]], "pdus": {"left": supplies, "right": supplies}}
    }
    result = build(Log(parse_topology(raw, "a test")).baseline()).end(120).check(FENCE)
    assert pass_if_not_applicable(result) is verdict, result.reason
    assert verdict is PASS or "left at 9.000 s, right at 9.600 s" in result.reason
