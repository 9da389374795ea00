"""Interruptions of a service, steps that wait, and the role "the node that serves now"."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, FaultError, Undecided
from fenceline.model.verdict import Verdict
from fenceline.steps import interruptions, waiting
from tests.cluster.test_services import answers
from tests.steps.colours import green, red


def reply(stage, node="rs-01", ok=True, ago=0.0, asked=0.0):
    stage.run.log.record(
        "client",
        None,
        "reply",
        {
            "service": "web",
            "ok": ok,
            "sent_ns": stage.clock.ago(ago + asked),
            "from": node if ok else None,
            "error": None if ok else "refused",
        },
        t_ns=stage.clock.ago(ago),
    )


def test_not_interrupted(stage, say):
    stage.moments.last_fault_ns = stage.clock.ago(1)
    red(interruptions.not_interrupted, stage, "web", match="web answered")
    say("rs-01", "mount", seconds_ago=20, mountpoint="/srv/www", mounted=False)  # before the fault
    say("rs-01", "mount", mountpoint="/srv/other", mounted=False)
    say("rs-01", "address", ip="192.168.98.244", present=True, baseline=True)
    say("san-01", "listen", port=80, present=False)
    with answers(stage.cluster, "rs-01"):
        green(interruptions.not_interrupted, stage, "web")


@pytest.mark.parametrize(
    ("node", "kind", "data", "words"),
    [
        ("rs-01", "mount", {"mountpoint": "/srv/www", "mounted": False}, "the mount of /srv/www ended on rs-01"),
        ("rs-02", "mount", {"mountpoint": "/srv/www", "mounted": True}, "the mount of /srv/www began on rs-02"),
        ("rs-01", "address", {"ip": "192.168.98.244", "present": False}, "the address 192.168.98.244 ended on rs-01"),
        ("rs-01", "listen", {"port": 80, "present": True}, "the daemon on port 80 began on rs-01"),
    ],
)
def test_stopped_or_restarted_resource_is_an_interruption(stage, say, node, kind, data, words):
    say(node, kind, **data)
    with answers(stage.cluster, "rs-01"):
        red(interruptions.not_interrupted, stage, "web", match=words)


@pytest.mark.parametrize(
    ("had", "off_ago", "is_interrupted"), [(False, 0.5, False), (True, 5, False), (True, 0.5, True)]
)
def test_reboot_interrupts_only_resources_that_the_node_had(stage, say, had, off_ago, is_interrupted):
    """A rebooted standby reports the mount as absent, although it never had it."""
    stage.moments.last_fault_ns = stage.clock.ago(1)
    say("rs-02", "mount", seconds_ago=20, mountpoint="/srv/www", mounted=had, baseline=True)
    say("rs-02", "power.off", seconds_ago=off_ago, why="reboot")
    say("rs-02", "mount", mountpoint="/srv/www", mounted=False)
    with answers(stage.cluster, "rs-01"):
        if is_interrupted:
            red(interruptions.not_interrupted, stage, "web", match="the mount of /srv/www ended on rs-02")
        else:
            green(interruptions.not_interrupted, stage, "web")


def test_change_that_may_predate_the_step_is_no_interruption(stage):
    """Ports are polled every 100 ms, so the report of a port that has just opened can be late."""
    stage.moments.last_fault_ns = stage.clock.ago(1)
    stage.run.log.record(
        "guest", "rs-01", "listen", {"port": 80, "present": True}, t_ns=stage.clock.ago(0.95), late_ns=120_000_000
    )
    with answers(stage.cluster, "rs-01"):
        green(interruptions.not_interrupted, stage, "web")


def test_one_failed_request_is_an_interruption(stage):
    stage.moments.last_fault_ns = stage.clock.ago(1)
    reply(stage, ok=False, ago=0.2, asked=2)  # sent before the fault
    with answers(stage.cluster, "rs-01"):
        green(interruptions.not_interrupted, stage, "web")
        reply(stage, ok=False)
        red(interruptions.not_interrupted, stage, "web", match=r"a client got no answer \(refused\)")


def test_request_delayed_by_the_host_is_undecided(stage, say):
    stage.moments.last_fault_ns = stage.clock.ago(5)
    reply(stage, ok=False, ago=2.0, asked=1.0)
    say(None, "host.waited", 1.9, over=1.1, seconds={"rs-01": 0.9})
    with answers(stage.cluster, "rs-01"):
        with pytest.raises(
            Undecided,
            match=r"got no answer .*; but runnable machines waited for a CPU of the host for 0.9 s of those 1.0 s",
        ):
            interruptions.not_interrupted(stage, "web")
        reply(stage, ok=False, ago=0.5)  # refused at once, so the host cannot be the cause
        red(interruptions.not_interrupted, stage, "web", match="interrupted 4.5 s after the fault")


def test_reply_from_a_second_node_is_an_interruption(stage):
    stage.moments.last_fault_ns = stage.clock.ago(1)
    reply(stage, ago=0.3)
    reply(stage, "rs-02", ago=0.2)
    with answers(stage.cluster, "rs-02"):
        red(interruptions.not_interrupted, stage, "web", match="answers came from rs-01, rs-02")


def test_time_passes_and_changes_nothing(stage):
    before, begun = stage.moments.last_fault_ns, stage.clock.now()
    green(waiting.time_passes, stage, "30")
    assert stage.clock.now() - begun == pytest.approx(30, abs=0.01) and stage.moments.last_fault_ns == before


def test_fault_is_over_needs_a_time_limited_fault(stage):
    with pytest.raises(ClusterError, match="no active fault ends by itself"):
        waiting.fault_is_over(stage)


def test_serving_node_is_resolved_when_the_step_runs(stage):
    stage.cluster.client.services = ("web",)
    with answers(stage.cluster, "rs-02"):
        assert stage.node("the node that serves now") == "rs-02"
        assert stage.node('the node that serves "web" now') == "rs-02"
        assert stage.node("the active node") == "rs-01"
    with pytest.raises(ClusterError, match="no service 'mail'"):
        stage.node('the node that serves "mail" now')


def test_nobody_serves(stage, monkeypatch):
    def nobody(service):
        raise ClusterError("the service runs on no node")

    monkeypatch.setattr(stage.cluster.services, "serving", nobody)
    with pytest.raises(FaultError, match="runs on no node"):
        stage.node("the node that serves now")
    stage.run.log.record("scenario", None, "scenario.end", {})
    assert stage.judge.check("evidence").verdict is Verdict.INVALID
