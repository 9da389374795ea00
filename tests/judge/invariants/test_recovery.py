"""Tests of the invariant "recovery" and of the redundancy figures."""

from __future__ import annotations

from dataclasses import replace

import pytest

from fenceline.judge import History, judge
from fenceline.judge.timeline.redundancy import redundancy
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.corpus import runs
from tests.judge.invariants.recovery_helpers import base
from tests.judge.logs import A, B, Log, as_generated, green, ns, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


def closed(log: Log | None = None, problems: list[str] | None = None, **data) -> Log:
    """Return ``log`` (by default the passing run), healed at 21 s and checked until 22 s."""
    log = log or green()
    log.add(21, "scenario", None, "healing", faults=[])
    return log.add(
        22,
        "scenario",
        None,
        "recovery",
        **{"seconds": 1.0, "within": 240.0, "problems": problems or [], "switched_on": [], "cleaned": []} | data,
    )


def test_a_recovered_cluster_passes():
    result = closed().check("recovery")
    assert (result.verdict, result.reason) == (PASS, "the cluster recovered in time after the faults were healed")


def test_remaining_problems_are_a_violation_and_are_named():
    judgement = judge(
        closed(problems=["rs-01 is not online", "r0 on rs-02 is StandAlone"], seconds=240.1).events, topology()
    )
    assert judgement.verdict is FAIL
    assert judgement.reason == (
        "recovery: not recovered 240.1 s after the faults were healed, 240 s are allowed: "
        "rs-01 is not online; r0 on rs-02 is StandAlone"
    )


def test_a_fencing_for_an_old_fault_after_the_recovery():
    """The heartbeat link was back before the fence request was sent, and the request was not cancelled."""
    log = closed(green())
    log.events = [event for event in log.events if event.kind != "scenario.end"]
    result = log.bmc(23, A).off(23.1, A).end(25).check("recovery")
    assert result.verdict is FAIL and f"lost {A} at 23.100 s, with no fault left" in result.reason


def test_the_reason_lists_manual_actions():
    result = closed(switched_on=[A], cleaned=["web-nginx_monitor_0 on rs-01: error"]).check("recovery")
    assert result.verdict is PASS
    assert result.reason.endswith(
        "rs-01 was left off and switched on by hand; failures were cleaned up: web-nginx_monitor_0 on rs-01: error"
    )


def test_a_failed_heal_leaves_recovery_undecided_and_hides_no_violation():
    def unhealed(log: Log) -> Log:
        log.fault(20.5, "standby", B, id=7).add(21, "scenario", None, "healing", faults=["standby"])
        return log.add(21.5, "fault", None, "fault.unhealed", id=7, reason="rs-02 does not answer")

    result = unhealed(green()).check("recovery")
    assert result.verdict is UNKNOWN
    assert "the fault standby on rs-02 could not be healed: rs-02 does not answer" in result.reason
    assert judge(unhealed(green()).events, topology()).verdict is UNKNOWN
    # a safety violation or a failed step still decides the verdict
    assert judge(unhealed(green().mount(16, A)).events, topology()).reason.startswith("single mount")
    failed = green().add(20.4, "scenario", None, "step", text="x", status="failed", error="y")
    assert judge(unhealed(failed).events, topology()).verdict is FAIL


def test_a_heal_that_succeeds_on_retry_does_not_leave_recovery_undecided():
    log = green().fault(20.5, "standby", B, id=7, healed=21.2)
    log.add(21, "fault", None, "fault.unhealed", id=7, reason="x")
    assert closed(log).check("recovery").verdict is PASS


def test_a_log_that_ends_during_recovery_leaves_it_undecided():
    result = green().add(21, "scenario", None, "healing", faults=[]).check("recovery")
    assert result.verdict is UNKNOWN and "does not say" in result.reason


@pytest.mark.parametrize(
    ("log", "why"),
    [
        (green(), "the run ended without a final check of recovery"),
        (
            green().add(22, "scenario", None, "recovery", skipped="the run was FAIL before (steps)"),
            "the run was FAIL before",
        ),
    ],
)
def test_the_reason_says_why_the_check_was_skipped(log, why):
    result = log.check("recovery")
    assert result.verdict is Verdict.NOT_APPLICABLE and result.reason.startswith(why)


def test_an_expected_violation():
    assert judge(closed(problems=["x"]).expect_break("recovery").events, topology()).verdict is PASS
    assert judge(closed().expect_break("recovery").events, topology()).verdict is FAIL
    # it exempts nothing else
    assert judge(closed(green().mount(16, A), ["x"]).expect_break("recovery").events, topology()).verdict is FAIL


