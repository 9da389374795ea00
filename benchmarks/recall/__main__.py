"""Measure how many defects that upstream has fixed are found by chaos that knows nothing of them.

    .venv/bin/python -m benchmarks.recall [PLAN ...] [--search] [--reject EPISODE ...] [-o DIR]

``defects.yaml`` lists the defects. Each names a plan in this folder, whose topology has the defect's feature. A plan
runs on one core until its ``time`` is used up as CPU time, so that a busy host changes nothing, or until all its
defects are found. With ``--search``, the systematic search takes the place of random chaos.
Pass the same DIR to resume.

``DIR/PLAN/result.json`` lists the *candidates*: the episodes whose logs have a defect's lines. A defect is found
only if such an episode failed because of it, so replay it on the fixed package. If it fails there too, resume with
``--reject``.

It needs root, for a control group that counts the CPU time of the guests.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import re
import subprocess
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import yaml

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import CampaignStore
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan, load_plan
from fenceline.chaos.schedule import Schedule
from fenceline.chaos.search.campaign import SearchCampaign, searches_of
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.chaos.workers.process import worker_command
from fenceline.cli.commands.chaos import reap_dead
from fenceline.cli.commands.cluster import interrupt_on_termination, log_progress
from fenceline.cli.commands.nightly import generators
from fenceline.core.project import current_project
from fenceline.diagnosis.merged_log import merged_log
from fenceline.diagnosis.run_record import load_run_record

_HERE = Path(__file__).parent


@dataclass
class UntilFound(Campaign):
    """A campaign that ends when each of ``defects`` has done its harm in an episode that is not ``rejected``."""

    defects: dict[str, dict[str, Any]] = field(default_factory=dict)
    rejected: Collection[int] = ()
    _found: dict[int, list[str]] = field(default_factory=dict)

    def _has_more(self, number: int) -> bool:
        for episode in self.store.episodes():
            if (outcome := episode.outcome) and episode.number not in {*self._found, *self.rejected}:
                possible = {name: each for name, each in self.defects.items() if has_harm_of(outcome, each)}
                self._found[episode.number] = defects_in(Path(outcome.folder), possible) if possible else []
        return bool(set(self.defects).difference(*self._found.values())) and super()._has_more(number)

    def _needs_full_folder(self, number: int) -> bool:
        return True  # an episode may meet a defect and pass


def has_harm_of(outcome: Outcome, defect: dict[str, Any]) -> bool:
    return outcome.failed and bool(set(outcome.violated).intersection(defect.get("harm", outcome.violated)))


@dataclass
class SearchUntilFound(UntilFound, SearchCampaign):
    plan: Plan


@dataclass
class RandomCampaign(UntilFound):
    """Runs on one topology, without the basic scenarios."""

    plan: Plan

    def _schedule(self, number: int) -> Schedule:
        assert self.generator_for is not None
        plan, topology = self.plan, self.plan.topologies[0]
        profile, seed = plan.episode_settings(topology, number)
        _, boot_seed = plan.episode_settings(topology, number - number % plan.block)
        return self.generator_for(topology, profile).episode(seed, boot_seed, plan.length, plan.driver)


@contextlib.contextmanager
def cpu_clock() -> Iterator[Callable[[], float]]:
    """Yield a function that returns the CPU seconds of this process and all that it starts."""
    root = next(Path(line.split()[1]) for line in Path("/proc/mounts").read_text().splitlines() if " cgroup2 " in line)
    parent = root / Path("/proc/self/cgroup").read_text().rpartition("0::/")[2].strip()
    group = parent / f"recall-{os.getpid()}"
    group.mkdir()
    try:
        (group / "cgroup.procs").write_text(str(os.getpid()))
        yield lambda: int((group / "cpu.stat").read_text().split()[1]) / 1e6
    finally:
        (parent / "cgroup.procs").write_text(str(os.getpid()))
        with contextlib.suppress(OSError):  # a killed guest may not have been reaped yet
            group.rmdir()


def defects_in(folder: Path, defects: dict[str, dict[str, Any]]) -> list[str]:
    """Return those ``defects`` whose lines are in the log of one node of the run in ``folder``."""
    lines = merged_log(load_run_record(folder))

    def is_logged(defect: dict[str, Any]) -> bool:
        texts: dict[str, str] = defaultdict(str)
        for line in (line for line in lines if re.search(defect["source"], line.source)):
            texts[line.node] += f"{line.text}\n"
        return any(all(re.search(pattern, text) for pattern in defect["log"]) for text in texts.values())

    return [name for name, defect in defects.items() if is_logged(defect)]


def result_of(store: CampaignStore, defects: dict[str, dict[str, Any]]) -> dict[str, Any]:
    """Return the campaign's figures, and for each defect the episodes that have its lines."""
    verdicts, candidates = Counter[str](), {name: [] for name in defects}
    times_s, end_s = store.worker_times_s(), 0.0
    for episode in store.episodes():
        end_s += times_s.get(episode.number, 0.0)
        if outcome := episode.outcome:
            verdicts[outcome.verdict] += 1
            for name in defects_in(Path(outcome.folder), defects) if not outcome.is_broken else []:
                harm = ", ".join(outcome.violated) or outcome.verdict
                candidates[name].append(f"episode {episode.number}, after {end_s / 60:.1f} min: {harm}")
    return {"cpu_minutes": round(store.elapsed_s / 60, 1), "verdicts": verdicts, "candidates": candidates}


def run(
    name: str, folder: Path, defects: dict[str, dict[str, Any]], is_search: bool, rejected: Collection[int]
) -> None:
    """Run or resume the plan ``name``, and record its results, also after Ctrl-C."""
    plan = load_plan(_HERE / f"{name}.yaml")
    commit = subprocess.check_output(
        ["git", "log", "-1", "--format=%h", "harness/fenceline/chaos/generation"], text=True
    )
    folder.mkdir(parents=True, exist_ok=True)
    with contextlib.closing(CampaignStore(folder, plan)) as store, cpu_clock() as clock:
        workers = WorkerPool(worker_command(plan.driver, folder / "history.sqlite"), 1)
        generator_for = generators(plan, current_project())
        arguments = folder, plan, store, workers, generator_for, reap_dead, log_progress, clock
        try:
            if is_search:
                history = folder / "history.sqlite"
                searches = searches_of(plan, generator_for, history)
                SearchUntilFound(
                    *arguments, defects=defects, rejected=rejected, searches=searches, history=history
                ).run()
            else:
                RandomCampaign(*arguments, defects=defects, rejected=rejected).run()
        finally:
            result = {"generator": commit.strip()} | result_of(store, defects)
            (folder / "result.json").write_text(json.dumps(result, indent=1, sort_keys=True) + "\n")
            print(name, json.dumps(result))


def main() -> None:
    defects = yaml.safe_load((_HERE / "defects.yaml").read_text())
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("plans", nargs="*", metavar="PLAN", help="the name of a plan (default: all)")
    parser.add_argument("-o", "--output", type=Path, default=Path("reports/recall"), metavar="DIR")
    parser.add_argument("--search", action="store_true", help="search systematically, and not at random")
    parser.add_argument("--reject", nargs="+", type=int, default=[], metavar="EPISODE", help="go on after these")
    args = parser.parse_args()
    interrupt_on_termination()
    for name in args.plans or dict.fromkeys(defect["plan"] for defect in defects.values()):
        own = {key: each for key, each in defects.items() if each["plan"] == name}
        folder = args.output.absolute() / (f"{name}-search" if args.search else name)
        run(name, folder, own, args.search, args.reject)


if __name__ == "__main__":
    main()
