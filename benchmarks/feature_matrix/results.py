"""results.csv: the last result of each cell of the matrix."""

from __future__ import annotations

import csv
from pathlib import Path
from typing import NamedTuple

_FILE = Path(__file__).with_name("results.csv")
WORKS, FAILS = "works", "fails"
#: The cells (kind, feature) that cannot work. Real machines have no simulated clock, which a replay needs. Nor do they
#: have disks that can be thrown away, so a change of theirs could not be taken back for the next trial.
IMPOSSIBLE = frozenset(("live", feature) for feature in ("replay", "variation", "tune", "triage", "compare"))


class Result(NamedTuple):
    """The ``verdict`` is WORKS or FAILS."""

    kind: str
    feature: str
    verdict: str
    commit: str


def load_results() -> dict[tuple[str, str], Result]:
    """Return the results by (kind, feature)."""
    return {(row["kind"], row["feature"]): Result(**row) for row in csv.DictReader(_FILE.read_text().splitlines())}


def save_result(result: Result) -> None:
    """Add ``result``, or replace the earlier one of its cell."""
    results = load_results() | {(result.kind, result.feature): result}
    with _FILE.open("w") as file:
        csv.writer(file, lineterminator="\n").writerows([Result._fields, *sorted(results.values())])
