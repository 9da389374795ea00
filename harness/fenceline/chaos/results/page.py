"""Collects the content of a campaign's report page, which ``fenceline.report.chaos_page`` renders."""

from __future__ import annotations

import os
from pathlib import Path

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.history import ChaosHistory
from fenceline.chaos.profile import load_profile
from fenceline.chaos.results.summary import CampaignSummary, FindingSummary
from fenceline.chaos.states import State
from fenceline.model.documents import parse_yaml
from fenceline.report.chaos_page import EpisodeRow, FindingRow, chaos_page, picture_of
from fenceline.report.coverage import coverage_svg, coverage_text
from fenceline.report.run_page import PAGE
from fenceline.report.stats import Duration


def campaign_page(summary: CampaignSummary, history: ChaosHistory, folder: Path) -> str:
    """Return the HTML of the campaign's report. Its links are relative to ``folder``."""
    counts = history.coverage_counts()
    states = [str(state) for state in State]
    # The faults that `fenceline chaos coverage` lists, and those that only a custom profile generates.
    faults = sorted({*load_profile("everything").weights(), *(fault for _, fault, _ in counts)})
    return chaos_page(
        summary.name,
        {cause.name: [_finding_row(finding, folder) for finding in cause.findings] for cause in summary.causes},
        [_episode_row(summary, episode, folder) for episode in summary.episodes],
        coverage_svg(counts, states, faults),
        coverage_text(counts, states, faults),
        _time_series(summary, history),
        summary.conclusion[::-1],  # a terminal is read from its end, and a page from its top
    )


def _finding_row(summary: FindingSummary, folder: Path) -> FindingRow:
    details = {label: text for label, text in summary.details.items() if label != "run"}
    return FindingRow(summary.state, summary.title, details, _link(summary.case.folder, folder))


def _link(run_folder: str, folder: Path) -> str:
    """Return the path from ``folder`` to the run's viewer or folder, or "" if both were deleted to save disk space."""
    targets = (Path(run_folder) / PAGE, Path(run_folder)) if run_folder else ()
    return next((os.path.relpath(target, folder) for target in targets if target.exists()), "")


def _episode_row(summary: CampaignSummary, episode: Episode, folder: Path) -> EpisodeRow:
    schedule, outcome = parse_yaml(episode.schedule), episode.outcome
    return EpisodeRow(
        episode.number,
        schedule["topology"],
        schedule.get("profile", "by hand"),
        schedule.get("seed", 0),
        str(outcome.verdict) if outcome else "UNKNOWN",
        *summary.status_of(episode),
        " > ".join(outcome.trace) if outcome else "",  # the states that the cluster went through
        _link(outcome.folder, folder) if outcome else "",
        picture_of(Path(outcome.folder), episode.number) if outcome and outcome.folder else "",
    )


def _time_series(summary: CampaignSummary, history: ChaosHistory) -> list[tuple[str, list[Duration], list[Duration]]]:
    """Return (title, seconds in this campaign, seconds in earlier ones) for failovers and recoveries, by topology."""
    series = []
    begun = min((episode.begun for episode in summary.episodes), default="")
    for topology in sorted({episode.topology for episode in summary.episodes}):
        outcomes = [
            episode.outcome
            for episode in summary.episodes
            if episode.topology == topology and episode.outcome is not None
        ]
        earlier = history.failovers(topology, begun)
        series.append((f"{topology}: failover", [time for outcome in outcomes for time in outcome.failovers], earlier))
        series.append(
            (
                f"{topology}: without redundancy",
                [outcome.redundancy for outcome in outcomes if outcome.redundancy is not None],
                [],
            )
        )
    return series
