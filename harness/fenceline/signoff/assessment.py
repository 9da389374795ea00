"""Decides from saved runs which scenarios and requirements a cluster has met."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path

from fenceline.core.errors import FencelineError
from fenceline.model.verdict import Verdict
from fenceline.report.stats import Duration, run_failover_time
from fenceline.report.tables import failover_durations
from fenceline.scenario.cluster_provenance import OVERRIDES
from fenceline.scenario.live_plan import read_skipped
from fenceline.signoff.evidence import Evidence, read_evidence
from fenceline.signoff.margins import narrow_margin
from fenceline.signoff.saved_runs import SavedRun, other_runs, runs_in, why_foreign, why_refused
from fenceline.signoff.subject import Subject
from fenceline.signoff.suite import LIVE, RUNS, PlannedScenario

#: Why ``--live`` leaves out a scenario that could run.
FAILED_IN_REHEARSAL = "it failed in rehearsal"


class Result(StrEnum):
    """The result of a scenario or a requirement, the worst first. The last three do not prevent an acceptance."""

    FAILED = "failed"
    UNDECIDED = "not decided"
    NOT_RUN = "not run"
    PASSED = "passed"
    NOT_LIVE = "not run live"  # the real cluster does not allow it
    VARIED = "not counted"  # it changes the cluster, so a pass is no evidence


@dataclass(frozen=True)
class Outcome:
    """A scenario with its ``runs`` and, in a report on the real cluster, its ``rehearsals``. The oldest is first."""

    scenario: PlannedScenario
    result: Result
    remark: str = ""
    runs: Sequence[Evidence] = ()
    rehearsals: Sequence[Evidence] = ()

    @property
    def is_varied(self) -> bool:
        """Whether the scenario changes the cluster."""
        return _is_varied(self.scenario, self.runs)

    @property
    def lacks_phases(self) -> bool:
        """Whether it is undecided only because its runs have not covered the phase of the heartbeat."""
        margin = narrow_margin(self.runs)
        return margin is not None and self.remark == str(margin)

    @property
    def has_passed_rehearsal(self) -> bool:
        """Whether it passed on the virtual copy."""
        return _decide(self.scenario, self.rehearsals)[0] is Result.PASSED


@dataclass(frozen=True)
class Requirement:
    """A requirement with the ``outcomes`` of the scenarios that have its tag."""

    id: str
    text: str
    outcomes: Sequence[Outcome]

    @property
    def is_met(self) -> bool:
        """Whether a scenario shows it on the unchanged cluster or its copy, and none leaves it open."""
        return self.status.startswith("met")

    @property
    def status(self) -> str:
        """The result, in a few words."""
        results = {outcome.result for outcome in self.outcomes}
        not_live = [outcome for outcome in self.outcomes if outcome.result is Result.NOT_LIVE]
        if Result.FAILED in results:
            return "not met"
        if results <= {Result.NOT_RUN, Result.VARIED}:
            return "not tested"
        if results & {Result.UNDECIDED, Result.NOT_RUN} or not all(each.has_passed_rehearsal for each in not_live):
            return "not decided"
        if not_live:
            return f"met, {'partly' if Result.PASSED in results else 'only'} on the virtual copy"
        return "met"


@dataclass(frozen=True)
class Assessment:
    """All that the runs show about ``subject``.

    Attributes:
        is_live: Whether the runs were on the real cluster.
        refused: Each run that is no evidence, and why.
        superseded: The failed runs of this very cluster whose scenario was changed or removed since.
        damaged: The runs of which it is unknown what they tested.
    """

    subject: Subject
    outcomes: Sequence[Outcome]
    is_live: bool = False
    refused: Sequence[tuple[SavedRun, str]] = ()
    superseded: Sequence[SavedRun] = ()
    damaged: Sequence[SavedRun] = ()

    @property
    def runs(self) -> list[Evidence]:
        """The runs on the unchanged cluster."""
        return [run for outcome in self.outcomes if not outcome.is_varied for run in outcome.runs]

    @property
    def requirements(self) -> list[Requirement]:
        """The requirements, in the order of their file."""
        outcomes = defaultdict(list)
        for outcome in self.outcomes:
            for key in outcome.scenario.requirements:
                outcomes[key].append(outcome)
        return [Requirement(key, text, outcomes[key]) for key, text in self.subject.requirements.items()]

    def having(self, result: Result) -> list[Outcome]:
        """Return the outcomes with ``result``."""
        return [outcome for outcome in self.outcomes if outcome.result is result]


def assess(subject: Subject, folder: Path) -> Assessment:
    """Assess ``subject`` by the runs in ``folder``. The failures and rehearsals in its other reports count too.

    Raises:
        FencelineError: If all runs in ``folder`` are of other clusters.
    """
    given = runs_in(folder)
    if given and all(why_foreign(run, subject) for run in given):
        raise FencelineError(
            f"no run in {folder} tested the cluster {subject.topology.name} as {subject.path} describes it now, so no "
            f"report was written. The latest is {given[-1].name}: {why_foreign(given[-1], subject)}. "
            "Run the scenarios with `fenceline acceptance`"
        )
    is_live = (folder / LIVE).is_dir() or any(run.is_live and not why_refused(run, subject) for run in given)
    damaged = [run for run in given if not run.facts]
    refused = [(run, reason) for run in given if run.facts and (reason := why_refused(run, subject))]
    others = [
        run
        for run in other_runs(subject.root, given)
        if _may_have_failed(run) or (is_live and not run.is_live)  # a failure is not undone by a new folder
    ]
    definitions = {scenario.id: scenario.definition for scenario in subject.scenarios}
    runs: dict[tuple[str, bool], list[SavedRun]] = defaultdict(list)
    superseded = []
    for run in sorted((*given, *others), key=lambda run: run.name):
        if why_refused(run, subject):
            continue
        if definitions.get(run.test_id) == run.facts["definition"]:
            runs[run.test_id, is_live and not run.is_live].append(run)
        elif _may_have_failed(run) and not run.facts.get("varied_by"):
            superseded.append(run)
        elif run in given:
            refused.append((run, "its scenario was changed or removed since"))
    skipped = read_skipped(folder) | read_skipped(folder / RUNS) | read_skipped(folder / LIVE)
    elsewhere = {run.test_id for run, _ in refused if run.facts.get("topology") != subject.topology.name}
    outcomes = []
    for scenario in subject.scenarios:
        own, rehearsals = _read(runs[scenario.id, False]), _read(runs[scenario.id, True])
        if not scenario.topology and not own and scenario.id in elsewhere:
            outcomes.append(Outcome(scenario, Result.VARIED, "it has chosen another cluster"))
        elif is_live and not own:
            outcomes.append(Outcome(scenario, *_why_not_live(scenario, rehearsals, skipped), (), rehearsals))
        else:
            result, remark = _decide(scenario, own)
            if result is Result.NOT_RUN:
                remark = skipped.get(scenario.id, "")
            outcomes.append(Outcome(scenario, result, remark, own, rehearsals))
    return Assessment(subject, outcomes, is_live, refused, superseded, damaged)


def _may_have_failed(run: SavedRun) -> bool:
    return run.verdict == Verdict.FAIL or bool(run.facts.get("test_failed"))


def _read(runs: Iterable[SavedRun]) -> list[Evidence]:
    return [evidence for run in runs if (evidence := read_evidence(run.folder))]


def _is_varied(scenario: PlannedScenario, runs: Sequence[Evidence]) -> bool:
    changed = (run.is_reconfigured or OVERRIDES in run.facts.get("varied_by", ()) for run in runs)
    return scenario.has_overrides or any(changed)


def _why_not_live(
    scenario: PlannedScenario, rehearsals: Sequence[Evidence], skipped: Mapping[str, str]
) -> tuple[Result, str]:
    reason = skipped.get(scenario.title)
    result, _ = _decide(scenario, rehearsals)
    if reason == FAILED_IN_REHEARSAL or result is Result.FAILED:
        return Result.NOT_RUN, FAILED_IN_REHEARSAL
    if not scenario.is_for_real_cluster:
        return Result.NOT_LIVE, "it is not in the generated suite, and has no requirement's tag"
    if reason:
        return Result.NOT_LIVE, reason
    return (Result.VARIED, "it changes the cluster") if result is Result.VARIED else (Result.NOT_RUN, "")


def _decide(scenario: PlannedScenario, runs: Sequence[Evidence]) -> tuple[Result, str]:
    """Return the result of ``scenario``, and why. No pass makes up for a failure on the same cluster."""
    is_varied = _is_varied(scenario, runs)
    failed = [run for run in runs if run.verdict is Verdict.FAIL or (run.failure and not is_varied)]
    if failed:
        count = f"in {len(failed)} of {len(runs)} runs: " if len(runs) > 1 else ""
        return Result.FAILED, count + failed[0].failure
    if damaged := [run for run in runs if run.topology is None]:
        return Result.UNDECIDED, damaged[0].judgement.reason
    if is_varied:
        return Result.VARIED, "it changes the cluster, so its pass is no evidence"
    if not runs:
        return Result.NOT_RUN, ""
    latest = {(run.facts.get("repetition", 1), run.facts.get("point_ns")): run for run in runs}
    if undecided := [run for run in latest.values() if run.verdict is not Verdict.PASS]:
        return Result.UNDECIDED, f"{undecided[0].verdict}: {undecided[0].judgement.reason}"
    required = {(number, None) for number in range(1, scenario.runs + 1)}
    required |= {(number, point) for (number, _), run in latest.items() for point in run.facts.get("points", ())}
    if missing := required - latest.keys():
        return Result.UNDECIDED, f"only {len(required) - len(missing)} of its {len(required)} runs were made"
    if scenario.is_expected_to_fail:
        return Result.UNDECIDED, "it is marked as expected to fail, so a pass may be luck"
    result, remark = _check_gates(scenario, [run for run in runs if run.verdict is Verdict.PASS])
    if result is Result.PASSED and (margin := narrow_margin(runs)):
        return Result.UNDECIDED, str(margin)
    return result, remark


def _check_gates(scenario: PlannedScenario, runs: Sequence[Evidence]) -> tuple[Result, str]:
    times = [run_failover_time(failover_durations(run.judgement), True) or Duration(0.0) for run in runs]
    counted = [Duration(max((each.counted_s for each in run.judgement.failovers), default=0.0)) for run in runs]
    texts = []
    for gate in scenario.gates:
        verdict, text = gate.check(times, counted, 0)
        if verdict is not Verdict.PASS:
            return Result.FAILED if verdict is Verdict.FAIL else Result.UNDECIDED, text
        texts.append(text)
    return Result.PASSED, "; ".join(texts)
