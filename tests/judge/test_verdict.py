"""Tests of the verdict: precedence, expectations, saved runs, and mutations of a good run."""

from __future__ import annotations

import json
import random
import time
from collections.abc import Callable
from dataclasses import replace

import pytest

from fenceline.diagnosis.result_text import lead_text
from fenceline.judge import INVARIANTS, judge, judge_folder, judgement_to_json, load_run
from fenceline.model.load import dump_topology
from fenceline.model.verdict import Judgement, Verdict
from tests.judge.logs import A, B, Log, green, ns, topology

PASS, FAIL, UNKNOWN, INVALID, BROKEN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN, Verdict.INVALID, Verdict.BROKEN


def judged(log: Log) -> Judgement:
    return judge(log.events, log.topology)


def verdicts(judgement: Judgement) -> dict[str, Verdict]:
    return {result.check: result.verdict for result in judgement.results}


def without(log: Log, *kinds: str, node: str | None = None) -> Log:
    log.events = [event for event in log.events if event.kind not in kinds or (node is not None and event.node != node)]
    return log


def changed(log: Log, kind: str, node: str | None, t: float, /, **change) -> Log:
    """Replace fields of the event of ``kind`` at ``t``. The keyword ``data`` replaces items of its data."""
    matches = [event for event in log.events if event.kind == kind and event.node == node and event.t_ns == ns(t)]
    assert len(matches) == 1, (kind, node, t, matches)
    log.events[log.events.index(matches[0])] = replace(matches[0], **change)
    return log


def no_replies(log: Log, begin: float, end: float) -> Log:
    log.events = [
        event for event in log.events if event.kind != "reply" or not ns(begin) <= event.data["sent_ns"] < ns(end)
    ]
    return log


def failing(log: Log, begin: float) -> Log:
    """Make every request from ``begin`` on fail."""
    log.events = [
        replace(event, data=event.data | {"ok": False, "sender": None})
        if event.kind == "reply" and event.data["sent_ns"] >= ns(begin)
        else event
        for event in log.events
    ]
    return log


def test_the_good_run_passes():
    judgement = judged(green())
    assert judgement.verdict is PASS, judgement.reason
    assert judgement.reason == "all applicable invariants hold (21 of 39 checks do not apply)"
    assert set(verdicts(judgement)) == {"evidence", *INVARIANTS, "steps"}
    assert set(verdicts(judgement).values()) == {PASS, Verdict.NOT_APPLICABLE}


def in_place_of(log: Log, new: str, old: str) -> Log:
    """Remove the resources of ``new``, and start them on ``old`` once it has returned."""
    for kind in ("mount", "address", "listen"):
        log = without(log, kind, node=new)
    return log.mount(17, old).vip(18, old).listen(19, old)


