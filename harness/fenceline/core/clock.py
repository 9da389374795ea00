"""The clock for all code that drives or observes a cluster. That code must not read the host's time or sleep itself.

For machines that run in real time, the clock is the host's ``CLOCK_MONOTONIC``, slowed down by the time scale if the
machines are emulated. The virtual driver supplies its own clock, on which waiting advances the simulation. All waiting
must therefore go through the clock: for a duration (``sleep``), for another thread (``wait`` or a ``Flag``), and inside
threads (start them with ``thread``).
"""

from __future__ import annotations

import secrets
import threading
import time
from collections.abc import Callable
from typing import Protocol

from fenceline.core.poller import HostPoller, Poller

#: One second in nanoseconds.
SECOND = 1_000_000_000
_EMULATION_PACE = 5


class Clock(Protocol):
    """A source of time, waits and randomness. Timestamps of different clocks are never compared."""

    #: The name that reports show beside measured times. The host's clock is "real".
    name: str
    #: Whether this is the clock of a simulation (virtual time), whose events depend only on the seed.
    is_repeatable: bool
    #: The host's seconds in one second of this clock. Timeouts that the host's kernel enforces are multiplied by it.
    time_scale: float

    @property
    def traffic(self) -> str | None:
        """On a deterministic clock, a hash of every byte that networks and serial lines have delivered to the machines.

        Nondeterminism that leaks in from the host shows here at once. It shows in the event log only if it changes a
        timestamp.
        """

    def now_ns(self) -> int:
        """Return monotonic nanoseconds since an arbitrary point before the first event."""

    def now(self) -> float:
        """Return the time of ``now_ns`` in seconds."""

    def time_of_day(self) -> float:
        """Return seconds since 1970, as a guest with a correct clock sees them. This time is not monotonic."""

    def sleep(self, seconds: float) -> None:
        """Wait for ``seconds``. Return at once if ``seconds`` is not positive."""

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        """Wait on the condition ``changed``, like ``Condition.wait``. The caller must hold its lock.

        Wakeups may be spurious, so the caller must check its predicate again.

        Args:
            changed: The condition to wait on.
            seconds: The timeout, or None to wait indefinitely.

        Returns:
            False if the timeout expired.
        """

    def random_bytes(self, size: int, label: str) -> bytes:
        """Return ``size`` fresh random bytes for ``label``. In a simulation they derive from the seed."""

    def poller(self) -> Poller:
        """Return a new poller that waits on this clock, for sockets of the networks that use this clock."""

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        """Start and return a daemon thread that runs ``work`` and waits on this clock."""


class HostClock:
    """The host's real time, slowed down so that one second lasts ``time_scale`` seconds."""

    name = "real"
    is_repeatable = False
    traffic: str | None = None

    def __init__(self, time_scale: float = 1.0) -> None:
        self.time_scale = time_scale
        self.set_time_of_day(time.time())

    def set_time_of_day(self, seconds: float) -> None:
        """Let the time of day continue from ``seconds``, as it does in machines that were stopped then."""
        self._set_at_s, self._set_to_s = time.time(), seconds

    def now_ns(self) -> int:
        return time.monotonic_ns() if self.time_scale == 1 else int(time.monotonic_ns() / self.time_scale)

    def now(self) -> float:
        return time.monotonic() / self.time_scale

    def time_of_day(self) -> float:
        return self._set_to_s + (time.time() - self._set_at_s) / self.time_scale

    def sleep(self, seconds: float) -> None:
        if seconds > 0:
            time.sleep(seconds * self.time_scale)

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        return changed.wait(seconds and seconds * self.time_scale)

    def random_bytes(self, size: int, label: str) -> bytes:
        return secrets.token_bytes(size)

    def poller(self) -> Poller:
        return HostPoller(self.time_scale)

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        thread = threading.Thread(target=work, name=name, daemon=True)
        thread.start()
        return thread


#: For work on the host itself, such as building an image. Code that belongs to a cluster uses the cluster's clock.
HOST_CLOCK = HostClock()


def paced(interval_s: float, clock: Clock) -> float:
    """Stretch ``interval_s``, the usual seconds for one or more requests to a guest, if ``clock`` has a time scale.

    Machines with a time scale are emulated and get fewer requests. At the usual rate, answering the client's probes
    took two thirds of such a machine's CPU time, and the cluster missed its timeouts.
    """
    return interval_s if clock.time_scale == 1 else interval_s * _EMULATION_PACE


class Flag:
    """A one-shot flag, like ``threading.Event``, that waits on ``clock``."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._changed = threading.Condition()
        self._is_set = False

    def set(self) -> None:
        """Set the flag and wake all waiters. Idempotent."""
        with self._changed:
            self._is_set = True
            self._changed.notify_all()

    def is_set(self) -> bool:
        """Return whether the flag is set."""
        return self._is_set

    def wait(self, seconds: float | None = None) -> bool:
        """Return True as soon as the flag is set, or False after ``seconds``."""
        end = None if seconds is None else self._clock.now() + seconds
        with self._changed:
            while not self._is_set:
                remaining_s = None if end is None else end - self._clock.now()
                if remaining_s is not None and remaining_s <= 0:
                    return False
                self._clock.wait(self._changed, remaining_s)
            return True


class Lock:
    """A lock that waits on ``clock``. Its holder may sleep, which with ``threading.Lock`` would stop a simulation."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._changed = threading.Condition()
        self._is_held = False

    def __enter__(self) -> None:
        with self._changed:
            while self._is_held:
                self._clock.wait(self._changed, None)
            self._is_held = True

    def __exit__(self, *_: object) -> None:
        with self._changed:
            self._is_held = False
            self._changed.notify_all()


class Task:
    """A thread that runs ``work`` at once and can be joined on ``clock``."""

    def __init__(self, clock: Clock, work: Callable[[], object], name: str) -> None:
        self.name = name
        self._ended = Flag(clock)

        def run() -> None:
            try:
                work()
            finally:
                self._ended.set()

        clock.thread(run, name)

    @property
    def is_alive(self) -> bool:
        """Whether the work is still running."""
        return not self._ended.is_set()

    def join(self, seconds: float | None = None) -> bool:
        """Wait at most ``seconds`` for the work to end, and return whether it has ended."""
        return self._ended.wait(seconds)
