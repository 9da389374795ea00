"""Stops the world of a run at a moment, looks, and lets it go on: to the next moment, or to its end."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.model.event import Event
from fenceline.model.units import parse_duration
from fenceline.replay.course import Course
from fenceline.replay.standstill import Standstill


class Over(KeyboardInterrupt):
    """Somebody has seen enough: what stands is taken down, as by Ctrl-C."""


class NoMoment(FencelineError):
    """Words that mean no moment of a run."""

    status = 2


@dataclass(frozen=True)
class StopAt:
    """When to stop: at ``t_ns`` of the world's time, or when the event ``number`` (from 1) has come; never where
    neither is given."""

    t_ns: int | None = None
    number: int | None = None

    def __str__(self) -> str:
        return f"event {self.number}" if self.t_ns is None else f"{self.t_ns / 1e9:.9f} s"


def parse_moment(words: str) -> StopAt:
    """``12.3456s`` or ``event 12``.

    Raises:
        NoMoment: it is neither.
    """
    if match := re.fullmatch(r"event ([1-9]\d*)", words.strip()):
        return StopAt(number=int(match[1]))
    try:
        return StopAt(t_ns=round(parse_duration(words) * 1e9))
    except ValueError:
        raise NoMoment(f"{words!r} is no moment of a run: say 12.3456s, or 'event 120'") from None


class Halt:
    """Stops at ``moment`` the run whose events are to be those of ``saved``. ``look`` is called with this then, while
    the world stands still; it says by ``until`` where to stop next, or raises ``Over``."""

    def __init__(self, saved: Sequence[str], moment: StopAt, look: Callable[[Halt], None]) -> None:
        self.course = Course(saved)
        self.stopped = 0  # times
        self._moment, self._look = moment, look
        self._pool: Any = None
        self._is_armed = False
        self._standstill: Standstill | None = None

    def watch(self, pool: Any) -> None:
        """The run will use ``pool``."""
        self._pool = pool
        pool.log.listeners.append(self._take)

    @property
    def now_ns(self) -> int:
        """The world's time."""
        return self._pool.log.clock.now_ns()

    @property
    def machines(self) -> Standstill:
        """The machines, to be looked into. What they are asked takes time: from the first question on it is another
        world than the saved one."""
        if self._pool.cluster is None:
            raise FencelineError("no machine has been made at this moment")
        if self._standstill is None or self._standstill.cluster is not self._pool.cluster:
            self._standstill = Standstill(self._pool.cluster)
        return self._standstill

    def until(self, moment: StopAt) -> None:
        """It goes on to ``moment``.

        Raises:
            NoMoment: that is past.
        """
        if (moment.t_ns is not None and moment.t_ns < self.now_ns) or (
                moment.number is not None and moment.number <= self.course.count):
            raise NoMoment(f"{moment} is past: it is {self.now_ns / 1e9:.9f} s, after event {self.course.count}")
        self._moment = moment
        self._arm()

    def _arm(self) -> None:
        moment, calendar = self._moment, self._pool.log.clock.calendar
        if moment.t_ns is not None:
            calendar.at(moment.t_ns, lambda: self._stop() if self._moment is moment else None)

    def _take(self, event: Event) -> None:
        before = self.course.count
        self.course.take(event)
        if self.course.count == before:
            return
        if not self._is_armed:
            self._is_armed = True
            self._arm()
        if self._moment.number == self.course.count:
            clock = self._pool.log.clock
            if clock.calendar.is_between:
                self._stop()
            else:
                clock.calendar.at(clock.calendar.now, self._stop)

    def _stop(self) -> None:
        self.stopped += 1
        self._moment = StopAt()
        self._pool.log.clock.visit(self._looked_at)

    def _looked_at(self) -> None:
        try:
            self._look(self)
        except Over:
            self._pool.progress.mute()  # what was broken off is judged as that: nobody asked
            raise
