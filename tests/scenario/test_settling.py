"""Waiting until a cluster has settled. tests/judge/test_settling.py has the rule's cases."""

from __future__ import annotations

import contextlib
import itertools
from collections.abc import Iterator

import pytest

from fenceline.core.clock import SECOND
from fenceline.judge import judge
from fenceline.judge.settling import Until, Wait, quiet_s, waits
from fenceline.judge.timeline.history import History
from fenceline.machines.protocol import Power
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.model.event import DECISION_SOURCE, Append, BootSkipped, Settled, events_of
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from fenceline.scenario.settling import settle, settle_and_read
from tests.fakes import make_cluster
from tests.judge.logs import A, B, green

DOWN = "web, which is down"


@pytest.fixture(autouse=True)
def ready(context):
    context.run.log.record("scenario", None, "ready", {"service": "web"})


def settled(context, until: Until = Until.END) -> Settled:
    """Wait, and return the event that records it."""
    settle(context.cluster, until)
    return list(events_of(Settled, context.run.log.events()))[-1]


def new_membership(context, ring: int) -> None:
    context.run.log.record("guest", A, "quorum", {"quorate": True, "members": [A, B], "ring": str(ring)})


def replies(context, node: str | None, ok: bool = True) -> None:
    context.run.log.record(
        "client",
        node,
        "reply",
        {"service": "web", "ok": ok, "sent_ns": context.clock.now_ns(), "sender": node, "status": None, "error": None},
    )


class Client:
    """Probes web every 100 ms. ``node`` answers, unless it is None."""

    def __init__(self, node: str | None) -> None:
        self.node = node


@contextlib.contextmanager
def answered_client(context, node: str) -> Iterator[Client]:
    """Return a client that ``node`` has been answering for a while."""
    client = Client(node)
    with context.clock.every(0.1, lambda: replies(context, client.node, client.node is not None)):
        context.clock.sleep(0.5)
        yield client


def power_off(context, node: str = A) -> None:
    """Record that ``node`` has just lost its power, with the fault's impact."""
    log = context.run.log
    log.record(
        "fault",
        None,
        "fault.begin",
        {"id": 1, "fault": "power-off", "targets": [node], "params": {}, "impact": {"lost": [node]}},
    )
    log.record("machine", node, "power.off", {"why": "power_off"})
    log.record("fault", None, "fault.injected", {"id": 1})
    log.record("fault", None, "fault.confirmed", {"id": 1, "evidence": {}})


def test_an_undisturbed_run_needs_no_wait(context):
    with answered_client(context, A):
        end = settled(context)
    assert end.seconds < 0.3 and not end.waited_for and not end.restless


def test_an_outage_that_has_not_begun_to_show_is_waited_for(context):
    """Otherwise a run could pass 40 ms after the active node was powered off, with no outage seen."""
    with answered_client(context, A) as client:
        client.node = None
        power_off(context)
        context.run.log.record("guest", B, "fenced", {"target": A})
        context.clock.soon(9.0, setattr, client, "node", B)
        end = settled(context)
    assert 9.0 < end.seconds < 20.0
    assert DOWN in end.waited_for


def test_a_step_waits_for_a_failover_even_if_an_outage_is_expected(context):
    context.run.log.record("scenario", None, "expect", {"outage": "web", "why": "a mistaken belief"})
    with answered_client(context, A) as client:
        client.node = None
        power_off(context)
        context.clock.soon(20.0, setattr, client, "node", B)
        context.settle()
        assert client.node == B


def test_the_wait_ends_at_the_budget(context):
    budget = context.cluster.topology.services["web"].failover_budget
    with answered_client(context, A) as client:
        client.node = None
        power_off(context)
        end = settled(context)
    assert budget < end.seconds < 2 * budget and not end.restless


@pytest.mark.parametrize(("takes_s", "waited_s"), [(100, (100, 125)), (900, (299, 301))])
def test_an_operation_is_watched_past_the_budget_but_not_forever(context, takes_s, waited_s):
    log, start = context.run.log, {"resource": "web-daemon", "action": "start", "on": B}
    back_ns = context.clock.now_ns() + takes_s * SECOND
    replies(context, A)
    power_off(context)
    log.record(DECISION_SOURCE, B, "operation.begin", start)
    context.clock.soon(takes_s, log.record, DECISION_SOURCE, B, "operation.end", start | {"result": "ok"})
    with context.clock.every(1, lambda: replies(context, B, context.clock.now_ns() > back_ns)):
        assert waited_s[0] < settled(context).seconds < waited_s[1]


def test_the_log_continues_past_a_deadline_on_an_exact_clock(web, tmp_path, monkeypatch):
    """In virtual time the log could end exactly at a failback's deadline, which leaves the check undecided."""
    clock, due_ns = VirtualClock(), 30 * SECOND
    monkeypatch.setattr(
        "fenceline.scenario.settling.waits",
        lambda _, now_ns, until: [Wait("the failback of web", 0, due_ns)] if due_ns > now_ns else [],
    )
    try:
        with make_cluster(web, tmp_path / "exact", EventLog(clock=clock)) as cluster:
            settle(cluster, Until.END)
            assert due_ns < cluster.log.events()[-1].t_ns < due_ns + SECOND // 100
    finally:
        clock.end()


