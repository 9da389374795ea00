"""The cluster pool: a cluster is reused if it is certainly healthy, and rebuilt otherwise."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.bring_up.cluster import ClusterOptions
from fenceline.bring_up.snapshots import SavedState, Snapshot
from fenceline.core.errors import ClusterError, MachineError
from fenceline.core.progress import Progress
from fenceline.faults import make_fault
from fenceline.machines.protocol import Power
from fenceline.model.event import CommandRun
from fenceline.model.load import load_topology
from fenceline.model.verdict import CheckResult, Judgement, Verdict
from fenceline.scenario import pool as pool_module
from fenceline.scenario.pool import ClusterPool, reset_placement
from fenceline.stacks.keepalived.stack import KeepalivedStack
from tests.clocks import SimulatedClock
from tests.fakes import FakeCluster

OPTIONS = ClusterOptions("uml")


@pytest.fixture
def rig(tmp_path, web, monkeypatch):
    """A pool of fake clusters; ``rig.begin`` counts its calls and switches the log."""

    class Clusters:
        def __init__(self):
            self.lines: list[str] = []
            self.created: list[FakeCluster] = []
            self.begin_count = 0
            self.pool = ClusterPool(OPTIONS, Progress(self.lines.append))

        def make(self, topology, log, consoles, options, progress, snapshot=None):
            if snapshot:
                snapshot.read_state()
            assert options is OPTIONS and log is self.pool.log
            (tmp_path / str(len(self.created))).mkdir()
            self.created.append(
                FakeCluster(topology, log, tmp_path / str(len(self.created)) / "consoles", options, progress)
            )
            self.created[-1].is_restored = snapshot is not None
            return self.created[-1]

        def begin(self):
            self.begin_count += 1
            self.pool.log.switch(tmp_path / f"events-{self.begin_count}.jsonl")
            self.pool.log.record("scenario", None, "scenario.begin", {})

        def acquire(self, topology=web):
            return self.pool.acquire(topology, self.begin, tmp_path / "consoles")

        def has_printed(self, text):
            return any(text in line for line in self.lines)

    clusters, clock = Clusters(), SimulatedClock()
    monkeypatch.setattr(pool_module, "BuiltCluster", clusters.make)
    monkeypatch.setattr(pool_module, "make_clock", lambda *_: clock)
    yield clusters
    for cluster in clusters.created:
        cluster.journal.close(remove=True)
    clock.end()


def kinds(cluster):
    return [event.kind for event in cluster.log.events()]


def test_a_cluster_is_built_after_the_log_has_begun(rig):
    up = FakeCluster.up
    seen = []
    FakeCluster.up = lambda self: seen.append(kinds(self))
    try:
        rig.acquire()
    finally:
        FakeCluster.up = up
    assert seen == [["scenario.begin"]]  # so that its bring-up is judged
    assert (rig.pool.built, rig.pool.reused, rig.begin_count) == (1, 0, 1)


def test_a_deterministic_simulation_is_used_once(rig, monkeypatch):
    first = rig.acquire()
    monkeypatch.setattr(type(rig.pool.log.clock), "is_repeatable", True)
    assert rig.pool.cluster is first
    rig.pool.release(first)
    assert "down" in first.calls and rig.pool.cluster is None


def test_a_simulation_is_reused_on_request(rig, monkeypatch):
    rig.pool = ClusterPool(OPTIONS, rig.pool.progress, is_soak=True)
    first = rig.acquire()
    monkeypatch.setattr(type(rig.pool.log.clock), "is_repeatable", True)
    rig.pool.release(first)
    assert "down" not in first.calls and rig.acquire() is first


def test_a_healthy_cluster_is_reused(rig, tmp_path):
    first = rig.acquire()
    assert rig.pool.release(first) == []
    assert "down" not in first.calls
    assert rig.acquire() is first
    assert "cleanup" in first.stack.calls
    assert (rig.pool.built, rig.pool.reused, rig.begin_count) == (1, 1, 2)
    assert kinds(first)[:2] == ["scenario.begin", "power.on"]  # the new segment starts with the current state
    assert first.calls == ["up", "baseline"] and (tmp_path / "consoles" / "rs-01.log").is_symlink()
    assert rig.has_printed("reused, because it is healthy")


def test_a_cluster_on_which_a_step_ran_a_command_is_not_reused(rig):
    first = rig.acquire()
    first.log.add(CommandRun(node="rs-01", command="touch /etc/fix", status=0))
    rig.pool.release(first)
    assert rig.acquire() is not first


def release_with_restarted_directors(rig, topology, age_s):
    """Return a cluster that was healthy, and whose keepalived is ``age_s(seconds since the release)`` old now."""
    first, released_s = rig.acquire(topology), None

    def run(command, within):
        return SimpleNamespace(out=str(9 if released_s is None else age_s(int(first.clock.now() - released_s))))

    sessions = dict.fromkeys(topology.cluster_nodes, SimpleNamespace(run=run))
    stack = KeepalivedStack(topology, sessions, lambda node: True)
    first.stack.redundancy_problems, first.stack.require_warm_up = stack.redundancy_problems, stack.require_warm_up
    first.waits.healthy(1)
    released_s = first.clock.now()
    assert not first.problems(), "a restart does not delay the recovery"
    rig.pool.release(first)
    return first


def test_a_director_that_has_just_restarted_is_not_reused(rig):
    topology = load_topology("lvs-keepalived")
    first = release_with_restarted_directors(rig, topology, lambda elapsed_s: 0)
    assert rig.acquire(topology) is not first


def test_a_restarted_director_is_reused_after_its_first_health_checks(rig):
    topology = load_topology("lvs-keepalived")
    first = release_with_restarted_directors(rig, topology, lambda elapsed_s: elapsed_s)
    released_s = first.clock.now()
    assert rig.acquire(topology) is first
    assert first.clock.now() - released_s > topology.services["web"].virtual_server.interval


def test_what_happened_between_scenarios_is_in_no_scenarios_log(rig):
    first = rig.acquire()
    rig.pool.release(first)
    first.log.record("test", None, "between")
    rig.acquire()
    assert "between" not in kinds(first)


def test_a_cluster_of_another_topology_is_taken_down(rig):
    first = rig.acquire()
    rig.pool.release(first)
    second = rig.acquire(load_topology("web-iscsi-3"))
    assert second is not first and first.calls[-1] == "down"
    assert (rig.pool.built, rig.pool.reused) == (2, 0)


def test_a_cluster_with_other_timing_is_not_reused(rig, web):
    first = rig.acquire()
    rig.pool.release(first)
    assert rig.acquire(web.model_copy(update={"boot_deadline": 99.0})) is not first


@pytest.mark.parametrize(
    "damage",
    [
        lambda cluster: cluster.quorum.update({"rs-02": None}),
        lambda cluster: setattr(cluster.machines["rs-02"], "state", Power.OFF),
        lambda cluster: cluster.answering.update(web=False),
        lambda cluster: setattr(cluster.stack, "changes", {"failures": ("x",)}),
        lambda cluster: setattr(cluster.stack, "broken", ClusterError("no member reports")),
    ],
)
def test_an_unhealthy_cluster_is_rebuilt(rig, damage):
    first = rig.acquire()
    rig.pool.release(first)
    damage(first)
    second = rig.acquire()
    assert second is not first and first.calls[-1] == "down"
    assert (rig.pool.built, rig.pool.reused) == (2, 0)
    assert rig.has_printed("rebuilding the cluster, because")
    assert kinds(second)[0] == "scenario.begin"


def test_release_heals_and_keeps(rig):
    cluster = rig.acquire()
    cluster.faults.inject(make_fault("standby", node="rs-02"))
    assert rig.pool.release(cluster) == []
    assert cluster.faults.active == [] and cluster.stack.standbys == set()
    assert "down" not in cluster.calls


def test_an_unhealable_cluster_is_taken_down(rig):
    cluster = rig.acquire()
    cluster.faults.inject(make_fault("standby", node="rs-02"))
    cluster.stack.deaf = True
    (problem,) = rig.pool.release(cluster)
    assert problem.startswith("standby: ")
    assert cluster.calls[-1] == "down"
    assert rig.acquire() is not cluster


def test_without_reuse_every_scenario_has_its_own(rig):
    rig.pool._reuse = False
    cluster = rig.acquire()
    assert rig.pool.release(cluster) == []
    assert cluster.calls[-1] == "down" and rig.acquire() is not cluster


def test_a_new_clusters_placement_is_reset(rig, monkeypatch):
    monkeypatch.setattr(FakeCluster, "up", lambda self: self.owners.update(web="rs-02"))
    assert rig.acquire().owners == {"web": "rs-01"}


def test_a_new_cluster_whose_service_does_not_move_back_is_not_kept(rig, monkeypatch):
    def up(self):
        self.owners["web"], self.stack.deaf = "rs-02", True

    monkeypatch.setattr(FakeCluster, "up", up)
    with pytest.raises(ClusterError, match="web to move back to rs-01"):
        rig.acquire()
    assert rig.created[0].calls[-1] == "down" and rig.pool._cluster is None


def test_a_cluster_that_does_not_come_up_is_not_kept(rig, monkeypatch):
    def fail(self):
        raise MachineError("rs-01 never booted")

    monkeypatch.setattr(FakeCluster, "up", fail)
    with pytest.raises(MachineError):
        rig.acquire()
    monkeypatch.undo()
    assert rig.pool._cluster is None and rig.pool.built == 0


def test_close_is_idempotent(rig):
    cluster = rig.acquire()
    rig.pool.close()
    rig.pool.close()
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
            "client", node, "reply", {"service": "web", "ok": True, "sender": node, "sent_ns": cluster.clock.now_ns()}
        )

    calls, inspected = [], []
    state, wait_for = cluster.stack.state, cluster.log.wait_for

    def wait(predicate, within, what, since_ns=0):
        inspected.append(what)
        answered("rs-01" if cluster.stack.moves else "rs-02")
        return wait_for(predicate, within, what, since_ns)

    monkeypatch.setattr(cluster.log, "wait_for", wait)
    monkeypatch.setattr(cluster.stack, "state", lambda *a, **k: (calls.append(bool(cluster.stack.moves)), state())[1])
    reset_placement(cluster)
    assert cluster.stack.calls == ["move web rs-01", "clear_moves web"]
    assert inspected == ["web to answer", "rs-01 to answer for web"]
    assert calls.count(True) == 1  # while it moved


def test_no_wait_if_replies_do_not_identify_the_node(cluster):
    assert not cluster.services.wait_for_reply_from("web", "rs-01")


def test_a_reply_to_an_earlier_probe_is_no_arrival(cluster):
    cluster.client.services = ("web",)
    cluster.log.record("client", "rs-01", "reply", {"service": "web", "ok": True, "sender": "rs-01", "sent_ns": 1})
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
        Judgement(Verdict.PASS, (CheckResult("single mount", Verdict.PASS, "both", is_expected_violation=True),)),
        Judgement(Verdict.BROKEN),
        Judgement(Verdict.INVALID),
        Judgement(Verdict.UNKNOWN),
    ],
)
def test_a_cluster_with_a_violation_is_never_reused(rig, judgement):
    cluster = rig.acquire()
    assert rig.pool.release(cluster, judgement) == []
    assert rig.acquire() is not cluster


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
def test_a_cluster_without_violations_is_reused(rig, judgement):
    cluster = rig.acquire()
    assert rig.pool.release(cluster, judgement) == []
    assert rig.acquire() is cluster


def test_a_failed_cleanup_is_retried(rig, monkeypatch):
    cluster = rig.acquire()
    answers = iter([ClusterError("crm_resource failed: 102"), None])

    def cleanup():
        if error := next(answers):
            raise error

    monkeypatch.setattr(cluster.stack, "cleanup", cleanup)
    assert rig.pool.release(cluster) == []
    assert rig.acquire() is cluster and next(answers, "asked twice") == "asked twice"
    assert rig.pool.reused == 1


@pytest.fixture
def snapshot(rig, tmp_path, monkeypatch):
    """The place in the cache where ``rig`` keeps the snapshot of its clusters."""

    def save(cluster):
        draft = Snapshot(tmp_path / "draft")
        draft.folder.mkdir(exist_ok=True)
        draft.write_state(SavedState(secret=b"s", configuration="c", next_record=1))
        return draft

    place = Snapshot(tmp_path / "snapshots/web")
    monkeypatch.setenv("FENCELINE_CACHE", str(tmp_path))
    monkeypatch.setattr(FakeCluster, "save", save, raising=False)
    monkeypatch.setattr(ClusterPool, "_snapshot_of", lambda *_: place)
    return place


def judged(verdict, reason=""):
    return Judgement(verdict, (CheckResult("single mount", verdict, reason),))


def test_a_cluster_is_restored_after_a_clean_run(rig, snapshot):
    rig.pool.release(rig.acquire(), judged(Verdict.PASS))
    rig.pool.close()
    assert rig.acquire().is_restored


@pytest.mark.parametrize(
    "judgement",
    [
        None,
        judged(Verdict.FAIL),
        judged(Verdict.UNKNOWN),
        Judgement(Verdict.PASS, (CheckResult("single mount", Verdict.PASS, "both", is_expected_violation=True),)),
    ],
)
def test_no_snapshot_hides_a_bring_up_that_may_have_violated_an_invariant(rig, snapshot, judgement):
    rig.pool.release(rig.acquire(), judgement)
    assert not snapshot.exists


def test_a_damaged_snapshot_is_removed_and_the_cluster_boots(rig, snapshot):
    snapshot.folder.mkdir(parents=True)
    (snapshot.folder / "snapshot.json").write_text("{")
    assert not rig.acquire().is_restored
    assert not snapshot.exists and rig.has_printed("booting the cluster, because its snapshot cannot be used")
