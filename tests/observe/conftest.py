"""A log and a loop."""

from __future__ import annotations

import math
from types import SimpleNamespace

import pytest

from fenceline.observe.log import EventLog
from fenceline.observe.loop import ObserverLoop
from tests.clocks import World


@pytest.fixture
def log(tmp_path):
    made = EventLog(tmp_path / "events.jsonl")
    yield made
    made.close()


@pytest.fixture
def loop(log, monkeypatch):
    """By the host's clock: that a busy host keeps it waiting is no matter of who uses it."""
    monkeypatch.setattr("fenceline.observe.loop.STALL_S", math.inf)
    made = ObserverLoop(log)
    yield made
    made.stop()


@pytest.fixture
def world():
    """A ``loop`` with its ``log`` in a time of their own (``clock``): what is about time is exact there."""
    clock = World()
    log = EventLog(clock=clock)
    loop = ObserverLoop(log)
    yield SimpleNamespace(clock=clock, log=log, loop=loop)
    loop.stop()
    clock.end()
