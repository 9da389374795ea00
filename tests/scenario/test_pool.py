"""The cluster pool: a cluster is reused if it is certainly healthy, and rebuilt otherwise."""

from __future__ import annotations

import pytest

from fenceline.cluster.cluster import ClusterOptions
from fenceline.core.errors import ClusterError, MachineError
from fenceline.core.progress import Progress
from fenceline.faults import make_fault
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology
from fenceline.model.verdict import VIOLATED_AS_EXPECTED, CheckResult, Judgement, Verdict
from fenceline.scenario import pool as pool_module
from fenceline.scenario.pool import ClusterPool, reset_placement
from tests.clocks import SimulatedClock
from tests.fakes import FakeCluster

OPTIONS = ClusterOptions("uml")


@pytest.fixture
def world(tmp_path, web, monkeypatch):
    """A pool of fake clusters; ``world.begin`` counts its calls and switches the log."""

    class Clusters:
        def __init__(self):
            self.lines: list[str] = []
            self.made: list[FakeCluster] = []
            self.begun = 0
            self.pool = ClusterPool(OPTIONS, Progress(self.lines.append))

        def make(self, topology, log, consoles, options, progress):
            assert options is OPTIONS and log is self.pool.log
            (tmp_path / str(len(self.made))).mkdir()
            self.made.append(FakeCluster(topology, log, tmp_path / str(len(self.made)) / "consoles", options, progress))
            return self.made[-1]

        def begin(self):
            self.begun += 1
            self.pool.log.switch(tmp_path / f"events-{self.begun}.jsonl")
            self.pool.log.record("scenario", None, "scenario.begin", {})

        def acquire(self, topology=web):
            return self.pool.acquire(topology, self.begin, tmp_path / "consoles")

        def said(self, text):
            return any(text in line for line in self.lines)

    made, clock = Clusters(), SimulatedClock()
    monkeypatch.setattr(pool_module, "Cluster", made.make)
    monkeypatch.setattr(pool_module, "make_clock", lambda *_: clock)
    yield made
    for cluster in made.made:
        cluster.journal.close(remove=True)
    clock.end()


def kinds(cluster):
    return [event.kind for event in cluster.log.events()]


def test_a_cluster_is_built_after_the_log_has_begun(world):
    up = FakeCluster.up
    seen = []
    FakeCluster.up = lambda self: seen.append(kinds(self))
    try:
        world.acquire()
    finally:
        FakeCluster.up = up
    assert seen == [["scenario.begin"]]  # so that its bring-up is judged
    assert (world.pool.built, world.pool.reused, world.begun) == (1, 0, 1)


def test_a_deterministic_simulation_is_used_once(world, monkeypatch):
    first = world.acquire()
    monkeypatch.setattr(type(world.pool.log.clock), "is_repeatable", True)
    assert world.pool.cluster is first
    world.pool.release(first)
    assert "down" in first.calls and world.pool.cluster is None


def test_a_simulation_is_reused_on_request(world, monkeypatch):
    world.pool = ClusterPool(OPTIONS, world.pool.progress, reuse_simulations=True)
    first = world.acquire()
    monkeypatch.setattr(type(world.pool.log.clock), "is_repeatable", True)
    world.pool.release(first)
    assert "down" not in first.calls and world.acquire() is first


def test_a_healthy_cluster_is_reused(world, tmp_path):
    first = world.acquire()
    assert world.pool.release(first) == []
    assert "down" not in first.calls
    assert world.acquire() is first
    assert "cleanup" in first.stack.calls
    assert (world.pool.built, world.pool.reused, world.begun) == (1, 1, 2)
    assert kinds(first)[:2] == ["scenario.begin", "power.on"]  # the new segment starts with the current state
    assert first.calls == ["up", "baseline"] and (tmp_path / "consoles" / "rs-01.log").is_symlink()
    assert world.said("reused, because it is healthy")


