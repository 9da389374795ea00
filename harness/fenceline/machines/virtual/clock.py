"""The clock of a simulation. Virtual time advances only while all of the harness's threads wait.

The clock manages the thread that created it and the threads that it started. They run one at a time, each until it
waits, in the order in which they became ready. When none is ready, the thread that waited last steps the ``Calendar``
(the scheduler of the simulated machines) until one is. So the harness's computations take no virtual time, and the
outcome of a run does not depend on the host's load.
"""

from __future__ import annotations

import math
import os
import queue
import threading
from collections import Counter, deque
from collections.abc import Callable

from fenceline.core.errors import MachineError
from fenceline.core.key_derivation import derive_bytes
from fenceline.core.poller import Poller
from fenceline.host.process import pin_to_one_cpu, spare_cpus
from fenceline.machines.virtual.calendar import Calendar
from fenceline.machines.virtual.network.switch import LATENCY

#: The time of day that guests see when any simulation begins, in ns since 1970: 2027-01-15 08:00 UTC.
EPOCH = 1_800_000_000_000_000_000
#: How long (ns) a busy machine runs without interrupts: a tenth of its kernel's timer tick.
BUSY_SLICE_NS = 1_000_000
_MAX_EXTRA_CPUS = 3  # a fifth of all work is Python code, which does not run in parallel


class _Waiter:
    """The scheduling state of one thread.

    It also acts as a waiter of ``threading.Condition``, which calls ``release`` when it is notified.
    """

    def __init__(self, clock: VirtualClock, name: str) -> None:
        self.name = name
        self._clock = clock
        # Wakes the thread, which then checks whether it may run. threading.Semaphore would be slow Python code.
        self.go: queue.SimpleQueue[None] = queue.SimpleQueue()
        self.wait_number = 0  # changes with each wait, so that the timeout of an earlier wait is ignored
        self.is_waiting = False
        self.was_notified = False

    def release(self) -> None:
        """Mark the thread as notified and ready to run."""
        self.was_notified = True
        self._clock.make_ready(self)


class _Thread(threading.Thread):
    """A thread that the clock schedules. Joining it waits in virtual time."""

    def __init__(self, clock: VirtualClock, work: Callable[[], object], name: str) -> None:
        super().__init__(name=name, daemon=True)
        self._clock, self._work = clock, work
        self._waiter = _Waiter(clock, name)
        self._ended = threading.Condition()
        self._has_ended = False

    def run(self) -> None:
        try:
            self._clock.enter(self._waiter)
            self._work()
        except SimulationEnded:
            pass
        finally:
            with self._ended:
                self._has_ended = True
                self._ended.notify_all()
            self._clock.leave()

    def join(self, timeout: float | None = None) -> None:
        if not self._clock.is_managed_thread():
            super().join(timeout)
            return
        end = None if timeout is None else self._clock.now() + timeout
        with self._ended:
            while not self._has_ended:
                remaining_s = None if end is None else end - self._clock.now()
                if remaining_s is not None and remaining_s <= 0:
                    return
                self._clock.wait(self._ended, remaining_s)

    def is_alive(self) -> bool:
        return super().is_alive() and not self._has_ended


def _ceil_ns(seconds: float) -> int:
    """Convert ``seconds`` to ns, rounding up. A wait for a fraction of a nanosecond would otherwise never end."""
    return max(0, math.ceil(seconds * 1e9))


class SimulationEnded(MachineError):
    """The simulation ended while a thread was waiting in it."""


