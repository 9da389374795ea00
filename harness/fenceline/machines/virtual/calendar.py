"""The calendar: the scheduler of a simulation in virtual time. It knows what is due when, and which machine may run.

Two kinds of work alternate. A machine, which is a User-Mode Linux kernel, has a *turn*, from a RUN message until its
WAIT (see ``time_travel``). Between turns, the calendar runs *jobs*, which simulate the hardware. A machine that
interrupts no other may run ahead until the next turn or job is due. The sequence of turns and jobs is the run's
*trace*.

All times are virtual nanoseconds since the simulation began. The host's clock is read only to detect a machine that
never ends its turn.
"""

from __future__ import annotations

import contextlib
import heapq
import select
import socket
import struct
import threading
import time
import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path

from fenceline.core.errors import MachineError
from fenceline.core.key_derivation import derive_bytes
from fenceline.machines.virtual.cpu_pool import CpuPool
from fenceline.machines.virtual.time_travel import (
    FREE_UNTIL_WORD,
    MESSAGE,
    NEVER,
    NOW_WORD,
    START,
    Job,
    TimeTravelClient,
)

_STEP = struct.Struct("<QI")  # a step in the digest: its time, and its machine's number plus 1, or 0 for a job
# The host's clock is checked after this many messages, or this long without one.
_MESSAGES_PER_CHECK, _POLL_TIMEOUT_S = 1000, 0.05
# Computing normally takes no virtual time. But once a program has used 0.5 s of host CPU without a system call, its
# kernel advances virtual time for it (kernel/patches/0003), which makes the run irreproducible. The calendar starts to
# measure about 50 ms into a turn, so its threshold is that much lower, with a margin.
_BURST_CPU_S = 0.44
TURN_LIMIT_S = 60.0  # the CPU time that one turn may take; the limit in real time is ten times as long
_STANDSTILL_STEPS = 500_000  # so many steps in one instant are a loop; they take less than a minute of CPU time
NO_MACHINE = 0  # a machine number that is never used


class RunawayError(MachineError):
    """A turn or an instant did not end, which stops time for the whole simulation. The verdict is BROKEN."""


class _ServedMachine(threading.local):
    """The machine whose turn this thread serves."""

    machine: TimeTravelClient | None = None


