"""Clocks that go on only when somebody waits, and then at once: no test waits, and none depends on how fast its host
is."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable, Iterator

from fenceline.core.key_derivation import derive_bytes
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.wait import poll_until
from fenceline.machines.virtual.clock import VirtualClock
from fenceline.machines.virtual.network.sockets import VirtualPoller

#: What an event log stamps with by itself.
now_ns = HOST_CLOCK.now_ns
#: How long (s) a test waits for what is sure to come, however busy its host is: only what does not come takes so long.
PATIENCE = 300.0


def eventually(is_so: Callable[[], object], what: str = "it") -> None:
    """Returns as soon as ``is_so``, by the host's own time: for what other processes and the kernel do.

    Raises:
        Timeout: it was not so within ``PATIENCE``.
    """
    poll_until(HOST_CLOCK, is_so, PATIENCE, what, interval_s=0.01)



class FakeClock:
    """See ``fenceline.core.clock.Clock``. For tests of one thread: nobody can notify who waits."""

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
        assert seconds is not None, "nobody would ever wake it"
        self.sleep(seconds)
        return False

    def random_bytes(self, size: int, what: str) -> bytes:
        return derive_bytes("fake", what, size)

    def thread(self, work: Callable[[], object], name: str) -> threading.Thread:
        raise AssertionError(f"{name}: a fake clock has one thread")


class World(VirtualClock):
    """The clock of a fake cluster, made by the test's own thread; ``end`` it. Threads that it starts take turns with
    the test, and what is to happen meanwhile is put into its calendar: it happens when the test waits."""

    is_repeatable = False  # a cluster is used again, as on the host's clock
    traffic = None

    def __init__(self, begins: float = 10_000.0) -> None:
        super().__init__(make_poller=VirtualPoller)
        self._looks = 0
        self.sleep(begins)  # after the logs that tests/judge/logs.py writes

    def now_ns(self) -> int:
        self._looks += 1_000  # as with any clock it is later at the second look
        return super().now_ns() + self._looks

    def ago(self, seconds: float) -> int:
        """The stamp of that moment."""
        return self.now_ns() - round(seconds * 1e9)

    def soon(self, seconds: float, action: Callable[..., object], *arguments: object) -> None:
        """``action(*arguments)`` happens ``seconds`` from now."""
        self.calendar.after(round(seconds * 1e9), lambda: action(*arguments))

    @contextlib.contextmanager
    def every(self, seconds: float, action: Callable[[], object]) -> Iterator[None]:
        """``action`` happens every ``seconds`` until the end of the block."""
        going = [True]

        def turn() -> None:
            if going:
                action()
                self.soon(seconds, turn)
        self.soon(seconds, turn)
        try:
            yield
        finally:
            going.clear()
