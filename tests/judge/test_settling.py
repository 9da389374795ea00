"""What a growing log must still wait for, and when it has settled."""

from __future__ import annotations

from typing import Any

import pytest

from fenceline.faults import make_fault
from fenceline.judge.settling import Until, Wait, quiet_s, should_be_quiet, waits
from fenceline.judge.timeline.fault_records import COMMAND
from fenceline.judge.timeline.history import History
from fenceline.model.event import DECISION_SOURCE
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, load_with_overrides, parse_topology
from fenceline.model.topology import Topology
from tests.judge.logs import SAN, VIP, A, B, Log, farm, green, ns, topology

#: The two nodes cannot reach each other.
APART = [("heartbeat", A, B), ("heartbeat", B, A)]
QUIET_S = 4.2
DOWN = "web, which is down"


def history_at(log: Log, at: float) -> History:
    return History([event for event in log.events if event.t_ns <= ns(at)], log.topology)


def waits_at(log: Log, at: float, until: Until = Until.END) -> list[Wait]:
    return waits(history_at(log, at), ns(at), until)


def under_way(log: Log, at: float, until: Until = Until.END) -> set[str]:
    """Return what is awaited at ``at`` seconds, apart from quiet."""
    return {wait.description for wait in waits_at(log, at, until) if not wait.is_quiet_time}


def settled_s(log: Log, at: float, until: Until = Until.END) -> float:
    """Return when a wait ends that begins at ``at`` seconds, and scans the log at least every two seconds."""
    while found := waits_at(log, at, until):
        due_s = (max(wait.due_ns for wait in found) - ns(0)) / 1e9
        at = min(at + 2, due_s + 0.001)
    return round(at, 1)


def base(cluster_topology: Topology | None = None) -> Log:
    return Log(cluster_topology).baseline().ready(0.5)


def serving(until_s: float = 12, cluster_topology: Topology | None = None) -> Log:
    return base(cluster_topology).good(0, until_s, A, interval_s=0.1)


def add_fault(
    log: Log,
    t: float,
    name: str,
    *targets: str,
    healed: float | None = None,
    id: int = 1,
    **impact_fields: Any,
) -> Log:
    """Add a fault at ``t`` whose impact has the given fields."""
    data = {"id": id, "fault": name, "targets": list(targets), "params": {}, "impact": impact_fields}
    log.add(t, "fault", None, "fault.begin", **data)
    log.add(t + 0.02, "fault", None, "fault.injected", id=id).add(t + 0.4, "fault", None, "fault.confirmed", id=id)
    return log.add(healed, "fault", None, "fault.healed", id=id) if healed else log


def add_operation(log: Log, begin: float, end: float, action: str, node: str, result: str = "ok") -> Log:
    operation = {"resource": "web-daemon", "action": action, "on": node}
    log.add(begin, DECISION_SOURCE, node, "operation.begin", **operation)
    return log.add(end, DECISION_SOURCE, node, "operation.end", **operation, result=result)


def power_cut(cluster_topology: Topology | None = None, **more: Any) -> Log:
    """The serving node rs-01 loses power at 5 s."""
    log = add_fault(serving(5, cluster_topology), 5, "power-off", A, lost=[A], **more)
    return log.off(5.01, A, "power_off")


def take_over(log: Log, t: float, until_s: float) -> Log:
    return log.mount(t, B).vip(t, B).listen(t, B).arp_sent(t + 0.1, B).good(t, until_s, B, interval_s=0.1)


# --- quiet ---


def test_an_undisturbed_cluster_has_settled():
    assert waits_at(serving(), 1) == waits_at(serving(), 10) == []


def test_a_failover_that_is_over_has_settled():
    assert waits_at(green(), 11)
    assert waits_at(green().good(25, 40, B), 40) == []


@pytest.mark.parametrize(("name", "seconds"), [("web-iscsi", 4.2), ("web-nfs-heartbeat", 5.0), ("lvs-keepalived", 6.0)])
def test_the_quiet_time_outlasts_the_detection_of_a_lost_member(name, seconds):
    assert quiet_s(load_topology(name)) == pytest.approx(seconds)


