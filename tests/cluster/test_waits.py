"""What a cluster is waited for."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.cluster.waits import Waits
from fenceline.core.errors import Timeout
from fenceline.observe.log import EventLog


def test_every_service_is_asked_in_a_log_before_anything_else_happens():
    """Seen in virtual time: the cluster was reused, and the first fault came before the first question."""
    log = EventLog()
    cluster = SimpleNamespace(log=log, client=SimpleNamespace(services=["web", "db"]))
    log.record("client", None, "reply", {"service": "web", "ok": True})
    with pytest.raises(Timeout, match="a client to ask db"):
        Waits(cluster).first_probes(0.01)
    log.record("client", None, "reply", {"service": "db", "ok": False})
    Waits(cluster).first_probes(0.01)
