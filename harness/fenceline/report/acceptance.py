"""The acceptance report: one self-contained page for a manager, made from saved runs and adoption.json.

``fenceline adopt`` writes adoption.json when it converts a real cluster's configuration.
``fenceline.config.adopt.acceptance.read_adoption`` describes it.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from fenceline.diagnosis.result_text import bystander_text, uncounted_text, violation_text, worst_failover
from fenceline.judge import judge, load_run
from fenceline.judge.figures import DIFFERENCES
from fenceline.judge.registry import INVARIANTS
from fenceline.judge.timeline.history import History
from fenceline.model.event import FaultBegin, InitialState, ManualStep, Ready
from fenceline.model.load import TopologyError
from fenceline.model.run_folder import AlteredRunError, read_run_facts, reporting_bad_events
from fenceline.model.verdict import Harm, Judgement, Verdict, time_scale_text
from fenceline.report.pages import render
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
        downtime_s: That of the worst incident, or None without one. ``plus_minus`` is its error bound in seconds.
        is_over: Whether that incident ended. Otherwise its downtime is a lower bound.
        redundancy_s: The time until a standby was available again.
        picture: The timeline as SVG, for a run that did not pass.
        causes: The diagnostics on the configuration that explain a failure.
        expected_s: The part of ``downtime_s`` that the scenario expects, as when no node has power.
        excused_s: The part that was not judged.
        counted_s: The most downtime of any incident that counts against the budget.
        unobservable: (invariant, reason) for those that an attached cluster does not show.
        manual_steps: What Fenceline did in an administrator's place.
        initial_conditions: The stopped resources, bans and the like with which the cluster counted as healthy.
        unmeasured: The services of an attached cluster that lacked a probe.
        conditions: The hardware, the clock and the probes.
        bystander: The power cut of another machine, if there was one.
        unsafe: The loss of data, or the two owners of a resource, if there were any.
        has_power_loss: Whether the active node, or any node if none is active, lost its power.
    """

    scenario: str
    verdict: Verdict
    reason: str
    downtime_s: float | None = None
    plus_minus: float = 0.0
    time_scale: float = 1.0
    is_over: bool = True
    redundancy_s: float | None = None
    folder: str = ""
    picture: str = ""
    causes: tuple[dict[str, Any], ...] = ()
    versions: dict[str, Any] = field(default_factory=dict)
    expected_s: float = 0.0
    excused_s: float = 0.0
    counted_s: float = 0.0
    unobservable: tuple[tuple[str, str], ...] = ()
    manual_steps: tuple[ManualStep, ...] = ()
    initial_conditions: tuple[str, ...] = ()
    unmeasured: tuple[str, ...] = ()
    conditions: tuple[str, ...] = ()
    bystander: str = ""
    unsafe: str = ""
    has_power_loss: bool = False

    @property
    def may_have_failed(self) -> bool:
        """Whether it is FAIL, or BROKEN: a failed run becomes BROKEN when its files are damaged."""
        return self.verdict in (Verdict.FAIL, Verdict.BROKEN)

    @property
    def changes(self) -> list[dict[str, Any]]:
        """The recommended changes, each with ``pcs``, ``crm`` and ``is_mechanical``."""
        return list({change["pcs"]: change for cause in self.causes for change in cause["changes"]}.values())

    @property
    def mechanical_commands(self) -> list[str]:
        """The pcs commands of those changes that need no decision by the administrator."""
        return [change["pcs"] for change in self.changes if change["is_mechanical"]]

    @property
    def downtime_text(self) -> str:
        """The downtime as the table shows it."""
        if self.downtime_s is None:
            return "none"
        uncounted = uncounted_text(self.expected_s, self.excused_s)
        return (
            (f"{self.downtime_s:.2f} ± {self.plus_minus:.2f}" if self.is_over else f"≥ {self.downtime_s:.2f}")
            + time_scale_text(self.time_scale)
            + ("" if self.is_over else ", not over")
            + (f", of which {uncounted}" if uncounted else "")
            + (", with a manual step" if self.expected_s and self.manual_steps else "")
        )


