"""The event loop of the observers, the objects that watch a cluster from outside.

It waits for descriptors and timers, and reports its own stalls.
"""

from __future__ import annotations

import contextlib
import heapq
import itertools
import os
import selectors
import sys
import threading
from collections import deque
from collections.abc import Callable
from typing import Any

from greenlet import getcurrent, greenlet

from fenceline.core.clock import Flag
from fenceline.core.errors import HostError
from fenceline.machines.network.protocols import Networks
from fenceline.model.event import HarnessFailure, Stall
from fenceline.observe.log import EventLog

READ = selectors.EVENT_READ
WRITE = selectors.EVENT_WRITE
STALL_S = 0.5  # a timer that is later than this gives an ``observer.stall`` event
_STALL_CHECK_S = 0.1  # the interval at which the loop checks for stalls
_IMMEDIATE_NS = 200_000  # a shorter poll may have found a file that was ready before the poll began


class Timer:
    """A scheduled callback, as ``every`` and ``later`` return it."""

    def __init__(self, due: float, period: float | None, callback: Callable[[], None]) -> None:
        self.due, self.period, self.callback = due, period, callback
        self.cancelled = False

    def cancel(self) -> None:
        """Prevent further calls. Safe from any thread. A call in progress runs to its end."""
        self.cancelled = True


