"""Runs the README's commands on bare Debian hosts, with ``script/bare``.

Each release takes half an hour on two cores. Set FENCELINE_BARE to the releases to test ("bookworm trixie sid").
"""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest

CHECKOUT = Path(__file__).resolve().parents[2]
SUITES = os.environ.get("FENCELINE_BARE", "").split()


@pytest.mark.slow
@pytest.mark.skipif(os.geteuid() != 0 or not SUITES, reason="needs root, and Debian releases in FENCELINE_BARE")
@pytest.mark.parametrize("suite", SUITES or ["none"])
def test_the_commands_of_the_readme_work_on_a_bare_host(suite, tmp_path):
    done = subprocess.run(
        ["script/bare", suite],
        cwd=CHECKOUT,
        env=os.environ | {"TMPDIR": str(tmp_path)},
        text=True,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        timeout=3 * 3600,
        check=False,
    )
    print(done.stdout)
    assert done.returncode == 0, done.stdout[-4000:]
    assert list(tmp_path.iterdir()) == []
    assert str(tmp_path) not in Path("/proc/self/mounts").read_text()
