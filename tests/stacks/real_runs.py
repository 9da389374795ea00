"""Runs a feature on a real cluster in virtual time, as a user would."""

import subprocess
import sys
from pathlib import Path

import pytest

from fenceline.machines.virtual.kernel_build import find_kernel

needs_virtual_kernel = pytest.mark.skipif(find_kernel() is None, reason="run `fenceline kernel build`")


def run_feature(project: Path, text: str) -> subprocess.CompletedProcess:
    (project / "features").mkdir(exist_ok=True)
    (project / "features" / "case.feature").write_text(text)
    command = [sys.executable, "-m", "pytest", "--driver=virtual", "--fenceline-seed=5", "features/case.feature"]
    return subprocess.run(command, cwd=project, capture_output=True, text=True, check=False)
