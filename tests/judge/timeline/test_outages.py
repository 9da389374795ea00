"""Tests of outages: what counts as one, the error bounds, and the phases."""

from __future__ import annotations

import time

import pytest

from fenceline.core.clock import SECOND
from fenceline.judge.timeline.phases import PHASES
from fenceline.judge.timeline.requests import outage_gaps
from fenceline.model.event import Request
from fenceline.model.load import load_topology
from tests.judge.logs import A, B, Log, green, ns
from tests.judge.timeline.outage_helpers import base, failover, outages_of, phases


@pytest.mark.parametrize(
    ("case", "log", "expected"),
    [
        ("none", base().good(0, 10, A), []),
        ("a second of failures", base().good(0, 4, A).bad(4, 5).good(5, 10, A), [1.02]),
        ("refused at once", base().good(0, 4, A).bad(4, 5, took=0.001).good(5, 10, A), [1.02]),
        ("one failed request", base().good(0, 4, A).bad(4, 4.02, took=0.001).good(4.02, 10, A), [0.04]),
        ("one that was given up late", base().good(0, 10, A).request(4.01, 1, False), [0.02]),
        ("two", base().good(0, 3, A).bad(3, 4).good(4, 6, A).bad(6, 6.5).good(6.5, 10, A), [1.02, 0.52]),
        ("a slow answer is an answer", base().good(0, 4, A).good(4, 7, A, took=0.8).good(7, 10, A), []),
        (
            "answers that come one by one, late",
            base().good(0, 4, A).good(4, 9, A, took=0.9, interval_s=0.95).good(9.5, 12, A),
            [],
        ),
        (
            "an answer after more than a second does not count",
            base().good(0, 4, A).request(4, 1.5, True, A).good(5.6, 9, A),
            [1.516],
        ),
        ("one slow answer among quick ones", base().good(0, 10, A).request(4.01, 1.5, True, A), [0.01]),
        ("the harness did not probe", base().good(0, 4, A).good(4.6, 10, A), []),
        ("to the end", base().good(0, 4, A).bad(4, 9).end(10), [6.016]),
        ("never answered", base().bad(1, 9).end(10), [9.0]),
        ("before it was ready", Log().baseline().good(0, 1, A).bad(1, 2).good(2, 9, A).ready(5), []),
        ("before its first good answer", base().bad(0, 3).good(3, 9, A), []),
        (
            "a late answer to a request from before the first good one",
            base().request(2.6, 1.1, True, A).good(3, 9, A, interval_s=0.26),
            [],
        ),
        (
            "failures right after the first good answer",
            base().bad(0, 3, took=1).request(3, 0.004, True, A).bad(3.02, 5, took=1).good(5, 9, A),
            [2.0],
        ),
        ("after the scenario", base().good(0, 4, A).end(4).bad(4.1, 9), []),
    ],
)
def test_what_counts_as_an_outage(case, log, expected):
    assert [round(outage.seconds, 3) for outage in outages_of(log)] == expected


def test_an_outage_lasts_from_the_last_good_reply_to_the_first():
    (outage,) = outages_of(base().good(0, 4, A).bad(4, 6).good(6, 9, B))
    assert (outage.start_ns, outage.end_ns) == (ns(3.98 + 0.004), ns(6.004))
    assert (outage.owner_before, outage.owner_after) == (A, B)


def test_a_request_from_an_outage_that_fails_later_starts_no_new_outage():
    log = base().good(0, 4, A).bad(4, 5.99, took=1).good(6, 9, A)
    assert len(outages_of(log)) == 1


def test_a_request_sent_just_before_the_last_good_reply_starts_no_new_outage():
    log = base().good(0, 4, A).request(3.979, 1.0, False).bad(4, 6).good(6, 9, A)
    assert [round(outage.seconds, 3) for outage in outages_of(log)] == [2.02]


def test_an_open_outage_has_no_end():
    (outage,) = outages_of(base().good(0, 4, A).bad(4, 9).end(10))
    assert outage.end_ns is None
    assert phases(outage) == {"no reply": 6.016}


def test_the_error_bound_is_one_probe_plus_the_timestamp_errors():
    (outage,) = outages_of(base().good(0, 4, A).bad(4, 6).good(6, 9, A))
    # start: until the first lost probe, which may have been in flight for 4 ms; end: since the last lost probe; plus
    # timestamp errors
    assert outage.plus_minus == pytest.approx((0.016 + 0.004 + 0.001) + (0.02 + 0.004 + 0.001))


def test_occasional_stalls_widen_the_error_bound():
    stalled = base().good(0, 2, A).request(2.001, 0.09, True, A).good(2.1, 4, A).bad(4, 6).good(6, 9, A)
    (outage,) = outages_of(stalled)
    assert outage.plus_minus == pytest.approx((0.016 + 0.09 + 0.001) + (0.02 + 0.004 + 0.001))


