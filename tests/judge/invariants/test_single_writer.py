"""Tests of the invariant "single writer"."""

from __future__ import annotations

import pytest

from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import VIP, A, B, Log, green, topology

CHECK = "single writer"


def assert_violated(log: Log, *fragments: str) -> None:
    result = log.check(CHECK)
    assert result.verdict is Verdict.FAIL, result.reason
    assert result.at_ns is not None and result.evidence
    for fragment in fragments:
        assert fragment in result.reason


def assert_holds(log: Log) -> None:
    result = log.check(CHECK)
    assert result.verdict is Verdict.PASS, result.reason


def double_mount() -> Log:
    """rs-02 mounts at 9 s while rs-01 is still running and has the mount."""
    return Log().baseline().ready(1).ticks(0.1, 25, A, B).mount(9, B)


def test_without_a_write_nothing_is_judged():
    result = green().check(CHECK)
    assert result.verdict is Verdict.NOT_APPLICABLE
    assert result.verdict is Verdict.NOT_APPLICABLE


def test_writes_of_a_successor_after_the_fencing_pass():
    log = green().write(1, A).write(6.9, A, 20, 0.1).write(8.95, B).write(9.3, B, 40, 0.1).write(20, B)
    assert_holds(log)
    assert "62 writes" not in log.check(CHECK).reason and "63 writes" in log.check(CHECK).reason


def test_alternating_writes():
    assert_violated(double_mount().write(5, A).write(9.1, B).write(10, A), "two writers", A, B, "10.000 s")


def test_a_second_writer_while_the_first_still_has_it_mounted():
    assert_violated(double_mount().write(9.2, A).write(9.5, B), "two writers")


@pytest.mark.parametrize("wrote", [8, 15])
def test_a_write_just_outside_a_mount_while_another_node_has_the_mount(wrote):
    log = Log().baseline().ready(1).ticks(0.1, 25, A, B).mount(9, A, False).mount(9.2, B)
    if wrote > 9:
        log.mount(12, B, False).mount(12.2, A)
    assert_violated(log.write(wrote, B), f"while {A} had it mounted")


def test_two_batches_at_the_same_time():
    assert_violated(double_mount().write(9.20, A, 10, 0.09).write(9.22, B, 10, 0.09), "two writers")


def test_a_write_after_the_power_was_cut():
    log = Log().baseline().ready(1).ticks(0.1, 25, A, B).off(7, A).write(6.9, A).write(7.5, A).end(25)
    assert_violated(log, "off since 7.000 s")


def test_packets_queued_when_the_power_was_cut():
    assert_holds(Log().baseline().ready(1).ticks(0.1, 25, B).ticks(0.1, 7, A).off(7, A).write(7.05, A).end(25))


def test_a_write_after_the_fence_device_reported_success():
    log = Log().baseline().ready(1).ticks(0.1, 25, A, B).bmc(6, A, "off").write(5, A).write(8, A).end(25)
    assert_violated(log, "fence device", "off")


def test_a_fencing_device_that_failed_proves_nothing():
    assert_holds(
        Log().baseline().ready(1).ticks(0.1, 25, A, B).bmc(6, A, "off", ok=False).write(5, A).write(8, A).end(25)
    )


def test_a_node_that_was_reset_may_write_again_when_it_has_the_disk_again():
    log = green().write(6, A).write(9.1, B).mount(20, B, False).write(20.05, B).mount(21, A).write(20.9, A)
    assert_holds(log.write(22, A))


def test_a_write_without_a_mount():
    assert_violated(Log().baseline().ready(1).ticks(0.1, 25, A, B).write(15, B).end(25), "without having it mounted")


def test_a_mount_that_fails_may_write_while_no_other_node_has_the_disk():
    def attempt(resource: str = "web-filesystem", at: float = 15) -> Log:
        log = Log().baseline().ready(1).ticks(0.1, 40, A, B)
        return log.add(at, "guest", B, "start.begin", resource=resource).write(15.1, B)

    assert_holds(attempt().mount(2, A, False).end(40))
    assert_violated(attempt().end(40), f"while {A} had it mounted")
    overtaken = attempt(at=14).add(14.5, "guest", A, "start.begin", resource="web-filesystem")
    for log in (attempt("web-vip"), attempt(at=4), overtaken):
        assert_violated(log.mount(2, A, False).end(40), "without having it mounted")


