"""The clock for all code that drives or observes a cluster. That code must not read the host's time or sleep itself.

For machines that run in real time, the clock is the host's ``CLOCK_MONOTONIC``. The virtual driver supplies its own
clock, on which waiting advances the simulation. All waiting must therefore go through the clock: for a duration
(``sleep``), for another thread (``wait`` or a ``Flag``), and inside threads (start them with ``thread``).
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


class Clock(Protocol):
    """A source of time, waits and randomness. Timestamps of different clocks are never compared."""

    #: The name that reports show beside measured times. The host's clock is "real".
    name: str
    #: Whether this is the clock of a simulation (virtual time), whose events depend only on the seed.
    is_repeatable: bool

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
    """The host's real time."""

    name = "real"
    is_repeatable = False
    traffic: str | None = None

    def now_ns(self) -> int:
        return time.monotonic_ns()

    def now(self) -> float:
        return time.monotonic()

    def time_of_day(self) -> float:
        return time.time()

    def sleep(self, seconds: float) -> None:
        if seconds > 0:
            time.sleep(seconds)

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        return changed.wait(seconds)

    def random_bytes(self, size: int, label: str) -> bytes:
        return secrets.token_bytes(size)

    def poller(self) -> Poller:
        return HostPoller()

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        thread = threading.Thread(target=work, name=name, daemon=True)
        thread.start()
        return thread


#: For work on the host itself, such as building an image. Code that belongs to a cluster uses the cluster's clock.
HOST_CLOCK = HostClock()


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
