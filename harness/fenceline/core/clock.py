"""The time that a cluster lives in. It is handed in: nobody asks the host what time it is, or sleeps, by himself.

Where machines run in real time the clock is the host's ``CLOCK_MONOTONIC``. A driver whose machines live in a time of
their own brings its own clock; waiting then means that the world goes on. So whatever waits, waits through the clock:
for a while (``sleep``), for somebody else (``wait``, or a ``Flag``), and in threads that it has started (``thread``).
"""

from __future__ import annotations

import secrets
import threading
import time
from collections.abc import Callable
from typing import Protocol

from fenceline.core.poller import HostPoller, Poller

#: ns
SECOND = 1_000_000_000


class Clock(Protocol):
    """A clock of one world. Stamps of two clocks are never compared."""

    #: What figures are told with: "real" where it is the host's.
    name: str
    #: Whether its world begins anew with it and takes the same course from the same seed: then no two runs share one.
    is_repeatable: bool
    #: Where it is repeatable, a fingerprint of every byte that networks and lines have brought its machines. What a
    #: host lets into a world shows here at once, and in the course only where it takes a nanosecond more.
    traffic: str | None

    def now_ns(self) -> int:
        """Nanoseconds since some moment before everything in this world; never goes back."""

    def now(self) -> float:
        """The same in seconds."""

    def time_of_day(self) -> float:
        """Seconds since 1970, as a guest of this world sees it whose clock is right. It may be set meanwhile."""

    def sleep(self, seconds: float) -> None:
        """Returns when ``seconds`` have passed; at once where that is not more than 0."""

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        """Gives up the lock of ``changed``, which the caller holds, until somebody notifies it or ``seconds`` have
        passed (None: for as long as it takes), and takes it again. False: they have passed. It may return early
        without a reason: whoever calls it looks again."""

    def random_bytes(self, size: int, what: str) -> bytes:
        """``size`` bytes of chance for ``what``: others at each call. In a world with a seed they come from that."""

    def poller(self) -> Poller:
        """A new one, whose waits are waits of this clock: for sockets of the networks that belong to it."""

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        """Starts a thread that does ``work``; its waits are waits of this clock. It does not keep the process."""


class HostClock:
    """The host's own time."""

    name = "real"
    is_repeatable = False
    traffic = None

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

    def random_bytes(self, size: int, what: str) -> bytes:
        return secrets.token_bytes(size)

    def poller(self) -> Poller:
        return HostPoller()

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        made = threading.Thread(target=work, name=name, daemon=True)
        made.start()
        return made


#: The one of this host: for what is about the host itself, as building an image; what belongs to a cluster takes the
#: cluster's.
HOST_CLOCK = HostClock()


class Flag:
    """Something that is set once, by whoever, and waited for by ``clock``."""

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._changed = threading.Condition()
        self._is_set = False

    def set(self) -> None:
        """It is so from now on. May be repeated."""
        with self._changed:
            self._is_set = True
            self._changed.notify_all()

    def is_set(self) -> bool:
        """Whether it is."""
        return self._is_set

    def wait(self, seconds: float | None = None) -> bool:
        """Returns True as soon as it is set, or False when ``seconds`` have passed without."""
        end = None if seconds is None else self._clock.now() + seconds
        with self._changed:
            while not self._is_set:
                left = None if end is None else end - self._clock.now()
                if left is not None and left <= 0:
                    return False
                self._clock.wait(self._changed, left)
            return True


class Task:
    """``work``, done in a thread of its own that begins now and waits by ``clock``; it can be waited for by it too."""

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
        """Whether it has not come to its end yet."""
        return not self._ended.is_set()

    def join(self, seconds: float | None = None) -> bool:
        """Waits until it has ended, for at most ``seconds``; whether it has."""
        return self._ended.wait(seconds)