def test_a_mount_that_fails_may_not_write_while_a_hung_node_has_the_disk():
    log = Log().baseline().ready(1).ticks(0.1, 5, A).ticks(0.1, 40, B)
    log.add(15, "guest", B, "start.begin", resource="web-filesystem").write(15.1, B)
    assert log.end(40).check(CHECK).verdict is Verdict.FAIL


def test_a_write_long_after_the_mount_was_gone():
    log = Log().baseline().ready(1).ticks(0.1, 25, A, B).mount(5, A, False).write(15, A).end(25)
    assert_violated(log, "without having it mounted")


def test_a_slow_disk_may_be_written_long_after_the_unmount():
    """Regression: with a disk latency of 1 s, the last writes came 8 s after the unmount, and the verdict was FAIL."""

    def unmounted(late_s: float) -> Log:
        log = Log().baseline().ready(1).ticks(0.1, 30, A, B).fault(3, "disk-delay", impact=Impact(slower_s=late_s))
        return log.mount(5, A, False).write(13, A)

    stop = {"action": "stop", "resource": "web-filesystem", "on": A}
    assert_holds(unmounted(100).add(4.9, "log", A, "operation.begin", **stop).end(30))
    assert unmounted(100).end(30).check(CHECK).verdict is Verdict.UNKNOWN
    assert_violated(unmounted(2).end(30), "without having it mounted")
    assert_violated(unmounted(100).mount(12, B).end(30), f"while {B} had it mounted")


def test_an_unmount_may_flush_pending_writes():
    assert_holds(Log().baseline().ready(1).ticks(0.1, 25, A, B).mount(5, A, False).write(5.5, A, 30, 0.09).end(25))


def test_an_unmount_flush_that_overlaps_the_next_writer():
    log = Log().baseline().ready(1).ticks(0.1, 25, A, B).write(4, A).mount(5, A, False).mount(5.2, B)
    assert_violated(log.write(5.3, B).write(5.5, A).end(25), "two writers")


def test_a_silent_agent_makes_the_result_unknown():
    log = Log().baseline().ready(1).ticks(0.1, 12, A, B).ticks(18, 25, A, B).write(15, B).end(25)
    result = log.check(CHECK)
    assert result.verdict is Verdict.UNKNOWN
    assert "was silent" in result.reason


def test_a_silent_agent_grants_no_exemption_while_another_node_has_the_mount():
    log = Log().baseline().ready(1).ticks(0.1, 25, A).ticks(0.1, 12, B).ticks(18, 25, B).write(15, B).end(25)
    assert_violated(log, f"while {A} had it mounted")


def dies_while_it_mounts() -> Log:
    """rs-01 is fenced at 7 s. rs-02 writes its journal at 9 s, and is reset before its agent reports the mount."""
    return Log().baseline().ready(1).ticks(0.1, 7, A).ticks(0.1, 9, B).write(6, A).off(7, A).write(9.2, B).off(9.3, B)


def test_a_node_that_dies_while_mounting_may_be_the_only_writer():
    assert_holds(
        dies_while_it_mounts().power(10, A, "on").agent(20, A).ticks(20, 25, A).mount(22, A).write(22.1, A).end(25)
    )


def test_a_node_that_dies_while_mounting_when_another_may_have_the_mount():
    base = Log().baseline().ready(1).ticks(0.1, 7, A).ticks(0.1, 9, B).write(6, A).write(9.2, B).off(9.3, B)
    # a node may still write while it unmounts
    assert base.mount(7, A, False).end(25).check(CHECK).verdict is Verdict.UNKNOWN
    both = dies_while_it_mounts().power(7.5, A, "on").write(9.5, A).off(9.6, A).end(25)
    assert both.check(CHECK).verdict is Verdict.UNKNOWN


def test_a_clean_move_and_failback_pass():
    log = Log().baseline().ready(1).ticks(0.1, 25, A, B).write(4, A).mount(5, A, False).write(5.05, A)
    log.write(5.9, B).mount(6, B).write(8, B).mount(9, B, False).write(9.1, B).write(9.8, A).mount(10, A)
    assert_holds(log.write(12, A).end(25))


def test_an_expected_violation_that_did_not_occur():
    log = green().write(1, A).expect_break(CHECK)
    assert log.check(CHECK).verdict is Verdict.FAIL


