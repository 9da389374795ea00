"""Tests of what is still pending after a scenario's last step, and of its deadlines."""

from __future__ import annotations

import pytest

from fenceline.judge.pending import PendingItem, detection_s, may_change_pending, pending_items
from fenceline.judge.timeline.fault_records import COMMAND
from fenceline.judge.timeline.history import History
from fenceline.model.event import DECISION_SOURCE
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, load_with_overrides, parse_topology
from tests.judge.logs import SAN, VIP, A, B, Log, farm, green, ns, topology

#: The two nodes cannot reach each other.
APART = [("heartbeat", A, B), ("heartbeat", B, A)]


def pending_at(log: Log, at: float) -> list[tuple[str, float]]:
    """Return the items that are pending at ``at`` seconds, with their deadlines in seconds."""
    events = [event for event in log.events if event.t_ns <= ns(at) and event.kind != "scenario.end"]
    return [
        (item.description, round((item.due_ns - ns(0)) / 1e9, 2))
        for item in pending_items(History(events, log.topology), ns(at))
    ]


def base(topology=None) -> Log:
    return Log(topology).baseline().ready(0.5)


def add_fault(
    log: Log,
    t: float,
    name: str,
    *targets: str,
    healed: float | None = None,
    lasts_s: float | None = None,
    id: int = 1,
    **impact_fields,
) -> Log:
    """Add a fault at ``t`` whose impact has the given fields."""
    log.add(
        t,
        "fault",
        None,
        "fault.begin",
        id=id,
        fault=name,
        targets=list(targets),
        params={},
        impact=impact_fields,
        **({"lasts_s": lasts_s} if lasts_s else {}),
    )
    log.add(t + 0.02, "fault", None, "fault.injected", id=id).add(t + 0.4, "fault", None, "fault.confirmed", id=id)
    return log.add(healed, "fault", None, "fault.healed", id=id) if healed else log


def test_a_healthy_cluster_has_settled():
    assert pending_at(base().good(0, 10, A), 10) == []


def test_a_returned_director_gets_time_to_take_the_address():
    """Regression: PASS without nopreempt, because the log ended 0.4 s after keepalived had started."""
    topology = load_topology("lvs-keepalived")
    log = add_fault(Log(topology).baseline("lb2").ready(0.5), 10, "software-stop", "lb1", healed=20)
    log.quorum(10.1, "lb1", False).quorum(20, "lb1", True, "lb1")
    assert pending_at(log, 20.4) == [("what lb1 does now that it is back", round(20 + detection_s(topology), 2))]
    assert pending_at(log, 30) == pending_at(log, 5) == []


def test_a_failover_that_is_over_has_settled():
    assert pending_at(green(), 24.9) == []


