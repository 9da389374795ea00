"""Tests of a service that keeps failing a share of its requests."""

from __future__ import annotations

import pytest

from fenceline.model.impact import Impact
from fenceline.model.verdict import Verdict
from tests.judge.logs import A, B, Log

PASS, FAIL = Verdict.PASS, Verdict.FAIL


@pytest.mark.parametrize(
    ("case", "until", "share", "impact", "verdict"),
    [
        ("a real server is dead, and still gets clients", 40, 8, Impact(lost=frozenset({"real"})), FAIL),
        ("the dead server is detected in time", 13, 2, Impact(lost=frozenset({"real"})), PASS),
        ("one in a hundred fails", 40, 100, Impact(lost=frozenset({"real"})), PASS),
        ("a fault slows the cluster", 40, 8, Impact(slower_s=0.3), PASS),
        ("a fault affects the service's owner", 40, 8, Impact(victims=frozenset({A})), PASS),
    ],
)
def test_a_persistent_share_of_failures_violates_liveness(case, until, share, impact, verdict):
    log = Log().baseline().ready(1).fault(5, "a fault", B, impact=impact)
    for step in range(1200):
        sent = 1 + step / 20
        is_good = not 5 < sent < until or step % share
        log.request(sent, 0.004 if is_good else 0.5, bool(is_good), A if is_good else None)
    result = log.end(61).check("liveness at the end")
    assert result.verdict is verdict, result.reason
    assert verdict is PASS or " requests from " in result.reason
