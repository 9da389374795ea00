"""Steps that run right after a fault must wait for it to take effect, or they would judge the earlier state."""

from __future__ import annotations

import pytest

from fenceline import Scenario
from fenceline.machines.protocol import Power
from fenceline.stacks.state import MemberState
from fenceline.steps import assertions, clients, interruptions
from tests.steps.colours import green, red

A, B = "the active node", "the standby"


@pytest.fixture
def cut(context):
    """Return a context in which the standby's cable has just been unplugged."""
    log = context.run.log
    context.moments.mark_step_start("when")
    context.moments.mark_fault()
    log.record(
        "fault",
        None,
        "fault.begin",
        {"id": 1, "fault": "network-cut", "targets": ["rs-02"], "params": {}, "impact": {"lost": ["rs-02"]}},
    )
    log.record("fault", None, "fault.injected", {"id": 1})
    context.moments.mark_step_start("then")
    return context


def reply(context, node: str | None, kind: str = "reply") -> None:
    context.run.log.record(
        "client",
        node,
        kind,
        {
            "service": "web",
            "ok": node is not None,
            "sender": node,
            "sent_ns": context.clock.now_ns(),
            "status": 200,
            "error": "refused",
        },
    )


def answered(context, seconds: float):
    """Record replies of web, with an outage of 3 s that begins in ``seconds``."""
    started_at = context.clock.now()
    return context.clock.every(
        0.05, lambda: reply(context, None if seconds < context.clock.now() - started_at < seconds + 3 else "rs-01")
    )


def test_nobody_is_fenced(cut):
    cut.clock.soon(3.0, cut.run.log.record, "machine", "rs-02", "power.off", {"why": "fence"})
    red(assertions.nobody_fenced, cut, match="a node was fenced, 3.0 s after the fault")


def test_the_outage_was_at_most(cut):
    with answered(cut, 2.0):
        red(assertions.outage_at_most, cut, "web", "1", match="at most 1 s were allowed")


def test_ongoing_outage_is_waited_for(cut):
    cut.clock.sleep(30)
    with answered(cut, 0.5):
        cut.clock.sleep(1.0)
        red(assertions.outage_at_most, cut, "web", "2", match="at most 2 s were allowed")


def test_was_not_interrupted(cut):
    with answered(cut, 2.0):
        red(interruptions.not_interrupted, cut, "web", match="a client got no answer")


def workload(context, reads_fail=lambda t: False, writes_fail=lambda t: False):
    """Record reads and writes that rs-02 answers, except at the seconds from now at which they fail."""
    started_at = context.clock.now()

    def request() -> None:
        for kind, fails in (("reply", reads_fail), ("append", writes_fail)):
            reply(context, None if fails(context.clock.now() - started_at) else "rs-02", kind)

    request()
    return context.clock.every(0.05, request)


def test_failing_writes_are_downtime(cut):
    with workload(cut, writes_fail=lambda t: 1 < t < 4):
        red(assertions.outage_at_most, cut, "web", "2", match=r"down for 3\.")
        red(interruptions.not_interrupted, cut, "web", match=r"down for 3\.")
        assert 3 <= Scenario(cut).downtime_s() < 4


def test_short_outages_that_keep_coming_add_up(cut):
    with workload(cut, lambda t: t % 2.5 > 1):
        red(assertions.outage_at_most, cut, "web", "20", match="at most 20 s were allowed")


@pytest.mark.parametrize("stream", ["reads_fail", "writes_fail"])
def test_a_stray_reply_is_no_relocation(cut, stream):
    with workload(cut, **{stream: lambda t: 0.2 < t < 8}):
        red(assertions.relocates, cut, "web", B, "5", match="steady reads and writes: not within 5 s")
        green(assertions.relocates, cut, "web", B, "9")


def test_a_relocation_is_not_over_while_some_requests_still_fail(cut):
    with workload(cut, reads_fail=lambda t: 0.2 < t < 8 and t % 0.2 < 0.1):
        red(assertions.relocates, cut, "web", B, "3", match="steady reads and writes")
        green(assertions.relocates, cut, "web", B, "9")


def test_no_more_than_a_pause(cut):
    cut.run.log.record("scenario", None, "ready", {"service": "web", "roles": {}})
    with answered(cut, 2.0):
        red(clients.only_a_pause, cut, "web", "5", match="1 requests|requests of web's client ended")


def test_rejoins_waits_until_the_node_has_left(cut):
    """The others list the node until they notice its loss, and it never returns."""
    cut.clock.soon(2.0, cut.cluster.stack.changes.update, {"members": (MemberState("rs-01", True, False),)})
    assert "rs-02" in cut.cluster.state().online()
    red(assertions.rejoins, cut, B, "30", match="rs-02 online again")


def test_node_that_is_off_has_not_rejoined(cut):
    cut.run.log.record("machine", "rs-02", "power.off", {"why": "power_off"})
    cut.cluster.machines["rs-02"].state = Power.OFF
    red(assertions.rejoins, cut, B, "5", match="rs-02 online again")
    cut.cluster.machines["rs-02"].state = Power.ON
    cut.cluster.quorum["rs-02"] = {"quorate": False, "members": []}  # it boots
    red(assertions.rejoins, cut, B, "15", match="rs-02 online again")
    cut.cluster.quorum["rs-02"] = {"quorate": True, "members": ["rs-01", "rs-02"]}
    green(assertions.rejoins, cut, B, "60")
