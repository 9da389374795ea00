"""Exemptions are named, scoped and observed. Checks without evidence do not pass, and do not affect each other."""

from __future__ import annotations

import ast
import json
from dataclasses import replace
from pathlib import Path

import pytest

from fenceline.diagnosis.result_text import lead_text
from fenceline.impacts.common_impacts import action_slowed, services_slowed
from fenceline.judge import INVARIANTS, History, check, invariants, judge, judgement_to_json
from fenceline.model.impact import Impact
from fenceline.model.verdict import Judgement, Verdict
from fenceline.report.pages import results_html
from fenceline.report.tables import exemptions_text
from tests.judge.logs import A, B, C, Log, green, ns, topology

LIVENESS, FENCING = "failover budget", "fence before takeover"


def down_until(log: Log, seconds: float, node: str = A) -> Log:
    """Let the service be down from 5 s on, and then answer on ``node``."""
    log.good(0, 5, A).bad(5, seconds, took=0.001, interval_s=0.1)
    return log.good(seconds, seconds + 5, node).end(seconds + 5)


def without_quorum(until_s: float) -> Log:
    """In a generated schedule, a wrong number of expected votes costs all members their quorum from 7 s on."""
    log = Log(topology(3)).baseline().ready().fault(5, "expected-votes", healed=195, impact=Impact(votes=9))
    for node in (A, B, C):
        log.quorum(7, node, False, A, B, C)
    return down_until(log.partitioned(until_s, (A, B, C)).listen(7.1, A, False).listen(200, A), 200).generated()


def test_no_quorum_covers_only_the_time_without_quorum():
    result = without_quorum(195).check(LIVENESS)
    (use,) = result.exemptions
    assert (result.verdict, use.name, use.service) == (Verdict.PASS, "no quorum", "web")
    assert (use.start_ns, use.end_ns) == (ns(7), ns(195))
    assert without_quorum(20).check(LIVENESS).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(
    "impact", [Impact(stopped=frozenset({"web"})), Impact(ineligible=frozenset({B}))], ids=["resource", "node"]
)
@pytest.mark.parametrize(
    ("case", "healed", "fails_again", "verdict"),
    [
        ("the service ran although the fault lasted", None, False, Verdict.FAIL),
        ("it ran once the fault was healed", 42, False, Verdict.UNKNOWN),
        ("it did not keep running", None, True, Verdict.UNKNOWN),
    ],
)
def test_an_obstacle_in_spite_of_which_the_service_runs_is_no_exemption(impact, case, healed, fails_again, verdict):
    log = Log().baseline().ready().fault(2, "a fault", healed=healed, impact=impact)
    log.fault(5, "power-off", A, id=2, impact=Impact(lost=frozenset({A}))).off(5, A, "power_off").quorum(7, B, True, B)
    log.mount(44, B).vip(44.5, B).listen(45, B).good(0, 5, A).bad(5, 45, took=0.001, interval_s=0.1).good(45, 50, B)
    log = log.bad(50, 55, took=0.001) if fails_again else log.good(50, 55, B)
    assert log.good(55, 60, B).end(60).verdicts() == (Verdict.FAIL, verdict)


def test_an_exemption_can_be_switched_off():
    log = without_quorum(195)
    assert check(LIVENESS, History(log.events, log.topology, {"no quorum"})).verdict is Verdict.UNKNOWN


def test_the_verdict_and_the_reports_list_the_exemption_with_its_seconds():
    log = without_quorum(195)
    judgement = judge(log.events, log.topology)
    listed = json.loads(judgement_to_json(judgement))["exemptions"][0]
    assert (listed["name"], listed["check"], listed["service"], listed["seconds"]) == (
        "no quorum",
        LIVENESS,
        "web",
        188,
    )
    assert f'"{LIVENESS}" was not required of web for 188.00 s. A service may stop' in exemptions_text(judgement)
    assert "<td>no quorum</td>" in results_html(judgement)


@pytest.mark.parametrize("confirmed", [True, False])
def test_a_declaration_alone_exempts_nothing(confirmed):
    log = Log().baseline().ready().fault(5, "lun-gone", confirmed=confirmed, impact=Impact(stopped=frozenset({"web"})))
    assert down_until(log, 60).verdicts() == (Verdict.FAIL, Verdict.UNKNOWN)