def test_the_quiet_time_outlasts_the_watchdog():
    sbd = load_topology("web-iscsi-sbd")
    assert quiet_s(sbd) > sbd.fencing.sbd.watchdog_timeout


@pytest.mark.parametrize(
    ("name", "changes", "timer_s"),
    [
        ("haproxy-keepalived", {"stack": {"preempt_delay": "15s"}}, 15),
        ("ledger-drbd", {"storage": {"drbd": [{"name": "r0", "monitor": "31s"}]}}, 31),
    ],
)
def test_the_quiet_time_after_a_repair_outlasts_the_timers_of_a_move_back(name, changes, timer_s):
    changed = load_with_overrides(name, (), changes, "the test")
    assert quiet_s(changed) < timer_s < quiet_s(changed, after_repair=True)


@pytest.mark.parametrize(
    "change",
    [
        lambda log: log.off(11, A),
        lambda log: log.off(11, B),
        lambda log: log.power(11, A, "paused"),
        lambda log: log.quorum(11, B, False, B),
        lambda log: log.mount(11, B),
        lambda log: log.add(11, "guest", B, "start.begin", resource="web-filesystem"),
        lambda log: log.add(11, "guest", A, "stop.begin", resource="web-vip"),
        lambda log: add_operation(log, 10, 11, "stop", A),
        lambda log: add_fault(log, 11, "config-change"),
    ],
    ids=["fenced", "standby fenced", "paused", "membership", "mount", "start", "stop", "operation", "any fault"],
)
def test_each_change_is_followed_by_the_quiet_time(change):
    assert settled_s(change(serving(20)), 11.5) == pytest.approx(11 + QUIET_S, abs=0.11)


def test_a_step_that_only_needs_the_faults_to_show_awaits_no_quiet():
    assert waits_at(serving().quorum(11, B, False, B), 11.5, Until.FAULTS_SHOW) == []
    assert under_way(power_cut(), 5.5, Until.FAULTS_SHOW) == {"a reaction to power-off on rs-01"}


def test_a_membership_that_keeps_forming_is_awaited_although_the_service_answers():
    """From a real run of Galera, whose two data sites had lost each other and both still heard the third."""
    galera = load_topology("mariadb-galera")
    first, second, third = galera.cluster_nodes
    networks = ",".join(galera.networks_used_as("heartbeat"))
    bridge = make_fault("partition-bridge", node=third, networks=networks)
    log = Log(galera).partitioned(0.1, (first, second, third)).ready(1)
    log.fault(5, bridge.name, *bridge.targets, impact=bridge.impact(galera))
    for ring in range(50):
        log.add(8 + 1.2 * ring, "guest", first, "quorum", quorate=False, members=[first], ring=str(ring))
    assert settled_s(log, 6) > 8 + 1.2 * 49 + 1.2
    assert any(wait.description.endswith(f"quiet after a new membership on {first}") for wait in waits_at(log, 60))


@pytest.mark.parametrize(
    ("impact", "is_required"),
    [({}, True), ({"lost": [B]}, True), ({"lossy_links": APART}, False), ({"stopped": ["web"]}, False)],
)
def test_quiet_is_required_only_if_the_faults_allow_it(impact, is_required):
    assert should_be_quiet(history_at(add_fault(serving(), 5, "a-fault", **impact), 12)) is is_required


# --- faults ---


@pytest.mark.parametrize(
    ("name", "target", "impact"),
    [
        ("cut-off", A, {"lost": [A]}),
        ("cut-off", B, {"lost": [B]}),
        ("hang", SAN, {"lost": [SAN]}),
        ("network-cut", A, {"dead_links": APART}),
        ("daemon-kill", B, {"victims": [B]}),
        ("network-cut", A, {"ineligible_for": [["web", A]]}),
    ],
)
@pytest.mark.parametrize("fencing", ["ipmi", "none"])
def test_a_lasting_fault_stays_until_a_monitor_must_have_noticed_it(name, target, impact, fencing):
    log = add_fault(serving(40, topology(fencing=fencing)), 5, name, target, **impact)
    assert under_way(log, 31) == {f"a reaction to {name} on {target}"}
    assert under_way(log, 33) == set()


