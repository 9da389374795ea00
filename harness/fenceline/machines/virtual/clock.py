"""The clock of a simulation. Virtual time advances only while all of the harness's threads wait.

The clock manages the thread that created it (the main thread) and the threads that it started. Those are greenlets, so
that a simulation survives a fork. They run one at a time, each until it waits, in the order in which they became ready.
When none is ready, the main thread steps the ``Calendar`` (the scheduler of the simulated machines) until one is. So
the harness's computations take no virtual time, and the outcome of a run does not depend on the host's load.
"""

from __future__ import annotations

import math
import os
import sys
import threading
from collections import Counter, deque
from collections.abc import Callable
from typing import cast

from greenlet import GreenletExit, getcurrent, greenlet

from fenceline.core.clock import Flag
from fenceline.core.errors import MachineError
from fenceline.core.key_derivation import derive_bytes
from fenceline.core.poller import Poller
from fenceline.host.process import pin_to_one_cpu, spare_cpus
from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.network.switch import LATENCY
from fenceline.model.event import Uncharged

#: The time of day that guests see when any simulation begins, in ns since 1970: 2027-01-15 08:00 UTC.
EPOCH = 1_800_000_000_000_000_000
#: How long (ns) a busy machine runs without interrupts: a tenth of its kernel's timer tick.
BUSY_SLICE_NS = 1_000_000
_MAX_EXTRA_CPUS = 3  # a fifth of all work is Python code, which does not run in parallel


class _Waiter:
    """The scheduling state of one thread.

    It also acts as a waiter of ``threading.Condition``, which calls ``release`` when it is notified.
    """

    def __init__(self, clock: VirtualClock, runner: greenlet) -> None:
        self._clock, self.greenlet = clock, runner
        self.wait_number = 0  # changes with each wait, so that the timeout of an earlier wait is ignored
        self.is_waiting = False
        self.was_notified = False

    def release(self) -> None:
        """Mark the thread as notified and ready to run."""
        self.was_notified = True
        self._clock.make_ready(self)


class _Thread(_Waiter):
    """A thread that the clock has started, with the methods of ``threading.Thread``. It is joined in virtual time."""

    def __init__(self, clock: VirtualClock, work: Callable[[], object], name: str, main: greenlet) -> None:
        super().__init__(clock, greenlet(self._run, main))
        self.name, self._work = name, work
        self._ended = Flag(clock)

    def _run(self) -> None:
        try:
            self._clock.mark_running(self)
            self._work()
        except Exception:  # others, such as Ctrl-C, go on to the main thread
            threading.excepthook(threading.ExceptHookArgs((*sys.exc_info(), None)))
        finally:
            self._ended.set()

    def join(self, timeout: float | None = None) -> None:
        if self.is_alive():
            self._ended.wait(timeout)

    def is_alive(self) -> bool:
        return not self.greenlet.dead


def _ceil_ns(seconds: float) -> int:
    """Convert ``seconds`` to ns, rounding up. A wait for a fraction of a nanosecond would otherwise never end."""
    return max(0, math.ceil(seconds * 1e9))


class SimulationEnded(MachineError):
    """The main thread tried to wait in a simulation that has ended."""