@pytest.mark.parametrize(
    ("case", "log", "at", "wanted"),
    [
        # Regression: PASS with "no outage was seen", 40 ms after the active node was fenced.
        (
            "the active node was powered off a moment ago",
            add_fault(base().good(0, 5, A), 5, "power-off", A, lost=[A]).off(5.01, A, "power_off"),
            5.5,
            [
                ("a possible effect of power-off on rs-01", 9.22),
                ("a possible effect of the stop of rs-01", 6.51),
                ("an answer of web, which rs-01 had", 15.02),
            ],
        ),
        # Regression: a script got the node fenced, which violated the invariant, and the log was closed 1 s later
        # during an
        # outage.
        (
            "it was fenced without a cause",
            base().good(0, 11.5, A).off(11.5, A),
            12,
            [("a possible effect of the stop of rs-01", 13.0)],
        ),
        ("and another one has answered", base().good(0, 11.5, A).off(11.5, A).good(11.6, 12, B), 12, []),
        ("the fenced node did not serve", base().good(0, 12, A).off(11.5, B), 12, []),
        # Regression: the log was closed 0.3 s after an address was added by hand, too early to see an announcement.
        (
            "an address was taken a moment ago",
            base().good(0, 12, A).vip(11.5, B),
            12,
            [(f"the announcement of {VIP} by rs-02", 13.5)],
        ),
        ("and announced", base().good(0, 12, A).vip(11.5, B).arp_sent(11.6, B), 12, []),
        ("and given up again", base().good(0, 12, A).vip(11.5, B).vip(11.8, B, False), 12, []),
        (
            "nobody has answered since, long after",
            add_fault(base().good(0, 5, A), 5, "power-off", A, lost=[A]).off(5.01, A, "power_off"),
            12,
            [("an answer of web, which rs-01 had", 15.02)],
        ),
        (
            "the lost one itself has answered",
            add_fault(base().good(0, 12, A), 5, "cut-off", A, lost=[A]),
            12,
            [("the cluster to notice cut-off on rs-01", 32.02), ("an answer of web, which rs-01 had", 15.02)],
        ),
        (
            "another one has answered",
            add_fault(base().good(0, 5, A), 5, "cut-off", A, lost=[A]).off(7, A).good(8, 12, B),
            12,
            [],
        ),
        (
            "the standby was cut off a moment ago",
            add_fault(base().good(0, 12, A), 5, "cut-off", B, lost=[B]),
            8,
            [("a possible effect of cut-off on rs-02", 9.22)],
        ),
        ("and is fenced already", add_fault(base().good(0, 12, A), 5, "cut-off", B, lost=[B]).off(7, B), 8, []),
        ("and nothing came of it", add_fault(base().good(0, 12, A), 5, "cut-off", B, lost=[B]), 9.3, []),
        (
            "an even split that nobody has decided yet",
            add_fault(base().good(0, 12, A), 5, "network-cut", A, B, dead_links=APART),
            8,
            [("a possible effect of network-cut on rs-01, rs-02", 9.22)],
        ),
        # Regression on emulated machines: half a minute of waiting for the node that had fenced its peer.
        (
            "and the survivor need not be fenced",
            add_fault(base().good(0, 5, A), 5, "network-cut", A, B, dead_links=APART).off(7, A).good(7.5, 12, B),
            8,
            [],
        ),
        (
            "healed at once, before it was noticed",
            add_fault(base().good(0, 12, A), 5, "cut-off", B, lost=[B], healed=5.6),
            7,
            [("a possible effect of cut-off on rs-02", 9.22)],
        ),
        (
            "a daemon of the standby dies",
            add_fault(base().good(0, 12, A), 5, "daemon-kill", B, victims=[B]),
            7,
            [("a possible effect of daemon-kill on rs-02", 9.22)],
        ),
        ("a fault without impact is not waited for", add_fault(base().good(0, 12, A), 5, "config-change"), 5.5, []),
        (
            "a machine that is no member is not fenced, but its loss has to be noticed",
            add_fault(base().good(0, 12, A), 5, "hang", SAN, lost=[SAN]),
            5.5,
            [("the cluster to notice hang on san-01", 32.02)],
        ),
        (
            "a disturbed service shows within a client's timeout",
            add_fault(base().good(0, 12, A), 5, "service-kill", A, healed=5.1, disturbed=["web"]),
            6,
            [("a possible effect of service-kill on rs-01", 6.52)],
        ),
        (
            "and no longer",
            add_fault(base().good(0, 12, A), 5, "service-kill", A, healed=5.1, disturbed=["web"]),
            6.6,
            [],
        ),
        (
            "a lasting fault stays for the I/O timeout, a monitor's interval and its timeout",
            add_fault(base().good(0, 12, A), 5, "network-cut", A, ineligible_for=[["web", A]], io_timeout_s=124),
            12,
            [("the cluster to notice network-cut on rs-01", 156.02)],
        ),
        (
            "or until the stop that it causes has shown",
            add_fault(base().good(0, 12, A), 5, "network-cut", A, ineligible_for=[["web", A]]).vip(11.5, A, False),
            12,
            [("the cluster to notice network-cut on rs-01", 13.0)],
        ),
        (
            "unless it is on a node that runs nothing",
            add_fault(base().good(0, 12, A), 5, "network-cut", B, ineligible_for=[["web", B]], io_timeout_s=124),
            12,
            [],
        ),
        (
            "a fault that ends by itself",
            add_fault(base().good(0, 12, A), 5, "io-load", A, lasts_s=20),
            12,
            [("io-load on rs-01, which lasts 20 s", 25.02)],
        ),
        ("and has been healed before", add_fault(base().good(0, 12, A), 5, "io-load", A, lasts_s=20, healed=9), 12, []),
        (
            "or ended when its machine lost power",
            add_fault(base().good(0, 12, B), 5, "io-load", A, lasts_s=20).off(7, A),
            12,
            [],
        ),
        (
            "a fence request is open",
            base().good(0, 12, A).add(11.5, "bmc", B, "bmc.request", action="reset"),
            12,
            [("the fencing of rs-02", 71.5)],
        ),
        (
            "only a status query is open",
            base().good(0, 12, A).add(11.5, "bmc", B, "bmc.request", action="status"),
            12,
            [],
        ),
        ("the fence request is done", base().good(0, 12, A).bmc(11.5, B), 12, []),
        (
            "a request to a device that is known to be dead",
            add_fault(base().good(0, 12, A), 2, "fence-device-dead", B, unfenceable=[B]).add(
                11.5, "bmc", B, "bmc.request", action="reset"
            ),
            12,
            [],
        ),
    ],
)
def test_pending_items(case, log, at, wanted):
    assert pending_at(log, at) == wanted


