"""The commands ``logs`` and ``open``, which show one saved run."""

from __future__ import annotations

import argparse
import re
import webbrowser

from fenceline.cli.commands.cluster import log_progress, saved_runs_dir
from fenceline.cli.commands.formatting import print_json
from fenceline.cli.commands.runs import NoRunError, reading_run, run_folder


def logs(args: argparse.Namespace) -> int:
    """Print the merged log of a run. Return 1 if no line matches."""
    from fenceline.diagnosis.merged_log import merged_log
    from fenceline.diagnosis.run_record import load_run_record
    from fenceline.model.log_format import LEVELS

    folder = run_folder(args.run_folder, saved_runs_dir(args.runs_dir))
    with reading_run(folder):
        run = load_run_record(folder)
        lines = merged_log(run)
    nodes = run.history.topology.nodes
    if unknown := [node for node in args.node if node not in nodes]:
        raise NoRunError(f"{folder}: the run has no node {unknown[0]!r}; it has {', '.join(nodes)}")
    levels = LEVELS[: LEVELS.index(args.level) + 1]
    shown = [
        line
        for line in lines
        if (not args.node or line.node in args.node)
        and (args.around is None or abs(line.t_s - args.around) <= args.within)
        and line.level in levels
        and (args.grep is None or re.search(args.grep, _searched_text(line.source, line.text)))
    ]
    if args.json:
        print_json([line._asdict() for line in shown])
    else:
        width = max(map(len, nodes))
        for line in shown:
            text = " ".join(line.text.splitlines())
            print(f"{line.t_s:9.3f} {line.node:<{width}} {line.source:<20} {line.level:<7} {text}")
    if not shown:
        log_progress(f"none of the run's {len(lines)} lines matches")
    return 0 if shown else 1


def _searched_text(source: str, text: str) -> str:
    # A search for "fenc" is not meant to find all of Fenceline's own lines.
    return text if source == "fenceline" else f"{source}: {text}"


def open_run(args: argparse.Namespace) -> int:
    """Write the viewer of a run, print its path and open it in a browser, if there is one."""
    from fenceline.report.run_page import write_run_page

    folder = run_folder(args.run_folder, saved_runs_dir(args.runs_dir))
    # Always write it again: the page in somebody else's run folder could hold any script.
    with reading_run(folder):
        page = write_run_page(folder).absolute()
    print(page)
    if not args.no_browser and not webbrowser.open(page.as_uri()):
        log_progress("no browser was found here; the page is one file, which you can copy and open anywhere")
    return 0
