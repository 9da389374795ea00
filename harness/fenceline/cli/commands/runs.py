"""The commands ``judge``, ``jepsen`` and ``topology``. They need neither a cluster nor root."""

from __future__ import annotations

import argparse
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from fenceline.cli.arguments.base import LATEST
from fenceline.cli.commands.cluster import log_progress, saved_runs_dir
from fenceline.cli.commands.formatting import judgement_text, print_json
from fenceline.core.errors import FencelineError
from fenceline.core.paths import confined
from fenceline.core.project import current_project
from fenceline.model.run_folder import AlteredRunError, reporting_bad_events
from fenceline.model.stored_data import FormatError

#: The exit status of ``judge`` for each verdict. BROKEN shares 2 with usage errors: neither says anything about the
#: cluster.
EXIT = {"PASS": 0, "FAIL": 1, "BROKEN": 2, "INVALID": 3, "UNKNOWN": 4}


class NoRunError(FencelineError):
    """The argument is not a saved run."""

    status = 2


def judge(args: argparse.Namespace) -> int:
    """Judge a saved run again, and print the result."""
    from fenceline.judge import judge_folder, judgement_to_json

    folder = run_folder(args.run_folder, saved_runs_dir(args.runs_dir))
    with reading_run(folder):
        judgement = judge_folder(folder)
    with reporting_bad_events(folder):
        text = judgement_to_json(judgement)
        print(text if args.json else judgement_text(json.loads(text)))
    _warn_if_verdict_changed(folder, str(judgement.verdict))
    return EXIT[judgement.verdict]


def jepsen(args: argparse.Namespace) -> int:
    """Print the history of a saved run's concurrent clients in Jepsen's format."""
    from fenceline.judge.timeline.history import History
    from fenceline.judge.timeline.registers import databases
    from fenceline.judge.verdict import load_run
    from fenceline.report.jepsen_history import jepsen_lines

    folder = run_folder(args.run_folder, saved_runs_dir(args.runs_dir))
    with reading_run(folder):
        history = History(*load_run(folder))
    names = [name for name, _ in databases(history)]
    if not names:
        raise NoRunError(f"{folder}: no concurrent clients ran: no service of its topology declares guarantees")
    if args.service not in (None, *names):
        raise NoRunError(f"{folder}: {args.service!r} had no concurrent clients; choose one of {', '.join(names)}")
    for line in jepsen_lines(history, args.service or names[0]):
        print(line)
    return 0


@contextmanager
def reading_run(folder: Path) -> Iterator[None]:
    """Turn the errors of reading the run in ``folder`` into a ``NoRunError`` or a ``BadEventError``."""
    with reporting_bad_events(folder):
        try:
            yield
        except (AlteredRunError, FormatError):
            raise
        except ValueError as error:
            raise NoRunError(f"not an event log: {error}") from error
        except OSError as error:
            raise NoRunError(f"{folder}: {error.filename or ''}: {error.strerror}") from error


def latest_run(base: Path) -> Path:
    """Return the newest run folder in ``base``. Their names begin with the time at which they were created.

    Raises:
        NoRunError: If there is none.
    """
    logs = sorted(base.glob("*/events.jsonl"))
    if not logs:
        raise NoRunError(f"no runs in {base}: run pytest first, or name their folder with --runs-dir")
    return confined(base, logs[-1].parent.name)


def run_folder(name: str, base: Path) -> Path:
    """Return the run folder ``name``, which is a path, a name in ``base``, or "latest".

    Raises:
        NoRunError: If there is none.
    """
    name = str(latest_run(base)) if name == LATEST else name
    for folder in (Path(name), base / name):
        if (folder / "events.jsonl").is_file():
            if not (folder / "topology.yaml").is_file():
                raise NoRunError(f"{folder}: no topology.yaml, which the judge needs")
            return folder
    raise NoRunError(
        f"no run {name!r}: a folder with events.jsonl and topology.yaml, by its path or its name in {base}"
    )


def _warn_if_verdict_changed(folder: Path, verdict: str) -> None:
    from fenceline.model.documents import parse_json
    from fenceline.model.run_folder import read_run_file

    try:
        saved = parse_json(read_run_file(folder, "verdict.json"))["verdict"]
    except (OSError, ValueError, KeyError, TypeError):
        return
    if saved != verdict and isinstance(saved, str) and saved in EXIT:
        log_progress(f"the saved verdict was {saved}: the judge or the run's files have changed since")


def topology_check(args: argparse.Namespace) -> int:
    """Validate each topology, and report all errors. Return 2 if there are any."""
    from fenceline.model.load import TopologyError, load_topology

    results = []
    for file in args.file:
        try:
            topology = load_topology(file, current_project().topologies)
        except TopologyError as error:
            lines = [line.strip() for line in str(error).splitlines()]
            results.append({"file": file, "valid": False, "errors": lines[1:] or lines})
            if not args.json:
                log_progress(f"fenceline: {error}")
            continue
        results.append({"file": file, "valid": True, "errors": []})
        if not args.json:
            other_name = "" if Path(file).stem == topology.name else f" (the `name` in {file})"
            print(
                f"{topology.name}{other_name}: good: {len(topology.cluster_nodes)} cluster nodes and "
                f"{len(topology.nodes) - len(topology.cluster_nodes)} further machines, "
                f"{len(topology.networks)} networks, "
                f"services: {', '.join(topology.services) or ('not provisioned yet' if topology.is_blank else 'none')}"
            )
    if args.json:
        print_json(results)
    return 0 if all(result["valid"] for result in results) else 2


def topology_schema(args: argparse.Namespace) -> int:
    """Print the JSON Schema of topology files."""
    from fenceline.model.topology_errors import topology_schema as schema

    print(json.dumps(schema(), indent=2))
    return 0


def topology_list(args: argparse.Namespace) -> int:
    """Print the project's topologies and the shipped ones."""
    from fenceline.model.load import TopologyError, known_topologies, load_topology

    rows = []
    for path in known_topologies(current_project().topologies):
        try:
            description = load_topology(str(path)).description
        except TopologyError as error:
            description = f"not usable: {str(error).splitlines()[0]}"
        rows.append({"name": path.stem, "file": str(path), "description": description})
    if args.json:
        print_json(rows)
    else:
        print("\n".join(f"{row['name']:<20} {row['description']}".rstrip() for row in rows))
    return 0
