"""DRBD faults: what confirms them, and how they are healed."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.core.errors import FaultError
from fenceline.faults import make_fault
from fenceline.faults.storage.drbd import is_in_sync, repair_split_brain
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology, load_with_overrides
from tests.fakes import make_cluster

FIRST, SECOND = "node1", "node2"


@pytest.fixture
def cluster(tmp_path):
    """Return a cluster in which node1 is primary and both nodes are connected."""
    with make_cluster(load_topology("ledger-drbd"), tmp_path) as fake_cluster:
        for node in (FIRST, SECOND):
            fake_cluster.session(node).wait = lambda within: 0.0
        fake_cluster.log.record("guest", FIRST, "tick", {})
        yield fake_cluster


def fault(name: str, node: str | None = SECOND, resource: str = "r0"):
    return make_fault(name, resource=resource, **({"node": node} if node else {}))


def report(cluster, kind: str, node: str, **data):
    cluster.log.record("guest", node, kind, {"resource": "r0", **data})


def report_disk(cluster, node: str, disk: str):
    cluster.drbd[node]["disk"] = disk
    report(cluster, "drbd.disk", node, disk=disk, peer_disk="UpToDate", replication="Established")


@pytest.mark.parametrize(
    ("name", "node"),
    [("drbd-link-cut", None), ("drbd-split-brain", SECOND), ("drbd-disk-failure", FIRST), ("drbd-resync", SECOND)],
)
def test_unknown_resource_is_refused(cluster, name, node):
    with pytest.raises(FaultError, match="no DRBD resource 'r7' in ledger-drbd; there are r0"):
        fault(name, node, "r7").inject(cluster)


# -- the link ------------------------------------------------------------------------------------------------------


def test_only_the_replication_link_is_cut(cluster):
    fault("drbd-link-cut", None).inject(cluster)
    ((command, text),) = cluster.fabric.commands
    assert command == ("nft", "-f", "-")
    assert "tcp dport 7788 counter name dropped drop" in text and "tcp sport 7788 counter name dropped drop" in text
    assert cluster.fabric.tap(FIRST, "storage") in text and cluster.fabric.tap(FIRST, "heartbeat") not in text


def test_a_cut_link_is_confirmed_by_dropped_packets_or_by_both_nodes(cluster):
    cut = fault("drbd-link-cut", None)
    cluster.drbd[FIRST]["connection"] = "Connecting"
    cluster.fabric.drop_counts = lambda table: (9, 9)
    assert cut.confirm(cluster, cluster.clock.now_ns())
    cluster.fabric.drop_counts = lambda table: (0, 0)
    with pytest.raises(FaultError, match="no packet of r0 was dropped"):
        cut.confirm(cluster, cluster.clock.now_ns())
    cluster.drbd[SECOND]["connection"] = "Connecting"
    assert cut.confirm(cluster, cluster.clock.now_ns())["connections"] == {FIRST: "Connecting", SECOND: "Connecting"}


def test_link_is_healed_when_the_replicas_reconnect(cluster):
    cut = fault("drbd-link-cut", None)
    cluster.fabric.answer = lambda arguments: "table bridge fl_drbd_r0"
    cut.heal(cluster)
    assert ("nft", "delete", "table", "bridge", "fl_drbd_r0") in [command for command, _ in cluster.fabric.commands]
    with pytest.raises(FaultError, match="still there"):
        cut.confirm_healed(cluster)
    cluster.fabric.answer = lambda arguments: ""
    cluster.drbd[FIRST]["connection"] = "Connecting"
    with pytest.raises(FaultError, match="to reconnect"):
        cut.confirm_healed(cluster)
    cluster.drbd[FIRST]["connection"] = (
        "StandAlone"  # they connected and went StandAlone: a split brain, although the link works
    )
    assert cut.confirm_healed(cluster)
    cluster.drbd[FIRST]["connection"] = "Connected"
    assert cut.confirm_healed(cluster)


# -- split brain ---------------------------------------------------------------------------------------------------


def test_a_split_brain_needs_a_secondary_and_a_primary_that_writes(cluster):
    with pytest.raises(FaultError, match="node1 is not secondary of r0"):
        fault("drbd-split-brain", FIRST).inject(cluster)
    with pytest.raises(FaultError, match="node1 to write to r0 without its peer"):
        fault("drbd-split-brain").inject(cluster)
    # in any case, the node is secondary again and waits for its peer
    assert cluster.session(SECOND).commands[-1] == "drbdadm secondary r0; drbdadm connect r0"
    cluster.drbd[FIRST]["kib"] = 4
    fault("drbd-split-brain").inject(cluster)


@pytest.mark.parametrize("helper", ["fence-peer", "before-resync-target"])
def test_a_split_brain_is_confirmed_by_drbd(cluster, helper):
    since = cluster.clock.now_ns()
    report(cluster, "drbd.helper", SECOND, helper=helper, status=None)
    with pytest.raises(FaultError, match="not confirmed: node2 was not seen as primary"):
        fault("drbd-split-brain").confirm(cluster, since)
    report(cluster, "drbd.helper", SECOND, helper="split-brain", status=None)
    assert fault("drbd-split-brain").confirm(cluster, since)


def test_a_split_brain_that_drbd_does_not_report_is_confirmed_by_the_promotion(cluster):
    since = cluster.clock.now_ns()
    report(cluster, "drbd.role", SECOND, role="Primary")
    assert fault("drbd-split-brain").confirm(cluster, since) == {"was_primary": SECOND, "reported_by_drbd": False}


def test_split_brain_repair_discards_the_victims_changes(cluster):
    cluster.drbd[SECOND] |= {"connection": "StandAlone"}
    fault("drbd-split-brain").heal(cluster)
    assert "connect --discard-my-data r0" in cluster.session(SECOND).commands[-1]
    assert "discard" not in cluster.session(FIRST).commands[-1] and "connect r0" in cluster.session(FIRST).commands[-1]
    with pytest.raises(FaultError, match="r0 to leave StandAlone"):
        fault("drbd-split-brain").confirm_healed(cluster)
    cluster.drbd[SECOND]["connection"] = "Connected"
    assert fault("drbd-split-brain").confirm_healed(cluster)


@pytest.mark.parametrize("name", ["power-off", "shutdown"])
def test_no_resync_is_awaited_while_another_fault_keeps_the_peer_down(cluster, name):
    cluster.machines[SECOND].state = Power.OFF
    cluster.faults = SimpleNamespace(active=[SimpleNamespace(fault=make_fault(name, node=SECOND))])
    with pytest.raises(FaultError, match=f"{name} keeps node2 down"):
        fault("drbd-disk-failure", FIRST).confirm_healed(cluster)


def test_primary_cannot_be_the_victim(cluster):
    with pytest.raises(FaultError, match="node1 is primary of r0"):
        repair_split_brain(cluster, "r0", FIRST)
    assert cluster.session(FIRST).commands == []


# -- disks ---------------------------------------------------------------------------------------------------------


def test_disk_failure_is_confirmed_and_healed(cluster):
    broken = fault("drbd-disk-failure", FIRST)
    since = cluster.clock.now_ns()
    broken.inject(cluster)
    assert 'fl-drbd-r0 --table "0 $(blockdev --getsz $D) error"' in cluster.session(FIRST).commands[-1]
    with pytest.raises(FaultError, match="gives no I/O error"):
        broken.confirm(cluster, since)
    report_disk(cluster, SECOND, "Diskless")
    with pytest.raises(FaultError):
        broken.confirm(cluster, since)
    report_disk(cluster, FIRST, "Diskless")
    assert broken.confirm(cluster, since)
    broken.heal(cluster)
    assert "linear $D 0" in cluster.session(FIRST).commands[-1] and "attach r0" in cluster.session(FIRST).commands[-1]
    with pytest.raises(FaultError, match="to be the same"):
        broken.confirm_healed(cluster)


@pytest.mark.parametrize(("role", "cleanups"), [("Unconfigured", 1), ("Secondary", 0)])
def test_replacing_the_disk_cleans_up_the_failed_resource(cluster, monkeypatch, role, cleanups):
    """If the disk fails while its node boots, the start fails, and the cluster retries only after a cleanup."""
    calls = []
    monkeypatch.setattr(cluster.stack, "cleanup", calls.append)
    cluster.drbd[SECOND]["role"] = role
    fault("drbd-disk-failure").heal(cluster)
    assert len(calls) == cleanups


@pytest.mark.parametrize(("rate", "seconds"), [("512k", 248), (None, 382.1)])
def test_heal_timeout_allows_for_a_slow_resync(tmp_path, rate, seconds):
    """Copying 64M at 500k a second takes more than two minutes."""
    slow = load_with_overrides(
        "ledger-drbd", (), {"storage": {"drbd": [{"name": "r0", "resync_rate": rate}]}}, "a test"
    )
    with make_cluster(slow, tmp_path) as fake_cluster:
        fake_cluster.drbd[SECOND]["disk"] = "Inconsistent"
        with pytest.raises(FaultError, match=f"waited {seconds} s for both replicas of r0 to be the same"):
            fault("drbd-resync").confirm_healed(fake_cluster)


def test_invalidated_replica_is_confirmed_and_healed(cluster):
    with pytest.raises(FaultError, match="node1 is primary"):
        fault("drbd-resync", FIRST).inject(cluster)
    since = cluster.clock.now_ns()
    fault("drbd-resync").inject(cluster)
    assert cluster.session(SECOND).commands == ["drbdadm invalidate r0"]
    with pytest.raises(FaultError, match="to be Inconsistent"):
        fault("drbd-resync").confirm(cluster, since)
    report_disk(cluster, SECOND, "Inconsistent")
    assert fault("drbd-resync").confirm(cluster, since)
    with pytest.raises(FaultError, match="to be the same"):
        fault("drbd-resync").confirm_healed(cluster)


@pytest.mark.parametrize(
    ("node", "key", "value"),
    [
        (FIRST, "connection", "Connecting"),
        (SECOND, "disk", "Outdated"),
        (FIRST, "peer_disk", "Inconsistent"),
        (SECOND, "kib", 4),
    ],
)
def test_in_sync_needs_both_nodes_to_report_it(cluster, node, key, value):
    assert is_in_sync(cluster, "r0")
    cluster.drbd[node][key] = value
    assert not is_in_sync(cluster, "r0")


def test_node_that_is_off_is_not_in_sync(cluster):
    cluster.machine(SECOND).power_off()
    assert not is_in_sync(cluster, "r0")


def test_a_failed_disk_is_confirmed_even_if_drbd_keeps_it(cluster):
    cluster.session(FIRST).answer = lambda command: (1, "dd: error reading: Input/output error")
    assert fault("drbd-disk-failure", FIRST).confirm(cluster, 0) == {"disk": "UpToDate"}


def test_a_split_brain_that_was_resolved_discards_nothing(cluster):
    report(cluster, "drbd.helper", SECOND, helper="split-brain", status=None)
    report(cluster, "drbd.connection", SECOND, connection="Connected", peer_role="Primary")
    cluster.drbd[SECOND]["connection"] = "Connecting"
    fault("drbd-split-brain").heal(cluster)
    assert not cluster.session(SECOND).commands