def test_a_pass_beyond_the_budget_says_so_first():
    judgement = Judgement(Verdict.PASS, (without_quorum(195).check(LIVENESS),))
    caveat = "web was down for 195.020 s, of which 188.000 s were not judged (no running member had quorum)"
    assert judgement.reason.startswith(caveat) and lead_text(judgement).startswith(caveat)


def takeover(impact: Impact, start_s: float) -> Log:
    """rs-01 loses power at 5 s. rs-02 begins to start the application at ``start_s``, which answers at 30 s."""
    log = Log(topology(3)).baseline().ready().fault(4, "slow", impact=impact)
    log.fault(5, "power-off", A, id=2).off(5, A, "power_off").mount(start_s - 1, B).vip(start_s - 0.5, B)
    return down_until(log.add(start_s, "guest", B, "start.begin", resource="web-daemon").listen(30, B), 30, B)


@pytest.mark.parametrize(
    ("case", "impact", "start_s", "verdict"),
    [
        ("the start took the injected time", action_slowed("web", B, "start", 20), 9, Verdict.PASS),
        ("it took much longer", action_slowed("web", B, "start", 5), 9, Verdict.FAIL),
        ("the time passed before the start", action_slowed("web", B, "start", 20), 29, Verdict.FAIL),
        ("another node's start is slow", action_slowed("web", A, "start", 20), 9, Verdict.FAIL),
        ("the stop is slow", action_slowed("web", B, "stop", 20), 9, Verdict.FAIL),
        ("a slow disk may have held up the start", services_slowed(["web"], 30, B), 9, Verdict.UNKNOWN),
        ("but not for that long", services_slowed(["web"], 3, B), 9, Verdict.FAIL),
        ("nor the detection", services_slowed(["web"], 30, B), 29, Verdict.FAIL),
        ("another node's disk is slow", services_slowed(["web"], 30, C), 9, Verdict.FAIL),
        ("another service's disk is slow", services_slowed(["other"], 30, B), 9, Verdict.FAIL),
        ("the cluster waited for its own timeout", Impact(reaction_s=30), 9, Verdict.FAIL),
    ],
)
def test_a_slowdown_exempts_only_what_it_was_seen_to_cost(case, impact, start_s, verdict):
    assert takeover(impact, start_s).verdicts() == (Verdict.FAIL, verdict)


def test_a_slow_link_does_not_exempt_a_hung_application():
    log = Log().baseline().ready().fault(4, "rate-limit", A, impact=services_slowed(["web"], 60, A))
    log.fault(5, "service-hang", A, id=2, impact=Impact(disturbed=frozenset({"web"})))
    assert down_until(log, 40).verdicts() == (Verdict.FAIL, Verdict.FAIL)


@pytest.mark.parametrize(
    ("decided_s", "delay_s", "verdict"), [(7, 0, Verdict.PASS), (39, 0, Verdict.FAIL), (7, 32, Verdict.FAIL)]
)
def test_a_dead_fence_device_exempts_nothing_before_it_is_needed(decided_s, delay_s, verdict):
    fencing = topology().fencing.model_copy(update={"delay": {A: delay_s}})
    log = Log(topology().model_copy(update={"fencing": fencing})).baseline().ready()
    log.fault(4, "fence-device-dead", A, healed=38).fault(5, "hang", A, id=2).power(5, A, "paused")
    log.quorum(decided_s, B, True, B).add(decided_s, "guest", B, "unclean", target=A).bmc(39.1, A).off(39.2, A)
    assert down_until(log, 41, B).verdicts() == (Verdict.FAIL, verdict)


def test_a_flickering_quorum_does_not_renew_the_budget():
    log = Log(topology(3)).baseline().ready().fault(5, "packet-drop", network="heartbeat", percent=90)
    for second in range(10, 300, 10):
        log.quorum(second, A, False, A).quorum(second, B, False, B).quorum(second, C, False, C)
        log.partitioned(second + 0.1, (A, B, C))
    assert down_until(log, 300).verdicts() == (Verdict.FAIL, Verdict.UNKNOWN)


@pytest.mark.parametrize(
    ("before", "verdict"),
    [
        (lambda log: log, Verdict.FAIL),
        (
            lambda log: log.off(2, A, "reboot").power(2, A, "on").partitioned(3, (B,)).partitioned(9, (A, B)),
            Verdict.FAIL,
        ),
        (lambda log: log.off(18, A, "watchdog").power(18, A, "on"), Verdict.PASS),
        (lambda log: log.power(15, A, "paused"), Verdict.PASS),
        (lambda log: log.power(15, A, "paused").power(25, A, "resumed"), Verdict.FAIL),
    ],
    ids=["it kept running", "it had only rebooted earlier", "its watchdog reset it", "it hangs", "it resumes"],
)
def test_a_node_that_is_considered_fenced_must_have_stopped(before, verdict):
    log = before(Log().baseline().ready()).quorum(16, B, True, B).add(20, "guest", B, "fenced", target=A)
    assert log.end(100).check(FENCING).verdict is verdict