def test_the_timeout_of_blocked_io_is_added():
    log = add_fault(serving(), 5, "network-cut", A, ineligible_for=[["web", A]], io_timeout_s=124)
    assert max(wait.due_ns for wait in waits_at(log, 12)) == pytest.approx(ns(156.02), abs=1e6)


def test_the_reaction_ends_the_wait_for_it():
    log = add_fault(serving(20), 5, "cut-off", B, lost=[B]).off(7, B)
    assert settled_s(log, 5.5) == 7 + QUIET_S


def test_the_survivor_of_a_split_need_not_be_fenced():
    log = add_fault(serving(20), 5, "network-cut", A, B, dead_links=APART).off(7, B)
    assert settled_s(log, 5.5) == 7 + QUIET_S


def test_the_fencing_of_another_node_is_no_reaction_to_a_fault_that_only_a_monitor_finds():
    log = add_fault(serving(40, topology(3)), 5, "agent-fails", A, ineligible_for=[["web", A]])
    add_fault(log, 6, "cut-off", B, id=2, lost=[B]).off(8, B)
    assert settled_s(log, 6.5) > 5 + log.topology.stack.monitor_s(log.topology, "web")


@pytest.mark.parametrize("impact", [{"lost": [B]}, {"disturbed": ["web"]}])
def test_a_fault_that_was_healed_at_once_may_still_show(impact):
    log = add_fault(serving(20), 5, "a-fault", B, healed=5.6, **impact)
    assert settled_s(log, 6, Until.FAULTS_SHOW) == 5 + QUIET_S


def test_a_delay_of_the_fencing_is_added():
    delayed = load_topology("web-iscsi")
    assert delayed.fencing.delay == {B: 4.0}
    log = add_fault(serving(20, delayed), 5, "cut-off", B, healed=5.6, lost=[B])
    assert settled_s(log, 6, Until.FAULTS_SHOW) == 5 + QUIET_S + 4


def test_two_cuts_that_split_the_cluster_only_together_are_awaited():
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["networks"]["ring1"] = {"role": "heartbeat", "subnet": "10.71.2.0/24"}
    log = add_fault(serving(45, parse_topology(raw, "a test")), 2, "first-cut", dead_links=APART)
    add_fault(log, 40, "second-cut", id=2, dead_links=[("ring1", A, B)])
    assert under_way(log, 44) == {"a reaction to second-cut"}


def test_the_loss_of_a_real_server_gets_time_to_show():
    log = add_fault(Log(load_topology("lvs-keepalived")).ready(1), 5, "power-off", "www1", lost=["www1"])
    assert under_way(log, 6.5) == {"a reaction to power-off on www1"}


def test_a_timed_fault_is_awaited_until_it_ends():
    def loaded(**more: Any) -> Log:
        return serving().fault(5, "io-load", B, impact=Impact(), ending={"lasts_s": 20, "gone_with": [B]}, **more)

    assert under_way(loaded(), 24) == {"io-load on rs-02, which lasts 20 s"}
    assert under_way(loaded(), 26) == under_way(loaded(healed=9), 12) == under_way(loaded().off(7, B), 12) == set()


def test_packet_loss_is_watched_for_a_fixed_time_whatever_happens():
    log = add_fault(serving(40), 5, "packet-drop", lossy_links=APART).add(6, "guest", A, "stop.begin", resource="x")
    for ring in range(30):
        log.add(6 + ring, "guest", A, "quorum", quorate=True, members=[A, B], ring=str(ring))
    assert 20 < settled_s(log, 6) < 25


# --- fencings, operations and boots ---


def wanted_fencing(cluster_topology: Topology | None = None) -> Log:
    return serving(cluster_topology=cluster_topology).add(11, "guest", A, "unclean", target=B)


@pytest.mark.parametrize("until", Until)
def test_a_fencing_is_awaited_until_the_cluster_reports_it(until):
    log = wanted_fencing().add(40, "guest", A, "fenced", target=B)
    assert under_way(log, 39, until) == {"the fencing of rs-02"}
    assert under_way(log, 41, until) == set()


