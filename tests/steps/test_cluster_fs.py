"""The steps of cluster file systems, passing and failing."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, FaultError
from fenceline.steps import cluster_fs
from tests.fakes import make_cluster, make_context
from tests.judge import logs
from tests.judge.logs import A, B
from tests.steps.colours import acted, green, red

FIRST = "the first node"
BOTH = [[1, A, 1], [2, B, 1]]


@pytest.fixture
def farm(tmp_path):
    """Return a context with two healthy nodes that append to one workload. ``read`` holds the records of each node."""

    class Client:
        services = ("web",)

        def read_back(self, service):
            for node, records in context.read.items():
                context.run.log.record(
                    "client",
                    node,
                    "ledger.read",
                    {
                        "service": service,
                        "sent_ns": context.clock.now_ns(),
                        "sender": node,
                        "recipient": node,
                        "records": records,
                    },
                )

    with make_cluster(logs.farm(), tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        context.read = {A: BOTH, B: BOTH}
        cluster.append_client = Client()
        for node in (A, B):
            record_event(context, node, "quorum", 9, quorate=True, members=[A, B])
            record_event(
                context, node, "mount", 9, source="/dev/sda", mountpoint=logs.MOUNT, fstype="gfs2", mounted=True
            )
        yield context


def record_event(context, node, kind, seconds_ago=0.0, **data):
    return context.run.log.record("guest", node, kind, data, t_ns=context.clock.ago(seconds_ago))


def write(context, node, ok=True, seconds_ago=0.0):
    now = context.clock.ago(seconds_ago)
    context.run.log.record(
        "client",
        node if ok else None,
        "append",
        {
            "service": "web",
            "id": now,
            "ok": ok,
            "sent_ns": now,
            "sender": node if ok else None,
            "recipient": node,
            "error": None if ok else "no answer within 2 s",
        },
        t_ns=now,
    )


def answer(context, node):
    context.run.log.record(
        "client",
        node,
        "reply",
        {
            "service": "web",
            "ok": True,
            "sent_ns": context.clock.now_ns(),
            "sender": node,
            "recipient": node,
            "status": 200,
            "error": None,
        },
    )


def lose(context, seconds_ago=0.0):
    record_event(context, A, "quorum", seconds_ago, quorate=True, members=[A])


def test_no_node_is_the_active_one(farm):
    assert [farm.node(role) for role in (FIRST, "the second node", "the storage host")] == [A, B, logs.SAN]
    with pytest.raises(ClusterError, match="is not a node of this topology"):
        farm.node("the active node")


def test_acknowledged_everywhere(farm):
    write(farm, A)
    write(farm, A)
    with pytest.raises(FaultError, match=f"2 records of web acknowledged by {B}"):
        cluster_fs.acknowledged_everywhere(farm, "2", "web", "0.1")
    write(farm, B)
    write(farm, B)
    green(cluster_fs.acknowledged_everywhere, farm, "2", "web", "0.1")


def test_written_again(farm):
    write(farm, A)
    red(cluster_fs.written_again, farm, "web", FIRST, "0.1", match="rs-01 did not lose another node")
    lose(farm)
    write(farm, A)  # before the lock manager knows
    red(cluster_fs.written_again, farm, "web", FIRST, "2", match="web written through rs-01, but .* within")
    write(farm, B)
    write(farm, A, ok=False)
    red(cluster_fs.written_again, farm, "web", FIRST, "0.2", match="not (happen )?within")
    write(farm, A)
    green(cluster_fs.written_again, farm, "web", FIRST, "5")


def test_written_again_after_a_fault_was_healed(farm):
    """The loss preceded the heal. Records from before the heal do not count."""
    lose(farm, 3)
    acted(farm)
    red(cluster_fs.written_again, farm, "web", FIRST, "0.2", match="web written through rs-01, but .* within")
    write(farm, A)
    green(cluster_fs.written_again, farm, "web", FIRST, "5")
    acted(farm)
    farm.run.log.record("fault", None, "fault.begin", {"id": 1, "fault": "x", "targets": [], "params": {}})
    write(farm, A)
    red(cluster_fs.written_again, farm, "web", FIRST, "0.2", match="rs-01 did not lose another node")


def test_written_again_after_manual_fencing(farm):
    lose(farm, 2)
    acted(farm)
    farm.run.log.record(
        "fault", None, "fault.begin", {"id": 2, "fault": "manual-fencing", "impact": {"assumed_fenced": [B]}}
    )
    red(cluster_fs.written_again, farm, "web", FIRST, "0.2", match="web written through rs-01, but .* within")
    write(farm, A)
    green(cluster_fs.written_again, farm, "web", FIRST, "5")


def test_frozen(farm):
    farm.clock.soon(0.05, write, farm, A, False)
    with farm.clock.every(0.1, lambda: answer(farm, A)):
        green(cluster_fs.frozen, farm, "web", FIRST, "0.2")


def test_node_that_writes_is_not_frozen(farm):
    farm.clock.soon(4.9, write, farm, A)
    red(cluster_fs.frozen, farm, "web", FIRST, "5", match="web is not frozen on rs-01: record .* was acknowledged")


def test_writes_before_the_lock_manager_reacts_are_allowed(farm):
    lose(farm)
    farm.clock.soon(0.1, lambda: write(farm, A))
    farm.clock.soon(1.1, write, farm, A, False)
    with farm.clock.every(0.1, lambda: answer(farm, A)):
        green(cluster_fs.frozen, farm, "web", FIRST, "0.2")


def test_freeze_needs_a_write_attempt(farm):
    write(farm, B, ok=False)
    red(cluster_fs.frozen, farm, "web", FIRST, "0.1", match="no record was sent to rs-01")


def test_unresponsive_node_is_not_frozen(farm):
    farm.clock.soon(0.05, write, farm, A, False)
    red(cluster_fs.frozen, farm, "web", FIRST, "0.2", match="web was not answered by rs-01")


def test_froze(farm):
    red(cluster_fs.froze, farm, match="nothing had to freeze")
    lose(farm, 3)
    write(farm, B, ok=False)
    red(cluster_fs.froze, farm, match="rs-01 was given no record of web after it lost rs-02")
    write(farm, A, ok=False)
    green(cluster_fs.froze, farm)
    write(farm, A)
    red(cluster_fs.froze, farm, match="cluster file system freezes: rs-01 acknowledged 1 records")


def test_reads_the_same(farm):
    green(cluster_fs.reads_the_same, farm, "web")
    farm.read = {A: BOTH}
    red(cluster_fs.reads_the_same, farm, "web", match="could not be read through rs-02")
    farm.read = {A: BOTH, B: BOTH[:1]}
    red(cluster_fs.reads_the_same, farm, "web", match="same on every node: the ledger of web differs")


def test_reads_differ(farm):
    red(cluster_fs.reads_differ, farm, "web", match="expected different records of web")
    farm.read = {A: BOTH, B: BOTH[::-1]}
    green(cluster_fs.reads_differ, farm, "web")
