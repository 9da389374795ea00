"""``adopt`` and ``accept``."""

from __future__ import annotations

import argparse
import os
from pathlib import Path

from fenceline.cli.commands.cluster import say
from fenceline.core.errors import FencelineError


def adopt(args: argparse.Namespace) -> int:
    """Makes a project of the cluster that ``args.files`` are of, and tells what can be seen in its text.

    Raises:
        FencelineError: the files are no whole cluster, or something is in the way; nothing was written then.
    """
    from fenceline.config.source.input_files import read_input_files, unread_messages
    from fenceline.config.adopt.project import make_project
    from fenceline.config.source.tools import find_tools
    from fenceline.config.formats.limits import resource_limits
    from fenceline.core.masking import mask, masked_errors, one_line

    tools = find_tools()
    with masked_errors(), resource_limits(", ".join(args.files)):
        files = read_input_files(args.files)
        project = make_project(files, args.name, args.budget, frozenset(args.stand_in), tools)
    folder = Path(args.into) if args.into else _default_folder(project.topology.name)
    project.write(folder)
    lines = unread_messages(file.source for file in files)
    for one in project.findings:
        lines += [f"{one.location}: {'' if not one.is_note else 'worth knowing: '}{one.message}",
                  f"    {one.rule}; {one.reference}; shown by: {one.shown_by}"]
    lines += [f"{place}: {words}" for place, words in project.refused]
    mistakes = sum(not one.is_note for one in project.findings)
    stood_in, left_out = (len(project.fates.all(kind)) for kind in ("stood in", "left out"))
    lines += [f"{mistakes or 'no'} finding{'s' * (mistakes != 1)}; {stood_in} stood in for, {left_out} left out, "
              f"{len(project.questions)} question{'s' * (len(project.questions) != 1)}: {folder / 'adoption.md'}",
              f"failover budget: {project.budget.explanation()}"]
    print(mask("\n".join(map(one_line, lines))))
    say(f"next:\n  cd {folder}\n  fenceline accept          # the report; or: pytest features/")
    return 0


def _default_folder(name: str) -> Path:
    """Return the folder ``name`` here. The input chose that name, so it must not select a folder that has content.

    Raises:
        FencelineError: If something of that name exists, other than an empty folder.
    """
    folder = Path(name)
    if folder.is_symlink() or folder.is_file() or (folder.is_dir() and any(folder.iterdir())):
        raise FencelineError(f"something is in the way in {folder}; nothing was written. Name a folder of its own: "
                             "--into DIR")
    return folder


def accept(args: argparse.Namespace) -> int:
    """Runs the scenarios of the adopted project here, and writes the report. Returns 0 where everything was survived
    and nothing is to be seen in the text, 1 where not, 2 where that was not decided.

    Raises:
        FencelineError: this is no adopted project.
    """
    from fenceline.config.adopt.acceptance import new_folder, read_told, run, write_pdf, write_report
    from fenceline.machines.drivers import needs_network

    project = Path.cwd()
    read_told(project)
    if args.runs:
        folder = Path(args.runs)
    else:
        folder = new_folder(project)
        # so many scenarios on one cluster: in virtual time, too, it is made whole again rather than anew
        options = ["--fenceline-reuse", *([f"--fenceline-driver={args.driver}"] if args.driver else [])]
        # no figure of virtual time depends on what else the host does, and a world takes one CPU
        jobs = args.jobs or (1 if needs_network(args.driver) else len(os.sched_getaffinity(0)))
        options += ["-n", str(jobs), "--dist=worksteal"] if jobs > 1 else []
        run(project, folder, [*options, *(["-k", args.only] if args.only else [])])
    found = write_report(project, folder)
    print(found.sentence)
    print(found.page)
    if args.pdf:
        print(write_pdf(found.page))
    return 0 if found.accepted else 1 if found.is_decided else 2
