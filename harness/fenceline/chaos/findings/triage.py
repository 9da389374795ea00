"""Triage takes a finding through three steps: a minimal schedule, its rate over seeds, and a tested remedy.

Its functions are studies: see ``fenceline.chaos.experiment``. They return what the runs so far allow.
"""

from __future__ import annotations

import contextlib
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.experiment import OutOfTime, Rate, Trials, is_no_worse, rate_of, seeded, settings_diff, varied
from fenceline.chaos.feature_writer import FailingSchedule, feature_text
from fenceline.chaos.findings.baseline import Baseline
from fenceline.chaos.findings.finding import Finding, longest
from fenceline.chaos.findings.turning_point import turning_point
from fenceline.chaos.generation.generator import BASIC, ScheduleGenerator, as_basic_scenario
from fenceline.chaos.history import KnownFinding
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.profile import load_profile
from fenceline.chaos.schedule import Schedule, masked_schedule, parse_schedule, topology_of
from fenceline.chaos.shrink import NotReproducedError, Shrinker
from fenceline.core.errors import FencelineError
from fenceline.machines.drivers import is_repeatable
from fenceline.model.documents import parse_yaml
from fenceline.model.load import TopologyError
from fenceline.model.topology import Topology
from fenceline.model.units import format_duration
from fenceline.model.verdict import Verdict

#: The seeds for a rate. They suffice for a remedy only if the placebo fails with all of them.
_SEEDS = 3
#: The seeds for a remedy whose placebo sometimes passes.
_MORE_SEEDS = 8
#: How many changes are tried as a remedy.
_MAX_CHANGES = 3
#: The placebo lengthens each boot by this much. That shifts all timers, as any change does, and cures nothing.
_PLACEBO_S = 0.1
#: A basic scenario that has used more than this share of its budget is run with other seeds.
_NEAR_MISS = 0.75
#: Its faults then come this much later, because a seed hardly changes the phase of a timer of up to a minute.
_DELAYS_S = (23.0, 41.0, 7.0)


@dataclass
class Case:
    """A finding, its episodes, and what triage has learned about it.

    Attributes:
        finding: It has the harm of all ``episodes``, and the faults of the smallest schedule so far.
        schedule: The smallest schedule that has shown it, and ``folder`` the run folder of that schedule.
        is_minimal: Whether each action of ``schedule`` is needed. Without a reproduction, none was removed.
        needs_several: Whether it is known that none of them is enough alone.
        is_shrunk: Whether ``schedule`` is final.
        rate: How often it recurred with other seeds.
        turning_point: How soon its faults must be healed to prevent it, if experiments have shown that.
        remedy: The change that ends it: a diff of the topology or of the user's files, or commands.
        notes: The evidence for the remedy, why others were rejected, and the runs on other drivers.
        scenario: ``schedule`` as a feature, once ``Triage.results`` has added it.
    """

    finding: Finding
    episodes: Sequence[Episode]
    schedule: Schedule
    folder: str
    is_minimal: bool = False
    needs_several: bool = False
    is_reproduced: bool = True
    is_shrunk: bool = False
    rate: Rate | None = None
    turning_point: str = ""
    remedy: Sequence[str] = ()
    notes: list[str] = field(default_factory=list)
    scenario: str = ""

    @property
    def fault_count(self) -> int:
        """How many faults it needs, as far as is known."""
        return len(self.schedule.actions) if self.is_reproduced else len(self.finding.faults)

    @property
    def is_reliable(self) -> bool:
        """Whether ``schedule`` has shown it with every seed."""
        return self.rate == Rate(_SEEDS, _SEEDS)

    def recurs_in(self, outcome: Outcome) -> bool:
        """Return whether ``outcome`` has this finding."""
        return any(finding.repeats(self.finding) for finding in outcome.all_findings)


def cases_of(episodes: Iterable[Episode], baseline: Baseline) -> list[Case]:
    """Return a case for each finding of ``episodes``, the worst first. It starts from the most telling episode."""

    def rank(finding: Finding) -> tuple[bool, bool, int]:
        unaccepted = baseline.unaccepted(finding)
        return not unaccepted, not any(each.is_safety for each in unaccepted), len(finding.faults)

    occurrences: dict[str, list[tuple[Finding, Episode]]] = defaultdict(list)
    for episode in episodes:
        for finding in episode.findings:
            occurrences[finding.id].append((finding, episode))
    cases = []
    for group in occurrences.values():
        finding, episode = min(group, key=lambda occurrence: rank(occurrence[0]))
        harm = longest([*finding.violations, *(violation for each, _ in group for violation in each.violations)])
        schedule = parse_schedule(parse_yaml(episode.schedule), "campaign")
        own = list({each.number: each for _, each in group}.values())
        cases.append(
            Case(replace(finding, violations=harm), own, schedule, episode.outcome.folder if episode.outcome else "")
        )
    return sorted(cases, key=lambda case: rank(case.finding))