@pytest.mark.parametrize(
    ("case", "waits", "later", "due"),
    [
        ("it boots for 20 s at most, is alone for 20 s, and may have fenced 4.2 s later", False, lambda log: log, 51.2),
        ("it has booted", False, lambda log: log.power(9, A, "on").agent(10, A), 34.2),
        (
            "it has fenced its peer: a fencing loop",
            False,
            lambda log: log.power(9, A, "on").agent(10, A).off(11, B),
            None,
        ),
        ("alone it has no quorum", True, lambda log: log, None),
    ],
)
def test_a_fenced_node_may_fence_when_it_is_back(case, waits, later, due):
    """From a real run without wait_for_all and with a 30 s boot: it passed half a minute before the second fencing."""
    log = add_fault(base(topology(wait_for_all=waits)).good(0, 5, A), 5, "network-cut", A, B, dead_links=APART).off(
        7, A
    )
    deadlines = dict(pending_at(later(log.good(7.5, 12, B)), 12))
    assert deadlines.get("what rs-01 does when it is back, alone") == due


def test_an_open_outage_is_waited_for_until_its_budget_is_used_up():
    """The log must not end a fraction of a second before liveness can be decided."""
    log = base().good(0, 5, A).bad(5, 20, took=0.001).end(20)
    ((description, due),) = pending_at(log, 12)
    assert description == "web, which does not answer"
    assert 15 < due < 16  # the budget, its error bound, and half a second
    assert pending_at(log, 17) == []
    assert log.check("failover budget").verdict == "FAIL"


@pytest.mark.parametrize(("end_s", "is_pending", "verdict"), [(17, True, "UNKNOWN"), (20, False, "FAIL")])
def test_a_time_limit_is_waited_for_until_a_busy_host_no_longer_explains_the_excess(end_s, is_pending, verdict):
    log = add_fault(base().good(0, 5, A), 5, "power-off", A, lost=[A]).off(5.01, A, "power_off")
    log.bad(5, end_s, took=0.001).add(9, "host", None, "host.waited", period_s=3, waits_s={B: 3})
    assert bool(pending_at(log.end(end_s), end_s)) == is_pending
    assert log.check("failover budget").verdict == verdict


def test_an_overloaded_host_at_most_doubles_a_wait():
    log = base().good(0, 5, A).bad(5, 40, took=0.001).add(39, "host", None, "host.waited", period_s=34, waits_s={B: 34})
    assert pending_at(log.end(40), 40) == []


