"""Steps that run right after a fault must wait for it to take effect, or they would judge the earlier state."""

from __future__ import annotations

from itertools import cycle

import pytest

from fenceline import Scenario
from fenceline.core.errors import ClusterError, Undecided
from fenceline.faults.manual_actions import manual_action
from fenceline.judge import History
from fenceline.judge.expectations.decision import check_steps
from fenceline.machines.protocol import Power
from fenceline.model.load import load_topology, load_with_overrides
from fenceline.model.verdict import Verdict
from fenceline.scenario.windows import Change
from fenceline.stacks.state import MemberState
from fenceline.steps import assertions, clients, directors, interruptions
from tests.fakes import make_cluster, make_context
from tests.steps.colours import acted, green, red
from tests.steps.replies import reply

A, B = "the active node", "the standby"


@pytest.fixture
def cut(context):
    """Return a context in which the standby's cable has just been unplugged."""
    log = context.run.log
    acted(context)
    log.record(
        "fault",
        None,
        "fault.begin",
        {"id": 1, "fault": "network-cut", "targets": ["rs-02"], "params": {}, "impact": {"lost": ["rs-02"]}},
    )
    log.record("fault", None, "fault.injected", {"id": 1})
    return context


def answered(context, seconds: float):
    """Record replies of web, with an outage of 3 s that begins in ``seconds``."""
    started_at = context.clock.now()
    return context.clock.every(
        0.05, lambda: reply(context, None if seconds < context.clock.now() - started_at < seconds + 3 else "rs-01")
    )


def test_nobody_is_fenced(cut):
    cut.clock.soon(3.0, cut.run.log.record, "machine", "rs-02", "power.off", {"why": "fence"})
    red(assertions.nobody_fenced, cut, match="rs-02 was fenced \\(3.0 s after")


def test_the_outage_was_at_most(cut):
    with answered(cut, 2.0):
        red(assertions.outage_at_most, cut, "web", "1", match="at most 1 s were allowed")


def test_ongoing_outage_is_waited_for(cut):
    cut.clock.sleep(30)
    with answered(cut, 0.5):
        cut.clock.sleep(1.0)
        red(assertions.outage_at_most, cut, "web", "2", match="at most 2 s were allowed")


def test_was_not_interrupted(cut):
    with answered(cut, 2.0):
        red(interruptions.not_interrupted, cut, "web", match="it was down for 3")


def workload(context, reads_fail=lambda t: False, writes_fail=lambda t: False):
    """Record reads and writes that rs-02 answers, except at the seconds from now at which they fail."""
    started_at = context.clock.now()

    def request() -> None:
        for kind, fails in (("reply", reads_fail), ("append", writes_fail)):
            reply(context, None if fails(context.clock.now() - started_at) else "rs-02", kind)

    request()
    return context.clock.every(0.05, request)


def test_failing_writes_are_downtime(cut):
    with workload(cut, writes_fail=lambda t: 1 < t < 4):
        red(assertions.outage_at_most, cut, "web", "2", match=r"down for 3\.")
        red(interruptions.not_interrupted, cut, "web", match=r"down for 3\.")
        assert 3 <= Scenario(cut).downtime_s() < 4


def test_short_outages_that_keep_coming_add_up(cut):
    with workload(cut, lambda t: t % 2.5 > 1):
        red(assertions.outage_at_most, cut, "web", "20", match="at most 20 s were allowed")


@pytest.mark.parametrize("stream", ["reads_fail", "writes_fail"])
def test_a_stray_reply_is_no_relocation(cut, stream):
    with workload(cut, **{stream: lambda t: 0.2 < t < 8}):
        red(assertions.relocates, cut, "web", B, "5", match="without steady reads")
        green(assertions.relocates, cut, "web", B, "9")


