"""The calendar of a world in virtual time: what is due when, and which machine may run.

Either machines run, each from RUN until its WAIT (see ``place``), or the calendar's own jobs, which are the world's
hardware. A machine that interrupts nobody runs on by itself until the time of the next thing that is due elsewhere. All
times are virtual nanoseconds since the world began; nothing here reads the host's clock, but to notice a machine that
never gives the right to run back.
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

from fenceline.core.key_derivation import derive_bytes
from fenceline.core.errors import MachineError
from fenceline.machines.virtual.cpus import Cpus
from fenceline.machines.virtual.place import FREE_UNTIL_WORD, MESSAGE, NEVER, NOW_WORD, START, Job, Place

_STEP = struct.Struct("<QI")  # what the digest has of a step: when, and whose
_LOOK_EVERY, _LOOK_WITHIN = 1000, 0.05  # messages, and real seconds without one, after which the time is looked at
# A machine's kernel looks each 50 ms whether a program computes, and charges what is above 0.5 s (its patch 0003).
_COMPUTED = 0.44  # CPU seconds within one turn, after the first 50 ms of it, that may have been charged
PATIENCE = 60.0  # CPU seconds that a machine may run without giving the right back; and ten times as many real ones
NOBODY = 0  # the number of no machine


class Runaway(MachineError):
    """A machine did not give the right to run back: time stands still for all. The verdict is BROKEN."""


class _Serving(threading.local):
    """The machine whose turn this thread serves."""

    machine: Place | None = None


class Calendar:
    """Serves the socket ``path``, or none before ``listen``; ``epoch`` is the time of day (ns) when the world begins.

    Two things save most changes from one machine to another. One that is idle may go ``lookahead`` ns beyond what is
    due on another machine, where nothing that this one sends can arrive sooner. One that has work goes on with it for
    ``stretch`` ns, whatever is due: an interrupt may find it so much later, as it does a busy CPU. What it does to its
    devices meanwhile is done when the calendar has come there; so the calendar's time never goes back.

    One machine runs at a time, unless they are told to run ``side_by_side``.

    ``digest`` is a fingerprint of all steps: equal for two runs that took the same course; ``traffic`` one of all that
    was ``carried``. ``seed`` says which machine is first where several are due at one instant.
    """

    lookahead = stretch = 0

    def __init__(self, path: Path | None = None, epoch: int = 0, patience: float = PATIENCE, seed: int = 0) -> None:
        self.epoch, self.patience, self.path, self._seed = epoch, patience, path, str(seed)
        self.steps, self.digest, self.traffic = 0, 0, 0
        #: Called with a machine one of whose programs computed for so long that its kernel may have charged it by the
        #: host's time: from here on the course may be another one the next time.
        self.computed: Callable[[Place], None] = lambda machine: None
        self.machines: dict[int, Place] = {}  # by number
        self.is_between = True  # no machine runs just now: only then anybody may step on
        self.cpus = Cpus()
        self._now = 0
        # by rank: who, and when it is to run. To ask each of them at each step was a twentieth of all time
        self._ranked: list[Place] = []
        self._due: list[int] = []
        self._tick = 0
        self._serving = _Serving()
        self._starting: dict[int, tuple[socket.socket, int]] = {}
        self._jobs: list[tuple[int, int, Job]] = []
        self._job_number = 0
        # by the machine's number. Not ``selectors``: this is where the world's own time goes
        self._epolls: dict[int, select.epoll] = defaultdict(select.epoll)
        self._readable: dict[int, tuple[Job, int]] = {}
        self._listener: socket.socket | None = None
        if path is not None:
            self.listen(path)

    def listen(self, path: Path) -> None:
        """Kernels find the calendar at the socket ``path`` from now on. Once in its life."""
        self.path = path
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._listener.bind(str(path))
        self._listener.listen()
        self.watch(self._listener, self._accept)

    def side_by_side(self, tick: int, cpus: Sequence[int] = ()) -> None:
        """From now on interrupts wait for the next multiple of ``tick`` ns, and all machines that are due between two
        of those have one turn together, each from its own time on: none of them can learn of another in it. So they
        may share the host's ``cpus``, beside the caller's own; the course is the same with any, or none. Before a
        machine starts."""
        self._tick = tick
        self.cpus = Cpus(cpus)

    @property
    def now(self) -> int:
        """Virtual nanoseconds since the world began; in a machine's turn, as far as that has come."""
        machine = self._serving.machine
        return self._now if machine is None else machine.words[NOW_WORD]

    def at(self, when: int, job: Job) -> None:
        """Has ``job`` done at ``when``, or now if that is past; jobs of one instant in the order of their asking."""
        machine = self._serving.machine
        if machine is None:
            self._job_number += 1
            heapq.heappush(self._jobs, (when if when > self._now else self._now, self._job_number, job))
            return
        words = machine.words
        when = max(when, words[NOW_WORD])
        machine.asked.append((when, job))
        # it looks at that before it goes on
        words[FREE_UNTIL_WORD] = min(words[FREE_UNTIL_WORD], self._on_tick(when))

    def after(self, delay: int, job: Job) -> None:
        """Has ``job`` done ``delay`` ns from now."""
        self.at(self.now + delay, job)

    def carried(self, data: bytes) -> None:
        """A network or a line has brought a machine ``data``."""
        self.traffic = zlib.crc32(data, self.traffic)

    def watch(self, source: socket.socket, readable: Job, number: int = NOBODY) -> None:
        """Calls ``readable`` whenever ``source`` has something to read, while the machine with this number runs or is
        waited for."""
        self._readable[source.fileno()] = readable, number
        self._epolls[number].register(source.fileno(), select.EPOLLIN)

    def unwatch(self, source: socket.socket) -> None:
        """Ends ``watch``. May be repeated."""
        _, number = self._readable.pop(source.fileno(), (None, None))
        if number in self._epolls:  # not after ``close``
            self._epolls[number].unregister(source.fileno())

    def serve(self, until: Callable[[], bool], who: str, number: int = NOBODY,
              work: Callable[[], float] = float) -> None:
        """Answers the machine with this number, without time going on. Raises Runaway, naming ``who``, when that takes
        too long: it did more ``work`` (CPU seconds) than is good, or nothing for very long. (A busy host may let it
        wait for a CPU, or for its disk, for a minute.)"""
        turns, begun = 0, 0.0
        while not until():
            turns += 1
            if turns % _LOOK_EVERY == 0 or begun:
                now = time.monotonic()
                begun = begun or now
                took = now - begun
                if took > 10 * self.patience or (took > self.patience and work() >= self.patience - _LOOK_WITHIN):
                    raise Runaway(f"{who} did not give the right to run back within {took:.0f} s of real time, "
                                  f"at {self.now / 1e9:.9f} s of virtual time; its console may tell what it does")
            # looked at again now and then: that a process ended is nothing to read
            if not self._hear(number):
                begun = begun or time.monotonic() - _LOOK_WITHIN

    # machines

    def start(self, number: int, name: str, ended: Job = lambda: None, lives: Callable[[], bool] = lambda: True,
              slowness: float = 1.0) -> Place:
        """Waits for the kernel with ``number`` to call, lets it run from now to its first wait, ``slowness`` times as
        slow as usual.

        ``ended`` is called when its connection ends otherwise than by ``drop``; ``lives`` says whether its process is
        there. Raises Runaway; or MachineError: it ended before it called.
        """
        self.serve(lambda: number in self._starting or not lives(), f"machine {name}")
        if number not in self._starting:
            raise MachineError(f"machine {name}: its kernel ended at once; its console says why")
        connection, seq = self._starting.pop(number)
        machine = self.machines[number] = Place(number, name, connection, self._now, self.epoch, ended)
        machine.slow(slowness)
        self._rank()
        self.unwatch(connection)
        self.watch(connection, machine.hear, number)
        self._note(number + 1)
        self.is_between = False
        try:
            self._turn(machine, self._now, self._free_until(), partial(machine.welcome, seq))
        finally:
            self.is_between = True
        self._take_over(machine)
        return machine

    def pause(self, machine: Place) -> None:
        """``machine`` does not run until ``resume``."""
        machine.is_paused = True
        self._heed(machine)

    def resume(self, machine: Place) -> None:
        """``machine`` runs again, from now on: what it has missed is over."""
        machine.is_paused, machine.earliest = False, self._now
        self._heed(machine)

    def meet(self, number: int, tell: Job) -> None:
        """Has ``tell`` give the machine with this number a message: at its own time, where that is ahead."""
        machine = self.machines.get(number)
        if machine is None:
            tell()
            return
        if self._tick:  # on its own CPU
            machine.interrupts.append(tell)
        else:
            machine.interrupt(self._now, tell)
        self._heed(machine)

    def drop(self, machine: Place) -> None:
        """Forgets a machine: it was powered off."""
        if not machine.is_alive:
            return
        self.unwatch(machine.connection)
        machine.close()
        del self.machines[machine.number]
        self._rank()

    # time

    def step(self) -> bool:
        """Does the next thing that is due; False if nothing is, nor ever will be."""
        jobs, due = self._jobs, self._due
        when = min(due) if due else NEVER
        if jobs and jobs[0][0] <= when and jobs[0][0] < NEVER:  # at one instant jobs come first
            self._now, _, job = heapq.heappop(jobs)
            self._note(0)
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
            self._note(machines[-1].number + 1)
        free_until = self._free_until() if len(machines) == 1 else self._on_tick(when + 1)
        self.is_between = False
        try:
            self.cpus.share(machines, partial(self._let_run, free_until))
        finally:
            self.is_between = True
        for machine in machines:
            self._take_over(machine)
        return True

    def run_until(self, when: int) -> None:
        """Does all that is due before ``when``; then it is ``when``."""
        done: list[bool] = []
        self.at(when, lambda: done.append(True))
        while not done:
            self.step()

    def close(self) -> None:
        """Ends the service; the machines' processes are their owner's to end."""
        self.cpus.close()
        for machine in list(self.machines.values()):
            self.drop(machine)
        for connection, _ in self._starting.values():
            connection.close()
        while self._epolls:
            self._epolls.popitem()[1].close()
        if self._listener is not None:
            self._listener.close()
            self.path.unlink(missing_ok=True)

    def _on_tick(self, when: int) -> int:
        return when + -when % self._tick if self._tick else when

    def _rank(self) -> None:
        """A machine has come, or gone."""
        self._ranked = sorted(self.machines.values(), key=lambda machine: derive_bytes(self._seed, machine.name, 8))
        self._due = [NEVER] * len(self._ranked)
        for rank, machine in enumerate(self._ranked):
            machine.rank = rank
            self._heed(machine)

    def _heed(self, machine: Place) -> None:
        """Notes when ``machine`` is to run. It changes its mind only in its own turn, or when it is interrupted."""
        if not machine.is_alive:
            return
        when = machine.wish()
        if self._tick and when < NEVER:
            when -= when % self._tick
        if machine.interrupts and not machine.is_paused:
            when = min(when, max(self._on_tick(self._now), machine.local - machine.local % self._tick))
        self._due[machine.rank] = max(when, self._now)

    def _note(self, whose: int) -> None:
        self.steps += 1
        self.digest = zlib.crc32(_STEP.pack(self._now, whose), self.digest)

    # turns

    def _free_until(self) -> int:
        """How far an idle machine may go that runs alone."""
        return self._on_tick(min(self._jobs[0][0] if self._jobs else NEVER, min(self._due) + self.lookahead))

    def _let_run(self, free_until: int, machines: Sequence[Place]) -> None:
        """One after the other. Several threads do this at once: it touches nothing but what is these machines' own."""
        for machine in machines:
            while machine.interrupts:
                machine.interrupt(self._now, machine.interrupts.pop(0))
            when = max(machine.wish(), self._now)
            if when <= self._now + self._tick:
                self._turn(machine, when, free_until, machine.run)

    def _turn(self, machine: Place, when: int, free_until: int, let_go: Job) -> None:
        """From ``let_go``, at ``when``, until ``machine`` gives the right to run back."""
        machine.begin_turn(when, free_until, self._now + self.stretch)
        self._serving.machine = machine
        try:
            let_go()
            for _ in range(_LOOK_EVERY):  # nearly every turn is over at once, and there are millions of them
                if not self._hear(machine.number) or machine.is_waiting:
                    break
            if not machine.is_waiting:
                self._await_long(machine)
        finally:
            self._serving.machine = None
        machine.end_turn()

    def _await_long(self, machine: Place) -> None:
        computing = cpu_seconds(machine.processes())

        def work() -> float:
            return sum(seconds - computing.get(pid, 0.0) for pid, seconds in cpu_seconds(machine.processes()).items())
        self.serve(lambda: machine.is_waiting, f"machine {machine.name}", machine.number, work)
        programs = cpu_seconds(list(computing)[1:])
        machine.has_computed = any(seconds - computing[pid] >= _COMPUTED for pid, seconds in programs.items())

    def _take_over(self, machine: Place) -> None:
        """What came of a turn is the calendar's, machine after machine by their rank, whoever was done first."""
        if machine.asked:
            for when, job in machine.asked:
                self.at(when, job)
            machine.asked.clear()
        if machine.has_computed:
            machine.has_computed = False
            self.computed(machine)
        if machine.has_hung_up:
            self.at(machine.local, machine.ended)
            self.drop(machine)
        self._heed(machine)

    def _hear(self, number: int) -> bool:
        """Takes what the machine with this number, or one of its devices, says next; whether one did at once."""
        events = self._epolls[number].poll(_LOOK_WITHIN, 16)
        for fd, _ in events:
            if (watched := self._readable.get(fd)) is not None:  # not forgotten by the one before it
                watched[0]()
        return bool(events)

    def _accept(self) -> None:
        connection, _ = self._listener.accept()
        self.watch(connection, lambda: self._greet(connection))

    def _greet(self, connection: socket.socket) -> None:
        data = connection.recv(MESSAGE.size, socket.MSG_WAITALL)
        op, seq, number = MESSAGE.unpack(data) if len(data) == MESSAGE.size else (None, 0, 0)
        if op == START and number not in self._starting:
            self._starting[number] = connection, seq
        else:  # it ended before it began, or is no kernel
            self.unwatch(connection)
            connection.close()


def cpu_seconds(pids: Iterable[int]) -> dict[int, float]:
    """The CPU seconds of each of the processes ``pids`` that is still there."""
    found = {}
    for pid in pids:
        with contextlib.suppress(OSError):  # MAKE_PROCESS_CPUCLOCK(pid, CPUCLOCK_SCHED) of linux/posix-timers.h
            found[pid] = time.clock_gettime((~pid << 3) | 2)
    return found
