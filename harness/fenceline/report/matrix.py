"""Which check catches which seeded defect, from saved runs that are judged again with no violation expected.

A scenario tagged @known_bad runs a cluster with a deliberate (seeded) defect, and must fail at least one check. A
failed check in any other scenario is a false alarm.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.judge import judge, load_run
from fenceline.judge.registry import all_invariants
from fenceline.model.load import TopologyError
from fenceline.model.run_folder import AlteredRunError, read_run_facts, reporting_bad_events
from fenceline.model.verdict import Verdict

TAG = "known_bad"
#: The checks that can reveal a defect: the invariants. The judge's other checks are about the run itself.
CHECKS = tuple(invariant.name for invariant in all_invariants())


@dataclass
class Row:
    """The runs of one scenario. ``caught`` counts those with a failed check, and ``failures`` does so by check."""

    scenario: str
    topology: str
    has_defect: bool
    runs: int = 0
    caught: int = 0
    failures: dict[str, int] = field(default_factory=dict)

    @property
    def is_correct(self) -> bool:
        """Whether every run of a defect was caught, or no run of a clean cluster raised an alarm."""
        return self.caught == (self.runs if self.has_defect else 0)


def matrix(folders: Iterable[Path]) -> list[Row]:
    """Return one row for each scenario and topology, with the defects first.

    Folders that are not finished runs are skipped. So are BROKEN and INVALID runs, which say nothing about the cluster.

    Raises:
        AlteredRunError: If a run does not match its hashes. It may have been the one that missed a defect.
    """
    rows: dict[tuple[str, str], Row] = {}
    for folder in folders:
        try:
            info = read_run_facts(folder)
            events, topology = load_run(folder)
        except AlteredRunError:
            raise
        except (OSError, ValueError, TopologyError):
            continue
        if not any(event.kind == "scenario.end" for event in events):
            continue
        # The key "break" of an ``expect`` event names an invariant that is expected to be violated.
        expects_violation = any("break" in event.data for event in events if event.kind == "expect")
        without_expectations = [event for event in events if not (event.kind == "expect" and "break" in event.data)]
        with reporting_bad_events(folder):
            judgement = judge(without_expectations, topology)
        if judgement.verdict in (Verdict.BROKEN, Verdict.INVALID):
            continue
        key = (info.get("scenario", folder.name), topology.name)
        row = rows.setdefault(key, Row(*key, TAG in info.get("tags", ()) or expects_violation))
        failed = [
            result.check for result in judgement.results if result.verdict is Verdict.FAIL and result.check in CHECKS
        ]
        row.runs += 1
        row.caught += bool(failed)
        for check in failed:
            row.failures[check] = row.failures.get(check, 0) + 1
    return sorted(rows.values(), key=lambda row: (not row.has_defect, row.scenario))


def matrix_markdown(rows: list[Row], command: str) -> str:
    """Return the matrix as a Markdown page that names the ``command`` that generated it."""
    lines = [
        "# Seeded defects",
        "",
        f"Printed by `{command}`: runs of real clusters, judged again without what their scenarios expected.",
        "A number says in how many of the runs a check failed.",
        "",
        "| defect | runs | caught by | answer |",
        "|---|---|---|---|",
    ]
    lines += [_markdown_row(row) for row in rows if row.has_defect]
    lines += ["", "| clean | runs | alarms | answer |", "|---|---|---|---|"]
    lines += [_markdown_row(row) for row in rows if not row.has_defect]
    return "\n".join([*lines, "", _totals(rows) + "."])


def _markdown_row(row: Row) -> str:
    failed = ", ".join(f"{check} {row.failures[check]}" for check in CHECKS if check in row.failures)
    return f"| {row.scenario} ({row.topology}) | {row.runs} | {failed or '-'} | {_outcome_text(row)} |"


def _outcome_text(row: Row) -> str:
    if row.has_defect:
        return "caught" if row.is_correct else f"MISSED in {row.runs - row.caught}"
    return "clean" if row.is_correct else f"FALSE ALARM in {row.caught}"


def _totals(rows: list[Row]) -> str:
    bad, clean = [row for row in rows if row.has_defect], [row for row in rows if not row.has_defect]
    return (
        f"{len(bad)} defects in {sum(row.runs for row in bad)} runs, "
        f"{sum(row.runs - row.caught for row in bad)} missed; {len(clean)} clean scenarios in "
        f"{sum(row.runs for row in clean)} runs, {sum(row.caught for row in clean)} false alarms"
    )


def matrix_text(rows: list[Row]) -> str:
    """Return the matrix for the terminal, with the number of runs in which each check failed."""
    if not rows:
        return "no runs"
    width = max(len(f"{row.scenario} ({row.topology})") for row in rows)
    heads = [f"[{number}]" for number in range(1, len(CHECKS) + 1)]
    lines = [f"{'':{width}}  runs  " + " ".join(f"{head:>4}" for head in heads) + "  answer"]
    for row in rows:
        cells = " ".join(f"{row.failures.get(check, 0) or '.':>4}" for check in CHECKS)
        lines.append(f"{f'{row.scenario} ({row.topology})':{width}}  {row.runs:4}  {cells}  {_outcome_text(row)}")
    lines += [f"{head} {check}" for head, check in zip(heads, CHECKS, strict=True)]
    return "\n".join([*lines, _totals(rows)])
