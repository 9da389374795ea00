"""The calendar of a world in virtual time: what is due when, and which machine may run.

It speaks the time-travel protocol of User-Mode Linux (``time-travel=ext:NUMBER:SOCKET``) in its shared-memory variant:
include/uapi/linux/um_timetravel.h of Linux 6.11 or later. Exactly one party runs at any time: a machine, from RUN until
its WAIT, or the calendar's own jobs, which are the world's hardware. A machine that interrupts nobody runs on by itself
until ``free_until``, the time of the next thing that is due elsewhere. All times are virtual nanoseconds since the
world began; nothing here reads the host's clock, but to notice a machine that never gives the right to run back.
"""

from __future__ import annotations

import contextlib
import heapq
import mmap
import os
import select
import socket
import struct
import time
import zlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.core.chance import derived
from fenceline.core.errors import MachineError

# enum um_timetravel_ops
ACK, START, REQUEST, WAIT, GET, UPDATE, RUN, FREE_UNTIL, GET_TOD, BROADCAST = range(10)
MESSAGE = struct.Struct("<IIQ")  # struct um_timetravel_msg: op, seq, time
_STEP = struct.Struct("<QI")  # what the digest has of a step: when, and whose
# struct um_timetravel_schedshm: the words of its head (8 bytes each), the running client's id (2 bytes), the clients
VERSION = 2
FREE_UNTIL_WORD, NOW_WORD, RUNNING_HALF = 1, 2, 12
HEAD, SLOT, MAX_CLIENTS = 4096, 128, 256
WANTS_RUN = 1 << 32  # UM_TIMETRAVEL_SCHEDSHM_FLAGS_REQ_RUN in the word of capabilities and flags
CAN_SHARE = 1  # UM_TIMETRAVEL_SCHEDSHM_CAP_TIME_SHARE
SLOWNESS_WORD = 8  # of a client's slot: thousandths of its price that work takes, 0: 1000 (our kernel's patch 0001)
BUSY_UNTIL_WORD = 9  # of a client's slot: until when it may go on while it has work (our kernel's patch 0012)
NEVER = 1 << 62  # later than anything: a machine that sleeps without a timer asks for 2**63 - 1
_LOOK_EVERY, _LOOK_WITHIN = 1000, 0.05  # messages, and real seconds without one, after which the time is looked at
# A machine's kernel looks each 50 ms whether a program computes, and charges what is above 0.5 s (its patch 0003).
_COMPUTED = 0.44  # CPU seconds within one turn, after the first 50 ms of it, that may have been charged
PATIENCE = 60.0  # CPU seconds that a machine may run without giving the right back; and ten times as many real ones


class Runaway(MachineError):
    """A machine did not give the right to run back: time stands still for all. The verdict is BROKEN."""


@dataclass(eq=False)
class Machine:
    """A machine's place in the calendar, from its START until its kernel ends."""

    number: int  # the NUMBER of its command line
    name: str
    connection: socket.socket
    slot: int  # its id in the shared memory
    began: int  # when it started: in messages (not in shared memory) a kernel counts from there
    ended: Callable[[], None]  # called when its kernel ends by itself
    is_waiting: bool = False
    is_paused: bool = False
    local: int = 0  # how far it has come: it may be ahead of the calendar
    earliest: int = 0  # it does not run before: it was paused until then
    is_alive: bool = True
    runs: int = 0
    processes: Callable[[], Iterable[int]] = tuple  # the host's: of its kernel, then those in which its programs run
    word: int = field(init=False)  # where its slot begins, in words
    _rest: bytes = field(default=b"", repr=False)

    def __post_init__(self) -> None:
        self.word = (HEAD + SLOT * self.slot) // 8


