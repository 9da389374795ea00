"""The base class of observers that act at an interval. An observer watches a cluster from outside and logs events."""

from __future__ import annotations

from fenceline.model.event import DECISION_SOURCE, DeviceEvent, Event
from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop, Timer

#: Event kinds that occur all the time and do not count as activity. The event "tick" is a guest's sign of life,
#: and unrelated to ``_tick`` below.
ROUTINE_KINDS = frozenset(
    {
        "reply",
        "reply.routed",
        "reply.endpoint",
        "reply.site",
        "append",
        "connection",
        "arp",
        "arp.sent",
        "write",
        "tick",
        "log",
        "state",
        "drbd.oos",
        "nfs.lock",
        "workload.operations",
    }
)


class TimedObserver:
    """Calls ``_tick`` every ``interval`` seconds in the thread of ``loop``, from ``start`` to ``stop``.

    A subclass acquires its resources in ``_open`` and releases them in ``_close``.

    In virtual time each tick costs a few milliseconds of host time, which is half the cost of an idle cluster. Ticks
    therefore slow down while nothing happens. A change that comes long after the last logged activity may be seen one
    slow tick late.
    """

    interval: float  # s
    #: (seconds without activity, seconds between ticks from then on), longest first.
    idle_intervals: tuple[tuple[float, float], ...] = ()

    def __init__(self, log: EventLog, loop: ObserverLoop) -> None:
        self._log, self._loop = log, loop
        self._timer: Timer | None = None
        self._activity_ns = 0  # the time of the last activity
        self._idle_interval_s = 0.0  # 0 while there is activity

    def start(self) -> None:
        """Start observing. Idempotent."""
        if self._timer is None and self._open():
            if self.idle_intervals and self._log.clock.is_repeatable:
                self._log.listeners.append(self._on_event)
            self._timer = self._loop.every(self.interval, self._on_timer)

    def stop(self) -> None:
        """Stop observing. An operation in progress gets no event. Idempotent."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._on_event in self._log.listeners:
            self._log.listeners.remove(self._on_event)
        self._loop.call(self._close)

    def _on_timer(self) -> None:
        self._idle_interval_s = self._current_idle_interval_s() if self._log.clock.is_repeatable else 0.0
        if self._idle_interval_s and self._timer is not None:
            self._timer.period = max(self._idle_interval_s, self.interval)
        self._tick()

    def _current_idle_interval_s(self) -> float:
        idle_s = (self._log.clock.now_ns() - self._activity_ns) / 1e9
        return next((interval_s for threshold_s, interval_s in self.idle_intervals if idle_s > threshold_s), 0.0)

    def _on_event(self, event: Event) -> None:
        is_fence_device_monitor = isinstance(event, DeviceEvent) and event.action == "status"
        if event.kind not in ROUTINE_KINDS and event.source != DECISION_SOURCE and not is_fence_device_monitor:
            self._note_activity(event.t_ns)

    def _note_activity(self, ns: int) -> None:
        self._activity_ns = ns
        self._wake_up()

    def _wake_up(self) -> None:
        """Tick at once if ticks have slowed down, and choose their interval again."""
        if self._idle_interval_s:
            self._idle_interval_s = 0.0
            self._loop.call_soon(self._resume_full_rate)

    def _resume_full_rate(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = self._loop.every(self.interval, self._on_timer)
            self._on_timer()

    def _open(self) -> bool:
        """Acquire the observer's resources, and return whether there is anything to observe."""
        return True

    def _tick(self) -> None:
        raise NotImplementedError

    def _close(self) -> None:
        """Release the observer's resources. Runs in the loop's thread, and must be idempotent."""
