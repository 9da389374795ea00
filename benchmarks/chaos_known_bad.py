"""Report which seeded defects of ``features/known_bad`` a campaign with the profile "everything" finds.

    .venv/bin/pytest --driver=virtual features/known_bad --fenceline-runs-dir RUNS
    .venv/bin/python -m benchmarks.chaos_known_bad RUNS [-j 2] [--max-runs 3] [--only WORD] [-o DIR]

Each run in RUNS gives a cluster, the faults that expose its defect, and the invariants that are violated. The benchmark
generates a campaign of 1000 schedules for that cluster, which would take eight hours on two cores. Episodes in virtual
time are independent and deterministic, so it runs only those most similar to the scenario: up to ``--max-runs`` more,
until one violates an expected invariant. A defect is out of reach if it needs a fault that chaos never generates, such
as a false fencing confirmation. Run folders stay in DIR. Pass the same DIR to resume.
"""

from __future__ import annotations

import argparse
import json
import math
import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from functools import cached_property
from itertools import pairwise, product
from pathlib import Path

from fenceline.chaos.campaign_store import STORE_FILE, CampaignStore
from fenceline.chaos.experiment import Experiment, ExperimentPlan
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import family, load_profile
from fenceline.chaos.run_to_schedule import schedule_of_run
from fenceline.chaos.schedule import Action, Schedule, ScheduleError, dump_schedule, parse_schedule, topology_of
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.chaos.workers.process import worker_command
from fenceline.cli.commands.chaos import reap_dead
from fenceline.cli.commands.cluster import log_progress
from fenceline.core.project import current_project
from fenceline.faults import FAULTS
from fenceline.judge.verdict import load_run
from fenceline.model.documents import parse_yaml
from fenceline.model.event import Declaration
from fenceline.model.impact import Impact

_DRIVER, _PROFILE = "virtual", "everything"
_CAMPAIGN_EPISODES, _LENGTH_S = 1000, 45.0
_PLAN = ExperimentPlan(_DRIVER, _LENGTH_S)
#: The seeds of a campaign's episodes, in order.
_SEEDS = [Plan(topologies=("any",)).episode_settings("any", index)[1] for index in range(_CAMPAIGN_EPISODES)]


@dataclass
class SeededDefect:
    """A known-bad scenario, and the results of the search for its defect.

    Attributes:
        title: The scenario's title.
        scenario_schedule: The scenario's faults as a schedule.
        invariants: The invariants that the scenario violates.
        outcomes: The outcomes of the episodes that have run, by episode number.
    """

    title: str
    scenario_schedule: Schedule
    invariants: frozenset[str]
    outcomes: dict[int, Outcome] = field(default_factory=dict)

    @property
    def detecting_episode(self) -> int | None:
        """The number of the first episode that violated one of the invariants, or None.

        An unmodified topology has several weaknesses, so there the episode must also contain the scenario's faults.
        """
        return next(
            (
                number
                for number, outcome in sorted(self.outcomes.items())
                if self.invariants & set(outcome.violated)
                and (self.scenario_schedule.changes or all(self._matches(self._episode(number))))
            ),
            None,
        )

    @property
    def never_generated(self) -> list[str]:
        """The faults that the scenario needs and that chaos never generates."""
        return [
            action.fault for action in self.scenario_schedule.actions if hasattr(FAULTS[action.fault], "not_in_chaos")
        ]

    def record(self, schedule: Schedule, outcome: Outcome) -> None:
        """Record ``outcome`` if ``schedule`` belongs to this defect's campaign."""
        scenario = self.scenario_schedule
        if (schedule.topology, schedule.changes) != (scenario.topology, scenario.changes):
            return
        number = _SEEDS.index(schedule.seed)
        if schedule == self._episode(number):
            self.outcomes[number] = outcome

    def next_episode(self) -> Schedule:
        """Return the episode most similar to the scenario among those that have not run."""
        return self._episode(next(number for number in self._by_similarity if number not in self.outcomes))

    @cached_property
    def _generator(self) -> ScheduleGenerator:
        return ScheduleGenerator(
            topology_of(self.scenario_schedule, current_project().topologies),
            load_profile(_PROFILE),
            self.scenario_schedule.service,
            _PROFILE,
            self.scenario_schedule.changes,
        )

    def _episode(self, number: int) -> Schedule:
        return self._generator.generate(_SEEDS[number], _LENGTH_S, _DRIVER)

    @cached_property
    def _by_similarity(self) -> list[int]:
        log_progress(f"generating a campaign: {self.title}")
        return sorted(range(_CAMPAIGN_EPISODES), key=lambda number: -self._schedule_similarity(self._episode(number)))

    def _matches(self, schedule: Schedule) -> list[dict[int, float]]:
        """Return, for each fault of the scenario, the similar actions of ``schedule`` as {index: similarity}."""
        return [
            {
                index: similarity
                for index, action in enumerate(schedule.actions)
                if action.at is not None and (similarity := self._action_similarity(wanted, action))
            }
            for wanted in self.scenario_schedule.actions
        ]

    def _schedule_similarity(self, schedule: Schedule) -> float:
        """Score ``schedule``: higher for more of the scenario's faults, for overlap, and for fewer other faults."""
        footprints = [self._generator.footprint(action, _LENGTH_S) for action in schedule.actions]

        def score(chosen: Sequence[tuple[int, float]]) -> float:
            indexes = [index for index, similarity in chosen if similarity]
            if indexes != sorted(set(indexes)):
                return -math.inf
            overlaps = sum(
                footprints[earlier].end_s > footprints[later].begin_s for earlier, later in pairwise(indexes)
            )
            # Another fault with an impact may hide the defect, especially if it comes earlier.
            penalty = sum(
                3 if action.at is not None and index < max(indexes, default=0) else 1
                for index, action in enumerate(schedule.actions)
                if index not in indexes and footprints[index].impacts[0] != Impact()
            )
            return sum(similarity for _, similarity in chosen) + 8 * overlaps - penalty

        choices = [[(-1, 0.0), *matches.items()] for matches in self._matches(schedule)]  # -1: no matching action
        return max(map(score, product(*choices)))

    def _action_similarity(self, wanted: Action, action: Action) -> float:
        """Score two actions. A different fault with a different impact scores 0, or 1 if both are administrative."""
        needed, impact = (self._generator.footprint(candidate, _LENGTH_S).impacts[0] for candidate in (wanted, action))
        is_same_fault = action.fault == wanted.fault
        if needed == Impact():
            return 4.0 * is_same_fault
        if needed != impact and not is_same_fault:
            return float(family(action.fault) == family(wanted.fault) == "administration")
        duration_s = math.inf if action.lasts is None else action.lasts
        values = [value for value in wanted.parameters.values() if isinstance(value, str)]
        shared = sum(value in action.parameters.values() for value in values) / max(1, len(values))
        duration_ratio = min(1.0, duration_s / max(1.0, wanted.lasts or 60.0))
        # The weights are heuristic. An equal impact matters most.
        return is_same_fault * (4 + 3 * shared) + 6 * (needed == impact) + 3 * duration_ratio


