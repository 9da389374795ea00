"""``replay``: a saved run in virtual time once more, up to a moment."""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

from fenceline.cli.commands.cluster import runs_dir, say
from fenceline.core.project import current_project

DEPARTED = 1


def replay(args: argparse.Namespace) -> int:
    """Plays a saved run again, stops its world at a moment, and hands it over."""
    from fenceline.cli.commands.runs import run_folder
    from fenceline.replay.halt import Halt, Over, parse_moment
    from fenceline.replay.prompt import Prompt
    from fenceline.replay.saved import NotRepeatable, check_trust, differences, load_saved, play

    moment = parse_moment(args.until)
    saved = load_saved(run_folder(args.run_folder, runs_dir(args.runs_dir)).absolute())
    project = current_project()
    check_trust(saved, project)
    if (differing := differences(saved)) and not args.anyway:
        raise NotRepeatable(f"{saved.folder}: not what is here: " + "; ".join(differing) +
                            "; or --anyway: the event log says whether it is the same all the same")
    prompt = Prompt()

    def look(halt: Halt) -> None:
        if not args.exec:
            prompt(halt)
            return
        say(f"it is {halt.now_ns / 1e9:.9f} s; {halt.course.told}")
        for node, command in args.exec:
            prompt.do(halt, f"exec {node} {command}")
        raise Over

    halt = Halt(saved.lines, moment, look)
    with tempfile.TemporaryDirectory(prefix="fl-replay-") as scratch:
        try:
            play(saved, project, Path(scratch), halt.watch, say)
        except KeyboardInterrupt:
            if not halt.stopped:
                raise
    if not halt.stopped:
        say(f"the run ended before {moment}: {halt.course.told}")
        return DEPARTED
    if halt.course.departure:
        say(halt.course.departure)
        return DEPARTED
    return 0
