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
    """A fake kernel that runs at each of ``wishes`` (ns) and then sleeps forever.

    ``slow`` delays each turn by that many real seconds, as on a loaded host, or until that event is set.
    """

    def __init__(self, path, number, wishes, slow=0.0, last=WAIT, first=()):
        super().__init__(daemon=True)
        self.path, self.number, self.wishes, self.slow, self.last = path, number, list(wishes), slow, last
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
            for wish in [*self.wishes, FOREVER]:
                shared_memory[word + 1] = wish
                shared_memory[word] = 1 << 32 | 1
                if wish == FOREVER and self.last is None:  # it computes, or dies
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
def world(tmp_path):
    calendar = Calendar(tmp_path / "clock", epoch=10**18, turn_limit_s=WAIT_TIMEOUT_S)
    yield calendar
    calendar.close()


def passes(monkeypatch, most=float("inf")):
    """Make each reading of the host's clock advance by 50 ms, up to ``most`` seconds in total."""
    looks = count(1)
    monkeypatch.setattr(subject, "time", SimpleNamespace(monotonic=lambda: min(next(looks) * 0.05, most)))


def begin(world, number, wishes=(), **more):
    kernel = Kernel(world.path, number, wishes, **more)
    kernel.start()
    return kernel, world.start(number, f"node-{number}")


def with_device(world, number, wishes, kicked):
    """Start a machine that calls ``kicked`` with its number in each turn, as a device would be called."""
    ours, its = socket.socketpair()

    class Kicking(Kernel):
        def rest(self):
            its.sendall(b"k")
            its.recv(1)

        def run(self):
            with ours, its, contextlib.suppress(ConnectionError):
                super().run()

    def heard():
        ours.recv(1)
        try:
            kicked(number)
        finally:
            ours.sendall(b"a")

    world.watch(ours, heard, number)
    Kicking(world.path, number, wishes).start()
    return world.start(number, f"node-{number}")


def test_jobs_run_at_their_time_in_scheduling_order(world):
    seen = []
    world.at(20, lambda: seen.append(("late", world.now)))
    world.at(10, lambda: seen.append(("first", world.now)))
    world.at(10, lambda: world.after(5, lambda: seen.append(("then", world.now))))
    world.run_until(100)
    assert seen == [("first", 10), ("then", 15), ("late", 20)]
    assert world.now == 100 and not world.step()


def test_a_job_in_the_past_runs_now_and_time_never_goes_back(world):
    world.run_until(50)
    seen = []
    world.at(10, lambda: seen.append(world.now))
    world.step()
    assert seen == [50]


def test_a_machine_runs_at_its_requested_time_and_gets_its_limit(world):
    kernel, machine = begin(world, 3, [100, 300])
    other, _ = begin(world, 4, [200])
    world.at(250, lambda: None)
    world.run_until(1000)
    assert kernel.ran == [100, 300] and other.ran == [200]
    assert kernel.free == [200, 1000] and other.free == [250]
    assert kernel.fds == 2 and machine.runs == 2


def test_a_busy_machine_runs_ahead_and_is_interrupted_at_its_own_time(world):
    world.stretch = 1000
    seen = []

    class Busy(Kernel):
        def rest(self):
            machine.words[NOW_WORD] = machine.words[BUSY_UNTIL_WORD]

    Busy(world.path, 1, [100]).start()
    machine = world.start(1, "node-1")
    world.at(
        200, lambda: (world.send_interrupt(1, lambda: seen.append(machine.words[NOW_WORD])), seen.append(world.now))
    )
    assert world.step() and (world.now, machine.local) == (100, 1100)
    world.run_until(300)
    assert seen == [1100, 200]


def test_a_job_scheduled_during_a_turn_lowers_the_machines_limit(world):
    def kicked(number):
        seen.append(machine.words[FREE_UNTIL_WORD])
        world.at(400, lambda: None)
        world.at(700, lambda: None)
        seen.append(machine.words[FREE_UNTIL_WORD])

    seen = []
    machine = with_device(world, 1, [100], kicked)
    world.run_until(1000)
    assert seen == [1000, 400]


