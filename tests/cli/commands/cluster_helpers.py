"""What test_cluster.py shares with other tests."""

from __future__ import annotations

import os
import signal
from contextlib import suppress

import pytest

from fenceline.lab import control
from tests.fakecluster import COMMAND


@pytest.fixture
def fake_clusters(monkeypatch):
    import fenceline.lab.launch

    real = fenceline.lab.launch.launch
    monkeypatch.setattr(fenceline.lab.launch, "launch", lambda spec, log_progress: real(spec, log_progress, COMMAND))
    handlers = {number: signal.getsignal(number) for number in (signal.SIGTERM, signal.SIGHUP)}
    yield
    for number, handler in handlers.items():
        signal.signal(number, handler)
    for entry in control.running_clusters():
        with suppress(ProcessLookupError):
            os.kill(entry.pid, signal.SIGTERM)
