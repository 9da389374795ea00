"""Which mistakes of ``features/known_bad`` a night of the profile "everything" finds, and which it can't.

    .venv/bin/pytest --driver=virtual features/known_bad --fenceline-runs-dir RUNS
    .venv/bin/python -m benchmarks.chaos_known_bad RUNS [-j 2] [--most 3] [--only WORD] [-o DIR]

Each run there tells of a cluster, of the faults that show its mistake, and of the promises that break. A night on that
cluster is drawn whole: 1000 schedules, which two cores play in eight hours. Each episode in virtual time is by itself,
and the same again, so what one of them finds the night does, and not all need be played: only those that are most like
the scenario, ``--most`` of them, until one breaks such a promise. A mistake that needs a fault which is never drawn (a
device that lies, a stranger with the address) is out of reach. Run folders stay in DIR; named again, it goes on.
"""

from __future__ import annotations

import argparse
import json
import math
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

from fenceline.chaos.confirm import Confirmation, ConfirmPlan, to_play
from fenceline.chaos.crew import Crew
from fenceline.chaos.draw import Repertoire
from fenceline.chaos.ledger import Ledger
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.plan import Plan
from fenceline.chaos.profile import load_profile
from fenceline.chaos.retold import schedule_of_run
from fenceline.chaos.schedule import Action, Schedule, ScheduleError, dump_schedule, topology_of
from fenceline.chaos.survive import Taken
from fenceline.chaos.worker import worker_command
from fenceline.commands.chaos import reap_dead
from fenceline.commands.cluster import say
from fenceline.core.project import project_here
from fenceline.faults import FAULTS
from fenceline.faults.samples import drawn
from fenceline.judge.verdict import load_run
from fenceline.model.cost import Cost

_DRIVER, _PROFILE = "virtual", "everything"
_NIGHT, _LENGTH_S = 1000, 45.0
_HANGS_S, _DISK = 900.0, 10 * 2**30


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
        """The episode that broke what the mistake breaks."""
        return next((number for number, one in self.outcomes.items() if self.promises & set(one.broken)), None)

    @property
    def never_drawn(self) -> list[str]:
        """The faults that it needs, and no night has."""
        return [action.fault for action in self.shown.actions if not drawn(FAULTS[action.fault])]

    @cached_property
    def _repertoire(self) -> Repertoire:
        return Repertoire(topology_of(self.shown, project_here().topologies), load_profile(_PROFILE),
                          self.shown.service, _PROFILE, self.shown.changes)

    @cached_property
    def night(self) -> list[tuple[int, Schedule]]:
        """Its episodes with their numbers, those first that are most like the scenario."""
        plan = Plan(topologies=(self.shown.topology,))
        every = [self._repertoire.draw(plan.what(number)[2], _LENGTH_S, _DRIVER) for number in range(_NIGHT)]
        return sorted(enumerate(every), key=lambda one: -self._likeness(one[1]))

    def _likeness(self, schedule: Schedule) -> float:
        """The more of the scenario's faults it has, in their order and for as long, and the less else, the higher."""
        left = [(one, self._repertoire.taken(one, _LENGTH_S)) for one in schedule.actions if one.at is not None]
        likeness, since = -0.3 * len(schedule.actions), 0.0
        for wanted in self.shown.actions:
            likely, action, taken = max(((self._alike(wanted, *one), *one) for one in left if one[1].begin >= since),
                                        key=lambda one: one[0], default=(0.0, None, None))
            if likely:
                likeness, since = likeness + likely + 0.3, taken.begin
                left.remove((action, taken))
        # what takes something away besides may hide it, or break the same promise by itself
        return likeness - sum(taken.costs[0] != Cost() for _, taken in left)

    def _alike(self, wanted: Action, action: Action, taken: Taken) -> float:
        needed = self._repertoire.taken(wanted, _LENGTH_S)
        is_named, costs = action.fault == wanted.fault, needed.costs[0]
        if not is_named and (costs == Cost() or taken.costs[0] != costs):
            return 0.0
        lasts = math.inf if action.lasts is None else action.lasts
        long_enough = 0.0 if costs == Cost() else min(1.0, lasts / max(1.0, wanted.lasts or 60.0))
        return 3 * is_named + 6 * (taken.costs[0] == costs) + 3 * long_enough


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


def play(cases: list[Mistake], nth: int, folder: Path, jobs: int) -> None:
    """Plays of each of ``cases`` the episode that is the ``nth`` (from 0) most like it, unless that was done."""
    wanted = {}
    for case in cases:
        say(f"drawing a night: {case.title}")
        wanted.setdefault(dump_schedule(case.night[nth][1]), []).append(case)
    plan = ConfirmPlan(_DRIVER, _LENGTH_S, _DISK, _HANGS_S)
    ledger = Ledger(folder / str(nth), plan)
    schedules = to_play((alike[0].night[nth][1] for alike in wanted.values()), _DRIVER, 1,
                        [entry.schedule for entry in ledger.entries()])
    try:
        Confirmation(folder / str(nth), replace(plan, episodes=len(schedules)), ledger,
                     Crew(worker_command(_DRIVER, folder / "history.sqlite"), jobs), lambda *_: None, None, reap_dead,
                     say, origin="benchmarks.chaos_known_bad", schedules=schedules).run()
    finally:
        for entry in ledger.entries():
            for case in wanted.get(entry.schedule, []) if entry.outcome is not None else []:
                case.outcomes[case.night[nth][0]] = entry.outcome
        ledger.close()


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
        for nth in range(options.most):
            if left := [case for case in cases if case.found is None and not case.never_drawn]:
                play(left, nth, options.output.absolute(), options.jobs)
    except KeyboardInterrupt:
        say("interrupted: what was found so far")
    print("| mistake | topology | | |\n|---|---|---|---|")
    for case in cases:
        print(f"| {case.title} | {case.shown.topology} | {' | '.join(_told(case))} |")
    print("\n" + ", ".join(f"{count} {word}" for word, count in Counter(_told(case)[0] for case in cases).items()))
    return 0


if __name__ == "__main__":
    sys.exit(main())
