"""Tests of the DRBD invariants: primaries, split brain, and the loss that each protocol allows."""

from __future__ import annotations

import pytest

from fenceline.judge import build_history
from fenceline.judge.invariants.durability import lost_records
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import Log, ns

ONE, OTHER = "node1", "node2"


def drbd(**changes):
    made = load_topology("ledger-drbd").model_dump(mode="json", exclude_unset=True)
    made["storage"]["drbd"][0] |= changes
    return parse_topology(made, "a test")


def log(**changes) -> Log:
    made = Log(drbd(**changes))
    for node in (ONE, OTHER):
        made.power(0, node, "on", baseline=True)
    return made


def role(made: Log, t: float, node: str, what: str, late: float = 0.02) -> Log:
    return made.add(t, "guest", node, "drbd.role", late, resource="r0", role=what)


def appended(made: Log, t: float, number: int, node: str = ONE) -> Log:
    return made.add(t, "client", node, "append", service="ledger", id=number, ok=True, sent_ns=ns(t - 0.01),
                    error=None, **{"from": node})


def read(made: Log, t: float, *numbers: int, node: str = ONE) -> Log:
    return made.add(t, "client", OTHER, "ledger.read", service="ledger", sent_ns=ns(t - 0.01),
                    records=[[number, node, number] for number in numbers], **{"from": OTHER})


def disk(made: Log, t: float, what: str, replication: str = "Off") -> Log:
    return made.add(t, "guest", OTHER, "drbd.disk", 0.02, resource="r0", disk=what, replication=replication,
                    peer_disk="DUnknown" if replication == "Off" else "UpToDate")


@pytest.mark.parametrize(("what", "ready", "build", "verdict"), [
    ("half filled, and taken for good", 1, lambda made: disk(disk(made, 5, "Inconsistent"), 9, "UpToDate"), "FAIL"),
    ("behind, and taken for good", 1, lambda made: disk(disk(made, 5, "Outdated"), 9, "UpToDate"), "FAIL"),
    ("filled from the other one", 1, lambda made: disk(disk(disk(made, 5, "Inconsistent"), 6, "Inconsistent",
                                                            "SyncTarget"), 9, "UpToDate", "SyncTarget"), "PASS"),
    ("the link is told of after the disk", 1, lambda made: disk(disk(made, 5, "Outdated"), 9, "UpToDate").add(
        9.1, "guest", OTHER, "drbd.connection", 0.02, resource="r0", connection="Connected"), "PASS"),
    ("it does not know of the other one", 1, lambda made: disk(disk(made, 5, "Consistent"), 9, "UpToDate"), "PASS"),
    ("the first of a new cluster", 12, lambda made: disk(disk(made, 5, "Inconsistent"), 9, "UpToDate"), "PASS"),
])
def test_forcing_a_stale_replica_to_up_to_date_is_a_split_brain(what, ready, build, verdict):
    result = build(log().ready(ready)).end(20).check("no split brain")
    assert result.verdict.name == verdict, result.reason


# -- primaries -----------------------------------------------------------------------------------------------------


def test_one_primary_after_the_other():
    made = role(role(role(role(log(), 0.1, ONE, "Primary"), 0.1, OTHER, "Secondary"), 5, ONE, "Secondary"), 6, OTHER,
                "Primary")
    result = made.end(9).check("single writer")
    assert result.verdict is Verdict.PASS and "r0: node1, node2" in result.reason


def test_a_powered_off_node_is_not_primary():
    made = role(log(), 0.1, ONE, "Primary").off(5, ONE)
    assert role(made, 5.5, OTHER, "Primary").end(9).check("single writer").verdict is Verdict.PASS


def test_two_primaries_at_once():
    made = role(role(log(), 0.1, ONE, "Primary"), 6, OTHER, "Primary").end(9)
    result = made.check("single writer")
    assert result.verdict is Verdict.FAIL
    assert "r0 was primary on node1 and node2 at once, at 6.000 s" in result.reason


def test_a_paused_primary_stays_one():
    made = role(log(), 0.1, ONE, "Primary").power(4, ONE, "paused")
    assert role(made, 6, OTHER, "Primary").end(9).check("single writer").verdict is Verdict.FAIL


