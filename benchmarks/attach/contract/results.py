"""results.csv: the last result of each fault of the contract test."""

from __future__ import annotations

import csv
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from benchmarks.attach.contract.rounds import ROUNDS

_FILE = Path(__file__).with_name("results.csv")


class Result(NamedTuple):
    """The ``verdict`` is PASS or FAIL. ``seen_in`` has the sections of the state that the active fault changed."""

    cluster: str
    fault: str
    verdict: str
    commit: str
    seen_in: str


def load_results() -> dict[tuple[str, str], Result]:
    """Return the results by (cluster, fault)."""
    return {(row["cluster"], row["fault"]): Result(**row) for row in csv.DictReader(_FILE.read_text().splitlines())}


def save_results(new: Iterable[Result]) -> None:
    """Add the ``new`` results, and drop those of faults that no round has."""
    results = load_results() | {(result.cluster, result.fault): result for result in new}
    keys = sorted({(each.cluster, fault) for each in ROUNDS for fault in each.faults} & results.keys())
    with _FILE.open("w") as file:
        csv.writer(file, lineterminator="\n").writerows([Result._fields, *(results[key] for key in keys)])


def has_passed(cluster: str, fault: str) -> bool:
    """Return whether the last result of ``fault`` on ``cluster`` is PASS."""
    result = load_results().get((cluster, fault))
    return result is not None and result.verdict == "PASS"
