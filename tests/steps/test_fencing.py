"""The steps that assert whether was fenced."""

from __future__ import annotations

import pytest

from fenceline import Scenario, events
from fenceline.model.event import DECISION_SOURCE
from fenceline.scenario.windows import Change
from fenceline.steps import actions, assertions
from tests.steps.colours import SOON, A, B, acted, fault_was, green, red


def test_fencing_before_the_heal_counts(context, emit):
    """After a heartbeat cut of 3 s, "nobody is fenced" must also cover the time before the heal."""
    acted(context)
    emit("rs-01", "power.off", why="fence")
    acted(context, Change.HEAL)
    acted(context)
    red(assertions.nobody_fenced, context, match="was fenced")
    red(assertions.nobody_fenced_for, context, SOON, match="was fenced")
    red(assertions.is_not_fenced, context, A, SOON, match="rs-01 was fenced")
    acted(context)
    green(assertions.nobody_fenced, context)


def test_fencing_during_a_brief_cut_is_in_time(context, emit):
    acted(context)
    emit("rs-01", "power.off", why="fence")
    acted(context, Change.HEAL)
    green(assertions.is_fenced, context, A, SOON)
    red(assertions.is_fenced, context, B, SOON)
    green(assertions.somebody_fenced, context, SOON)


def test_somebody_is_fenced(context):
    red(assertions.somebody_fenced, context, SOON, match="somebody fenced")


def test_a_fencing_that_a_when_step_awaited_counts_too(context, emit):
    acted(context)
    emit("rs-01", "power.off", why="fence")
    actions.somebody_is_fenced(context, SOON)
    acted(context)
    red(assertions.nobody_fenced, context)


def test_is_fenced(context, emit):
    red(assertions.is_fenced, context, A, SOON, match="rs-01 fenced, but .* within 0.2 s of")
    emit("rs-02", "power.off", why="fence")
    red(assertions.is_fenced, context, A, "0.1", match="not (happen )?within")
    emit("rs-01", "power.off", why="crash")
    red(assertions.is_fenced, context, A, "0.1", match="not (happen )?within")
    emit("rs-01", "power.off", why="fence")
    fault_was(context, 0.1)
    green(assertions.is_fenced, context, A, "5")


def test_node_without_power_is_fenced_when_its_device_reports_success(context, emit):
    fault_was(context, 1)
    emit("rs-01", "bmc.done", 0.9, action="off", ok=True)
    red(assertions.is_fenced, context, A, "2", match="rs-01 fenced, but .* within")  # it is on
    emit("rs-01", "power.off", 0.8, why="power_off")
    emit("rs-01", "bmc.done", 0.7, action="off", ok=False)
    emit("rs-01", "bmc.done", 0.7, action="status", ok=True)  # a slow device answers this long before it fences
    emit("rs-02", "bmc.done", 0.7, action="off", ok=True)
    red(assertions.is_fenced, context, A, "4", match="rs-01 fenced, but .* within")
    fault_was(context, 1)
    emit("rs-01", "bmc.done", 0.1, action="off", ok=True)
    green(assertions.is_fenced, context, A, "5")
    green(assertions.somebody_fenced, context, "5")
    red(assertions.is_not_fenced, context, A, SOON, match="rs-01 was fenced")


def test_node_without_power_is_rebooted_by_switching_it_on(context, emit):
    fault_was(context, 1)
    emit("rs-01", "power.off", 0.8, why="power_off")
    emit("rs-01", "bmc.request", 0.5, action="on")
    emit("rs-01", "power.on", 0.5)
    emit("rs-01", "bmc.done", 0.4, action="on", ok=True)
    green(assertions.is_fenced, context, A, "5")


def test_node_without_power_is_fenced_when_the_cluster_reports_success(context, emit):
    """With the action "off", the agent only asks for the status of such a node."""
    emit("rs-02", "fenced", target="rs-01")
    red(assertions.is_fenced, context, A, SOON)  # it is on
    emit("rs-01", "power.off", 0.1, why="power_off")
    acted(context)
    emit("rs-02", "fenced", target="rs-01")
    green(assertions.is_fenced, context, A, "5")
    red(assertions.nobody_fenced, context, match="was fenced")


def test_the_reports_of_an_awaited_fencing_are_no_second_one(context, emit):
    emit("rs-01", "power.off", 1, why="fence")
    acted(context)
    emit("rs-01", "bmc.done", action="off", ok=True)
    emit("rs-02", "fenced", target="rs-01")
    green(assertions.nobody_fenced, context)


