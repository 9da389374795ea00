"""The thinned log stays small while nothing happens, and gives the judge the same results as a full log."""

from __future__ import annotations

import functools
import json
import threading
from dataclasses import replace

import pytest

from fenceline.judge import History, all_incidents, judge
from fenceline.model.event import Event
from fenceline.model.verdict import Verdict
from fenceline.observe.log import EventLog
from fenceline.observe.thin_log import KEEP_AROUND_NS, SAMPLE_INTERVAL_NS, ThinLog
from tests.clocks import WAIT_TIMEOUT_S
from tests.judge import logs

MS = 1_000_000
QUIET_S = 60


def steady(first_s: float, last_s: float, node: str = logs.A, ok: bool = True, every_ms: int = 8) -> list[Event]:
    """Replies (and a tick of every node 4 times a second) from ``first_s`` to ``last_s`` of the log."""
    events = []
    for at in range(logs.ns(first_s), logs.ns(last_s), every_ms * MS):
        events.append(
            Event(
                at,
                "client",
                node if ok else None,
                "reply",
                {
                    "service": "web",
                    "ok": ok,
                    "sent_ns": at - (3 if ok else 900) * MS,
                    "sender": node if ok else None,
                    "status": 200 if ok else None,
                    "error": None if ok else "no connection",
                },
                MS,
            )
        )
    for name in (logs.A, logs.B):
        events += [Event(at, "guest", name, "tick", {}) for at in range(logs.ns(first_s), logs.ns(last_s), 250 * MS)]
    return events


def failover(at_s: float, length_s: float) -> list[Event]:
    """The node that serves loses its power and the other one takes over."""
    log = logs.Log()
    log.add(at_s, "machine", logs.A, "power.off", why="fence")
    log.mount(at_s + length_s * 0.5, logs.B)
    log.add(at_s + length_s * 0.7, "guest", logs.B, "address", 0.02, ip=logs.VIP, present=True)
    return [*log.events, *steady(at_s + 0.9, at_s + length_s, ok=False, every_ms=4)]


@functools.cache
def long_log() -> tuple[Event, ...]:
    """A minute of quiet, a failover of 3 s, two minutes of quiet on the other node, a blip of 40 ms, quiet again."""
    log = logs.Log()
    log.add(0, "scenario", None, "scenario.begin", version=1, name="a test")
    log.mount(0.1, logs.A)
    log.add(0.1, "guest", logs.A, "address", 0.02, ip=logs.VIP, present=True)
    log.add(0.2, "scenario", None, "ready", service="web")
    events = [
        *log.events,
        *steady(0.3, 60),
        *failover(60, 3),
        *steady(63, 183, logs.B),
        *steady(183.0, 183.04, ok=False),
        *steady(183.05, 300, logs.B),
    ]
    events.append(Event(logs.ns(300), "scenario", None, "scenario.end", {}))
    return tuple(sorted(events, key=lambda event: event.t_ns))


def thinned(events) -> ThinLog:
    log = ThinLog()
    for event in events:
        log.emit(event)
    return log


@functools.cache
def thinned_long_log() -> tuple[Event, ...]:
    return tuple(thinned(long_log()).seal())


def test_repetitions_far_from_any_change_are_dropped():
    full = long_log()
    log = thinned(full)
    kept = log.seal()
    assert len(kept) < len(full) / 5
    summaries = [event for event in kept if event.kind == "quiet"]
    assert len(kept) - len(summaries) + log.dropped + len(log._held) == len(full) and summaries
    quiet = [event for event in kept if logs.ns(100) < event.t_ns < logs.ns(160) and event.kind == "reply"]
    assert len(quiet) <= 60e9 / SAMPLE_INTERVAL_NS


def test_a_periodic_announcement_is_no_change_unless_another_node_makes_it():
    log = logs.Log()
    for second in range(0, 300, 5):
        log.arp_sent(second, logs.B if second == 200 else logs.A)
    events = sorted([*steady(0, 300, every_ms=100), *log.events], key=lambda event: event.t_ns)
    kept = thinned(events).seal()
    assert len(kept) < len(events) / 5
    assert [event.t_ns for event in kept if (event.kind, event.node) == ("arp.sent", logs.B)] == [logs.ns(200)]


