"""Tests of the DRBD invariants: primaries, split brain, and the loss that each protocol allows."""

from __future__ import annotations

import pytest

from fenceline.judge import History
from fenceline.judge.timeline.records import lost_records
from fenceline.model.verdict import Verdict
from fenceline.storage.drbd.watch import DrbdState
from tests.judge.logs import Log, ns
from tests.storage.drbd.judging_helpers import FIRST, SECOND, drbd


def log(**changes) -> Log:
    run_log = Log(drbd(**changes))
    for node in (FIRST, SECOND):
        run_log.power(0, node, "on", baseline=True)
    return run_log


def role(run_log: Log, t: float, node: str, what: str, late: float = 0.02) -> Log:
    return run_log.add(t, "guest", node, "drbd.role", late, resource="r0", role=what)


def appended(run_log: Log, t: float, number: int, node: str = FIRST) -> Log:
    return run_log.add(
        t,
        "client",
        node,
        "append",
        service="ledger",
        id=number,
        ok=True,
        sent_ns=ns(t - 0.01),
        error=None,
        sender=node,
    )


def read(run_log: Log, t: float, *numbers: int, node: str = FIRST) -> Log:
    return run_log.add(
        t,
        "client",
        SECOND,
        "ledger.read",
        service="ledger",
        sent_ns=ns(t - 0.01),
        records=[[number, node, number] for number in numbers],
        sender=SECOND,
    )


def disk(run_log: Log, t: float, state: str, replication: str = "Off") -> Log:
    return run_log.add(
        t,
        "guest",
        SECOND,
        "drbd.disk",
        0.02,
        resource="r0",
        disk=state,
        replication=replication,
        peer_disk="DUnknown" if replication == "Off" else "UpToDate",
    )


@pytest.mark.parametrize(
    ("case", "ready", "build", "verdict"),
    [
        (
            "partly synchronized, and forced to UpToDate",
            1,
            lambda run_log: disk(disk(run_log, 5, "Inconsistent"), 9, "UpToDate"),
            "FAIL",
        ),
        (
            "outdated, and forced to UpToDate",
            1,
            lambda run_log: disk(disk(run_log, 5, "Outdated"), 9, "UpToDate"),
            "FAIL",
        ),
        (
            "synchronized from the peer",
            1,
            lambda run_log: disk(
                disk(disk(run_log, 5, "Inconsistent"), 6, "Inconsistent", "SyncTarget"), 9, "UpToDate", "SyncTarget"
            ),
            "PASS",
        ),
        (
            "the connection is reported after the disk state",
            1,
            lambda run_log: disk(disk(run_log, 5, "Outdated"), 9, "UpToDate").add(
                9.1, "guest", SECOND, "drbd.connection", 0.02, resource="r0", connection="Connected"
            ),
            "PASS",
        ),
        (
            "the peer's state is unknown",
            1,
            lambda run_log: disk(disk(run_log, 5, "Consistent"), 9, "UpToDate"),
            "PASS",
        ),
        (
            "the first of a new cluster",
            12,
            lambda run_log: disk(disk(run_log, 5, "Inconsistent"), 9, "UpToDate"),
            "PASS",
        ),
    ],
)
def test_forcing_a_stale_replica_to_up_to_date_is_a_split_brain(case, ready, build, verdict):
    result = build(log().ready(ready)).end(20).check("no split brain")
    assert result.verdict.name == verdict, result.reason


# -- primaries -----------------------------------------------------------------------------------------------------


def test_consecutive_primaries_pass():
    run_log = role(
        role(role(role(log(), 0.1, FIRST, "Primary"), 0.1, SECOND, "Secondary"), 5, FIRST, "Secondary"),
        6,
        SECOND,
        "Primary",
    )
    result = run_log.end(9).check("single writer")
    assert result.verdict is Verdict.PASS and "r0: node1, node2" in result.reason


def test_a_powered_off_node_is_not_primary():
    run_log = role(log(), 0.1, FIRST, "Primary").off(5, FIRST)
    assert role(run_log, 5.5, SECOND, "Primary").end(9).check("single writer").verdict is Verdict.PASS


def test_two_simultaneous_primaries_fail():
    run_log = role(role(log(), 0.1, FIRST, "Primary"), 6, SECOND, "Primary").end(9)
    result = run_log.check("single writer")
    assert result.verdict is Verdict.FAIL
    assert "r0 was primary on node1 and node2 at once, at 6.000 s" in result.reason


def test_a_paused_primary_is_still_primary():
    run_log = role(log(), 0.1, FIRST, "Primary").power(4, FIRST, "paused")
    assert role(run_log, 6, SECOND, "Primary").end(9).check("single writer").verdict is Verdict.FAIL


def test_an_overlap_within_the_error_bounds_is_unknown():
    run_log = role(
        role(role(log(), 0.1, FIRST, "Primary"), 5, SECOND, "Primary", late=2), 5.05, FIRST, "Secondary", late=2
    )
    assert run_log.end(9).check("single writer").verdict is Verdict.UNKNOWN


def test_dual_primary_allows_two_primaries():
    run_log = role(role(log(dual_primary=True), 0.1, FIRST, "Primary"), 6, SECOND, "Primary").end(9)
    assert run_log.check("single writer").verdict is Verdict.NOT_APPLICABLE


