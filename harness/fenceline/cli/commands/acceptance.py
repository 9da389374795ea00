"""The commands ``adopt`` and ``acceptance``.

``adopt`` turns an existing cluster's configuration files into a test project. ``acceptance`` runs the scenarios of
any project, and writes the report to sign.
"""

from __future__ import annotations

import argparse
import os
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

from fenceline.cli.commands.cluster import log_progress, provisioned_topology
from fenceline.core.errors import FencelineError
from fenceline.core.project import ADOPT_AGAIN, current_project

if TYPE_CHECKING:
    from fenceline.config.adopt.adopted_project import Project
    from fenceline.signoff.subject import Subject


def adopt(args: argparse.Namespace) -> int:
    """Create a project from the cluster configuration in ``args.files``, and print its diagnostics.

    Raises:
        FencelineError: If the configuration is incomplete, or a file already exists. Nothing is written in that case.
    """
    from fenceline.config.adopt.project_builder import make_project
    from fenceline.config.formats.limits import resource_limits
    from fenceline.config.source.input_files import read_input_files, unread_messages
    from fenceline.config.source.tools import find_tools
    from fenceline.core.masking import masked_errors

    tools = find_tools()
    with masked_errors(), resource_limits(", ".join(args.files)):
        files = read_input_files(args.files)
        project = make_project(files, args.name, args.budget, frozenset(args.stub), tools)
    folder = Path(args.into) if args.into else default_folder(project.topology.name)
    project.write(folder)
    print_adoption(project, folder, unread_messages(file.source for file in files))
    log_progress(f"next:\n  cd {folder}\n  fenceline acceptance          # writes the report; or: pytest features/")
    return 0


def print_adoption(project: Project, folder: Path, messages: Sequence[str] = ()) -> None:
    """Print ``messages``, and then the diagnostics and the budget of the ``project`` in ``folder``."""
    from fenceline.config.adopt.adopted_project import PRIVATE_REPORTS
    from fenceline.config.lint.output import format_text
    from fenceline.core.masking import mask
    from fenceline.core.terminal import one_line

    lines = list(messages)
    diagnostics = [replace(entry, locations=tuple(map(one_line, entry.locations))) for entry in project.diagnostics]
    lines += [f"{location}: {message}" for location, message in project.tool_messages]
    lines += format_text(diagnostics, ()).splitlines()
    lines += [f"not tested: {text}" for text in project.topology.not_tested]
    page = folder / PRIVATE_REPORTS / "adoption.md"
    replaced, left_out = (len(project.dispositions.all(kind)) for kind in ("stood in", "left out"))
    lines += [
        f"{replaced} replaced, {left_out} left out, "
        f"{len(project.questions)} question{'s' * (len(project.questions) != 1)}: {page}",
        f"failover budget: {project.budget.explanation()}",
    ]
    print(mask("\n".join(map(one_line, lines))))


def default_folder(name: str) -> Path:
    """Return the path of the new project ``name`` in the current directory.

    The name comes from untrusted configuration files, so it must not select a folder that has content.

    Raises:
        FencelineError: If something of that name exists, other than an empty folder.
    """
    folder = Path(name)
    if folder.is_symlink() or folder.is_file() or (folder.is_dir() and any(folder.iterdir())):
        raise FencelineError(f"{folder} already exists; nothing was written. {ADOPT_AGAIN}")
    return folder


def acceptance(args: argparse.Namespace) -> int:
    """Run the current project's scenarios for one cluster, and write the report.

    Returns:
        0 if the cluster is accepted, 1 if it is not, 2 if that was not decided.

    Raises:
        FencelineError: If the project has no such scenarios, the cluster does not come up, or all runs are foreign.
    """
    from fenceline.config.adopt.acceptance import read_adoption
    from fenceline.signoff.live import print_live_plan, run_live
    from fenceline.signoff.subject import choose_subject
    from fenceline.signoff.suite import collect_scenarios

    _check_live_options(args)
    saved = _saved_runs_folder(args.runs) if args.runs else None
    project = current_project()
    adoption = read_adoption(project.root)
    scenarios = collect_scenarios(project.root)
    subject = choose_subject(project, scenarios, args.topology, adoption)
    options = ["-k", args.only] if args.only else []
    if args.dry_run:
        return print_live_plan(subject, options, args.include_failed)
    if saved:
        folder = saved
    elif args.live:
        options += [f"--fenceline-abort-probe={args.abort_probe}"] if args.abort_probe else []
        options += ["--fenceline-yes"] if args.yes else []
        folder = run_live(subject, options, args.include_failed)
    else:
        if subject.topology.is_blank:
            provisioned_topology(str(subject.path))
            subject = choose_subject(project, scenarios, args.topology, adoption)
        folder = _rehearse(subject, args, options)
    return _report(subject, folder, args.pdf)


