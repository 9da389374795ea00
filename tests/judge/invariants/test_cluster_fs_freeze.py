"""Tests of the invariants for cluster file systems."""

from __future__ import annotations

import pytest

from fenceline.judge import all_incidents
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.membership import cluster_fs_losses
from fenceline.judge.verdict import judge
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.invariants.cluster_fs_freeze_helpers import lost, two_writers
from tests.judge.logs import A, B, Log, farm, green

FREEZE, SAME = "cluster file system freezes", "same on every node"
PASS, FAIL = Verdict.PASS, Verdict.FAIL


def fenced(log: Log) -> Log:
    return log.bmc(15.9, B).append(17, 300, A, to=A).append(17.1, 301, A, to=A).end(30)


def test_a_survivor_that_waits_for_the_fencing_passes():
    result = fenced(lost()).check(FREEZE)
    assert result.verdict is PASS
    assert result.reason == "rs-01 froze for 6.500 s when it lost rs-02"


def test_a_survivor_that_writes_before_the_fencing_fails():
    result = fenced(lost().append(14, 250, A, to=A)).check(FREEZE)
    assert result.verdict is FAIL and result.evidence
    for fragment in (A, B, "acknowledged 1 records of web", "14.000 s", "11.990 s", "before it was fenced"):
        assert fragment in result.reason


def test_records_sent_around_the_loss_are_ignored():
    assert fenced(lost().append(11.9, 250, A, took=2, to=A).append(12.9, 251, A, to=A)).check(FREEZE).verdict is PASS


def test_an_unfenced_node_stays_lost():
    assert lost().end(60).check(FREEZE).reason == "rs-01 froze for good when it lost rs-02"
    result = lost().append(50, 250, A, to=A).end(60).check(FREEZE)
    assert result.verdict is FAIL and "never fenced" in result.reason


@pytest.mark.parametrize("action", ["off", "reset", "cycle", "status"])
def test_a_false_success_of_the_device_is_not_a_fencing(action):
    """The power of rs-02 was never cut, although the device reports success."""
    log = two_writers().bmc(13, B, action).append(17, 250, A, to=A).end(30)
    assert log.check(FREEZE).verdict is FAIL


def test_a_failed_device_request_is_not_a_fencing():
    assert lost().bmc(13, B, ok=False).append(17, 250, A, to=A).end(30).check(FREEZE).verdict is FAIL


def test_a_status_reply_of_off_counts_as_fencing():
    assert lost().bmc(13, B, "status").append(17, 250, A, to=A).end(30).check(FREEZE).verdict is PASS


def test_manual_fencing_counts_only_if_the_node_was_off():
    def after_manual_fencing(log: Log) -> Verdict:
        log.fault(13, "manual-fencing", B, node=B, by=A).append(17, 250, A, to=A).end(30)
        return log.check(FREEZE).verdict

    assert after_manual_fencing(lost()) is PASS
    assert after_manual_fencing(two_writers()) is FAIL
    other = lost().fault(13, "manual-fencing", A, node=A, by=B).append(17, 250, A, to=A).end(30)
    assert other.check(FREEZE).verdict is FAIL


def test_the_impact_names_the_node_that_was_declared_off():
    """The name of the fault does not matter."""
    log = (
        lost()
        .fault(13, "confirmed-by-a-script", impact=Impact(assumed_fenced=frozenset({B})))
        .append(17, 250, A, to=A)
        .end(30)
    )
    assert log.check(FREEZE).verdict is PASS
    silent = lost().fault(13, "confirmed-by-a-script", B, impact=Impact()).append(17, 250, A, to=A).end(30)
    assert silent.check(FREEZE).verdict is FAIL


def test_a_rebooted_node_holds_no_locks():
    assert lost().power(20, B, "on").append(25, 250, A, to=A).end(30).check(FREEZE).verdict is PASS


def test_a_fencing_may_precede_the_membership_change():
    """Only Pacemaker died on rs-02, not Corosync. rs-01 resumes as soon as the lock manager learns of the fencing."""
    log = two_writers().bmc(10.9, B).off(10.95, B).power(11.2, B, "on").append(13.5, 250, A, to=A)
    assert log.quorum(20, B, True, A, B).quorum(20, A, True, A, B).end(30).check(FREEZE).verdict is PASS


def test_an_old_fencing_does_not_count():
    """The node was fenced at 1 s and rejoined. It was not fenced when it was lost at 12 s."""
    log = two_writers().bmc(1, B).off(1.05, B).power(1.2, B, "on").mount(3, B, fstype="gfs2").quorum(3, B, True, A, B)
    result = log.append(17, 250, A, to=A).end(30).check(FREEZE)
    assert result.verdict is FAIL and "never fenced" in result.reason


