"""The causal account of a run says what the events show, and nothing else."""

from __future__ import annotations

import pytest

from fenceline.diagnosis.result_text import headline
from fenceline.diagnosis.run_record import RunRecord
from fenceline.model.event import Ready
from fenceline.model.impact import Impact
from fenceline.report.explanation.account import explain
from fenceline.report.explanation.commands import next_commands
from fenceline.report.explanation.terminal import failure_text
from tests.judge import logs
from tests.judge.logs import A, B, Log
from tests.report.explanation.account_helpers import LOST_A, decide, double_mount, outage, saved


def texts(run: RunRecord) -> list[str]:
    account = explain(run)
    return [*(f"{link.stage}: {link.text}" for link in account.links), *account.opening]


def test_a_double_mount_is_traced_from_the_fault(tmp_path):
    run = saved(tmp_path, decide(double_mount(), 1, "fencing.disabled", setting="stonith-enabled"))
    assert texts(run)[:5] == [
        "fault: Fenceline injected: network-cut",
        "detection: rs-02 lost rs-01",
        "decision: No node was fenced, because stonith-enabled is false",
        "decision: Transition 4 on rs-02 planned to start web-filesystem (rs-02)",
        "action: rs-02 mounted /srv/www in transition 4, while rs-01 still had it",
    ]
    assert texts(run)[5].startswith("violation: /srv/www was mounted on two nodes")
    assert explain(run).links[1].log_line == "rs-02 pacemaker: the line of member.lost"


def test_no_reason_is_given_that_the_log_does_not_show(tmp_path):
    account = texts(saved(tmp_path, double_mount()))
    assert "decision: No fencing was requested" in account and "because" not in " ".join(account)


@pytest.mark.parametrize(("is_off", "ending"), [(False, "2.0 s, but rs-01 was not powered off"), (True, "after 2.0 s")])
def test_a_false_fencing_is_named(tmp_path, is_off, ending):
    log = decide(double_mount(), 11.5, "fencing.end", target=A, result="OK", seconds=2.0)
    if is_off:
        log.off(11.4, A).power(11.6, A, "on").agent(11.7, A).mount(11.8, A)
    assert any(text.endswith(ending) for text in texts(saved(tmp_path, log)))


def test_a_violation_without_any_cause_says_so(tmp_path):
    log = decide(Log().baseline().ready(1).ticks(0.1, 20, A, B).mount(12, B).end(20), 0.5, "dc.elected")
    assert texts(saved(tmp_path, log))[-1] == "The run does not show the cause."


def slow_failover(lost_s: float, fenced_s: float) -> Log:
    log = decide(decide(outage(30), lost_s, "member.lost", member=A), lost_s, "fencing.begin", target=A)
    decide(log, fenced_s, "fencing.end", target=A, result="OK", seconds=fenced_s - lost_s)
    start = {"action": "start", "resource": "web-daemon", "on": B}
    return decide(log, 29.9, "operation.end", **start, result="ok", seconds=29.9 - fenced_s)


@pytest.mark.parametrize(
    ("lost_s", "fenced_s", "cause"),
    [
        (23, 28, "for 18.0 s, the cluster had not yet detected the loss of rs-01"),
        (7, 28, "for 21.0 s, the cluster waited for the fencing of rs-01"),
        (7, 12, "for 17.9 s, the cluster waited for the start of web-daemon on rs-02"),
    ],
)
def test_a_slow_failover_is_put_down_to_its_longest_wait(tmp_path, lost_s, fenced_s, cause):
    assert explain(saved(tmp_path, slow_failover(lost_s, fenced_s))).opening[1] == f"Cause: {cause}."


def test_a_hang_that_nobody_noticed_is_not_blamed_for_a_later_loss(tmp_path):
    log = Log().baseline().ready(1).good(1, 5, A).bad(5, 50).good(50, 60, B).ticks(0.1, 60, B)
    decide(log, 0.5, "dc.elected")
    log.fault(5, "hang", A, impact=LOST_A, healed=6).power(5.01, A, "paused").power(6, A, "resumed")
    log.fault(8, "shutdown", A, id=2, impact=Impact(left=frozenset({A}))).off(42, A, "poweroff")
    decide(log, 43, "member.lost", member=A)
    log.mount(49.7, B).vip(49.8, B).listen(49.9, B).end(60)
    outage_text, cause = explain(saved(tmp_path, log)).opening[:2]
    assert "failover budget" in outage_text and "had not yet detected" not in cause


def test_the_terminal_leads_with_the_harm_folds_what_passed_and_ends_with_commands(tmp_path):
    facts = {"origin": "a b.feature::test_x[web-2]", "seed": 8, "repetition": 2, "driver": "virtual", "trace_hash": "x"}
    lines = failure_text(saved(tmp_path, double_mount(), **facts)).splitlines()
    assert lines[0].startswith("FAIL: /srv/www was mounted on two nodes") and "PASS" not in "".join(lines)
    assert sum("checks passed, and" in line for line in lines) == 1
    assert lines[-5:] == [
        "rerun: pytest 'a b.feature::test_x[web-2]' --fenceline-driver=virtual --fenceline-seed=7 "
        "--fenceline-release=bookworm --fenceline-repeat=2",
        f"replay: fenceline runs replay {tmp_path} --until {logs.ns(12.1) / 1e9:.3f}s",
        f"triage: fenceline chaos triage {tmp_path}",
        f"logs: fenceline logs {tmp_path} --around 12.1s",
        f"open: fenceline open {tmp_path}",
    ]


@pytest.mark.parametrize("origin", ["-p evil a.feature::x", "fenceline cluster up", ""])
def test_only_a_scenario_gets_a_pytest_command(tmp_path, origin):
    assert list(next_commands(saved(tmp_path, double_mount(), origin=origin))) == ["logs", "open"]


def test_the_first_repetition_can_be_rerun(tmp_path):
    run = saved(tmp_path, double_mount(), origin="a.feature::test_x[1]", repeated=True)
    assert next_commands(run)["rerun"].endswith("--fenceline-repeat=2")


def test_a_cluster_that_never_was_ready_shows_no_failed_budget_and_no_downtime(tmp_path):
    log = outage(60)
    log.events[:] = [event for event in log.events if not isinstance(event, Ready)]
    run = saved(tmp_path, log)
    text = failure_text(run)
    assert text.startswith("INVALID: evidence: the cluster was never ready") and "FAIL" not in text
    assert headline(run.judgement) == "no downtime was measured"


def test_a_guest_cannot_move_the_cursor(tmp_path):
    log = decide(double_mount(), 11, "fencing.withheld", target=A, why="\x1b[2J{0.__class__}")
    assert "\x1b" not in failure_text(saved(tmp_path, log))


def test_an_unfencing_is_no_false_fencing(tmp_path):
    log = decide(double_mount(), 11.5, "fencing.end", target=A, action="on", result="OK", seconds=0.1)
    assert "powered off" not in " ".join(texts(saved(tmp_path, log)))


def test_an_ordinary_reaction_is_not_presented_as_the_cause(tmp_path):
    log = decide(decide(outage(30), 7, "member.lost", member=A), 8, "fencing.end", target=A, result="OK", seconds=0.1)
    assert "The run does not show the cause" in texts(saved(tmp_path, log))[-1]
    decide(log, 2, "config.changed", change="create maintenance-mode=true")
    assert texts(saved(tmp_path, log))[0] == "decision: The configuration was changed: create maintenance-mode=true"
