"""What test_recovery.py shares with other tests."""

from __future__ import annotations

from tests.judge.logs import Log


def base(topology=None) -> Log:
    return Log(topology).baseline().ready(0.5)
