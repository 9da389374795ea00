"""``up``, ``status``, ``console``, ``down``: a cluster that stands in the background."""

from __future__ import annotations

import argparse
import json
import signal
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fenceline.cli.commands.show import judgement_text, status_text
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import ClusterError, HostError
from fenceline.core.project import current_project
from fenceline.lab import control

_STEP_WITHIN = 7 * 86400.0  # s of real time; Ctrl-C ends the wait before
_LOOK_AGAIN = 0.2  # s between two looks at a console


def runs_dir(chosen: str | None) -> Path:
    """Where run folders go: where pytest puts them."""
    return Path(chosen).absolute() if chosen else current_project().runs


def end_as_by_ctrl_c() -> None:
    """From now on a closed terminal or a kill takes down what Ctrl-C would."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)


def absolute(paths: Sequence[str]) -> tuple[str, ...]:
    """What an option names, for whoever works in another folder."""
    return tuple(str(Path(path).absolute()) for path in paths)


def say(line: str) -> None:
    """Progress is for the person, results are for stdout."""
    print(line, file=sys.stderr, flush=True)


def up(args: argparse.Namespace) -> int:
    """Brings a cluster up in the background."""
    from fenceline.lab.launch import Order, launch
    from fenceline.model.load import load_topology
    from fenceline.observe.targets import all_targets
    from fenceline.scenario.run import Run

    topology = load_topology(args.topology, current_project().topologies)
    name = control.checked_name(args.name or topology.name)
    taken = [entry for entry in control.living() if entry.name == name]
    if taken:
        raise control.ControlError(
            f"a cluster {name!r} is up already: give this one another name (--name), or take "
            f"that one down: fenceline down {name}"
        )
    try:
        folder = Run.new_folder(runs_dir(args.runs_dir), f"up {name}")
    except OSError as error:
        raise HostError(
            f"{runs_dir(args.runs_dir)}: {error.strerror}; name another folder with --runs-dir"
        ) from error
    end_as_by_ctrl_c()
    begun = HOST_CLOCK.now()
    raw = json.loads(topology.model_dump_json())
    say(f"{name}: coming up; run folder: {folder}")
    entry = launch(Order(name, raw, str(folder), args.driver, args.libvirt_uri, absolute(args.deb)), say)
    print(
        f"{name} is up after {HOST_CLOCK.now() - begun:.1f} s on {entry.driver}: "
        + ", ".join(
            f"{service} at {', '.join(target.address for target in targets)}"
            for service, targets in all_targets(topology).items()
        )
    )
    if entry.has_own_time:
        print("its time goes on only while something is asked of it: `fenceline step 10s` lets 10 s pass")
    which = "" if len(control.living()) == 1 else f" --cluster {name}"
    first = topology.cluster_nodes[0]
    print(
        f"next:\n  fenceline status{which.replace(' --cluster', '')}\n  fenceline ssh{which} {first}\n"
        f"  fenceline fault list\n  fenceline fault inject{which} power-off node={first}\n"
        f"  fenceline fault heal{which}\n  fenceline down{which.replace(' --cluster', '')}"
    )
    return 0


def step(args: argparse.Namespace) -> int:
    """Lets the time of a cluster in virtual time go on."""
    now = control.ask(control.find(args.cluster), "step", _STEP_WITHIN, seconds=args.time)
    print(f"it is {now:.3f} s")
    return 0


def status(args: argparse.Namespace) -> int:
    """Prints how a cluster is."""
    found = control.ask(control.find(args.cluster), "status")
    print(json.dumps(found, indent=2) if args.json else status_text(found))
    return 0


def _entry_of_node(args: argparse.Namespace) -> tuple[control.Standing, Path]:
    entry = control.find(args.cluster, args.node)
    control.check_node(entry, control.nodes_of(entry), args.node)
    return entry, Path(entry.run)


def console(args: argparse.Namespace) -> int:
    """Prints what a node wrote to its console."""
    entry, run = _entry_of_node(args)
    path = run / "consoles" / f"{args.node}.log"
    try:
        stream = path.open("rb")
    except OSError as error:
        raise ClusterError(f"{path}: {error.strerror}; {args.node} has not been switched on yet") from error
    with stream:
        text = stream.read()
        if args.lines is not None:
            text = b"".join(text.splitlines(keepends=True)[-args.lines :] if args.lines else [])
        _write(text)
        while args.follow:
            chunk = stream.read()
            if chunk:
                _write(chunk)
            elif entry.pid not in [other.pid for other in control.living()]:
                say(f"{entry.name} has been taken down")
                break
            else:
                HOST_CLOCK.sleep(_LOOK_AGAIN)
    return 0


def _write(text: bytes) -> None:
    sys.stdout.write(text.decode(errors="replace"))
    sys.stdout.flush()


def down(args: argparse.Namespace) -> int:
    """Takes clusters down and prints what their runs came to."""
    if args.all:
        if args.cluster:
            raise ClusterError("down: name a cluster or say --all, not both")
        chosen = control.living()
        if not chosen:
            print("no cluster is up")
    else:
        chosen = [control.find(args.cluster)]
    return max([_down(entry) for entry in chosen], default=0)


def _down(entry: control.Standing) -> int:
    if not entry.ready:
        # it has no socket yet; it takes down what it has on SIGTERM, and who waits for it is told
        control.stop_coming_up(entry)
        print(f"{entry.name} was still coming up: stopped (run folder: {entry.run})")
        return 0
    say(f"{entry.name}: judging and taking down")
    result: dict[str, Any] = control.ask(entry, "down", within=300.0)
    judgement = result["judgement"]
    print(f"{entry.name} has been taken down")
    print(judgement_text(judgement) if judgement else f"no verdict: see {entry.run}/supervisor.log")
    print(f"run folder: {entry.run}; judge it again: fenceline judge {entry.run}")
    for problem in result["problems"]:
        say(f"not removed: {problem}; try `fenceline reap`")
    return 1 if result["problems"] else 0
