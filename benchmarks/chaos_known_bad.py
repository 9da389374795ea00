"""Which mistakes of ``features/known_bad`` a night of the profile "everything" finds, and which it can't.

    .venv/bin/pytest --driver=virtual features/known_bad --fenceline-runs-dir RUNS
    .venv/bin/python -m benchmarks.chaos_known_bad RUNS [-j 2] [--most 3] [--only WORD] [-o DIR]

Each run there tells of a cluster, of the faults that show its mistake, and of the promises that break. A night on that
cluster is drawn whole: 1000 schedules, which two cores play in eight hours. Each episode in virtual time is by itself,
and the same again, so what one of them finds the night does, and not all need be played: only those that are most like
the scenario, ``--most`` more of them, until one breaks such a promise. A mistake that needs a fault which is never
drawn (a device that lies, a stranger with the address) is out of reach. Run folders stay in DIR; named again, it goes
on.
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

from fenceline.chaos.confirmation import Confirmation, ConfirmPlan
from fenceline.chaos.workers.pool import WorkerPool
from fenceline.chaos.generation.generator import ScheduleGenerator
from fenceline.chaos.campaign_store import NAME, CampaignStore
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import family, load_profile
from fenceline.chaos.run_to_schedule import schedule_of_run
from fenceline.chaos.schedule import Action, Schedule, ScheduleError, dump_schedule, parse_schedule, topology_of
from fenceline.chaos.workers.process import worker_command
from fenceline.cli.commands.chaos import reap_dead
from fenceline.cli.commands.cluster import log_progress
from fenceline.core.project import current_project
from fenceline.faults import FAULTS
from fenceline.faults.samples import chaos_samples
from fenceline.judge.verdict import load_run
from fenceline.model.impact import Impact
from fenceline.model.documents import parse_yaml

_DRIVER, _PROFILE = "virtual", "everything"
_NIGHT, _LENGTH_S = 1000, 45.0
_PLAN = ConfirmPlan(_DRIVER, _LENGTH_S, disk=10 * 2**30, hang=900.0)
#: The seeds of a night's episodes, in their order.
_SEEDS = [seed for _, _, seed in map(Plan(topologies=("any",)).episode_settings, range(_NIGHT))]


@dataclass
class Mistake:
    """A scenario (``title``) that breaks ``promises``, as a schedule (``shown``); the ``outcomes`` of the episodes of
    its night that were played, by their numbers."""

    title: str
    shown: Schedule
    promises: frozenset[str]
    outcomes: dict[int, Outcome] = field(default_factory=dict)

    @property
    def found(self) -> int | None:
        """The episode that broke what the mistake breaks. A cluster as it is shipped has several such weaknesses: there
        it must have had the scenario's faults."""
        return next((number for number, one in sorted(self.outcomes.items()) if self.promises & set(one.broken) and (
            self.shown.changes or all(self._matches(self._episode(number))))), None)

    @property
    def never_drawn(self) -> list[str]:
        """The faults that it needs, and no night has."""
        return [action.fault for action in self.shown.actions if not chaos_samples(FAULTS[action.fault])]

    def take(self, schedule: Schedule, outcome: Outcome) -> None:
        """Notes the ``outcome`` of ``schedule``, if that is of its night."""
        if (schedule.topology, schedule.changes) == (self.shown.topology, self.shown.changes) and (
                schedule == self._episode(number := _SEEDS.index(schedule.seed))):
            self.outcomes[number] = outcome

    def next_episode(self) -> Schedule:
        """Of those that were not played, the one that is most like the scenario."""
        return self._episode(next(number for number in self._by_likeness if number not in self.outcomes))

    @cached_property
    def _repertoire(self) -> ScheduleGenerator:
        return ScheduleGenerator(topology_of(self.shown, current_project().topologies), load_profile(_PROFILE),
                          self.shown.service, _PROFILE, self.shown.changes)

    def _episode(self, number: int) -> Schedule:
        return self._repertoire.generate(_SEEDS[number], _LENGTH_S, _DRIVER)

    @cached_property
    def _by_likeness(self) -> list[int]:
        log_progress(f"drawing a night: {self.title}")
        return sorted(range(_NIGHT), key=lambda number: -self._likeness(self._episode(number)))

    def _matches(self, schedule: Schedule) -> list[dict[int, float]]:
        """For each fault of the scenario: which actions of ``schedule`` are like it, and how much."""
        return [{place: alike for place, action in enumerate(schedule.actions)
                 if action.at is not None and (alike := self._alike(wanted, action))} for wanted in self.shown.actions]

    def _likeness(self, schedule: Schedule) -> float:
        """The more of the scenario's faults it has, one while the other is in force, and the less else, the higher."""
        taken = [self._repertoire.footprint(action, _LENGTH_S) for action in schedule.actions]

        def worth(chosen: Sequence[tuple[int, float]]) -> float:
            places = [place for place, alike in chosen if alike]
            if places != sorted(set(places)):
                return -math.inf
            together = sum(taken[one].end_s > taken[other].begin_s for one, other in pairwise(places))
            # what takes something away besides may hide it, the more so if it comes before
            besides = sum(3 if one.at is not None and place < max(places, default=0) else 1
                          for place, one in enumerate(schedule.actions)
                          if place not in places and taken[place].impacts[0] != Impact())
            return sum(alike for _, alike in chosen) + 8 * together - besides
        return max(map(worth, product(*([(-1, 0.0), *one.items()] for one in self._matches(schedule)))))

    def _alike(self, wanted: Action, action: Action) -> float:
        """0 for another fault that takes something else away; of the administrator's, which all stop a service, 1."""
        needed, costs = (self._repertoire.footprint(one, _LENGTH_S).impacts[0] for one in (wanted, action))
        is_named = action.fault == wanted.fault
        if needed == Impact():
            return 4.0 * is_named
        if needed != costs and not is_named:
            return float(family(action.fault) == family(wanted.fault) == "administration")
        lasts = math.inf if action.lasts is None else action.lasts
        words = [value for value in wanted.parameters.values() if isinstance(value, str)]
        said = sum(word in action.parameters.values() for word in words) / max(1, len(words))
        return is_named * (4 + 3 * said) + 6 * (needed == costs) + 3 * min(1.0, lasts / max(1.0, wanted.lasts or 60.0))


