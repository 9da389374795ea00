"""Observers that tick at an interval, and slow down while nothing happens."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from fenceline.observe.timed import TimedObserver


class TickCounter(TimedObserver):
    interval = 0.2
    idle_intervals = ((60.0, 5.0), (10.0, 1.0))
    turns = 0

    def _tick(self) -> None:
        self.turns += 1


def looking(is_repeatable: bool) -> TickCounter:
    """An observer whose loop runs every call at once."""
    clock = SimpleNamespace(ns=0, is_repeatable=is_repeatable, now_ns=lambda: clock.ns)
    loop = SimpleNamespace(
        every=lambda interval, turn: SimpleNamespace(period=interval, turn=turn, cancel=lambda: None),
        call_soon=lambda work: work(),
        call=lambda work: work(),
    )
    observer = TickCounter(SimpleNamespace(clock=clock, listeners=[]), loop)
    observer.start()
    return observer


def pace(observer: TickCounter, seconds: float) -> float:
    """Return the seconds between ticks after the tick at ``seconds``."""
    observer._log.clock.ns = round(seconds * 1e9)
    observer._timer.turn()
    return observer._timer.period


@pytest.mark.parametrize(("is_repeatable", "paces"), [(True, [0.2, 1.0, 5.0]), (False, [0.2, 0.2, 0.2])])
def test_ticks_slow_down_while_idle_in_virtual_time(is_repeatable, paces):
    observer = looking(is_repeatable)
    assert [pace(observer, seconds) for seconds in (5, 11, 61)] == paces


@pytest.mark.parametrize(("kind", "expected"), [("power.off", 0.2), ("reply", 5.0)])
def test_activity_restores_the_full_rate_at_once(kind, expected):
    observer = looking(True)
    pace(observer, 61)
    turns = observer.turns
    for listener in observer._log.listeners:
        listener(SimpleNamespace(kind=kind, source="guest", t_ns=observer._log.clock.ns))
    assert observer._timer.period == expected and observer.turns == turns + (expected == 0.2)
    observer.stop()
    assert observer._log.listeners == []
