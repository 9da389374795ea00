"""Tests that a service is up only while one node runs all its resources, probed or not."""

from __future__ import annotations

import pytest

from fenceline.model.impact import Impact
from fenceline.model.load import parse_topology
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN
LIVENESS, OTHER = "failover budget", "192.168.98.245"


class TwoServiceLog(Log):
    """A ``Log`` whose service has a second, unprobed address, and that has a second service with only a mount."""

    def other(self, t: float, node: str, present: bool = True) -> TwoServiceLog:
        return self.add(t, "guest", node, "address", 0.02, ip=OTHER, device="eth1", present=present)

    def data(self, t: float, node: str) -> TwoServiceLog:
        return self.add(
            t, "guest", node, "mount", 0.02, source="/dev/sdb", mountpoint="/srv/data", fstype="ext4", mounted=True
        )


def taken_over(address_at: float | None, data: float | None = 0.01) -> TwoServiceLog:
    """rs-01 is lost at 10 s, and rs-02 answers from 13 s on.

    rs-02 gets the other address at ``address_at``, and the second service at ``data``.
    """
    raw = topology().model_dump(mode="json", exclude_unset=True)
    raw["services"]["web"]["group"].insert(1, {"kind": "vip", "address": OTHER})
    raw["storage"]["iscsi"]["luns"].append({"name": "data"})
    raw["services"]["data"] = {
        "group": [{"kind": "filesystem", "lun": "data", "mountpoint": "/srv/data"}],
        "failover_budget": 10,
    }
    log = (
        TwoServiceLog(parse_topology(raw, "a test")).baseline().other(0.01, A).ready(1).good(0.1, 10, A, interval_s=0.1)
    )
    if data is not None:
        log.data(data, B)
    log.fault(10, "power-cut", A, impact=Impact(lost=frozenset({A}))).off(10, A, "power_off").quorum(11, B, True, B)
    log.mount(12, B).vip(12.2, B).listen(12.8, B).bad(10, 13, took=0.5, interval_s=0.1).good(13, 40, B, interval_s=0.1)
    return log.other(address_at, B) if address_at is not None else log


@pytest.mark.parametrize(
    ("log", "end", "verdict"),
    [
        (taken_over(12.1), 40, PASS),
        (taken_over(35), 40, FAIL),
        (taken_over(None), 40, FAIL),
        (taken_over(None), 18, UNKNOWN),  # its budget is not used up yet
        (taken_over(12.1, data=5), 40, PASS),
        (taken_over(12.1, data=30), 40, FAIL),
        (taken_over(12.1, data=None), 40, FAIL),
    ],
)
def test_unprobed_resources_must_run_too(log, end, verdict):
    result = log.end(end).check(LIVENESS)
    assert result.verdict is verdict, result.reason


def test_a_loss_at_the_moment_of_readiness_counts():
    """In virtual time the first fault has the same timestamp as readiness. The service had started half a second
    before.
    """
    log = (
        Log(topology(budget=30))
        .baseline(B)
        .listen(0.02, B, False)
        .listen(0.7, B)
        .ready(1)
        .fault(1, "power-cut", B, impact=Impact(lost=frozenset({B})))
        .off(1, B, "power_off")
        .quorum(2, A, True, A)
    )
    log.power(3, B, "on").agent(5, B).quorum(8, B, True, A, B).mount(9, B).vip(9, B).listen(9, B)
    assert log.end(40).check("standby takes over").verdict is FAIL