def test_what_happened_between_scenarios_is_in_no_scenarios_log(world):
    first = world.acquire()
    world.pool.release(first)
    first.log.record("test", None, "between")
    world.acquire()
    assert "between" not in kinds(first)


def test_a_cluster_of_another_topology_is_taken_down(world):
    first = world.acquire()
    world.pool.release(first)
    second = world.acquire(load_topology("web-iscsi-3"))
    assert second is not first and first.calls[-1] == "down"
    assert (world.pool.built, world.pool.reused) == (2, 0)


def test_a_cluster_with_other_timing_is_not_reused(world, web):
    first = world.acquire()
    world.pool.release(first)
    assert world.acquire(web.model_copy(update={"boot_deadline": 99.0})) is not first


@pytest.mark.parametrize(
    "harm",
    [
        lambda cluster: cluster.quorum.update({"rs-02": None}),
        lambda cluster: setattr(cluster.machines["rs-02"], "state", Power.OFF),
        lambda cluster: cluster.answering.update(web=False),
        lambda cluster: setattr(cluster.stack, "changes", {"failures": ("x",)}),
        lambda cluster: setattr(cluster.stack, "broken", ClusterError("no member reports")),
    ],
)
def test_an_unhealthy_cluster_is_rebuilt(world, harm):
    first = world.acquire()
    world.pool.release(first)
    harm(first)
    second = world.acquire()
    assert second is not first and first.calls[-1] == "down"
    assert (world.pool.built, world.pool.reused) == (2, 0)
    assert world.said("rebuilding the cluster, because")
    assert kinds(second)[0] == "scenario.begin"


def test_release_heals_and_keeps(world):
    cluster = world.acquire()
    cluster.faults.inject(make_fault("standby", node="rs-02"))
    assert world.pool.release(cluster) == []
    assert cluster.faults.active == [] and cluster.stack.standbys == set()
    assert "down" not in cluster.calls


def test_an_unhealable_cluster_is_taken_down(world):
    cluster = world.acquire()
    cluster.faults.inject(make_fault("standby", node="rs-02"))
    cluster.stack.deaf = True
    (problem,) = world.pool.release(cluster)
    assert problem.startswith("standby: ")
    assert cluster.calls[-1] == "down"
    assert world.acquire() is not cluster


def test_without_reuse_every_scenario_has_its_own(world):
    world.pool._reuse = False
    cluster = world.acquire()
    assert world.pool.release(cluster) == []
    assert cluster.calls[-1] == "down" and world.acquire() is not cluster


def test_a_new_clusters_placement_is_reset(world, monkeypatch):
    monkeypatch.setattr(FakeCluster, "up", lambda self: self.owners.update(web="rs-02"))
    assert world.acquire().owners == {"web": "rs-01"}


def test_a_new_cluster_whose_service_does_not_move_back_is_not_kept(world, monkeypatch):
    def up(self):
        self.owners["web"], self.stack.deaf = "rs-02", True

    monkeypatch.setattr(FakeCluster, "up", up)
    with pytest.raises(ClusterError, match="web to move back to rs-01"):
        world.acquire()
    assert world.made[0].calls[-1] == "down" and world.pool._cluster is None


def test_a_cluster_that_does_not_come_up_is_not_kept(world, monkeypatch):
    def fail(self):
        raise MachineError("rs-01 never booted")

    monkeypatch.setattr(FakeCluster, "up", fail)
    with pytest.raises(MachineError):
        world.acquire()
    monkeypatch.undo()
    assert world.pool._cluster is None and world.pool.built == 0


def test_close_is_idempotent(world):
    cluster = world.acquire()
    world.pool.close()
    world.pool.close()
    assert cluster.calls.count("down") == 1


# -- the initial placement --


def test_a_service_on_its_preferred_node_is_left_alone(cluster):
    reset_placement(cluster)
    assert cluster.stack.calls == []


def test_a_service_moves_to_its_preferred_node(cluster):
    cluster.owners["web"] = "rs-02"
    reset_placement(cluster)
    assert cluster.stack.calls == ["move web rs-01", "clear_moves web"]
    assert cluster.owners["web"] == "rs-01" and not cluster.stack.moves


