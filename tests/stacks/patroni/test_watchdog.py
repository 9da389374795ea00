"""Patroni depends on /dev/watchdog, and on the udev rule for it, as in production."""

import pytest

from tests.stacks.real_runs import needs_virtual_kernel, run_feature

FEATURE = """\
Feature: The watchdog
  Scenario: The replicas cannot open their watchdog
    Given the topology "pgsql-patroni" is up and "pgsql" is answering
    When the command "chown root:root /dev/watchdog; chmod 600 /dev/watchdog" is run on the replica
    And the command "chown root:root /dev/watchdog; chmod 600 /dev/watchdog" is run on the second replica
    And the primary crashes
    Then a replica is promoted within 45 seconds
"""


@pytest.mark.integration
@pytest.mark.timeout(1800)
@needs_virtual_kernel
def test_a_replica_that_cannot_open_its_watchdog_is_not_promoted(tmp_path):
    result = run_feature(tmp_path, FEATURE)
    assert result.returncode == 1 and "FAIL" in result.stdout, result.stdout
    assert "expected to see a write to another node" in " ".join(result.stdout.split())
