"""Every seeded defect is caught on real machines, and no control raises a false alarm.

This takes about 25 minutes on two cores, so it runs only with FENCELINE_MATRIX=1.
"""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.judge.registry import INVARIANTS
from fenceline.report.matrix import matrix, matrix_text

CHECKOUT = Path(__file__).resolve().parents[1]
MIN_CONTROL_RUNS = 10


@pytest.mark.parametrize("feature", sorted((CHECKOUT / "features").rglob("*.feature")), ids=lambda path: path.stem)
def test_every_invariant_that_a_feature_names_exists(feature):
    named = set(re.findall(r'the invariant "([^"]+)"', feature.read_text()))
    assert named <= set(INVARIANTS)


@pytest.mark.slow
@pytest.mark.skipif(
    os.geteuid() != 0 or os.environ.get("FENCELINE_MATRIX") != "1",
    reason="needs root and FENCELINE_MATRIX=1; takes 25 minutes",
)
def test_every_seeded_defect_is_caught_and_no_control_fails(tmp_path):
    runs = tmp_path / "runs"
    done = subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "features",
            "-m",
            "(known_bad or control) and not libvirt",
            "-q",
            "--runs-dir",
            str(runs),
            "--history",
            str(tmp_path / "history.sqlite"),
        ],
        cwd=CHECKOUT,
        capture_output=True,
        text=True,
        timeout=3600,
        check=False,
    )
    rows = matrix(sorted(runs.iterdir()))
    text = matrix_text(rows)
    print(text)
    assert done.returncode == 0, f"{done.stdout[-4000:]}\n{text}"
    assert all(row.is_correct for row in rows), text
    assert sum(row.runs for row in rows if not row.has_defect) >= MIN_CONTROL_RUNS, text