def test_a_restart_is_not_over_while_writes_still_fail(cut):
    cut.run.log.record("guest", "rs-02", "listen", {"port": 80, "present": True})
    with workload(cut, writes_fail=lambda t: 0.2 < t < 8):
        red(assertions.restarted_in_place, cut, "web", B, "5", match="without steady reads")


def test_a_relocation_is_not_over_while_some_requests_still_fail(cut):
    with workload(cut, reads_fail=lambda t: 0.2 < t < 8 and t % 0.2 < 0.1):
        red(assertions.relocates, cut, "web", B, "3", match="steady reads and writes")
        green(assertions.relocates, cut, "web", B, "9")


def test_no_more_than_a_pause(cut):
    cut.run.log.record("scenario", None, "ready", {"service": "web", "roles": {}})
    with answered(cut, 2.0):
        red(clients.only_a_pause, cut, "web", "5", match="1 requests|requests of web's client ended")


def test_rejoins_waits_until_the_node_has_left(cut):
    """The others list the node until they notice its loss, and it never returns."""
    cut.clock.soon(2.0, cut.cluster.stack.changes.update, {"members": (MemberState("rs-01", True, False),)})
    assert "rs-02" in cut.cluster.state().online()
    red(assertions.rejoins, cut, B, "30", match="rs-02 online again")


def test_node_that_is_off_has_not_rejoined(cut):
    cut.run.log.record("machine", "rs-02", "power.off", {"why": "power_off"})
    cut.cluster.machines["rs-02"].state = Power.OFF
    red(assertions.rejoins, cut, B, "5", match="rs-02 online again")
    cut.cluster.machines["rs-02"].state = Power.ON
    cut.cluster.quorum["rs-02"] = {"quorate": False, "members": []}  # it boots
    red(assertions.rejoins, cut, B, "15", match="rs-02 online again")
    cut.cluster.quorum["rs-02"] = {"quorate": True, "members": ["rs-01", "rs-02"]}
    green(assertions.rejoins, cut, B, "60")


def test_a_node_that_has_only_just_booted_has_not_rejoined(cut):
    cut.run.log.record("machine", "rs-02", "power.off", {"why": "reset"})
    cut.cluster.quorum["rs-02"] = None  # the others still list it, and its agent has not reported yet
    red(assertions.rejoins, cut, B, "5", match="it has no quorum")


def test_the_survivors_quorum_is_not_that_from_before_the_fault(cut):
    cut.cluster.machines["rs-02"].state = Power.OFF
    cut.clock.soon(2.0, cut.cluster.quorum.update, {"rs-01": {"quorate": False, "members": ["rs-01"]}})
    red(assertions.survivors_have_quorum, cut, match="no surviving node has quorum")


@pytest.fixture(params=["fault", "command"])
def unnoticed(request, context, emit):
    """Return a context in which web has just been broken on rs-01, as only a monitor will notice."""
    emit("rs-01", "mount", source="/dev/sda", mountpoint="/srv/www", fstype="ext4", mounted=True)
    emit("rs-01", "address", ip="192.168.98.244", present=True, interface="eth1")
    emit("rs-01", "listen", port=80, present=True)
    context.clock.sleep(5)
    reply(context, "rs-01")
    acted(context)
    if request.param == "command":
        with manual_action(context.run.log, context.cluster.topology, "rs-01", "ip link set eth2 down"):
            pass
    else:
        emit(None, "fault.begin", id=1, fault="disk-errors", targets=[], params={}, impact={"disturbed": ["web"]})
        emit(None, "fault.injected", id=1)
    return context


def test_a_fencing_after_the_next_monitor_counts(unnoticed):
    unnoticed.clock.soon(15.0, unnoticed.run.log.record, "machine", "rs-01", "power.off", {"why": "fence"})
    red(assertions.nobody_fenced, unnoticed, match="rs-01 was fenced \\(15.0 s after")


def test_an_outage_after_the_next_monitor_counts(unnoticed):
    with answered(unnoticed, 15.0):
        assert 3 <= Scenario(unnoticed).downtime_s() < 4


