"""Fixtures that prepare the event log for a step."""

from __future__ import annotations

import pytest

from tests.fakes import make_cluster, make_context
from tests.judge import logs


@pytest.fixture
def emit(context):
    """Return a function that records an event, by default at the current time."""

    def record(node, kind, seconds_ago=0.0, **data):
        return context.run.log.record("test", node, kind, data, t_ns=context.clock.ago(seconds_ago))

    return record


@pytest.fixture
def hold(emit):
    """Return a function that records that a node takes or releases resources, such as "mount /srv/www"."""

    def record(node, *resources, present=True):
        for kind, value in map(str.split, resources):
            fields = {"mount": ("mountpoint", "mounted"), "address": ("ip", "present"), "listen": ("port", "present")}
            emit(node, kind, **dict(zip(fields[kind], (value, present), strict=True)))

    return record


@pytest.fixture
def reply(context):
    """Return a function that records a reply or a failed request, sent now or ``sent_ago`` seconds ago."""

    def record_reply(node=None, ok=True, service="web", sent_ago=0.0, kind="reply"):
        context.run.log.record(
            "client",
            node,
            kind,
            {
                "service": service,
                "ok": ok,
                "sent_ns": context.clock.ago(sent_ago),
                "sender": node,
                "status": 200 if ok else None,
                "error": None if ok else "refused",
            },
        )

    return record_reply


@pytest.fixture
def judged(tmp_path):
    """Return a function that fills the scenario context's log with a log from the judge's tests."""
    clusters = []

    def load_log(log: logs.Log):
        folder = tmp_path / str(len(clusters))
        folder.mkdir()
        manager = make_cluster(log.topology, folder)
        cluster = manager.__enter__()
        clusters.append(manager)
        context = make_context(cluster, folder, next(iter(log.topology.services)))
        cluster.log.switch(None)  # querying the owner recorded a state event
        for event in log.events:
            cluster.log.emit(event)
        return context

    yield load_log
    for manager in clusters:
        manager.__exit__(None, None, None)