def test_infrequent_probes_widen_the_error_bound():
    log = base().good(0, 4, A).bad(4, 8.5, took=1, interval_s=1.02).good(9, 12, A)
    (outage,) = outages_of(log)
    assert outage.plus_minus == pytest.approx((4 + 0.004 - 3.984 + 0.001) + (9.004 - 7.06 + 0.001))


def test_an_answer_whose_packets_were_repeated_does_not_widen_the_bound():
    log = base().good(0, 4, A).bad(4, 4.9).request(4.91, 0.991, True, A).bad(4.93, 5.9).good(5.9, 9, A)
    (outage,) = outages_of(log)
    assert outage.seconds == pytest.approx(5.901 - 3.984, abs=0.002)
    assert outage.plus_minus < 0.1


def test_the_owner_is_the_vip_holder_if_replies_do_not_name_it():
    log = base().good(0, 4, None).vip(4.1, A, False).bad(4, 6).vip(5, B).good(6, 9, None)
    (outage,) = outages_of(log)
    assert (outage.owner_before, outage.owner_after) == (A, B)


def test_the_phases_of_a_power_cut():
    log = failover(base()).mount(8, B).vip(9, B).listen(11.5, B)
    (outage,) = outages_of(log)
    assert phases(outage) == {
        "detect": 1.216,
        "fence": 1.3,
        "storage": 1.5,
        "vip": 1.0,
        "service": 2.5,
        "first reply": 0.504,
    }
    # the timestamp of the fencing is exact, that of the mount is not
    assert outage.phases[PHASES.index("storage")].plus_minus == pytest.approx(0.02)
    assert outage.phases[PHASES.index("vip")].plus_minus == pytest.approx(0.04)


def test_quorum_that_came_later_than_the_membership():
    log = base().good(0, 4, A).bad(4, 12).good(12, 15, B).off(4, A, "power_off")
    log.quorum(5.2, B, False, B).quorum(7.2, B, True, B).mount(9, B)
    assert phases(outages_of(log)[0]) == {"detect": 1.216, "quorum": 2.0, "storage": 1.8, "first reply": 3.004}


def test_fenced_by_a_power_off():
    log = base().good(0, 4, A).bad(4, 12).good(12, 15, B).power(4, A, "paused")
    log.quorum(5.2, B, True, B).bmc(6, A, "reset", took=2).off(7, A).mount(9, B)
    assert phases(outages_of(log)[0]) == {"detect": 1.216, "fence": 2.8, "storage": 1.0, "first reply": 3.004}


def test_a_fencing_that_keeps_failing_is_the_phase_fence():
    log = base().good(0, 4, A).bad(4, 30).off(4, A, "fault").quorum(5.2, B, True, B)
    for t in (12, 22):
        log.add(t, "log", B, "fencing.end", action="reboot", target=A, result="Error occurred")
    assert phases(outages_of(log.end(30))[0])["fence"] == pytest.approx(16.8)


@pytest.mark.parametrize(("is_fenced", "phase"), [(True, "quorum"), (False, "fence")])
def test_the_wait_for_the_old_owner_is_the_phase_fence_only_until_it_is_fenced(is_fenced, phase):
    log = base().good(0, 4, A).bad(4, 32).good(32, 35, A).off(4, A, "fault").quorum(5.2, B, True, B)
    log.bmc(5.3, A, "reset", took=0.1)
    if is_fenced:
        log.add(5.5, "guest", B, "fenced", target=A)
    log.power(29, A, "on").quorum(29.5, A, False, A).quorum(30, A, True, A, B).mount(31, A)
    assert phases(outages_of(log)[0])[phase] > 24


def test_detection_before_the_outage_takes_none_of_its_time():
    outage = outages_of(green())[0]
    assert phases(outage) == {"fence": 0.036, "storage": 1.88, "vip": 0.5, "service": 0.6, "first reply": 0.104}


def test_steps_in_another_order_keep_their_own_time():
    log = failover(base()).vip(7, B).mount(8, B).listen(8.5, B)  # the address before the file system
    assert phases(outages_of(log)[0]) == {
        "detect": 1.216,
        "fence": 1.3,
        "storage": 1.0,
        "vip": 0.5,
        "service": 0.5,
        "first reply": 3.504,
    }


def test_a_gratuitous_arp_marks_the_address_phase():
    log = failover(base()).mount(8, B).arp(9, B, "gratuitous").listen(11.5, B)
    assert phases(outages_of(log)[0])["vip"] == 1.0


def test_a_failed_attempt_is_not_counted_as_the_recovery():
    log = failover(base()).mount(7, B).mount(8, B, False).mount(10, B).listen(11, B)
    assert phases(outages_of(log)[0])["storage"] == 3.5


