"""Collects the content of a campaign's report page, which ``fenceline.report.chaos_page`` renders."""

from __future__ import annotations

import os
from pathlib import Path

from fenceline.chaos.campaign_store import Episode
from fenceline.chaos.history import ChaosHistory
from fenceline.chaos.results.summary import CampaignSummary, Finding, topology_of_episode
from fenceline.chaos.states import State
from fenceline.model.documents import parse_yaml
from fenceline.report.chaos_page import EpisodeRow, FindingRow, chaos_page, picture_of
from fenceline.report.coverage import coverage_svg, coverage_text


def campaign_page(summary: CampaignSummary, history: ChaosHistory, folder: Path) -> str:
    """Return the HTML of the campaign's report. Its links are relative to ``folder``."""
    counts = history.coverage_counts()
    states, faults = [str(state) for state in State], sorted({fault for _, fault, _ in counts})
    notes = [summary.tally]
    if summary.inconclusive_reason:
        notes.append(f"The campaign is inconclusive: {summary.inconclusive_reason}.")
    rows = [_finding_row(finding, "new" if finding.is_new else "known", folder) for finding in summary.findings]
    rows += [_finding_row(finding, "gone", folder) for finding in summary.vanished]
    return chaos_page(
        summary.name,
        rows,
        [_episode_row(episode, folder) for episode in summary.episodes],
        coverage_svg(counts, states, faults),
        coverage_text(counts, states, faults),
        _time_series(summary, history),
        notes,
    )


def _finding_row(finding: Finding, state: str, folder: Path) -> FindingRow:
    return FindingRow(
        state,
        finding.topology,
        finding.kind,
        finding.count,
        finding.first,
        finding.last,
        _link(finding.folder, folder),
        finding.confirmation,
    )


def _link(run_folder: str, folder: Path) -> str:
    """Return the path from ``folder`` to the run folder, or "" if the campaign has deleted it to save disk space."""
    return os.path.relpath(run_folder, folder) if run_folder and Path(run_folder).exists() else ""


def _episode_row(episode: Episode, folder: Path) -> EpisodeRow:
    schedule, outcome = parse_yaml(episode.schedule), episode.outcome
    return EpisodeRow(
        episode.number,
        schedule["topology"],
        schedule.get("profile", "by hand"),
        schedule.get("seed", 0),
        str(outcome.verdict) if outcome else "UNKNOWN",
        outcome.reason if outcome else "did not finish",
        " > ".join(outcome.course) if outcome else "",  # the states that the cluster went through
        _link(outcome.folder, folder) if outcome else "",
        picture_of(Path(outcome.folder), episode.number) if outcome and outcome.folder else "",
    )


def _time_series(summary: CampaignSummary, history: ChaosHistory) -> list[tuple[str, list[float], list[float]]]:
    """Return (title, seconds in this campaign, seconds in earlier ones) for failovers and recoveries, by topology."""
    series = []
    begun = min((episode.begun for episode in summary.episodes), default="")
    for topology in sorted({topology_of_episode(episode) for episode in summary.episodes}):
        outcomes = [
            episode.outcome
            for episode in summary.episodes
            if topology_of_episode(episode) == topology and episode.outcome is not None
        ]
        earlier = history.failovers(topology, begun)
        series.append(
            (f"{topology}: failover", [seconds for outcome in outcomes for seconds in outcome.failovers_s], earlier)
        )
        series.append(
            (
                f"{topology}: without redundancy",
                [outcome.redundancy_s for outcome in outcomes if outcome.redundancy_s is not None],
                [],
            )
        )
    return series
