"""What observers that do something at an interval share: begun once, ended once, closed in the loop's own thread."""

from __future__ import annotations

from fenceline.model.event import Event
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop, Timer

#: Events that come all the time, and tell of nothing that happened.
ROUTINE = frozenset({"reply", "reply.routed", "append", "arp", "write", "tick", "log", "state", "drbd.oos"})


class TimedObserver:
    """Calls ``_turn`` each ``interval`` s in the thread of ``loop``, from ``start`` to ``stop``.

    A subclass says with ``_open`` what it needs for that and with ``_close`` how to give it back.

    In a world whose time goes on for our turns each costs a few ms of the host's, and they were half of all that an
    idle cluster cost: there they come less often while nothing happens. What does is told before it can be met from
    outside, so what follows from it is seen as exactly; what comes out of the blue may have begun a turn earlier.
    """

    interval: float  # s
    #: (s without news, s between two turns from then on), the longest time first.
    calm: tuple[tuple[float, float], ...] = ()

    def __init__(self, log: EventLog, loop: ObserverLoop) -> None:
        self._log, self._loop = log, loop
        self._timer: Timer | None = None
        self._news_ns = 0  # when something happened last
        self._pause = 0.0  # s between two turns while nothing happens; 0 while something does

    def start(self) -> None:
        """Begins to observe. May be repeated."""
        if self._timer is None and self._open():
            if self.calm and self._log.clock.is_repeatable:
                self._log.listeners.append(self._hear)
            self._timer = self._loop.every(self.interval, self._timed_turn)

    def stop(self) -> None:
        """Stops observing; what is in progress gets no event. May be repeated."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._hear in self._log.listeners:
            self._log.listeners.remove(self._hear)
        self._loop.call(self._close)

    def _timed_turn(self) -> None:
        self._pause = self._pause_now() if self._log.clock.is_repeatable else 0.0
        if self._pause and self._timer is not None:
            self._timer.period = max(self._pause, self.interval)
        self._turn()

    def _pause_now(self) -> float:
        quiet = (self._log.clock.now_ns() - self._news_ns) / 1e9
        return next((pause for after, pause in self.calm if quiet > after), 0.0)

    def _hear(self, event: Event) -> None:
        if event.kind not in ROUTINE:
            self._happened(event.t_ns)

    def _happened(self, ns: int) -> None:
        self._news_ns = ns
        if self._pause:
            self._pause = 0.0
            self._loop.call_soon(self._hurry)

    def _hurry(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = self._loop.every(self.interval, self._timed_turn)
            self._timed_turn()

    def _open(self) -> bool:
        """Whether there is anything to observe; opens what that needs."""
        return True

    def _turn(self) -> None:
        raise NotImplementedError

    def _close(self) -> None:
        """In the loop's thread: closes everything. May be repeated."""
