"""The commands ``up``, ``status``, ``advance``, ``console`` and ``down``, and helpers that all commands share."""

from __future__ import annotations

import argparse
import json
import signal
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fenceline.cli.commands.formatting import judgement_text, status_text
from fenceline.core.clock import HOST_CLOCK
from fenceline.core.errors import ClusterError, HostError
from fenceline.core.paths import confined
from fenceline.core.progress import Progress
from fenceline.core.project import current_project
from fenceline.core.terminal import FORMATTING, one_line
from fenceline.lab import control

if TYPE_CHECKING:
    from fenceline.model.topology import Topology

_ADVANCE_TIMEOUT_S = 7 * 86400.0  # In real time. The user can end the wait with Ctrl-C.
_POLL_INTERVAL_S = 0.2


def runs_dir(chosen: str | None) -> Path:
    """Return the parent of the run folders: ``chosen``, or the one that pytest uses."""
    return Path(chosen).absolute() if chosen else current_project().runs


def saved_runs_dir(chosen: str | None) -> Path:
    """Return ``runs_dir(chosen)`` or, if the default has no run, the runs of the latest ``fenceline acceptance``."""
    base = runs_dir(chosen)
    if chosen or any(base.glob("*/events.jsonl")):
        return base
    logs = sorted(base.parent.glob("acceptance-*/runs/*/events.jsonl"))
    return confined(base.parent, str(logs[-1].parents[1].relative_to(base.parent))) if logs else base


def interrupt_on_termination() -> None:
    """Make SIGTERM and SIGHUP raise KeyboardInterrupt, so that they clean up as Ctrl-C does."""
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)


def absolute(paths: Sequence[str]) -> tuple[str, ...]:
    """Return ``paths`` as absolute paths, for a process with another working directory."""
    return tuple(str(Path(path).absolute()) for path in paths)


def log_progress(line: str) -> None:
    """Print a line of progress to standard error. Standard output is for results."""
    print(line, file=sys.stderr, flush=True)


def provisioned_topology(name: str) -> Topology:
    """Return the topology ``name``. Run its playbook or script first, unless the cache has the result."""
    from fenceline.bring_up.on_demand import provisioned
    from fenceline.model.load import load_topology

    return provisioned(lambda: load_topology(name, current_project().topologies), Progress(log_progress))


def up(args: argparse.Namespace) -> int:
    """Start a cluster in the background."""
    from fenceline.lab.launch import ClusterSpec, launch
    from fenceline.observe.targets import all_targets
    from fenceline.scenario.run import Run

    topology = provisioned_topology(args.topology)
    name = control.checked_name(args.name or topology.name)
    same_name = [info for info in control.running_clusters() if info.name == name]
    if same_name:
        raise control.ControlError(
            f"a cluster {name!r} is up already: give this one another name (--name), or take "
            f"that one down: fenceline cluster down {name}"
        )
    try:
        folder = Run.new_folder(runs_dir(args.runs_dir), f"up {name}")
    except OSError as error:
        raise HostError(f"{runs_dir(args.runs_dir)}: {error.strerror}; name another folder with --runs-dir") from error
    interrupt_on_termination()
    start_s = HOST_CLOCK.now()
    raw = json.loads(topology.model_dump_json())
    log_progress(f"{name}: coming up; run folder: {folder}")
    spec = ClusterSpec(name, raw, str(folder), args.driver, args.libvirt_uri, absolute(args.deb), args.time_scale)
    info = launch(spec, log_progress)
    print(
        f"{name} is up after {HOST_CLOCK.now() - start_s:.1f} s on {info.driver}: "
        + ", ".join(
            f"{service} at {', '.join(target.address for target in targets)}"
            for service, targets in all_targets(topology).items()
        )
    )
    if info.has_own_time:
        print("virtual time advances only during a command: `fenceline cluster advance 10s` lets 10 s pass")
    option = "" if len(control.running_clusters()) == 1 else f" --cluster {name}"
    first = topology.cluster_nodes[0]
    print(
        f"next:\n  fenceline cluster status{option.replace(' --cluster', '')}\n  fenceline cluster "
        f"ssh{option} {first}\n"
        f"  fenceline cluster fault list\n  fenceline cluster fault inject{option} power-off node={first}\n"
        f"  fenceline cluster fault heal{option}\n  fenceline cluster down{option.replace(' --cluster', '')}"
    )
    return 0


def advance(args: argparse.Namespace) -> int:
    """Advance the clock of a cluster in virtual time."""
    now_s = control.request(control.find(args.cluster), "advance", _ADVANCE_TIMEOUT_S, seconds=args.time)
    print(f"it is {now_s:.3f} s")
    return 0


def status(args: argparse.Namespace) -> int:
    """Print a cluster's status, after a line for each cluster that is kept for pytest."""
    kept = [] if args.json else _kept_clusters(args.cluster)
    for info in kept:
        print(one_line(control.kept_text(info)))
    if kept and (args.cluster or not control.running_clusters()):
        return 0
    cluster_status = control.request(control.find(args.cluster), "status")
    print(json.dumps(cluster_status, indent=2) if args.json else status_text(cluster_status))
    return 0


def _kept_clusters(name: str | None) -> list[control.ClusterInfo]:
    return [info for info in control.kept_clusters() if name in (None, info.name)]


def _cluster_of_node(args: argparse.Namespace) -> tuple[control.ClusterInfo, Path]:
    info = control.find(args.cluster, args.node)
    control.check_node(info, control.nodes_of(info), args.node)
    return info, Path(info.run)


def console(args: argparse.Namespace) -> int:
    """Print a node's console output."""
    from fenceline.model.private_files import CONSOLES, private_folder

    info, run = _cluster_of_node(args)
    path = private_folder(run) / CONSOLES / f"{args.node}.log"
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
            elif info.pid not in [other.pid for other in control.running_clusters()]:
                log_progress(f"{info.name} has been taken down")
                break
            else:
                HOST_CLOCK.sleep(_POLL_INTERVAL_S)
    return 0


def _write(text: bytes) -> None:
    sys.stdout.write(FORMATTING.sub("", text.decode(errors="replace")))
    sys.stdout.flush()


def down(args: argparse.Namespace) -> int:
    """Take clusters down, and print their verdicts."""
    kept = _kept_clusters(args.cluster)
    if args.all:
        if args.cluster:
            raise ClusterError("down: name a cluster or give --all, not both")
        chosen = [*control.running_clusters(), *kept]
        if not chosen:
            print("no cluster is up")
    elif len(kept) == 1 and (args.cluster or not control.running_clusters()):
        chosen = kept
    else:
        chosen = [control.find(args.cluster)]
    return max([_down(info) for info in chosen], default=0)


def _down(info: control.ClusterInfo) -> int:
    if info.kept_until:
        control.end_kept_cluster(info)
        print(f"{info.name} has been taken down")
        return 0
    if not info.ready:
        # It has no socket yet. On SIGTERM it cleans up and informs the waiting `fenceline cluster up`.
        control.stop_starting_cluster(info)
        print(f"{info.name} was still coming up: stopped (run folder: {info.run})")
        return 0
    log_progress(f"{info.name}: judging and taking down")
    result: dict[str, Any] = control.request(info, "down", timeout_s=300.0)
    judgement = result["judgement"]
    print(f"{info.name} has been taken down")
    print(judgement_text(judgement) if judgement else f"no verdict: see {control.supervisor_log(info)}")
    print(f"run folder: {info.run}; judge it again: fenceline runs judge {info.run}")
    for problem in result["problems"]:
        log_progress(f"not removed: {problem}; try `fenceline reap`")
    return 1 if result["problems"] else 0