def _further_cases(runs: Iterable[tuple[Schedule, Outcome]], episodes: Sequence[Episode]) -> Iterator[Case]:
    """Yield a case for each finding that would fail a campaign, in ``runs`` that were derived from ``episodes``."""
    originals = [finding for episode in episodes for finding in episode.findings]
    for schedule, outcome in runs:
        for finding in outcome.all_findings:
            is_serious = len(schedule.actions) == 1 or any(each.is_safety for each in finding.violations)
            if is_serious and not any(map(finding.repeats, originals)):
                yield Case(replace(finding, topology=episodes[0].topology), episodes, schedule, outcome.folder)


def _other_seeds(schedule: Schedule) -> list[Schedule]:
    return [seeded(schedule, number + 1) for number in range(_SEEDS)]


def _delayed(schedule: Schedule, delay_s: float) -> Schedule:
    actions = tuple(action.model_copy(update={"at": (action.at or 0.0) + delay_s}) for action in schedule.actions)
    return schedule.model_copy(update={"actions": actions, "length": schedule.length + delay_s})


@dataclass
class Triage:
    """The triage of the findings in ``episodes`` that ``baseline`` does not accept.

    Attributes:
        project_folders: The project's topology folders.
        known: The findings of earlier campaigns by their ids, whose reproducers are run again.
        shrinks: False if the schedules stand for a scenario: see ``scenario_experiments``.
    """

    episodes: Sequence[Episode]
    baseline: Baseline
    project_folders: Sequence[Path] = ()
    known: dict[str, KnownFinding] = field(default_factory=dict)
    shrinks: bool = True
    #: The results of ``_varied``, because a study is called often.
    _variations: dict[tuple[str, int, tuple[str, ...]], Schedule | None] = field(default_factory=dict)

    @cached_property
    def _untriaged(self) -> list[Case]:
        return cases_of(self.episodes, self.baseline)

    def study(self, trials: Trials) -> tuple[list[Case], list[str]]:
        """Return the cases, and the ids of the known findings that are fixed.

        The gate depends on whether one fault is enough, so that is tested first. Smaller sets of faults come last.
        """
        merged: dict[str, Case] = {}
        for case in self._all_shrunk(trials):
            # Without their idle faults, several symptoms may turn out to be the same.
            if other := merged.get(case.finding.id):
                best = min(other, case, key=lambda each: (each.needs_several, not each.is_minimal, each.fault_count))
                harm = longest([*best.finding.violations, *other.finding.violations, *case.finding.violations])
                episodes = {each.number: each for each in (*other.episodes, *case.episodes)}.values()
                case = replace(best, finding=replace(best.finding, violations=harm), episodes=list(episodes))
            merged[case.finding.id] = case
        fixed = [key for key, known in self.known.items() if key not in merged and self._is_fixed(known, trials)]
        for case in self.unaccepted(merged.values()):
            try:
                case.rate = rate_of(trials.outcomes(_other_seeds(case.schedule)), case.recurs_in)
                self._find_remedy(case, trials)
            except OutOfTime:
                case.notes.append("the triage was not finished")
            if self.shrinks and case.is_minimal and is_repeatable(case.schedule.driver, None):
                with contextlib.suppress(OutOfTime):
                    case.turning_point = turning_point(case.schedule, case.recurs_in, trials)
        return list(merged.values()), fixed

    def unaccepted(self, cases: Iterable[Case]) -> list[Case]:
        """Return those ``cases`` that are shrunk, and that the baseline does not accept."""
        return [case for case in cases if case.is_shrunk and not self.baseline.accepts(case.finding)]

    def _all_shrunk(self, trials: Trials) -> Iterator[Case]:
        """Yield the cases of the episodes, and those of the serious findings in the runs of the triage itself."""
        pending = list(self._untriaged)
        known = {(case.finding.id, case.fault_count == 1) for case in pending}

        def add(runs: Iterable[tuple[Schedule, Outcome]], episodes: Sequence[Episode]) -> None:
            for case in _further_cases(runs, episodes):
                identity = case.finding.id, case.fault_count == 1
                if identity not in known and not self.baseline.accepts(case.finding):
                    known.add(identity)
                    pending.append(case)

        for episode, schedule in self._near_misses:
            later = [_delayed(*pair) for pair in zip(_other_seeds(schedule), _DELAYS_S, strict=True)]
            with contextlib.suppress(OutOfTime):
                trials.outcomes(later)
            add(trials.finished(later), [episode])
        for case in pending:  # it grows
            tried: list[Schedule] = []
            yield (shrunk := self._shrunk(case, trials, tried))
            add(trials.finished([*tried, *_other_seeds(shrunk.schedule)]), case.episodes)

    @cached_property
    def _near_misses(self) -> list[tuple[Episode, Schedule]]:
        """The basic scenarios that passed with most of their budget used. The phase of a timer may have decided."""
        misses = []
        for episode in self.episodes:
            if not episode.outcome or episode.outcome.verdict is not Verdict.PASS:
                continue
            schedule = parse_schedule(parse_yaml(episode.schedule), "campaign")
            if schedule.profile == BASIC and (topology := self._topology(schedule)):
                budget_s = min(service.failover_budget for service in topology.services.values())
                counted_s = episode.outcome.counted_s or [each.seconds for each in episode.outcome.failovers]
                if any(_NEAR_MISS * budget_s < seconds <= budget_s for seconds in counted_s):
                    misses.append((episode, schedule))
        return misses

    def _shrunk(self, case: Case, trials: Trials, tried: list[Schedule]) -> Case:
        """Return ``case`` with as few faults as the runs so far allow, and add their schedules to ``tried``."""
        original, case = case.finding, replace(case, notes=[])
        if self.baseline.accepts(original) or original.is_undiagnosed:
            return case
        if not self.shrinks:
            return replace(case, is_minimal=True, is_shrunk=True)

        siblings = {each.key for episode in case.episodes for each in episode.findings}

        def is_wanted(finding: Finding) -> bool:
            # Other faults may replace the suspected ones, unless they make this a finding that is already known.
            is_known = finding.key in siblings or self.baseline.accepts(replace(finding, topology=original.topology))
            is_other = finding.cause != original.cause or set(finding.faults).isdisjoint(original.faults)
            if finding.key != original.key and is_known and is_other:
                return False
            # If only the amount of harm is new, a schedule with the accepted amount does not show it.
            same = replace(original, violations=finding.violations)
            return finding.repeats(original) and not self.baseline.accepts(same)

        def run(schedule: Schedule) -> Outcome:
            tried.append(schedule)
            return trials.outcomes([schedule], can_wait=1 < len(schedule.actions) < len(case.schedule.actions))[0]

        times = 1 if is_repeatable(case.schedule.driver, None) else _SEEDS
        shrinker = Shrinker(run, times=times, is_quick=True)
        try:
            result = shrinker.shrink(case.schedule, is_wanted)
        except OutOfTime:
            return case
        except NotReproducedError:
            return replace(case, is_minimal=True, is_reproduced=False, notes=["it did not recur"])
        harm = longest([*original.violations, *result.finding.violations])
        finding = replace(result.finding, violations=harm, topology=original.topology)
        folder = result.last_failure.folder if result.last_failure else case.folder
        case.is_minimal, case.is_shrunk = result.is_minimal, not result.timed_out
        case.needs_several = result.needs_several
        if result.broken:
            case.notes.append(f"a run was BROKEN (use a new --output to repeat it): {result.broken}")
        return replace(case, finding=finding, schedule=result.schedule, folder=folder)

    def _is_fixed(self, known: KnownFinding, trials: Trials) -> bool:
        """Return whether a reproducer that failed with every seed now passes with every seed."""
        if schedule := known.reproducer and self._varied(known.reproducer, ()):
            with contextlib.suppress(OutOfTime):
                return _all_pass(trials.repeated(schedule, 1)) and _all_pass(trials.repeated(schedule, _SEEDS))
        return False

    def _topology(self, schedule: Schedule) -> Topology | None:
        """Return None if the user has changed the topology, and then resumed the campaign."""
        try:
            return topology_of(schedule, self.project_folders)
        except (FencelineError, TopologyError):
            return None

    def _varied(self, schedule: Schedule, settings: tuple[str, ...]) -> Schedule | None:
        key = schedule.key, schedule.seed, settings
        if key not in self._variations:
            try:
                self._variations[key] = varied(schedule, settings, self.project_folders)
            except (FencelineError, TopologyError):
                self._variations[key] = None
        return self._variations[key]

    # Remedies.

    def _find_remedy(self, case: Case, trials: Trials) -> None:
        if self._topology(case.schedule) is None:
            case.notes.append("the topology has changed since, so no remedy is tried")
            return
        applicable = dict.fromkeys(filter(None, (self._applicable(case, each) for each in case.finding.changes)))
        changes = [(each, remedy) for each in applicable if (remedy := self._varied(case.schedule, each))]
        for settings, remedy in changes[:_MAX_CHANGES]:
            is_remedy, evidence = self._test(case, remedy, trials)
            case.notes.append(f"{'' if is_remedy else 'no remedy: '}{' '.join(settings)}: {evidence}")
            if is_remedy:
                case.remedy = list(
                    settings_diff(*(topology_of(each, self.project_folders) for each in (case.schedule, remedy)))
                )
                return
        if not changes:
            case.notes.append("the diagnosis names no setting to try")

    def _applicable(self, case: Case, settings: tuple[str, ...]) -> tuple[str, ...]:
        """Return ``settings``, without those that the cluster cannot take."""
        if self._varied(case.schedule, settings):
            return settings
        return tuple(setting for setting in settings if self._varied(case.schedule, (setting,)))

    def _test(self, case: Case, remedy: Schedule, trials: Trials) -> tuple[bool, str]:
        """Return whether ``remedy`` is one, and why."""
        boot_s = topology_of(case.schedule, self.project_folders).timing.boot_s
        placebo = self._varied(case.schedule, (f"boot_time={format_duration(boot_s + _PLACEBO_S)}",))
        assert placebo is not None

        def is_bad(outcome: Outcome) -> bool:
            """A remedy may uncover another cause, but only one that is accepted."""
            findings = [replace(finding, topology=remedy.topology) for finding in outcome.all_findings]
            is_accepted = findings and all(map(self.baseline.accepts, findings)) and not case.recurs_in(outcome)
            return outcome.verdict is not Verdict.PASS and not is_accepted

        if is_bad(first := trials.repeated(remedy, 1)[0]):
            return False, f"the run is {first.verdict}: {first.reason}"
        for seeds in (_SEEDS, _MORE_SEEDS):
            outcomes = trials.outcomes([seeded(arm, number) for arm in (remedy, placebo) for number in range(seeds)])
            cured, control = rate_of(outcomes[:seeds], is_bad), rate_of(outcomes[seeds:], case.recurs_in)
            evidence = (
                f"{cured.failures} of {cured.runs} runs fail, and {control.failures} of {control.runs} with a placebo"
            )
            if cured.failures or 2 * control.failures < control.runs:
                return False, evidence
            is_certain = control.failures == cured.runs == seeds and case.is_reliable
            if is_certain or cured.is_lower(control):
                break
        else:
            return False, f"{evidence}, which may be chance"
        basics = self._basic_schedules(remedy)
        failed = [pair for pair in zip(basics, trials.outcomes(basics), strict=True) if is_bad(pair[1])]
        unchanged = [schedule.model_copy(update={"changes": case.schedule.changes}) for schedule, _ in failed]
        for (schedule, outcome), before in zip(failed, trials.outcomes(unchanged), strict=True):
            if case.recurs_in(outcome) or not is_no_worse(outcome, before):
                faults = " and ".join(action.fault for action in schedule.actions)
                return False, f"{evidence}, but {faults} alone is then {outcome.verdict}: {outcome.reason}"
        passes = sum(outcome.verdict is Verdict.PASS for outcome in trials.outcomes(basics))
        rest = ", and the rest end as the baseline accepts, or as they do without it" if passes < len(basics) else ""
        return True, f"{evidence}; {passes} of the {len(basics)} basic scenarios pass{rest}"

    def _basic_schedules(self, remedy: Schedule) -> list[Schedule]:
        topology = topology_of(remedy, self.project_folders)
        generator = ScheduleGenerator(topology, load_profile("everything"), remedy.service)
        # Cases with the same remedy share these runs.
        base = Schedule(**remedy.model_dump(include={"topology", "service", "changes", "driver", "probe_interval"}))
        return [as_basic_scenario(base, actions) for actions in generator.basic_scenarios.values()]

    def results(self, trials: Trials) -> tuple[list[Case], list[str]]:
        """Like ``study``, with the scenario of each minimal schedule."""
        cases, fixed = self.study(trials)
        return [replace(case, scenario=self._scenario(case)) if case.is_minimal else case for case in cases], fixed

    def _scenario(self, case: Case) -> str:
        if not self.shrinks or (topology := self._topology(case.schedule)) is None:
            return ""
        rate = Rate(1, 1) + (case.rate or Rate(0, 0))
        invariant = case.finding.violations[0].invariant
        failure = FailingSchedule(masked_schedule(case.schedule), invariant, f"{rate.failures} of {rate.runs}")
        return feature_text(failure, topology)


def confirm(cases: Iterable[Case], driver: str, seeds: int, trials: Trials) -> None:
    """Note in each of ``cases`` how often it recurs on ``driver``, once those runs have ended."""
    for case in cases:
        with contextlib.suppress(OutOfTime):
            rate = rate_of(trials.repeated(case.schedule.model_copy(update={"driver": driver}), seeds), case.recurs_in)
            case.notes.append(f"on {driver} it recurs in {rate.failures} of {rate.runs} runs")


def _all_pass(outcomes: Iterable[Outcome]) -> bool:
    return all(outcome.verdict is Verdict.PASS for outcome in outcomes)
