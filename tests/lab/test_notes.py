"""While somebody else is at work a cluster is judged for safety only; before and after that everything is owed."""

from __future__ import annotations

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


class _At:
    """A log that stamps as it is told."""

    def __init__(self, events: list[Event]) -> None:
        self.events, self.t = events, 0.0

    def record(self, source, node, kind, data):
        self.events.append(Event(logs.ns(self.t), source, node, kind, data))


def noted(log: logs.Log, begin: float, end: float | None) -> list[Event]:
    at = _At(list(log.events))
    notes = Notes(SimpleNamespace(topology=logs.topology()), at)
    at.t = begin
    notes.begin("cts-lab")
    if end is not None:
        at.t = end
        notes.end("cts-lab")
    return sorted(at.events, key=lambda event: event.t_ns)


def played() -> logs.Log:
    """Somebody fences rs-01 twice, while the service is away from 6 s to 40 s, and it moves to rs-02."""
    log = logs.Log().baseline().ready()
    log.good(0.5, 6, A)
    log.bad_sectors(6, 40)
    for at in (6.0, 16.0):
        log.bmc(at, A).off(at + 0.1, A).power(at + 0.2, A, "on")
        log.agent(at + 2, A).quorum(at + 4, A, True, A, B).quorum(at + 4, B, True, A, B)
    log.mount(38, B).vip(38.5, B).listen(39, B)
    log.good(40, 90, B)
    log.ticks(0.1, 90, A, B)
    return log.end(90)


def failed(events: list[Event]) -> set[str]:
    return {one.check for one in judge(events, logs.topology()).results if one.verdict is Verdict.FAIL}


def test_without_a_note_it_is_all_owed():
    assert {"healthy cluster fences nobody", "liveness at the end"} <= failed(list(played().events))


def test_what_somebody_does_who_said_so_is_owed_by_nobody():
    assert failed(noted(played(), 5, 42)) == set()
    assert failed(noted(played(), 5, None)) == set()


def test_two_mounts_are_two_mounts_whoever_did_it():
    assert "single mount" in failed(noted(played().mount(20, A).mount(21, B).ticks(20, 30, A, B), 5, 42))


def test_what_comes_long_after_he_is_done_is_owed_again():
    late = played()
    late.bmc(85, B).off(85.1, B)
    assert "fenced only for cause" in failed(noted(late, 5, 12)) | failed(noted(late, 5, 42))
    # the service is away until 40 s, and he was done at 7 s
    assert "liveness at the end" in failed(noted(played(), 5, 5.5))


def test_notes_pair_up():
    log = EventLog()
    notes = Notes(SimpleNamespace(topology=logs.topology()), log)
    with pytest.raises(ClusterError, match="at work: nobody"):
        notes.end("cts-lab")
    with pytest.raises(ClusterError, match="can't name"):
        notes.begin(" ")
    notes.begin("cts-lab")
    notes.begin("ansible")
    with pytest.raises(ClusterError, match="has begun already"):
        notes.begin("cts-lab")
    assert notes.open == ("cts-lab", "ansible")
    notes.end("cts-lab")
    notes.begin("cts-lab")
    assert [event.data["id"] for event in log.events() if event.kind == "fault.begin"] == ["note 1", "note 2", "note 3"]