@dataclass(frozen=True, slots=True)
class LiveRun:
    """What the report on a real cluster adds: the rows of its ``rehearsal``, and {scenario: why it was skipped}."""

    rehearsal: Sequence[Row]
    skipped: dict[str, str]

    @property
    def impossible(self) -> list[str]:
        """The skipped scenarios that did not fail in rehearsal. Only ``gaps`` prevent the acceptance."""
        failed = {row.scenario for row in self.rehearsal if row.may_have_failed}
        return [scenario for scenario in self.skipped if scenario not in failed]

    def gaps(self, rows: Sequence[Row]) -> list[str]:
        """Return what keeps the cluster from being accepted even if all of its live ``rows`` passed."""
        unmeasured = dict.fromkeys(name for row in rows for name in row.unmeasured)
        gaps = [f"the downtime of {name} was not measured (set its probe in attach.yaml)" for name in unmeasured]
        if not any(row.has_power_loss for row in rows):
            gaps.append("the active node's loss of power was not tested")
        return gaps


def is_complete(rows: Sequence[Row], planned: int, live: LiveRun | None) -> bool:
    """Return whether ``rows`` are all ``planned`` scenarios, and tested enough for an acceptance."""
    return bool(rows) and len(rows) >= planned and not (live and live.gaps(rows))


def read_row(folder: Path, diagnostics: dict[str, list[dict[str, Any]]]) -> Row | None:
    """Return the row for the run in ``folder``, or None if it is not a complete run. A damaged one is BROKEN.

    ``diagnostics`` holds, by scenario name, the diagnostics that the scenario demonstrates.
    """
    name = folder.name
    try:
        info = read_run_facts(folder)
        name = str(info.get("scenario", name))
        events, topology = load_run(folder)
        with reporting_bad_events(folder):
            judgement = judge(events, topology)
            notes = [event for event in events if isinstance(event, ManualStep | InitialState)]
            picture = "" if judgement.verdict is Verdict.PASS else timeline_svg(events, topology, judgement)
    except AlteredRunError as error:
        return Row(name, Verdict.BROKEN, error.reason, folder=str(folder))
    except (OSError, ValueError, TopologyError) as error:
        if not (folder / "verdict.json").exists():
            return None
        reason = f"the run is damaged ({error}): restore or remove {folder}"
        return Row(name, Verdict.BROKEN, reason, folder=str(folder))
    worst = worst_failover(judgement)
    redundancy = judgement.figures.get("redundancy") or {}
    return Row(
        scenario=name,
        verdict=judgement.verdict,
        reason=judgement.reason,
        downtime_s=None if worst is None else worst.seconds,
        plus_minus=0.0 if worst is None else worst.plus_minus,
        time_scale=info.get("time_scale", 1.0),
        is_over=worst is None or worst.end_ns is not None,
        redundancy_s=redundancy.get("restored_s") and redundancy.get("seconds"),
        folder=str(folder),
        picture=picture,
        causes=tuple(diagnostics.get(name, ())) if judgement.verdict is Verdict.FAIL else (),
        versions=info.get("versions") or {},
        expected_s=0.0 if worst is None else worst.expected_s,
        excused_s=0.0 if worst is None else worst.excused_s,
        counted_s=max((incident.counted_s for incident in judgement.failovers), default=0.0),
        unobservable=tuple((result.check, result.reason) for result in judgement.results if result.is_unobservable),
        manual_steps=tuple(note for note in notes if isinstance(note, ManualStep)),
        initial_conditions=tuple(text for note in notes if isinstance(note, InitialState) for text in note.conditions),
        unmeasured=tuple(key for key, service in topology.services.items() if service.is_probed is False),
        conditions=judgement.conditions,
        bystander=bystander_text(judgement),
        unsafe=_unsafe_text(judgement),
        has_power_loss=_has_power_loss(History(events, topology)),
    )


