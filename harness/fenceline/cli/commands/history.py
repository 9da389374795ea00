"""The commands ``report``, ``compare`` and ``matrix``, which analyse many runs."""

from __future__ import annotations

import argparse
from dataclasses import asdict
from pathlib import Path

from fenceline.cli.commands.cluster import log_progress, runs_dir
from fenceline.cli.commands.formatting import print_json
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, write_output


class NoHistoryError(FencelineError):
    """There are no usable runs to report or compare."""


def _no_runs(base: Path) -> NoHistoryError:
    return NoHistoryError(f"no finished runs in {base}: run pytest first, or name their folder with --runs-dir")


def report(args: argparse.Namespace) -> int:
    """Add new runs to the history database, and write an HTML page of all its runs, and the Allure report."""
    import sqlite3

    from fenceline.report import history
    from fenceline.report.allure_html import NoAllure, allure_html, results_folder
    from fenceline.report.history_page import history_page

    base = runs_dir(args.runs_dir)
    path = Path(args.history) if args.history else base.parent / history.NAME
    target = Path(args.output) if args.output else confined(base.parent, "history.html")
    if not path.is_file() and not any(base.glob("*/verdict.json")):
        raise _no_runs(base)  # Check first, so that no empty history is created.
    try:
        with history.opened(path) as db:
            new_count = history.record_new_runs(db, base)
            runs = history.runs(db)
        if not runs:
            raise _no_runs(base)
        target.parent.mkdir(parents=True, exist_ok=True)
        write_output(target, history_page(runs, target.parent.resolve()))
    except sqlite3.Error as error:
        raise NoHistoryError(f"{path}: not a usable history: {error}") from error
    log_progress(f"{len(runs)} runs, {new_count} of them new in {path}")
    print(target)
    try:
        print(allure_html(results_folder(args.allure, base.parent), confined(target.parent, "allure.html"), target))
    except NoAllure as error:
        if args.allure:
            raise
        log_progress(error.message)
    return 0


def compare(args: argparse.Namespace) -> int:
    """Compare two sets of runs. Return 1 if failover became slower, and 3 if there is too little data."""
    from fenceline.report import history
    from fenceline.report.compare import compare as compare_figures
    from fenceline.report.compare import comparison_text

    sides = []
    for source in (args.before, args.after):
        try:
            sides.append(history.load(source))
        except (OSError, ValueError) as error:
            raise NoHistoryError(f"{source}: {getattr(error, 'strerror', None) or error}") from error
    before, after = sides
    if outdated := sum(run.series.has_old_definition for run in before + after):
        log_progress(f"{outdated} runs are left out, because their downtime ignores writes: run their scenarios again")
    comparisons = [
        comparison
        for comparison in compare_figures(before, after, any_host=args.any_host)
        if any(stats and stats.maximum for stats in (comparison.before, comparison.after))
    ]
    if not comparisons:
        log_progress(
            "the two have no scenario in common that had a failover"
            + ("" if args.any_host else " on the same host; across hosts: --any-host")
        )
        return 3
    if args.json:
        print_json(comparisons)
    else:
        print(comparison_text(comparisons))
    slower = [comparison for comparison in comparisons if comparison.outcome == "slower"]
    if slower:
        log_progress(f"slower: {', '.join(comparison.series.scenario for comparison in slower)}")
    elif all(comparison.outcome == "too few" for comparison in comparisons):
        log_progress("too few runs to compare: each side needs at least 4 with a failover time (pytest --repeat)")
        return 3
    return int(bool(slower))


def matrix(args: argparse.Namespace) -> int:
    """Print which invariant caught which seeded defect. Return 1 for a missed defect or a false alarm."""
    from fenceline.report.matrix import matrix as rows_of
    from fenceline.report.matrix import matrix_markdown, matrix_text

    base = runs_dir(args.runs_dir)
    rows = rows_of(sorted(folder for folder in base.glob("*") if folder.is_dir()))
    if not rows:
        raise _no_runs(base)
    if args.json:
        print_json([asdict(row) | {"is_correct": row.is_correct} for row in rows])
    else:
        print(matrix_markdown(rows, "fenceline matrix --markdown") if args.markdown else matrix_text(rows))
    return int(not all(row.is_correct for row in rows))
