"""Where the window of an expectation starts, and that the closed log decides it."""

from __future__ import annotations

import contextlib
import itertools
import re
from pathlib import Path
from types import SimpleNamespace

import pytest

from fenceline import Scenario, events
from fenceline.core.errors import CheckFailed, FaultError
from fenceline.faults import FAULTS
from fenceline.judge import History
from fenceline.judge.expectations.decision import check_steps
from fenceline.model.event import Expectation, events_of
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from fenceline.report.viewer.tracks import step_bars
from fenceline.scenario.windows import Change, Check
from tests.steps.replies import reply

_CHANGES = {"fault": Change.FAULT, "heal": Change.HEAL, "command": Change.COMMAND}
RECOVERY = Check(recovered="")


def run(context, steps: str) -> None:
    """Run steps such as "given:fault 1, heal 2, wait 3, then", each of which takes a second.

    "then" expects the service to run, and "then X" expects something about X.
    """
    for step in steps.split(", "):
        kind, _, text = step.rpartition(":")
        change = _CHANGES.get(text.split()[0])
        with context.steps.running(kind or ("then" if text.startswith("then") else "when"), text):
            with context.windows.acting(change) if change else contextlib.nullcontext():
                context.clock.sleep(1)
            if text.startswith("then"):
                context.windows.note_check(RECOVERY if text == "then" else Check(text.removeprefix("then ")))


@pytest.mark.parametrize(
    ("steps", "since"),
    [
        ("wait", "the start of the scenario"),
        ("fault 1, wait, command", "fault 1"),
        ("fault 1, wait, fault 2", "fault 1"),
        ("fault 1, wait, heal 1", "fault 1"),
        ("command, wait, fault 1", "fault 1"),
        ("given:command, wait, fault 1", "fault 1"),
        ("fault 1, then, command, wait, fault 2", "fault 2"),
        ("fault 1, then, command, wait, heal 1", "command"),
        ("fault 1, then, heal 1, command, fault 2", "heal 1"),
        ("fault 1, then, fault 2", "fault 2"),
        ("fault 1, then, wait, heal 1", "heal 1"),
        ("fault 1, then quorum, fault 2", "fault 1"),
        ("fault 1, then quorum, wait, heal 1", "fault 1"),
        ("fault 1, then fenced, fault 2", "fault 2"),
        ("fault 1, then, fault 2, then quorum, fault 3", "fault 2"),
        ("command 1, then quorum, fault 1", "fault 1"),
        ("fault 1, then, wait", "fault 1"),
        ("fault 1, then, command", "fault 1"),
        ("command 1, then, command 2", "command 1"),
        ("given:fault 1, wait, fault 2", "fault 2"),
        ("given:fault 1, wait, command", "fault 1"),
        ("given:command 1, command 2", "command 2"),
        ("given:command 1, wait", "command 1"),
    ],
)
def test_a_window_starts_at_the_first_action_of_its_phase(context, steps, since):
    run(context, steps)
    assert context.windows.current(Check("fenced")).since == since


@pytest.mark.parametrize(
    ("steps", "since"),
    [
        ("fault 1, wait, heal 1", "heal 1"),
        ("fault 1, fault 2, heal 1, heal 2", "heal 1"),
        ("heal 1, fault 2", "heal 1"),
    ],
)
def test_the_deadline_of_a_state_starts_at_a_later_healing(context, steps, since):
    run(context, steps)
    assert context.windows.current(Check("in sync", is_state=True)).since == since
    assert context.windows.current(Check("in sync", has_deadline=False, is_state=True)).since == steps.partition(",")[0]


@pytest.mark.parametrize("is_state", [False, True])
def test_no_other_then_step_or_wait_moves_a_window(context, is_state):
    def since(steps) -> str:
        context.windows.restart()
        run(context, ", ".join(steps))
        return context.windows.current(Check("fenced", is_state=is_state)).since

    for kinds in itertools.product(("fault", "heal", "command", "then"), repeat=3):
        steps = ["fault 0", *(kind if kind == "then" else f"{kind} {number}" for number, kind in enumerate(kinds, 1))]
        for position, inserted in itertools.product(range(1, 5), ("then quorum", "wait")):
            assert since([*steps[:position], inserted, *steps[position:]]) == since(steps), (steps, position, inserted)