@pytest.mark.parametrize(("first_failure_s", "is_healing"), [(20.05, True), (19.95, False)])
def test_the_first_failed_request_decides_whether_the_healing_caused_an_outage(first_failure_s, is_healing):
    log = Log(topology()).baseline().ready(0.5).good(0, 19.9, A).add(20, "scenario", None, "healing", faults=[])
    log.bad(first_failure_s, 24, took=0.001).good(24, 45, A).end(45)
    assert [outage.healing for outage in judge(log.events, topology()).incidents] == [is_healing]


def test_an_outage_during_healing_has_a_budget_but_is_not_a_failover():
    def log(until: float, budget: float = 10.0) -> Log:
        log = Log(topology(budget=budget)).baseline().ready(0.5).good(0, 22, A)
        log.add(20, "scenario", None, "healing", faults=[])
        return log.bad(22, until, took=0.001).good(until, 45, A).end(45)

    judgement = judge(log(24).events, topology())
    (outage,) = judgement.incidents
    assert outage.healing and judgement.failovers == ()
    assert outage.seconds == pytest.approx(2, abs=0.1)
    late = judge(log(40).events, topology())
    assert {result.check: result.verdict for result in late.results}["failover budget"] is FAIL


# --- until redundancy is back ---------------------------------------------------------------------------------------


def redundancy_of(log: Log) -> dict | None:
    return redundancy(History(log.events, log.topology))


def test_redundancy_that_was_never_lost():
    assert redundancy_of(base().good(0, 20, A).end(20)) is None
    assert redundancy_of(base().fault(5, "service-kill", A, service="web").end(20)) is None


def checked(log: Log, at_s: float, *problems: str) -> Log:
    return log.add(at_s, "stack", None, "health", asked_ns=ns(at_s - 0.2), problems=list(problems))


def test_redundancy_is_lost_from_the_fault_until_a_health_check_passes():
    figures = redundancy_of(checked(checked(green(), 18, "no synchronous standby"), 19))
    expected = {"lost_s": 5.02, "restored_s": 19, "seconds": 13.98, "plus_minus": 1.22, "after_heal_s": 7}
    assert figures == pytest.approx(expected)


def test_the_time_in_which_nobody_checked_is_part_of_the_error():
    assert redundancy_of(checked(green(), 19))["plus_minus"] == pytest.approx(4.02)
    log = checked(green().fault(16, "service-kill", B, id=2, service="web"), 18, "web is Stopped")
    assert redundancy_of(checked(log, 19))["plus_minus"] == pytest.approx(4.02)


def test_recovery_names_the_services_that_never_could_fail_over():
    log = green().add(19, "stack", None, "health", asked_ns=ns(19), problems=[], pinned=["web"])
    assert "did not show that web could fail over" in closed(log).check("recovery").reason


@pytest.mark.parametrize(("doubt", "verdict"), [("the tool failed", Verdict.UNKNOWN), ("", Verdict.PASS)])
def test_recovery_is_undecided_until_the_stack_shows_that_services_can_fail_over(doubt, verdict):
    log = green().add(18, "stack", None, "health", problems=[], failover_doubt="the tool failed")
    log.add(19, "stack", None, "health", problems=[], failover_doubt=doubt)
    assert closed(log).check("recovery").verdict is verdict


def test_full_membership_alone_does_not_restore_redundancy():
    assert redundancy_of(green())["restored_s"] is None
    figures = redundancy_of(checked(green(), 18, "web can no longer fail over"))
    assert (figures["restored_s"], figures["seconds"]) == (None, pytest.approx(12.78))


def test_a_cluster_that_was_never_ready_has_no_redundancy_figures():
    log = green()
    log.events = [event for event in log.events if event.kind != "ready"]
    assert redundancy_of(log) is None


def test_a_log_that_ends_before_redundancy_is_restored():
    figures = redundancy_of(base().off(5, A, "power_off").quorum(6, B, True, B).end(20))
    assert figures["restored_s"] is None and figures["seconds"] == 15 and figures["after_heal_s"] is None


def test_a_node_is_down_until_it_is_a_member():
    log = base().off(5, A, "power_off").quorum(6, B, True, B).power(8, A, "on").quorum(9, B, True, A, B)
    assert redundancy_of(log.quorum(12, A, True, A, B).end(20))["seconds"] == 7