def test_a_machine_that_joins_late_uses_its_own_clock_in_messages(world):
    world.run_until(500)
    kernel, machine = begin(world, 1, first=[(GET, 0), (GET_TOD, 0), (REQUEST, 30)])
    assert [(op, value) for op, _, value in kernel.answers] == [(ACK, 0), (ACK, 10**18 + 500), (ACK, 0)]
    assert machine.began == 500


def test_a_request_message_is_in_the_machines_own_time(world):
    world.run_until(500)
    _, machine = begin(world, 1)
    machine._message(REQUEST, 1, 30)
    assert machine.requested_time() == 530


def test_a_paused_machine_does_not_run_and_catches_up_when_resumed(world):
    kernel, machine = begin(world, 1, [100])
    world.pause(machine)
    world.run_until(200)
    assert kernel.ran == []
    world.resume(machine)
    world.run_until(300)
    assert kernel.ran == [200]


def test_a_power_cut_frees_the_number_for_the_next_boot(world):
    _, machine = begin(world, 1, [100])
    world.drop(machine)
    world.run_until(200)
    kernel, again = begin(world, 1, [300])
    world.run_until(400)
    assert world.machines == {1: again} and kernel.ran == [300]


def test_a_kernel_that_exits_by_itself_is_reported(world):
    reported = []
    Kernel(world.path, 1, [100], last=None).start()
    world.start(1, "node-1", lambda: reported.append(world.now))
    world.run_until(200)
    assert reported == [100] and world.machines == {}


@pytest.mark.parametrize(("computes", "took"), [(True, "0"), (False, "2")])
def test_a_machine_that_never_ends_its_turn_is_named(world, monkeypatch, computes, took):
    world.turn_limit_s = 0.2
    passes(monkeypatch)
    looks = count()
    monkeypatch.setattr(subject, "cpu_seconds", lambda pids: {7: next(looks) * (9.0 if computes else 0.0)})
    begin(world, 1, [100], last=None, slow=threading.Event())
    with pytest.raises(
        RunawayError,
        match=rf"machine node-1 did not end its turn within {took} s of real "
        r"time, at 0\.000000100 s of virtual time",
    ):
        world.run_until(200)


def test_a_machine_starved_by_the_host_is_waited_for(world, monkeypatch):
    """Regression: BROKEN after 60 s on a host with a load of 11, although a replay of the run got past that point."""
    world.turn_limit_s = 0.2
    passes(monkeypatch, 1.9)
    begin(world, 1, [100], slow=1)
    world.run_until(200)
    assert world.now == 200


@pytest.mark.parametrize(("grew", "told"), [(0.45, ["node-1"]), (0.3, [])])
def test_a_cpu_burst_that_may_have_been_charged_is_reported(world, monkeypatch, grew, told):
    taken, heard, looked = iter([{1: 0.0, 77: 1.0}, {77: 1.0 + grew}]), [], threading.Event()
    monkeypatch.setattr(subject, "cpu_seconds", lambda pids: (looked.set(), next(taken))[1])
    world.on_cpu_burst = lambda machine: heard.append(machine.name)
    _, machine = begin(world, 1, [100], slow=looked)
    machine.processes = lambda: [1, 77]
    world.run_until(200)
    assert heard == told


def test_cpu_seconds_skips_processes_that_have_exited():
    with subprocess.Popen(["sleep", "60"]) as other:
        assert subject.cpu_seconds([other.pid, 2**22])[other.pid] < 1
        other.kill()
    assert subject.cpu_seconds([2**22]) == {}


def test_a_machine_that_never_connects_is_named(world):
    world.turn_limit_s = 0.1
    with pytest.raises(RunawayError, match="machine silent"):
        world.start(1, "silent")


def test_an_unknown_message_is_an_error(world):
    _, machine = begin(world, 1)
    with pytest.raises(subject.MachineError, match="machine node-1 sent the calendar a message .*op 77"):
        machine._message(77, 1, 0)