class ObserverLoop:
    """A thread that runs the observers' callbacks. It starts at once, in the cluster's networks (``fabric``) if given.

    Sockets that callbacks create are then in those networks. Callbacks run one after the other and must not block. An
    exception is logged as a ``broken`` event (a failure of the harness), once per message, and the loop continues. A
    timer that is more than ``STALL_S`` late gives an ``observer.stall`` event from ``source``, because nothing was
    observed in that time.

    Raises:
        HostError: If the thread cannot enter the fabric.
    """

    def __init__(self, log: EventLog, fabric: Networks | None = None, source: str = "client") -> None:
        self.fabric = fabric
        self._log = log
        self.clock = log.clock
        self._source = source
        self._poller = self.clock.poller()
        self._timers: list[tuple[float, int, Timer]] = []
        self._count = itertools.count()
        self._soon: deque[Callable[[], None]] = deque()
        self._reported_errors: set[str] = set()
        #: Cleanup functions of observers, which ``stop`` calls after the thread has ended.
        self.at_stop: list[Callable[[], None]] = []
        self._polled_ns = self._ready_ns = self.clock.now_ns()
        self._stopping = False
        self._lock = threading.Lock()
        self._thread: threading.Thread | None = None
        self._runner: greenlet | None = None  # identifies that thread, also in a simulation
        self._start()

    def _start(self) -> None:
        entered: deque[BaseException | None] = deque()  # gets None once the thread is in the fabric, or the error
        ready = Flag(self.clock)
        self._thread = self.clock.thread(lambda: self._main(entered, ready), f"fenceline-{self._source}")
        ready.wait()
        if entered and entered[0] is not None:
            self._thread = None
            self.stop()
            raise HostError(f"the observers can't enter the fabric: {entered[0]}") from entered[0]

    def add(self, file: Any, callback: Callable[[], None], events: int = READ) -> None:
        """Call ``callback`` whenever ``file``, a descriptor or socket, is ready. This replaces an earlier callback."""
        self.call(lambda: self._poller.add(file, callback, events))

    def remove(self, file: Any) -> None:
        """Stop watching ``file``, which may be closed once this returns. An unknown file is ignored."""
        self.call(lambda: self._poller.remove(file))

    def every(self, seconds: float, callback: Callable[[], None]) -> Timer:
        """Call ``callback`` every ``seconds``. Missed calls are skipped."""
        return self._schedule(Timer(self.clock.now() + seconds, seconds, callback))

    def later(self, seconds: float, callback: Callable[[], None]) -> Timer:
        """Call ``callback`` once, after ``seconds``."""
        return self._schedule(Timer(self.clock.now() + seconds, None, callback))

    def call_soon(self, callback: Callable[[], None]) -> None:
        """Call ``callback`` in the loop's thread as soon as possible. Safe from any thread."""
        self._soon.append(callback)
        self._poller.wake()

    def late_ns(self) -> int:
        """Inside a callback, return an upper bound in nanoseconds for how long its file has been ready."""
        if self.clock.is_repeatable:  # virtual time does not advance during a callback
            return 0
        return max(0, self.clock.now_ns() - self._ready_ns)

    def stop(self) -> None:
        """End the thread and release the loop's resources. Idempotent."""
        self._stopping = True
        self.call_soon(lambda: None)
        thread = self._thread
        if thread is not None and getcurrent() is not self._runner:
            thread.join(5)
            if thread.is_alive():
                self._log.add(HarnessFailure(reason=f"the {self._source} observers' thread hangs in a callback"))
                return
        self._thread = None
        for close in self.at_stop:
            close()
        self.at_stop.clear()
        self._poller.close()

    def _schedule(self, timer: Timer) -> Timer:
        with self._lock:
            heapq.heappush(self._timers, (timer.due, next(self._count), timer))
        self.call_soon(lambda: None)
        return timer

    def call(self, action: Callable[[], None]) -> None:
        """Run ``action`` in the loop's thread and wait for it. If that thread has ended, run it in this one."""
        thread = self._thread
        if thread is None or getcurrent() is self._runner or not thread.is_alive():
            action()
            return
        done = Flag(self.clock)

        def run() -> None:
            try:
                action()
            finally:
                done.set()

        self.call_soon(run)
        while not done.wait(0.2) and thread.is_alive():
            pass  # the thread may end without running the action

    def _main(self, entered: deque[BaseException | None], ready: Flag) -> None:
        self._runner = getcurrent()
        try:
            if not self.clock.is_repeatable:
                self._raise_priority()
            with self.fabric.entered() if self.fabric is not None else contextlib.nullcontext():
                entered.append(None)
                ready.set()
                if not self.clock.is_repeatable:  # virtual time cannot stall
                    self.every(_STALL_CHECK_S, lambda: None)
                while not self._stopping:
                    self._run_once()
        except Exception as error:
            if not entered:
                entered.append(error)
            else:
                self._report_error(error)
        finally:
            ready.set()

    @staticmethod
    def _raise_priority() -> None:
        """Prioritise this thread over the machines and the rest of the harness: its delays are measurement errors."""
        sys.setswitchinterval(0.001)  # seconds that another thread may hold the GIL; the default is 5 ms
        # no real-time priority, because a cgroup may throttle that for seconds
        with contextlib.suppress(PermissionError):  # not root
            os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), -15)

    def _run_once(self) -> None:
        with self._lock:
            due = self._timers[0][0] if self._timers else None
        timeout_s = None if due is None else max(0.0, due - self.clock.now())
        poll_start_ns, previous_poll_ns = self.clock.now_ns(), self._polled_ns
        ready = self._poller.poll(0 if self._soon else timeout_s)
        self._polled_ns = self.clock.now_ns()
        # a file that is ready at once may have been ready since the previous poll
        self._ready_ns = previous_poll_ns if self._polled_ns - poll_start_ns < _IMMEDIATE_NS else self._polled_ns
        for file, callback in ready:
            if self._poller.has(file, callback):  # an earlier callback may have removed it
                self._call(callback)
        for _ in range(len(self._soon)):
            self._call(self._soon.popleft())
        self._run_timers()

    def _run_timers(self) -> None:
        now, max_delay_s = self.clock.now(), 0.0
        while True:
            with self._lock:
                if not self._timers or self._timers[0][0] > now:
                    break
                _, _, timer = heapq.heappop(self._timers)
            if timer.cancelled:
                continue
            max_delay_s = max(max_delay_s, now - timer.due)
            self._call(timer.callback)
            if timer.period is not None and not timer.cancelled:
                missed = max(0, int((now - timer.due) / timer.period))
                timer.due += timer.period * (missed + 1)
                with self._lock:
                    heapq.heappush(self._timers, (timer.due, next(self._count), timer))
        if max_delay_s > STALL_S:
            self._log.add(Stall(source=self._source, seconds=round(max_delay_s, 3), late_ns=int(max_delay_s * 1e9)))

    def _call(self, callback: Callable[[], None]) -> None:
        try:
            callback()
        except Exception as error:
            self._report_error(error)

    def _report_error(self, error: Exception) -> None:
        traceback = error.__traceback__
        while traceback is not None and traceback.tb_next is not None:
            traceback = traceback.tb_next
        location = f" ({traceback.tb_frame.f_code.co_filename}:{traceback.tb_lineno})" if traceback else ""
        reason = f"an observer of {self._source} failed: {error!r}{location}"
        if reason not in self._reported_errors:  # a callback that fails every 20 ms would flood the log
            self._reported_errors.add(reason)
            self._log.add(HarnessFailure(reason=reason))