def test_a_second_round_within_one_step_needs_a_second_fencing(context, emit):
    scenario = Scenario(context)
    context.steps.begin("when", "it is done twice")
    acted(context)
    emit("rs-01", "power.off", why="fence")
    scenario.expect_fenced(within_s=1)
    context.clock.sleep(1)
    scenario.heal()
    red(lambda: scenario.expect_fenced(within_s=1))


def test_a_fencing_before_the_fault_does_not_count(context, emit):
    emit("rs-01", "power.off", seconds_ago=1, why="fence")
    red(assertions.is_fenced, context, A, "0.1")


def test_late_fencing_is_reported_as_late(context, emit):
    fault_was(context, 10)
    emit("rs-01", "power.off", why="fence")
    red(assertions.is_fenced, context, A, "5", match=r"happened after 10.0 s, not within 5 s of")


def test_the_deadline_is_counted_from_the_fault(context, emit):
    fault_was(context, 10)
    started_at = context.clock.now()
    red(assertions.is_fenced, context, A, "5", match="not (happen )?within 5 s")
    assert context.clock.now() - started_at < 1


def test_event_during_the_wait_counts(context, emit):
    context.clock.soon(4.9, lambda: emit("rs-01", "power.off", why="fence"))
    green(assertions.is_fenced, context, A, "5")


def test_is_not_fenced(context, emit):
    emit("rs-02", "power.off", why="fence")
    green(assertions.is_not_fenced, context, A, "0.1")
    emit("rs-01", "power.off", why="fence")
    red(assertions.is_not_fenced, context, A, "0.1", match="rs-01 was fenced")


def test_is_not_fenced_covers_the_waiting_time(context, emit):
    context.clock.soon(4.9, lambda: emit("rs-01", "power.off", why="fence"))
    red(assertions.is_not_fenced, context, A, "5")


def test_nobody_fenced(context, emit):
    emit("rs-02", "power.off", why="power_off")
    green(assertions.nobody_fenced, context)
    green(assertions.nobody_fenced_for, context, "0.1")
    emit("rs-02", "power.off", why="fence")
    red(assertions.nobody_fenced, context, match="rs-02 was fenced")
    red(assertions.nobody_fenced_for, context, "0.1", match="was fenced")


def test_nobody_fenced_for_waits(context, emit):
    context.clock.soon(4.9, lambda: emit("rs-02", "power.off", why="fence"))
    red(assertions.nobody_fenced_for, context, "5")


def test_a_device_that_missed_an_attached_node_has_not_fenced_it(context, emit, monkeypatch):
    monkeypatch.setattr(type(context.cluster.topology), "attached", property(lambda _: True), raising=False)
    fault_was(context, 1)
    emit("rs-01", "bmc.done", 0.5, action="off", ok=True)
    emit("rs-01", "power.off", 0.2, why="power_off")
    red(assertions.is_fenced, context, A, "2")
    emit("rs-02", "fenced", target="rs-01")
    green(assertions.is_fenced, context, A, "5")


def test_nobody_is_fenced_waits_for_a_scheduled_step_that_is_due(context, emit):
    context.anchors.after("the standby boots", 20, lambda: emit("rs-01", "power.off", why="fence"), "a late step")
    emit("rs-02", "agent.start")
    red(assertions.nobody_fenced, context, match="was fenced")


def test_a_scheduled_healing_hides_no_earlier_fencing(context, emit):
    context.anchors.after("the active node has been fenced", 5, lambda: actions.all_healed(context), "a late step")
    emit("rs-01", "power.off", why="fence")
    context.anchors.wait(10)
    red(assertions.nobody_fenced, context)


def test_a_fencing_during_a_timed_cut_counts_from_the_cut(context, emit):
    acted(context)
    context.clock.sleep(20)
    emit("rs-01", "power.off", why="fence")
    context.clock.sleep(10)
    acted(context, Change.HEAL)
    red(assertions.is_fenced, context, A, "5", match="not (happen )?within 5 s")
    green(assertions.is_fenced, context, A, "25")
    red(lambda: Scenario(context).expect_event(events.PoweredOff, within_s=5), match="not (happen )?within 5 s")


@pytest.mark.parametrize("result", ["ok", "Timed Out"])
def test_nobody_is_fenced_waits_for_a_slow_stop(context, emit, result):
    def log_stop(kind: str, **data: str) -> None:
        context.run.log.record(DECISION_SOURCE, "rs-01", kind, {"resource": "db", "action": "stop", "on": "one"} | data)

    emit("rs-01", "power.on", seconds_ago=5)
    log_stop("operation.begin")
    context.clock.soon(100, lambda: log_stop("operation.end", result=result))
    if result != "ok":
        context.clock.soon(102, lambda: emit("rs-01", "power.off", why="fence"))
    (green if result == "ok" else red)(assertions.nobody_fenced, context)
