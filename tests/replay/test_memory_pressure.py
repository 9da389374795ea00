"""Runs in virtual time are reproducible while a guest reclaims memory. This starts real machines."""

from __future__ import annotations

import json
import subprocess
import sys

import pytest

from fenceline.machines.virtual.kernel_build import find_kernel

pytestmark = pytest.mark.integration

SCHEDULE = """\
topology: haproxy-keepalived
driver: virtual
seed: {seed}
length: 14s
actions: [{{fault: memory-pressure, with: {{node: lb1, seconds: 11.7}}, at: 1s}}]
"""


def course_of(seed, folder):
    folder.mkdir()
    (folder / "schedule.yaml").write_text(SCHEDULE.format(seed=seed))
    command = [sys.executable, "-m", "fenceline.cli", "chaos", "replay", "schedule.yaml", "--output=out"]
    subprocess.run(command, cwd=folder, capture_output=True, timeout=200, check=False)
    (facts,) = folder.glob("out/*/run.json")
    return json.loads(facts.read_text())["trace_hash"]


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_a_seed_reproduces_a_run_under_memory_pressure(tmp_path):
    if find_kernel() is None:
        pytest.skip("needs the virtual driver's kernel: run `fenceline kernel build`")
    assert course_of(12, tmp_path / "first") == course_of(12, tmp_path / "second")
