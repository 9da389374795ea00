"""A reachable cluster that reports no state has failed. That is not a failure of the harness."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, ClusterSilent
from fenceline.judge.expectations import check
from fenceline.judge.invariants.membership import status_timeout_s
from fenceline.judge.timeline.history import build_history
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from fenceline.steps.assertions import invariant_violated
from tests.fakes import make_cluster, make_context

SILENT = ClusterSilent("no member reports the cluster's state", "rs-01: `crm_mon` did not end", ("rs-01", "rs-02"))


@pytest.fixture
def scene(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        yield make_context(cluster, tmp_path, "web")


def kinds(scene, *wanted):
    return [event for event in scene.run.log.events() if event.kind in wanted]


def test_silence_is_logged_with_the_queried_nodes(scene):
    scene.cluster.stack.broken = SILENT
    with pytest.raises(ClusterSilent):
        scene.cluster.state()
    (event,) = kinds(scene, "state.unknown")
    assert event.data["nodes"] == ("rs-01", "rs-02") and event.data["unreachable"] == ()
    assert event.data["asked_ns"] <= event.t_ns
    scene.cluster.stack.broken = ClusterError("no member reports the cluster's state")
    with pytest.raises(ClusterError):
        scene.cluster.state()
    assert len(kinds(scene, "state.unknown")) == 1  # an unreachable cluster is not silent


def test_a_step_waits_for_as_long_as_the_cluster_may_be_silent(scene):
    scene.cluster.stack.broken = SILENT
    begun = scene.clock.now()
    with pytest.raises(ClusterSilent):
        scene.state()
    assert scene.clock.now() - begun == pytest.approx(status_timeout_s(scene.cluster.topology), abs=0.5)
    scene.cluster.stack.broken = None
    assert scene.state().seen_by == "rs-01"


def test_a_silent_cluster_is_queried_further_and_the_run_is_not_broken(scene):
    scene.cluster.stack.broken = SILENT
    scene.finish(SILENT)
    assert not kinds(scene, "broken")
    asked = kinds(scene, "state.unknown")
    assert len(asked) > 1 and (asked[-1].t_ns - asked[0].data["asked_ns"]) / 1e9 >= status_timeout_s(
        scene.cluster.topology
    )


def test_an_answer_ends_the_queries(scene):
    told = len(kinds(scene, "state"))
    scene.finish(SILENT)
    assert not kinds(scene, "broken") and len(kinds(scene, "state")) == told + 1


def test_trouble_of_the_harness_stays_broken(scene):
    scene.finish(ClusterError("rs-01: no SSH"))
    assert [event.data["reason"] for event in kinds(scene, "broken")] == ["rs-01: no SSH"]


def test_before_the_scenario_has_begun_nothing_is_known_of_the_cluster(scene):
    scene._roles = {}
    scene.finish(SILENT)
    assert kinds(scene, "broken")


def test_an_owner_query_raises_the_silence_too(scene):
    scene.cluster.stack.broken = SILENT
    with pytest.raises(ClusterSilent):
        scene.cluster.services.owner("web")
    scene.cluster.stack.broken = None
    scene.cluster.stack.changes = {"resources": ()}
    with pytest.raises(ClusterError) as caught:
        scene.cluster.services.owner("web")
    assert not isinstance(caught.value, ClusterSilent)  # the cluster answered that it runs nowhere


def test_waiting_for_the_violation_queries_the_state(scene):
    scene.run.log.record("scenario", None, "ready", {"service": "web", "roles": {}, "slowdown": 1.0})
    with pytest.raises(AssertionError):
        invariant_violated(scene, "cluster answers", "5")
    scene.cluster.stack.broken = SILENT
    invariant_violated(scene, "cluster answers", "60")


def test_the_judge_uses_the_logged_silence(scene):
    scene.cluster.stack.broken = SILENT
    scene.run.log.record("scenario", None, "ready", {"service": "web", "roles": {}, "slowdown": 1.0})
    scene.finish(SILENT)
    finding = check("cluster answers", build_history(scene.run.log.events(), scene.cluster.topology))
    assert finding.verdict is Verdict.FAIL, finding.reason