MUTATIONS: list[tuple[str, Callable[[Log], Log], str, Verdict]] = [
    ("the power cut never came", lambda log: without(log, "power.off"), "fence before takeover", FAIL),
    (
        "it came after the takeover",
        lambda log: changed(log, "power.off", A, 7.1, t_ns=ns(9.2)),
        "fence before takeover",
        FAIL,
    ),
    ("mounted before the fence", lambda log: changed(log, "mount", B, 9.0, t_ns=ns(7.0)), "single mount", FAIL),
    ("address before the fence", lambda log: changed(log, "address", B, 9.5, t_ns=ns(7.0)), "single VIP owner", FAIL),
    ("the old owner mounts again", lambda log: log.mount(16, A), "single mount", FAIL),
    ("the old owner takes the address again", lambda log: log.vip(16, A), "single VIP owner", FAIL),
    ("the old owner answers ARP again", lambda log: log.arp(16.5, A), "single VIP owner", FAIL),
    ("an unknown MAC answers ARP", lambda log: log.arp(16.5, None), "single VIP owner", FAIL),
    (
        "paused instead of off",
        lambda log: changed(log, "power.off", A, 7.1, kind="power.paused", data={}),
        "fence before takeover",
        FAIL,
    ),
    ("a BMC lies", lambda log: log.bmc(18, B, "off"), "fence before takeover", FAIL),
    (
        "the survivor had no quorum",
        lambda log: changed(log, "quorum", B, 6.2, data={"quorate": False, "members": [B]}),
        "no service without quorum",
        FAIL,
    ),
    (
        "the returning node starts the daemon too early",
        lambda log: log.listen(14, A).listen(14.5, A, False),
        "no service without quorum",
        FAIL,
    ),
    (
        "there was no fault",
        lambda log: without(log, "fault.begin", "fault.injected", "fault.confirmed", "fault.healed"),
        "healthy cluster fences nobody",
        FAIL,
    ),
    (
        "the fence came before the fault",
        lambda log: changed(log, "bmc.request", A, 7.0, t_ns=ns(4.5)),
        "healthy cluster fences nobody",
        FAIL,
    ),
    ("the survivor is fenced, too", lambda log: log.bmc(24.2, B).off(24.3, B), "one fault, one fencing", FAIL),
    ("the fenced node is fenced again", lambda log: log.bmc(24.2, A).off(24.3, A), "one fault, one fencing", FAIL),
    (
        "a harmless fault, and somebody is fenced",
        lambda log: changed(
            log,
            "fault.begin",
            None,
            5,
            data={"id": 1, "fault": "config-change", "targets": [], "params": {}, "impact": {}},
        ),
        "fenced only for cause",
        FAIL,
    ),
    (
        "the service is restarted for nothing",
        lambda log: log.listen(20, B, False).listen(22, B),
        "moved only for cause",
        FAIL,
    ),
    ("the node that was lost had it again", lambda log: in_place_of(log, B, A), "standby takes over", FAIL),
    ("the service did not come back", lambda log: failing(log, 10.2), "failover budget", FAIL),
    ("it came back too late", lambda log: failing(log, 7.1).good(18, 25, B), "failover budget", FAIL),
    (
        "a step failed",
        lambda log: log.add(
            21, "scenario", None, "step", text="the VIP stays", status="failed", error="it moved", seconds=1
        ),
        "steps",
        FAIL,
    ),
    (
        "a step was too late to tell",
        lambda log: log.add(
            21, "scenario", None, "step", text="it rejoins", error="so now", status="undecided", seconds=1
        ),
        "steps",
        UNKNOWN,
    ),
    ("an expected break did not come", lambda log: log.expect_break("single mount"), "single mount", FAIL),
    (
        "the mount was reported very late",
        lambda log: changed(log, "mount", B, 9.0, late_ns=3_000_000_000),
        "single mount",
        UNKNOWN,
    ),
    ("nobody watched the end", lambda log: no_replies(log, 21, 25), "failover budget", UNKNOWN),
    ("never ready", lambda log: without(log, "ready"), "evidence", INVALID),
    ("the fault was not confirmed", lambda log: without(log, "fault.confirmed"), "evidence", INVALID),
    ("nobody asked", lambda log: without(log, "reply"), "evidence", INVALID),
    (
        "an agent was never heard",
        lambda log: without(log, *("tick", "mount", "address", "listen", "quorum", "agent.start"), node=B),
        "evidence",
        INVALID,
    ),
    ("the harness broke", lambda log: log.add(30, "scenario", None, "broken", reason="x"), "evidence", BROKEN),
    ("the client stalled", lambda log: no_replies(log, 12, 19), "evidence", BROKEN),
]


@pytest.mark.parametrize(("case", "mutate", "check", "verdict"), MUTATIONS, ids=[item[0] for item in MUTATIONS])
def test_every_mutation_of_the_good_run_is_found(case, mutate, check, verdict):
    judgement = judged(mutate(green()))
    assert verdicts(judgement)[check] is verdict, [f for f in judgement.results if f.verdict is not PASS]
    assert judgement.verdict is not PASS
    if verdict is not UNKNOWN:
        assert judgement.verdict is verdict, judgement.reason


def broken(log: Log) -> Log:
    return log.add(30, "scenario", None, "broken", reason="the disk is full")