def test_a_service_that_answers_but_acknowledges_no_record_is_waited_for():
    log = base().good(0, 12, A).append(4, 1, A)
    for number, sent in enumerate((5, 7, 9), 2):
        log.append(sent, number, A, ok=False, took=1.9)
    assert [description for description, _ in pending_at(log, 12)] == ["web, which does not answer"]


def test_an_exempt_or_expected_outage_is_not_waited_for():
    both = add_fault(add_fault(base().good(0, 5, A), 5, "power-off", A, lost=[A]), 5, "power-off", B, lost=[B], id=2)
    assert pending_at(both.off(5, A, "power_off").off(5, B, "power_off").bad(5.1, 12, took=0.001), 12) == []
    log = base().good(0, 5, A).bad(5, 12, took=0.001)
    assert pending_at(log.add(0.6, "scenario", None, "expect", outage="web", why="so"), 12) == []


def test_delays_of_fencing_and_sbds_own_time_are_added():
    topology = load_topology("web-iscsi")
    assert topology.fencing.delay == {B: 4.0}
    log = add_fault(Log(topology).baseline().ready(0.5).good(0, 12, A), 5, "hang", B, lost=[B])
    assert pending_at(log, 8)[0][1] == pytest.approx(5.02 + detection_s(topology) + 4)
    sbd = load_topology("web-iscsi-sbd")
    log = add_fault(Log(sbd).baseline().ready(0.5).good(0, 12, A), 5, "hang", A, lost=[A])
    assert pending_at(log, 8)[0][1] == pytest.approx(5.02 + detection_s(sbd) + sbd.fencing.sbd.message_wait)


@pytest.mark.parametrize(("name", "seconds"), [("web-iscsi", 4.2), ("web-nfs-heartbeat", 5.0), ("lvs-keepalived", 3.6)])
def test_the_detection_time_of_each_stack(name, seconds):
    assert detection_s(load_topology(name)) == pytest.approx(seconds)


def test_replies_of_real_servers_count_only_through_a_new_director():
    topology = load_topology("lvs-keepalived")
    vip, web = "192.168.70.200", "www1"
    first, second = topology.cluster_nodes

    def log(taken: bool) -> Log:
        log = Log(topology).add(0, "scenario", None, "ready", service="web")
        log.add(0.1, "guest", first, "address", 0.02, ip=vip, device="eth1", present=True)
        add_fault(log, 5, "cut-off", first, lost=[first])
        for step in range(600):
            log.request(step / 50, 0.004, True, web)
        if taken:
            log.add(6, "guest", second, "address", 0.02, ip=vip, device="eth1", present=True)
        return log

    assert ("an answer of web, which lb1 had", 15.02) in pending_at(log(False), 11)
    assert pending_at(log(True), 11) == []


def test_a_survivor_must_answer_for_a_service_on_all_nodes():
    log = add_fault(base(farm()).good(0, 5, A), 5, "power-off", A, lost=[A]).off(5.01, A, "power_off")
    assert ("an answer of web, which rs-01 had", 15.02) in pending_at(log, 11)
    assert pending_at(log.good(8, 12, B), 12) == []


def test_a_declared_delay_does_not_move_the_deadline():
    log = add_fault(base().good(0, 5, A), 5, "power-off", A, lost=[A], slower_s=4.0).off(5.01, A, "power_off")
    assert ("an answer of web, which rs-01 had", 15.02) in pending_at(log, 12)


def test_detection_time_applies_without_fencing_too():
    log = add_fault(base(topology(fencing="none")).good(0, 12, A), 5, "cut-off", B, lost=[B])
    assert pending_at(log, 8) == [("a possible effect of cut-off on rs-02", 9.22)]


def test_events_that_may_change_what_is_pending():
    events = {event.kind: event for event in green().events if event.data.get("ok", True)}
    always = {
        "power.on",
        "power.off",
        "mount",
        "address",
        "listen",
        "quorum",
        "agent.start",
        "bmc.request",
        "bmc.done",
        "fault.healed",
    }
    for service, kinds in ((None, always), ("another", always), ("web", {*always, "reply"})):
        waited = [PendingItem("what is waited for", ns(9), service)]
        assert {kind for kind, event in events.items() if may_change_pending(event, waited)} == kinds


