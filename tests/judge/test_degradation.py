"""Which degraded periods a step may put down to an injected delay."""

from __future__ import annotations

import pytest

from fenceline.judge.expectations.degradation import may_be_degraded_by_fault
from fenceline.judge.timeline.history import History
from fenceline.judge.timeline.outages import service_outages
from fenceline.model.impact import Impact
from tests.judge.logs import A, B, Log


@pytest.mark.parametrize(("slowed", "waited_s", "is_explained"), [(A, 1.0, True), (B, 1.0, False), (A, 0.004, False)])
def test_a_delay_explains_only_the_timeouts_of_its_own_node(slowed, waited_s, is_explained):
    log = Log().baseline().ready(1).good(1, 20, A).bad(10.01, 15, waited_s, interval_s=0.1)
    log.fault(5, "packet-delay", slowed, impact=Impact(slower_for=frozenset({("web", slowed, 0.2)})))
    history = History(log.end(20).events, log.topology)
    (outage,) = service_outages(history, "web")
    assert may_be_degraded_by_fault(history, outage) is is_explained
