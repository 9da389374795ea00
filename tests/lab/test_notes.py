"""While a note is open, only the safety invariants are checked. Before and after it, all of them are."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from fenceline.core.errors import ClusterError
from fenceline.judge.verdict import judge
from fenceline.lab.notes import Notes
from fenceline.model.event import Event
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from tests.judge import logs
from tests.judge.logs import A, B


class _TimedLog:
    """A log that stamps its events with the time in ``t``."""

    def __init__(self, events: list[Event]) -> None:
        self.events, self.t = events, 0.0

    def add(self, event):
        self.events.append(replace(event, t_ns=logs.ns(self.t)))


def with_note(log: logs.Log, begin: float, end: float | None) -> list[Event]:
    timed_log = _TimedLog(list(log.events))
    notes = Notes(SimpleNamespace(topology=logs.topology()), timed_log)
    timed_log.t = begin
    notes.begin("cts-lab")
    if end is not None:
        timed_log.t = end
        notes.end("cts-lab")
    return sorted(timed_log.events, key=lambda event: event.t_ns)


def manual_fencing_log() -> logs.Log:
    """Return a log in which an operator fences rs-01 twice. The service is down from 6 s to 40 s and moves to rs-02."""
    log = logs.Log().baseline().ready()
    log.good(0.5, 6, A)
    log.bad(6, 40)
    for at in (6.0, 16.0):
        log.bmc(at, A).off(at + 0.1, A).power(at + 0.2, A, "on")
        log.agent(at + 2, A).quorum(at + 4, A, True, A, B).quorum(at + 4, B, True, A, B)
    log.mount(38, B).vip(38.5, B).listen(39, B)
    log.good(40, 90, B)
    log.ticks(0.1, 90, A, B)
    return log.end(90)


def failed_checks(events: list[Event]) -> set[str]:
    return {result.check for result in judge(events, logs.topology()).results if result.verdict is Verdict.FAIL}


def test_without_a_note_all_invariants_are_checked():
    assert {"healthy cluster fences nobody", "failover budget"} <= failed_checks(list(manual_fencing_log().events))


def test_manual_changes_during_a_note_are_exempt():
    assert failed_checks(with_note(manual_fencing_log(), 5, 42)) == set()
    assert failed_checks(with_note(manual_fencing_log(), 5, None)) == set()


def test_a_double_mount_fails_even_during_a_note():
    assert "single mount" in failed_checks(
        with_note(manual_fencing_log().mount(20, A).mount(21, B).ticks(20, 30, A, B), 5, 42)
    )


def test_the_exemption_ends_some_time_after_the_note():
    late = manual_fencing_log()
    late.bmc(85, B).off(85.1, B)
    assert "fenced only for cause" in failed_checks(with_note(late, 5, 12)) | failed_checks(with_note(late, 5, 42))
    # The service is down until 40 s, long after the note has ended.
    assert "failover budget" in failed_checks(with_note(manual_fencing_log(), 5, 5.5))


def test_begin_and_end_must_match():
    log = EventLog()
    notes = Notes(SimpleNamespace(topology=logs.topology()), log)
    with pytest.raises(ClusterError, match="open notes: none"):
        notes.end("cts-lab")
    with pytest.raises(ClusterError, match="is not a valid name"):
        notes.begin(" ")
    notes.begin("cts-lab")
    notes.begin("ansible")
    with pytest.raises(ClusterError, match="has begun already"):
        notes.begin("cts-lab")
    assert notes.open == ("cts-lab", "ansible")
    notes.end("cts-lab")
    notes.begin("cts-lab")
    assert [event.data["id"] for event in log.events() if event.kind == "fault.begin"] == ["note 1", "note 2", "note 3"]
