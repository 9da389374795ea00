"""Tests of the invariant "durability"."""

from __future__ import annotations

from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, green, ns

CHECK = "durability"


def written() -> Log:
    """Records 1 to 3 are acknowledged by rs-01, 4 gets no answer, 5 is acknowledged by rs-02 after the failover."""
    log = green().append(1, 1, A).append(2, 2, A).append(3, 3, A).append(7.05, 4, None, ok=False, took=2)
    return log.append(12, 5, B)


ALL = [[1, A, 1], [2, A, 2], [3, A, 3], [4, A, 4], [5, B, 1]]


def assert_violated(log: Log, *fragments: str) -> None:
    result = log.check(CHECK)
    assert result.verdict is Verdict.FAIL, result.reason
    assert result.evidence
    for fragment in fragments:
        assert fragment in result.reason


def assert_holds(log: Log) -> None:
    result = log.check(CHECK)
    assert result.verdict is Verdict.PASS, result.reason


def test_nothing_is_judged_without_an_append_workload():
    assert green().check(CHECK).verdict is Verdict.NOT_APPLICABLE


def test_unacknowledged_records_may_be_present_or_missing():
    assert_holds(written().read_back(20, *ALL))
    assert_holds(written().read_back(20, *[record for record in ALL if record[0] != 4]))


def test_a_lost_acknowledged_record_fails():
    assert_violated(written().read_back(20, ALL[0], ALL[1], ALL[4]), "1 acknowledged records of web were lost (3)", A)
    assert_violated(written().read_back(20), "4 acknowledged", "(1 to 5)")


def test_records_from_a_thinned_part_of_the_log_are_checked():
    def log() -> Log:
        quiet = green().append(1, 1, A).append(3, 9, A)
        return quiet.add(2.9, "scenario", None, "quiet", since_ns=ns(1), nodes=[], services=[], records={"web": [2, 8]})

    records = [[number, A, number] for number in range(1, 10)]
    assert_holds(log().read_back(20, *records))
    assert_violated(log().read_back(20, *records[:4], *records[6:]), "2 acknowledged records of web were lost (5 to 6)")


def test_a_duplicate_record_fails():
    assert_violated(written().read_back(20, *ALL, ALL[4]), "there 2 times")
    assert_violated(written().read_back(20, *ALL, ALL[3]), "record 4", "2 times")


def test_records_out_of_order_fail():
    assert_violated(written().read_back(20, ALL[0], ALL[2], ALL[1], ALL[4]), "record 2 of web comes after record 3")


def test_an_unacknowledged_record_may_be_anywhere():
    assert_holds(written().read_back(20, *ALL[:3], ALL[4], ALL[3]))


def test_a_record_that_was_never_written_fails():
    assert_violated(written().read_back(20, *ALL, [99, B, 2]), "record 99", "nobody wrote it")
    assert_violated(written().read_back(20, *ALL, [None, "\x00\x00", None]), "a line that nobody wrote")


def test_zeros_may_replace_only_an_unacknowledged_record():
    """Regression: three records that an NFS server had refused caused a false alarm."""
    zeros = [None, "\x00" * 9, None]
    assert_holds(written().read_back(20, *ALL[:3], zeros, ALL[4]))
    assert "nobody wrote" not in written().read_back(20, *ALL[:3], zeros).check(CHECK).reason, "at the end"
    assert_violated(written().read_back(20, *ALL[:3], zeros), "were lost (5)")
    assert_violated(written().read_back(20, *ALL[:2], zeros, ALL[4]), "1 acknowledged records of web were lost (3)")
    assert_violated(written().read_back(20, *ALL[:2], zeros, *ALL[2:]), "a line that nobody wrote")
    assert written().read_back(20, zeros, *ALL).check(CHECK).verdict is Verdict.UNKNOWN, "of an earlier scenario"
    assert_violated(written().read_back(20, *ALL[:3], [None, "\x00x", None], ALL[4]), "a line that nobody wrote")


def test_a_record_in_flight_during_the_read():
    assert_holds(written().read_back(20, *ALL, [6, B, 2]))


def test_a_record_acknowledged_after_the_read_is_not_missing():
    assert_holds(written().read_back(8, *ALL[:3]).read_back(20, *ALL))


def test_a_record_of_a_fenced_node():
    log = Log().baseline().ready(1).ticks(0.1, 25, B).ticks(0.1, 7, A).off(7, A)
    log.append(9, 1, B).read_back(20, [1, A, 7]).end(25)
    assert_violated(log, "record 1", "bears the name of rs-01", "off since 7.000 s")


def test_a_record_from_before_the_fencing_that_was_answered_late():
    log = Log().baseline().ready(1).ticks(0.1, 25, B).ticks(0.1, 7, A).off(7, A)
    assert_holds(log.append(6.9, 1, None, ok=False, took=2).append(9, 2, B).read_back(20, [1, A, 7], [2, B, 1]).end(25))


def test_records_that_were_never_read_back_are_unknown():
    result = written().check(CHECK)
    assert result.verdict is Verdict.UNKNOWN
    log = written().add(20, "client", None, "ledger.unread", service="web", error="timed out")
    assert "timed out" in log.check(CHECK).reason


def test_records_of_an_earlier_scenario_are_ignored():
    log = Log().baseline().ready(1).ticks(0.1, 25, A, B).append(5, 11, A)
    assert_holds(log.read_back(20, *[[number, A, number] for number in range(1, 12)]).end(25))


def test_the_evidence_leaves_the_records_out():
    result = written().read_back(20).check(CHECK)
    assert all(isinstance(event["data"].get("records", 0), int) for event in result.evidence)
    assert result.at_ns == ns(1.01)


def test_an_early_read_does_not_verify_later_records():
    log = written().read_back(13, *ALL).append(14, 6, B)
    assert_holds(log)
    result = log.add(24, "client", None, "ledger.unread", service="web", error="no answer").check(CHECK)
    assert result.verdict is Verdict.UNKNOWN and "1 records of web were acknowledged after" in result.reason
    assert_holds(log.read_back(24.5, *ALL, [6, B, 2]))
