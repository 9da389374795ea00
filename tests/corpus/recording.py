"""Runs the corpus's scenarios and chaos episodes in virtual time."""

from __future__ import annotations

import subprocess
import sys
import tempfile
from itertools import count, islice
from pathlib import Path

from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.local_runner import episode_runner
from fenceline.chaos.profile import load_profile
from fenceline.core.project import current_project
from fenceline.model.load import load_topology
from fenceline.observe.client import ClientObserver
from tests.corpus import ROOT, runs

#: pytest's arguments for each group of scenarios. features/known_bad has the controls too.
SCENARIOS = {
    "tour": ("features", "-m", "tour"),
    "known-bad": ("features/known_bad",),
    "exemptions": ("features/faults/exemptions.feature",),
}
TOPOLOGIES = sorted(path.stem for path in (ROOT / "topologies").glob("*.yaml"))
_USUAL_EPISODES = 16
#: An episode takes from a few seconds with keepalived to many minutes on the largest clusters.
_EPISODES = {
    **dict.fromkeys(("haproxy-keepalived", "lvs-keepalived"), 40),
    **dict.fromkeys(("apache-iscsi", "gfs2-drbd", "gfs2-iscsi"), 13),
    **dict.fromkeys(("ha-nfs", "web-remote", "web-upgrade"), 7),
    **dict.fromkeys(("mysql-drbd", "mysql-drbd-heartbeat", "mysql-iscsi", "pgsql-iscsi", "podman-iscsi"), 3),
    **dict.fromkeys(("kvm-machines", "kvm-ocfs2", "web-16", "web-remote-30"), 1),
}
_EPISODE_LENGTH_S = 15
#: Probes are most of an episode's cost and of its log, so the corpus's episodes have a fifth of the usual number.
_PROBE_INTERVAL_S = 0.04


def run_scenarios(group: str, folder: Path) -> None:
    """Run the scenarios of ``group``, and leave their run folders in ``folder``."""
    subprocess.run(
        [
            sys.executable,
            "-m",
            "pytest",
            "-q",
            *SCENARIOS[group],
            "--fenceline-driver=virtual",
            "--fenceline-seed=1",
            f"--fenceline-runs-dir={folder}",
            f"--fenceline-history={folder}.sqlite",
        ],
        cwd=ROOT,
        stdin=subprocess.DEVNULL,
        check=False,
    )


def record_episodes(topology: str) -> None:
    """Replace the corpus's chaos episodes on ``topology`` with new ones.

    The cluster is reused from one episode to the next, which takes a fraction of the time.
    """
    ClientObserver.interval = _PROBE_INTERVAL_S  # each topology is recorded in a process of its own
    generator = ScheduleGenerator(load_topology(topology), load_profile("everything"), None, "everything")
    first_seed = 1000 * (TOPOLOGIES.index(topology) + 1)
    schedules = (generator.generate(seed, _EPISODE_LENGTH_S, "virtual") for seed in count(first_seed))
    wanted = islice((schedule for schedule in schedules if schedule.actions), _EPISODES.get(topology, _USUAL_EPISODES))
    with tempfile.TemporaryDirectory() as scratch:
        folder = Path(scratch)
        with episode_runner(folder, current_project(), "virtual", None, None, lambda _: None, is_soak=True) as runner:
            for schedule in wanted:
                print(f"{topology}, seed {schedule.seed}: {runner.run(schedule, 'corpus').verdict}", flush=True)
        runs.replace("chaos", folder, f"{topology}-seed-*")


def record_scenarios(group: str) -> None:
    """Replace the corpus's runs of ``group``, a key of ``SCENARIOS``, with new ones."""
    with tempfile.TemporaryDirectory() as scratch:
        run_scenarios(group, Path(scratch, "runs"))
        runs.replace(group, Path(scratch, "runs"))
