"""Tests of the intervals in which nodes ran, held resources and had quorum."""

from __future__ import annotations

import pytest

from fenceline.judge.timeline.fault_records import fault_records
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.impairment import impact_at
from fenceline.judge.timeline.intervals import FOREVER, NEVER, Edge, Ended
from fenceline.judge.timeline.node_states import POWER, QUORUM
from fenceline.judge.timeline.resources import all_resource_keys
from fenceline.model.impact import Impact
from tests.judge.logs import MOUNT, PORT, VIP, A, B, Log, ns

KEY = ("mount", MOUNT)


def history(log: Log) -> History:
    return History(log.events, log.topology)


def spans(intervals, log_start=0.0):
    """Return (node, start, end, reason for the end, value) tuples, with times in seconds."""
    return [
        (
            i.node,
            round((i.start.latest_ns - ns(0)) / 1e9, 3),
            None if i.end is NEVER else round((i.end.latest_ns - ns(0)) / 1e9, 3),
            str(i.ended),
            i.value,
        )
        for i in intervals
    ]


def test_an_edge_keeps_the_bound_on_its_lateness():
    log = Log().mount(3.0, A, late=0.5)
    start = history(log).held(KEY)[0].start
    assert start == Edge(ns(2.5), ns(3.0), log.events[0])


def test_mount_and_unmount():
    log = Log().mount(1, A).mount(2, A, False).mount(3, B)
    assert spans(history(log).held(KEY)) == [(A, 1, 2, "released", True), (B, 3, None, "open", True)]


def test_a_repeated_report_starts_no_new_interval():
    log = Log().mount(1, A).mount(2, A).vip(1, A).vip(2, A).listen(1, A).listen(2, A)
    result = history(log)
    facts = {key: result.held(key) for key in all_resource_keys(log.topology)}
    for key in (KEY, ("address", VIP), ("listen", PORT)):
        assert spans(facts[key]) == [(A, 1, None, "open", True)]


def test_the_prefix_length_of_an_address_is_ignored():
    log = Log().add(1, "guest", A, "address", ip=f"{VIP}/24", device="eth1", present=True)
    assert history(log).holder(("address", VIP), ns(1)) == A


def test_other_mounts_addresses_and_ports_are_left_out():
    log = Log().add(1, "guest", A, "mount", source="x", mountpoint="/mnt", fstype="ext4", mounted=True)
    log.add(1, "guest", A, "address", ip="10.0.0.1", device="eth0", present=True)
    log.add(1, "guest", A, "listen", port=22, present=True)
    assert not history(log).held_any(all_resource_keys(log.topology))


def test_power_off_ends_all_intervals_at_its_timestamp():
    log = Log().mount(1, A).vip(1, A).quorum(1, A, True, A, B).off(4, A)
    result = history(log)
    assert spans(result.held(KEY)) == [(A, 1, 4, "off", True)]
    assert spans(result.held(("address", VIP))) == [(A, 1, 4, "off", True)]
    assert spans(result.held(QUORUM, A)) == [(A, 1, 4, "off", True)]


def test_a_paused_node_keeps_its_resources():
    log = Log().mount(1, A).power(2, A, "paused").add(5, "scenario", None, "scenario.end")
    result = history(log)
    assert spans(result.held(KEY)) == [(A, 1, None, "open", True)]
    assert result.power_at(A, ns(3)) == "paused"


def test_power_intervals():
    log = Log().power(1, A, "on").power(2, A, "paused").power(3, A, "resumed").off(4, A).power(5, A, "on")
    log.add(0, "scenario", None, "scenario.begin")
    assert [(s, e, v) for _, s, e, _, v in spans(history(log).held(POWER, A))] == [
        (0, 1, "off"),
        (1, 2, "on"),
        (2, 3, "paused"),
        (3, 4, "on"),
        (4, 5, "off"),
        (5, None, "on"),
    ]


@pytest.mark.parametrize(
    ("build", "before"),
    [
        (lambda log: log.power(1, A, "on"), "off"),
        (lambda log: log.power(1, A, "resumed"), "paused"),
        (lambda log: log.power(1, A, "paused"), "on"),
        (lambda log: log.off(1, A), "on"),
        (lambda log: log.mount(0.5, A).power(1, A, "on"), "on"),  # a baseline in any order
        (lambda log: log.mount(1, A), "on"),
    ],
)
def test_the_power_state_before_the_first_power_event(build, before):
    log = build(Log().add(0, "scenario", None, "scenario.begin"))
    assert history(log).power_at(A, ns(0.9)) == before


def test_pausing_or_resuming_a_machine_that_is_off_changes_nothing():
    log = Log().off(1, A).power(2, A, "paused").power(3, A, "resumed")
    assert history(log).power_at(A, ns(4)) == "off"


