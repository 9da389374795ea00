"""The steps about replicated databases and IPv6, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import Undecided
from fenceline.scenario.windows import Change, Check
from fenceline.steps import databases, ipv6
from tests.judge.register_logs import RegisterLog, operation
from tests.steps.colours import SOON, B, acted, green, reads_again, red


@pytest.fixture
def operate(context, emit, monkeypatch):
    """Return a function that records a client's operation, by default one that was sent after the fault."""
    monkeypatch.setattr(context, "node", {B: "rs-02"}.get)
    emit(None, "ready", roles={"the primary": "rs-01"})
    context.clock.sleep(0.001)

    def record(node, action, value, sent_ago=0.0, **data):
        emit(node, "register.result", **operation(action, context.clock.ago(sent_ago), value, **data))

    return record


def test_a_promotion_is_an_acknowledged_write_through_the_vip(context, operate):
    operate("rs-01", "write", 1)
    operate("rs-02", "read", 1)
    operate("rs-02", "write", 2, result="failed")
    operate("rs-02", "write", 3, to="rs-02")
    operate("rs-02", "write", 4, sent_ago=2)
    red(databases.a_replica_is_promoted, context, SOON, match="another node than rs-01")
    red(databases.is_promoted, context, B, SOON, match="a write to rs-02")
    operate("rs-02", "write", 5)
    green(databases.a_replica_is_promoted, context, "60")
    green(databases.is_promoted, context, B, "60")


def test_a_promotion_before_the_fault_does_not_count(context, operate):
    operate("rs-02", "write", 1)
    context.clock.sleep(0.001)
    acted(context)
    context.clock.sleep(0.001)
    operate("rs-02", "write", 2)
    red(databases.a_replica_is_promoted, context, "1", match="another node than rs-02")
    red(databases.is_promoted, context, B, "1", match="was the primary already")
    operate("rs-01", "write", 3)
    green(databases.a_replica_is_promoted, context, "60")


def test_a_promotion_may_precede_a_healing_in_the_same_when_steps_but_not_the_next_fault(context, operate):
    acted(context)
    context.clock.sleep(0.001)
    operate("rs-02", "write", 1)
    acted(context, Change.HEAL)
    green(databases.is_promoted, context, B, "60")
    acted(context)
    red(databases.is_promoted, context, B, "60", match="was the primary already")


def test_a_replica_follows_when_it_returns_a_new_write_of_another_node(context, operate):
    operate("rs-01", "write", 1, sent_ago=2)
    operate("rs-02", "write", 2)
    context.clock.sleep(0.001)
    operate("rs-01", "write", 3)
    operate("rs-02", "read", 1)
    operate("rs-02", "read", 2)
    red(databases.follows, context, B, SOON, match="a new write of the primary, read on rs-02")
    operate("rs-02", "read", 3)
    green(databases.follows, context, B, "60")


def test_a_promoted_replica_follows_no_more(context, operate):
    operate("rs-01", "write", 1)
    operate("rs-02", "read", 1)
    context.clock.sleep(1)
    operate("rs-02", "write", 2)
    red(databases.follows, context, B, "5", match="a new write of the primary, read on rs-02")


def test_synchronous_standbys(context, monkeypatch):
    monkeypatch.setattr(context, "node", {B: "rs-02"}.get)
    green(databases.synchronous_count, context, "0")
    red(databases.synchronous_count, context, "1", SOON, match="it has none")
    red(databases.is_synchronous, context, B, SOON, match="the primary has none")
    monkeypatch.setattr(context.cluster.stack, "synchronous_replicas", lambda primary: frozenset({"rs-02"}))
    context.windows.note_check(Check(recovered=""))
    acted(context)
    green(databases.synchronous_count, context, "1", "60")
    green(databases.is_synchronous, context, B, "60")
    red(databases.synchronous_count, context, "0", match="it has rs-02")


def test_rpo_at_most(judged):
    def context_after(*surviving: int, is_readable: bool = True):
        log = RegisterLog(rpo=10)
        for number in (1, 2, 3):
            log.append(number, number, "rs-01")
        context = judged(log.read_back(5, *([number, "rs-01", number] for number in surviving)))
        if is_readable:
            reads_again(context)
        return context

    green(databases.rpo_at_most, context_after(1, 2, 3), "web", "0")
    green(databases.rpo_at_most, context_after(1), "web", "1")
    red(databases.rpo_at_most, context_after(1), "web", "0.5", match="lost 2 acknowledged writes in 1.00 s")
    red(databases.rpo_at_most, context_after(1, 2), "web", "0", match="lost 1 acknowledged")
    with pytest.raises(Undecided):
        databases.rpo_at_most(context_after(1, 2, 3, is_readable=False), "web", "0")


def test_duplicate_address_detection(context, emit):
    emit("rs-02", "dad", ip="fd00::1000")
    green(ipv6.detection_never_failed, context)
    red(ipv6.detection_fails, context, B, SOON)
    emit("rs-02", "dad.failed", ip="fd00::1000")
    red(ipv6.detection_never_failed, context, match="rs-02 could not use fd00::1000")
    green(ipv6.detection_fails, context, B, "60")


def test_a_later_heal_gives_a_promotion_no_more_time(context, operate, emit):
    operate("rs-01", "write", 1)
    acted(context)
    emit(None, "fault.begin", id=1, fault="power-off", targets=["rs-01"], params={})
    context.clock.sleep(30)
    operate("rs-02", "write", 2)
    context.clock.sleep(10)
    emit(None, "fault.healed", id=1)
    acted(context, Change.HEAL)
    context.clock.sleep(0.1)
    operate("rs-02", "write", 2)
    red(databases.a_replica_is_promoted, context, "5", match="not (happen )?within 5 s")
    green(databases.a_replica_is_promoted, context, "35")
