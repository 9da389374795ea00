"""Stopping a live run from another thread, and the clock and event log through which its waits notice that."""

from __future__ import annotations

import contextlib
import threading
from collections.abc import Callable

from fenceline.core.clock import SECOND, HostClock
from fenceline.core.errors import RunStopped, Timeout
from fenceline.model.event import Event
from fenceline.observe.log import EventLog, Predicate

_CHECK_INTERVAL_S = 0.2


class StopSwitch:
    """Ends the scenario that the main thread runs. ``reason`` says why, and is None until ``stop`` is called."""

    def __init__(self) -> None:
        self.reason: str | None = None
        #: Whether the main thread is in a scenario that has not been interrupted yet.
        self.is_armed = False

    def stop(self, reason: str) -> None:
        """Stop the run. The first reason counts."""
        self.reason = self.reason or reason

    def interrupt(self) -> None:
        """Raise ``RunStopped`` in the main thread if the run was stopped. This happens once, so it can clean up."""
        if self.reason and self.is_armed and threading.current_thread() is threading.main_thread():
            self.is_armed = False
            raise RunStopped(self.reason)


class StoppableClock(HostClock):
    """The host's clock, on which ``switch`` interrupts a sleep or a wait."""

    def __init__(self, switch: StopSwitch) -> None:
        super().__init__()
        self._switch = switch

    def sleep(self, seconds: float) -> None:
        end_s = self.now() + seconds
        while (remaining_s := end_s - self.now()) > 0:
            self._switch.interrupt()
            super().sleep(min(remaining_s, _CHECK_INTERVAL_S))

    def wait(self, changed: threading.Condition, seconds: float | None) -> bool:
        self._switch.interrupt()
        if seconds is not None and seconds <= _CHECK_INTERVAL_S:
            return super().wait(changed, seconds)
        super().wait(changed, _CHECK_INTERVAL_S)
        return True  # a spurious wakeup


class LiveLog(EventLog):
    """The event log of an attached cluster, whose events arrive late: that a node is off may show a minute afterwards.

    Attributes:
        wait_for_evidence: Returns when everything that happened until the given time (ns) is in the log.
    """

    def __init__(self) -> None:
        self.stop_switch = StopSwitch()
        super().__init__(clock=StoppableClock(self.stop_switch))
        self.wait_for_evidence: Callable[[int], None] = lambda until_ns: None

    def complete_events(self) -> list[Event]:
        now_ns = self.clock.now_ns()
        self.wait_for_evidence(now_ns)
        return [event for event in self.events() if event.t_ns - event.late_ns <= now_ns]

    def wait_for(self, predicate: Predicate, within: float, what: str, since_ns: int = 0) -> tuple[Event, float]:
        """See ``EventLog.wait_for``. An event that may have happened in time counts, even if it arrives later."""
        end_ns = self.clock.now_ns() + round(within * SECOND)

        def matches(event: Event) -> bool:
            self.stop_switch.interrupt()
            return event.t_ns - event.late_ns <= end_ns and predicate(event)

        with contextlib.suppress(Timeout):
            return super().wait_for(matches, within, what, since_ns)
        self.wait_for_evidence(end_ns)
        with contextlib.suppress(Timeout):
            return super().wait_for(matches, 0.0, what, since_ns)[0], within
        raise Timeout(f"waited {within:.1f} s for {what}; it did not happen", within)
