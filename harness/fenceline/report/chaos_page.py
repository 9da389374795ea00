"""The self-contained HTML page of a chaos campaign, with the findings first.

A campaign is a series of episodes: runs with randomly generated faults. A finding is one kind of incident, which
several episodes may share.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from fenceline.report.pages import render
from fenceline.report.stats import Duration, distribution
from fenceline.report.untrusted import safe_svg


@dataclass(frozen=True)
class EpisodeRow:
    """One episode on the page.

    ``status`` is "passed", "failed", "broken" or "skipped", as in the campaign's JUnit file. ``states`` is the sequence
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
    """One finding on the page.

    ``state`` is "new", "expired" or "accepted". ``count`` is the number of its episodes, and ``reruns`` says how often
    reruns reproduced it. ``entry`` describes its entry in the baseline, and ``command`` adds one. Both may be empty.
    """

    state: str
    id: str
    topology: str
    violations: Sequence[str]
    faults: str
    count: int
    href: str
    reruns: str
    entry: str
    command: str


def chaos_page(
    name: str,
    findings: Sequence[FindingRow],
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
        findings=findings,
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