def test_paused_and_standby_nodes_provide_no_redundancy():
    assert redundancy_of(base().power(5, A, "paused").power(7, A, "resumed").end(20))["seconds"] == 2
    assert redundancy_of(base().fault(5, "standby", A, healed=9).end(20))["seconds"] == pytest.approx(4, abs=0.1)


def test_a_lagging_replica_provides_no_redundancy():
    topology = load_topology("ledger-drbd")
    first, second = topology.cluster_nodes
    log = Log(topology).add(0, "scenario", None, "ready", service="ledger")
    for node, t in ((first, 5.0), (second, 5.1)):
        log.add(t, "guest", node, "drbd.connection", resource="r0", connection="Connecting", peer_role="Unknown")
        log.add(t + 4, "guest", node, "drbd.connection", resource="r0", connection="Connected", peer_role="Primary")
    log.add(8, "guest", second, "drbd.disk", resource="r0", disk="Inconsistent", peer_disk="UpToDate", replication="x")
    log.add(14, "guest", second, "drbd.disk", resource="r0", disk="UpToDate", peer_disk="UpToDate", replication="x")
    assert redundancy_of(log.end(20))["seconds"] == 9


def test_redundancy_of_directors_needs_no_membership():
    topology = load_topology("lvs-keepalived")
    first, second = topology.cluster_nodes
    log = Log(topology).add(0, "scenario", None, "ready", service="web").quorum(1, first, True, first)
    assert redundancy_of(log.end(20)) is None
    log.off(5, first, "power_off").power(6, first, "on").quorum(11, first, True, first)
    assert redundancy_of(log)["seconds"] == 6


def test_the_longest_loss_of_redundancy_counts():
    log = base().power(5, A, "paused").power(7, A, "resumed").power(10, B, "paused").power(15, B, "resumed").end(20)
    assert redundancy_of(log)["lost_s"] == 10


@pytest.mark.parametrize(
    ("since", "verdict"),
    [
        (lambda log: log, UNKNOWN),
        (
            lambda log: log.add(
                21.5, "storage", B, "scsi.key", lun="www", registered=True, writes=True, preempted=False
            ),
            PASS,
        ),
        (lambda log: log.off(20.2, B, "reset").power(20.5, B, "on"), PASS),
    ],
)
def test_a_node_locked_out_of_its_disk_provides_no_redundancy(since, verdict):
    log = green().add(20, "storage", B, "scsi.key", lun="www", registered=False, writes=False, preempted=True)
    assert closed(since(log)).check("recovery").verdict is verdict


def test_the_kind_of_a_failed_recovery_says_what_the_status_shows():
    log = closed(problems=["x"])
    assert log.check("recovery").problems[0].kind == "not-recovered+no-status"
    status = {"quorate": False, "coordinator": "rs-01", "members": [], "resources": [], "failures": []}
    log.events += [replace(event, kind="state", data=status) for event in log.events if event.kind == "recovery"]
    assert log.check("recovery").problems[0].kind == "not-recovered+no-quorum+node-offline"


# --- real runs ------------------------------------------------------------------------------------------------------


def judged(pattern: str):
    (archive,) = runs.RUNS.glob(f"*/{pattern}*")
    return judge(*runs.load(archive))


def test_a_fencing_constraint_that_stays_is_no_recovery():
    judgement = judged("ledger-drbd-drbd-s-fencing-constraint-stays")
    assert judgement.verdict is FAIL and "ledger can no longer fail over" in judgement.reason
    assert judgement.figures["redundancy"]["restored_s"] is None


def test_a_replica_is_missing_from_its_power_cut_until_it_replicates():
    # The power is cut in the nanosecond of the ready event. The replica is a member after 37 s.
    figures = judged("pgsql-patroni-commits-hang-*-f0cbe5").figures["redundancy"]
    assert (figures["seconds"], figures["plus_minus"]) == pytest.approx((58.6, 1.5), abs=0.05)


@pytest.mark.parametrize(
    ("run", "seconds", "read_s"),
    [
        ("orders-cpu-overload", 13.5, 13.5),
        ("pgsql-patroni-commits-hang-*-d5d52b", 21.4, 0),
        ("ledger-drbd-writes-stall", 10.7, 0),
    ],
)
def test_downtime_that_good_replies_could_hide_on_real_guests(run, seconds, read_s):
    judgement = judged(run)
    (incident,) = judgement.failovers
    assert judgement.verdict is FAIL
    assert (incident.seconds, incident.read_s) == pytest.approx((seconds, read_s), abs=0.1)