def test_two_cuts_that_split_the_cluster_only_together_are_waited_for():
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["networks"]["ring1"] = {"role": "heartbeat", "subnet": "10.71.2.0/24"}
    log = add_fault(base(parse_topology(raw, "a test")).good(0, 12, A), 2, "first-cut", dead_links=APART)
    assert pending_at(log, 3) == []
    add_fault(log, 11, "second-cut", id=2, dead_links=[("ring1", A, B)])
    assert [description for description, _ in pending_at(log, 12)] == ["a possible effect of second-cut"]


def test_a_slow_takeover_in_a_split_without_fencing_is_waited_for():
    def split() -> Log:
        return add_fault(base().good(0, 15, A), 5, "network-cut", A, B, dead_links=APART)

    def is_pending(log: Log) -> bool:
        return any("a takeover of web" in description for description, _ in pending_at(log, 14))

    def starting() -> Log:
        return split().add(12, "guest", B, "start.begin", 0.02, resource="web-filesystem")

    assert is_pending(starting())
    assert not is_pending(split())
    assert not is_pending(starting().off(11, A))
    assert not is_pending(starting().mount(12.5, B).vip(12.6, B).listen(12.7, B))


def failed_over_and_healed() -> Log:
    """Return a log in which web has moved from rs-01, which is switched on again at 20 s."""
    log = add_fault(base(), 5, "power-off", A, healed=20, lost=[A]).off(5.01, A, "power_off").quorum(6, B, True, B)
    log.mount(8, B).vip(8, B).listen(8, B).arp(8.1, B, "gratuitous").good(0, 5, A).good(8, 70, B)
    return log.power(19, A, "on").agent(19.9, A).quorum(20, A, False)


def test_a_repaired_member_gets_time_to_return_and_to_take_its_service_back():
    log = failed_over_and_healed()
    assert pending_at(log, 35) == [("the return of rs-01", 60.0)]
    assert pending_at(log, 61) == []
    log.quorum(40, A, True, A, B).quorum(40, B, True, A, B)
    ((what, due),) = pending_at(log, 41)
    assert what == "a possible failback of web" and due == 42 + log.topology.stack.placement_s(log.topology, "web")


def test_a_failback_may_follow_the_end_of_a_resynchronisation():
    log = failed_over_and_healed().quorum(22, A, True, A, B)
    log.add(23, "guest", A, "drbd.disk", replication="SyncTarget").add(50, "guest", A, "drbd.disk", disk="UpToDate")
    assert [len(pending_at(log, at)) for at in (45, 52, 65)] == [1, 1, 0]


def test_a_hanging_stop_is_waited_for_although_the_service_answers():
    stop = {"resource": "web-daemon", "action": "stop", "on": A}
    log = base().good(0, 70, A).add(5, DECISION_SOURCE, A, "operation.begin", **stop)
    log.add(45, DECISION_SOURCE, A, "operation.end", **stop, result="Timed Out")
    assert [len(pending_at(log, at)) for at in (4, 40, 46, 65)] == [0, 1, 1, 0]


def test_a_run_has_not_settled_between_or_during_the_operations_of_a_failover():
    log = base().good(0, 70, A)
    log.add(5, DECISION_SOURCE, A, "operation.end", resource="web-vip", action="stop", on=A, result="ok", rc=0)
    start = {"resource": "web-filesystem", "action": "start", "on": B}
    log.add(6, DECISION_SOURCE, B, "operation.begin", **start)
    log.add(12, DECISION_SOURCE, B, "operation.end", **start, result="ok", rc=0)
    assert [len(pending_at(log, at)) for at in (4, 5.5, 10, 13, 14)] == [0, 1, 1, 1, 0]


def test_packet_loss_is_watched_although_nothing_has_happened_yet():
    log = add_fault(base().good(0, 70, A), 5, "packet-drop", lossy_links=APART)
    assert [len(pending_at(log, at)) for at in (9, 19, 30)] == [1, 1, 0]


