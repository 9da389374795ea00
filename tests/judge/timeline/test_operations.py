"""When a start is over."""

import pytest

from fenceline.judge import History
from fenceline.judge.timeline import operations as module
from fenceline.judge.timeline.intervals import FOREVER
from tests.judge.logs import A, Log, ns


@pytest.mark.parametrize(("ended", "end_ns"), [("own-vip", ns(6)), ("another", FOREVER)])
def test_a_start_of_a_resource_with_an_unknown_name_ends_with_its_logged_result(monkeypatch, ended, end_ns):
    monkeypatch.setattr(module, "resource_names", lambda *arguments: {None})
    log = Log().baseline().ready(2).add(5, "guest", A, "start.begin", resource="own-vip")
    log.add(6, "log", A, "operation.end", resource=ended, action="start", on=A).end(60)
    (start,) = module.operations(History(log.events, log.topology), "web", A, "start")
    assert start.span.end_ns == end_ns
