"""Experiments: a schedule runs with and without a variation, over several seeds, and the outcomes are compared.

A *study* is a function that asks ``Trials`` for outcomes, and is interrupted at the first that is not known yet. It is
called again whenever a run has ended. So it needs no threads to keep many workers busy, and a study that was killed
continues from the saved outcomes.
"""

from __future__ import annotations

import contextlib
import hashlib
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.random_stream import RandomStream
from fenceline.chaos.schedule import Schedule, check_schedule, dump_schedule, topology_of
from fenceline.model.installation.reconfiguration import reconfiguration
from fenceline.model.saved_secrets import masked
from fenceline.model.topology import Topology
from fenceline.model.variation import varied_changes
from fenceline.model.verdict import Verdict
from fenceline.report.changes import flat_settings
from fenceline.report.stats import fisher_p_lower, run_failover_time, share_interval

#: The significance level for "the failure rate is lower".
ALPHA = 0.05


class OutOfTime(Exception):
    """A run is needed for which there is no time, or which has not ended yet."""


@dataclass(frozen=True)
class Rate:
    """Something went wrong in ``failures`` of ``runs``."""

    failures: int
    runs: int

    def __str__(self) -> str:
        low, high = share_interval(self.failures, self.runs)
        return f"{self.failures} of {self.runs} ({100 * low:.0f} to {100 * high:.0f} %)"

    def is_lower(self, other: Rate) -> bool:
        """Return whether this rate is significantly lower than ``other``, by Fisher's exact test."""
        return fisher_p_lower(self.failures, self.runs, other.failures, other.runs) < ALPHA

    def __add__(self, other: Rate) -> Rate:
        return Rate(self.failures + other.failures, self.runs + other.runs)


def rate_of(outcomes: Iterable[Outcome], counts: Callable[[Outcome], bool] = lambda outcome: outcome.failed) -> Rate:
    """Return for how many of the ``outcomes`` that passed or failed ``counts`` holds."""
    decided = [outcome for outcome in outcomes if outcome.verdict in (Verdict.PASS, Verdict.FAIL)]
    return Rate(sum(map(counts, decided)), len(decided))


def trial_seed(seed: int, number: int) -> int:
    """Return the seed of the repetition ``number`` of a run with ``seed``. Number 0 is that run itself."""
    return RandomStream(seed, "trial", number).below(2**32) if number else seed


def seeded(schedule: Schedule, number: int) -> Schedule:
    """Return the repetition ``number`` of ``schedule``.

    Its cluster forms anew. Otherwise all repetitions would share the phases of the cluster's timers, which decide many
    races, and which every variation shifts.
    """
    update = {"seed": trial_seed(schedule.seed, number), "boot_seed": None}
    return schedule.model_copy(update=update) if number else schedule


def varied(schedule: Schedule, settings: Sequence[str], project_folders: Sequence[Path]) -> Schedule:
    """Return ``schedule`` with the variation ``settings`` (see ``fenceline.model.variation``).

    Raises:
        ScheduleError, TopologyError: If the result is invalid.
    """
    changes = varied_changes(schedule.topology, project_folders, schedule.changes, settings)
    result = schedule.model_copy(update={"changes": changes, "topology_key": None})
    check_schedule(result, topology_of(result, project_folders), "the variation")
    return result


def settings_diff(before: Topology, after: Topology) -> Iterator[str]:
    """Yield the lines that tell the user how to get from ``before`` to its variation ``after``.

    A setting of the topology gets a line with "-" and one with "+". The user's own files get diffs and commands.
    """
    documents = (topology.model_dump(mode="json", exclude={"variation"}) for topology in (before, after))
    old, new = (dict(flat_settings(masked(document))) for document in documents)
    for path in (
        path for path in old | new if old.get(path) != new.get(path) and not after.installer.only_describes(path)
    ):
        yield from (f"{sign} {path}: {values[path]}" for sign, values in (("-", old), ("+", new)) if path in values)
    yield from reconfiguration(after).proposal()
    for command in after.variation.member_commands:
        if command not in before.variation.member_commands:
            yield from ("# on every member", command)


def is_no_worse(outcome: Outcome, before: Outcome) -> bool:
    """Return whether ``outcome`` has the verdict of ``before``, and no other cause or kind of harm."""

    def harms(run: Outcome) -> set[tuple[str, str, str]]:
        return {(each.cause, harm.invariant, harm.kind) for each in run.all_findings for harm in each.violations}

    return outcome.verdict is before.verdict and not outcome.is_broken and harms(outcome) <= harms(before)


