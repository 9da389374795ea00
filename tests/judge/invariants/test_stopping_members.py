"""A member that has been asked to stop is in the cluster until it has stopped, but can run nothing."""

from __future__ import annotations

import pytest

from fenceline.judge import judge
from fenceline.model.load import load_topology
from fenceline.model.verdict import Verdict
from tests.corpus import runs
from tests.judge.episode_builder import Episode
from tests.judge.logs import A, B, C, Log, pass_if_not_applicable, topology

PASS, FAIL, UNKNOWN = Verdict.PASS, Verdict.FAIL, Verdict.UNKNOWN
FENCED, MOVED, LIVENESS = "fenced only for cause", "moved only for cause", "failover budget"


def stopping(*nodes: str, members: int = 2, confirmed_s: float = 90) -> Episode:
    """Ask ``nodes`` to stop at 5 s. The service runs on A, and has a budget of 10 s."""
    log = Episode(topology(members)).inject(5, "software-stop", nodes=nodes)
    log.events.pop()
    log.add(confirmed_s, "fault", None, "fault.confirmed", id=1, evidence={})
    return log


def cut(log: Episode, node: str = B, t: float = 10, healed: float | None = None) -> Episode:
    return log.inject(t, "network-cut", healed, node=node, networks=("heartbeat",))


def stopped() -> Log:
    return stopping(B, confirmed_s=6).quorum(6, B, False).sees(6, A)


@pytest.mark.parametrize("fenced", [A, B])
@pytest.mark.parametrize(
    ("build", "verdict"),
    [
        pytest.param(lambda: cut(stopping(A, B)).partitioned(12, (A,), (B,)), PASS, id="both are stopping"),
        pytest.param(lambda: cut(stopping(B)).partitioned(12, (A,), (B,)), PASS, id="one is stopping"),
        pytest.param(lambda: cut(stopped().sees(9, A, B)).partitioned(12, (A,), (B,)), PASS, id="it has rejoined"),
        pytest.param(lambda: stopping(A, B).partitioned(12, (A,), (B,)), FAIL, id="nothing was cut"),
        pytest.param(lambda: cut(stopped()), FAIL, id="it had stopped"),
        pytest.param(lambda: cut(stopping(B).cut(6, B, "poweroff").sees(6, A)), FAIL, id="it had shut down"),
        pytest.param(lambda: cut(stopped()).sees(11, B), FAIL, id="it starts behind the cut and claims quorum"),
    ],
)
def test_a_cut_splits_only_nodes_that_are_in_the_cluster(build, verdict, fenced):
    assert build().bmc(13, fenced).off(13.05, fenced).end(100).check(FENCED).verdict is verdict


def test_a_split_ends_when_one_side_has_stopped():
    log = cut(stopping(B)).partitioned(12, (A,), (B,)).quorum(13, B, False)
    assert log.fenced(60, A).end(100).check(FENCED).verdict is FAIL


def test_a_requested_stop_is_not_blamed_on_a_split():
    log = cut(stopping(A)).stops(11, A).end(100)
    log.topology = log.topology.model_copy(update={"survivor": "serving"})
    assert pass_if_not_applicable(log.check("serving side survives")) is PASS


@pytest.mark.parametrize(
    ("build", "verdict"),
    [
        pytest.param(
            lambda: stopping(A, B, confirmed_s=55).add(58, "fault", None, "fault.healed", id=1),
            UNKNOWN,
            id="both are stopping",
        ),
        pytest.param(
            lambda: cut(stopping(A), healed=50).partitioned(12, (A,), (B,)).cut(12, B, "fence").boots(43, B),
            UNKNOWN,
            id="the stopping node wins a split",
        ),
        pytest.param(lambda: stopping(A), FAIL, id="a slow stop delays the takeover"),
        pytest.param(lambda: stopping(A).cut(12, B, "fence").boots(43, B), FAIL, id="the peer is fenced by mistake"),
        pytest.param(lambda: stopping(A, B, confirmed_s=20), FAIL, id="the stop was over"),
        pytest.param(lambda: stopping(A, B).quorum(9, B, False).sees(20, A, B), FAIL, id="one has restarted"),
        pytest.param(lambda: stopping(A, B).cut(9, B, "reboot").boots(10, B), FAIL, id="one has rebooted"),
    ],
)
def test_a_service_is_required_once_a_member_is_not_stopping(build, verdict):
    assert build().stops(8, A).starts(60, B).finish(100).verdicts(LIVENESS) == (FAIL, verdict)


