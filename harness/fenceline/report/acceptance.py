"""The acceptance report: one self-contained page for a manager, made from saved runs and adoption.json.

``fenceline adopt`` writes adoption.json when it converts a real cluster's configuration. Its ``findings`` are the
diagnostics on that configuration: mistakes, or mere notes if ``remark`` is set.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.judge import judge, load_run
from fenceline.model.load import TopologyError
from fenceline.model.run_folder import read_run_facts, reporting_bad_events
from fenceline.model.verdict import Verdict, time_scale_text
from fenceline.report.pages import render
from fenceline.report.tables import worst_failover
from fenceline.report.timeline import timeline_svg

#: Each verdict in words for a reader who did not write the scenario.
VERDICT_MEANINGS = {
    Verdict.PASS: "survived",
    Verdict.FAIL: "not survived",
    Verdict.UNKNOWN: "not decided",
    Verdict.INVALID: "could not be tried",
    Verdict.BROKEN: "could not be tried",
}


@dataclass(frozen=True, slots=True)
class Row:
    """The result of one scenario.

    Attributes:
        outage_s: The longest outage, or None if no client saw one. ``plus_minus`` is its error bound in seconds.
        is_over: Whether that outage ended.
        redundancy_s: The time until a standby was available again.
        picture: The timeline as SVG, for a run that did not pass.
        causes: The diagnostics on the configuration that explain a failure.
        expected: Whether the scenario expects an outage, as when no node has power.
    """

    scenario: str
    verdict: Verdict
    reason: str
    outage_s: float | None = None
    plus_minus: float = 0.0
    time_scale: float = 1.0
    is_over: bool = True
    redundancy_s: float | None = None
    folder: str = ""
    picture: str = ""
    causes: tuple[dict[str, Any], ...] = ()
    versions: dict[str, Any] = field(default_factory=dict)
    expected: bool = False

    @property
    def outage_text(self) -> str:
        """The outage as the table shows it."""
        if self.outage_s is None:
            return "none"
        return (
            f"{self.outage_s:.2f} ± {self.plus_minus:.2f}"
            + time_scale_text(self.time_scale)
            + ("" if self.is_over else ", not over")
            + (", as expected" if self.expected else "")
        )


def read_row(folder: Path, diagnostics: dict[str, list[dict[str, Any]]]) -> Row | None:
    """Return the row for the run in ``folder``, or None if it is not a complete run.

    ``diagnostics`` holds, by scenario name, the diagnostics that the scenario demonstrates.
    """
    try:
        events, topology = load_run(folder)
        info = read_run_facts(folder)
        with reporting_bad_events(folder):
            judgement = judge(events, topology)
            picture = "" if judgement.verdict is Verdict.PASS else timeline_svg(events, topology, judgement)
    except (OSError, ValueError, TopologyError):
        return None
    name = str(info.get("scenario", folder.name))
    worst = worst_failover(judgement)
    redundancy = judgement.figures.get("redundancy") or {}
    return Row(
        scenario=name,
        verdict=judgement.verdict,
        reason=judgement.reason,
        outage_s=None if worst is None else worst.seconds,
        plus_minus=0.0 if worst is None else worst.plus_minus,
        time_scale=info.get("time_scale", 1.0),
        is_over=worst is None or worst.end_ns is not None,
        redundancy_s=redundancy.get("restored_s") and redundancy.get("seconds"),
        folder=str(folder),
        picture=picture,
        causes=tuple(diagnostics.get(name, ())) if judgement.verdict is Verdict.FAIL else (),
        versions=info.get("versions") or {},
        expected=any(event.kind == "expect" and "outage" in event.data for event in events),
    )


def summary_sentence(name: str, rows: Sequence[Row], planned: int, mistakes: int, budget: float) -> str:
    """Summarise the acceptance result in one sentence.

    Args:
        name: The cluster's name.
        rows: The scenarios that were run.
        planned: The number of scenarios that should have been run.
        mistakes: The number of mistakes in the configuration.
        budget: The longest outage that is allowed, in seconds.
    """
    failed = [row for row in rows if row.verdict is Verdict.FAIL]
    undecided = [row for row in rows if row.verdict not in (Verdict.PASS, Verdict.FAIL)]
    missing = max(0, planned - len(rows))
    lint_summary = (
        f"{mistakes} mistake{'s' * (mistakes != 1)} can be seen in its configuration"
        if mistakes
        else ("no mistake can be seen in its configuration")
    )
    if not rows:
        return f"{name} was not tried: no scenario was run; {lint_summary}."
    if failed:
        first = failed[0].scenario[:1].lower() + failed[0].scenario[1:]
        return (
            f"{name} does not survive what it must: {len(failed)} of {len(rows)} scenarios were not survived, "
            f"first of all: {first}; {lint_summary}."
        )
    if undecided or missing:
        undecided_text = f"{len(undecided)} of {len(rows)} scenarios were not decided" if undecided else ""
        missing_text = f"{missing} of {planned} were not run" if missing else ""
        gaps = " and ".join(filter(None, (undecided_text, missing_text)))
        survived = len(rows) - len(undecided)
        others = f"the other {survived} were survived; " if survived else ""
        return f"{name} is not accepted yet: {gaps}; {others}{lint_summary}."
    times = [row.outage_s for row in rows if row.outage_s is not None and not row.expected]
    worst = f"the longest outage was {max(times):.1f} s of {budget:g} s" if times else "no client saw an outage"
    if mistakes:
        return (
            f"{name} survived all {len(rows)} scenarios, {worst}; but {lint_summary}, which these scenarios did not "
            "reveal."
        )
    return f"{name} survives what it must: all {len(rows)} scenarios were survived, {worst}, and {lint_summary}."


def acceptance_page(adoption: dict[str, Any], rows: Sequence[Row], planned: int, base: Path) -> str:
    """Return the page. ``adoption`` is the content of adoption.json, and links are relative to the folder ``base``."""
    mistakes = [diagnostic for diagnostic in adoption["findings"] if not diagnostic["remark"]]
    failed = any(row.verdict is Verdict.FAIL for row in rows)
    accepted = bool(rows) and len(rows) >= planned and all(row.verdict is Verdict.PASS for row in rows)
    verdict = Verdict.FAIL if failed else Verdict.PASS if accepted and not mistakes else Verdict.UNKNOWN
    versions: dict[str, Any] = {}
    for row in rows:
        versions |= row.versions
    return render(
        "acceptance.html.j2",
        name=adoption["topology"],
        verdict=verdict,
        adoption=adoption,
        mistakes=mistakes,
        sentence=summary_sentence(adoption["topology"], rows, planned, len(mistakes), adoption["budget"]),
        rows=[(row, VERDICT_MEANINGS[row.verdict], _link(row, base)) for row in rows],
        not_passed=[
            (row, VERDICT_MEANINGS[row.verdict], _link(row, base)) for row in rows if row.verdict is not Verdict.PASS
        ],
        remarks=[diagnostic for diagnostic in adoption["findings"] if diagnostic["remark"]],
        versions=[(name, str(version)) for name, version in sorted(versions.items())],
    )


def _link(row: Row, base: Path) -> str:
    try:
        return str(Path(row.folder).relative_to(base)) + "/"
    except ValueError:
        return ""
