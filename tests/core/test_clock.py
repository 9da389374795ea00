"""The injected clock: flags, deadlines and polls wait on it and on no other clock."""

from __future__ import annotations

import threading

import pytest

from fenceline.core.clock import HOST_CLOCK, Flag, Lock
from fenceline.core.errors import FaultError, Timeout
from fenceline.core.wait import Deadline, poll_until
from fenceline.observe.log import EventLog
from tests.clocks import WAIT_TIMEOUT_S, FakeClock


def test_the_host_clock_advances():
    before = HOST_CLOCK.now_ns()
    HOST_CLOCK.sleep(0.01)
    assert (HOST_CLOCK.now_ns() - before) / 1e9 >= 0.01
    HOST_CLOCK.sleep(-1)  # a negative duration returns at once


def test_a_flag_times_out_on_its_clock():
    clock = FakeClock()
    flag = Flag(clock)
    assert not flag.wait(3600) and clock.now() == pytest.approx(3600)
    flag.set()
    assert flag.wait(3600) and flag.is_set() and clock.now() == pytest.approx(3600)


def test_a_flag_wakes_its_waiters():
    flag = Flag(HOST_CLOCK)
    woken = threading.Event()
    HOST_CLOCK.thread(lambda: flag.wait() and woken.set(), "waits")
    assert not woken.wait(0.05)
    flag.set()
    assert woken.wait(WAIT_TIMEOUT_S)


def test_a_lock_admits_the_next_thread_only_when_it_is_released():
    lock, entered = Lock(HOST_CLOCK), threading.Event()

    def enter():
        with lock:
            entered.set()

    with lock:
        HOST_CLOCK.thread(enter, "waits")
        assert not entered.wait(0.05)
    assert entered.wait(WAIT_TIMEOUT_S)


def test_a_deadline_uses_its_clock():
    clock = FakeClock()
    deadline = Deadline(clock, 2)
    clock.sleep(1.5)
    assert (deadline.elapsed_s, deadline.remaining_s, deadline.has_passed) == (1.5, 0.5, False)
    clock.sleep(1)
    assert (deadline.remaining_s, deadline.has_passed) == (0.0, True)


def test_a_true_condition_takes_no_time():
    clock = FakeClock()
    assert poll_until(clock, lambda: True, 0, "it") == 0 == clock.now()


def test_polling_returns_the_time_waited():
    clock = FakeClock()
    assert poll_until(clock, lambda: clock.now() >= 0.95, 5, "it") == pytest.approx(1.0)


def test_a_false_condition_is_polled_until_the_timeout():
    clock, calls = FakeClock(), []
    with pytest.raises(Timeout, match=r"waited 2 s for the cup to be full") as caught:
        poll_until(clock, lambda: calls.append(clock.now()), 2, "the cup to be full", interval_s=0.5)
    assert calls == [0, 0.5, 1.0, 1.5, 2.0, 2.5] and caught.value.waited == pytest.approx(2.5)
    with pytest.raises(FaultError, match="waited 1 s for the cup"):
        poll_until(clock, lambda: False, 1, "the cup", lambda text, waited: FaultError(text))


def test_backoff_reduces_the_number_of_polls():
    clock, calls = FakeClock(), []
    with pytest.raises(Timeout):
        poll_until(clock, lambda: calls.append(clock.now()), 150, "it", backoff=0.1)
    assert len(calls) < 70  # 1500 otherwise
    assert calls[-1] >= 150  # and once more at the end
    assert calls[1] == pytest.approx(0.1)


def test_a_log_stamps_and_waits_by_its_own_clock():
    clock = FakeClock(7_000_000_000)
    log = EventLog(clock=clock)
    assert log.record("scenario", None, "x").t_ns == 7_000_000_000
    with pytest.raises(Timeout) as caught:
        log.wait_for(lambda event: event.kind == "y", 3600, "y")
    assert caught.value.waited == pytest.approx(3600) and clock.now() == pytest.approx(3607)
