"""Actions that are anchored to an event."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.model.event import Event
from fenceline.observe.log import EventLog
from fenceline.scenario.anchors import ANCHOR_EVENTS, AnchoredAction, anchor_predicate
from tests.clocks import SimulatedClock


@pytest.fixture
def log():
    clock = SimulatedClock()
    yield EventLog(clock=clock)
    clock.end()


def anchored(log, action=lambda: None, delay=0.0, words="fencing starts"):
    return AnchoredAction(
        log, anchor_predicate(words, lambda role: role.removeprefix("node ")), delay, action, "then this"
    )


def fence(log, action="off", node="rs-01", t_ns=None):
    log.record("bmc", node, "bmc.request", {"action": action, "sender": "x"}, t_ns=t_ns)


def kinds(log):
    return [event.kind for event in log.events()]


def test_the_action_runs_once_after_the_delay(log):
    done = []
    waiting = anchored(log, lambda: done.append(log.clock.now_ns()), delay=0.2)
    fence(log)
    fence(log)
    waiting.wait(2)
    event = log.events()[0]
    assert len(done) == 1 and (done[0] - event.t_ns) / 1e9 == pytest.approx(0.2, abs=0.001)
    waiting.end()
    assert "fault.begin" not in kinds(log) and log.listeners == []
    anchor_event = next(event for event in log.events() if event.kind == "anchor")
    assert anchor_event.data["wanted_s"] == 0.2 and anchor_event.data["after_s"] >= 0.2


def test_the_delay_compensates_for_a_late_event(log):
    done = []
    waiting = anchored(log, lambda: done.append(log.clock.now()), delay=0.5)
    log.clock.sleep(0.5)
    started_at = log.clock.now()
    fence(log, t_ns=log.clock.ago(0.45))
    waiting.wait(2)
    assert done[0] - started_at == pytest.approx(0.05, abs=0.001)


@pytest.mark.parametrize(
    "other",
    [
        lambda log: fence(log, "status"),
        lambda log: fence(log, t_ns=1),
        lambda log: log.record("bmc", "rs-01", "bmc.done", {"action": "off"}),
    ],
)
def test_another_event_does_not_trigger_the_action(log, other):
    waiting = anchored(log)
    other(log)
    with pytest.raises(FaultError, match="its event did not occur"):
        waiting.wait(0.1)


def test_a_missing_event_makes_the_run_invalid(log):
    waiting = anchored(log)
    waiting.end()
    assert kinds(log) == ["fault.begin", "fault.unconfirmed"]
    fence(log)  # too late
    assert "anchor" not in kinds(log)


@pytest.mark.parametrize("error", [ClusterError("no such thing"), ZeroDivisionError("no such thing")])
def test_an_action_that_failed_makes_the_run_invalid(log, error):
    def action():
        raise error

    waiting = anchored(log, action)
    fence(log)
    with pytest.raises(FaultError, match="no such thing"):
        waiting.wait(2)
    waiting.end()
    assert kinds(log)[-1] == "fault.unconfirmed"


def test_every_anchor_matches_an_event_of_one_node():
    events = {
        "fencing starts": Event(1, "bmc", "rs-01", "bmc.request", {"action": "off"}),
        "NODE is about to be fenced": Event(1, "bmc", "rs-01", "bmc.request", {"action": "cycle"}),
        "NODE has been fenced": Event(1, "machine", "rs-01", "power.off", {"why": "fence"}),
        "NODE starts to mount": Event(1, "storage", "rs-01", "write", {"lun": "www", "count": 1}),
        "NODE has mounted": Event(1, "agent", "rs-01", "mount", {"mountpoint": "/srv", "mounted": True}),
        "NODE has the VIP": Event(1, "agent", "rs-01", "address", {"ip": "10.0.0.1", "present": True}),
        "NODE loses quorum": Event(1, "agent", "rs-01", "quorum", {"quorate": False}),
        "NODE boots": Event(1, "agent", "rs-01", "agent.start", {}),
        "NODE is promoted": Event(1, "agent", "rs-01", "drbd.role", {"resource": "r0", "role": "Primary"}),
        'NODE logs "TEXT"': Event(1, "patroni", "rs-01", "log", {"line": "some TEXT here"}),
        "the replica is N blocks behind": Event(1, "agent", "rs-01", "drbd.oos", {"resource": "r0", "kib": 40}),
    }
    assert {*events, "NODE has a successor"} == set(ANCHOR_EVENTS)
    for words, event in events.items():
        assert anchor_predicate(words.replace("NODE", "rs-01").replace(" N ", " 10 "), str)(event)
        if "NODE" in words:
            assert not anchor_predicate(words.replace("NODE", "rs-02"), str)(event)


@pytest.mark.parametrize(
    ("kind", "data", "is_promotion"),
    [
        ("leader", {"present": True}, True),
        ("leader", {"present": False}, False),
        ("register.result", {"action": "write", "result": "ok"}, True),
        ("register.result", {"action": "write", "result": "failed"}, False),
        ("register.result", {"action": "read", "result": "ok"}, False),
    ],
)
def test_a_database_and_a_leader_are_promoted_too(kind, data, is_promotion):
    operation = {"service": "db", "client": 1, "key": 1, "value": 1, "sent_ns": 0} if "action" in data else {}
    event = Event(1, "client", "b", kind, data | operation)
    assert anchor_predicate("b is promoted", str)(event) is is_promotion
    assert anchor_predicate("a has a successor", str)(event) is is_promotion
    assert not anchor_predicate("b has a successor", str)(event)


def test_the_text_of_a_log_line_is_no_pattern():
    line = Event(1, "patroni", "b", "log", {"line": "promoted self"})
    assert anchor_predicate('b logs "ted self"', str)(line) and not anchor_predicate('b logs "p.*f"', str)(line)


def test_a_replica_that_is_not_far_enough_behind():
    event = Event(1, "agent", "rs-01", "drbd.oos", {"resource": "r0", "kib": 40})
    assert not anchor_predicate("the replica is 11 blocks behind", str)(event)


def test_an_unknown_anchor_event():
    with pytest.raises(FaultError, match="not an event that a step can wait for"):
        anchor_predicate("the moon is full", str)