def test_a_report_just_after_the_first_reply_belongs_to_the_outage():
    log = failover(base()).mount(8, B).vip(9, B).listen(12.05, B, late=0.12)
    durations = phases(outages_of(log)[0])
    assert durations["service"] == 3.004 and "first reply" not in durations


def test_the_phases_of_a_restart_in_place():
    log = base().good(0, 4, A).listen(4.05, A, False).bad(4, 7, took=0.001).listen(6.9, A).good(7, 9, A)
    # the closing port is the fault itself, so the first observed reaction is the new port
    assert phases(outages_of(log)[0]) == {"detect": 2.916, "first reply": 0.104}


def test_the_phases_of_a_clean_move():
    log = base().good(0, 4, A).bad(4, 8, took=0.001).good(8, 9, B)
    log.listen(4.1, A, False).vip(4.5, A, False).mount(5, A, False).mount(6, B).vip(7, B).listen(7.5, B)
    assert phases(outages_of(log)[0]) == {
        "detect": 0.4,
        "stop": 0.616,
        "storage": 1.0,
        "vip": 1.0,
        "service": 0.5,
        "first reply": 0.504,
    }


def test_events_of_other_nodes_and_services_are_ignored():
    """Reports of another outage, another node, another address, and a fencing that failed."""
    log = failover(base())
    log.mount(0.6, B).mount(1, B, False).vip(0.6, B).vip(1, B, False).listen(0.6, B).listen(1, B, False)  # long before
    log.off(4.5, B, "crash").power(4.6, B, "on").agent(4.7, B).quorum(4.9, B, True, A, B)
    log.bmc(4.5, B, "off", took=0.1).bmc(5.4, A, "off", took=0.1, ok=False)
    log.add(7, "wire", B, "arp", ip="192.168.98.7", mac="0", how="gratuitous").arp(7.1, None, "gratuitous")
    log.arp(7.2, A, "gratuitous").arp(7.3, B, "reply").arp(10, B, "gratuitous")
    log.mount(8, A).listen(8.4, A).mount(9, B).listen(11, B)
    log.mount(13, B, False).mount(14, B).listen(13, B, False).listen(14, B)  # after it
    assert phases(outages_of(log)[0]) == {
        "detect": 1.216,
        "fence": 1.3,
        "storage": 2.5,
        "vip": 1.0,
        "service": 1.0,
        "first reply": 1.004,
    }


def test_the_loss_of_an_unrelated_member_is_not_the_detection():
    log = base().good(0, 4, A).bad(4, 8, took=0.001).good(8, 9, B)
    log.quorum(4.2, B, True, A, B).vip(5, A, False).vip(7, B)
    assert phases(outages_of(log)[0])["detect"] == 1.016


def test_a_late_report_can_be_the_first_reaction():
    log = base().good(0, 4, A).listen(4.05, A, False).bad(4, 7, took=0.001).listen(7.06, A).good(7, 9, A)
    assert phases(outages_of(log)[0]) == {"detect": 3.02}


def test_a_step_at_the_outage_boundary_takes_all_or_none_of_the_time():
    log = base().good(0, 4, A).bad(4, 8, took=0.001).good(8, 9, B).off(3.984, A).mount(8.004, B, late=0)
    assert phases(outages_of(log)[0]) == {"detect": 4.02}


def test_a_gap_of_a_quarter_second_needs_a_request_that_took_too_long():
    quick = base().good(0, 4, A).request(4, 0.2, True, A).good(4.2, 9, A)
    slow = base().good(0, 4, A).request(3.99, 1.1, True, A).good(5.1, 9, A)
    assert (len(outages_of(quick)), len(outages_of(slow))) == (0, 1)


@pytest.mark.integration
def test_a_long_log_is_processed_quickly():
    log = base()
    for minute in range(20):
        log.good(minute * 60, minute * 60 + 50, A).bad(minute * 60 + 50, minute * 60 + 60)
    assert len(log.events) > 60_000
    assert len(outages_of(log)) == 20


def test_a_director_may_answer_after_the_earliest_time_at_which_it_gave_up_its_address():
    log, vip = Log(load_topology("lvs-keepalived")).ready(0.5), {"ip": "192.168.70.200", "device": "eth1"}
    for t, node, present in ((0.1, "lb1", True), (1.95, "lb1", False), (2.5, "lb2", True)):
        log.add(t, "guest", node, "address", 0, **vip, present=present)
    (lost,) = outages_of(log.good(0.2, 2, "www1").bad(2, 2.5, took=0.001).good(2.52, 5, "www1"))
    assert (lost.owner_before, lost.owner_after) == ("lb1", "lb2")


