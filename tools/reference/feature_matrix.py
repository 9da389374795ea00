"""Writes the results of ``benchmarks.feature_matrix`` into the guide: ``python -m tools.reference.feature_matrix``."""

from __future__ import annotations

import re
from collections.abc import Mapping
from pathlib import Path

from benchmarks.feature_matrix.results import IMPOSSIBLE, Result, load_results

GUIDE = Path(__file__).parents[2] / "docs/how-to/bring-a-cluster.md"
KINDS = {
    "provisioned": "`provision`",
    "live": "`attach`, live",
    "copy": "`attach`, virtual copy",
    "adopted": "`adopt`",
    "generated": "A topology",
}
FEATURES = {
    "scenario": "A scenario",
    "chaos": "[Chaos](chaos.md)",
    "replay": "[Replay](replay.md)",
    "variation": "[`--set`, `--file`, `--command`](../reference/variations.md)",
    "tune": "[`tune`](rto.md)",
    "triage": "[Triage, with a remedy](chaos.md)",
    "compare": "[`compare`](compare.md)",
    "sign-off": "[Sign-off](sign-off.md)",
    "lost-writes": "Lost writes",
    "lint": "[Lint](#find-mistakes-without-a-test)",
}
_TABLE = re.compile(r"(?<=feature_matrix`\. Do not edit\. -->\n\n)(\|.*\n)+")

Results = Mapping[tuple[str, str], Result]


def cell_text(cell: tuple[str, str], results: Results) -> str:
    """Return what the table says of ``cell``, which is (kind, feature)."""
    if cell in IMPOSSIBLE:
        return ""
    return results[cell].verdict if cell in results else "not run"


def with_table(guide: str, results: Results) -> str:
    """Return the text ``guide`` with the table of ``results``."""
    rows = [["", *KINDS.values()], ["---"] * (len(KINDS) + 1)]
    for feature, title in FEATURES.items():
        rows.append([title, *(cell_text((kind, feature), results) for kind in KINDS)])
    (old,) = _TABLE.finditer(guide)
    return guide[: old.start()] + "".join(f"| {' | '.join(row)} |\n" for row in rows) + guide[old.end() :]


if __name__ == "__main__":
    GUIDE.write_text(with_table(GUIDE.read_text(), load_results()))