class VirtualClock:
    """A ``fenceline.core.clock.Clock`` driven by its own ``calendar``, with randomness from ``seed``.

    Create it in the harness's main thread. If a calendar job raises an exception, all machines are removed and the
    exception is raised in the main thread when its current wait ends. After that, time still advances but no machine
    runs.
    """

    name = "virtual"
    is_repeatable = True
    time_scale = 1.0

    def __init__(
        self, seed: int = 0, epoch: int = EPOCH, make_poller: Callable[[VirtualClock], Poller] | None = None
    ) -> None:
        self.seed = seed
        self._random_calls: Counter[str] = Counter()
        self._make_poller = make_poller
        self.calendar = Calendar(epoch=epoch, seed=seed)
        self.calendar.lookahead, self.calendar.busy_slice = LATENCY - 1, BUSY_SLICE_NS
        self._end_ns: int | None = None  # the time at which the calendar was closed
        self._ready: deque[_Waiter] = deque()
        self._local = threading.local()
        self._main = _Waiter(self, "main")
        self._running = self._main  # only the running thread changes this
        self._failure: BaseException | None = None
        self._has_ended = False
        self._waiters: list[_Waiter] = [self._main]
        self._cpus: set[int] = set()  # the CPU affinity before ``pin_cpus``
        self._main_thread_call: Callable[[], None] | None = None
        self._main_thread_call_done = threading.Semaphore(0)
        self.enter(self._main)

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
        if seconds > 0 and self._end_ns is None:
            self._wait(_ceil_ns(seconds))

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        waiter: _Waiter = self._local.waiter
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
        thread = _Thread(self, work, name)
        self._waiters.append(thread._waiter)
        thread.start()
        thread._waiter.is_waiting = True
        self.make_ready(thread._waiter)
        return thread

    def pin_cpus(self, side_by_side: bool = False) -> None:
        """Pin the calling thread and its children to one CPU until ``end``. Call it from the main thread.

        Only one thread or machine runs at a time, and a handover between CPUs takes twice as long. With
        ``side_by_side``, machines run in parallel on any spare CPUs of the host. Their interrupts then wait up to
        ``BUSY_SLICE_NS``, even if there are no spare CPUs.
        """
        self._cpus = pin_to_one_cpu()
        if side_by_side:
            self.calendar.side_by_side(BUSY_SLICE_NS, spare_cpus(self._cpus)[:_MAX_EXTRA_CPUS])

    def visit(self, action: Callable[[], None]) -> None:
        """Run ``action`` in the main thread now, while the simulation and all other threads are paused.

        Call it from the thread that is currently scheduled. An exception from ``action`` propagates in the main thread.
        """
        if self._local.waiter is self._main:
            action()
            return
        self._main_thread_call = action
        self._main.go.put(None)
        self._main_thread_call_done.acquire()

    # Scheduling

    def is_managed_thread(self) -> bool:
        """Return whether this clock schedules the calling thread."""
        return getattr(self._local, "waiter", None) is not None

    def enter(self, waiter: _Waiter) -> None:
        """Register the calling thread as the owner of ``waiter``, and block until it may run."""
        self._local.waiter = waiter
        self._block_until_scheduled(waiter)
        if self._has_ended:
            raise SimulationEnded("the simulation has ended")

    def leave(self) -> None:
        """Unregister the calling thread, which is about to exit, and schedule the next one."""
        self._waiters.remove(self._local.waiter)
        self._local.waiter = None
        if not self._has_ended:
            self._schedule_next()

    def make_ready(self, waiter: _Waiter) -> None:
        """Queue ``waiter`` to run after the threads that are already ready."""
        if waiter.is_waiting and waiter not in self._ready:
            self._ready.append(waiter)

    def end(self) -> None:
        """End the simulation. Waiting threads get ``SimulationEnded``. Call it from the main thread. Idempotent."""
        if self._has_ended:
            return
        self._has_ended, self._end_ns = True, self.calendar.now
        if self._cpus:
            os.sched_setaffinity(0, self._cpus)
        self.calendar.close()
        for waiter in list(self._waiters):  # each removes itself when it wakes
            if waiter is not self._main:
                waiter.go.put(None)

    def _wait(self, delay: int | None) -> None:
        waiter: _Waiter | None = getattr(self._local, "waiter", None)
        if waiter is None:
            raise MachineError(
                f"the thread {threading.current_thread().name} waits in a simulation that does not manage it"
            )
        waiter.is_waiting = True
        waiter.wait_number += 1
        number = waiter.wait_number
        try:
            if delay is not None:
                self.calendar.after(delay, lambda: self.make_ready(waiter) if number == waiter.wait_number else None)
            self._schedule_next()
            self._block_until_scheduled(waiter)
        except BaseException:
            # Ctrl-C may come before, during or after a handover. Complete it, and go on when the running thread waits.
            self._ready.append(waiter)
            self._running.go.put(None)
            self._block_until_scheduled(waiter)
            raise
        if self._has_ended:
            raise SimulationEnded("the simulation has ended")
        if waiter is self._main and self._failure is not None:
            failure, self._failure = self._failure, None
            raise failure

    def _block_until_scheduled(self, waiter: _Waiter) -> None:
        while self._running is not waiter and not self._has_ended:
            if waiter is self._main and self._main_thread_call is not None:
                action, self._main_thread_call = self._main_thread_call, None
                try:
                    action()
                finally:
                    self._main_thread_call_done.release()
            waiter.go.get()
        while waiter in self._ready:  # twice after Ctrl-C
            self._ready.remove(waiter)
        waiter.is_waiting = False
        waiter.wait_number += 1

    def _schedule_next(self) -> None:
        """Let the next ready thread run, and step the calendar until there is one."""
        while not self._ready:
            try:
                if not self.calendar.step():
                    raise MachineError("deadlock in the simulation: all threads wait, and nothing is due any more")
            except BaseException as error:
                self._fail(error)
        self._running = next_waiter = self._ready[0]
        if next_waiter is not self._local.waiter:
            next_waiter.go.put(None)

    def _fail(self, error: BaseException) -> None:
        for machine in list(self.calendar.machines.values()):
            self.calendar.drop(machine)
        self._failure = error
        self._main.is_waiting = True
        self.make_ready(self._main)