def test_an_outage_right_after_recovery_is_waited_for(context, monkeypatch):
    """Otherwise the log could end in an outage that began right after the recovery, giving UNKNOWN."""
    read = []
    with answered_client(context, A) as client:

        def recover(cluster) -> bool:
            client.node = None
            context.run.log.wait_for(lambda event: event.kind == "reply" and not event.data["ok"], 5.0, "silence")
            context.clock.soon(1.0, setattr, client, "node", B)
            return True

        monkeypatch.setattr("fenceline.scenario.context.reason_to_skip_recovery", lambda *_: None)
        monkeypatch.setattr("fenceline.scenario.context.heal_and_recover", recover)
        monkeypatch.setattr(context.run, "note", lambda **_: None)
        monkeypatch.setattr(context.run, "collect_final_evidence", lambda cluster: None)
        monkeypatch.setattr(context.run, "read_back", lambda cluster: read.append(client.node))
        context.finish(None)
        assert client.node == B
    assert read == [B], "what was acknowledged is read back when nothing can happen to it any more"
    last = [event for event in context.run.log.events() if event.kind == "settled"][-1]
    assert last.data["after"] == "healing" and DOWN in last.data["waited_for"]


@pytest.mark.parametrize(("outage_s", "reads"), [(None, [A]), (6.0, [A, A]), (600.0, [A, None])])
def test_an_outage_that_begins_during_the_last_read_is_watched_to_its_end_or_its_budget(context, outage_s, reads):
    read = []
    with answered_client(context, A) as client:

        def read_back():
            read.append(client.node)
            if outage_s and len(read) == 1:
                client.node = None
                context.clock.soon(outage_s, setattr, client, "node", A)
                context.clock.sleep(3.0)

        start_s = context.clock.now()
        settle_and_read(context.cluster, read_back)
        assert read == reads
        assert context.clock.now() - start_s > min(outage_s or 0, 30)


@pytest.mark.parametrize("stalling_reads", [1, 2])
def test_a_stall_that_shows_only_during_the_last_scan_is_watched_to_its_end(context, monkeypatch, stalling_reads):
    """A read stalls the service. Its probes fail only when they time out, which is after the scan has begun."""
    reads, stalls = [], []
    with answered_client(context, A) as client:

        def slow_waits(*arguments):
            found = waits(*arguments)
            if len(stalls) < min(len(reads), stalling_reads):
                stalls.append(context.clock.soon(6.0, setattr, client, "node", A))
                client.node = None
                context.clock.sleep(3.0)
            return found

        monkeypatch.setattr("fenceline.scenario.settling.waits", slow_waits)
        settle_and_read(context.cluster, lambda: reads.append(client.node))
        assert (client.node, reads, len(stalls)) == (A, [A, A], stalling_reads)


def test_the_time_of_a_slow_scan_does_not_count_as_quiet(context, monkeypatch):
    """A scan can take 8 s on a busy host, and an outage that begins meanwhile would give UNKNOWN."""
    scans = itertools.count()
    with answered_client(context, A) as client:

        def slow_history(events, topology):
            if next(scans) == 0:
                client.node = None
                context.clock.soon(12.0, setattr, client, "node", B)
                context.clock.sleep(8.0)
            return History(events, topology)

        monkeypatch.setattr("fenceline.scenario.settling.History", slow_history)
        context.run.log.record("guest", A, "stop.begin", {"resource": "web-vip"})
        assert DOWN in settled(context).waited_for
        assert client.node == B


def test_a_flapping_service_does_not_delay_the_end_forever(context):
    steps = itertools.count()
    with context.clock.every(0.25, lambda: replies(context, A, next(steps) % 12 < 4)):
        context.clock.sleep(5)
        assert 20 < settled(context).seconds < 140


def test_a_cluster_that_never_becomes_quiet_ends_after_a_bounded_time_and_is_unknown(context):
    rings = itertools.count()
    with context.clock.every(1.2, lambda: new_membership(context, next(rings))):
        context.clock.sleep(3)
        end = settled(context)
    assert 120 < end.seconds < 140
    assert end.restless.endswith("of quiet after a new membership on rs-01")
    log = green()
    assert judge(log.events, log.topology).verdict is Verdict.PASS
    judgement = judge(log.add(24, "scenario", None, "settled", **end.data).events, log.topology)
    assert judgement.verdict is Verdict.UNKNOWN and "still not quiet" in judgement.reason