def test_the_loss_of_a_real_server_gets_time_to_show():
    log = add_fault(Log(load_topology("lvs-keepalived")).ready(1), 5, "power-off", "www1", lost=["www1"])
    assert [len(pending_at(log, at)) for at in (6, 7)] == [1, 0]


def test_a_failback_may_follow_a_cleanup():
    log = failed_over_and_healed().quorum(22, A, True, A, B).add(50, "scenario", None, "cleanup")
    assert [len(pending_at(log, at)) for at in (45, 51, 65)] == [0, 1, 0]


def test_a_failback_may_follow_a_command():
    log = add_fault(failed_over_and_healed().quorum(22, A, True, A, B), 50, COMMAND, A, healed=50.5)
    assert "a possible failback of web" in dict(pending_at(log, 52))


def test_nothing_is_left_to_wait_for_when_the_service_is_back():
    log = failed_over_and_healed().quorum(22, A, True, A, B)
    log.listen(23, B, False).vip(23, B, False).mount(23, B, False).mount(23.1, A).vip(23.1, A).listen(23.1, A)
    assert not any("failback" in what for what, _ in pending_at(log, 24))


def test_the_time_for_a_failback_follows_the_settings():
    def placement_s(name: str, changes: dict) -> float:
        topology = load_with_overrides(name, (), changes, "the test")
        return topology.stack.placement_s(topology, next(iter(topology.services)))

    assert placement_s("haproxy-keepalived", {"stack": {"preempt_delay": "15s"}}) > 15
    assert placement_s("ledger-drbd", {"storage": {"drbd": [{"name": "r0", "monitor": "31s"}]}}) == 31
    assert placement_s("pgsql-patroni", {}) == 0


def test_a_failback_may_follow_the_cleanup_of_a_failure():
    """Until then, or until its failure-timeout, only the failure keeps a service without stickiness off its node."""
    log = failed_over_and_healed().quorum(22, A, True, A, B)
    log.add(50, "scenario", None, "recovery", cleaned=["web-nginx monitor on rs-01: not running"])
    assert [[what for what, _ in pending_at(log, at)] for at in (49, 51, 65)] == [
        [],
        ["a possible failback of web"],
        [],
    ]


def test_a_rebooted_member_gets_time_to_return_without_a_healing():
    log = failed_over_and_healed()
    log.events = [event for event in log.events if event.source != "fault"]
    log.fault(5, "reboot", A, impact=Impact(left=frozenset({A})), ending={"gone_with": [A]})
    log.add(19.9, "fault", None, "fault.confirmed", id=1).quorum(40, A, True, A, B).quorum(40, B, True, A, B)
    assert [what for at in (35, 41) for what, _ in pending_at(log, at)] == [
        "the return of rs-01",
        "a possible failback of web",
    ]


@pytest.mark.parametrize(
    ("down_s", "period_s", "until_s", "now_s", "is_pending"),
    [
        (0.1, 1, 20, 20, True),
        (0.4, 3, 19, 19, True),
        (0.4, 3, 19, 25, False),  # it has stopped
        (0.02, 2, 20, 20, False),  # too few to use up a budget
        (3, 4, 70, 70, False),  # the budget is used up
        (3, 4, 14, 14, False),  # one outage is no series
    ],
)
def test_a_service_that_keeps_failing_has_not_settled(down_s, period_s, until_s, now_s, is_pending):
    log = base().good(0, 10, A).good(until_s, now_s, A)
    for start_s in range(10, until_s, period_s):
        log.bad(start_s, start_s + down_s, took=0.004).good(start_s + down_s, start_s + period_s, A)
    assert ("web, which keeps failing requests" in dict(pending_at(log, now_s))) is is_pending


def test_a_relapse_that_does_not_end_is_an_ordinary_outage():
    log = base().good(0, 10, A).bad(10, 11, took=0.004).good(11, 12, A).bad(12, 18, took=0.004)
    assert list(dict(pending_at(log, 18))) == ["web, which does not answer"]
