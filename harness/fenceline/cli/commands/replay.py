"""The command ``replay``: it repeats a saved virtual-time run exactly, and pauses it for inspection."""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

from fenceline.cli.commands.cluster import log_progress, saved_runs_dir
from fenceline.core.project import current_project

#: The exit status if the replay differs from the saved run, or ends before the requested moment.
DIVERGED = 1


def replay(args: argparse.Namespace) -> int:
    """Replay a saved run up to a moment, and then open the prompt or run the commands of ``--exec``."""
    from fenceline.cli.commands.runs import run_folder
    from fenceline.model.private_files import remove_private_folders
    from fenceline.replay.debugger import Debugger, QuitReplay, parse_breakpoint
    from fenceline.replay.prompt import Prompt
    from fenceline.replay.saved_run import (
        NotReplayableError,
        changed_files,
        check_trust,
        differences,
        load_saved,
        run_again,
        saved_topology,
    )

    moment = parse_breakpoint(args.until)
    saved = load_saved(run_folder(args.run_folder, saved_runs_dir(args.runs_dir)).absolute())
    project = current_project()
    check_trust(saved, project)
    differing = differences(saved, saved_topology(saved), log_progress) + changed_files(saved, project)
    if differing and not args.force:
        raise NotReplayableError(
            f"{saved.folder}: this installation differs in "
            + "; ".join(differing)
            + "; --force replays it regardless, and reports where it diverges"
        )
    for difference in differing:
        log_progress(f"this installation differs in {difference}")
    prompt = Prompt()

    def on_pause(debugger: Debugger) -> None:
        if not args.exec:
            prompt(debugger)
            return
        log_progress(f"it is {debugger.now_ns / 1e9:.9f} s; {debugger.comparison.summary}")
        for node, command in args.exec:
            prompt.execute(debugger, f"exec {node} {command}")
        raise QuitReplay

    debugger = Debugger(saved.lines, moment, on_pause)
    with tempfile.TemporaryDirectory(prefix="fl-replay-") as scratch:
        try:
            run_again(saved, project, Path(scratch), debugger.watch, log_progress)
        except KeyboardInterrupt:
            if not debugger.pause_count:
                raise
        finally:
            remove_private_folders(Path(scratch))
    if not debugger.pause_count:
        log_progress(f"the run ended before {moment}: {debugger.comparison.summary}")
        return DIVERGED
    if debugger.comparison.divergence:
        log_progress(debugger.comparison.divergence)
        return DIVERGED
    return 0