def _unsafe_text(judgement: Judgement) -> str:
    violated = (result for result in judgement.results if result.verdict is Verdict.FAIL and result.check in INVARIANTS)
    unsafe = (result for result in violated if INVARIANTS[result.check].harm in (Harm.DATA_LOSS, Harm.TWO_OWNERS))
    return next(map(violation_text, unsafe), "")


def _has_power_loss(history: History) -> bool:
    active = next((ready.roles.get("the active node") for ready in history.of(Ready)), None)
    return any(begin.fault == "power-off" and active in (None, *begin.targets) for begin in history.of(FaultBegin))


def count_errors(adoption: dict[str, Any]) -> int:
    """Return the number of diagnostics that are errors."""
    return sum(diagnostic["severity"] == "error" for group in adoption["diagnostics"] for diagnostic in group)


def summary(adoption: dict[str, Any], rows: Sequence[Row], planned: int, live: LiveRun | None = None) -> list[str]:
    """Return the result as sentences: any damage, the downtime, the verdict, and the limits of what was tested.

    Args:
        adoption: The content of adoption.json.
        rows: The scenarios that were run.
        planned: The number of scenarios that should have been run.
        live: Given if they ran on the real cluster.
    """
    cluster, errors = f"the {'real ' if live else ''}cluster {adoption['topology']}", count_errors(adoption)
    if not rows:
        return [f"No scenario was run on {cluster}.", *_configuration_sentences(errors)]
    return [
        *[f'In "{row.scenario}", {row.bystander}.' for row in rows if row.bystander][:1],
        *[f'In "{row.scenario}", {row.unsafe}.' for row in rows if row.unsafe][:1],
        _downtime_sentence(cluster, rows),
        _verdict_sentence(adoption, rows, planned, live),
        *_configuration_sentences(errors),
        *_administration_sentences(rows),
        *(_live_sentences(rows, live) if live else _coverage_sentences(adoption)),
        *_conditions_sentences(rows),
    ]


def _downtime_sentence(cluster: str, rows: Sequence[Row]) -> str:
    left_out = []
    if any(row.expected_s for row in rows):
        left_out.append("expected outages")
    if any(row.excused_s for row in rows):
        left_out.append("time that was not judged")
    remark = f", not counting {' or '.join(left_out)}" if left_out else ""
    outages = [row for row in rows if row.counted_s or not row.is_over]
    if not outages and any(row.verdict in (Verdict.INVALID, Verdict.BROKEN) for row in rows):
        return f"No outage of {cluster} was measured{remark}, but a scenario that ended early may have caused one."
    if not outages:
        return f"No client of {cluster} saw an outage{remark}."
    worst = max(outages, key=lambda row: (not row.is_over, row.counted_s))
    if not worst.is_over:
        return f"The longest downtime of {cluster} was at least {worst.counted_s:.1f} s{remark}, and outlasted the run."
    return f"The longest downtime of {cluster} was {worst.counted_s:.1f} s{remark}."


def _verdict_sentence(adoption: dict[str, Any], rows: Sequence[Row], planned: int, live: LiveRun | None) -> str:
    failed = [row for row in rows if row.verdict is Verdict.FAIL]
    passed = sum(row.verdict is Verdict.PASS for row in rows)
    if failed:
        return f'It failed {len(failed)} of {len(rows)} scenarios, first "{failed[0].scenario}".'
    if passed < max(planned, len(rows)):
        gaps = {"were not decided": len(rows) - passed, "were not run": planned - len(rows)}
        listed = " and ".join(f"{count} {text}" for text, count in gaps.items() if count > 0)
        return f"It is not accepted yet: {passed} of {max(planned, len(rows))} scenarios passed, and {listed}."
    if not is_complete(rows, planned, live):
        return f"It is not accepted yet, although all {passed} scenarios that were run passed."
    if adoption["is_budget_explicit"]:
        return f"It passed all {passed} scenarios within the required {adoption['budget']:g} s."
    return (
        f"It passed all {passed} scenarios, which shows only that it works as configured: the limit of "
        f"{adoption['budget']:g} s comes from its own timeouts, not from a requirement (--budget)."
    )


