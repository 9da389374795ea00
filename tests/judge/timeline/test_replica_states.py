"""Tests of the exemption for a DRBD replica whose sync source is lost during a resync."""

from __future__ import annotations

import pytest

from fenceline.judge.timeline.replica_states import ReplicaStates
from fenceline.model.event import Event
from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import Log, ns
from tests.storage.drbd.judging_helpers import FIRST, SECOND, drbd

PASS, FAIL = Verdict.PASS, Verdict.FAIL
CUT = Impact(disturbed=frozenset({"ledger"}))


def disk(log: Log, t: float, state: str, node: str = SECOND, peer: str = "DUnknown") -> Log:
    return log.add(
        t,
        "guest",
        node,
        "drbd.disk",
        0.02,
        resource="r0",
        disk=state,
        peer_disk=peer,
        replication="Off" if peer in ("DUnknown", "Outdated") else "Established",
    )


def lost(log: Log, back: float) -> Log:
    """The source loses its power at 20 s, is on again at 60 s, and the service answers from ``back`` on."""
    log.fault(
        20, "power-off", FIRST, id=9, healed=60, impact=Impact(lost=frozenset({FIRST})), ending={"gone_with": [FIRST]}
    ).off(20, FIRST, "power_off").power(60, FIRST, "on").agent(63, FIRST)
    log.add(70, "guest", FIRST, "quorum", 0.02, quorate=True, members=[FIRST, SECOND])
    for step in range(4000):
        t = step / 10
        ok = t < 20 or t >= back
        log.add(
            t + 0.005,
            "client",
            FIRST if ok else None,
            "reply",
            0.001,
            service="ledger",
            ok=ok,
            sent_ns=ns(t),
            status=None,
            error=None if ok else "no connection",
            sender=FIRST if ok else None,
        )
    return log.end(400)


def base() -> Log:
    log = Log(drbd()).add(0, "scenario", None, "ready", service="ledger")
    for node in (FIRST, SECOND):
        log.power(0, node, "on", baseline=True).add(
            0.1, "guest", node, "quorum", 0.02, quorate=True, members=[FIRST, SECOND]
        )
        disk(log, 0.1, "UpToDate", node)
    return log


def returned(log: Log, t: float) -> Log:
    """The other node was off, and is a member again at ``t``, before its replica has caught up."""
    log.fault(
        5, "power-cut", SECOND, id=2, healed=8, impact=Impact(lost=frozenset({SECOND})), ending={"gone_with": [SECOND]}
    )
    disk(log.off(5, SECOND, "power_off"), 6, "UpToDate", FIRST, "Outdated").power(8, SECOND, "on").agent(11, SECOND)
    return disk(log, 11.5, "Outdated").add(t, "guest", SECOND, "quorum", 0.02, quorate=True, members=[FIRST, SECOND])


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("the other one is up to date", lambda log: log, FAIL),
        ("partly synchronized", lambda log: disk(log, 10, "Inconsistent"), PASS),
        ("synchronized just before", lambda log: disk(disk(log, 10, "Inconsistent"), 18, "UpToDate"), FAIL),
        (
            "invalidated, and synchronized long ago",
            lambda log: disk(
                disk(log.fault(5, "drbd-resync", SECOND, impact=Impact(), ending={"once": True}), 5.1, "Inconsistent"),
                15,
                "UpToDate",
            ),
            FAIL,
        ),
        (
            "behind, as its link is cut",
            lambda log: disk(log.fault(10, "drbd-link-cut", impact=CUT), 12, "Outdated"),
            PASS,
        ),
        # as DRBD 8.4 reports it: a disconnected replica considers itself up to date
        (
            "behind, as only the source knows",
            lambda log: disk(
                disk(log.fault(10, "drbd-link-cut", impact=CUT), 12, "UpToDate"), 12.1, "UpToDate", FIRST, "Outdated"
            ),
            PASS,
        ),
        (
            "each calls the other outdated",
            lambda log: disk(
                disk(log.fault(10, "drbd-link-cut", impact=CUT), 12, "UpToDate", SECOND, "Outdated"),
                12.1,
                "UpToDate",
                FIRST,
                "Outdated",
            ),
            FAIL,
        ),
        (
            "behind according to the source, and synchronized since",
            lambda log: disk(
                disk(log.fault(10, "drbd-link-cut", impact=CUT), 12, "UpToDate", FIRST, "Outdated"),
                16,
                "UpToDate",
                SECOND,
                "UpToDate",
            ),
            FAIL,
        ),
        (
            "behind, and its link was healed",
            lambda log: disk(log.fault(10, "drbd-link-cut", healed=15, impact=CUT), 12, "Outdated"),
            FAIL,
        ),
        ("behind, as it was off until just now", lambda log: returned(log, 18), PASS),
        ("behind, though it had the time to catch up", lambda log: returned(log, 12), FAIL),
    ],
)
def test_whether_the_other_node_is_required_to_run_the_service(case, build, verdict):
    assert lost(build(base()), 75).verdicts() == (FAIL, verdict)


def test_the_service_is_required_again_once_the_sync_source_is_back():
    assert lost(disk(base(), 10, "Inconsistent"), 399).verdicts() == (FAIL, FAIL)


@pytest.mark.parametrize(("outdated", "views"), [(SECOND, {(SECOND, "r0"): "Outdated"}), ("elsewhere", {})])
def test_an_outdated_third_peer_excuses_no_member(outdated, views):
    peers = {SECOND: "UpToDate", "elsewhere": "UpToDate", outdated: "Outdated"}
    data = {"resource": "r0", "disk": "UpToDate", "peer_disk": "Outdated", "replication": "Off", "peers": peers}
    states = ReplicaStates()
    states.apply(Event(0, "guest", FIRST, "drbd.disk", data), drbd())
    assert states.peer_views == views
