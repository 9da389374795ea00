"""Tests of the check that a log can support a verdict."""

from __future__ import annotations

import pytest

from fenceline.judge.verdict import judge
from fenceline.model.load import load_topology, parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import SAN, VIP, A, B, Log, topology

PASS, UNKNOWN, INVALID, BROKEN = Verdict.PASS, Verdict.UNKNOWN, Verdict.INVALID, Verdict.BROKEN


def base(ready: bool = True, load: bool = True, ticks: bool = True) -> Log:
    log = Log().baseline()
    if ready:
        log.ready(0.5)
    if load:
        log.good(0.1, 30, A)
    if ticks:
        log.ticks(0, 30, A, B)
    return log


@pytest.mark.parametrize(
    ("case", "log", "verdict", "fragment"),
    [
        ("usable", base(), PASS, "replies to clients"),
        ("never ready", base(ready=False), INVALID, "never ready"),
        ("broken", base().add(5, "scenario", None, "broken", reason="the disk is full"), BROKEN, "the disk is full"),
        ("broken beats invalid", base(ready=False).add(5, "scenario", None, "broken", reason="x"), BROKEN, "x"),
        ("precondition", base().fault(5, "awaited", A, confirmed=False), INVALID, "could not go on at 5.000 s: "),
        ("confirmed", base().fault(5, "hang", A), PASS, ""),
        (
            "unconfirmed",
            base().fault(5, "hang", A, confirmed=False),
            INVALID,
            "hang on rs-01, begun at 5.000 s, was never confirmed: packets still pass",
        ),
        (
            "begun and nothing more",
            base().add(5, "fault", None, "fault.begin", id=7, fault="panic", targets=[B], params={}),
            INVALID,
            "panic on rs-02",
        ),
        ("one of two", base().fault(5, "hang", A).fault(6, "panic", B, id=2, confirmed=False), INVALID, "panic"),
        (
            "the command that seeds a defect failed",
            base().add(3, "guest", A, "rc.failed", command="iptable -F", status="127"),
            INVALID,
            "the rc_local of rs-01 failed: `iptable -F` exited with status 127",
        ),
        ("no load", base(load=False), INVALID, "no client probed web"),
        (
            "load for another service only",
            base(load=False).add(5, "client", None, "reply", service="db", ok=True, sent_ns=0),
            INVALID,
            "no client probed web",
        ),
        ("load only after the fault", base(load=False).fault(5, "hang", A).good(6, 30, A), INVALID, "before the first"),
        ("stalled", base(load=False).good(0.1, 10, A).good(13, 30, A), BROKEN, "stalled for 3.0 s from 9.984 s"),
        ("a pause that is short beside the budget", base(load=False).good(0.1, 10, A).good(12, 30, A), PASS, ""),
        (
            "many of them",
            base(load=False)
            .good(0.1, 3, A)
            .good(5, 8, A)
            .good(10, 12, A)
            .good(14, 16, A)
            .good(18, 20, A)
            .good(22, 24, A)
            .good(26, 30, A),
            BROKEN,
            "for 12.1 s in total",
        ),
        (
            "stalled while requests waited",
            base(load=False).good(0.1, 10, A).bad(10, 12, took=2).good(15, 30, A),
            BROKEN,
            "stalled for 3.0 s from 11.980 s",
        ),
        (
            "a client that waits for each answer",
            base(load=False).good(0.1, 10, A).bad(10, 20, took=2, interval_s=2.02).good(20.2, 30, A),
            PASS,
            "",
        ),
        (
            "the observer reports its own stall",
            base().add(9, "client", None, "observer.stall", seconds=2.6),
            BROKEN,
            "2.6 s",
        ),
        ("a short stall", base().add(9, "client", None, "observer.stall", seconds=1.7), PASS, ""),
        (
            "stalled before it was ready",
            Log().baseline().ready(5).good(0.1, 1, A).good(4, 30, A).ticks(0, 30, A, B),
            PASS,
            "",
        ),
        ("the client stopped probing", base(load=False).good(0.1, 15, A), BROKEN, "it last probed web"),
        (
            "an agent was never heard",
            Log().add(0, "scenario", None, "ready").good(0, 30, A).ticks(0, 30, A),
            INVALID,
            "rs-02",
        ),
        ("an agent fell silent", base(ticks=False).ticks(0, 30, A).ticks(0, 15, B), UNKNOWN, "rs-02 was silent"),
        (
            "an agent that fell silent for a while",
            base(ticks=False).ticks(0, 30, A).ticks(0, 10, B).ticks(22, 30, B),
            UNKNOWN,
            "rs-02 was silent for 12",
        ),
        (
            "firmware writes to the agent's port",
            base(ticks=False).ticks(0, 30, A).ticks(0, 10, B).add(19, "guest", B, "log", file="agent", line="BdsDxe"),
            UNKNOWN,
            "rs-02 was silent for the last 20",
        ),
        (
            "silent, as its node hangs",
            base(ticks=False).ticks(0, 30, A).ticks(0, 10, B).ticks(22, 30, B).fault(10, "hang", B),
            PASS,
            "",
        ),
        ("silent, as it is off", base(ticks=False).ticks(0, 30, A).ticks(0, 15, B).off(15, B), PASS, ""),
        ("silent, as it is paused", base(ticks=False).ticks(0, 30, A).ticks(0, 15, B).power(15, B, "paused"), PASS, ""),
        (
            "silent, as it boots",
            base(ticks=False).ticks(0, 30, A).ticks(0, 15, B).off(15, B).power(16, B, "on"),
            PASS,
            "",
        ),
        ("an agent reports after its machine is off", base().off(10, B), BROKEN, "its agent sent an event at 11.250 s"),
        ("buffered reports of a dead agent", base(ticks=False).ticks(0, 30, A).ticks(0, 10.5, B).off(10, B), PASS, ""),
        (
            "a machine that died by itself",
            base(ticks=False).ticks(0, 30, A).ticks(0, 10, B).off(10, B, "crash"),
            BROKEN,
            "stopped by itself",
        ),
        (
            "a machine that its guest rebooted",
            base(ticks=False).ticks(0, 30, A).ticks(0, 10, B).off(10, B, "reboot"),
            PASS,
            "",
        ),  # see "healthy cluster fences nobody"
        (
            "a machine that rebooted during startup",
            base(ready=False).ready(12).off(0.1, SAN, "reboot").power(0.2, SAN, "on"),
            BROKEN,
            "stopped by itself",
        ),
        (
            "a machine that died after a fault",
            base(ticks=False).ticks(0, 30, A).ticks(0, 10, B).off(10, B, "crash").fault(9, "panic", B),
            PASS,
            "",
        ),
        (
            "a machine that died without a matching fault",
            base(ticks=False).ticks(0, 30, A).ticks(0, 10, B).off(10, B, "panic").fault(9, "reset", A),
            BROKEN,
            "and no fault explains that",
        ),
        ("the expected invariant does not exist", base().expect_break("two mounts"), INVALID, "'two mounts'"),
        (
            "an outage is expected of an unknown service",
            base().add(1, "scenario", None, "expect", outage="db"),
            INVALID,
            "'db'",
        ),
    ],
)
def test_log_must_support_a_verdict(case, log, verdict, fragment):
    result = log.end(30).check("evidence")
    assert result.verdict is verdict, result.reason
    assert fragment in result.reason