def seeded_defects(runs: Path) -> Iterator[SeededDefect]:
    """Yield a defect for each run under ``runs`` that expected a violation."""
    for path in sorted(runs.rglob("run.json")):
        facts, (events, _) = json.loads(path.read_text()), load_run(path.parent)
        invariants = frozenset(
            event.invariant for event in events if isinstance(event, Declaration) and event.invariant
        )
        if not invariants:
            continue
        try:
            schedule = schedule_of_run(path.parent)
        except ScheduleError:  # the defect shows without any fault
            schedule = Schedule(**facts["given"])
        yield SeededDefect(facts["scenario"], schedule, invariants)


def run_next_episodes(defects: list[SeededDefect], folder: Path, jobs: int) -> None:
    """Run one more episode for each of ``cases``, as a new campaign under ``folder``."""
    schedules = list(
        {dump_schedule(schedule): schedule for schedule in (defect.next_episode() for defect in defects)}.values()
    )
    plan = replace(_PLAN, episodes=len(schedules))
    campaign_folder = folder / str(len(list(folder.glob(f"*/{STORE_FILE}"))))
    with closing(CampaignStore(campaign_folder, plan)) as store:
        Experiment(
            campaign_folder,
            plan,
            store,
            WorkerPool(worker_command(_DRIVER, folder / "history.sqlite"), jobs),
            lambda *_: None,
            reap_dead,
            log_progress,
            origin="benchmarks.chaos_known_bad",
            study=lambda trials: trials.outcomes(schedules),
        ).run()


def load_outcomes(defects: list[SeededDefect], folder: Path) -> None:
    """Record in ``cases`` the outcomes of all episodes under ``folder``."""
    for path in folder.glob(f"*/{STORE_FILE}"):
        with closing(CampaignStore(path.parent, _PLAN)) as store:
            results = [
                (parse_schedule(parse_yaml(entry.schedule), str(path)), entry.outcome)
                for entry in store.episodes()
                if entry.outcome is not None
            ]
        for defect, (schedule, outcome) in product(defects, results):
            defect.record(schedule, outcome)


def _result(defect: SeededDefect) -> tuple[str, str]:
    """Return the result for ``case`` and its details."""
    if defect.never_generated:
        return "out of reach", f"never generated: {', '.join(defect.never_generated)}"
    if defect.detecting_episode is not None:
        violated = defect.invariants & set(defect.outcomes[defect.detecting_episode].broken)
        return "found", f"episode {defect.detecting_episode}: {', '.join(sorted(violated))}"
    others = sorted({name for outcome in defect.outcomes.values() for name in outcome.violated})
    return "not found", f"{len(defect.outcomes)} run" + (f"; they violated: {', '.join(others)}" if others else "")


def main() -> int:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("runs", type=Path, metavar="RUNS")
    parser.add_argument("-j", "--jobs", type=int, default=2)
    parser.add_argument("--max-runs", type=int, default=3)
    parser.add_argument("--only", default="", metavar="WORD")
    parser.add_argument("-o", "--output", type=Path, default=Path("reports/chaos/known-bad"), metavar="DIR")
    options = parser.parse_args()
    defects = [defect for defect in seeded_defects(options.runs) if options.only in defect.title]
    if not defects:
        parser.error(f"{options.runs} contains no run of a known-bad scenario")
    try:
        for _ in range(options.max_runs):
            load_outcomes(defects, options.output)
            if remaining := [
                defect for defect in defects if defect.detecting_episode is None and not defect.never_generated
            ]:
                run_next_episodes(remaining, options.output.absolute(), options.jobs)
    except KeyboardInterrupt:
        log_progress("interrupted; these are the results so far")
    load_outcomes(defects, options.output)
    print("| defect | topology | result | details |\n|---|---|---|---|")
    for defect in defects:
        print(f"| {defect.title} | {defect.scenario_schedule.topology} | {' | '.join(_result(defect))} |")
    print(
        "\n"
        + ", ".join(f"{count} {value}" for value, count in Counter(_result(defect)[0] for defect in defects).items())
    )
    return 0


if __name__ == "__main__":
    sys.exit(main())