def test_a_failover_under_keepalived_has_no_quorum_phase():
    log, vip = Log(load_topology("lvs-keepalived")).ready(0.5), {"ip": "192.168.70.200", "device": "eth1"}
    for t, node, present in ((0.1, "lb1", True), (1.95, "lb1", False), (4.5, "lb2", True)):
        log.add(t, "guest", node, "address", 0, **vip, present=present)
    log.quorum(0.2, "lb2", True, "lb2").quorum(2.5, "lb2", False).quorum(3.5, "lb2", True, "lb2")
    (lost,) = outages_of(log.good(0.2, 2, "www1").bad(2, 4.5, took=0.001).good(4.52, 7, "www1"))
    assert "quorum" not in phases(lost)


def test_an_announcement_from_the_owner_that_stays_ends_no_phase():
    log = base().good(0, 4, A).bad(4, 12).arp(5, A, "gratuitous").end(12)
    assert list(phases(outages_of(log)[0])) == ["no reply"]


def test_the_last_reply_may_coincide_with_the_power_cut_of_its_director():
    """Regression: in virtual time both events have the same timestamp, and the report said "lb2 → lb2"."""
    topology = load_topology("lvs-keepalived")
    first, second = topology.cluster_nodes

    def address(log: Log, t: float, node: str) -> None:
        log.add(t, "guest", node, "address", 0, ip="192.168.70.200", device="eth1", present=True)

    log = Log(topology).power(0, first, "on", baseline=True).ready(0.5)
    address(log, 0.1, first)
    log.good(0.2, 2, "www1", took=0.02).power(2, first, "off", why="power_off").bad(2, 2.5, took=0.001)
    address(log, 2.5, second)
    (lost,) = outages_of(log.good(2.52, 5, "www1"))
    assert (lost.owner_before, lost.owner_after) == (first, second)


@pytest.mark.integration
def test_hours_of_packet_loss_are_judged_quickly():
    """Each failing request overlaps the replies to thousands of others."""

    def request(sent_ns: int, t_ns: int, ok: bool) -> Request:
        return Request(t_ns, "client", None, "reply", ok=ok, sent_ns=sent_ns)

    requests = [request(n * SECOND // 100, n * SECOND // 100 + 1, True) for n in range(200_000)]
    requests += [request(n * SECOND, (n + 60) * SECOND, False) for n in range(1, 1900)]
    requests.sort(key=lambda request: request.t_ns)
    began = time.process_time()
    assert len(outage_gaps(requests, 2000 * SECOND)) == 1899
    assert time.process_time() - began < 2  # this once took 5 s


def blocked_stop() -> Log:
    log = base().good(0, 4, A).bad(4, 30).add(4, "guest", A, "stop.begin", resource="web-daemon")
    return log.listen(4.1, A, False)


def test_a_stop_that_blocks_until_its_node_leaves_belongs_to_the_phase_stop():
    log = blocked_stop().quorum(25, B, True, B).off(26, A).mount(28, B).vip(29, B).listen(29.9, B).good(30, 35, B)
    assert phases(outages_of(log)[0])["stop"] > 20


@pytest.mark.parametrize(
    ("at", "differences", "stop_s"),
    [
        (28, {}, 24),
        (28.9, {}, 24.7),
        (5, {}, 1),
        (29.5, {}, 0),
        (28, {"on": B}, 0),
        (28, {"resource": "ping"}, 0),
        (28, {"action": "monitor"}, 0),
    ],
)
def test_the_phase_stop_lasts_until_the_stop_has_returned(at, differences, stop_s):
    operation = {"resource": "web-daemon", "action": "stop", "on": A} | differences
    log = blocked_stop().add(at, "log", A, "operation.end", **operation)
    log.add(29, "guest", A, "start.begin", 0.27, resource="web-daemon").listen(29.9, A).good(30, 35, A)
    assert phases(outages_of(log)[0])["stop"] == pytest.approx(stop_s, abs=0.2)


def test_the_phase_stop_includes_resources_whose_names_are_not_known(monkeypatch):
    monkeypatch.setattr("fenceline.judge.timeline.phases.resource_names", lambda *_: {None})  # as after provision
    test_the_phase_stop_lasts_until_the_stop_has_returned(28, {"resource": "billing"}, 24)


@pytest.mark.xfail(strict=True, reason="if all members reset, their boot and the wait after it are booked as detection")
def test_the_boot_of_all_members_is_no_detection():
    log = base().good(0, 4, A).bad(4, 12).good(12, 15, B)
    for node in (A, B):
        log.off(4, node, "watchdog").power(4.1, node, "on").agent(7, node).quorum(8, node, True, A, B)
    assert phases(outages_of(log.mount(11, B).vip(11.5, B))[0]).get("detect", 0) < 1