def test_a_fencing_by_sbd_is_awaited_for_its_msgwait():
    sbd = load_topology("web-iscsi-sbd")
    assert settled_s(wanted_fencing(sbd), 12) > 11 + sbd.fencing.sbd.message_wait


def test_a_fencing_that_cannot_happen_is_not_awaited():
    assert under_way(add_fault(wanted_fencing(), 2, "fence-device-dead", B, unfenceable=[B]), 12) == set()
    assert "the fencing of rs-02" not in under_way(wanted_fencing().off(11.5, A), 12)


def test_a_hanging_stop_is_awaited_although_the_service_answers():
    log = add_operation(serving(60), 5, 45, "stop", A, "Timed Out")
    assert under_way(log, 40) == {"the stop of web-daemon on rs-01"}
    assert settled_s(log, 6) == 45 + QUIET_S


def test_a_run_has_not_settled_between_the_operations_of_a_failover():
    log = add_operation(serving(30), 4, 5, "stop", A)
    add_operation(log, 8, 20, "start", B)
    assert settled_s(log, 4.5) == 20 + QUIET_S


def test_a_slow_takeover_in_a_split_without_fencing_is_awaited():
    """The old owner still answers, so no outage keeps the run waiting for the second instance."""
    log = add_fault(serving(30, topology(fencing="none")), 5, "network-cut", A, B, dead_links=APART)
    log.partitioned(7, (A,), (B,))
    add_operation(log, 8, 20, "start", B).mount(20, B)
    assert settled_s(log, 6) > 20


def test_an_operation_ends_with_its_machine():
    assert under_way(add_operation(serving(), 5, 99, "start", B).off(8, B), 12) == set()


def test_an_announcement_is_awaited():
    assert under_way(serving().vip(11.5, B), 12) == {f"the announcement of {VIP} by rs-02"}
    assert under_way(serving().vip(11.5, B).arp_sent(11.6, B), 12) == set()


def test_a_fenced_node_that_returns_alone_gets_time_to_fence_its_peer():
    """From a real run without wait_for_all: it passed half a minute before the second fencing."""
    log = add_fault(serving(70, topology(wait_for_all=False)), 5, "network-cut", A, B, dead_links=APART)
    log.off(7, B).quorum(7, A, True, A).power(9, B, "on").agent(30, B).quorum(31, B, True, B)
    assert under_way(log, 29) == {"the boot of rs-02"}
    assert "the election of a DC on rs-02" in under_way(log, 45)
    assert settled_s(log, 6) > 31 + log.topology.stack.election_s


# --- outages ---


@pytest.mark.parametrize("cluster_topology", [topology(), farm()], ids=["one instance", "on all nodes"])
def test_a_failover_is_awaited(cluster_topology):
    log = power_cut(cluster_topology).bad(5, 13, took=0.001).off(7, A)
    assert DOWN in under_way(log, 12.5)
    assert settled_s(take_over(log, 13, 30), 5.5) == pytest.approx(13 + QUIET_S, abs=0.2)


def test_a_new_director_is_awaited_although_the_real_servers_still_answer():
    directors = load_topology("lvs-keepalived")
    first, second = directors.cluster_nodes
    address = {"ip": "192.168.70.200", "device": "eth1", "present": True}
    log = Log(directors).add(0.1, "guest", first, "address", 0.02, **address).ready(1).good(0, 12, "www1")
    add_fault(log, 5, "cut-off", first, lost=[first])
    assert under_way(log, 8) == {f"a reaction to cut-off on {first}"}
    log.add(6, "guest", second, "address", 0.02, **address)
    assert f"a reaction to cut-off on {first}" not in under_way(log, 8)


def test_an_open_outage_is_awaited_until_its_budget_is_certainly_used_up():
    log = serving(5).bad(5, 20, took=0.001)
    end_s = settled_s(log, 6)
    assert 15 < end_s < 16
    assert serving(5).bad(5, end_s, took=0.001).end(end_s).check("failover budget").verdict == "FAIL"


