"""A fixture with the calendar that schedules a simulation in virtual time."""

from __future__ import annotations

import pytest

from fenceline.machines.virtual.calendar import Calendar


@pytest.fixture
def calendar(tmp_path):
    opened = Calendar(tmp_path / "clock", turn_limit_s=5)
    yield opened
    opened.close()