@pytest.mark.parametrize("run", ["pm-03-stalls-1ms", "red-21-lag-excuses-timeout"])
def test_a_second_fault_that_cost_nothing_excuses_nothing(run):
    judgement = judged(run)
    assert judgement.verdict is FAIL and "budget" in judgement.reason


@pytest.mark.parametrize(
    ("run", "seconds"),
    [
        ("gfs2-iscsi-*-bd7f73", 50.0),
        ("gfs2-drbd-a-late-replication-link", 91.4),
        ("ledger-drbd-a-very-late-replica", 72.6),
        ("led-12-slow-disk", 86.4),
    ],
)
def test_writes_that_time_out_on_a_slow_path_are_undecided_only_in_a_generated_schedule(run, seconds):
    events, cluster = runs.load(next(runs.RUNS.glob(f"*/{run}*")))
    judgement = judge(as_generated(events), cluster)
    assert judged(run).verdict is (UNKNOWN if History(events, cluster).has("chaos") else FAIL)
    assert {result.check: result.verdict for result in judgement.results}["failover budget"] is UNKNOWN
    assert (judgement.verdict, judgement.failovers[-1].seconds) == (UNKNOWN, pytest.approx(seconds, abs=0.1))


def test_a_bond_that_keeps_its_failed_leg_fails():
    judgement = judged("web-bond-a-bond-without-link-monitoring")
    assert judgement.verdict is FAIL and judgement.failovers[0].seconds == pytest.approx(14.8, abs=0.2)


def test_healing_a_panic_after_the_node_was_fenced_costs_no_second_fencing():
    assert judged("ledger-drbd-chaos-power-a64bac").verdict is PASS


def test_watchdog_fencing_of_a_node_that_has_rebooted_and_delays_its_start():
    # rs-02 is off from 30 s to 35 s, is declared fenced at 50 s, and starts Pacemaker only at 56 s.
    assert judged("web-bond-boot").verdict is PASS


def test_a_patroni_primary_may_restore_its_address_before_etcd_is_back():
    judgement = judged("pgsql-patroni-chaos-by-hand-*fb553c")
    assert judgement.verdict is PASS and judgement.failovers[0].seconds == pytest.approx(17.7, abs=0.05)


def test_a_restored_address_needs_no_exact_time_for_the_return_of_etcd():
    events, patroni = runs.load(next(runs.RUNS.glob("cases/pgsql-patroni-chaos-by-hand-*fb553c*")))
    polled = [replace(event, late_ns=ns(2.02)) if event.kind == "quorum" else event for event in events]
    assert judge(polled, patroni).verdict is PASS


def test_a_switchover_that_a_healthy_cluster_refuses_fails():
    judgement = judged("red-24-switchover-refused")
    assert judgement.verdict is FAIL and "NOGOODSLAVE" in judgement.reason


def test_a_controller_that_blocks_on_a_dead_remote_node_fails():
    judgement = judged("web-remote-remote")
    assert judgement.verdict is FAIL and judgement.failovers[0].seconds == pytest.approx(103.55, abs=0.05)


def test_sentinels_may_fail_over_when_most_of_them_cannot_reach_the_primary():
    violated = [result.check for result in judged("red-08-redis-rpo").results if not result.found_nothing]
    assert violated == ["failover budget"]  # the scenario does not expect its outage


@pytest.mark.parametrize(
    ("run", "seconds"),
    [
        ("redis-sentinel-lag120", 83.1),  # a member timeout that outlasts the fault
        ("web-iscsi-token", 50.2),  # a fencing delay while the peer is in standby
        ("web-remote-fencing-delay", 55.8),
        ("web-iscsi-slowlink2", 37.3),  # refused connections while the storage is slow
    ],
)
def test_a_fault_does_not_excuse_what_a_setting_cost_meanwhile(run, seconds):
    judgement = judged(run)
    assert (judgement.verdict, judgement.failovers[0].seconds) == (FAIL, pytest.approx(seconds, abs=0.1))


def test_a_fencing_after_the_simulation_stalled_a_guest_is_undecided():
    assert judged("pgsql-paf-with-a-node-health-check-*-06d5e8").verdict is UNKNOWN


def test_a_peer_that_left_before_pacemaker_saw_it_may_be_fenced():
    """node1 boots, and is in a membership with node2 for the last 0.2 s of node2's clean shutdown."""
    results = judged("startup-fencing-after-a-brief-membership").results
    assert {result.check: result.verdict for result in results}["fenced only for cause"] is not FAIL