def test_a_name_that_fits_several_steps_is_refused(context):
    run(context, "fault 1, fault 2")
    with pytest.raises(FaultError, match="several steps"), context.counting_from("fault"):
        pass


def test_healing_nothing_starts_no_window(context):
    scenario = Scenario(context, lambda: None)
    scenario.step("When I put the standby into standby for 5 seconds")
    context.windows.note_check(RECOVERY)
    scenario.step("When all faults are healed")
    assert "into standby" in context.windows.current(Check("relocates")).since


@pytest.mark.parametrize(("words", "seconds_ago"), [("FAULT 1", 4), ("wait", 2), ("fault 2", 1)])
def test_a_named_action_counts_from_its_start_and_a_named_wait_from_its_end(context, words, seconds_ago):
    run(context, "fault 1, wait, then, fault 2")
    with context.counting_from(words):
        assert context.windows.current(Check()).since_ns == pytest.approx(context.clock.ago(seconds_ago), abs=1e7)
    assert context.windows.current(Check()).since == "fault 2"


def test_a_window_cannot_start_at_a_step_that_is_not_there(context):
    with pytest.raises(FaultError, match="no earlier Given or When step"), context.counting_from("the moon"):
        pass


def test_an_event_before_the_last_fault_is_no_reaction_to_it(context):
    run(context, "fault 1")
    context.cluster.machines["rs-01"].reset("fence")
    run(context, "heal 1, fault 2")
    with pytest.raises(CheckFailed, match='of "fault 1". The last action was "fault 2"'):
        Scenario(context).expect_fenced(within_s=30)
    with context.counting_from("fault 1"):
        Scenario(context).expect_fenced(within_s=30)


@pytest.mark.parametrize(
    "between",
    [
        ["When 15 seconds pass", 'When I run "crm_mon -1" on the standby'],
        ["When 15 seconds pass", "When the standby is put into standby"],
        ["When 15 seconds pass", "When all faults are healed"],
        ["Then the standby is not fenced for 15 seconds", "When the standby is put into standby"],
        ["Then the standby is not fenced for 15 seconds", "When all faults are healed"],
        ["When the storage network of the standby is cut for 15 seconds", "When the fault is over"],
    ],
    ids=["look", "harmless fault", "healing", "Then and harmless fault", "Then and healing", "timed fault"],
)
def test_a_later_step_gives_the_cluster_no_more_time(context, between):
    scenario = Scenario(context, lambda: None)
    scenario.step("When the heartbeat network of the active node is cut")
    context.clock.soon(22, context.cluster.machines["rs-01"].power_off, "fence")
    for step in between:
        scenario.step(step)
    with pytest.raises(
        CheckFailed, match='not (happen )?within 10 s of "the heartbeat network of the active node is cut"'
    ):
        scenario.step("Then the active node is fenced within 10 seconds")
    scenario.step("Then the active node is fenced within 25 seconds")


def test_one_fencing_does_not_meet_the_same_expectation_again_after_a_command(context):
    run(context, "fault 1")
    context.cluster.machines["rs-01"].reset("fence")
    run(context, "command 1")
    Scenario(context).expect_fenced(within_s=30)
    run(context, "command 2")
    with pytest.raises(CheckFailed):
        Scenario(context).expect_fenced(within_s=30)


def test_what_must_never_happen_covers_all_of_a_named_step(context):
    with context.steps.running("when", "a rolling restart"):
        for change in (Change.FAULT, Change.HEAL, Change.FAULT, Change.HEAL):
            with context.windows.acting(change):
                context.clock.sleep(5)
    context.run.log.add(events.PoweredOff(t_ns=context.clock.ago(19), node="rs-01", why="fence"))
    with context.counting_from("rolling"):
        assert context.windows.current(Check()).since_ns == pytest.approx(context.clock.ago(5), abs=1e7)
        with pytest.raises(CheckFailed, match="rs-01 was fenced"):
            Scenario(context).expect_not_fenced()


