"""The simulation's calendar, with fake kernels: threads that speak the time-travel protocol."""

from __future__ import annotations

import contextlib
import mmap
import os
import socket
import struct
import subprocess
import threading
import time
from itertools import count
from types import SimpleNamespace

import pytest

from fenceline.machines.virtual import calendar as subject
from fenceline.machines.virtual.calendar import Calendar, RunawayError
from fenceline.machines.virtual.time_travel import (
    ACK,
    BUSY_UNTIL_WORD,
    FREE_UNTIL_WORD,
    GET,
    GET_TOD,
    MESSAGE,
    NOW_WORD,
    REQUEST,
    RUN,
    START,
    WAIT,
)
from tests.clocks import WAIT_TIMEOUT_S

FOREVER = 2**63 - 1


class Kernel(threading.Thread):
    """A fake kernel that runs at each of ``wakeups`` (ns) and then sleeps forever.

    ``slow`` delays each turn by that many real seconds, as on a loaded host, or until that event is set.
    """

    def __init__(self, path, number, wakeups, slow=0.0, last=WAIT, first=()):
        super().__init__(daemon=True)
        self.path, self.number, self.wakeups, self.slow, self.last = path, number, list(wakeups), slow, last
        self.first, self.answers, self.ran, self.free = first, [], [], []

    def rest(self):
        self.slow.wait(WAIT_TIMEOUT_S) if isinstance(self.slow, threading.Event) else time.sleep(self.slow)

    def run(self):
        with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as link:
            link.connect(str(self.path))
            link.sendall(MESSAGE.pack(START, 1, self.number))
            data, fds, _, _ = socket.recv_fds(link, MESSAGE.size, 2)
            slot = MESSAGE.unpack(data)[2]
            self.fds = len(fds)
            shared_memory = memoryview(mmap.mmap(fds[0], 0)).cast("Q")
            word = (4096 + 128 * slot) // 8
            for op, value in self.first:
                link.sendall(MESSAGE.pack(op, 7, value))
                self.answers.append(MESSAGE.unpack(link.recv(MESSAGE.size)))
            for wakeup in [*self.wakeups, FOREVER]:
                shared_memory[word + 1] = wakeup
                shared_memory[word] = 1 << 32 | 1
                if wakeup == FOREVER and self.last is None:  # it computes, or dies
                    self.rest()
                    return
                link.sendall(MESSAGE.pack(WAIT, 2, 0))
                op = None
                while op != RUN:  # an ACK may come first
                    if not (data := link.recv(MESSAGE.size)):
                        return
                    op = MESSAGE.unpack(data)[0]
                shared_memory[word] &= ~(1 << 32)
                self.rest()
                self.ran.append(shared_memory[2])
                self.free.append(shared_memory[1])


@pytest.fixture
def calendar(tmp_path):
    calendar = Calendar(tmp_path / "clock", epoch=10**18, turn_limit_s=WAIT_TIMEOUT_S)
    yield calendar
    calendar.close()


def advance_host_clock(monkeypatch, most=float("inf")):
    """Make each reading of the host's clock advance by 50 ms, up to ``most`` seconds in total."""
    readings = count(1)
    monkeypatch.setattr(subject, "time", SimpleNamespace(monotonic=lambda: min(next(readings) * 0.05, most)))


def begin(calendar, number, wakeups=(), **more):
    kernel = Kernel(calendar.path, number, wakeups, **more)
    kernel.start()
    return kernel, calendar.start(number, f"node-{number}")


def with_device(calendar, number, wakeups, kicked):
    """Start a machine that calls ``kicked`` with its number in each turn, as a device would be called."""
    ours, device_end = socket.socketpair()

    class Kicking(Kernel):
        def rest(self):
            device_end.sendall(b"k")
            device_end.recv(1)

        def run(self):
            with ours, device_end, contextlib.suppress(ConnectionError):
                super().run()

    def on_kick():
        ours.recv(1)
        try:
            kicked(number)
        finally:
            ours.sendall(b"a")

    calendar.watch(ours, on_kick, number)
    Kicking(calendar.path, number, wakeups).start()
    return calendar.start(number, f"node-{number}")


