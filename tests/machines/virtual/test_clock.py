"""The simulation's clock: the harness's threads take turns, and time advances when all of them wait."""

from __future__ import annotations

import socket
import sys
import threading
import time

import pytest

from fenceline.core.clock import Flag
from fenceline.core.errors import MachineError
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.time_travel import TimeTravelClient
from tests.clocks import WAIT_TIMEOUT_S


@pytest.fixture
def clock():
    virtual_clock = VirtualClock()
    yield virtual_clock
    virtual_clock.end()


def test_sleep_takes_only_virtual_time(clock):
    started_at = time.monotonic()
    clock.sleep(3600)
    assert clock.now() == 3600 and time.monotonic() - started_at < 3600
    clock.sleep(-1)
    assert clock.now_ns() == 3600 * 10**9


def test_threads_take_turns_in_the_order_of_their_time(clock):
    seen = []

    def work(name, seconds):
        for _ in range(3):
            clock.sleep(seconds)
            seen.append((name, clock.now()))

    threads = [
        clock.thread(lambda name=name, seconds=seconds: work(name, seconds), name)
        for name, seconds in (("a", 2.0), ("b", 3.0))
    ]
    for thread in threads:
        thread.join()
    assert seen == [("a", 2), ("b", 3), ("a", 4), ("b", 6), ("a", 6), ("b", 9)]
    assert not any(thread.is_alive() for thread in threads)


def test_random_bytes_come_from_the_seed_and_do_not_repeat(clock):
    generated = [clock.random_bytes(16, "keys"), clock.random_bytes(16, "keys"), clock.random_bytes(16, "ids")]
    assert len(set(generated)) == 3 and {len(value) for value in generated} == {16}
    same_seed, other = VirtualClock(), VirtualClock(seed=1)
    assert [same_seed.random_bytes(16, what) for what in ("keys", "keys", "ids")] == generated
    assert other.random_bytes(16, "keys") not in generated
    same_seed.end()
    other.end()


def test_a_notified_thread_continues_at_once_and_others_at_their_timeout(clock):
    flag, other = Flag(clock), Flag(clock)
    results = []
    threads = [
        clock.thread(lambda: results.append((flag.wait(10), clock.now())), "signalled"),
        clock.thread(lambda: results.append((other.wait(5), clock.now())), "not signalled"),
    ]
    clock.sleep(1)
    flag.set()
    for thread in threads:
        thread.join()
    assert results == [(True, 1), (False, 5)]


def test_a_wait_leaves_no_waiter_in_the_condition(clock):
    changed = threading.Condition()
    with changed:
        assert not clock.wait(changed, 1)
        assert not clock.wait(changed, 0)
    assert not changed._waiters and clock.now() == 1


def test_a_job_of_the_calendar_can_notify(clock):
    flag = Flag(clock)
    clock.calendar.at(7, flag.set)
    assert flag.wait() and clock.now_ns() == 7


def test_what_a_job_raises_is_raised_in_the_main_thread_once(clock):
    def fail():
        raise MachineError("the machine is broken")

    clock.calendar.at(5, fail)
    thread = clock.thread(lambda: clock.sleep(10), "another")
    with pytest.raises(MachineError, match="is broken"):
        clock.sleep(3)
        clock.sleep(3)
    thread.join()
    assert clock.now() == pytest.approx(10, abs=0.1)


def test_a_deadlock_is_reported(clock):
    with pytest.raises(MachineError, match="nothing is due"):
        Flag(clock).wait()


def test_an_unmanaged_thread_may_not_wait(clock):
    results = []

    def work():
        try:
            clock.sleep(1)
        except MachineError as error:
            results.append(error.message)

    foreign_thread = threading.Thread(target=work, name="stranger")
    foreign_thread.start()
    foreign_thread.join()
    assert "stranger waits in a simulation that does not manage it" in results[0]


def test_ending_the_simulation_releases_waiters_and_stops_time(clock):
    thread = clock.thread(lambda: clock.sleep(100), "sleeper")
    clock.sleep(1)
    clock.end()
    assert not thread.is_alive()
    clock.sleep(5)
    assert clock.now() == 1
    clock.end()


def test_the_same_threads_give_the_same_trace():
    def trace():
        clock, seen = VirtualClock(), []
        flag = Flag(clock)

        def work(number):
            for turn in range(20):
                clock.sleep(0.001 * (number * 7 % 5 + 1))
                seen.append((number, clock.now_ns()))
                if number == 3 and turn == 10:
                    flag.set()
            flag.wait()
            seen.append((number, "flag"))

        threads = [clock.thread(lambda number=number: work(number), str(number)) for number in range(8)]
        for thread in threads:
            thread.join()
        clock.end()
        return seen

    assert trace() == trace()


def interrupt_a_wait(point: int, outcomes: list[str]) -> None:
    """Raise KeyboardInterrupt at the ``point``-th place in the clock at which Python could run a signal handler."""
    clock, places = VirtualClock(), []
    stop = Flag(clock)

    def observe():
        while not stop.wait(1):
            pass

    def interrupt(frame, event, _):
        if event in ("call", "c_return") and frame.f_globals["__name__"] == VirtualClock.__module__:
            places.append(event)
            if len(places) == point:
                raise KeyboardInterrupt

    observer = clock.thread(observe, "observer")
    try:
        sys.setprofile(interrupt)
        for _ in range(10):
            stop.wait(1.5)
    except KeyboardInterrupt:
        outcomes.append("interrupted")
    sys.setprofile(None)
    stop.set()
    observer.join(60)
    outcomes.append("stuck" if observer.is_alive() else "taken down")
    clock.end()


@pytest.mark.integration
def test_ctrl_c_at_any_point_of_a_wait_lets_the_teardown_run():
    for point in range(1, 100):
        outcomes = []
        main = threading.Thread(target=interrupt_a_wait, args=(point, outcomes), daemon=True)
        main.start()
        main.join(WAIT_TIMEOUT_S)
        assert outcomes == ["interrupted", "taken down"], point


def test_a_machine_that_was_removed_gets_no_interrupt(clock):
    calendar, sent = clock.calendar, []
    ours, theirs = socket.socketpair()
    with theirs:
        machine = calendar.machines[1] = TimeTravelClient(1, "hung", ours, 0, 0, lambda: None)
        calendar.drop(machine)
        calendar.send_interrupt(1, lambda: sent.append(True))
    assert not sent
