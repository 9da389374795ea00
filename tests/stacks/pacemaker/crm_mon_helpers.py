"""What test_crm_mon.py shares with other tests."""

from __future__ import annotations

from pathlib import Path

DATA = Path(__file__).with_name("data")
