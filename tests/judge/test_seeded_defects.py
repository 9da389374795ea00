"""The judge finds defects that are seeded into good logs, and ignores harmless changes.

``python -m tests.judge.seeded_defects RUNS...`` does the same with saved runs of real clusters."""

from __future__ import annotations

from functools import cache
from random import Random

import pytest

from fenceline.judge import judge
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, farm, green
from tests.judge.seeded_defects import DEFECTS, HARMLESS, LogSpan
from tests.judge.seeded_defects.__main__ import extend_log, judge_defect

#: Defects that do not fit these logs, because they need DRBD or dependent services.
NOT_APPLICABLE = {"second primary", "drbd split brain", "services on the wrong nodes"}


def failover() -> Log:
    """Return a log of a heartbeat cut, with the events of all observers."""
    log = green().watch_links(0.05).arp_sent(9.52, B).routed_replies(0.1, 7, A).routed_replies(10.3, 24.9, B)
    for step in range(120):
        sent = 0.2 + step / 5
        if not 6.9 < sent < 10.2:
            node = A if sent < 7 else B
            log.append(sent, step, node).write(sent + 0.005, node)
    records = [[event.data["id"], event.sender, 1] for event in log.events if event.kind == "append"]
    log.add(3, "stack", A, "state", resources=[]).add(12, "scenario", None, "healing", faults=["network-cut"])
    log.add(24.5, "scenario", None, "recovery", seconds=12.0, within=240.0, problems=[])
    return log.read_back(24.6, *(record for record in records))


def two_writers() -> Log:
    """Return a log in which two nodes append records on a cluster file system."""
    log = Log(farm()).baseline().watch_links(0.05).mount(0.02, B, fstype="gfs2").listen(0.02, B).ready(1)
    log.ticks(0.1, 30, A, B).good(0.1, 30, A, interval_s=0.1)
    for step in range(280):
        log.append(1 + step / 10, step, (A, B)[step % 2], to=(A, B)[step % 2])
        log.write(1.005 + step / 10, (A, B)[step % 2])
    records = [[event.data["id"], event.sender, 1] for event in log.events if event.kind == "append"]
    return log.read_back(29.1, *records, node=A).read_back(29.2, *records, node=B).end(30)


def hang_and_move() -> Log:
    """A node hangs and is fenced; later an administrator sends the service back."""
    log = Log().baseline().watch_links(0.05).ready(2).good(0.1, 5, A).routed_replies(0.1, 4.9, A).ticks(0.1, 5, A)
    log.fault(5, "hang", A, impact=Impact(lost=frozenset({A})), ending={"gone_with": [A]}).power(5, A, "paused")
    log.quorum(6.2, B, True, B).bmc(7, A, "off").off(7.1, A).mount(7.5, B).vip(7.7, B).arp(7.72, B, "gratuitous")
    log.arp_sent(7.72, B).listen(8, B).bad(5.02, 8, took=0.5, interval_s=0.1).good(8.1, 20, B).routed_replies(
        8.2, 20, B
    )
    log.power(10, A, "on").agent(12, A).quorum(12.5, A, True, A, B).quorum(12.5, B, True, A, B).ticks(12, 30, A)
    log.fault(20, "move", B, id=2, healed=25, impact=Impact(disturbed=frozenset({"web"})))
    log.listen(20.2, B, False).vip(20.3, B, False).mount(20.5, B, False).mount(20.8, A).vip(21, A).listen(21.3, A)
    log.arp(21.02, A, "gratuitous").arp_sent(21.02, A).ticks(0.1, 30, B).good(21.4, 30, A).routed_replies(21.5, 30, A)
    log.add(26, "scenario", None, "healing", faults=[]).write(4, A).write(4.9, A).write(10, B)
    return log.add(29, "scenario", None, "recovery", seconds=1.0, within=240.0, problems=[]).end(30)


@cache
def passing_logs() -> tuple[LogSpan, ...]:
    logs = failover(), hang_and_move(), two_writers()
    return tuple(LogSpan(tuple(extend_log(log.events, log.topology)), log.topology) for log in logs)


def test_good_logs_pass_with_harmless_changes():
    for span in passing_logs():
        judgement = judge(span.events, span.topology)
        assert judgement.is_clean, judgement.reason
        for change in HARMLESS:
            judgement = judge(change(span.with_span(span.begin_ns, None, Random(1))), span.topology)
            assert judgement.is_clean, f"{change.__name__}: {judgement.reason}"


@pytest.mark.parametrize("defect", DEFECTS, ids=lambda defect: defect.name)
def test_seeded_defects_are_found(defect):
    trials = [trial for span in passing_logs() for trial in judge_defect(span, defect, Random(defect.name), 3)]
    assert bool(trials) is (defect.name not in NOT_APPLICABLE)
    for trial in trials:
        assert trial.verdict is not Verdict.PASS, f"from {trial.span.begin_ns} to {trial.span.end_ns}"
