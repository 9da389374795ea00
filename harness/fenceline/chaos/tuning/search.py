"""The study (see ``fenceline.chaos.experiment``) that measures candidates, chooses one and checks it.

A longer timeout tolerates more noise and fails over later. So the proposal is the longest that meets the RTO. If
that one does not survive the noise, no other does.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.chaos.experiment import OutOfTime, Trials, is_no_worse, trial_seed
from fenceline.chaos.outcome import Failover, Outcome
from fenceline.chaos.schedule import Schedule
from fenceline.chaos.tuning.candidates import Settings, by_timeout, waits_for_storage
from fenceline.chaos.tuning.schedules import CandidateTrials, Demand, Trial
from fenceline.core.errors import FencelineError
from fenceline.model.load import TopologyError
from fenceline.model.verdict import Verdict

#: The power cuts with which each candidate is measured, and the splits with which a proposal is checked.
_POWER_CUTS, _SPLITS = 3, 2
#: After so long a wait for a CPU, a failed check in real time says nothing about the settings.
_MAX_STARVED_S = 2.0
TOO_SLOW = "too slow"


class UndecidedError(FencelineError):
    """A run shows neither that a demand is met nor that it is missed."""

    status = 3

    def __init__(self, outcome: Outcome, reason: str = "") -> None:
        super().__init__(
            f"inconclusive: {reason or f'a run was {outcome.verdict}: {outcome.reason}'}",
            f"See {outcome.folder}\nThe same --output repeats a run in real time. For others, choose another --seed.",
        )


@dataclass
class Row:
    """What is known about the candidate ``settings``. The present settings are ().

    Attributes:
        failovers: Those after a power cut in virtual time.
        pause_s: The longest pause that caused no failover, or None if other noise came first.
        fatal_pause_s: The pause that did cause one, or 0.
        noise_problem: What the demanded noise caused, or "".
        failure_problem: What a power cut or a split violated, or that it took too long, or "".
        checks: A line for each check that it has passed.
        old_harm: What a split violates with the present settings too, or "".
    """

    settings: Settings
    failovers: list[Failover] = field(default_factory=list)
    pause_s: float | None = None
    fatal_pause_s: float = 0.0
    noise_problem: str = ""
    failure_problem: str = ""
    checks: list[str] = field(default_factory=list)
    old_harm: str = ""

    @property
    def times_s(self) -> list[float]:
        """The failover time of each run, the shortest first."""
        return sorted(failover.seconds for failover in self.failovers)

    @property
    def bound_s(self) -> float:
        """The failover time that further runs are not expected to exceed.

        The time is roughly uniform over the phases of the timers. The longest of n samples is on average one n-1st of
        their range below the limit. Twice that is added, and the error of measurement.
        """
        times_s, error_s = self.times_s, max(failover.error_s for failover in self.failovers)
        return times_s[-1] + 2 * (times_s[-1] - times_s[0]) / (len(times_s) - 1) + error_s

    @property
    def phases_s(self) -> dict[str, float]:
        """The phases of the longest failover."""
        return dict(max(self.failovers, key=lambda failover: failover.seconds).phases)


@dataclass
class Tuning:
    """Tunes the topology of ``base``, a schedule without actions.

    Attributes:
        named: The user's candidates. Without any, the timeouts of the longest phases are varied.
        seeds: With how many new seeds a proposal is checked.
        real_time_driver: The driver of the last check.
        rows: The candidates that have been measured so far.
        activity: What the last call of ``study`` waited for.
        next_driver: The driver of those runs.
    """

    base: Schedule
    demand: Demand
    folders: Sequence[Path]
    named: Sequence[Settings]
    seeds: int
    real_time_driver: str
    rows: dict[Settings, Row] = field(default_factory=dict)
    activity: str = ""
    next_driver: str = ""
    _real_time_excess_s: float = 0.0
    _doubt: UndecidedError | None = None
    _candidates: dict[Settings, CandidateTrials] = field(default_factory=dict)

    def candidate(self, settings: Settings) -> CandidateTrials:
        """Return the trials of ``settings``. It raises ScheduleError or TopologyError if they are invalid."""
        if settings not in self._candidates:
            self._candidates[settings] = CandidateTrials(self.base, settings, self.demand, self.folders)
        return self._candidates[settings]

    def study(self, trials: Trials, driver: str) -> Row | None:
        """Return the row of the proposal, or None if there is none. Only runs on ``driver`` are asked for.

        Raises:
            OutOfTime: If a run is missing. ``next_driver`` is then its driver.
            UndecidedError: If a run decided nothing.
        """
        self.rows, self._real_time_excess_s, self._doubt = {}, 0.0, None
        runs = _Runs(self, trials, driver)
        for attempt, row in enumerate(self._best_first(runs)):
            if not (row.failure_problem or row.noise_problem):
                self._check(row, runs, attempt)
            if not (row.failure_problem or row.noise_problem):
                return row
        if self._doubt:  # a candidate that passes all checks is right anyway, but a refusal may not be
            raise self._doubt
        return None

    def _best_first(self, runs: _Runs) -> Iterator[Row]:
        present = self._measured((), runs)
        if self.named:
            rows = [self._measured(settings, runs) for settings in dict.fromkeys(((), *self.named))]
            yield from sorted(rows, key=lambda row: -self.candidate(row.settings).safe_pause_s)
            return
        yield present
        with_storage = waits_for_storage(present.phases_s)
        low_s, high_s = 0.0, self.demand.rto_s  # the timeouts up to the first meet the RTO, and none from the second
        ladder = self._ladder(with_storage)
        if ladder and min(ladder) >= high_s:  # none can, but the table shows by how much the best misses it
            self._measured(ladder[min(ladder)], runs)
        while between := [timeout_s for timeout_s in ladder if low_s < timeout_s < high_s]:
            middle_s = self._next_timeout_s(between, ladder)
            row = self._measured(ladder[middle_s], runs)
            if not row.failure_problem:
                low_s = middle_s
            elif not with_storage and waits_for_storage(row.phases_s):  # the stack's timeouts had hidden that wait
                with_storage, ladder = True, self._ladder(True)
            else:
                high_s = middle_s
        for timeout_s in sorted((each for each in ladder if each <= low_s), reverse=True):
            yield (row := self._measured(ladder[timeout_s], runs))
            if row.noise_problem:
                return

    def _ladder(self, with_storage: bool) -> dict[float, Settings]:
        candidates = by_timeout(self.candidate(()).topology, with_storage, self.demand.pause_s)
        return {timeout_s: settings for settings, timeout_s in candidates.items() if self.is_valid(settings)}

    def _next_timeout_s(self, timeouts_s: Sequence[float], ladder: dict[float, Settings]) -> float:
        """Return the one of ``timeouts_s`` that should come nearest to the RTO, going by the last row."""
        last = list(self.rows.values())[-1]
        other_phases_s = last.bound_s - self.candidate(last.settings).topology.stack.takeover_timeout_s

        def distance_s(timeout_s: float) -> float:
            detection_s = self.candidate(ladder[timeout_s]).topology.stack.takeover_timeout_s
            return abs(other_phases_s + detection_s - self.demand.rto_s)

        return min(timeouts_s, key=distance_s)

    def is_valid(self, settings: Settings) -> bool:
        """Return whether the topology allows ``settings``."""
        try:
            return bool(self.candidate(settings))
        except (FencelineError, TopologyError):  # such as a timeout that SBD or a quorum device does not allow
            return False

    def _measured(self, settings: Settings, runs: _Runs) -> Row:
        if settings not in self.rows:
            self.activity = f"measuring {' '.join(settings) or 'the present settings'}"
            candidate, row = self.candidate(settings), Row(settings)
            noise = candidate.growing_noise()
            cuts = [candidate.power_cut(number, _POWER_CUTS) for number in range(_POWER_CUTS)]
            noisy, *outcomes = runs.outcomes([noise, *cuts])
            self._add_failovers(row, cuts, outcomes)
            self._add_noise(row, noise, noisy)
            # Few runs meet the worst phase of the timers, so surviving them does not show that a pause is safe.
            if not row.noise_problem and self.demand.pause_s > (safe_s := candidate.safe_pause_s):
                row.noise_problem = f"a pause above {safe_s:.3g} s causes a failover if it comes at a bad moment"
            self.rows[settings] = row
        return self.rows[settings]

    def _add_noise(self, row: Row, trial: Trial, outcome: Outcome) -> None:
        reaction, demanded = outcome.reaction, list(self.candidate(row.settings).noises())
        survived = trial.noises[: reaction.action] if reaction else trial.noises
        # After a reaction, the remaining pauses may hit a node that is off, or a cluster that cannot be judged.
        if outcome.is_broken or not (reaction or outcome.verdict in (Verdict.PASS, Verdict.FAIL)):
            raise UndecidedError(outcome)
        if outcome.confirmed < len(survived):
            raise UndecidedError(outcome, "a noise had no effect")
        fatal = trial.noises[reaction.action] if reaction else None
        if fatal in demanded or (outcome.failed and not reaction):
            row.noise_problem = f"{reaction.text} after {fatal.text}" if reaction and fatal else outcome.reason
        pauses_s = [noise.pause_s for noise in survived if noise.pause_s and not (fatal and noise.text == fatal.text)]
        row.pause_s, row.fatal_pause_s = max(pauses_s, default=None), fatal.pause_s if fatal else 0.0

    def _add_failovers(self, row: Row, trials: Sequence[Trial], outcomes: Sequence[Outcome]) -> None:
        """Add runs that end with a power cut. Noise may precede it."""
        for trial, outcome in zip(trials, outcomes, strict=True):
            if self._passes(row, trial, outcome, "a power cut") or not row.failovers[1:]:
                row.failovers.append(_failover(outcome))
        if not row.failure_problem and row.bound_s > self.demand.rto_s:
            row.failure_problem = TOO_SLOW

    def _passes(self, row: Row, trial: Trial, outcome: Outcome, failure: str) -> bool:
        """Return whether the run of ``trial`` held its invariants and survived its noise. Otherwise note why not."""
        if outcome.is_broken or outcome.verdict not in (Verdict.PASS, Verdict.FAIL):
            raise UndecidedError(outcome)
        if (reaction := outcome.reaction) and reaction.action < len(trial.noises):
            noise = trial.noises[reaction.action]
            row.noise_problem = f"{reaction.text} after {noise.text}"
            row.pause_s, row.fatal_pause_s = (
                (None, noise.pause_s) if noise.pause_s else (row.pause_s, row.fatal_pause_s)
            )
            return False
        if outcome.failed:
            row.failure_problem = f"{failure} violates {outcome.reason} ({outcome.folder})"
            return False
        if outcome.confirmed < len(trial.schedule.actions):
            raise UndecidedError(outcome, "a fault had no effect")
        if _failover(outcome).needed_healing:  # that passes if too little of the cluster is left
            row.failure_problem = (
                f"after {failure}, the service stays down until the fault is healed ({outcome.folder})"
            )
        return not row.failure_problem

    def _check(self, row: Row, runs: _Runs, attempt: int) -> None:
        """Check ``row`` with seeds that had no part in choosing it."""
        candidate, name = self.candidate(row.settings), " ".join(row.settings) or "the present settings"
        seeds = self._check_seeds(attempt)
        checks = [candidate.check(seed) for seed in seeds[_SPLITS:]]

        # This comes first, because agents may take longer on this host, and then do so with every candidate.
        self.activity = f"checking {name} in real time"
        if row.times_s[-1] + self._real_time_excess_s > self.demand.rto_s:
            row.failure_problem = f"it would be too slow in real time, which added {self._real_time_excess_s:.1f} s"
            return
        real = Trial(checks[0].schedule.model_copy(update={"driver": self.real_time_driver}), checks[0].noises)
        outcomes = runs.outcomes([real])
        if self._passes(row, real, outcomes[0], "a power cut in real time"):
            self._real_time_excess_s = max(0.0, _failover(outcomes[0]).seconds - row.times_s[-1])
        if not self._note(row, "in real time", "the noise and a power cut in real time", outcomes):
            if (starved_s := outcomes[0].starved_s) >= _MAX_STARVED_S:
                doubt = f", but a machine waited {starved_s:.0f} s for the host's CPU"
                self._doubt = self._doubt or UndecidedError(
                    outcomes[0], (row.failure_problem or row.noise_problem) + doubt
                )
                if row.noise_problem:  # no shorter timeout survives more
                    raise self._doubt
                row.failure_problem += doubt
            return

        self.activity = f"checking {name} with a split"
        splits = [candidate.split(seed) for seed in seeds[:_SPLITS]]
        outcomes = runs.outcomes(splits)
        for seed, trial, outcome in zip(seeds, splits, outcomes, strict=False):
            if outcome.failed and self._is_old_harm(outcome, seed, runs):
                row.old_harm = f"{outcome.reason} ({outcome.folder})"
            else:
                self._passes(row, trial, outcome, "a split")
        if not self._note(row, "in a split", f"{_SPLITS} splits", outcomes):
            return

        if losses := candidate.site_losses(seeds[0]):
            self.activity = f"checking {name} with the loss of each site"
            outcomes = runs.outcomes(losses)
            for site, trial, outcome in zip(candidate.topology.sites, losses, outcomes, strict=True):
                self._passes(row, trial, outcome, f"the loss of site {site}")
            if not self._note(row, "if a site is lost", "the loss of each site", outcomes):
                return

        self.activity = f"checking {name} with {self.seeds} new seeds"
        outcomes = runs.outcomes(checks)
        self._add_failovers(row, checks, outcomes)
        self._note(row, "with a new seed", f"the noise and a power cut with {self.seeds} new seeds", outcomes)

    def _check_seeds(self, attempt: int) -> list[int]:
        return [trial_seed(self.base.seed, 1000 * (attempt + 1) + number) for number in range(self.seeds + _SPLITS)]

    def _is_old_harm(self, outcome: Outcome, seed: int, runs: _Runs) -> bool:
        """Return whether a split does the harm of ``outcome`` with the present settings too.

        Other timeouts give a race another course, so ``seed`` alone need not show it. All candidates share the others.
        """
        controls = map(self.candidate(()).split, (*self._check_seeds(0)[:_SPLITS], seed))
        return any(is_no_worse(outcome, runs.outcomes([control])[0]) for control in controls)

    def _note(self, row: Row, when: str, check: str, outcomes: Sequence[Outcome]) -> bool:
        """Note the result of a check in ``row``, and return whether it has passed all so far."""
        longest_s = max(failover.seconds + failover.error_s for failover in map(_failover, outcomes))
        if not (row.failure_problem or row.noise_problem) and longest_s > self.demand.rto_s:
            row.failure_problem = f"it is too slow {when}: {longest_s:.1f} s"
        row.checks.append(f"{check}: down for at most {longest_s:.1f} s")
        return not (row.failure_problem or row.noise_problem)


@dataclass(frozen=True)
class _Runs:
    """The outcomes in ``trials``, which is asked only for runs on ``driver``."""

    tuning: Tuning
    trials: Trials
    driver: str

    def outcomes(self, wanted: Sequence[Trial]) -> list[Outcome]:
        schedules = [trial.schedule for trial in wanted]
        self.tuning.next_driver = schedules[0].driver
        if schedules[0].driver != self.driver and len(self.trials.finished(schedules)) < len(schedules):
            raise OutOfTime
        return self.trials.outcomes(schedules)


def _failover(outcome: Outcome) -> Failover:
    """Return what the failure at the end of a run cost."""
    return outcome.last_failover or Failover(0.0)
