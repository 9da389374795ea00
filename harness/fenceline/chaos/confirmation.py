"""Confirms a campaign's findings by running their schedules again, on a new cluster and possibly another driver."""

from __future__ import annotations

import hashlib
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from fenceline.chaos.campaign import Campaign
from fenceline.chaos.campaign_store import Episode, episodes_by_finding
from fenceline.chaos.findings.baseline import Baseline
from fenceline.chaos.findings.finding import Finding
from fenceline.chaos.outcome import Outcome
from fenceline.chaos.schedule import Schedule, dump_schedule, parse_schedule
from fenceline.model.documents import parse_yaml


@dataclass(frozen=True)
class ConfirmPlan:
    """The plan of a confirmation on ``driver``; ``fenceline.chaos.plan.Plan`` describes the other fields.

    It has no time limit, because the number of episodes is fixed.
    """

    driver: str
    length: float
    disk: int
    hang_timeout: float
    episodes: int = 0
    time: float = float("inf")

    @property
    def key(self) -> str:
        """A hash that detects a resumption with a different plan."""
        return hashlib.sha256(self.driver.encode()).hexdigest()[:12]


@dataclass
class Confirmation(Campaign):
    """A campaign that runs the given ``schedules`` in order."""

    schedules: list[Schedule] = field(default_factory=list)

    def _schedule(self, number: int) -> Schedule:
        return self.schedules[number]


def schedules_to_confirm(episodes: Iterable[Episode], baseline: Baseline) -> dict[Finding, Schedule]:
    """Return the schedule of the first episode of each finding that ``baseline`` does not accept."""
    return {
        finding: parse_schedule(parse_yaml(group[0].schedule), "campaign")
        for finding, group in episodes_by_finding(episodes).items()
        if not baseline.accepts(finding)
    }


def confirmation_schedules(
    schedules: Iterable[Schedule], driver: str, times: int, started: Iterable[str]
) -> list[Schedule]:
    """Return the schedules that run each of ``schedules`` on ``driver`` the given number of ``times``.

    Args:
        started: The YAML text of the schedules started before a resumption. They come first, to keep their numbers.
    """
    earlier = [parse_schedule(parse_yaml(text), "campaign") for text in started]
    run_counts = Counter(dump_schedule(started_schedule) for started_schedule in earlier)
    missing = []
    for schedule in schedules:
        repetition = schedule.model_copy(update={"driver": driver})
        missing += [repetition] * max(0, times - run_counts[dump_schedule(repetition)])
        run_counts[dump_schedule(repetition)] = times  # Several findings may have the same schedule.
    return earlier + missing


def confirmation_summaries(
    findings: Mapping[Finding, Schedule], driver: str, episodes: Iterable[Episode]
) -> dict[Finding, str]:
    """Return how often each finding was reproduced on ``driver``, as text such as "DRIVER: 1 of 2".

    A run reproduces a finding if it violates all the same invariants (``Outcome.violated``).
    """
    runs: dict[str, list[Outcome]] = defaultdict(list)
    for episode in episodes:
        if episode.outcome is not None:
            runs[episode.schedule].append(episode.outcome)
    summaries = {}
    for finding, schedule in findings.items():
        reruns = runs[dump_schedule(schedule.model_copy(update={"driver": driver}))]
        if reruns:
            invariants = {violation.invariant for violation in finding.violations}
            reproduced = sum(invariants.issubset(rerun.violated) for rerun in reruns)
            summaries[finding] = f"{driver}: {reproduced} of {len(reruns)}"
    return summaries
