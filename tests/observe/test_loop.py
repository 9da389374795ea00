"""The observers' thread."""

from __future__ import annotations

import os
import socket
import threading

import pytest

from fenceline.core.errors import HostError
from fenceline.observe.loop import ObserverLoop
from tests.clocks import WAIT_TIMEOUT_S


def test_a_ready_file_triggers_its_callback(loop):
    left, right = socket.socketpair()
    was_called = threading.Event()
    loop.add(right, lambda: (right.recv(10), was_called.set()))
    left.send(b"x")
    assert was_called.wait(WAIT_TIMEOUT_S)
    loop.remove(right)
    was_called.clear()
    left.send(b"x")
    assert not was_called.wait(0.2)
    left.close()
    right.close()


def test_a_closed_descriptors_number_may_be_reused(loop, log):
    hits = []
    for _ in range(3):
        read, write = os.pipe()
        was_called = threading.Event()
        loop.add(read, lambda read=read, was_called=was_called: (hits.append(os.read(read, 1)), was_called.set()))
        os.write(write, b"x")
        assert was_called.wait(WAIT_TIMEOUT_S)
        os.close(read)  # without remove
        os.close(write)
    assert len(hits) == 3
    assert log.events() == []


def test_a_failing_callback_is_reported_once_and_the_loop_continues(loop, log):
    done = threading.Event()
    turns = []

    def fail():
        turns.append(1)
        if len(turns) == 5:
            done.set()
        raise ValueError("bad")

    loop.every(0.01, fail)
    assert done.wait(WAIT_TIMEOUT_S)
    broken = [event for event in log.events() if event.kind == "broken"]
    assert len(broken) == 1
    assert "ValueError('bad')" in broken[0].data["reason"]
    assert broken[0].source == "scenario"


def test_timers_keep_their_pace_and_can_be_cancelled(simulation):
    times = []
    timer = simulation.loop.every(0.02, lambda: times.append(simulation.clock.now()))
    simulation.clock.sleep(0.51)
    timer.cancel()
    assert len(times) == 25
    simulation.clock.sleep(0.1)
    assert len(times) == 25
    once = []
    simulation.loop.later(0.05, lambda: once.append(1))
    simulation.clock.sleep(0.04)
    assert once == []
    simulation.clock.sleep(0.3)
    assert once == [1]


def test_missed_calls_are_skipped(simulation):
    times = []
    simulation.loop.every(0.02, lambda: times.append(simulation.clock.now()))
    simulation.loop.call_soon(lambda: simulation.clock.sleep(0.205))
    simulation.clock.sleep(0.25)
    assert len(times) == 3


def test_a_stall_is_reported(simulation):
    simulation.loop.call_soon(lambda: simulation.clock.sleep(0.8))
    event, _ = simulation.log.wait_for(lambda e: e.kind == "observer.stall", 3, "the stall")
    assert event.source == "client"
    assert 0.7 <= event.data["seconds"] <= 0.8


def test_a_healthy_loop_reports_no_stall(simulation):
    simulation.loop.call_soon(lambda: simulation.clock.sleep(0.2))
    simulation.clock.sleep(5)
    assert simulation.log.events() == []


def test_stop_is_idempotent_and_calls_the_cleanups(log):
    loop = ObserverLoop(log)
    closed = []
    loop.at_stop.append(lambda: closed.append(1))
    loop.stop()
    loop.stop()
    assert closed == [1]
    loop.call_soon(lambda: None)
    loop.remove(0)


def test_a_fabric_that_cannot_be_entered(log):
    class Closed:
        def entered(self):
            raise HostError("can't enter the fabric's namespace")

    with pytest.raises(HostError, match="can't enter"):
        ObserverLoop(log, Closed())