@pytest.mark.parametrize(
    ("name", "params", "nodes", "verdict"),
    [
        *((name, {}, ["node1", "node2"], PASS) for name in ("shutdown", "standby", "component-stop")),
        *((name, {}, ["node1"], FAIL) for name in ("shutdown", "standby", "component-stop")),
        ("network-cut", {"networks": ("service",)}, ["node1", "node2"], FAIL),
    ],
)
def test_a_service_on_a_remote_node_stops_only_if_no_member_can_hold_the_connection(name, params, nodes, verdict):
    log = Episode(load_topology("web-remote"), web="remote1")
    for node in nodes:
        log.inject(10, name, 20, node=node, **params)
    assert log.stops(10.3, "remote1").starts(22, "remote1").end(40).check(MOVED).verdict is verdict


@pytest.mark.parametrize(
    ("name", "members", "start_s", "healed_s", "verdict"),
    [
        pytest.param("component-stop", 2, 10, 20, PASS, id="Pacemaker has restarted since"),
        pytest.param("component-stop", 2, 2, 40, PASS, id="it was down when the node left"),
        pytest.param("component-stop", 2, 2, 4, FAIL, id="it restarted before"),
        pytest.param("component-stop", 2, 35, 40, FAIL, id="it restarts later"),
        pytest.param("component-stop", 3, 10, 20, FAIL, id="a third member remembers"),
        pytest.param("standby", 2, 10, 20, FAIL, id="it kept running"),
    ],
)
def test_a_clean_stop_is_forgotten_when_pacemaker_restarts(name, members, start_s, healed_s, verdict):
    log = stopping(B, members=members, confirmed_s=6).quorum(6, B, False)
    log.sees(6, *(node for node in log.topology.cluster_nodes if node != B)).inject(start_s, name, healed_s, node=A)
    assert log.fenced(30, B).end(60).check(FENCED).verdict is verdict


@pytest.mark.parametrize(
    ("name", "healed_s", "lost", "fenced_s", "verdict"),
    [
        pytest.param("standby", None, True, 13, PASS, id="the survivor is in standby"),
        pytest.param("shutdown", None, True, 13, PASS, id="it is stopping"),
        pytest.param("standby", 9, True, 13, FAIL, id="it can take the connection"),
        pytest.param("standby", None, False, 13, FAIL, id="no fault hit the other member"),
        pytest.param("standby", None, True, 50, FAIL, id="long afterwards"),
    ],
)
def test_a_remote_node_may_be_fenced_if_its_connection_is_unrecoverable(name, healed_s, lost, fenced_s, verdict):
    log = Episode(load_topology("web-remote"), web="remote1").inject(8, name, healed_s, node="node2")
    if lost:
        log.inject(10, "power-off", node="node1").cut(10, "node1")
    log.sees(12, "node2").add(12.5, "guest", "node2", "unclean", target="node1")
    assert log.fenced(fenced_s, "remote1").end(80).check(FENCED).verdict is verdict


@pytest.mark.parametrize(
    ("meanwhile", "verdict"),
    [
        pytest.param(lambda log: log, PASS, id="it is still unclean"),
        pytest.param(lambda log: log.sees(15, A, B, C).sees(21, A, B), FAIL, id="it rejoined before it left"),
        pytest.param(lambda log: log.fenced(14, C), FAIL, id="it has been fenced"),
    ],
)
def test_a_clean_stop_behind_a_cut_does_not_cancel_the_fencing(meanwhile, verdict):
    log = cut(Episode(topology(3)), C, healed=21).sees(12, A, B).sees(12, C, quorate=False)
    log.add(12.5, "guest", A, "unclean", target=C).inject(20, "software-stop", nodes=(C,)).quorum(21, C, False)
    assert meanwhile(log).fenced(70, C).end(100).check(FENCED).verdict is verdict


@pytest.mark.parametrize(
    ("run", "seconds"),
    [
        pytest.param("58385d", 57.8, id="a partition while both nodes are stopping"),
        pytest.param("43855f", 16.5, id="a remote node loses its last member"),
        pytest.param("e29a55", 15.99, id="Pacemaker restarts on the last member"),
        pytest.param("abf115", 0.00, id="a node stops behind a cut"),
        pytest.param("7b9f11", 21.28, id="a remote connection is unrecoverable"),
        pytest.param("242454", 2.88, id="the active node is cut off while it stops"),
    ],
)
def test_real_runs_pass_with_their_full_downtime(run, seconds):
    (archive,) = runs.RUNS.glob(f"cases/*-{run}.*")
    judgement = judge(*runs.load(archive))
    assert judgement.verdict is PASS, judgement.reason
    longest_s = max((incident.seconds for incident in judgement.incidents), default=0)
    assert longest_s == pytest.approx(seconds, abs=0.05)
