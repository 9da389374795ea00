"""The steps that assert whether a node was fenced."""

from __future__ import annotations

from fenceline.steps import assertions
from tests.steps.colours import SOON, A, B, fault_was, green, red


def test_fencing_before_the_heal_counts(stage, say):
    """After a heartbeat cut of 3 s, "nobody is fenced" must also cover the time before the heal."""
    stage.moments.mark_step_start("when")
    say("rs-01", "power.off", why="fence")
    stage.moments.mark_fault()  # healed by the same step
    stage.moments.mark_step_start("when")
    stage.moments.mark_fault()
    stage.moments.mark_step_start("then")
    red(assertions.nobody_fenced, stage, match="a node was fenced")
    red(assertions.nobody_fenced_for, stage, SOON, match="a node was fenced")
    red(assertions.is_not_fenced, stage, A, SOON, match="rs-01 was fenced")
    stage.moments.mark_step_start("when")
    stage.moments.mark_fault()
    stage.moments.mark_step_start("then")
    green(assertions.nobody_fenced, stage)


def test_fencing_during_a_brief_cut_is_in_time(stage, say):
    stage.moments.mark_step_start("when")
    say("rs-01", "power.off", why="fence")
    stage.moments.mark_fault()
    stage.moments.mark_step_start("then")
    green(assertions.is_fenced, stage, A, SOON)
    red(assertions.is_fenced, stage, B, SOON)
    green(assertions.somebody_fenced, stage, SOON)


def test_somebody_is_fenced(stage):
    red(assertions.somebody_fenced, stage, SOON, match="somebody fenced")


def test_fencing_awaited_by_a_when_step_is_allowed(stage, say):
    stage.moments.mark_step_start("when")
    say("rs-01", "power.off", why="fence")
    stage.moments.mark_awaited()
    stage.moments.mark_fault()
    stage.moments.mark_step_start("then")
    green(assertions.nobody_fenced, stage)


def test_is_fenced(stage, say):
    red(assertions.is_fenced, stage, A, SOON, match="rs-01 fenced: not within 0.2 s of the fault")
    say("rs-02", "power.off", why="fence")
    red(assertions.is_fenced, stage, A, "0.1", match="not within")
    say("rs-01", "power.off", why="crash")
    red(assertions.is_fenced, stage, A, "0.1", match="not within")
    say("rs-01", "power.off", why="fence")
    fault_was(stage, 0.1)
    green(assertions.is_fenced, stage, A, "5")


def test_node_without_power_is_fenced_when_its_device_reports_success(stage, say):
    fault_was(stage, 1)
    say("rs-01", "bmc.done", 0.9, action="status", ok=True)
    red(assertions.is_fenced, stage, A, "2", match="rs-01 fenced: not within")  # it is on
    say("rs-01", "power.off", 0.8, why="power_off")
    say("rs-01", "bmc.done", 0.7, action="status", ok=False)
    say("rs-02", "bmc.done", 0.7, action="status", ok=True)
    red(assertions.is_fenced, stage, A, "4", match="rs-01 fenced: not within")
    fault_was(stage, 1)
    say("rs-01", "bmc.done", 0.1, action="status", ok=True)
    green(assertions.is_fenced, stage, A, "5")


def test_a_fencing_before_the_fault_does_not_count(stage, say):
    say("rs-01", "power.off", seconds_ago=1, why="fence")
    red(assertions.is_fenced, stage, A, "0.1")


def test_late_fencing_is_reported_as_late(stage, say):
    fault_was(stage, 10)
    say("rs-01", "power.off", why="fence")
    red(assertions.is_fenced, stage, A, "5", match=r"too late, after 10.0 s; 5 s were allowed")


def test_the_deadline_is_counted_from_the_fault(stage, say):
    fault_was(stage, 10)
    begun = stage.clock.now()
    red(assertions.is_fenced, stage, A, "5", match="not within 5 s")
    assert stage.clock.now() - begun < 0.1


def test_event_during_the_wait_counts(stage, say):
    stage.clock.soon(4.9, lambda: say("rs-01", "power.off", why="fence"))
    green(assertions.is_fenced, stage, A, "5")


def test_is_not_fenced(stage, say):
    say("rs-02", "power.off", why="fence")
    green(assertions.is_not_fenced, stage, A, "0.1")
    say("rs-01", "power.off", why="fence")
    red(assertions.is_not_fenced, stage, A, "0.1", match="rs-01 was fenced")


def test_is_not_fenced_covers_the_waiting_time(stage, say):
    stage.clock.soon(4.9, lambda: say("rs-01", "power.off", why="fence"))
    red(assertions.is_not_fenced, stage, A, "5")


def test_nobody_fenced(stage, say):
    say("rs-02", "power.off", why="power_off")
    green(assertions.nobody_fenced, stage)
    green(assertions.nobody_fenced_for, stage, "0.1")
    say("rs-02", "power.off", why="fence")
    red(assertions.nobody_fenced, stage, match="a node was fenced.*rs-02 power.off")
    red(assertions.nobody_fenced_for, stage, "0.1", match="a node was fenced")


def test_nobody_fenced_for_waits(stage, say):
    stage.clock.soon(4.9, lambda: say("rs-02", "power.off", why="fence"))
    red(assertions.nobody_fenced_for, stage, "5")
