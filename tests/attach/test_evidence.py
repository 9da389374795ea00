"""From a node's answers to events: clock offsets, spools, power intervals, and what the judge makes of them."""

from __future__ import annotations

import json
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from fenceline.attach.clock_offset import ClockOffset
from fenceline.attach.relay import Request
from fenceline.attach.spool import SpoolReader
from fenceline.attach.stop import LiveLog
from fenceline.attach.watch import NodeWatch
from fenceline.core.clock import HOST_CLOCK, SECOND
from fenceline.core.errors import MachineError, RunStopped
from fenceline.judge import judge
from fenceline.model.event import CLOCK_ERROR
from fenceline.model.verdict import Verdict
from tests.clocks import eventually
from tests.judge.logs import A, B, Log, green, topology

MS = SECOND // 1000
ATTACHED = topology().model_copy(update={"attached": True})


@given(
    offset_s=st.integers(0, 10**6),
    drift=st.floats(-0.0009, 0.0009),
    delays_ms=st.lists(st.tuples(st.integers(1, 200), st.integers(1, 200)), min_size=1, max_size=8),
)
def test_the_true_time_is_within_the_bounds(offset_s, drift, delays_ms):
    def true_ns(node_ns: int) -> int:
        return round(node_ns * (1 + drift)) + offset_s * SECOND

    clock = None
    for second, (there_ms, back_ms) in enumerate(delays_ms, 1):
        now_ns = true_ns(second * SECOND)
        reading = ClockOffset.measured(now_ns - there_ms * MS, second * SECOND, now_ns + back_ms * MS)
        between, clock = (clock or reading).combined(reading)
        latest_ns, error_ns = between.convert(second * SECOND - 500 * MS)
        assert latest_ns - error_ns <= true_ns(second * SECOND - 500 * MS) <= latest_ns