def test_a_quiet_hour_stays_small_even_on_a_busy_host():
    """Unthinned, such a log grows by 96 MB in half an hour."""
    events = steady(0, 3600, every_ms=500)
    for second in range(3600):
        at = logs.ns(second + 0.1)
        events += [
            Event(at, "host", None, "host.waited", {"period_s": 1.0, "waits_s": {logs.A: second % 7 / 10}}),
            Event(at, "client", logs.A, "append", {"service": "web", "ok": True, "sent_ns": at, "id": second}),
        ]
    for minute in range(60):  # the cluster monitors its fence device
        events += [
            Event(logs.ns(60 * minute + 0.2), "bmc", logs.A, kind, {"action": "status"})
            for kind in ("bmc.request", "bmc.done")
        ]
    events.append(Event(logs.ns(3600), "scenario", None, "scenario.end", {}))
    kept = thinned(sorted(events, key=lambda event: event.t_ns)).seal()
    assert len([event for event in kept if event.t_ns > logs.ns(60)]) <= 59 * 7 + 100  # the last seconds are all there
    # all records that were acknowledged are known
    (summaries,) = [event.data["records"]["web"] for event in kept if event.kind == "quiet"]
    kept_ids = {event.data["id"] for event in kept if event.kind == "append"}
    assert kept_ids | set(range(summaries[0], summaries[1] + 1)) == set(range(3600))


@pytest.mark.parametrize(
    ("kind", "node", "verdict"),
    [(None, None, Verdict.PASS), ("tick", logs.A, Verdict.UNKNOWN), ("reply", logs.A, Verdict.BROKEN)],
)
def test_a_silence_in_a_quiet_hour_is_judged_as_in_the_full_log(kind, node, verdict):
    log = logs.Log().baseline().ready(0.2).end(600)
    events = [
        event
        for event in [*log.events, *steady(0.3, 600, every_ms=100)]
        if (event.kind, event.node) != (kind, node) or not logs.ns(300) < event.t_ns < logs.ns(330)
    ]
    events.sort(key=lambda event: event.t_ns)
    results = [
        next(result for result in judge(variant, log.topology).results if result.check == "evidence")
        for variant in (events, thinned(events).seal())
    ]
    assert [result.verdict for result in results] == [verdict] * 2, results[1].reason
    assert results[0].at_ns == results[1].at_ns


def test_the_judge_gets_the_same_results_as_from_the_full_log():
    full = long_log()
    kept = thinned_long_log()
    topology = logs.topology()
    wanted, results = all_incidents(History(full, topology)), all_incidents(History(kept, topology))
    assert wanted and results == wanted  # to the nanosecond, with their phases and bounds
    verdicts = [
        {finding.check: (finding.verdict, finding.at_ns) for finding in judge(events, topology).results}
        for events in (full, kept)
    ]
    assert verdicts[0] == verdicts[1]


def test_everything_around_a_change_is_kept():
    full = long_log()
    kept = set(map(id, thinned_long_log()))
    for at in (logs.ns(60), logs.ns(183)):
        nearby = [event for event in full if at - KEEP_AROUND_NS <= event.t_ns <= at + KEEP_AROUND_NS]
        assert nearby and all(id(event) in kept for event in nearby)


def test_an_outage_without_end_is_not_written_again_and_again():
    log = thinned(sorted([*steady(0, 20), *steady(20, 120, ok=False, every_ms=4)], key=lambda event: event.t_ns))
    assert len([event for event in log.seal() if event.kind == "reply"]) < 120 * 2 + 12 * 1000 / 4 + 12 * 1000 / 8