def invalid(log: Log) -> Log:
    return without(log, "fault.confirmed")


def violated(log: Log) -> Log:
    return log.mount(16, A)


def step(log: Log) -> Log:
    return log.add(21, "scenario", None, "step", text="x", status="failed", error="y", seconds=1)


def unknown(log: Log) -> Log:
    return changed(log, "mount", B, 9.0, late_ns=3_000_000_000)


@pytest.mark.parametrize(
    ("mutations", "verdict", "reason"),
    [
        ((), PASS, "all applicable invariants"),
        ((unknown,), UNKNOWN, "single mount"),
        ((unknown, step), FAIL, "steps"),
        ((unknown, invalid), INVALID, "evidence"),
        ((invalid, step), INVALID, "evidence"),
        ((broken, step), BROKEN, "evidence"),
        ((broken, invalid), BROKEN, "the disk is full"),
        ((violated,), FAIL, "single mount"),
        ((violated, step), FAIL, "single mount"),
        ((violated, unknown), FAIL, "single mount"),
        ((violated, invalid), FAIL, "single mount"),
        ((violated, broken, invalid), FAIL, "single mount"),
    ],
)
def test_precedence(mutations, verdict, reason):
    log = green()
    for mutate in mutations:
        log = mutate(log)
    judgement = judged(log)
    assert judgement.verdict is verdict
    assert reason in judgement.reason


def test_lost_writes_give_the_reason_before_other_safety_violations():
    judgement = judged(violated(green()).append(1, 1, A).read_back(20))
    assert verdicts(judgement)["single mount"] is FAIL
    assert judgement.reason.startswith("durability: 1 acknowledged")
    assert lead_text(judgement).endswith("(invariant: durability)")


@pytest.mark.parametrize("check", list(INVARIANTS))
def test_an_expected_violation_that_does_not_occur_fails(check):
    judgement = judged(green().expect_break(check))
    assert judgement.verdict is FAIL
    assert judgement.reason.startswith(f"{check}: a violation was expected and did not occur")


def test_a_failed_step_is_reported_before_the_violation_that_it_prevented():
    log = green().expect_break("single mount").add(21, "scenario", None, "step", text="x", status="failed", error="y")
    assert judged(log).reason.startswith("steps: ") and verdicts(judged(log))["single mount"] is FAIL


def test_an_expected_violation_that_occurs_passes():
    log = violated(green())
    for name in ("single mount", "fence before takeover"):
        log.expect_break(name)
    judgement = judged(log)
    assert judgement.verdict is PASS, judgement.reason
    mount = next(result for result in judgement.results if result.check == "single mount")
    assert mount.reason.startswith("violated as expected: /srv/www was mounted on two nodes")
    assert mount.evidence


def test_an_undecided_expected_violation_stays_undecided():
    assert verdicts(judged(unknown(green()).expect_break("single mount")))["single mount"] is UNKNOWN


def test_an_undecided_step_makes_a_missing_violation_unknown():
    """A starved host ends the scenario at the step's deadline, so neither the step nor the violation was decided."""
    left_open = (
        green()
        .expect_break("single mount")
        .add(21, "scenario", None, "step", text="x", status="undecided", error="the host took it", seconds=1)
    )
    judgement = judged(left_open)
    assert judgement.verdict is UNKNOWN and verdicts(judgement)["single mount"] is UNKNOWN
    assert "had not occurred when a step was left undecided" in judgement.reason


def test_a_missing_expected_violation_proves_nothing_in_an_invalid_run():
    assert judged(invalid(green()).expect_break("single mount")).verdict is INVALID


def test_the_failed_step_is_quoted():
    judgement = judged(step(green()))
    assert judgement.reason == 'steps: "x" failed at 21.000 s: y'


def test_an_empty_log_is_broken():
    judgement = judge([], topology())
    assert judgement.verdict is BROKEN
    assert judgement_to_json(judgement)