class Calendar:
    """Schedules machines and jobs in virtual time.

    Two optimizations avoid most switches between machines. An idle machine may run ``lookahead`` ns past the time at
    which another is due, because nothing that the other sends can arrive sooner. A busy machine keeps running for
    ``busy_slice`` ns whatever is due, so an interrupt may be that late, as on a busy CPU. Its device requests are
    handled when the calendar reaches their time, so the calendar's time never goes back.

    One machine runs at a time, unless ``side_by_side`` has been called.

    Args:
        path: The socket for kernels to connect to. Without it, call ``listen`` later.
        epoch: The time of day in ns at which the simulation begins.
        turn_limit_s: The CPU time that one turn may take.
        seed: A random seed for the order (rank) of machines that are due at the same instant.

    Attributes:
        digest: A checksum of all steps (turns and jobs). It is equal for two runs with the same trace.
        traffic: A checksum of all data passed to ``record_traffic``.
    """

    lookahead = busy_slice = 0

    def __init__(
        self, path: Path | None = None, epoch: int = 0, turn_limit_s: float = TURN_LIMIT_S, seed: int = 0
    ) -> None:
        self.epoch, self.turn_limit_s, self.path, self._seed = epoch, turn_limit_s, path, str(seed)
        self.steps, self.digest, self.traffic = 0, 0, 0
        #: Called with a machine on which a program computed for so long that host CPU time may have become virtual time
        #: (see ``_BURST_CPU_S``). From then on, the trace may not be reproducible.
        self.on_cpu_burst: Callable[[TimeTravelClient], None] = lambda machine: None
        self.machines: dict[int, TimeTravelClient] = {}  # by number
        self.is_between_turns = True  # time may be advanced only while no machine runs
        self.cpus = CpuPool()
        self._now = 0
        self._checked_now = -1  # the time of the last check for a standstill
        # The machines and their next run times, by rank. Asking each machine at each step cost 5 % of the run time.
        self._ranked: list[TimeTravelClient] = []
        self._due: list[int] = []
        self._tick = 0  # see ``side_by_side``; 0 while machines run one at a time
        self._serving = _ServedMachine()
        self._starting: dict[int, tuple[socket.socket, int]] = {}  # by machine: (connection, seq of its START)
        self._jobs: list[tuple[int, int, Job]] = []  # a heap of (time, job number, job)
        self._job_number = 0
        # By machine number. This is the hot path, so it uses epoll directly instead of ``selectors``.
        self._epolls: dict[int, select.epoll] = defaultdict(select.epoll)
        self._readable: dict[int, tuple[Job, int]] = {}  # by descriptor: (callback, machine number)
        self._listener: socket.socket | None = None
        if path is not None:
            self.listen(path)

    @property
    def require_path(self) -> Path:
        """The socket that kernels connect to, once ``listen`` has been called."""
        assert self.path is not None
        return self.path

    def listen(self, path: Path) -> None:
        """Accept kernels at the socket ``path``. Call it only once."""
        self.path = path
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._listener.bind(str(path))
        self._listener.listen()
        self.watch(self._listener, self._accept)

    def leave_template(self, path: Path) -> None:
        """In a forked process, stop sharing the listener and the epoll sets, and accept kernels at ``path``."""
        while self._epolls:
            self._epolls.popitem()[1].close()
        for fd, (_, number) in self._readable.items():
            self._epolls[number].register(fd, select.EPOLLIN)
        assert self._listener is not None
        self.unwatch(self._listener)
        self._listener.close()
        self.listen(path)
        self.cpus = CpuPool(self.cpus.extra_cpus)  # its threads were not forked

    def side_by_side(self, tick: int, cpus: Sequence[int] = ()) -> None:
        """Let machines run in parallel. Call it before any machine starts.

        Interrupts then wait for the next multiple of ``tick`` ns. All machines that are due within one tick share a
        turn, each from its own time, and cannot affect each other during it. They can therefore use the host's ``cpus``
        in addition to the caller's. The trace does not depend on how many CPUs there are.
        """
        self._tick = tick
        self.cpus = CpuPool(cpus)

    @property
    def now(self) -> int:
        """Virtual nanoseconds since the simulation began. During a machine's turn, this is that machine's time."""
        machine = self._serving.machine
        return self._now if machine is None else machine.words[NOW_WORD]

    def at(self, when: int, job: Job) -> None:
        """Schedule ``job`` for ``when``, or for now if that is past. Jobs of one instant run in call order."""
        machine = self._serving.machine
        if machine is None:
            self._job_number += 1
            heapq.heappush(self._jobs, (when if when > self._now else self._now, self._job_number, job))
            return
        words = machine.words
        when = max(when, words[NOW_WORD])
        machine.deferred_jobs.append((when, job))
        # The machine reads this limit before it advances its time.
        words[FREE_UNTIL_WORD] = min(words[FREE_UNTIL_WORD], self._round_up_to_tick(when))

    def after(self, delay: int, job: Job) -> None:
        """Schedule ``job`` for ``delay`` ns from now."""
        self.at(self.now + delay, job)

    def record_traffic(self, data: bytes) -> None:
        """Add ``data``, which a network or console delivered to a machine, to the traffic checksum."""
        self.traffic = zlib.crc32(data, self.traffic)

    def watch(self, source: socket.socket, readable: Job, number: int = NO_MACHINE) -> None:
        """Call ``readable`` whenever ``source`` has data while the machine ``number`` runs or is being waited for."""
        self._readable[source.fileno()] = readable, number
        self._epolls[number].register(source.fileno(), select.EPOLLIN)

    def unwatch(self, source: socket.socket) -> None:
        """Undo ``watch``. Idempotent."""
        _, number = self._readable.pop(source.fileno(), (None, None))
        if number in self._epolls:  # not after ``close``
            self._epolls[number].unregister(source.fileno())

    def serve(
        self,
        until: Callable[[], bool],
        description: str,
        number: int = NO_MACHINE,
        cpu_used_s: Callable[[], float] = float,
    ) -> None:
        """Handle messages from the machine ``number`` until ``until()`` is true, without advancing time.

        Raises:
            RunawayError: If ``cpu_used_s()`` exceeds the turn limit, or ten times the limit passes in real time. (A
                busy host can make a machine wait a minute for a CPU or disk.) The message begins with ``description``.
        """
        polls, start_s = 0, 0.0
        while not until():
            polls += 1
            if polls % _MESSAGES_PER_CHECK == 0 or start_s:
                now = time.monotonic()
                start_s = start_s or now
                elapsed_s = now - start_s
                is_stuck = elapsed_s > 10 * self.turn_limit_s
                if is_stuck or (elapsed_s > self.turn_limit_s and cpu_used_s() >= self.turn_limit_s - _POLL_TIMEOUT_S):
                    raise RunawayError(
                        f"{description} did not end its turn within {elapsed_s:.0f} s of real time, at "
                        f"{self.now / 1e9:.9f} s of virtual time; its console may show what it is doing"
                    )
            # Poll with a timeout, because the exit of a process makes no socket readable.
            if not self._poll_machine(number):
                start_s = start_s or time.monotonic() - _POLL_TIMEOUT_S

    # Machines

    def start(
        self,
        number: int,
        name: str,
        ended: Job = lambda: None,
        is_alive: Callable[[], bool] = lambda: True,
        slowness: float = 1.0,
    ) -> TimeTravelClient:
        """Wait for the kernel ``number`` to connect, and run it from now until its first wait.

        Args:
            ended: Called when its connection ends, unless by ``drop``.
            is_alive: Returns whether its process still exists.
            slowness: A factor on the virtual time that its work takes.

        Raises:
            RunawayError: If it does not connect or wait in time.
            MachineError: If it exits before it connects.
        """
        self.serve(lambda: number in self._starting or not is_alive(), f"machine {name}")
        if number not in self._starting:
            raise MachineError(f"machine {name}: its kernel exited at once; see its console")
        connection, seq = self._starting.pop(number)
        machine = self.machines[number] = TimeTravelClient(number, name, connection, self._now, self.epoch, ended)
        machine.slow(slowness)
        self._rank()
        self.unwatch(connection)
        self.watch(connection, machine.receive, number)
        self._record_step(number + 1)
        self.is_between_turns = False
        try:
            self._turn(machine, self._now, self._free_until(), partial(machine.acknowledge_start, seq))
        finally:
            self.is_between_turns = True
        self._collect_turn_results(machine)
        return machine

    def pause(self, machine: TimeTravelClient) -> None:
        """Keep ``machine`` from running until ``resume``."""
        machine.is_paused = True
        self._reschedule(machine)

    def resume(self, machine: TimeTravelClient) -> None:
        """Let ``machine`` run again from now. It does not catch up on the time that it missed."""
        machine.is_paused, machine.earliest = False, self._now
        self._reschedule(machine)

    def send_interrupt(self, number: int, send_message: Job) -> None:
        """Call ``send_message`` to interrupt the machine ``number``: now, or at its own time if that is ahead."""
        machine = self.machines.get(number)
        if machine is None:
            if number == NO_MACHINE:  # a machine that was removed may hang, and would never acknowledge it
                send_message()
            return
        if self._tick:  # deliver it later, on the machine's own CPU
            machine.interrupts.append(send_message)
        else:
            machine.interrupt(self._now, send_message)
        self._reschedule(machine)

    def drop(self, machine: TimeTravelClient) -> None:
        """Remove a machine that was powered off."""
        if not machine.is_alive:
            return
        self.unwatch(machine.connection)
        machine.close()
        del self.machines[machine.number]
        self._rank()

    # Time

    def step(self) -> bool:
        """Run the next job or turn. Return False if nothing is due now or later."""
        jobs, due = self._jobs, self._due
        when = min(due) if due else NEVER
        if jobs and jobs[0][0] <= when and jobs[0][0] < NEVER:  # at one instant jobs come first
            self._now, _, job = heapq.heappop(jobs)
            self._record_step(0)
            job()
            return True
        if when >= NEVER:
            return False
        self._now = when
        machines = []
        for _ in range(due.count(when) if self._tick else 1):
            rank = due.index(when)
            due[rank] = NEVER
            machines.append(self._ranked[rank])
            self._record_step(machines[-1].number + 1)
        free_until = self._free_until() if len(machines) == 1 else self._round_up_to_tick(when + 1)
        self.is_between_turns = False
        try:
            self.cpus.distribute(machines, partial(self._run_machines, free_until))
        finally:
            self.is_between_turns = True
        for machine in machines:
            self._collect_turn_results(machine)
        return True

    def run_until(self, when: int) -> None:
        """Run everything that is due before ``when``, and advance to ``when``."""
        done: list[bool] = []
        self.at(when, lambda: done.append(True))
        while not done:
            self.step()

    def close(self) -> None:
        """Close all connections. The machines' owners must stop their processes."""
        self.cpus.close()
        for machine in list(self.machines.values()):
            self.drop(machine)
        for connection, _ in self._starting.values():
            connection.close()
        while self._epolls:
            self._epolls.popitem()[1].close()
        if self._listener is not None:
            self._listener.close()
            self.require_path.unlink(missing_ok=True)

    def _round_up_to_tick(self, when: int) -> int:
        return when + -when % self._tick if self._tick else when

    def _rank(self) -> None:
        """Recompute the order of the machines after one was added or removed."""
        self._ranked = sorted(self.machines.values(), key=lambda machine: derive_bytes(self._seed, machine.name, 8))
        self._due = [NEVER] * len(self._ranked)
        for rank, machine in enumerate(self._ranked):
            machine.rank = rank
            self._reschedule(machine)

    def _reschedule(self, machine: TimeTravelClient) -> None:
        """Update when ``machine`` runs next. That changes only during its own turn or through an interrupt."""
        if not machine.is_alive:
            return
        when = machine.requested_time()
        if self._tick and when < NEVER:
            when -= when % self._tick
        if machine.interrupts and not machine.is_paused:
            # An interrupt is delivered at the next tick, but not before the tick that the machine has reached.
            machine_tick = machine.local - machine.local % self._tick
            when = min(when, max(self._round_up_to_tick(self._now), machine_tick))
        self._due[machine.rank] = max(when, self._now)

    def _record_step(self, actor: int) -> None:
        self.steps += 1
        self.digest = zlib.crc32(_STEP.pack(self._now, actor), self.digest)
        if self.steps % _STANDSTILL_STEPS == 0:
            if self._now == self._checked_now:
                last = f"a turn of machine {self.machines[actor - 1].name}" if actor else "simulated hardware"
                raise RunawayError(
                    f"virtual time has stood still at {self._now / 1e9:.9f} s for {_STANDSTILL_STEPS} steps, of which "
                    f"the last was {last}; use a driver in real time"
                )
            self._checked_now = self._now

    # Turns

    def _free_until(self) -> int:
        """Return how far an idle machine may advance when it runs alone."""
        return self._round_up_to_tick(min(self._jobs[0][0] if self._jobs else NEVER, min(self._due) + self.lookahead))

    def _run_machines(self, free_until: int, machines: Sequence[TimeTravelClient]) -> None:
        """Give each machine its turn. Several threads call this at once, so it touches only these machines' state."""
        for machine in machines:
            while machine.interrupts:
                machine.interrupt(self._now, machine.interrupts.pop(0))
            when = max(machine.requested_time(), self._now)
            if when <= self._now + self._tick:
                self._turn(machine, when, free_until, machine.run)

    def _turn(self, machine: TimeTravelClient, when: int, free_until: int, release: Job) -> None:
        """Start the turn of ``machine`` at ``when`` by calling ``release``, and serve it until it waits."""
        machine.begin_turn(when, free_until, self._now + self.busy_slice)
        self._serving.machine = machine
        try:
            release()
            for _ in range(_MESSAGES_PER_CHECK):  # fast path: there are millions of turns, and nearly all end at once
                if not self._poll_machine(machine.number) or machine.is_waiting:
                    break
            if not machine.is_waiting:
                self._await_long_turn(machine)
        finally:
            self._serving.machine = None
        machine.end_turn()

    def _await_long_turn(self, machine: TimeTravelClient) -> None:
        cpu_before = cpu_seconds(machine.processes())

        def cpu_used_s() -> float:
            return sum(seconds - cpu_before.get(pid, 0.0) for pid, seconds in cpu_seconds(machine.processes()).items())

        self.serve(lambda: machine.is_waiting, f"machine {machine.name}", machine.number, cpu_used_s)
        programs = cpu_seconds(list(cpu_before)[1:])  # the first process is the kernel itself
        machine.had_cpu_burst = any(seconds - cpu_before[pid] >= _BURST_CPU_S for pid, seconds in programs.items())

    def _collect_turn_results(self, machine: TimeTravelClient) -> None:
        """Apply the results of a turn. Callers go in rank order, so it does not matter which machine finished first."""
        if machine.deferred_jobs:
            for when, job in machine.deferred_jobs:
                self.at(when, job)
            machine.deferred_jobs.clear()
        if machine.had_cpu_burst:
            machine.had_cpu_burst = False
            self.on_cpu_burst(machine)
        if machine.has_hung_up:
            self.at(machine.local, machine.ended)
            self.drop(machine)
        self._reschedule(machine)

    def _poll_machine(self, number: int) -> bool:
        """Handle the next messages from the machine ``number`` or its devices. Return whether any arrived promptly."""
        events = self._epolls[number].poll(_POLL_TIMEOUT_S, 16)
        for fd, _ in events:
            if (watched := self._readable.get(fd)) is not None:  # an earlier callback may have unwatched it
                watched[0]()
        return bool(events)

    def _accept(self) -> None:
        assert self._listener is not None
        connection, _ = self._listener.accept()
        self.watch(connection, lambda: self._read_start_message(connection))

    def _read_start_message(self, connection: socket.socket) -> None:
        data = connection.recv(MESSAGE.size, socket.MSG_WAITALL)
        op, seq, number = MESSAGE.unpack(data) if len(data) == MESSAGE.size else (None, 0, 0)
        if op == START and number not in self._starting:
            self._starting[number] = connection, seq
        else:  # it exited before START, or is not a kernel
            self.unwatch(connection)
            connection.close()


def cpu_seconds(pids: Iterable[int]) -> dict[int, float]:
    """Return the CPU seconds used by each of ``pids`` that still exists."""
    seconds_by_pid = {}
    for pid in pids:
        with contextlib.suppress(OSError):  # MAKE_PROCESS_CPUCLOCK(pid, CPUCLOCK_SCHED) of linux/posix-timers.h
            seconds_by_pid[pid] = time.clock_gettime((~pid << 3) | 2)
    return seconds_by_pid
