"""``report`` and ``compare``: the figures of all runs."""

from __future__ import annotations

import argparse
from pathlib import Path

from fenceline.cli.commands.cluster import runs_dir, say
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined


class NoHistory(FencelineError):
    """Nothing there that could be reported or compared."""


def _no_runs(base: Path) -> NoHistory:
    return NoHistory(f"no finished runs in {base}: make some with pytest, or name their folder with --runs-dir")


def report(args: argparse.Namespace) -> int:
    """Writes the page of all runs."""
    import sqlite3

    from fenceline.report import history
    from fenceline.report.allure_html import NoAllure, allure_html, results_folder
    from fenceline.report.history_page import history_page

    base = runs_dir(args.runs_dir)
    # the folder may have come with somebody else's runs
    path = Path(args.history) if args.history else confined(base.parent, history.NAME)
    target = Path(args.output) if args.output else confined(base.parent, "history.html")
    if not path.is_file() and not any(base.glob("*/verdict.json")):
        raise _no_runs(base)  # before there is an empty history
    try:
        with history.opened(path) as db:
            fresh = history.gather(db, base)
            found = history.runs(db)
        if not found:
            raise _no_runs(base)
        target.write_text(history_page(found, target.parent.resolve()))
    except sqlite3.Error as error:
        raise NoHistory(f"{path}: not a usable history: {error}") from error
    say(f"{len(found)} runs, {fresh} of them new in {path}")
    print(target)
    try:
        print(allure_html(results_folder(args.allure, base.parent), confined(target.parent, "allure.html")))
    except NoAllure as error:
        if args.allure:
            raise
        say(error.message)
    return 0


def compare(args: argparse.Namespace) -> int:
    """Says whether failover became slower from one set of runs to another: 1 if it did, 3 if they don't tell."""
    from fenceline.report import history
    from fenceline.report.compare import compare as compared
    from fenceline.report.compare import comparison_text

    sides = []
    for source in (args.before, args.after):
        try:
            sides.append(history.load(source))
        except (OSError, ValueError) as error:
            raise NoHistory(f"{source}: {getattr(error, 'strerror', None) or error}") from error
    found = [one for one in compared(*sides, any_host=args.any_host) if one.before is not None or one.after is not None]
    if not found:
        say("the two have no scenario in common that had a failover"
            + ("" if args.any_host else " on the same host; across hosts: --any-host"))
        return 3
    print(comparison_text(found))
    slower = [one for one in found if one.answer == "slower"]
    if slower:
        say(f"slower: {', '.join(one.series.scenario for one in slower)}")
    elif all(one.answer == "too few" for one in found):
        say("too few runs to tell anything: at least 4 of each that passed (pytest --repeat)")
        return 3
    return int(bool(slower))


def matrix(args: argparse.Namespace) -> int:
    """Prints which check caught which planted defect; 1 if one was missed, or a clean cluster raised an alarm."""
    from fenceline.report.matrix import matrix as rows_of
    from fenceline.report.matrix import matrix_markdown, matrix_text

    base = runs_dir(args.runs_dir)
    rows = rows_of(sorted(folder for folder in base.glob("*") if folder.is_dir()))
    if not rows:
        raise _no_runs(base)
    print(matrix_markdown(rows, "fenceline matrix --markdown") if args.markdown else matrix_text(rows))
    return int(not all(row.is_right for row in rows))
