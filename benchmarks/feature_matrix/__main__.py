"""Take every feature through every kind of cluster, on real machines.

    .venv/bin/python -m benchmarks.feature_matrix [--record] [--resume] [--keep DIR] [KIND...] [FEATURE...]

The exit status is 1 if a cell fails. After --record, script/docs writes the table in docs/how-to/bring-a-cluster.md.
Keep the host idle for the kind "live" and the feature "tune", which measure in real time. The first project of the
kinds "provisioned" and "copy" is built in real time too, and is used again from the same --keep folder.
"""

from __future__ import annotations

import argparse
import contextlib
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from benchmarks.attach.site import product_commit
from benchmarks.feature_matrix.features import FEATURES
from benchmarks.feature_matrix.kinds import KINDS
from benchmarks.feature_matrix.project import CheckError
from benchmarks.feature_matrix.results import FAILS, IMPOSSIBLE, WORKS, Result, load_results, save_result
from fenceline.core.progress import Progress


def run_cells(name: str, features: Sequence[str], folder: Path) -> Iterator[Result]:
    """Yield the result of each of the ``features`` on the kind ``name``."""
    commit, progress = product_commit(), Progress()
    with contextlib.ExitStack() as cleanup:
        kind = KINDS[name](folder / name, cleanup)
        for feature in features:
            verdict = WORKS
            try:
                FEATURES[feature](kind, kind.project(feature))
            except (CheckError, RuntimeError, subprocess.TimeoutExpired) as error:
                verdict = FAILS
                progress(str(error))
            progress(f"{name}: {feature} {verdict}")
            yield Result(name, feature, verdict, commit)


def main() -> int:
    """Run the chosen cells."""
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"only these of: {', '.join([*KINDS, *FEATURES])}")
    parser.add_argument("--record", action="store_true", help="save each result in results.csv")
    parser.add_argument("--resume", action="store_true", help="skip the cells that work in results.csv")
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the projects and their logs in this folder")
    args = parser.parse_args()
    if unknown := set(args.names).difference(KINDS, FEATURES):
        parser.error(f"neither a kind nor a feature: {', '.join(unknown)}")
    kinds = [name for name in KINDS if name in args.names] or list(KINDS)
    features = [name for name in FEATURES if name in args.names] or list(FEATURES)
    skipped = IMPOSSIBLE
    if args.resume:
        skipped |= {cell for cell, result in load_results().items() if result.verdict == WORKS}
    verdicts = set()
    with TemporaryDirectory() as folder:
        for kind in kinds:
            due = [feature for feature in features if (kind, feature) not in skipped]
            for result in run_cells(kind, due, (args.keep or Path(folder)).absolute()):
                verdicts.add(result.verdict)
                if args.record:
                    save_result(result)
    return int(FAILS in verdicts)


if __name__ == "__main__":
    sys.exit(main())