@pytest.mark.parametrize(("end", "verdict"), [(13.12, PASS), (14.3, BROKEN)])
def test_requests_in_flight_at_the_end_are_not_a_stall(end, verdict):
    log = Log().baseline().ready(0.05).ticks(0, 13, A, B).good(0.1, 10, A).good(13.05, 13.1, A)
    assert log.end(end).check("evidence").verdict is verdict


def test_teardown_events_are_ignored():
    log = base().end(30).off(31, A, "crash").good(45, 46, A)
    assert log.check("evidence").verdict is PASS


@pytest.mark.parametrize(
    ("case", "shots", "awaited", "verdict"),
    [
        ("again and again", (3, 9), True, Verdict.FAIL),
        ("once, as it formed", (3,), True, BROKEN),
        ("again and again, and the harness failed", (3, 9), False, BROKEN),
    ],
)
def test_a_fencing_loop_at_start_is_not_a_harness_failure(case, shots, awaited, verdict):
    """Regression: the run was BROKEN when both nodes reset themselves every ten seconds.

    Their watchdog timeout was shorter than the response time of the quorum device.
    """
    log = Log().baseline().bad(0.1, 15).ticks(0, 2.9, A, B)
    for at in shots:
        log.off(at, A, "watchdog").power(at + 4, A, "on").ticks(at + 4.5, min(at + 5.9, 15), A)
    log.ticks(3, 15, B).ticks(max(shots) + 4.5, 15, A)
    log.add(15, "scenario", None, "broken", reason="web did not answer", **({"awaited": True} if awaited else {}))
    judgement = judge(log.end(15).events, log.topology)
    assert judgement.verdict is verdict, judgement.reason
    assert verdict is BROKEN or judgement.reason.startswith("healthy cluster fences nobody: rs-01 was fenced at 3")


@pytest.mark.parametrize(("active", "verdict"), [(A, PASS), (B, INVALID)])
def test_the_node_that_steps_call_active_must_have_the_vip(active, verdict):
    log = base(ready=False).add(0.5, "scenario", None, "ready", service="web", roles={"the active node": active})
    assert log.end(30).check("evidence").verdict is verdict


@pytest.mark.parametrize(("probe", "verdict"), [({"probe_port": 80}, PASS), ({}, INVALID)])
def test_a_scenario_about_a_service_that_no_client_probes_is_invalid(probe, verdict):
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["group"] = [{"kind": "vip", "address": VIP, **probe}]
    log = Log(parse_topology(raw, "a test")).baseline().ready().good(0.1, 30, A).ticks(0, 30, A, B)
    assert log.end(30).check("evidence").verdict is verdict


@pytest.mark.parametrize(("is_chaos", "is_reported"), [(False, True), (True, False)])
def test_a_chaos_episode_may_start_with_a_service_that_no_client_probes(is_chaos, is_reported):
    log = Log(load_topology("kvm-ocfs2")).add(1, "scenario", None, "ready", service="images")
    if is_chaos:
        log.add(2, "scenario", None, "chaos", actions=0)
    assert ("no client can probe images" in log.end(30).check("evidence").reason) is is_reported