def test_a_moving_service_is_waited_for_by_its_client_and_the_cluster_is_asked_once(cluster, monkeypatch):
    cluster.owners["web"], cluster.client.services = "rs-02", ("web",)
    monkeypatch.setattr(type(cluster.client), "targets_of", lambda self, service: [], raising=False)

    def answered(node):
        cluster.log.record(
            "client", node, "reply", {"service": "web", "ok": True, "from": node, "sent_ns": cluster.clock.now_ns()}
        )

    asked, looked = [], []
    state, wait_for = cluster.stack.state, cluster.log.wait_for

    def wait(predicate, within, what, since_ns=0):
        looked.append(what)
        answered("rs-01" if cluster.stack.moves else "rs-02")
        return wait_for(predicate, within, what, since_ns)

    monkeypatch.setattr(cluster.log, "wait_for", wait)
    monkeypatch.setattr(cluster.stack, "state", lambda *a, **k: (asked.append(bool(cluster.stack.moves)), state())[1])
    reset_placement(cluster)
    assert cluster.stack.calls == ["move web rs-01", "clear_moves web"]
    assert looked == ["web to answer", "rs-01 to answer for web"]
    assert asked.count(True) == 1  # while it moved


def test_no_wait_if_replies_do_not_identify_the_node(cluster):
    assert not cluster.services.wait_for_reply_from("web", "rs-01")


def test_a_reply_to_an_earlier_probe_is_no_arrival(cluster):
    cluster.client.services = ("web",)
    cluster.log.record("client", "rs-01", "reply", {"service": "web", "ok": True, "from": "rs-01", "sent_ns": 1})
    assert not cluster.services.wait_for_reply_from("web", "rs-01")


def test_a_service_that_does_not_move_back(cluster):
    cluster.owners["web"] = "rs-02"
    cluster.stack.deaf = True
    with pytest.raises(ClusterError, match="web to move back to rs-01"):
        reset_placement(cluster)


def test_an_unhealthy_clusters_placement_is_not_reset(cluster):
    cluster.answering["web"] = False
    with pytest.raises(ClusterError, match="web does not answer"):
        reset_placement(cluster)
    assert cluster.stack.calls == []


@pytest.mark.parametrize(
    "judgement",
    [
        Judgement(Verdict.FAIL, (CheckResult("single mount", Verdict.FAIL, "both"),)),
        Judgement(Verdict.PASS, (CheckResult("single mount", Verdict.PASS, f"{VIOLATED_AS_EXPECTED}: both"),)),
        Judgement(Verdict.BROKEN),
        Judgement(Verdict.INVALID),
        Judgement(Verdict.UNKNOWN),
    ],
)
def test_a_cluster_with_a_violation_is_never_reused(world, judgement):
    cluster = world.acquire()
    assert world.pool.release(cluster, judgement) == []
    assert world.acquire() is not cluster


@pytest.mark.parametrize(
    "judgement",
    [
        Judgement(Verdict.PASS),
        # an ineffective fault, such as packet loss that hit no packet, must not end a soak test
        Judgement(
            Verdict.INVALID,
            (CheckResult("evidence", Verdict.INVALID, "no effect"), CheckResult("quorum", Verdict.PASS, "")),
        ),
    ],
)
def test_a_cluster_without_violations_is_reused(world, judgement):
    cluster = world.acquire()
    assert world.pool.release(cluster, judgement) == []
    assert world.acquire() is cluster


def test_a_failed_cleanup_is_retried(world, monkeypatch):
    cluster = world.acquire()
    answers = iter([ClusterError("crm_resource failed: 102"), None])

    def cleanup():
        if error := next(answers):
            raise error

    monkeypatch.setattr(cluster.stack, "cleanup", cleanup)
    assert world.pool.release(cluster) == []
    assert world.acquire() is cluster and next(answers, "asked twice") == "asked twice"
    assert world.pool.reused == 1
