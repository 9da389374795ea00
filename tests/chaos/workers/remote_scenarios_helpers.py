"""What test_remote_scenarios.py shares with other tests."""

from __future__ import annotations

FAILS = """
    Feature: Other
      @verdict-FAIL
      Scenario: Breaks a promise
        Given the topology "web-iscsi" is up and "web" is answering
      @skip
      Scenario: Left out
        Given the topology "web-iscsi" is up and "web" is answering
"""
PATIENT = """
import fenceline.chaos.workers.fleet
fenceline.chaos.workers.fleet._SCHEDULER_TIMEOUT_S = 300
"""
