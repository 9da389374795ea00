"""Waits for a running cluster."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.cluster.waits import Waits
from fenceline.core.errors import Timeout
from fenceline.observe.log import EventLog


def test_every_service_is_probed_before_the_scenario_starts():
    """In virtual time, the first fault on a reused cluster could otherwise precede the first probe."""
    log = EventLog()
    cluster = SimpleNamespace(log=log, client=SimpleNamespace(services=["web", "db"]))
    log.record("client", None, "reply", {"service": "web", "ok": True})
    with pytest.raises(Timeout, match="a client to probe db"):
        Waits(cluster).first_probes(0.01)
    log.record("client", None, "reply", {"service": "db", "ok": False})
    Waits(cluster).first_probes(0.01)
