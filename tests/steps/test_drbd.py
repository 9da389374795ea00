"""The DRBD steps, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, FaultError, Undecided
from fenceline.model.load import load_topology
from fenceline.steps import drbd
from tests.fakes import make_cluster, make_context
from tests.steps.colours import acted, green, invariant_holds, red

A, B = "the active node", "the standby"


@pytest.fixture
def replicas(tmp_path):
    with make_cluster(load_topology("ledger-drbd"), tmp_path) as fake_cluster:
        yield make_context(fake_cluster, tmp_path, "ledger")


@pytest.fixture
def report(replicas):
    def record(kind, node, **data):
        replicas.run.log.record("guest", node, kind, {"resource": "r0", **data})

    return record


@pytest.fixture
def ledger(replicas):
    """Append records. ``stored`` lists those that are read back."""

    class Client:
        services = ("ledger",)
        names_in: tuple = ()
        is_read = True

        def read_back(self, service):
            if not self.is_read:
                return False
            replicas.run.log.record(
                "client",
                None,
                "ledger.read",
                {
                    "service": service,
                    "sent_ns": replicas.clock.now_ns(),
                    "sender": "node2",
                    "records": [[number, "node1", number] for number in self.stored],
                },
            )
            return self.is_read

        def append(self, number, node):
            replicas.run.log.record(
                "client",
                node,
                "append",
                {
                    "service": "ledger",
                    "id": number,
                    "ok": True,
                    "sent_ns": replicas.clock.now_ns() - 1,
                    "sender": node,
                    "error": None,
                },
            )

    replicas.cluster.append_client = Client()
    return replicas.cluster.append_client


def test_both_replicas_are_the_same(replicas, report):
    for node in ("node1", "node2"):
        red(drbd.in_sync, replicas, "r0", "0.2", match="both replicas of r0 up to date, but .* within")
        report("drbd.connection", node, connection="Connected")
        report("drbd.disk", node, disk="UpToDate", peer_disk="UpToDate")
        report("drbd.oos", node, kib=0)
    green(drbd.in_sync, replicas, "r0", "5")
    report("drbd.oos", "node2", kib=8)
    red(drbd.in_sync, replicas, "r0", "5")
    report("drbd.oos", "node2", kib=0)
    replicas.cluster.machines["node2"].reset()
    red(drbd.in_sync, replicas, "r0", "60")


def test_split_brain_is_reported(replicas, report):
    report("drbd.helper", "node1", helper="fence-peer", status=None)
    red(drbd.split_brain_reported, replicas, "r0", "0.1", match="DRBD reporting a split brain of r0, but .* within")
    green(invariant_holds("no split brain"), replicas)
    report("drbd.helper", "node1", helper="split-brain", status=None)
    green(drbd.split_brain_reported, replicas, "r0", "5")
    red(invariant_holds("no split brain"), replicas, match="the replicas of r0 had diverged")
    replicas.clock.sleep(1)
    acted(replicas)
    red(drbd.split_brain_reported, replicas, "r0", "0.1")  # this fault has caused none


def test_primary_role(replicas, report):
    report("drbd.role", "node1", role="Primary")
    report("drbd.role", "node2", role="Secondary")
    red(drbd.becomes_primary, replicas, B, "r0", "0.1", match="node2 primary of r0, but .* within")
    green(drbd.not_primary, replicas, B, "r0", "0.1")
    report("drbd.role", "node2", role="Primary")
    green(drbd.becomes_primary, replicas, B, "r0", "5")
    red(drbd.not_primary, replicas, B, "r0", "0.1", match="node2 became primary of r0")


def test_an_outdated_replica(replicas, report):
    report("drbd.disk", "node1", disk="Outdated", peer_disk="UpToDate", replication="Off")
    red(drbd.is_outdated, replicas, "r0", B, "0.1", match="node2's replica of r0 outdated, but .* within")
    report("drbd.disk", "node2", disk="Outdated", peer_disk="UpToDate", replication="Off")
    green(drbd.is_outdated, replicas, "r0", B, "5")


def test_lost_at_most(replicas, ledger):
    for number in (1, 2, 3):
        ledger.append(number, "node1")
    ledger.stored = (1, 2, 3)
    green(drbd.lost_at_most, replicas, "0", "ledger")
    ledger.stored = (1,)
    red(drbd.lost_at_most, replicas, "1", "ledger", match="2 acknowledged records of ledger are lost, at most 1")
    # within the step's limit, but more than protocol C allows
    red(drbd.lost_at_most, replicas, "2", "ledger", match="protocol C may lose none")


def test_records_that_cannot_be_read_are_not_intact(replicas, ledger):
    ledger.append(1, "node1")
    ledger.stored = (1,)
    green(drbd.lost_at_most, replicas, "2", "ledger")
    ledger.is_read = False
    with pytest.raises(Undecided, match="could not be read"):
        drbd.lost_at_most(replicas, "2", "ledger")


def test_writer_of_lost_records(replicas, ledger):
    ledger.append(1, "node1")
    ledger.append(2, "node2")
    ledger.stored = (1, 2)
    red(drbd.lost_by, replicas, "ledger", B, match="none is lost")
    ledger.stored = (1,)
    green(drbd.lost_by, replicas, "ledger", B)
    ledger.stored = ()
    red(drbd.lost_by, replicas, "ledger", B, match="some were acknowledged by node1")


def test_waiting_steps(replicas, report):
    report("drbd.oos", "node1", kib=16)
    drbd.is_behind(replicas, "4", "0.1")
    with pytest.raises(FaultError, match="a replica to be 5 blocks behind"):
        drbd.is_behind(replicas, "5", "0.1")
    report("drbd.helper", "node1", helper="fence-peer", status=None)
    report("drbd.helper", "node1", helper="fence-peer", status=1)
    with pytest.raises(FaultError, match="the fence-peer handler of r0"):
        drbd.peer_fenced(replicas, "r0", "0.1")
    report("drbd.helper", "node1", helper="fence-peer", status=4)
    drbd.peer_fenced(replicas, "r0", "0.1")
    drbd.is_secondary(replicas, B, "r0", "0.1")
    with pytest.raises(ClusterError, match="node1 to be secondary of r0"):
        drbd.is_secondary(replicas, A, "r0", "0.1")


def test_split_brain_that_was_not_injected_is_repaired_too(replicas):
    drbd.split_brain_repaired(replicas, "r0", B)
    assert "--discard-my-data" in replicas.cluster.session("node2").commands[-1]