@pytest.mark.parametrize(
    ("then", "kinds"),
    [
        (lambda log: log, set()),
        (lambda log: log.quorum(15, A, True, A), {"considered-fenced"}),
        (lambda log: log.quorum(15, A, False, A, B), {"considered-fenced"}),
        (lambda log: log.mount(15, A).mount(21, B), {"mount-taken-while-on"}),
    ],
    ids=["it waits", "it has quorum alone", "it rejoins and is lost again", "it mounts without quorum"],
)
def test_a_node_that_reboots_before_its_loss_is_noticed_has_stopped(then, kinds):
    log = Log().baseline().ready().off(10, A, "reset").power(12, A, "on").quorum(14, A, False, A)
    then(log).quorum(16, B, True, B).add(20, "guest", B, "fenced", target=A)
    assert {problem.kind for problem in log.end(100).check(FENCING).problems} == kinds


@pytest.mark.parametrize(
    ("why", "was_reported", "verdict"),
    [("fence", False, Verdict.PASS), ("fence", True, Verdict.FAIL), ("watchdog", False, Verdict.FAIL)],
)
def test_a_power_cut_by_a_fence_device_may_be_reported_late_but_only_once(why, was_reported, verdict):
    log = Log().baseline().ready().off(3, A, why).power(4, A, "on").partitioned(4, (B,)).partitioned(9, (A, B))
    if why == "fence":
        log.bmc(2.9, A)
    if was_reported:
        log.add(5, "guest", B, "fenced", target=A)
    log.quorum(16, B, True, B).add(20, "guest", B, "fenced", target=A)
    assert log.end(100).check(FENCING).verdict is verdict


def test_checks_without_anything_to_look_at_do_not_apply():
    log = green()
    verdicts = {result.check: result.verdict for result in judge(log.events, log.topology).results}
    for name in ("no split brain", "durability", "cluster file system freezes", "same on every node", "placement"):
        assert verdicts[name] is Verdict.NOT_APPLICABLE


@pytest.mark.parametrize(
    ("kind", "name"),
    [
        ("mount", "single mount"),
        ("address", "single VIP owner"),
        ("listen", "one instance"),
        ("quorum", "no service without quorum"),
    ],
)
def test_missing_evidence_is_unknown(kind, name):
    log = green()
    log.events = [event for event in log.events if event.kind != kind]
    assert log.check(name).verdict is Verdict.UNKNOWN


@pytest.mark.parametrize(("double_mount", "verdict"), [(True, Verdict.FAIL), (False, Verdict.UNKNOWN)])
def test_a_check_that_raises_loses_only_its_own_result(monkeypatch, double_mount, verdict):
    raising = replace(INVARIANTS["placement"], check=lambda _: 1 / 0)
    monkeypatch.setitem(INVARIANTS._items, "placement", raising)
    log = green().mount(4, B) if double_mount else green()
    judgement = judge(log.events, log.topology)
    (result,) = (result for result in judgement.results if result.check == "placement")
    assert judgement.verdict is verdict and result.verdict is Verdict.UNKNOWN and "ZeroDivisionError" in result.reason


@pytest.mark.parametrize(("double_mount", "verdict"), [(True, Verdict.FAIL), (False, Verdict.BROKEN)])
def test_a_damaged_event_does_not_hide_a_violation(double_mount, verdict):
    log = (green().mount(4, B) if double_mount else green()).add(3, "guest", A, "listen", port="eighty", present=True)
    assert judge(log.events, log.topology).verdict is verdict


def test_invariants_do_not_import_each_other():
    folder = Path(invariants.__file__).parent
    for path in folder.rglob("*.py"):
        own = f"{invariants.__name__}.{path.relative_to(folder).parts[0]}."
        imported = [node.module for node in ast.walk(ast.parse(path.read_text())) if isinstance(node, ast.ImportFrom)]
        assert not [name for name in imported if name.startswith(invariants.__name__) and not name.startswith(own)], (
            path
        )
