"""Interruptions of a service, steps that wait, and the role "the node that serves now"."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, FaultError, Undecided
from fenceline.model.load import load_with_overrides
from fenceline.model.verdict import Verdict
from fenceline.scenario.windows import Check
from fenceline.steps import interruptions, waiting
from tests.cluster.services_helpers import answers
from tests.fakes import make_cluster, make_context
from tests.steps.colours import acted, fault_was, green, interim, red


def reply(context, node="rs-01", ok=True, ago=0.0, sent_ago=0.0):
    context.run.log.record(
        "client",
        None,
        "reply",
        {
            "service": "web",
            "ok": ok,
            "sent_ns": context.clock.ago(ago + sent_ago),
            "sender": node if ok else None,
            "error": None if ok else "refused",
        },
        t_ns=context.clock.ago(ago),
    )


@pytest.fixture(autouse=True)
def probed_before(context):
    reply(context, ago=1.2)


def test_not_interrupted(context, emit):
    fault_was(context, 1)
    red(interruptions.not_interrupted, context, "web", match="web was not answered")
    emit("rs-01", "mount", seconds_ago=20, mountpoint="/srv/www", mounted=False)  # before the fault
    emit("rs-01", "mount", mountpoint="/srv/other", mounted=False)
    emit("rs-01", "address", ip="192.168.98.244", present=True, baseline=True)
    emit("san-01", "listen", port=80, present=False)
    with answers(context.cluster, "rs-01"):
        green(interruptions.not_interrupted, context, "web")


@pytest.mark.parametrize(
    ("node", "kind", "data", "words"),
    [
        ("rs-01", "mount", {"mountpoint": "/srv/www", "mounted": False}, "the mount of /srv/www ended on rs-01"),
        ("rs-02", "mount", {"mountpoint": "/srv/www", "mounted": True}, "the mount of /srv/www began on rs-02"),
        ("rs-01", "address", {"ip": "192.168.98.244", "present": False}, "the address 192.168.98.244 ended on rs-01"),
        ("rs-01", "listen", {"port": 80, "present": True}, "the daemon on port 80 began on rs-01"),
    ],
)
def test_stopped_or_restarted_resource_is_an_interruption(context, emit, node, kind, data, words):
    emit(node, kind, 20, **{key: not value if isinstance(value, bool) else value for key, value in data.items()})
    emit(node, kind, **data)
    with answers(context.cluster, "rs-01"):
        red(interruptions.not_interrupted, context, "web", match=words)


@pytest.mark.parametrize(
    ("had", "off_ago", "is_interrupted"), [(False, 0.5, False), (True, 5, False), (True, 0.5, True)]
)
def test_reboot_interrupts_only_resources_that_the_node_had(context, emit, had, off_ago, is_interrupted):
    """A rebooted standby reports the mount as absent, although it never had it."""
    fault_was(context, 1)
    emit("rs-02", "mount", seconds_ago=20, mountpoint="/srv/www", mounted=had, baseline=True)
    emit("rs-02", "power.off", seconds_ago=off_ago, why="reboot")
    emit("rs-02", "mount", mountpoint="/srv/www", mounted=False)
    with answers(context.cluster, "rs-01"):
        if is_interrupted:
            red(interruptions.not_interrupted, context, "web", match="the mount of /srv/www ended on rs-02")
        else:
            green(interruptions.not_interrupted, context, "web")


def test_change_that_may_predate_the_step_is_no_interruption(context):
    """Ports are polled every 100 ms, so the report of a port that has just opened can be late."""
    fault_was(context, 1)
    context.run.log.record(
        "guest", "rs-01", "listen", {"port": 80, "present": True}, t_ns=context.clock.ago(0.95), late_ns=120_000_000
    )
    with answers(context.cluster, "rs-01"):
        green(interruptions.not_interrupted, context, "web")


def test_one_failed_request_is_an_interruption(context):
    reply(context, ok=False, ago=1.1)
    reply(context, ago=1.05)
    fault_was(context, 1)
    with answers(context.cluster, "rs-01"):
        green(interruptions.not_interrupted, context, "web")
        reply(context, ok=False)
        red(interruptions.not_interrupted, context, "web", match="web was interrupted")


def test_request_delayed_by_the_host_is_undecided(context, emit):
    fault_was(context, 5)
    reply(context, ago=3.01)
    reply(context, ok=False, ago=2.0, sent_ago=1.0)
    emit(None, "host.waited", 1.2, period_s=1.8, waits_s={"rs-01": 1.7})
    with answers(context.cluster, "rs-01"):
        with pytest.raises(Undecided, match="but machines waited for a host CPU for"):
            interruptions.not_interrupted(context, "web")
        reply(context, ok=False)  # refused at once, so the host cannot be the cause
        red(interruptions.not_interrupted, context, "web", match="web was interrupted")


def test_reply_from_a_second_node_is_an_interruption(context):
    fault_was(context, 1)
    reply(context, ago=0.3)
    reply(context, "rs-02", ago=0.2)
    with answers(context.cluster, "rs-02"):
        red(interruptions.not_interrupted, context, "web", match="answers came from rs-01, rs-02")


def test_time_passes_and_changes_nothing(context):
    before, started_at = context.windows.current(Check()), context.clock.now()
    green(waiting.time_passes, context, "30")
    assert (
        context.clock.now() - started_at == pytest.approx(30, abs=0.01) and context.windows.current(Check()) == before
    )


def test_fault_is_over_needs_a_time_limited_fault(context):
    with pytest.raises(ClusterError, match="no active fault ends by itself"):
        waiting.fault_is_over(context)


def test_serving_node_is_resolved_when_the_step_runs(context):
    context.cluster.client.services = ("web",)
    with answers(context.cluster, "rs-02"):
        assert context.node("the node that serves now") == "rs-02"
        assert context.node('the node that serves "web" now') == "rs-02"
        assert context.node("the active node") == "rs-01"
    with pytest.raises(ClusterError, match="no service 'mail'"):
        context.node('the node that serves "mail" now')


def test_nobody_serves(context, monkeypatch):
    def nobody(service):
        raise ClusterError("the service runs on no node")

    monkeypatch.setattr(context.cluster.services, "serving", nobody)
    with pytest.raises(FaultError, match="runs on no node"):
        context.node("the node that serves now")
    context.run.log.record("scenario", None, "scenario.end", {})
    assert interim(context, "evidence").verdict is Verdict.INVALID


def test_the_loss_of_a_second_vip_is_an_interruption(tmp_path):
    group = [{"kind": "vip", "address": f"192.168.98.{number}"} for number in (244, 245)]
    topology = load_with_overrides("web-iscsi", (), {"services": {"web": {"group": group}}}, "the test")
    with make_cluster(topology, tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        for present, ns in ((True, context.clock.ago(20)), (False, None)):
            cluster.log.record("guest", "rs-01", "address", {"ip": "192.168.98.245", "present": present}, ns)
        red(interruptions.not_interrupted, context, "web", match="the address 192.168.98.245 ended on rs-01")


def test_a_later_fault_hides_no_earlier_interruption(context):
    acted(context)
    context.clock.sleep(1)
    reply(context, ok=False)
    with answers(context.cluster, "rs-01"):
        context.clock.sleep(10)
        acted(context)
        red(interruptions.not_interrupted, context, "web", match="it was down")


def test_a_second_application_belongs_to_the_service(tmp_path):
    group = [{"kind": "vip", "address": "192.168.98.244"}]
    group += [{"kind": "resource", "agent": f"systemd:app{port}", "port": port} for port in (8080, 8081)]
    topology = load_with_overrides("web-iscsi", (), {"services": {"web": {"group": group}}}, "the test")
    with make_cluster(topology, tmp_path) as cluster:
        context = make_context(cluster, tmp_path, "web")
        cluster.log.record("guest", "rs-01", "listen", {"port": 8081, "present": True}, context.clock.ago(20))
        cluster.log.record("guest", "rs-01", "listen", {"port": 8081, "present": False})
        red(interruptions.not_interrupted, context, "web", match="the daemon on port 8081 ended on rs-01")