@pytest.mark.parametrize("lun", ["scratch"])
def test_a_disk_without_a_file_system_of_a_service_may_have_many_writers(lun):
    assert_holds(double_mount().write(5, A, lun=lun).write(6, B, lun=lun).write(7, A, lun=lun))


def add_registered_keys(
    t: float, log: Log, node: str, registered: bool, preempted: bool = False, lun: str = "www"
) -> Log:
    """The target of a reserved disk reports whose key is registered."""
    return log.add(
        t, "storage", node, "scsi.key", 0.12, lun=lun, registered=registered, writes=registered, preempted=preempted
    )


def fenced_from_the_disk() -> Log:
    """rs-01 is cut off, loses its key at 7 s and goes on; rs-02 mounts at 9 s."""
    log = Log(topology(fencing="scsi")).baseline().ready(1).ticks(0.1, 25, A, B).write(5, A)
    add_registered_keys(0.1, log, A, True)
    add_registered_keys(0.1, log, B, True)
    log.fault(5.5, "network-cut", A, impact=Impact(dead_links=frozenset({("heartbeat", A, B), ("heartbeat", B, A)})))
    return add_registered_keys(7, log.partitioned(6.5, (A,), (B,)), A, False, preempted=True).mount(9, B).write(9.1, B)


def test_a_node_locked_out_of_the_disk_does_no_harm_with_its_mount():
    log = fenced_from_the_disk().write(10, A).end(25)
    for check in (CHECK, "single mount", "fence before takeover", "fenced only for cause", "one fault, one fencing"):
        assert log.check(check).verdict is Verdict.PASS, (check, log.check(check).reason)


@pytest.mark.parametrize(
    "damage",
    [
        lambda log: add_registered_keys(12, log, A, True).write(13, A),  # it may write again, and does
        lambda log: log.add(
            12, "storage", A, "scsi.key", 0.12, lun="www", registered=False, writes=True, preempted=False
        ).write(13, A),
    ],
)  # the target forgot the reservation
def test_a_node_that_regains_write_access_counts_again(damage):
    log = damage(fenced_from_the_disk()).write(14, B).end(25)
    assert log.check(CHECK).verdict is Verdict.FAIL
    assert log.check("single mount").verdict is Verdict.FAIL


def test_a_node_whose_key_was_never_removed_is_not_locked_out():
    log = Log(topology(fencing="scsi")).baseline().ready(1).ticks(0.1, 25, A, B).write(5, A)
    add_registered_keys(0.1, log, A, True)
    add_registered_keys(0.1, log, B, True)
    log.mount(9, B).write(9.1, B).write(10, A).end(25)
    assert log.check(CHECK).verdict is Verdict.FAIL
    assert log.check("fence before takeover").verdict is Verdict.FAIL


def test_scsi_fencing_removes_only_the_disk():
    """The address is not removed, so two nodes have it."""
    log = fenced_from_the_disk().vip(9.5, B).arp(9.52, B, "gratuitous").end(25)
    assert log.check("single VIP owner").verdict is Verdict.FAIL
    result = log.check("fence before takeover")
    assert result.verdict is Verdict.FAIL and VIP in result.reason


def test_a_node_that_was_switched_off_and_has_a_new_key_has_no_old_mount():
    log = fenced_from_the_disk().off(7.1, A).power(8, A, "on").agent(8.5, A)
    log = add_registered_keys(20, log, A, True).ticks(20, 25, A).end(25)
    for check in ("fence before takeover", "single mount", "one instance"):
        assert log.check(check).verdict is Verdict.PASS, (check, log.check(check).reason)


def test_a_level_of_two_devices_is_one_fencing():
    log = fenced_from_the_disk().bmc(7.5, A, "off").off(7.6, A).end(25)
    assert log.check("one fault, one fencing").verdict is Verdict.PASS
    assert log.check("one fault, one fencing").reason.endswith("(fencings: 1)")


def test_an_unexplained_key_removal_is_a_fencing_without_a_cause():
    log = Log(topology(fencing="scsi")).baseline().ready(1).ticks(0.1, 25, A, B)
    add_registered_keys(0.1, log, A, True)
    log.fault(3, "cpu-overload", B, impact=Impact())
    add_registered_keys(7, log, A, False, preempted=True).end(25)
    assert log.check("fenced only for cause").verdict is Verdict.FAIL