def mistakes(runs: Path) -> Iterator[Mistake]:
    """Of the runs below ``runs`` those in which a promise was expected to break."""
    for path in sorted(runs.rglob("run.json")):
        facts, (events, _) = json.loads(path.read_text()), load_run(path.parent)
        promises = frozenset(one.data["break"] for one in events if one.kind == "expect" and "break" in one.data)
        if not promises:
            continue
        try:
            shown = schedule_of_run(path.parent)
        except ScheduleError:  # it shows without any fault
            shown = Schedule(**facts["given"])
        yield Mistake(facts["scenario"], shown, promises)


def play(cases: list[Mistake], folder: Path, jobs: int) -> None:
    """Plays one more episode of each of ``cases``, as a campaign of its own below ``folder``."""
    schedules = list({dump_schedule(one): one for one in (case.next_episode() for case in cases)}.values())
    plan = replace(_PLAN, episodes=len(schedules))
    own = folder / str(len(list(folder.glob(f"*/{NAME}"))))
    with closing(CampaignStore(own, plan)) as ledger:
        Confirmation(own, plan, ledger, WorkerPool(worker_command(_DRIVER, folder / "history.sqlite"), jobs), lambda *_: None,
                     None, reap_dead, log_progress, origin="benchmarks.chaos_known_bad", schedules=schedules).run()


def look_up(cases: list[Mistake], folder: Path) -> None:
    """Tells ``cases`` of all that was played below ``folder``."""
    for path in folder.glob(f"*/{NAME}"):
        with closing(CampaignStore(path.parent, _PLAN)) as ledger:
            played = [(parse_schedule(parse_yaml(entry.schedule), str(path)), entry.outcome)
                      for entry in ledger.episodes() if entry.outcome is not None]
        for case, (schedule, outcome) in product(cases, played):
            case.take(schedule, outcome)


def _told(case: Mistake) -> tuple[str, str]:
    """What came of it in a word, and in more."""
    if case.never_drawn:
        return "out of reach", f"never drawn: {', '.join(case.never_drawn)}"
    if case.found is not None:
        broken = case.promises & set(case.outcomes[case.found].broken)
        return "found", f"episode {case.found}: {', '.join(sorted(broken))}"
    others = sorted({name for one in case.outcomes.values() for name in one.broken})
    return "not found", f"{len(case.outcomes)} played" + (f"; they broke: {', '.join(others)}" if others else "")


def main() -> int:
    """Runs the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("runs", type=Path, metavar="RUNS")
    parser.add_argument("-j", "--jobs", type=int, default=2)
    parser.add_argument("--most", type=int, default=3)
    parser.add_argument("--only", default="", metavar="WORD")
    parser.add_argument("-o", "--output", type=Path, default=Path("reports/chaos/known-bad"), metavar="DIR")
    options = parser.parse_args()
    cases = [case for case in mistakes(options.runs) if options.only in case.title]
    if not cases:
        parser.error(f"no run of a known-bad scenario is below {options.runs}")
    try:
        for _ in range(options.most):
            look_up(cases, options.output)
            if left := [case for case in cases if case.found is None and not case.never_drawn]:
                play(left, options.output.absolute(), options.jobs)
    except KeyboardInterrupt:
        log_progress("interrupted: what was found so far")
    look_up(cases, options.output)
    print("| mistake | topology | | |\n|---|---|---|---|")
    for case in cases:
        print(f"| {case.title} | {case.shown.topology} | {' | '.join(_told(case))} |")
    print("\n" + ", ".join(f"{count} {word}" for word, count in Counter(_told(case)[0] for case in cases).items()))
    return 0


if __name__ == "__main__":
    sys.exit(main())
