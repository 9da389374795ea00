"""What test_campaign.py shares with other tests."""

from __future__ import annotations

import functools
import json
import sys
from datetime import date
from pathlib import Path

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.findings.baseline import Baseline
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import load_profile
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.model.load import load_topology

PLAN = Plan(topologies=("web-iscsi",), profiles={"power": 1}, time=3600, length=20, seed=4, episodes=6, clusters=2)
NO_BASELINE = Baseline(Path("baseline.yaml"), date(2030, 1, 1))


@functools.cache
def generator_for(topology: str, profile: str) -> ScheduleGenerator:
    return ScheduleGenerator(load_topology(topology), load_profile(profile), title=profile)


class ScriptedCampaign:
    """A campaign in ``folder`` whose workers follow a script."""

    def __init__(self, folder, script: dict | None = None, plan: Plan = PLAN, **options) -> None:
        self.folder = folder
        self.script = folder / "script.json"
        folder.mkdir(exist_ok=True)
        self.script.write_text(json.dumps(script or {}))
        self.lines: list[str] = []
        self.reaped = 0
        self.store = CampaignStore(folder, plan)
        workers = WorkerPool((sys.executable, "-m", "tests.chaos.fakeworker", str(self.script)), plan.clusters)
        self.campaign = Campaign(
            folder, plan, self.store, workers, generator_for, log_progress=self.lines.append, reap=self._reap, **options
        )

    def _reap(self) -> None:
        self.reaped += 1

    def run(self) -> list[Outcome]:
        return self.campaign.run()

    @property
    def episodes_run(self) -> list[int]:
        return sorted(int(line.split()[0]) for line in self.script.with_suffix(".episodes").read_text().splitlines())