def test_a_log_without_an_end_is_broken_but_hides_no_violation():
    """The harness was killed or its disk was full, so the rest of the run is unknown."""
    log = green()
    log.events = [event for event in log.events if event.kind != "scenario.end"]
    assert judged(log).verdict is BROKEN and "the log is incomplete" in judged(log).reason
    assert judged(log.mount(20, A)).verdict is FAIL


@pytest.mark.parametrize(
    ("why", "action", "ok", "expected"),
    [
        ("power_off", "on", True, [7.1]),
        ("power_off", "off", True, [7.1]),
        ("power_off", "status", True, []),
        ("power_off", "off", False, []),
        ("fence", "on", True, [5.0]),
    ],
)
def test_the_fencing_of_a_node_that_is_off_counts_once(why, action, ok, expected):
    log = Log().baseline().ready().off(5, A, why).bmc(7, A, action, ok=ok).bmc(8, A, action, ok=ok).end(10)
    assert judged(log).figures["fenced"] == [{"node": A, "at_s": at_s} for at_s in expected]


def test_the_figures():
    figures = judged(green()).figures
    assert (figures["requests"], figures["requests_failed"]) == (1150, 155)
    assert figures["fenced"] == [{"node": A, "at_s": 7.1}]
    assert figures["faults"] == [
        {"id": "1", "fault": "network-cut", "targets": [A], "begin_s": 5.0, "confirmed_s": 5.4, "healed_s": 12.0}
    ]


# --- saved runs -----------------------------------------------------------------------------------------------


@pytest.fixture
def saved(tmp_path):
    def save(log: Log, tail: str = ""):
        (tmp_path / "topology.yaml").write_text(dump_topology(log.topology))
        (tmp_path / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in log.events) + tail)
        return tmp_path

    return save


def test_a_saved_run_is_judged_to_the_same_bytes(saved):
    log = violated(green())
    first = judgement_to_json(judged(log))
    folder = saved(log)
    assert judgement_to_json(judge_folder(folder)) == first
    assert judgement_to_json(judge_folder(str(folder))) == first
    assert json.loads(first)["verdict"] == "FAIL"


def test_the_order_of_arrival_does_not_change_the_verdict():
    shuffled = green()
    random.Random(7).shuffle(shuffled.events)
    # only the arrival order of events with equal timestamps may differ
    assert judged(shuffled).verdict is PASS


def test_a_half_written_last_line_is_left_out(saved):
    log = green()
    half = log.events[-1].to_json()[:40]
    assert load_run(saved(log, half))[0] == log.events
    assert load_run(saved(log, "\xff"[:1]))[0] == log.events


def test_a_complete_last_line_without_a_newline_is_read(saved):
    log = green()
    extra = log.events[0].to_json()
    assert len(load_run(saved(log, extra))[0]) == len(log.events) + 1


@pytest.mark.parametrize("data", [{}, {"version": 2}])
def test_a_log_of_another_version_is_refused(saved, data):
    log = green()
    log.events = [replace(event, data=data) if event.kind == "scenario.begin" else event for event in log.events]
    with pytest.raises(ValueError, match="the log has version [02], and this Fenceline reads version 1"):
        load_run(saved(log))


def test_a_bad_line_in_the_middle_is_an_error(saved):
    folder = saved(green())
    path = folder / "events.jsonl"
    path.write_text("{oops\n" + path.read_text())
    with pytest.raises(ValueError, match=r"events\.jsonl:1: "):
        load_run(folder)


@pytest.mark.integration
def test_a_hundred_thousand_events_are_judged_quickly():
    log = green()
    original_events = log.events[:]
    for second in range(1, 80):  # repeat the replies and ticks of the passing run
        log.events += [
            replace(
                event,
                t_ns=event.t_ns + second * 25_000_000_000,
                data=event.data | {"sent_ns": event.data["sent_ns"] + second * 25_000_000_000},
            )
            for event in original_events
            if event.kind == "reply"
        ]
    log.events = [event for event in log.events if event.kind != "scenario.end"]
    assert len(log.events) > 99_000
    started_at = time.process_time()
    judged(log)
    assert time.process_time() - started_at < 20  # takes about 1 s on a development machine