def trace(path, slow, wish=170):
    world = Calendar(path, turn_limit_s=WAIT_TIMEOUT_S)
    begin(world, 1, [100, wish, 300], slow=slow)
    begin(world, 2, [100, 200], slow=slow / 2)
    world.at(150, lambda: None)
    world.run_until(1000)
    world.close()
    return world.steps, world.digest


def test_the_trace_is_independent_of_host_speed_and_shows_differences(tmp_path):
    quick = trace(tmp_path / "a", 0)
    assert trace(tmp_path / "b", 0.02) == quick
    assert trace(tmp_path / "c", 0, wish=171) != quick


def test_nothing_is_left_behind(tmp_path):
    world = Calendar(tmp_path / "clock")
    begin(world, 1)
    world.close()
    assert not (tmp_path / "clock").exists()
    assert struct.calcsize("<IIQ") == MESSAGE.size == 16


# Machines in parallel

ONE_MORE = sorted(os.sched_getaffinity(0))[-1:]


def test_parallel_machines_get_one_turn_each_between_two_ticks(world):
    world.side_by_side(1000)
    kernels = [begin(world, number, wishes)[0] for number, wishes in ((1, [1100, 3500]), (2, [1900]), (3, [2000]))]
    assert world.step() and world.now == 1000
    assert [(kernel.ran, kernel.free) for kernel in kernels] == [([1100], [2000]), ([1900], [2000]), ([], [])]
    world.run_until(5000)
    assert [kernel.ran for kernel in kernels] == [[1100, 3500], [1900], [2000]]


def test_in_parallel_mode_an_interrupt_waits_for_the_next_tick_and_for_resume(world):
    world.side_by_side(1000)
    (kernel, machine), reported = begin(world, 1), []

    def interrupt():
        world.send_interrupt(1, lambda: reported.append(machine.words[NOW_WORD]))

    world.at(1200, interrupt)
    world.at(2200, lambda: (interrupt(), world.pause(machine)))
    world.at(4500, lambda: world.resume(machine))
    world.run_until(9000)
    assert reported == [2000, 5000] and kernel.ran == [], "one that asks for no turn gets none"


def test_machines_on_two_cpus_run_at_once(world):
    world.side_by_side(1000, ONE_MORE)
    both, cpus = threading.Barrier(2, timeout=WAIT_TIMEOUT_S), {}

    def kicked(number):
        both.wait()
        cpus[number] = os.sched_getaffinity(0)

    for number in (1, 2):
        with_device(world, number, [100 * number], kicked)
    world.run_until(1000)
    assert cpus == {1: set(ONE_MORE), 2: os.sched_getaffinity(0)}
    with world.cpus.pinned_for(1):
        assert os.sched_getaffinity(0) == cpus[1]
    assert os.sched_getaffinity(0) == cpus[2]


def test_the_trace_is_independent_of_cpus_and_finishing_order(tmp_path):
    def played(cpus, last):
        world, done, other_is_done = Calendar(tmp_path / "clock", turn_limit_s=WAIT_TIMEOUT_S), [], threading.Event()
        world.side_by_side(1000, cpus)

        def kicked(number):
            if number == last:
                assert other_is_done.wait(WAIT_TIMEOUT_S)
            world.at(500, lambda began=world.now: done.append((number, began)))
            other_is_done.set()

        for number in (1, 2):
            with_device(world, number, [100 * number], kicked)
        world.run_until(2000)
        world.close()
        return done, world.steps, world.digest

    alone = played([], None)
    assert sorted(alone[0]) == [(1, 100), (2, 200)]
    assert played(ONE_MORE, 1) == played(ONE_MORE, 2) == alone


def test_an_error_on_another_cpu_is_raised_in_the_caller_and_no_thread_is_left(world):
    def kicked(number):
        raise subject.MachineError("a ring without an end")

    world.side_by_side(1000, ONE_MORE)
    with_device(world, 1, [100], kicked)
    with pytest.raises(subject.MachineError, match="a ring without an end"):
        world.run_until(1000)
    world.close()
    assert not [thread for thread in threading.enumerate() if thread.name.startswith("machines-on-cpu")]