def test_a_jump_of_the_clock_widens_the_bounds():
    before, after = ClockOffset.measured(0, 0, MS), ClockOffset.measured(9 * SECOND, SECOND, 9 * SECOND + MS)
    between, later = before.combined(after)
    assert between.convert(SECOND // 2)[1] > 8 * SECOND and later == after


class Observer:
    def __init__(self) -> None:
        self.lines: list[tuple[dict, int]] = []

    def add_line(self, line, t_ns, silence_ns, error_ns):
        self.lines.append((json.loads(line), t_ns))


def poll_reply(node_s: float, controller_s: float, **spools: list) -> Request:
    """Return an answered poll. Each spool is a list of (seconds, kind, data), or of raw lines."""

    def line(entry) -> str:
        return entry if isinstance(entry, str) else json.dumps(dict(ns=entry[0] * SECOND, kind=entry[1], data=entry[2]))

    request = Request()
    request.end(
        {"ns": node_s * SECOND, "spools": {name: "\n".join(map(line, each)) + "\n" for name, each in spools.items()}}
    )
    request.sent_ns = request.ended_ns = round(controller_s * SECOND)
    return request


@pytest.fixture
def spool():
    observer, contradictions = Observer(), []
    reader = SpoolReader(observer, {"node21": A}, {}, contradictions.append)
    reader.read("first", poll_reply(10, 110))
    return SimpleNamespace(reader=reader, lines=observer.lines, contradictions=contradictions)


def test_reports_from_before_a_reset_keep_their_time_and_get_the_topology_names(spool):
    spool.reader.end_boot("first", 113 * SECOND)
    spool.reader.read("second", poll_reply(5, 140, first=[(12, "fenced", {"target": "node21"}), '{"ns": 12, "ki']))
    [(report, t_ns)] = spool.lines
    assert report["data"] == {"target": A} and t_ns == pytest.approx(112 * SECOND, abs=10 * MS)
    assert spool.contradictions == []


def test_a_report_from_after_the_supposed_stop_is_a_contradiction(spool):
    spool.reader.end_boot("first", 113 * SECOND)
    spool.reader.read("second", poll_reply(5, 140, first=[(20, "tick", {})]))
    assert spool.contradictions == ["it was taken for off, but its agent ran on"]


@pytest.mark.parametrize(
    ("kind", "data"),
    [
        ("mount", {"mounted": True}),
        ("filesystem", {"present": True}),
        ("address", {"present": True}),
        ("listen", {"present": True}),
        ("quorum", {"quorate": True}),
        ("drbd.role", {"role": "Primary"}),
    ],
)
def test_a_boot_that_was_never_reached_is_a_contradiction_if_it_took_part(spool, kind, data):
    spool.reader.read("third", poll_reply(5, 140, second=[(3, kind, data)]))
    assert spool.contradictions and not spool.lines


def test_of_an_idle_boot_that_was_never_reached_only_the_logs_count(spool):
    reports = [(3, "mount", {"mounted": False}), (3, "quorum", {"quorate": False}), (4, "log.lines", {"file": "x"})]
    spool.reader.read("third", poll_reply(5, 140, second=reports))
    assert not spool.contradictions and [report["kind"] for report, _ in spool.lines] == ["log.lines"]


class Node:
    """A node with its session and its relay, and the watch on it. It answers while ``is_answering``."""

    node, boot = A, "first"

    def __init__(self) -> None:
        self.relay, self.is_answering, self.is_off, self.log = self, True, False, LiveLog()
        self.open_polls: list[Request] = []
        reader = SpoolReader(Observer(), {}, {}, pytest.fail)
        self.watch = NodeWatch(self, reader, self.log, "run", "fence", lambda: self.is_off, lambda is_on: None)

    def send(self, operation, **arguments):
        self.open_polls.append(request := Request())
        if self.is_answering:
            self.answer()
        return request

    def answer(self):
        self.is_answering = True
        while self.open_polls:
            self.open_polls.pop().end({"ns": HOST_CLOCK.now_ns(), "spools": {}})

    def open_relay(self, timeout_s):
        if not self.is_answering:
            raise MachineError("unreachable")
        return self

    def connect(self, relay):
        pass

    def close(self):
        pass

    def events(self, kind):
        return [event for event in self.log.events() if event.kind == kind]


@pytest.fixture
def node():
    node = Node()
    node.watch.start()
    yield node
    node.watch.stop()


@pytest.mark.parametrize("confirmation", ["command", "device", "cluster"])
def test_a_confirmed_silence_is_a_power_off_with_an_interval(node, confirmation):
    off_ns, node.is_answering = HOST_CLOCK.now_ns(), False
    node.watch.is_cut, node.is_off = confirmation == "command", confirmation == "device"
    if confirmation == "cluster":
        node.log.record("guest", B, "fenced", {"target": A}, off_ns + SECOND)
    eventually(lambda: node.events("power.off"))
    [event] = node.events("power.off")
    assert event.t_ns - event.late_ns <= off_ns <= event.t_ns


def test_a_silence_alone_is_no_power_off(node):
    node.is_answering = False
    eventually(lambda: not node.watch.is_answering())
    node.answer()
    eventually(node.watch.is_answering)
    assert node.log.events() == []


def test_a_node_that_was_taken_for_off_but_ran_on_breaks_the_run(node):
    node.is_answering, node.watch.is_cut = False, True
    eventually(lambda: node.events("power.off"))
    node.answer()
    eventually(lambda: node.events("broken"))
    assert node.log.stop_switch.reason == f"{A}: it was taken for off, but it kept running"


def test_a_stopped_run_interrupts_a_wait_once():
    log = LiveLog()
    log.stop_switch.is_armed = True
    log.stop_switch.stop("the user said so")
    with pytest.raises(RunStopped, match="the user said so"):
        log.clock.sleep(60)
    log.clock.sleep(0.001)


def _mount(log: Log, t: float, node: str, mounted: bool, error_s: float) -> Log:
    log.mount(t, node, mounted, late=error_s)
    log.events[-1].data[CLOCK_ERROR] = round(error_s * SECOND)
    return log


@pytest.mark.parametrize(
    ("mounted_s", "verdict"),
    [(9.5, Verdict.FAIL), (9.9, Verdict.UNKNOWN), (10.2, Verdict.UNKNOWN), (10.4, Verdict.PASS)],
)
def test_overlapping_intervals_decide_nothing(mounted_s, verdict):
    log = Log(ATTACHED).baseline().power(10, A, "off", late=0.3, why="fence")
    assert _mount(log, mounted_s, B, True, 0.3).end(60).check("single mount").verdict is verdict


@pytest.mark.parametrize("check", ["single writer", "new owner announces itself", "durability"])
def test_what_cannot_be_observed_never_passes(check):
    log = green(ATTACHED).write(3, A).write(11, B).watch_links(0.05)
    assert log.check(check).is_unobservable
    assert log.expect_break(check).check(check).verdict is Verdict.UNKNOWN
    assert "not observable on an attached cluster" in judge(green(ATTACHED).events, ATTACHED).reason