def test_a_report_that_arrives_after_power_off_leaves_no_open_interval():
    log = Log().off(1, A).mount(1.01, A)
    assert history(log).held(KEY) == ()


def test_a_reboot_starts_new_intervals():
    log = Log().mount(1, A).off(2, A).power(3, A, "on").agent(4, A).mount(9, A)
    assert spans(history(log).held(KEY)) == [(A, 1, 2, "off", True), (A, 9, None, "open", True)]


def test_a_restarted_agent_that_reports_the_same_changes_nothing():
    # a starting agent first reports everything as absent
    log = Log().mount(1, A).quorum(1, A, True, A).agent(5, A).mount(5.05, A).quorum(5.1, A, True, A)
    result = history(log)
    assert spans(result.held(KEY)) == [(A, 1, None, "open", True)]
    assert spans(result.held(QUORUM, A)) == [(A, 1, None, "open", True)]


def test_a_resource_that_a_restarted_agent_does_not_report_has_ended():
    log = Log().mount(1, A).ticks(2, 3, A).agent(5, A)
    interval = history(log).held(KEY)[0]
    assert interval.ended is Ended.AGENT_RESTARTED
    # it may have ended at any time since the agent's last report
    assert (interval.end.earliest_ns, interval.end.latest_ns) == (ns(2.75), ns(5))


def test_a_report_long_after_an_agent_restart_is_a_new_start():
    log = Log().mount(1, A).agent(5, A).mount(9, A)
    assert spans(history(log).held(KEY)) == [(A, 1, 5, "agent restarted", True), (A, 9, None, "open", True)]


def test_agent_lateness_bounds_the_intervals_that_its_restart_ends():
    log = Log().mount(1, A).add(4.9, "guest", A, "tick").add(5, "guest", A, "agent.start", 3.0)
    assert history(log).held(KEY)[0].end.earliest_ns == ns(2)


def test_a_resource_is_held_from_its_start_to_its_end_timestamp():
    result = history(Log().add(0, "scenario", None, "ready").mount(2, A, late=0.5).mount(4, A, False, late=0.5))
    assert [result.holder(KEY, ns(t)) for t in (1.9, 2, 3.9, 4)] == [None, A, A, None]


def test_quorum_intervals():
    log = Log().quorum(1, A, True, A, B).quorum(2, A, True, A).quorum(3, A, False, A).quorum(4, A, True, A, B)
    assert spans(history(log).held(QUORUM, A)) == [
        (A, 1, 3, "released", True),
        (A, 3, 4, "released", False),
        (A, 4, None, "open", True),
    ]


def test_the_order_of_arrival_does_not_matter():
    log = Log().mount(3, B).mount(1, A).mount(2, A, False)
    assert spans(history(log).held(KEY)) == [(A, 1, 2, "released", True), (B, 3, None, "open", True)]


def test_scenario_end_and_log_end_are_distinct():
    result = history(Log().mount(1, A).end(5).off(9, A))
    assert (result.end_ns, result.log_end_ns) == (ns(5), ns(9))


def test_an_empty_log():
    result = history(Log())
    assert (result.start_ns, result.events) == (0, ())


def test_an_instant_reset_ends_when_the_machine_is_on_again():
    """In virtual time, all events of a reset have the same timestamp.

    Regression: a client that was reset counted as lost forever, and its replies were ignored.
    """
    log = Log().fault(10, "reset", A, impact=Impact(lost=frozenset({A})), ending={"gone_with": [A]})
    log.off(10, A, "reset").power(10, A, "on").quorum(14, A, True, A, B)
    assert [record.span.end_ns for record in fault_records(history(log))] == [ns(14)]
    assert impact_at(history(log), FOREVER).lost == frozenset()


@pytest.mark.parametrize(("injected", "end"), [(21, 54), (None, 24)])
def test_a_fault_that_waited_for_its_machine_lasts_until_the_next_boot(injected, end):
    log = Log().off(5, A, "fault")
    log.add(10, "fault", None, "fault.begin", id="1", fault="file-exhaustion", targets=[A], params={}, gone_with=[A])
    if injected:
        log.add(injected, "fault", None, "fault.injected", id="1")
    log.power(20, A, "on").quorum(24, A, True, A, B).off(40, A).power(50, A, "on").quorum(54, A, True, A, B)
    assert [record.span.end_ns for record in fault_records(history(log))] == [ns(end)]


def test_events_with_equal_timestamps_keep_their_order():
    result = history(Log().off(10, A, "reset").power(10, A, "on"))
    assert [event.kind for event in result.events_of("power.on", "power.off")] == ["power.off", "power.on"]
