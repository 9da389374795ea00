"""The part of a cluster's own log with which the benchmark compares an attached run."""

from __future__ import annotations

import pytest

from benchmarks.attach.verdicts import _excerpt
from tests.judge.logs import B, Log, ns


@pytest.mark.parametrize(("failure_sent_s", "answers"), [(2, True), (4, False)])
def test_only_the_last_request_is_repeated_at_the_end(failure_sent_s, answers):
    log = Log().add(3, "client", B, "reply", service="web", ok=True, sent_ns=ns(3))
    log.add(5, "client", None, "reply", service="web", ok=False, sent_ns=ns(failure_sent_s))
    log.add(20, "scenario", None, "quiet", since_ns=ns(6))
    excerpt = _excerpt(log.events, ns(1), ns(10))
    assert [event.ok for event in excerpt if (event.kind, event.t_ns) == ("reply", ns(10))] == [answers]
