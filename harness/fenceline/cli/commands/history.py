"""The commands ``report`` and ``runs trend``, which analyse many runs."""

from __future__ import annotations

import argparse
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.cluster import log_progress, runs_dir, saved_runs_dir
from fenceline.core.build import build_facts
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined, write_output

if TYPE_CHECKING:
    import sqlite3

    from fenceline.report.history import Figures
    from fenceline.report.overview import Overview


class NoHistoryError(FencelineError):
    """There are no usable runs to report."""


def _no_runs(base: Path) -> NoHistoryError:
    return NoHistoryError(f"no finished runs in {base}: run pytest first, or name their folder with --runs-dir")


def _runs_of_history(args: argparse.Namespace) -> Path:
    """An existing history is not passed over for an acceptance report, even if its runs have been deleted."""
    from fenceline.report.history import NAME

    base = runs_dir(args.runs_dir)
    return base if args.history or (base.parent / NAME).is_file() else saved_runs_dir(args.runs_dir)


@contextmanager
def _updated_history(args: argparse.Namespace) -> Iterator[sqlite3.Connection]:
    """Open the history, and add the new runs to it. Raise ``NoHistoryError`` if it is empty or damaged."""
    import sqlite3

    from fenceline.report import history
    from fenceline.report.old_runs import make_all_publishable

    base = _runs_of_history(args)
    make_all_publishable(base if args.runs_dir else base.parent, log_progress)  # before their reasons are recorded
    path = Path(args.history) if args.history else base.parent / history.NAME
    if not path.is_file() and not any(base.glob("*/verdict.json")):
        raise _no_runs(base)  # Check first, so that no empty history is created.
    try:
        with history.opened(path) as db:
            new_count = history.record_new_runs(db, base)
            if not (count := history.run_count(db)):
                raise _no_runs(base)
            yield db
    except sqlite3.Error as error:
        raise NoHistoryError(f"{path}: not a usable history: {error}") from error
    log_progress(f"{count} run{'s' * (count != 1)}{f', {new_count} of them new' if new_count else ''} in {path}")


def report(args: argparse.Namespace) -> int:
    """Add new runs to the history database, and write an HTML page of all its runs, and the Allure report."""
    from fenceline.report import history
    from fenceline.report.allure_html import NoAllure, allure_html, results_folder
    from fenceline.report.allure_trend import show_trend
    from fenceline.report.history_page import history_page
    from fenceline.report.old_reports import move_old_results

    base = _runs_of_history(args)
    target = Path(args.output) if args.output else confined(base.parent, "history.html")
    try:
        with _updated_history(args) as db:
            runs = history.runs(db)
    except NoHistoryError:
        _report_collection_errors(args.allure, base, target.parent)
        raise
    target.parent.mkdir(parents=True, exist_ok=True)
    write_output(target, history_page(runs, target.parent.resolve()))
    print(target)
    try:
        move_old_results(results_folder(args.allure, base.parent), log_progress)
        results = results_folder(args.allure, base.parent)  # which may be empty now
        show_trend(results, runs)  # in place, because a plain `allure generate` may follow
        print(allure_html(results, confined(target.parent, "allure.html"), target, runs))
    except NoAllure as error:
        if args.allure:
            raise
        log_progress(error.message)
    return 0


def _report_collection_errors(chosen: str | None, base: Path, folder: Path) -> None:
    """Write the Allure report into ``folder`` without any run, if it shows features that pytest refused."""
    from fenceline.report.allure_files import NOT_COLLECTED, read_results
    from fenceline.report.allure_html import NoAllure, allure_html, results_folder
    from fenceline.report.old_reports import move_old_results

    with suppress(NoAllure):
        if read_results(results := results_folder(chosen, base.parent), NOT_COLLECTED):
            move_old_results(results, log_progress)
            folder.mkdir(parents=True, exist_ok=True)
            print(allure_html(results, confined(folder, "allure.html")))


def trend(args: argparse.Namespace) -> int:
    """Print the overview of the history. Return 1 for a regression if that was asked for."""
    from fenceline.report import history

    with _updated_history(args) as db:
        table = _current_overview(db)
        # One regression may hide a second one of the same scenario.
        while args.accept and (flagged := [(row, row.regression) for row in table.rows if row.regression]):
            for row, regression in flagged:
                history.accept(db, regression.first_run)
                log_progress(f"accepted: {row.title}: {regression}")
            table = _current_overview(db)
        if args.accept:
            _update_allure_results(_runs_of_history(args), history.runs(db))
    print(table.markdown() if args.markdown else table.text())
    return int(args.fail_on_regression and bool(table.regressions))


def _update_allure_results(base: Path, runs: list[Figures]) -> None:
    """An accepted regression no longer fails the results in the default folder, if there are any."""
    from fenceline.report.allure_html import NoAllure, results_folder
    from fenceline.report.allure_trend import show_trend

    with suppress(NoAllure):
        show_trend(results_folder(None, base.parent), runs)


def _current_overview(db: sqlite3.Connection) -> Overview:
    """A CI job must show its own results, also if its tests never started or it repeats an older build."""
    from fenceline.report import history
    from fenceline.report.builds import up_to_build
    from fenceline.report.overview import overview

    runs, build = history.runs(db), build_facts()
    if build["build_number"] and not (runs := up_to_build(runs, build["build"])):
        raise NoHistoryError(f"build {build['build_number']} has no finished runs: see the output of pytest")
    return overview(runs)