@pytest.mark.parametrize(
    ("step", "kind"),
    [
        (lambda context, seconds: directors.all_answered(context, "web", seconds), "reply"),
        (lambda context, seconds: directors.machine_answers(context, "node rs-01", "web", seconds), "reply"),
        (lambda context, seconds: clients.answers_routed(context, "web", seconds), "reply.routed"),
    ],
)
def test_replies_before_the_outage_do_not_meet_a_deadline(unnoticed, step, kind):
    started_at = unnoticed.clock.now()

    def request() -> None:
        reply(unnoticed, None if 15 < unnoticed.clock.now() - started_at < 16 else "rs-01", kind)

    with unnoticed.clock.every(0.05, request):
        red(step, unnoticed, "1")
        green(step, unnoticed, "17")


def test_a_recovery_before_the_action_has_shown_is_none(unnoticed, monkeypatch):
    """The cluster is healthy at the step's start and end, but not at its deadline."""
    started_at, cluster = unnoticed.clock.now(), unnoticed.cluster
    monkeypatch.setattr(
        "fenceline.cluster.cluster.health_problems",
        lambda _: ["rs-02 is off"] * (1 < cluster.clock.now() - started_at < 4),
    )
    unnoticed.clock.soon(1.5, unnoticed.run.log.record, "machine", "rs-02", "power.off", {"why": "reboot"})
    red(assertions.has_recovered, unnoticed, "2", match="rs-02 is off")


@pytest.mark.parametrize("end", [Change.HEAL, Change.COMMAND])
def test_a_failover_in_an_earlier_round_of_the_same_when_steps_does_not_count(context, emit, end):
    reply(context, "rs-01")
    context.clock.sleep(1)
    for number in (1, 2):
        acted(context)
        emit(None, "fault.begin", id=number, fault="service-kill", targets=[], params={})
        context.clock.sleep(1)
        reply(context, "rs-02")
        context.clock.sleep(1)
        if number == 1:
            acted(context, end)
    with workload(context):
        red(lambda: Scenario(context).expect_failover(within_s=5), match="another node than rs-02")


def test_clients_that_write_must_be_answered_too(cut):
    with workload(cut, writes_fail=lambda t: 0.2 < t < 8):
        red(directors.all_answered, cut, "web", "5", match="writes were still failing")


def test_the_gap_of_a_failover_is_not_running_nowhere(context, emit, hold):
    reply(context, "rs-01")
    context.clock.sleep(0.01)
    acted(context)
    emit(None, "fault.begin", id=1, fault="power-off", targets=["rs-01"], params={}, impact={"lost": ["rs-01"]})
    emit(None, "fault.injected", id=1)
    context.clock.soon(1.0, lambda: emit("rs-01", "power.off", why="fence"))
    context.clock.soon(5.0, hold, "rs-02", "mount /srv/www")
    red(assertions.runs_nowhere, context, "web", "30", match="rs-02 holds the mount")


def test_a_director_must_still_answer_when_the_fault_has_shown(tmp_path):
    with make_cluster(load_topology("lvs-keepalived"), tmp_path) as cluster:
        context, record = make_context(cluster, tmp_path, "web"), cluster.log.record
        record("guest", "lb1", "address", {"ip": "192.168.70.200", "present": True})
        acted(context)
        record(
            "fault",
            None,
            "fault.begin",
            {"id": 1, "fault": "x", "targets": [], "params": {}, "impact": {"lost": ["lb2"]}},
        )
        record("fault", None, "fault.injected", {"id": 1})
        start_s = context.clock.now()
        with context.clock.every(0.05, lambda: reply(context, "www1" if context.clock.now() < start_s + 2.5 else None)):
            red(directors.machine_answers, context, A, "web", "10", match="by lb1, but .* within")