def test_an_episode_awaits_twice_the_budget():
    log = serving(5).add(1, "scenario", None, "chaos").bad(5, 30, took=0.001)
    assert 25 < settled_s(log, 6) < 26


def test_a_declared_delay_does_not_move_the_deadline():
    def deadline_ns(**more: Any) -> int:
        log = power_cut(**more).bad(5, 12, took=0.001)
        return max(wait.due_ns for wait in waits_at(log, 12) if wait.description == DOWN)

    assert deadline_ns(slower_s=4.0) == deadline_ns()


@pytest.mark.parametrize(("end_s", "is_awaited", "verdict"), [(17, True, "UNKNOWN"), (20, False, "FAIL")])
def test_a_time_limit_is_awaited_until_a_busy_host_no_longer_explains_the_excess(end_s, is_awaited, verdict):
    log = power_cut().bad(5, end_s, took=0.001).add(9, "host", None, "host.waited", period_s=3, waits_s={B: 3})
    assert (DOWN in under_way(log, end_s)) is is_awaited
    assert log.end(end_s).check("failover budget").verdict == verdict


def test_an_overloaded_host_at_most_doubles_a_wait():
    log = serving(5).bad(5, 40, took=0.001).add(39, "host", None, "host.waited", period_s=34, waits_s={B: 34})
    assert waits_at(log, 40) == []


def test_a_service_that_answers_but_acknowledges_no_record_is_awaited():
    log = serving().append(4, 1, A)
    for number, sent in enumerate((5, 7, 9), 2):
        log.append(sent, number, A, ok=False, took=1.9)
    assert under_way(log, 12) == {DOWN}


def without_members(cluster_topology: Topology | None = None) -> Log:
    log = add_fault(power_cut(cluster_topology), 5, "power-off", B, id=2, lost=[B])
    return log.off(5.01, B, "power_off").bad(5.1, 12, took=0.001)


def test_an_outage_that_cannot_end_is_awaited_only_if_it_decides_the_verdict():
    assert DOWN in under_way(without_members(), 12)
    assert DOWN not in under_way(without_members(), 12, Until.NEXT_STEP)
    expected = without_members().add(0.6, "scenario", None, "expect", outage="web", why="so")
    assert DOWN not in under_way(expected, 12)
    assert DOWN not in under_way(without_members().add(1, "scenario", None, "chaos"), 12)


def test_the_service_of_an_attached_cluster_is_not_kept_down():
    attached = topology().model_copy(update={"attached": True})
    assert DOWN not in under_way(without_members(attached), 12)
    assert DOWN in under_way(power_cut(attached).bad(5, 12, took=0.001), 12), "it can still fail over"


@pytest.mark.parametrize(
    ("down_s", "period_s", "until_s", "now_s", "is_awaited"),
    [
        (0.1, 1, 20, 20, True),
        (0.4, 3, 19, 19, True),
        (0.4, 3, 19, 25, False),  # it has stopped
        (0.02, 2, 20, 20, True),
    ],
)
def test_a_service_that_keeps_failing_has_not_settled(down_s, period_s, until_s, now_s, is_awaited):
    log = base().good(0, 10, A).good(until_s, now_s, A)
    for start_s in range(10, until_s, period_s):
        log.bad(start_s, start_s + down_s, took=0.004).good(start_s + down_s, start_s + period_s, A)
    assert bool(waits_at(log, now_s)) is is_awaited


# --- repairs ---


def failed_over(failback: bool = False) -> Log:
    """Return a log in which web has moved from rs-01, which is switched on again at 19 s and rejoins at 30 s."""
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["domain"] = {"nodes": [A, B], "failback": failback}
    raw["stack"] = raw.get("stack", {}) | {"ping": {"hosts": [SAN], "monitor": "8s", "dampen": "2s"}}
    log = power_cut(parse_topology(raw, "a test"), healed=20).quorum(6, B, True, B)
    take_over(log, 8, 90).power(19, A, "on").agent(19.9, A).quorum(20, A, False)
    return log.partitioned(30, (A, B))


