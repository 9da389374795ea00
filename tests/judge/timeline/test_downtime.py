"""Tests of a service that keeps failing a share of its requests."""

from __future__ import annotations

import pytest

from fenceline.impacts.common_impacts import services_slowed
from fenceline.judge.timeline.downtime import downtime
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.incidents import incidents
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import SAN, A, B, Log, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("case", "until", "share", "impact", "verdict"),
    [
        ("a real server is dead, and still gets clients", 40, 2, Impact(lost=frozenset({"real"})), FAIL),
        ("the dead server is detected in time", 13, 2, Impact(lost=frozenset({"real"})), PASS),
        ("one in a hundred fails", 40, 100, Impact(lost=frozenset({"real"})), PASS),
        ("the service's network loses packets", 40, 2, services_slowed(["web"], 0.3), UNKNOWN),
        ("even a small delay leaves a doubt", 40, 2, services_slowed(["web"], 0.005), UNKNOWN),
        ("only the standby's link does", 40, 2, services_slowed(["web"], 0.3, B), FAIL),
        ("a fault slows the cluster", 40, 2, Impact(slower_s=0.3), FAIL),
        ("the service stays on an overloaded node", 40, 2, Impact(victims=frozenset({A})), FAIL),
    ],
)
def test_a_persistent_share_of_failures_violates_liveness(case, until, share, impact, verdict):
    log = Log().baseline().ready(1).fault(5, "a fault", A, impact=impact)
    for step in range(1200):
        sent = 1 + step / 20
        is_good = not 5 < sent < until or step % share
        log.request(sent, 0.004 if is_good else 0.5, bool(is_good), A if is_good else None)
    result = log.end(61).check("failover budget")
    assert log.verdicts() == (PASS if verdict is PASS else FAIL, verdict)
    assert verdict is PASS or "in total" in result.reason


@pytest.mark.parametrize(
    ("delay_s", "fails_after_s", "verdict"), [(0.005, 1, FAIL), (2, 1, UNKNOWN), (2, 0.004, UNKNOWN)]
)
def test_a_delay_does_not_excuse_repeated_stalls(delay_s, fails_after_s, verdict):
    log = Log().baseline().ready(1).fault(5, "a fault", A, impact=services_slowed(["web"], delay_s))
    for step in range(1200):
        is_good = not 100 < step < 800 or step % 80 < 2
        log.request(1 + step / 20, 0.004 if is_good else fails_after_s, is_good, A if is_good else None)
    assert log.end(61).verdicts() == (FAIL, verdict)


def stalled_writes(
    delay_s=20, node=A, healed=None, since_s=10, took_s=2, disk_until_s=100, reads_until_s=100, other_s=None
) -> Log:
    """Return a log in which a disk is slow from 10 s on, and no write succeeds from ``since_s`` on."""
    log = Log().baseline().ready(1).good(1, reads_until_s, A, interval_s=0.1).bad(reads_until_s, 100, interval_s=0.1)
    log.fault(10, "a delay", node, healed=healed, impact=services_slowed(["web"], delay_s, node))
    if other_s:
        log.fault(other_s, "another fault", A, id=2, impact=Impact(disturbed=frozenset({"web"})))
    for number in range(10, since_s * 10):
        log.append(number / 10, number, A)
    for second in range(since_s, 100, 2):
        log.append(second, second * 10, A, ok=False, took=took_s)
    for second in range(1, 100):
        log.write(second, A, lun="www" if second < disk_until_s else "sbd")
    return log.end(100)


@pytest.mark.parametrize(
    ("case", "changes", "verdict"),
    [
        ("the disk keeps working", {}, UNKNOWN),
        ("a queue builds up first", {"since_s": 30}, UNKNOWN),
        ("another fault comes during the stall", {"other_s": 20}, FAIL),
        ("an earlier fault is still active", {"other_s": 3}, FAIL),
        ("the disk is not observed", {"disk_until_s": 0}, UNKNOWN),
        ("nor does the stall begin with the delay", {"disk_until_s": 0, "since_s": 30}, UNKNOWN),
        ("the disk falls idle", {"disk_until_s": 15}, UNKNOWN),
        ("even if it is very slow", {"disk_until_s": 15, "delay_s": 45}, UNKNOWN),
        ("the writes are refused", {"took_s": 0.01, "delay_s": 45}, UNKNOWN),
        ("the delay is too small", {"delay_s": 0.9}, FAIL),
        ("the delay is on the standby", {"node": B}, FAIL),
        ("the stall is older than the delay", {"since_s": 4}, FAIL),
        ("the stall outlasts the delay", {"healed": 50}, FAIL),
        ("another fault starts the stall", {"other_s": 30, "since_s": 30}, FAIL),
        ("both faults come together", {"other_s": 9.9}, FAIL),
        ("another fault stops the reads too", {"other_s": 30, "reads_until_s": 30}, FAIL),
    ],
)
def test_a_slow_disk_leaves_a_stall_undecided_only_in_a_generated_schedule(case, changes, verdict):
    assert stalled_writes(**changes).verdicts() == (FAIL, verdict)