def test_jobs_run_at_their_time_in_scheduling_order(calendar):
    seen = []
    calendar.at(20, lambda: seen.append(("late", calendar.now)))
    calendar.at(10, lambda: seen.append(("first", calendar.now)))
    calendar.at(10, lambda: calendar.after(5, lambda: seen.append(("then", calendar.now))))
    calendar.run_until(100)
    assert seen == [("first", 10), ("then", 15), ("late", 20)]
    assert calendar.now == 100 and not calendar.step()


def test_a_job_in_the_past_runs_now_and_time_never_goes_back(calendar):
    calendar.run_until(50)
    seen = []
    calendar.at(10, lambda: seen.append(calendar.now))
    calendar.step()
    assert seen == [50]


def test_a_machine_runs_at_its_requested_time_and_gets_its_limit(calendar):
    kernel, machine = begin(calendar, 3, [100, 300])
    other, _ = begin(calendar, 4, [200])
    calendar.at(250, lambda: None)
    calendar.run_until(1000)
    assert kernel.ran == [100, 300] and other.ran == [200]
    assert kernel.free == [200, 1000] and other.free == [250]
    assert kernel.fds == 2 and machine.runs == 2


def test_a_busy_machine_runs_ahead_and_is_interrupted_at_its_own_time(calendar):
    calendar.busy_slice = 1000
    seen = []

    class Busy(Kernel):
        def rest(self):
            machine.words[NOW_WORD] = machine.words[BUSY_UNTIL_WORD]

    Busy(calendar.path, 1, [100]).start()
    machine = calendar.start(1, "node-1")
    calendar.at(
        200,
        lambda: (calendar.send_interrupt(1, lambda: seen.append(machine.words[NOW_WORD])), seen.append(calendar.now)),
    )
    assert calendar.step() and (calendar.now, machine.local) == (100, 1100)
    calendar.run_until(300)
    assert seen == [1100, 200]


def test_a_job_scheduled_during_a_turn_lowers_the_machines_limit(calendar):
    def kicked(number):
        seen.append(machine.words[FREE_UNTIL_WORD])
        calendar.at(400, lambda: None)
        calendar.at(700, lambda: None)
        seen.append(machine.words[FREE_UNTIL_WORD])

    seen = []
    machine = with_device(calendar, 1, [100], kicked)
    calendar.run_until(1000)
    assert seen == [1000, 400]


def test_a_machine_that_joins_late_uses_its_own_clock_in_messages(calendar):
    calendar.run_until(500)
    kernel, machine = begin(calendar, 1, first=[(GET, 0), (GET_TOD, 0), (REQUEST, 30)])
    assert [(op, value) for op, _, value in kernel.answers] == [(ACK, 0), (ACK, 10**18 + 500), (ACK, 0)]
    assert machine.began == 500


def test_a_request_message_is_in_the_machines_own_time(calendar):
    calendar.run_until(500)
    _, machine = begin(calendar, 1)
    machine._handle_message(REQUEST, 1, 30)
    assert machine.requested_time() == 530


def test_a_paused_machine_does_not_run_and_catches_up_when_resumed(calendar):
    kernel, machine = begin(calendar, 1, [100])
    calendar.pause(machine)
    calendar.run_until(200)
    assert kernel.ran == []
    calendar.resume(machine)
    calendar.run_until(300)
    assert kernel.ran == [200]


def test_a_power_cut_frees_the_number_for_the_next_boot(calendar):
    _, machine = begin(calendar, 1, [100])
    calendar.drop(machine)
    calendar.run_until(200)
    kernel, restarted = begin(calendar, 1, [300])
    calendar.run_until(400)
    assert calendar.machines == {1: restarted} and kernel.ran == [300]


