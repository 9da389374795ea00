"""Pauses a replay in virtual time at a breakpoint, and resumes it until the next one."""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from fenceline.core.errors import FencelineError
from fenceline.model.event import Event
from fenceline.model.units import parse_duration
from fenceline.replay.comparison import TraceComparison
from fenceline.replay.paused_cluster import PausedCluster


class QuitReplay(KeyboardInterrupt):
    """The user ended the replay. The machines are removed, as after Ctrl-C."""


class BreakpointError(FencelineError):
    """A breakpoint is malformed, or lies in the past."""

    status = 2


@dataclass(frozen=True)
class Breakpoint:
    """Where to pause: at the virtual time ``t_ns``, or at the log's line ``number`` (from 1). With neither, never."""

    t_ns: int | None = None
    number: int | None = None

    def __str__(self) -> str:
        return f"event {self.number}" if self.t_ns is None else f"{self.t_ns / 1e9:.9f} s"


def parse_breakpoint(text: str) -> Breakpoint:
    """Parse a breakpoint such as ``12.3456s`` or ``event 12``.

    Raises:
        BreakpointError: If it is neither.
    """
    if match := re.fullmatch(r"event ([1-9]\d*)", text.strip()):
        return Breakpoint(number=int(match[1]))
    try:
        return Breakpoint(t_ns=round(parse_duration(text) * 1e9))
    except ValueError:
        raise BreakpointError(
            f"{text!r} is not a moment of a run: use a time such as 12.3456s, or 'event 120'"
        ) from None


class Debugger:
    """Pauses a replay at ``break_at``.

    Args:
        saved: The lines of the saved event log.
        on_pause: Called while the simulation is paused. It sets the next breakpoint with ``set_breakpoint``, or raises
            ``QuitReplay``.
    """

    def __init__(self, saved: Sequence[str], break_at: Breakpoint, on_pause: Callable[[Debugger], None]) -> None:
        self.comparison = TraceComparison(saved)
        self.pause_count = 0  # How often it has paused.
        self._breakpoint, self._on_pause = break_at, on_pause
        self._pool: Any = None
        self._is_armed = False
        self._paused_cluster: PausedCluster | None = None

    def watch(self, pool: Any) -> None:
        """Attach to the cluster pool that the replay will use."""
        self._pool = pool
        pool.log.listeners.append(self._on_event)

    @property
    def now_ns(self) -> int:
        """The virtual time."""
        return self._pool.log.clock.now_ns()

    @property
    def machines(self) -> PausedCluster:
        """The paused machines.

        Running a command in a machine takes virtual time, so the replay then differs from the saved run.
        """
        if self._pool.cluster is None:
            raise FencelineError("no machine exists yet at this moment")
        if self._paused_cluster is None or self._paused_cluster.cluster is not self._pool.cluster:
            self._paused_cluster = PausedCluster(self._pool.cluster)
        return self._paused_cluster

    def set_breakpoint(self, break_at: Breakpoint) -> None:
        """Set the next breakpoint.

        Raises:
            BreakpointError: If it lies in the past.
        """
        is_time_past = break_at.t_ns is not None and break_at.t_ns < self.now_ns
        is_event_past = break_at.number is not None and break_at.number <= self.comparison.line_number()
        if is_time_past or is_event_past:
            raise BreakpointError(
                f"{break_at} is past: it is {self.now_ns / 1e9:.9f} s, after event {self.comparison.line_number()}"
            )
        self._breakpoint = break_at
        self._arm()

    def _arm(self) -> None:
        """Schedule the pause for a time breakpoint on the calendar, which is the simulation's event queue."""
        break_at, calendar = self._breakpoint, self._pool.log.clock.calendar
        if break_at.t_ns is not None:
            calendar.at(break_at.t_ns, lambda: self._pause() if self._breakpoint is break_at else None)

    def _on_event(self, event: Event) -> None:
        before = self.comparison.line_number()
        self.comparison.add_event(event)
        if (number := self.comparison.line_number()) == before:
            return  # the event is not part of the compared trace
        if not self._is_armed:
            self._is_armed = True
            self._arm()
        if before < (self._breakpoint.number or 0) <= number:  # the lines in between are the host's measurements
            clock = self._pool.log.clock
            if clock.calendar.is_between_turns:  # no machine is executing
                self._pause()
            else:
                clock.calendar.at(clock.calendar.now, self._pause)

    def _pause(self) -> None:
        self.pause_count += 1
        self._breakpoint = Breakpoint()
        try:
            self._on_pause(self)
        except QuitReplay:
            self._pool.progress.mute()  # Do not print the verdict of a run that was cut short on purpose.
            self.comparison.is_comparing = False
            raise