class Calendar:
    """Serves the socket ``path``, or none before ``listen``; ``epoch`` is the time of day (ns) when the world begins.

    Two things save most changes from one machine to another. One that is idle may go ``lookahead`` ns beyond what is
    due on another machine, where nothing that this one sends can arrive sooner. One that has work goes on with it for
    ``stretch`` ns, whatever is due: an interrupt may find it so much later, as it does a busy CPU. What it does to its
    devices meanwhile is done when the calendar has come there; so the calendar's time never goes back.

    ``digest`` is a fingerprint of all steps: equal for two runs that took the same course; ``traffic`` one of all that
    was ``carried``. ``seed`` says which machine is first where several are due at one instant.
    """

    lookahead = stretch = 0

    def __init__(self, path: Path | None = None, epoch: int = 0, patience: float = PATIENCE, seed: int = 0) -> None:
        self.epoch, self.patience, self.path, self._seed = epoch, patience, path, str(seed)
        self.steps, self.digest, self.traffic = 0, 0, 0
        #: Called with a machine one of whose programs computed for so long that its kernel may have charged it by the
        #: host's time: from here on the course may be another one the next time.
        self.computed: Callable[[Machine], None] = lambda machine: None
        self.machines: dict[int, Machine] = {}  # by slot
        self._numbered: dict[int, Machine] = {}
        self._starting: dict[int, tuple[socket.socket, int]] = {}
        self._jobs: list[tuple[int, int, Callable[[], None]]] = []
        self._job_number = 0
        # not ``selectors``: this is where the world's own time goes
        self._epoll = select.epoll()
        self._readable: dict[int, Callable[[], None]] = {}
        size = HEAD + SLOT * MAX_CLIENTS
        self._memfd = os.memfd_create("fenceline-calendar", os.MFD_CLOEXEC)
        os.ftruncate(self._memfd, size)
        self._memory = mmap.mmap(self._memfd, size)
        struct.pack_into("<II", self._memory, 0, VERSION, size)
        struct.pack_into("<HH", self._memory, 2 * RUNNING_HALF, 0, MAX_CLIENTS)
        # our own slot, 0: with it machines that we interrupt put their wishes into the memory instead of a message
        struct.pack_into("<I", self._memory, HEAD, CAN_SHARE)
        self._words = memoryview(self._memory).cast("Q")
        self._halves = memoryview(self._memory).cast("H")
        self._null = os.open(os.devnull, os.O_WRONLY | os.O_CLOEXEC)  # where a kernel may log its steps
        self._listener: socket.socket | None = None
        if path is not None:
            self.listen(path)

    def listen(self, path: Path) -> None:
        """Kernels find the calendar at the socket ``path`` from now on. Once in its life."""
        self.path = path
        self._listener = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._listener.bind(str(path))
        self._listener.listen(MAX_CLIENTS)
        self.watch(self._listener, self._accept)

    @property
    def now(self) -> int:
        """Virtual nanoseconds since the world began; while a machine runs, as far as that has come."""
        return self._words[NOW_WORD]

    @property
    def is_between(self) -> bool:
        """Whether no machine runs just now: only then anybody may step on."""
        return not self._halves[RUNNING_HALF]

    def at(self, when: int, job: Callable[[], None]) -> None:
        """Has ``job`` done at ``when``, or now if that is past; jobs of one instant in the order of their asking."""
        words = self._words
        if when < words[NOW_WORD]:
            when = words[NOW_WORD]
        self._job_number += 1
        heapq.heappush(self._jobs, (when, self._job_number, job))
        if when < words[FREE_UNTIL_WORD]:
            words[FREE_UNTIL_WORD] = when  # a running machine looks at it before it goes on

    def after(self, delay: int, job: Callable[[], None]) -> None:
        """Has ``job`` done ``delay`` ns from now."""
        self.at(self._words[NOW_WORD] + delay, job)

    def carried(self, data: bytes) -> None:
        """A network or a line has brought a machine ``data``."""
        self.traffic = zlib.crc32(data, self.traffic)

    def watch(self, source: socket.socket, readable: Callable[[], None]) -> None:
        """Calls ``readable`` whenever ``source`` has something to read, while a machine runs or is waited for."""
        self._readable[source.fileno()] = readable
        self._epoll.register(source.fileno(), select.EPOLLIN)

    def unwatch(self, source: socket.socket) -> None:
        del self._readable[source.fileno()]
        self._epoll.unregister(source.fileno())

    def serve(self, until: Callable[[], bool], who: str, work: Callable[[], float] = float) -> None:
        """Answers whoever speaks, without time going on. Raises Runaway, naming ``who``, when that takes too long: it
        did more ``work`` (CPU seconds) than is good, or nothing for very long. (A busy host may let it wait for a CPU,
        or for its disk, for a minute.)"""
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
            events = self._epoll.poll(_LOOK_WITHIN)
            if not events:
                begun = begun or time.monotonic() - _LOOK_WITHIN
            self._hear_all(events)

    # machines

    def start(self, number: int, name: str, ended: Callable[[], None] = lambda: None,
              lives: Callable[[], bool] = lambda: True, slowness: float = 1.0) -> Machine:
        """Waits for the kernel with ``number`` to call, lets it run from now to its first wait, ``slowness`` times as
        slow as usual.

        ``ended`` is called when its connection ends otherwise than by ``drop``; ``lives`` says whether its process is
        there. Raises Runaway; or MachineError: it ended before it called.
        """
        self.serve(lambda: number in self._starting or not lives(), f"machine {name}")
        if number not in self._starting:
            raise MachineError(f"machine {name}: its kernel ended at once; its console says why")
        connection, seq = self._starting.pop(number)
        slot = next((n for n in range(1, MAX_CLIENTS) if n not in self.machines), None)
        if slot is None:
            raise MachineError(f"machine {name}: a world has room for {MAX_CLIENTS - 1} running machines")
        machine = Machine(number, name, connection, slot, self.now, ended)
        for word in range(machine.word, machine.word + SLOT // 8):
            self._words[word] = 0
        self.slow(machine, slowness)
        self.machines[slot] = self._numbered[number] = machine
        self.machines = dict(sorted(self.machines.items(), key=lambda one: derived(self._seed, one[1].name, 8)))
        self.unwatch(connection)
        self.watch(connection, lambda: self._hear(machine))
        self._note(machine)
        job_due, others, _, _ = self._look()
        self._let_run(machine, job_due, others)
        # without both descriptors the kernel takes whatever numbers lie on its stack
        socket.send_fds(connection, [MESSAGE.pack(ACK, seq, slot)], [self._memfd, self._null])
        self._await(machine, machine.began)
        return machine

    def pause(self, machine: Machine) -> None:
        """``machine`` does not run until ``resume``."""
        machine.is_paused = True

    def resume(self, machine: Machine) -> None:
        """``machine`` runs again, from now on: what it has missed is over."""
        machine.is_paused, machine.earliest = False, self.now

    def slow(self, machine: Machine, slowness: float) -> None:
        """From now on all work of ``machine`` takes ``slowness`` times as long as it costs."""
        self._words[machine.word + SLOWNESS_WORD] = max(1, round(slowness * 1000))

    def meet(self, number: int, tell: Callable[[], None]) -> None:
        """Has ``tell`` give the machine with this number a message: at its own time, where that is ahead."""
        words, machine = self._words, self._numbered.get(number)
        before = words[NOW_WORD]
        if machine is not None and machine.local > before:
            words[NOW_WORD] = machine.local
        try:
            tell()
        finally:
            words[NOW_WORD] = before

    def drop(self, machine: Machine) -> None:
        """Forgets a machine: it was powered off."""
        if not machine.is_alive:
            return
        machine.is_alive = False
        self.unwatch(machine.connection)
        machine.connection.close()
        for word in range(machine.word, machine.word + SLOT // 8):
            self._words[word] = 0
        del self.machines[machine.slot], self._numbered[machine.number]

    # time

    def step(self) -> bool:
        """Does the next thing that is due; False if nothing is, nor ever will be."""
        job_due, when, machine, others = self._look()
        if job_due <= when:  # at one instant jobs come first
            when, machine = job_due, None
        if when >= NEVER:
            return False
        self._words[NOW_WORD] = when
        self._note(machine)
        if machine is None:
            _, _, job = heapq.heappop(self._jobs)
            self._halves[RUNNING_HALF] = 0
            job()
            return True
        machine.is_waiting = False
        machine.runs += 1
        self._let_run(machine, job_due, others)
        self._send(machine, RUN, self.steps & 0xFFFFFFFF, when - machine.began)
        self._await(machine, when)
        return True

    def run_until(self, when: int) -> None:
        """Does all that is due before ``when``; then it is ``when``."""
        done: list[bool] = []
        self.at(when, lambda: done.append(True))
        while not done:
            self.step()

    def close(self) -> None:
        """Ends the service; the machines' processes are their owner's to end."""
        for machine in list(self.machines.values()):
            self.drop(machine)
        for connection, _ in self._starting.values():
            connection.close()
        self._epoll.close()
        if self._listener is not None:
            self._listener.close()
            self.path.unlink(missing_ok=True)
        self._words.release()
        self._halves.release()
        self._memory.close()
        os.close(self._memfd)
        os.close(self._null)

    def _look(self) -> tuple[int, int, Machine | None, int]:
        """When the next job is due; when the next machine is, and which one; and when the next one after that."""
        words, due, who, others = self._words, NEVER, None, NEVER
        for machine in self.machines.values():
            word = machine.word
            if machine.is_paused or not words[word] & WANTS_RUN:
                continue
            wish = words[word + 1]
            if wish < machine.earliest:
                wish = machine.earliest
            if wish < due:
                due, who, others = wish, machine, due
            elif wish < others:
                others = wish
        return (self._jobs[0][0] if self._jobs else NEVER), due, who, others

    def _note(self, machine: Machine | None) -> None:
        self.steps += 1
        self.digest = zlib.crc32(_STEP.pack(self._words[NOW_WORD], machine.number + 1 if machine else 0), self.digest)

    def _let_run(self, machine: Machine, job_due: int, others_due: int) -> None:
        words = self._words
        words[FREE_UNTIL_WORD] = min(job_due, others_due + self.lookahead)
        words[machine.word + BUSY_UNTIL_WORD] = words[NOW_WORD] + self.stretch
        self._halves[RUNNING_HALF] = machine.slot

    def _await(self, machine: Machine, since: int) -> None:
        """Until ``machine``, which was let run at ``since``, gives the right to run back."""
        for _ in range(_LOOK_EVERY):  # nearly every turn is over at once, and there are millions of them
            events = self._epoll.poll(_LOOK_WITHIN)
            self._hear_all(events)
            if not events or machine.is_waiting or not machine.is_alive:
                break
        if machine.is_alive and not machine.is_waiting:
            self._await_long(machine)
        machine.local, self._words[NOW_WORD] = self._words[NOW_WORD], since
        self._halves[RUNNING_HALF] = 0

    def _await_long(self, machine: Machine) -> None:
        computing = cpu_seconds(machine.processes())

        def work() -> float:
            return sum(seconds - computing.get(pid, 0.0) for pid, seconds in cpu_seconds(machine.processes()).items())
        self.serve(lambda: machine.is_waiting or not machine.is_alive, f"machine {machine.name}", work)
        programs = cpu_seconds(list(computing)[1:])
        if any(seconds - computing[pid] >= _COMPUTED for pid, seconds in programs.items()):
            self.computed(machine)

    def _hear_all(self, events: list[tuple[int, int]]) -> None:
        for fd, _ in events:
            if (hear := self._readable.get(fd)) is not None:  # not forgotten by the one before it
                hear()

    # the protocol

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

    def _hear(self, machine: Machine) -> None:
        try:
            data = machine.connection.recv(4096)
        except ConnectionError:
            data = b""
        if len(data) == MESSAGE.size and data[0] == WAIT and not machine._rest:  # nearly all that it ever says
            machine.is_waiting = True
            return
        if not data:
            self.at(self.now, machine.ended)
            self.drop(machine)
            return
        data = machine._rest + data
        whole = len(data) - len(data) % MESSAGE.size
        machine._rest = data[whole:]
        for op, seq, value in MESSAGE.iter_unpack(data[:whole]):
            self._message(machine, op, seq, value)

    def _message(self, machine: Machine, op: int, seq: int, value: int) -> None:
        answer = 0
        if op == ACK:
            return
        if op == WAIT:  # the one message that has no ACK when memory is shared
            machine.is_waiting = True
            return
        if op == REQUEST:
            self._words[machine.word + 1] = min(value + machine.began, NEVER)
            self._words[machine.word] |= WANTS_RUN
        elif op == GET:
            answer = self.now - machine.began
        elif op == UPDATE:
            self._words[NOW_WORD] = value + machine.began
        elif op == GET_TOD:
            answer = self.epoch + self.now
        elif op != BROADCAST:
            raise MachineError(f"machine {machine.name} sent the calendar a message that no kernel sends: op {op}")
        self._send(machine, ACK, seq, answer)

    @staticmethod
    def _send(machine: Machine, op: int, seq: int, value: int) -> None:
        try:
            machine.connection.sendall(MESSAGE.pack(op, seq, value))
        except ConnectionError:
            return  # it just ended; the end of its connection is heard next


def cpu_seconds(pids: Iterable[int]) -> dict[int, float]:
    """The CPU seconds of each of the processes ``pids`` that is still there."""
    found = {}
    for pid in pids:
        with contextlib.suppress(OSError):  # MAKE_PROCESS_CPUCLOCK(pid, CPUCLOCK_SCHED) of linux/posix-timers.h
            found[pid] = time.clock_gettime((~pid << 3) | 2)
    return found
