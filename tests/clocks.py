"""Clocks that jump ahead when a thread waits, so that tests neither sleep nor depend on the host's speed."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator

from fenceline.core.clock import HOST_CLOCK
from fenceline.core.key_derivation import derive_bytes
from fenceline.core.wait import poll_until
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.sockets import VirtualPoller

#: The default clock of an event log.
now_ns = HOST_CLOCK.now_ns
#: The timeout for things that are certain to happen. It is generous, because the host may be busy.
WAIT_TIMEOUT_S = 300.0


def eventually(condition: Callable[[], object], what: str = "it") -> None:
    """Wait in real time until ``condition`` is true. Use it for the work of other processes and the kernel.

    Raises:
        Timeout: If it is not true within ``WAIT_TIMEOUT_S``.
    """
    poll_until(HOST_CLOCK, condition, WAIT_TIMEOUT_S, what, interval_s=0.01)


class FakeClock:
    """A ``fenceline.core.clock.Clock`` for single-threaded tests. Every wait runs until its timeout."""

    name = "fake"
    is_repeatable = False
    traffic = None

    def __init__(self, now_ns: int = 0) -> None:
        self._now_ns = now_ns

    def now_ns(self) -> int:
        return self._now_ns

    def now(self) -> float:
        return self._now_ns / 1e9

    def time_of_day(self) -> float:
        return self.now()

    def sleep(self, seconds: float) -> None:
        self._now_ns += max(0, round(seconds * 1e9))

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        assert seconds is not None, "a wait without a timeout would never end"
        self.sleep(seconds)
        return False

    def random_bytes(self, size: int, label: str) -> bytes:
        return derive_bytes("fake", label, size)

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        raise AssertionError(f"{name}: a fake clock has one thread")


class SimulatedClock(VirtualClock):
    """The clock of a fake cluster. Create it in the test's thread, and call ``end`` afterwards.

    Its threads take turns with the test. Scheduled actions run while the test waits.
    """

    is_repeatable = False  # so that clusters are reused, as in real time
    traffic = None

    def __init__(self, start_s: float = 10_000.0) -> None:
        super().__init__(make_poller=VirtualPoller)
        self._reading_offset_ns = 0
        self.sleep(start_s)  # later than the logs of tests/judge/logs.py

    def now_ns(self) -> int:
        self._reading_offset_ns += 1_000  # as with a real clock, each reading is later than the last
        return super().now_ns() + self._reading_offset_ns

    def ago(self, seconds: float) -> int:
        """Return the timestamp of ``seconds`` ago."""
        return self.now_ns() - round(seconds * 1e9)

    def soon(self, seconds: float, action: Callable[..., object], *arguments: object) -> None:
        """Call ``action(*arguments)`` after ``seconds``."""
        self.calendar.after(round(seconds * 1e9), lambda: action(*arguments))

    @contextlib.contextmanager
    def every(self, seconds: float, action: Callable[[], object]) -> Iterator[None]:
        """Call ``action`` every ``seconds`` until the end of the block."""
        is_active = [True]

        def repeat() -> None:
            if is_active:
                action()
                self.soon(seconds, repeat)

        self.soon(seconds, repeat)
        try:
            yield
        finally:
            is_active.clear()
