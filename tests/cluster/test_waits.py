"""Waits for a running cluster."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.cluster.waits import Waits
from fenceline.core.errors import Timeout
from fenceline.model.load import load_topology
from fenceline.observe.log import EventLog
from tests.clocks import SimulatedClock
from tests.fakes import FakeCluster


def test_every_service_is_probed_before_the_scenario_starts():
    """In virtual time, the first fault on a reused cluster could otherwise precede the first probe."""
    log = EventLog()
    cluster = SimpleNamespace(log=log, client=SimpleNamespace(services=["web", "db"]))
    log.record("client", None, "reply", {"service": "web", "ok": True, "sent_ns": 0})
    with pytest.raises(Timeout, match="a client to probe db"):
        Waits(cluster).first_probes(0.01)
    log.record("client", None, "reply", {"service": "db", "ok": False, "sent_ns": 0})
    Waits(cluster).first_probes(0.01)


@pytest.fixture
def nfs(tmp_path):
    """A fake cluster of ha-nfs. ``report(after_s, state)`` schedules a report of the client's lock."""
    clock = SimulatedClock()
    cluster = FakeCluster(load_topology("ha-nfs"), EventLog(clock=clock), tmp_path / "consoles")

    def record(state):
        cluster.log.record("guest", "app-01", "nfs.lock", {"service": "nfs", "state": state}, late_ns=270_000_000)

    cluster.report = lambda after_s, state: clock.soon(after_s, record, state)
    yield cluster
    cluster.down()
    clock.end()


def test_an_nfs_cluster_is_not_ready_without_the_clients_lock(nfs):
    nfs.report(1, "lost")
    with pytest.raises(Timeout, match="app-01 to lock a file on nfs"):
        nfs.waits.workload()
    nfs.report(1, "held")
    nfs.waits.workload()
    assert nfs.sessions[nfs.owners["nfs"]].commands == ["sync --file-system /var/lib/nfs"]


@pytest.mark.parametrize(("is_answering", "reports_s", "wait_s"), [(True, [0.1, 9], 9), (True, [], 65), (False, [], 0)])
def test_the_log_ends_only_after_a_new_test_of_the_lock(nfs, is_answering, reports_s, wait_s):
    nfs.answering["nfs"], start_s = is_answering, nfs.clock.now()
    for after_s in reports_s:
        nfs.report(after_s, "held")
    nfs.waits.last_client_reports()
    assert nfs.clock.now() - start_s == pytest.approx(wait_s, abs=0.01)