def test_a_kernel_that_exits_by_itself_is_reported(calendar):
    reported = []
    Kernel(calendar.path, 1, [100], last=None).start()
    calendar.start(1, "node-1", lambda: reported.append(calendar.now))
    calendar.run_until(200)
    assert reported == [100] and calendar.machines == {}


@pytest.mark.parametrize(("computes", "took"), [(True, "0"), (False, "2")])
def test_a_machine_that_never_ends_its_turn_is_named(calendar, monkeypatch, computes, took):
    calendar.turn_limit_s = 0.2
    advance_host_clock(monkeypatch)
    readings = count()
    monkeypatch.setattr(subject, "cpu_seconds", lambda pids: {7: next(readings) * (9.0 if computes else 0.0)})
    begin(calendar, 1, [100], last=None, slow=threading.Event())
    with pytest.raises(
        RunawayError,
        match=rf"machine node-1 did not end its turn within {took} s of real "
        r"time, at 0\.000000100 s of virtual time",
    ):
        calendar.run_until(200)


def test_turns_that_end_without_advancing_time_are_a_runaway(calendar, monkeypatch):
    monkeypatch.setattr(subject, "_STANDSTILL_STEPS", 10)
    begin(calendar, 1, [100] * 50)
    with pytest.raises(RunawayError, match=r"stood still at 0\.000000100 s .* a turn of machine node-1"):
        calendar.run_until(200)


def test_a_busy_machine_whose_time_advances_is_no_runaway(calendar, monkeypatch):
    monkeypatch.setattr(subject, "_STANDSTILL_STEPS", 10)
    begin(calendar, 1, range(100, 150))
    calendar.run_until(200)
    assert calendar.steps > 50


def test_a_machine_starved_by_the_host_is_waited_for(calendar, monkeypatch):
    """Regression: BROKEN after 60 s on a host with a load of 11, although a replay of the run got past that point."""
    calendar.turn_limit_s = 0.2
    advance_host_clock(monkeypatch, 1.9)
    begin(calendar, 1, [100], slow=1)
    calendar.run_until(200)
    assert calendar.now == 200


@pytest.mark.parametrize(("grew", "expected"), [(0.45, ["node-1"]), (0.3, [])])
def test_a_cpu_burst_that_may_have_been_charged_is_reported(calendar, monkeypatch, grew, expected):
    samples, reported, was_sampled = iter([{1: 0.0, 77: 1.0}, {77: 1.0 + grew}]), [], threading.Event()
    monkeypatch.setattr(subject, "cpu_seconds", lambda pids: (was_sampled.set(), next(samples))[1])
    calendar.on_cpu_burst = lambda machine: reported.append(machine.name)
    _, machine = begin(calendar, 1, [100], slow=was_sampled)
    machine.processes = lambda: [1, 77]
    calendar.run_until(200)
    assert reported == expected


def test_cpu_seconds_skips_processes_that_have_exited():
    with subprocess.Popen(["sleep", "60"]) as other:
        assert subject.cpu_seconds([other.pid, 2**22])[other.pid] < 1
        other.kill()
    assert subject.cpu_seconds([2**22]) == {}


def test_a_machine_that_never_connects_is_named(calendar):
    calendar.turn_limit_s = 0.1
    with pytest.raises(RunawayError, match="machine silent"):
        calendar.start(1, "silent")


def test_an_unknown_message_is_an_error(calendar):
    _, machine = begin(calendar, 1)
    with pytest.raises(subject.MachineError, match="machine node-1 sent the calendar a message .*op 77"):
        machine._handle_message(77, 1, 0)


def trace(path, slow, wakeup=170):
    calendar = Calendar(path, turn_limit_s=WAIT_TIMEOUT_S)
    begin(calendar, 1, [100, wakeup, 300], slow=slow)
    begin(calendar, 2, [100, 200], slow=slow / 2)
    calendar.at(150, lambda: None)
    calendar.run_until(1000)
    calendar.close()
    return calendar.steps, calendar.digest