def test_a_service_may_fail_back_during_an_interrupted_start_and_leave_again():
    results = judged("failback-during-an-interrupted-start").results
    assert {result.check: result.verdict for result in results}["moved only for cause"] is not FAIL


@pytest.mark.parametrize(("links", "verdict"), [([["heartbeat", "node1", "node3"]], PASS), ([], FAIL)])
def test_only_a_member_on_a_lossy_link_may_lose_quorum_and_stop_its_service(links, verdict):
    events, services = runs.load(next(runs.RUNS.glob("cases/services-3-chaos-network-*")))
    cost = {"lossy_links": links}
    events = [
        replace(event, data=event.data | {"impact": cost}) if event.data.get("fault") == "link-loss" else event
        for event in events
    ]
    assert {result.check: result.verdict for result in judge(events, services).results}[
        "moved only for cause"
    ] is verdict


@pytest.mark.integration
def test_the_wait_before_a_second_move_is_not_the_time_to_move_the_address():
    # The guest arrives on a congested host at 99 s. The cluster decides to move it again only at 130 s.
    outage = judged("kvm-machines-chaos-everything-8ac463").failovers[0].outages[-1]
    assert sum(phase.seconds for phase in outage.phases if phase.name == "vip") < 1
    assert [round(phase.seconds) for phase in outage.phases if phase.name == "detect"] == [0, 37]
    assert sum(phase.seconds for phase in outage.phases) == pytest.approx(outage.seconds)


@pytest.mark.parametrize(("run", "expected_s"), [("web-remote-fencing-delay", (6, 41)), ("web-remote-remote", (97, 0))])
def test_a_lost_remote_node_is_detected_when_the_cluster_gives_up_its_connection(run, expected_s):
    # In the first run, a fence device starts meanwhile. In the second, the cluster tries to reconnect for a minute.
    seconds = {phase.name: round(phase.seconds) for phase in judged(run).failovers[0].phases}
    assert (seconds["detect"], seconds["fence"]) == expected_s


def test_the_return_of_the_address_to_the_true_primary_is_no_failback():
    results = judged("redis-sentinel-chaos-power-53d1d9").results
    assert {result.check: result.verdict for result in results}["moved only for cause"] is not FAIL


def test_a_broken_level_that_only_the_fencer_knows_is_no_recovery():
    assert judged("web-remote-level2").verdict is UNKNOWN


@pytest.mark.parametrize(("target", "verdict"), [(A, PASS), (B, UNKNOWN)])
def test_a_fencing_of_its_target_proves_a_level_that_only_the_fencer_knows(target, verdict):
    log = green().add(1, "scenario", B, "command", command=f"stonith_admin -r {target} -i 1 -v pdu", status=0)
    log.add(20, "guest", B, "fenced", target=A)
    assert closed(log).check("recovery").verdict is verdict


def test_a_failback_is_one_even_if_its_target_hangs_during_the_stop():
    assert judged("kvm-ocfs2-chaos-power-ca6bb7").verdict is Verdict.PASS


def _verdict_with(run: str, check: str, change) -> Verdict:
    events, cluster = runs.load(next(runs.RUNS.glob(f"*/{run}*")))
    results = judge([changed for event in events if (changed := change(event, events[0].t_ns))], cluster).results
    return next(result.verdict for result in results if result.check == check)


def test_a_burst_on_another_node_does_not_excuse_a_fencing():
    def change(event, start_ns):
        return replace(event, node="db-02") if event.kind == "burst" else event

    assert _verdict_with("pgsql-paf-with-a-node-health-check-*-06d5e8", "fenced only for cause", change) is FAIL


def test_a_peer_that_left_cleanly_after_some_seconds_may_not_be_fenced():
    def change(event, start_ns):
        is_joining = event.kind == "quorum" and event.node == "node1" and 62 < (event.t_ns - start_ns) / 1e9 < 63.6
        return replace(event, data={"quorate": True, "members": ["node1", "node2"]}) if is_joining else event

    assert _verdict_with("startup-fencing-after-a-brief-membership", "fenced only for cause", change) is FAIL


def test_a_service_may_not_leave_a_node_again_after_the_injection():
    def change(event, start_ns):
        return replace(event, t_ns=start_ns + 4 * 10**9) if event.kind == "fault.injected" else event

    assert _verdict_with("failback-during-an-interrupted-start", "moved only for cause", change) is FAIL


def test_a_node_that_resumed_beside_its_successor_still_violates_safety():
    assert _verdict_with("redis-sentinel-chaos-power-53d1d9", "single VIP owner", lambda event, _: event) is FAIL
