"""Fixtures: an event log and an observer loop."""

from __future__ import annotations

import math
from types import SimpleNamespace

import pytest

from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from tests.clocks import SimulatedClock


@pytest.fixture
def log(tmp_path):
    event_log = EventLog(tmp_path / "events.jsonl")
    yield event_log
    event_log.close()


@pytest.fixture
def loop(log, monkeypatch):
    """A loop on the host's clock. Tests that use it must tolerate stalls on a busy host."""
    monkeypatch.setattr("fenceline.observe.loop.STALL_S", math.inf)
    observer_loop = ObserverLoop(log)
    yield observer_loop
    observer_loop.stop()


@pytest.fixture
def simulation():
    """A ``loop`` with its ``log`` on a fake ``clock``, so that timing is exact."""
    clock = SimulatedClock()
    log = EventLog(clock=clock)
    loop = ObserverLoop(log)
    yield SimpleNamespace(clock=clock, log=log, loop=loop)
    loop.stop()
    clock.end()