def _saved_runs_folder(name: str) -> Path:
    from fenceline.signoff.saved_runs import is_run

    folder = Path(name)
    if not folder.is_dir() or is_run(folder):
        raise FencelineError(f"--runs: {folder} is no folder of runs: name one such as reports/runs")
    return folder


def _report(subject: Subject, folder: Path, wants_pdf: bool) -> int:
    """Write the report for the runs in ``folder``, print its first page, and return the exit status."""
    from fenceline.config.adopt.acceptance import retried_runs
    from fenceline.core.terminal import one_line
    from fenceline.signoff.assessment import assess
    from fenceline.signoff.decision import decide
    from fenceline.signoff.objectives import objectives
    from fenceline.signoff.page import write_page, write_pdf

    assessment = assess(subject, folder)
    decision = decide(assessment)
    page = write_page(assessment, decision, folder, retried_runs(folder))
    print(f"{'The real cluster ' if assessment.is_live else ''}{subject.topology.name}: {decision.headline}")
    measured = [
        f"{each.service}: {each.name}: {each.status}: {each.measured}; limit: {each.target}"
        for each in objectives(assessment)
    ]
    for line in (*decision.reasons, *measured, *decision.limits):
        print(f"  {one_line(line)}")
    print(page)
    if wants_pdf:
        print(write_pdf(page))
    return decision.exit_status


def _check_live_options(args: argparse.Namespace) -> None:
    from fenceline.attach import DRIVER

    if args.driver == DRIVER:
        raise FencelineError(f"use --live instead of --driver={DRIVER}")
    if args.live and (args.driver or args.jobs):
        raise FencelineError("--driver and --jobs are for the virtual copy, and cannot be combined with --live")
    if not args.live and (args.dry_run or args.yes or args.include_failed or args.abort_probe):
        raise FencelineError("--dry-run, --yes, --include-failed and --abort-probe need --live")


def _rehearse(subject: Subject, args: argparse.Namespace, selection: list[str]) -> Path:
    """Run the scenarios that the pytest options ``selection`` choose on a virtual copy. Return the report folder."""
    from fenceline.config.adopt.acceptance import bring_up, retry_with_changes
    from fenceline.config.source.tools import find_tools
    from fenceline.machines.drivers import needs_network
    from fenceline.signoff.suite import RUNS, create_report_folder, run_scenarios

    folder = create_report_folder(subject.root)
    options = [f"--fenceline-driver={args.driver}"] if args.driver else []
    if subject.adoption:
        bring_up(subject.root, subject.adoption, folder, options)
    # The simulation, the only driver that needs no host network, gets one job per CPU: each run uses one CPU, and
    # its results do not depend on the host's load.
    jobs = args.jobs or (1 if needs_network(args.driver) else len(os.sched_getaffinity(0)))
    options += ["-n", str(jobs), "--dist=worksteal"] if jobs > 1 else []
    run_scenarios(subject.root, subject.scenarios, folder / RUNS, [*options, *selection])
    try:
        if subject.adoption and (tools := find_tools()):
            retry_with_changes(subject.root, subject.adoption, folder, options, tools)
    except FencelineError as error:  # The report is still worth having.
        log_progress(error.message)
    _cover_phases(subject, folder, [*options, *selection])
    return folder


def _cover_phases(subject: Subject, folder: Path, options: Sequence[str]) -> None:
    """Repeat the scenarios whose margin the phase of the heartbeat could use up, unless something has failed."""
    from fenceline.core.terminal import one_line
    from fenceline.signoff.assessment import Result, assess
    from fenceline.signoff.margins import FURTHER_RUNS
    from fenceline.signoff.suite import RUNS, run_scenarios

    for count in FURTHER_RUNS:
        assessment = assess(subject, folder)
        narrow = [outcome for outcome in assessment.outcomes if outcome.lacks_phases]
        if assessment.having(Result.FAILED) or not narrow:
            return
        for outcome in narrow:
            log_progress(one_line(f'repeating "{outcome.scenario.label}" {count} times: {outcome.remark}'))
        repeated = [*options, f"--fenceline-repeat={count}", "--maxfail=1"]
        run_scenarios(subject.root, [outcome.scenario for outcome in narrow], folder / RUNS, repeated)