def test_a_repaired_member_gets_time_to_return_and_to_take_its_service_back():
    log = failed_over()
    assert under_way(log, 29) == {"the boot of rs-01"}
    assert settled_s(log, 21) == 30 + quiet_s(log.topology, after_repair=True) > 40


def test_a_rebooted_member_gets_time_to_return_without_a_healing():
    log = failed_over()
    log.events = [event for event in log.events if event.source != "fault"]
    log.fault(5, "reboot", A, impact=Impact(left=frozenset({A})), ending={"gone_with": [A]})
    assert settled_s(log, 21) == 30 + quiet_s(log.topology, after_repair=True)


def test_a_returned_director_gets_time_to_take_the_address():
    directors = load_topology("lvs-keepalived")
    log = add_fault(Log(directors).baseline("lb2").ready(0.5), 10, "software-stop", "lb1", healed=15)
    log.quorum(10.1, "lb1", False).quorum(17, "lb1", True, "lb1")
    assert settled_s(log, 15.5) > 17 + directors.stack.detection_s


@pytest.mark.parametrize(
    "repair",
    [
        lambda log: log.add(50, "scenario", None, "cleanup"),
        lambda log: log.add(50, "scenario", None, "recovery", cleaned=["web-nginx monitor"], cleanup_end_ns=ns(50)),
        lambda log: add_fault(log, 49, COMMAND, A, id=2, healed=50),
    ],
    ids=["a cleanup", "the cleanup of the recovery", "a command"],
)
def test_a_service_gets_time_to_move_back_after_a_repair(repair):
    log = repair(failed_over())
    assert waits_at(log, 48) == []
    assert settled_s(log, 50.5) == 50 + quiet_s(log.topology, after_repair=True)


@pytest.mark.parametrize("failback", [True, False])
def test_a_failback_is_awaited_only_where_it_is_required(failback):
    log = failed_over(failback).add(32, "scenario", None, "recovery", seconds=5.0, within=100, problems=[])
    descriptions = {wait.description for at in (33, 45) for wait in waits_at(log, at)}
    assert {text for text in descriptions if "failback" in text} == (
        {"the failback of web to rs-01"} if failback else set()
    )
    assert bool(waits_at(log, 45)) is failback


def add_resync(log: Log, node: str) -> Log:
    log.add(31, "guest", node, "drbd.disk", resource="r0", disk="Inconsistent", replication="SyncTarget")
    return log.add(60, "guest", node, "drbd.disk", resource="r0", disk="UpToDate", replication="Established")


def test_a_resync_is_called_a_resync_and_a_move_back_may_follow_it():
    log = add_resync(failed_over(), A)
    assert [wait.description for wait in waits_at(log, 55)] == ["the resync of r0 to rs-01"]
    assert settled_s(log, 55) == 60 + quiet_s(log.topology, after_repair=True)


def test_a_step_does_not_await_a_resync_after_which_nothing_can_move_back():
    log = add_resync(serving(), B)
    assert under_way(log, 55) == {"the resync of r0 to rs-02"}
    assert under_way(log, 55, Until.NEXT_STEP) == set()


@pytest.mark.parametrize(
    ("afterwards", "is_awaited"),
    [
        (lambda log: log.add(6, "log", B, "transition.end", id="2"), True),
        (lambda log: log.add(6, "log", B, "transition.end", id="3"), False),
        (lambda log: log.quorum(6, A, False).quorum(7, A, True, A, B), False),
    ],
    ids=["another transition ends", "its transition ends", "its cluster software restarts"],
)
def test_an_operation_without_a_logged_end_is_over_with_its_transition(afterwards, is_awaited):
    log = serving(30).add(5, "log", A, "operation.begin", action="start", resource="ping", on=A, transition="3")
    assert (f"the start of ping on {A}" in under_way(afterwards(log), 20)) is is_awaited


