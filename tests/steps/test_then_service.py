"""A service that was left alone, and one that was not; sentences that wait; the node that serves now."""

from __future__ import annotations

import pytest

from fenceline.core.errors import ClusterError, FaultError, Undecided
from fenceline.model.verdict import Verdict
from fenceline.steps import interruptions, waiting
from tests.cluster.test_services import answers
from tests.steps.colours import green, red


def reply(stage, node="rs-01", ok=True, ago=0.0, asked=0.0):
    stage.run.log.record("client", None, "reply", {
        "service": "web", "ok": ok, "sent_ns": stage.clock.ago(ago + asked), "from": node if ok else None,
        "error": None if ok else "refused"}, t_ns=stage.clock.ago(ago))


def test_not_interrupted(stage, say):
    stage.moments.last_fault_ns = stage.clock.ago(1)
    red(interruptions.not_interrupted, stage, "web", match="web answered")
    say("rs-01", "mount", seconds_ago=20, mountpoint="/srv/www", mounted=False)  # before the fault
    say("rs-01", "mount", mountpoint="/srv/other", mounted=False)
    say("rs-01", "address", ip="192.168.98.244", present=True, baseline=True)
    say("san-01", "listen", port=80, present=False)
    with answers(stage.cluster, "rs-01"):
        green(interruptions.not_interrupted, stage, "web")


@pytest.mark.parametrize(("node", "kind", "data", "words"), [
    ("rs-01", "mount", {"mountpoint": "/srv/www", "mounted": False}, "the mount of /srv/www ended on rs-01"),
    ("rs-02", "mount", {"mountpoint": "/srv/www", "mounted": True}, "the mount of /srv/www began on rs-02"),
    ("rs-01", "address", {"ip": "192.168.98.244", "present": False}, "the address 192.168.98.244 ended on rs-01"),
    ("rs-01", "listen", {"port": 80, "present": True}, "the daemon on port 80 began on rs-01"),
])
def test_a_part_that_was_stopped_or_restarted(stage, say, node, kind, data, words):
    say(node, kind, **data)
    with answers(stage.cluster, "rs-01"):
        red(interruptions.not_interrupted, stage, "web", match=words)


@pytest.mark.parametrize(("had", "off_ago", "is_interrupted"), [
    (False, 0.5, False), (True, 5, False), (True, 0.5, True)])
def test_a_node_that_has_booted_interrupts_only_what_it_had(stage, say, had, off_ago, is_interrupted):
    """Seen: "the mount of /srv/www ended on rs-02", a standby that was rebooted."""
    stage.moments.last_fault_ns = stage.clock.ago(1)
    say("rs-02", "mount", seconds_ago=20, mountpoint="/srv/www", mounted=had, baseline=True)
    say("rs-02", "power.off", seconds_ago=off_ago, why="reboot")
    say("rs-02", "mount", mountpoint="/srv/www", mounted=False)
    with answers(stage.cluster, "rs-01"):
        if is_interrupted:
            red(interruptions.not_interrupted, stage, "web", match="the mount of /srv/www ended on rs-02")
        else:
            green(interruptions.not_interrupted, stage, "web")


def test_what_may_have_been_before_is_no_interruption(stage):
    """Seen: the port of a service that had just become ready, which is looked at every 100 ms."""
    stage.moments.last_fault_ns = stage.clock.ago(1)
    stage.run.log.record("guest", "rs-01", "listen", {"port": 80, "present": True}, t_ns=stage.clock.ago(0.95),
                         late_ns=120_000_000)
    with answers(stage.cluster, "rs-01"):
        green(interruptions.not_interrupted, stage, "web")


def test_one_question_without_an_answer_is_an_interruption(stage):
    stage.moments.last_fault_ns = stage.clock.ago(1)
    reply(stage, ok=False, ago=0.2, asked=2)  # asked before the fault
    with answers(stage.cluster, "rs-01"):
        green(interruptions.not_interrupted, stage, "web")
        reply(stage, ok=False)
        red(interruptions.not_interrupted, stage, "web", match=r"a client got no answer \(refused\)")


def test_an_unanswered_question_that_the_host_kept_from_its_answer_decides_nothing(stage, say):
    stage.moments.last_fault_ns = stage.clock.ago(5)
    reply(stage, ok=False, ago=2.0, asked=1.0)
    say(None, "host.waited", 1.9, over=1.1, seconds={"rs-01": 0.9})
    with answers(stage.cluster, "rs-01"):
        with pytest.raises(Undecided, match=r"got no answer .*; but for 0.9 s of the 1.0 s machines"):
            interruptions.not_interrupted(stage, "web")
        reply(stage, ok=False, ago=0.5)  # refused at once: no host is to blame
        red(interruptions.not_interrupted, stage, "web", match="interrupted 4.5 s after the fault")


def test_one_that_another_node_answered_too(stage):
    stage.moments.last_fault_ns = stage.clock.ago(1)
    reply(stage, ago=0.3)
    reply(stage, "rs-02", ago=0.2)
    with answers(stage.cluster, "rs-02"):
        red(interruptions.not_interrupted, stage, "web", match="answers came from rs-01, rs-02")


def test_time_passes_and_changes_nothing(stage):
    before, begun = stage.moments.last_fault_ns, stage.clock.now()
    green(waiting.time_passes, stage, "30")
    assert stage.clock.now() - begun == pytest.approx(30, abs=0.01) and stage.moments.last_fault_ns == before


def test_no_fault_that_could_be_over(stage):
    with pytest.raises(ClusterError, match="no active fault ends by itself"):
        waiting.fault_is_over(stage)


def test_the_node_that_serves_now_is_asked_for_now(stage):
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