def test_an_overlap_within_the_error_bounds_is_unknown():
    made = role(role(role(log(), 0.1, ONE, "Primary"), 5, OTHER, "Primary", late=2), 5.05, ONE, "Secondary", late=2)
    assert made.end(9).check("single writer").verdict is Verdict.UNKNOWN


def test_dual_primary_allows_two_primaries():
    made = role(role(log(dual_primary=True), 0.1, ONE, "Primary"), 6, OTHER, "Primary").end(9)
    assert made.check("single writer").verdict is Verdict.PASS


# -- split brain ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("helper", ["initial-split-brain", "split-brain"])
def test_a_split_brain(helper):
    made = log().add(5, "guest", OTHER, "drbd.helper", 0.02, resource="r0", helper=helper).end(9)
    result = made.check("no split brain")
    assert result.verdict is Verdict.FAIL and "r0 had diverged when they connected at 5.000 s" in result.reason
    assert "node2" in result.reason


def test_other_helpers_are_no_split_brain():
    made = log().add(5, "guest", OTHER, "drbd.helper", 0.02, resource="r0", helper="fence-peer").end(9)
    assert made.check("no split brain").verdict is Verdict.PASS


def test_without_drbd_there_is_none():
    assert "not judged" in Log().baseline().end(9).check("no split brain").reason


# -- what a protocol may lose --------------------------------------------------------------------------------------


def failed_over(protocol: str, kept: int = 7, power: bool = True, cut: float = 5.5, **changes) -> Log:
    """Ten records, one each 100 ms from 4.5 s on; node1's power is cut; node2 has the first ``kept``."""
    made = log(protocol=protocol, **changes)
    for number in range(1, 11):
        appended(made, 4.4 + number / 10, number)
    if power:
        made.off(cut, ONE, "power_off")
    return read(made, 9, *range(1, kept + 1)).end(10)


def finding_of(made: Log):
    return made.check("no lost acknowledgement")


def test_protocol_a_may_lose_the_last_ones():
    made = failed_over("A")
    result = finding_of(made)
    assert result.verdict is Verdict.PASS
    assert "3 of 10 acknowledged records were lost (8 to 10), which the topology allows: protocol A" in result.reason
    assert [event.data["id"] for event in lost_records(build_history(made.events, made.topology), "ledger")] == [
        8, 9, 10]


def test_the_reason_says_that_nothing_was_lost():
    assert "10 acknowledged records are there" in finding_of(failed_over("A", kept=10)).reason


def test_protocol_c_may_lose_none():
    result = finding_of(failed_over("C"))
    assert result.verdict is Verdict.FAIL and "protocol C may lose none" in result.reason


def test_protocol_a_may_lose_none_without_a_power_cut():
    result = finding_of(failed_over("A", power=False))
    assert result.verdict is Verdict.FAIL and "may lose none while node1 has power" in result.reason


def test_protocol_a_may_lose_no_more_than_its_timeout():
    # the first lost one is from 5.2 s: more than 2 s + 1 s before the cut
    result = finding_of(failed_over("A", cut=8.3))
    assert result.verdict is Verdict.FAIL and "3.1 s before the power of node1 was cut" in result.reason
    assert finding_of(failed_over("A", cut=8.1)).verdict is Verdict.PASS


def test_a_replica_has_no_holes():
    made = log(protocol="A")
    for number in range(1, 6):
        appended(made, 4 + number / 10, number)
    made.off(5, ONE, "power_off")
    result = finding_of(read(made, 9, 1, 2, 3, 5).end(10))
    assert result.verdict is Verdict.FAIL and "a replica has no holes" in result.reason


def test_protocol_b_may_lose_with_both_nodes_only():
    result = finding_of(failed_over("B"))
    assert result.verdict is Verdict.FAIL and "protocol B may lose none while the peer has power" in result.reason
    both = failed_over("B")
    both.off(5.6, OTHER, "power_off")
    assert finding_of(both).verdict is Verdict.PASS


def test_the_figures_count_what_was_lost():
    from fenceline.judge.verdict import judge
    made = failed_over("A")
    assert judge(made.events, made.topology).figures["acknowledged_lost"] == {"ledger": 3}