def test_a_node_that_rejoined_is_no_longer_lost():
    assert two_writers().quorum(20, A, True, A, B).append(25, 250, A, to=A).end(30).check(FREEZE).verdict is PASS


def test_a_node_that_unmounted_has_left_cleanly():
    log = two_writers().mount(11, B, False, fstype="gfs2").append(17, 250, A, to=A).end(30)
    assert log.check(FREEZE).verdict is Verdict.NOT_APPLICABLE
    assert "no writing node lost a peer" in log.check(FREEZE).reason


def test_both_sides_of_a_split_must_freeze():
    log = two_writers().quorum(12, B, True, B).append(14, 250, B, to=B).off(16, B).bmc(15.95, B).end(30)
    result = log.check(FREEZE)
    assert result.verdict is FAIL and "rs-02 acknowledged 1 records" in result.reason


def test_a_leaving_member_does_not_count_its_peers_as_lost():
    log = two_writers().quorum(12.5, B, False).end(30)
    assert {loss.survivor for _, loss in cluster_fs_losses(History(log.events, log.topology))} == {A}


def test_without_a_cluster_file_system_nothing_is_judged():
    assert green().check(FREEZE).verdict is Verdict.NOT_APPLICABLE
    assert green().check(SAME).verdict is Verdict.NOT_APPLICABLE


def test_identical_reads_on_every_node_pass():
    log = two_writers().end(30)
    log.read_back(20, [1, A, 1], [2, B, 1], node=A).read_back(21, [1, A, 1], [2, B, 1], [3, A, 2], node=B)
    result = log.check(SAME)
    assert result.verdict is PASS and "read 2 times through rs-01, rs-02" in result.reason


@pytest.mark.parametrize(
    "other", [[[1, A, 1]], [[2, B, 1], [1, A, 1]], [[1, A, 1], [None, "\x00", None], [2, B, 1]], []]
)
def test_differing_reads_are_a_violation(other):
    log = two_writers().end(30)
    log.read_back(20, [1, A, 1], [2, B, 1], node=A).read_back(21, *other, node=B)
    result = log.check(SAME)
    assert result.verdict is FAIL and "differs" in result.reason and A in result.reason and B in result.reason
    assert all(isinstance(event["data"]["records"], int) for event in result.evidence)


def test_a_missing_freeze_decides_the_verdict():
    log = fenced(lost().append(14, 250, A, to=A))
    assert judge(log.events, log.topology).verdict is FAIL


def test_single_node_invariants_do_not_apply_to_a_service_on_all_nodes():
    """For a while, one node has only the mount and the other only the application. The first then restarts its
    application.
    """
    log = Log(farm()).ready(1).mount(1, A, fstype="gfs2").listen(1.1, B).mount(9, A, False, fstype="gfs2")
    log.mount(12, B, fstype="gfs2").mount(20, B, False, fstype="gfs2").mount(21, A, fstype="gfs2").end(30)
    assert log.check("group together").verdict is Verdict.NOT_APPLICABLE


# -- outages of a service that is active on all nodes --


def test_an_outage_lasts_while_no_node_accepts_writes():
    log = fenced(lost())
    (outage,) = all_incidents(History(log.events, log.topology))
    assert 6.3 < outage.seconds < 6.6
    assert {phase.name: round(phase.seconds, 1) for phase in outage.phases if phase.seconds}["detect"] == 1.5
    assert "fence" in {phase.name for phase in outage.phases if phase.seconds}


def test_there_is_no_outage_while_another_node_accepts_writes():
    log = two_writers()
    for number in range(150):
        log.append(10.6 + number / 10, 1000 + number, A, to=A)
    log.append(11, 2000, None, ok=False, took=2, to=B).append(14, 2001, None, ok=False, took=0.001, to=B).end(25)
    assert all_incidents(History(log.events, log.topology)) == ()


def test_only_sequential_records_of_two_nodes_must_be_in_order():
    log = Log(farm()).ready(1).append(2, 1, A, took=0.5, to=A).append(2.1, 2, B, to=B).append(3, 3, A, to=A).end(30)
    check = "durability"
    assert log.read_back(20, [2, B, 1], [1, A, 1], [3, A, 2]).check(check).verdict is PASS
    log = Log(farm()).ready(1).append(2, 1, A, took=0.5, to=A).append(2.1, 2, B, to=B).append(3, 3, A, to=A).end(30)
    result = log.read_back(20, [3, A, 2], [2, B, 1], [1, A, 1]).check(check)
    assert result.verdict is FAIL and "record 2 of web comes after record 3" in result.reason