def test_the_trace_is_independent_of_host_speed_and_shows_differences(tmp_path):
    quick = trace(tmp_path / "a", 0)
    assert trace(tmp_path / "b", 0.02) == quick
    assert trace(tmp_path / "c", 0, wakeup=171) != quick


def test_nothing_is_left_behind(tmp_path):
    calendar = Calendar(tmp_path / "clock")
    begin(calendar, 1)
    calendar.close()
    assert not (tmp_path / "clock").exists()
    assert struct.calcsize("<IIQ") == MESSAGE.size == 16


# Machines in parallel

ONE_MORE = sorted(os.sched_getaffinity(0))[-1:]


def test_parallel_machines_get_one_turn_each_between_two_ticks(calendar):
    calendar.side_by_side(1000)
    kernels = [begin(calendar, number, wakeups)[0] for number, wakeups in ((1, [1100, 3500]), (2, [1900]), (3, [2000]))]
    assert calendar.step() and calendar.now == 1000
    assert [(kernel.ran, kernel.free) for kernel in kernels] == [([1100], [2000]), ([1900], [2000]), ([], [])]
    calendar.run_until(5000)
    assert [kernel.ran for kernel in kernels] == [[1100, 3500], [1900], [2000]]


def test_in_parallel_mode_an_interrupt_waits_for_the_next_tick_and_for_resume(calendar):
    calendar.side_by_side(1000)
    (kernel, machine), reported = begin(calendar, 1), []

    def interrupt():
        calendar.send_interrupt(1, lambda: reported.append(machine.words[NOW_WORD]))

    calendar.at(1200, interrupt)
    calendar.at(2200, lambda: (interrupt(), calendar.pause(machine)))
    calendar.at(4500, lambda: calendar.resume(machine))
    calendar.run_until(9000)
    assert reported == [2000, 5000] and kernel.ran == [], "one that asks for no turn gets none"


def test_machines_on_two_cpus_run_at_once(calendar):
    calendar.side_by_side(1000, ONE_MORE)
    both, cpus = threading.Barrier(2, timeout=WAIT_TIMEOUT_S), {}

    def kicked(number):
        both.wait()
        cpus[number] = os.sched_getaffinity(0)

    for number in (1, 2):
        with_device(calendar, number, [100 * number], kicked)
    calendar.run_until(1000)
    assert cpus == {1: set(ONE_MORE), 2: os.sched_getaffinity(0)}
    with calendar.cpus.pinned_for(1):
        assert os.sched_getaffinity(0) == cpus[1]
    assert os.sched_getaffinity(0) == cpus[2]


def test_the_trace_is_independent_of_cpus_and_finishing_order(tmp_path):
    def run_on(cpus, last):
        calendar, done, other_is_done = Calendar(tmp_path / "clock", turn_limit_s=WAIT_TIMEOUT_S), [], threading.Event()
        calendar.side_by_side(1000, cpus)

        def kicked(number):
            if number == last:
                assert other_is_done.wait(WAIT_TIMEOUT_S)
            calendar.at(500, lambda began=calendar.now: done.append((number, began)))
            other_is_done.set()

        for number in (1, 2):
            with_device(calendar, number, [100 * number], kicked)
        calendar.run_until(2000)
        calendar.close()
        return done, calendar.steps, calendar.digest

    alone = run_on([], None)
    assert sorted(alone[0]) == [(1, 100), (2, 200)]
    assert run_on(ONE_MORE, 1) == run_on(ONE_MORE, 2) == alone


def test_an_error_on_another_cpu_is_raised_in_the_caller_and_no_thread_is_left(calendar):
    def kicked(number):
        raise subject.MachineError("a ring without an end")

    calendar.side_by_side(1000, ONE_MORE)
    with_device(calendar, 1, [100], kicked)
    with pytest.raises(subject.MachineError, match="a ring without an end"):
        calendar.run_until(1000)
    calendar.close()
    assert not [thread for thread in threading.enumerate() if thread.name.startswith("machines-on-cpu")]
