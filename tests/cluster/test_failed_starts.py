"""A resource that does not start while the cluster comes up."""

from __future__ import annotations

from itertools import product
from types import SimpleNamespace

import pytest

from fenceline.cluster.failed_starts import failed_start, start_error
from fenceline.cluster.waits import Waits
from fenceline.core.errors import ClusterError, StartFailed
from fenceline.judge import judge
from fenceline.model.event import Event
from fenceline.model.load import load_with_overrides
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from tests.fakes import make_cluster, make_context

#: It has a failure-timeout, so the cluster tries a failed start again.
RETRYING = load_with_overrides("orders-drbd", (), None, "")
FINAL = load_with_overrides("orders-drbd", (), {"stack": {"resource_defaults": {}}}, "")
BOTH = ["node1 start error", "node2 start error"]


def operations(lines: list[str]) -> list[Event]:
    events = []
    for t_ns, (node, action, result) in enumerate(line.split(" ", 2) for line in lines):
        data = {"resource": "orders-resource", "action": action, "on": node}
        events.append(Event(t_ns, "log", node, "operation.begin", data))
        events += [Event(t_ns, "log", node, "operation.end", data | {"result": result})] * (result != "...")
    return events


@pytest.mark.parametrize(
    ("topology", "lines", "is_failed"),
    [
        (FINAL, BOTH, True),
        (FINAL, ["node1 start OK", "node2 start OK", *["node1 monitor Promoted"] * 5], False),
        (FINAL, ["node1 start error"] * 2, False),
        (FINAL, ["node1 start Timed Out", "node2 start ..."], False),
        (FINAL, ["node1 start Timed Out", "node2 start ok"], False),
        (FINAL, [*BOTH, "node1 start ok"], False),
        (RETRYING, BOTH, False),
        (RETRYING, BOTH * 2, True),
        (FINAL, ["node1 start ok", "node1 monitor not running"] * 4, False),
        (FINAL, ["node1 start ok", "node1 monitor not running"] * 5, True),
        (FINAL, ["node1 start ok", "node1 monitor Timed Out"] * 5, False),
        (FINAL, ["node1 probe not running", "node2 probe not running"], False),
    ],
)
def test_only_a_start_that_will_not_recover_has_failed(topology, lines, is_failed):
    assert (failed_start(topology, operations(lines), False) is not None) is is_failed


def test_a_start_failure_that_is_not_fatal_is_not_final():
    stack = {"resource_defaults": {}, "start_failure_is_fatal": False}
    topology = load_with_overrides("orders-drbd", (), {"stack": stack}, "")
    assert not failed_start(topology, operations([BOTH[0]] * 3 + [BOTH[1]]), False)


def test_at_the_deadline_one_failed_start_is_enough_unless_it_runs_elsewhere():
    assert failed_start(RETRYING, operations(BOTH[:1]), True)
    assert not failed_start(RETRYING, operations([BOTH[0], "node2 start ok"]), True)


def test_the_wait_ends_at_once_and_the_run_is_invalid(tmp_path):
    with make_cluster(FINAL, tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "orders")
        cluster.client.services, cluster.answering["orders"] = ("orders",), False
        for event in operations(BOTH):
            cluster.log.emit(event)
        start_s = cluster.clock.now()
        with pytest.raises(StartFailed, match="orders-resource.* does not start on node1, node2") as caught:
            Waits(cluster).healthy(200, may_clean_up=True)
        assert cluster.clock.now() - start_s < 5
        context.run.broken(caught.value)
        cluster.log.record("scenario", None, "scenario.end", {})
        judgement = judge(cluster.log.events(), FINAL)
        assert judgement.verdict is Verdict.INVALID
        assert judgement.reason.endswith(caught.value.message)


@pytest.mark.integration
def test_a_service_that_never_answers_is_reported_with_the_error_of_its_last_probe(tmp_path):
    with make_cluster(FINAL, tmp_path) as cluster:
        cluster.client.services, cluster.answering["orders"] = ("orders",), False
        reply = {"service": "orders", "ok": False, "sent_ns": 0, "sender": None, "status": 429, "error": "status 429"}
        cluster.log.record("client", None, "reply", reply)
        with pytest.raises(ClusterError, match="the last probe of orders: status 429"):
            Waits(cluster).healthy(5)


def test_the_error_has_the_programs_own_output(tmp_path):
    journal = (
        "Started orders.service - Order service.\nNo module named 'flask'\n"
        "orders.service: Main process exited, code=exited, status=1/FAILURE\n"
        "orders.service: Failed with result 'exit-code'.\n"
    )
    with make_cluster(FINAL, tmp_path) as cluster:
        resource = SimpleNamespace(name="orders-resource", agent="systemd:orders")
        cluster.state = lambda: SimpleNamespace(resources=[resource])
        cluster.session = lambda node: SimpleNamespace(run=lambda *_, **__: SimpleNamespace(out=journal * 2))
        error = start_error(cluster, failed_start(FINAL, operations(BOTH), False))
    assert isinstance(error, ClusterError)
    assert "node2: No module named 'flask' | orders.service: Main process exited" in error.message


@pytest.mark.parametrize(
    ("is_own", "kinds", "error"),
    [
        (True, ["agent.start"], StartFailed),
        (False, ["agent.start"], StartFailed),
        (True, [], ClusterError),
        (True, ["agent.start", "power.off"], ClusterError),
    ],
)
def test_an_unhealthy_start_is_blamed_on_the_cluster_only_if_its_machines_work(tmp_path, is_own, kinds, error):
    topology = FINAL if is_own else load_with_overrides("web-iscsi", (), None, "")
    with make_cluster(topology, tmp_path) as cluster:
        cluster.problems = lambda: ["the service does not answer on its VIP"]
        cluster.log = EventLog(clock=cluster.clock)
        for kind, node in product(kinds, topology.cluster_nodes):
            cluster.log.record("machine", node, kind, {})
        with pytest.raises(ClusterError, match="does not answer on its VIP") as caught:
            Waits(cluster).healthy(1, may_clean_up=True)
    assert type(caught.value) is error
    assert error is ClusterError or not caught.value.detail


@pytest.mark.parametrize(("result", "is_blamed"), [("error", True), ("Timed Out", False)])
def test_an_overloaded_host_explains_only_a_timeout(tmp_path, monkeypatch, result, is_blamed):
    monkeypatch.setattr("fenceline.cluster.waits.host_delay_s", lambda events, span: 100)
    with make_cluster(FINAL, tmp_path) as cluster:
        cluster.client.services, cluster.answering["orders"] = ("orders",), False
        for event in operations([f"node1 start {result}", f"node2 start {result}"]):
            cluster.log.emit(event)
        with pytest.raises(ClusterError, match="does not start" if is_blamed else "the host is overloaded"):
            Waits(cluster).healthy(1, may_clean_up=True)
