"""The example plug-in in tests/plugin: its invariant is found through an entry point.

Its scenario runs on real machines: ``script/installed plugin``.
"""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path

import pytest

from tests.installed import write_metadata

pytestmark = pytest.mark.integration

PLUGIN = Path(__file__).parents[1] / "plugin"
ROOT = PLUGIN.parents[1]


@pytest.fixture(scope="module")
def site(tmp_path_factory) -> Path:
    """Return a site-packages folder with the plug-in and its entry point metadata."""
    site = tmp_path_factory.mktemp("site")
    shutil.copytree(PLUGIN / "fenceline_lease", site / "fenceline_lease")
    write_metadata(site, tomllib.loads((PLUGIN / "pyproject.toml").read_text())["project"])
    return site


@pytest.fixture
def run(site):
    """Return a function that runs Python in the project folder of the plug-in."""

    def run(*arguments: str) -> str:
        done = subprocess.run(
            [sys.executable, *arguments],
            cwd=PLUGIN,
            text=True,
            stdout=subprocess.PIPE,
            timeout=600,
            env=os.environ | {"PYTHONPATH": f"{site}:{ROOT}", "PYTEST_ADDOPTS": "-p no:cacheprovider"},
            stderr=subprocess.STDOUT,
            check=False,
        )
        assert done.returncode == 0, done.stdout
        return done.stdout

    return run


def test_lease_invariant(run):
    run(
        "-c",
        """
from fenceline.judge.verdict import judge
from fenceline.model.load import load_topology
from tests.judge.logs import Log
topology = load_topology("pgsql-patroni")
for seconds, wanted in ((3, "FAIL"), (25, "PASS")):
    log = Log(topology).add(1, "guest", "db-01", "address", ip="192.168.102.150", present=True)
    log.add(10, "machine", "db-01", "power.off", why="power_off")
    log.add(10 + seconds, "guest", "db-02", "address", ip="192.168.102.150", present=True)
    result, = (each for each in judge(log.events, topology).results if each.check == "the lease is waited out")
    assert result.verdict == wanted, result
""",
    )


def test_its_scenario_is_collected(run):
    assert "1 test collected" in run("-m", "pytest", "--collect-only", "-q", "features")
