"""The self-contained HTML page of a chaos campaign, with the causes first.

A campaign is a series of episodes: runs with randomly generated faults. Several episodes may share a cause.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from fenceline.report.pages import render
from fenceline.report.stats import Duration, distribution
from fenceline.report.untrusted import safe_svg


@dataclass(frozen=True)
class EpisodeRow:
    """One episode on the page.

    ``status`` is "passed", "broken" or "skipped", as in the campaign's JUnit file. ``states`` is the sequence
    of states that the cluster went through, ``href`` the run relative to the page, and ``picture`` the timeline
    as SVG.
    """

    number: int
    topology: str
    profile: str
    seed: int
    verdict: str
    status: str
    reason: str
    states: str
    href: str
    picture: str = ""


@dataclass(frozen=True)
class FindingRow:
    """One cause on one topology. ``state`` is "failed", "open" or "accepted", and ``details`` has texts by label."""

    state: str
    title: str
    details: Mapping[str, str]
    href: str


def chaos_page(
    name: str,
    causes: Mapping[str, Sequence[FindingRow]],
    episodes: Sequence[EpisodeRow],
    coverage: str,
    coverage_text: str,
    times: Sequence[tuple[str, Sequence[Duration], Sequence[Duration]]],
    notes: Sequence[str],
) -> str:
    """Return the page of the campaign ``name``.

    ``times`` holds failover and recovery times as (label, seconds in this campaign, seconds in earlier campaigns).
    ``coverage`` is an SVG picture of which faults were injected in which cluster states, and ``coverage_text`` the same
    as text.
    """
    return render(
        "chaos.html.j2",
        name=name,
        causes=causes,
        episodes=episodes,
        coverage=coverage,
        notes=notes,
        coverage_text=coverage_text,
        times=[
            (label, *(str(distribution(sample)) if sample else "none" for sample in samples))
            for label, *samples in times
        ],
    )


def picture_of(folder: Path, number: int) -> str:
    """Return the timeline in the run ``folder``, or "". Its ids get a prefix, so that many can share a page."""
    return safe_svg(folder / "timeline.svg", f"e{number}-")