@pytest.mark.xfail(strict=True, reason="the wait ends after two minutes: UNKNOWN, where a longer one would give FAIL")
def test_a_rare_outage_that_keeps_recurring_is_awaited_until_the_budget_is_used_up(context):
    log, budget_s = context.run.log, context.cluster.topology.services["web"].failover_budget
    with answered_client(context, A) as client:
        begin = {"id": 1, "fault": "link-flap", "targets": [A], "params": {}, "impact": {"ineligible": [A]}}
        log.record("fault", None, "fault.begin", begin)
        log.record("fault", None, "fault.injected", {"id": 1})
        for start_s in range(1, 600, 30):
            context.clock.soon(start_s, setattr, client, "node", None)
            context.clock.soon(start_s + budget_s / 8, setattr, client, "node", A)
        context.clock.sleep(40)
        end = settled(context)
    assert "a further outage of web" in end.waited_for
    assert not end.restless


@pytest.mark.parametrize("takes_s", [118, 183, 290])
def test_the_end_of_a_long_resync_is_followed_by_the_quiet_time(context, takes_s):
    def report(disk, replication):
        data = {"resource": "r", "disk": disk, "peer_disk": "UpToDate", "replication": replication}
        context.run.log.record("guest", B, "drbd.disk", data)

    report("Inconsistent", "SyncTarget")
    context.clock.soon(takes_s, report, "UpToDate", "Established")
    end = settled(context)
    assert end.seconds > takes_s + quiet_s(context.cluster.topology) and not end.restless


def test_a_cluster_that_becomes_quiet_late_is_not_restless(context):
    for ring in range(50):
        context.clock.soon(1.2 * ring, new_membership, context, ring)
    context.clock.sleep(3)
    end = settled(context)
    assert 57 < end.seconds < 57 + 2 * quiet_s(context.cluster.topology) and not end.restless


def test_a_fault_that_ends_by_itself_is_waited_for(context):
    log = context.run.log
    begin = {"id": 1, "fault": "io-load", "targets": [A], "params": {}, "impact": {}, "lasts_s": 20.0}
    log.record("fault", None, "fault.begin", begin)
    log.record("fault", None, "fault.injected", {"id": 1})
    with answered_client(context, A):
        end = settled(context)
    assert end.seconds > 19.5 and end.waited_for[0] == "io-load on rs-01, which lasts 20 s"


def test_a_step_samples_the_cluster_until_it_has_settled(context):
    calls = []
    context.run.log.record("guest", A, "stop.begin", {"resource": "web-vip"})
    settle(context.cluster, Until.NEXT_STEP, look=lambda: calls.append(context.clock.now()))
    assert len(calls) > 2 and calls[-1] - calls[0] >= quiet_s(context.cluster.topology)


def test_a_run_does_not_end_while_a_write_hangs(context):
    """From a real run: a step failed at a fencing, and writes then stalled for 7 s."""
    log, start_s = context.run.log, context.clock.now()

    def write(ok: bool = True) -> None:
        log.add(Append(service="web", ok=ok, sent_ns=context.clock.ago(0 if ok else 2), sender=A if ok else None))

    write()
    log.record("guest", A, "fenced", {"target": B})
    for seconds in (2, 4, 6):
        context.clock.soon(seconds, write, False)
    with answered_client(context, A), context.clock.every(0.1, lambda: context.clock.now() > start_s + 7 and write()):
        assert 7 < settled(context).seconds < 15


def in_firmware(context, boot_s: float) -> None:
    """Let rs-02 have power after a fencing, and begin to execute in ``boot_s``, or when that delay is skipped."""
    machine, end_s = context.cluster.machines[B], context.clock.now() + boot_s
    machine.power_off("fence")
    machine.state = Power.ON
    is_booted = False

    def boot(min_off_s: float = 0.0) -> float:
        nonlocal is_booted
        if is_booted:
            return 0.0
        is_booted = True
        context.run.log.record("machine", B, "power.on")
        context.run.log.record("guest", B, "agent.start")
        context.run.log.record("guest", B, "quorum", {"quorate": True, "members": [A, B]})
        return end_s - context.clock.now()

    machine.skip_boot_delay = boot
    context.clock.soon(boot_s, boot)


@pytest.mark.parametrize(("is_answering", "waited_s"), [(True, (0, 30)), (False, (60, 100))])
def test_a_machine_in_its_firmware_is_awaited_and_hurried_only_while_the_service_works(context, is_answering, waited_s):
    with answered_client(context, A) if is_answering else contextlib.nullcontext():
        in_firmware(context, 60)
        end = settled(context)
    assert waited_s[0] < end.seconds < waited_s[1] and "the boot of rs-02" in end.waited_for
    assert bool(list(events_of(BootSkipped, context.run.log.events()))) is is_answering


def test_a_step_does_not_wait_for_the_firmware(context):
    in_firmware(context, 60)
    assert settled(context, Until.NEXT_STEP).seconds < 10


def test_a_machine_without_power_is_not_awaited(context):
    in_firmware(context, 60)
    context.cluster.machines[B].state = Power.OFF
    assert settled(context).seconds < 10