class Trials:
    """The outcomes that are known, beginning with those of ``episodes``."""

    def __init__(self, episodes: Iterable[Episode] = ()) -> None:
        self._outcomes: dict[str, Outcome] = {}
        self._wanted: list[Schedule] = []
        self._wanted_last: list[Schedule] = []
        self.add(episodes)

    @property
    def count(self) -> int:
        """How many outcomes are known."""
        return len(self._outcomes)

    def add(self, episodes: Iterable[Episode]) -> None:
        """Add the outcomes of those ``episodes`` that have finished."""
        self._outcomes |= {episode.schedule: episode.outcome for episode in episodes if episode.outcome}

    def outcomes(self, schedules: Sequence[Schedule], can_wait: bool = False) -> list[Outcome]:
        """Return the outcome of each of ``schedules``. With ``can_wait``, they run after all others.

        Raises:
            OutOfTime: If some are not known. ``wanted_by`` then returns those.
        """
        texts = list(map(dump_schedule, schedules))
        if missing := [schedule for schedule, text in zip(schedules, texts, strict=True) if text not in self._outcomes]:
            (self._wanted_last if can_wait else self._wanted).extend(missing)
            raise OutOfTime
        return [self._outcomes[text] for text in texts]

    def finished(self, schedules: Iterable[Schedule]) -> list[tuple[Schedule, Outcome]]:
        """Return those ``schedules`` that have been run, with their outcomes. This asks for no run."""
        return [(each, outcome) for each in schedules if (outcome := self._outcomes.get(dump_schedule(each)))]

    def repeated(self, schedule: Schedule, seeds: int) -> list[Outcome]:
        """Return the ``outcomes`` of ``schedule`` with its own seed and further ones, ``seeds`` in all."""
        return self.outcomes([seeded(schedule, number) for number in range(seeds)])

    def wanted_by(self, study: Callable[[Trials], object]) -> list[Schedule]:
        """Return the schedules that ``study`` waits for, in the order in which it asked."""
        self._wanted, self._wanted_last = [], []
        with contextlib.suppress(OutOfTime):
            study(self)
        return self._wanted + self._wanted_last


@dataclass(frozen=True)
class ExperimentPlan:
    """The plan of an experiment on ``driver``; ``fenceline.chaos.plan.Plan`` describes the other fields."""

    driver: str
    length: float
    time: float = float("inf")
    disk: int = 10 * 2**30
    hang_timeout: float = 900.0
    episodes: int = 0

    @property
    def key(self) -> str:
        """A hash that detects a resumption with a different plan."""
        return hashlib.sha256(self.driver.encode()).hexdigest()[:12]


@dataclass
class Experiment(Campaign):
    """A campaign that runs what ``study`` asks for, and adds the outcomes to ``trials``."""

    study: Callable[[Trials], object] = lambda trials: None
    trials: Trials = field(default_factory=Trials)
    _next: list[Schedule] | None = None

    def run(self) -> list[Outcome]:
        try:
            return super().run()
        finally:
            self.trials.add(self.store.episodes())

    def _has_more(self, number: int) -> bool:
        if self._next is None:
            episodes = list(self.store.episodes())
            self.trials.add(episodes)
            wanted = {dump_schedule(schedule): schedule for schedule in self.trials.wanted_by(self.study)}
            started = {episode.schedule for episode in episodes}
            self._next = [schedule for text, schedule in wanted.items() if text not in started]
        return bool(self._next) and super()._has_more(number)

    def _schedule(self, number: int) -> Schedule:
        assert self._next  # ``_has_more`` has said so
        return self._next.pop(0)

    def _record(self, number: int, outcome: Outcome) -> None:
        self._next = None
        super()._record(number, outcome)


def comparison(control: Sequence[Outcome], variation: Sequence[Outcome]) -> list[str]:
    """Return lines that compare the outcomes without and with a variation."""
    before, after = rate_of(control), rate_of(variation)
    if after.is_lower(before) or before.is_lower(after):
        conclusion = f"the variation fails {'less' if after.is_lower(before) else 'more'} often"
    elif before.failures * after.runs == after.failures * before.runs and before.runs and after.runs:
        conclusion = "both fail equally often"
    else:
        conclusion = "these runs are too few to tell a difference from chance: raise --times"
    return [f"unchanged: {_arm_text(control)}", f"varied:    {_arm_text(variation)}", conclusion]


def _arm_text(outcomes: Sequence[Outcome]) -> str:
    rate = rate_of(outcomes)
    parts = [f"{rate} failed"]
    if undecided := len(outcomes) - rate.runs:
        parts.append(f"{undecided} decided nothing")
    times = [time for each in outcomes if (time := run_failover_time(each.failovers, each.verdict is Verdict.PASS))]
    if times:
        bound = "" if all(time.is_over for time in times) else "at least "
        seconds = [time.seconds for time in times]
        parts.append(f"downtime {bound}{median(seconds):.2f} s (median; {min(seconds):.2f} to {max(seconds):.2f} s)")
    if causes := sorted({finding.cause for outcome in outcomes for finding in outcome.findings}):
        parts.append(f"causes: {', '.join(causes)}")
    return "; ".join(parts)