def test_an_awaited_recovery_restarts_deadlines_but_hides_no_fencing(context):
    scenario = Scenario(context, lambda: None)
    run(context, "fault 1")
    context.cluster.machines["rs-01"].reset("fence")
    scenario.step("When the cluster has recovered")
    run(context, "fault 2")
    with pytest.raises(CheckFailed, match='rs-01 was fenced.*"fault 1"'):
        scenario.step("Then nobody is fenced")
    with pytest.raises(CheckFailed, match='not (happen )?within 5 s of "fault 2"'):
        scenario.step("Then the standby is fenced within 5 seconds")


def test_a_step_about_one_node_hides_nothing_from_a_step_about_another(context):
    scenario = Scenario(context, lambda: None)
    run(context, "fault 1")
    context.cluster.machines["rs-01"].reset("fence")
    scenario.step("Then the standby is not fenced")
    run(context, "heal 1")
    for step in ("Then the active node is not fenced", "Then nobody is fenced"):
        with pytest.raises(CheckFailed, match="rs-01 was fenced"):
            scenario.step(step)


def test_the_report_marks_only_the_step_that_the_closed_log_fails(context):
    scenario = Scenario(context, lambda: None)
    run(context, "fault 1")
    scenario.step("Then the standby is not fenced")
    scenario.step("Then the active node is not fenced")
    context.run.log.add(events.PoweredOff(t_ns=context.clock.ago(0.1), node="rs-01", why="fence"))
    bars = step_bars(SimpleNamespace(history=History(context.run.log.events(), context.cluster.topology)))
    assert [bar.label for bar in bars if bar.detail] == [f"{len(bars)}. Then the active node is not fenced"]


def steps_result(context):
    return check_steps(History(context.run.log.events(), context.cluster.topology))


def test_an_event_that_arrives_after_its_step_fails_the_run(context):
    run(context, "fault 1")
    Scenario(context, lambda: None).expect_not_fenced(for_s=5)
    assert steps_result(context).verdict is Verdict.PASS and 'from "fault 1"' in steps_result(context).reason
    context.run.log.add(events.PoweredOff(t_ns=context.clock.ago(1), node="rs-01", why="fence"))
    assert steps_result(context).verdict is Verdict.FAIL


def test_a_step_that_gave_up_too_early_leaves_the_run_undecided(context):
    run(context, "fault 1")
    with pytest.raises(CheckFailed):
        Scenario(context, lambda: None).expect_fenced(within_s=5)
    assert steps_result(context).verdict is Verdict.FAIL
    context.run.log.add(events.PoweredOff(t_ns=context.clock.ago(2), node="rs-01", why="fence"))
    assert steps_result(context).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    ("predicate", "arguments", "message"),
    [
        ("peace", {}, "no predicate 'peace'"),
        ("fenced", {"for_s": 1}, "takes within_s"),
        ("not fenced", {"within_s": 1}, "takes for_s"),
        ("not fenced", {"nod": "rs-01"}, "nod"),
        ("does not become primary", {"node": "rs-01", "drbd": "r0"}, "offers no DRBD resource r0"),
    ],
)
def test_a_wrong_expectation_is_refused(context, predicate, arguments, message):
    with pytest.raises(FaultError, match=message):
        Scenario(context, lambda: None).expect(predicate, **arguments)


def test_a_second_failure_after_a_rejoin_has_its_own_window(context):
    for node in ("rs-01", "rs-02"):
        context.cluster.quorum[node] = {"quorate": True, "members": ["rs-01", "rs-02"]}
    run(context, "fault 1, then, heal 1")
    Scenario(context).step("Then rs-01 rejoins the cluster within 60 seconds")
    run(context, "wait, fault 2")
    assert context.windows.current(Check("fails over")).since == "fault 2"


def test_a_step_about_one_service_ends_no_phase_of_another(context):
    run(context, "fault 1")
    context.windows.note_check(Check("answers: app", recovered="app"))
    run(context, "fault 2")
    assert context.windows.current(Check("fails over: web", service="web")).since == "fault 1"
    assert context.windows.current(Check("fails over: app", service="app")).since == "fault 2"


