"""Which project pytest runs in."""

from __future__ import annotations

import subprocess
import sys

import pytest

pytestmark = pytest.mark.integration

_PRINT_OPTIONS = """
import pytest
from fenceline.scenario.options import project_of

def pytest_collection_finish(session):
    print("runs:", project_of(session.config).runs)
"""


@pytest.mark.parametrize(
    ("settings", "options", "root"),
    [("", (), "ours"), ("[pytest]", (), "theirs"), ("", ("--rootdir=../theirs",), "theirs")],
)
def test_runs_of_features_outside_the_project_go_to_the_project(tmp_path, settings, options, root):
    """pytest's rootdir is then a common ancestor, which must not receive the run folders."""
    ours, theirs = tmp_path / "ours", tmp_path / "theirs"
    (ours / "features").mkdir(parents=True)
    theirs.mkdir()
    (theirs / "site.feature").write_text("Feature: a site\n")
    (theirs / "conftest.py").write_text(_PRINT_OPTIONS)
    if settings:
        (theirs / "pytest.ini").write_text(settings)
    done = subprocess.run(
        [sys.executable, "-m", "pytest", "--collect-only", "-q", "-s", "-p", "no:cacheprovider", *options, "../theirs"],
        cwd=ours,
        capture_output=True,
        text=True,
        timeout=60,
    )
    assert f"runs: {tmp_path / root / 'reports/runs'}" in done.stdout, done.stdout + done.stderr