@pytest.mark.parametrize("has_later_action", [False, True])
def test_a_limit_on_the_downtime_holds_until_the_next_action(cut, has_later_action):
    with workload(cut, reads_fail=lambda t: 1 < t < 2 or 40 < t < 43):
        green(assertions.outage_at_most, cut, "web", "2")
        if has_later_action:
            cut.run.log.record("fault", None, "fault.begin", {"id": 2, "fault": "clock-step"})
        cut.clock.sleep(50)
    steps = check_steps(History(cut.run.log.events(), cut.cluster.topology))
    assert ("at most 2 s were allowed" in steps.reason) is not has_later_action


def test_a_node_that_never_took_a_write_has_not_taken_over(cut):
    """The outage ends only when the service fails back."""
    started_at = cut.clock.now()

    def request() -> None:
        is_on_standby = 0.1 < cut.clock.now() - started_at < 3
        reply(cut, "rs-02" if is_on_standby else "rs-01")
        reply(cut, None if is_on_standby else "rs-01", "append")

    with cut.clock.every(0.05, request):
        red(assertions.relocates, cut, "web", B, "9", match="without steady reads")


def test_a_later_action_gives_failing_writes_no_more_time(cut):
    cut.clock.sleep(0.1)
    with workload(cut, writes_fail=lambda t: 0.2 < t < 8):
        cut.clock.sleep(12)
        acted(cut, Change.HEAL)
        red(assertions.relocates, cut, "web", B, "5", match="happened after 8.1 s")
        green(assertions.relocates, cut, "web", B, "9")


def test_a_takeover_that_collapses_is_not_within_its_deadline(cut):
    with workload(cut, reads_fail=lambda t: 5 < t < 30):
        green(assertions.relocates, cut, "web", B, "10")
        cut.clock.sleep(40)
    steps = check_steps(History(cut.run.log.events(), cut.cluster.topology))
    assert steps.verdict is Verdict.FAIL and "went down again" in steps.reason


def test_a_failover_is_no_restart_in_place(context, emit):
    reply(context, "rs-01")
    acted(context)
    emit("rs-02", "listen", port=80, present=True)
    with workload(context):
        red(assertions.restarted_in_place, context, "web", B, "5", match="it was running on rs-01")


def test_an_earlier_health_check_does_not_date_a_recovery(context):
    acted(context)
    context.cluster.problems()
    context.clock.sleep(30)
    with pytest.raises(Undecided, match="may have been so within the 10 s allowed.*move this step up"):
        assertions.has_recovered(context, "10")


def test_a_long_silence_interrupts_a_sampled_state(cut):
    stack = cut.cluster.stack
    cut.clock.soon(0.5, setattr, stack, "broken", ClusterError("no node answers"))
    cut.clock.soon(18, setattr, stack, "broken", None)
    cut.run.log.record("fault", None, "fault.begin", {"id": 2, "fault": "io-load", "lasts_s": 20})
    cut.run.log.record("fault", None, "fault.injected", {"id": 2})
    red(assertions.rejoins, cut, A, "5", match="before that: no node answers")


def test_a_downtime_limit_counts_from_a_named_step(cut):
    with workload(cut, reads_fail=lambda t: 1 < t < 8):
        cut.clock.sleep(10)
        with cut.steps.running("when", "it is repaired"), cut.windows.acting(Change.HEAL):
            pass
        with cut.counting_from("repaired"):
            green(assertions.outage_at_most, cut, "web", "2")
        red(assertions.outage_at_most, cut, "web", "2")


def test_sparse_probes_are_watched_for_longer(tmp_path):
    """Every ninth probe fails, so half a second of good replies proves nothing."""
    topology = load_with_overrides("web-iscsi", (), {"probe_interval": "100ms"}, "the test")
    with make_cluster(topology, tmp_path) as cluster:
        context, senders = make_context(cluster, tmp_path, "web"), cycle([*["rs-02"] * 8, None])
        acted(context)
        with context.clock.every(0.1, lambda: reply(context, next(senders))):
            red(assertions.relocates, context, "web", B, "5", match="without steady reads")
