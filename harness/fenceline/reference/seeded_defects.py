"""The reference page of the seeded defects: ``python -m fenceline.reference.seeded_defects RUNS_FOLDER``."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from pathlib import Path

from fenceline.report.matrix import CHECKS, Row, matrix

_INTRODUCTION = """\
# Seeded defects

Each scenario with the tag `@known_bad` runs a cluster with a known defect. The table shows which
[invariants](invariants.md) its runs violated, whether or not the scenario declares the violation as expected. A
scenario with the tag `@control` is a similar one without the defect, and must pass. `fenceline matrix` shows the
results of both.

Some invariants cover more than their names say, which is why they appear for clusters without fencing. "fence before
takeover" is violated by any takeover from a node that had neither released the resource nor been fenced. "healthy
cluster fences nobody" is also violated if a service moves before the first fault. "failover budget" applies
to the whole run: a service was down for longer than its failover budget. *Records* are numbered test writes.

The topology is the one that the scenario starts from. The scenario may change it, for example to use NFS instead of
iSCSI, or to have no fencing. `kvm-ocfs2` runs containers, despite its name. In "Synced records are lost when the
storage host loses power", the defect is a volatile write cache that confirms writes before they are on disk.

To regenerate this page in a checkout:

```sh
script/features --driver=virtual -m known_bad --fenceline-runs-dir=reports/seeded
.venv/bin/python -m fenceline.reference.seeded_defects reports/seeded > docs/reference/seeded-defects.md
```

| Defect | Topology | Invariants that catch it |
|---|---|---|
"""


def _row(row: Row) -> str:
    invariants = ", ".join(check for check in CHECKS if check in row.failures)
    missed = "" if row.is_correct else f" **missed in {row.runs - row.caught} of {row.runs} runs**"
    return f"| {row.scenario} | `{row.topology}` | {invariants}{missed} |\n"


def page(rows: Iterable[Row]) -> str:
    """Return the page as Markdown, for those ``rows`` of the matrix that have a defect."""
    return _INTRODUCTION + "".join(_row(row) for row in rows if row.has_defect)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("usage: python -m fenceline.reference.seeded_defects RUNS_FOLDER")
    sys.stdout.write(page(matrix(sorted(Path(sys.argv[1]).iterdir()))))