@pytest.mark.parametrize(("healed", "since"), [("harmless", "fault"), ("harmful", "heal")])
def test_healing_a_harmless_fault_gives_a_state_no_more_time(context, monkeypatch, healed, since):
    monkeypatch.setattr(FAULTS["standby"], "impact", lambda *_: Impact())
    with context.steps.running("when", "fault"):
        context.faults.inject("network-cut", node="rs-01", networks=("heartbeat",))
        context.faults.inject("standby", node="rs-02")
    with context.steps.running("when", "heal"):
        context.faults.heal({"harmless": "standby", "harmful": "network-cut"}[healed])
    assert context.windows.current(Check("DRBD role", is_state=True)).since == since


@pytest.fixture
def ticking(context):
    """Let the agents of running machines report, so that a boot is confirmed."""

    def tick() -> None:
        for node in filter(context.cluster.is_running, context.cluster.topology.nodes):
            context.run.log.record("guest", node, "tick")

    with context.clock.every(0.5, tick):
        yield


def documented_examples() -> list:
    text = (Path(__file__).parents[2] / "docs/explanation/judging.md").read_text()
    rows = re.findall(r"^\| (.+) \| (`When .+`) \| `(.+)` \|$", text, re.MULTILINE)
    return [pytest.param(re.findall("`(.+?)`", steps), since, id=title) for title, steps, since in rows]


def test_the_documentation_has_five_examples():
    assert len(documented_examples()) == 5


@pytest.mark.parametrize(("steps", "since"), documented_examples())
@pytest.mark.usefixtures("ticking")
def test_a_deadline_starts_where_the_documentation_says(context, steps, since):
    scenario = Scenario(context, lambda: None)
    reply(context, "rs-01")
    for step in steps:
        with contextlib.suppress(CheckFailed):  # this cluster does not react
            scenario.step(step)
    last = events_of(Expectation, context.run.log.events())[-1]
    assert (last.text, last.since) == (steps[-1], since)


def serving(context, down_from_s: float, down_until_s: float):
    """Record replies from rs-01, then an outage between two times from now, and then replies from rs-02."""
    started_at = context.clock.now()

    def probe() -> None:
        elapsed_s = context.clock.now() - started_at
        if elapsed_s < down_from_s:
            reply(context, "rs-01")
        else:
            reply(context, None if elapsed_s < down_until_s else "rs-02")

    return context.clock.every(0.05, probe)


@pytest.mark.parametrize("keyword", ["Given", "When", "Python"])
def test_starting_a_load_starts_no_deadline(context, keyword):
    scenario = Scenario(context, lambda: None)
    with serving(context, 20, 28):
        if keyword == "Python":
            scenario.run("the standby", "start-load")
        else:
            scenario.step(f'{keyword} the command "start-load" is run on the standby')
        scenario.sleep(20)
        scenario.inject("power-off", node="the active node")
        scenario.expect_failover("the standby", within_s=10)
        with pytest.raises(CheckFailed, match="within 5 s of .*power-off"):
            scenario.expect_failover("the standby", within_s=5)


def test_a_command_that_took_the_service_down_starts_the_deadline(context):
    scenario = Scenario(context, lambda: None)
    with serving(context, 1, 22):
        scenario.run("the active node", "killall corosync")
        scenario.sleep(20)
        scenario.step("When the standby is put into standby")
        with pytest.raises(CheckFailed, match="within 10 s of .*killall"):
            scenario.expect_failover(within_s=10)


def test_what_must_never_happen_covers_the_preparation(context):
    run(context, "command 1")
    context.cluster.machines["rs-01"].reset("fence")
    run(context, "fault 1")
    with pytest.raises(CheckFailed, match='rs-01 was fenced.*"command 1"'):
        Scenario(context).expect_not_fenced()


@pytest.mark.parametrize(("node", "verdict"), [("the storage host", Verdict.PASS), ("the standby", Verdict.FAIL)])
@pytest.mark.usefixtures("ticking")
def test_downtime_before_a_healing_counts_only_if_the_service_could_run(context, node, verdict):
    scenario = Scenario(context, lambda: None)
    with serving(context, 1, 25):
        scenario.sleep(1)
        scenario.step(f"When the power of {node} is cut")
        scenario.sleep(20)
        scenario.step(f"When {node} is switched on")
        with contextlib.suppress(CheckFailed):
            scenario.step('Then "web" answers within 15 seconds')
    assert steps_result(context).verdict is verdict
