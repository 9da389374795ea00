"""Tests of the invariant "serving side survives"."""

from __future__ import annotations

import pytest

from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.invariants.fencing_causes_helpers import fence_and_rejoin, lost_links
from tests.judge.invariants.interruption_causes_helpers import restarted_in_place
from tests.judge.logs import A, B, C, Log, pass_if_not_applicable, topology

SURVIVES = "serving side survives"
PASS, FAIL = Verdict.PASS, Verdict.FAIL


def base(nodes: int = 2, survivor: str = "serving", **quorum) -> Log:
    cluster_topology = topology(nodes, **quorum).model_copy(update={"survivor": survivor})
    return Log(cluster_topology).baseline().ready(1)


def cut(log: Log) -> Log:
    return log.fault(10, "network-cut", B, impact=lost_links(B))


@pytest.mark.parametrize(
    ("case", "build", "verdict"),
    [
        ("no split", base, PASS),
        ("the idle one is fenced", lambda: fence_and_rejoin(cut(base()), 13, B), PASS),
        ("the one that serves is fenced", lambda: fence_and_rejoin(cut(base()), 13, A), FAIL),
        (
            "it is fenced, but the topology allows any survivor",
            lambda: fence_and_rejoin(cut(base(survivor="any")), 13, A),
            PASS,
        ),
        (
            "it is fenced for something else",
            lambda: fence_and_rejoin(base().fault(10, "hang", A, impact=Impact(lost=frozenset({A}))), 13, A),
            PASS,
        ),
        (
            "the service stops there, for want of quorum",
            lambda: cut(base(policy="qdevice")).listen(12, A, False).vip(12, A, False).mount(12, A, False),
            FAIL,
        ),
        ("the service is restarted there", lambda: restarted_in_place(cut(base()), 12, A), FAIL),
        (
            "of three, a lone node can't survive",
            lambda: fence_and_rejoin(base(3).fault(10, "network-cut", A, impact=lost_links(A)), 13, A),
            PASS,
        ),
        (
            "long after the split was healed",
            lambda: fence_and_rejoin(base().fault(10, "network-cut", B, healed=12, impact=lost_links(B)), 100, A),
            PASS,
        ),
    ],
)
def test_serving_side_survives(case, build, verdict):
    result = build().end(300).check(SURVIVES)
    assert pass_if_not_applicable(result) is verdict, result.reason


def test_the_reason_names_the_fenced_serving_node():
    result = fence_and_rejoin(cut(base()), 13, A).end(60).check(SURVIVES)
    for fragment in (f"{A}, which had web, was fenced at 13.000 s", f"network-cut on {B}"):
        assert fragment in result.reason
    assert "does not say which side" in base(survivor="any").end(9).check(SURVIVES).reason


def test_a_split_with_services_on_both_sides_is_not_judged():
    log = cut(base(4, policy="qdevice"))
    assert C in log.topology.cluster_nodes
    log.vip(5, A, False).mount(5, A, False)  # no node runs all its resources
    assert fence_and_rejoin(log, 13, A).end(60).check(SURVIVES).verdict is Verdict.NOT_APPLICABLE