# -- split brain ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("helper", ["initial-split-brain", "split-brain"])
def test_a_split_brain_is_a_violation(helper):
    run_log = log().add(5, "guest", SECOND, "drbd.helper", 0.02, resource="r0", helper=helper).end(9)
    result = run_log.check("no split brain")
    assert result.verdict is Verdict.FAIL and "r0 had diverged when they connected at 5.000 s" in result.reason
    assert "node2" in result.reason


def test_other_helpers_do_not_indicate_a_split_brain():
    run_log = log().add(5, "guest", SECOND, "drbd.helper", 0.02, resource="r0", helper="fence-peer").end(9)
    assert run_log.check("no split brain").verdict is Verdict.PASS


def test_there_is_no_split_brain_without_drbd():
    assert Log().baseline().end(9).check("no split brain").verdict is Verdict.NOT_APPLICABLE


# -- what a protocol may lose --------------------------------------------------------------------------------------


def failed_over(
    protocol: str, kept: int = 7, power: bool = True, cut: float = 5.5, successor: str = SECOND, **changes
) -> Log:
    """Ten records, one each 100 ms from 4.5 s on; node1's power is cut; node2 has the first ``kept``."""
    run_log = log(protocol=protocol, **changes)
    for number in range(1, 11):
        appended(run_log, 4.4 + number / 10, number)
    if power:
        run_log.off(cut, FIRST, "power_off")
    role(run_log.power(8.4, successor, "on"), 8.5, successor, "Primary")
    return read(run_log, 9, *range(1, kept + 1)).end(10)


def result_of(run_log: Log):
    return run_log.check("durability")


def test_protocol_a_may_lose_the_latest_records():
    run_log = failed_over("A")
    result = result_of(run_log)
    assert result.verdict is Verdict.PASS
    assert "3 of 10 acknowledged records were lost (8 to 10); exempt: asynchronous replication" in result.reason
    assert [event.data["id"] for event in lost_records(History(run_log.events, run_log.topology), "ledger")] == [
        8,
        9,
        10,
    ]


def test_protocol_a_between_sites_misses_an_rpo_of_zero():
    run_log = failed_over("A")
    nodes = {name: node.model_copy(update={"site": name}) for name, node in run_log.topology.nodes.items()}
    run_log.topology = run_log.topology.model_copy(update={"nodes": nodes})
    result = result_of(run_log)
    assert result.verdict is Verdict.FAIL and "may lose only its rpo" in result.reason


def test_the_reason_says_that_nothing_was_lost():
    assert "10 acknowledged records are there" in result_of(failed_over("A", kept=10)).reason


def test_protocol_c_must_not_lose_records():
    result = result_of(failed_over("C"))
    assert result.verdict is Verdict.FAIL and "protocol C may lose none" in result.reason


def test_protocol_a_must_not_lose_records_without_a_power_cut():
    result = result_of(failed_over("A", power=False))
    assert result.verdict is Verdict.FAIL and "may lose none while node1 has power" in result.reason


def test_protocol_a_must_not_lose_records_without_a_promotion():
    assert result_of(failed_over("A", successor=FIRST)).verdict is Verdict.FAIL


def test_protocol_a_may_lose_no_more_than_its_timeout():
    # the first lost record is from 5.2 s, more than 2 s + 1 s before the cut
    result = result_of(failed_over("A", cut=8.3))
    assert result.verdict is Verdict.FAIL and "3.1 s before the power of node1 was cut" in result.reason
    assert result_of(failed_over("A", cut=8.1)).verdict is Verdict.PASS


def test_a_gap_in_the_records_of_a_replica_is_a_violation():
    run_log = log(protocol="A")
    for number in range(1, 6):
        appended(run_log, 4 + number / 10, number)
    run_log.off(5, FIRST, "power_off")
    result = result_of(read(run_log, 9, 1, 2, 3, 5).end(10))
    assert result.verdict is Verdict.FAIL and "a replica has no holes" in result.reason


def test_protocol_b_may_lose_records_only_if_both_nodes_fail():
    result = result_of(failed_over("B"))
    assert result.verdict is Verdict.FAIL and "protocol B may lose none while the peer has power" in result.reason
    both = failed_over("B")
    both.off(5.6, SECOND, "power_off")
    assert result_of(both).verdict is Verdict.PASS


def test_the_figures_count_lost_records():
    from fenceline.judge.verdict import judge

    run_log = failed_over("A")
    assert judge(run_log.events, run_log.topology).figures["acknowledged_lost"] == {"ledger": 3}


@pytest.mark.parametrize(
    ("changes", "verdict"),
    [
        (["0 disk:Outdated", "1 disk:UpToDate"], Verdict.PASS),
        (["0 disk:Outdated", "1 disk:UpToDate", "0 disk:UpToDate"], Verdict.FAIL),
        (["0 disk:Diskless", "1 disk:Outdated", "1 disk:UpToDate"], Verdict.FAIL),
    ],
    ids=["another volume attaches", "forced", "forced beside a failed volume"],
)
def test_each_volume_is_judged_for_a_forced_promotion(changes, verdict):
    run_log, watcher = log().ready(1), DrbdState({"r0": None})
    for t, change in enumerate(changes, 5):
        for kind, data in watcher.feed(f"change device name:r0 volume:{change}"):
            run_log.add(t, "guest", SECOND, kind, 0.02, **data)
    assert run_log.end(20).check("no split brain").verdict is verdict