@pytest.mark.parametrize(("until", "verdict"), [(8, PASS), (13, FAIL)])
def test_without_a_fault_the_share_of_failures_counts_as_downtime(until, verdict):
    log = Log().baseline().ready(1)
    for step in range(400):
        sent = 1 + step / 20
        is_good = not 5 < sent < until or step % 2 == 0
        log.request(sent, 0.004, is_good, A if is_good else None)
    result = log.end(21).check("failover budget")
    assert result.verdict is verdict, result.reason
    assert verdict is PASS or "no fault was active" in result.reason


@pytest.mark.parametrize(
    ("case", "has_fault", "fails", "reason"),
    [
        ("once, within the budget", True, lambda sent: 5 < sent < 13, ""),
        ("three times after one fault", True, lambda sent: 5 < sent < 40 and sent % 12 < 8, "in total"),
        ("once, without a fault", False, lambda sent: 5 < sent < 13, "no fault was active"),
        ("every second one", True, lambda sent: 5 < sent < 40 and round(sent * 20) % 2, "17.500 s in total"),
    ],
)
def test_failing_writes_are_judged_like_failing_probes(case, has_fault, fails, reason):
    log = Log().baseline().ready(1).good(1, 45, A, interval_s=0.1)
    if has_fault:
        log.fault(5, "a fault", SAN, impact=Impact(lost=frozenset({"real"})))
    for number in range(880):
        log.append(1 + number / 20, number, A, ok=not fails(1 + number / 20))
    result = log.end(45).check("failover budget")
    assert (result.verdict, reason in result.reason) == (FAIL if reason else PASS, True), result.reason


def test_every_twelfth_of_sparse_probes_failing_is_one_open_degraded_period():
    """As outages of their own, the failures would have an error bound as large as their sum."""
    log = Log(topology().model_copy(update={"probe_interval": 0.1})).baseline().ready(0.5)
    for number in range(1, 600):
        log.request(number / 10, 0.004, number % 12 > 0, A)
    (down,) = downtime(History(log.end(60).events, log.topology), "web", "reply")
    assert down.failed_share == pytest.approx(1 / 12, abs=0.01) and not down.is_over


def flapping_link(until_step: int) -> Log:
    """Return a log in which a link flaps from 6 s on. Every third gap is an outage, and cuts the degraded period."""
    log = Log().baseline().ready(1).fault(5, "a fault", A, impact=Impact(lost=frozenset({"real"})))
    for step in range(1200):
        is_good = not 100 <= step < until_step or step % 10 >= (4 if step // 10 % 3 else 6)
        log.request(1 + step / 20, 0.004, is_good, A if is_good else None)
    return log.end(61)


def test_a_flapping_link_that_certainly_exceeds_the_budget_fails():
    result = flapping_link(720).check("failover budget")
    assert result.verdict is FAIL, result.reason


@pytest.mark.parametrize(("until_step", "verdict"), [(480, PASS), (520, UNKNOWN)])
def test_a_flapping_link_within_the_budget_does_not_fail(until_step, verdict):
    """The second one fails requests for 9.8 s of a budget of 10 s, but each outage is measured too long."""
    result = flapping_link(until_step).check("failover budget")
    assert result.verdict is verdict, result.reason


@pytest.mark.parametrize("until_step", [130, 400, 1000])
def test_the_error_bound_of_a_flapping_link_covers_its_true_downtime(until_step):
    log = flapping_link(until_step)
    (incident,) = incidents(History(log.events, log.topology), "web")
    true_s = (until_step - 100) / 30 * (6 + 4 + 4) / 20
    assert abs(incident.seconds - true_s) <= incident.plus_minus
