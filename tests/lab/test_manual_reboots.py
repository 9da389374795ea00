"""A manual reboot is logged as a fault on a cluster of ``cluster up``. In a scenario it violates an invariant."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from fenceline.judge.verdict import judge
from fenceline.lab.manual_reboots import ManualRebootWatcher
from fenceline.model.event import Event
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from tests.judge import logs
from tests.judge.logs import A, B


def rebooted(why: str = "reboot") -> list[Event]:
    """Return a log without faults in which rs-01 reboots at 7.1 s, rs-02 takes over web, and rs-01 comes back."""
    log = logs.green()
    return [
        replace(event, data={"why": why}) if event.kind == "power.off" else event
        for event in sorted(log.events, key=lambda event: event.t_ns)
        if not event.kind.startswith(("fault.", "bmc.", "link."))
        and not (event.kind == "quorum" and logs.ns(6) < event.t_ns < logs.ns(7))
    ]


def with_watcher(events: list[Event], active: tuple = ()) -> list[Event]:
    log = EventLog()
    ManualRebootWatcher(SimpleNamespace(topology=logs.topology(), faults=SimpleNamespace(active=active)), log)
    for event in events:
        log.emit(event)
    return log.events()


def faults(events: list[Event]) -> list[tuple]:
    return [(event.kind, event.data["id"]) for event in events if event.kind.startswith("fault.")]


def check_result(judgement, name: str):
    return next(result for result in judgement.results if result.check == name)


def test_an_unrequested_reboot_fails_a_scenario():
    judgement = judge(rebooted(), logs.topology())
    assert judgement.verdict is Verdict.FAIL
    assert "rs-01 rebooted by itself at 7.100 s" in check_result(judgement, "healthy cluster fences nobody").reason
    assert check_result(judgement, "evidence").verdict is Verdict.PASS  # the node's loss and return were both observed


def test_an_unrequested_shutdown_fails_a_scenario():
    judgement = judge(rebooted("poweroff"), logs.topology())
    assert judgement.verdict is Verdict.FAIL and "rs-01 shut down by itself at 7.100 s" in judgement.reason


@pytest.mark.parametrize("why", ["reboot", "poweroff"])
def test_a_manual_reboot_is_a_fault_that_the_cluster_must_survive(why):
    events = with_watcher(rebooted(why))
    assert faults(events) == [
        (kind, "by hand 1") for kind in ("fault.begin", "fault.injected", "fault.confirmed", "fault.healed")
    ]
    judgement = judge(events, logs.topology())
    assert check_result(judgement, "healthy cluster fences nobody").verdict is Verdict.PASS
    assert check_result(judgement, "evidence").verdict is Verdict.PASS
    assert check_result(judgement, "failover budget").verdict is Verdict.PASS


def test_a_manual_reboot_does_not_exempt_an_outage():
    late = [
        replace(
            event,
            t_ns=event.t_ns + 60 * 10**9,
            data=event.data | ({"sent_ns": event.data["sent_ns"] + 60 * 10**9} if "sent_ns" in event.data else {}),
        )
        if event.t_ns > logs.ns(8.5)
        else event
        for event in rebooted()
    ]
    gap = [event for event in logs.Log().bad(10.2, 68.5).events]
    judgement = judge(with_watcher(sorted([*late, *gap], key=lambda event: event.t_ns)), logs.topology())
    assert check_result(judgement, "failover budget").verdict is Verdict.FAIL


def test_a_reboot_during_an_injected_fault_is_not_manual():
    assert faults(with_watcher(rebooted(), active=("network-cut",))) == []


def test_repeated_reboots_are_recorded_once_per_outage():
    log = logs.Log().baseline().off(5, A, "reboot").power(5.1, A, "on").off(6, A, "reboot").power(6.1, A, "on")
    log.agent(8, A).off(9, B, "reboot").power(9.1, B, "on").agent(11, B).off(20, A, "fence").agent(25, A)
    assert faults(with_watcher(log.events)) == [
        (kind, f"by hand {number}")
        for number in (1, 2)
        for kind in ("fault.begin", "fault.injected", "fault.confirmed", "fault.healed")
    ]