def _configuration_sentences(errors: int) -> list[str]:
    return [f"Its configuration has {errors} error{'s' * (errors != 1)}."] if errors else []


def _administration_sentences(rows: Sequence[Row]) -> list[str]:
    steps = [step for row in rows for step in row.manual_steps]
    lists = {
        "Its state at the start was taken as healthy: {}.": {text for row in rows for text in row.initial_conditions},
        "The cluster software is not enabled at boot on {}: Fenceline started it, as an administrator must.": {
            step.node for step in steps if step.action == "start"
        },
        "Fenceline ran the rejoin command on {}, as an administrator must.": {
            step.node for step in steps if step.action == "rejoin"
        },
    }
    return [text.format(", ".join(sorted(items))) for text, items in lists.items() if items]


def _live_sentences(rows: Sequence[Row], live: LiveRun) -> list[str]:
    counts = {
        "Scenarios that failed in rehearsal and were not run: {}.": len(live.skipped) - len(live.impossible),
        "Invariants that cannot be observed there, such as the durability of writes: {}.": len(rows[0].unobservable),
    }
    lists = {"Missing for an acceptance: {}.": live.gaps(rows), "Not tested: {}.": live.impossible}
    return [
        *(text.format("; ".join(entries)) for text, entries in lists.items() if entries),
        *(text.format(count) for text, count in counts.items() if count),
    ]


def _conditions_sentences(rows: Sequence[Row]) -> list[str]:
    conditions = dict.fromkeys(text for row in rows for text in row.conditions if text != DIFFERENCES)
    return [f"Measured with {'; '.join(conditions)}."] if conditions else []


def _coverage_sentences(adoption: dict[str, Any]) -> list[str]:
    return [f"Not tested: {'; '.join(adoption['not_tested'])}."] if adoption["not_tested"] else []


def acceptance_page(
    adoption: dict[str, Any],
    rows: Sequence[Row],
    retried: Sequence[Row],
    planned: int,
    base: Path,
    live: LiveRun | None = None,
) -> str:
    """Return the page.

    Args:
        adoption: The content of adoption.json.
        rows: The scenarios that were run.
        retried: The failed scenarios that were run again with the recommended changes.
        planned: The number of scenarios that should have been run.
        base: The folder that links are relative to.
        live: Given if ``rows`` ran on the real cluster.
    """
    failed = any(row.verdict is Verdict.FAIL for row in rows)
    accepted = is_complete(rows, planned, live) and all(row.verdict is Verdict.PASS for row in rows)
    versions: dict[str, Any] = {}
    for row in rows:
        versions |= row.versions
    return render(
        "acceptance.html.j2",
        name=adoption["topology"],
        verdict=Verdict.FAIL
        if failed
        else Verdict.PASS
        if accepted and not count_errors(adoption)
        else Verdict.UNKNOWN,
        adoption=adoption,
        sentences=summary(adoption, rows, planned, live),
        live=live,
        compared=_side_by_side(rows, live) if live else [],
        rows=rows,
        scenarios=[(row.scenario, row) for row in rows],
        retried={row.scenario: row for row in retried},
        meanings=VERDICT_MEANINGS,
        link=lambda row: _link(row, base),
        versions=[(name, str(version)) for name, version in sorted(versions.items())],
    )


def _side_by_side(rows: Sequence[Row], live: LiveRun) -> list[tuple[str, Row | None, Row | None]]:
    """Return (scenario, its row in the rehearsal, its live row)."""
    rehearsed, real = ({row.scenario: row for row in each} for each in (live.rehearsal, rows))
    return [(name, rehearsed.get(name), real.get(name)) for name in real | rehearsed | dict.fromkeys(live.skipped)]


def _link(row: Row, base: Path) -> str:
    if not Path(row.folder).is_relative_to(base.parent):  # a rehearsal is beside the live report
        return ""
    return os.path.relpath(Path(row.folder) / "report.html", base)