def test_a_slow_reply_and_a_pause_are_changes():
    events = steady(0, 30)
    slow = Event(
        logs.ns(30.3),
        "client",
        logs.A,
        "reply",
        {"service": "web", "ok": True, "sent_ns": logs.ns(29.0), "sender": logs.A, "status": 200, "error": None},
    )
    kept = thinned(sorted([*events, slow, *steady(30.6, 60)], key=lambda event: event.t_ns)).seal()
    assert slow in kept
    assert len([event for event in kept if logs.ns(25) < event.t_ns < logs.ns(30)]) >= 5 * 120


def test_another_answering_or_writing_node_is_a_change():
    writes = [Event(logs.ns(at / 50), "storage", logs.A, "write", {"lun": "www"}) for at in range(50 * QUIET_S)]
    other = Event(logs.ns(QUIET_S), "storage", logs.B, "write", {"lun": "www"})
    kept = thinned([*writes, other]).seal()
    assert other in kept and writes[-1] in kept and len(kept) < len(writes) / 2


@pytest.mark.parametrize("kind", ["reply", "reply.routed"])
def test_the_answers_of_both_clients_are_thinned(kind):
    events = [replace(event, kind=kind) for event in steady(0, QUIET_S) if event.kind == "reply"]
    assert len(thinned(events).seal()) < len(events) / 5


def test_an_unknown_kind_is_never_dropped():
    events = [Event(logs.ns(at / 50), "guest", logs.A, "new.kind", {}) for at in range(5000)]
    assert thinned(events).seal() == events


def test_a_wait_gets_every_event():
    log = ThinLog()
    for event in steady(0, 30):
        log.emit(event)
    last = log.events()[-1]
    received = []
    waiting = threading.Event()

    def predicate(event: Event) -> bool:
        waiting.set()
        received.append(event)
        return event.kind == "stop"

    thread = threading.Thread(target=lambda: log.wait_for(predicate, WAIT_TIMEOUT_S, "the end", last.t_ns))
    thread.start()
    assert waiting.wait(WAIT_TIMEOUT_S)
    more = steady(30, 35)
    for event in more:
        log.emit(event)
    log.record("scenario", None, "stop", t_ns=logs.ns(35))
    thread.join(WAIT_TIMEOUT_S)
    assert {id(event) for event in more} <= {id(event) for event in received}


def test_a_wait_sees_what_was_held_back():
    log = ThinLog()
    events = steady(0, 30)
    for event in events:
        log.emit(event)
    held = next(event for event in reversed(events) if event not in log.events())
    assert log.wait_for(lambda event: event is held, 1, "it", held.t_ns)[0] is held


def test_the_file_has_what_memory_has(tmp_path):
    log = ThinLog(tmp_path / "events.jsonl")
    for event in long_log():
        log.emit(event)
    sealed = log.seal()
    lines = (tmp_path / "events.jsonl").read_text().splitlines()
    assert [json.loads(line)["t_ns"] for line in lines] == [event.t_ns for event in sealed]


def test_a_new_segment_begins_anew(tmp_path):
    log = thinned(steady(0, 30))
    log.switch(None)
    first = steady(30, 31)
    for event in first:
        log.emit(event)
    assert log.events() == first and isinstance(log, EventLog)


@pytest.mark.parametrize("cut", [60.5, 61.5, 63.2, 183.02])
def test_wherever_it_ends(cut):
    full = [event for event in long_log() if event.t_ns < logs.ns(cut)]
    full.append(Event(logs.ns(cut), "scenario", None, "scenario.end", {}))
    topology = logs.topology()
    assert all_incidents(History(thinned(full).seal(), topology)) == all_incidents(History(full, topology))


def test_dropped_appends_that_failed_do_not_count_as_acknowledged():
    appends = [
        Event(logs.ns(at), "client", None, "append", {"service": "web", "ok": at < 5, "sent_ns": logs.ns(at), "id": at})
        for at in range(60)
    ]
    end = Event(logs.ns(60), "scenario", None, "scenario.end", {})
    kept = thinned([*appends, end]).seal()
    assert len([event for event in kept if event.kind == "append"]) < len(appends)
    assert [event.data["records"] for event in kept if event.kind == "quiet"] == [{}]
