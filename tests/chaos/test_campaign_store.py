"""Only one process at a time runs a campaign."""

from __future__ import annotations

import contextlib
import subprocess
import sys

from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.plan import load_plan


def test_a_running_campaign_is_refused_and_left_unchanged(tmp_path):
    (tmp_path / "plan.yaml").write_text("{topologies: [web-iscsi], profiles: {power: 1}, episodes: 1}")
    command = [sys.executable, "-m", "fenceline.cli", "chaos", "nightly", "plan.yaml", "-o", "out"]
    with contextlib.closing(CampaignStore(tmp_path / "out", load_plan(tmp_path / "plan.yaml"))):
        before = {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")}
        done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=600)
    assert done.returncode == 2 and "still running in another process" in done.stderr
    assert {path: path.stat().st_mtime_ns for path in tmp_path.rglob("*")} == before
