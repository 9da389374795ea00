"""The reference page of the seeded defects, from saved runs that are judged again with no violation expected."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass, field
from pathlib import Path

from fenceline.judge import judge, load_run
from fenceline.judge.registry import all_invariants
from fenceline.model.event import Declaration
from fenceline.model.load import TopologyError
from fenceline.model.run_folder import AlteredRunError, read_run_facts, reporting_bad_events
from fenceline.model.verdict import Verdict

_INTRODUCTION = """\
# Seeded defects

A scenario that allows a violation or has the tag `@known_bad` runs a cluster with a known defect. The table shows which
[invariants](invariants.md) its runs violated, whether or not the scenario declares the violation as expected. A
scenario with the tag `@control` is a similar one without the defect, and must pass. A violation in any
other scenario is unexpected.

Some invariants cover more than their names say, which is why they appear for clusters without fencing. "fence before
takeover" is violated by any takeover from a node that had neither released the resource nor been fenced. "healthy
cluster fences nobody" is also violated if a service moves before the first fault. *Records* are numbered test writes.

The topology is the one that the scenario starts from. The scenario may change it, for example to use NFS instead of
iSCSI, or to have no fencing. `kvm-ocfs2` runs containers, despite its name. In "Synced records are lost when the
storage host loses power", the defect is a volatile write cache that confirms writes before they are on disk.

`script/release-check features` generates this page, from runs of all scenarios in virtual time.

| Defect | Topology | Invariants that catch it |
|---|---|---|
"""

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
        expected = [event for event in events if isinstance(event, Declaration) and event.invariant]
        without_expectations = [event for event in events if not (isinstance(event, Declaration) and event.invariant)]
        with reporting_bad_events(folder):
            judgement = judge(without_expectations, topology)
        if judgement.verdict in (Verdict.BROKEN, Verdict.INVALID):
            continue
        key = (info.get("scenario", folder.name), topology.name)
        row = rows.setdefault(key, Row(*key, TAG in info.get("tags", ()) or bool(expected)))
        failed = [
            result.check for result in judgement.results if result.verdict is Verdict.FAIL and result.check in CHECKS
        ]
        row.runs += 1
        row.caught += bool(failed)
        for check in failed:
            row.failures[check] = row.failures.get(check, 0) + 1
    return sorted(rows.values(), key=lambda row: (not row.has_defect, row.scenario))


def _totals(rows: list[Row]) -> str:
    bad, clean = [row for row in rows if row.has_defect], [row for row in rows if not row.has_defect]
    return (
        f"{len(bad)} defects in {sum(row.runs for row in bad)} runs, "
        f"{sum(row.runs - row.caught for row in bad)} missed; {len(clean)} clean scenarios in "
        f"{sum(row.runs for row in clean)} runs, {sum(row.caught for row in clean)} unexpected violations"
    )


def _row(row: Row) -> str:
    invariants = ", ".join(check for check in CHECKS if check in row.failures)
    missed = "" if row.is_correct else f" **missed in {row.runs - row.caught} of {row.runs} runs**"
    return f"| {row.scenario} | `{row.topology}` | {invariants}{missed} |\n"


def page(rows: list[Row]) -> str:
    """Return the page as Markdown: a line for each defect and for each unexpected violation."""
    table = "".join(_row(row) for row in rows if row.has_defect)
    alarms = [
        f"\nUnexpected violation: {row.scenario} (`{row.topology}`)\n"
        for row in rows
        if row.caught and not row.has_defect
    ]
    return f"{_INTRODUCTION}{table}\n{_totals(rows)}.\n{''.join(alarms)}"
