"""What test_account.py shares with other tests."""

from __future__ import annotations

import json

from fenceline.diagnosis.run_record import RunRecord, load_run_record
from fenceline.model.event import DECISION_SOURCE, Event
from fenceline.model.impact import Impact
from fenceline.model.load import dump_topology
from tests.judge import logs
from tests.judge.logs import A, B, Log

LOST_A = Impact(lost=frozenset({A}))


def decide(log: Log, t: float, kind: str, node: str = B, **data) -> Log:
    data |= {"program": "pacemaker", "line": f"the line of {kind}"}
    log.events.append(Event(logs.ns(t), DECISION_SOURCE, node, kind, data))
    return log


def saved(folder, log: Log, **facts) -> RunRecord:
    (folder / "events.jsonl").write_text("".join(event.to_json() + "\n" for event in log.events))
    (folder / "topology.yaml").write_text(dump_topology(log.topology))
    (folder / "run.json").write_text(json.dumps(facts))
    return load_run_record(folder)


def double_mount() -> Log:
    """rs-02 loses rs-01 at 10.9 s, and mounts its disk at 12.1 s."""
    log = Log().baseline().ready(1).good(1, 20, A).ticks(0.1, 20, A, B).fault(9, "network-cut", A, impact=LOST_A)
    decide(log.quorum(10.9, B, True, B), 10.9, "member.lost", member=A)
    decide(log, 11, "transition.action", action="Start", subject="web-filesystem", detail="( rs-02 )")
    decide(log, 11, "transition.begin", id="4")
    operation = {"action": "start", "resource": "web-filesystem", "on": B, "transition": "4"}
    decide(
        decide(log, 12, "operation.begin", **operation), 12.1, "operation.end", **operation, result="ok", seconds=0.1
    )
    return log.mount(12.1, B).end(20)


def outage(until: float) -> Log:
    log = Log().baseline().ready(1).good(1, 5, A).bad(5, until).good(until, 40, B).ticks(0.1, 40, B)
    log.fault(5, "power-off", A, impact=LOST_A).off(5, A, "power_off")
    return decide(log, 0.5, "dc.elected").mount(until - 0.3, B).vip(until - 0.2, B).listen(until - 0.1, B).end(40)
