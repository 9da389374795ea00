"""A reachable cluster that reports no state has failed. That is not a failure of the harness."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, ClusterSilent
from fenceline.judge.declarations import check
from fenceline.judge.invariants.cluster_answers import status_timeout_s
from fenceline.judge.timeline.history import History
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from fenceline.steps.assertions import invariant_violated
from tests.fakes import make_cluster, make_context

SILENT = ClusterSilent("no member reports the cluster's state", "rs-01: `crm_mon` did not end", ("rs-01", "rs-02"))


@pytest.fixture
def context(tmp_path):
    with make_cluster(load_topology("web-iscsi"), tmp_path) as cluster:
        yield make_context(cluster, tmp_path, "web")


def kinds(context, *wanted):
    return [event for event in context.run.log.events() if event.kind in wanted]


def test_silence_is_logged_with_the_queried_nodes(context):
    context.cluster.stack.broken = SILENT
    with pytest.raises(ClusterSilent):
        context.cluster.state()
    (event,) = kinds(context, "state.unknown")
    assert event.nodes == {"rs-01", "rs-02"} and not event.unreachable
    assert event.data["asked_ns"] <= event.t_ns
    context.cluster.stack.broken = ClusterError("no member reports the cluster's state")
    with pytest.raises(ClusterError):
        context.cluster.state()
    assert len(kinds(context, "state.unknown")) == 1  # an unreachable cluster is not silent


def test_a_step_waits_for_as_long_as_the_cluster_may_be_silent(context):
    context.cluster.stack.broken = SILENT
    started_at = context.clock.now()
    with pytest.raises(ClusterSilent):
        context.state()
    assert context.clock.now() - started_at == pytest.approx(status_timeout_s(context.cluster.topology), abs=0.5)
    context.cluster.stack.broken = None
    assert context.state().seen_by == "rs-01"


def test_a_silent_cluster_is_queried_further_and_the_run_is_not_broken(context):
    context.cluster.stack.broken = SILENT
    context.finish(SILENT)
    assert not kinds(context, "broken")
    queries = kinds(context, "state.unknown")
    assert len(queries) > 1 and (queries[-1].t_ns - queries[0].data["asked_ns"]) / 1e9 >= status_timeout_s(
        context.cluster.topology
    )


def test_an_answer_ends_the_queries(context):
    state_count = len(kinds(context, "state"))
    context.finish(SILENT)
    assert not kinds(context, "broken") and len(kinds(context, "state")) == state_count + 1


def test_trouble_of_the_harness_stays_broken(context):
    context.finish(ClusterError("rs-01: no SSH"))
    assert [event.data["reason"] for event in kinds(context, "broken")] == ["rs-01: no SSH"]


def test_before_the_scenario_has_begun_nothing_is_known_of_the_cluster(context):
    context._roles = {}
    context.finish(SILENT)
    assert kinds(context, "broken")


def test_an_owner_query_raises_the_silence_too(context):
    context.cluster.stack.broken = SILENT
    with pytest.raises(ClusterSilent):
        context.cluster.services.owner("web")
    context.cluster.stack.broken = None
    context.cluster.stack.changes = {"resources": ()}
    with pytest.raises(ClusterError) as caught:
        context.cluster.services.owner("web")
    assert not isinstance(caught.value, ClusterSilent)  # the cluster answered that it runs nowhere


def test_waiting_for_the_violation_queries_the_state(context):
    context.run.log.record("scenario", None, "ready", {"service": "web", "roles": {}})
    with pytest.raises(AssertionError):
        invariant_violated(context, "cluster answers", "5")
    context.cluster.stack.broken = SILENT
    invariant_violated(context, "cluster answers", "60")


def test_the_judge_uses_the_logged_silence(context):
    context.cluster.stack.broken = SILENT
    context.run.log.record("scenario", None, "ready", {"service": "web", "roles": {}})
    context.finish(SILENT)
    result = check("cluster answers", History(context.run.log.events(), context.cluster.topology))
    assert result.verdict is Verdict.FAIL, result.reason