class VirtualClock:
    """A ``fenceline.core.clock.Clock`` driven by its own ``calendar``, with randomness from ``seed``.

    Create it in the harness's main thread. After an exception in a calendar job, or Ctrl-C in any thread but the main
    one, all machines are removed and the exception ends the main thread's wait. Time then still advances, but no
    machine runs.
    """

    name = "virtual"
    is_repeatable = True
    time_scale = 1.0

    def __init__(
        self, seed: int = 0, epoch: int = EPOCH, make_poller: Callable[[VirtualClock], Poller] | None = None
    ) -> None:
        self.seed = seed
        self.uncharged: list[Uncharged] = []  # see ``protocol.MeasuresComputing``
        self._random_calls: Counter[str] = Counter()
        self._make_poller = make_poller
        self.calendar = Calendar(epoch=epoch, seed=seed)
        self.calendar.lookahead, self.calendar.busy_slice = LATENCY - 1, BUSY_SLICE_NS
        self._end_ns: int | None = None  # the time at which the calendar was closed
        self._ready: deque[_Waiter] = deque()
        self._main = self._running = _Waiter(self, getcurrent())
        self._threads: list[_Thread] = []  # those that have not ended
        self._cpus: set[int] = set()  # the CPU affinity before ``pin_cpus``

    # The Clock interface

    @property
    def traffic(self) -> str:
        """A checksum of all data that was delivered to the machines."""
        return f"{self.calendar.traffic:08x}"

    def now_ns(self) -> int:
        return self.calendar.now if self._end_ns is None else self._end_ns

    def now(self) -> float:
        return self.now_ns() / 1e9

    def time_of_day(self) -> float:
        return (self.calendar.epoch + self.now_ns()) / 1e9

    def sleep(self, seconds: float) -> None:
        if seconds > 0 and (self._end_ns is None or self._running is not self._main):
            self._wait(_ceil_ns(seconds))

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        waiter = self._running
        waiter.was_notified = False
        # notify() calls release() on the entries of this queue, in order.
        waiters = changed._waiters  # type: ignore[attr-defined]
        waiters.append(waiter)
        try:
            changed.release()
            self._wait(None if seconds is None else _ceil_ns(seconds))
        finally:
            changed.acquire()
            if waiter in waiters:
                waiters.remove(waiter)
        return waiter.was_notified

    def random_bytes(self, size: int, label: str) -> bytes:
        self._random_calls[label] += 1
        return derive_bytes(str(self.seed), f"{label} {self._random_calls[label]}", size)

    def poller(self) -> Poller:
        assert self._make_poller is not None
        return self._make_poller(self)

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        thread = _Thread(self, work, name, self._main.greenlet)
        self._threads.append(thread)
        thread.is_waiting = True
        self.make_ready(thread)
        return cast(threading.Thread, thread)

    def pin_cpus(self, side_by_side: bool = False) -> None:
        """Pin the calling thread and its children to one CPU until ``end``. Call it from the main thread.

        Only one thread or machine runs at a time, and a handover between CPUs takes twice as long. With
        ``side_by_side``, machines run in parallel on any spare CPUs of the host. Their interrupts then wait up to
        ``BUSY_SLICE_NS``, even if there are no spare CPUs.
        """
        self._cpus = pin_to_one_cpu()
        if side_by_side:
            self.calendar.side_by_side(BUSY_SLICE_NS, spare_cpus(self._cpus)[:_MAX_EXTRA_CPUS])

    # Scheduling

    def make_ready(self, waiter: _Waiter) -> None:
        """Queue ``waiter`` to run after the threads that are already ready."""
        if waiter.is_waiting and waiter not in self._ready:
            self._ready.append(waiter)

    def mark_running(self, waiter: _Waiter) -> None:
        """End the wait of ``waiter``. It stays queued until now, so that Ctrl-C cannot make it miss its turn."""
        waiter.is_waiting = False
        waiter.wait_number += 1
        if waiter in self._ready:
            self._ready.remove(waiter)

    def end(self) -> None:
        """End the simulation. Waiting threads get ``GreenletExit``. Call it from the main thread. Idempotent."""
        if self._end_ns is not None:
            return
        self._end_ns = self.calendar.now
        if self._cpus:
            os.sched_setaffinity(0, self._cpus)
        self.calendar.close()
        try:
            while self._threads:
                self._running = self._threads.pop()
                self._running.greenlet.throw()
        finally:
            self._running = self._main

    def _wait(self, delay: int | None) -> None:
        waiter = self._running
        if getcurrent() is not waiter.greenlet:
            raise MachineError(
                f"the thread {threading.current_thread().name} waits in a simulation that does not manage it"
            )
        if self._end_ns is not None:
            raise SimulationEnded("the simulation has ended") if waiter is self._main else GreenletExit
        waiter.is_waiting = True
        number = waiter.wait_number
        try:
            if delay is not None:
                self.calendar.after(delay, lambda: self.make_ready(waiter) if number == waiter.wait_number else None)
            if waiter is self._main:
                self._run_others()
            else:
                self._main.greenlet.switch()
        finally:
            self.mark_running(waiter)

    def _run_others(self) -> None:
        """Run the ready threads, and step the calendar while there is none, until it is the main thread's turn."""
        try:
            while True:
                while not self._ready:
                    if not self.calendar.step():
                        raise MachineError("deadlock in the simulation: all threads wait, and nothing is due any more")
                waiter = self._running = self._ready[0]
                if not isinstance(waiter, _Thread):
                    return
                waiter.greenlet.switch()
                self._running = self._main
                if waiter.greenlet.dead:
                    self.mark_running(waiter)  # Ctrl-C may have ended it before it did that
                    self._threads.remove(waiter)
        except BaseException:
            self._running = self._main
            for machine in list(self.calendar.machines.values()):
                self.calendar.drop(machine)
            raise
