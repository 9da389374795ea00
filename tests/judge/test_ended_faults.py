"""A run is BROKEN if the healing of one fault has ended another, but not if the cluster or a step has."""

from __future__ import annotations

import pytest

from fenceline.judge import History
from fenceline.judge.check_results import Tally
from fenceline.judge.ended_faults import judge_ended_faults
from fenceline.judge.verdict import judge
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, green


def with_healing(log: Log, at: float = 10.0) -> Log:
    """Add a kill on B at 3 s, whose healing takes the second from ``at``."""
    log.fault(3, "daemon-kill", B, id=9, impact=Impact(), ending={"once": True})
    return log.add(at + 1, "fault", None, "fault.healed", id=9, seconds=1.0)


def stopped(**options) -> Log:
    log = Log().baseline().fault(5, "software-stop", B, impact=Impact(left=frozenset({B})), **options)
    return log.quorum(5.3, B, False)


def powered_off(**options) -> Log:
    return Log().baseline().fault(5, "power-off", B, impact=Impact(), **options).off(5.01, B, "power_off")


def paused(**options) -> Log:
    return Log().baseline().fault(5, "hang", B, impact=Impact(), **options).power(5.01, B, "paused")


def link(log: Log, t: float, state: str) -> Log:
    return log.add(t, "fabric", B, f"link.{state}", network="service")


def cut(**options) -> Log:
    return link(Log().baseline().fault(5, "network-cut", B, impact=Impact(), **options), 5.01, "down")


def rejoined(log: Log, t: float = 13.0) -> Log:
    return log.quorum(t, B, True, A, B)


def result_of(log: Log):
    tally = Tally("evidence")
    judge_ended_faults(History(log.events, log.topology), tally)
    return tally.result("nothing was ended")


@pytest.mark.parametrize(
    ("log", "what"),
    [
        (rejoined(stopped()), "the cluster software of rs-02 ran again"),
        (
            rejoined(stopped().add(30, "fault", None, "fault.healed", id=1, seconds=1.0)),
            "the cluster software of rs-02 ran again",
        ),
        (rejoined(stopped().off(7, B, "power_off").power(10.1, B, "on")), "the cluster software of rs-02 ran again"),
        (powered_off().power(10.1, B, "on"), "rs-02 was switched on"),
        (powered_off().bmc(7, B, "off").power(10.1, B, "on"), "rs-02 was switched on"),
        (paused().power(10.1, B, "resumed"), "rs-02 was resumed"),
        (link(cut(), 10.1, "up"), "the cable of rs-02 in service was plugged in"),
    ],
)
def test_fault_ended_by_another_healing_is_broken(log, what):
    assert result_of(log).verdict is Verdict.PASS
    result = result_of(with_healing(log))
    assert result.verdict is Verdict.BROKEN
    assert f"when it healed daemon-kill on rs-02: {what}" in result.reason


NOT_OURS = {
    "a BMC restarts it": powered_off().bmc(10, B, "on").power(10.1, B, "on"),
    "a miswired BMC restarts it": powered_off().bmc(10, A, "on").power(10.1, B, "on"),
    "a PDU restarts it": powered_off()
    .add(8, "bmc", B, "outlet", device="pdu-a", outlet=1, on=False)
    .power(10.1, B, "on"),
    "it boots after a fencing": rejoined(stopped().bmc(8, B).off(8.1, B).power(8.2, B, "on")),
    "it boots after its watchdog": rejoined(stopped().off(8, B, "watchdog").power(8.2, B, "on")),
    "a step starts it": rejoined(stopped().add(12, "fault", B, "restored", part="the unit corosync of rs-02")),
    "a command starts it": rejoined(stopped().add(12, "scenario", B, "command", command="start", status=0)),
    "its own healing starts it": rejoined(stopped().add(14, "fault", None, "fault.healed", id=1, seconds=2.5)),
    "its time is over": paused(ending={"lasts_s": 5}).power(10.1, B, "resumed"),
    "it flaps": link(link(link(cut(), 6, "up"), 8, "down"), 10.1, "up"),
    "it flaps slowly": link(link(cut(), 10.1, "up"), 15, "down"),
    "another fault had cut it": link(cut().fault(5.005, "network-cut", B, id=2, impact=Impact()), 10.1, "up"),
    "it stays stopped": stopped(),
}


@pytest.mark.parametrize("name", NOT_OURS)
def test_what_the_cluster_or_a_step_does_is_not_broken(name):
    assert result_of(with_healing(NOT_OURS[name])).verdict is Verdict.PASS


def test_it_decides_the_verdict_of_a_run_that_would_pass():
    log = green().fault(14, "network-cut", A, id=2, impact=Impact())
    log.add(14.01, "fabric", A, "link.down", network="management")
    log.add(16.1, "fabric", A, "link.up", network="management")
    assert judge(log.events, log.topology).verdict is Verdict.PASS
    assert judge(with_healing(log, 16).events, log.topology).verdict is Verdict.BROKEN
