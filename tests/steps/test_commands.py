"""The general steps, and the steps in everyday words."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from fenceline import Scenario, events
from fenceline.api.step_patterns import check_arguments
from fenceline.core.errors import ClusterError, FaultError, Undecided
from fenceline.faults.manual_actions import manual_action
from fenceline.judge import History, judge
from fenceline.judge.exemptions.scenario import manual_changes
from fenceline.judge.expectations import invariants
from fenceline.judge.expectations.predicates import Observation
from fenceline.model.event import FaultBegin, events_of
from fenceline.model.impact import Impact
from fenceline.model.load import load_topology, load_with_overrides
from fenceline.model.verdict import Verdict
from fenceline.observe.node_logs import NodeLogs
from fenceline.scenario.windows import Change
from fenceline.steps import assertions, commands, failover
from tests.judge import logs
from tests.steps.colours import SOON, A, B, acted, echo_markers, fault_was, green, red


def answers(context, *replies):
    """Make rs-01 give ``replies`` in turn, and then repeat the last."""
    pending = list(replies)
    context.cluster.sessions["rs-01"].answer = lambda command: pending.pop(0) if len(pending) > 1 else pending[0]


def test_a_when_command_is_a_manual_action_and_a_then_command_is_not(context):
    def periods():
        return manual_changes(History(context.run.log.events(), context.cluster.topology))

    commands.exits_with(context, "true", A)
    assert periods() == []
    commands.run_command(context, "crm resource move web", A)
    context.run.log.record("scenario", None, "scenario.end", t_ns=context.clock.now_ns() + 10**9)
    assert len(periods()) == 1


@pytest.mark.parametrize("command_at", [4.9, 5.2])
def test_a_command_hides_nothing_about_a_fault(context, command_at):
    """The service is down for too long, rs-02 is fenced without a cause, and nobody fences rs-01."""
    log = logs.Log().baseline().ready(1).good(1, 5, logs.A).bad(5, 200).ticks(0.1, 200, logs.B)
    log.fault(5, "hang", logs.A, impact=Impact(lost=frozenset({logs.A}))).quorum(7, logs.B, True, logs.B)
    log.bmc(9, logs.B).end(200)
    before = [event for event in log.events if event.t_ns < logs.ns(command_at)]
    recorder = SimpleNamespace(clock=SimpleNamespace(now_ns=lambda: logs.ns(command_at)), events=lambda: before)
    added = []
    recorder.add = lambda event: added.append(replace(event, t_ns=logs.ns(command_at)))
    with manual_action(recorder, log.topology, logs.B, "true"):
        pass
    expected, actual = (
        {result.check for result in judge(events, log.topology).results if result.verdict is Verdict.FAIL}
        for events in (log.events, [*log.events, *added])
    )
    assert actual == expected >= {"failover budget", "fenced only for cause", "lost member is fenced"}


def recorded_faults(topology, node: str) -> list[FaultBegin]:
    added = []
    log = SimpleNamespace(clock=SimpleNamespace(now_ns=lambda: logs.ns(5)), events=list, add=added.append)
    with manual_action(log, topology, node, "start-load"):
        pass
    return events_of(FaultBegin, added)


def test_a_command_on_a_client_machine_is_no_fault():
    topology = load_with_overrides("web-iscsi", (), {"nodes": {"app": {"role": "client"}}}, "the test")
    assert recorded_faults(topology, "app") == []
    (on_storage,) = recorded_faults(topology, topology.nodes_with("storage")[0])
    assert on_storage.impact.victims == set(topology.service_nodes)


def test_a_command_on_the_probed_client_excuses_no_fencing():
    topology = load_topology("ha-nfs")
    (fault,) = recorded_faults(topology, topology.nodes_with("client")[0])
    assert fault.impact == Impact(disturbed=frozenset(topology.services)) and not fault.is_manual


def test_a_when_command_that_fails_makes_the_run_invalid(context):
    answers(context, (127, "crm: not found"))
    with pytest.raises(FaultError, match="status 127 and printed `crm: not found`"):
        commands.run_command(context, "crm resource move web", A)


def test_exit_status(context):
    answers(context, 3)
    red(commands.exits_with, context, "x", A, match="exiting with status 0 on rs-01; it exited with status 3")
    red(commands.exits_with, context, "x", A, "0", SOON)
    green(commands.exits_with, context, "x", A, "3")
    answers(context, 1, 1, 0)
    fault_was(context, 0)
    green(commands.exits_with, context, "x", A, "0", "5")


def test_a_lost_connection_decides_nothing(context):
    answers(context, -1)
    with pytest.raises(Undecided):
        commands.output_contains(context, "x", A, "does not contain", "error")


def test_output(context):
    answers(context, (0, "a\nOnline: 2"))
    green(commands.output_contains, context, "x", A, "contains", "^Online: [23]")
    green(commands.output_contains, context, "x", A, "does not contain", "OFFLINE")
    red(commands.output_contains, context, "x", A, "contains", "OFFLINE")
    red(commands.output_contains, context, "x", A, "does not contain", "Online")
    answers(context, (127, ""))
    red(commands.output_contains, context, "misspelt", A, "does not contain", "OFFLINE", match="status 127")


def test_a_malformed_pattern_is_found_before_the_run(context):
    with pytest.raises(FaultError, match="not a regular expression"):
        check_arguments(context, {"pattern": "("})


@pytest.fixture
def log_line(context, tmp_path, emit):
    """Return a function that adds a log line. All agents keep reporting."""
    log = context.run.log
    log.node_logs = NodeLogs(tmp_path, context.cluster.topology.stack.log_format, log)
    emit(None, "ready", 1, service="web")
    for node in context.cluster.topology.nodes:
        echo_markers(context, node)
    with context.clock.every(0.25, lambda: [emit(node, "tick") for node in context.cluster.topology.nodes]):
        yield lambda node, text, seconds_ago=0.0: log.node_logs.lines.record(
            "corosync", node, "log", {"line": text, "level": "error", "tag": "CRIT"}, context.clock.ago(seconds_ago)
        )
    log.node_logs.close()


def test_a_log_contains(context, log_line):
    log_line("rs-01", "token lost", 5)  # during the start-up
    log_line("rs-02", "token lost")
    red(commands.log_contains, context, "token lost", A)
    green(commands.log_contains, context, "corosync: token", B)
    green(commands.log_contains, context, "token lost")
    fault_was(context, 0)
    red(commands.log_contains, context, "quorum", None, SOON)
    fault_was(context, 0)
    context.clock.soon(2, log_line, "rs-01", "quorum")
    green(commands.log_contains, context, "quorum", A, "5")


def test_a_log_does_not_contain(context, log_line):
    green(commands.log_does_not_contain, context, "token lost")
    context.clock.soon(0.1, log_line, "rs-02", "token lost")  # on its way when the step begins
    red(commands.log_does_not_contain, context, "token lost", match="rs-02 logged: corosync: token lost")
    red(commands.log_does_not_contain, context, "error: token")
    red(commands.log_does_not_contain, context, "CRIT:")
    green(commands.log_does_not_contain, context, "token lost", A)
    log_line("rs-01", "[fenceline: 7 lines dropped]")
    with pytest.raises(Undecided, match="not all lines were kept"):
        commands.log_does_not_contain(context, "token lost", A)


@pytest.mark.parametrize("step", [commands.log_contains, commands.log_does_not_contain])
def test_a_line_that_the_host_may_have_dropped_decides_nothing(context, log_line, step):
    report = {"file": "/dev/kmsg", "text": "x\n" * 20_000 + "too many", "clock_s": 0, "age_s": (0, 0)}
    context.run.log.node_logs.add_lines("rs-01", report, context.clock.now_ns())
    with pytest.raises(Undecided, match="not all lines were kept"):
        step(context, "too many", A)


@pytest.mark.parametrize("lost", ["systemd-cat", "kmsg", "pacemaker.log"])
def test_a_log_that_loses_its_marker_proves_nothing(context, log_line, lost):
    echo_markers(context, "rs-02", lost)
    green(commands.log_does_not_contain, context, "fence", A)  # markers themselves match nothing
    with pytest.raises(Undecided, match="rs-02 may be incomplete, because a marker"):
        commands.log_does_not_contain(context, "error")


def test_the_log_of_a_silent_node_proves_nothing(context, tmp_path, emit):
    context.run.log.node_logs = NodeLogs(tmp_path, context.cluster.topology.stack.log_format, context.run.log)
    emit(None, "ready", service="web")
    with pytest.raises(Undecided, match="does not report"):
        commands.log_does_not_contain(context, "error", A)
    context.run.close_node_logs()


def test_the_log_of_a_node_with_unsent_lines_proves_nothing(context, tmp_path, emit):
    context.run.log.node_logs = NodeLogs(tmp_path, context.cluster.topology.stack.log_format, context.run.log)
    emit(None, "ready", service="web")
    ticking = context.clock.every(0.25, lambda: emit("rs-01", "tick", logs_behind=True))
    with ticking, pytest.raises(Undecided, match="may be incomplete"):
        commands.log_does_not_contain(context, "error", A)
    context.run.close_node_logs()


def test_the_audit_finds_a_crash_of_an_earlier_boot(context, log_line):
    for session in context.cluster.sessions.values():
        session.answer = lambda command: (0, "df /dev/root 1000 400 600 40% /\n")
    log_line("rs-01", "corosync[99]: segfault at 0 ip 00")
    red(assertions.audited, context, match="rs-01: a process crashed")


def test_fail_count(context):
    context.cluster.stack.fail_count = lambda resource, node: 2 * (node == "rs-01")
    (resource, *_) = context.state().resources
    green(commands.fail_count, context, resource.name, A, "exactly", "2")
    green(commands.fail_count, context, "web", B, "exactly", "0")
    red(commands.fail_count, context, resource.name, A, "at most", "1", match="it is 2")
    red(commands.fail_count, context, "web", B, "at least", "1")
    with pytest.raises(ClusterError, match="no resource or service 'wbe'"):
        commands.fail_count(context, "wbe", A, "exactly", "0")


def test_fails_over(context, reply):
    reply("rs-01")
    context.clock.sleep(1)
    fault_was(context, 0.01)
    reply("rs-01")  # restarted in place
    red(failover.fails_over, context, "web", None, SOON, match="another node than rs-01")
    red(failover.fails_over, context, None, B, SOON)
    red(failover.fails_over, context, None, A, SOON, match="ran on rs-01 already.*first meaning.*serves now")
    reply("rs-02")
    green(failover.fails_over, context)
    green(failover.fails_over, context, None, B)


def test_a_failback_before_the_fault_is_no_failover(context, emit, reply):
    reply("rs-02")
    context.clock.sleep(1)
    emit(None, "fault.healed", id=1)
    reply("rs-01")
    context.clock.sleep(1)
    acted(context)
    emit(None, "fault.begin", id=2, fault="clock-step", targets=[], params={})
    context.clock.sleep(0.01)
    reply("rs-01")
    red(failover.fails_over, context, "web", None, SOON, match="another node than rs-01")


def test_a_later_action_gives_a_failover_no_more_time(context, reply):
    reply("rs-01")
    context.clock.sleep(1)
    acted(context)
    context.clock.sleep(3)
    reply("rs-02")
    context.clock.sleep(1)
    acted(context, Change.HEAL)
    context.clock.sleep(0.1)
    reply("rs-02")
    red(failover.fails_over, context, None, None, "1", match="happened after 3.0 s")
    green(failover.fails_over, context, None, None, "5")


def test_is_fenced_within_the_budget(context, emit):
    red(failover.is_fenced_within_budget, context, A, match="not (happen )?within 30 s")
    fault_was(context, 1)
    emit("rs-01", "power.off", why="fence")
    green(failover.is_fenced_within_budget, context, A)


def test_the_downtime(judged):
    context = judged(logs.green())
    green(failover.downtime_at_most, context, "30")
    red(failover.downtime_at_most, context, "0.5")


def test_a_split_brain_is_undecided_where_two_primaries_are_allowed(judged, monkeypatch):
    monkeypatch.setattr(invariants, "holds", lambda *_, **__: Observation(""))  # all others hold
    with pytest.raises(Undecided, match="single_primary: false"):
        failover.no_split_brain(judged(logs.Log(load_topology("redis-sentinel")).ready(1).end(2)))


def test_no_split_brain(judged):
    green(failover.no_split_brain, judged(logs.green()))
    for second_owner in (logs.Log.mount, logs.Log.vip, logs.Log.listen):
        log = second_owner(logs.Log().baseline().ready(1), 5, logs.B).ticks(0.1, 10, logs.A, logs.B).end(10)
        red(failover.no_split_brain, judged(log))


def test_a_python_test_gets_the_logged_lines_or_no_answer(context, log_line):
    context.clock.soon(0.1, log_line, "rs-02", "token lost")
    assert "token lost" in [each.line for each in Scenario(context).events(events.LoggedLine)]
    log_line("rs-01", "[fenceline: 7 lines dropped]")
    with pytest.raises(Undecided, match="not all lines were kept"):
        Scenario(context).events(events.LoggedLine)
    with pytest.raises(FaultError, match="expect_log_line"):
        Scenario(context).expect_event(events.LoggedLine, within_s=1)