@pytest.mark.parametrize(
    ("resource", "healed", "is_awaited"), [("remote1", None, False), ("remote1", 25, True), ("ping", None, True)]
)
def test_the_attempts_to_reach_a_stopped_remote_node_are_awaited_only_after_its_healing(resource, healed, is_awaited):
    log = Log(load_topology("web-remote")).ready(0.5)
    add_fault(log, 1, "software-stop", "remote1", healed=healed, left=["remote1"])
    log.add(90, "log", "node1", "operation.begin", action="start", resource=resource, on="node1", transition="3")
    log.add(90, "guest", "node1", "start.begin", resource=resource).ticks(90, 91, "node1")
    about_starts = [wait for wait in waits_at(log, 91) if "the start of" in wait.description]
    assert len(about_starts) == (2 if is_awaited else 0)


@pytest.mark.xfail(strict=True, reason="the attempts are awaited, so a run in which the node stays off may end UNKNOWN")
def test_the_attempts_to_reach_a_remote_node_that_stays_off_are_not_awaited():
    log = Log(load_topology("web-remote")).ready(0.5)
    add_fault(log, 1, "power-off", "remote1", lost=["remote1"]).off(1.01, "remote1", "power_off")
    log.add(90, "log", "node1", "operation.begin", action="start", resource="remote1", on="node1", transition="3")
    assert "the start of remote1 on node1" not in under_way(log.ticks(90, 91, "node1"), 91)


def test_a_step_does_not_wait_for_a_repaired_node_if_no_service_has_moved():
    """Otherwise a look at the cluster would let a long check, such as keepalived's ``rise``, run out."""
    pinged = load_topology("web-iscsi")
    log = add_fault(serving(40, pinged), 5, "a-fault", B, healed=6)
    assert settled_s(log, 6.5, Until.NEXT_STEP) == 6 + QUIET_S
    assert pinged.stack.placement_s(pinged, "web") > QUIET_S


def test_a_failure_is_awaited_until_it_has_expired_and_the_service_may_move_back():
    expiring = load_topology("web-iscsi")
    assert expiring.stack.failure_timeout_s(expiring, "web") == 20
    log = serving(60, expiring).add(5, "guest", A, "monitor.failed", resource="web-daemon")
    assert not under_way(log, 10)
    log.listen(5, A, False).vip(5.5, A, False).mount(6, A, False).mount(6.5, B).vip(7, B).listen(7.5, B)
    assert under_way(log, 10) == {f"the failure of web-daemon on {A} to expire"}
    assert settled_s(log, 10) == 5 + 20 + QUIET_S
    assert not under_way(log, 10, Until.NEXT_STEP)


@pytest.mark.xfail(
    strict=True, reason="a failback after more than five minutes is not awaited, and may miss the budget"
)
def test_a_failure_that_expires_after_more_than_five_minutes_is_awaited(monkeypatch):
    late = load_topology("web-iscsi")
    monkeypatch.setattr(type(late.stack), "failure_timeout_s", lambda *_: 310.0)
    log = serving(60, late).add(5, "guest", A, "monitor.failed", resource="web-daemon")
    log.listen(5, A, False).vip(5.5, A, False).mount(6, A, False).mount(6.5, B).vip(7, B).listen(7.5, B)
    assert f"the failure of web-daemon on {A} to expire" in under_way(log, 10)


@pytest.mark.parametrize(("starts_s", "is_awaited"), [((5, 22), True), ((22,), False), ((1, 5, 9, 13, 22), False)])
def test_an_outage_that_recurs_is_awaited_until_the_budget_is_used_up(starts_s, is_awaited):
    log = add_fault(base(), 0.9, "link-flap", A, disturbed=["web"])
    for up_s, down_s in zip((0, *(start + 3 for start in starts_s)), starts_s, strict=False):
        log.good(up_s, down_s, A, interval_s=0.1).bad(down_s, down_s + 3, took=0.001, interval_s=0.1)
    log.good(25, 40, A, interval_s=0.1)
    assert ("a further outage of web" in under_way(log, 35)) is is_awaited


def test_short_pauses_that_a_fault_keeps_repeating_are_no_change():
    log = serving(40)
    add_fault(log, 5, "stun-again", A)
    for t in range(5, 40, 3):
        log.add(t, "machine", A, "power.paused")
        log.add(t + 0.3, "machine", A, "power.resumed")
    assert settled_s(log, 6) < 15
